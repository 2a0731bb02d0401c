//! What an engine says about itself.

use serde_json::Value;

use crate::Labels;
use crate::json::{items, text, texts};

/// How to end live-restore without stopping a container. A reload ignores a key that the file no longer has.
pub const END_LIVE_RESTORE: &str =
    "write `\"live-restore\": false` in /etc/docker/daemon.json, and run `systemctl reload docker`";

view! {
    /// The answer to `/info`.
    Info
}

impl<'a> Info<'a> {
    /// The engine's own ID.
    pub fn id(self) -> &'a str {
        text(&self.0["ID"])
    }

    /// Its version.
    pub fn version(self) -> &'a str {
        text(&self.0["ServerVersion"])
    }

    /// Its data directory.
    pub fn root(self) -> &'a str {
        text(&self.0["DockerRootDir"])
    }

    /// Its storage driver.
    pub fn storage_driver(self) -> &'a str {
        text(&self.0["Driver"])
    }

    /// What that driver reports, as names and values.
    pub fn storage(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        items(&self.0["DriverStatus"]).filter_map(|pair| pair[0].as_str().zip(pair[1].as_str()))
    }

    /// Whether containerd stores its images. The version does not show it: an upgraded engine keeps its store.
    pub fn has_containerd_store(self) -> bool {
        self.storage().any(|(_, value)| Self::names_containerd_store(value))
    }

    /// Whether a value of [`Info::storage`] shows that.
    pub fn names_containerd_store(value: &str) -> bool {
        value.contains("containerd.snapshotter")
    }

    /// Whether any container runs.
    pub fn runs_containers(self) -> bool {
        self.0["ContainersRunning"].as_u64() > Some(0)
    }

    /// Whether live-restore is on.
    pub fn has_live_restore(self) -> bool {
        self.0["LiveRestoreEnabled"] == true
    }

    /// `systemd`, `cgroupfs` or `none`.
    pub fn cgroup_driver(self) -> &'a str {
        text(&self.0["CgroupDriver"])
    }

    /// The default log driver of its containers.
    pub fn log_driver(self) -> &'a str {
        text(&self.0["LoggingDriver"])
    }

    /// Its security options.
    pub fn security(self) -> impl Iterator<Item = &'a str> {
        texts(&self.0["SecurityOptions"])
    }

    /// Its own warnings.
    pub fn warnings(self) -> impl Iterator<Item = &'a str> {
        texts(&self.0["Warnings"])
    }

    /// Its mirrors of Docker Hub.
    pub fn mirrors(self) -> impl Iterator<Item = &'a str> {
        texts(&self.0["RegistryConfig"]["Mirrors"])
    }

    /// The networks, and then the registries, that it uses without verified TLS.
    pub fn insecure_registries(self) -> impl Iterator<Item = &'a str> {
        let config = &self.0["RegistryConfig"];
        let known = config["IndexConfigs"].as_object().into_iter().flatten();
        let hosts = known.filter(|(_, registry)| registry["Secure"] == false).map(|(host, _)| host.as_str());
        texts(&config["InsecureRegistryCIDRs"]).chain(hosts)
    }

    /// Its place in a swarm. None if the answer says nothing about that.
    pub fn swarm(self) -> Option<Membership<'a>> {
        self.0.get("Swarm").map(Membership)
    }
}

view! {
    /// The swarm as one engine sees it.
    Membership
}

impl<'a> Membership<'a> {
    /// `inactive`, `pending`, `active`, `error` or `locked`.
    pub fn state(self) -> &'a str {
        text(&self.0["LocalNodeState"])
    }

    /// The ID of this node.
    pub fn node_id(self) -> &'a str {
        text(&self.0["NodeID"])
    }

    /// The address that this node advertises.
    pub fn address(self) -> &'a str {
        text(&self.0["NodeAddr"])
    }

    /// The engine's message about its state.
    pub fn error(self) -> &'a str {
        text(&self.0["Error"])
    }

    /// The addresses of the managers that it knows.
    pub fn managers(self) -> impl Iterator<Item = &'a str> {
        items(&self.0["RemoteManagers"]).map(|manager| text(&manager["Addr"]))
    }

    /// What only managers know. It is empty without a quorum.
    pub fn cluster(self) -> Option<ClusterInfo<'a>> {
        (self.0["ControlAvailable"] == true).then_some(ClusterInfo(&self.0["Cluster"]))
    }
}

view! {
    /// The settings of a swarm.
    ClusterInfo
}

impl<'a> ClusterInfo<'a> {
    /// Its ID.
    pub fn id(self) -> &'a str {
        text(&self.0["ID"])
    }

    /// Its labels.
    pub fn labels(self) -> Labels<'a> {
        Labels::of(self.0)
    }

    /// How many finished tasks it keeps for each slot.
    pub fn task_history(self) -> Option<i64> {
        self.0["Spec"]["Orchestration"]["TaskHistoryRetentionLimit"].as_i64()
    }

    /// The addresses for its overlay networks, as CIDRs.
    pub fn address_pool(self) -> impl Iterator<Item = &'a str> {
        texts(&self.0["DefaultAddrPool"])
    }

    /// The prefix length of each overlay network.
    pub fn subnet_size(self) -> Option<u32> {
        self.0["SubnetSize"].as_u64()?.try_into().ok()
    }

    /// The port of its overlay networks. None for Docker's default.
    pub fn data_path_port(self) -> Option<u16> {
        self.0["DataPathPort"].as_u64()?.try_into().ok().filter(|port| *port != 0)
    }

    /// Whether a manager needs its unlock key when it starts.
    pub fn has_autolock(self) -> bool {
        self.0["Spec"]["EncryptionConfig"]["AutoLockManagers"] == true
    }

    /// Whether its members are getting certificates of a new root.
    pub fn is_rotating(self) -> bool {
        self.0["RootRotationInProgress"] == true
    }

    /// The root of its certificates.
    pub(crate) fn root(self) -> &'a Value {
        &self.0["TLSInfo"]
    }
}
