//! Says why no node can run a service.

use skep_base::words::list;
use skep_docker::{Member, Spec};
use skep_inventory::suggestion;
use skep_plan::cluster::placement::{ATTRIBUTES, Constraint, eligible, value_of};

pub(super) use skep_plan::cluster::placement::constraints;

/// The node label and the value that a constraint asks for. None for other constraints.
pub fn required_label(constraint: &str) -> Option<(String, String)> {
    let Constraint { attribute, equal, value } = Constraint::read(constraint)?;
    Some((attribute.strip_prefix("node.labels.").filter(|_| equal)?.to_owned(), value))
}

/// The constraints that a manager refuses.
pub(super) fn invalid_constraints(spec: &Spec) -> impl Iterator<Item = String> {
    constraints(spec).into_iter().filter(|text| Constraint::read(text).is_none())
}

/// Whether the service only lacks a node that may still come.
pub(super) fn waits_for_a_node(spec: &Spec, nodes: &[Member]) -> bool {
    if super::pins::conflict(spec, nodes).is_some() {
        return false;
    }
    let constraints: Vec<_> = constraints(spec).iter().filter_map(|text| Constraint::read(text)).collect();
    constraints.iter().all(Constraint::is_possible)
        && !nodes.iter().any(|node| constraints.iter().all(|one| one.is_met(node)))
}

/// Why none of some nodes can run a service.
pub enum Unfit {
    /// None of them meets this constraint.
    Constraint(String),
    /// Each fails another constraint, or lacks a platform of the image.
    Combination,
}

/// None if a node can run the service, or if there are no nodes.
pub fn unfit(spec: &Spec, nodes: &[Member]) -> Option<Unfit> {
    let is_unmet =
        |text: &String| Constraint::read(text).is_some_and(|it| !nodes.iter().any(|node| it.is_met(node)));
    let cause = || constraints(spec).into_iter().find(is_unmet).map_or(Unfit::Combination, Unfit::Constraint);
    (!nodes.is_empty() && eligible(spec, nodes).is_empty()).then(cause)
}

/// Why no node can run the service, and how to fix it. None if a node can.
pub fn why_none(spec: &Spec, nodes: &[Member]) -> Option<(String, String)> {
    if let Unfit::Constraint(text) = unfit(spec, nodes)? {
        return Some((
            format!("no node meets the constraint `{text}`"),
            help(&Constraint::read(&text)?, nodes),
        ));
    }
    if let Some(conflict) = super::pins::conflict(spec, nodes) {
        return Some(conflict);
    }
    let all: Vec<_> =
        constraints(spec).into_iter().filter_map(|text| Some((Constraint::read(&text)?, text))).collect();
    if !nodes.iter().any(|node| all.iter().all(|(one, _)| one.is_met(node))) {
        let fitting = |(one, text): &(Constraint, String)| {
            format!(
                "`{text}` fits {}",
                list(&Vec::from_iter(nodes.iter().filter(|node| one.is_met(node)).map(|node| node.name())))
            )
        };
        let each = all.iter().map(fitting).collect::<Vec<_>>().join("; ");
        return Some((
            format!("no node meets all constraints: {each}"),
            "change or remove one of them".to_owned(),
        ));
    }
    let mut has: Vec<_> = nodes.iter().map(|node| node.platform().architecture()).collect();
    has.sort_unstable();
    has.dedup();
    let message = "no node meets all constraints and runs the image".to_owned();
    Some((message, format!("the nodes are {}; compare with `docker manifest inspect`", has.join(" and "))))
}

/// The host name that a service asks for, if no node has it.
pub fn missing_host_name(spec: &Spec, nodes: &[Member]) -> Option<String> {
    let Unfit::Constraint(text) = unfit(spec, nodes)? else { return None };
    let Constraint { attribute, equal, value } = Constraint::read(&text)?;
    (attribute == "node.hostname" && equal).then_some(value)
}

