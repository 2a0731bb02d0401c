//! The addresses of a member, and the requests that give them to its engine.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use bollard::models::{SwarmInitRequest, SwarmJoinRequest, SwarmSpec, SwarmSpecCaConfig};
use secrecy::{ExposeSecret, SecretString};
use skep_plan::checks::member_settings::JoinOptions;

/// Where a node listens as a member, and which addresses it gives the others.
#[derive(Debug, Clone)]
pub struct Binding {
    /// The address at which the other nodes reach it.
    pub advertise: IpAddr,
    /// The other options of its join.
    pub options: JoinOptions,
}

impl Binding {
    /// The binding with Docker's defaults.
    pub fn usual(advertise: IpAddr) -> Self {
        Self { advertise, options: JoinOptions::default() }
    }

    /// The usual address on which a manager listens has all addresses of the advertised one's family.
    pub(super) fn listen(&self) -> String {
        let address: IpAddr = match self.advertise {
            own if self.options.listens_on_one_address => own,
            IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        SocketAddr::new(address, self.options.control_port).to_string()
    }

    pub(super) fn advertised(&self) -> String {
        SocketAddr::new(self.advertise, self.options.control_port).to_string()
    }

    fn data_path(&self) -> Option<String> {
        self.options.data_path.map(|address| address.to_string())
    }

    /// The body of the request that makes this manager the only one of its swarm, as JSON.
    pub fn forced_request(&self) -> String {
        serde_json::to_string(&forced(self)).expect("names are strings")
    }
}

/// The engine first starts the swarm, and then writes the options of the request over the swarm's own. Missing options
/// would switch the lock off, and reset the count of rotations, which replaces the root certificate and the join tokens.
/// Without a leader, the right values cannot be read. So the request has options that the swarm refuses as a whole: a
/// key without its certificate.
pub(super) fn forced(binding: &Binding) -> SwarmInitRequest {
    let ca_config = Some(SwarmSpecCaConfig { signing_ca_key: Some("none".to_owned()), ..Default::default() });
    SwarmInitRequest {
        listen_addr: Some(binding.listen()),
        advertise_addr: Some(binding.advertised()),
        data_path_addr: binding.data_path(),
        force_new_cluster: Some(true),
        spec: Some(SwarmSpec { ca_config, ..SwarmSpec::default() }),
        ..SwarmInitRequest::default()
    }
}

pub(super) fn join_request(
    remotes: Vec<String>,
    token: &SecretString,
    binding: &Binding,
) -> SwarmJoinRequest {
    SwarmJoinRequest {
        listen_addr: binding.listen(),
        advertise_addr: Some(binding.advertised()),
        data_path_addr: binding.data_path(),
        remote_addrs: remotes,
        join_token: token.expose_secret().to_owned(),
    }
}
