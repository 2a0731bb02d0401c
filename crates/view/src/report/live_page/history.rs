//! The last 24 hours of each node as two lines, in a drawing of 288 by 100 units.

use jiff::Timestamp;
use serde_json::{Value, json};
use skep_watch::details::Point;

use crate::report::Overview;

/// The seconds of one unit, and the units of a day.
const STEP: i64 = 300;
const WIDTH: i64 = 288;
/// A line is broken between points that are more units apart.
const GAP: i64 = 3;

pub(super) fn charts(overview: &Overview) -> Value {
    let nodes = overview.nodes.iter().filter(|(_, details)| !details.history.is_empty());
    let charts = nodes.map(|(name, details)| {
        let line = |value: fn(&Point) -> u8| {
            let most = details.history.iter().map(value).max();
            json!({"path": path(&details.history, overview.at, value), "most": most})
        };
        json!({"name": name, "memory": line(|point| point.memory), "processor": line(|point| point.processor)})
    });
    json!({"width": WIDTH, "charts": charts.collect::<Value>()})
}

/// An SVG path that ends at `end`. Each piece begins with a line without length, so that a single point is a dot.
fn path(points: &[Point], end: Timestamp, value: fn(&Point) -> u8) -> String {
    let (mut path, mut last) = (String::new(), None);
    for point in points {
        let x = WIDTH - (end.as_second() / STEP - point.at.as_second() / STEP);
        if !(0..=WIDTH).contains(&x) {
            continue;
        }
        let y = 100 - value(point).min(100);
        let goes_on = last.replace(x).is_some_and(|last| x - last <= GAP);
        path += &if goes_on { format!("L{x} {y}") } else { format!("M{x} {y}h0") };
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_a_gap_while_the_node_was_not_read() {
        let at = |step: i64| Timestamp::from_second(step * STEP).unwrap();
        let points = [(1, 5), (900, 10), (901, 20), (950, 100), (1000, 0)].map(|(step, memory)| Point {
            at: at(step),
            memory,
            processor: 0,
        });
        assert_eq!(path(&points, at(1000), |point| point.memory), "M188 90h0L189 80M238 0h0M288 100h0");
    }
}
