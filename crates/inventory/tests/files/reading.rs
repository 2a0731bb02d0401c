//! Inventories from files: every kind of mistake as its user sees it, and the examples.

use std::ops::Range;
use std::path::{Path, PathBuf};

use proptest::prelude::*;
use skep_inventory::fuzzing::meaning;
use skep_inventory::model::{Jump, Node, Role, Sudo};
use skep_inventory::yaml::{Value, Yaml};
use skep_inventory::{Diagnostic, Diagnostics, HostArg, Loaded, SecretSource, Surroundings, load, read};

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// Read as if from the folder `inventory` by the user `me`, wherever the tests run.
fn read_as_me(name: &str, text: &str) -> Result<Loaded, Diagnostics> {
    let here = Surroundings { folder: "inventory".into(), home: Some("/home/me".into()), user: "me".into() };
    read(Path::new(name), text, &here)
}

fn files(folder: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(root().join(folder)).expect("the folder");
    let mut files: Vec<_> = entries.map(|entry| entry.expect("an entry").path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "yml"));
    files.sort();
    assert!(!files.is_empty(), "{folder} is empty");
    files
}

fn example(name: &str) -> Loaded {
    let path = root().join("inventory").join(name);
    load(&path).unwrap_or_else(|wrong| panic!("{}", wrong.render(false)))
}

/// One snapshot a file: `cargo insta review` or INSTA_UPDATE=always after a change that is meant.
#[test]
fn each_mistake_is_shown_where_it_stands() {
    for path in files("tests/fixtures/inventory") {
        let text = std::fs::read_to_string(&path).expect("a fixture");
        let name = path.file_name().expect("a name").to_string_lossy().into_owned();
        let shown = match read_as_me(&name, &text) {
            Ok(loaded) => loaded.warnings,
            Err(errors) => errors,
        };
        assert!(!shown.is_empty(), "{name} shows no mistake");
        let rendered = shown.render(false);
        assert!(!format!("{rendered}{shown}{shown:?}").contains("hunter2"), "{name} shows a password");
        insta::with_settings!({snapshot_path => "snapshots/inventory", prepend_module_to_snapshot => false, omit_expression => true}, {
            insta::assert_snapshot!(name.trim_end_matches(".yml"), rendered);
        });
    }
}

/// Only a plan knows whether the engines are new enough.
#[test]
fn the_nftables_backend_is_no_mistake() {
    let text = "nodes: {n1: {address: 192.168.2.1, role: manager}}\nengine: {options: {firewall-backend: nftables}}\n";
    assert!(read_as_me("c.yml", text).is_ok());
}

#[test]
fn a_missing_file_says_how_to_make_one() {
    let error = load(Path::new("/nonexistent/cluster.yml")).expect_err("missing");
    let rendered = "error: there is no such inventory
--> /nonexistent/cluster.yml
 = help: `skep init USER@HOST HOST HOST` writes one; `--inventory FILE` names another
";
    assert_eq!(error.render(false), rendered);
    let line = "/nonexistent/cluster.yml: error: there is no such inventory (`skep init USER@HOST HOST HOST` writes one; `--inventory FILE` names another)";
    assert_eq!(error.to_string(), line);
}

#[test]
fn what_is_no_text_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("cluster.yml");
    std::fs::write(&path, b"nodes: \xff").expect("written");
    assert!(load(&path).expect_err("not text").to_string().contains("not UTF-8 text (see line 1)"));
    std::fs::write(&path, " ".repeat(1024 * 1024 + 1)).expect("written");
    assert!(load(&path).expect_err("too long").to_string().contains("1048577 bytes"));
    assert!(load(folder.path()).expect_err("a folder").has_errors());
}

#[test]
fn utf_16_is_read_as_windows_writes_it() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("cluster.yml");
    let text = "\u{feff}nodes: {n1: {address: 192.168.2.1, role: manager}}\r\n";
    for unit in [u16::to_le_bytes, u16::to_be_bytes] {
        std::fs::write(&path, text.encode_utf16().flat_map(unit).collect::<Vec<u8>>()).expect("written");
        assert_eq!(load(&path).expect("loads").inventory.nodes[0].address, "192.168.2.1");
    }
}

