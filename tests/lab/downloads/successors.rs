//! No task stops before the image of its successor is there. n2 is the manager and has the newest engine, n3 has Docker
//! 20.10. Both run a task.

use super::{OUTSIDE, Site};
use crate::registry;
use crate::support::NEWEST;

const BOTH: [&str; 2] = ["n2", "n3"];
const NODES: [(&str, &str); 3] = [("n2", "manager"), ("n3", "worker"), ("n4", "worker")];

pub(super) fn run() {
    let mut site = Site::new("successors");
    site.bench.grow_with_registry(2, Some(NEWEST));
    site.bench.grow_with_registry(3, None);
    inventory(&site, 2, "");
    site.skep("up --yes").exits(0);
    deploy(&site, "1", "").exits(0);

    updates(&site, "online");
    a_limit_at_the_manager_changes_no_name(&site);
    site.cut_off("n3");
    updates(&site, "mixed");
    site.cut_off("n2");
    updates(&site, "offline");
    site.bench.grow_with_registry(4, None);
    a_new_node_gets_the_images(&site);
    another_store_gets_the_images(&site);
    an_interrupted_pull_goes_on(&site);
}

fn inventory(site: &Site, nodes: usize, options: &str) {
    let engine = format!("engine: {{options: {{insecure-registries: ['{}'], {options}}}}}\n", site.registry);
    site.bench.inventory(&NODES[..nodes], &engine);
}

fn deploy(site: &Site, version: &str, more: &str) -> crate::support::Run {
    registry::publish(&site.bench, OUTSIDE, "app/1", version);
    site.stack(&format!("{}/app:1", site.registry));
    site.skep(&format!("stack deploy web -c web.yml --yes{more}"))
}

fn tasks(site: &Site) -> String {
    site.bench
        .on("n2", "docker service ps -q web_app; docker service inspect -f '{{.Version.Index}}' web_app")
}

fn image(site: &Site, specification: &str) -> String {
    let format = format!("{{{{.{specification}.TaskTemplate.ContainerSpec.Image}}}}");
    site.bench.on("n2", &format!("docker service inspect -f '{format}' web_app")).trim().to_owned()
}

/// In each network: a lookup that fails, nodes that must pull, a lookup that works, and a rollback to a lost image.
fn updates(site: &Site, network: &str) {
    let (before, is_online) = (tasks(site), network == "online");
    site.stack(&format!("{}/app:typo", site.registry));
    for way in ["auto", "shared", "direct"] {
        let run = site.skep(&format!("stack deploy web -c web.yml --yes --json --download {way}")).exits(1);
        assert_eq!(run.events().last().unwrap()["event"], "finished");
    }
    match network {
        "mixed" => drop(deploy(site, "direct", " --download direct").exits(1).says("no service was changed")),
        "offline" => {
            drop(deploy(site, "direct", " --download direct").exits(0).prints("the running image stays"))
        }
        _ => {}
    }
    assert_eq!(tasks(site), before);

    let older = format!("{network}-1");
    deploy(site, &older, "").exits(0);
    assert_eq!(image(site, "Spec").contains("-skep-"), !is_online);
    registry::publish(&site.bench, OUTSIDE, "app/1", "newer");
    site.skep("outdated --exit-code").exits(3).prints("web_app");
    deploy(site, &format!("{network}-2"), "").exits(0);
    site.runs(&BOTH, &format!("{network}-2"));

    let lose = format!(
        "docker container prune -f; docker rmi -f $(docker inspect -f '{{{{.Id}}}}' {})",
        image(site, "PreviousSpec")
    );
    site.bench.on("n3", &lose);
    site.skep("stack rollback web --yes").exits(0).says("n3  pulled");
    site.runs(&BOTH, &older);
}

fn a_limit_at_the_manager_changes_no_name(site: &Site) {
    site.bench.on(OUTSIDE, &format!("touch /run/limit-{}", site.bench.address("n2")));
    deploy(site, "limited", "").exits(0);
    assert!(image(site, "Spec").contains("/app:1@sha256:"));
    site.bench.on(OUTSIDE, "rm /run/limit-*");
}

fn a_new_node_gets_the_images(site: &Site) {
    site.cut_off("n4");
    inventory(site, 3, "");
    site.skep("up --yes --limit n4").exits(0).says("n4  pulled");
    site.bench.settles_to("n2", "docker service ls --format '{{.Replicas}}'", "3/3");
}

fn another_store_gets_the_images(site: &Site) {
    inventory(site, 3, "features: {containerd-snapshotter: true}");
    site.skep("up --yes").exits(0).prints("does not see its old images").says("n2  pulled");
    site.bench.settles_to("n2", "docker service ls --format '{{.Replicas}}'", "3/3");
    site.bench.on("n2", "docker info | grep io.containerd.snapshotter");
}

/// The containerd store keeps the manifest of a pull that has failed, and then asks only for layers.
fn an_interrupted_pull_goes_on(site: &Site) {
    site.bench.on(OUTSIDE, "touch /run/expired");
    deploy(site, "interrupted", "").exits(1).says("no service was changed");
    site.bench.on(OUTSIDE, "rm /run/expired");
    deploy(site, "interrupted", "").exits(0);
    site.runs(&["n2", "n3", "n4"], "interrupted");
}
