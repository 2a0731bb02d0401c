//! Boards that fail without going off, and backups that must not pass for good.

use crate::common::advice::follow;
use crate::common::failing::{HUNG_ENGINE, READ_ONLY, damage, unreadable};
use crate::standby::{HELD, NODES, TURN, lab, sections, write_page};
use crate::support::{Bench, OLDER, Test};
use crate::volumes::store::{self, RESTIC, in_task, shows, switch_off, switch_on};
use crate::volumes::{NAS, skep};

const DATA: &str = "/var/lib/docker/volumes/web_db/_data";

pub(crate) fn trials() -> Vec<Test> {
    vec![
        ("the_data_and_the_held_backups_leave_a_read_only_board", read_only),
        ("a_frequent_copy_saves_the_last_writes_of_a_read_only_board", frequent_copy),
        ("a_full_disk_a_hung_engine_and_a_dead_sshd_get_their_own_advice", other_faults),
        ("an_unreadable_file_costs_only_that_file", || unreadable_file(None)),
        ("an_unreadable_file_costs_only_that_file_with_restic_0_14", || unreadable_file(Some(OLDER))),
        ("damage_and_a_shrunk_volume_are_known_with_their_repository", flaws),
        ("another_node_stands_in_for_a_holder_that_is_off", stand_in),
        ("one_freeze_has_one_name_and_old_copies_are_removed", old_copies),
    ]
}

fn set_up(bench: &Bench, backup: &str) {
    bench.inventory(&NODES, &sections(bench, backup));
    skep(bench, "up").exits(0);
    skep(bench, "volume backup --limit n2").exits(0);
}

fn is_reported(bench: &Bench, words: &str) {
    skep(bench, "status").exits(1).prints(words);
    skep(bench, "plan").prints(words);
    skep(bench, "audit --no-ports").exits(4).prints(words);
}

fn newest_id(bench: &Bench, volume: &str) -> String {
    skep(bench, &format!("volume ls {volume} --json")).events().pop().unwrap()["id"]
        .as_str()
        .unwrap()
        .to_owned()
}

/// n2 has the agent of another skep, and holds the backups of n1.
fn read_only() {
    let bench = &lab("card", None);
    set_up(bench, "to: nodes, volumes: {web_db: {every: 24h}}");
    // The first frequent copy after a deployment or a boot is due at the next full minute. It would save the page.
    bench.on(
        "n2",
        "cd /etc/systemd/system; mkdir skep-backup@frequent.service.d
         printf '[Unit]\nConditionPathExists=/nowhere\n' >skep-backup@frequent.service.d/never.conf
         systemctl daemon-reload; while systemctl is-active skep-backup@frequent | grep -q ^activ; do sleep 1; done",
    );
    write_page(bench, "n2", "newest");
    bench.on("n1", "docker service update -q --constraint-add node.role==worker web_db");
    let older = "cd /usr/local/lib/skep; cp skep-backup old; echo >>old; mv old skep-backup; rm /var/lib/skep/agent-*";
    bench.on("n2", &format!("{older}; {READ_ONLY}"));
    is_reported(bench, "of n2 is read-only");
    skep(bench, "stack restart web").prints("web_db could not start again on n2");
    skep(bench, "status").prints("`skep volume move web_db n4`");
    skep(bench, "volume move web_db n4").exits(0);
    skep(bench, "status").never("volume use");
    shows(bench, "n4", "web_db", "newest");
    assert_eq!(bench.on("n2", "pgrep -c sleep; true"), "0\n");
    skep(bench, "volume move web_db n2").exits(6).prints("n2 gets no data");

    skep(bench, "up").exits(1).prints("take the backups of n1 over from n2");
    bench.on("n4", &format!("test -f {HELD}/n1/config"));
    skep(bench, "plan").never("take the backups");
    bench.lab().stop_node("n2").unwrap();
    switch_on(bench, "n2");
    skep(bench, "up").exits(0);
    skep(bench, "volume ls").says(&format!("n2 has older backups in {HELD}/n1"));
    skep(bench, &format!("volume rm {HELD}/n1 --limit n2")).exits(0);
    // The read-only board made no backup before the move.
    skep(bench, "volume rm --old").exits(0).says("`skep volume rm web_db --limit n2`");
    skep(bench, "volume rm web_db --limit n2").exits(0).prints("an old copy");
    skep(bench, "volume backup").exits(0);
    skep(bench, "status").exits(0).never("2 copies");
}

/// The board never boots again, so only the copy that it has made while it was read-only has the page.
fn frequent_copy() {
    let bench = &lab("last-copy", None);
    set_up(bench, "to: nodes, volumes: {web_db: {every: 24h}}");
    bench.on("n2", "systemctl stop skep-backup-frequent.timer; flock /run/skep-backup/lock true");
    write_page(bench, "n2", "newest");
    bench.on("n2", READ_ONLY);
    bench.on("n2", TURN);
    skep(bench, "status").exits(1).prints("of n2 is read-only");

    switch_off(bench, "n2");
    skep(bench, "volume restore --lost n2").exits(0);
    shows(bench, "n4", "web_db", "newest");
}

