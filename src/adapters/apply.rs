//! Executes plans, and keeps the journal.

pub use skep_exec::apply::*;

/// Reads and changes stacks through the engine of a manager.
pub mod stack {
    use std::collections::BTreeSet;

    use secrecy::SecretString;
    use serde_json::Value;
    use skep_engine::Error;
    use skep_event::Sink;
    use skep_exec::apply::stack as typed;
    pub use skep_exec::apply::stack::*;
    use skep_inventory::Diagnostic;
    use skep_stack::convert::Stack;
    use skep_stack::load::Project;
    use skep_stack::login::Logins;
    use skep_stack::plan::Versions;

    use crate::adapters::stack::plan::{Observed, Planned};

    /// What a deployment needs in addition to the manager.
    pub struct Deploy<'a> {
        /// The stack.
        pub stack: &'a Stack,
        /// The plan.
        pub planned: &'a Planned,
        /// The versions of its configs and secrets.
        pub versions: &'a Versions,
        /// The content of configs and secrets that have to be made.
        pub contents: &'a Contents,
        /// The user's logins to registries, if the nodes get them.
        pub logins: Option<&'a Logins>,
        /// Whether to end without waiting for the tasks.
        pub detach: bool,
        /// How to wait otherwise.
        pub waiting: Waiting<'a>,
    }

    /// The images of a stack that a registry has to be asked about.
    pub fn to_resolve<'s>(stack: &'s Stack, observed: &Observed, resolve: Resolve) -> BTreeSet<&'s str> {
        typed::to_resolve(stack, &observed.into(), resolve)
    }

    /// Finds the versions of the configs and secrets of a stack, and reads the contents of the new ones.
    pub async fn versions(
        manager: &Manager,
        project: &Project,
        stack: &Stack,
        observed: &Observed,
    ) -> Result<(Versions, Contents), Vec<Diagnostic>> {
        typed::versions(manager, project, stack, &observed.into()).await
    }

    /// Removes the versions of a stack's configs and secrets that nothing needs.
    pub async fn clean(manager: &Manager, stack: &str, observed: &Observed) {
        typed::clean(manager, stack, &observed.into()).await;
    }

    /// Carries out a plan, and waits until each service runs or has failed. Returns whether all run.
    #[deprecated = "skep's own commands execute only plans that have passed its gate"]
    pub async fn deploy(manager: &Manager, deploy: &Deploy<'_>) -> Result<bool, Error> {
        let &Deploy { stack, planned, versions, contents, logins, detach, waiting } = deploy;
        let planned = &planned.into();
        adapters::deploy(
            manager,
            &typed::Deploy { stack, planned, versions, contents, logins, detach, waiting },
        )
        .await
    }

    /// Removes a stack: its services, and when their tasks are gone, its configs, secrets and networks. Volumes stay.
    #[deprecated = "skep's own commands execute only plans that have passed its gate"]
    pub async fn remove(
        manager: &Manager,
        stack: &str,
        observed: &Observed,
        sink: &Sink,
    ) -> Result<(), Error> {
        adapters::remove(manager, stack, observed, sink).await
    }

    /// Rolls services back, and waits until each one runs or has failed. Returns whether all run.
    #[deprecated = "skep's own commands execute only plans that have passed its gate"]
    pub async fn rollback(manager: &Manager, services: &[&Value], waiting: Waiting<'_>) -> bool {
        adapters::rollback(manager, services, waiting).await
    }

    /// Replaces the tasks of services as their `update_config` says, and waits. Returns whether all run.
    #[deprecated = "skep's own commands execute only plans that have passed its gate"]
    pub async fn restart(manager: &Manager, services: &[&Value], waiting: Waiting<'_>) -> bool {
        adapters::restart(manager, services, waiting).await
    }

    /// Gives a service another specification, and waits. Returns whether it runs.
    #[deprecated = "skep's own commands execute only plans that have passed its gate"]
    pub async fn replace(
        manager: &Manager,
        service: &Value,
        spec: &Value,
        login: Option<&SecretString>,
        waiting: Waiting<'_>,
    ) -> bool {
        adapters::replace(manager, service, spec, login, waiting).await
    }
}
