//! `skep volume`: lists, copies, restores and moves the data of services.

mod files;
mod ls;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use clap_complete::ArgValueCandidates;
use skep_agent::backup::{Purpose, Unrepairable};
use skep_base::words::typed_word;
use skep_inventory::model::NodeName;
use skep_volumes::choice::Choice;
use skep_volumes::moves::Move;
use skep_volumes::restore::Restore;
use skep_volumes::snapshots::Moment;

use super::limit::Scope;
use crate::run::commands::volume;
use crate::run::console::candidates;
use crate::run::failure::Failure;
use crate::run::options::Common;
use crate::run::rescue::volume_restore;
use crate::run::stack::candidates::volumes;
use crate::run::volume::selection::Selection;

#[derive(Debug, Subcommand)]
pub(super) enum VolumeCommand {
    /// List the volumes of all nodes with their services, sizes and backups; or the backups of one volume; or its files
    #[command(
        after_help = "Examples:\n  skep volume ls\n  skep volume ls web_db                    its backups\n  skep volume ls web_db /conf --from 3d    the files in a folder of a backup"
    )]
    Ls {
        /// The volume whose backups are listed
        #[arg(add = ArgValueCandidates::new(volumes))]
        volume: Option<String>,
        /// A folder in that volume, or `/`
        #[arg(value_parser = inner_path)]
        path: Option<String>,
        #[command(flatten)]
        backup: WhichBackup,
    },
    /// Fetch one file or folder from a backup to this computer
    #[command(
        after_help = "Examples:\n  skep volume get web_db conf/app.ini\n  skep volume get /srv/photos 2026/june --from yesterday -o june"
    )]
    Get {
        /// The volume
        #[arg(add = ArgValueCandidates::new(volumes))]
        volume: String,
        /// The file or folder in it, or `/`
        #[arg(value_parser = inner_path)]
        path: String,
        /// The file or folder to make [default: its own name, in this folder]
        #[arg(short, long, value_name = "PATH")]
        output: Option<PathBuf>,
        #[command(flatten)]
        backup: WhichBackup,
    },
    /// Copy volumes into the backups now, as each node's timer does
    #[command(
        after_help = "Examples:\n  skep volume backup\n  skep volume backup web_db\n  skep volume backup --check --limit n2   also test a restore"
    )]
    Backup {
        /// The volumes [default: all]
        #[arg(add = ArgValueCandidates::new(volumes))]
        volumes: Vec<String>,
        /// Also test the repository and the restore of one volume, as the timer does once a week
        #[arg(long)]
        check: bool,
        /// Copy these volumes even if they seem to have lost their data
        #[arg(long, requires = "volumes")]
        force: bool,
    },
    /// Replace volumes by their backups, and restart their services; the replaced files are kept
    #[command(
        after_help = "Examples:\n  skep volume restore web_db --as web_db_check   a second volume, to look first\n  skep volume restore web_db --from 2026-12-24\n  skep volume restore --lost n2                  all services of n2, on other nodes\n  skep volume restore web_db --on n3             one of them\n  skep volume restore --all                      all that nodes have lost\n  skep volume restore web_db --path conf/app.ini one file"
    )]
    Restore(RestoreArgs),
    /// Replace damaged data in the backups by the files of the volumes
    #[command(
        after_help = "Older backups that lack files afterwards are removed, and named.\n\nExample:\n  skep volume repair --limit n2"
    )]
    Repair {
        /// Also remove incomplete backups of volumes that the node no longer has
        #[arg(long)]
        force: bool,
    },
    /// Say which copy of a volume is the real one; its services run there, and the files of other copies are kept
    #[command(
        after_help = "Examples:\n  skep volume use web_db n2\n  skep volume use web_db n3 --empty   start without its data"
    )]
    Use {
        /// The volume
        #[arg(add = ArgValueCandidates::new(volumes))]
        volume: String,
        /// The node whose copy counts
        #[arg(add = ArgValueCandidates::new(candidates::nodes))]
        node: NodeName,
        /// Start it there without any files
        #[arg(long)]
        empty: bool,
        /// Stop services even if they lose files in anonymous volumes
        #[arg(long)]
        force: bool,
    },
    /// Remove old copies and replaced files, or a volume that nothing uses; backups stay
    #[command(
        after_help = "Examples:\n  skep volume rm --old\n  skep volume rm --old web_db\n  skep volume rm web_db_check --limit n2"
    )]
    Rm {
        /// The volumes, or single old copies
        #[arg(required_unless_present = "old", add = ArgValueCandidates::new(volumes))]
        volumes: Vec<String>,
        /// Only old copies and replaced files: those of these volumes and folders, or of all
        #[arg(long)]
        old: bool,
    },
    /// Move a volume to another node, together with its services and their other volumes
    #[command(after_help = "Example:\n  skep volume move web_db n3")]
    Move {
        /// The volume
        #[arg(add = ArgValueCandidates::new(volumes))]
        volume: String,
        /// The node that gets it
        #[arg(add = ArgValueCandidates::new(candidates::nodes))]
        node: NodeName,
        /// The node that has it, if several have a volume with this name
        #[arg(long, value_name = "NODE", add = ArgValueCandidates::new(candidates::nodes))]
        of: Option<NodeName>,
        /// Stop services even if they lose files in anonymous volumes
        #[arg(long)]
        force: bool,
    },
}

