//! A run that ends with 0 has left everything running. Each test reads the containers and processes of the nodes itself.

mod logins;
mod networks;
mod placed;
pub(crate) mod upgrades;
mod wrapper;

use std::fs;

use crate::hardware;
use crate::support::{Bench, Run, Test, confirmed as skep};

pub(crate) fn trials() -> Vec<Test> {
    vec![
        ("a_drain_leaves_no_service_down_whatever_its_restart_policy", policies),
        ("a_drain_names_a_task_without_room_and_fails_if_a_successor_does", no_successor),
        ("a_successor_gets_the_login_of_today", logins::successor),
        ("a_new_node_gets_the_login_of_today", logins::new_node),
        ("a_deployment_sends_the_login_of_today_unless_it_must_not", logins::deployment),
        ("a_server_that_the_swarm_has_given_up_is_an_error_and_is_started", given_up),
        ("servers_without_ports_are_started_after_a_reboot_by_hand", reboot_by_hand),
        ("a_job_is_rolled_back_and_deployed_again", job),
        ("nodes_reboot_in_turn_and_are_back_with_their_tasks", reboots),
        ("a_node_that_sends_from_another_address_fails_its_join", networks::second_address),
        ("a_reboot_is_not_done_while_the_overlay_stays_blocked", networks::blocked_before),
        ("keys_that_are_taken_out_end_what_skep_has_made", keys_taken_out),
        ("faults_of_apt_and_dpkg_and_a_missing_mkfs_are_cured", hosts),
        ("an_upgraded_engine_runs_and_a_bad_one_reaches_only_one_node", upgrades::engine),
        ("former_managers_find_the_only_one_after_its_reboot", networks::reboot_after_demotions),
        ("a_worker_restarts_if_former_managers_lose_the_only_one", networks::backup_after_demotions),
        ("an_engine_that_stays_out_of_the_overlay_restarts_once_more", networks::lost_after_a_restart),
        (
            "an_engine_that_stays_out_of_the_overlay_after_its_join_restarts",
            networks::lost_after_a_second_join,
        ),
        ("a_start_is_not_done_before_the_overlay_carries_packets", networks::after_a_shutdown),
        ("a_vpn_that_is_down_is_not_a_new_address", networks::vpn),
        ("a_change_to_ipv6_names_the_restart_of_tasks", networks::other_family),
        ("tasks_have_the_placed_files_of_their_nodes", placed::run),
        ("a_signal_for_a_reload_holds_up_no_successor", wrapper::reload),
        ("successors_that_wait_together_start_in_turn", wrapper::two_successors),
        ("a_log_with_zeros_ends_with_an_error", damaged_log),
        ("up_after_a_shutdown_leaves_no_late_node_drained", up_after_shutdown),
        ("a_removed_member_gets_new_options_and_joins_again", removed_member),
        ("a_plan_says_once_what_outlasts_its_key", lasting_keys),
    ]
}

const NODES: [(&str, &str); 3] = [("n1", "manager"), ("n2", "worker"), ("n3", "worker")];

/// A swarm of a manager and workers, which all have the image `localhost/app`.
fn swarm(test: &str, nodes: usize) -> Bench {
    let bench = Bench::with_engine(test, nodes);
    for (node, _) in &NODES[..nodes] {
        import(&bench, node, "localhost/app");
    }
    bench.inventory(&NODES[..nodes], "");
    skep(&bench, "up").exits(0);
    bench
}

/// The image needs the node's `/usr`.
fn import(bench: &Bench, node: &str, name: &str) {
    bench.on(node, &format!("cd /; tar -c bin lib $(ls -d lib64) | docker import - {name}"));
}

/// A server that ends with 0 on SIGTERM. `rest` has more keys of the service.
fn server(name: &str, deploy: &str, rest: &str) -> String {
    let command = "[sh, -c, 'trap exit TERM; while sleep 0.2; do test ! -e /host/poison || exit 3; done']";
    format!(
        "  {name}: {{image: localhost/app, command: {command}, volumes: ['/usr:/usr:ro', '/srv:/host:ro'], \
         deploy: {{update_config: {{monitor: 1s}}, {deploy}}}, {rest}}}\n"
    )
}

