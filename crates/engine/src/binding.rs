//! The addresses of a member, and the requests that give them to its engine.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use skep_docker::MembershipRequest;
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
    fn listen(&self) -> String {
        let address: IpAddr = match self.advertise {
            own if self.options.listens_on_one_address => own,
            IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        SocketAddr::new(address, self.options.control_port).to_string()
    }

    pub(super) fn request(&self) -> MembershipRequest {
        let advertised = SocketAddr::new(self.advertise, self.options.control_port).to_string();
        let data_path = self.options.data_path.map(|address| address.to_string());
        MembershipRequest::at(&self.listen(), &advertised, data_path.as_deref())
    }

    /// The body of the request that makes this manager the only one of its swarm, as JSON.
    pub fn forced_request(&self) -> String {
        self.request().force().to_string()
    }
}
