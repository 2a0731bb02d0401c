//! The project `shop` runs on n2: `app` depends on `db`.

use serde_json::{Value, json};
use skep_docker::read_all;
use skep_stack::convert::convert;
use skep_stack::load::Project;
use skep_stack::plan::Options;
use skep_world::World;

use super::*;
use crate::deployment::{Deployment, DeploymentFacts};
use crate::safeguards::OF_FILES;
use crate::{Origin, Verdict};

const FILE: &str = r#"
x-deploy: &here {placement: {constraints: ["node.labels.skep.node == n2"]}}
services:
  app: {image: "localhost/app:1", depends_on: [db], deploy: {<<: *here, labels: {skep.replaces: "app=on-failure:3"}}}
  db: {image: "localhost/db:1", volumes: ["data:/data"], deploy: {<<: *here, labels: {skep.replaces: "db=always"}}}
volumes: {data: }"#;

struct Shop {
    file: String,
    swarm: SwarmSnapshot,
    /// The containers and images of n2, as its engine lists them. None if no engine answers.
    n2: Option<Listed>,
    options: Options,
}

struct Listed {
    containers: Vec<Value>,
    images: Vec<Value>,
}

impl Shop {
    fn new() -> Self {
        let node = |name| json!({"ID": name, "Spec": {"Availability": "active", "Labels": {"skep.node": name}}, "Status": {"State": "ready"}});
        let container = |name: &str, mounts: Value| json!({"Id": name, "Names": [format!("/{name}")], "Image": format!("localhost/{name}:1"), "ImageID": name, "State": "running", "Mounts": mounts});
        let containers = vec![
            container("app", json!([])),
            container("db", json!([{"Type": "volume", "Name": "shop_data", "Destination": "/data"}])),
        ];
        let images =
            ["app", "db"].map(|name| json!({"Id": name, "RepoTags": [format!("localhost/{name}:1")]})).into();
        Self {
            file: FILE.to_owned(),
            swarm: SwarmSnapshot { members: read_all(["n1", "n2"].map(node)), ..SwarmSnapshot::default() },
            n2: Some(Listed { containers, images }),
            options: Options::default(),
        }
    }

    fn stack(&self) -> Stack {
        convert(&Project::of_text(&self.file, Default::default()), "shop").0
    }

    fn n2(&mut self) -> &mut Listed {
        self.n2.as_mut().unwrap()
    }

    fn engines(&self) -> Engines {
        let Some(Listed { containers, images }) = &self.n2 else { return Engines::new() };
        let containers = containers.iter().map(Container::from).collect();
        let images = images.iter().map(StoredImage::from).collect();
        [
            ("n1".into(), Contents::default()),
            ("n2".into(), Contents { containers, images, networks: Vec::new() }),
        ]
        .into()
    }

    fn deploy(&mut self) {
        self.swarm.services =
            self.stack().services.iter().map(|it| json!({"ID": it.key, "Spec": it.spec}).into()).collect();
    }

    fn switched(&mut self) {
        self.deploy();
        self.n2().containers.iter_mut().for_each(|it| it["State"] = "exited".into());
    }

    /// The switch and what the safeguards make of it, in each direction.
    fn verdicts(&self, stack: &Stack) -> [(Switch, Verdict); 2] {
        let judge = |origin| {
            let mut verdict = Verdict::default();
            OF_FILES.iter().for_each(|safeguard| safeguard.judge(origin, &mut verdict));
            verdict
        };
        let world = World::new("home").manager("n1").worker("n2");
        let deployment = Deployment {
            stack,
            swarm: &self.swarm,
            inventory: world.view().inventory,
            options: &self.options,
            commit: None,
            facts: DeploymentFacts { engines: self.engines(), ..DeploymentFacts::default() },
        };
        let draft = deployment.plan();
        let input = Input { stack, swarm: &self.swarm, engines: &deployment.facts.engines };
        let back = Switch { containers: input.back(), ..Switch::default() };
        [
            (draft.change.switch.clone(), judge(Origin::Deployment(&draft))),
            (back, judge(Origin::SwitchBack(&input))),
        ]
    }

    /// The same with the findings as text.
    fn plans(&self) -> [(Switch, String); 2] {
        let lines = |kind, all: &[Finding]| {
            String::from_iter(all.iter().map(|it| format!("{kind}: {}\n", it.message)))
        };
        let said =
            |verdict: Verdict| lines("error", &verdict.refusals) + &lines("warning", &verdict.warnings);
        self.verdicts(&self.stack()).map(|(switch, verdict)| (switch, said(verdict)))
    }
}

