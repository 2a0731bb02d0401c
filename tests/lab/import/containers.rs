//! A swarm that was made by hand gets its inventory, and its single containers become stacks.

use std::fs;

use skep_lab::Spec;

use crate::support::{Bench, confirmed};

pub(crate) const IMAGE: &str = "cd $(mktemp -d); mkdir bin; cp /bin/busybox bin; for name in sh sleep httpd wget cat; do ln -s busybox bin/$name; done
    tar -c bin | docker import -c 'ENV PATH=/bin USUAL=1' -c 'CMD [\"sleep\", \"9999\"]' -c 'VOLUME /kept' - localhost/box:1";

const CONTAINERS: &str = r#"set -e; mkdir /srv/www; echo hello >/srv/www/index.html
docker run -d --init --name my.web --restart unless-stopped -p 8080:80 -v /srv/www:/www:ro --tmpfs /scratch:size=1m \
    -e 'ODD=$HOME "a" {{.Node.ID}}
b' -e API_TOKEN="it's \$sesame" localhost/box:1 httpd -f -h /www
docker exec my.web sh -c 'echo first >/kept/file; echo lost >/note'
docker network connect proxy my.web
docker run -d --init --name vpn --pid host localhost/box:1
docker network create front; for name in one two; do docker run -d --init --name $name --network front localhost/box:1; done"#;

pub(super) fn run(release: Option<&str>) {
    let (release, packages) = (release.map(str::to_owned), &["busybox-static"]);
    let bench = &Bench::up("take-in", Spec { nodes: 2, engine: true, release, packages, ..Spec::default() });
    for node in ["n1", "n2"] {
        bench.on(
            node,
            r#"echo '{"log-driver": "local"}' >/etc/docker/daemon.json; sleep 1; systemctl restart docker"#,
        );
        bench.on(node, IMAGE);
    }
    let join = bench.on(
        "n1",
        "docker swarm init --task-history-limit 2 >/dev/null; docker swarm join-token worker | grep docker",
    );
    let unwatched = crate::common::processes::unwatched();
    bench.on("n2", &join);
    drop(unwatched);
    bench.on("n1", "docker network create -d overlay --attachable proxy");
    bench.on("n2", CONTAINERS);
    bench.on("n1", "docker node update --label-add room=hall n2; docker service create -qd --init --name lone --mode global localhost/box:1");
    bench.settles_to("n1", "docker service ls --format '{{.Replicas}}'", "2/2");
    let running = || {
        ["n1", "n2"]
            .map(|node| bench.on(node, "pidof dockerd; docker inspect -f '{{.State.Pid}}' $(docker ps -q)"))
    };
    let before = running();

    let written = bench.init_from("n2");
    let inventory = fs::read_to_string(bench.inventory_path()).unwrap();
    for part in [
        "role: manager}",
        "role: worker, labels: {room: hall}}",
        "task_history: 2",
        "source: distro",
        "log-driver: local",
    ] {
        assert!(inventory.contains(part), "{part}: {inventory}");
    }
    confirmed(
        bench,
        written
            .stderr
            .split('`')
            .find_map(|it| it.strip_prefix("skep ").filter(|it| it.contains("--adopt")))
            .unwrap(),
    )
    .exits(0);
    assert_eq!(running(), before);

    bench
        .skep(&["stack", "import"])
        .exits(0)
        .prints("my.web")
        .prints("`pid`")
        .prints("shares the network front with two");
    bench.skep(&["stack", "import", "vpn", "--swarm"]).exits(6).says("keeps running as it is");
    bench
        .skep(&["stack", "import", "my.web"])
        .exits(0)
        .never("sesame")
        .never("loses")
        .prints("my.web on n2, which stops first")
        .says("1 file outside its volumes, such as /note,");
    bench.skep(&["stack", "import", "my.web"]).exits(0).says("Nothing to do");
    confirmed(bench, "stack import my.web --as second").exits(0).says("Nothing to do: the stack my-web");
    assert_eq!(running(), before);
    let file = fs::read_to_string(bench.file("stacks/my-web/compose.yml")).unwrap();
    assert!(["sesame", "USUAL", "logging", "hostname"].iter().all(|word| !file.contains(word)), "{file}");

    let inside = || {
        let script = r#"echo "$ODD|$API_TOKEN"; cat /kept/file; cat /proc/mounts | while read a b c d; do [ $b != /scratch ] || echo $c; done"#;
        bench.on(
            "n2",
            &format!(
                "docker exec $(docker ps -qf publish=8080) sh -c '{script}'; busybox wget -qO- {}:8080",
                bench.address("n2")
            ),
        )
    };
    let old =
        || bench.on("n2", "docker inspect -f '{{.State.Status}} {{.HostConfig.RestartPolicy.Name}}' my.web");
    let seen = inside();
    confirmed(bench, "stack deploy my-web --detach").exits(1).prints("needs the whole stack");
    bench.skep(&["stack", "deploy", "my-web"]).exits(1).says("nothing was changed");
    assert_eq!((running(), old()), (before, "running unless-stopped\n".to_owned()));
    confirmed(bench, "up").exits(0).never("sesame").never("anonymous").never("differs");
    assert_eq!((inside(), old()), (seen.clone(), "exited no\n".to_owned()));
    bench.skep(&["plan", "--exit-code"]).exits(0);
    bench.skep(&["stack", "import"]).exits(0).never("my.web");
    confirmed(bench, "stack restart my-web").exits(0).never("anonymous");

    confirmed(bench, "stack switch-back my-web").exits(0);
    assert_eq!((inside(), old()), (seen, "running unless-stopped\n".to_owned()));
    assert_eq!(bench.on("n1", "docker service ls --format '{{.Name}}'"), "lone\n");
}
