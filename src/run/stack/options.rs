//! Options of `skep stack`. They have Docker's names, so a command line for `docker stack` works here too.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap_complete::ArgValueCandidates;
use skep_exec::apply::stack::Resolve;

use super::candidates;
use crate::run::options::seconds;
pub(crate) use crate::run::stack_files::Sources;

/// What to compare with the swarm.
#[derive(Debug, Args)]
pub(crate) struct Files {
    /// The stack's name
    #[arg(add = ArgValueCandidates::new(candidates::stacks))]
    pub(crate) stack: String,
    #[command(flatten)]
    pub(crate) sources: Sources,
    /// Only these services
    #[arg(long, value_name = "SERVICE", value_delimiter = ',', add = ArgValueCandidates::new(candidates::keys))]
    pub(crate) service: Vec<String>,
    /// Remove services that the files no longer name
    #[arg(long)]
    pub(crate) prune: bool,
    /// When to ask the registry which image a tag means
    #[arg(long, value_enum, default_value_t, value_name = "WHEN")]
    pub(crate) resolve_image: Resolve,
    #[command(flatten)]
    pub(crate) conflicts: crate::run::options::Conflicts,
}

#[derive(Debug, Args)]
pub(crate) struct Deploy {
    #[command(flatten)]
    pub(crate) files: Files,
    /// Send your registry logins to the nodes; the swarm stores one only if its registry demands it [default: true]
    #[arg(long, num_args = 0..=1, default_missing_value = "true", value_name = "BOOL")]
    pub(crate) with_registry_auth: Option<bool>,
    /// End at once, without waiting for the tasks
    #[arg(short, long, num_args = 0..=1, default_missing_value = "true", value_name = "BOOL", require_equals = true)]
    pub(crate) detach: Option<bool>,
    /// Seconds that a service may take until it runs
    #[arg(long, value_name = "SECONDS", default_value = "600", value_parser = seconds)]
    pub(crate) timeout: Duration,
}

impl Deploy {
    /// The options for a stack whose images the nodes already have.
    pub(crate) fn local(stack: &str, file: PathBuf) -> Self {
        let files = Files {
            stack: stack.to_owned(),
            sources: Sources { compose_file: vec![file], ..Sources::default() },
            service: Vec::new(),
            prune: false,
            resolve_image: Resolve::Never,
            conflicts: Default::default(),
        };
        Self { files, with_registry_auth: None, detach: None, timeout: Duration::from_secs(120) }
    }
}

#[derive(Debug, Args)]
pub(crate) struct Diff {
    #[command(flatten)]
    pub(crate) files: Files,
    /// Exit with 3 if something would change
    #[arg(long)]
    pub(crate) exit_code: bool,
}

#[derive(Debug, Args)]
pub(crate) struct Services {
    /// A stack, or a service such as `web_app`
    #[arg(add = ArgValueCandidates::new(candidates::stacks_and_services))]
    pub(crate) stack: String,
    /// Only these services
    #[arg(add = ArgValueCandidates::new(candidates::keys))]
    pub(crate) services: Vec<String>,
    /// Seconds that a service may take until it runs
    #[arg(long, value_name = "SECONDS", default_value = "600", value_parser = seconds)]
    pub(crate) timeout: Duration,
}
