use std::fs;
use std::path::Path;

use clap::CommandFactory;
use clap::error::ErrorKind;

use super::Arguments;

/// Words after which a line has no more arguments for skep: operators of the shell, and the start of a comment.
const ENDS: [&str; 6] = ["#", "|", "||", "&&", ">", "…"];

/// clap's error for a line that begins with `skep`, or for the command inside its `$(…)`.
fn refusal(line: &str) -> Option<String> {
    if let Some((before, (inner, after))) =
        line.split_once("$(").and_then(|(b, rest)| Some((b, rest.split_once(')')?)))
    {
        return refusal(inner).or_else(|| refusal(&format!("{before}FILE{after}")));
    }
    let (line, _comment) = line.split_once("   ").unwrap_or((line, ""));
    let words = line
        .split_whitespace()
        .take_while(|word| !ENDS.contains(word))
        .map(|word| word.trim_matches(['\'', '"']));
    let error = Arguments::command().try_get_matches_from(words).err()?;
    let fine = [
        ErrorKind::DisplayHelp,
        ErrorKind::DisplayVersion,
        // The manual often names a command without its arguments.
        ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand,
        ErrorKind::MissingRequiredArgument,
        ErrorKind::MissingSubcommand,
    ];
    (!fine.contains(&error.kind())).then(|| format!("{line}: {error}"))
}

/// The commands that begin with `skep`, in code blocks and between backticks.
fn commands(page: &str) -> Vec<&str> {
    let mut block = None;
    let mut commands = Vec::new();
    for line in page.lines() {
        if let Some(language) = line.trim_start().strip_prefix("```") {
            block = block.is_none().then_some(language);
        } else if block == Some("console") {
            commands.extend(line.trim_start().strip_prefix("$ "));
        } else if block.is_some() {
            commands.push(line.trim_start().trim_start_matches("$ "));
        } else {
            commands.extend(line.split('`').skip(1).step_by(2));
        }
    }
    commands.retain(|command| command.starts_with("skep "));
    commands
}

#[test]
fn each_command_in_the_manual_is_one() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let folders = ["docs", "docs/contributing", "docs/reference"];
    let folders = folders.map(|folder| fs::read_dir(root.join(folder)).unwrap());
    let docs = folders.into_iter().flatten().map(|entry| entry.unwrap().path());
    let pages =
        docs.filter(|path| path.extension().is_some_and(|end| end == "md")).chain([root.join("README.md")]);
    let mut count = 0;
    let mut refusals = Vec::new();
    for page in pages {
        let text = fs::read_to_string(&page).unwrap();
        let commands = commands(&text);
        count += commands.len();
        refusals.extend(
            commands.into_iter().filter_map(refusal).map(|refusal| format!("{}: {refusal}", page.display())),
        );
    }
    assert!(refusals.is_empty(), "{}", refusals.join("\n"));
    assert!(count > 50, "only {count} commands were found");
}

#[test]
fn each_example_of_the_help_is_a_command() {
    let mut commands = vec![Arguments::command()];
    let mut count = 0;
    while let Some(command) = commands.pop() {
        let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
        for line in help.lines().map(str::trim_start).filter(|line| line.starts_with("skep ")) {
            assert_eq!(refusal(line), None);
            count += 1;
        }
        commands.extend(command.get_subcommands().cloned());
    }
    assert!(count > 20, "only {count} examples were found");
}

#[test]
fn a_wrong_command_is_told() {
    assert_eq!(refusal("skep up --yes # now"), None);
    assert!(refusal("skep up --yess").unwrap().contains("--yess"));
    assert!(refusal("skep upp").is_some());
}
