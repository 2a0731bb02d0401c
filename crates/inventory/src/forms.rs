//! Other ways to write the same thing: `nodes` as a list, a node as only its address, one path in the place of a list.
//! They all become the types of [`super::file`], so that no other code knows them.

mod numbers;

use std::fmt;
use std::path::PathBuf;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{
    Deserialize, DeserializeSeed, Deserializer, Error, IgnoredAny, IntoDeserializer, MapAccess, SeqAccess,
    Unexpected, Visitor,
};

pub(super) use self::numbers::{count, count_schema, seconds, seconds_schema};
use super::file::{File, NodeKeys};
use super::located_value::{Entries, Spot};

/// Top-level keys that begin with this are the user's own, mostly for anchors.
const OWN_KEY: &str = "x-";

/// A whole inventory, without the user's own keys.
pub(super) struct Whole(pub(super) File);

impl<'de> Deserialize<'de> for Whole {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(WholeVisitor)
    }
}

struct WholeVisitor;

impl<'de> Visitor<'de> for WholeVisitor {
    type Value = Whole;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a mapping")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Whole, A::Error> {
        let skip_own = |key: &str, map: &mut A| -> Result<bool, A::Error> {
            let own = key.starts_with(OWN_KEY);
            if own {
                map.next_value::<IgnoredAny>()?;
            }
            Ok(own)
        };
        File::deserialize(MapAccessDeserializer::new(Picked { map, pick: skip_own })).map(Whole)
    }
}

/// A mapping without some of its keys. `pick` gets each key. If it returns true, it has read the value itself.
struct Picked<A, F> {
    map: A,
    pick: F,
}

impl<'de, A, F> MapAccess<'de> for Picked<A, F>
where
    A: MapAccess<'de>,
    F: FnMut(&str, &mut A) -> Result<bool, A::Error>,
{
    type Error = A::Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, A::Error> {
        while let Some(key) = self.map.next_key::<String>()? {
            if !(self.pick)(&key, &mut self.map)? {
                return seed.deserialize(key.into_deserializer()).map(Some);
            }
        }
        Ok(None)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, A::Error> {
        self.map.next_value_seed(seed)
    }
}

/// Reads `nodes`: a mapping by name, or a list in which each node has a `name`.
pub(super) fn nodes<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Spot<Entries<NodeKeys>>>, D::Error> {
    let nodes = Option::<Spot<Nodes>>::deserialize(deserializer)?;
    Ok(nodes.map(|Spot { value, span, place }| Spot { value: value.0, span, place }))
}

struct Nodes(Entries<NodeKeys>);

impl<'de> Deserialize<'de> for Nodes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodesVisitor)
    }
}

struct NodesVisitor;

impl<'de> Visitor<'de> for NodesVisitor {
    type Value = Nodes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("mapping start")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Nodes, A::Error> {
        let mut entries = Vec::new();
        while let Some((name, node)) = map.next_entry::<_, Spot<NodeForm>>()? {
            entries.push((name, node.into()));
        }
        Ok(Nodes(Entries(entries)))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Nodes, A::Error> {
        let mut entries = Vec::new();
        while let Some(Spot { value: Listed { name, node }, span, place }) = list.next_element()? {
            // The check of names reports an empty one.
            let name = name.unwrap_or(Spot { value: String::new(), span, place });
            entries.push((name, node));
        }
        Ok(Nodes(Entries(entries)))
    }
}

/// The schema of `nodes`, in all its forms.
pub(super) fn nodes_schema(generator: &mut SchemaGenerator) -> Schema {
    let node = generator.subschema_for::<NodeKeys>();
    let listed = generator.subschema_for::<Listed>();
    json_schema!({"anyOf": [
        {
            "type": "object",
            "propertyNames": {"pattern": "^[a-z0-9][a-z0-9.-]{0,62}$"},
            "additionalProperties": {"anyOf": [node, {"type": "string", "description": "The node's address."}]},
            "minProperties": 1,
        },
        {"type": "array", "items": listed, "minItems": 1},
    ]})
}

/// A node in a mapping.
enum NodeForm {
    Address(String),
    Full(Box<NodeKeys>),
}

impl From<Spot<NodeForm>> for NodeKeys {
    fn from(Spot { value, span, place }: Spot<NodeForm>) -> Self {
        match value {
            NodeForm::Address(address) => Self {
                address: Some(Spot { value: address, span, place }),
                only_address: true,
                ..Self::default()
            },
            NodeForm::Full(node) => *node,
        }
    }
}

impl<'de> Deserialize<'de> for NodeForm {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor)
    }
}

