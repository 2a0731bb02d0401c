//! The backups of a volume in a repository, and which of them the user means.

use std::str::FromStr;

use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, ZonedDateTime};
use serde_json::Value;
use skep_agent::backup::owner::Tagged;
use skep_agent::backup::places::{FREEZE_TAG, GENERATION_TAG, IMAGE_TAG, volume_tag};
use skep_docker::text;
use skep_inventory::model::NodeName;
use skep_plan::plan::backup::Chosen;
use skep_stack::image::Image;

/// A good backup of a volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// The ID of its snapshot.
    pub id: String,
    /// When it was made, in the user's time zone.
    pub time: ZonedDateTime,
    /// The image of a container that used the volume.
    pub image: Option<String>,
    /// The name of its repository, if that is not simply the node's.
    pub repository: Option<NodeName>,
    /// The path in the snapshot that stands for the volume: `/_data`.
    pub top: String,
    /// The bytes and the number of its files, if they are known.
    pub contents: Option<(u64, u64)>,
    /// The generation of its files. None if an older skep has made it.
    pub generation: Option<u64>,
}

impl Listed {
    /// The backups of a volume in the output of `restic snapshots --json`, the oldest first.
    pub fn all(snapshots: &Value, volume: &str, zone: &TimeZone) -> Vec<Self> {
        let own = volume_tag(volume);
        let read = |snapshot: &Value| {
            let tags = || snapshot["tags"].as_array().into_iter().flatten().map(text);
            tags().find(|tag| *tag == own)?;
            let of_freeze = tags()
                .find_map(|tag| Timestamp::from_second(tag.strip_prefix(FREEZE_TAG)?.parse().ok()?).ok());
            Some(Self {
                id: text(&snapshot["id"]).to_owned(),
                time: of_freeze
                    .or_else(|| text(&snapshot["time"]).parse().ok())?
                    .to_zoned_datetime(zone.clone()),
                image: tags().find_map(|tag| tag.strip_prefix(IMAGE_TAG)).map(str::to_owned),
                repository: None,
                generation: tags().find_map(|tag| tag.strip_prefix(GENERATION_TAG)?.parse().ok()),
                top: format!("/{}", text(&snapshot["paths"][0]).rsplit('/').next().unwrap_or_default()),
                contents: snapshot["summary"]["total_bytes_processed"]
                    .as_u64()
                    .zip(snapshot["summary"]["total_files_processed"].as_u64()),
            })
        };
        let mut all: Vec<_> = snapshots.as_array().into_iter().flatten().filter_map(read).collect();
        all.sort_by_key(|listed| listed.time.timestamp());
        all
    }

    /// Its time as the user would type it.
    pub fn shown_time(&self) -> String {
        self.time.strftime("%Y-%m-%d %H:%M:%S").to_string()
    }

    /// Its age in seconds. `now` is in seconds since 1970.
    pub fn age(&self, now: u64) -> u64 {
        now.saturating_sub(self.time.timestamp().as_second().unsigned_abs())
    }

    pub(super) fn chosen(&self, now: u64) -> Chosen {
        Chosen { id: self.id.clone(), time: self.shown_time(), age: Some(self.age(now)) }
    }

    /// Whether this image has written it, as far as that is known. An engine names an image that is gone by its ID.
    pub(super) fn is_of(&self, image: &str) -> bool {
        let Some(own) = self.image.as_deref().filter(|own| !own.starts_with("sha256:")) else { return true };
        match (own.split_once('@'), image.split_once('@')) {
            (Some((_, own)), Some((_, other))) => own == other,
            _ => name_of(own) == name_of(image),
        }
    }
}

fn name_of(image: &str) -> String {
    Image::read(image.split('@').next().unwrap_or_default()).familiar().trim_end_matches(":latest").to_owned()
}

/// The value of `--from`.
#[derive(Debug, Clone)]
pub enum Moment {
    /// The snapshot whose ID begins like this.
    Id(String),
    /// The last backup before this time on the user's clock.
    Before(DateTime),
    /// The last backup before this instant.
    Until(Timestamp),
    /// The last backup that is at least so old.
    Ago(Span),
}

impl FromStr for Moment {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (text, next) = (text.trim(), Span::new());
        // A day, a minute or a second counts as a whole.
        let end = |time: DateTime| {
            time.checked_add(if text.matches(':').count() < 2 { next.minutes(1) } else { next.seconds(1) })
                .ok()
        };
        let moment = match text.to_ascii_lowercase().as_str() {
            id if id.len() >= 8 && id.chars().all(|digit| digit.is_ascii_hexdigit()) => {
                Some(Self::Id(id.to_owned()))
            }
            "yesterday" => Some(Self::Ago(next.days(1))),
            day if day.contains('-') && !day.contains(':') => {
                day.parse::<Date>().and_then(Date::tomorrow).ok().map(|day| Self::Before(day.into()))
            }
            lower => (text.parse().ok().map(Self::Until))
                .or_else(|| text.parse().ok().and_then(end).map(Self::Before))
                .or_else(|| lower.parse::<Span>().ok().map(|span| Self::Ago(span.abs()))),
        };
        moment.ok_or_else(|| {
            "write a day (2026-12-24), a time (\"2026-12-24 03:00\"), an age (3d), or the ID of a snapshot".to_owned()
        })
    }
}

