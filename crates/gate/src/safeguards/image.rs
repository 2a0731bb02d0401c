//! Safeguard: a task stops only if each node that may get its successor has the image, or can get it.
//!
//! A plan of services names its new images itself, and the nodes pull them before a task stops. This judges the tasks that a
//! plan of hosts moves, and the engines that lose their images with their store.

use skep_base::words::list;
use skep_docker::{Member, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::image::Image;
use skep_stack::image_needs::Need;
use skep_stack::image_store::Store;
use skep_stack::plan::advice;

use crate::forecast::{Cause, Disruption, Forecast, Nodes};
use crate::{GateInput, Verdict};

/// Whether a node can run the image of a service that it may get.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageQuestion {
    /// The node.
    pub node: NodeName,
    /// The image, as the service names it.
    pub image: String,
    /// The sources of the image, and the nodes that need it.
    pub need: Need,
    /// The store that the node gets, in which it has no images.
    pub new_store: Option<Store>,
}

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    verdict.needs.clone_from(&forecast.new_images);
    for one in forecast.disruptions.iter().filter(|one| one.cause != Cause::Specification) {
        let Some(spec) = &one.next else { continue };
        let need = need_of(input, forecast, one, spec);
        let questions = questions(forecast, one, spec, &need);
        refuse_obstacles(input, one, &questions, verdict);
        verdict.questions.extend(questions);
        // Only skep can bring some images, so it offers those to each node that may need them.
        if need.only_from_skep || !need.candidates.is_empty() {
            need.add_to(&mut verdict.needs, spec);
        }
    }
    if !forecast.new_stores.is_empty() {
        verdict.warnings.push(warning_of_new_stores(forecast));
    }
}

/// The nodes that may run the image, those that must be able to get it, and those that must have it first.
fn need_of(input: &GateInput<'_>, forecast: &Forecast, one: &Disruption, spec: &Spec) -> Need {
    let mut need = Need::of(spec, input.swarm);
    // A node that joins gets its images afterwards.
    let members = input.swarm.members.iter().filter(|member| !member.is_down());
    let members: Nodes = members.filter_map(Member::inventory_name).map(NodeName::from).collect();
    need.allowed = &one.starts_on & &members;
    // A service that is down already loses nothing, and must not keep the others from starting.
    if !one.stops_on.is_empty() || forecast.awaited.contains(&one.service) {
        need.candidates = &need.allowed - &one.runs_on;
    }
    // A pull costs room and counts at the registry. So a candidate pulls ahead only if the task must go there, or if only a
    // pull can show that it gets an image without a digest.
    if one.cause == Cause::Data || !need.is_exact() {
        need.replacing.clone_from(&need.candidates);
    }
    need
}

/// One for each candidate, and for each node of the service whose store changes.
fn questions(forecast: &Forecast, one: &Disruption, spec: &Spec, need: &Need) -> Vec<ImageQuestion> {
    let candidates = need.candidates.iter().map(|node| (node, None));
    let emptied = one.runs_on.iter().filter_map(|node| Some((node, Some(*forecast.new_stores.get(node)?))));
    let question = |(node, new_store): (&NodeName, _)| ImageQuestion {
        node: node.clone(),
        image: spec.image().to_owned(),
        need: need.clone(),
        new_store,
    };
    candidates.chain(emptied).map(question).collect()
}

fn refuse_obstacles(
    input: &GateInput<'_>,
    one: &Disruption,
    questions: &[ImageQuestion],
    verdict: &mut Verdict,
) {
    let obstacle = |it: &ImageQuestion| input.facts.unobtainable.get(&(it.node.clone(), it.image.clone()));
    let blocked: Vec<_> = questions.iter().filter_map(|it| Some((it, obstacle(it)?))).collect();
    let Some((first, cause)) = blocked.first() else { return };
    let service = &one.service;
    let image = Image::read(&first.image).short();
    let nodes = list(&Vec::from_iter(blocked.iter().map(|(question, _)| &question.node)));
    let message = if first.new_store.is_some() {
        format!("{nodes} would lose the image {image} of {service}, and cannot get it again")
    } else {
        verdict.lacks_image = true;
        format!("{service} may move to {nodes}, which cannot get its image {image}: {cause}")
    };
    let help = "let the nodes reach a registry that has it; or run `skep image push` for the image, and deploy its stack; \
                or keep the service off these nodes with a constraint";
    verdict.refusals.push(advice(message, help));
}

fn warning_of_new_stores(forecast: &Forecast) -> Finding {
    let nodes: Vec<_> = forecast.new_stores.keys().cloned().collect();
    let message =
        format!("the image store of {} changes, so the engine does not see its old images", list(&nodes));
    let help =
        "skep gives each node the images that it cannot pull; the old ones keep their room on the disk";
    Finding::new(&nodes, message, help)
}
