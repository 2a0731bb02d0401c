//! Safeguard: no service starts on other data than those that it has now.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;
use skep_agent::backup::folders::{folder_name, is_folder, label_key};
use skep_base::words::{list, typed_word};
use skep_docker::{Mount, Node, Service, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::local_files::{written_folders, written_volumes};
use skep_plan::cluster::volume_labels::Place;
use skep_plan::cluster::{Finding, NODE_LABEL};
use skep_plan::plan::task_effect::Absence;
use skep_stack::local_files::{data_of, moves_between};
use skep_stack::pins;
use skep_stack::placement::eligible;
use skep_stack::plan::advice;
use skep_volumes::left_behind;

use super::forecast::{Cause, Disruption, Forecast, names, runs_on};
use super::{GateInput, Verdict};

const ANYWHERE: &str =
    "if its files do not matter, deploy it with `skep.anywhere: \"true\"` under `deploy.labels`";

/// Labels that a node gets, and constraints that keep services there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tie {
    /// The services. Without any, the labels are for the next deployment.
    pub services: Vec<String>,
    /// The node with the files.
    pub node: NodeName,
    /// Its ID in the swarm.
    pub node_id: String,
    /// The volumes and folders.
    pub volumes: Vec<String>,
}

impl Tie {
    pub(super) fn label(ties: &[Self], mut members: Vec<Value>) -> Vec<Value> {
        for tie in ties {
            for member in members.iter_mut().filter(|member| Node(member).id() == tie.node_id) {
                tie.volumes
                    .iter()
                    .for_each(|it| Node::set_label(member, &label_key(it), &Place::Here.to_string()));
            }
        }
        members
    }

    /// Adds the constraints that are meant for this specification.
    pub fn pin(ties: &[Self], spec: &mut Value) {
        let own = ties.iter().filter(|tie| tie.services.iter().any(|service| service == Spec(spec).name()));
        // In this order, the next deployment would write them.
        let volumes: BTreeSet<_> =
            data_of(spec).filter(|it| own.clone().any(|tie| tie.volumes.contains(it))).collect();
        pins::add(spec, &Vec::from_iter(volumes));
    }
}

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    for one in &forecast.disruptions {
        let Some(before) = &one.before else { continue };
        let followed = pins::of(before);
        let is_awaited = |member: &&Value| followed.iter().any(|it| pins::place(member, it).is_some());
        let awaited = names(input.swarm.nodes.iter().filter(is_awaited));
        let known = one.runs_on.first().or(awaited.first());
        // A tied service has data also while no member has their label, as after its node has left.
        let unknown = NodeName::from("NODE");
        let Some(home) = known.or((!followed.is_empty()).then_some(&unknown)) else { continue };
        if pins::is_single(Spec(before)) && needs_its_files(Spec(one.next.as_ref().unwrap_or(before))) {
            let task = SingleTask { input, forecast, one, before, home };
            if !one.stops_on.is_empty() {
                task.keep_with_files(verdict);
            }
            task.compare_mounts(known.map_or("its earlier node", |node| &node.0), verdict);
        }
    }
    for spec in forecast.new_services() {
        let is_tied = verdict.ties.iter().any(|tie| tie.services.iter().any(|it| it == Spec(spec).name()));
        verdict.warnings.extend(needs_a_place(input, forecast, Spec(spec)).filter(|_| !is_tied));
    }
    let departures = forecast.departures();
    let leaving = Vec::from_iter(departures.keys().cloned());
    for (catalog, (node, departure)) in input.catalog.iter().cycle().zip(departures) {
        let all = left_behind::warnings(catalog, &leaving, departure);
        verdict.warnings.extend(all.into_iter().filter(|warning| warning.nodes.contains(&node)));
    }
}

pub(super) fn needs_its_files(spec: Spec<'_>) -> bool {
    pins::is_single(spec) && !pins::runs_anywhere(spec)
}

/// The volumes and folders that a service writes to, and that another node does not have.
pub(super) fn written(input: &GateInput<'_>, spec: Spec<'_>) -> BTreeSet<String> {
    let all = written_volumes(spec.0).map(str::to_owned).chain(written_folders(spec.0));
    all.filter(|name| input.layout.stays_behind(name) && !name.contains("{{")).collect()
}

