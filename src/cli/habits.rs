//! Answers a command line that Docker, Compose or Ansible would take with the command of skep that does it.

use std::ffi::OsString;
use std::path::Path;

use clap::CommandFactory;
use clap::error::{ContextKind, ErrorKind};
use skep_base::words::typed_word;

use super::args::Arguments;
use crate::run::console::candidates;
use crate::run::failure::Failure;

/// What people type, and what does it. An option in a guess may stand anywhere. The first line that fits wins.
type Habit = (&'static str, &'static str);

const HABITS: &[Habit] = &[
    ("up --dry-run", "plan"),
    ("up --check", "plan"),
    ("up -d", "up"),
    ("up -d", "stack deploy"),
    ("up", "stack deploy"),
    ("apply --dry-run", "plan"),
    ("apply", "up"),
    ("apply", "stack deploy"),
    ("deploy --dry-run", "stack diff"),
    ("deploy", "up"),
    ("deploy", "stack deploy"),
    ("diff", "plan"),
    ("diff", "stack diff"),
    ("plan", "stack diff"),
    ("check", "inventory check"),
    ("validate", "inventory check"),
    ("config", "stack config"),
    ("pull", "up --pull"),
    ("pull", "stack deploy"),
    ("update", "up --pull"),
    ("update", "stack deploy"),
    ("ps -a", "stack ps"),
    ("ps", "stack ps"),
    ("status", "stack ps"),
    ("ls", "stack ls"),
    ("list", "stack ls"),
    ("stacks", "stack ls"),
    ("logs", "stack logs"),
    ("log", "stack logs"),
    ("exec", "stack exec"),
    ("start", "stack start"),
    ("stop", "stack stop"),
    ("down", "stack stop"),
    ("restart", "stack restart"),
    ("rollback", "stack rollback"),
    ("rm", "stack rm"),
    ("remove", "stack rm"),
    ("import", "stack import"),
    ("backup", "volume backup"),
    ("restore", "volume restore"),
    ("volumes", "volume ls"),
    ("images", "image ls"),
    ("prune", "image prune"),
    ("nodes", "node ls"),
    ("add", "node add"),
    ("join", "node add"),
    ("drain", "node drain"),
    ("reboot", "node reboot"),
    ("services", "status"),
    ("info", "status"),
    ("stats", "status --watch"),
    ("top", "status --watch"),
    ("history", "runs"),
    ("version", "--version"),
    ("service ls", "status"),
    ("service ps", "stack ps"),
    ("service logs", "stack logs"),
    ("service rollback", "stack rollback"),
    ("compose up -d", "stack deploy"),
    ("compose up", "stack deploy"),
    ("compose down", "stack stop"),
    ("compose ps", "stack ps"),
    ("compose logs", "stack logs"),
    ("stack deploy --dry-run", "stack diff"),
    ("stack services", "stack ps"),
    ("swarm init", "up"),
    ("swarm join", "node add"),
    ("node list", "node ls"),
    ("node remove", "node rm"),
    ("volume list", "volume ls"),
    ("volume prune", "volume rm --old"),
    ("upgrade --dry-run", "upgrade --plan"),
    ("undo --dry-run", "undo --plan"),
];

/// These count instead if the first argument is a node of the inventory.
const WITH_NODES: &[Habit] = &[
    ("up", "up --limit"),
    ("plan", "plan --limit"),
    ("status", "status --limit"),
    ("audit", "audit --limit"),
    ("stop", "node drain"),
    ("drain", "node drain"),
    ("start", "node activate"),
    ("restart", "node reboot"),
    ("reboot", "node reboot"),
    ("rm", "node rm"),
    ("remove", "node rm"),
    ("node remove", "node rm"),
    ("exec", "ssh"),
];

/// The error for a command line that clap has refused. None if the words are not a known habit.
pub(super) fn answer(error: &clap::Error, typed: &[OsString]) -> Option<Failure> {
    if !matches!(error.kind(), ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument) {
        return None;
    }
    let words: Option<Vec<_>> = typed.iter().skip(1).map(|word| word.to_str()).collect();
    let nodes = candidates::nodes();
    let is_node = |word: &str| nodes.iter().any(|node| node.get_value() == word);
    let words = words?;
    let command = real_command(&words, is_node)?;
    Some(Failure::usage(format!("`{}` is not a command", line(&words))).help(format!("run `{command}`")))
}

fn real_command(typed: &[&str], is_node: impl Fn(&str) -> bool) -> Option<String> {
    let (options, typed) = typed.split_at(leading_options(typed));
    let names_node = |(guess, _): &Habit| {
        arguments_after(guess, typed).is_some_and(|rest| rest.first().is_some_and(|word| is_node(word)))
    };
    let habits = if WITH_NODES.iter().any(names_node) { WITH_NODES } else { HABITS };
    let rewrite = |(guess, real): &Habit| {
        Some([options, &Vec::from_iter(real.split(' ')), &arguments_after(guess, typed)?].concat())
    };
    let lines = Vec::from_iter(habits.iter().filter_map(rewrite));
    let whole = lines.iter().find(|words| lacks(words).is_some_and(|missing| missing.is_empty()));
    let incomplete = |words: &Vec<&str>| Some(format!("{} {}", line(words), lacks(words)?));
    // Clap must not propose a command with a similar name, such as `shutdown` for `stop`.
    let is_unknown = Arguments::command().find_subcommand(typed.first()?).is_none();
    let first = habits.iter().find(|(guess, _)| is_unknown && arguments_after(guess, typed).is_some());
    whole
        .map(|words| line(words))
        .or_else(|| lines.iter().find_map(incomplete))
        .or_else(|| first.map(|(_, real)| format!("skep {real} --help")))
}

