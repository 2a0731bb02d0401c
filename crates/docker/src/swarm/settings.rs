//! The settings of a member and of the swarm itself. skep reads them, changes them and sends them back whole.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{filled, version};
use crate::json::text;
use crate::{Availability, ClusterInfo, Labels, Member, MemberRole};

/// The `Spec` of a member or of the swarm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// An update names this number, so that it does not overwrite another update.
    pub version: u64,
    /// The body of that update.
    pub json: Value,
}

impl Settings {
    /// Reads the answer to `/nodes/ID` or `/swarm`.
    pub fn of(object: &Value) -> Self {
        Self { version: version(object), json: object["Spec"].clone() }
    }

    /// The labels of the member or the swarm.
    pub fn labels(&self) -> Labels<'_> {
        Labels::of(&self.json)
    }

    /// Adds or replaces a label.
    pub fn set_label(&mut self, key: &str, value: &str) {
        self.json["Labels"][key] = value.into();
    }

    /// Removes a label, and returns its value.
    pub fn remove_label(&mut self, key: &str) -> Option<String> {
        let removed = self.json.get_mut("Labels")?.as_object_mut()?.remove(key)?;
        Some(text(&removed).to_owned())
    }

    /// A member's role.
    pub fn role(&self) -> MemberRole {
        MemberRole::read(text(&self.json["Role"]))
    }

    /// Promotes or demotes a member.
    pub fn set_role(&mut self, role: MemberRole) {
        self.json["Role"] = role.as_str().into();
    }

    /// A member's availability.
    pub fn availability(&self) -> Availability {
        Availability::read(text(&self.json["Availability"]))
    }

    /// Drains, pauses or activates a member.
    pub fn set_availability(&mut self, availability: Availability) {
        self.json["Availability"] = availability.as_str().into();
    }

    /// How many finished tasks the swarm keeps for each slot.
    pub fn task_history(&self) -> Option<i64> {
        self.json["Orchestration"]["TaskHistoryRetentionLimit"].as_i64()
    }

    /// Sets [`Self::task_history`].
    pub fn set_task_history(&mut self, kept: i64) {
        self.json["Orchestration"]["TaskHistoryRetentionLimit"] = kept.into();
    }

    /// Whether a manager needs its unlock key when it starts.
    pub fn has_autolock(&self) -> bool {
        self.json["EncryptionConfig"]["AutoLockManagers"] == true
    }

    /// Sets [`Self::has_autolock`].
    pub fn set_autolock(&mut self, on: bool) {
        if self.has_autolock() != on {
            self.json["EncryptionConfig"]["AutoLockManagers"] = on.into();
        }
    }

    /// How often the swarm's root certificate was replaced.
    pub fn rotations(&self) -> u64 {
        self.json["CAConfig"]["ForceRotate"].as_u64().unwrap_or_default()
    }

    /// Sets [`Self::rotations`]. With a new number and no certificate, the managers make a new root.
    pub fn set_rotations(&mut self, number: u64) {
        let ca = &mut self.json["CAConfig"];
        ca["ForceRotate"] = number.into();
        ca["SigningCACert"] = Value::Null;
        ca["SigningCAKey"] = Value::Null;
    }
}

impl<'a> ClusterInfo<'a> {
    /// The join tokens for workers and for managers. Only the answer to `/swarm` has them.
    pub fn tokens(self) -> Option<(&'a str, &'a str)> {
        let tokens = &self.0["JoinTokens"];
        filled(&tokens["Worker"]).zip(filled(&tokens["Manager"]))
    }

    /// The public key that signs the certificates of all members.
    pub fn issuer(self) -> Option<&'a str> {
        filled(&self.root()["CertIssuerPublicKey"])
    }
}

impl Member {
    /// The public key that has signed its certificate.
    pub fn issuer(&self) -> Option<&str> {
        filled(&self.json()["Description"]["TLSInfo"]["CertIssuerPublicKey"])
    }
}

/// The body of a request that makes or joins a swarm.
pub struct MembershipRequest(Value);

impl MembershipRequest {
    /// `listen` and `advertise` have a port, and `data_path` has none.
    pub fn at(listen: &str, advertise: &str, data_path: Option<&str>) -> Self {
        let mut body = json!({ "ListenAddr": listen, "AdvertiseAddr": advertise });
        if let Some(address) = data_path {
            body["DataPathAddr"] = address.into();
        }
        Self(body)
    }

    /// Makes a new swarm. Docker's defaults apply to an empty `pool`, and to each None.
    pub fn init(
        mut self,
        labels: &BTreeMap<&str, String>,
        pool: &[String],
        subnet_size: Option<u8>,
        task_history: Option<i64>,
    ) -> Value {
        self.0["Spec"] = json!({ "Name": "default", "Labels": labels });
        if let Some(kept) = task_history {
            self.0["Spec"]["Orchestration"]["TaskHistoryRetentionLimit"] = kept.into();
        }
        if !pool.is_empty() {
            self.0["DefaultAddrPool"] = pool.into();
        }
        if let Some(size) = subnet_size {
            self.0["SubnetSize"] = size.into();
        }
        self.0
    }

    /// Makes a manager the only one of its swarm.
    ///
    /// The engine first starts the swarm, and then writes the options of the request over the swarm's own. Missing options
    /// would switch the lock off, and reset the count of rotations, which replaces the root certificate and the join tokens.
    /// Without a leader, the right values cannot be read. So the request has options that the swarm refuses as a whole: a
    /// key without its certificate.
    pub fn force(mut self) -> Value {
        self.0["ForceNewCluster"] = true.into();
        self.0["Spec"] = json!({ "CAConfig": { "SigningCAKey": "none" } });
        self.0
    }

    /// Joins the swarm of the managers at `remotes`.
    pub fn join(mut self, remotes: &[String], token: &str, availability: Availability) -> Value {
        if availability != Availability::Active {
            self.0["Availability"] = availability.as_str().into();
        }
        self.0["RemoteAddrs"] = remotes.into();
        self.0["JoinToken"] = token.into();
        self.0
    }
}