/// How a volume or folder gets to another node.
pub(super) fn how_to_move(input: &GateInput<'_>, volume: &str, to: &str) -> String {
    let is_chosen =
        |rules| !is_folder(volume) || skep_agent::backup::folders::rule_for(rules, volume).is_some();
    let condition = match &input.layout.caches {
        Some(rules) if is_chosen(rules) => String::new(),
        None if !is_folder(volume) => "with `backup` in the inventory, ".to_owned(),
        _ => format!("with `{volume}: freeze` under `backup.volumes` in the inventory, "),
    };
    format!(
        "{condition}`skep volume move {} {to}` takes the service along with its files",
        typed_word(volume)
    )
}

/// The warning for a new service that the swarm may move away from its files.
fn needs_a_place(input: &GateInput<'_>, forecast: &Forecast, spec: Spec<'_>) -> Option<Finding> {
    let node =
        names(moves_between(spec.0, &forecast.members)).pop_first().filter(|_| !pins::runs_anywhere(spec))?;
    let data = written(input, spec).pop_last()?;
    let node = input.layout.missing_disk(&data, &node.0).map_or(&node, |(with_disk, _)| with_disk);
    let constraint = if is_folder(&data) {
        format!("node.labels.{NODE_LABEL} == {node}")
    } else {
        pins::constraint(&data)
    };
    Some(advice(
        format!(
            "{}: the files in `{data}` stay on their node, so a task that moves starts without them",
            spec.name()
        ),
        format!(
            "give it a place: `placement: {{constraints: [{constraint}]}}`; or put the files on a share (`share: NAME/FOLDER`)"
        ),
    ))
}

/// The only task of a service, which stops.
#[derive(Clone, Copy)]
struct SingleTask<'a> {
    input: &'a GateInput<'a>,
    forecast: &'a Forecast,
    one: &'a Disruption,
    before: &'a Value,
    home: &'a NodeName,
}

