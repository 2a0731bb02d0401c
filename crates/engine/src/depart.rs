//! Lets a node leave its swarm, and counts what the swarm holds.

use serde_json::Value;
use skep_agent::facts::SwarmState;
use skep_plan::cluster::Holdings;

use super::{Engine, Error};

impl Engine {
    /// Counts what the swarm holds. The engine must be a manager.
    ///
    /// # Errors
    /// Fails if the engine is not a manager, or if the swarm has no leader.
    pub async fn holdings(&self) -> Result<Holdings, Error> {
        const DOING: &str = "list what the swarm holds";
        let services = self.api.list(DOING, "/services").await?.len();
        let secrets = self.api.list(DOING, "/secrets").await?.len();
        let configs = self.api.list(DOING, "/configs").await?.len();
        Ok(Holdings { services, secrets, configs })
    }

    /// Lets this node leave its swarm, and waits until it has left. With `force`, a manager can leave too. The swarm
    /// ends with its last manager.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn leave(&self, force: bool) -> Result<(), Error> {
        const DOING: &str = "leave the swarm";
        let left = self.limits.settled(DOING, async || {
            if self.local().await?.state == SwarmState::Inactive {
                return Ok(Some(()));
            }
            match self.api.post(DOING, &format!("/swarm/leave?force={force}"), &Value::Null, None).await {
                // The next look shows whether the node has left.
                Ok(_) => Ok(None),
                Err(error) if error.is_still_manager() && !force => Ok(None),
                Err(error) => Err(error),
            }
        });
        left.await
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::fake::{Answer, Asked, EAGER, Fake, ONCE, info, ok, refuse};
    use super::*;

    /// A demoted member. Its engine still considers it a manager for the next `unaware` requests to leave.
    fn demoted(mut unaware: usize) -> Fake {
        let mut left = false;
        Fake::new(move |asked: &Asked| match asked.path.as_str() {
            "/info" => info(if left { "inactive" } else { "active" }, ""),
            "/swarm/leave?force=false" if unaware > 0 => {
                unaware -= 1;
                refuse(
                    503,
                    "You are attempting to leave the swarm on a node that is participating as a manager. ",
                )
            }
            "/swarm/leave?force=false" | "/swarm/leave?force=true" => {
                left = true;
                ok(json!(null))
            }
            other => panic!("asked for {other}"),
        })
    }

    #[tokio::test]
    async fn a_node_leaves_once_it_knows_that_it_was_demoted() {
        let fake = demoted(2);
        fake.connect(EAGER).await.unwrap().leave(false).await.unwrap();
        assert_eq!(fake.paths().iter().filter(|path| path.starts_with("POST")).count(), 3);
        // The node has left already, so it is not asked to leave.
        let again = fake.connect(EAGER).await.unwrap().leave(false).await;
        assert_eq!((again, fake.paths().len()), (Ok(()), 8));
        let stays = demoted(usize::MAX).connect(ONCE).await.unwrap().leave(false).await;
        assert!(matches!(stays, Err(Error::Timeout { .. })), "{stays:?}");
    }

    #[tokio::test]
    async fn what_cannot_be_counted_is_not_taken_for_nothing() {
        let fake = Fake::new(|asked: &Asked| match asked.path.as_str() {
            "/services" => ok(json!([{ "ID": "s" }])),
            "/secrets" => ok(json!([])),
            _ => Answer::Json(500, json!({ "message": "The swarm does not have a leader" })),
        });
        let error = fake.connect(EAGER).await.unwrap().holdings().await.unwrap_err();
        assert!(error.to_string().contains("does not have a leader"), "{error}");
    }
}
