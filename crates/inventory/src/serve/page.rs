//! The key `serve.page`: the live page of the cluster.

use std::fmt;

use ipnet::IpNet;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde::{Deserialize, Serialize};

use crate::Spot;
use crate::secret::Secret;

/// The default of `page.port`.
pub const PAGE_PORT: u16 = 9328;

/// The live page. Without `password` and `proxy`, only the manager itself can open it.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Page")]
pub struct PageKeys {
    /// Its TCP port. Default: 9328.
    #[schemars(range(min = 1024))]
    pub port: Option<Spot<u16>>,
    /// Host names under which browsers open it, in addition to the names and addresses of the nodes.
    #[serde(default)]
    pub names: Vec<Spot<String>>,
    /// Where its password comes from.
    pub password: Option<Spot<Secret>>,
    /// A reverse proxy that does the login.
    pub proxy: Option<Spot<PageProxyKeys>>,
}

/// A reverse proxy that does the login to the page.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "PageProxy")]
pub struct PageProxyKeys {
    /// The addresses or networks from which it connects.
    #[schemars(required)]
    pub from: Option<Vec<Spot<String>>>,
    /// Where the secret comes from that it sends with each request.
    #[schemars(required)]
    pub secret: Option<Spot<Secret>>,
}

/// `page` as it is written: `true`, `false`, or its keys. None for `false`.
#[derive(Debug, Clone, PartialEq, JsonSchema)]
#[schemars(inline, description = "", schema_with = "schema")]
pub struct PageForm(pub Option<PageKeys>);

/// The page with its defaults. The password and the proxy's secret are files of their own on the manager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PagePolicy {
    /// Its TCP port.
    pub port: u16,
    /// More host names, in lower case and without a port.
    pub names: Vec<String>,
    /// The networks from which the proxy connects. Empty without a proxy.
    pub proxy_from: Vec<IpNet>,
}

impl<'de> Deserialize<'de> for PageForm {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PageVisitor)
    }
}

struct PageVisitor;

impl<'de> Visitor<'de> for PageVisitor {
    type Value = PageForm;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("`true`, `false`, or keys such as `{port: 9328}`")
    }

    fn visit_bool<E>(self, wanted: bool) -> Result<PageForm, E> {
        Ok(PageForm(wanted.then(PageKeys::default)))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<PageForm, A::Error> {
        PageKeys::deserialize(MapAccessDeserializer::new(map)).map(|keys| PageForm(Some(keys)))
    }
}

fn schema(generator: &mut SchemaGenerator) -> Schema {
    json_schema!({"anyOf": [{"type": "boolean"}, generator.subschema_for::<PageKeys>()]})
}
