//! Hosts that answer, but that skep cannot read: each has one error with its own cause.

use std::fs;
use std::path::Path;

use serde_json::Value;
use skep_exec::fleet::Agents;

use crate::support::{Bench, Run};

/// Runs each command, and checks that `cause` is its only error.
fn only_error(bench: &Bench, options: &[&str], obstacle: &str, cause: &str) {
    for (command, code) in
        [(&["plan"][..], 5), (&["up", "--yes"], 1), (&["status"], 5), (&["audit", "--no-ports"], 5)]
    {
        let run = bench.skep(&[command, options].concat()).exits(code).says(cause);
        let Run { stdout, stderr, .. } = ["not reached", "unreachable", "switch", "not answer", "verified"]
            .into_iter()
            .fold(run, Run::never);
        let errors = stdout.lines().chain(stderr.lines()).filter(|line| line.starts_with("error"));
        assert_eq!(errors.count(), 1, "{command:?}\n{stdout}\n{stderr}");
    }
    let events = bench.skep(&[&["status", "--json"], options].concat()).events();
    let of = |kind: &str| -> &Value { events.iter().find(|event| event["event"] == kind).expect(kind) };
    assert_eq!(of("unreachable")["obstacle"], obstacle);
    assert_eq!(of("status")["obstacles"]["n1"], obstacle);
}

pub(super) fn each_obstacle() {
    let bench = Bench::with_engine("refusals", 2);
    bench.inventory(&[("n1", "manager")], "");
    let usual = fs::read_to_string(bench.inventory_path()).unwrap();
    let write = |text: String| fs::write(bench.inventory_path(), text).unwrap();

    let pretend = |machine: &str| {
        let script = format!("#!/bin/sh\\necho {machine}\\n");
        bench.on("n1", &format!("printf '{script}' > /usr/local/bin/uname; chmod 755 /usr/local/bin/uname"));
    };
    // An agent that fails as the loader does on a host with an older glibc.
    let agents = bench.file("agents");
    fs::create_dir(&agents).unwrap();
    let agent = "#!/bin/sh\necho 'libc.so.6: version GLIBC_2.99 not found' >&2; exit 1\n";
    fs::write(agents.join("skep-agent"), agent).unwrap();
    only_error(&bench, &["--agent-dir", agents.to_str().unwrap()], "agent", "`cargo setup`");

    let other = if cfg!(target_arch = "aarch64") { "x86_64" } else { "aarch64" };
    let beside = Agents::find(Path::new(env!("CARGO_BIN_EXE_skep")).parent()).unwrap();
    if cfg!(has_agents) || beside.get(other).is_some() {
        eprintln!("left out: a host without an agent, because this skep has one for {other}");
    } else {
        pretend(other);
        only_error(&bench, &[], "agent", "`cargo setup`");
    }
    pretend("riscv64");
    only_error(&bench, &[], "agent", "no build of skep works there");
    bench.skep(&["plan"]).never("cargo");

    // Beside a host that works, the swarm waits for it. That is not a second error.
    bench.inventory(&[("n1", "manager"), ("n2", "worker")], "");
    let run = bench
        .skep(&["plan"])
        .exits(5)
        .prints("warning: skep makes no swarm while no agent of skep runs on n1");
    assert_eq!(format!("{}{}", run.stdout, run.stderr).matches("error:").count(), 1, "{run:?}");
    bench.skep(&["up", "--yes"]).exits(1).prints("no agent").never("unreachable").never("verified");
    bench.on("n2", "docker info --format '{{.Swarm.LocalNodeState}}' | grep -qx inactive");
    bench.on("n1", "rm /usr/local/bin/uname");

    bench.on("n1", "useradd -m guest && cp -r /root/.ssh /home/guest && chown -R guest /home/guest");
    write(usual.replace("user: root", "user: guest"));
    only_error(&bench, &[], "root", "guest");

    write(usual.replace("role: manager", &format!("role: manager, host_key: 'SHA256:{}'", "A".repeat(43))));
    only_error(&bench, &[], "host_key", "pinned fingerprint");

    write(usual);
    bench.on("n1", "mv /root/.ssh /root/away");
    only_error(&bench, &[], "login", "add `first_login: {}` to the node");
}
