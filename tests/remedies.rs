//! Reads all texts in the sources. Advice that takes something away must be in the table of `docs/remedies.md`, which
//! says when skep prints it and why it does no harm then. All advice is written to `target/tmp/remedies.md`.

#[path = "support/sources.rs"]
mod sources;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use sources::{root, sources};

/// Commands that can cost a swarm a member, or a node its data or its logins.
const RISKY: [&str; 15] = [
    "docker swarm leave",
    "skep swarm leave",
    "docker node rm",
    "skep node rm",
    "docker node demote",
    "--force-new-cluster",
    "docker volume rm",
    "docker network rm",
    "docker service rm",
    "system prune",
    "volume prune",
    "snap remove",
    "chown -R",
    "chmod -R",
    "rm -r ",
];

/// A string in the sources.
struct Text {
    file: String,
    text: String,
    /// Whether it is the help of a message, or names a command.
    is_advice: bool,
}

fn texts() -> Vec<Text> {
    let mut files = [sources(&root().join("src")), sources(&root().join("agent/src"))].concat();
    files.sort();
    let mut texts = Vec::new();
    for path in files {
        let file = path.strip_prefix(root()).unwrap().display().to_string();
        if !["tests", "world.rs", "samples.rs"].iter().any(|part| file.contains(part)) {
            let source = fs::read_to_string(&path).unwrap();
            let code = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
            collect(code.parse().unwrap(), &file, false, &mut texts);
        }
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
        RISKY
            .iter()
            .filter(|command| text.text.contains(**command))
            .map(|command| (command.trim(), text.file.as_str()))
    });
    let page = fs::read_to_string(root().join("docs/remedies.md")).unwrap();
    let reviewed = page.lines().filter_map(|row| {
        let command = row.strip_prefix("| `")?.split('`').next()?;
        Some((command, row.split_once("](../")?.1.split(')').next()?))
    });
    assert_eq!(risky.collect::<BTreeSet<_>>(), reviewed.collect());
}
