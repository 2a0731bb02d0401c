use proptest::prelude::*;

use super::*;

fn node(name: &str, address: &str) -> NewNode {
    let role = Some(Role::Worker);
    NewNode { name: name.into(), at: HostArg { user: None, host: address.into(), port: None }, role }
}

fn add(text: &str, node: &NewNode) -> Result<String, EditError> {
    add_node(Path::new("cluster.yml"), text, node)
}

/// `+` marks a line that is added. `~` marks the place where a comma is added.
fn check(marked: &str) {
    let lines = || marked.split_inclusive('\n');
    let old: String =
        lines().filter(|line| !line.starts_with('+')).map(|line| line.replace("~", "")).collect();
    let new: String = lines().map(|line| line.trim_prefix('+').replace("~", ",")).collect();
    assert_eq!(add(&old, &node("n4", "10.0.0.4")).unwrap_or_else(|error| panic!("{old}\n{error}")), new);
    // Without the node, the file is as before, except for a comma and empty lines.
    let path = Path::new("cluster.yml");
    let removed = remove_node(path, &new, "n4").unwrap_or_else(|error| panic!("{new}\n{error}"));
    let bare = |text: &str| text.replace(',', "").trim_end().to_owned();
    assert_eq!(bare(&removed), bare(&old), "{new}");
    // There and back.
    let promoted = set_role(path, &new, "n4", Role::Manager).unwrap_or_else(|error| panic!("{new}\n{error}"));
    assert_ne!(promoted, new);
    assert_eq!(set_role(path, &promoted, "n4", Role::Worker).expect("demoted"), new);
}

const N1: &str = "n1: {address: 10.0.0.1, role: manager}";
const N4: &str = "n4: {address: 10.0.0.4, role: worker}";

#[test]
fn flow_entries_in_a_block() {
    check(&format!("nodes:\n  {N1}\n+  {N4}\n"));
    check(&format!("# top\nnodes:  # all\n    {N1} # first\n+    {N4}\n    # n9: gone\n\nswarm: {{}}\n"));
    check(&format!("nodes:\n  {N1}\n    # about n1\n+  {N4}\n# end\nengine: {{}}\n"));
    check(&format!("nodes:\n  n0: {{address: 10.0.0.9, role: worker}}\n\n  {N1}\n+\n+  {N4}\n"));
    check(&format!("nodes:\n{N1}\n").replace("\nn1", "\n n1").replace("}\n", &format!("}}\n+ {N4}\n")));
    check("nodes:\n  n1: { address: 10.0.0.1, role: manager }\n+  n4: { address: 10.0.0.4, role: worker }\n");
}

#[test]
fn block_entries() {
    check(
        "nodes:\n  n1:\n    address: 10.0.0.1\n    role: manager # it leads\n+  n4:\n+    address: 10.0.0.4\n+    role: worker\nshares: {}\n",
    );
    check(
        "nodes:\n  n1:\n      address: 10.0.0.1\n      role: manager\n      labels: {a: |\n"
            .replace(
                "{a: |\n",
                "\n        a: |\n          text\n+  n4:\n+      address: 10.0.0.4\n+      role: worker\n",
            )
            .as_str(),
    );
}

#[test]
fn a_flow_mapping_on_one_line() {
    let old = format!("nodes: {{{N1}}}\n");
    assert_eq!(add(&old, &node("n4", "10.0.0.4")).expect("added"), format!("nodes: {{{N1}, {N4}}}\n"));
    let whole = format!("{{nodes: {{ {N1}, }}, name: x}}");
    assert_eq!(
        add(&whole, &node("n4", "10.0.0.4")).expect("added"),
        format!("{{nodes: {{ {N1}, {N4}, }}, name: x}}")
    );
}

#[test]
fn a_flow_mapping_on_many_lines() {
    check(&format!("nodes: {{\n  {N1}~ # a, b\n+  {N4}\n}}\n"));
    check(&format!("nodes: {{\n  {N1}, # a\n+  {N4},\n}}\n"));
    check(&format!("nodes: {{\n  {N1},\n+  {N4},\n  # end\n}}\n"));
    let old = format!("nodes: {{\n  {N1}}}\n");
    assert_eq!(add(&old, &node("n4", "10.0.0.4")).expect("added"), format!("nodes: {{\n  {N1},\n  {N4}}}\n"));
}

#[test]
fn nodes_as_a_list() {
    let one = "{name: n1, address: 10.0.0.1, role: manager}";
    let four = "{name: n4, address: 10.0.0.4, role: worker}";
    check(&format!("nodes:\n  - {one} # first\n+  - {four}\n\nswarm: {{}}\n"));
    check(
        "nodes:\n- name: n1\n  address: 10.0.0.1\n  role: manager\n+- name: n4\n+  address: 10.0.0.4\n+  role: worker\n",
    );
    let old = format!("nodes: [{one}]\n");
    assert_eq!(add(&old, &node("n4", "10.0.0.4")).expect("added"), format!("nodes: [{one}, {four}]\n"));
    let error =
        add("nodes:\n  -\n    name: n1\n    address: 10.0.0.1\n    role: manager\n", &node("n4", "10.0.0.4"));
    assert!(error.expect_err("refused").to_string().ends_with(&format!("- {four}")));
}

