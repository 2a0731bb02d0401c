//! The commands of `skep stack` and their help. They use Docker's words, so that a line for `docker stack` works here.

use clap::{Args, Subcommand};

use crate::run::stack::options::{Deploy, Diff, Rollback};

/// Runs compose files on the swarm.
#[derive(Debug, Subcommand)]
pub(in crate::cli) enum Stack {
    /// Deploy a stack: show the changes, ask, make them, and wait until it runs
    #[command(
        alias = "up",
        after_help = "Examples:\n  skep stack deploy web -c web.yml\n  skep stack deploy web -c web.yml -c prod.yml --env-file prod.env\n  skep stack deploy web --service api   only that service\n  skep stack deploy web --prune --yes   remove services that the files no longer name"
    )]
    Deploy(Deploy),
    /// Show what `deploy` would change; changes nothing
    #[command(
        after_help = "Examples:\n  skep stack diff web -c web.yml\n  skep stack diff web -c web.yml --exit-code   exit 3 if something would change"
    )]
    Diff(Diff),
    /// List the stacks of the swarm
    #[command(alias = "list")]
    Ls,
    /// List the tasks of a stack: where they run, and why some do not
    Ps {
        /// The stack
        stack: String,
    },
    /// Print the logs of a stack
    #[command(after_help = "Examples:\n  skep stack logs web\n  skep stack logs web api -f --tail 20")]
    Logs(Logs),
    /// Return services to their state before the last change
    #[command(
        after_help = "Examples:\n  skep stack rollback web api\n  skep stack rollback web        all services that can go back"
    )]
    Rollback(Rollback),
    /// Move tasks to nodes that have fewer, for example after a node was added
    #[command(
        after_help = "Restarts only services that are spread unevenly, and none with local volumes.\n\nExamples:\n  skep stack spread\n  skep stack spread web"
    )]
    Spread {
        /// Only this stack
        stack: Option<String>,
    },
    /// Replace NFS volumes that nodes keep with old options; their files stay
    #[command(
        after_help = "A node never changes an existing volume. This drains the nodes whose containers use one, one after another.\n\nExample:\n  skep stack recreate-volumes web   after `skep stack deploy web` with other `driver_opts`"
    )]
    RecreateVolumes {
        /// The stack
        stack: String,
    },
    /// Remove stacks: services, configs, secrets and networks; volumes stay
    #[command(alias = "remove", alias = "down")]
    Rm {
        /// The stacks
        #[arg(required = true, value_name = "STACK")]
        stacks: Vec<String>,
    },
}

#[derive(Debug, Args)]
pub(in crate::cli) struct Logs {
    /// The stack
    pub(super) stack: String,
    /// Only this service
    pub(super) service: Option<String>,
    /// Keep printing new lines
    #[arg(short, long)]
    pub(super) follow: bool,
    /// Print only the last NUMBER lines of each task [default: all]
    #[arg(short = 'n', long, value_name = "NUMBER")]
    pub(super) tail: Option<usize>,
}
