use skep_agent::resource::Effect;
use skep_agent::resource::TextChange;

use super::*;
use crate::report::samples::{finding, node_names, nodes, swarm_plan};

const COLOURED: Surface = Surface { colour: true, width: Some(80), ..Surface::PLAIN };

/// This number of nodes. All of them answered.
fn all(number: usize) -> Nodes {
    Nodes::of(&nodes(number), 0)
}

fn line(title: &str) -> Description {
    Description { title: title.into(), text: None, effect: Effect::None }
}

fn section(name: PhaseName, rows: &[(&str, Description)]) -> Section {
    let row = |(node, what): &(&str, Description)| Row {
        stands_alone: false,
        node: (*node).into(),
        what: what.clone(),
        origin: vec![],
        later: None,
    };
    Section { name, rows: rows.iter().map(row).collect() }
}

fn silent() -> Plan {
    Plan::new(vec![])
}

fn engine_options() -> Description {
    Description {
        title: "change /etc/docker/daemon.json".into(),
        text: Some(TextChange {
            path: "/etc/docker/daemon.json".into(),
            before: Some("{\n  \"log-driver\": \"json-file\"\n}\n".into()),
            after: Some("{\n  \"log-driver\": \"local\",\n  \"debug\": false\n}\n".into()),
        }),
        effect: Effect::RestartsEngine,
    }
}

fn three_nodes() -> Vec<Section> {
    let packages = line("install apparmor docker.io nfs-common");
    let mount = Description {
        text: Some(TextChange {
            path: "/etc/systemd/system/mnt-shared.mount".into(),
            before: None,
            after: Some("[Mount]\nWhat=192.168.2.1:/\nWhere=/mnt/shared\n".into()),
        }),
        ..line("mount 192.168.2.1:/ at /mnt/shared")
    };
    vec![
        section(
            PhaseName::Packages,
            &[
                ("n1", packages.clone()),
                ("n1", line("install nfs-kernel-server")),
                ("n2", packages.clone()),
                ("n3", packages),
            ],
        ),
        section(
            PhaseName::Engine,
            &[
                ("n1", line("enable and start docker.service")),
                ("n2", engine_options()),
                ("n3", line("enable and start docker.service")),
            ],
        ),
        section(PhaseName::Mounts, &[("n2", mount.clone()), ("n3", mount)]),
    ]
}

#[test]
fn what_nodes_share_is_said_once() {
    insta::assert_snapshot!(render(&three_nodes(), &silent(), &all(3), &Surface::PLAIN));
}

#[test]
fn colours_show_what_disrupts_and_what_changes() {
    let text = render(&three_nodes(), &silent(), &all(3), &COLOURED);
    insta::assert_snapshot!(text.replace('\u{1b}', "^"));
    assert_eq!(
        anstream::adapter::strip_str(&text).to_string(),
        render(&three_nodes(), &silent(), &all(3), &Surface { colour: false, ..COLOURED })
    );
}

#[test]
fn what_is_only_known_later_is_said_so() {
    insta::assert_snapshot!(plan(&swarm_plan(), &all(3), &Surface::PLAIN));
}

#[test]
fn an_empty_plan_says_that_all_that_was_seen_is_well() {
    for (number, missed, wanted) in [
        (3, 0, "Nothing to do: 3 nodes are as the inventory wants."),
        (1, 0, "Nothing to do: 1 node is as the inventory wants."),
        (3, 1, "Nothing to do: 2 nodes are as the inventory wants. 1 node was not reached."),
        (3, 2, "Nothing to do: 1 node is as the inventory wants. 2 nodes were not reached."),
        (2, 2, "Nothing can be done: 2 nodes were not reached."),
    ] {
        assert_eq!(plan(&silent(), &Nodes::of(&nodes(number), missed), &Surface::PLAIN), wanted);
    }
}

