//! Writes single values of a specification. A missing one is absent.

use serde_json::Value;

use crate::document::Part;

pub(super) use skep_docker::items;

pub(super) fn words(list: &Value) -> impl Iterator<Item = &str> {
    items(list).filter_map(Value::as_str)
}

pub(super) fn entries(map: &Value) -> impl Iterator<Item = (&str, &Value)> {
    map.as_object().into_iter().flatten().map(|(key, value)| (key.as_str(), value))
}

pub(super) fn pairs(map: &Value) -> impl Iterator<Item = (&str, &str)> {
    entries(map).filter_map(|(key, value)| Some((key, value.as_str()?)))
}

/// A text, a number, a boolean, or a list of them.
pub(super) fn same(value: &Value) -> Part {
    match value {
        Value::Null | Value::Object(_) => Part::Absent,
        Value::String(text) => Part::text(text),
        Value::Array(items) => Part::list(items.iter().map(same)),
        value => Part::plain(value),
    }
}

/// The same, unless it is the default.
pub(super) fn unless<T>(value: &Value, default: T) -> Part
where
    Value: PartialEq<T>,
{
    if *value == default { Part::Absent } else { same(value) }
}

/// Nanoseconds in whole units, such as `1m30s`.
pub(super) fn duration(value: &Value) -> Part {
    const UNITS: [(&str, u64); 6] = [
        ("h", 3_600_000_000_000),
        ("m", 60_000_000_000),
        ("s", 1_000_000_000),
        ("ms", 1_000_000),
        ("us", 1000),
        ("ns", 1),
    ];
    let Some(whole) = value.as_i64() else { return Part::Absent };
    let (mut rest, mut text) = (whole.unsigned_abs(), if whole < 0 { "-" } else { "" }.to_owned());
    for (unit, length) in UNITS {
        if rest >= length {
            text.push_str(&format!("{}{unit}", rest / length));
            rest %= length;
        }
    }
    Part::plain(if whole == 0 { "0s" } else { &text })
}

/// Bytes in the largest unit that divides them.
pub(super) fn size(value: &Value) -> Part {
    let Some(bytes) = value.as_u64() else { return Part::Absent };
    let unit =
        [("G", 30), ("M", 20), ("K", 10)].into_iter().find(|(_, bits)| bytes.trailing_zeros() >= *bits);
    Part::plain(unit.map_or_else(|| format!("{bytes}b"), |(unit, bits)| format!("{}{unit}", bytes >> bits)))
}

/// Billionths of a processor. `docker stack` wants them as text.
pub(super) fn processors(value: &Value) -> Part {
    value.as_f64().map(|nano| Part::text(&(nano / 1e9).to_string())).unwrap_or_default()
}

pub(super) fn file_mode(value: &Value) -> Part {
    value.as_u64().map(|mode| Part::plain(format!("0{mode:o}"))).unwrap_or_default()
}
