//! Reads all texts in the sources. Advice that takes something away must be in the table of `docs/contributing/remedies.md`, which
//! says when skep prints it and why it does no harm then. All advice is written to `target/tmp/remedies.md`.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::files::{code, root};
use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// Commands of other programs than Docker that can cost a swarm a member, or a node its data, its settings or its logins.
const RISKY: [&str; 11] = [
    "skep swarm leave",
    "skep node rm",
    "--force-new-cluster",
    "snap remove",
    "chown -R",
    "chmod -R",
    "rm -r ",
    "sed -i",
    "cp -a ",
    "`mv ",
    "`rm ",
];

/// Docker's objects, whose name comes before the verb of a command.
const OBJECTS: &str =
    "config container context image manifest network node plugin secret service stack swarm system volume";

/// The verbs of Docker that take nothing away and start no task. All others need a review.
const HARMLESS: &str = "build compose config create df diff info inspect install login logs ls ps save stats unpause use version";

/// Docker's commands in a text that are not harmless, such as `docker service scale`.
fn docker_commands(text: &str) -> Vec<String> {
    let is_in = |list: &str, word: &str| list.split(' ').any(|own| own == word);
    let command = |(at, _)| {
        let mut words = text[at..].split(['`', ' ', '"']).skip(1);
        let first = words.next()?;
        let (object, verb) = if is_in(OBJECTS, first) { (Some(first), words.next()?) } else { (None, first) };
        let is_verb = !verb.is_empty() && verb.chars().all(|c| c.is_ascii_lowercase());
        // Elsewhere, the word is part of a sentence.
        let is_command = object.is_some() || text[..at].ends_with('`');
        let words: Vec<_> = ["docker"].into_iter().chain(object).chain([verb]).collect();
        (is_command && is_verb && !is_in(HARMLESS, verb)).then(|| words.join(" "))
    };
    text.match_indices("docker ").filter_map(command).collect()
}

/// A string in the sources.
struct Text {
    file: String,
    text: String,
    /// Whether it is the help of a message, or names a command.
    is_advice: bool,
}

fn texts() -> Vec<Text> {
    let mut texts = Vec::new();
    for (file, code) in code() {
        collect(code.parse().unwrap(), &file, false, &mut texts);
    }
    texts
}

fn collect(tokens: TokenStream, file: &str, inside_help: bool, texts: &mut Vec<Text>) {
    let (mut is_help, mut is_attribute, mut is_finding) = (inside_help, false, false);
    for token in tokens {
        match token {
            TokenTree::Ident(name) => {
                is_help |= ["help", "remedy", "advice"]
                    .iter()
                    .any(|word| name.to_string().to_lowercase().contains(word));
                is_finding |= name == "Finding";
            }
            TokenTree::Punct(sign) if matches!(sign.as_char(), ',' | ';') => {
                (is_help, is_finding) = (inside_help, false)
            }
            TokenTree::Punct(sign) => is_attribute |= sign.as_char() == '#',
            // Comments, and the help of commands that users ask for by themselves.
            TokenTree::Group(_) if std::mem::take(&mut is_attribute) => {}
            TokenTree::Group(group) => {
                collect(group.stream(), file, is_help, texts);
                match (group.delimiter(), texts.last_mut()) {
                    (Delimiter::Brace, _) => (is_help, is_finding) = (inside_help, false),
                    // The help is the last argument.
                    (_, Some(last)) if std::mem::take(&mut is_finding) => last.is_advice = true,
                    _ => {}
                }
            }
            TokenTree::Literal(literal) => {
                let text =
                    literal.to_string().replace("\\\n", "").split_whitespace().collect::<Vec<_>>().join(" ");
                let names_command = text.split('`').skip(1).step_by(2).any(|code| code.contains(' '));
                if text.contains(' ') {
                    texts.push(Text { file: file.to_owned(), text, is_advice: is_help || names_command });
                }
            }
        }
    }
}

#[test]
fn all_advice_that_takes_something_away_has_been_reviewed() {
    let texts = texts();
    let row =
        |text: &Text| format!("| {} | {} |\n", text.file, text.text.trim_matches('"').replace('|', "\\|"));
    let table: String = texts.iter().filter(|text| text.is_advice).map(row).collect();
    fs::write(
        Path::new(env!("CARGO_TARGET_TMPDIR")).join("remedies.md"),
        format!("| file | advice |\n|---|---|\n{table}"),
    )
    .unwrap();

    let risky = texts.iter().flat_map(|text| {
        let others = RISKY
            .iter()
            .filter(|command| text.text.contains(**command))
            .map(|it| it.trim_matches([' ', '`']).to_owned());
        others.chain(docker_commands(&text.text)).map(|command| (command, text.file.as_str()))
    });
    let risky: BTreeSet<_> = risky.collect();
    // Docker's own commands also remove the images that a task or a rollback needs.
    assert_eq!(risky.iter().find(|(command, _)| command.ends_with("prune")), None);
    let page = fs::read_to_string(root().join("docs/contributing/remedies.md")).unwrap();
    let reviewed = page.lines().filter_map(|row| {
        let command = row.strip_prefix("| `")?.split('`').next()?;
        Some((command.to_owned(), row.split_once("](../../")?.1.split(')').next()?))
    });
    let reviewed: BTreeSet<_> = reviewed.collect();
    assert_eq!(Vec::from_iter(risky.symmetric_difference(&reviewed)), Vec::<&(String, &str)>::new());
}
