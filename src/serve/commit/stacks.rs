//! Deploys the services that a commit changes, as `skep up` does. Each stack has a run of its own.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::{Arc, Mutex};

use ring::hmac::Key;
use skep_agent::host::locked;
use skep_docker::{Member, Spec, SwarmSnapshot, of_stack, request};
use skep_event::{Command, Event};
use skep_exec::apply::stack::Resolve;
use skep_plan::cluster::local_files::{moves_between, uses};
use skep_plan::cluster::placement::eligible;
use skep_plan::plan::serve::{files_key, project_key};
use skep_stack::convert::{Service, Stack};
use skep_stack::ledger::Ledger;
use skep_stack::load::Project;
use skep_stack::on_purpose;
use skep_stack::plan::Options;
use skep_stack::project::local;
use skep_stack::taken_back::have_same_tag;
use skep_stack::{pins, replaces};
use skep_volumes::new_pins;

use super::held_events::HeldEvents;
use super::read::{CommitFiles, binds};
use super::{Findings, compare, return_of};
use crate::run::failure::Failure;
use crate::run::nodes::connections::Access;
use crate::run::stack::deploy::{Prepared, carry_out};
use crate::run::stack::schedule::{Schedule, Slot, calm_swarm};
use crate::run::workflow::Workflow;
use crate::run::{Run, exit};
use crate::serve::reconcile::Reconciler;
use crate::serve::sources;

pub(super) struct Deployment<'a> {
    pub(super) reconciler: &'a Reconciler,
    pub(super) files: &'a CommitFiles,
    pub(super) ledger: &'a Ledger,
    pub(super) key: &'a Key,
    pub(super) commit: &'a str,
    /// The parts of the inventory that the hosts lack.
    pub(super) behind: &'a BTreeSet<String>,
}