type Case = (fn(&mut Shop), &'static str);

#[test]
fn containers_stop_and_start_in_the_order_of_their_services() {
    let mut shop = Shop::new();
    let turns = |switch: &Switch| {
        Vec::from_iter(switch.containers.iter().map(|it| format!("{} {} {:?}", it.turn, it.name, it.restart)))
    };
    let [(forth, said), _] = shop.plans();
    assert_eq!(
        (turns(&forth), forth.goes_back, &*said),
        (vec![r#"1 app Some("on-failure:3")"#.to_owned(), r#"0 db Some("always")"#.to_owned()], true, "")
    );
    shop.switched();
    let [(again, said), (back, said_back)] = shop.plans();
    assert_eq!(
        (again.containers, back.containers, said + &said_back),
        (Vec::new(), forth.containers, String::new())
    );
    shop.swarm.services.iter_mut().for_each(|it| it.edit(|json| json["Spec"]["Name"] = "earlier".into()));
    assert_eq!(shop.plans()[0].0.containers, [], "a rename is not a switch");
    shop.swarm.services.pop();
    assert!(!shop.plans()[0].0.goes_back, "a stack that runs is never removed for a failure");
}

#[test]
fn the_way_back_starts_only_what_has_run() {
    for (label, state) in [("stopped", "exited"), ("always", "created")] {
        let mut shop = Shop::new();
        shop.file = FILE.replace("db=always", &format!("db=always,twin={label}"));
        shop.switched();
        shop.n2()
            .containers
            .push(json!({"Id": "twin", "Names": ["/twin"], "ImageID": "db", "State": state, "Created": 1}));
        let [_, (back, _)] = shop.plans();
        let starts =
            Vec::from_iter(back.containers.iter().map(|old| (old.name.as_str(), old.restart.is_some())));
        assert_eq!(starts, [("app", true), ("db", true), ("twin", false)]);
    }
}

#[test]
fn a_container_away_from_the_real_copy_leads_to_a_choice_between_the_copies() {
    let mut shop = Shop::new();
    shop.swarm.members[0].edit(|json| json["Spec"]["Labels"]["skep.volume.shop_data"] = "here".into());
    let mut stack = shop.stack();
    stack
        .services
        .iter_mut()
        .for_each(|it| _ = pins::add(Spec::of_mut(&mut it.spec), &["shop_data".to_owned()]));
    let [(_, Verdict { refusals, .. }), _] = shop.verdicts(&stack);
    assert!(refusals.iter().any(|it| it.help().ends_with("`skep volume use shop_data n2`")), "{refusals:?}");
}

#[test]
fn no_service_starts_beside_a_container_or_away_from_its_files() {
    let cases: [Case; 9] = [
        (Shop::deploy, "error: db runs on n2 beside shop_db"),
        (
            |shop| shop.file = FILE.replace("== n2", "!= n3"),
            "error: shop_db replaces db on n2, so it must start there",
        ),
        (
            |shop| shop.swarm.members[1].edit(|json| json["Spec"]["Availability"] = "drain".into()),
            "error: shop_db replaces db on n2, so it must start there",
        ),
        (
            |shop| shop.n2 = None,
            "error: shop_db replaces containers, and skep cannot see whether they run on n2",
        ),
        (
            |shop| shop.n2().containers[1]["Names"] = json!(["/new"]),
            "error: shop_db would write to shop_data beside the container new",
        ),
        (
            |shop| shop.options.only = vec!["db".to_owned()],
            "error: the switch from containers needs the whole stack",
        ),
        (|shop| shop.file = FILE.replace("db:1", "db:2"), "warning: shop_db gets another image than db has"),
        (
            |shop| shop.file = FILE.replace("{data: }", "{data: {name: other}}"),
            "error: shop_db would start on other, but the files of db are in shop_data",
        ),
        (
            |shop| shop.file = FILE.replace(r#"["data:/data"]"#, "[]"),
            "warning: shop_db does not get shop_data of db",
        ),
    ];
    for (change, expected) in cases {
        let mut shop = Shop::new();
        change(&mut shop);
        assert!(shop.plans()[0].1.contains(expected), "{expected}: {}", shop.plans()[0].1);
    }
}

#[test]
fn the_way_back_needs_all_containers_and_the_newest_files() {
    let cases: [Case; 6] = [
        (
            |shop| {
                shop.swarm.services[1].edit(|json| {
                    json["Spec"]["Name"] = "store_db".into();
                    json["Spec"]["Labels"][skep_docker::NAMESPACE] = "store".into();
                });
            },
            "error: store_db has the files of the containers of shop_db",
        ),
        (
            |shop| {
                shop.n2().containers[1]["NetworkSettings"] =
                    json!({"Networks": {"shop_default": {"NetworkID": "1"}}})
            },
            "error: db cannot start, because its network shop_default is gone",
        ),
        (|shop| drop(shop.n2().containers.pop()), "error: n2 has no container db"),
        (|shop| shop.n2 = None, "error: the engine of n2, which has db, does not answer"),
        (
            |shop| shop.swarm.services[1].edit(|json| json["Spec"]["TaskTemplate"]["Placement"] = json!({})),
            "error: shop_db is not bound to one node",
        ),
        (|shop| shop.n2().images.clear(), "warning: db has another image than shop_db"),
    ];
    for (change, expected) in cases {
        let mut shop = Shop::new();
        shop.switched();
        change(&mut shop);
        assert!(shop.plans()[1].1.contains(expected), "{expected}: {}", shop.plans()[1].1);
    }
}
