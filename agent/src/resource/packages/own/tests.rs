use proptest::prelude::*;

use super::*;
use crate::host::tests::host;

fn entry(command: &str, lines: &str) -> String {
    format!(
        "\nStart-Date: 2026-12-01  10:00:00\nCommandline: {command}\n{lines}\nEnd-Date: 2026-12-01  10:00:09\n"
    )
}

fn by_skep(packages: &str, lines: &str) -> String {
    entry(&format!("{SKEPS_COMMAND}-o DPkg::Lock::Timeout=600 install --no-remove -- {packages}"), lines)
}

fn engine() -> String {
    by_skep("docker.io", "Install: runc:arm64 (1.1.15, automatic), docker.io:arm64 (1:26.1.5)")
}

fn own_after(log: &[String]) -> Vec<String> {
    let (_folder, host) = host(&[("/var/log/apt/history.log", &log.concat())]);
    read(&host).into_iter().collect()
}

#[test]
fn what_skep_has_added_is_its_own_with_the_dependencies() {
    let users = entry("apt-get install -y -- vim", "Install: vim:arm64 (9.1)");
    assert_eq!(own_after(&[users, engine()]), ["docker.io", "runc"]);
}

#[test]
fn a_kernel_that_came_with_an_upgrade_is_not() {
    let lines =
        "Install: linux-image-6.12.9:arm64 (6.12.9, automatic)\nUpgrade: linux-image:arm64 (6.12.1, 6.12.9)";
    assert_eq!(own_after(&[by_skep("linux-image=6.12.9", lines)]), [""; 0]);
}

#[test]
fn a_new_engine_has_the_owner_of_the_one_that_it_replaces() {
    let lines =
        "Install: docker-ce:arm64 (5:28.5.2)\nRemove: docker.io:arm64 (1:26.1.5), runc:arm64 (1.1.15)";
    let replacement = by_skep("docker-ce=5:28.5.2 docker.io- runc-", lines);
    assert_eq!(own_after(&[engine(), replacement.clone()]), ["docker-ce"]);
    assert_eq!(own_after(&[replacement]), [""; 0]);
}

#[test]
fn a_package_that_the_user_has_installed_again_is_the_users() {
    let removed = entry("apt purge docker.io", "Purge: docker.io:arm64 (1:26.1.5)");
    let again = entry("apt install docker.io", "Install: docker.io:arm64 (1:26.1.5)");
    assert_eq!(own_after(&[engine(), removed, again]), ["runc"]);
}

#[test]
fn older_logs_come_first() {
    let again = entry("apt install docker.io", "Install: docker.io:arm64 (1:26.1.5)");
    let (_folder, host) =
        host(&[("/var/log/apt/history.log.10", &engine()), ("/var/log/apt/history.log.9", &again)]);
    assert_eq!(read(&host), ["runc".to_owned()].into());
}

#[test]
fn the_note_outlives_the_log() {
    let (_folder, host) = host(&[]);
    let change = Change { install: ["restic".to_owned()].into(), ..Change::default() };
    let receipt =
        Receipt { installed: [("restic".to_owned(), "0.18".to_owned())].into(), ..Receipt::default() };
    note(&change, &receipt, &host).unwrap();
    assert_eq!(text(&host, NOTE), r#"{"added":["restic"],"version":1}"#);
    assert_eq!(read(&host), change.install);
}

proptest! {
    #[test]
    fn no_log_without_skeps_command_has_packages_of_skep(log in "(\nInstall: |\nCommandline: apt-get| -- |[a-c:(),= \n-]){0,60}") {
        prop_assert_eq!(own_after(&[log]), [""; 0]);
    }
}
