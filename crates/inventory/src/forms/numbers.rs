//! Numbers that may also be written as words: `10m`, `unlimited`.

use std::fmt;

use schemars::{Schema, SchemaGenerator, json_schema};
use serde::de::{Deserialize, Deserializer, Error, Unexpected, Visitor};
use skep_base::duration;

use crate::Spot;

/// Reads a duration, in seconds. Any other text becomes 0, which the checks refuse at its place.
pub(crate) fn seconds<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Spot<u64>>, D::Error> {
    let text = Option::<Spot<String>>::deserialize(deserializer)?;
    Ok(text.map(|text| text.with(duration::read(&text).unwrap_or_default().as_secs())))
}

pub(crate) fn seconds_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": ["integer", "string", "null"], "minimum": 1, "maximum": 86400})
}

/// Reads how many backups stay. No repository reaches the largest number, so that one stands for `unlimited`.
pub(crate) fn count<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u16, D::Error> {
    deserializer.deserialize_any(CountVisitor)
}

pub(crate) fn count_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"anyOf": [{"type": "integer", "minimum": 0}, {"const": "unlimited"}]})
}

struct CountVisitor;

impl Visitor<'_> for CountVisitor {
    type Value = u16;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number of backups, or `unlimited`")
    }

    fn visit_u64<E>(self, number: u64) -> Result<u16, E> {
        Ok(number.try_into().unwrap_or(u16::MAX))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<u16, E> {
        let unlimited = text.eq_ignore_ascii_case("unlimited").then_some(u16::MAX);
        unlimited.or(text.parse().ok()).ok_or_else(|| E::invalid_type(Unexpected::Other("text"), &self))
    }
}