#[test]
fn a_node_that_is_only_its_address() {
    check("defaults: {role: manager}\nnodes:\n  n1: 10.0.0.1\n+  n4: {address: 10.0.0.4, role: worker}\n");
}

#[test]
fn line_ends_and_a_missing_last_one_stay() {
    check(&format!("nodes:\n  {N1}\n+  {N4}\n").replace('\n', "\r\n"));
    let old = format!("nodes:\r\n  {N1}");
    assert_eq!(add(&old, &node("n4", "10.0.0.4")).expect("added"), format!("nodes:\r\n  {N1}\r\n  {N4}"));
    check(&format!("\u{feff}nodes:\n  {N1}\n+  {N4}\n"));
}

#[test]
fn anchors_aliases_and_merges_are_left_alone() {
    check(&format!(
        "nodes:\n  n1: &n {{address: 10.0.0.1, role: manager}}\n  n2: {{<<: *n, address: 10.0.0.2}}\n+  {N4}\n"
    ));
    check(&format!(
        "nodes:\n  n1:\n    address: &a 10.0.0.1\n    role: manager\n  n2: {{address: 10.0.0.2, role: worker, advertise: *a}}\n+  {N4}\n"
    ));
}

#[test]
fn all_fields_are_written() {
    let node = NewNode { name: "n4".into(), at: "pi@[fd00::4]:2222".parse().unwrap(), role: None };
    let old = format!("defaults: {{role: worker}}\nnodes:\n  {N1}\n");
    let new = add(&old, &node).expect("added");
    assert!(new.ends_with("  n4: {address: \"fd00::4\", user: pi, port: 2222}\n"), "{new}");
}

#[test]
fn taken_names_and_addresses_are_refused() {
    let old = format!("nodes:\n  {N1}\n");
    assert!(matches!(add(&old, &node("n1", "10.0.0.4")), Err(EditError::NameTaken(_))));
    assert!(matches!(add(&old, &node("n4", "10.0.0.1")), Err(EditError::AddressTaken { .. })));
    let other_port = NewNode { at: "10.0.0.1:2222".parse().unwrap(), ..node("n4", "10.0.0.1") };
    assert!(add(&old, &other_port).is_ok());
}

#[test]
fn what_would_not_load_is_refused() {
    let old = format!("nodes:\n  {N1}\n");
    for bad in
        [node("N4", "10.0.0.4"), node("n4", "10.0.0.999"), NewNode { role: None, ..node("n4", "10.0.0.4") }]
    {
        assert!(matches!(add(&old, &bad), Err(EditError::Invalid(_))), "{bad:?}");
    }
    for text in ["", "nodes: {}", "nodes:\n\tn1: {}\n", "nodes: {n1: {address: x}}"] {
        assert!(matches!(add(text, &node("n4", "10.0.0.4")), Err(EditError::Invalid(_))), "{text}");
    }
}

#[test]
fn what_cannot_be_added_to_is_said() {
    let text = "nodes:\n  ? n1\n  : {address: 10.0.0.1, role: manager}\n";
    let error = add(text, &node("n4", "10.0.0.4")).expect_err("refused");
    assert!(error.to_string().ends_with(N4), "{error}");
}

#[test]
fn a_role_is_written_where_it_was_inherited() {
    let set = |text: &str| set_role(Path::new("cluster.yml"), text, "n2", Role::Manager);
    let head = "defaults: {role: worker}\nnodes:\n  n1: {address: a, role: manager}\n";
    for (before, after) in [
        ("  n2: {address: b} # b\n", "  n2: {address: b, role: manager} # b\n"),
        ("  n2: b # b\n", "  n2: {address: b, role: manager} # b\n"),
        ("  n2:\n    address: b # b\n  n3: c\n", "  n2:\n    address: b # b\n    role: manager\n  n3: c\n"),
        ("  n2:\n    address: b", "  n2:\n    address: b\n    role: manager"),
        ("  n2: {address: b, role: worker}\n", "  n2: {address: b, role: manager}\n"),
        ("  n2: {address: b, \"role\": 'worker'}\n", "  n2: {address: b, \"role\": manager}\n"),
    ] {
        let new = set(&format!("{head}{before}")).unwrap_or_else(|error| panic!("{before}\n{error}"));
        assert_eq!(new, format!("{head}{after}"));
    }
    let alias = "nodes:\n  n1: &n {address: a, role: manager}\n  n2: {<<: *n, address: b}\n";
    assert_eq!(set(alias).expect("it is a manager"), alias);
    assert!(matches!(set("nodes: {n1: {address: a, role: manager}}"), Err(EditError::Unknown(_))));
}

