//! skep runs on n1, whose sshd is stopped. It uses the swarm and the files that the test of pushes leaves.

use std::fs;

use super::House;
use crate::support::Run;

/// The same inventory with `connection: local`. Only nodes use it, never the computer that runs the tests.
pub(super) fn with_local_n1(inventory: &str) -> String {
    inventory.replace("n1: {address", "n1: {connection: local, sudo_password: {env: PASSWORD}, address")
}

pub(super) fn the_users_computer_is_a_node(house: &House) {
    let (lab, text) = (house.bench.lab(), fs::read_to_string(house.bench.inventory_path()).unwrap());
    house.write("local.yml", with_local_n1(&text).replace(lab.dir().to_str().unwrap(), "/home/pi"));
    house.put_skep("n2");
    for node in ["n1", "n2"] {
        for file in [lab.key(), lab.known_hosts(), house.bench.file("local.yml")] {
            house.put(&file, node, &format!("/home/pi/{}", file.file_name().unwrap().display()));
        }
        house.bench.on(node, "chown -R pi /home/pi");
    }
    house.bench.on(
        "n1",
        "set -e; systemctl stop ssh; echo pi:open-barley | chpasswd; sed -i s/NOPASSWD:// /etc/sudoers.d/*
         cd /home/pi; cp -r /srv/work/* .; printf local >site/index",
    );
    let on = |node: &str, words: &str| {
        let script = format!("cd /home/pi; PASSWORD=open-barley runuser -u pi -- skep -i local.yml {words}");
        Run::of(&lab.enter(node, &["sh", "-c", &script]).unwrap()).never("open-barley")
    };

    on("n1", "up --yes").exits(0);
    assert_eq!(["n1", "n2"].map(|node| house.bench.on(node, "cat /srv/site/index")), ["local"; 2]);
    on("n1", "status").exits(0).prints("leader n1");
    let audit = on("n1", "audit -v").prints("sudo asks pi for a password");
    assert!([0, 4].contains(&audit.code), "{audit:?}");
    house.bench.on("n1", "printf 'from here' >/home/pi/greeting");
    on("n1", "stack deploy web --yes").exits(0);
    house.shows("web_app", "/greeting", "from here");
    on("n1", "stack logs web").exits(0).prints("started");
    assert_eq!(on("n1", "ssh n1 'id -un; hostname; exit 7'").exits(7).stdout, "pi\nn1\n");
    on("n1", "shutdown").exits(1).prints("n1 stays on, because skep runs on it");
    on("n2", "ssh n1 hostname").exits(5).says("does not recognise this computer as n1");
}
