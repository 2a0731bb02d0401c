//! Tests which differences count as changes, and how they are shown.

use serde_json::Value;
use serde_json::json;

use super::*;

fn spec(task: &Value, rest: &Value) -> Spec {
    let mut spec = json!({ "Name": "demo_web", "TaskTemplate": task });
    for (key, value) in rest.as_object().expect("a mapping") {
        spec[key] = value.clone();
    }
    usual(&spec.into(), &BTreeMap::from([("id1".to_owned(), "demo_apps".to_owned())]))
}

#[test]
fn what_engines_fill_in_is_no_change() {
    let sent = spec(
        &json!({
            "ContainerSpec": {"Image": "x", "Env": ["B=1", "A="], "Init": null, "Isolation": null, "Groups": []},
            "Networks": [{"Target": "demo_apps", "Aliases": ["web"], "DriverOpts": {}}],
            "Placement": null, "Resources": {"Limits": {"NanoCPUs": null}},
        }),
        &json!({"Mode": {"Replicated": {"Replicas": 1}}, "EndpointSpec": {"Mode": null, "Ports": []}, "UpdateConfig": null}),
    );
    let stored = spec(
        &json!({
            "ContainerSpec": {"Image": "x", "Env": ["A=", "B=1"], "Isolation": "default", "Privileges": {"CredentialSpec": null}},
            "Networks": [{"Target": "id1", "Aliases": ["web"]}],
            "Placement": {}, "Resources": {}, "ForceUpdate": 3, "Runtime": "container",
        }),
        &json!({"Mode": {"Replicated": {"Replicas": 1}}, "EndpointSpec": {"Mode": "vip"},
                "UpdateConfig": {"Parallelism": 1, "FailureAction": "pause", "Monitor": 5_000_000_000_i64, "MaxFailureRatio": 0, "Order": "stop-first"}}),
    );
    assert_eq!(compare(&stored, &sent), Difference::default());
}

#[test]
fn changes_are_told_by_the_keys_of_the_file() {
    let task = |task: Value| spec(&task, &json!({}));
    let container = |container: Value| task(json!({ "ContainerSpec": container }));
    let rest = |rest: Value| spec(&json!({}), &rest);
    for (before, after, key, values, restarts) in [
        (
            container(json!({"Image": "a"})),
            container(json!({"Image": "b"})),
            "image",
            [Some("a"), Some("b")],
            true,
        ),
        (
            container(json!({"Env": ["A=1"]})),
            container(json!({"Env": ["A=2"]})),
            "environment.A",
            [Some("1"), Some("2")],
            true,
        ),
        (
            container(json!({"Env": ["DB_PASSWORD=1"]})),
            container(json!({"Env": ["DB_PASSWORD=2"]})),
            "environment.DB_PASSWORD",
            [Some("***"), Some("*** (another value)")],
            true,
        ),
        (container(json!({})), container(json!({"Args": ["a", "b"]})), "command", [None, Some("a b")], true),
        (container(json!({"Labels": {"a": ""}})), container(json!({})), "labels.a", [Some(""), None], true),
        (
            rest(json!({"Labels": {"a": "1"}})),
            rest(json!({"Labels": {"a": "2"}})),
            "deploy.labels.a",
            [Some("1"), Some("2")],
            false,
        ),
        (
            rest(json!({"Mode": {"Replicated": {"Replicas": 4}}})),
            rest(json!({"Mode": {"Replicated": {"Replicas": 1}}})),
            "deploy.replicas",
            [Some("4"), Some("1")],
            false,
        ),
        (
            rest(json!({})),
            rest(
                json!({"EndpointSpec": {"Ports": [{"TargetPort": 80, "PublishedPort": 81, "Protocol": "tcp", "PublishMode": "ingress"}]}}),
            ),
            "ports.80/tcp",
            [None, Some("81")],
            true,
        ),
        (
            task(json!({"Placement": {"Constraints": ["a"]}})),
            task(json!({})),
            "deploy.placement.constraints",
            [Some("a"), None],
            false,
        ),
        (
            container(json!({"Mounts": [{"Type": "bind", "Source": "/a", "Target": "/x"}]})),
            container(json!({"Mounts": [{"Type": "bind", "Source": "/b", "Target": "/x"}]})),
            "volumes./x",
            [Some("/a"), Some("/b")],
            true,
        ),
        (
            container(
                json!({"Mounts": [{"Type": "volume", "Source": "a", "Target": "/x", "ReadOnly": true}]}),
            ),
            container(json!({"Mounts": [{"Type": "volume", "Source": "a", "Target": "/x", "VolumeOptions": {
                "DriverConfig": {"Options": {"o": "vers=3.0,password=open barley", "type": "cifs"}},
                "Labels": {"a": "b"},
                "NoCopy": true,
            }}]})),
            "volumes./x",
            [Some("a ro"), Some("a o=\"vers=3.0,password=***\" type=cifs nocopy")],
            true,
        ),
        (
            rest(json!({"UpdateConfig": {"Parallelism": 1}})),
            rest(json!({"UpdateConfig": {"Parallelism": 0}})),
            "deploy.update_config.parallelism",
            [None, Some("0")],
            false,
        ),
        (
            container(json!({"StopGracePeriod": null})),
            container(json!({"StopGracePeriod": 90_000_000_000_i64})),
            "stop_grace_period",
            [None, Some("90s")],
            true,
        ),
    ] {
        let difference = compare(&before, &after);
        let change = Change {
            key: key.to_owned(),
            before: values[0].map(str::to_owned),
            after: values[1].map(str::to_owned),
        };
        assert_eq!(difference, Difference { changes: vec![change], restarts, replaces: false }, "{key}");
    }
}