#[derive(Debug, Args)]
pub(super) struct WhichBackup {
    /// The last backup up to this day or time, or of this age (3d), or the ID of a snapshot [default: the newest]
    #[arg(long, value_name = "TIME", value_parser = moment)]
    from: Option<(String, Moment)>,
    /// The node whose backups are taken; it need not be in the inventory
    #[arg(long, value_name = "NODE", value_parser = name, add = ArgValueCandidates::new(candidates::nodes))]
    of: Option<String>,
    /// Which target in the list `backup.to` is read [default: 1]
    #[arg(long, value_name = "NUMBER")]
    target: Option<usize>,
}

#[derive(Debug, Args)]
pub(super) struct RestoreArgs {
    /// The volumes, bound folders, or `shares/NAME`
    #[arg(required_unless_present_any = ["all", "lost"], conflicts_with = "all", add = ArgValueCandidates::new(volumes))]
    volumes: Vec<String>,
    /// Restore all volumes that have a backup and that their node has lost
    #[arg(long)]
    all: bool,
    /// Start all services that wait for this node on other nodes, from the copies of their data
    #[arg(long, value_name = "NODE", conflicts_with_all = ["volumes", "all", "of", "path", "into"], add = ArgValueCandidates::new(candidates::nodes))]
    lost: Option<NodeName>,
    #[command(flatten)]
    backup: WhichBackup,
    /// Only this file or folder; only a project that binds it restarts, and what is there stays beside it
    #[arg(long, value_parser = inner_path, conflicts_with_all = ["all", "into"])]
    path: Option<String>,
    /// The node that gets the volumes [default: the one that has them]
    #[arg(long, value_name = "NODE", add = ArgValueCandidates::new(candidates::nodes))]
    on: Option<NodeName>,
    /// Make a second volume with this name, or a folder in a share, and change nothing else
    #[arg(long = "as", value_name = "NAME", value_parser = name, conflicts_with = "all")]
    into: Option<String>,
    /// Stop services even if they lose files in anonymous volumes
    #[arg(long)]
    force: bool,
}

impl VolumeCommand {
    pub(super) fn scope(&self) -> Scope {
        use VolumeCommand::*;
        match self {
            Ls { .. } | Get { .. } => Scope::ReadOnly,
            Backup { .. } | Repair { .. } | Rm { .. } => Scope::Limited,
            Restore(RestoreArgs { on: Some(node), .. }) => Scope::Named(vec![node.clone()]),
            Move { node, of: Some(source), .. } => Scope::Named(vec![source.clone(), node.clone()]),
            Restore(_) | Move { .. } | Use { .. } => Scope::AllNodes,
        }
    }
}

fn moment(text: &str) -> Result<(String, Moment), String> {
    Ok((text.to_owned(), text.parse()?))
}

/// A path in a volume, with a slash before each part. Empty for the volume itself.
fn inner_path(text: &str) -> Result<String, &'static str> {
    let parts: Vec<_> = text.split('/').filter(|part| !["", "."].contains(part)).collect();
    if parts.contains(&"..") {
        Err("a path in a volume cannot have `..`")
    } else {
        Ok(parts.iter().flat_map(|part| ["/", part]).collect())
    }
}

