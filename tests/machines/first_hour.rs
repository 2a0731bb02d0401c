//! `docs/first-hour.md` on one aarch64 board, to its end, with an installed skep and nothing else.

use std::path::PathBuf;
use std::time::Duration;

use skep_lab::{Arch, Spec};

use super::board::dist;
use super::support::{Bench, Test};
use crate::common::laptop::{self, Laptop};

pub(crate) fn trials() -> Vec<Test> {
    vec![(
        "on_machines_the_first_hour_makes_an_aarch64_board_a_manager_with_a_share_a_backup_and_serve",
        first_hour,
    )]
}

const BOARD: &str = "n2";

/// skep, and the controller for the board: of `cargo setup --serve aarch64` if `SKEP_TEST_CONTROLLER` names what that
/// has installed, and else of `cargo dist`.
fn programs() -> Option<(PathBuf, PathBuf)> {
    match std::env::var_os("SKEP_TEST_CONTROLLER").map(PathBuf::from) {
        Some(skep) => Some((skep.clone(), skep.with_file_name("../lib/skep/skep-aarch64"))),
        None => dist(&format!("skep-{}", std::env::consts::ARCH)).zip(dist("skep-aarch64")),
    }
}

fn first_hour() {
    let Some((skep, for_board)) = programs() else { return };
    let mut bench = Bench::up("first-hour", laptop::spec());
    bench.grow_to(Spec { nodes: 1, machines: vec![Arch::Arm64], ..Spec::default() });
    let files = [(skep.as_path(), "bin/skep"), (&for_board, "lib/skep/skep-aarch64")];
    let laptop = Laptop::new(&bench, &files, &[BOARD]);
    laptop.publish(BOARD, "arm64", "1");
    // The board gets its packages from the laptop, or not at all.
    bench.on(BOARD, "ip route del default; : >/etc/resolv.conf");

    laptop.follow("Write the inventory");
    laptop.follow("Make the swarm");
    laptop.assert_boards_are_closed();
    assert_eq!(bench.on(BOARD, "uname -m").trim(), "aarch64");
    bench.settles(BOARD, |members| members == ["n1 Ready Leader"]);
    let (_, page) = laptop.follow("Run a page").pop().expect("the page is loaded last");
    assert!(page.contains("Hello from n1"), "{page}");
    a_missing_controller_is_named_before_any_change(&bench, &laptop);
    laptop.follow("Add a share");
    the_share_is_mounted_by_the_kernel(&bench);
    an_image_with_the_folder_starts_on_the_share(&bench, &laptop);
    the_backup_has_the_share(&bench, &laptop);
    serve_deploys_a_new_image(&bench, &laptop);
    assert!(laptop.run("skep plan --exit-code").contains("Nothing to do"));
}

fn a_missing_controller_is_named_before_any_change(bench: &Bench, laptop: &Laptop<'_>) {
    if std::env::consts::ARCH == "aarch64" {
        return eprintln!("left out: a missing controller, because this skep runs on the board");
    }
    bench.on(laptop::NODE, "mv /usr/local/lib/skep /usr/local/lib/away");
    let shown = laptop.run(
        "sed 's/log-driver: local/debug: true/' inventory/cluster.yml >inventory/try.yml
         echo 'serve: {on: n1, images: {hello/*: update}}' >>inventory/try.yml
         ! skep -i inventory/try.yml up </dev/null",
    );
    let (warning, end) = (shown.find("`cargo setup --serve aarch64`"), shown.find("nothing was changed"));
    assert!(warning.is_some() && warning < end, "{shown}");
    bench.on(laptop::NODE, "mv /usr/local/lib/away /usr/local/lib/skep");
}

/// The server itself binds the directory, so this mounts it as another node would.
fn the_share_is_mounted_by_the_kernel(bench: &Bench) {
    let script = format!(
        "set -e; mkdir /run/client; mount -t nfs4 {}:/srv/shared /run/client; echo kept >/run/client/note
         umount /run/client; stat -c %u:%g /mnt/shared/note",
        bench.address(BOARD)
    );
    assert_eq!(bench.on(BOARD, &script), "1000:1000\n");
}

/// The image has a page of root in `/www`, and an empty `/data` of user 999.
fn an_image_with_the_folder_starts_on_the_share(bench: &Bench, laptop: &Laptop<'_>) {
    let stack = format!(
        "networks: {{host: {{external: true}}}}\nvolumes: {{www: {{share: shared/www}}, data: {{share: shared/data}}}}\n\
         services: {{web: {{image: '{}/busybox:stable', networks: [host], volumes: ['www:/www', 'data:/data'],\n\
         \x20 stop_signal: SIGKILL, command: [sh, -c, 'hostname >/data/name; exec busybox sleep infinity']}}}}\n",
        laptop.registry()
    );
    bench.on(laptop::NODE, &format!("cat >~pi/site.yml <<'END'\n{stack}END"));
    laptop.run("skep stack deploy site -c site.yml --yes");
    let files = "cd /srv/shared; find www data -mindepth 1 -printf '%p %U:%G\\n'";
    bench.settles_to(BOARD, files, "www/index.html 1000:1000\ndata/name 1000:1000");
    // The restore that follows needs an empty share.
    bench.on(BOARD, "docker service rm site_web");
    bench.settles_within(Duration::from_secs(120), BOARD, "docker ps -qf name=site_web | wc -l", "0");
    bench.on(BOARD, "rm -r /srv/shared/www /srv/shared/data");
}

fn the_backup_has_the_share(bench: &Bench, laptop: &Laptop<'_>) {
    laptop.run("skep volume backup --yes");
    bench.on(BOARD, "rm /srv/shared/note");
    laptop.run("skep volume restore shares/shared --yes");
    assert_eq!(bench.on(BOARD, "cat /srv/shared/note"), "kept\n");
}

fn serve_deploys_a_new_image(bench: &Bench, laptop: &Laptop<'_>) {
    laptop.publish(BOARD, "arm64", "2");
    laptop.run("skep serve now");
    let version = "cat /proc/$(pgrep -nx httpd)/root/version 2>/dev/null || true";
    bench.settles_within(Duration::from_secs(300), BOARD, version, "2");
}
