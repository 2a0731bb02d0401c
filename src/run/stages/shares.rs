//! Gives the new server of a share its files, before the plan of the hosts exports it.

mod origin;

use skep_agent::backup::Purpose;
use skep_agent::backup::volume::SHARE;
use skep_agent::host::Fault;
use skep_agent::project::Request;
use skep_agent::resource::mount::unit_name;
use skep_agent::server::release::OldShare;
use skep_base::words::{shell_word, small_size};
use skep_event::part::{Intention, Part};
use skep_exec::apply::project::folder;
use skep_exec::fleet::HostSession;
use skep_inventory::model::{NodeName, Share};
use skep_plan::cluster::Finding;
use skep_plan::new_server::{self, withhold};
use skep_plan::plan::backup::BackupAction;
use skep_plan::plan::{Action, Plan, Step};

use self::origin::Origin;
use super::Agenda;
use crate::run::execute;
use crate::run::failure::Failure;
use crate::run::nodes::connections::Connections;
use crate::run::options::Caller;
use crate::run::workflow::Workflow;

/// What has to happen to shares before a plan of the hosts, or after it.
#[derive(Default)]
pub(super) struct Arrivals {
    now: Vec<Arrival>,
    /// Their servers need that plan first.
    later: Vec<Share>,
}

struct Arrival {
    share: Share,
    origin: Origin,
    old: OldShare,
}

impl Arrivals {
    /// Takes out of the plan what has to wait. Sends no request if all shares are exported.
    pub(super) async fn read(connections: Connections<'_>, agenda: &Agenda, plan: &mut Plan) -> Self {
        let view = &connections.view();
        let run = connections.run;
        let is_replacement = run.policy.has_new_machine;
        let is_whole_run =
            run.common.caller == Caller::User && (run.common.limit.is_empty() || is_replacement);
        let mut arrivals = Self::default();
        for found in
            new_server::unexported(view).iter().filter(|it| !agenda.arrived_shares.contains(&it.share.name))
        {
            let share = found.share.clone();
            if (found.was_served() || is_replacement) && found.waits_for(view, plan) {
                withhold(plan, found);
                arrivals.later.push(share);
                continue;
            }
            match Box::pin(origin::find(connections, found, plan)).await {
                Ok(None) => {}
                Ok(Some((origin, old))) if is_whole_run => arrivals.now.push(Arrival { share, origin, old }),
                Ok(Some(_)) => {
                    withhold(plan, found);
                    let message =
                        format!("the share {} has a new server, which concerns all nodes", share.name);
                    plan.problems.push(Finding::new(&[], message, "run `skep up` without `--limit`"));
                }
                Err(refusal) => plan.refusals.push(refusal),
            }
        }
        arrivals
    }

    /// Whether some can be done now.
    pub(super) fn are_due(&self) -> bool {
        !self.now.is_empty()
    }

    /// Whether some need a further plan of the hosts.
    pub(super) fn wait(&self) -> bool {
        !self.later.is_empty()
    }

    /// Their lines in the plan.
    pub(super) fn parts(&self) -> Vec<Part> {
        let line = |share: &Share, title| {
            Part::Intended(Intention::new("shares", vec![share.server.clone()], title))
        };
        let now = self.now.iter().map(|one| line(&one.share, one.title()));
        let later = self
            .later
            .iter()
            .map(|share| line(share, format!("get the files of {}, and only then export it", share.name)));
        now.chain(later).collect()
    }

    /// Afterwards, no node has those shares mounted.
    pub(super) async fn bring(&self, flow: &mut Workflow<'_>, agenda: &mut Agenda) -> Result<(), Failure> {
        for arrival @ Arrival { share, origin, old } in &self.now {
            match origin {
                Origin::Node { node, folder, bytes } => {
                    arrival.carry(flow.connections(), node, folder, *bytes).await?
                }
                Origin::Backup { plan, .. } => {
                    release(flow.connections(), old).await?;
                    if !execute::part(flow, Plan::clone(plan)).await {
                        return Err(Failure::failed(format!(
                            "the share {} is not exported, because its files are not restored",
                            share.name
                        )));
                    }
                }
                Origin::InPlace => release(flow.connections(), old).await?,
            }
            agenda.arrived_shares.insert(share.name.clone());
            agenda
                .followers
                .extend(flow.fleet.hosts.keys().filter(|node| !flow.run.choices.includes(node)).cloned());
            agenda.first_backups.extend(first_backup(flow.connections(), share));
        }
        agenda.include_followers(&mut flow.run.choices);
        Ok(())
    }
}