fn write_stack(bench: &Bench, services: &[String]) -> String {
    let file = bench.file("web.yml");
    fs::write(&file, format!("services:\n{}", services.concat())).unwrap();
    format!("stack deploy web -c {}", file.display())
}

/// Deploys while only n2 takes tasks.
fn deploy_on_n2(bench: &Bench, services: &[String]) -> Run {
    bench.on("n1", "docker node update --availability pause n1");
    let run = skep(bench, &write_stack(bench, services));
    bench.on("n1", "docker node update --availability active n1");
    run
}

/// What a command prints on a node, without the end of its line.
fn printed(bench: &Bench, node: &str, script: &str) -> String {
    bench.on(node, script).trim().to_owned()
}

/// Whether a packet gets from one node to another and back, through the network `ingress`.
pub(crate) fn overlay_passes(bench: &Bench, from: &str, to: &str) -> bool {
    const INSIDE: &str = "nsenter -n/run/docker/netns/ingress_sbox";
    let address = printed(
        bench,
        to,
        &format!("{INSIDE} ip -4 -br address show eth0 | awk '{{print $3}}' | cut -d/ -f1"),
    );
    bench
        .try_on(from, &format!("{INSIDE} timeout 3 bash -c '</dev/tcp/{address}/1' 2>&1 | grep -q refused"))
        .is_some()
}

/// The services that have a running container on a node now.
fn running(bench: &Bench, node: &str) -> String {
    printed(bench, node, "docker ps --format '{{.Label \"com.docker.swarm.service.name\"}}' | sort | xargs")
}

fn policies() {
    let bench = &swarm("effect-policies", 2);
    let services = [
        server("never", "restart_policy: {condition: none}", ""),
        server("once", "restart_policy: {max_attempts: 1}", ""),
        server(
            "pinned",
            "restart_policy: {condition: none}, placement: {constraints: [node.role == worker]}",
            "",
        ),
        server("daily", "restart_policy: {delay: 24h}", ""),
    ];
    deploy_on_n2(bench, &services).exits(0);
    // Its next task waits for a day on n2.
    bench.on("n1", "docker node update --availability pause n1");
    bench.on("n2", "docker kill $(docker ps -qf name=web_daily)");
    bench.settles_to(
        "n1",
        "docker service ps web_daily --format '{{.CurrentState}}' | grep ^Ready | wc -l",
        "1",
    );
    bench.on("n1", "docker node update --availability active n1");

    skep(bench, "node drain n2").exits(0).prints("skep restarts it if the swarm does not");
    assert_eq!(running(bench, "n1"), "web_never web_once");
    skep(bench, "node activate n2").exits(0);
    assert_eq!(running(bench, "n2"), "web_pinned");
    skep(bench, "node drain n1").exits(0);
    bench.settles_to("n2", "docker ps -q | wc -l", "3");
    assert_eq!(running(bench, "n2"), "web_never web_once web_pinned");
    skep(bench, "node activate n1").exits(0);
    skep(bench, "stack rm web").exits(0);
}

fn no_successor() {
    let bench = &swarm("effect-room", 2);
    let port = "ports: [{published: 8080, target: 80, mode: host}]";
    let holder = server("holder", "placement: {constraints: [node.role == manager]}", port);
    skep(bench, &write_stack(bench, std::slice::from_ref(&holder))).exits(0);
    skep(bench, &write_stack(bench, &[holder, server("second", "", port)])).exits(0);
    bench.settles_to("n2", "docker ps -q | wc -l", "1");
    skep(bench, "node drain n2").exits(0).prints("its port 8080/tcp is taken on the other nodes");
    skep(bench, "node activate n2").exits(0);
    skep(bench, "stack rm web").exits(0);

    // No forecast can know this.
    deploy_on_n2(bench, &[server("app", "restart_policy: {delay: 1s}", "")]).exits(0);
    bench.on("n1", "touch /srv/poison");
    skep(bench, "node drain n2").exits(1).says("web_app: it ran before this run, and now has 0/1 running");
    bench.on("n1", "rm /srv/poison");
    skep(bench, "node activate n2").exits(0);
    skep(bench, "stack rm web").exits(0);
}

