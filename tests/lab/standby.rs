//! The target `nodes` and the rule `every`, from the first copy to the loss of a node.

mod dead_nodes;
mod holders;
mod node_commands;

use std::fs;

use crate::support::{Bench, OLDER, Test};
use crate::volumes::store::{self, RESTIC, in_task, shows, switch_off, switch_on};
use crate::volumes::{NAS, PASSWORD, listed, skep};

pub(crate) fn trials() -> Vec<Test> {
    vec![
        ("the_services_of_a_lost_node_start_from_the_copies_on_the_others", lost_node),
        ("frequent_copies_cost_one_freeze_and_none_without_changes", frequent),
        ("backups_follow_their_holders", holders::other_holders),
        ("backups_follow_their_folder_and_never_fill_a_disk", holders::small_folder),
        ("backups_that_are_in_use_stay_with_their_holder", holders::busy_repository),
        ("an_old_lock_keeps_no_node_from_its_earlier_backups", holders::old_lock),
        ("the_lock_of_a_lost_machine_holds_up_no_successor", holders::lock_of_lost_machine),
        ("a_holder_with_a_blank_card_gets_new_backups", holders::blank_holder),
        ("backups_on_nodes_outlast_a_rename_and_a_removal", holders::renamed_members),
        ("backups_follow_a_holder_to_its_new_address", holders::new_address),
        ("a_node_that_is_lost_with_the_only_copy_is_named", holders::only_copy),
        ("a_node_is_added_and_a_holder_replaced_by_their_commands", holders::new_machines),
        ("a_second_node_takes_over_the_backups_of_the_first", holders::second_machine),
        ("a_node_command_leaves_nothing_for_the_next_plan", node_commands::leave_nothing),
        ("a_new_machine_starts_no_project_without_its_data", dead_nodes::replace_without_data),
        ("only_the_same_command_finishes_a_killed_replacement", dead_nodes::killed_replace),
        (
            "a_killed_replacement_ends_though_the_new_machine_has_other_files",
            dead_nodes::killed_replace_with_other_files,
        ),
        ("a_replacement_fails_while_a_service_waits_for_the_old_host_name", dead_nodes::replace_host_name),
        ("a_node_that_is_lost_with_its_holder_comes_back_from_an_earlier_stand_in", || {
            dead_nodes::lost_with_holder(true)
        }),
        ("a_node_that_is_lost_with_its_holder_comes_back_from_its_stand_in", || {
            dead_nodes::lost_with_holder(false)
        }),
        ("a_replacement_is_unfinished_until_each_volume_is_restored", dead_nodes::replace_two_volumes),
        ("the_advice_frees_a_service_that_only_a_lost_node_could_run", || {
            dead_nodes::lost_with_constraint(true)
        }),
        ("a_service_that_has_started_without_the_data_of_a_lost_node_is_named", dead_nodes::lost_without_pin),
        ("a_replacement_takes_a_service_without_a_pin_back_to_its_data", dead_nodes::replaced_without_pin),
        ("the_advice_pins_a_service_that_only_a_lost_node_could_run", || {
            dead_nodes::lost_with_constraint(false)
        }),
        ("a_replaced_node_gets_its_service_and_project_though_a_backup_fails", dead_nodes::replace),
    ]
}

/// n4 holds the backups of n2, n1 those of n4, and n2 those of n1.
pub(crate) const NODES: [(&str, &str); 3] = [("n1", "manager"), ("n2", "worker"), ("n4", "worker")];
pub(crate) const HELD: &str = "/var/backups/skep/nodes";

/// The job of the timer, as if an interval had passed.
pub(crate) const TURN: &str = "rm -f /run/skep-backup/*.pace; sleep 2; systemctl start skep-backup@frequent";
const FREEZES: &str = "journalctl --sync; journalctl -u 'skep-backup@*' | grep -c 'were frozen'; true";

/// A lab in which n2 has the data of the service `web_db`.
pub(crate) fn lab(test: &str, release: Option<&str>) -> Bench {
    let bench = store::lab(test, 4, release);
    bench.on("n2", "docker volume create web_db; echo first >/var/lib/docker/volumes/web_db/_data/page");
    store::write(&bench, "web.yml", "services: {db: {<<: *store, volumes: ['db:/data']}}\nvolumes: {db: }\n");
    fs::write(bench.file("backup.password"), PASSWORD).unwrap();
    bench
}

/// The sections after the nodes, with these keys under `backup`.
pub(crate) fn sections(bench: &Bench, backup: &str) -> String {
    let mirror = store::mirror(bench);
    format!(
        "{mirror}stacks: {{web: {{files: [web.yml]}}}}\nbackup: {{password: {{file: backup.password}}, {backup}}}\n"
    )
}

pub(crate) fn write_page(bench: &Bench, node: &str, text: &str) {
    bench.on(node, &in_task("web_db", &format!("echo {text} >/data/page")));
}

/// The page in the newest backup of a repository, as the manager reads it.
fn copied(repository: &str) -> String {
    format!("{RESTIC} {repository} dump --no-lock --tag volume=web_db latest _data/page 2>&1; true")
}

