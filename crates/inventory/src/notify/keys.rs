//! `notify` and `heartbeat` as written. A value of the wrong shape is kept as such, because the parser's own errors
//! would quote it.

use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::SeqAccessDeserializer;
use serde::de::{Deserialize, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};

use super::ShellCommand;
use crate::secret::variable;
use crate::{SecretSource, Spot};

/// One target or a list of targets.
#[derive(Debug, Clone, Default, PartialEq, JsonSchema)]
#[schemars(rename = "Targets", description = "", schema_with = "targets_schema")]
pub struct TargetKeys(pub Vec<Spot<TargetKey>>);

/// A target as written.
#[derive(Debug, Clone, PartialEq)]
pub enum TargetKey {
    /// An address, `{url: …}`, `{file: …}` or `{env: …}`.
    Url(AddressKey),
    /// `{command: …}`.
    Command(ShellCommand),
}

/// An address as written.
#[derive(Clone, PartialEq, JsonSchema)]
#[schemars(rename = "Address", description = "", schema_with = "address_schema")]
pub enum AddressKey {
    /// The address itself.
    Text(String),
    /// Where it comes from.
    Source(SecretSource),
    /// Anything else.
    Unusable,
}

impl fmt::Debug for AddressKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Source(source) => source.fmt(f),
            Self::Text(_) | Self::Unusable => f.write_str("***"),
        }
    }
}

/// A value of any shape.
enum Shape {
    Text(String),
    /// A mapping with one key.
    Pair(String, Box<Shape>),
    List(Vec<Spot<Shape>>),
    Other,
}

impl From<Shape> for AddressKey {
    fn from(shape: Shape) -> Self {
        match shape {
            Shape::Text(text) => Self::Text(text),
            Shape::Pair(key, value) => match (key.as_str(), *value) {
                // Errors and `show` name a source, so it must not be an address by mistake.
                ("env" | "file", Shape::Text(text)) if text.contains("://") => Self::Unusable,
                ("env", Shape::Text(name)) => Self::Source(SecretSource::Env(variable(name))),
                ("file", Shape::Text(path)) => Self::Source(SecretSource::File(path.into())),
                ("command", Shape::Text(command)) => Self::Source(SecretSource::Command(command)),
                _ => Self::Unusable,
            },
            Shape::List(_) | Shape::Other => Self::Unusable,
        }
    }
}

impl From<Shape> for TargetKey {
    fn from(shape: Shape) -> Self {
        match shape {
            Shape::Pair(key, value) if key == "url" => Self::Url((*value).into()),
            other => match other.into() {
                AddressKey::Source(SecretSource::Command(command)) => Self::Command(ShellCommand(command)),
                address => Self::Url(address),
            },
        }
    }
}

impl<'de> Deserialize<'de> for AddressKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Shape::deserialize(deserializer).map(Self::from)
    }
}

impl<'de> Deserialize<'de> for TargetKeys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let target = |Spot { value, span, place }: Spot<Shape>| Spot { value: value.into(), span, place };
        Ok(Self(match Spot::<Shape>::deserialize(deserializer)? {
            Spot { value: Shape::List(items), .. } => items.into_iter().map(target).collect(),
            one => vec![target(one)],
        }))
    }
}

impl<'de> Deserialize<'de> for Shape {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ShapeVisitor)
    }
}

struct ShapeVisitor;

impl<'de> Visitor<'de> for ShapeVisitor {
    type Value = Shape;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an address")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Shape, E> {
        Ok(Shape::Text(text.to_owned()))
    }

    fn visit_unit<E: Error>(self) -> Result<Shape, E> {
        Ok(Shape::Other)
    }

    fn visit_bool<E: Error>(self, _: bool) -> Result<Shape, E> {
        Ok(Shape::Other)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Shape, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list)).map(Shape::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Shape, A::Error> {
        let Some((key, value)) = map.next_entry()? else { return Ok(Shape::Other) };
        let mut shape = Shape::Pair(key, Box::new(value));
        while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {
            shape = Shape::Other;
        }
        Ok(shape)
    }
}

fn address_schema(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({"anyOf": [{"type": "string"}, generator.subschema_for::<SecretSource>()]})
}

fn targets_schema(generator: &mut SchemaGenerator) -> Schema {
    let text = |description: &str| json_schema!({"type": "string", "description": description});
    let mut url = generator.subschema_for::<AddressKey>();
    url.insert("description".to_owned(), "The address, or where it comes from.".into());
    let target = json_schema!({"anyOf": [
        text("An address, such as `ntfy+https://ntfy.lan/home`."),
        {
            "type": "object",
            "properties": {
                "file": text("A file with one address on each line."),
                "env": text("An environment variable with the address."),
                "url": url,
                "command": text("A command, run by `sh -c`. It gets each message on its standard input."),
            },
            "additionalProperties": false,
            "minProperties": 1,
            "maxProperties": 1,
        },
    ]});
    json_schema!({"anyOf": [target, {"type": "array", "items": target}]})
}