fn given_up() {
    let bench = &swarm("effect-given-up", 1);
    let port = "ports: [{published: 8080, target: 80, mode: host}]";
    write_stack(bench, &[server("app", "restart_policy: {condition: on-failure}", port)]);
    let stacks = "stacks: {web: {files: [web.yml]}}\n";
    bench.inventory(&NODES[..1], stacks);
    skep(bench, "up").exits(0);

    bench.on("n1", "systemctl restart docker");
    bench.settles_to(
        "n1",
        "docker service ps web_app --format '{{.CurrentState}}' | grep ^Complete | wc -l",
        "1",
    );
    skep(bench, "status").exits(1).prints("allows no new task").never("finished");
    skep(bench, "up").exits(0).prints("given up by the swarm");
    assert_eq!(running(bench, "n1"), "web_app");
    skep(bench, "plan --exit-code").exits(0);

    // Without ports, only the comparison knows that it is a server.
    write_stack(bench, &[server("app", "restart_policy: {condition: on-failure}", "")]);
    skep(bench, "up").exits(0);
    bench.inventory(&NODES[..1], &format!("{stacks}engine: {{options: {{log-level: warn}}}}\n"));
    skep(bench, "up").exits(0).says("restarted by skep");
    assert_eq!(running(bench, "n1"), "web_app");
}

fn reboot_by_hand() {
    let bench = &swarm("effect-by-hand", 2);
    let policies = [("always", "any"), ("once", "on-failure"), ("slow", "any, delay: 1h")];
    let on_worker = "placement: {constraints: [node.role == worker]}";
    write_stack(
        bench,
        &policies.map(|(name, policy)| {
            server(name, &format!("{on_worker}, restart_policy: {{condition: {policy}}}"), "")
        }),
    );
    bench.inventory(&NODES[..2], "stacks: {web: {files: [web.yml]}}\n");
    skep(bench, "up").exits(0);
    // In a reboot, systemd may end the containers while their engine still reports to the swarm.
    bench.on("n2", "sleep 15; kill $(docker inspect -f '{{.State.Pid}}' $(docker ps -q)); sleep 8; systemctl restart docker");
    bench.succeeds_on("n2", "test $(docker ps -q | wc -l) = 1");
    let are_started = || {
        skep(bench, "status").exits(1).never("finished");
        skep(bench, "up").exits(0);
        assert_eq!(running(bench, "n2"), "web_always web_once web_slow");
    };
    are_started();

    bench.on("n2", "sleep 15; touch /run/old-boot; systemd-run -q --on-active=1 --timer-property=AccuracySec=1s systemctl reboot");
    bench.succeeds_on("n2", "test ! -e /run/old-boot");
    // If the engine has stopped first, the tasks count as failed, and the swarm also starts `once`. The status gives the swarm
    // three seconds to replace a task.
    bench.succeeds_on("n2", "docker ps | grep web_always && sleep 4");
    are_started();
}

fn job() {
    let bench = &swarm("effect-job", 1);
    let deploy = |version: u8| {
        let job = format!(
            "  job: {{image: localhost/app, command: [echo, '{version}'], volumes: ['/usr:/usr:ro'], deploy: {{mode: replicated-job}}}}\n"
        );
        skep(bench, &format!("{} --timeout 60s", write_stack(bench, &[job])))
    };
    deploy(1).exits(0);
    deploy(2).exits(0);
    skep(bench, "stack rollback web --timeout 60s").exits(0);
    skep(bench, "status").exits(0).prints("finished");
    deploy(3).exits(0);
}