fn lost_node() {
    let bench = &lab("standby", None);
    bench.inventory(
        &NODES,
        &(sections(bench, "to: nodes, volumes: {web_db: {every: 1m}}") + "firewall: true\n"),
    );
    skep(bench, "up").exits(0).prints("set up backups to n4, daily at 03:00, and web_db every 60 s");
    skep(bench, "plan --exit-code").exits(0);
    the_login_reaches_only_the_backups(bench);
    let noted = format!("grep -qs '\"backup\":{{' {HELD}/n2/copies.json && echo copied; true");
    bench.settles_within(std::time::Duration::from_secs(240), "n4", &noted, "copied");
    assert_eq!(listed(bench)[0]["standby"]["node"], "n4");
    skep(bench, "status").exits(0).never("take web_db over");
    skep(bench, "volume restore --lost n2").exits(6).prints("skep volume move web_db");

    bench.on("n2", "systemctl stop skep-backup-frequent.timer skep-backup@frequent");
    write_page(bench, "n2", "newer");
    bench.lab().stop_node(NAS).unwrap();
    switch_off(bench, "n2");
    skep(bench, "status").prints("`skep node lost n2` starts it from its copy (").prints(" old)");
    skep(bench, "volume restore --lost n2").exits(0);
    shows(bench, "n4", "web_db", "first");
    skep(bench, "volume restore --lost n2").exits(0).says("no service of the swarm waits");

    switch_on(bench, "n2");
    assert_eq!(bench.on("n2", "docker ps -q; cat /var/lib/docker/volumes/web_db/_data/page"), "newer\n");
    skep(bench, "status").prints("web_db has 2 copies");
    skep(bench, "volume move web_db n2").exits(0);
    shows(bench, "n2", "web_db", "first");
    assert_eq!(bench.on("n2", "cat /var/lib/docker/volumes/web_db.skep-old-*/_data/page"), "newer\n");
}

fn the_login_reaches_only_the_backups(bench: &Bench) {
    let options = "-oBatchMode=yes -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null -i /etc/ssh/ssh_host_ed25519_key";
    let login = format!("{options} skep-backup@{}", bench.address("n4"));
    assert_eq!(bench.on("n2", &format!("echo '@ls -1 /' | sftp -b - {login}")), "/nodes\n");
    bench
        .on("n2", &format!("! ssh -n {login} true && ! echo 'symlink /etc /nodes/link' | sftp -b - {login}"));
    bench.on(NAS, &format!("! echo ls | sftp -b - {login}"));
}

/// With restic 0.14. The interval is a day, so that only the test gives the volume its turns.
fn frequent() {
    let bench = &lab("frequent", Some(OLDER));
    let nas = format!(
        "{{to: 'sftp:root@{}:/srv/backup', credentials: {}}}",
        bench.address(NAS),
        bench.lab().key().display()
    );
    let with_interval = |every: &str| {
        bench.inventory(
            &NODES,
            &sections(bench, &format!("to: [nodes, {nas}], volumes: {{web_db: {{every: {every}}}}}")),
        );
        skep(bench, "up").exits(0);
        bench.on("n2", "systemctl stop skep-backup-frequent.timer; systemctl start skep-backup@frequent");
    };
    let freezes = || bench.on("n2", FREEZES).trim().parse::<u32>().unwrap();
    with_interval("24h");
    for text in ["2", "3", "4", "5", "6"] {
        let before = freezes();
        write_page(bench, "n2", text);
        bench.on("n2", TURN);
        assert_eq!(freezes(), before + 1);
    }
    assert_eq!(["n2", "n2@2"].map(|repository| bench.on("n1", &copied(repository))), ["6\n"; 2]);
    for target in 1..=2 {
        // The fifth is the last one of the hour before.
        let kept = skep(bench, &format!("volume ls web_db --json --target {target}")).exits(0).events().len();
        assert!((4..=5).contains(&kept), "{kept}");
    }

    let traces = || {
        (
            freezes(),
            bench.on("n4", &format!("find {HELD} -printf '%C@ '")),
            bench.on("n2", "stat -c %z /var/lib/skep/backup"),
        )
    };
    let before = traces();
    bench.on("n2", TURN);
    assert_eq!(traces(), before, "an idle volume costs nothing");

    // A copy does not count before the holder knows of it, so it is repeated although nothing has changed since.
    write_page(bench, "n2", "unknown");
    bench.on("n4", &format!("touch {HELD}/n2/copies.json.new"));
    assert_eq!(bench.try_on("n2", TURN), None);
    skep(bench, "status").prints("the backup of web_db on n2 has failed");
    bench.on("n4", &format!("rm {HELD}/n2/copies.json.new"));
    bench.on("n2", TURN);
    assert_eq!(freezes(), before.0 + 2);

    let before = traces();
    write_page(bench, "n2", "deployed");
    bench.on("n2", "systemctl start skep-backup@frequent");
    assert_eq!(traces(), before, "it has no turn");
    skep(bench, "stack restart web").exits(0);
    bench.on("n2", "systemctl start skep-backup@frequent");
    assert_eq!(bench.on("n1", &copied("n2")), "deployed\n");

    bench.on("n4", "docker image prune -af");
    skep(bench, "status").prints("no node can take web_db over from n2: n4 lacks the image");
    with_interval("1m");
    skep(bench, "status").exits(0).never("lacks the image").never("late");
    std::thread::sleep(std::time::Duration::from_secs(185));
    skep(bench, "status").prints("copies of n2 are late: web_db");
}
