//! A program writes through a shared mapping, as LMDB does. That does not always change the times of its file.

use super::skep;
use super::store::{self, RESTIC};

/// Counts in a mapped page. A gap between two counts is a freeze, so it prints the count that the backup must have.
const COUNTER: &str = r#"
import mmap, time
file = open("/data/count", "w+b")
file.truncate(4096)
page = mmap.mmap(file.fileno(), 4096)
count, last = 0, time.monotonic()
while True:
    if time.monotonic() - last > 0.3:
        print(count, flush=True)
    last = time.monotonic()
    count += 1
    page[:12] = b"%012d" % count
    time.sleep(0.01)
"#;

pub(super) fn run() {
    let bench = &store::lab("mapped", 3, None);
    bench.lab().stop_node("n2").expect("the spare node goes off");
    store::inventory(bench, &["n1"], "{}", "");
    skep(bench, "up").exits(0);
    bench.on("n1", "cd /; tar -c bin lib $(ls -d lib64) | docker import - localhost/app");
    let run = "docker run -d --name counter --network none -v /usr:/usr:ro -v db:/data localhost/app";
    bench.on("n1", &format!("{run} /usr/bin/python3 -c '{COUNTER}'; sleep 2"));
    for _ in 0..2 {
        skep(bench, "volume backup db -v").exits(0).says("its containers were frozen");
        let stored =
            bench.on("n1", &format!("{RESTIC} n1 dump --tag volume=db latest _data/count | head -c 12"));
        let stored: u64 = stored.parse().expect("a count");
        let freezes = bench.on("n1", "docker logs counter");
        let is_stored = |count: &str| count.parse::<u64>().expect("a count").abs_diff(stored) <= 1;
        assert!(freezes.lines().any(is_stored), "the backup has {stored}, but the freezes were at {freezes}");
    }
}
