use skep_agent::resource::{Change, Description, Effect, TextChange, dropin, packages};
use skep_plan::plan::{Origin, PhaseName, Plan, Step};

use super::groups::{TurnRows, groups};
use super::rows::Row;
use super::steps::Section;
use super::*;
use crate::report::samples::{finding, node_names, nodes, swarm_plan};
use crate::report::seen::Goal;

const COLOURED: Surface = Surface { colour: true, width: Some(80), ..Surface::PLAIN };

/// This number of nodes. All of them answered.
fn all(number: usize) -> Nodes {
    Nodes::of(&nodes(number), 0)
}

fn line(title: &str) -> Description {
    Description { title: title.into(), text: None, effect: Effect::None }
}

fn section(name: PhaseName, rows: &[(&str, Description)]) -> Section {
    let rows = rows.iter().map(|(node, what)| Row::new((*node).into(), what.clone())).collect();
    Section { heading: name.to_string(), groups: groups(vec![TurnRows::Together(rows)]) }
}

fn render(sections: &[Section], nodes: &Nodes, surface: &Surface) -> String {
    let columns = Columns::of(sections.iter(), &nodes.all, surface);
    Vec::from_iter(sections.iter().flat_map(|section| columns.lines(section))).join("\n")
}

fn plan(plan: &Plan, nodes: &Nodes, surface: &Surface) -> String {
    PlanText::of(plan.clone()).whole(nodes, surface)
}

fn one_change(change: Change) -> Plan {
    Plan::of(PhaseName::Engine, vec![Step::change(&"n1".into(), change)])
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
    insta::assert_snapshot!(render(&three_nodes(), &all(3), &Surface::PLAIN));
}

#[test]
fn colours_show_what_disrupts_and_what_changes() {
    let text = render(&three_nodes(), &all(3), &COLOURED);
    insta::assert_snapshot!(text.replace('\u{1b}', "^"));
    assert_eq!(
        anstream::adapter::strip_str(&text).to_string(),
        render(&three_nodes(), &all(3), &Surface { colour: false, ..COLOURED })
    );
}

#[test]
fn what_is_only_known_later_is_said_so() {
    insta::assert_snapshot!(plan(&swarm_plan(), &all(3), &Surface { verbose: true, ..Surface::PLAIN }));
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
    let said = "Nothing to do: skep can undo nothing of that run on 2 nodes.";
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
    insta::assert_snapshot!(plan(&said, &all(3), &Surface::PLAIN));
}

#[test]
fn problems_are_counted_in_the_last_line() {
    let last = |steps: Plan| {
        let text =
            plan(&Plan { problems: vec![finding(&["n3"], "no NFS", "")], ..steps }, &all(3), &Surface::PLAIN);
        text.lines().last().unwrap_or_default().to_owned()
    };
    assert_eq!(last(silent()), "Nothing can be done; 1 error cannot be resolved by skep.");
    let restart = one_change(Change::Daemon(skep_agent::resource::daemon::Change::restart()));
    assert_eq!(
        last(restart),
        "Plan: 1 change on 1 node; on n1: restarts docker, and every container on the host with it; 1 error cannot be resolved by skep."
    );
}

#[test]
fn a_hundred_nodes_and_long_texts_stay_readable() {
    let all = nodes(100);
    let long = line(
        "install apparmor containerd docker.io iptables nfs-common nfs-kernel-server runc tini xz-utils",
    );
    let everywhere: Vec<_> = all.iter().map(|node| (node.0.as_str(), long.clone())).collect();
    let mut some = vec![];
    for node in all[..50].iter().step_by(7).chain(&all[50..80]) {
        some.push((node.0.as_str(), Description { effect: Effect::RestartsEngine, ..long.clone() }));
    }
    let sections = [section(PhaseName::Packages, &everywhere), section(PhaseName::Engine, &some)];
    insta::assert_snapshot!(render(
        &sections,
        &Nodes::of(&all, 0),
        &Surface { width: Some(80), ..Surface::PLAIN }
    ));
}

#[test]
fn names_of_any_alphabet_keep_the_columns() {
    let rows = [("küche", line("install docker.io")), ("日本", line("install nfs-common"))];
    let nodes = Nodes::of(&node_names(&["küche", "日本"]), 0);
    insta::assert_snapshot!(render(&[section(PhaseName::Packages, &rows)], &nodes, &Surface::PLAIN));
}

#[test]
fn no_text_of_a_host_steers_the_terminal() {
    let evil = Description { effect: Effect::Stops("\u{1b}[2Jx".into()), ..line("write \u{9b}31m\r\u{7}it") };
    let text = render(&[section(PhaseName::Kernel, &[("n\u{1b}c1", evil)])], &all(1), &Surface::PLAIN);
    assert!(!text.contains(|c: char| c.is_control() && c != '\n'), "{text:?}");
}

#[test]
fn a_text_is_shown_if_it_is_the_users_or_overwrites_a_change() {
    let shows = |before: Option<&str>, template: &str| {
        let file = TextChange::between("/etc/x.conf", before, Some("kept\nnew\n"));
        let mut plan =
            one_change(Change::Dropin(dropin::Change { unit: "x".to_owned(), file, restart: false }));
        plan.origins.push(Origin {
            node: "n1".into(),
            path: "/etc/x.conf".into(),
            lines: vec![template.to_owned()],
        });
        let text = PlanText { own_texts: ["by skep\n".to_owned()].into(), ..PlanText::of(plan) };
        text.whole(&all(1), &Surface::PLAIN).contains("+new")
    };
    for before in [None, Some("kept\n"), Some("by skep\n")] {
        assert!(!shows(before, "x.j2:1"), "{before:?}");
    }
    assert!(shows(Some("by skep\nby hand\n"), "x.j2:1"));
    assert!(shows(None, "templates/x.j2:1"));
}

#[test]
fn many_packages_are_counted() {
    let install = ["apparmor", "docker.io", "git", "iptables", "restic"].map(str::to_owned).into();
    let steps = one_change(Change::Packages(packages::Change { install, ..Default::default() }));
    assert!(
        plan(&steps, &all(1), &Surface::PLAIN)
            .starts_with("engine  n1  install docker.io and 4 more packages\n")
    );
    assert!(plan(&steps, &all(1), &Surface { verbose: true, ..Surface::PLAIN }).contains("iptables, restic"));
}
