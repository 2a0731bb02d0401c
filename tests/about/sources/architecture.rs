//! What Cargo cannot hold of the architecture in docs/contributing/README.md.

use std::fs;

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use crate::files::{code, crates, root};

const ARCHITECTURE: &str = include_str!("../../../ARCHITECTURE.md");
const PAGE: &str = include_str!("../../../docs/contributing/README.md");

/// The modules of the page's table, from the top down.
fn modules() -> Vec<&'static str> {
    let table = PAGE.split("| crate | module | job |").nth(1).expect("the table of modules");
    let rows = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    rows.filter_map(|row| row.split('|').nth(2)?.split('`').nth(1)).collect()
}

/// The folder `src` that a file is in, and its module there.
fn place(file: &str) -> (&str, &str) {
    let (src, rest) = file.split_at(file.find("src/").unwrap() + "src".len());
    (src, rest[1..].split(['/', '.']).next().unwrap())
}

/// The modules that a source names: `crate::plan::…` and `crate::{plan, wire}`.
fn used(code: &str) -> Vec<&str> {
    let is_name = |character: char| character.is_ascii_lowercase() || character == '_';
    let mut used = Vec::new();
    for rest in code.split("crate::").skip(1) {
        let Some(list) = rest.strip_prefix('{') else {
            used.push(rest.split(|character| !is_name(character)).next().unwrap());
            continue;
        };
        let mut depth = 1;
        let mut start = 0;
        for (place, character) in list.char_indices() {
            match character {
                '{' => depth += 1,
                '}' => depth -= 1,
                ',' if depth == 1 => {}
                _ => continue,
            }
            if depth == 0 || (character == ',' && depth == 1) {
                let item = list[start..place].trim();
                used.push(item.split(|character| !is_name(character)).next().unwrap());
                start = place + 1;
            }
            if depth == 0 {
                break;
            }
        }
    }
    used.retain(|name| !name.is_empty());
    used
}

#[test]
fn inside_a_crate_each_module_uses_only_those_below_it() {
    const WITH_FLOORS: [&str; 5] =
        ["src", "agent/src", "crates/exec/src", "crates/plan/src", "crates/view/src"];
    let (modules, mut upwards) = (modules(), Vec::new());
    let floor = |name: &str| modules.iter().position(|module| *module == name);
    for (file, code) in code() {
        let (src, module) = place(&file);
        if WITH_FLOORS.contains(&src) && !["lib", "main", "fuzzing"].contains(&module) {
            let own = floor(module)
                .unwrap_or_else(|| panic!("{file}: docs/contributing/README.md lacks this module"));
            let higher =
                used(&code).into_iter().filter(|other| floor(other).is_some_and(|other| other < own));
            upwards.extend(higher.map(|other| format!("{file} uses {other}")));
        }
    }
    assert_eq!(upwards, [""; 0]);
}

/// The dependencies of the crate with this folder `src`, without those of its tests.
fn dependencies(src: &str) -> Vec<String> {
    let manifest = fs::read_to_string(root().join(src).with_file_name("Cargo.toml")).unwrap();
    let own = manifest.split("\n[dependencies]\n").nth(1).unwrap().split("\n[").next().unwrap();
    own.lines().filter_map(|line| line.split(['.', ' ']).next()).map(str::to_owned).collect()
}

#[test]
fn some_libraries_are_named_by_one_crate_only() {
    let users = |library: &str| {
        Vec::from_iter(
            crates().into_iter().filter(|src| dependencies(src).iter().any(|name| name == library)),
        )
    };
    for (library, owner) in
        [("russh", "ssh"), ("indicatif", "view"), ("reqwest", "http"), ("tokio-rustls", "http")]
    {
        assert_eq!(users(library), [format!("crates/{owner}/src")], "{library}");
    }
}

#[test]
fn pure_crates_use_only_pure_crates_and_the_inventory() {
    // The inventory runs the commands that give secrets, so it is the one way to tokio.
    const PURE: &str = "audit base docker event gate import plan stack volumes watch";
    let is_allowed = |name: &str| PURE.split(' ').chain(["agent", "inventory"]).any(|own| own == name);
    for pure in PURE.split(' ') {
        for name in dependencies(&format!("crates/{pure}/src")) {
            let is_impure =
                name.strip_prefix("skep-").map_or(["tokio", "hyper"].contains(&&*name), |it| !is_allowed(it));
            assert!(!is_impure, "{pure} uses {name}");
        }
    }
}

#[test]
fn no_crate_has_a_second_name() {
    for (file, code) in code() {
        let is_alias =
            |line: &&str| line.starts_with("use skep_") && line.split("::").next().unwrap().contains(" as ");
        assert_eq!(code.lines().find(is_alias), None, "{file}");
    }
}

#[test]
fn modules_have_one_style_of_files() {
    for (file, _) in code() {
        assert!(!file.ends_with("/mod.rs"), "{file}: name it after its folder, and put it beside that");
    }
}

