//! `skep volume`: lists, copies, restores and moves the data of services.

mod ls;

use clap::{Args, Subcommand};
use clap_complete::ArgValueCandidates;

use crate::backup::Purpose;
use crate::inventory::model::NodeName;
use crate::run::failure::Failure;
use crate::run::options::Common;
use crate::run::{candidates, volume};
use crate::volumes::moves::Move;
use crate::volumes::restore::Restore;
use crate::volumes::snapshots::Moment;
use crate::words::typed_word;

#[derive(Debug, Subcommand)]
pub(super) enum VolumeCommand {
    /// List the volumes of all nodes with their services, sizes and backups; or the backups of one volume
    #[command(after_help = "Examples:\n  skep volume ls\n  skep volume ls web_db   its backups")]
    Ls {
        /// The volume whose backups are listed
        volume: Option<String>,
        /// Also list the backups of this node, which you have removed from the inventory
        #[arg(long, value_name = "NODE")]
        of: Option<NodeName>,
    },
    /// Copy volumes into the backups now, as each node's timer does
    #[command(
        after_help = "Examples:\n  skep volume backup\n  skep volume backup web_db\n  skep volume backup --check --limit n2   also test a restore"
    )]
    Backup {
        /// The volumes [default: all]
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
        after_help = "Examples:\n  skep volume restore web_db --as web_db_check   a second volume, to look first\n  skep volume restore web_db --from 2026-12-24\n  skep volume restore web_db --on n3             if its node is lost\n  skep volume restore --all                      all that nodes have lost"
    )]
    Restore(RestoreArgs),
    /// Move a volume to another node, together with its services and their other volumes
    #[command(after_help = "Example:\n  skep volume move web_db n3")]
    Move {
        /// The volume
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
pub(super) struct RestoreArgs {
    /// The volumes, or `shares/NAME`
    #[arg(required_unless_present = "all", conflicts_with = "all")]
    volumes: Vec<String>,
    /// Restore all volumes that have a backup and that their node has lost
    #[arg(long)]
    all: bool,
    /// The last backup up to this day or time, or of this age (3d), or the ID of a snapshot [default: the newest]
    #[arg(long, value_name = "TIME", value_parser = moment)]
    from: Option<(String, Moment)>,
    /// The node that gets the volumes [default: the one that has them]
    #[arg(long, value_name = "NODE", add = ArgValueCandidates::new(candidates::nodes))]
    on: Option<NodeName>,
    /// The node whose backups are taken; it need not be in the inventory
    #[arg(long, value_name = "NODE", value_parser = name, add = ArgValueCandidates::new(candidates::nodes))]
    of: Option<String>,
    /// Make a second volume with this name, or a folder in a share, and change nothing else
    #[arg(long = "as", value_name = "NAME", value_parser = name, conflicts_with = "all")]
    into: Option<String>,
    /// Stop services even if they lose files in anonymous volumes
    #[arg(long)]
    force: bool,
}

fn moment(text: &str) -> Result<(String, Moment), String> {
    Ok((text.to_owned(), text.parse()?))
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
        VolumeCommand::Ls { volume, of } => ls::run(common, volume.as_deref(), of).await,
        VolumeCommand::Backup { volumes, check, force } => {
            volume::back_up(common, &volumes, if force { Purpose::Forced } else { Purpose::Usual }, check)
                .await
        }
        VolumeCommand::Restore(arguments) => restore(common, arguments).await,
        VolumeCommand::Move { volume, node, of, force } => {
            let words =
                typed(&[volume.clone(), node.0.clone()], &[("--of", of.as_ref().map(|of| &of.0))], force);
            volume::move_volume(common, &Move { volume, of, to: node, force }, words).await
        }
    }
}

async fn restore(common: &Common, arguments: RestoreArgs) -> Result<u8, Failure> {
    let RestoreArgs { mut volumes, all, from, on, of, into, force } = arguments;
    volumes.sort();
    volumes.dedup();
    if into.is_some() && volumes.len() > 1 {
        return Err(
            Failure::usage("`--as` names one volume, but several are restored").help("restore one at a time")
        );
    }
    let (time, moment) = from.unzip();
    let options = [
        ("--from", time.as_ref()),
        ("--on", on.as_ref().map(|on| &on.0)),
        ("--of", of.as_ref()),
        ("--as", into.as_ref()),
    ];
    let words = typed(&if all { vec!["--all".to_owned()] } else { volumes.clone() }, &options, force);
    volume::restore(
        common,
        &Restore { volumes, of: of.map(NodeName), on, into, force },
        moment.as_ref(),
        words,
    )
    .await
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
