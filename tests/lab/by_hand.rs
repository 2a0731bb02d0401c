//! Swarms that were made by hand, and the records that their past has left.

use crate::support::{Bench, Test, confirmed};

pub(crate) fn trials() -> Vec<Test> {
    vec![
        ("the_old_record_of_a_reinstalled_manager_does_not_vote", reinstalled_manager),
        ("a_leader_without_an_advertised_address_is_adopted", leader_without_address),
        ("a_manager_leaves_with_a_partner", removed_manager),
    ]
}

const MANAGERS: [(&str, &str); 3] = [("n1", "manager"), ("n2", "manager"), ("n3", "manager")];

/// Lets a node join the swarm of n1 with the command that Docker prints, and with these options.
pub(crate) fn join(bench: &Bench, node: &str, role: &str, options: &str) {
    let printed = bench.on("n1", &format!("docker swarm join-token {role} | grep 'docker swarm join'"));
    let _unwatched = crate::processes::unwatched();
    bench.on(node, &format!("{} {options}", printed.trim()));
}

/// Writes the inventory from the swarm of n1, and takes the swarm over.
pub(crate) fn adopt(bench: &Bench) {
    bench.init_from("n1");
    let id = bench.on("n1", "docker info -f '{{.Swarm.Cluster.ID}}'");
    confirmed(bench, &format!("up --adopt {}", id.trim())).exits(0).never("restarts docker");
    bench.skep(&["plan", "--exit-code"]).exits(0).never("0.0.0.0");
}

fn three_managers(test: &str) -> Bench {
    let bench = Bench::with_engine(test, 3);
    bench.on("n1", "docker swarm init");
    join(&bench, "n2", "manager", "");
    join(&bench, "n3", "manager", "");
    bench
}

fn roles(bench: &Bench) -> Vec<usize> {
    let members = bench.members("n1");
    let managers = members.iter().filter(|member| member.split(' ').count() == 3).count();
    vec![managers, members.len() - managers]
}

fn reinstalled_manager() {
    let bench = three_managers("twice");
    bench.inventory(&MANAGERS, "");
    bench.on("n1", "docker swarm update --dispatcher-heartbeat 2s");
    bench.on("n3", "systemctl stop docker; rm -r /var/lib/docker/swarm; systemctl start docker");
    join(&bench, "n3", "manager", "");
    bench.settles("n1", |members| members.contains(&"n3 Down Reachable".to_owned()));
    let id = bench.on("n1", "docker info -f '{{.Swarm.Cluster.ID}}'");

    // The record is not removed while its node is outside the limit.
    confirmed(&bench, &format!("up --adopt {} --limit n1", id.trim()));
    bench.skep(&["status"]).prints("3 of 4").never("4 of 4");
    confirmed(&bench, "node reboot n2").exits(6).prints("removes the dead record");
    confirmed(&bench, "up").exits(0).prints("remove its old, dead record");
    assert_eq!(roles(&bench), [3, 0]);
    bench.skep(&["status"]).exits(0).prints("3 of 3");
}

fn leader_without_address() {
    let bench = three_managers("unspecified");
    bench.on("n1", "systemctl stop docker docker.socket");
    bench.succeeds_on("n2", "docker node inspect n2 n3 -f '{{.Status.Addr}}' | grep -x 0.0.0.0");
    bench.on("n1", "systemctl start docker");
    bench.settles("n1", |members| members.iter().all(|member| member.contains("Ready")));
    adopt(&bench);
}

fn removed_manager() {
    let bench = Bench::with_engine("partner", 3);
    bench.inventory(&MANAGERS, "");
    confirmed(&bench, "up").exits(0);
    confirmed(&bench, "swarm leave n3").exits(0).prints("n2 becomes a worker for now");
    assert_eq!(roles(&bench), [1, 1]);
    confirmed(&bench, "up").exits(0);
    assert_eq!(roles(&bench), [3, 0]);

    confirmed(&bench, "node rm n3").exits(6).says("write `role: worker`").says("(n2)");
    bench.inventory(&[("n1", "manager"), ("n2", "worker"), ("n3", "manager")], "");
    confirmed(&bench, "node rm n3").exits(0).prints("demote to worker");
    assert_eq!(roles(&bench), [1, 1]);
    confirmed(&bench, &format!("node add {}", bench.address("n3"))).exits(0);
}
