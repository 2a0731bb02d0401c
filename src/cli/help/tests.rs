use std::fs;
use std::path::Path;

use clap::{Command, CommandFactory};

use super::{Arguments, Detail, commands, common_options};

fn help(words: &str) -> String {
    let detail = if words.ends_with(" -h") { Detail::Usual } else { Detail::Full };
    commands(detail).term_width(100).try_get_matches_from(words.split(' ')).unwrap_err().to_string()
}

/// The visible commands below this one, each with its whole name.
fn below<'c>(command: &'c Command, name: &str) -> Vec<(String, &'c Command)> {
    let mut all = Vec::new();
    for inner in command.get_subcommands().filter(|it| !it.is_hide_set()) {
        let name = format!("{name} {}", inner.get_name()).trim_start().to_owned();
        all.push((name.clone(), inner));
        all.extend(below(inner, &name));
    }
    all
}

#[test]
fn the_first_help_fits_a_screen_and_names_each_command() {
    let (usual, full) = (help("skep -h"), help("skep --help"));
    assert!(usual.lines().count() <= 40, "{usual}");
    assert!(full.lines().all(|line| line.chars().count() <= 100), "{full}");
    for command in Arguments::command().get_subcommands().filter(|it| !it.is_hide_set()) {
        let name = command.get_name();
        assert!(usual.contains(&format!(" {name}")), "{name}: {usual}");
        let line = full.lines().find(|line| line.starts_with(&format!("  {name} "))).unwrap();
        assert!(line.ends_with(&command.get_about().unwrap().to_string()), "too long: {line}");
    }
}

#[test]
fn a_command_lists_the_options_that_act_on_it_and_accepts_all() {
    let logs = help("skep stack logs --help");
    assert!(logs.lines().count() <= 40 && logs.contains("--connect-timeout"), "{logs}");
    assert!(["--bundle", "--take-over", "-y, --yes"].iter().all(|option| !logs.contains(option)), "{logs}");
    assert_eq!(help("skep help stack logs"), logs);
    assert!(help("skep up --help").contains("- direct: Each node"));
    assert!(!help("skep up -h").contains("--bundle"));
    let words = "skep stack logs web --bundle site.tar --take-over --yes";
    Arguments::command().try_get_matches_from(words.split(' ')).unwrap();
}

#[test]
fn each_command_has_its_common_options() {
    let skep = Arguments::command();
    for (name, command) in below(&skep, "").iter().filter(|(_, it)| !it.is_subcommand_required_set()) {
        let acting = common_options::of(name).unwrap_or_else(|| panic!("`{name}` has no common options"));
        let examples = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        let own =
            Vec::from_iter(examples.lines().filter(|line| line.starts_with(&format!("  skep {name} "))));
        for option in skep.get_arguments().filter(|option| !acting.contains(&option.get_id().as_str())) {
            let typed = format!(" --{}", option.get_long().unwrap());
            assert!(own.iter().all(|line| !line.contains(&typed)), "the help of `{name}` lacks{typed}");
        }
        for id in acting {
            assert!(skep.get_arguments().any(|option| option.get_id() == id), "{name}: {id}");
        }
    }
}

/// The help of a command, as a section of a page.
fn section(command: Command, name: &str) -> String {
    let mut plain =
        command.bin_name(name).term_width(110).disable_help_flag(true).disable_help_subcommand(true);
    let help = plain.render_help().to_string();
    let lines: Vec<_> = help.trim_end().lines().map(str::trim_end).collect();
    let level = if name.split(' ').count() > 2 { "###" } else { "##" };
    format!("\n{level} {name}\n\n```text\n{}\n```\n", lines.join("\n"))
}

#[test]
fn the_reference_of_commands_is_the_help() {
    const HEAD: &str = "# Commands\n\n<!-- SKEP_BLESS=1 cargo test --lib the_reference_of_commands -->\n\n\
                        This is what `--help` prints. The options under `skep` stand here only once. All commands accept them, \
                        and the help of a command lists those that act on it.\n";
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/commands.md");
    let mut page = HEAD.to_owned() + &section(commands(Detail::Full), "skep");
    // The text of a group is a list of the sections that follow it.
    for (name, command) in below(&super::unfolded(Arguments::command()), "") {
        if command.is_subcommand_required_set() {
            page += &format!("\n## skep {name}\n\n{}.\n", command.get_about().unwrap());
        } else {
            page += &section(command.clone(), &format!("skep {name}"));
        }
    }
    if std::env::var_os("SKEP_BLESS").is_some() {
        fs::write(&path, &page).unwrap();
    }
    let stale = "docs/commands.md is out of date: SKEP_BLESS=1 cargo test --lib the_reference_of_commands";
    assert!(fs::read_to_string(path).is_ok_and(|stored| stored == page), "{stale}");
}