impl Arrival {
    fn title(&self) -> String {
        let name = &self.share.name;
        match &self.origin {
            Origin::Node { node, bytes, .. } => {
                format!("first copy {name} from {node}, {}; what uses it stops meanwhile", small_size(*bytes))
            }
            Origin::Backup { described, .. } => {
                format!("first restore {name} from {described}; what uses it starts again")
            }
            Origin::InPlace => format!("serve {name} with the files that it has; what uses it starts again"),
        }
    }

    /// If the copy fails, the old server serves the share again.
    async fn carry(
        &self,
        connections: Connections<'_>,
        node: &NodeName,
        folder: &str,
        bytes: u64,
    ) -> Result<(), Failure> {
        let Share { name, server, path, .. } = &self.share;
        let sessions = &connections.fleet.sessions;
        let path = path.to_string_lossy().into_owned();
        let copy = async {
            connections
                .run
                .note(&format!("copying the share {name} from {node} to {server}, {}", small_size(bytes)));
            release(connections, &self.old).await?;
            sessions[node]
                .output_of(
                    &format!("folder={}\n{}", shell_word(folder), include_str!("shares/unexport.sh")),
                    1 << 16,
                )
                .await?;
            // Tasks with a volume may have started again meanwhile.
            release(connections, &self.old).await?;
            folder::copy_beside((&sessions[node], folder), (&sessions[server], &path)).await?;
            folder::ask::<()>(&sessions[server], &Request::Arrive(path.clone(), [].into())).await
        };
        let Err(fault) = copy.await else { return Ok(()) };
        let state = if self.go_back(connections, node).await.is_ok() {
            "serves it again"
        } else {
            "does not serve it"
        };
        let failure = Failure::failed(format!(
            "the files of the share {name} have not arrived ({fault}), and {node} {state}"
        ));
        Err(failure.help(format!("run `skep up` again, or first set its `server` back to {node}")))
    }

    async fn go_back(&self, connections: Connections<'_>, node: &NodeName) -> Result<(), Fault> {
        connections.fleet.sessions[node].output_of("exportfs -r", 1 << 16).await?;
        let Some(at) = &self.old.at else { return Ok(()) };
        let has_unit = |node: &NodeName| {
            connections
                .fleet
                .hosts
                .get(node)
                .is_some_and(|host| host.facts.own_mounts.units.iter().any(|unit| unit.at == *at))
        };
        let script = format!("systemctl start -- {}", shell_word(&unit_name(at)));
        let mount = async |session: &HostSession| session.output_of(&script, 1 << 16).await.map(drop);
        connections.on_nodes(has_unit, mount).await.into_iter().try_for_each(|(_, mounted)| mounted)
    }
}

/// Lets all nodes that answer let go of a share. Tasks and projects start again later in the run.
pub(in crate::run) async fn release(connections: Connections<'_>, old: &OldShare) -> Result<(), Fault> {
    let Connections { run, fleet, .. } = connections;
    let ask = async |session: &HostSession| session.call(old).await.flatten();
    for (node, stopped) in connections.on_nodes(|node| fleet.hosts.contains_key(node), ask).await {
        let stopped = stopped.map_err(|fault| Fault { what: format!("{node}: {}", fault.what), ..fault })?;
        for (name, _) in stopped
            .iter()
            .filter(|(_, project)| project.as_ref().and_then(|it| run.inventory.compose_on(it)).is_none())
        {
            let message =
                format!("skep has stopped {name} on {node}, which used the share of the old server");
            run.warn(
                &Finding::warning(message)
                    .remedy(format!("after this run, on {node}: `docker start {name}`")),
            );
        }
    }
    Ok(())
}

fn first_backup(connections: Connections<'_>, share: &Share) -> Option<Step> {
    let backup = connections.run.inventory.backup.as_ref()?;
    let name = format!("{SHARE}{}", share.name);
    let is_copied = backup.volumes.get(&name).is_none_or(|rule| rule.is_copied())
        && backup.targets().all(|(to, _)| !skep_plan::plan::backup::has_target(share, to));
    let copy = BackupAction::Copy { volumes: vec![name], purpose: Purpose::Arrived };
    is_copied.then(|| Step { node: share.server.clone(), action: Action::Backup(copy) })
}
