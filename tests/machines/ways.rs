//! A service that moves to another node goes on with its files, in each way that skep knows to share them.

use std::time::Duration;

use super::nfs::{NODES, shares};
use super::support::Bench;

const PASSWORD: &str = "p,a ss=1#";

/// The user that the share maps all others to.
const USER: &str = "1000:1000";

const TWO_USERS: &str = "in the share `shared` on n1 may be read-only on other nodes";

/// Longer than a service needs to move, on a computer that does other things too.
const MOVES: Duration = Duration::from_mins(5);

/// Begins with a swarm that has no shares.
pub(crate) fn service_moves(bench: &Bench) {
    serve_smb(bench);
    let plugins = serve_plugin(bench);
    let server = bench.address("n1");
    // As an editor on Windows saves it.
    let login = format!("\u{feff}Username = pi\r\nPassword={PASSWORD}\r\n");
    std::fs::write(bench.file("nas.credentials"), login).expect("written");
    let films = format!(
        "  films:\n    from: //{server}/films\n    credentials: nas.credentials\n    \
         mount: {{at: /mnt/films, options: [uid=1000, gid=1000]}}\n"
    );
    std::fs::write(bench.file("greeting"), "hello").expect("written");
    let files = "files: {greeting: {from: greeting, to: /srv/greeting}}\n";
    bench.inventory(&NODES, &format!("{}{films}{files}{plugins}", shares(bench, "")));
    bench.skep(&["up", "--yes"]).exits(0).never(PASSWORD);
    bench.skep(&["plan", "--exit-code"]).exits(0);
    assert_eq!(bench.on("n2", "stat -c %a:%u /etc/skep/credentials/films-*"), "600:0\n");

    let stack = |folder: &str, version: &str, user: &str| {
        let write = "while :; do echo $$(/usr/bin/busybox cat /greeting) $$(/usr/bin/busybox hostname) | \
            /usr/bin/busybox tee -a /data/log /films/log /bound/log /plugin/log >>/old/old.log; /usr/bin/busybox sleep 5; done";
        let text = format!(
            "networks: {{host: {{external: true}}}}\n\
             services:\n  web:\n    image: box:1\n    networks: [host]\n    command: [/usr/bin/busybox, sh, -c, '{write}']\n    \
             hostname: '{{{{.Node.Hostname}}}}'\n    user: '{user}'\n    \
             volumes: ['data:/data', '/mnt/films:/films', '/mnt/shared:/bound', 'plugin:/plugin', 'old:/old', './greeting:/greeting']\n\
             volumes:\n  data: {{share: {folder}}}\n  plugin: {{driver: shelf}}\n  \
             old: {{driver_opts: {{type: nfs, o: 'addr={server},vers={version}', device: ':/var/shared/folder'}}}}\n"
        );
        let file = bench.file("ways.yml");
        std::fs::write(&file, text).expect("written");
        file.display().to_string()
    };
    let image =
        "docker image inspect box:1 >/dev/null 2>&1 || tar -C / -ch usr/bin/busybox | docker import - box:1";
    for (node, _) in NODES {
        bench.on(node, image);
    }
    let deploy =
        |file: &str| bench.skep(&["stack", "deploy", "ways", "-c", file, "--yes", "--resolve-image=never"]);
    deploy(&stack("share/web", "4.1", USER)).exits(2).says("did you mean `shared`?");
    root_is_two_users(bench, &stack("shared/web", "4.1", "root"));
    // The service begins on the server: only there does it write without NFS.
    bench.on("n2", "docker node update --availability pause n2");
    let created = deploy(&stack("shared/web", "4.1", USER)).exits(0);
    created.prints("create  folder /var/shared/folder/web on n1").never(TWO_USERS);
    // In a volume, root is the share's user on the server too.
    let by_root = "docker exec -u 0 $(docker ps -qf name=ways_web) /usr/bin/busybox touch /data/by-root
                   stat -c %u:%g /var/shared/folder/web/by-root";
    assert_eq!(bench.on("n1", by_root).trim(), USER);
    bench.on("n2", "docker node update --availability active n2");
    bench.skep(&["node", "drain", "n1", "--yes"]).exits(0);
    let folder = "/var/shared/folder";
    let logs = ["web/log", "log", "shelf/ways_plugin/log", "old.log"].map(|log| format!("{folder}/{log}"));
    for log in logs.iter().map(String::as_str).chain(["/srv/films/log"]) {
        bench.settles_within(MOVES, "n1", &format!("sort -u {log}"), "hello n1\nhello n2");
        let ends = bench.on("n1", &format!("head -n1 {log}; tail -n1 {log}"));
        assert_eq!(ends, "hello n1\nhello n2\n", "{log}");
    }
    bench.skep(&["node", "activate", "n1", "--yes"]).exits(0);
    eprintln!("a service moved with its files");

    deploy(&stack("shared/web", "4.2", USER))
        .exits(0)
        .prints("would keep the old options of the volume `ways_old`");
    bench.skep(&["stack", "recreate-volumes", "ways", "--yes"]).exits(0).prints("drain");
    let options = "docker volume inspect -f '{{.Options.o}}' ways_old 2>/dev/null | grep -o vers=.* || true";
    let options = [bench.on("n1", options), bench.on("n2", options)].concat();
    assert!(options.contains("vers=4.2") && !options.contains("vers=4.1"), "{options}");
    bench.skep(&["stack", "recreate-volumes", "ways"]).exits(0).prints("Nothing to do");
    bench.skep(&["stack", "rm", "ways", "--yes"]).exits(0);
    failed_remount_stops_no_join(bench);
}

