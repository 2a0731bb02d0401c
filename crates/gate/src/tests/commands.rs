//! Every command against every safeguard, through the collector and with recorded answers of the nodes. A new command or
//! safeguard does not compile until it is in this table, and a new action does not until it has its `on_tasks`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use futures_util::FutureExt;
use skep_agent::backup::volume::Volume;
use skep_agent::facts::hardware::Hardware;
use skep_agent::facts::projects::ProjectContainer;
use skep_event::Command;
use skep_inventory::model::Role;
use skep_plan::plan::backup::BackupAction;
use skep_stack::convert::{self, Stack, convert};
use skep_stack::load::Project;
use skep_stack::plan::Options;
use skep_volumes::Catalog;
use skep_volumes::left_behind::Departure;

use super::*;
use crate::collect::collect;
use crate::deployment::Deployment;
use crate::safeguards::OF_TASKS;

const NAMES: [&str; OF_TASKS.len()] = [
    "data",
    "replaced",
    "unpinned",
    "behind",
    "place",
    "start-first",
    "grace",
    "image",
    "anonymous",
    "containers",
    "writer",
    "hardware",
    "binds",
    "files",
    "address",
    "projects",
    "unread",
];

/// How a command reaches the nodes.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Access {
    /// It has read all hosts before it plans.
    Hosts,
    /// It has only asked a manager, and connects to other nodes when it needs them.
    Manager,
    /// The same with the limited login of `skep serve`.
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

/// The safeguards that warn, refuse or add work. A question to the collector does not count.
fn acting(plan: &impl Subject, access: Access, origin: Origin<'_>) -> String {
    let home = home();
    let no_hosts = BTreeMap::new();
    let hosts = if access == Access::Hosts { home.world.view().hosts } else { &no_hosts };
    let mut input = GateInput::new(&home.swarm, Home::layout(), hosts).with_origin(origin);
    collect(plan, &mut input, &Recorded(access)).now_or_never().expect("recorded answers do not wait");
    let mut pins = plan.own_pins();
    let mut acting = Vec::new();
    for (name, judge) in NAMES.into_iter().zip(OF_TASKS) {
        let mut verdict = Verdict::default();
        judge(&input, &plan.forecast(&input, &pins), &mut verdict);
        pins.extend(verdict.pins.clone());
        verdict.paths.clear();
        verdict.questions.clear();
        if verdict != Verdict::default() {
            acting.push(name);
        }
    }
    acting.join(" ")
}

fn of_hosts(plan: Plan) -> String {
    acting(&plan, Access::Hosts, Origin::Swarm)
}

fn on_n2(actions: impl IntoIterator<Item = SwarmAction>) -> Plan {
    plan("n2", actions.into_iter().map(Action::Swarm))
}

fn at_n2(actions: impl IntoIterator<Item = SwarmAction>) -> String {
    of_hosts(on_n2(actions))
}

