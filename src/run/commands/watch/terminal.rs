//! `skep status --watch`.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use skep_plan::cluster::Severity;
use skep_view::report::{self, Status};
use skep_watch::details::DatedProblem;
use tokio::time::sleep;

use super::monitor::finding;
use super::{ANSWER, Watched};
use crate::run::failure::Failure;

/// The pause between two looks.
const PAUSE: Duration = Duration::from_secs(2);

/// Clears the terminal.
const CLEAR: &str = "\x1b[H\x1b[J";

/// Shows the state whenever it changes.
pub(crate) async fn watch(watched: &mut Watched<'_>) -> Result<(), Failure> {
    let (printer, mut shown) = (watched.run.common.printer(), None);
    let is_screen = printer.stdout().width.is_some() && !printer.json();
    loop {
        let judged = watched.judge(ANSWER).await;
        watched.monitor.timeline.add(&judged.look, |_| None);
        // The use of memory differs in each look, and would fill a log.
        let state = Status { usage: BTreeMap::new(), ..judged.status.clone() };
        let is_news = shown.replace(state.clone()) != Some(state);
        if printer.json() && is_news {
            watched.run.reporter.status(&judged.status);
        } else if is_news || is_screen {
            let status = with_times(judged.status, watched.monitor.timeline.problems());
            let (clear, text) =
                (if is_screen { CLEAR } else { "" }, report::status(&status, printer.stdout()));
            let now = clock(judged.look.at);
            printer.result(&format!("{clear}{text}\n\n{now}, every {} s; Ctrl-C ends it", PAUSE.as_secs()));
        }
        if !watched.read_after(sleep(PAUSE)).await? {
            return Ok(());
        }
    }
}

/// Adds to each problem when it was first seen.
fn with_times(status: Status, problems: &[DatedProblem]) -> Status {
    let dated = problems.iter().filter(|dated| dated.ended.is_none()).map(|dated| {
        let mut finding = finding(&dated.problem);
        finding.message += &format!(" (since {})", clock(dated.since));
        finding
    });
    let (findings, warnings) = dated.partition(|finding| finding.severity == Severity::Error);
    Status { findings, warnings, ..status }
}

fn clock(at: Timestamp) -> String {
    at.to_zoned_datetime(jiff::tz::TimeZone::system()).strftime("%H:%M:%S").to_string()
}
