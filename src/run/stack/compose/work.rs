//! Carries out the deployment of a project.

use skep_docker::Member;
use skep_docker::SwarmSnapshot;
use skep_exec::apply::project::folder::{carry, move_labels};
use skep_exec::apply::project::{Compose, IfItFails};
use skep_exec::apply::stack::Manager;
use skep_exec::fleet::HostSession;
use skep_gate::Allowed;
use skep_gate::project::{ProjectChange, Rollout, SET_ASIDE};
use skep_inventory::backup::Backup;
use skep_plan::plan::layout::Layout;
use skep_stack::compose::{self, Note};
use skep_stack::first_copy::FirstCopy;
use skep_stack::login::Logins;
use skep_stack::plan::StackPlan;
use skep_volumes::before_update::{Precaution, announce, only_copied};

use super::{on_node, shares, with_executor};
use crate::run::failure::Failure;
use crate::run::image;
use crate::run::image::transfer::Transfer;
use crate::run::nodes::connections::Connections;
use crate::run::stack::deploy::DeployMode;
use crate::run::volume::before_update;

/// What an allowed deployment needs.
pub(crate) struct ProjectWork {
    pub(super) change: Allowed<ProjectChange>,
    pub(super) transfers: Vec<Transfer>,
    /// What the volumes on shares may need, with the keys of their services.
    pub(super) copies: Vec<(String, FirstCopy)>,
    pub(super) precautions: Vec<Precaution>,
    pub(super) if_it_fails: IfItFails,
}

impl ProjectWork {
    /// Lets it back up the data of the services that get another image, and shows that. A rollback does without.
    pub(crate) fn add_backups(
        &mut self,
        swarm: &SwarmSnapshot,
        layout: &Layout,
        rules: Option<&Backup>,
        shown: &mut StackPlan,
    ) {
        let precautions = only_copied(before_update::of_project(&self.change, swarm), rules);
        self.precautions = announce(precautions, layout, shown);
    }

    /// Returns whether the project runs.
    pub(crate) async fn carry_out(
        &self,
        connections: Connections<'_>,
        manager: &Manager,
        how: DeployMode<'_>,
    ) -> Result<bool, Failure> {
        let change = &self.change;
        let pulled = image::pull::carry_out(connections, &self.transfers, how.sends_logins);
        Box::pin(pulled).await.map_err(image::pull::before_any_change)?;
        Box::pin(before_update::before_deployment(connections, &self.precautions)).await?;
        with_executor(connections, &change.node, change, how.limit, async |it| it.prepare().await).await?;
        Box::pin(self.fetch_data(connections, manager)).await?;
        let logins = if how.sends_logins { Logins::of_environment() } else { Logins::default() };
        Box::pin(shares::prepare(connections, change, &self.copies, &logins)).await?;
        // From here on, the data of this node are the real ones.
        if manager.api().members().await?.iter().any(|member| self.is_labelled_elsewhere(member)) {
            self.label(manager, change.rollout().map(|rollout| Note::of(&rollout.wanted))).await?;
        }
        for old in change.shown.project.iter().flat_map(|project| &project.leaves) {
            with_executor(connections, old, change, how.limit, async |it| it.leave().await).await?;
        }
        if let Some(turn) = how.turn {
            turn.pass();
        }
        let done = with_executor(connections, &change.node, change, how.limit, async |mut executor| {
            executor.if_it_fails = self.if_it_fails;
            executor.run().await
        })
        .await;
        // After a failure, that is the last version.
        let note = async |session: &HostSession| Compose::new(session, &change.shown.stack).note().await;
        let labelled =
            async { self.label(manager, on_node(connections, &change.node, note).await?).await }.await;
        if !matches!(done, Ok(true)) {
            Box::pin(before_update::after_failure(connections, manager, &self.precautions)).await;
        }
        let runs = done?;
        for (old, _) in change.rollout().iter().flat_map(|rollout| rollout.single_containers()) {
            connections.run.note(&format!(
                "the old container stays on {} as {}{SET_ASIDE}, stopped",
                change.node, old.name
            ));
        }
        labelled.map(|()| runs)
    }

    async fn fetch_data(&self, connections: Connections<'_>, manager: &Manager) -> Result<(), Failure> {
        let node = &self.change.node;
        let Some(Rollout { wanted, data: Some(data), .. }) = self.change.rollout() else { return Ok(()) };
        let from_old = async |from: &HostSession| {
            let progress = |text: &str| connections.run.note(text);
            Ok(on_node(connections, node, async |to| carry(wanted, data, [from, to], &progress).await).await)
        };
        on_node(connections, &data.from, from_old).await??;
        Ok(move_labels(manager, data, node).await?)
    }

    fn is_labelled_elsewhere(&self, member: &Member) -> bool {
        member.name() != self.change.node.0
            && member.labels().get(&compose::label_key(&self.change.shown.stack)).is_some()
    }

    /// Lets the swarm know what the node has. Other nodes lose their labels afterwards.
    async fn label(&self, manager: &Manager, note: Option<Note>) -> Result<(), Failure> {
        let ProjectChange { shown, node, .. } = &*self.change;
        let mut members = manager.api().members().await?;
        members.sort_by_key(|member| member.name() != node.0);
        for member in members {
            let wanted = if member.name() == node.0 { note.as_ref().map(Note::label) } else { None };
            if member.labels().get(&compose::label_key(&shown.stack)) != wanted.as_deref() {
                manager.label_project(&member, &shown.stack, wanted).await?;
            }
        }
        Ok(())
    }
}
