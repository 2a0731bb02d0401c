//! Compose files without a host: the same results as Docker Compose, and what a swarm would refuse.

use std::fs;
use std::process::{Command, Output};

use serde_json::{Value, json};
use tempfile::TempDir;

/// Runs `skep stack …` on the `files` of a case, with its variables and its other files.
fn stack(arguments: &[&str], case: &Value) -> (Output, String) {
    let folder = TempDir::new().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_skep"));
    command.current_dir(&folder).env_clear().arg("stack").args(arguments).args(["t", "--profile=*"]);
    for (number, text) in case["files"].as_array().unwrap().iter().enumerate() {
        fs::write(folder.path().join(format!("{number}.yml")), text.as_str().unwrap()).unwrap();
        command.args(["-c", &format!("{number}.yml")]);
    }
    for (name, text) in case.as_object().unwrap().iter().filter(|(name, _)| name.contains('.')) {
        fs::write(folder.path().join(name), text.as_str().unwrap()).unwrap();
    }
    command.envs(
        case["env"].as_object().into_iter().flatten().map(|(name, value)| (name, value.as_str().unwrap())),
    );
    let output = command.output().unwrap();
    let printed =
        String::from_utf8_lossy(&output.stdout).replace(folder.path().to_str().unwrap(), "/project");
    (output, printed)
}

/// The merged project. Null if it is refused.
fn config(case: &Value) -> Value {
    let (output, printed) = stack(&["config", "--format=json"], case);
    if output.status.code() == Some(2) { Value::Null } else { serde_json::from_str(&printed).unwrap() }
}

fn with_env_file(text: &str) -> Value {
    json!({ "files": ["services: {a: {image: x, env_file: web.env}}"], "web.env": text })
}

/// The cases of a table. One with `differs` must differ, for the reason that it gives.
fn compare(table: &str, key: &str, read: impl Fn(&Value) -> Value) {
    let text =
        fs::read_to_string(format!("{}/tests/fixtures/compose/{table}.jsonl", env!("CARGO_MANIFEST_DIR")))
            .unwrap();
    assert!(text.lines().count() > 30);
    let wrong = text.lines().filter_map(|line| {
        let case: Value = serde_json::from_str(line).unwrap();
        let found = read(&case);
        ((found == case[key]) == case["differs"].is_string()).then(|| format!("CASE {line}\nSKEP {found}\n"))
    });
    let wrong: String = wrong.collect();
    assert!(wrong.is_empty(), "\n{wrong}");
}

#[test]
fn variable_files_are_read_as_compose_reads_them() {
    compare("env-files", "environment", |case| {
        let config = config(&with_env_file(case["file"].as_str().unwrap()));
        serde_json::from_str(&config["services"]["a"]["environment"].to_string().replace("$$", "$")).unwrap()
    });
}

#[test]
fn files_are_merged_as_compose_merges_them() {
    compare("compose-files", "config", config);
}

#[test]
fn generated_cases_give_the_results_of_compose() {
    compare("generated", "config", config);
}

#[test]
fn printed_yaml_means_the_same_when_it_is_read_again() {
    let case = with_env_file(
        "A=010\nB='$x'\nC=true\nD=\"a\\n b \"\nE=1.10\nF=null\nG=0x1F\nH=1_000\nI=\nJ=1e3\nK=089",
    );
    assert_eq!(config(&case)["services"]["a"]["environment"]["A"], "010");
    assert_eq!(config(&json!({ "files": [stack(&["config"], &case).1] })), config(&case));
}

#[test]
fn the_words_of_a_command_stay_as_they_are_written() {
    let config = config(&json!({ "files": ["services: {a: {image: x, command: [chmod, 0755, 1.10]}}"] }));
    assert_eq!(config["services"]["a"]["command"], json!(["chmod", "0755", "1.10"]));
}

#[test]
fn messages_about_variable_files_name_the_place_and_no_value() {
    for (text, part) in [
        ("A=1\nDB_PASSWORD=x$sesame", "web.env:2:1"),
        ("DB_PASSWORD=x$sesame", "error: a variable in the value of `DB_PASSWORD` is not set"),
        ("A=\"sesame", "not closed"),
        ("A=1\rB=sesame\r", "carriage return"),
        (&"A=sesame\n".repeat(500_000), "larger than 4 MiB"),
    ] {
        let said = String::from_utf8(stack(&["check"], &with_env_file(text)).0.stderr).unwrap();
        assert!(said.contains(part) && !said.contains("sesame"), "{said}");
    }
}

#[test]
fn check_finds_what_a_swarm_refuses_or_ignores() {
    for (services, code, part) in [
        ("a: {image: 'nginx:${TAG}'}", 2, "its tag is empty"),
        ("a: {image: Nginx}", 2, "lower case"),
        ("a: {image: x, environment: [TZ = UTC]}", 2, "the blank before `=`"),
        ("a: {image: x, environment: {PASSWORD: {$PASSWORD}}}", 2, "`${PASSWORD}`"),
        ("a: {image: x, network_mode: 'service:b'}, b: {image: x}", 2, "a swarm ignores `network_mode`"),
        ("a: {image: x@sha256:12}", 2, "digest"),
        ("a.b: {image: x}", 2, "engines refuse"),
        ("a: {image: x, ports: [80], deploy: {endpoint_mode: dnsrr}}", 2, "with `dnsrr`"),
        ("a: {image: x, ports: ['80:80', '80:81']}", 2, "published twice"),
        ("a: {image: x, ports: ['80:80']}, b: {image: x, ports: ['80:80']}", 2, "is used by t_a"),
        ("a: {image: x, mem_limit: 512}", 2, "at least 4M"),
        ("a: {image: x, hostname: '{{.Node.Name}}'}", 2, "cannot fill in"),
        ("a: {image: x, volumes: [{type: image, source: y, target: /y}]}", 2, "cannot mount"),
        ("a: {image: x, deploy: {mode: global-job, update_config: {}}}", 2, "a job cannot"),
        (
            "a: {image: x, deploy: {placement: {constraints: [node.role = manager]}}}",
            2,
            "is not a constraint",
        ),
        (
            "a: {image: x, ports: [{target: 80, published: 80-81, mode: host}]}",
            0,
            "only one of the host ports",
        ),
        ("a: {image: x, labels: [traefik.enable=true]}", 0, "`deploy.labels`"),
        ("a: {image: traefik, command: --web --docker}", 0, "option of Traefik 1"),
        ("a: {image: x, networks: {default: {interface_name: e}}}", 0, "has no effect"),
        ("a: {image: x, pre_start: [{command: y}]}", 0, "has no effect"),
        ("a: {image: x, volumes: ['/a:/a:r0']}", 0, "has no effect"),
        ("a: {image: x, models: [m]},\n  b: {image: x, models: [m]}", 0, "has no effect"),
    ] {
        let (output, _) = stack(&["check"], &json!({ "files": [format!("services: {{{services}}}")] }));
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!((output.status.code(), said.matches(part).count()), (Some(code), 1), "{services}: {said}");
    }
}
