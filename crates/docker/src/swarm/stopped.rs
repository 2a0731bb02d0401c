//! A service that its owner has stopped keeps its specification, with a label and without tasks.

use super::Spec;

/// The label with the replicas that it gets at its start. Empty for other modes.
const STOPPED: &str = "skep.stopped";

/// No node meets this constraint. A global service has no other way to do without tasks.
const NOWHERE: &str = "node.id==stopped";

impl Spec {
    /// Whether `skep stack stop` has stopped it, and it was not scaled since.
    pub fn is_stopped(&self) -> bool {
        let has_no_tasks = || {
            self.is_scheduled() || self.replicas() == Some(0) || self.constraints().any(|own| own == NOWHERE)
        };
        self.labels().get(STOPPED).is_some() && has_no_tasks()
    }

    /// The same service without tasks.
    #[must_use]
    pub fn stopped(&self) -> Self {
        let mut spec = self.started();
        let replicas = spec.replicas();
        spec.set_label(STOPPED, &replicas.map(|count| count.to_string()).unwrap_or_default());
        if replicas.is_some() {
            spec.set_replicas(0);
        } else if !spec.is_scheduled() {
            spec.set_constraints(spec.constraints().chain([NOWHERE]).map(str::to_owned).collect());
        }
        spec
    }

    /// The service as it was before its stop.
    #[must_use]
    pub fn started(&self) -> Self {
        let mut spec = self.clone();
        let Some(replicas) = self.labels().get(STOPPED) else { return spec };
        if let (Some(0), Ok(replicas)) = (self.replicas(), replicas.parse()) {
            spec.set_replicas(replicas);
        }
        if self.constraints().any(|own| own == NOWHERE) {
            spec.set_constraints(
                self.constraints().filter(|own| *own != NOWHERE).map(str::to_owned).collect(),
            );
        }
        if let Some(labels) = spec.json["Labels"].as_object_mut() {
            labels.remove(STOPPED);
        }
        spec
    }

    fn set_replicas(&mut self, replicas: u64) {
        self.json["Mode"]["Replicated"]["Replicas"] = replicas.into();
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_start_takes_back_any_number_of_stops() {
        for mode in [json!({"Replicated": {"Replicas": 3}}), json!({"Global": {}}), json!({"GlobalJob": {}})]
        {
            let template = json!({"Placement": {"Constraints": ["node.role==worker"]}});
            let spec = Spec { json: json!({"Labels": {}, "Mode": mode, "TaskTemplate": template}) };
            assert!(spec.stopped().is_off() && !spec.is_off());
            assert_eq!(spec.stopped().stopped().started(), spec);
        }
    }

    #[test]
    fn a_service_that_was_scaled_by_hand_is_not_stopped() {
        let mut spec =
            Spec { json: json!({"Labels": {"skep.stopped": "3"}, "Mode": {"Replicated": {"Replicas": 0}}}) };
        assert_eq!(spec.started().replicas(), Some(3));
        spec.set_replicas(1);
        assert!(!spec.is_stopped());
        assert_eq!(spec.started().replicas(), Some(1));
    }
}
