//! Real programs on the export `all_squash,anonuid=1000`, with an arm64 client.

use std::time::Duration;

use skep_lab::{Arch, Spec};

use super::support::{Bench, Run, Test};

pub(crate) fn trials() -> Vec<Test> {
    vec![("on_machines_real_images_run_on_a_squashed_share_or_get_the_line_that_helps", real_images)]
}

/// A lab node that makes the images.
pub(crate) const BUILDER: &str = "n1";
const SERVER: &str = "n2";
const BOARD: &str = "n3";

const FOLDER: &str = "/var/shared/folder";

/// Longer than a task needs on a machine, on a computer that does other things too.
pub(crate) const START: Duration = Duration::from_mins(8);

/// Gives a machine images of `real_images.sh`, as `localhost/NAME:1`.
pub(crate) fn give_images(bench: &Bench, node: &str, architecture: &str, names: &str) {
    bench.on(BUILDER, &format!("set -- {architecture} '{names}'\n{}", include_str!("real_images.sh")));
    for name in names.split(' ') {
        bench.copy(
            &bench.path_on(BUILDER, &format!("/srv/real/{architecture}-{name}.tar")),
            node,
            "/var/tmp/image.tar",
        );
        bench.on(
            node,
            &format!(
                "docker import -c 'CMD [\"/usr/local/bin/start\"]' /var/tmp/image.tar localhost/{name}:1"
            ),
        );
    }
}

/// Deploys a stack with one service `app` and one volume `data`.
pub(crate) fn deploy(bench: &Bench, stack: &str, service: &str, volume: &str) -> Run {
    let file = bench.file(&format!("{stack}.yml"));
    let text = format!(
        "networks: {{host: {{external: true}}}}\nvolumes: {{data: {{{volume}}}}}\n\
         services: {{app: {{networks: [host], stop_signal: SIGKILL, {service}}}}}\n"
    );
    std::fs::write(&file, text).expect("written");
    let file = file.display().to_string();
    bench.skep(&["stack", "deploy", stack, "-c", &file, "--yes", "--resolve-image=never"])
}

/// The keys of a service on the board, with its volume at `target`.
fn on_board(image: &str, target: &str) -> String {
    format!(
        "image: 'localhost/{image}:1', volumes: ['data:{target}'], \
         deploy: {{placement: {{constraints: [node.labels.skep.node == {BOARD}]}}}}"
    )
}

fn remove(bench: &Bench, stack: &str) {
    bench.on(SERVER, &format!("docker service rm {stack}_app"));
}

fn real_images() {
    // The test of the first hour has an image on a share with Debian 13.
    let release = Some("bookworm".to_owned());
    let spec =
        Spec { nodes: 1, machines: vec![Arch::Amd64, Arch::Arm64], engine: true, release, ..Spec::default() };
    let bench = Bench::up("squash", spec);
    let shares = format!(
        "shares:\n  shared:\n    server: {SERVER}\n    path: {FOLDER}\n    clients: [{}]\n    \
         options: [rw, fsid=0, sync, crossmnt, no_subtree_check, all_squash, anonuid=1000, anongid=1000]\n    \
         mount: {{at: /mnt/shared}}\n",
        bench.lab().subnet()
    );
    bench.inventory(&[(SERVER, "manager"), (BOARD, "worker")], &shares);
    bench.skep(&["up", "--yes"]).exits(0);
    give_images(&bench, SERVER, "amd64", "app");
    give_images(&bench, BOARD, "arm64", "app nginx postgres");

    nginx_has_its_page(&bench);
    two_nodes_write(&bench);
    a_start_script_gets_its_line(&bench);
    postgres_is_sent_to_a_local_volume(&bench);
    own_options_get_their_line(&bench);
    a_stale_volume_is_not_green(&bench);
}