#[test]
fn diagnostics_are_one_line_each_and_data() {
    let wrong = read_as_me("x.yml", "nodes:\n  N1: {address: é b, role: manager}\n").expect_err("wrong");
    let lines: Vec<_> = wrong.iter().map(|one| one.to_string()).collect();
    assert!(
        lines[0].starts_with("x.yml:2:3: error: `N1` cannot be the name of a node (use "),
        "{}",
        lines[0]
    );
    assert!(
        lines[1].starts_with("x.yml:2:17: error: `é b` is neither an IP address nor a host name ("),
        "{}",
        lines[1]
    );
    assert_eq!(wrong.to_string(), lines.join("\n"));
    let mut data = serde_json::to_value(&wrong).expect("JSON");
    data[1]["help"] = "…".into();
    let wanted = serde_json::json!({
        "severity": "error", "message": "`é b` is neither an IP address nor a host name", "file": "x.yml",
        "line": 2, "column": 17, "span": {"start": 23, "end": 27}, "label": null, "help": "…",
    });
    assert_eq!(data[1], wanted);
}

#[test]
fn every_example_loads_without_a_word() {
    for path in files("inventory") {
        let loaded = load(&path).unwrap_or_else(|wrong| panic!("{}", wrong.render(false)));
        assert!(loaded.warnings.is_empty(), "{}", loaded.warnings.render(false));
    }
}

#[test]
fn the_minimal_example_gets_every_default() {
    let inventory = example("minimal.yml").inventory;
    assert_eq!(inventory.name, "swarm");
    let [one, two] = inventory.nodes.as_slice() else { panic!("two nodes") };
    assert_eq!((one.role, two.role), (Role::Manager, Role::Worker));
    assert_eq!((one.login.port, one.login.keys.len(), one.place.line), (None, 0, 6));
    assert!(inventory.shares.is_empty() && inventory.swarm.address_pool.is_empty());
}

#[test]
fn a_share_can_be_the_root_of_its_server() {
    let text = "
nodes: {n1: {address: n1, role: manager}, n2: {address: n2, role: worker}, n3: {address: n3, role: worker}}
shares:
  shared:
    server: n1
    path: /var/shared/folder
    clients: [192.168.2.0/24]
    options: [rw, fsid=0, sync, crossmnt, no_subtree_check, all_squash, anonuid=1000, anongid=1000]
    mount: {at: /mnt/shared}
";
    let inventory = read_as_me("x.yml", text).expect("loads").inventory;
    let share = &inventory.shares[0];
    let line = format!("{} {}({})", share.path.display(), share.clients.join(" "), share.options.join(","));
    let seed = "/var/shared/folder 192.168.2.0/24\
                (rw,fsid=0,sync,crossmnt,no_subtree_check,all_squash,anonuid=1000,anongid=1000)";
    assert_eq!(line, seed);
    assert_eq!((share.owner.uid, share.owner.gid, share.mode), (1000, 1000, 0o775));
    let mount = share.mount.as_ref().expect("mounted");
    assert_eq!(mount.remote, Path::new("/"));
    assert_eq!(mount.on.iter().map(|node| node.0.as_str()).collect::<Vec<_>>(), ["n2", "n3"]);
}

#[test]
fn the_boards_example_takes_from_defaults() {
    let inventory = example("boards.yml").inventory;
    assert_eq!(inventory.nodes.len(), 10);
    assert_eq!(inventory.managers().count(), 5);
    let last = &inventory.nodes[9];
    assert_eq!((last.login.user.as_deref(), last.role), (Some("pi"), Role::Worker));
    assert_eq!(last.labels.len(), 2);
}