impl Deployment<'_> {
    pub(super) async fn run(&self, findings: &mut Findings) {
        let swarm = match self.reconciler.manager.snapshot().await {
            Ok(swarm) => swarm,
            Err(error) => return findings.fail(self.reconciler, &error.into()),
        };
        let CommitFiles { inventory, stacks, .. } = self.files;
        let has_work = |place: usize| !self.changed(&stacks[place]).is_empty();
        let schedule = Schedule::new(inventory, &swarm, stacks.iter().map(|read| &read.1), has_work);
        let findings = &RefCell::new(findings);
        let one = async |slot: &Slot<'_>| {
            let deployed = Box::pin(self.stack(slot, findings)).await.map_err(|failure| slot.named(failure));
            deployed.inspect_err(|failure| findings.borrow_mut().fail(self.reconciler, failure)).is_ok()
        };
        schedule.run(one).await;
    }

    /// The sum of each service as it was last deployed.
    fn deployed(&self, stack: &Stack) -> BTreeMap<String, String> {
        self.ledger.sources.get(&stack.name).cloned().unwrap_or_default()
    }

    /// The keys of the services that are new, changed or gone, and not paused.
    fn changed(&self, read: &(Project, Stack)) -> BTreeSet<String> {
        let deployed = self.deployed(&read.1);
        let wanted = sources::of(self.key, read, &self.files.inventory);
        let keys = deployed.keys().chain(wanted.keys());
        let changed = keys.filter(|key| deployed.get(*key) != wanted.get(*key));
        changed.filter(|key| !self.ledger.is_paused(&read.1.name, key)).cloned().collect()
    }

    async fn stack(&self, slot: &Slot<'_>, findings: &RefCell<&mut Findings>) -> Result<(), Failure> {
        let read @ (_, stack) = &self.files.stacks[slot.place];
        if let Some(needed) = slot.await_predecessors().await {
            return Err(Failure::usage(format!("{} is not deployed, because {needed} failed", stack.name)));
        }
        slot.take_turn().await;
        let mut changed = self.changed(read);
        self.forget_rejected(stack, &changed).await?;
        for service in stack.services.iter().filter(|service| self.lacks_files(service)) {
            findings.borrow_mut().waiting.extend(changed.remove(&service.key).then(|| service.name.clone()));
        }
        if changed.is_empty() {
            return Ok(());
        }
        let swarm = self.reconciler.manager.task_snapshot().await?;
        if self.has_to_wait(read, &changed, &swarm, &mut findings.borrow_mut()) {
            findings.borrow_mut().waiting.extend(changed.iter().map(|key| format!("{}_{key}", stack.name)));
            return Ok(());
        }
        // After a failure or a kill, the swarm may have either version, so even a revert has to deploy these.
        let mut deployed = self.deployed(stack);
        deployed.extend(changed.iter().map(|key| (key.clone(), String::new())));
        self.note_deployed(stack, &deployed).await?;
        Box::pin(self.deploy(slot, &changed)).await?;
        let wanted = sources::of(self.key, read, &self.files.inventory);
        deployed.retain(|key, _| !changed.contains(key));
        deployed.extend(wanted.into_iter().filter(|(key, _)| changed.contains(key)));
        // Stacks that end together would use up each other's tries to write the ledger.
        slot.take_turn().await;
        self.note_deployed(stack, &deployed).await
    }

    async fn note_deployed(&self, stack: &Stack, sums: &BTreeMap<String, String>) -> Result<(), Failure> {
        self.reconciler.note(|ledger| drop(ledger.sources.insert(stack.name.clone(), sums.clone()))).await
    }

    /// Whether these services wait for a node, or for `skep up`.
    fn has_to_wait(
        &self,
        (project, stack): &(Project, Stack),
        changed: &BTreeSet<String>,
        swarm: &SwarmSnapshot,
        findings: &mut Findings,
    ) -> bool {
        let absent =
            self.absent_node(&stack.name, swarm).or_else(|| away_node(stack, changed, swarm)).map(return_of);
        findings.waiting.extend(absent.clone().filter(|part| !findings.waiting.contains(part)));
        let mut needs = self.files.inventory.stack(&stack.name).into_iter().flat_map(|named| &named.needs);
        if absent.is_some() || needs.any(|needed| findings.await_nodes.contains(needed)) {
            findings.await_nodes.push(stack.name.clone());
            return true;
        }
        if self.behind.contains(&project_key(&stack.name)) {
            return true;
        }
        if self.is_project(stack) {
            return self.project_waits(stack);
        }
        let due = stack.services.iter().filter(|service| changed.contains(&service.key));
        let specs: Vec<_> = due.map(|service| service.spec().clone()).collect();
        specs.iter().any(|spec| self.needs_up(spec, swarm)) || self.cannot_pin(project, &specs, swarm)
    }

    /// A commit that names another tag ends a rejection, so that a later commit can try that image again.
    async fn forget_rejected(&self, stack: &Stack, changed: &BTreeSet<String>) -> Result<(), Failure> {
        for Service { name, image, .. } in
            stack.services.iter().filter(|service| changed.contains(&service.key))
        {
            if self.ledger.rejected.get(name).is_some_and(|bad| !have_same_tag(bad, image)) {
                self.reconciler.note(|ledger| drop(ledger.rejected.remove(name))).await?;
            }
        }
        Ok(())
    }

    fn is_project(&self, stack: &Stack) -> bool {
        self.files.inventory.compose_on(&stack.name).is_some()
    }

    /// The node of a project, if it is down or away.
    fn absent_node<'s>(&self, stack: &str, swarm: &'s SwarmSnapshot) -> Option<&'s Member> {
        let node = self.files.inventory.compose_on(stack)?;
        let records = swarm.members.iter().filter(|member| member.name() == node.0);
        records.min_by_key(|member| member.is_down()).filter(|member| member.is_down() || member.is_away())
    }

    /// A project is deployed as a whole, so one service holds all back.
    fn project_waits(&self, stack: &Stack) -> bool {
        stack
            .services
            .iter()
            .any(|service| self.ledger.is_paused(&stack.name, &service.key) || self.lacks_files(service))
    }

    /// Whether a service needs a switch, which the limited login cannot do, or a name or label that no node has yet.
    fn needs_up(&self, spec: &Spec, swarm: &SwarmSnapshot) -> bool {
        let switches =
            replaces::of(spec).next().is_some() && replaces::in_the_swarm(spec, swarm).next().is_none();
        (switches && !self.reconciler.installation.settings.policy.hosts)
            || (self.behind.contains("nodes") && eligible(&pins::unpinned(spec), &swarm.members).is_empty())
    }

    /// Whether a service must be pinned to a folder that the limited login cannot look for. Without its pin, it could start
    /// on a node where that folder is empty.
    fn cannot_pin(&self, project: &Project, specs: &[Spec], swarm: &SwarmSnapshot) -> bool {
        if self.reconciler.installation.settings.policy.hosts {
            return false;
        }
        let inventory = &self.files.inventory;
        let sent = local::paths(project, inventory);
        let may_move = |name: &str| {
            specs.iter().any(|spec| uses(spec, name) && !moves_between(spec, &swarm.members).is_empty())
        };
        let mut followed = new_pins::wanted(specs, swarm, inventory);
        followed.retain(|name| !new_pins::is_in_share(name, inventory) && !sent.contains(Path::new(name)));
        // A constraint is enough until the next `skep up`, unless backups may have the files.
        followed.retain(|name| may_move(name) || new_pins::is_chosen_folder(name, inventory));
        followed.iter().any(|name| new_pins::is_unplaced_folder(name, swarm))
    }

    /// A restart would give the service its old files, and `skep up` would not restart it again.
    fn lacks_files(&self, service: &Service) -> bool {
        let mut behind =
            self.files.inventory.files.iter().filter(|placed| self.behind.contains(&files_key(placed)));
        behind.any(|placed| binds(service).any(|path| path.starts_with(&placed.to)))
    }

    async fn deploy(&self, slot: &Slot<'_>, changed: &BTreeSet<String>) -> Result<(), Failure> {
        let read @ (_, stack) = &self.files.stacks[slot.place];
        let mut run =
            Run::about_services(&self.files.common, &self.files.inventory, Command::StackDeploy, true)?;
        let held = HeldEvents::of(&mut run);
        let causes = note_failures(&mut run);
        let mut flow = compare::workflow(self.reconciler, run, &stack.name).await;
        let is_next = slot.is_next();
        let mut prepared = Box::pin(self.plan(&flow, read, changed)).await;
        if !is_next && slot.may_lack_others(&prepared) {
            // No connection stays open during the wait.
            flow.access = Access::default();
            slot.stand_back().await;
            slot.take_turn().await;
            flow = compare::workflow(self.reconciler, flow.run, &stack.name).await;
            prepared = Box::pin(self.plan(&flow, read, changed)).await;
        }
        let mut prepared = prepared?;
        prepared.runs_beside(slot.beside());
        let done = carry_out(&flow, &self.reconciler.manager, &prepared, slot.mode()).await;
        held.release();
        let went_well = match done {
            // It has gone back to its last files, and another try would only stop it again.
            Err(failure) if self.is_project(stack) && !locked(&causes).is_empty() => {
                flow.run.print_failure(&failure);
                false
            }
            done => done?,
        };
        flow.end_on_swarm(exit::of(went_well), None);
        let problem =
            prepared.shown.problems.first().map(|problem| format!("{}; {}", problem.message, problem.help()));
        let problem = problem.or_else(|| locked(&causes).first().cloned()).map(|cause| format!(": {cause}"));
        let failure =
            Failure::usage(format!("the stack {} failed{}", stack.name, problem.unwrap_or_default()));
        if went_well { Ok(()) } else { Err(failure) }
    }

    async fn plan<'r>(
        &self,
        flow: &Workflow<'_>,
        read @ (_, stack): &'r (Project, Stack),
        changed: &BTreeSet<String>,
    ) -> Result<Prepared<'r>, Failure> {
        let manager = &self.reconciler.manager;
        let mut observed = calm_swarm(manager, || flow.run.stop.is_asked()).await?;
        // The external network of a project is often a bridge of its node.
        if !self.is_project(stack) {
            observed = self.add_networks(stack, observed).await?;
        }
        let running = of_stack(&observed.services, &stack.name).map(|service| service.name().to_owned());
        let mut kept: Vec<_> =
            running.chain(stack.services.iter().map(|service| service.name.clone())).collect();
        kept.retain(|name| !changed.iter().any(|key| *name == format!("{}_{key}", stack.name)));
        let options = &Options { prune: true, kept, ..Options::default() };
        // Only `serve.images` decides when a tag gets another image.
        let resolve = Resolve::Changed;
        Prepared::make(flow.connections(), manager, &observed, read, resolve, options, Some(self.commit))
            .await
    }

    /// Makes the external networks that the swarm lacks, and returns the swarm with them.
    async fn add_networks(
        &self,
        stack: &Stack,
        mut observed: SwarmSnapshot,
    ) -> Result<SwarmSnapshot, Failure> {
        let manager = &self.reconciler.manager;
        for network in
            stack.networks.iter().filter(|network| network.spec.is_none() && !network.is_of_the_node())
        {
            if !observed.networks.iter().any(|there| there.name() == network.name) {
                manager.add_network(&request::overlay_network(&network.name).into()).await?;
                self.reconciler.say(&format!("made the external network {}", network.name));
                observed = manager.snapshot().await?;
            }
        }
        Ok(observed)
    }
}

/// Collects why services fail in a run.
pub(in crate::serve) fn note_failures(run: &mut Run<'_>) -> Arc<Mutex<Vec<String>>> {
    let (causes, shown) = (Arc::new(Mutex::new(Vec::new())), Arc::clone(&run.sink));
    let noted = Arc::clone(&causes);
    run.sink = Arc::new(move |event| {
        if let Event::ServiceFailed { service, cause, .. } = &event {
            locked(&noted).push(format!("{service}: {cause}"));
        }
        shown(event);
    });
    causes
}

/// A node that is away, if a changed service can run on no other one.
fn away_node<'s>(stack: &Stack, changed: &BTreeSet<String>, swarm: &'s SwarmSnapshot) -> Option<&'s Member> {
    let due = stack.services.iter().filter(|service| changed.contains(&service.key));
    due.filter_map(|service| swarm.service(&service.name))
        .find_map(|running| on_purpose::awaited_node(running, swarm))
}
