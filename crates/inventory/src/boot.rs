//! Section `boot`: as written, and with defaults filled in.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Boot settings of boards that containers need: cgroup controllers on the kernel's command line.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Boot")]
pub struct BootKeys {
    /// Whether skep changes a node's boot file if its running kernel lacks the memory or cpuset controller. Default:
    /// true.
    pub manage: Option<bool>,
    /// Whether skep then reboots these nodes, one after another. Default: `ask`.
    pub reboot: Option<RebootPolicy>,
}

/// What skep does if a node needs a reboot.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RebootPolicy {
    /// skep asks you on a terminal. Without a terminal, it needs `--reboot`.
    #[default]
    Ask,
    /// The reboot is part of every plan.
    Auto,
    /// skep only reports it. You reboot the node yourself.
    Never,
}

/// What skep does about boot settings that containers need.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Boot {
    /// Whether skep changes the boot file if the running kernel lacks a cgroup controller.
    pub manage: bool,
    /// Whether skep reboots a host that needs it.
    pub reboot: RebootPolicy,
}

impl Default for Boot {
    fn default() -> Self {
        Self::from(&BootKeys::default())
    }
}

impl From<&BootKeys> for Boot {
    fn from(section: &BootKeys) -> Self {
        Self { manage: section.manage.unwrap_or(true), reboot: section.reboot.unwrap_or_default() }
    }
}
