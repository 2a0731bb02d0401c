//! The durations of inventories, options and events.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

/// Reads `600`, which are seconds, `10m`, `1h 30m`, `1d` or `2 weeks`.
pub fn read(text: &str) -> Option<Duration> {
    let text = text.trim().to_lowercase();
    if let Ok(seconds) = text.parse() {
        return Some(Duration::from_secs(seconds));
    }
    text.parse::<Span>().ok()?.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
}

/// A duration in whole milliseconds, as events have it.
pub fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    #[test]
    fn durations_are_read_as_people_write_them() {
        let seconds = |text| super::read(text).map(|time| time.as_secs());
        assert_eq!(
            ["600", "10m", " 10 Minutes", "1h 30m", "1d", "2w"].map(seconds),
            [600, 600, 600, 5400, 86_400, 1_209_600].map(Some)
        );
        assert_eq!(["", "-5", "-5m", "1 month", "soon"].map(seconds), [None; 5]);
    }
}
