//! The times of a cron expression in a time zone.

use croner::Cron;
use croner::parser::{CronParser, FixedTimeRule, Year};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

/// A list of all minutes has 169 characters.
const LONGEST: usize = 1000;

/// When a job runs.
#[derive(Debug, Clone)]
pub struct Schedule {
    times: Times,
    zone: TimeZone,
}

#[derive(Debug, Clone)]
enum Times {
    Cron(Box<Cron>),
    /// Each multiple of so many seconds since 1970.
    Every(i64),
}

pub(crate) fn zone(name: &str) -> Result<TimeZone, String> {
    TimeZone::get(name.trim()).map_err(|_| format!("the time zone `{name}` is not known"))
}

impl Schedule {
    /// Reads five fields, six that begin with the seconds, a word such as `@daily`, or `@every 90m`.
    pub fn read(text: &str, zone: TimeZone) -> Result<Self, String> {
        if text.len() > LONGEST {
            return Err(format!("the schedule has more than {LONGEST} characters"));
        }
        let times = Times::read(&text.trim().to_lowercase());
        let schedule =
            Self { times: times.map_err(|why| format!("`{text}` is not a schedule: {why}"))?, zone };
        match schedule.next_after(Timestamp::UNIX_EPOCH) {
            Some(_) => Ok(schedule),
            None => Err(format!("`{text}` names a day that does not exist")),
        }
    }

    /// The first time after this one.
    pub fn next_after(&self, time: Timestamp) -> Option<Timestamp> {
        let second = time.as_second();
        match &self.times {
            Times::Every(interval) => Timestamp::from_second((second / interval + 1) * interval).ok(),
            Times::Cron(cron) => {
                let start = Timestamp::from_second(second).ok()?.to_zoned_datetime(self.zone.clone());
                Some(cron.find_next_occurrence(&start, false).ok()?.timestamp())
            }
        }
    }

    /// `Fri 1 Jan 03:30 CET`, with the year if the time is far from `now`.
    pub(super) fn in_words(&self, time: Timestamp, now: Timestamp) -> String {
        let is_far = time.duration_since(now).abs() > SignedDuration::from_hours(300 * 24);
        let format = if is_far { "%a %-d %b %Y %H:%M %Z" } else { "%a %-d %b %H:%M %Z" };
        time.to_zoned_datetime(self.zone.clone()).strftime(format).to_string()
    }
}

impl Times {
    fn read(text: &str) -> Result<Self, String> {
        if let Some(interval) = text.strip_prefix("@every") {
            let seconds = skep_base::duration::read(interval).and_then(|it| i32::try_from(it.as_secs()).ok());
            return match seconds {
                Some(seconds @ 1..) => Ok(Self::Every(seconds.into())),
                _ => Err("`@every` needs a time such as `90m`".to_owned()),
            };
        }
        let fields: Vec<_> = text.split_whitespace().collect();
        // Such a job goes on by the real time when the clocks change. Each other one has each of its times once.
        let is_for_each_hour = matches!(fields[..], ["@hourly"] | [.., "*" | "*/1" | "0-23", _, _, _]);
        let rule = if is_for_each_hour { FixedTimeRule::SingleValue } else { FixedTimeRule::All };
        let parser =
            CronParser::builder().year(Year::Disallowed).sloppy_ranges(true).fixed_time_rule(rule).build();
        match parser.parse(text) {
            Ok(cron) => Ok(Self::Cron(cron.into())),
            Err(_) => Err(mistake(&fields, &parser)),
        }
    }
}

/// The parser does not name the wrong field, so this gives it one at a time.
fn mistake(fields: &[&str], parser: &CronParser) -> String {
    const FIELDS: [&str; 5] = [
        "minutes go from 0 to 59",
        "hours go from 0 to 23",
        "days go from 1 to 31",
        "months go from 1 to 12, or from jan to dec",
        "weekdays go from 0 to 7, or from sun to sat",
    ];
    if fields.len() == FIELDS.len() {
        for (place, field) in fields.iter().enumerate() {
            let mut alone = ["*"; FIELDS.len()];
            alone[place] = field;
            if parser.parse(&alone.join(" ")).is_err() {
                let more = if field.contains(['-', '/']) {
                    "; a range goes upwards, and a step is at least 1"
                } else {
                    ""
                };
                return format!("`{field}` is wrong; {}{more}", FIELDS[place]);
            }
        }
    }
    "it needs five fields, or one of @hourly, @daily, @weekly, @monthly and @yearly".to_owned()
}
