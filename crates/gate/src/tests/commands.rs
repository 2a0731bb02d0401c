//! Every command against every safeguard. A new command or safeguard does not compile until it is in this table, and a new
//! action does not until it has its `on_tasks`.

use skep_event::Command;
use skep_inventory::model::Role;
use skep_plan::plan::backup::BackupAction;
use skep_stack::convert::convert;
use skep_stack::load::Project;
use skep_stack::plan::{Options, ServiceAction};

use super::*;
use crate::deployment::Deployment;

const NAMES: [&str; SAFEGUARDS.len()] =
    ["data", "place", "image", "anonymous", "writer", "hardware", "binds", "files", "address"];
const MOVES: &str = "data place image anonymous hardware binds address";

/// The safeguards that add something to a plan.
fn acting(plan: &impl Subject) -> String {
    let home = Home::new();
    let input = home.input();
    let acts = |(_, judge): &(&str, Safeguard)| {
        let mut verdict = Verdict::default();
        judge(&input, &plan.forecast(&input, &[]), &mut verdict);
        verdict != Verdict::default()
    };
    Vec::from_iter(NAMES.into_iter().zip(SAFEGUARDS).filter(acts).map(|(name, _)| name)).join(" ")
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

/// Renames `db`, and changes the others.
fn renaming(mut change: StackChange) -> StackChange {
    change.is_without_files = false;
    change.planned.shown.services[0].fate = ServiceAction::Removed;
    change.planned.work[0].running = None;
    change.planned.work[0].spec["Name"] = "store".into();
    change
}

macro_rules! table {
    ($($($command:ident)|+: $($plan:expr),* => $expected:expr;)*) => {
        let _is_complete = |command: Command| match command { $($(Command::$command)|+ |)* Command::Other(_) => {} };
        $(for found in [$(acting(&$plan)),*] {
            assert_eq!(found, $expected, stringify!($($command)+));
        })*
    };
}

#[test]
fn each_command_meets_the_safeguards_that_its_steps_concern() {
    use SwarmAction::*;
    let (swarm, id, root) = (Home::new().swarm, || "n2".to_owned(), || "/var/lib/docker".into());
    let (role, advertise) = (Role::Worker, skep_world::ip(2));
    let turn = on_n2([Drain { node_id: id() }, Undrain { node_id: id() }]);
    let restart = StackChange::restart(&Vec::from_iter(&swarm.services), &swarm);
    let revive = Revive { root: root(), advertise, from_backup: true, locked: false };
    table! {
        Up | Plan | Undo | UndoPlan: turn, on_n2([relabel("n2")]), on_n2([RestartEngine { node_id: id() }]) => MOVES;
        Upgrade | UpgradePlan | StackRecreateVolumes: turn => MOVES;
        NodeDrain: on_n2([set("drain")]) => MOVES;
        NodeRm | SwarmLeave: on_n2([Leave { node_id: id(), role }]) => MOVES;
        NodePromote | NodeDemote: on_n2([Promote { node_id: id() }]), on_n2([Rejoin { node_id: id(), role, advertise }]) => MOVES;
        NodeReplace: on_n2([Forget { node_id: id(), manager: false }]) => "data place image anonymous hardware binds";
        SwarmBackup: on_n2([SaveState { root: root() }]) => MOVES;
        SwarmRestore | SwarmRecover: on_n2([SetAside { root: root() }]), on_n2([revive]) => MOVES;
        Shutdown: on_n2([PauseTasks]) => "data place anonymous";
        VolumeMove | VolumeRestore | VolumeUse: arrival() => "data place image anonymous hardware binds";
        StackDeploy | StackDiff | Serve: renaming(restart.clone()) => "data place image anonymous writer hardware address";
        StackRestart | StackRollback | StackSpread: restart, StackChange { spreads: true, ..restart.clone() } => MOVES;
        StackRm: StackChange::remove("web", &swarm) => "data place anonymous address";
        NodeAdd: plan("n4", [Action::Swarm(Join { role, advertise })]) => "";
        NodeActivate | Start: on_n2([set("active"), ResumeTasks { node_ids: vec![id()] }]) => "";
        SwarmLock | SwarmRotateTokens | SwarmRotateCa: on_n2([SetLock { on: true }, ReplaceUnlockKey, ReplaceTokens, ReplaceRoot]) => "";
        VolumeBackup | VolumeRepair: plan("n2", [Action::Backup(BackupAction::Check)]) => "";
        // These have no plan, and change no service.
        SwarmUnlock | ImagePush | ImageRm | ImagePrune | Bundle | Status | Audit | Ssh | Outdated
            | StackLs | StackPs | StackLogs | StackExec | VolumeLs | ImageLs: Plan::default() => "";
    }
}

#[test]
fn data_do_not_move_to_a_node_that_lacks_a_bound_path() {
    let mut home = Home::new();
    home.swarm.services[1]["Spec"]["TaskTemplate"]["ContainerSpec"]["Mounts"] = json!(
        ["/dev/stick", "/mnt/disk/films", "/srv/app.ini"]
            .map(|path| json!({"Type": "bind", "Source": path, "ReadOnly": true}))
    );
    let absent = ["/dev/stick", "/mnt/disk/films", "/srv/app.ini"].map(PathBuf::from).into();
    let input = GateInput { absent: [("n3".into(), absent)].into(), ..home.input() };
    let advised = |all: &[Finding]| {
        let own = all.iter().filter(|it| it.message.starts_with("app cannot start on n3"));
        Vec::from_iter(own.map(|it| it.help().split(' ').next().unwrap().to_owned()))
    };
    assert_eq!(advised(&check(&arrival(), &input).refusals), ["connect", "connect", "copy"]);
    assert_eq!(advised(&check(&arrival(), &home.input()).refusals), [""; 0]);
    // Another safeguard has warned of the stick.
    let drain = check(&on_n2([set("drain")]), &input);
    assert_eq!((advised(&drain.warnings), drain.refusals.len()), (vec!["connect".into(), "copy".into()], 0));
}

#[test]
fn a_renamed_service_needs_its_image_before_the_old_one_is_removed() {
    let home = Home::new();
    let change = renaming(StackChange::restart(&[&home.swarm.services[0]], &home.swarm));
    let needs = change.forecast(&home.input(), &[]).new_images;
    assert!(needs.values().any(|need| !need.replacing.is_empty()), "{needs:?}");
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
    home.swarm.services = vec![json!({"ID": "store", "Spec": stack("store").services[0].spec})];
    let deployment = Deployment {
        stack: &stack("db"),
        swarm: &home.swarm,
        inventory: world.view().inventory,
        options: &Options { prune: true, kept: vec!["shop_store".to_owned()], ..Options::default() },
        commit: Some("f037864"),
        facts: Default::default(),
    };
    let problems = &check(&deployment.plan(), &home.input()).plan.planned.shown.problems;
    let is_it = |it: &Finding| it.message.contains("beside shop_store") && it.help().contains("push it");
    assert!(problems.iter().any(is_it), "{problems:?}");
}
