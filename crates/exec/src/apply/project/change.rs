//! Executes the plan of a project, and goes back to its last files if that fails.

use std::cell::Cell;
use std::time::Instant;

use skep_agent::host::Fault;
use skep_agent::project::store::{CURRENT, NEXT, PREVIOUS};
use skep_agent::project::{Home, Request};
use skep_agent::sync;
use skep_agent::sync::write::FileChange;
use skep_base::duration::millis;
use skep_base::words::shell_word;
use skep_event::Event;
use skep_gate::Allowed;
use skep_gate::project::{ProjectChange, Rollout, SET_ASIDE, Work};
use skep_inventory::model::Inventory;
use skep_stack::compose::Document;
use skep_stack::on_purpose;
use skep_stack::project::{earlier, parts};
use skep_wait::stop::must_finish;

use super::read::volumes;
use super::watch::Launch;
use super::{Compose, masked};
use crate::apply::project::folder::objection;
use crate::apply::stack::Waiting;
use crate::fleet::HostSession;
use crate::node_files::NodeFiles;

/// Executes an allowed plan on one node.
pub struct ProjectExecutor<'a> {
    pub(super) compose: Compose<'a>,
    change: &'a Allowed<ProjectChange>,
    pub(super) waiting: Waiting<'a>,
    pub(super) inventory: &'a Inventory,
    /// What happens if the wanted version fails.
    pub if_it_fails: IfItFails,
}

/// What happens if the wanted version of a project fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IfItFails {
    /// The last version runs again.
    GoBack,
    /// The last version runs again, and it is the newer one.
    UndoRollback,
    /// The wanted version stays, because the last one would spoil the data.
    Stay,
}

impl<'a> ProjectExecutor<'a> {
    /// The executor for the node of this session.
    pub fn new(
        session: &'a HostSession,
        change: &'a Allowed<ProjectChange>,
        waiting: Waiting<'a>,
        inventory: &'a Inventory,
    ) -> Self {
        let compose = Compose::new(session, &change.shown.stack);
        Self { compose, change, waiting, inventory, if_it_fails: IfItFails::GoBack }
    }

    /// Sends the files of a deployment, and lets Compose check them. No container stops for that.
    pub async fn prepare(&self) -> Result<(), Fault> {
        let Some(rollout) = self.change.rollout() else { return Ok(()) };
        let compose = &self.compose;
        let sent = async {
            compose.run("has_compose").await.map_err(|fault| self.about_compose(&fault))?;
            if let Some(objection) = objection(compose.session, &rollout.wanted).await? {
                return Err(self.about_compose(&Fault::new(compose.session.node(), objection)));
            }
            let to = rollout.wanted.home().unwrap_or_default().destination();
            NodeFiles::of(compose.session).send(&to, &rollout.files.changes, &rollout.local).await
        };
        sent.await.map_err(|fault| fault.help("no container was changed"))?;
        // A restore on a new node may have brought a link into one bind, which the engine would follow for another.
        let nested = parts::nested_binds(&rollout.wanted);
        if rollout.last.is_none() && !nested.is_empty() {
            compose.ask(&Request::CheckLinks(nested)).await?;
        }
        Ok(())
    }

    /// Removes the project from a node that it leaves, and sets aside the data that have moved.
    pub async fn leave(&self) -> Result<(), Fault> {
        self.compose.remove().await?;
        let data = self.change.rollout().and_then(|rollout| rollout.data.as_ref());
        let own = data.filter(|data| data.from == *self.compose.session.node());
        for moved in own.iter().flat_map(|data| &data.moved).filter(|moved| moved.departs) {
            self.compose.ask(&Request::Depart(moved.name.clone())).await?;
        }
        Ok(())
    }

    /// Does the work. Returns whether all its services run.
    pub async fn run(&self) -> Result<bool, Fault> {
        let _change = must_finish();
        match &self.change.work {
            Work::Deploy(rollout) => Box::pin(self.deploy(rollout)).await,
            Work::Restart(deployed, keys) => {
                let stop = self.compose.stop(keys);
                let launch =
                    Launch { document: deployed, file: CURRENT, started: keys, awaited: keys, fresh: keys };
                self.watch(&launch, stop, "").await?.into_result()
            }
            Work::Stop(next, keys) => {
                self.compose.save_version(CURRENT, next).await?;
                self.set_restart_policies(next, keys, "unless-stopped").await?;
                self.reported(on_purpose::STOPPED, self.compose.stop(keys)).await.map(|()| true)
            }
            Work::Start(next, keys) => {
                self.set_restart_policies(next, keys, "always").await?;
                let launch =
                    Launch { document: next, file: CURRENT, started: keys, awaited: keys, fresh: keys };
                self.watch(&launch, self.compose.save_version(CURRENT, next), "").await?.into_result()
            }
            Work::Remove => self.reported("removed", self.compose.remove()).await.map(|()| true),
        }
    }

