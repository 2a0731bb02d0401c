//! Adapters for what the changes of a plan need.

/// Finds out what nodes lack for a stack.
pub mod hosts {
    use std::collections::BTreeMap;

    use serde_json::Value;
    use skep_inventory::model::NodeName;
    use skep_plan::cluster::Finding;
    use skep_stack::hosts as inner;
    pub use skep_stack::hosts::*;

    use crate::adapters::json::all_typed;
    use crate::adapters::stack::plan::{ServiceChange, typed_work};

    /// The nodes to check, by their names in the inventory.
    pub fn questions(work: &[ServiceChange], nodes: &[Value]) -> BTreeMap<NodeName, Question> {
        inner::questions(&typed_work(work), &all_typed(nodes))
    }

    /// Returns errors and warnings.
    pub fn findings(
        work: &[ServiceChange],
        nodes: &[Value],
        seen: &BTreeMap<NodeName, HostAnswer>,
    ) -> (Vec<Finding>, Vec<Finding>) {
        inner::findings(&typed_work(work), &all_typed(nodes), seen, &[])
    }
}

/// Finds the images that nodes should have before tasks stop or start.
pub mod image_needs {
    use std::collections::BTreeMap;

    use skep_stack::image_needs as inner;
    pub use skep_stack::image_needs::*;

    use crate::adapters::stack::plan::{Images, Observed, Planned};

    /// The needs of a deploy.
    pub fn needs(
        planned: &Planned,
        observed: &Observed,
        images: &Images,
        detach: bool,
    ) -> BTreeMap<String, Need> {
        inner::needs(&planned.into(), &observed.into(), images, detach)
    }
}

/// Volume plugins that services need and nodes lack.
pub mod plugins {
    use std::collections::{BTreeMap, BTreeSet};

    use serde_json::Value;
    use skep_inventory::model::NodeName;
    use skep_stack::plugins as inner;
    pub use skep_stack::plugins::*;

    use crate::adapters::json::all_typed;
    use crate::adapters::stack::plan::{ServiceChange, typed_work};

    /// The plugins that changed services need, each with the nodes that lack it.
    pub fn missing(work: &[ServiceChange], nodes: &[Value]) -> BTreeMap<String, BTreeSet<NodeName>> {
        inner::missing(&typed_work(work), &all_typed(nodes))
    }
}

/// Finds services that write to a share as two users.
pub mod share_users {

    use serde_json::Value;
    use skep_docker::Spec;
    use skep_inventory::model::Share;
    use skep_plan::cluster::Finding;
    use skep_stack::share_users as inner;
    pub use skep_stack::share_users::*;

    use crate::adapters::json::all_typed;
    use crate::adapters::stack::plan::{ServiceChange, typed_work};

    /// The shares to which a service may write as two users.
    pub fn two_users<'s>(spec: &Value, nodes: &[Value], shares: &'s [Share]) -> Vec<TwoUsers<'s>> {
        inner::two_users(Spec::of(spec), &all_typed(nodes), shares)
    }

    /// Warnings for a deploy.
    pub fn warnings(work: &[ServiceChange], nodes: &[Value], shares: &[Share]) -> Vec<Finding> {
        inner::warnings(&typed_work(work), &all_typed(nodes), shares)
    }
}
