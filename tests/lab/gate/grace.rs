//! A task takes longer to stop than the swarm waits for it.

use std::fs;

use super::{has_started, import, skep, stack};
use crate::support::Bench;

pub(super) fn run() {
    let bench = &Bench::with_engine("gate-grace", 1);
    import(bench, "n1", "- localhost/app");
    // Its program ignores the signal to stop.
    let text = stack("'data:/db'", "").replace("period: 3s", "period: 75s");
    let file = bench.file("web.yml");
    fs::write(&file, &text).unwrap();
    bench.inventory(&[("n1", "manager")], "");
    skep(bench, "up").exits(0);
    let deploy = format!("stack deploy web -c {}", file.display());
    skep(bench, &deploy).exits(0);

    fs::write(&file, text + "    environment: {VERSION: two}\n").unwrap();
    skep(bench, &deploy).exits(1).prints("web_db may take 75 s to stop").prints("one_writer: true");
    has_started(bench, "n1", 1);

    bench.inventory(&[("n1", "manager")], "stacks: {web: {files: [web.yml]}}\n");
    skep(bench, "up").exits(0).prints("for their predecessors");
    has_started(bench, "n1", 2);
    skep(bench, "plan --exit-code").exits(0);
    skep(bench, "plan --exit-code --limit n1").exits(0);
}