fn reboots() {
    let bench = &swarm("effect-reboot", 2);
    deploy_on_n2(bench, &[server("app", "", ""), server("each", "mode: global", "")]).exits(0);
    bench.settles_to("n1", "docker ps -q | wc -l", "1");
    bench.on("n2", "touch /run/reboot-required");
    skep(bench, "status").exits(0).prints("run `skep node reboot n2`");

    let boots = || ["n1", "n2"].map(|node| bench.on(node, "cat /proc/sys/kernel/random/boot_id"));
    let before = boots();
    let run = skep(bench, "node reboot n1 n2 --json").exits(0);
    let events = run.events();
    let started = events.iter().filter(|event| event["event"] == "step_started");
    let order: Vec<_> = started.map(|event| event["node"].as_str().unwrap()).collect();
    assert_eq!(order, ["n2", "n2", "n2", "n1", "n1", "n1"]);
    assert!(boots().iter().all(|boot| !before.contains(boot)));
    assert_eq!([running(bench, "n1"), running(bench, "n2")], ["web_each", "web_app web_each"]);
    assert!(overlay_passes(bench, "n2", "n1"));
    skep(bench, "status").exits(0).never("needs a reboot");

    skep(bench, "node drain n1").exits(0);
    bench.on("n1", "touch /srv/poison");
    skep(bench, "node activate n1").exits(1).says("web_each: it has a node again, and now has 1/2 running");
    bench.on("n1", "rm /srv/poison");
    bench.settles_to("n1", "docker ps -q | wc -l", "1");
}

fn keys_taken_out() {
    let bench = &Bench::with_engine("effect-keys", 1);
    bench.on("n1", "useradd added; useradd -G docker own");
    let version = printed(bench, "n1", "dpkg-query -W -f '${Version}' docker.io | cut -d. -f1");
    let keys =
        format!("swarm: {{task_history: 2}}\nengine: {{group: [added, own], version: '{version}.*'}}\n");
    bench.inventory(&[("n1", "manager, labels: {room: hall}")], &keys);
    skep(bench, "up").exits(0);
    bench.on("n1", "docker node update --label-add mine=yes n1");
    let state = || {
        let script = "getent group docker | cut -d: -f4; apt-mark showhold | grep -c docker.io
            docker info -f '{{.Swarm.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit}}'
            docker node inspect -f '{{range $key, $_ := .Spec.Labels}}{{$key}} {{end}}' self";
        printed(bench, "n1", &format!("({script}) | xargs"))
    };
    assert_eq!(state(), "own,added 1 2 mine room skep.labels skep.node");
    // Later versions must read these notes.
    let notes =
        "cat /etc/skep/docker-group; docker node inspect -f '{{index .Spec.Labels \"skep.labels\"}}' self
        docker info -f '{{index .Swarm.Cluster.Spec.Labels \"skep.task-history\"}}'";
    assert_eq!(bench.on("n1", notes), "added\n[\"room\"]\n5\n");

    bench.inventory(&NODES[..1], "");
    skep(bench, "up").exits(0);
    assert_eq!(state(), "own 0 5 mine skep.node");
    skep(bench, "plan --exit-code").exits(0);
    skep(bench, "undo last").exits(0);
    assert_eq!(state(), "own,added 1 2 mine room skep.labels skep.node");
}

fn removed_member() {
    let bench = &swarm("effect-removed", 2);
    bench.lab().stop_node("n2").unwrap();
    bench.succeeds_on("n1", "docker node rm --force n2");
    bench.lab().start_node("n2").unwrap();
    bench.succeeds_on("n2", "docker info");
    bench.inventory(&NODES[..2], "engine: {options: {log-level: warn}}\n");
    skep(bench, "up").exits(0).prints("leave the swarm and join again");
    assert_eq!(bench.members("n1"), ["n1 Ready Leader", "n2 Ready"]);
}

fn lasting_keys() {
    let bench = &swarm("effect-lasting", 1);
    write_stack(bench, &[server("app", "", "")]);
    let takes_passwords =
        || printed(bench, "n1", "ls /etc/ssh/sshd_config.d | grep -c 00-skep || true") == "0";
    bench.inventory(
        &[("n1", "manager, first_login: {time_zone: UTC}")],
        "stacks: {web: {files: [web.yml]}}\n",
    );
    skep(bench, "up").exits(0);
    assert!(!takes_passwords());

    bench.inventory(&[("n1", "manager, first_login: {keys_only: false}")], "");
    skep(bench, "plan").exits(0).prints("the stack web has left the inventory").prints("`skep stack rm web`");
    skep(bench, "stack rm web").exits(0);
    skep(bench, "up").exits(0).prints("`time_zone` of n1 has left the inventory").never("the stack web");
    assert!(takes_passwords());
    skep(bench, "plan --exit-code").exits(0).never("has left");
}

