//! What `-h` and `--help` print. All commands accept all common options, but each lists only those that act on it.

mod common_options;
mod groups;

use clap::builder::PossibleValue;
use clap::{Arg, Command, CommandFactory};

use super::args::Arguments;

/// How much a help says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    /// `-h`: without what few people need.
    Usual,
    /// `--help`, `skep help`, and the manual.
    Full,
}

/// The commands as the help shows them. Building this takes time, so the command line is parsed without it.
pub(super) fn commands(detail: Detail) -> Command {
    let skep = Arguments::command();
    let common = Vec::from_iter(skep.get_arguments().filter(|option| option.is_global_set()).cloned());
    let skep = skep.mut_subcommands(|command| with_common_options(command, "", &common));
    let skep = groups::listed(skep, detail);
    match detail {
        Detail::Usual => skep.mut_args(|option| {
            let is_hidden = option.get_id() != "inventory";
            option.hide_short_help(is_hidden)
        }),
        Detail::Full => unfolded(skep),
    }
}

/// Gives a command its own copy of each common option, which is hidden unless it acts on that command.
fn with_common_options(command: Command, parent: &str, common: &[Arg]) -> Command {
    let name = format!("{parent} {}", command.get_name()).trim_start().to_owned();
    let acting = common_options::of(&name).unwrap_or_default();
    let own = |option: &Arg| option.clone().hide(!acting.contains(&option.get_id().as_str()));
    command.args(common.iter().map(own)).mut_subcommands(|below| with_common_options(below, &name, common))
}

/// Puts all texts into the short help. clap's long help would take three lines or more for each option.
fn unfolded(command: Command) -> Command {
    let command = match command.get_long_about().cloned() {
        Some(about) => command.about(about).long_about(None),
        None => command,
    };
    command.mut_args(|option| with_values(option.hide_short_help(false))).mut_subcommands(unfolded)
}

/// Adds the values of an option to its text, if they have explanations.
fn with_values(option: Arg) -> Arg {
    let line = |value: &PossibleValue| Some(format!("\n- {}: {}", value.get_name(), value.get_help()?));
    let values = String::from_iter(option.get_possible_values().iter().filter_map(line));
    if values.is_empty() {
        return option;
    }
    let text = option.get_help().map(ToString::to_string).unwrap_or_default();
    let default = option.get_default_values().first().map(|it| format!(" [default: {}]", it.display()));
    let text = format!("{text}{}{values}", default.unwrap_or_default());
    option.help(text).hide_possible_values(true).hide_default_value(true)
}

#[cfg(test)]
mod tests;
