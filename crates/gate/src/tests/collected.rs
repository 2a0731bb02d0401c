//! Plans with the facts that the collector asks for. `tests/recorded` does that for each command, on a whole home.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use futures_util::FutureExt;
use skep_agent::backup::volume::Volume;
use skep_agent::facts::hardware::Hardware;
use skep_agent::facts::projects::ProjectContainer;
use skep_plan::plan::backup::BackupAction;
use skep_stack::convert::{self, Stack, convert};
use skep_stack::listeners::Listener;
use skep_stack::load::Project;
use skep_stack::plan::Options;
use skep_volumes::Catalog;
use skep_volumes::left_behind::Departure;

use super::*;
use crate::collect::collect;
use crate::deployment::Deployment;

/// How a command reaches the nodes.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Access {
    /// It has read all hosts before it plans.
    Hosts,
    /// It has the limited login of `skep serve`.
    Limited,
}

/// What the nodes answer: n3 lacks the stick, the settings of `app` and its image. The settings of `db` are gone from n2.
struct Recorded(Access);

impl Recorded {
    fn hardware(node: &NodeName) -> Hardware {
        let missing = if node.0 == "n3" { vec!["/dev/stick".into()] } else { Vec::new() };
        Hardware { missing, ..Hardware::default() }
    }

    fn lacks(node: &NodeName, path: &Path) -> bool {
        let absent = [("n2", "/etc/db.ini"), ("n3", "/etc/app.ini"), ("n3", "/dev/stick")];
        absent.iter().any(|(own, gone)| node.0 == *own && path.as_os_str() == *gone)
    }
}

impl Source for Recorded {
    async fn task_files(
        &self,
        services: &[&str],
        nodes: &BTreeSet<NodeName>,
    ) -> BTreeMap<NodeName, TaskFiles> {
        let answer = |node: &NodeName| {
            let mut files = if node.0 == "n2" { Home::files_on_n2() } else { TaskFiles::default() };
            files.anonymous.retain(|volume| services.contains(&&*volume.service));
            if node.0 == "n2" && services.contains(&"db") {
                files.lost_binds.push("/etc/db.ini".into());
            }
            (node.clone(), TaskFiles { hardware: Some(Self::hardware(node)), ..files })
        };
        nodes.iter().map(answer).collect()
    }

    async fn survey(&self, paths: &Paths) -> BTreeMap<NodeName, Survey> {
        if self.0 == Access::Limited {
            return BTreeMap::new();
        }
        let answer = |(node, paths): (&NodeName, &BTreeSet<PathBuf>)| {
            let absent = paths.iter().filter(|path| Self::lacks(node, path)).cloned().collect();
            (node.clone(), Survey { absent, hardware: Self::hardware(node) })
        };
        paths.iter().map(answer).collect()
    }

    async fn catalog(&self, _: BTreeMap<NodeName, Departure>) -> Option<Catalog> {
        let volume = Volume { name: "photos".into(), ..Volume::default() };
        Some(Catalog { volumes: [("n2".into(), vec![volume])].into(), ..Catalog::default() })
    }

    async fn project_ports(&self, nodes: &BTreeSet<NodeName>) -> BTreeMap<NodeName, Vec<Listener>> {
        let taken = Listener { port: "81/tcp".into(), program: "the project home".into(), is_local: false };
        nodes.iter().map(|node| (node.clone(), vec![taken.clone()])).collect()
    }

    async fn unobtainable(&self, questions: &[ImageQuestion]) -> Obstacles {
        let blocked = questions.iter().filter(|it| it.node.0 == "n3" && it.image == "app");
        blocked.map(|it| ((it.node.clone(), it.image.clone()), "no registry".to_owned())).collect()
    }
}

/// The home, in which `db` and `app` also bind their settings.
fn home() -> Home {
    let mut home = Home::new();
    for service in &mut home.swarm.services[..2] {
        let mut spec = service.spec().clone();
        spec.add_bind(&format!("/etc/{}.ini", spec.name()), "/settings", true);
        service.edit(|json| json["Spec"] = spec.json().clone());
    }
    home
}

