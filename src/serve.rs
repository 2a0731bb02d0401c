//! `skep serve`: lets the swarm follow a git repository and the tags of its images.
//!
//! A webhook is only a hint. At each hint, at each start and every few minutes, a [look](reconcile) compares the head of the
//! branch and the digests of the tags with the swarm. So a hint that is lost, doubled or
//! replayed costs one look.

mod checkout;
mod commit;
pub(crate) mod control;
pub(crate) mod daemon;
pub(crate) mod forward;
mod git;
mod images;
mod jobs;
pub(crate) mod journal;
mod lease;
mod listener;
mod nodes;
pub(crate) mod reconcile;
pub(crate) mod senders;
mod sources;
mod standby;
mod watcher;

use std::fs;
use std::path::{Path, PathBuf};

use skep_inventory::model::NodeName;
use skep_plan::plan::serve::{
    LOGIN_KEY, RUNTIME_FOLDER as RUNTIME, SETTINGS_FOLDER, SETTINGS_VERSION, STATE_FOLDER as STATE, Settings,
};

pub(crate) use images::stack_and_key;

use crate::run::failure::Failure;

/// What `skep up` has installed on this node.
struct Installation {
    node: NodeName,
    settings: Settings,
}

impl Installation {
    fn read() -> Result<Self, Failure> {
        let read = |name: &str| {
            fs::read_to_string(installed(name)).map_err(|error| {
                Failure::usage(format!("cannot read {}: {error}", installed(name).display())).help(
                    "add `serve:` to the inventory, and `skep up` starts it on a manager; \
                     `skep serve status` shows what it does",
                )
            })
        };
        let settings = serde_json::from_str::<Settings>(&read("settings.json")?).ok();
        let settings = settings.filter(|settings| settings.version == SETTINGS_VERSION).ok_or_else(|| {
            Failure::usage("the settings of `skep serve` are damaged, or from a newer skep")
                .help("run `skep up`")
        })?;
        if let Some(proxy) = &settings.proxy {
            skep_http::request::use_proxies(proxy.http.as_deref(), proxy.https.as_deref(), &proxy.no_proxy);
        }
        Ok(Self { node: NodeName::from(read("node")?.trim()), settings })
    }
}

/// The path of a file that `skep up` installs.
fn installed(name: &str) -> PathBuf {
    Path::new(SETTINGS_FOLDER).join(name)
}

/// The keys for logins to the nodes. A node that was off during an upgrade of skep still accepts only the deploy key.
fn login_keys() -> Vec<PathBuf> {
    [LOGIN_KEY[0], "key"].map(installed).into()
}
