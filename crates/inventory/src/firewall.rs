//! The ports that are closed to other machines: the key `firewall`.

use std::fmt;
use std::ops::RangeInclusive;

use ipnet::IpNet;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::located_value::{Entries, Spot};

/// The value for a firewall on each node whose kernel can have one.
const AUTO: &str = "auto";

/// The key as it is written: `true`, `false`, `auto`, or a mapping. None stands for `false`.
#[derive(Debug, Clone, Default, PartialEq, JsonSchema)]
#[schemars(rename = "Firewall", description = "", schema_with = "schema")]
pub struct FirewallKeys(pub(super) Option<Limits>);

/// A firewall that also limits ports of your choice.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Limits {
    /// Ports, each with the addresses and networks that may reach it: `8080`, `53/udp`, `9000-9100/tcp`. Nodes always may.
    #[serde(default)]
    pub(super) limit: Entries<Vec<Spot<String>>>,
    #[serde(skip)]
    pub(super) is_auto: bool,
}

impl<'de> Deserialize<'de> for FirewallKeys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(KeysVisitor)
    }
}

struct KeysVisitor;

impl<'de> Visitor<'de> for KeysVisitor {
    type Value = FirewallKeys;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("`true`, `false`, `auto`, or a mapping with `limit`")
    }

    fn visit_bool<E>(self, is_on: bool) -> Result<FirewallKeys, E> {
        Ok(FirewallKeys(is_on.then(Limits::default)))
    }

    fn visit_str<E: Error>(self, word: &str) -> Result<FirewallKeys, E> {
        match word {
            AUTO => Ok(FirewallKeys(Some(Limits { is_auto: true, ..Limits::default() }))),
            _ => Err(E::invalid_type(Unexpected::Str(word), &self)),
        }
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<FirewallKeys, A::Error> {
        Limits::deserialize(MapAccessDeserializer::new(map)).map(|limits| FirewallKeys(Some(limits)))
    }
}

fn schema(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({"anyOf": [{"type": "boolean"}, {"const": AUTO}, generator.subschema_for::<Limits>()]})
}

/// The firewall of all nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Firewall {
    /// The ports that the user limits.
    pub limits: Vec<Limit>,
    /// Whether a node goes without it if its kernel has no nftables.
    pub is_auto: bool,
}

/// Ports that only some networks may reach.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Limit {
    /// Their numbers.
    pub ports: RangeInclusive<u16>,
    /// `tcp`, `udp`, or both.
    pub protocols: &'static [&'static str],
    /// The networks.
    pub from: Vec<IpNet>,
}

impl Limit {
    /// Reads `8080`, `53/udp` or `9000-9100/tcp`.
    pub(super) fn read(text: &str) -> Option<Self> {
        let (numbers, protocol) = text.split_once('/').unwrap_or((text, ""));
        let (first, last) = numbers.split_once('-').unwrap_or((numbers, numbers));
        let ports = first.trim().parse().ok()?..=last.trim().parse().ok()?;
        let protocols: &[_] = match protocol.trim().to_ascii_lowercase().as_str() {
            "" => &["tcp", "udp"],
            "tcp" => &["tcp"],
            "udp" => &["udp"],
            _ => return None,
        };
        (*ports.start() > 0 && !ports.is_empty()).then_some(Self { ports, protocols, from: Vec::new() })
    }

    /// Whether it is about this port.
    pub fn has(&self, port: u16, protocol: &str) -> bool {
        self.ports.contains(&port) && self.protocols.contains(&protocol)
    }

    /// `8080` or `9000-9100`.
    pub fn numbers(&self) -> String {
        let (first, last) = (self.ports.start(), self.ports.end());
        if first == last { first.to_string() } else { format!("{first}-{last}") }
    }
}

/// As the inventory writes it.
impl Serialize for Firewall {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let key = |limit: &Limit| match limit.protocols {
            [one] => format!("{}/{one}", limit.numbers()),
            _ => limit.numbers(),
        };
        let limits = self.limits.iter().map(|limit| (key(limit), serde_json::json!(limit.from)));
        match self.limits[..] {
            [] if self.is_auto => serializer.serialize_str(AUTO),
            [] => serializer.serialize_bool(true),
            _ => serializer.collect_map([("limit", serde_json::Map::from_iter(limits))]),
        }
    }
}