#[test]
fn an_undo_with_nothing_to_do_does_not_speak_of_the_inventory() {
    let mut nodes = all(2);
    nodes.goal = Goal::Undo;
    let said = "Nothing to do: that run left nothing on 2 nodes that skep can undo.";
    assert_eq!(plan(&silent(), &nodes, &Surface::PLAIN), said);
}

#[test]
fn remarks_stand_at_the_end_the_worst_last() {
    let said = Plan {
        warnings: vec![finding(&[], "one manager survives no loss", "make it 3 managers")],
        problems: vec![finding(&["n3"], "its kernel has no NFS client (CONFIG_NFS_FS)", "")],
        refusals: vec![finding(&["n2"], "is in the foreign swarm abc", "run `docker swarm leave` there")],
        ..silent()
    };
    insta::assert_snapshot!(render(&three_nodes()[..1], &said, &all(3), &Surface::PLAIN));
}

#[test]
fn problems_are_counted_in_the_last_line() {
    let said = Plan { problems: vec![finding(&["n3"], "no NFS", "")], ..silent() };
    let last = |sections: &[Section]| {
        let text = render(sections, &said, &all(3), &Surface::PLAIN);
        text.lines().last().unwrap_or_default().to_owned()
    };
    assert_eq!(last(&[]), "Nothing can be done; 1 error cannot be resolved by skep.");
    assert_eq!(last(&three_nodes()[..1]), "Plan: 4 changes on 3 nodes; 1 error cannot be resolved by skep.");
}

#[test]
fn a_hundred_nodes_and_long_texts_stay_readable() {
    let all = nodes(100);
    let long = line(
        "install apparmor containerd docker.io iptables nfs-common nfs-kernel-server runc tini xz-utils",
    );
    let everywhere: Vec<_> = all.iter().map(|node| (node.0.as_str(), long.clone())).collect();
    let mut some = vec![];
    for node in all.iter().step_by(7).chain(&all[50..80]) {
        some.push((node.0.as_str(), Description { effect: Effect::RestartsEngine, ..long.clone() }));
    }
    let sections = [section(PhaseName::Packages, &everywhere), section(PhaseName::Engine, &some)];
    insta::assert_snapshot!(render(
        &sections,
        &silent(),
        &Nodes::of(&all, 0),
        &Surface { width: Some(80), ..Surface::PLAIN }
    ));
}

#[test]
fn names_of_any_alphabet_keep_the_columns() {
    let rows = [("küche", line("install docker.io")), ("日本", line("install nfs-common"))];
    let nodes = Nodes::of(&node_names(&["küche", "日本"]), 0);
    insta::assert_snapshot!(render(
        &[section(PhaseName::Packages, &rows)],
        &silent(),
        &nodes,
        &Surface::PLAIN
    ));
}

#[test]
fn no_text_of_a_host_steers_the_terminal() {
    let evil = Description { effect: Effect::Stops("\u{1b}[2Jx".into()), ..line("write \u{9b}31m\r\u{7}it") };
    let text =
        render(&[section(PhaseName::Kernel, &[("n\u{1b}c1", evil)])], &silent(), &all(1), &Surface::PLAIN);
    assert!(!text.contains(|c: char| c.is_control() && c != '\n'), "{text:?}");
}

#[test]
fn the_steps_of_a_move_keep_their_order() {
    use skep_plan::plan::backup::BackupAction::{AwaitStop, Check, RemoveCopy};
    let (wait, remove) = (AwaitStop { volumes: Vec::new() }, RemoveCopy { volume: "db".to_owned() });
    let actions = [("n1", wait.clone()), ("n1", remove), ("n2", wait), ("n1", Check), ("n2", Check)];
    let steps = actions.map(|(node, action)| Step { node: node.into(), action: Action::Backup(action) });
    let sections = sections(&Plan::of(PhaseName::Backup, steps.into()));
    let sizes: Vec<_> = groups(&sections[0].rows, &[]).iter().map(|group| group.nodes.len()).collect();
    assert_eq!(sizes, [1, 1, 1, 2]);
}