    /// With `restart: always`, the engine would start a stopped container at the next boot.
    async fn set_restart_policies(
        &self,
        version: &Document,
        keys: &[String],
        policy: &str,
    ) -> Result<(), Fault> {
        let mut keys = keys.to_vec();
        keys.retain(|key| version.service(key).is_some_and(parts::always_restarts));
        self.compose.for_services(&format!("set_restart_policy {policy}"), &keys).await
    }

    /// Does the work for all services of the plan, and reports `how` they are then.
    async fn reported(&self, how: &str, work: impl Future<Output = Result<(), Fault>>) -> Result<(), Fault> {
        let begun = Instant::now();
        let services = || self.change.shown.services.iter().map(|service| service.name.clone());
        services().for_each(|service| (self.waiting.sink)(Event::ServiceStarted { service }));
        work.await?;
        for service in services() {
            (self.waiting.sink)(Event::ServiceDone {
                service,
                how: how.to_owned(),
                ms: millis(begun.elapsed()),
            });
        }
        Ok(())
    }

    async fn deploy(&self, rollout: &Rollout) -> Result<bool, Fault> {
        let compose = &self.compose;
        let home = &rollout
            .wanted
            .home()
            .ok_or_else(|| Fault::new(compose.name, "it has no folder").help("run `skep up`"))?;
        let has_way_back = rollout.last.is_some() || !rollout.replaced.is_empty();
        // After a failure or a kill, the way back needs what only the old containers know.
        if let Some(current) = rollout.last.as_ref().or((!has_way_back).then_some(&rollout.wanted)) {
            compose.save_version(CURRENT, current).await?;
        }
        compose.save_version(NEXT, &rollout.wanted).await?;
        let built = rollout.built.iter().filter_map(|key| rollout.wanted.service(key));
        let contexts = Vec::from_iter(built.flat_map(parts::contexts));
        let (early, late) =
            rollout.files.changes.iter().cloned().partition(|it| parts::is_below(&it.path, &contexts));
        self.build(home, rollout, early).await?;

        let has_files = Cell::new(false);
        let change = async {
            self.set_aside(rollout).await?;
            compose.for_services("remove_services", &rollout.removed).await?;
            self.change_files(home, &rollout.made, late).await?;
            has_files.set(true);
            if rollout.publishes {
                compose.publish(home, &rollout.wanted, &rollout.made).await?;
            }
            compose.make(home, NEXT, &rollout.made, &rollout.heirs).await
        };
        let Rollout { wanted, started, awaited, changed, .. } = rollout;
        let fresh = &[&started[..], changed].concat();
        let outcome =
            self.watch(&Launch { document: wanted, file: NEXT, started, awaited, fresh }, change, "").await?;
        if let Some(key) = outcome.slow_with_data.iter().find(|key| changed.contains(key)) {
            self.keep(home, rollout).await?;
            return Err(self.still_starting(rollout, key));
        }
        let has_failed = changed.iter().any(|key| outcome.fault.is_some() || outcome.failed.contains(key));
        if has_failed && has_way_back && self.if_it_fails != IfItFails::Stay {
            let cause = outcome.fault.map(|fault| format!(" ({})", fault.cause)).unwrap_or_default();
            return Err(self.go_back(home, rollout, &cause).await);
        }
        if has_files.get() {
            self.keep(home, rollout).await?;
        }
        outcome.into_result()
    }

    /// The old containers still run meanwhile.
    async fn build(&self, home: &Home, rollout: &Rollout, files: Vec<FileChange>) -> Result<(), Fault> {
        if rollout.built.is_empty() {
            return Ok(());
        }
        let compose = &self.compose;
        let build = async {
            self.change_files(home, &[], files).await?;
            compose.publish(home, &rollout.wanted, &rollout.made).await?;
            compose.build(home, &rollout.built).await
        };
        let Err(fault) = self.unless_stopped(build).await? else { return Ok(()) };
        compose.in_folder::<()>(home, sync::Work::Undo).await?;
        if let Some(last) = &rollout.last {
            // The first one moves the tags back.
            compose.publish(home, last, &rollout.made).await?;
            compose.publish(home, last, &[]).await?;
            compose.finish(last, rollout.previous.as_ref()).await?;
        }
        Err(fault.help(format!(
            "no container was changed; {} on the node has all that the build has printed",
            compose.path("output")
        )))
    }

    /// A program may write its settings when it stops, so these services stop first.
    async fn change_files(
        &self,
        home: &Home,
        users: &[String],
        changes: Vec<FileChange>,
    ) -> Result<(), Fault> {
        if changes.is_empty() {
            return Ok(());
        }
        self.compose.for_services("stop_services", users).await?;
        self.compose.in_folder(home, sync::Work::Change(changes)).await
    }

