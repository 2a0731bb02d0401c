//! Keeps the last 24 hours of the page through a restart.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use skep_base::atomic;
use skep_inventory::model::{Inventory, NodeName};
use skep_watch::Meter;
use skep_watch::details::Point;

use crate::serve::STATE;

const VERSION: u32 = 1;
/// Memory cards wear out.
const BETWEEN_WRITES: Duration = Duration::from_mins(30);

#[derive(Serialize, Deserialize)]
struct Stored {
    version: u32,
    /// The time in seconds, and the percents of memory and processors.
    nodes: BTreeMap<NodeName, Vec<(i64, u8, u8)>>,
}

pub(super) struct HistoryFile {
    path: PathBuf,
    written: Instant,
}

impl HistoryFile {
    /// Gives the meter what the file has.
    pub(super) fn open(meter: &mut Meter) -> Self {
        let path = Path::new(STATE).join("history.json");
        restore(&std::fs::read(&path).unwrap_or_default(), meter);
        Self { path, written: Instant::now() }
    }

    pub(super) fn write_if_due(&mut self, meter: &Meter, inventory: &Inventory) {
        if self.written.elapsed() > BETWEEN_WRITES {
            self.written = Instant::now();
            let _ = atomic::write(
                &self.path,
                stored(meter, inventory.nodes.iter().map(|node| &node.name)),
                0o600,
            );
        }
    }
}

fn stored<'n>(meter: &Meter, nodes: impl Iterator<Item = &'n NodeName>) -> String {
    let point = |point: Point| (point.at.as_second(), point.memory, point.processor);
    let nodes =
        nodes.map(|node| (node.clone(), meter.history(node).into_iter().map(point).collect())).collect();
    serde_json::to_string(&Stored { version: VERSION, nodes }).unwrap_or_default()
}

fn restore(bytes: &[u8], meter: &mut Meter) {
    let point =
        |(at, memory, processor)| Some(Point { at: Timestamp::from_second(at).ok()?, memory, processor });
    let stored = serde_json::from_slice::<Stored>(bytes).ok().filter(|stored| stored.version == VERSION);
    for (node, points) in stored.into_iter().flat_map(|stored| stored.nodes) {
        meter.set_history(node, points.into_iter().filter_map(point).collect());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_is_read_whole() {
        let (text, mut meter) =
            (r#"{"version":1,"nodes":{"n1":[[1798000000,41,7],[1798000300,42,90]]}}"#, Meter::default());
        restore(text.as_bytes(), &mut meter);
        assert_eq!(stored(&meter, [NodeName::from("n1")].iter()), text);
    }
}
