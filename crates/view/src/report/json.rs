//! Writes the events to stdout as JSON, one per line, and nothing else. Secrets are masked.

use std::io::Write;

use serde::Serialize;
use skep_agent::mask::masked;
use skep_event::Event;

use super::printer::write_line;
use super::{Reporter, Status};

/// Writes events as JSON lines.
pub(super) struct Json {
    out: Box<dyn Write + Send>,
}

impl Json {
    pub(super) fn new(out: Box<dyn Write + Send>) -> Self {
        Self { out }
    }

    fn line(&mut self, value: &impl Serialize) {
        let line =
            serde_json::to_string(value).expect("maps in events have strings as keys, so nothing can fail");
        write_line(&mut self.out, &masked(&line));
    }
}

impl Reporter for Json {
    fn event(&mut self, event: &Event) {
        self.line(event);
    }

    fn status(&mut self, status: &Status) {
        self.line(status);
    }

    fn audit(&mut self, report: &skep_audit::Report, since: Option<&skep_audit::Changes>) {
        if let Some(changes) = since {
            self.line(changes);
        }
        self.line(report);
    }
}

#[cfg(test)]
mod tests {
    use skep_agent::host::Fault;

    use super::*;
    use crate::report::samples::{Closed, SharedBuffer, calm_run, eventful_run};

    #[test]
    fn each_line_parses_back_into_its_event() {
        for run in [calm_run(), eventful_run()] {
            let paper = SharedBuffer::default();
            let mut json = Json::new(Box::new(paper.clone()));
            run.iter().for_each(|event| json.event(event));
            let read: Vec<Event> =
                paper.text().lines().map(|line| serde_json::from_str(line).unwrap()).collect();
            assert_eq!(read, run);
        }
    }

    #[test]
    fn secrets_are_masked_and_the_line_stays_json() {
        let paper = SharedBuffer::default();
        let fault =
            Fault::new("daemon.json", r#"{"http-proxy": "http://bob:hunter2@proxy", "token": "hunter3"}"#);
        Json::new(Box::new(paper.clone())).event(&Event::Unreachable {
            node: "n1".into(),
            fault,
            obstacle: None,
        });
        let Ok(Event::Unreachable { fault, .. }) = serde_json::from_str(&paper.text()) else {
            panic!("{}", paper.text())
        };
        assert_eq!(fault.cause, r#"{"http-proxy": "http://***@proxy", "token": "***"}"#);
    }

    #[test]
    fn the_names_of_events_are_public() {
        let paper = SharedBuffer::default();
        let mut json = Json::new(Box::new(paper.clone()));
        eventful_run()[..9].iter().for_each(|event| json.event(event));
        insta::assert_snapshot!(paper.text());
    }

    #[test]
    fn a_reader_that_went_away_does_not_end_the_run() {
        Json::new(Box::new(Closed)).event(&Event::Stopping);
    }
}