#[test]
fn another_machine_takes_the_place() {
    let set = |text: &str, host: &str| {
        let text = format!("nodes:\n  n1: {{address: a, role: manager}}\n  n2:{text}\n");
        let new = set_host(Path::new("cluster.yml"), &text, "n2", &host.parse().expect("a host"))?;
        Ok::<_, EditError>(new.split("  n2:").nth(1).expect("the node").trim_end().to_owned())
    };
    for (before, host, after) in [
        (" {address: b, role: worker}", "pi@c:23", " {address: c, role: worker, user: pi, port: 23}"),
        ("\n    address: b # b\n    role: worker", "c", "\n    address: c # b\n    role: worker"),
        (" {address: b, role: worker, user: x}", "pi@c", " {address: c, role: worker, user: pi}"),
    ] {
        assert_eq!(set(before, host).unwrap_or_else(|error| panic!("{before}: {error}")), after);
    }
    let error = set(" {address: b, role: worker, mac: 'dc:a6:32:01:02:03'}", "c").expect_err("refused");
    assert!(error.to_string().contains("remove mac of the old machine"), "{error}");
}

#[test]
fn a_node_that_others_need_stays() {
    let remove = |text: &str| remove_node(Path::new("cluster.yml"), text, "n2");
    let nodes = "nodes:\n  n1: {address: a, role: manager}\n  n2: {address: b, role: worker}\n";
    let share = "shares:\n  data: {server: n2, path: /srv, clients: ['*']}\n";
    let address = "floating:\n  web: {address: 10.0.0.50, port: 80, on: [n1, 'n2']}\n";
    for (text, place) in [
        (format!("{nodes}{share}"), "5:18"),
        (format!("{share}{nodes}"), "2:18"),
        (format!("{nodes}{address}"), "5:48"),
    ] {
        let error = remove(&text).expect_err("refused").to_string();
        assert!(error.contains(&format!("cluster.yml:{place}: error: `n2` is still needed here")), "{error}");
    }
    assert!(matches!(remove("nodes: {n2: {address: a, role: manager}}"), Err(EditError::Invalid(_))));
    let kept = "nodes:\n  n1: {address: a, role: manager}\n";
    assert_eq!(remove(nodes).expect("removed"), kept);
    assert_eq!(
        remove(&nodes.replace("  n2", "  # the old one\n  n2").replace("r}\n", "r}\n    # its disk\n")).ok(),
        Some("nodes:\n  n1: {address: a, role: manager}\n    # its disk\n  # the old one\n".to_owned())
    );
}

#[test]
fn names_count_on() {
    for (names, free) in [
        (vec!["n1", "n2", "n3"], "n4"),
        (vec!["n1", "n3", "n2"], "n4"),
        (vec!["board-09"], "board-10"),
        (vec!["alpha", "beta"], "n1"),
        (vec!["n1", "alpha"], "n2"),
        (vec![], "n1"),
    ] {
        assert_eq!(free_name(names.iter().copied()), free, "{names:?}");
    }
}

proptest! {
    #[test]
    fn adding_keeps_every_old_line(count in 1usize..6, comment in "[a-z ]{0,9}", block: bool) {
        let entry = |index: usize| match block {
            true => format!("  n{index}: # {comment}\n    address: 10.0.0.{index}\n    role: manager\n"),
            false => format!("  n{index}: {{address: 10.0.0.{index}, role: manager}} # {comment}\n"),
        };
        let old = format!("# {comment}\nnodes:\n{}swarm: {{}}\n", (1..=count).map(entry).collect::<String>());
        let new = add(&old, &node("new", "n.lan")).expect("added");
        let kept: Vec<_> = new.lines().filter(|line| old.lines().any(|other| other == *line)).collect();
        prop_assert!(old.lines().all(|line| kept.contains(&line)));
        prop_assert_eq!(new.lines().count(), old.lines().count() + if block { 3 } else { 1 });
    }

    #[test]
    fn names_are_free(names in proptest::collection::vec("[a-z]{0,2}[0-9]{0,3}", 0..6)) {
        let free = free_name(names.iter().map(String::as_str));
        prop_assert!(!names.contains(&free));
    }
}

#[test]
fn a_first_login_is_added_in_the_style_of_the_node() {
    for (old, host_name, new) in [
        (
            "{address: a, role: manager} # mine",
            HostName::OfNode,
            "{address: a, role: manager, first_login: {}} # mine",
        ),
        ("a", HostName::Keep, "{address: a, first_login: {hostname: keep}}"),
        ("\n    address: a # mine", HostName::OfNode, "\n    address: a # mine\n    first_login: {}"),
    ] {
        let text = |node: &str| format!("name: home\ndefaults: {{role: manager}}\nnodes:\n  n1: {node}\n");
        let changed = add_first_login(Path::new("cluster.yml"), &text(old), "n1", host_name);
        assert_eq!(changed.unwrap_or_else(|error| panic!("{old}: {error}")), text(new));
    }
}
