//! What a run with nothing to do costs at a registry, and what it says about images that have none.

use std::fs;

use crate::common::registry;
use crate::support::{Bench, Run, Test};

pub(super) fn trials() -> Vec<Test> {
    vec![("an_unchanged_tag_costs_no_pull", run)]
}

fn run() {
    let bench = &Bench::with_registry("pulls", 1, None);
    let name = format!("{}:5000", bench.address("n1"));
    registry::start(bench, "n1");
    registry::publish(bench, "n1", "app/1", "1");
    bench.give_sleeper(&["n1"]);
    bench.on("n1", "docker tag sleeper localhost/sleeper");
    let stack = format!(
        "x-task: &task {{stop_grace_period: 0s, deploy: {{endpoint_mode: dnsrr, update_config: {{monitor: 1s}}}}}}\nservices:\n  \
         app: {{<<: *task, image: '{name}/app:1', command: [sleep infinity]}}\n  own: {{<<: *task, image: localhost/sleeper}}\n"
    );
    fs::write(bench.file("web.yml"), stack).unwrap();
    fs::write(bench.file("config.json"), registry::login(&name)).unwrap();
    let stacks = "stacks: {web: {files: [web.yml]}, project: {files: [web.yml], compose_on: n1}}";
    bench.inventory(
        &[("n1", "manager")],
        &format!("engine: {{options: {{insecure-registries: ['{name}']}}}}\n{stacks}\n"),
    );
    let skep = |words: &str| {
        let mut command = bench.command(&["--yes"]);
        Run::of(&command.args(words.split(' ')).env("DOCKER_CONFIG", bench.file("")).output().unwrap())
    };
    skep("up").exits(0);

    bench.on("n1", ": >/run/requests");
    let idle = ["plan", "up", "stack deploy project"].map(|command| skep(command).exits(0));
    assert_eq!(bench.on("n1", "cut -d' ' -f2 /run/requests | sort -u"), "HEAD\n");
    for run in idle {
        run.never("Plan").never("cannot look up");
    }
    registry::publish(bench, "n1", "app/1", "2");
    skep("up --pull").exits(0);
    skep("stack deploy project").exits(0);
    assert_eq!(
        bench.on("n1", "for id in $(docker ps -qf name=app); do docker exec $id cat /version; done"),
        "22"
    );
}
