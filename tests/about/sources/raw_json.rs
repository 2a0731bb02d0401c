//! Docker's objects are types. Only the code that reads or writes the engine's JSON has a `Value` for one in a signature.

use std::collections::BTreeSet;

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use crate::files::code;

/// The code that speaks Docker's API, and the compose conversion with its inverse.
const OWNERS: &[&str] = &[
    "crates/docker/src/",
    "crates/engine/src/",
    "crates/stack/src/convert",
    "crates/stack/src/config.rs",
    "crates/import/src/",
    "src/run/stack/containers.rs",
    // The agent does without `crates/engine`, and these are its own client.
    "agent/src/host/http.rs",
    "agent/src/backup/engine.rs",
    "agent/src/backup/without_engine.rs",
    "agent/src/server/data.rs",
    "agent/src/facts/engine.rs",
    "agent/src/facts/engine/answers.rs",
];

/// The other code with a `Value` in a signature, and what that JSON is.
const OTHERS: &[(&str, &str)] = &[
    ("agent/src/backup/owner.rs", "restic's output"),
    ("agent/src/backup/restic.rs", "restic's output"),
    ("crates/exec/src/apply/backup/repository.rs", "restic's output"),
    ("crates/volumes/src/snapshots.rs", "restic's output"),
    ("src/cli/volume/files.rs", "restic's output"),
    ("src/run/volume/backups.rs", "restic's output"),
    ("src/run/commands/volume/restore.rs", "restic's output"),
    ("agent/src/devices", "runc's configuration, and a container's file on the disk"),
    ("agent/src/facts/inspection/nfs/docker.rs", "the engine's files on the disk"),
    ("agent/src/resource/daemon", "daemon.json"),
    ("crates/plan/src/plan/next_engine.rs", "daemon.json"),
    ("crates/plan/src/rules/engine_options.rs", "daemon.json"),
    ("crates/plan/src/rules/pools.rs", "daemon.json"),
    ("crates/inventory/src/", "daemon.json, and the inventory's schema"),
    ("crates/stack/src/compose/", "a compose file"),
    ("crates/stack/src/project/", "a compose file"),
    ("crates/stack/src/login.rs", "the user's config.json"),
    ("crates/exec/src/download/", "a registry's manifests"),
    ("crates/plan/src/plan/floating.rs", "the variables of a template"),
    ("crates/plan/src/plan/placed_contents.rs", "the variables of a template"),
    ("crates/plan/src/plan/templates", "the variables of a template"),
    ("crates/plan/src/plan/serve/host_sums.rs", "parts of the inventory"),
    ("crates/view/src/", "skep's own output"),
    ("src/cli/inventory.rs", "skep's own output"),
    ("src/cli/runs.rs", "skep's own output"),
    ("src/cli/scan.rs", "skep's own output"),
    ("src/serve/senders.rs", "the body of a webhook"),
    // These are Docker's, and have no type yet.
    ("agent/src/backup/volume.rs", "`Volume::all`"),
    ("crates/exec/src/apply/stack/images.rs", "a platform for `Resolved`"),
    ("crates/exec/src/apply/stack/versions.rs", "the labels and drivers of a `FileObject`"),
    ("crates/plan/src/plan/volumes.rs", "the rights in `VolumeAction::Plugin`"),
    ("crates/stack/src/kept_plugins.rs", "`InstalledPlugins`"),
    ("crates/stack/src/plan.rs", "the platforms in `Resolved`"),
    ("crates/stack/src/plan/specification.rs", "the platforms in `Resolved`"),
    ("crates/stack/src/plugins.rs", "the rights in `Plugin`"),
    ("crates/stack/src/pushed.rs", "`Pushed`"),
];

/// Whether a function's signature, a struct, an enum or an alias names `Value`.
fn has_value_in_signature(tokens: TokenStream) -> bool {
    let mut keyword = None;
    for token in tokens {
        match &token {
            TokenTree::Ident(name) if ["fn", "struct", "enum", "type"].iter().any(|word| name == word) => {
                keyword = Some(name.to_string());
            }
            TokenTree::Punct(sign) if sign.as_char() == ';' => keyword = None,
            TokenTree::Group(group) if group.delimiter() == Delimiter::Brace => {
                let has_fields = keyword.take().is_some_and(|keyword| keyword != "fn");
                if has_fields && names_value(&token) || !has_fields && has_value_in_signature(group.stream())
                {
                    return true;
                }
            }
            _ if keyword.is_some() && names_value(&token) => return true,
            _ => {}
        }
    }
    false
}

fn names_value(token: &TokenTree) -> bool {
    match token {
        TokenTree::Ident(name) => name == "Value",
        TokenTree::Group(group) => group.stream().into_iter().any(|token| names_value(&token)),
        TokenTree::Punct(_) | TokenTree::Literal(_) => false,
    }
}

#[test]
fn signatures_are_recognised() {
    let has = |code: &str| has_value_in_signature(code.parse().unwrap());
    assert!(has("impl A { fn of(all: &[Value]) {} }") && has("fn read() -> Option<Value> {}"));
    assert!(has("struct A { spec: Value }") && has("struct A(Value);") && has("type All = Vec<Value>;"));
    assert!(!has("fn read() { let json: Value = get(); }") && !has("use serde_json::Value;"));
}

#[test]
fn no_signature_has_raw_json_for_an_object_of_docker() {
    let uses_serde_json = |code: &str| {
        code.contains("serde_json::Value")
            || code.lines().any(|line| line.starts_with("use serde_json::{") && line.contains("Value"))
    };
    let files = code().into_iter().filter(|(file, _)| !OWNERS.iter().any(|owner| file.starts_with(owner)));
    let found: BTreeSet<_> = files
        .filter(|(_, code)| uses_serde_json(code) && has_value_in_signature(code.parse().unwrap()))
        .map(|(file, _)| file)
        .collect();
    let unlisted = found.iter().filter(|file| !OTHERS.iter().any(|(start, _)| file.starts_with(start)));
    assert_eq!(Vec::from_iter(unlisted), [""; 0], "use a type of `skep_docker`");
    let stale = OTHERS.iter().filter(|(start, _)| !found.iter().any(|file| file.starts_with(start)));
    assert_eq!(Vec::from_iter(stale.map(|(start, _)| *start)), [""; 0], "take these out of the list");
}