#[test]
fn the_sharing_example_has_each_way_to_share() {
    let inventory = example("sharing.yml").inventory;
    let ways: Vec<_> =
        inventory.shares.iter().map(|share| (share.elsewhere.is_some(), share.is_smb())).collect();
    assert_eq!(ways, [(false, false), (true, false), (true, true)]);
    assert_eq!(inventory.plugins[0].name, "sshfs");
    assert_eq!(inventory.files.len(), 1);
}

#[test]
fn the_login_for_a_share_is_a_private_file_on_each_node() {
    let folder = tempfile::tempdir().expect("a folder");
    let text = "nodes: {n1: {address: n1, role: manager}}\n\
                shares: {films: {from: //nas/films, credentials: nas.credentials, mount: {at: /mnt/films}}}";
    std::fs::write(folder.path().join("nas.credentials"), "username=me\npassword=mine\n").expect("written");
    std::fs::write(folder.path().join("x.yml"), text).expect("written");
    let inventory = load(&folder.path().join("x.yml")).expect("loads").inventory;
    let [login] = inventory.files.as_slice() else { panic!("a login") };
    assert!(login.credentials && login.files[0].text.is_none());
    assert!(login.to.starts_with("/etc/skep/credentials") && login.on.len() == 1);
}

#[test]
fn all_pages_and_examples_show_the_share_that_init_proposes() {
    let hosts = ["192.168.2.1".parse().expect("a host")];
    let proposed =
        skep_inventory::scaffold::scaffold("home", &hosts).expect("an inventory").replace("\n# ", "\n");
    let keys = |text: &str| {
        let lines = text.split_once("\n  shared:\n").expect("the share").1.lines();
        let own = lines.take_while(|line| line.starts_with("    ")).filter(|line| !line.contains('#'));
        Vec::from_iter(own.map(str::to_owned))
    };
    assert_eq!(keys(&proposed).len(), 5);
    for page in
        ["README.md", "docs/first-hour.md", "docs/sharing.md", "inventory/home.yml", "inventory/sharing.yml"]
    {
        assert_eq!(
            keys(&std::fs::read_to_string(root().join(page)).expect("a page")),
            keys(&proposed),
            "{page}"
        );
    }
}

#[test]
fn nodes_override_defaults() {
    let text = "
defaults: {role: worker, user: pi, port: 2222, key: a, keys: [b], labels: {x: d, y: d}, password: {file: pw}, key_passphrase: {env: KP}, sudo: always}
nodes:
  n1: {address: n1, role: manager}
  n2: {address: n2, user: root, port: 22, keys: [~/c, /d], labels: {x: n}, password: {env: PW}, sudo: never}
";
    let nodes = read_as_me("x.yml", text).expect("loads").inventory.nodes;
    let [one, two] = nodes.as_slice() else { panic!("two nodes") };
    let keys = |node: &Node| node.login.keys.iter().map(|key| key.display().to_string()).collect::<Vec<_>>();
    assert_eq!(
        (one.login.user.as_deref(), one.login.port, one.login.sudo),
        (Some("pi"), Some(2222), Sudo::Always)
    );
    assert_eq!(
        (two.login.user.as_deref(), two.login.port, two.login.sudo),
        (Some("root"), Some(22), Sudo::Never)
    );
    assert_eq!(
        (keys(one).join(" "), keys(two).join(" ")),
        ("inventory/a inventory/b".into(), "/home/me/c /d".into())
    );
    assert_eq!(one.login.password, Some(SecretSource::File("inventory/pw".into())));
    assert_eq!(two.login.password, Some(SecretSource::Env("PW".into())));
    assert_eq!(two.login.key_passphrase, Some(SecretSource::Env("KP".into())));
    assert_eq!(
        (one.labels["x"].as_str(), two.labels["x"].as_str(), two.labels["y"].as_str()),
        ("d", "n", "d")
    );
}