/// Trap 157: a client cannot change what root has written on the server. The plan of such a service warns.
fn root_is_two_users(bench: &Bench, stack: &str) {
    bench.on("n1", "echo n1 >/mnt/shared/by-root");
    let refused = bench.on("n2", "{ echo n2 >>/mnt/shared/by-root; } 2>&1; rm -f /mnt/shared/by-root");
    assert!(refused.contains("Permission denied"), "{refused}");
    let plan = bench.skep(&["stack", "diff", "ways", "-c", stack, "--resolve-image=never"]).exits(0);
    plan.prints(TWO_USERS).prints(&format!("`user: \"{USER}\"`"));
}

fn failed_remount_stops_no_join(bench: &Bench) {
    bench.skep(&["swarm", "leave", "n1", "--yes"]).exits(0);
    bench.on("n2", "systemd-run --quiet --service-type=exec sh -c 'cd /mnt/films; exec sleep infinity'");
    let inventory = std::fs::read_to_string(bench.inventory_path()).expect("it is there");
    std::fs::write(bench.inventory_path(), inventory.replace("[uid=1000,", "[uid=1001,")).expect("written");
    bench
        .skep(&["up", "--yes"])
        .exits(1)
        .says("/mnt/films")
        .never(PASSWORD)
        .never("is not back in the swarm");
    bench.settles("n2", |members| members == ["n1 Ready", "n2 Ready Leader"]);
}

/// Serves a plugin whose volumes are in the share; the section of the inventory that installs it.
fn serve_plugin(bench: &Bench) -> String {
    const PLUGIN: &str = include_str!("../fixtures/plugin/shelf.py");
    // The server maps its clients to this user.
    bench.on("n1", "install -d -o 1000 -g 1000 /var/shared/folder /var/shared/folder/shelf");
    bench.on("n1", &format!("mkdir /srv/plugin && cat >/srv/plugin/shelf <<'END'\n{PLUGIN}END"));
    let serve = "systemd-run --quiet python3 -m http.server 8000 --directory /srv/plugin";
    let sum = bench.on("n1", &format!("{serve}; sha256sum </srv/plugin/shelf | cut -c-64"));
    format!(
        "plugins:\n  shelf:\n    arguments: [/run/docker/plugins/shelf.sock, /mnt/shared/shelf]\n    \
         program: {{amd64: {{url: 'http://{}:8000/shelf', sha256: {}}}}}\n",
        bench.address("n1"),
        sum.trim()
    )
}

fn serve_smb(bench: &Bench) {
    bench.on(
        "n1",
        &format!(
            "mkdir -p /srv/films && chmod 777 /srv/films
             printf '[global]\\nserver role = standalone server\\n[films]\\npath = /srv/films\\nwriteable = yes\\n' >/etc/samba/smb.conf
             printf '%s\\n%s\\n' '{PASSWORD}' '{PASSWORD}' | smbpasswd -s -a pi && systemctl restart smbd"
        ),
    );
}
