//! Asks for all stacks at once, so that the round trips do not grow with their number.

pub use crate::apply::project::read::{ProjectQuestion, read_projects};
use crate::apply::stack::Manager;
pub use crate::apply::stack::images::images_with_logins;
pub use crate::apply::stack::versions::having_compared_secrets;

/// The same manager, which has read its next snapshot in one round trip.
pub async fn having_read_swarm(manager: &Manager) -> Manager {
    Manager::of(manager.api().having_read_swarm().await)
}
