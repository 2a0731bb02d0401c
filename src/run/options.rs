//! Options of every command, and options of commands that make a plan.

use std::path::PathBuf;
use std::time::Duration;

use clap::{ArgAction, Args};
use clap_complete::engine::ArgValueCandidates;
use skep_base::words::typed_word;
use skep_exec::download::Mode;
use skep_inventory::DEFAULT_PATH;
use skep_inventory::model::NodeName;
use skep_stack::sync::Winners;
use skep_view::report::Printer;

use crate::run::console::candidates;
use crate::run::console::dialogue::Dialogue;

/// Options of every command.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Common options")]
pub(crate) struct Common {
    /// The inventory file
    #[arg(short, long, global = true, value_name = "FILE", default_value = DEFAULT_PATH)]
    pub(crate) inventory: PathBuf,
    /// Folder with your own templates, instead of the one in the inventory
    #[arg(long, global = true, value_name = "DIR", hide_short_help = true)]
    pub(crate) templates: Option<PathBuf>,
    /// Only these nodes; a command that could change others refuses it
    #[arg(long, global = true, value_name = "NODE,…", value_delimiter = ',', value_parser = node_name, add = ArgValueCandidates::new(candidates::nodes))]
    pub(crate) limit: Vec<NodeName>,
    /// Print JSON lines; commands that ask need --yes
    #[arg(long, global = true)]
    pub(crate) json: bool,
    /// Print errors only; commands that ask need --yes
    #[arg(short, long, global = true, conflicts_with = "verbose")]
    pub(crate) quiet: bool,
    /// Print every step and note; with -vv also each login and request
    #[arg(short, long, global = true, action = ArgAction::Count)]
    pub(crate) verbose: u8,
    /// Do not ask for confirmation
    #[arg(short, long, global = true)]
    pub(crate) yes: bool,
    /// How many hosts to work on at once
    #[arg(long, global = true, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) forks: u16,
    /// Who downloads packages and images
    #[arg(long, global = true, value_enum, default_value_t, value_name = "WAY", hide_short_help = true)]
    pub(crate) download: Mode,
    /// Take packages and images from this file of `skep bundle`
    #[arg(long, global = true, value_name = "FILE", conflicts_with = "download", hide_short_help = true)]
    pub(crate) bundle: Option<PathBuf>,
    /// Trust the keys of hosts that known_hosts does not list yet
    #[arg(long, global = true)]
    pub(crate) accept_new_host_keys: bool,
    /// Folder with the agents, if they are not inside skep or next to it
    #[arg(long, global = true, value_name = "DIR", hide_short_help = true)]
    pub(crate) agent_dir: Option<PathBuf>,
    /// Seconds to wait for a host to answer [default: ConnectTimeout of your ssh configuration, else 10]
    #[arg(long, global = true, value_name = "SECONDS", value_parser = seconds, hide_short_help = true)]
    pub(crate) connect_timeout: Option<Duration>,
    /// Seconds to keep trying hosts that refuse connections, such as those still booting [default: 60 for members that may be booting, else 0]
    #[arg(long, global = true, value_name = "SECONDS", value_parser = seconds, hide_short_help = true)]
    pub(crate) wait: Option<Duration>,
    /// Seconds to keep trying a host whose connection is lost during a run; with 0, skep does not try
    #[arg(long, global = true, value_name = "SECONDS", default_value = "300", value_parser = seconds, hide_short_help = true)]
    pub(crate) reconnect: Duration,
    /// Take over from a run that has been silent for two minutes, after its current step
    #[arg(long, global = true, hide_short_help = true)]
    pub(crate) take_over: bool,
    /// Go on although this inventory or checkout is older than the one that the swarm follows
    #[arg(long, global = true, hide_short_help = true)]
    pub(crate) trust_inventory: bool,
    #[arg(skip)]
    pub(crate) caller: Caller,
    #[arg(skip)]
    pub(crate) dialogue: Option<Dialogue>,
    #[arg(skip)]
    pub(crate) winners: Winners,
    #[arg(skip)]
    pub(crate) updates: Updates,
}

/// Who runs a command.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Caller {
    #[default]
    User,
    /// `skep serve`, with a login to all nodes.
    ServeWithHosts,
    /// `skep serve`, with the socket of its own engine only.
    ServeAlone,
}