struct NodeVisitor;

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = NodeForm;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("mapping start")
    }

    /// Text that cannot be an address is not read as one: it may be a whole node with a mistake, and have a password.
    fn visit_str<E: Error>(self, text: &str) -> Result<NodeForm, E> {
        match super::address::address_trouble(text) {
            None => Ok(NodeForm::Address(text.to_owned())),
            Some(_) => Err(E::invalid_type(Unexpected::Other("text"), &self)),
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<NodeForm, A::Error> {
        NodeKeys::deserialize(MapAccessDeserializer::new(map)).map(|node| NodeForm::Full(Box::new(node)))
    }
}

/// A node in a list.
#[derive(JsonSchema)]
#[schemars(rename = "ListedNode", description = "", schema_with = "listed_schema")]
struct Listed {
    name: Option<Spot<String>>,
    node: NodeKeys,
}

impl<'de> Deserialize<'de> for Listed {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ListedVisitor)
    }
}

struct ListedVisitor;

impl<'de> Visitor<'de> for ListedVisitor {
    type Value = Listed;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a mapping with `name`")
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Listed, A::Error> {
        let mut name = None;
        let take_name = |key: &str, map: &mut A| -> Result<bool, A::Error> {
            let is_name = key == "name";
            if is_name {
                name = Some(map.next_value()?);
            }
            Ok(is_name)
        };
        let node = NodeKeys::deserialize(MapAccessDeserializer::new(Picked { map, pick: take_name }))?;
        Ok(Listed { name, node })
    }
}

fn listed_schema(generator: &mut SchemaGenerator) -> Schema {
    let mut schema = NodeKeys::json_schema(generator);
    let node = schema.ensure_object();
    let name = serde_json::json!({"type": "string", "description": "A name of your choice."});
    if let Some(properties) = node.get_mut("properties").and_then(|properties| properties.as_object_mut()) {
        properties.insert("name".to_owned(), name);
    }
    if let Some(required) = node.get_mut("required").and_then(|required| required.as_array_mut()) {
        required.push("name".into());
    }
    schema
}

/// One path or a list of paths.
#[derive(Debug, Clone, Default, PartialEq, JsonSchema)]
#[schemars(inline, description = "", schema_with = "paths_schema")]
pub struct Paths(pub Vec<Spot<PathBuf>>);

impl serde::Serialize for Paths {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if let [one] = &self.0[..] { one.serialize(serializer) } else { self.0.serialize(serializer) }
    }
}

impl<'de> Deserialize<'de> for Paths {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Spot { value, span, place } = Spot::<PathsForm>::deserialize(deserializer)?;
        match value {
            PathsForm::One(path) => Ok(Self(vec![Spot { value: path, span, place }])),
            PathsForm::Many(paths) => Ok(Self(paths)),
            // `1.50` was read as `1.5`.
            PathsForm::Number(number) if number.len() != span.len() => {
                Err(D::Error::invalid_type(Unexpected::Other("a number"), &"string scalar"))
            }
            PathsForm::Number(number) => Ok(Self(vec![Spot { value: number.into(), span, place }])),
        }
    }
}

enum PathsForm {
    One(PathBuf),
    Many(Vec<Spot<PathBuf>>),
    /// A file name that is a number, and was not read as text.
    Number(String),
}

impl<'de> Deserialize<'de> for PathsForm {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PathsVisitor)
    }
}

struct PathsVisitor;

impl<'de> Visitor<'de> for PathsVisitor {
    type Value = PathsForm;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("string scalar")
    }

    fn visit_str<E>(self, path: &str) -> Result<PathsForm, E> {
        Ok(PathsForm::One(path.into()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<PathsForm, E> {
        Ok(PathsForm::Number(number.to_string()))
    }

    fn visit_i64<E>(self, number: i64) -> Result<PathsForm, E> {
        Ok(PathsForm::Number(number.to_string()))
    }

    fn visit_f64<E>(self, number: f64) -> Result<PathsForm, E> {
        Ok(PathsForm::Number(number.to_string()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<PathsForm, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list)).map(PathsForm::Many)
    }
}

fn paths_schema(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"anyOf": [{"type": "string"}, {"type": "array", "items": {"type": "string"}}]})
}
