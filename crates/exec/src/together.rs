//! Asks for all stacks at once, so that the round trips do not grow with their number.

pub use crate::apply::project::read::{ProjectQuestion, read_projects};
pub use crate::apply::stack::images::images_with_logins;
pub use crate::apply::stack::versions::having_compared_secrets;
