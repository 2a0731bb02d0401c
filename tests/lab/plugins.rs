//! Volume plugins: one that engines install from a registry, and one that runs beside them.

use std::fs;

use super::support::{Bench, Test};

pub(crate) const SHELF: &str = include_str!("../fixtures/plugin/shelf.py");

/// Copies what the plugin needs of Python into the folder `$root`.
pub(crate) const COPY_PYTHON: &str = r"cd /
tar -ch --exclude=__pycache__ --exclude=dist-packages --exclude=ensurepip --exclude=lib2to3 --exclude='config-*' \
    usr/bin/python3 usr/lib/python3* $(ldd usr/bin/python3 | grep -o '/lib[^ ]*' | sort -u) 2>/dev/null | tar -x -C $root || true";

/// Pushes the plugin in the folder `$root` to a registry on n1.
const PUSH: &str = r#"set -e
printf 'version: 0.1\nstorage: {filesystem: {rootdirectory: /srv/registry}}\nhttp: {addr: ":5000"}\n' >/etc/docker/registry/config.yml
install -d -o docker-registry /srv/registry && systemctl restart docker-registry
mkdir -p $root/run/docker/plugins $root/data && cp /root/shelf.py $root
cat >/srv/plugin/config.json <<'END'
{"entrypoint": ["/usr/bin/python3", "/shelf.py", "/run/docker/plugins/shelf.sock", "/data/volumes"],
 "interface": {"types": ["docker.volumedriver/1.0"], "socket": "shelf.sock"},
 "network": {"type": "host"}, "propagatedMount": "/data", "linux": {"capabilities": ["CAP_SYS_ADMIN"]}}
END
for tag in latest next; do
    docker plugin create $name:$tag /srv/plugin
    docker plugin push $name:$tag
    docker plugin rm $name:$tag
done
"#;

