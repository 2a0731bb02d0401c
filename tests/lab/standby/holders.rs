//! The repositories of the target `nodes` while settings and members change.

use std::fs;

use super::{HELD, NODES, copied, lab, sections, write_page};
use crate::addresses::power_cut;
use crate::support::{Bench, Run};
use crate::volumes::store::{RESTIC, flash_again, shows, switch_off, switch_on};
use crate::volumes::{NAS, PASSWORD, skep};

fn up_with(bench: &Bench, keys: &str) -> Run {
    bench.inventory(&NODES, &sections(bench, &format!("to: nodes, {keys}")));
    skep(bench, "up")
}

fn backups(bench: &Bench) -> Vec<String> {
    skep(bench, "volume ls web_db --json")
        .exits(0)
        .events()
        .iter()
        .map(|backup| backup["id"].to_string())
        .collect()
}

/// A lab in which n4 holds one backup of `web_db`.
fn with_a_backup(test: &str) -> Bench {
    let bench = lab(test, None);
    up_with(&bench, "").exits(0);
    skep(&bench, "volume backup web_db").exits(0);
    bench
}

pub(super) fn other_holders() {
    let bench = &with_a_backup("holders");
    let first = backups(bench);

    // A move that fails leaves the repository in use.
    let pack = bench.on("n4", &format!("ls {HELD}/n2/data/*/* | head -n1"));
    bench.on("n4", &format!("echo >>{pack}"));
    up_with(bench, "holders: [n1, n2]").exits(1).says("have damaged files");
    bench.on("n4", &format!("truncate -s -1 {pack}"));
    assert_eq!(bench.on("n1", &copied("n2")), "first\n");
    // This is what a power cut leaves between the two passes.
    bench.on("n4", &format!("cd {HELD}/n2; mv config config.leaving"));
    skep(bench, "up").exits(0).prints("take the backups of n2 over from n4");
    bench.on("n4", "! id skep-backup && test ! -e /var/backups/skep");
    skep(bench, "plan --exit-code").exits(0);
    assert_eq!(backups(bench), first);

    bench.inventory(&NODES, sections(bench, "").split("backup:").next().unwrap());
    skep(bench, "up").exits(0).prints("remove the login skep-backup");
    bench.on(
        "n1",
        &format!("! id skep-backup && ! ls /etc/ssh/sshd_config.d/*backup* && test -f {HELD}/n2/config"),
    );
    skep(bench, "plan --exit-code").exits(0);
}

/// A wait that has expired removes nothing.
pub(super) fn busy_repository() {
    let bench = &with_a_backup("busy");
    let first = backups(bench);
    let slow = format!("while head -c 2M /dev/urandom; do sleep 4; done | {RESTIC} n2 backup --stdin");
    bench.on("n2", &format!("systemd-run -qu slow sh -c '{slow}'"));
    bench.settles_to("n4", &format!("ls -I '*temp*' {HELD}/n2/locks | wc -l"), "1");

    up_with(bench, "holders: [n1, n2]").exits(1).says("one of its backups still runs");
    bench.on("n4", &format!("test -f {HELD}/n2/config"));
    bench.on("n2", "systemctl is-active slow && systemctl kill -s KILL slow");

    // Nobody can tell whether the owner of that lock is gone.
    skep(bench, "up").exits(0);
    bench.on("n4", &format!("ls {HELD}/n2@old-*/snapshots/*"));
    assert_eq!(backups(bench), first);
    skep(bench, "plan --exit-code").exits(0);
}