fn name(text: &str) -> Result<String, &'static str> {
    let is_plain = text.chars().all(|sign| sign.is_ascii_alphanumeric() || "_.-".contains(sign));
    match is_plain && text.starts_with(|first: char| first.is_ascii_alphanumeric()) {
        true => Ok(text.to_owned()),
        false => Err("use letters, digits, `_`, `.` and `-`, and begin with a letter or a digit"),
    }
}

pub(super) async fn run(common: &Common, command: VolumeCommand) -> Result<u8, Failure> {
    match command {
        VolumeCommand::Ls { volume: Some(volume), path, backup }
            if path.is_some() || backup.from.is_some() =>
        {
            files::run(common, &volume, &path.unwrap_or_default(), &backup, files::Use::List).await
        }
        VolumeCommand::Ls { volume, backup, .. } => ls::run(common, volume.as_deref(), &backup).await,
        VolumeCommand::Get { volume, path, output, backup } => {
            files::run(common, &volume, &path, &backup, files::Use::Write(output)).await
        }
        VolumeCommand::Repair { force } => {
            volume::repair(common, if force { Unrepairable::Remove } else { Unrepairable::Keep }).await
        }
        VolumeCommand::Use { volume, node, empty, force } => {
            let mut words = vec![volume.clone(), node.0.clone()];
            words.extend(empty.then(|| "--empty".to_owned()));
            volume::choose(common, Choice { volume, node, is_empty: empty, force }, typed(&words, &[], force))
                .await
        }
        VolumeCommand::Backup { volumes, check, force } => {
            volume::back_up(common, &volumes, if force { Purpose::Forced } else { Purpose::Usual }, check)
                .await
        }
        VolumeCommand::Rm { volumes, old } => volume::remove::run(common, &volumes, old).await,
        VolumeCommand::Restore(arguments) => restore(common, arguments).await,
        VolumeCommand::Move { volume, node, of, force } => {
            let words =
                typed(&[volume.clone(), node.0.clone()], &[("--of", of.as_ref().map(|of| &of.0))], force);
            volume::move_volume(common, &Move { volume, of, to: node, force }, words).await
        }
    }
}

async fn restore(common: &Common, arguments: RestoreArgs) -> Result<u8, Failure> {
    let RestoreArgs {
        mut volumes,
        all,
        lost,
        backup: WhichBackup { from, of, target },
        path,
        on,
        into,
        force,
    } = arguments;
    volumes.sort();
    volumes.dedup();
    let path = path.filter(|path| !path.is_empty());
    if let Some(option) =
        into.as_ref().map(|_| "--as").or(path.as_ref().map(|_| "--path")).filter(|_| volumes.len() > 1)
    {
        return Err(Failure::usage(format!("`{option}` names one volume, but several are restored"))
            .help("restore one at a time"));
    }
    let number = target.map(|number| number.to_string());
    let (time, moment) = from.unzip();
    let options = [
        ("--lost", lost.as_ref().map(|lost| &lost.0)),
        ("--from", time.as_ref()),
        ("--on", on.as_ref().map(|on| &on.0)),
        ("--of", of.as_ref()),
        ("--as", into.as_ref()),
        ("--path", path.as_ref()),
        ("--target", number.as_ref()),
    ];
    let words = typed(&if all { vec!["--all".to_owned()] } else { volumes.clone() }, &options, force);
    let wanted = &Restore { volumes, of: of.map(NodeName), on, into, force, is_rollback: false };
    let selection = &Selection { moment, target, path };
    match lost {
        Some(lost) => Box::pin(volume_restore::run(common, &lost, wanted, selection, words)).await,
        None => volume::restore::restore(common, wanted, selection, words).await,
    }
}

/// The words of a command, for the hint that repeats it.
fn typed(arguments: &[String], options: &[(&str, Option<&String>)], force: bool) -> Vec<String> {
    let options =
        options.iter().filter_map(|(option, value)| Some(format!("{option} {}", typed_word((*value)?))));
    arguments
        .iter()
        .map(|word| typed_word(word))
        .chain(options)
        .chain(force.then(|| "--force".to_owned()))
        .collect()
}