#[test]
fn another_mode_means_another_service() {
    let mode = |mode: Value| spec(&json!({}), &json!({ "Mode": mode }));
    let difference = compare(&mode(json!({"Replicated": {"Replicas": 2}})), &mode(json!({"Global": {}})));
    assert!(difference.replaces);
    let keys: Vec<_> = difference.changes.iter().map(|change| change.key.as_str()).collect();
    assert_eq!(keys, ["deploy.mode", "deploy.replicas"]);
    assert!(compare(&mode(json!({"Global": {}})), &mode(json!({"GlobalJob": {}}))).replaces);
    assert!(
        !compare(
            &mode(json!({"Replicated": {"Replicas": 2}})),
            &mode(json!({"Replicated": {"Replicas": 0}}))
        )
        .replaces
    );
}

#[test]
fn passwords_in_commands_are_not_shown() {
    let spec = |password: &str, port: &str| {
        let words = json!(["--requirepass", password, "--port", port]);
        json!({ "TaskTemplate": { "ContainerSpec": { "Args": words, "Command": words, "Healthcheck": { "Test": words } } } }).into()
    };
    let changes = compare_services(&spec("old", "1"), &spec("new one", "2"), &BTreeMap::new()).changes;
    let shown: Vec<_> = changes.iter().map(|change| change.after.as_deref()).collect();
    assert_eq!(shown, [Some("--requirepass *** --port 2"); 3]);
}

#[test]
fn secrets_of_log_drivers_are_hidden() {
    let logging =
        |options: Value| spec(&json!({"LogDriver": {"Name": "splunk", "Options": options}}), &json!({}));
    let changes = compare(&logging(json!({})), &logging(json!({"splunk-token": "hunter2"}))).changes;
    assert_eq!(
        (&*changes[0].key, changes[0].after.as_deref()),
        ("logging.Options.splunk-token", Some("***"))
    );
}

#[test]
fn another_spelling_of_an_address_is_no_change() {
    let with = |server| spec(&json!({"ContainerSpec": {"DNSConfig": {"Nameservers": [server]}}}), &json!({}));
    assert_eq!(compare(&with("fd00::53"), &with("FD00:0::0053")), Difference::default());
    assert!(compare(&with("fd00::53"), &with("FD00::54")).restarts);
}
