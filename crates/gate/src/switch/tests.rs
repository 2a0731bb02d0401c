//! The project `shop` runs on n2: `app` depends on `db`.

use serde_json::json;
use skep_stack::convert::convert;
use skep_stack::load::Project;
use skep_stack::plan::plan;

use super::*;

const FILE: &str = r#"
x-deploy: &here {placement: {constraints: ["node.labels.skep.node == n2"]}}
services:
  app: {image: "localhost/app:1", depends_on: [db], deploy: {<<: *here, labels: {skep.replaces: "app=on-failure:3"}}}
  db: {image: "localhost/db:1", volumes: ["data:/data"], deploy: {<<: *here, labels: {skep.replaces: "db=always"}}}
volumes: {data: }"#;

struct Shop {
    file: String,
    swarm: Observed,
    engines: Engines,
    options: Options,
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
            swarm: Observed { nodes: vec![node("n1"), node("n2")], ..Observed::default() },
            engines: [
                ("n1".into(), Contents::default()),
                ("n2".into(), Contents { containers, images, networks: Vec::new() }),
            ]
            .into(),
            options: Options::default(),
        }
    }

    fn stack(&self) -> Stack {
        convert(&Project::of_text(&self.file, Default::default()), "shop").0
    }

    fn n2(&mut self) -> &mut Contents {
        self.engines.get_mut(&NodeName::from("n2")).unwrap()
    }

    fn deploy(&mut self) {
        self.swarm.services =
            self.stack().services.iter().map(|it| json!({"ID": it.key, "Spec": it.spec})).collect();
    }

    fn switched(&mut self) {
        self.deploy();
        self.n2().containers.iter_mut().for_each(|it| it["State"] = "exited".into());
    }

    /// The switch and what its plan says, in each direction.
    fn plans(&self) -> [(Switch, String); 2] {
        let stack = &self.stack();
        let input = Input { stack, swarm: &self.swarm, engines: &self.engines };
        let planned = plan(stack, &self.swarm, &Default::default(), &Default::default(), &self.options);
        let (mut planned, mut back) =
            (Planned { shown: StackPlan::default(), ..planned }, StackPlan::default());
        let said = |plan: &StackPlan| {
            let lines = |kind, all: &[Finding]| {
                String::from_iter(all.iter().map(|it| format!("{kind}: {}\n", it.message)))
            };
            lines("error", &plan.problems) + &lines("warning", &plan.warnings)
        };
        [
            (input.forth(&self.options, &mut planned), said(&planned.shown)),
            (Switch { containers: input.back(&mut back), ..Switch::default() }, said(&back)),
        ]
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
    shop.swarm.services.iter_mut().for_each(|it| it["Spec"]["Name"] = "earlier".into());
    assert_eq!(shop.plans()[0].0.containers, [], "a rename is not a switch");
    shop.swarm.services.pop();
    assert!(!shop.plans()[0].0.goes_back, "a stack that runs is never removed for a failure");
}

#[test]
fn a_container_away_from_the_real_copy_leads_to_a_choice_between_the_copies() {
    let mut shop = Shop::new();
    shop.swarm.nodes[0]["Spec"]["Labels"]["skep.volume.shop_data"] = "here".into();
    let mut stack = shop.stack();
    stack.services.iter_mut().for_each(|it| _ = pins::add(&mut it.spec, &["shop_data".to_owned()]));
    let mut shown = StackPlan::default();
    let input = Input { stack: &stack, swarm: &shop.swarm, engines: &shop.engines };
    input.take_over(Spec(&stack.services[1].spec), &mut shown);
    assert!(shown.problems[0].help().ends_with("`skep volume use shop_data n2`"), "{:?}", shown.problems);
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
            |shop| shop.swarm.nodes[1]["Spec"]["Availability"] = "drain".into(),
            "error: shop_db replaces db on n2, so it must start there",
        ),
        (
            |shop| shop.engines.clear(),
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
                let spec = &mut shop.swarm.services[1]["Spec"];
                (spec["Name"], spec["Labels"][skep_docker::NAMESPACE]) = ("store_db".into(), "store".into());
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
        (|shop| shop.engines.clear(), "error: the engine of n2, which has db, does not answer"),
        (
            |shop| shop.swarm.services[1]["Spec"]["TaskTemplate"]["Placement"] = json!({}),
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