impl SingleTask<'_> {
    fn has_files(&self, name: &String) -> bool {
        let known = self.input.files.get(self.home).map(|files| files.filled.contains(name));
        known.unwrap_or_else(|| written(self.input, Spec(self.before)).contains(name))
    }

    /// The specifications that go on with its files: its own next one, or those of new services if it is removed.
    fn successors(&self) -> Vec<&Value> {
        let own = written(self.input, Spec(self.before));
        let new = self.forecast.new_services();
        let heirs = new
            .filter(|spec| needs_its_files(Spec(spec)) && !written(self.input, Spec(spec)).is_disjoint(&own));
        self.one.next.as_ref().map_or_else(|| heirs.collect(), |next| vec![next])
    }

    fn keep_with_files(&self, verdict: &mut Verdict) {
        let (Self { input, forecast, one, before, home }, successors) = (*self, self.successors());
        let next = successors.first().copied().unwrap_or(before);
        let mut others = &names(eligible(next, &forecast.members)) | &one.starts_on;
        others.remove(home);
        let (followed, mut volumes) = (pins::of(before), written(input, Spec(next)));
        let is_followed = |name: &String| pins::of(next).iter().any(|own| Path::new(name).starts_with(own));
        volumes.retain(|name| (self.has_files(name) || followed.contains(name)) && !is_followed(name));
        let mut members = input.swarm.nodes.iter().chain(&forecast.members);
        let member = members.find(|member| Node(member).name() == home.0 && !Node(member).is_down());
        // While it has no task, another node may come to meet its constraints. Then only a tie says where its files are.
        let node_goes =
            matches!(one.cause, Cause::Node(Absence::UntilStart | Absence::Replaced | Absence::ForGood));
        let later = (one.ends_on.is_empty() && !node_goes && forecast.members.len() > 1)
            .then(|| NodeName::from("NODE"));
        let other = one.starts_on.iter().find(|node| *node != home).or(others.first()).or(later.as_ref());
        let (Some(first), Some(other), Some(member)) = (volumes.first().cloned(), other, member) else {
            return;
        };
        let (service, files) = (Spec(next).name(), list(&Vec::from_iter(&volumes)));
        let must_leave = matches!(one.cause, Cause::Data | Cause::Specification)
            && !names(eligible(next, &forecast.members)).contains(home);
        let message =
            format!("{service} may start on {other} without its files in {files}, which are on {home}");
        let way = how_to_move(input, &first, &other.0);
        // The label would also set it free from the volumes that it follows.
        let opt_out = match input.layout.caches.is_some() && !followed.is_subset(&volumes) {
            true => format!("if these files do not matter, write `{first}: cache` under `backup.volumes`"),
            false => ANYWHERE.to_owned(),
        };
        volumes.retain(|name| !self.is_in_use_elsewhere(name));
        if others.is_empty() && (must_leave || volumes.is_empty()) {
            return;
        }
        if must_leave {
            let first = if one.cause == Cause::Data {
                ""
            } else {
                "deploy it without a constraint of your own; then, "
            };
            return verdict.refusals.push(advice(message, format!("{first}{way}; {opt_out}")));
        }
        if volumes.is_empty() {
            let help = format!(
                "another node has a copy in use too, so keep it where it is: deploy it with the constraint `node.labels.{NODE_LABEL} == {home}`; {opt_out}"
            );
            return verdict.refusals.extend(successors.first().map(|_| advice(message, help)));
        }
        if !successors.is_empty() && !volumes.is_subset(&followed) {
            let message =
                format!("{service} has files in {files} on {home}, so skep pins it to {home} from now on");
            verdict.warnings.push(Finding::warning(message).remedy(format!("{way}; {opt_out}")));
        }
        let services = successors.iter().map(|spec| Spec(spec).name().to_owned()).collect();
        let (node_id, volumes) = (Node(member).id().to_owned(), Vec::from_iter(volumes));
        verdict.ties.push(Tie { services, node: home.clone(), node_id, volumes });
    }

    /// A label would then let this service go there, or draw another one here.
    fn is_in_use_elsewhere(&self, name: &String) -> bool {
        let swarm = self.input.swarm;
        let users = swarm.services.iter().filter(|service| {
            let spec = Service(service).spec().0;
            needs_its_files(Spec(spec)) && data_of(spec).any(|own| own == *name)
        });
        let labelled = names(swarm.nodes.iter().filter(|member| pins::place(member, name).is_some()));
        // The plan may rename its node.
        let own = swarm
            .service(&self.one.service)
            .map(|service| runs_on(Service(service), swarm))
            .unwrap_or_default();
        users
            .flat_map(|service| runs_on(Service(service), swarm))
            .chain(labelled)
            .any(|node| !own.contains(&node))
    }

    /// Finds the paths in the container that get another volume or folder.
    fn compare_mounts(&self, place: &str, verdict: &mut Verdict) {
        let Self { input, forecast, one, before, home } = *self;
        let Some(next) = self.successors().first().copied().or_else(|| forecast.replacement(one)) else {
            return;
        };
        let service = Spec(next).name();
        let source = |mount: Mount<'_>| {
            mount.local_volume().map(str::to_owned).or_else(|| folder_name(mount.path_of_node()?))
        };
        let dropped = &written(input, Spec(before)) - &data_of(next).collect();
        for mount in Spec(before).mounts() {
            let Some(old) = source(mount).filter(|old| dropped.contains(old) && self.has_files(old)) else {
                continue;
            };
            let Some(new) = Spec(next).mounts().find(|it| it.target() == mount.target()).and_then(source)
            else {
                continue;
            };
            let is_chosen = input.swarm.nodes.iter().any(|member| pins::place(member, &new).is_some());
            if is_folder(&new) {
                let message = format!("{service} gets {new} in place of {old}, whose files stay on {place}");
                verdict.warnings.push(advice(message, "if it needs them, stop it and copy them first"));
            } else if !is_chosen && !self.has_files(&new) {
                let message = format!(
                    "{service} would start on the empty volume {new}, but its data are in {old} on {place}"
                );
                let keep = match is_folder(&old) {
                    true => "copy them into that volume first".to_owned(),
                    false => format!(
                        "if you have renamed the volume, write `name: {old}` under its new key in `volumes`"
                    ),
                };
                let help = format!(
                    "{keep}; if it should start without data, run `skep volume use {new} {home} --empty`"
                );
                verdict.refusals.push(advice(message, help));
            }
        }
    }
}