fn help(constraint: &Constraint, nodes: &[Member]) -> String {
    let Constraint { attribute, value, .. } = constraint;
    if let Some(help) =
        attribute.strip_prefix("node.labels.").and_then(|label| super::pins::help(label, nodes))
    {
        return help;
    }
    let mut known: Vec<String> = ATTRIBUTES.iter().map(ToString::to_string).collect();
    for node in nodes.iter() {
        known.extend(node.labels().pairs().map(|(key, _)| format!("node.labels.{key}")));
        known.extend(node.engine_labels().pairs().map(|(key, _)| format!("engine.labels.{key}")));
    }
    if !known.contains(attribute) && attribute.contains(skep_inventory::hardware::LABEL) {
        return "no member has this device yet: list it under `devices` of its node, and run `skep up`"
            .to_owned();
    }
    if !known.contains(attribute) {
        // All labels begin alike, so only their own names are compared.
        let start = if attribute.starts_with("node.labels.") { "node.labels." } else { "" };
        let known: Vec<&str> = known.iter().filter_map(|name| name.strip_prefix(start)).collect();
        return match suggestion(&attribute[start.len()..], &known) {
            Some(known) => format!("did you mean `{start}{known}`?"),
            None if attribute.starts_with("node.labels.") => {
                "no node has this label: add it under `labels` in the inventory and run `skep up`".to_owned()
            }
            None => format!("known attributes: {}, node.labels.NAME", ATTRIBUTES.join(", ")),
        };
    }
    let mut has: Vec<String> = nodes.iter().filter_map(|node| value_of(node, attribute)).collect();
    has.sort_unstable();
    has.dedup();
    let kernels = match value.to_ascii_lowercase().as_str() {
        "amd64" => Some("x86_64"),
        "arm64" => Some("aarch64"),
        _ => None,
    };
    match kernels.filter(|_| attribute == "node.platform.arch") {
        Some(name) => format!("nodes call it `{name}`"),
        None => format!("nodes have {}", has.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use serde_json::json;

    use super::*;

    fn nodes() -> Vec<Member> {
        skep_docker::read_all(raw_nodes())
    }

    fn raw_nodes() -> Vec<Value> {
        let node = |name: &str, role: &str, arch: &str, labels: Value| {
            json!({"ID": name, "Status": {"Addr": "172.16.51.7"}, "Spec": {"Role": role, "Labels": labels},
                   "Description": {"Hostname": name, "Platform": {"Architecture": arch, "OS": "linux"}}})
        };
        vec![
            node("n1", "manager", "x86_64", json!({})),
            node("n2", "worker", "aarch64", json!({"disk": "ssd"})),
        ]
    }

    fn spec(constraint: &str, arch: &str) -> Spec {
        let platforms =
            if arch.is_empty() { json!(null) } else { json!([{"Architecture": arch, "OS": "linux"}]) };
        json!({"TaskTemplate": {"Placement": {"Constraints": [constraint], "Platforms": platforms}}}).into()
    }

    #[test]
    fn nodes_are_chosen_as_the_scheduler_chooses_them() {
        for (constraint, arch, names) in [
            ("node.role == manager", "", &["n1"][..]),
            ("node.role==Worker", "", &["n2"]),
            ("Node.Role == worker", "", &["n2"]),
            ("NODE.Labels.Disk == ssd", "", &[]),
            ("node.ip == 172.16.51.0/24", "", &["n1", "n2"]),
            ("node.ip != 172.16.51.0/24", "", &[]),
            ("node.hostname != n1", "", &["n2"]),
            ("node.labels.disk == ssd", "", &["n2"]),
            ("node.labels.disk != ssd", "", &["n1"]),
            ("node.id != x", "arm64", &["n2"]),
            ("node.id != x", "amd64", &["n1"]),
            ("node.role == manager", "arm64", &[]),
        ] {
            let nodes = nodes();
            let found: Vec<_> = eligible(&spec(constraint, arch), &nodes)
                .iter()
                .map(|node| node.json()["ID"].clone())
                .collect();
            assert_eq!(found, names, "{constraint} {arch}");
        }
    }

    #[test]
    fn a_constraint_that_nobody_meets_is_explained() {
        for (constraint, arch, message, help) in [
            ("node.platform.arch == amd64", "", "no node meets", "`x86_64`"),
            ("node.labels.disc == ssd", "", "no node meets", "`node.labels.disk`"),
            ("node.labels.x == y", "", "no node meets", "no node has this label"),
            ("node.rol == manager", "", "no node meets", "`node.role`"),
            ("node.hostname == n9", "", "no node meets", "n1, n2"),
            ("node.role == manager", "arm64", "runs the image", "aarch64 and x86_64"),
        ] {
            let (why, helps) = why_none(&spec(constraint, arch), &nodes()).expect(constraint);
            assert!(why.contains(message) && helps.contains(help), "{constraint}: {why}: {helps}");
        }
        assert_eq!(why_none(&spec("node.role == manager", ""), &nodes()), None);
        let apart = serde_json::json!({"TaskTemplate": {"Placement": {"Constraints": ["node.hostname == n1", "node.hostname == n2"]}}});
        let (why, _) = why_none(Spec::of(&apart), &nodes()).expect("no node is both");
        assert!(why.ends_with("`node.hostname == n1` fits n1; `node.hostname == n2` fits n2"), "{why}");
    }
}
