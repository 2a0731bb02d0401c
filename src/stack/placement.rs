//! Finds the nodes that can run a service, by its constraints and the platforms of its image.

use std::net::IpAddr;

use ipnet::IpNet;
use serde_json::Value;

use crate::inventory::suggestion;

/// The attributes of a node that constraints can test, apart from labels.
const ATTRIBUTES: [&str; 6] =
    ["node.id", "node.hostname", "node.role", "node.ip", "node.platform.arch", "node.platform.os"];

/// A condition that nodes must meet.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Constraint {
    attribute: String,
    equal: bool,
    value: String,
}

impl Constraint {
    fn read(text: &str) -> Option<Self> {
        let (attribute, equal, value) = match (text.split_once("=="), text.split_once("!=")) {
            (Some((attribute, value)), _) => (attribute, true, value),
            (_, Some((attribute, value))) => (attribute, false, value),
            _ => return None,
        };
        let (mut attribute, value) = (attribute.trim().to_owned(), value.trim().to_owned());
        // Only the name of a label depends on upper and lower case.
        let known = attribute
            .to_ascii_lowercase()
            .find(".labels.")
            .map_or(attribute.len(), |at| at + ".labels.".len());
        attribute[..known].make_ascii_lowercase();
        let has_only = |text: &str, signs: &str| {
            !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
        };
        (has_only(&attribute, "-_.") && has_only(&value, ":-_ \t.*()?+[]\\^$|/")).then_some(Self {
            attribute,
            equal,
            value,
        })
    }

    /// Whether any node, also a future one, could meet it.
    fn is_possible(&self) -> bool {
        let value = self.value.to_ascii_lowercase();
        match self.attribute.as_str() {
            "node.role" => !self.equal || ["manager", "worker"].contains(&&*value),
            "node.platform.arch" => !self.equal || !["amd64", "arm64"].contains(&&*value),
            other => {
                ATTRIBUTES.contains(&other)
                    || other.starts_with("node.labels.")
                    || other.starts_with("engine.labels.")
            }
        }
    }

    fn is_met(&self, node: &Value) -> bool {
        let actual = value_of(node, &self.attribute).unwrap_or_default();
        if self.attribute == "node.ip" {
            let network =
                self.value.parse::<IpNet>().or_else(|_| self.value.parse::<IpAddr>().map(IpNet::from));
            return network.is_ok_and(|network| {
                actual.parse::<IpAddr>().is_ok_and(|ip| network.contains(&ip)) == self.equal
            });
        }
        self.is_possible() && actual.eq_ignore_ascii_case(&self.value) == self.equal
    }
}

/// The value of a node for the left side of a constraint. None if the attribute or label does not exist.
fn value_of(node: &Value, attribute: &str) -> Option<String> {
    let text = |pointer: &str| node.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
    let label = |labels: &Value, name: &str| labels.get(name)?.as_str().map(str::to_owned);
    match attribute {
        "node.id" => text("/ID"),
        "node.hostname" => text("/Description/Hostname"),
        "node.role" => text("/Spec/Role"),
        "node.ip" => text("/Status/Addr"),
        "node.platform.arch" => text("/Description/Platform/Architecture"),
        "node.platform.os" => text("/Description/Platform/OS"),
        _ => match (attribute.strip_prefix("node.labels."), attribute.strip_prefix("engine.labels.")) {
            (Some(name), _) => label(&node["Spec"]["Labels"], name),
            (_, Some(name)) => label(&node["Description"]["Engine"]["Labels"], name),
            _ => None,
        },
    }
}

/// The nodes that meet the constraints of a specification and have a platform of its image.
pub fn eligible<'n>(spec: &Value, nodes: &'n [Value]) -> Vec<&'n Value> {
    let constraints = constraints(spec);
    let constraints: Vec<_> = constraints.iter().filter_map(|text| Constraint::read(text)).collect();
    let platforms = spec["TaskTemplate"]["Placement"]["Platforms"].as_array().cloned().unwrap_or_default();
    let fits = |node: &&Value| {
        constraints.iter().all(|constraint| constraint.is_met(node))
            && (platforms.is_empty() || platforms.iter().any(|platform| runs(node, platform)))
    };
    nodes.iter().filter(fits).collect()
}

fn runs(node: &Value, platform: &Value) -> bool {
    let same = |key: &str| {
        let (wanted, has) = (platform[key].as_str(), node["Description"]["Platform"][key].as_str());
        let plain = |text: Option<&str>| match text.unwrap_or_default().to_ascii_lowercase().as_str() {
            "amd64" => "x86_64".to_owned(),
            "arm64" => "aarch64".to_owned(),
            other => other.to_owned(),
        };
        plain(wanted).is_empty() || plain(wanted) == plain(has)
    };
    same("Architecture") && same("OS")
}