/// Serves files only with a login, and only while no process has the password in its arguments.
const SERVER: &str = r#"import base64, http.server, subprocess
class Files(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        login = "Basic " + base64.b64encode(b"pi:sesame@x").decode()
        is_hidden = b"sesame" not in subprocess.check_output(["ps", "axww"])
        super().do_GET() if is_hidden and self.headers["Authorization"] == login else self.send_error(401)
http.server.HTTPServer(("", 8000), Files).serve_forever()
"#;

pub(crate) fn trials() -> Vec<Test> {
    vec![
        ("volume_plugins_are_installed_where_a_service_may_run", plugins),
        ("volumes_with_old_options_are_removed", old_volumes),
        ("a_plugin_with_another_socket_is_named_and_removed_again", wrong_name),
    ]
}

fn plugins() {
    let bench = Bench::with_registry("plugins", 2, None);
    let registry = format!("{}:5000", bench.address("n1"));
    let managed = format!("{registry}/demo/shelf");
    bench.inventory(
        &[("n1", "manager"), ("n2", "worker")],
        &format!("engine: {{options: {{insecure-registries: ['{registry}']}}}}\n"),
    );
    bench.skep(&["up", "--yes"]).exits(0);
    bench.give_sleeper(&["n1", "n2"]);
    for node in ["n1", "n2"] {
        bench.on(node, &format!("cat >/root/shelf.py <<'END'\n{SHELF}END"));
    }
    bench.on("n1", &format!("name={managed} root=/srv/plugin/rootfs; mkdir -p $root\n{COPY_PYTHON}\n{PUSH}"));
    let deploy = |stack: &str, driver: &str| {
        let file = bench.file("stack.yml");
        let service =
            "{image: sleeper, volumes: ['data:/data'], stop_grace_period: 1s, deploy: {mode: global}}";
        let text = format!("services: {{web: {service}}}\nvolumes: {{data: {{driver: '{driver}'}}}}\n");
        fs::write(&file, text).expect("written");
        bench.skep(&[
            "stack",
            "deploy",
            stack,
            "-c",
            file.to_str().unwrap(),
            "--yes",
            "--resolve-image=never",
        ])
    };
    deploy("managed", &managed)
        .exits(0)
        .prints("on n1 and n2, which may use: network host, capabilities CAP_SYS_ADMIN");
    let volumes = "docker volume ls --format '{{.Driver}} {{.Name}}'";
    assert_eq!(bench.on("n2", volumes), format!("{managed}:latest managed_data\n"));

    deploy("other", "shelf").exits(1).prints("the volume plugin `shelf` is missing on n1");
    let address = bench.address("n1");
    bench.on("n1", &format!("cat >/root/serve.py <<'END'\n{SERVER}END"));
    let sum = bench.on("n1", "systemd-run --quiet --working-directory=/root python3 serve.py; sha256sum </root/shelf.py | cut -c-64");
    let of_inventory = |tag: &str, sum: &str| {
        let program =
            format!("{{url: 'http://pi:sesame%40x@{address}:8000/shelf.py?token=ticket', sha256: {sum}}}");
        let shelf = format!(
            "{{program: {{amd64: {program}, arm64: {program}}}, arguments: [/run/docker/plugins/shelf.sock, /srv/shelf]}}"
        );
        format!(
            "engine: {{options: {{insecure-registries: ['{registry}']}}}}\n\
             plugins: {{shelf: {shelf}, own: {{image: '{managed}:{tag}'}}}}\n"
        )
    };
    let up = |tag: &str, sum: &str| {
        bench.inventory(&[("n1", "manager"), ("n2", "worker")], &of_inventory(tag, sum));
        bench.skep(&["up", "--yes"])
    };
    up("latest", &"a".repeat(64)).exits(1).says("the file has the SHA-256");
    // On a slow board, a plugin may need longer to start than Docker waits for it.
    bench.on("n2", "systemctl set-environment SHELF_DELAY=20");
    up("latest", sum.trim())
        .exits(0)
        .prints("install the volume plugin shelf from http://")
        .never("sesame")
        .never("ticket");
    bench.on("n2", "systemctl unset-environment SHELF_DELAY");
    let unit = "/etc/systemd/system/skep-plugin-shelf-use.service";
    let fail = "systemctl daemon-reload; ! systemctl start skep-plugin-shelf-use";
    bench.on("n2", &format!("sed -i '/^Type=/a ExecStartPre=false' {unit}; {fail}"));
    up("latest", sum.trim()).exits(0).prints("update the volume plugin shelf");
    assert_eq!(bench.on("n2", "sort /etc/skep/plugins"), "own\nshelf\n");
    deploy("other", "shelf").exits(0);
    deploy("third", "own").exits(0);
    assert_eq!(bench.on("n2", "ls /srv/shelf"), "other_data\n");
    // Both are known now.
    let again = deploy("other", "shelf").exits(0);
    assert!(!again.stdout.contains("plugin"), "{}", again.stdout);
    up("latest", sum.trim()).exits(0).prints("Nothing to do");
    let steps = up("next", sum.trim()).exits(0).stdout;
    assert!(steps.contains("drain") && steps.contains("update the volume plugin own"), "{steps}");
    let reference = "docker plugin inspect -f '{{.PluginReference}} {{.Enabled}}' own";
    assert!(bench.on("n2", reference).contains("shelf:next true"));
    // Engines know such a program only after its first use since their start.
    bench.on("n2", "systemctl restart docker");
    bench.settles_to("n2", "docker info -f '{{join .Plugins.Volume \" \"}}' | grep -o shelf:*", "shelf");

    let with = |plugins: &str| {
        let rest =
            format!("engine: {{options: {{insecure-registries: ['{registry}']}}}}\nplugins: {{{plugins}}}\n");
        bench.inventory(&[("n1", "manager"), ("n2", "worker")], &rest);
        bench.skep(&["up", "--yes"])
    };
    with(&format!("own: {{image: '{managed}:next', settings: [WRONG=1]}}")).exits(1).says("WRONG");
    assert!(bench.on("n1", reference).contains("shelf:next true"));
    with("").exits(0).prints("the plugin shelf is not in the inventory, but stays for other_web");
    bench.skep(&["stack", "rm", "other", "third", "--yes"]).exits(0);
    // The restart by hand and the failed turn have ended tasks. `prune` would remove the container of one that is about to start.
    let managed_tasks = "docker ps -qf name=managed_web | wc -l";
    for node in ["n1", "n2"] {
        bench.settles_to(node, managed_tasks, "1");
    }
    for node in ["n1", "n2"] {
        bench.succeeds_on(node, "docker container prune -f; docker volume rm -f other_data third_data");
    }
    with("").exits(0).prints("remove the volume plugin own").prints("remove the volume plugin shelf");
    let left = "ls /etc/systemd/system /etc/skep | grep -c plugin; docker plugin ls -q | wc -l";
    assert_eq!(bench.on("n2", left), "0\n1\n");
    assert_eq!(["n1", "n2"].map(|node| bench.on(node, managed_tasks)), ["1\n"; 2]);
}

fn wrong_name() {
    let bench = Bench::with_registry("plugin-name", 1, None);
    bench.on("n1", &format!("cat >/root/shelf.py <<'END'\n{SHELF}END"));
    bench.on("n1", "systemd-run --quiet --working-directory=/root python3 -m http.server");
    let sum = bench.on("n1", "sha256sum </root/shelf.py");
    let program = format!("{{url: 'http://127.0.0.1:8000/shelf.py', sha256: {sum:.64}}}");
    let plugin = format!(
        "{{program: {{amd64: {program}, arm64: {program}}}, arguments: [/run/docker/plugins/shelf.sock, /srv/shelf]}}"
    );
    let up = |name: &str| {
        bench.inventory(&[("n1", "manager")], &format!("plugins: {{{name}: {plugin}}}\n"));
        bench.skep(&["up", "--yes"])
    };
    up("cupboard").exits(1).says("must be that of its socket; the node has shelf.sock");
    assert_eq!(bench.on("n1", "find /etc/systemd /usr/local/lib -name '*cupboard*'"), "");
    up("shelf").exits(0);
    bench.on("n1", "docker volume create -d shelf books");
}

/// Nodes keep network volumes with old options until skep removes them.
fn old_volumes() {
    let bench = Bench::with_engine("old-volumes", 2);
    bench.inventory(&[("n1", "manager"), ("n2", "worker")], "");
    bench.skep(&["up", "--yes"]).exits(0);
    let volume = |o: &str| format!("--opt type=nfs --opt o={o} --opt device=:/srv/x data");
    for node in ["n1", "n2"] {
        bench.on(node, &format!("docker volume create {}", volume("addr=192.0.2.1,vers=3")));
    }
    bench.on("n2", "docker volume rm data && docker volume create data");
    let driver = r#"volume-driver=local,"volume-opt=type=nfs","volume-opt=o=addr=192.0.2.1,vers=4.2","volume-opt=device=:/srv/x""#;
    bench.on(
        "n1",
        &format!(
            "docker service create --detach --no-resolve-image --name web_web --replicas 0 \
             --label com.docker.stack.namespace=web --mount 'type=volume,source=data,target=/x,{driver}' sleeper"
        ),
    );
    let recreate = || bench.skep(&["stack", "recreate-volumes", "web", "--yes"]);
    recreate()
        .prints("remove data: the next container creates it with the new options")
        .prints("the volume data on n2 is a local directory");
    assert_eq!(bench.on("n1", "docker volume ls -q"), "");
    assert_eq!(bench.on("n2", "docker volume ls -q"), "data\n");
    bench.on("n2", "docker volume rm data");
    recreate().exits(0).prints("Nothing to do");
    bench.skep(&["stack", "recreate-volumes", "wep"]).exits(2).says("the swarm has no stack `wep`");
}
