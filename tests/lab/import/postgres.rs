//! A project of Docker Compose with Postgres under load is switched, switched back, and killed in between.
//!
//! With `-- --nocapture`, it prints how long no row was written. `SKEP_TIMED=1` limits that.

use std::fs;
use std::io::{BufRead, BufReader};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use skep_lab::Spec;

use crate::support::{Bench, confirmed};

const OLD: &str = "shop-db-1 writer";
const NEW: &str = "shop_db shop_load";

pub(super) fn run() {
    let packages = &["postgresql", "docker-compose"];
    let bench = &Bench::up("shop", Spec { nodes: 1, engine: true, packages, ..Spec::default() });
    bench.on("n1", "systemctl stop postgresql");
    bench.on("n1", include_str!("shop.sh"));
    writes(bench, OLD);
    let before = bench.on("n1", "docker inspect -f '{{.State.Pid}}' shop-db-1 writer");
    bench.init_from("n1");
    confirmed(bench, "up").exits(0);
    let without_stacks = fs::read_to_string(bench.inventory_path()).unwrap();
    bench
        .skep(&["stack", "import", "shop"])
        .exits(0)
        .says("swarm.yml")
        .never("se$ame")
        .never("no effect")
        .never("loses")
        .never("network without");
    assert_eq!(bench.on("n1", "docker inspect -f '{{.State.Pid}}' shop-db-1 writer"), before);
    let file = bench.file("stacks/shop/compose.yaml");
    let own = fs::read_to_string(&file).unwrap();
    assert_eq!(own, bench.on("n1", "cat /srv/shop/compose.yaml"));

    let restart =
        gap(bench, OLD, || drop(bench.on("n1", "cd /srv/shop; docker compose stop; docker compose up -d")));
    let switch = gap(bench, NEW, || drop(confirmed(bench, "up").exits(0).never("differs")));
    bench.skep(&["plan", "--exit-code"]).exits(0);
    bench.on("n1", "docker start writer");
    bench.skep(&["status"]).exits(1).prints("writer runs on n1 beside shop_load");
    confirmed(bench, "stack deploy shop").exits(1).prints("writer runs on n1 beside shop_load");
    let back = gap(bench, OLD, || drop(confirmed(bench, "stack switch-back shop").exits(0)));
    println!(
        "no row for {restart:.1?} in a restart by Compose, {switch:.1?} in the switch, {back:.1?} on the way back"
    );
    // For 4 s of these, skep checks that the old containers stay stopped.
    assert!(switch <= restart + Duration::from_secs(9) || std::env::var_os("SKEP_TIMED").is_none());

    fs::write(&file, own.replace("/load shop-db-1", "sh -c 'exit 7'")).unwrap();
    confirmed(bench, "stack deploy shop")
        .exits(1)
        .prints("in `command`")
        .says("its old containers run again");
    writes(bench, OLD);
    fs::write(&file, own).unwrap();

    // Each line is the start or the end of a step with a container or a service.
    for line in 1..=6 {
        kill_at(bench, "deploy", line);
        if line % 2 == 0 {
            confirmed(bench, "stack deploy shop").exits(0);
            writes(bench, NEW);
            kill_at(bench, "switch-back", line + line / 6);
        }
        confirmed(bench, "stack switch-back shop").exits(0);
        writes(bench, OLD);
    }

    // Under another name, the files still mean the same volumes.
    let import_as = |name| confirmed(bench, &format!("stack import shop --as {name}")).exits(0);
    let forget = || fs::write(bench.inventory_path(), &without_stacks).unwrap();
    import_as("other").says("Nothing to do: the stack shop replaces");
    forget();
    import_as("other").says("swarm.yml").never("differs").never("would start on");

    // Files that do not describe what runs are not copied.
    bench.on("n1", "sed -i s/shop-db-1/db/ /srv/shop/compose.yaml");
    forget();
    import_as("store").says("does not copy the project's own files").says("load runs with another `command`");
    confirmed(bench, "stack deploy store").exits(0).never("differs");
    writes(bench, "store_db store_load");
    bench.on("n1", "systemctl restart docker");
    writes(bench, "store_db store_load");

    // A rename is not a switch, and the network with its own name stays.
    let inventory = fs::read_to_string(bench.inventory_path()).unwrap();
    fs::write(bench.inventory_path(), inventory.replace("store: {", "mall: {was: store, ")).unwrap();
    confirmed(bench, "up").exits(0).never("container stopped");
    writes(bench, "mall_db mall_load");
    confirmed(bench, "stack switch-back store").exits(2).says("its new name is mall");
    bench.on("n1", "docker network rm shop_default");
    confirmed(bench, "stack switch-back mall").exits(6).says("its network shop_default is gone");
    writes(bench, "mall_db mall_load");
}

/// Waits until only these containers run, and new rows come. All rows that were confirmed must be there.
fn writes(bench: &Bench, containers: &str) {
    bench.settles_to("n1", "docker ps --format '{{.Names}}' | cut -d. -f1 | sort | xargs", containers);
    let last = bench.on("n1", "cat /srv/shop/notes/rows 2>/dev/null | wc -l");
    bench.settles_to(
        "n1",
        &format!("cat /srv/shop/notes/rows | wc -l | awk '{{print ($1 > {})}}'", last.trim()),
        "1",
    );
    let lost = format!(
        "set -e; cd /srv/shop/notes; test ! -e two-writers; sort rows >/tmp/confirmed
         PGPASSWORD='se$ame' psql -qAt -h {} -U nobody postgres -c 'select n from log' >/tmp/stored
         sort /tmp/stored | comm -23 /tmp/confirmed -",
        bench.address("n1")
    );
    assert_eq!(bench.on("n1", &lost), "");
    if containers == OLD {
        assert_eq!(
            bench.on("n1", &format!("docker inspect -f '{{{{.HostConfig.RestartPolicy.Name}}}}' {OLD}")),
            "always\nunless-stopped\n"
        );
    }
}

/// The longest time without a new row, until these containers write.
fn gap(bench: &Bench, containers: &str, change: impl FnOnce()) -> Duration {
    let (rows, has_ended) = (bench.path_on("n1", "/srv/shop/notes/rows"), AtomicBool::new(false));
    let watch = || {
        let (mut size, mut since, mut longest) = (0, Instant::now(), Duration::ZERO);
        while !has_ended.load(Ordering::Relaxed) && since.elapsed() < Duration::from_secs(300) {
            let now = rows.metadata().unwrap().len();
            if now != size {
                (size, longest, since) = (now, longest.max(since.elapsed()), Instant::now());
            }
            thread::sleep(Duration::from_millis(20));
        }
        longest
    };
    thread::scope(|scope| {
        let watcher = scope.spawn(watch);
        let done = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            change();
            writes(bench, containers);
        }));
        has_ended.store(true, Ordering::Relaxed);
        done.map_or_else(|panic| std::panic::resume_unwind(panic), |()| watcher.join().unwrap())
    })
}

fn kill_at(bench: &Bench, verb: &str, line: usize) {
    let mut skep = bench.start(&["stack", verb, "shop", "--yes", "--json"]);
    let lines = BufReader::new(skep.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut steps = lines.filter(|it| it.contains("\"service_started\"") || it.contains("\"service_done\""));
    println!("{verb} is killed at {}", steps.nth(line - 1).expect("it gets so far"));
    skep.kill().unwrap();
    skep.wait().unwrap();
}
