//! The one plan of `skep node lost`. Most steps can only be planned later, so it says what will be true.

use std::path::PathBuf;

use skep_agent::backup::volume::SHARE;
use skep_base::words::{list, rough_time, typed_word};
use skep_event::part::{Intention, Part};
use skep_inventory::model::{Inventory, NodeName, Role, Share, Stack};
use skep_inventory::nfs_options;
use skep_inventory::sharing::reached_at;
use skep_plan::absent::{Comeback, Loss};
use skep_plan::cluster::{DataRisk, Finding, Severity, join};
use skep_plan::loss::{Reassignment, swarm};
use skep_plan::plan::PhaseName::{
    Backup, Engine, Exports, Files, Firewall, Floating, Kernel, Labels, Mounts, Packages, Serve, Swarm,
};
use skep_plan::plan::{self, Phase, Plan};
use skep_stack::moved_shares::MovedShares;
use skep_stack::project::images;
use skep_stack::sync::some_of;
use skep_stack::trial;
use skep_volumes::Catalog;
use skep_volumes::lost_data::{Contested, Fate, Item, LostData, ProjectNeeds};
use skep_volumes::passed_over;

use crate::run::inventory_change::InventoryChange;
use crate::run::nodes::connections::Connections;
use crate::run::rescue::leader::Leader;
use crate::run::rescue::stop_and_copy;
use crate::run::stack::Stacks;
use crate::run::stack::compose::saved::SavedVersions;

pub(super) struct Outline<'a> {
    /// The run with the old inventory.
    pub(super) connections: Connections<'a>,
    pub(super) loss: &'a Loss,
    pub(super) saved: &'a SavedVersions,
    pub(super) catalog: &'a Catalog,
    pub(super) reassignment: &'a Reassignment,
    pub(super) leader: &'a Leader,
    pub(super) edit: &'a InventoryChange<'a>,
    pub(super) after: &'a Inventory,
}

#[derive(Default)]
struct Lines {
    intentions: Vec<Intention>,
    warnings: Vec<Finding>,
}

impl Lines {
    fn add(&mut self, heading: &'static str, node: &NodeName, title: impl Into<String>) {
        self.intentions.push(Intention::new(heading, vec![node.clone()], title));
    }

    fn warn(&mut self, message: String, help: impl Into<String>) {
        self.warnings.push(Finding::warning(message).remedy(help.into()).risking(DataRisk::NoBackup));
    }
}