/// The node label and the value that a constraint asks for. None for other constraints.
pub(super) fn required_label(constraint: &str) -> Option<(String, String)> {
    let Constraint { attribute, equal, value } = Constraint::read(constraint)?;
    Some((attribute.strip_prefix("node.labels.").filter(|_| equal)?.to_owned(), value))
}

pub(super) fn constraints(spec: &Value) -> Vec<String> {
    let list = spec["TaskTemplate"]["Placement"]["Constraints"].as_array();
    list.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// The constraints that a manager refuses.
pub(super) fn invalid_constraints(spec: &Value) -> impl Iterator<Item = String> {
    constraints(spec).into_iter().filter(|text| Constraint::read(text).is_none())
}

/// Whether the service only lacks a node that may still come.
pub(super) fn waits_for_a_node(spec: &Value, nodes: &[Value]) -> bool {
    let constraints: Vec<_> = constraints(spec).iter().filter_map(|text| Constraint::read(text)).collect();
    constraints.iter().all(Constraint::is_possible)
        && !nodes.iter().any(|node| constraints.iter().all(|one| one.is_met(node)))
}

/// Why no node can run the service, and how to fix it. None if a node can.
pub fn why_none(spec: &Value, nodes: &[Value]) -> Option<(String, String)> {
    if nodes.is_empty() || !eligible(spec, nodes).is_empty() {
        return None;
    }
    for text in constraints(spec) {
        let Some(constraint) = Constraint::read(&text) else { continue };
        if !nodes.iter().any(|node| constraint.is_met(node)) {
            return Some((format!("no node meets the constraint `{text}`"), help(&constraint, nodes)));
        }
    }
    let arch =
        |node: &Value| node["Description"]["Platform"]["Architecture"].as_str().unwrap_or("?").to_owned();
    let mut has: Vec<_> = nodes.iter().map(arch).collect();
    has.sort_unstable();
    has.dedup();
    let message = "no node meets all constraints and runs the image".to_owned();
    Some((message, format!("the nodes are {}; compare with `docker manifest inspect`", has.join(" and "))))
}

fn help(constraint: &Constraint, nodes: &[Value]) -> String {
    let Constraint { attribute, value, .. } = constraint;
    if let Some(help) =
        attribute.strip_prefix("node.labels.").and_then(|label| super::pins::help(label, nodes))
    {
        return help;
    }
    let labels = |prefix: &str, pointer: &str| {
        let maps = nodes.iter().filter_map(|node| node.pointer(pointer)?.as_object());
        maps.flat_map(|map| map.keys().map(|key| format!("{prefix}{key}"))).collect::<Vec<_>>()
    };
    let mut known: Vec<String> = ATTRIBUTES.iter().map(ToString::to_string).collect();
    known.extend(labels("node.labels.", "/Spec/Labels"));
    known.extend(labels("engine.labels.", "/Description/Engine/Labels"));
    if !known.contains(attribute) {
        let known: Vec<&str> = known.iter().map(String::as_str).collect();
        return match suggestion(attribute, &known) {
            Some(known) => format!("did you mean `{known}`?"),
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
    use serde_json::json;

    use super::*;

    fn nodes() -> Vec<Value> {
        let node = |name: &str, role: &str, arch: &str, labels: Value| {
            json!({"ID": name, "Status": {"Addr": "172.16.51.7"}, "Spec": {"Role": role, "Labels": labels},
                   "Description": {"Hostname": name, "Platform": {"Architecture": arch, "OS": "linux"}}})
        };
        vec![
            node("n1", "manager", "x86_64", json!({})),
            node("n2", "worker", "aarch64", json!({"disk": "ssd"})),
        ]
    }

    fn spec(constraint: &str, arch: &str) -> Value {
        let platforms =
            if arch.is_empty() { json!(null) } else { json!([{"Architecture": arch, "OS": "linux"}]) };
        json!({"TaskTemplate": {"Placement": {"Constraints": [constraint], "Platforms": platforms}}})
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
            let found: Vec<_> =
                eligible(&spec(constraint, arch), &nodes).iter().map(|node| node["ID"].clone()).collect();
            assert_eq!(found, names, "{constraint} {arch}");
        }
    }

    #[test]
    fn a_constraint_that_nobody_meets_is_explained() {
        for (constraint, arch, message, help) in [
            ("node.platform.arch == amd64", "", "no node meets", "`x86_64`"),
            ("node.labels.disc == ssd", "", "no node meets", "`node.labels.disk`"),
            ("node.rol == manager", "", "no node meets", "`node.role`"),
            ("node.hostname == n9", "", "no node meets", "n1, n2"),
            ("node.role == manager", "arm64", "runs the image", "aarch64 and x86_64"),
        ] {
            let (why, helps) = why_none(&spec(constraint, arch), &nodes()).expect(constraint);
            assert!(why.contains(message) && helps.contains(help), "{constraint}: {why}: {helps}");
        }
        assert_eq!(why_none(&spec("node.role == manager", ""), &nodes()), None);
    }
}
