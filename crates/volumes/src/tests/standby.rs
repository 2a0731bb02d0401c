use skep_agent::backup::State;
use skep_agent::backup::standby::{Pace, Readiness};
use skep_agent::host::Fault;

use super::*;
use crate::standby::Standby;
use crate::{Repositories, help_for_waiting, take_over};

/// The volume is on n2, whose holder is n3. All nodes have the image.
fn ready() -> Catalog {
    let mut catalog = database().pinned().label("n2", "here");
    let readiness = Readiness {
        every: [("data".to_owned(), 60)].into(),
        paces: vec![Pace { volume: "data".to_owned(), current: NOW - 40, bytes: 1 << 30, ..Pace::default() }],
        holder: "n3".to_owned(),
        has: vec![catalog.swarm.services[0].spec().image().to_owned()],
        room: 2 << 30,
        ..Readiness::default()
    };
    catalog.readiness = ["n1", "n2", "n3"].map(|node| (node.into(), readiness.clone())).into();
    catalog
}

fn with(change: impl Fn(&mut Readiness)) -> Catalog {
    let mut catalog = ready();
    catalog.readiness.values_mut().for_each(change);
    catalog
}

#[test]
fn the_holder_stands_by_unless_only_another_node_is_ready() {
    let mut catalog = ready();
    assert_eq!(Standby::all(&catalog)[0].prospect().to_string(), "n3, 40 s behind");
    assert_eq!(Standby::all(&catalog)[0].warning(), None);
    catalog.readiness.get_mut(&"n3".into()).unwrap().has.clear();
    assert_eq!(Standby::all(&catalog)[0].prospect().to_string(), "n1, 40 s behind");
}

#[test]
fn the_warning_names_what_the_other_nodes_lack() {
    let with_spec = |change: fn(&mut skep_docker::Spec)| {
        let mut spec = ready().swarm.services[0].spec().clone();
        change(&mut spec);
        ready().change(|own| *own = spec.json().clone())
    };
    for (catalog, cause) in [
        (with(|own| own.has.clear()), "n3 lacks the image; n1 lacks the image"),
        (with(|own| own.is_failing = true), "n3 is failing"),
        (with(|own| own.room = 1 << 30), "n3 lacks 200 MiB of room"),
        (with_spec(|spec| spec.add_bind("/srv/conf", "/conf", true)), "n3 lacks /srv/conf"),
        (
            with_spec(|spec| {
                spec.set_constraints(vec![pins::constraint("data"), "node.labels.room == hall".to_owned()])
            }),
            "n3 does not meet",
        ),
        (
            ready().node("n2", |node| node["ManagerStatus"]["Addr"] = "a:1".into()),
            "the swarm has to start again without its manager n2",
        ),
    ] {
        let standby = &Standby::all(&catalog)[0];
        let message = standby.warning().unwrap().message;
        assert!(message.contains(cause) && standby.prospect().node.is_none(), "{message}");
    }
}

#[test]
fn a_node_is_only_lost_if_neither_skep_nor_the_swarm_hears_from_it() {
    let refusal =
        |catalog: Catalog, answers| take_over::refusal(&catalog, &"n2".into(), answers).map(|it| it.message);
    assert!(refusal(ready(), true).unwrap().contains("has newer data of db"));
    assert!(refusal(ready(), false).unwrap().contains("still has n2 as ready"));
    assert!(refusal(ready().off("n2"), true).unwrap().contains("may still run db"));
    assert_eq!(refusal(ready().off("n2"), false), None);
}

#[test]
fn a_killed_take_over_goes_on_where_it_has_begun() {
    let receiver = |catalog: Catalog| take_over::routes(&catalog, &"n2".into(), None).remove(0).unwrap().on.0;
    assert_eq!(receiver(ready().stopped().off("n2")), "n3");
    assert_eq!(receiver(database().pinned().stopped().off("n2").label("n3", "restoring")), "n3");
    assert_eq!(receiver(database().pinned().stopped().off("n2")), "n1");
}

/// n3 has taken over from n2, whose backups it holds, and has made no backup of its own. Both are off.
fn lost_with_the_only_copy() -> Catalog {
    let mut catalog = swarm().service("db", &["data"]).pinned().label("n3", "here").off("n2").off("n3");
    catalog.states.remove(&"n2".into());
    catalog.holder_of =
        [("n1", "n2"), ("n2", "n3"), ("n3", "n1")].map(|(of, on)| (of.into(), on.into())).into();
    catalog.on_holders.insert("n3".into(), ("n1".into(), State::default()));
    catalog
}

#[test]
fn a_lost_node_that_may_have_the_only_copy_is_named() {
    let help = |repositories| {
        let catalog = Catalog { repositories, ..lost_with_the_only_copy() };
        help_for_waiting(&catalog.swarm.services[0], &catalog).unwrap().1
    };
    assert_eq!(
        help(Repositories::NotAsked),
        "switch n3 on; if it is lost, `skep volume restore data --on n1` starts it from its newest backup, unless n3 keeps that backup"
    );
    assert_eq!(
        help(Repositories::Failed(Fault::new("n2", "no answer"))),
        "switch n3 on; if it is lost, it may take the newest backup of data with it; \
         run `skep node rm n3` or `skep node replace n3 HOST`, and `skep status` then names what is left"
    );
}

#[test]
fn a_backup_from_an_earlier_stay_does_not_hide_an_unread_one() {
    let mut catalog = lost_with_the_only_copy().backup("n3", "data", Presence::Here);
    catalog.repositories = Repositories::Failed(Fault::new("n2", "no answer"));
    let route = |catalog: &Catalog| take_over::routes(catalog, &"n3".into(), None).remove(0);
    assert_eq!(route(&catalog).unwrap().of.0, "n3");
    catalog.states.get_mut(&"n3".into()).unwrap().begin("data", NOW, "n3");
    assert!(
        route(&catalog).unwrap_err().help().starts_with("switch n3 on, which may keep the newest backup")
    );
}

#[test]
fn the_holder_of_a_lost_node_comes_before_that_of_an_older_backup() {
    let mut catalog = lost_with_the_only_copy().backup("n1", "data", Presence::Gone);
    catalog.holder_of = [("n1", "n3"), ("n3", "n2")].map(|(of, on)| (of.into(), on.into())).into();
    catalog.on_holders.clear();
    catalog.states.remove(&"n3".into());
    for repositories in [Repositories::NotAsked, Repositories::Failed(Fault::new("n3", "no answer"))] {
        let catalog = Catalog { repositories, ..catalog.clone() };
        let (_, help) = help_for_waiting(&catalog.swarm.services[0], &catalog).unwrap();
        assert!(help.starts_with("switch n3 on; if it is lost, switch n2 on, which may keep"), "{help}");
    }
}
