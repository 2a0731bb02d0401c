//! Days since 1970, the unit of /etc/shadow. They say when accounts and releases end.

use jiff::Span;
use jiff::civil::{Date, date as civil};
use skep_plan::rules::InspectedHost;

pub(super) const DAY_MS: i64 = 24 * 60 * 60 * 1000;

/// Today, by this computer's clock, because the host's own clock may be wrong.
pub(super) fn today(subject: &InspectedHost<'_>) -> i64 {
    subject.now_ms().div_euclid(DAY_MS)
}

/// The date of a day: `2028-06-30`. Returns `day NUMBER` if the number is too large for a date.
pub(super) fn date(day: i64) -> String {
    let span = Span::new().try_days(day).ok();
    let date = span.and_then(|span| civil(1970, 1, 1).checked_add(span).ok());
    date.map_or_else(|| format!("day {day}"), |date| date.to_string())
}

/// The number of days from 1970 to this date.
pub(super) fn day(date: Date) -> i64 {
    (date - civil(1970, 1, 1)).get_days().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_and_dates() {
        for (number, text) in [(0, "1970-01-01"), (21_365, "2028-06-30"), (-1, "1969-12-31")] {
            assert_eq!(date(number), text);
            assert_eq!(day(text.parse().unwrap()), number);
        }
        assert_eq!(date(i64::MAX), format!("day {}", i64::MAX));
    }
}