#[test]
fn a_nodes_own_way_stands_in_for_that_of_defaults() {
    let text = "
defaults: {role: manager, jump: \"me@bastion:2222, inner\"}
nodes:
  n1: {address: n1}
  n2: {address: n2, jump: none}
  n3: {address: n3, proxy_command: nc %h %p}
";
    let nodes = read_as_me("x.yml", text).expect("loads").inventory.nodes;
    let hop = |text: &str| text.parse::<HostArg>().expect("a host");
    let ways: Vec<_> = nodes.into_iter().map(|node| (node.login.jump, node.login.proxy_command)).collect();
    assert_eq!(
        ways,
        [
            (Some(Jump::Via(vec![hop("me@bastion:2222"), hop("inner")])), None),
            (Some(Jump::None), None),
            (None, Some("nc %h %p".to_owned())),
        ]
    );
}

#[test]
fn paths_below_an_nfs4_root_are_shorter() {
    let text = "
nodes: {n1: {address: n1, role: manager}, n2: {address: n2, role: worker}}
shares:
  root: {server: n1, path: /srv/nfs/, clients: [n2], options: [fsid=root], mount: {at: /mnt/root}}
  below: {server: n1, path: /srv/nfs/a/b, clients: [n2], mount: {at: /mnt/below}}
  told: {server: n1, path: /srv/nfs/c, clients: [n2], mount: {at: /mnt/told, remote: /other}}
  other: {server: n2, path: /srv/nfs/d, clients: [n1], mount: {at: /mnt/other, on: [all]}}
";
    let shares = read_as_me("x.yml", text).expect("loads").inventory.shares;
    let remotes: Vec<_> = shares
        .iter()
        .map(|share| share.mount.as_ref().expect("mounted").remote.display().to_string())
        .collect();
    assert_eq!(remotes, ["/", "/a/b", "/other", "/srv/nfs/d"]);
    assert_eq!(shares[3].mount.as_ref().expect("mounted").on, ["n1".into()]);
    assert_eq!(shares[0].path, Path::new("/srv/nfs"));
}

/// The forms that people type, and how `skep inventory show` would write them.
#[test]
fn other_forms_mean_the_same() {
    let meaning = |text: &str| {
        let loaded =
            read_as_me("x.yml", text).unwrap_or_else(|wrong| panic!("{text}\n{}", wrong.render(false)));
        assert!(loaded.warnings.is_empty(), "{text}\n{}", loaded.warnings.render(false));
        meaning(loaded.inventory)
    };
    let two =
        "nodes:\n  n1: {address: 192.168.2.1, role: manager}\n  n2: {address: \"fd00::2\", role: worker}\n";
    let long = format!("defaults: {{role: worker}}\n{two}");
    for short in [
        "nodes:\n  - name: n1\n    address: 192.168.2.1\n    role: manager\n  - {role: worker, address: \"fd00::2\", name: n2}\n",
        "nodes: [{name: n1, address: 192.168.2.1, role: manager}, {name: n2, address: fd00::2, role: worker}]\n",
        "defaults: {role: worker}\nnodes:\n  n1: {address: 192.168.2.1, role: manager}\n  n2: fd00::2\n",
        "x-board: &board {role: worker, address: \"fd00::2\"}\nx-note: He said “no”\nnodes:\n  n1: {address: 192.168.2.1, role: manager}\n  n2: *board\n",
        "x-worker: &w {role: worker}\nnodes:\n  - {name: n1, address: 192.168.2.1, role: manager}\n  - {<<: *w, name: n2, address: fd00::2}\n",
    ] {
        assert_eq!(meaning(short), meaning(&long), "{short}");
    }
    let login = |keys: &str| format!("defaults: {{{keys}}}\n{two}");
    for (typed, meant) in [
        ("key: [a, ~/b]", "keys: [a, /home/me/b]"),
        ("keys: ~/b", "key: /home/me/b"),
        ("key: $HOME/.ssh/pi", "key: /home/me/.ssh/pi"),
        ("key: \"${HOME}/.ssh/pi\"", "key: /home/me/.ssh/pi"),
        ("key: 2024", "key: \"2024\""),
        ("port: \"2222\"", "port: 2222"),
        ("port: '2222'", "port: 2222"),
        ("password: {env: $PI}", "password: {env: PI}"),
    ] {
        assert_eq!(meaning(&login(typed)), meaning(&login(meant)), "{typed}");
    }
    let backup = |keys: &str| format!("backup: {{to: /mnt/nas, password: {{env: A}}, {keys}}}");
    for (typed, meant) in [
        (&*backup("longest_freeze: 10m"), &*backup("longest_freeze: 600")),
        (&backup("keep: {yearly: unlimited}"), &backup("keep: {yearly: 65535}")),
        (
            "hooks: [{name: a, when: after, phase: all, run: a, timeout: 1h}]",
            "hooks: [{name: a, when: after, phase: all, run: a, timeout: 3600}]",
        ),
        ("serve: {on: n1, every: 1d, window: always}", "serve: {on: n1, every: 1d}"),
        (
            "serve: {on: n1, repository: 'git@git.lan:a'}",
            "serve: {on: n1, repository: {url: 'git@git.lan:a'}}",
        ),
        ("quiet_hours: never", ""),
    ] {
        assert_eq!(meaning(&format!("{two}{typed}")), meaning(&format!("{two}{meant}")), "{typed}");
    }
    assert!(read_as_me("x.yml", &login("key: 1.50")).is_err(), "`1.5` is another file");
}

/// The inventories in the manual, and its sections of one, each followed by another line.
fn examples_of_the_manual() -> Vec<String> {
    let nodes =
        (1..=5).map(|n| format!("  n{n}: {{address: 192.168.2.{n}, role: manager}}\n")).collect::<String>();
    let pages =
        std::fs::read_dir(root().join("docs")).expect("the manual").map(|page| page.expect("a page").path());
    let pages: Vec<_> = pages.filter_map(|page| std::fs::read_to_string(page).ok()).collect();
    let blocks = pages.iter().flat_map(|page| page.split("\n```yaml\n").skip(1)).collect::<Vec<_>>();
    let whole = |block: &str| {
        let block = block.split("```").next()?;
        let texts = [format!("{block}x-end: 1\n"), format!("{block}nodes:\n{nodes}")];
        texts.into_iter().find(|text| read_as_me("x.yml", text).is_ok())
    };
    let files = files("inventory").into_iter().map(|path| std::fs::read_to_string(path).expect("an example"));
    blocks.into_iter().filter_map(whole).chain(files).collect()
}

/// The places of the keys in a tree, and of its single values.
fn places(yaml: &Yaml, keys: &mut Vec<Range<usize>>, values: &mut Vec<Range<usize>>) {
    for pair in yaml.entries() {
        keys.push(pair.place.span.clone());
        places(&pair.value, keys, values);
    }
    if let Value::List(items) = &yaml.value {
        items.iter().for_each(|item| places(item, keys, values));
    }
    values.extend(matches!(yaml.value, Value::Plain(_) | Value::Text(_)).then(|| yaml.place.span.clone()));
}

#[test]
fn one_wrong_key_or_value_in_an_example_is_reported_at_its_place() {
    let (examples, mut misplaced, mut refused) = (examples_of_the_manual(), Vec::new(), 0);
    assert!(examples.len() > 15, "only {} examples", examples.len());
    for text in &examples {
        let (mut keys, mut values) = (Vec::new(), Vec::new());
        places(&skep_inventory::fuzzing::tree(text).expect("YAML"), &mut keys, &mut values);
        let keys = keys.into_iter().map(|place| (place, "z z"));
        for (place, wrong) in
            keys.chain(values.into_iter().flat_map(|place| [(place.clone(), "z z"), (place, "[[z]]")]))
        {
            let changed = format!("{}{wrong}{}", &text[..place.start], &text[place.end..]);
            let Err(found) = read_as_me("x.yml", &changed) else { continue };
            let line = text[..place.start].matches('\n').count() + 1;
            let is_guess = |one: &Diagnostic| one.message.contains("needs quotes");
            if found.iter().any(is_guess) || !found.iter().any(|one| one.line == line) {
                misplaced.push(format!(
                    "line {line}, {}\n{found}",
                    changed.lines().nth(line - 1).unwrap_or_default()
                ));
            }
            refused += 1;
        }
    }
    assert!(
        misplaced.is_empty() && refused > 1000,
        "{} of {refused}:\n{}",
        misplaced.len(),
        misplaced.join("\n\n")
    );
}

#[test]
fn every_key_is_documented() {
    let schema: serde_json::Value = serde_json::from_str(&skep_inventory::schema::schema()).expect("JSON");
    let docs = std::fs::read_to_string(root().join("docs/inventory.md")).expect("docs/inventory.md");
    let definitions = schema["$defs"].as_object().expect("definitions").values();
    for object in definitions.chain([&schema]) {
        for key in object["properties"].as_object().into_iter().flatten().map(|(key, _)| key) {
            assert!(docs.contains(&format!("`{key}`")), "docs/inventory.md does not mention `{key}`");
        }
    }
}

proptest! {
    #[test]
    fn arbitrary_text_never_panics(text in "\\PC{0,200}") {
        let _ = read_as_me("x.yml", &text).map_err(|wrong| wrong.render(true));
    }

    #[test]
    fn almost_yaml_never_panics(words in proptest::collection::vec(
        "nodes|n1|address|role|manager|shares|clients|options|password|192.168.2.1|fsid=0|[:{},\\[\\]&*|>\"'#é@`“’\u{a0}\u{200b}\u{feff}\t-]|: |\n|\r\n|\n  |\n    |- ", 0..60)
    ) {
        let _ = read_as_me("x.yml", &words.concat()).map_err(|wrong| wrong.render(false));
    }

    /// A whole file with one piece cut out is wrong somewhere or still right, and either can be shown.
    #[test]
    fn damaged_examples_never_panic(start in 0usize..1200, length in 0usize..60) {
        let text = include_str!("../../../../inventory/home.yml");
        let cut: String = text.char_indices().filter(|(at, _)| !(start..start + length).contains(at)).map(|(_, c)| c).collect();
        match read_as_me("x.yml", &cut) {
            Ok(loaded) => prop_assert!(!loaded.warnings.has_errors()),
            Err(wrong) => prop_assert!(wrong.has_errors() && !wrong.render(false).is_empty()),
        }
    }
    /// A copied character is refused, or stands where it changes nothing, such as in a comment. `’` is missing here: in a
    /// path, it can be an apostrophe.
    #[test]
    fn copied_characters_are_never_read_silently(
        at in 0usize..1500, copied in "[“”„\u{a0}\u{202f}\u{200b}\u{feff}]{1,2}", replace in any::<bool>()
    ) {
        let text = include_str!("../../../../inventory/home.yml");
        let at = at.min(text.len());
        let rest = if replace && text[at..].starts_with([' ', '"']) { &text[at + 1..] } else { &text[at..] };
        let changed = format!("{}{copied}{rest}", &text[..at]);
        if let Ok(loaded) = read_as_me("x.yml", &changed) {
            let plain = read_as_me("x.yml", text).expect("the example");
            prop_assert_eq!(meaning(loaded.inventory), meaning(plain.inventory), "{}", changed);
        }
    }
}

/// Windows editors save files like this.
#[test]
fn line_ends_and_a_byte_order_mark_change_nothing() {
    for path in files("inventory") {
        let text = std::fs::read_to_string(&path).expect("an example");
        let plain = meaning(read_as_me("x.yml", &text).expect("loads").inventory);
        for mark in ["", "\u{feff}"] {
            for line_end in ["\n", "\r\n", "\r"] {
                let saved = format!("{mark}{}", text.replace('\n', line_end));
                let loaded = read_as_me("x.yml", &saved)
                    .unwrap_or_else(|wrong| panic!("{line_end:?}\n{}", wrong.render(false)));
                assert_eq!(meaning(loaded.inventory), plain, "{line_end:?}");
            }
        }
    }
}