impl Outline<'_> {
    /// Gives the lines to the question. Returns the plan with the warnings, and with the user's other pending changes.
    pub(super) fn foresee(&self) -> Plan {
        let run = self.connections.run;
        let (stacks, failures) =
            Stacks::readable(run.common, self.after, |stack| self.comes_from_files(stack));
        failures.iter().for_each(|failure| run.print_failure(failure));
        let lost_data = &LostData {
            catalog: self.catalog,
            needs: &stacks.needs(self.after, self.saved),
            members: self.reassignment.members(&self.connections.view(), &self.catalog.swarm),
            has_unread_services: matches!(self.leader, Leader::Recover | Leader::Restore(_)),
            lost: &run.policy.given_up,
            successors: &self.reassignment.successors,
        };
        let mut lines = Lines::default();
        self.last_copies(&mut lines);
        self.inventory(&mut lines);
        self.swarm(&mut lines);
        self.shares(lost_data, &mut lines);
        self.data(lost_data, &mut lines);
        self.projects(lost_data, &mut lines);
        self.rest(&mut lines);
        let mut plan = self.pending_steps();
        if let Some(dialogue) = run.common.open_dialogue() {
            let parts = lines.intentions.into_iter().map(Part::Intended);
            if matches!(self.leader, Leader::Restore(_)) {
                dialogue.foresee_restore(Vec::new());
            }
            dialogue.foresee_outline(parts.collect());
        } else {
            plan.warnings.extend(lines.intentions.into_iter().map(as_note));
        }

        lines.warnings.dedup();
        plan.warn(lines.warnings);
        plan
    }

    fn comes_from_files(&self, stack: &Stack) -> bool {
        match stack.compose_on {
            Some(_) => self.loss.projects.contains(&stack.name) && !self.saved.contains_key(&stack.name),
            None => self.loss.comeback == Comeback::FromFiles,
        }
    }

    fn last_copies(&self, lines: &mut Lines) {
        let view = &self.connections.view();
        let lost = &self.connections.run.policy.given_up;
        for node in stop_and_copy::working(view, lost) {
            let end = if swarm::can_leave(view, &node) { "leave the swarm" } else { "switch off" };
            lines.add("last copy", &node, format!("back up what it can read, stop its work, and {end}"));
        }
        for node in lost.iter().filter(|node| view.obstacles.contains_key(node)) {
            lines.warn(format!("a machine answers at the address of {node}, but skep cannot log in, so it saves and stops nothing there"), "if that is the lost one, switch it off first");
        }
    }

    fn inventory(&self, lines: &mut Lines) {
        let mut changes = vec![format!("remove {}", join(&self.connections.run.policy.given_up))];
        changes.extend(
            self.reassignment
                .rewrites(self.edit.before())
                .iter()
                .map(|one| format!("`{}: {}`", one.key, one.value)),
        );
        lines.intentions.push(Intention::new("inventory", Vec::new(), changes.join("; ")));
    }

    fn swarm(&self, lines: &mut Lines) {
        let before = self.connections.run.inventory;
        if let Some((line, warning)) = self.leader.described(self.reassignment) {
            lines.intentions.push(line);
            lines.warnings.push(warning);
        }
        for node in self
            .after
            .nodes
            .iter()
            .filter(|node| before.node(&node.name).is_some_and(|old| old.role != node.role))
        {
            let title = if node.role == Role::Manager {
                "become a manager"
            } else {
                "become a worker, so that the number of managers is odd"
            };
            lines.add("swarm", &node.name, title);
        }
    }

    fn shares(&self, lost_data: &LostData<'_>, lines: &mut Lines) {
        let before = self.connections.run.inventory;
        for (old, Share { name, server, path, .. }) in
            before.shares.iter().zip(&self.after.shares).filter(|(old, new)| old.server != new.server)
        {
            let path = path.display();
            match lost_data.copy(&format!("{SHARE}{name}"), &old.server) {
                Some(age) => lines.add(
                    "shares",
                    server,
                    format!("serve {name} from its copy ({age}); what uses it starts again"),
                ),
                None => {
                    lines.add(
                        "shares",
                        server,
                        format!("serve {name} with what it has in {path}; what uses it starts again"),
                    );
                    lines.warn(
                        format!("the share {name} has no copy, so its services go on without its files"),
                        format!(
                            "if you can read the disk of {}, first copy them to {path} on {server}",
                            old.server
                        ),
                    );
                }
            }
            if let Some((_, at)) = self.catalog.layout.missing_disk(&path.to_string(), &server.0) {
                lines.warn(
                    format!(
                        "{server} has no disk for {}, so the share {name} goes to its system disk",
                        at.display()
                    ),
                    format!("first give {server} one under `disks`, or choose another node with `--to`"),
                );
            }
        }
        let addresses = Vec::from_iter(
            before.nodes.iter().filter(|node| lost_data.lost.contains(&node.name)).map(reached_at),
        );
        let moved = MovedShares { old_servers: &self.loss.old_servers, inventory: self.after };
        for spec in lost_data.specs().iter().map(|spec| moved.service(spec)) {
            for volume in trial::volumes(&spec).iter().filter(|volume| {
                addresses.iter().any(|own| nfs_options::address(&volume.options) == Some(own))
            }) {
                lines.warn(
                    format!(
                        "{} cannot move: its volume {} names the address of a lost node",
                        spec.name(),
                        volume.name
                    ),
                    "write `share: NAME/FOLDER` in the place of its `driver_opts`",
                );
            }
        }
    }

    fn data(&self, lost_data: &LostData<'_>, lines: &mut Lines) {
        let mut unused = Vec::new();
        for Item { volume, of, fate } in lost_data.items() {
            match (fate, lost_data.copy(&volume, &of)) {
                (Fate::Restored(node), Some(age)) => {
                    lines.add("data", &node, format!("get {volume} from its copy ({age})"))
                }
                (Fate::Stranded(warning), _) => lines.warnings.push(*warning),
                (Fate::Unused, Some(_)) => unused.push(volume),
                (_, None) => {}
            }
        }
        if !unused.is_empty() {
            lines.warn(
                format!("no service waits for {}, so that stays in the backups", list(&unused)),
                "`skep volume restore NAME --on NODE` brings one back",
            );
        }
        lines.warnings.extend(passed_over::findings(self.catalog, lost_data.lost));
        lines.warnings.extend(passed_over::without_backup(self.catalog, lost_data.lost));
        let unplaceable = lost_data.unplaceable();
        if !unplaceable.is_empty() {
            lines.warn(
                format!("no other node meets the constraints of {}", list(&unplaceable)),
                "change those, or give a node that label or device",
            );
        }
        for node in lost_data.lost.iter().filter(|node| !self.catalog.states.contains_key(node)) {
            lines.warn(
                format!(
                    "{node} has no backups, so a service that is not pinned to its data may start without them"
                ),
                passed_over::way_to_disk(node),
            );
        }
    }

    fn projects(&self, lost_data: &LostData<'_>, lines: &mut Lines) {
        for project in &lost_data.needs.projects {
            let name = &project.name;
            let services = self.saved.get(name).into_iter().flat_map(|saved| saved.document.services());
            let built = Vec::from_iter(services.filter(|it| images::has_build(*it)).map(|it| it.name()));
            if !built.is_empty() {
                lines.warn(
                    format!("no backup has the image of {}: {} builds it again, and may take a newer base", list(&built), project.node),
                    "if that changes the data, `skep volume restore NAME --from ID` brings them back; a digest in `FROM` prevents it",
                );
            }
            if lost_data.stays_stopped(project) {
                lines.add(
                    "projects",
                    &project.node,
                    format!("get {name} {}, and leave it stopped", self.version(name)),
                );
                why_stopped(lost_data, project, lines);
            } else {
                let is_stopped =
                    self.loss.stopped.get(name).is_some_and(|keys| keys.is_superset(&project.keys));
                let verb = if is_stopped { "get the stopped project" } else { "run" };
                lines.add("projects", &project.node, format!("{verb} {name} {}", self.version(name)));
            }
        }
    }

    /// Which version a project gets.
    fn version(&self, name: &str) -> String {
        let view = self.connections.view();
        let old_host = view.inventory.compose_on(name).and_then(|node| view.hosts.get(node));
        let saves_now =
            old_host.and_then(|host| host.facts.backup.as_ref()).is_some_and(|has| has.is_current);
        let Some(saved) = self.saved.get(name) else {
            return if saves_now {
                "as it ran"
            } else {
                "from your files, with all your edits, because no backup says how it ran"
            }
            .to_owned();
        };
        let mut words = "as it ran".to_owned();
        if !saves_now {
            words += &format!(
                " at its last backup, {} ago",
                rough_time(self.catalog.now.saturating_sub(saved.time))
            );
        }
        if !saved.from_user.is_empty() {
            words += &format!(
                ", but with your version of {}",
                some_of(saved.from_user.iter().map(PathBuf::as_path))
            );
        }
        words
    }

    fn rest(&self, lines: &mut Lines) {
        let on = |inventory: &Inventory| {
            inventory.serve.as_ref().map(|serve| serve.policy.on.clone()).unwrap_or_default()
        };
        for node in on(self.after).iter().filter(|node| !on(self.connections.run.inventory).contains(node)) {
            lines.add(
                "serve",
                node,
                "run `skep serve` and the jobs, with a new deploy key and a new secret for webhooks",
            );
        }
        let lost = &self.connections.run.policy.given_up;
        let is_off = |holder: &NodeName| lost.contains(holder) && !self.catalog.ready.contains(holder);
        for (node, holder) in self
            .catalog
            .holder_of
            .iter()
            .filter(|(node, holder)| is_off(holder) && self.after.node(node).is_some())
        {
            lines.add("backup", node, format!("begin its backups again, because {holder} has kept them"));
        }
        let of_swarm = self
            .after
            .stacks
            .iter()
            .filter(|stack| stack.compose_on.is_none() && self.comes_from_files(stack));
        let of_swarm = Vec::from_iter(of_swarm.map(|stack| &stack.name));
        let mut title =
            "update the other nodes, and wait until all runs again; your edits wait for `skep up`".to_owned();
        if !of_swarm.is_empty() {
            title = format!(
                "update the other nodes, and deploy {} from your files, with all your edits",
                list(&of_swarm)
            );
            if self.after.backup.is_some() && matches!(self.leader, Leader::Restore(_)) {
                title += "; a backup comes before each new image";
            }
        }
        let stacks = Vec::from_iter(self.after.stacks.iter().map(|stack| stack.name.clone()));
        let phases = vec![
            Packages, Kernel, Firewall, Engine, Exports, Mounts, Files, Backup, Swarm, Labels, Floating,
            Serve,
        ];
        lines.intentions.push(Intention { phases, stacks, ..Intention::new("then", Vec::new(), title) });
    }

    /// The stages also apply what the user has changed in the inventory before.
    fn pending_steps(&self) -> Plan {
        let lost = &self.connections.run.policy.given_up;
        let of_others = |phase: Phase| {
            let steps = Vec::from(phase.steps).into_iter().filter(|step| !lost.contains(&step.node));
            Phase { name: phase.name, steps: steps.collect() }
        };
        Plan::new(plan::make(&self.connections.view()).phases.into_iter().map(of_others).collect())
    }
}

fn why_stopped(lost_data: &LostData<'_>, project: &ProjectNeeds, lines: &mut Lines) {
    let ProjectNeeds { name, node, .. } = project;
    lines.warnings.extend(lost_data.about_missed(project));
    for Contested { folder, of, rival } in lost_data.contested(project) {
        let restore = format!("skep volume restore {} --of {of} --on {node} --as NAME", typed_word(folder));
        lines.warn(
            format!("the project {name} stays stopped: the project {rival} has other files in {folder}"),
            format!("`{restore}` puts its files into a volume; mount that in the place of the folder, and start it"),
        );
    }
}

/// The events of `--json` have no other place for a line.
fn as_note(Intention { heading, nodes, title, .. }: Intention) -> Finding {
    let subject = if nodes.is_empty() { heading.to_owned() } else { join(&nodes) };
    Finding::rated(Severity::Note, format!("{subject}: {title}")).about(nodes)
}
