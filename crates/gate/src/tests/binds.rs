//! Nodes that lack a path which a service binds.

use skep_plan::plan::backup::BackupAction;

use super::*;

/// The refusals, the warnings about paths, and the table, if these nodes lack a path.
fn said(plan: &impl Subject, home: &Home, path: &str, nodes: &[&str]) -> String {
    let absent = nodes.iter().map(|node| (NodeName::from(*node), [PathBuf::from(path)].into())).collect();
    let mut input = home.input_with(without_anonymous_volumes);
    input.facts.absent = absent;
    let Verdict { refusals, warnings, table, .. } = check(plan, &input).verdict().clone();
    let refusals = refusals.iter().map(|it| format!("error: {}\n", it.message));
    let warnings = warnings.iter().filter(|it| it.message.contains("cannot start"));
    let warnings = warnings.map(|it| format!("warning: {}\n", it.message));
    refusals.chain(warnings).chain(table.iter().map(|it| format!("{} {}\n", it.service, it.what))).collect()
}

fn restart(home: &Home, service: &str) -> StackChange {
    StackChange::restart(&[home.swarm.service(service).unwrap()], &home.swarm)
}

#[test]
fn a_restart_is_refused_only_if_a_task_has_no_node_with_the_path() {
    let home = Home::new();
    for (service, path, nodes, expected) in [
        ("db", "/srv/db", &["n2"][..], "error: db cannot start again on n2"),
        ("app", "/dev/stick", &["n2", "n3"], "error: app cannot start again on n2 and n3"),
        ("app", "/dev/stick", &["n2"], "warning: app cannot start again on n2"),
        ("dns", "/etc/localtime", &["n3"], "error: dns cannot start again on n3"),
        ("dns", "/etc/localtime", &[], "dns restarts"),
    ] {
        let said = said(&restart(&home, service), &home, path, nodes);
        assert!(said.starts_with(expected), "{expected}: {said}");
    }
}

#[test]
fn a_node_that_the_swarm_may_try_is_named_and_a_service_without_another_one_stays_down() {
    let mut home = Home::new();
    home.add("site", "/etc/site.ini", &["n2"]);
    let warning = "warning: site cannot start on n3";
    let restarted = said(&restart(&home, "site"), &home, "/etc/site.ini", &["n3"]);
    assert!(restarted.starts_with(warning) && restarted.contains("site restarts"), "{restarted}");
    let drained = said(&plan("n2", [Action::Swarm(set("drain"))]), &home, "/etc/site.ini", &["n3"]);
    assert!(
        drained.starts_with(warning) && drained.contains("site stays down: /etc/site.ini is missing"),
        "{drained}"
    );
}

#[test]
fn a_restore_stops_no_service_that_could_not_start_again() {
    let mut home = Home::new();
    let volumes = vec!["data".to_owned()];
    home.add_with("site", "/etc/site.ini", &["n2"], |spec| {
        skep_stack::pins::add(Spec::of_mut(spec), &volumes);
    });
    home.swarm.members[1].set_label("skep.volume.data", "here");
    let label = |value: &str| {
        let value = Some(value.to_owned());
        Action::Backup(BackupAction::Label {
            node_id: "n2".into(),
            name: "n2".into(),
            volumes: volumes.clone(),
            value,
        })
    };
    let restore = plan("n2", [label("restoring"), label("here")]);
    assert!(
        said(&restore, &home, "/etc/site.ini", &["n2"]).starts_with("error: site cannot start again on n2")
    );
    assert_eq!(said(&restore, &home, "/etc/site.ini", &[]), "site stops on n2\n");
}
