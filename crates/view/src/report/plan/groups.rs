//! Gives a step that several nodes share one line, and keeps the lines in the order in which the steps run.

use skep_inventory::model::NodeName;

use super::rows::Row;

/// The rows of steps that all end before the next ones begin.
pub(super) enum TurnRows {
    /// All nodes work at the same time.
    Together(Vec<Row>),
    /// One node works.
    Alone(Vec<Row>),
}

/// The same step on one or several nodes.
pub(super) struct Group {
    pub(super) nodes: Vec<NodeName>,
    pub(super) row: Row,
    /// Whether the nodes work in the order of the list.
    pub(super) is_ordered: bool,
    /// Whether each node does this step and the next ones, before the next node begins.
    pub(super) begins_turns: bool,
}

impl From<Row> for Group {
    fn from(row: Row) -> Self {
        Self { nodes: vec![row.node.clone()], row, is_ordered: false, begins_turns: false }
    }
}

pub(super) fn groups(turns: Vec<TurnRows>) -> Vec<Group> {
    let mut groups = Vec::new();
    let mut waiting = Vec::new();
    for turn in turns {
        match turn {
            TurnRows::Alone(rows) => waiting.extend(rows),
            TurnRows::Together(rows) => {
                groups.extend(in_turn(&std::mem::take(&mut waiting)));
                groups.extend(together(&rows));
            }
        }
    }
    groups.extend(in_turn(&waiting));
    groups
}

/// Nodes that follow each other with the same steps share their lines.
fn in_turn(rows: &[Row]) -> Vec<Group> {
    let visits = Vec::from_iter(rows.chunk_by(|one, next| one.node == next.node));
    let are_alike = |one: &&[Row], next: &&[Row]| {
        one.len() == next.len() && one.iter().zip(*next).all(|(own, its)| own.says_the_same(its))
    };
    let mut groups = Vec::new();
    for alike in visits.chunk_by(are_alike) {
        let nodes = Vec::from_iter(alike.iter().map(|visit| visit[0].node.clone()));
        let has_turns = nodes.len() > 1 && alike[0].len() > 1;
        for (at, row) in alike[0].iter().enumerate() {
            groups.push(Group {
                nodes: nodes.clone(),
                row: row.clone(),
                is_ordered: true,
                begins_turns: has_turns && at == 0,
            });
        }
    }
    groups
}

/// Only the steps of each node have an order.
fn together(rows: &[Row]) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for (at, row) in rows.iter().enumerate() {
        let earliest =
            groups.iter().rposition(|group| group.nodes.contains(&row.node)).map_or(0, |last| last + 1);
        if let Some(group) = groups[earliest..].iter_mut().find(|group| group.row.says_the_same(row)) {
            group.nodes.push(row.node.clone());
            continue;
        }
        let later = Vec::from_iter(rows[at + 1..].iter().filter(|next| next.node == row.node));
        let comes_later = |group: &Group| later.iter().any(|next| next.says_the_same(&group.row));
        let place =
            groups[earliest..].iter().position(comes_later).map_or(groups.len(), |found| earliest + found);
        groups.insert(place, row.clone().into());
    }
    groups
}

#[cfg(test)]
mod tests {
    use skep_agent::resource::Description;

    use super::TurnRows::{Alone, Together};
    use super::*;

    /// `1a` is the step `a` of the node `1`.
    fn rows(steps: &str) -> Vec<Row> {
        steps.split(' ').map(|step| Row::new(step[..1].into(), Description::line(&step[1..]))).collect()
    }

    fn lines(turns: Vec<TurnRows>) -> String {
        let line = |group: &Group| {
            let nodes = String::from_iter(group.nodes.iter().map(|node| node.0.as_str()));
            nodes + &group.row.what.title
        };
        Vec::from_iter(groups(turns).iter().map(line)).join(" ")
    }

    #[test]
    fn lines_have_the_order_of_the_run() {
        assert_eq!(lines(vec![Together(rows("1a 1c 2a 2b 2c"))]), "12a 2b 12c");
        assert_eq!(lines(vec![Alone(rows("3a 3b 2a 2b 1a 1x 1b"))]), "32a 32b 1a 1x 1b");
        assert_eq!(lines(vec![Alone(rows("1a 1b 2a")), Together(rows("1a 2a"))]), "1a 1b 2a 12a");
    }
}