pub(super) fn small_folder() {
    let bench = &lab("small-folder", None);
    up_with(bench, "holders: [n1, n2]").exits(0);
    skep(bench, "volume backup web_db").exits(0);
    let first = backups(bench);

    bench.on("n1", "mkdir /srv/small; mount -t tmpfs -o size=100M,mode=755 small /srv/small");
    up_with(bench, "holders: [n1, n2], folder: /srv/small").exits(0);
    bench.on("n1", &format!("test ! -e {HELD} && {RESTIC} n2 check --read-data"));
    assert_eq!(backups(bench), first);

    bench.on(
        "n2",
        "docker volume create big; head -c 95M /dev/urandom >/var/lib/docker/volumes/big/_data/file",
    );
    skep(bench, "volume backup big").exits(1).says("95 MiB are to be copied").says("make room on n1");
    assert_eq!(bench.on("n1", "du -sm /srv/small | cut -f1"), "1\n");
    bench.on("n1", "head -c 92M /dev/zero >/srv/small/other");
    skep(bench, "volume backup web_db").exits(1).says("of which 10 MiB must stay");
}

/// No backup has run since a reboot has killed restic, so its lock is still there.
pub(super) fn old_lock() {
    let bench = &with_a_backup("old-lock");
    bench.on("n2", &format!("systemd-run -qu locker sh -c 'sleep 600 | {RESTIC} n2 key passwd'"));
    bench.settles_to("n4", &format!("ls -I '*temp*' {HELD}/n2/locks | wc -l"), "1");
    kill_locker(bench);

    let key = bench.lab().key();
    let nas = format!("to: 'sftp:root@{}:/srv/backup', credentials: {}", bench.address(NAS), key.display());
    bench.inventory(&NODES, &sections(bench, &nas));
    skep(bench, "up").exits(0);
    up_with(bench, "").exits(0);
    assert_eq!(bench.on("n4", &format!("ls {HELD}/n2/locks")), "");
}

/// Halts it first: if `sleep` ends before restic does, restic has time to remove its lock.
fn kill_locker(bench: &Bench) {
    bench.on("n2", "systemctl kill -s STOP locker; systemctl kill -s KILL locker");
}

/// restic cannot know that the process of a lock is gone, because the lost machine had another host name.
pub(super) fn lock_of_lost_machine() {
    let bench = &with_a_backup("lost-lock");
    let locker = format!("hostname lost; sleep 600 | {RESTIC} n2 key passwd");
    bench.on("n2", &format!("systemd-run -qu locker unshare --uts sh -c '{locker}'"));
    let lock = format!("{RESTIC} n2 cat lock --no-lock $({RESTIC} n2 list locks --no-lock)");
    bench.settles_to("n2", &format!("{lock} | grep -c 'exclusive.*true\\|hostname.*lost' || true"), "2");
    kill_locker(bench);
    switch_off(bench, "n2");
    assert_eq!(bench.on("n4", &format!("ls {HELD}/n2/locks | wc -l")), "1\n");
    flash_again(bench, "n2");
    skep(bench, "up").exits(0);
    shows(bench, "n2", "web_db", "first");
}

pub(super) fn blank_holder() {
    let bench = &with_a_backup("blank-holder");
    switch_off(bench, "n4");
    skep(bench, "status").prints("web_db on n2 has no copy: n4 keeps its backups, and is down");
    skep(bench, "plan").never("backup").says("within 2 s");
    write_page(bench, "n2", "second");
    flash_again(bench, "n4");
    bench.on("n4", "rm -r /var/backups/skep /etc/ssh/skep-backup.keys");
    skep(bench, "up").exits(0).prints("its backups begin again");
    assert_eq!(bench.on("n1", &copied("n2")), "second\n");
}

pub(super) fn renamed_members() {
    let bench = &with_a_backup("renamed");
    let first = backups(bench);
    write_page(bench, "n2", "second");

    let text = fs::read_to_string(bench.inventory_path()).unwrap();
    fs::write(bench.inventory_path(), text.replace("  n2: ", "  cellar: ").replace("  n4: ", "  attic: "))
        .unwrap();
    skep(bench, "up").exits(0).never("begin again");
    assert_eq!(backups(bench)[..1], first);
    assert_eq!(bench.on("n1", &copied("cellar")), "second\n");

    skep(bench, "node rm attic").exits(0).prints("take the backups of n2 over from attic");
    bench.lab().stop_node("n4").unwrap();
    skep(bench, "plan --exit-code").exits(0);
    switch_off(bench, "n2");
    skep(bench, "volume restore --lost cellar").exits(0);
    shows(bench, "n1", "web_db", "second");
}

