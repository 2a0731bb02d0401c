//! The ports that nodes can reach on each other, as a table of pairs of nodes.

use std::collections::BTreeMap;

use skep_audit::{PathMtu, Protocol, Reach, Report, Try, TryResult};
use skep_inventory::model::NodeName;

use super::{style, wrapped};
use crate::report::surface::{Surface, Tone};
use crate::report::table::{Cell, Table};
use crate::report::text::{clean, grouped_in_order};

/// Maximum number of pairs that are shown without `-v`.
const MANY: usize = 30;

/// The results for every port and every pair of nodes.
pub(super) struct Grid<'a> {
    /// The ports, in the order in which they were tried.
    pub(super) ports: Vec<(u16, Protocol)>,
    /// The pairs, in the order of the inventory.
    pub(super) pairs: Vec<PairResults<'a>>,
}

/// The results from one node to another.
pub(super) struct PairResults<'a> {
    /// The node that tried to reach the other one.
    pub(super) from: &'a NodeName,
    /// The node that it tried to reach.
    pub(super) to: &'a NodeName,
    /// The results, by port.
    pub(super) tries: BTreeMap<(u16, Protocol), &'a Try>,
    /// The largest packet that arrived.
    pub(super) mtu: Option<&'a PathMtu>,
}

impl<'a> Grid<'a> {
    pub(super) fn of(report: &'a Report, reach: &'a Reach) -> Self {
        let place = |name: &NodeName| report.nodes.iter().position(|node| node.name == *name);
        let mut ports = Vec::new();
        let mut pairs: BTreeMap<_, PairResults<'a>> = BTreeMap::new();
        let mut pair = |from: &'a NodeName, to: &'a NodeName, add: &mut dyn FnMut(&mut PairResults<'a>)| {
            let known = pairs.entry((place(from), place(to), from, to));
            add(known.or_insert_with(|| PairResults { from, to, tries: BTreeMap::new(), mtu: None }));
        };
        for one in &reach.tries {
            let port = (one.port, one.protocol);
            if !ports.contains(&port) {
                ports.push(port);
            }
            pair(&one.from, &one.to, &mut |pair| {
                let known = pair.tries.entry(port).or_insert(one);
                if badness(&one.result) > badness(&known.result) {
                    *known = one;
                }
            });
        }
        for mtu in &reach.mtus {
            pair(&mtu.from, &mtu.to, &mut |pair| pair.mtu = Some(mtu));
        }
        Self { ports, pairs: pairs.into_values().collect() }
    }

    /// The pairs with a problem, and the causes. With `-v`, all pairs. None if there is nothing to show.
    pub(super) fn text(&self, surface: &Surface) -> Option<String> {
        let mut shown: Vec<_> =
            self.pairs.iter().filter(|pair| surface.verbose || !pair.is_clear()).collect();
        let left_out = if surface.verbose { 0 } else { shown.len().saturating_sub(MANY) };
        shown.truncate(shown.len() - left_out);
        if shown.is_empty() {
            return None;
        }
        let columns: Vec<String> =
            self.ports.iter().map(|(port, protocol)| format!("{port}/{protocol}")).collect();
        let header: Vec<&str> =
            ["from", "to"].into_iter().chain(columns.iter().map(String::as_str)).chain(["mtu"]).collect();
        let mut table = Table::new(&header);
        shown.iter().for_each(|pair| table.row(self.row(pair, surface)));
        let mut lines = vec![self.heading(surface)];
        lines.extend(table.render(surface).lines().map(|line| format!("  {line}")));
        if left_out > 0 {
            lines.push(format!("  {} {left_out} more: -v shows all", surface.symbols().ellipsis));
        }
        lines.extend(self.causes(&shown, surface));
        Some(lines.join("\n"))
    }

    fn heading(&self, surface: &Surface) -> String {
        let tries: Vec<_> = self.pairs.iter().flat_map(|pair| pair.tries.values()).collect();
        let blocked = tries.iter().filter(|one| matches!(one.result, TryResult::Blocked(_))).count();
        match blocked {
            0 => surface.paint(Tone::Good, "between the nodes: each port that was tried is open"),
            _ => surface
                .paint(Tone::Bad, &format!("between the nodes: {} of {} tries failed", blocked, tries.len())),
        }
    }

    fn row(&self, pair: &PairResults<'_>, surface: &Surface) -> Vec<Cell> {
        let symbols = surface.symbols();
        let mark = |port| match pair.tries.get(port).map(|one| &one.result) {
            None => Cell::from(""),
            Some(TryResult::Open) => Cell::new(symbols.done, Tone::Good),
            Some(TryResult::Blocked(_)) => Cell::new(symbols.failed, Tone::Bad),
            Some(TryResult::Untried(_)) => Cell::new("?", Tone::Warn),
        };
        let mtu = match pair.mtu {
            None => Cell::from(""),
            Some(PathMtu { bytes: None, .. }) => Cell::new("none", Tone::Bad),
            Some(mtu @ PathMtu { bytes: Some(bytes), interface, .. }) => match mtu.loss() {
                Some(severity) => Cell::new(format!("{bytes} of {interface}"), style(severity).tone),
                None => Cell::from(bytes.to_string()),
            },
        };
        let names = [Cell::new(&pair.from.0, Tone::Strong), Cell::new(&pair.to.0, Tone::Strong)];
        names.into_iter().chain(self.ports.iter().map(mark)).chain([mtu]).collect()
    }

    /// Why ports are not open. Each cause appears once, with the ports and pairs that share it.
    fn causes(&self, shown: &[&PairResults<'_>], surface: &Surface) -> Vec<String> {
        let tries = shown.iter().flat_map(|pair| self.ports.iter().filter_map(|port| pair.tries.get(port)));
        let failed = tries.filter_map(|one| {
            let (TryResult::Blocked(cause) | TryResult::Untried(cause)) = &one.result else { return None };
            Some((
                cause,
                format!("{}-{} {}/{}", clean(&one.from.0), clean(&one.to.0), one.port, one.protocol),
            ))
        });
        let room = surface.width.map(|width| width.saturating_sub(4));
        let mut lines = Vec::new();
        for (cause, whats) in grouped_in_order(failed) {
            let mut text = format!("{}: {}", clean(cause), whats[..whats.len().min(3)].join(", "));
            if whats.len() > 3 {
                text += &format!(" {} {} more", surface.symbols().ellipsis, whats.len() - 3);
            }
            for (at, line) in wrapped(&text, room).iter().enumerate() {
                lines.push(
                    surface.paint(Tone::Dim, &format!("{}{line}", if at == 0 { "  " } else { "    " })),
                );
            }
        }
        lines
    }
}

impl PairResults<'_> {
    /// Whether every port that was tried is open, and large packets arrive.
    pub(super) fn is_clear(&self) -> bool {
        let is_lossy = self.mtu.is_some_and(|mtu| mtu.loss().is_some());
        self.tries.values().all(|one| one.result == TryResult::Open) && !is_lossy
    }
}

/// Orders results. If a port was tried at several addresses, the worst result counts.
fn badness(result: &TryResult) -> u8 {
    match result {
        TryResult::Open => 0,
        TryResult::Untried(_) => 1,
        TryResult::Blocked(_) => 2,
    }
}
