//! The labels of objects.

use std::collections::BTreeMap;

use serde_json::Value;

/// The label with the name of the stack that something belongs to.
pub const NAMESPACE: &str = "com.docker.stack.namespace";

/// The label with the image of a service as its file names it.
pub const IMAGE: &str = "com.docker.stack.image";

/// The label of each config and secret that skep makes for a stack. Its value is the name of the first version.
pub const VERSION_OF: &str = "skep.version-of";

/// Node label that binds a member to its name in the inventory.
pub const NODE_LABEL: &str = "skep.node";

/// The label of a drained member that is off on purpose.
pub const AWAY: &str = "skep.away";

/// This and the name of a Compose project are the key of a label of its member.
pub const PROJECT_ON_NODE: &str = "skep.project.";

/// The label of a container with the name of its service.
pub(crate) const SERVICE: &str = "com.docker.swarm.service.name";

/// The label of a container with the name of its Compose project.
pub const COMPOSE_PROJECT: &str = "com.docker.compose.project";

/// The label with Compose's own sum of the service from which it has made a container.
pub const COMPOSE_HASH: &str = "com.docker.compose.config-hash";

view! {
    /// Labels.
    Labels
}

impl<'a> Labels<'a> {
    /// Those in the JSON of any object.
    pub fn of(object: &'a Value) -> Self {
        Self(&object.get("Spec").unwrap_or(object)["Labels"])
    }

    /// The value of one.
    pub fn get(self, key: &str) -> Option<&'a str> {
        self.0[key].as_str()
    }

    /// All keys with their values.
    pub fn pairs(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.0.as_object().into_iter().flatten().filter_map(|(key, value)| Some((&**key, value.as_str()?)))
    }

    /// A copy of them.
    pub fn to_map(self) -> BTreeMap<String, String> {
        self.pairs().map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    /// The stack that the object belongs to.
    pub fn stack(self) -> Option<&'a str> {
        self.get(NAMESPACE)
    }
}

/// An object that may belong to a stack.
pub trait Labelled {
    /// The stack that its label names.
    fn stack(&self) -> Option<&str>;
}

/// The objects of a list that belong to a stack.
pub fn of_stack<'l, T: Labelled>(list: &'l [T], stack: &str) -> impl Iterator<Item = &'l T> + use<'l, T> {
    let stack = stack.to_owned();
    list.iter().filter(move |object| object.stack() == Some(&stack))
}