fn of_services(change: &StackChange, access: Access) -> String {
    acting(change, access, Origin::Swarm)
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

macro_rules! table {
    ($($($command:ident)|+: $($found:expr),* => $expected:expr;)*) => {
        let _is_complete = |command: Command| match command { $($(Command::$command)|+ |)* Command::Other(_) => {} };
        let mut wrong = Vec::new();
        $(for found in [$($found),*] {
            if found != $expected {
                wrong.push(format!("{}: {found}", stringify!($($command)+)));
            }
        })*
        assert_eq!(wrong, [""; 0]);
    };
}

#[test]
fn each_command_meets_the_safeguards_that_its_steps_concern() {
    use Access::{Limited, Manager};
    use SwarmAction::*;
    const MOVES: &str = "data place image anonymous hardware binds address";
    const LEAVES: &str = "data behind place image anonymous hardware binds address";
    const DEPLOYS: &str = "data unpinned place image anonymous writer hardware address";
    let home = home();
    let id = || "n2".to_owned();
    let root = || PathBuf::from("/var/lib/docker");
    let role = Role::Worker;
    let advertise = skep_world::ip(2);
    let turn = at_n2([Drain { node_id: id() }, Undrain { node_id: id() }]);
    let restart = StackChange::restart(&Vec::from_iter(&home.swarm.services), &home.swarm);
    let spread = StackChange { spreads: true, ..restart.clone() };
    let revive = Revive { root: root(), advertise, from_backup: true, locked: false };
    let deploy = |access| deployed(&home, |change, origin| acting(change, access, origin));
    table! {
        Up | Plan | Undo | UndoPlan: turn.clone(), at_n2([relabel("n2")]), at_n2([RestartEngine { node_id: id() }]) => MOVES;
        Upgrade | UpgradePlan | NodeReboot | StackRecreateVolumes: turn => MOVES;
        NodeDrain: at_n2([set("drain")]) => LEAVES;
        NodeRm | SwarmLeave: at_n2([Leave { node_id: id(), role }]) => LEAVES;
        NodePromote | NodeDemote: at_n2([Promote { node_id: id() }]), at_n2([Rejoin { node_id: id(), role, advertise }]) => MOVES;
        NodeReplace: at_n2([Forget { node_id: id(), manager: false }]) => "data behind place image anonymous hardware binds";
        SwarmBackup: at_n2([SaveState { root: root() }]) => MOVES;
        SwarmRestore | SwarmRecover: at_n2([SetAside { root: root() }]), at_n2([revive]) => MOVES;
        Shutdown: at_n2([PauseTasks]) => "data behind place anonymous";
        VolumeMove | VolumeRestore | VolumeUse: of_hosts(arrival()) => "data place image anonymous hardware binds";
        StackDeploy | StackDiff: deploy(Manager), deploy(Limited) => DEPLOYS;
        // These read no host, so only the collector can let `hardware` and `binds` act.
        StackRestart | StackRollback | StackSpread: of_services(&restart, Manager), of_services(&spread, Manager) => MOVES;
        Serve: of_services(&restart, Limited) => MOVES;
        StackRm: of_services(&StackChange::remove("web", &home.swarm), Manager) => "data place anonymous address";
        NodeAdd: of_hosts(plan("n4", [Action::Swarm(Join { role, advertise })])) => "";
        NodeActivate | Start: at_n2([set("active"), ResumeTasks { node_ids: vec![id()] }]) => "";
        SwarmLock | SwarmRotateTokens | SwarmRotateCa: at_n2([SetLock { on: true }, ReplaceUnlockKey, ReplaceTokens, ReplaceRoot]) => "";
        VolumeBackup | VolumeRepair: of_hosts(plan("n2", [Action::Backup(BackupAction::Check)])) => "";
        // These have no plan, and change no service.
        SwarmUnlock | ImagePush | ImageRm | ImagePrune | Bundle | Status | Audit | Ssh | Outdated
            | StackLs | StackPs | StackLogs | StackExec | VolumeLs | ImageLs: of_hosts(Plan::default()) => "";
    }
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
    let input = home.input_with(|facts| facts.absent = [("n3".into(), absent)].into());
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

/// The recorded answers without those of one node.
struct Without(NodeName);

impl Source for Without {
    async fn task_files(
        &self,
        services: &[&str],
        nodes: &BTreeSet<NodeName>,
    ) -> BTreeMap<NodeName, TaskFiles> {
        let mut answers = Recorded(Access::Hosts).task_files(services, nodes).await;
        answers.remove(&self.0);
        answers
    }

    async fn survey(&self, paths: &Paths) -> BTreeMap<NodeName, Survey> {
        let mut answers = Recorded(Access::Hosts).survey(paths).await;
        answers.remove(&self.0);
        answers
    }

    async fn catalog(&self, departures: BTreeMap<NodeName, Departure>) -> Option<Catalog> {
        Recorded(Access::Hosts).catalog(departures).await
    }

    async fn unobtainable(&self, questions: &[ImageQuestion]) -> Obstacles {
        Recorded(Access::Hosts).unobtainable(questions).await
    }
}

#[test]
fn a_node_that_does_not_answer_costs_no_pin_and_is_named() {
    fn check(home: &Home, plan: &impl Subject) {
        let without = |node: &str| {
            let mut input = GateInput::new(&home.swarm, Home::layout(), home.world.view().hosts);
            collect(plan, &mut input, &Without(node.into())).now_or_never().unwrap()
        };
        let names = |verdict: &Verdict, node| {
            verdict.warnings.iter().any(|it| it.message.contains(&format!("cannot read {node}")))
        };
        let whole = without("none");
        assert!(!whole.pins.is_empty());
        for node in ["n2", "n3"] {
            let verdict = without(node);
            assert!(whole.pins.iter().all(|pin| verdict.pins.contains(pin)), "{node}");
            assert!(names(&verdict, node) && !names(&whole, node), "{node}: {:?}", verdict.warnings);
        }
    }
    let home = home();
    check(&home, &on_n2([set("drain")]));
    check(&home, &StackChange::restart(&Vec::from_iter(&home.swarm.services), &home.swarm));
}
