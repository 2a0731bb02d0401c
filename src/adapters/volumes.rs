//! Which node has which volume, and the plans that copy, restore and move volumes.

mod catalog;
pub mod first_label;

use std::time::Duration;

pub use catalog::Catalog;
use skep_inventory::model::NodeName;
pub use skep_volumes::{
    ADD_BACKUP, MissingDisk, NO_BACKUP, Repositories, Start, Whereabouts, before_update, choice, copies,
    folders, help_for_waiting, new_pins, old_labels, renames, rules, snapshots, standby, take_over, vanished,
};

use crate::adapters::stack::plan::Observed;

/// Follows one service on one node.
#[derive(Debug)]
pub struct StartWatch<'a>(skep_volumes::StartWatch<'a>);

impl<'a> StartWatch<'a> {
    /// A watch that has not looked yet.
    pub fn new(service: &'a str, node: &'a NodeName) -> Self {
        Self(skep_volumes::StartWatch::new(service, node))
    }

    /// Judges the swarm as it is after `elapsed`.
    pub fn look(&mut self, observed: &Observed, elapsed: Duration) -> Start {
        self.0.look(&observed.into(), elapsed)
    }
}

/// Plans backups by hand.
pub mod copy {

    use skep_agent::backup::Purpose;
    use skep_inventory::model::NodeName;
    use skep_plan::plan::Plan;
    use skep_volumes::copy as inner;
    pub use skep_volumes::copy::*;

    use crate::adapters::volumes::Catalog;

    /// Copies the volumes of these nodes.
    pub fn plan(
        catalog: &Catalog,
        nodes: &[NodeName],
        names: &[String],
        purpose: Purpose,
        check: bool,
    ) -> Plan {
        inner::plan(&catalog.typed(), nodes, names, purpose, check)
    }
}

/// Names the volumes that stay on a node which leaves.
pub mod left_behind {

    use skep_inventory::model::NodeName;
    use skep_plan::cluster::Finding;
    use skep_volumes::left_behind as inner;
    pub use skep_volumes::left_behind::*;

    use crate::adapters::volumes::Catalog;

    /// One warning for each of these nodes that has volumes.
    pub fn warnings(catalog: &Catalog, nodes: &[NodeName], departure: Departure) -> Vec<Finding> {
        inner::warnings(&catalog.typed(), nodes, departure)
    }
}

/// The list of volumes.
pub mod listing {

    use skep_volumes::listing as inner;
    pub use skep_volumes::listing::*;

    use crate::adapters::volumes::Catalog;

    /// One row for each copy.
    pub fn rows(catalog: &Catalog) -> Vec<Row> {
        inner::rows(&catalog.typed())
    }
}

/// Plans the move of a volume.
pub mod moves {

    use skep_plan::plan::Plan;
    use skep_volumes::moves as inner;
    pub use skep_volumes::moves::*;

    use crate::adapters::volumes::Catalog;

    /// Moves it with its services.
    pub fn plan(catalog: &Catalog, wanted: &Move) -> Plan {
        inner::plan(&catalog.typed(), wanted)
    }

    /// Ends a move that was interrupted.
    pub fn give_up(catalog: &Catalog, wanted: &Move) -> Plan {
        inner::give_up(&catalog.typed(), wanted)
    }
}

/// Plans the restore of volumes.
pub mod restore {

    use skep_plan::cluster::Finding;
    use skep_plan::plan::Plan;
    use skep_volumes::restore as inner;
    pub use skep_volumes::restore::*;
    use skep_volumes::snapshots::Listed;

    use crate::adapters::volumes::Catalog;

    /// Where each volume comes from and goes to.
    pub fn routes(catalog: &Catalog, wanted: &Restore) -> Vec<Result<Route, Finding>> {
        inner::routes(&catalog.typed(), wanted)
    }

    /// Restores the chosen backups.
    pub fn plan(catalog: &Catalog, wanted: &Restore, chosen: Vec<Result<(Route, Listed), Finding>>) -> Plan {
        inner::plan(&catalog.typed(), wanted, chosen)
    }
}

/// Plans the labels of restored volumes.
pub mod restored {

    use skep_inventory::model::NodeName;
    use skep_plan::plan::Plan;
    use skep_volumes::restored as inner;

    use crate::adapters::volumes::Catalog;

    /// `via` does the steps.
    pub fn plan(catalog: &Catalog, via: &NodeName) -> Plan {
        inner::plan(&catalog.typed(), via)
    }
}
