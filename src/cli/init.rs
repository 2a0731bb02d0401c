//! `skep init`: the first inventory.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::Value;
use skep_base::atomic;
use skep_exec::fleet::first_login::password::ARMBIAN;
use skep_import::swarm::Written;
use skep_inventory::{HostArg, scaffold, schema};
use skep_plan::cluster::Finding;
use skep_plan::cluster::open_hosts::FIRST_LOGIN;

use crate::run::commands::running_hosts;
use crate::run::failure::Failure;
use crate::run::options::Common;
use crate::run::{exit, secrets_in_git};

#[derive(Debug, Args)]
pub(super) struct Init {
    /// The hosts, each as [USER@]HOST[:PORT]; hosts without a user get the user of the first one
    #[arg(required_unless_present = "from", value_name = "HOST")]
    pub(super) hosts: Vec<HostArg>,
    /// Read the inventory from a host that runs Docker, and from the other members of its swarm
    #[arg(long, value_name = "HOST", conflicts_with = "hosts")]
    pub(super) from: Option<HostArg>,
    /// Overwrite an existing inventory
    #[arg(long)]
    pub(super) force: bool,
}

pub(super) async fn run(common: &Common, arguments: &Init) -> Result<u8, Failure> {
    let path = &common.inventory;
    if path.exists() && !arguments.force {
        return Err(Failure::usage(format!("{} already exists", path.display()))
            .help("add a node with `skep node add HOST`, or replace the file with `--force`"));
    }
    if let Some(host) = &arguments.from {
        return Box::pin(from_running(common, host)).await;
    }
    let text = scaffold::scaffold(&swarm_name(), &arguments.hosts).map_err(Failure::usage)?;
    let schema_path = write(path, &text)?;
    let printer = common.printer();
    printer.note(&format!("wrote {} and {}", path.display(), schema_path.display()));
    let is_preset = |host: &HostArg| host.user.as_deref().is_some_and(|user| user != "root");
    let has_presets = !arguments.hosts.is_empty() && arguments.hosts.iter().all(is_preset);
    let password = if has_presets { String::new() } else { format!(": root's password is {ARMBIAN}") };
    printer.note(&format!(
        "for freshly flashed Armbian boards, `skep up` offers the first login{password}; without a terminal, add \
         `{FIRST_LOGIN}` to `defaults`"
    ));
    printer.note("check the inventory, then run `skep plan`");
    Ok(exit::OK)
}

async fn from_running(common: &Common, host: &HostArg) -> Result<u8, Failure> {
    let (path, printer) = (&common.inventory, common.printer());
    let Written { text, left_out, adopt } = running_hosts::write_down(common, host, &swarm_name()).await?;
    let schema_path = write(path, &text)?;
    for one in left_out {
        printer.warn(&Finding { message: format!("left out: {}", one.message), ..one });
    }
    printer.note(&format!(
        "wrote {} and {}; nothing has changed on the hosts",
        path.display(),
        schema_path.display()
    ));
    let adopt = adopt.map(|id| format!(" --adopt {id}")).unwrap_or_default();
    printer.note(&format!(
        "check the inventory, then run `skep stack import --all`, and `skep up{adopt}`, which shows its plan first"
    ));
    Ok(exit::OK)
}

/// Writes an inventory, and its schema and a `.gitignore` beside it. With the schema, editors can complete and check the inventory without
/// a network. Returns the path of the schema.
pub(super) fn write(path: &Path, text: &str) -> Result<PathBuf, Failure> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(".".as_ref());
    let schema_path = folder.join("schema.json");
    if is_another_file(&schema_path) {
        let message = format!("{} is not skep's schema, so skep does not replace it", schema_path.display());
        return Err(Failure::usage(message).help("move it away, or keep the inventory in another folder"));
    }
    let written = std::fs::create_dir_all(folder)
        .and_then(|()| atomic::replace(&schema_path, &schema::schema()))
        .and_then(|()| secrets_in_git::ignore(folder))
        .and_then(|()| atomic::replace(path, text));
    written.map_err(|error| Failure::failed(format!("{}: {error}", path.display())))?;
    Ok(schema_path)
}

fn is_another_file(schema_path: &Path) -> bool {
    let title = |text: &[u8]| Some(serde_json::from_slice::<Value>(text).ok()?.get("title")?.clone());
    std::fs::read(schema_path).is_ok_and(|there| title(&there) != title(schema::schema().as_bytes()))
}

/// A random name for the swarm. skep recognises its swarm by the name, so two swarms should not have the same.
pub(super) fn swarm_name() -> String {
    let random = RandomState::new().build_hasher().finish();
    format!("home-{:04x}", random & 0xffff)
}
