use skep_agent::backup::{Entry, State};
use skep_agent::host::Fault;
use skep_inventory::SecretSource;
use skep_inventory::backup::Secrets;

use super::*;
use crate::world::World;

fn backup(to: &str) -> Backup {
    Backup {
        to: BackupTarget::read(to).unwrap(),
        password: SecretSource::Env("PASSWORD".to_owned()),
        credentials: None,
        at: Some("03:00".to_owned()),
        keep: Keep::default(),
        longest_freeze: 600,
        volumes: [("db".to_owned(), VolumeRule::Before("dump --password=barley".to_owned()))].into(),
        secrets: Ok(Secrets {
            password: "barley".into(),
            credentials: None,
            further: Vec::new(),
            hash: "1".to_owned(),
        }),
        further: Vec::new(),
        on_nodes: None,
        every: BTreeMap::new(),
    }
}

fn new_machine() -> World {
    let mut world = World::new("home").manager("n1");
    world.inventory.backup = Some(backup("/mnt/nas/backup"));
    world
}

fn planned(world: &World) -> Plan {
    let mut draft = Draft::default();
    arrange(&world.view(), &mut draft);
    draft.finish()
}

fn titles(world: &World) -> Vec<String> {
    planned(world).steps().map(|(_, step)| step.action.describe().title).collect()
}

/// The node as the first plan leaves it.
fn installed() -> World {
    let mut world = new_machine();
    let plan = planned(&world);
    let Action::Backup(BackupAction::Install { texts, .. }) = &plan.steps().next().unwrap().1.action else {
        panic!()
    };
    let sum = Installed::sum_of(texts.each_ref().map(String::as_str));
    let has = Installed { sum, secrets: "1".to_owned(), is_current: true, ..Installed::default() };
    world.facts_mut("n1").backup = Some(Box::new(has));
    world
}

fn state(world: &mut World) -> &mut State {
    &mut world.facts_mut("n1").backup.as_mut().unwrap().state
}

const SET_UP: &str = "set up backups to /mnt/nas/backup, daily at 03:00";

#[test]
fn a_second_run_does_nothing_and_no_plan_has_a_password() {
    assert_eq!(titles(&new_machine())[0], SET_UP);
    assert!(!serde_json::json!(planned(&new_machine())).to_string().contains("barley"));
    let mut world = installed();
    assert_eq!(titles(&world), [""; 0]);
    state(&mut world).is_lost = true;
    assert_eq!(titles(&world), [SET_UP]);
    world.inventory.backup = None;
    assert_eq!(titles(&world), ["end the backups of this node; those that were made stay"]);
}

#[test]
fn only_a_node_without_the_password_needs_it_from_this_computer() {
    for (mut world, refusals) in [(installed(), 0), (new_machine(), 1)] {
        world.inventory.backup.as_mut().unwrap().secrets =
            Err(UnreadSecret::Missing(Fault::new("file", "missing")));
        let plan = planned(&world);
        assert_eq!((plan.is_empty(), plan.refusals.len()), (true, refusals));
    }
}

#[test]
fn a_new_machine_gets_its_volumes_unless_it_is_a_member_or_the_user_declines() {
    let mut world = installed();
    state(&mut world)
        .volumes
        .insert("db".to_owned(), Entry { presence: Presence::Awaited, ..Entry::default() });
    assert_eq!(titles(&world), ["restore db from the earlier machine"]);
    world.choices.no_restore = true;
    assert_eq!(titles(&world), [""; 0]);
    world.choices.no_restore = false;
    world.facts_mut("n1").swarm_files.certificate = "a member".to_owned();
    assert_eq!(titles(&world), [""; 0]);
}

#[test]
fn a_server_copies_its_shares_but_not_the_one_with_the_backups() {
    let mut world = World::new("home").manager("n1").worker("n2");
    crate::plan::tests::share(&mut world.inventory);
    let shares =
        |to: &str, node: &str| settings(&world.inventory, &backup(to), &node.into(), "", &[]).shares.len();
    let at = world.inventory.shares[0].mount.as_ref().unwrap().at.join("backup");
    assert_eq!(
        [shares("/mnt/nas", "n1"), shares("/mnt/nas", "n2"), shares(at.to_str().unwrap(), "n1")],
        [1, 0, 0]
    );
}

#[test]
fn the_unit_waits_for_the_clock_and_the_mounts_and_thaws() {
    let unit = service(&backup("/mnt/my-nas/backup"));
    assert!(unit.contains(
        r"time-sync.target docker.service mnt-my\x2dnas-backup.mount mnt-my\x2dnas.mount mnt.mount"
    ));
    assert!(unit.contains(&format!("ExecStopPost={PROGRAM} backup end %i")));
    assert!(timer(&backup("/mnt/nas")).contains("Persistent=true"));
}

#[test]
fn a_machine_that_had_another_name_gets_the_volumes_of_this_one() {
    let mut world = installed();
    state(&mut world).repository = "/mnt/nas/backup/n1".to_owned();
    assert_eq!(titles(&world), [""; 0]);
    state(&mut world).repository = "/mnt/nas/backup/n4".to_owned();
    assert_eq!(titles(&world), titles(&new_machine())[1..]);
}
