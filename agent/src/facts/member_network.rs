//! The interfaces that a member of a swarm uses, as far as only its own host knows them.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use skep_docker::{GatewayBridge, member_file};

use super::engine::ENGINE_ANSWER_LIMIT;
use super::{Engine, SwarmFiles};
use crate::host::http::{self, SOCKET};
use crate::host::{Host, text};

/// How a member has joined its swarm. The default is that of a host in no swarm.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberNetwork {
    /// The port at which it listens as a manager. None if its files do not say.
    pub control_port: Option<u16>,
    /// Whether it listens on one address only.
    pub listens_on_one_address: bool,
    /// The address of its overlay networks, if that is not the advertised one.
    pub data_path: Option<IpAddr>,
    /// Its `docker_gwbridge`. None if it has none, or if its engine does not answer.
    pub gateway_bridge: Option<BridgeSettings>,
}

/// What a user may choose for `docker_gwbridge`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BridgeSettings {
    /// Its subnets, as CIDRs.
    pub subnets: Vec<String>,
    /// The options that Docker does not give it by itself.
    pub options: BTreeMap<String, String>,
}

impl MemberNetwork {
    pub(super) fn read(host: &Host, engine: &Engine, files: &SwarmFiles) -> Self {
        if files.certificate.is_empty() {
            return Self::default();
        }
        let file = files.data_directory().join("swarm/docker-state.json");
        let gateway_bridge = if matches!(engine, Engine::Running(_)) { gateway_bridge(host) } else { None };
        Self { gateway_bridge, ..Self::of_file(&text(host, &file.to_string_lossy())) }
    }

    /// What the text of a member's `docker-state.json` says.
    pub fn of_file(text: &str) -> Self {
        let member_file::Endpoints { advertised, listen, data_path } = member_file::endpoints(text);
        Self {
            control_port: advertised.or(listen).map(|address| address.port()),
            listens_on_one_address: listen.is_some_and(|address| !address.ip().is_unspecified()),
            data_path: data_path.filter(|own| advertised.is_none_or(|advertised| advertised.ip() != *own)),
            gateway_bridge: None,
        }
    }
}

fn gateway_bridge(host: &Host) -> Option<BridgeSettings> {
    // Without the scope, a manager would ask its leader too.
    let path = format!("/networks/{}?scope=local", GatewayBridge::NAME);
    let answer = http::get(&host.path(SOCKET), &path, ENGINE_ANSWER_LIMIT).ok()?;
    let bridge = GatewayBridge(&answer);
    Some(BridgeSettings { subnets: bridge.subnets(), options: bridge.own_options() })
}