fn damaged_log() {
    let bench = &swarm("effect-log", 1);
    skep(bench, &write_stack(bench, &[server("app", "", "").replace("'trap", "'seq -f line%g 9; trap")]))
        .exits(0);
    skep(bench, "stack logs web").exits(0).prints("line9");
    let log = printed(bench, "n1", "docker inspect -f '{{.LogPath}}' $(docker ps -q)");
    bench.on(
        "n1",
        &format!("dd if=/dev/zero of={log} bs=1 count=40 seek=$(head -3 {log} | wc -c) conv=notrunc"),
    );
    skep(bench, "stack logs web").exits(1).never("line9").says("lines of web_app.1@n1 are missing");
    skep(bench, "stack logs web --tail 4").exits(0).prints("line6").prints("line9");
}

fn up_after_shutdown() {
    let bench = &swarm("effect-shutdown", 3);
    skep(bench, &write_stack(bench, &[server("each", "mode: global", "")])).exits(0);
    for late in ["n3", "n1"] {
        let dropin = "/etc/systemd/system/docker.service.d/late.conf";
        bench.on(
            late,
            &format!("printf '[Service]\\nExecStartPre=sleep 25\\n' | install -D /dev/stdin {dropin}"),
        );
        skep(bench, "shutdown").exits(0);
        for (node, _) in NODES {
            bench.lab().stop_node(node).unwrap();
            bench.lab().start_node(node).unwrap();
        }
        skep(bench, "up").exits(0);
        assert_eq!(
            printed(bench, "n1", "docker node ls --format '{{.Availability}}' | xargs"),
            "Active Active Active"
        );
        for (node, _) in NODES {
            bench.settles_to(node, "docker ps -q | wc -l", "1");
        }
        bench.on(late, &format!("rm {dropin}"));
    }
}

fn hosts() {
    let bench = &Bench::with_engine("effect-hosts", 1);
    let device = hardware::attach(bench, "n1", "64M", "mount");
    bench.on("n1", "dpkg --purge --force-all e2fsprogs");
    bench.inventory(&[("n1", &format!("manager, disks: {{/srv/data: {{id: {device}, format: ext4}}}}"))], "");
    let up = || skep(bench, "up --download direct --format-disk n1:/srv/data");

    let proxy = "/etc/apt/apt.conf.d/99dead";
    bench.on("n1", &format!("apt-get clean; echo 'Acquire::http::Proxy \"http://127.0.0.1:9\";' >{proxy}"));
    up().exits(1).says("that is apt's proxy").never("ip route");
    bench.on("n1", &format!("rm {proxy}; head -c 100 /dev/zero >/var/lib/dpkg/info/sed.list"));
    up().exits(1).says("dpkg's list of that package is damaged");
    let cure = ["rm /var/lib/dpkg/info/sed.list", "apt-get install --reinstall sed"];
    skep(bench, "audit").exits(4).prints(cure[0]).prints(cure[1]);
    bench.on("n1", &cure.join(" && "));

    let overrides = "/var/lib/dpkg/statoverride";
    bench.on("n1", &format!("head -c 100 /dev/zero >>{overrides}"));
    up().exits(1).says("statoverride on the host is damaged");
    skep(bench, "audit").exits(4).prints("statoverride is damaged");
    bench.on("n1", &format!("sed -i 's/\\x00//g' {overrides}"));

    up().exits(0).prints("install e2fsprogs");
    assert_eq!(printed(bench, "n1", "findmnt -no FSTYPE /srv/data"), "ext4");
    bench.lab().stop_node("n1").unwrap();
    skep(bench, "shutdown --wait 0s").exits(5);
}
