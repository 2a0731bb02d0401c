//! The files in which an engine keeps the addresses of its swarm: its own in `docker-state.json`, and those of the managers
//! in `state.json`.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use serde_json::{Value, json};

use crate::json::text;

/// `IP:port` with another IP address. Without a port, it gets the usual one of managers.
pub fn with_host(old: &str, ip: IpAddr) -> String {
    SocketAddr::new(ip, old.parse().map_or(2377, |old: SocketAddr| old.port())).to_string()
}

/// The text of `docker-state.json` for a member with the address `own`. A power cut may have left the old one empty.
pub fn readdressed(old: &str, own: IpAddr) -> String {
    let read = serde_json::from_str(old).ok().filter(Value::is_object);
    let mut file = read.unwrap_or_else(|| json!({ "ListenAddr": "0.0.0.0:2377" }));
    let [advertised, listens, data] =
        ["AdvertiseAddr", "ListenAddr", "DataPathAddr"].map(|name| text(&file[name]).to_owned());
    let ip = |address: &str| address.parse().ok().map(|address: SocketAddr| address.ip());
    if ip(&listens).is_some_and(|ip| !ip.is_unspecified()) {
        file["ListenAddr"] = with_host(&listens, own).into();
    }
    if ip(&advertised).is_some_and(|ip| ip.to_string() == data) {
        file["DataPathAddr"] = own.to_string().into();
    }
    file["AdvertiseAddr"] = with_host(&advertised, own).into();
    // With its own address, the engine does not look for a route to the manager through which it once joined.
    file["LocalAddr"] = own.to_string().into();
    if file["JoinInProgress"] != true {
        file["RemoteAddr"] = "".into();
    }
    file.to_string()
}

/// `IP:port` of the managers in the text of `state.json`, by their node IDs.
pub fn known_managers(file: &str) -> BTreeMap<String, String> {
    let peers: Vec<Value> = serde_json::from_str(file).unwrap_or_default();
    peers.iter().map(|peer| (text(&peer["node_id"]).to_owned(), text(&peer["addr"]).to_owned())).collect()
}

/// The addresses that a member has got from `docker swarm init` or `join`. Each is None if Docker has chosen it.
#[derive(Debug)]
pub struct Endpoints {
    /// `--advertise-addr`.
    pub advertised: Option<SocketAddr>,
    /// `--listen-addr`.
    pub listen: Option<SocketAddr>,
    /// `--data-path-addr`.
    pub data_path: Option<IpAddr>,
}

/// The addresses in the text of `docker-state.json`.
pub fn endpoints(file: &str) -> Endpoints {
    let file: Value = serde_json::from_str(file).unwrap_or_default();
    Endpoints {
        advertised: text(&file["AdvertiseAddr"]).parse().ok(),
        listen: text(&file["ListenAddr"]).parse().ok(),
        data_path: text(&file["DataPathAddr"]).parse().ok(),
    }
}
