//! Safeguard: a task stops only if each node that may get its successor has the image, or can get it.

use skep_base::words::list;
use skep_docker::{Node, Spec};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Finding;
use skep_stack::image::Image;
use skep_stack::image_needs::Need;
use skep_stack::image_store::Store;
use skep_stack::plan::advice;

use super::forecast::{Cause, Disruption, Forecast, Nodes};
use super::{GateInput, Verdict};

/// Whether a node can run the image of a service that it may get.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageQuestion {
    /// The node.
    pub node: NodeName,
    /// The image, as the service names it.
    pub image: String,
    /// Where it can come from.
    pub need: Need,
    /// The store that the node gets, in which it has no images.
    pub new_store: Option<Store>,
}

pub(super) fn judge(input: &GateInput<'_>, forecast: &Forecast, verdict: &mut Verdict) {
    verdict.needs.clone_from(&forecast.new_images);
    for one in forecast.disruptions.iter().filter(|it| it.cause != Cause::Specification) {
        one.next.iter().for_each(|spec| of_moved(input, forecast, one, Spec(spec), verdict));
    }
    let nodes = Vec::from_iter(forecast.new_stores.keys().cloned());
    let message =
        format!("the image store of {} changes, so the engine does not see its old images", list(&nodes));
    let help =
        "skep gives each node the images that it cannot pull; the old ones keep their room on the disk";
    verdict.warnings.extend((!nodes.is_empty()).then(|| Finding::new(&nodes, message, help)));
}

fn of_moved(
    input: &GateInput<'_>,
    forecast: &Forecast,
    one: &Disruption,
    spec: Spec<'_>,
    verdict: &mut Verdict,
) {
    let (image, service, mut need) = (spec.image(), &one.service, Need::of(spec, input.swarm));
    // A node that joins gets its images afterwards.
    let members = input.swarm.nodes.iter().map(Node).filter(|member| !member.is_down());
    let members: Nodes = members.filter_map(Node::inventory_name).map(NodeName::from).collect();
    need.allowed = &one.starts_on & &members;
    // A service that is down already loses nothing, and must not keep the others from starting.
    if !one.stops_on.is_empty() || forecast.awaited.contains(service) {
        need.candidates = &need.allowed - &one.runs_on;
    }
    // The other nodes may never get a task, and a pull costs room and counts at the registry.
    if one.cause == Cause::Data || !need.is_exact() {
        need.replacing.clone_from(&need.candidates);
    }
    let emptied = one.runs_on.iter().filter(|node| forecast.new_stores.contains_key(node));
    let mut lacking = Vec::new();
    for node in need.candidates.iter().chain(emptied) {
        let new_store = forecast.new_stores.get(node).copied().filter(|_| one.runs_on.contains(node));
        verdict.questions.push(ImageQuestion {
            node: node.clone(),
            image: image.to_owned(),
            need: need.clone(),
            new_store,
        });
        lacking.extend(input.unobtainable.get(&(node.clone(), image.to_owned())).map(|cause| (node, cause)));
    }
    if let Some((first, cause)) = lacking.first() {
        let (image, nodes) =
            (Image::read(image).short(), list(&Vec::from_iter(lacking.iter().map(|(node, _)| node))));
        let message = match one.runs_on.contains(first) {
            true => format!("{nodes} would lose the image {image} of {service}, and cannot get it again"),
            false => format!("{service} may move to {nodes}, which cannot get its image {image}: {cause}"),
        };
        let help = "let the nodes reach a registry that has it; or run `skep image push` for the image, and deploy its stack; \
                    or keep the service off these nodes with a constraint";
        verdict.lacks_image |= !one.runs_on.contains(first);
        verdict.refusals.push(advice(message, help));
    }
    // Only skep can bring some images, so it offers those to each node that may need them.
    if need.only_from_skep || !need.candidates.is_empty() {
        need.add_to(&mut verdict.needs, spec);
    }
}
