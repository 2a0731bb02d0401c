//! The logs of a project. Compose merges them on the node, so they need one channel.

use jiff::Timestamp;
use skep_agent::host::Fault;
use tokio::io::{AsyncBufReadExt, BufReader};

use super::{CURRENT, Compose, words};
use crate::apply::stack::LogRange;

/// A line that a container has printed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerLine {
    /// When.
    pub at: Timestamp,
    /// The container, as Compose calls it.
    pub container: String,
    /// The line.
    pub text: String,
}

impl Compose<'_> {
    /// Passes on the lines of these services, or of all.
    pub async fn logs(
        &self,
        keys: &[String],
        range: LogRange,
        mut each: impl FnMut(ContainerLine),
    ) -> Result<(), Fault> {
        let tail = range.tail.map_or("all".to_owned(), |tail| tail.to_string());
        let since = range.since.map(|since| format!("--since {since}")).unwrap_or_default();
        let options = format!("--timestamps --tail {tail} {since} --follow={}", range.follow);
        let command = format!("--file \"$folder/{CURRENT}\" logs {options} -- {}", words(keys));
        let script = self.script(&format!(
            "{} {command}",
            if range.follow { "while_connected" } else { "docker_compose" }
        ));
        let (mut writer, reader) = tokio::io::duplex(64 << 10);
        let copy = async move { self.session.run_script(&script, u64::MAX, &mut writer).await };
        let read = async {
            let mut lines = BufReader::new(reader).split(b'\n');
            while let Ok(Some(line)) = lines.next_segment().await {
                ContainerLine::read(&String::from_utf8_lossy(&line)).into_iter().for_each(&mut each);
            }
        };
        self.session.success(tokio::join!(copy, read).0?)
    }
}

impl ContainerLine {
    /// Reads `web-1  | 2026-03-01T14:00:00.123Z text`. None for Compose's own remarks.
    pub(crate) fn read(line: &str) -> Option<Self> {
        let (container, rest) = line.split_once(" | ")?;
        let (at, text) = rest.split_once(' ').unwrap_or((rest, ""));
        Some(Self {
            at: at.parse().ok()?,
            container: container.trim().to_owned(),
            text: text.trim_end_matches('\r').to_owned(),
        })
    }
}