    /// Makes the new version the current one.
    async fn keep(&self, home: &Home, rollout: &Rollout) -> Result<(), Fault> {
        let compose = &self.compose;
        let mut current = rollout.wanted.clone();
        current.remember(&compose.containers().await?);
        let replaced = compose.in_folder(home, sync::Work::Replaced).await?;
        let previous = earlier::previous(
            &current,
            (&rollout.files, &replaced),
            rollout.last.as_ref(),
            rollout.previous.as_ref(),
        );
        compose.save(previous.iter().map(|previous| (PREVIOUS, previous.text()))).await?;
        if rollout.publishes {
            compose.publish(home, &current, &[]).await?;
        }
        compose.in_folder::<()>(home, sync::Work::Record(rollout.files.record.clone())).await?;
        compose.save_version(CURRENT, &current).await?;
        compose.finish(&current, previous.as_ref()).await
    }

    fn still_starting(&self, rollout: &Rollout, key: &str) -> Fault {
        let name = self.compose.name;
        let seconds = self.waiting.limit.as_secs();
        let mut help =
            format!("follow it with `skep stack logs {name} {key} -f`, and run `skep up` when it is ready");
        if rollout.last.is_some() {
            help += &format!(
                "; `skep stack rollback {name}` goes back to the last version, on the data as they are then"
            );
        }
        Fault::new(
            name,
            format!(
                "{key} is not ready after {seconds} s; it keeps running, because it may be changing its data"
            ),
        )
        .help(help)
    }

    /// Stops the single containers for good, and frees their names.
    async fn set_aside(&self, rollout: &Rollout) -> Result<(), Fault> {
        for (old, id) in rollout.single_containers() {
            self.compose.api.retire(id).await.map_err(|error| self.compose.fault(error))?;
            self.rename(id, &format!("{}{SET_ASIDE}", old.name)).await?;
        }
        Ok(())
    }

    async fn rename(&self, id: &str, name: &str) -> Result<(), Fault> {
        let [id, name] = [id, name].map(shell_word);
        let script = format!(
            "[ \"$(docker inspect -f '{{{{.Name}}}}' {id})\" = /{name} ] || docker rename {id} {name}"
        );
        self.compose.run(&script).await.map(drop)
    }

    /// Returns what has become of the project.
    async fn go_back(&self, home: &Home, rollout: &Rollout, cause: &str) -> Fault {
        let name = self.compose.name;
        let (version, help) = if self.if_it_fails == IfItFails::UndoRollback {
            (
                "earlier",
                format!(
                    "if it cannot read the newer data, `skep stack rollback {name} SERVICE --data` takes them back too"
                ),
            )
        } else {
            ("new", "correct the files, and deploy it again".to_owned())
        };
        let failure = format!("the {version} version has failed{cause}");
        let why_not = match Box::pin(self.run_last_version(home, rollout)).await {
            Ok(failed) if failed.is_empty() => {
                return Fault::new(name, format!("{failure}, so the last one runs again")).help(help);
            }
            Ok(failed) => failed.join(", "),
            Err(fault) => fault.cause,
        };
        Fault::new(name, format!("{failure}, and so has the last one: {why_not}"))
            .help(format!("see `skep stack ps {name}` and `skep stack logs {name}`"))
    }

    async fn run_last_version(&self, home: &Home, rollout: &Rollout) -> Result<Vec<String>, Fault> {
        let compose = &self.compose;
        let was_there = |key: &String| rollout.last.as_ref().is_some_and(|last| last.service(key).is_some());
        let (old, new): (Vec<_>, Vec<_>) =
            rollout.changed.iter().chain(&rollout.removed).cloned().partition(was_there);
        compose.for_services("remove_services", &new).await?;
        compose.for_services("stop_services", &old).await?;
        compose.in_folder::<()>(home, sync::Work::Undo).await?;
        for (single, id) in rollout.single_containers() {
            self.rename(id, single.name).await?;
            compose.api.revive(id, single.restart).await.map_err(|error| compose.fault(error))?;
        }
        let Some(last) = &rollout.last else { return compose.remove().await.map(|()| Vec::new()) };
        let mut heirs = last.memory.anonymous.clone();
        let existing = volumes(&compose.api).await.map_err(|error| compose.fault(error))?;
        heirs.values_mut().for_each(|volumes| volumes.retain(|_, name| existing.contains(name)));
        heirs.retain(|key, volumes| old.contains(key) && !volumes.is_empty());
        let change = async {
            compose.publish(home, last, &old).await?;
            compose.make(home, CURRENT, &old, &heirs).await
        };
        let started = &Vec::from_iter(old.iter().filter(|key| !last.memory.stopped.contains(*key)).cloned());
        let launch = Launch { document: last, file: CURRENT, started, awaited: started, fresh: started };
        let outcome = self.watch(&launch, change, ", in its previous version").await?;
        compose.finish(last, rollout.previous.as_ref()).await?;
        outcome.fault.map_or(Ok(outcome.failed), Err)
    }

    /// Compose may repeat a value of the file in its error.
    pub(super) fn about_compose(&self, fault: &Fault) -> Fault {
        let secrets = self.change.rollout().map(|rollout| rollout.wanted.secrets()).unwrap_or_default();
        Fault::new(
            self.compose.name,
            format!("Compose on {}: {}", fault.what, masked(&fault.cause, &secrets)),
        )
    }
}