fn on_n2(actions: impl IntoIterator<Item = SwarmAction>) -> Plan {
    plan("n2", actions.into_iter().map(Action::Swarm))
}

/// Brings a folder of a disk to n3, with two services.
fn arrival() -> Plan {
    let (volume, volumes) = ("/mnt/disk/a".to_owned(), vec!["/mnt/disk/a".to_owned()]);
    let pin = |service: &str| BackupAction::Pin { service: service.into(), volumes: volumes.clone() };
    let label = BackupAction::Label {
        node_id: "n3".into(),
        name: "n3".into(),
        volumes: volumes.clone(),
        value: Some("here".into()),
    };
    plan(
        "n3",
        [pin("db"), pin("app"), BackupAction::Swap { volume, replaces: false, labels: [].into() }, label]
            .map(Action::Backup),
    )
}

/// The files of the stack: `db` has become `store`, `dns` has another image, `app` another variable, and `notes` is new.
fn next_files(home: &Home) -> Stack {
    let service = |from: usize, name: &str, edit: fn(&mut Value)| {
        let mut spec = home.swarm.services[from].spec().json().clone();
        spec["Name"] = name.into();
        edit(&mut spec["TaskTemplate"]["ContainerSpec"]);
        let image = Spec::of(&spec).image().to_owned();
        let mut service = convert::Service::default();
        service.key = name.into();
        service.name = name.into();
        service.image = image;
        service.spec = spec;
        service
    };
    let services = vec![
        service(0, "store", |_| {}),
        service(1, "app", |container| container["Env"] = json!(["NEW=1"])),
        service(2, "dns", |container| container["Image"] = "dns:2".into()),
        service(0, "notes", |container| {
            *container = json!({"Image": "notes", "Mounts": [{"Type": "volume", "Source": "notes"}]})
        }),
    ];
    Stack { name: "web".into(), services, ..Stack::default() }
}