impl Common {
    /// Decides how everything is printed.
    pub(crate) fn printer(&self) -> Printer {
        let printer = Printer::new(self.quiet, self.verbose > 0, self.json);
        if self.logs() { printer.without_live_lines() } else { printer }
    }

    /// The options of [`Conflicts`], as the user has to type them again.
    pub(crate) fn conflict_arguments(&self) -> Vec<String> {
        let option = |name: &str, value: &str| format!("{name} {}", typed_word(value));
        let retries = self.updates.retry_image.iter().map(|service| option("--retry-image", service));
        let kept = self.winners.keep.iter().map(|path| option("--keep", &path.to_string_lossy()));
        let replaced =
            self.winners.overwrite.iter().map(|path| option("--overwrite", &path.to_string_lossy()));
        retries.chain(kept).chain(replaced).collect()
    }

    /// Whether the debug log goes to standard error.
    pub(crate) fn logs(&self) -> bool {
        self.verbose > 1
    }
}

/// Which newer images the user wants.
#[derive(Debug, Clone, Default)]
pub(crate) struct Updates {
    /// Whether `skep up` gives services the newest images of their tags.
    pub(crate) pull: bool,
    pub(crate) retry_image: Vec<String>,
}

/// Options for what a deployment would otherwise leave alone.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Conflicts {
    /// Give this service the image that a rollback has taken from it, such as `web_db`
    #[arg(long, value_name = "SERVICE", value_delimiter = ',')]
    retry_image: Vec<String>,
    /// If both you and a node have changed a file at or below this path of the node, keep the node's version
    #[arg(long, value_name = "PATH", value_parser = path_on_node, hide_short_help = true)]
    keep: Vec<PathBuf>,
    /// Replace the node's version of this file with yours; a folder stands for the files in it that both have changed
    #[arg(long, value_name = "PATH", value_parser = path_on_node, hide_short_help = true)]
    overwrite: Vec<PathBuf>,
}

impl Conflicts {
    pub(crate) fn add_to(self, common: Common) -> Common {
        let updates = Updates { retry_image: self.retry_image, ..common.updates };
        Common { winners: Winners { keep: self.keep, overwrite: self.overwrite }, updates, ..common }
    }
}

fn path_on_node(text: &str) -> Result<PathBuf, &'static str> {
    if text.starts_with('/') {
        Ok(text.into())
    } else {
        Err("write the whole path on the node, as the plan has it")
    }
}

/// Options that a plan depends on.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct Changing {
    /// Adopt the swarm with this ID, which skep did not make, or rename it as the inventory says
    #[arg(long, value_name = "SWARM-ID")]
    pub(crate) adopt: Option<String>,
    /// Assume that these unreachable nodes are not in a swarm
    #[arg(long, value_name = "NODE,…", value_delimiter = ',', value_parser = node_name, add = ArgValueCandidates::new(candidates::nodes))]
    pub(crate) assume_new: Vec<NodeName>,
    /// Replace engines from another source than `engine.source`, or newer than `engine.version`
    #[arg(long)]
    pub(crate) replace_engine: bool,
    /// Reboot nodes that need it, one after another
    #[arg(long)]
    pub(crate) reboot: bool,
    /// Give hosts that were copied from one SD card their own machine-ids, host names, host keys and engine IDs
    #[arg(long)]
    pub(crate) repair_clones: bool,
    /// Format this disk of the inventory without a question, if it is blank
    #[arg(long, value_name = "NODE:MOUNT-POINT")]
    pub(crate) format_disk: Vec<String>,
    /// Let new machines join without the volumes in the backups of the machines that they replace
    #[arg(long)]
    pub(crate) no_restore: bool,
    /// Give all services the newest images of their tags; otherwise they keep the images that they run
    #[arg(long)]
    pub(crate) pull: bool,
}

pub(crate) fn node_name(text: &str) -> Result<NodeName, std::convert::Infallible> {
    Ok(NodeName::from(text))
}

pub(crate) fn seconds(text: &str) -> Result<Duration, &'static str> {
    skep_base::duration::read(text).ok_or("write seconds, or a time such as `5m`")
}