pub(super) fn new_address() {
    let bench = &with_a_backup("address");
    let first = backups(bench);

    let old = bench.address("n4");
    let new = bench.ip(114);
    bench.on("n4", &format!("sed -i 's|{old}/|{new}/|' /etc/network/interfaces; sync"));
    power_cut(bench, &["n4"]);
    let text = fs::read_to_string(bench.inventory_path()).unwrap();
    fs::write(bench.inventory_path(), text.replace(&old, &new)).unwrap();
    skep(bench, "up --accept-new-host-keys").exits(0).never("begin again");
    skep(bench, "plan --exit-code").exits(0);
    write_page(bench, "n2", "second");
    skep(bench, "volume backup web_db").exits(0);
    assert_eq!(backups(bench)[..1], first);
    assert_eq!(bench.on("n1", &copied("n2")), "second\n");
}

/// n4 takes over from n2, whose backups it holds, and is lost before its own first backup.
pub(super) fn only_copy() {
    let bench = &with_a_backup("only-copy");
    switch_off(bench, "n2");
    bench.on("n4", &format!("iptables -I OUTPUT -d {} -p tcp --dport 22 -j REJECT", bench.address("n1")));
    skep(bench, "volume restore web_db --on n4").exits(0).says("n4 has failed");
    shows(bench, "n4", "web_db", "first");
    switch_off(bench, "n4");

    skep(bench, "status").prints("unless n4 keeps that backup").never("--lost").never("from its copy");
    let refusal =
        "switch n4 on, which may keep the newest backup of web_db; if n4 is lost, run `skep node rm n4`";
    skep(bench, "volume restore web_db --on n1").exits(6).prints(refusal);
    skep(bench, "node rm n4").exits(0).prints("web_db (n4 may keep the newest backup of web_db too)");
    switch_on(bench, "n2");
    skep(bench, "up").exits(0);
    shows(bench, "n2", "web_db", "first");
    skep(bench, "status").exits(0);
}

/// Both commands are about one node, but the others must learn its key.
pub(super) fn new_machines() {
    let bench = &mut lab("new-machines", None);
    bench.grow(5, true);
    bench.inventory(&NODES[..2], &sections(bench, "to: nodes, holders: [n1, n2]"));
    skep(bench, "up").exits(0);
    skep(bench, &format!("node add root@{} --name n4", bench.address("n4"))).exits(0);
    skep(bench, "plan --exit-code").exits(0);
    up_with(bench, "holders: [n2, n4]").exits(0);
    skep(bench, "volume backup web_db").exits(0);

    switch_off(bench, "n4");
    write_page(bench, "n2", "second");
    skep(bench, &format!("node replace n4 root@{}", bench.address("n5")))
        .exits(0)
        .prints("its backups begin again");
    assert_eq!(bench.on("n1", &copied("n2")), "second\n");
    skep(bench, "plan --exit-code").exits(0);
}

/// A single node is its own holder.
pub(super) fn second_machine() {
    let bench = &Bench::with_engine("second-holder", 2);
    fs::write(bench.file("backup.password"), PASSWORD).unwrap();
    bench.inventory(&NODES[..1], "backup: {to: nodes, password: {file: backup.password}}\n");
    skep(bench, "up").exits(0);
    bench.on("n1", &format!("test -f {HELD}/n1/config"));

    let add = skep(bench, &format!("node add root@{}", bench.address("n2")));
    add.exits(0).prints("take the backups of n1 over from n1").never("lacks the wrapper");
    bench.on("n1", &format!("test ! -e {HELD}/n1 && test -f {HELD}/n2/config"));
    bench.on("n2", &format!("test -f {HELD}/n1/config"));
    skep(bench, "plan --exit-code").exits(0);
}
