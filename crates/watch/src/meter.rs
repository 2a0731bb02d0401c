//! Turns the counters of one look after another into what nodes and containers use, and keeps a day of it.

use std::collections::{BTreeMap, VecDeque};

use jiff::{SignedDuration, Timestamp};
use skep_agent::facts::Usage;
use skep_inventory::model::NodeName;
use skep_plan::cluster::Host;

use super::details::Point;
use super::usage::{Disk, NodeUsage, Portion};

const DAY: SignedDuration = SignedDuration::from_hours(24);
/// The time between two points of the history.
const STEP: SignedDuration = SignedDuration::from_mins(5);
/// How long a killed process or a dip of the supply is a problem. Both last only a moment.
const LATELY: SignedDuration = SignedDuration::from_mins(10);

/// Turns the counters of one check after another into rates and a history.
#[derive(Default)]
pub struct Meter {
    nodes: BTreeMap<NodeName, NodeMeter>,
    /// The sizes of volumes that have several copies.
    pub measures: skep_volumes::copies::Measures,
}

#[derive(Default)]
struct NodeMeter {
    last: Option<Reading>,
    /// None if the last look has not read the node.
    usage: Option<NodeUsage>,
    /// In percent of one processor, by container ID.
    containers: BTreeMap<String, u32>,
    history: VecDeque<Point>,
    /// The reading of the newest point, so that the next one covers all the time between them.
    at_point: Option<Reading>,
    killed: Option<Timestamp>,
    under_voltage: Option<Timestamp>,
}

#[derive(Clone)]
struct Reading {
    /// By the host's own clock, since it booted.
    boot_ms: i64,
    boot_id: String,
    counters: Usage,
}

impl Meter {
    /// Adds the counters that the hosts have now.
    pub fn read(&mut self, hosts: &BTreeMap<NodeName, Host>, at: Timestamp) {
        self.nodes.values_mut().for_each(|node| node.usage = None);
        for (name, Host { facts, .. }) in hosts {
            let Some(counters) = facts.usage.as_deref().cloned() else { continue };
            let reading =
                Reading { boot_ms: facts.clock.boot_ms, boot_id: facts.system.boot_id.clone(), counters };
            self.nodes.entry(name.clone()).or_default().read(reading, at);
        }
    }

    /// None if the last look has not read the node.
    pub fn usage(&self, node: &NodeName) -> Option<&NodeUsage> {
        self.nodes.get(node)?.usage.as_ref()
    }

    /// The memory of a container, and its percent of one processor. None if the last look has not read it.
    pub(super) fn container(&self, node: &NodeName, id: &str) -> Option<(Option<u64>, Option<u32>)> {
        let node = self.nodes.get(node).filter(|node| node.usage.is_some())?;
        let [_, memory] = node.last.as_ref()?.counters.containers.get(id)?;
        Some((*memory, node.containers.get(id).copied()))
    }

    /// The points of the last 24 hours, the oldest first.
    pub fn history(&self, node: &NodeName) -> Vec<Point> {
        self.nodes.get(node).into_iter().flat_map(|node| node.history.iter().copied()).collect()
    }

    /// Goes on with the history of an earlier process.
    pub fn set_history(&mut self, node: NodeName, points: Vec<Point>) {
        self.nodes.entry(node).or_default().history = points.into();
    }

    pub(super) fn has_killed(&self, node: &NodeName, now: Timestamp) -> bool {
        is_recent(self.nodes.get(node).and_then(|node| node.killed), now)
    }

    pub(super) fn had_under_voltage(&self, node: &NodeName, now: Timestamp) -> bool {
        is_recent(self.nodes.get(node).and_then(|node| node.under_voltage), now)
    }
}

fn is_recent(at: Option<Timestamp>, now: Timestamp) -> bool {
    at.is_some_and(|at| now.duration_since(at).abs() < LATELY)
}

impl NodeMeter {
    fn read(&mut self, now: Reading, at: Timestamp) {
        let before = self.last.take().filter(|before| before.boot_id == now.boot_id);
        if before.as_ref().is_some_and(|before| before.counters.killed < now.counters.killed) {
            self.killed = Some(at);
        }
        if now.counters.under_voltage {
            self.under_voltage = Some(at);
        }
        let usage = now.usage(before.as_ref());
        self.containers = before.iter().flat_map(|before| now.containers(before)).collect();
        self.history.retain(|point| (SignedDuration::ZERO..DAY).contains(&at.duration_since(point.at)));
        let is_due = self.history.back().is_none_or(|last| at.duration_since(last.at) >= STEP);
        if let Some(lately) = usage.processor.filter(|_| is_due) {
            let processor = self.at_point.as_ref().and_then(|then| now.processor(then)).unwrap_or(lately);
            self.history.push_back(Point { at, memory: usage.memory.percent(), processor });
            self.at_point = Some(now.clone());
        }
        (self.usage, self.last) = (Some(usage), Some(now));
    }
}

