//! The short and the long ways to write targets and rules.

use std::fmt;
use std::path::PathBuf;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, Error, MapAccess, SeqAccess, Visitor};

use super::{FrequentRule, VolumeRule};
use crate::Spot;

/// One target or a list of them. It is never empty.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
#[schemars(rename = "BackupTargets", description = "", schema_with = "targets_schema")]
pub struct Targets(pub(crate) Vec<TargetKeys>);

/// A target with a login of its own.
#[derive(Debug, Clone, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "BackupTarget")]
pub struct TargetKeys {
    /// The folder for the repositories.
    pub to: Spot<String>,
    /// The file with the login. Default: `backup.credentials`.
    pub credentials: Option<Spot<PathBuf>>,
}

impl<'de> Deserialize<'de> for Targets {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Spot { value, span, place } = Spot::<TargetsForm>::deserialize(deserializer)?;
        match value {
            TargetsForm::Address(value) => {
                Ok(Self(vec![TargetKeys { to: Spot { value, span, place }, credentials: None }]))
            }
            TargetsForm::List(all) if all.is_empty() => Err(D::Error::invalid_length(0, &"a target")),
            TargetsForm::List(all) => Ok(Self(all)),
        }
    }
}

fn targets_schema(generator: &mut SchemaGenerator) -> Schema {
    let one = json_schema!({"anyOf": [{"type": "string"}, generator.subschema_for::<TargetKeys>()]});
    json_schema!({"anyOf": [one, {"type": "array", "items": one, "minItems": 1}]})
}

enum TargetsForm {
    Address(String),
    List(Vec<TargetKeys>),
}

impl<'de> Deserialize<'de> for TargetsForm {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TargetsVisitor)
    }
}

struct TargetsVisitor;

impl<'de> Visitor<'de> for TargetsVisitor {
    type Value = TargetsForm;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("string scalar")
    }

    fn visit_str<E>(self, address: &str) -> Result<TargetsForm, E> {
        Ok(TargetsForm::Address(address.to_owned()))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<TargetsForm, A::Error> {
        Ok(TargetsForm::List(vec![TargetKeys::deserialize(MapAccessDeserializer::new(map))?]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<TargetsForm, A::Error> {
        let mut all = Vec::new();
        while let Some(Targets(targets)) = list.next_element()? {
            all.extend(targets);
        }
        Ok(TargetsForm::List(all))
    }
}

impl<'de> Deserialize<'de> for VolumeRule {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(RuleVisitor)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RuleKeys {
    before: Option<String>,
    service: Option<String>,
    every: Option<String>,
    live: Option<bool>,
}

struct RuleVisitor;

impl<'de> Visitor<'de> for RuleVisitor {
    type Value = VolumeRule;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a word such as `skip`, or `{before: COMMAND}`")
    }

    fn visit_str<E: Error>(self, word: &str) -> Result<VolumeRule, E> {
        Ok(match word {
            "freeze" => VolumeRule::Freeze,
            "live" => VolumeRule::Live,
            "skip" => VolumeRule::Skip,
            "cache" => VolumeRule::Cache,
            "before" => VolumeRule::Before(String::new()),
            _ => return Err(E::unknown_variant(word, &["freeze", "live", "skip", "cache", "before"])),
        })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<VolumeRule, A::Error> {
        match RuleKeys::deserialize(MapAccessDeserializer::new(map))? {
            RuleKeys { before: None, service: Some(_), .. } => Err(A::Error::missing_field("before")),
            RuleKeys { every: Some(every), live, before, service } => {
                Ok(VolumeRule::Frequent(FrequentRule { every, live, before, service }))
            }
            RuleKeys { before: Some(before), service, live: None, .. } => {
                Ok(VolumeRule::dumped(before, service))
            }
            RuleKeys { .. } => Err(A::Error::missing_field("every")),
        }
    }
}