fn other_faults() {
    let bench = &lab("faults", None);
    bench.on("n2", "systemctl stop docker docker.socket; cp -a /var/lib/docker/volumes /root
        mount -t tmpfs -o size=300M card /var/lib/docker; mv /root/volumes /var/lib/docker; systemctl start docker");
    store::write(
        bench,
        "web.yml",
        "services: {db: {<<: *store, volumes: ['db:/data'], logging: {driver: json-file}}}\nvolumes: {db: }\n",
    );
    bench.inventory(
        &NODES,
        &sections(bench, "to: nodes").replace("options: {", "options: {log-driver: local, "),
    );
    skep(bench, "up").exits(0);
    skep(bench, "audit --no-ports").prints("the log of web_db grows forever");

    let task =
        bench.on("n2", "cat /dev/zero >>$(docker inspect -f '{{.LogPath}}' $(docker ps -q)); docker ps -q");
    is_reported(bench, "MiB in the log of web_db");
    skep(bench, "stack restart web").prints("web_db could not start again on n2");
    assert_eq!(bench.on("n2", "docker ps -q"), task);
    skep(bench, "volume backup web_db").exits(0);
    bench.on("n2", skep(bench, "status").stdout.split('`').find(|code| code.starts_with("find ")).unwrap());
    skep(bench, "status").exits(0);

    bench.on("n2", HUNG_ENGINE);
    bench.settles("n1", |members| members.iter().any(|member| member == "n2 Down"));
    is_reported(bench, "the engine of n2 hangs");
    skep(bench, "status")
        .prints("its last task may still run")
        .prints("`systemctl restart docker`")
        .never("volume restore");
    bench.on("n2", "systemctl restart docker");
    shows(bench, "n2", "web_db", "first");

    bench.on("n2", "systemctl stop ssh");
    for command in ["status", "volume move web_db n4", "volume restore web_db", "node drain n2"] {
        bench
            .skep(&Vec::from_iter(command.split(' ').chain(["--wait=0"])))
            .never("--on ")
            .never("--lost")
            .never("from its copy");
    }
    skep(bench, "volume restore web_db --on n4").prints("n2 still runs, and has newer data of web_db");
}

fn unreadable_file(release: Option<&str>) {
    let bench = &lab("eio", release);
    bench.on("n2", &format!("echo cat >{DATA}/a,b.jpg"));
    set_up(bench, "to: nodes, keep: {daily: 1, weekly: 0, monthly: 0}");
    let whole = newest_id(bench, "web_db");
    bench.on(
        "n2",
        &format!("{RESTIC} n2 backup --host n2 --time '2026-01-02 03:00:00' --tag volume=web_db,old {DATA}"),
    );
    bench.on("n2", &unreadable(&format!("{DATA}/a,b.jpg")));
    write_page(bench, "n2", "newest");
    skep(bench, "volume move web_db n4").exits(1).says("cannot be read: a,b.jpg").never("message_type");
    skep(bench, "volume backup --limit n2").exits(1).says("cannot be read: a,b.jpg");
    is_reported(bench, "n2 cannot read a,b.jpg in web_db");
    skep(bench, "volume ls web_db").prints("incomplete: lacks a,b.jpg").prints("2026-01-02");
    skep(bench, "volume restore web_db --as look").prints("lacks what n2 could not read: a,b.jpg");

    skep(bench, "volume move web_db n4").exits(0).prints("web_db moves without what n2 cannot read: a,b.jpg");
    shows(bench, "n4", "web_db", "newest");
    bench.on("n2", "ls /var/lib/docker/volumes/web_db.skep-old-*/_data/a,b.jpg");
    skep(bench, &format!("volume restore web_db --path a,b.jpg --from {whole}")).exits(0);
    assert_eq!(bench.on("n4", &format!("cat {DATA}/a,b.jpg")), "cat\n");
    skep(bench, "status").exits(0);
}

fn flaws() {
    let bench = &lab("flaws", None);
    bench.on("n2", &format!("head -c 3M /dev/urandom >{DATA}/large"));
    let nas = format!(
        "{{to: 'sftp:root@{}:/srv/backup', credentials: {}}}",
        bench.address(NAS),
        bench.lab().key().display()
    );
    set_up(bench, &format!("to: [nodes, {nas}]"));
    let [first, second] =
        ["n2", "n2@2"].map(|name| bench.on("n2", &format!("{RESTIC} {name} cat config | grep chunker")));
    assert_eq!(first, second);
    skep(bench, "volume backup --check --limit n2").exits(0).says("read all 4 MiB in nodes/n2");

    bench.on("n4", &damage(&format!("{HELD}/n2")));
    skep(bench, "volume restore web_db --as look --on n1").exits(1);
    skep(bench, "volume backup web_db").exits(1);
    follow(bench, &["status"], "n1 has read invalid data there");
    skep(bench, "volume backup web_db").exits(0);

    bench.on("n2", &format!("rm {DATA}/large"));
    skep(bench, "volume backup web_db").says("has shrunk");
    bench.on(NAS, "systemctl stop ssh");
    skep(bench, "volume backup web_db").exits(1);
    skep(bench, "status").prints("has shrunk").prints("has failed");
    bench.on(NAS, "systemctl start ssh");
    switch_off(bench, "n2");
    skep(bench, "status").prints("but it had shrunk").prints("web_db on n2 has shrunk from");
    let plan = skep(bench, "volume restore --lost n2")
        .exits(0)
        .prints("web_db had shrunk before this backup")
        .stdout;
    skep(
        bench,
        plan.split('`')
            .find_map(|code| code.strip_prefix("skep ").filter(|it| it.contains("--from")))
            .unwrap(),
    )
    .exits(0);
    bench.on("n4", &format!("test -s {DATA}/large"));
}

/// n4 is the holder of n2.
fn stand_in() {
    let bench = &lab("stand-in", None);
    set_up(bench, "to: nodes, holders: [n4]");
    switch_off(bench, "n4");
    skep(bench, "volume move web_db n1").exits(6).prints("n4 keeps the backups of n2, and is down");
    switch_on(bench, "n4");
    set_up(bench, "to: nodes");
    switch_off(bench, "n4");
    skep(bench, "volume move web_db n1").exits(0);
    skep(bench, "volume move web_db n2").exits(0);
    write_page(bench, "n2", "by night");
    bench.on("n2", "systemctl start skep-backup@nightly");
    skep(bench, "status").never("has no copy");

    switch_off(bench, "n2");
    skep(bench, "volume restore web_db --as look --on n1").exits(0);
    assert_eq!(bench.on("n1", "cat /var/lib/docker/volumes/look/_data/page"), "by night\n");
    switch_on(bench, "n4");
    skep(bench, "volume restore --lost n2 --on n4").exits(0);
    shows(bench, "n4", "web_db", "by night");

    switch_on(bench, "n2");
    let a_week_later = r#"sed -i 's/"time":[0-9]*/"time":1/g' /var/lib/skep/backup/state.json"#;
    bench.on("n2", &format!("{a_week_later}; systemctl start skep-backup@nightly"));
    assert_eq!(bench.on("n1", &format!("ls {HELD}")), "n4\n");
}

fn old_copies() {
    let bench = &lab("rm", None);
    bench.on("n2", "mkdir /srv/files; echo one >/srv/files/a");
    store::write(
        bench,
        "web.yml",
        "services: {db: {<<: *store, volumes: ['db:/data', '/srv/files:/files']}}\nvolumes: {db: }\n",
    );
    set_up(bench, "to: nodes, volumes: {/srv/files: freeze}");
    let [one, other] = ["web_db", "/srv/files"]
        .map(|name| skep(bench, &format!("volume ls {name} --json")).events().remove(0));
    assert_eq!(one["time"], other["time"]);
    bench.on("n2", &in_task("web_db", "echo two >/data/page; echo two >/files/a"));
    skep(bench, "volume backup web_db").exits(0);
    skep(bench, &format!("volume restore web_db /srv/files --from {}", one["id"].as_str().unwrap())).exits(0);
    let contents = format!("cat {DATA}/page /srv/files/a");
    assert_eq!(bench.on("n2", &contents), "first\none\n");
    // As after a kill. The newest backup has `two`.
    bench.on("n1", "docker node update --label-add skep.volume.web_db=restoring n2");
    let begun = &one["id"].as_str().unwrap()[..8];
    skep(bench, "status").prints("skep volume restore web_db");
    bench.skep(&["volume", "restore", "web_db"]).prints(begun);
    bench.on("n1", "docker node update --label-add skep.volume.web_db=here n2");
    shows(bench, "n2", "web_db", "first");

    bench.on(
        "n4",
        &format!("docker volume create unused; docker volume create web_db; echo old >{DATA}/page"),
    );
    skep(bench, "volume rm web_db").exits(6).says("it is the real copy for web_db");
    skep(bench, "volume rm /srv/files").exits(6);
    bench.on("n2", "systemctl stop ssh");
    skep(bench, "volume rm --old").exits(5).says("no node that answers has a sound copy of web_db");
    bench.on("n2", "systemctl start ssh");
    bench.skep(&["volume", "rm", "--old"]).exits(1).prints("/srv/files.skep-old-").prints(" ago");
    skep(bench, "volume rm --old").exits(0).says("web_db stays on n4: it has writes that no backup has");
    skep(bench, "volume rm web_db --limit n4").exits(0).prints("an old copy");
    assert_eq!(
        bench.on("n2", &format!("docker volume ls -q; ls -d /srv/files*; {contents}")),
        "web_db\n/srv/files\nfirst\none\n"
    );
    skep(bench, "volume rm --old").exits(0).says("Nothing to do");
    assert_eq!(bench.on("n4", "docker volume ls -q"), "unused\n");
    skep(bench, "volume rm unused").exits(0);
    assert_eq!(bench.on("n4", "docker volume ls -q"), "");
}
