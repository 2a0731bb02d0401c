//! Updates restart only what is new, and leave no old images behind. The registry is on n1, and the task on n2.

use std::env::consts::ARCH;

use super::{HOST_NETWORK, House, ON_HOST, service};
use crate::common::registry;
use crate::support::Bench;

pub(super) fn updates() {
    let house = &House { bench: Bench::with_registry("updates", 2, None) };
    let (bench, own) = (&house.bench, if ARCH == "x86_64" { "amd64" } else { "arm64" });
    let name = format!("{}:5000", bench.address("n1"));
    let publish =
        |versions: &str| registry::publish_for(bench, "n1", &format!("{own}={versions}"), "app/1", "-");
    let inventory = |swarm: &str| {
        let rest = format!(
            "engine: {{options: {{insecure-registries: ['{name}']}}}}\nstacks: {{web: {{files: [web.yml]}}}}\n\
             serve: {{on: n1, every: 1h, images: {{web/*: update}}, registry_logins: config.json}}\nswarm: {{{swarm}}}\n"
        );
        bench.inventory(&[("n1", "manager"), ("n2", "worker")], &rest);
    };
    let versions = || {
        let each = "docker run --rm --network none $id 'cat /version; echo'";
        bench.on("n2", &format!("for id in $(docker images -aq | sort -u); do {each}; done | sort | xargs"))
    };
    registry::start(bench, "n1");
    publish("1+riscv64=1");
    let app = service("app", &format!("{name}/app:1"), ON_HOST).replace("== n1", "== n2");
    house.write("web.yml", format!("{HOST_NETWORK}services:\n{app}"));
    house.write("config.json", registry::login(&name));
    house.put_skep("n1");
    house.write(&format!("skep-{ARCH}"), "#!/bin/sh\nexec /usr/bin/skep \"$@\"\n");
    inventory("");
    house.skep("up --yes --download direct").exits(0).prints("to pull and remove images");
    house.image("n2", "mine:1", "mine");

    let before = house.inspect("web_app", ".Version.Index");
    publish("1+riscv64=2");
    house.skep("serve now").exits(0).never("updating");
    registry::publish_for(bench, "n1", "riscv64", "app/1", "oci");
    house.skep("serve now").exits(1).prints("the new image lacks the architecture of n2");
    assert_eq!(house.inspect("web_app", ".Version.Index"), before);

    publish("2");
    house.skep("serve now").exits(0).never("removed");
    publish("3");
    house.skep("serve now").exits(0).prints("removed 1 replaced image from n2");
    assert_eq!(versions().trim(), "2 3 mine");
    publish("broken");
    house.skep("serve now").exits(1).never("removed");
    house.skep("plan --pull").prints("rolled back");
    publish("4");
    house.skep("stack deploy web --yes --download direct").exits(0).says("removed 2 replaced images from n2");
    assert_eq!(versions().trim(), "3 4 mine");

    inventory("keep_images: true");
    house.skep("up --yes").exits(0);

    publish("5");
    house.skep("serve now").exits(0);
    assert_eq!(versions().trim(), "3 4 5 mine");
    house.skep("stack rollback web --yes").exits(0);
    house.skep("serve now").exits(0).never("updating");
    house.skep("serve status").exits(0);

    publish("6");
    bench.on("n2", "iptables -I OUTPUT -p tcp --dport 5000 -j REJECT");
    let before = house.inspect("web_app", ".Version.Index");
    house.skep("serve now").exits(1).prints("n2 cannot get the image").never("not try this image again");
    assert_eq!(house.inspect("web_app", ".Version.Index"), before);
    bench.on("n2", "iptables -D OUTPUT 1");
    house.skep("serve now").exits(0).prints("updating");
}
