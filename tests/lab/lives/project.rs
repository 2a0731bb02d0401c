//! A Compose project beside the swarm, with a service of a random shape that writes rows.

use std::fs;

use serde_json::{Value, json};

use super::commands::run;
use super::files::{Node, STORE};
use super::home::Home;
use super::machines::{SERVER, TAGS};
use super::shapes;
use crate::common::checker::view::{Container, View};
use crate::common::random::Random;

pub(super) const NAME: &str = "yard";
pub(super) const VOLUME: &str = "yard_rows";
pub(super) const FILE: &str = "yard.yml";

/// The label that the user adds to the file, and does not deploy.
const EDIT: &str = "edited";

pub(super) fn has_edit(view: &View) -> bool {
    view.containers().any(|(_, container)| is_its(container) && container.labels[EDIT].is_string())
}

pub(super) fn is_its(container: &Container) -> bool {
    container.labels["com.docker.compose.project"] == NAME
}

impl Home<'_> {
    pub(super) fn write_project(&self, seed: u64) {
        let random = &mut Random(seed);
        let tag = random.pick(&TAGS[..3]).expect("a tag");
        let mut service = json!({
            "image": format!("{}:5000/db:{tag}", self.machines.address(SERVER)),
            "command": ["sh", "-c", STORE],
            "labels": {"store": VOLUME},
            "volumes": ["rows:/data"],
        });
        service["restart"] = shapes::any(random, ["always", "unless-stopped", "no"].map(Value::from));
        service["network_mode"] = shapes::any(random, ["host", "bridge", "none"].map(Value::from));
        shapes::vary_container(&mut service, random);
        let file = json!({"services": {"shed": service}, "volumes": {"rows": {}}, "secrets": {"word": {"file": "word"}}});
        self.write(FILE, &format!("{file:#}\n"));
    }

    /// Returns the text before the edit. None if the home has no project.
    pub(super) fn edit_project(&self) -> Option<String> {
        self.node_of_project()?;
        let before = fs::read_to_string(self.machines.bench.file(FILE)).expect("the project has its file");
        let mut file: Value = serde_json::from_str(&before).expect("the file is JSON");
        file["services"]["shed"]["labels"][EDIT] = "today".into();
        self.write(FILE, &format!("{file:#}\n"));
        Some(before)
    }

    fn node_of_project(&self) -> Option<Node> {
        let name = self.inventory()["stacks"][NAME]["compose_on"].clone();
        self.nodes().into_iter().find(|node| name == *node.name)
    }

    /// Whether the home has the project, and it does not run on its node alone.
    pub(super) fn project_is_wrong(&self, view: &View) -> bool {
        let Some(node) = self.node_of_project() else { return false };
        let nodes = self.nodes();
        let hosts = view.containers().filter(|(_, container)| is_its(container)).map(|(host, _)| host);
        Vec::from_iter(hosts.filter(|host| nodes.iter().any(|it| it.board == *host))) != [node.board]
    }
}

pub(super) fn step(home: &mut Home, random: &mut Random) -> Option<()> {
    let can_move = home.machines.faults.is_empty();
    match random.below(4) {
        0 => run(home, &format!("stack restart {NAME}")),
        1 if can_move => move_to_another_node(home, random),
        _ => {
            home.write_project(random.below(1000));
            home.note("another shape for the project");
            run(home, &format!("stack deploy {NAME}"))
        }
    }
}

fn move_to_another_node(home: &mut Home, random: &mut Random) -> Option<()> {
    let old = home.node_of_project()?.name;
    let new = random.pick(home.nodes().into_iter().filter(|node| node.name != old))?.name;
    home.edit(&format!("compose_on: {new}"), |all| all["stacks"][NAME]["compose_on"] = new.as_str().into());
    run(home, "up")
}