/// The backups that were of the real copy when they were made, the oldest first. Within the first generation, those of
/// `others` count only before the `own` ones begin.
pub fn one_history(own: Vec<Listed>, mut others: Vec<Listed>) -> Vec<Listed> {
    let is_first = |one: &&Listed| one.generation.unwrap_or(0) == 0;
    let begin = own.iter().find(is_first).map(|first| first.time.timestamp());
    others.retain(|one| !is_first(&one) || begin.is_none_or(|begin| one.time.timestamp() < begin));
    let mut all = [own, others].concat();
    all.sort_by_key(|listed| listed.time.timestamp());
    let mut newest = 0;
    all.retain(|one| {
        newest = one.generation.unwrap_or(0).max(newest);
        one.generation.unwrap_or(0) == newest
    });
    all
}

/// The snapshot of a volume that was made in the same freeze as the one with this ID.
pub fn of_same_freeze<'t>(all: &'t [Tagged], id: &str, volume: &str) -> Option<&'t Tagged> {
    let freeze =
        all.iter().find(|one| one.id.starts_with(id))?.tags.iter().find(|tag| tag.starts_with(FREEZE_TAG))?;
    all.iter().find(|one| one.has(freeze) && one.has(&volume_tag(volume)))
}

/// The backup that the user means. Without a moment, that is the one which the node knows as its newest: a snapshot
/// from a wrong clock may look newer.
pub fn pick<'l>(
    all: &'l [Listed],
    moment: Option<&Moment>,
    newest: Option<&str>,
    now: &ZonedDateTime,
) -> Option<&'l Listed> {
    let with_id = |id: &str| all.iter().find(|listed| listed.id.starts_with(id));
    let until = |end: Timestamp| all.iter().rfind(|listed| listed.time.timestamp() <= end);
    match moment {
        None => newest.and_then(with_id).or(all.last()),
        Some(Moment::Id(id)) => with_id(id),
        Some(Moment::Before(end)) => all.iter().rfind(|listed| listed.time.datetime() < *end),
        Some(Moment::Until(end)) => until(*end),
        Some(Moment::Ago(span)) => until(now.checked_sub(*span).ok()?.timestamp()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn listed() -> Vec<Listed> {
        let snapshot =
            |id: &str, time: &str, tag: &str| json!({"id": id.repeat(8), "time": time, "tags": [tag]});
        let snapshots = json!([
            snapshot("c", "2026-12-24T23:30:00Z", "volume=db"),
            snapshot("a", "2026-12-23T03:00:20.5+01:00", "volume=db"),
            snapshot("b", "2026-12-24T02:00:20.5Z", "volume=db"),
            snapshot("d", "2026-12-25T02:00:00Z", "unfinished"),
            snapshot("e", "2026-12-25T02:00:00Z", "volume=db2"),
        ]);
        Listed::all(&snapshots, "db", &TimeZone::fixed(jiff::tz::offset(1)))
    }

    #[test]
    fn a_moment_is_on_the_users_clock_and_never_means_another_volume() {
        let (all, now) = (listed(), "2026-12-25T12:00+01:00[+01:00]".parse().unwrap());
        let picked = |text: &str| pick(&all, Some(&text.parse().unwrap()), None, &now).map(|it| &it.id[..1]);
        for (text, id) in [
            ("2026-12-24", Some("b")),
            ("2026-12-24 03:00", Some("b")),
            ("2026-12-24 03:00:20", Some("b")),
            ("2026-12-24T02:59", Some("a")),
            ("2026-12-24T02:30:00Z", Some("b")),
            ("2026-12-22", None),
            ("Yesterday", Some("b")),
            ("2d", Some("a")),
            ("2 hours ago", Some("c")),
            ("AAAAAAAA", Some("a")),
            ("dddddddd", None),
        ] {
            assert_eq!(picked(text), id, "{text}");
        }
        assert_eq!(pick(&all, None, Some("bbbb"), &now), Some(&all[1]));
        assert_eq!(pick(&all, None, Some("ffff"), &now), Some(&all[2]));
        assert!(
            ["", "latest", "24.12.2026", "2026-13-01"].iter().all(|text| text.parse::<Moment>().is_err())
        );
    }

    #[test]
    fn another_image_is_noticed() {
        let is_of =
            |then: &str, now| Listed { image: Some(then.to_owned()), ..listed().remove(0) }.is_of(now);
        assert!(
            is_of("db:16@sha256:1", "docker.io/library/db:16@sha256:1") && is_of("db", "db:latest@sha256:1")
        );
        assert!(!is_of("db:16@sha256:1", "db:16@sha256:2") && !is_of("db:16", "db:17@sha256:1"));
    }
}