impl Reading {
    fn usage(&self, before: Option<&Self>) -> NodeUsage {
        let Usage { memory: [total, available], disks, heat, under_voltage, .. } = &self.counters;
        let portion = |used: u64, free: u64| Portion { used, total: used.saturating_add(free) };
        let disks = disks.iter().map(|(path, [used, free, inodes, free_inodes])| Disk {
            path: path.clone(),
            bytes: portion(*used, *free),
            inodes: portion(*inodes, *free_inodes),
        });
        NodeUsage {
            memory: Portion { used: total.saturating_sub(*available), total: *total },
            disks: disks.collect(),
            processor: before.and_then(|before| self.processor(before)),
            heat: heat.map(|thousandths| thousandths / 1000),
            under_voltage: *under_voltage,
        }
    }

    fn processor(&self, before: &Self) -> Option<u8> {
        // The fourth and the fifth are idle time. Those after the eighth count guests, which the first has too.
        let sums = |ticks: &[u64]| Some((ticks.get(..8)?.iter().sum::<u64>(), ticks[3] + ticks[4]));
        let ((all, idle), (all_before, idle_before)) =
            (sums(&self.counters.ticks)?, sums(&before.counters.ticks)?);
        let total =
            all.checked_sub(all_before).filter(|total| *total > 0 && self.boot_id == before.boot_id)?;
        Some(Portion { used: total.saturating_sub(idle.saturating_sub(idle_before)), total }.percent())
    }

    fn containers<'r>(&'r self, before: &'r Self) -> impl Iterator<Item = (String, u32)> + 'r {
        self.counters.containers.iter().filter_map(|(id, [time, _])| {
            let microseconds = time.as_ref()?.checked_sub(before.counters.containers.get(id)?[0]?)?;
            let percent =
                microseconds.checked_div(u64::try_from(self.boot_ms - before.boot_ms).ok()? * 10)?;
            Some((id.clone(), percent.try_into().ok()?))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A node that is busy a quarter of the time, with a container that uses half a processor.
    fn reading(second: u64, boot_id: &str) -> Reading {
        let counters = Usage {
            ticks: vec![second * 20, 0, second * 5, second * 70, second * 5, 0, 0, 0, second * 9],
            memory: [1000, 600],
            containers: [("c".to_owned(), [Some(second * 500_000), Some(7)])].into(),
            ..Usage::default()
        };
        Reading { boot_ms: second.cast_signed() * 1000, boot_id: boot_id.to_owned(), counters }
    }

    fn at(second: u64) -> Timestamp {
        Timestamp::from_second(second.cast_signed()).unwrap()
    }

    #[test]
    fn use_is_the_difference_of_two_looks_in_one_boot() {
        let mut node = NodeMeter::default();
        let mut read = |second, boot_id| {
            node.read(reading(second, boot_id), at(second));
            (node.usage.as_ref().unwrap().processor, node.containers.get("c").copied())
        };
        assert_eq!(
            [read(10, "a"), read(20, "a"), read(30, "b")],
            [(None, None), (Some(25), Some(50)), (None, None)]
        );
    }

    #[test]
    fn the_history_has_one_day_however_often_one_looks() {
        let mut node = NodeMeter::default();
        (0..2 * 86_400).step_by(10).for_each(|second| node.read(reading(second, "a"), at(second)));
        assert_eq!(node.history.len(), 288);
        assert!(node.history.iter().all(|point| (point.memory, point.processor) == (40, 25)));
    }

    #[test]
    fn only_a_new_kill_counts_and_only_for_ten_minutes() {
        let (mut meter, name) = (Meter::default(), NodeName::from("n1"));
        let mut read = |second, killed| {
            let mut reading = reading(second, "a");
            reading.counters.killed = killed;
            meter.nodes.entry(name.clone()).or_default().read(reading, at(second));
            meter.has_killed(&name, at(second))
        };
        assert_eq!([read(0, 5), read(60, 6), read(600, 6), read(700, 6)], [false, true, true, false]);
    }
}