fn deployed<T>(home: &Home, judge: impl FnOnce(&StackChange, Origin<'_>) -> T) -> T {
    let deployment = Deployment {
        stack: &next_files(home),
        swarm: &home.swarm,
        inventory: home.world.view().inventory,
        options: &Options { prune: true, ..Options::default() },
        commit: None,
        facts: Default::default(),
    };
    let draft = deployment.plan();
    judge(&draft.change, Origin::Deployment(&draft))
}

#[test]
fn the_limited_login_finds_missing_paths_and_devices_too() {
    let home = home();
    let no_hosts = BTreeMap::new();
    let mut input = GateInput::new(&home.swarm, Home::layout(), &no_hosts);
    let restart = StackChange::restart(&Vec::from_iter(&home.swarm.services), &home.swarm);
    let verdict = collect(&restart, &mut input, &Recorded(Access::Limited)).now_or_never().unwrap();
    let all = format!("{:?}", [verdict.warnings, verdict.refusals]);
    assert!(!verdict.pins.is_empty() && all.contains("/etc/db.ini") && all.contains("stick"), "{all}");
}

#[test]
fn data_do_not_move_to_a_node_that_lacks_a_bound_path() {
    let mut home = Home::new();
    home.swarm.services[1].edit(|json| {
        json["Spec"]["TaskTemplate"]["ContainerSpec"]["Mounts"] = json!(
            ["/dev/stick", "/mnt/disk/films", "/srv/app.ini"]
                .map(|path| json!({"Type": "bind", "Source": path, "ReadOnly": true}))
        )
    });
    let absent = ["/dev/stick", "/mnt/disk/films", "/srv/app.ini"].map(PathBuf::from).into();
    let mut input = home.input_with(without_anonymous_volumes);
    input.facts.absent = [("n3".into(), absent)].into();
    let advised = |all: &[Finding]| {
        let own = all.iter().filter(|it| it.message.starts_with("app cannot start on n3"));
        Vec::from_iter(own.map(|it| it.help().split(' ').next().unwrap().to_owned()))
    };
    assert_eq!(advised(&check(&arrival(), &input).plan().refusals), ["connect", "add", "copy"]);
    assert_eq!(advised(&check(&arrival(), &home.input()).plan().refusals), [""; 0]);
    // Another safeguard has warned of the stick.
    let drain = check(&on_n2([set("drain")]), &input).plan().clone();
    assert_eq!((advised(&drain.warnings), drain.refusals.len()), (vec!["add".into(), "copy".into()], 0));
}

#[test]
fn a_renamed_service_needs_its_image_before_the_old_one_is_removed() {
    let home = Home::new();
    let needs = deployed(&home, |change, _| change.forecast(&home.input(), &[]).new_images);
    assert!(!needs["db:latest"].replacing.is_empty(), "{needs:?}");
}

#[test]
fn a_commit_starts_no_service_beside_one_that_was_renamed_by_hand() {
    let stack = |key: &str| {
        let text = format!(
            "services: {{{key}: {{image: 'localhost/db:1', volumes: ['rows:/rows']}}}}\nvolumes: {{rows: }}"
        );
        convert(&Project::of_text(&text, Default::default()), "shop").0
    };
    let (mut home, world) = (Home::new(), World::new("home").manager("n1"));
    home.swarm.services = vec![json!({"ID": "store", "Spec": stack("store").services[0].spec}).into()];
    let deployment = Deployment {
        stack: &stack("db"),
        swarm: &home.swarm,
        inventory: world.view().inventory,
        options: &Options { prune: true, kept: vec!["shop_store".to_owned()], ..Options::default() },
        commit: Some("f037864"),
        facts: Default::default(),
    };
    let decision = check(&deployment.plan().change, &home.input());
    let problems = &decision.plan().planned.shown.problems;
    let is_it = |it: &Finding| it.message.contains("beside shop_store") && it.help().contains("push it");
    assert!(problems.iter().any(is_it), "{problems:?}");
}

#[test]
fn a_project_is_named_and_awaited_if_its_engine_stops_but_not_in_a_drain() {
    let mut home = Home::new();
    let projects = &mut home.world.hosts.get_mut(&"n2".into()).unwrap().facts.surroundings.projects;
    projects.notes.push(include_str!("../../../../tests/fixtures/project/note-v1.json").to_owned());
    projects.containers.push(ProjectContainer {
        project: "home".into(),
        service: "db".into(),
        status: "Up 2 days".into(),
        ..ProjectContainer::default()
    });
    let judged = |plan: Plan| {
        let verdict = check(&plan, &home.input()).verdict().clone();
        let rows = verdict.table.into_iter().filter(|row| row.service.starts_with("home_"));
        let awaited = verdict.projects.iter().map(|(_, note)| format!("; awaits {}", note.label()));
        String::from_iter(rows.map(|row| row.what).chain(awaited))
    };
    assert_eq!(judged(on_n2([set("drain")])), "");
    assert_eq!(
        judged(on_n2([SwarmAction::RestartEngine { node_id: "n2".into() }])),
        "stops with the engine of n2; awaits db"
    );
    assert_eq!(judged(plan("n2", [Action::PowerOff])), "stops with n2");
    assert_eq!(judged(plan("n3", [Action::PowerOff])), "");
}

#[test]
fn data_do_not_move_to_a_node_on_which_a_project_has_the_port() {
    for (port, is_refused) in [(81, true), (82, false)] {
        let mut home = Home::new();
        let ports = json!({"Ports": [{"PublishedPort": port, "PublishMode": "host"}]});
        home.swarm.services[1].edit(|json| json["Spec"]["EndpointSpec"] = ports.clone());
        let verdict =
            collect(&arrival(), &mut home.input(), &Recorded(Access::Hosts)).now_or_never().unwrap();
        let is_it =
            |it: &Finding| it.message.ends_with("on n3, because the project home has the port 81/tcp");
        assert_eq!(verdict.refusals.iter().any(is_it), is_refused);
    }
}
