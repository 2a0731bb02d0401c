//! `skep audit`: finds what stops hosts from doing their job.

mod explain;
mod files;
mod kernel_config;

use std::path::PathBuf;

use clap::Args;
use clap_complete::engine::ArgValueCandidates;
use skep_agent::facts::{Kernel, System};
use skep_audit::{AuditedNode, CheckInput, Report};
use skep_event::Command;
use skep_exec::apply::Accounts;
use skep_inventory::model::Node;
use skep_plan::cluster::health::Health;
use skep_plan::cluster::{Choices, ClusterView, Severity};

use super::complete;
use crate::run::checks::probes;

use crate::run::console::file_warnings;
use crate::run::end::End;
use crate::run::failure::Failure;
use crate::run::inputs::{WholeInventory, choices, read_chosen};
use crate::run::nodes::connections::{Access, Connections};
use crate::run::nodes::share_trials;
use crate::run::options::Common;
use crate::run::{Run, exit};

#[derive(Debug, Args)]
pub(super) struct Audit {
    /// Do not test ports and packet sizes between the nodes
    #[arg(long)]
    pub(super) no_ports: bool,
    /// Also test the mounted shares: write, lock, rename and remove a small file in each
    #[arg(long)]
    pub(super) deep: bool,
    /// Check the configuration file of a kernel for a manager that serves and mounts shares; connects to no host
    #[arg(long, value_name = "FILE", conflicts_with_all = ["no_ports", "deep", "explain"])]
    pub(super) kernel_config: Option<PathBuf>,
    /// Version of that kernel, such as 6.1.0, if its configuration does not name it
    #[arg(long, value_name = "VERSION", requires = "kernel_config")]
    pub(super) kernel_version: Option<String>,
    /// Also write a page for the browser
    #[arg(long, value_name = "FILE")]
    pub(super) html: Option<PathBuf>,
    /// Save the audit for --since; without FILE, skep keeps the last 100 on this computer
    #[arg(long, value_name = "FILE", num_args = 0..=1)]
    pub(super) save: Option<Option<PathBuf>>,
    /// Show what changed since the audit in FILE, or since the `last` one that was saved without FILE
    #[arg(long, value_name = "FILE")]
    pub(super) since: Option<PathBuf>,
    /// Explain a check; without ID, list all checks; connects to no host
    #[arg(long, value_name = "ID", num_args = 0..=1, conflicts_with_all = ["no_ports", "deep", "html", "save", "since"], add = ArgValueCandidates::new(complete::checks))]
    pub(super) explain: Option<Option<String>>,
}

pub(super) async fn run(common: &Common, command: &Audit) -> Result<u8, Failure> {
    if let Some(file) = &command.kernel_config {
        return kernel_config::run(common, command, file);
    }
    if let Some(sought) = &command.explain {
        return explain::run(common, sought.as_deref());
    }
    let loaded = read_chosen(common)?;
    let inventory = WholeInventory::of(common, loaded.inventory).await?;
    // Report problems with the files before connecting to any host.
    let files = files::AuditFiles::of(command, &inventory.name)?;
    let choices = choices(common, &Default::default());
    let run = Run::begin(common, &inventory, choices, Command::Audit, false)?;
    let fleet = run.observe(false).await?;
    let view = run.view(&fleet);
    let unreachable = &fleet.unreachable;
    let reach = async {
        if command.no_ports { None } else { Some(probes::reach::drive(&view, &fleet.sessions).await) }
    };
    let (reach, services) = tokio::join!(reach, probes::services::read(&view, &fleet.sessions));
    let services = services.as_ref();
    let plan = &skep_plan::plan::make(&ClusterView { choices: Choices::default(), ..view.clone() });
    let mut deep = None;
    if command.deep {
        deep = Some(
            probes::shares::drive(&view, &fleet.sessions, run.id(), &|node, _| view.choices.includes(node))
                .await,
        );
    }
    let connections = Connections { run: &run, fleet: &fleet, access: &Access::default() };
    let is_due = |_: &_, host: &_, share: &_| !skep_audit::has_silent_server(&inventory, host, share);
    let of_trials = share_trials::of_missing_shares(connections, plan, is_due).await;
    let case = CheckInput {
        view: &view,
        plan: Some(plan),
        unreachable,
        reach: reach.as_ref(),
        deep: deep.as_ref(),
        services,
    };
    let report = Report::new(inventory.name.clone(), nodes(&view), skep_audit::examine(&case, of_trials));
    let report =
        Report { unreachable: unreachable.clone(), obstacles: fleet.obstacles.clone(), reach, ..report };
    let kept = files.tell(&run.reporter, run.id(), &report);
    let code = match () {
        () if report.worst() == Severity::Error => exit::FINDINGS,
        () if !unreachable.is_empty() => exit::UNREACHABLE,
        () => exit::OK,
    };
    let end = End { unreachable, accounts: &Accounts::new(), findings: &[], code: Some(code) };
    let code = run.finish(&end);
    file_warnings::print_briefly(common, &loaded.warnings);
    kept.map(|lines| {
        lines.iter().for_each(|line| common.printer().note(line));
        code
    })
}

fn nodes(view: &ClusterView<'_>) -> Vec<AuditedNode> {
    let leader = Health::of(view).leader.and_then(|leader| leader.name);
    let audited = |node: &Node| {
        let mut audited = AuditedNode::new(node.name.clone(), node.role);
        (audited.address, audited.labels) = (node.address.clone(), node.labels.clone());
        audited.leader = leader.as_ref() == Some(&node.name);
        let Some(host) = view.hosts.get(&node.name) else { return audited };
        let (system, Kernel { machine, release, .. }) =
            (host.facts.system.clone(), host.facts.kernel.clone());
        let engine = host.engine().map(|running| running.version.clone()).unwrap_or_default();
        let System { hostname, pretty_name: system, armbian_board: board, .. } = system;
        AuditedNode { hostname, system, board, machine, kernel: release, engine, ..audited }
    };
    view.inventory.nodes.iter().map(audited).collect()
}
