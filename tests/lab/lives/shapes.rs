//! Services whose shape a seed chooses.

use serde_json::{Value, json};

use super::files::Compose;
use super::home::Home;
use crate::random::Random;

pub(super) const NAMES: [&str; 2] = ["one", "two"];

fn any<const N: usize>(random: &mut Random, values: [Value; N]) -> Value {
    random.pick(values).expect("a value")
}

/// Changes a plain service. `port` is free for it on each node.
pub(super) fn shape(service: &mut Value, seed: u64, port: usize) {
    let random = &mut Random(seed);
    let mut deploy = any(random, [json!({}), json!({}), json!({"replicas": 2}), json!({"mode": "global"})]);
    let order = any(random, ["stop-first".into(), "start-first".into()]);
    // Two tasks cannot have one port of a host.
    if order == "stop-first" && deploy["replicas"].is_null() && random.one_in(2) {
        service["ports"] = json!([{"published": port, "target": 80, "mode": "host"}]);
    }
    deploy["endpoint_mode"] = "dnsrr".into();
    deploy["update_config"] = json!({"order": order, "monitor": "1s"});
    deploy["restart_policy"] = any(
        random,
        [
            json!({"delay": "2s"}),
            json!({"condition": "on-failure"}),
            json!({"condition": "none"}),
            json!({"max_attempts": 1}),
        ],
    );
    if random.one_in(3) {
        deploy["resources"] = json!({"reservations": {"memory": "64M", "cpus": "0.25"}});
    }
    service["deploy"] = deploy;
    service["networks"] = json!(["default"]);
    service["stop_grace_period"] = any(random, ["1s".into(), "10s".into(), "90s".into()]);
    service["secrets"] = any(random, [json!([]), json!(["word"])]);
    service["volumes"] = any(
        random,
        [
            json!([]),
            json!(["/data"]),
            json!([{"type": "tmpfs", "target": "/data"}]),
            json!(["/opt/placed/mine:/mine:ro"]),
        ],
    );
    if random.one_in(3) {
        service["healthcheck"] = json!({"test": ["CMD", "true"], "interval": "5s"});
    }
}

/// One of them gets another shape.
pub(super) fn step(home: &mut Home, random: &mut Random) -> Option<()> {
    let mut shapes = home.compose.shapes;
    shapes[random.pick(0..NAMES.len())?] = random.below(1000);
    home.note(&format!("shapes {shapes:?}"));
    home.write_compose(Compose { shapes, ..home.compose.clone() });
    super::edits::deploy(home);
    Some(())
}