fn nginx_has_its_page(bench: &Bench) {
    let site = || deploy(bench, "site", &on_board("nginx", "/var/www/html"), "share: shared/site").exits(0);
    site().says("copied the image's /var/www/html");
    let page = bench.on(BOARD, "docker exec $(docker ps -qf name=site_app) /bin/busybox wget -qO- 127.0.0.1");
    assert!(page.contains("Welcome to nginx!"), "{page}");
    let files = bench.on(SERVER, &format!("find {FOLDER}/site -mindepth 1 -printf '%P %U:%G'"));
    assert_eq!(files, "index.nginx-debian.html 1000:1000");
    site().prints("matches its files");
    remove(bench, "site");
}

/// The image's `/data` is empty, and belongs to 999.
fn two_nodes_write(bench: &Bench) {
    let service = "image: 'localhost/app:1', volumes: ['data:/data'], deploy: {mode: global}, hostname: '{{.Node.Hostname}}', \
        command: [sh, -c, 'hostname >/data/$$(hostname); exec sleep infinity']";
    deploy(bench, "writers", service, "share: shared/writers").exits(0);
    let files = format!("find {FOLDER}/writers -mindepth 1 -printf '%P %U\\n' | sort");
    bench.settles_within(START, SERVER, &files, "n2 1000\nn3 1000");
    remove(bench, "writers");
}

fn a_start_script_gets_its_line(bench: &Bench) {
    const CAUSE: &str = "runs as root, and may not change the owner of /config: the share `shared` squashes all users to 1000:1000";
    const LINE: &str = "write `PUID: 1000` and `PGID: 1000`";
    let service = on_board("app", "/config");
    deploy(bench, "puid", &service, "share: shared/puid").exits(1).says(CAUSE).says(LINE);
    bench.skep(&["status"]).exits(1).prints(CAUSE).prints(LINE);
    deploy(
        bench,
        "puid",
        &format!("{service}, environment: {{PUID: 1000, PGID: 1000}}"),
        "share: shared/puid",
    )
    .exits(0);
    let files = format!("cd {FOLDER}/puid; cat started-as defaults/app.conf || true");
    bench.settles_within(START, SERVER, &files, "1000\ncolour = blue");
    remove(bench, "puid");
}

fn postgres_is_sent_to_a_local_volume(bench: &Bench) {
    let service = on_board("postgres", "/var/lib/postgresql/data");
    deploy(bench, "db", &service, "share: shared/db").exits(1).prints("would be on a share");
    let on_purpose = service.replace("deploy: {", "deploy: {labels: {skep.database-on-share: 'true'}, ");
    deploy(bench, "db", &on_purpose, "share: shared/db")
        .exits(1)
        .says("give /var/lib/postgresql/data a local volume");
    deploy(bench, "db", &service, "").exits(0);
    let ready = "docker exec $(docker ps -qf name=db_app) sh -c '/usr/lib/postgresql/*/bin/pg_isready -h /tmp -U postgres' || true";
    bench.settles_within(START, BOARD, ready, "/tmp:5432 - accepting connections");
    remove(bench, "db");
}

fn own_options_get_their_line(bench: &Bench) {
    bench.on(SERVER, &format!("install -d -o 1000 -g 1000 {FOLDER}/own"));
    let volume =
        format!("driver_opts: {{type: nfs, o: 'addr={},vers=4.1', device: ':/own'}}", bench.address(SERVER));
    let service = |target| format!("command: [sleep, infinity], {}", on_board("app", target));
    deploy(bench, "own", &service("/data"), &volume).exits(1).says("end its line with `/data:nocopy`");
    deploy(bench, "own", &service("/data:nocopy"), &volume).exits(0);
}

/// The service of the last part still runs.
fn a_stale_volume_is_not_green(bench: &Bench) {
    bench.skep(&["status"]).exits(0);
    bench.on(SERVER, &format!("rmdir {FOLDER}/own"));
    bench.skep(&["status"]).exits(1).prints("so own_app can use no file there");
}