/// The texts that look like fields of Docker's API, and are used as keys: `x["Name"]`, `x.get("Name")`,
/// `x.pointer("/Spec/Name")`, and `"Name": …` in `json!`.
fn fields(tokens: TokenStream, found: &mut Vec<String>) {
    let is_field = |token: &TokenTree| {
        let text = token.to_string();
        let name = text.strip_circumfix('"', '"').unwrap_or_default();
        let name = name.trim_start_matches('/');
        name.starts_with(|first: char| first.is_ascii_uppercase())
            && name.chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '/')
            && (name.contains(|sign: char| sign.is_ascii_lowercase()) || name == "ID")
    };
    let tokens: Vec<_> = tokens.into_iter().collect();
    for (at, token) in tokens.iter().enumerate() {
        let (before, after) = (at.checked_sub(1).map(|at| &tokens[at]), tokens.get(at + 1));
        let TokenTree::Group(group) = token else {
            let is_key = matches!(after, Some(TokenTree::Punct(sign)) if sign.as_char() == ':');
            found.extend((is_key && is_field(token)).then(|| token.to_string()));
            continue;
        };
        let is_lookup = match (group.delimiter(), before) {
            (Delimiter::Bracket, Some(TokenTree::Ident(_) | TokenTree::Group(_))) => true,
            (Delimiter::Bracket, Some(TokenTree::Punct(sign))) => sign.as_char() == '?',
            (Delimiter::Parenthesis, Some(TokenTree::Ident(name))) => {
                ["get", "get_mut", "pointer", "pointer_mut"].contains(&&*name.to_string())
            }
            _ => false,
        };
        if let ([key], true) = (&Vec::from_iter(group.stream())[..], is_lookup) {
            found.extend(is_field(key).then(|| key.to_string()));
        }
        fields(group.stream(), found);
    }
}

#[test]
fn only_the_views_and_the_conversion_name_the_fields_of_dockers_api() {
    const OWNERS: [&str; 3] = ["crates/docker/src/", "crates/stack/src/convert", "crates/import/src/stack"];
    // Properties of systemd's units, and a section of the inventory's schema.
    const OTHERS: [&str; 3] = [
        r#"agent/src/resource/dropin.rs: "NeedDaemonReload""#,
        r#"agent/src/resource/wizard.rs: "UnitFileState""#,
        r#"crates/inventory/src/check/nodes.rs: "Node""#,
    ];
    let (mut inside, mut outside) = (Vec::new(), Vec::new());
    for (file, code) in code() {
        let mut found = Vec::new();
        fields(code.parse().unwrap(), &mut found);
        let list =
            if OWNERS.iter().any(|owner| file.starts_with(owner)) { &mut inside } else { &mut outside };
        list.extend(found.iter().map(|field| format!("{file}: {field}")));
    }
    assert!(inside.len() > 300, "only {} fields were recognised", inside.len());
    assert_eq!(outside, OTHERS);
}

/// The cells of the table in ARCHITECTURE.md with this head, in one column. Each has the names in its backticks.
fn names_in(head: &str, column: usize) -> Vec<Vec<&'static str>> {
    let table = ARCHITECTURE.split(head).nth(1).unwrap_or_else(|| panic!("ARCHITECTURE.md lacks {head}"));
    let rows = table.lines().skip(2).take_while(|line| line.starts_with('|'));
    rows.map(|row| row.split('|').nth(column).unwrap().split('`').skip(1).step_by(2).collect()).collect()
}

/// Each file below `src/run`, with the floor of its module. The top floor is 0.
fn files_of_run() -> Vec<(String, usize, String)> {
    let with_floor = |(file, code): (String, String)| {
        let module = file.strip_prefix("src/run/")?.split(['/', '.']).next()?;
        let floor =
            floor_of_run(module).unwrap_or_else(|| panic!("{file}: ARCHITECTURE.md lacks this module"));
        Some((file, floor, code))
    };
    code().into_iter().filter_map(with_floor).collect()
}

fn floor_of_run(module: &str) -> Option<usize> {
    names_in("| floor | modules | job |", 2).iter().position(|modules| modules.contains(&module))
}

#[test]
fn in_a_run_no_import_goes_upwards() {
    let mut upwards = Vec::new();
    for (file, own, code) in files_of_run() {
        let code = code.replace("crate::run::", "crate::");
        let code = if file.matches('/').count() == 2 { code.replace("super::", "crate::") } else { code };
        let higher =
            used(&code).into_iter().filter(|other| floor_of_run(other).is_some_and(|other| other < own));
        upwards.extend(higher.map(|other| format!("{file} uses {other}")));
    }
    assert_eq!(upwards, [""; 0]);
}

#[test]
fn below_the_commands_only_the_end_of_a_run_asks_which_command_runs() {
    let asks = |code: &str| {
        let code = String::from_iter(code.split_whitespace());
        code.contains("run.command") || (code.contains("Run<'") && code.contains("self.command"))
    };
    let askers = files_of_run().into_iter().filter(|(_, floor, code)| *floor > 0 && asks(code));
    assert_eq!(Vec::from_iter(askers.map(|(file, ..)| file)), ["src/run/end.rs"]);
}

#[test]
fn the_architecture_has_all_stages_in_their_order() {
    let source = fs::read_to_string(root().join("src/run/stages.rs")).unwrap();
    let list = source.split("const STAGES").nth(1).unwrap().split("\n];").next().unwrap();
    let stages = list.lines().filter_map(|line| line.trim().strip_prefix('(')?.split(',').next());
    assert_eq!(names_in("| stages | make true |", 1).concat(), Vec::from_iter(stages));
}