/// How many words stand before the command.
fn leading_options(typed: &[&str]) -> usize {
    let skep = Arguments::command();
    let takes_value = |word: &str| {
        let mut options = skep.get_arguments().filter(|option| option.get_action().takes_values());
        options.any(|option| {
            option.get_long().is_some_and(|long| word == format!("--{long}"))
                || option.get_short().is_some_and(|short| word == format!("-{short}"))
        })
    };
    let mut count = 0;
    while let Some(option) = typed.get(count).filter(|word| word.starts_with('-')) {
        count += if takes_value(option) { 2 } else { 1 };
    }
    count.min(typed.len())
}

/// The typed words without those of a guess. None if they do not have all of them.
fn arguments_after<'w>(guess: &'w str, typed: &[&'w str]) -> Option<Vec<&'w str>> {
    let (options, command): (Vec<_>, Vec<_>) = guess.split(' ').partition(|word| word.starts_with('-'));
    let rest = typed.strip_prefix(&command[..])?;
    let has_options = options.iter().all(|option| rest.contains(option));
    has_options.then(|| rest.iter().copied().filter(|word| !options.contains(word)).collect())
}

/// The arguments that a command line still needs, such as `<STACK>`. None if it is wrong in another way.
fn lacks(words: &[&str]) -> Option<String> {
    let typed = ["skep"].iter().chain(words).map(OsString::from).collect();
    let Err(error) = Arguments::command().try_get_matches_from(without_terminal_options(typed)) else {
        return Some(String::new());
    };
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion => Some(String::new()),
        ErrorKind::MissingRequiredArgument => {
            Some(error.get(ContextKind::InvalidArg)?.to_string().replace(", ", " ").replace("...", ""))
        }
        _ => None,
    }
}

fn line(words: &[&str]) -> String {
    Vec::from_iter(["skep"].iter().chain(words).map(|word| typed_word(word))).join(" ")
}

/// Takes Docker's `-it` out of `skep stack exec`, which finds out by itself whether it has a terminal. Clap would read `-i`
/// as `--inventory`.
pub(super) fn without_terminal_options(mut typed: Vec<OsString>) -> Vec<OsString> {
    let Some(stack) = typed.windows(2).position(|pair| pair == ["stack", "exec"]) else { return typed };
    let words = Vec::from_iter(typed.iter().skip(1).map_while(|word| word.to_str()));
    if stack != 1 + leading_options(&words) {
        return typed;
    }
    let mut at = stack + 2;
    while let Some(word) = typed.get(at).and_then(|word| word.to_str()) {
        let names_inventory = typed.get(at + 1).is_some_and(|next| is_inventory(next.as_ref()));
        match word {
            "-i" if names_inventory => at += 2,
            "-i" | "-t" | "-it" | "-ti" | "--interactive" | "--tty" => _ = typed.remove(at),
            "-u" | "--user" => at += 2,
            _ => break,
        }
    }
    typed
}

fn is_inventory(path: &Path) -> bool {
    (path.exists() && !path.is_dir()) || path.extension().is_some_and(|end| end == "yml" || end == "yaml")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<&str> {
        line.split(' ').collect()
    }

    #[test]
    fn a_habit_gets_the_command_with_the_users_arguments() {
        for (typed, real) in [
            ("stop web", "skep stack stop web"),
            ("stop", "skep stack stop <STACK>"),
            ("stop -t 5 web", "skep stack stop --help"),
            ("stop n2", "skep node drain n2"),
            ("start web", "skep stack start web"),
            ("ps", "skep stack ps"),
            ("-i home.yml logs -f web --tail 5", "skep -i home.yml stack logs -f web --tail 5"),
            ("deploy", "skep up"),
            ("deploy web -c web.yml", "skep stack deploy web -c web.yml"),
            ("apply -f web.yml", "skep stack deploy -f web.yml <STACK>"),
            ("restore web_db", "skep volume restore web_db"),
            ("up --yes --dry-run", "skep plan --yes"),
            ("up -d", "skep up"),
            ("up n2", "skep up --limit n2"),
            ("exec -it web sh", "skep stack exec -it web sh"),
            ("stack deploy web --dry-run", "skep stack diff web"),
            ("logs web --grep a|b", "skep stack logs web --grep 'a|b'"),
            ("version", "skep --version"),
        ] {
            assert_eq!(real_command(&words(typed), |word| word == "n2").as_deref(), Some(real), "{typed}");
        }
    }

    #[test]
    fn other_mistakes_are_left_to_clap() {
        for typed in ["up --bogus", "statsu", "-i", "stack"] {
            assert_eq!(real_command(&words(typed), |_| false), None, "{typed}");
        }
    }

    #[test]
    fn each_habit_leads_to_a_command() {
        for (_, real) in HABITS {
            assert!(lacks(&words(real)).is_some(), "{real}");
        }
        for (_, real) in WITH_NODES {
            assert_eq!(lacks(&words(&format!("{real} n2"))).as_deref(), Some(""), "{real}");
        }
    }

    #[test]
    fn exec_loses_only_the_options_for_a_terminal() {
        for (typed, meant) in [
            ("skep stack exec -it web sh -i", "skep stack exec web sh -i"),
            ("skep -i a.yml stack exec -u root -i -t web", "skep -i a.yml stack exec -u root web"),
            ("skep stack exec -i a.yml -ti web", "skep stack exec -i a.yml web"),
            ("skep ssh n1 stack exec -it", "skep ssh n1 stack exec -it"),
        ] {
            let typed = words(typed).into_iter().map(OsString::from).collect();
            assert_eq!(without_terminal_options(typed), words(meant));
        }
    }
}
