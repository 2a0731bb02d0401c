//! The stages that make a cluster what its inventory says, in their order. The driver plans and runs them.

mod absences;
mod agenda;
mod copied_cards;
mod first_login;
mod first_tasks;
pub(super) mod floating;
pub(super) mod fresh_boards;
mod hosts;
mod last_hooks;
mod lost_nodes;
mod old_work;
mod outcome;
pub(super) mod outlook;
mod plugins;
pub(super) mod restoring;
pub(crate) mod serve_setup;
mod services;
pub(super) mod shares;
mod swarm;
mod waiting_services;
pub(super) mod what_ran;

use futures_util::future::LocalBoxFuture;
use skep_event::part::Intention;
use skep_inventory::model::Inventory;

use self::Need::{Done, Usable};
use self::Stage::*;
pub(super) use self::agenda::Agenda;
pub(super) use self::outcome::Outcome;
use crate::run::nodes::connections::Connections;
use crate::run::planned::Planned;
use crate::run::policy::Deploys;
use crate::run::workflow::Workflow;

/// Each stage, with what it needs of those before it.
pub(super) const STAGES: &[(Stage, &[Need])] = &[
    (FirstLogin, &[]),
    (CopiedCards, &[Done(FirstLogin)]),
    (LostMembers, &[Done(CopiedCards)]),
    (OldWork, &[Done(LostMembers)]),
    (Hosts, &[Done(OldWork)]),
    (Swarm, &[Done(Hosts)]),
    (Data, &[Usable(Swarm)]),
    (LostData, &[Done(Data)]),
    (Plugins, &[Done(Data)]),
    (Stacks, &[Done(Plugins)]),
    (OtherStacks, &[Done(Stacks)]),
    (EndOfRestore, &[Done(OtherStacks)]),
    // A stack that fails must not keep the projects of a lost node down.
    (WhatRan, &[Done(Data)]),
    (FirstTasks, &[Done(Swarm), Done(EndOfRestore)]),
    (Absences, &[Usable(Swarm)]),
    (Standbys, &[Done(FirstTasks)]),
    // A stack that fails must not keep its fix from arriving.
    (Serve, &[Done(Swarm)]),
    // An address may be that of `skep serve`.
    (FloatingAddresses, &[Done(FirstTasks), Done(Serve)]),
    (FirstBackups, &[Usable(Swarm)]),
    (LateImages, &[Done(Hosts)]),
    (PlacedFiles, &[]),
    (LastHooks, &[Done(Hosts)]),
    (WaitingServices, &[Done(LostData)]),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    FirstLogin,
    CopiedCards,
    LostMembers,
    OldWork,
    Hosts,
    Swarm,
    Data,
    LostData,
    Plugins,
    Stacks,
    OtherStacks,
    EndOfRestore,
    WhatRan,
    FirstTasks,
    Absences,
    Standbys,
    Serve,
    FloatingAddresses,
    FirstBackups,
    LateImages,
    PlacedFiles,
    LastHooks,
    WaitingServices,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Need {
    Done(Stage),
    /// [`Outcome::Usable`] is enough.
    Usable(Stage),
}

impl Stage {
    /// What it would do now. The stages before it may change that.
    pub(super) async fn plan(self, connections: Connections<'_>, agenda: &Agenda) -> Vec<Planned> {
        match self {
            OldWork => Box::pin(old_work::plan(connections)).await,
            Hosts => Box::pin(hosts::plan(connections, agenda)).await,
            Plugins => Box::pin(plugins::plan(connections)).await,
            Stacks => Box::pin(agenda.stacks.plan(connections)).await,
            OtherStacks => Box::pin(services::plan_others(connections)).await,
            Serve => Box::pin(serve_setup::plan(connections)).await,
            PlacedFiles => Vec::from_iter(agenda.restarts.clone().map(Planned::Foreseen)),
            // The plan of the hosts shows their steps.
            FirstLogin | CopiedCards | Swarm | FloatingAddresses | LastHooks => Vec::new(),
            // These only finish what other stages have begun.
            Data | EndOfRestore | FirstTasks | Absences | Standbys | FirstBackups | LateImages => Vec::new(),
            LostData => lost_nodes::plan_restores(agenda),
            WhatRan => what_ran::plan(connections, agenda),
            // `skep node lost` has named its work.
            LostMembers => Vec::new(),
            // It changes nothing.
            WaitingServices => Vec::new(),
        }
    }

    /// Whether it may have work after data were restored, moved or chosen.
    pub(super) fn follows_data(self) -> bool {
        matches!(self, Data | Standbys | PlacedFiles)
    }

    /// Its line in the plan of a rescue, which has no swarm to compare with.
    pub(super) fn intention(self, inventory: &Inventory, deploys: Deploys) -> Option<Intention> {
        match self {
            Swarm => Some(swarm::intention()),
            Plugins => plugins::intention(inventory),
            Stacks if deploys != Deploys::NoEdit => services::intention(inventory),
            WhatRan if deploys == Deploys::NoEdit => Some(what_ran::intention()),
            Serve => serve_setup::intention(inventory),
            _ => None,
        }
    }

    /// Plans again, applies and verifies.
    pub(super) fn apply<'f>(
        self,
        flow: &'f mut Workflow<'_>,
        agenda: &'f mut Agenda,
    ) -> LocalBoxFuture<'f, Outcome> {
        match self {
            FirstLogin => Box::pin(first_login::apply(flow, agenda)),
            CopiedCards => Box::pin(copied_cards::apply(flow, agenda)),
            LostMembers => Box::pin(lost_nodes::forget(flow, agenda)),
            OldWork => Box::pin(old_work::apply(flow, agenda)),
            Hosts => Box::pin(hosts::apply(flow, agenda)),
            Swarm => Box::pin(swarm::apply(flow, agenda)),
            Data => Box::pin(services::follow_data(flow)),
            LostData => Box::pin(lost_nodes::restore_data(flow, agenda)),
            Plugins => Box::pin(plugins::apply(flow, agenda)),
            Stacks => Box::pin(services::deploy(flow, agenda)),
            OtherStacks => Box::pin(services::pin_others(flow, agenda)),
            EndOfRestore => Box::pin(restoring::release(flow, agenda)),
            WhatRan => Box::pin(what_ran::apply(flow, agenda)),
            FirstTasks => Box::pin(first_tasks::apply(flow)),
            Absences => Box::pin(absences::apply(flow, agenda)),
            Standbys => Box::pin(services::prepare_standbys(flow)),
            Serve => Box::pin(serve_setup::apply(flow)),
            FloatingAddresses => Box::pin(async { Outcome::of(floating::await_carriers(flow).await) }),
            FirstBackups => Box::pin(services::back_up_arrivals(flow, agenda)),
            LateImages => Box::pin(swarm::supply_again(flow, agenda)),
            PlacedFiles => Box::pin(services::restart_stale(flow, agenda)),
            LastHooks => Box::pin(last_hooks::apply(flow, agenda)),
            WaitingServices => Box::pin(waiting_services::apply(flow, agenda)),
        }
    }
}
