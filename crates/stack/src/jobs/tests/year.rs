//! A year of schedules. The right times come from the calendar, without the parser.

use std::collections::BTreeSet;
use std::ops::Range;

use jiff::civil::{DateTime, Weekday};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan};

use super::{Model, time};

/// A schedule, and whether it names a time of the calendar.
type Case = (&'static str, fn(DateTime) -> bool);

const CASES: [Case; 6] = [
    ("30 2 * * *", |at| (at.hour(), at.minute()) == (2, 30)),
    ("30 1,14 * * *", |at| [1, 14].contains(&at.hour()) && at.minute() == 30),
    ("@daily", |at| (at.hour(), at.minute()) == (0, 0)),
    ("0 */2 * * SUN", |at| at.weekday() == Weekday::Sunday && at.hour() % 2 == 0 && at.minute() == 0),
    ("0 4 31 * 1", |at| {
        (at.day() == 31 || at.weekday() == Weekday::Monday) && (at.hour(), at.minute()) == (4, 0)
    }),
    ("@monthly", |at| (at.day(), at.hour(), at.minute()) == (1, 0, 0)),
];
/// The clocks of Santiago change at midnight.
const ZONES: [&str; 3] = ["Europe/Berlin", "America/New_York", "America/Santiago"];

fn year() -> Range<Timestamp> {
    time("2027-01-01T00:00Z")..time("2028-01-01T00:00Z")
}

/// Each time of the calendar counts at the first moment at which the clock has reached it.
fn right_times(zone: &str, is_named: fn(DateTime) -> bool) -> BTreeSet<Timestamp> {
    let zone = TimeZone::get(zone).unwrap();
    let mut unreached = zone.to_datetime(year().start);
    let mut times = BTreeSet::new();
    for moment in year().start.series(30.minutes()).take_while(|moment| year().contains(moment)) {
        while unreached <= zone.to_datetime(moment) {
            if is_named(unreached) {
                times.insert(moment);
            }
            unreached += 30.minutes();
        }
    }
    times
}

/// From some minutes to nine days, one in each two weeks.
fn outages() -> Vec<Range<Timestamp>> {
    let outage = |number: i64| {
        let start = year().start + SignedDuration::from_mins(number * 19_990 + 7);
        start..start + SignedDuration::from_mins([20, 400, 1500, 13_000][number as usize % 4])
    };
    (0..26).map(outage).collect()
}

fn after_outage(moment: Timestamp, outages: &[Range<Timestamp>]) -> Timestamp {
    outages.iter().find(|outage| outage.contains(&moment)).map_or(moment, |outage| outage.end)
}

fn starts(mut model: Model, until: Timestamp, outages: &[Range<Timestamp>]) -> Vec<Timestamp> {
    while model.now < until {
        model.settle();
        model.now += 5.seconds();
        model.end_task("complete");
        model.settle();
        model.now = after_outage(model.ask(|job| job.due()).unwrap(), outages);
    }
    model.starts
}

#[test]
fn each_time_of_a_year_has_one_run_and_each_outage_at_most_one_late_run() {
    assert_eq!(right_times(ZONES[0], CASES[0].1).len(), 365);
    for zone in ZONES {
        for (schedule, is_named) in CASES {
            let times = right_times(zone, is_named);
            for outages in [Vec::new(), outages()] {
                let right: BTreeSet<_> = times.iter().map(|moment| after_outage(*moment, &outages)).collect();
                let starts = starts(Model::new(schedule, zone), year().end, &outages);
                assert_eq!(starts, Vec::from_iter(right), "{schedule} in {zone}");
            }
        }
    }
}

#[test]
fn a_job_of_each_hour_goes_on_when_the_clocks_change() {
    for (schedule, minutes) in [("@hourly", 60), ("*/20 * * * *", 20), ("@every 90m", 90)] {
        for night in ["2027-03-27T21:00Z", "2027-10-30T21:00Z"].map(time) {
            let model = Model { now: night, ..Model::new(schedule, ZONES[0]) };
            let right = night.series(minutes.minutes()).take((9 * 60 / minutes) as usize);
            assert_eq!(starts(model, night + 9.hours(), &[]), Vec::from_iter(right), "{schedule}");
        }
    }
}
