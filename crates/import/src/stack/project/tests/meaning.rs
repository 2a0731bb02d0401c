//! A switch harms nobody, and keeps the meaning of each container or says what changes.

use skep_plan::cluster::Finding;

use super::*;

/// The engine, with these fields of `app` set.
fn with_app(fields: &[(&str, Value)]) -> Engine {
    let mut engine = engine();
    for (path, value) in fields {
        *path.split('>').fold(&mut engine.containers[0], |object, field| &mut object[field]) = value.clone();
    }
    engine
}

fn lines(findings: &[Finding]) -> String {
    findings.iter().map(|finding| format!("{}; {}\n", finding.message, finding.help())).collect()
}

fn obstacles(engine: &Engine) -> String {
    lines(&with_project(engine, |project| project.obstacles()))
}

fn imported(engine: &Engine) -> Imported {
    with_project(engine, |project| project.import("home", &Images::new()))
}

#[test]
fn a_private_port_is_an_obstacle_wherever_its_address_comes_from() {
    let on = |address| json!({"80/tcp": [{"HostIp": address, "HostPort": "8080"}]});
    let private = with_app(&[("NetworkSettings>Ports", on("127.0.0.1"))]);
    assert!(obstacles(&private).starts_with("app has its port 80 only on 127.0.0.1"));
    assert!(obstacles(&with_app(&[("HostConfig>PortBindings", on("0.0.0.0"))])).contains("only on IPv4"));
    assert_eq!(obstacles(&with_app(&[("NetworkSettings>Ports", on("0.0.0.0"))])), "", "a host without IPv6");

    let mut stopped = with_app(&[("State>Running", json!(false))]);
    stopped.networks[0]["Options"] = json!({"com.docker.network.bridge.host_binding_ipv4": "127.0.0.1"});
    assert!(obstacles(&stopped).contains("only on 127.0.0.1"));

    let (_, stack) = read(&imported(&engine()));
    let harm =
        |engine| lines(&with_project(engine, |project| project.harm_of_switch(&[stack.services[0].spec()])));
    assert!(harm(&private).starts_with("home-app-1 has its port 80 only on 127.0.0.1"));
}

#[test]
fn a_stopped_neighbour_that_needs_the_project_is_an_obstacle() {
    for (field, value, wanted) in [
        (
            "HostConfig",
            json!({"NetworkMode": "container:0123456789abcdef"}),
            "other (stopped) uses the network of",
        ),
        ("HostConfig", json!({"Links": ["/home-db-1:/other/db"]}), "uses the address of home-db-1"),
        ("NetworkSettings", json!({"Networks": {"home_default": {}}}), "home_default with other (stopped)"),
    ] {
        let mut engine = engine();
        engine.containers.push(json!({"Name": "/other", field: value}));
        assert!(obstacles(&engine).contains(wanted), "{}", obstacles(&engine));
    }
}

#[test]
fn the_labels_of_an_image_put_no_container_into_a_project() {
    let engine = with_app(&[("Config>Labels>com.docker.compose.config-hash", Value::Null)]);
    assert_eq!(with_project(&engine, |project| project.service_names().join(" ")), "db");
}

#[test]
fn each_field_that_a_service_lacks_is_named() {
    for (path, value, wanted) in [
        ("HostConfig>OfTomorrow", json!(7), "app loses `OfTomorrow`"),
        ("HostConfig>Tmpfs", json!({"/a": "size=1m,uid=5"}), "app loses `tmpfs with uid`"),
        ("HostConfig>BlkioDeviceReadBps", json!([{}]), "app loses `blkio_config`"),
        ("HostConfig>MemorySwappiness", json!(0), "app loses `mem_swappiness`"),
        ("HostConfig>Mounts", json!([{"BindOptions": {"NonRecursive": true}}]), "app loses `NonRecursive`"),
        ("Config>Domainname", json!("lan"), "app loses `domainname`"),
        ("Config>Cmd", json!(["--docker.network=home_default"]), "that network gets another name"),
        ("Mounts", json!([{"Type": "bind", "Source": "/dev/shm/a", "Destination": "/a"}]), "`d /dev/shm/a`"),
    ] {
        let warnings = lines(&imported(&with_app(&[(path, value)])).warnings);
        assert!(warnings.contains(wanted), "{wanted}: {warnings}");
    }
    let mut engine = engine();
    assert!(!lines(&imported(&engine).warnings).contains("loses"));
    engine.changes.insert("home-app-1".to_owned(), json!([{"Path": "/run/secrets/key", "Kind": 1}]));
    assert!(lines(&imported(&engine).warnings).contains("app loses /run/secrets/key"));
}

#[test]
fn no_advice_takes_a_container_out_of_its_vpn() {
    let found = obstacles(&with_app(&[("HostConfig>NetworkMode", json!("container:ff"))]));
    assert!(found.contains("leave it as it is") && !found.contains("start it"), "{found}");
}

#[test]
fn a_health_check_must_not_need_the_name_of_its_service() {
    for (check, is_refused) in [
        ("wget -q http://app:80/", true),
        ("pg_isready -h app", true),
        ("curl home-app-1:80", true),
        ("nc -z app 80", true),
        ("pg_isready -U app -d app", false),
        ("curl http://localhost/app", false),
    ] {
        let engine = with_app(&[("Config>Healthcheck>Test", json!(["CMD-SHELL", check]))]);
        assert_eq!(obstacles(&engine).contains("has a health check"), is_refused, "{check}");
    }
}

#[test]
fn a_range_of_ports_and_a_subpath_keep_their_values() {
    let engine = with_app(&[
        ("HostConfig>PortBindings", json!({"80/tcp": [{"HostPort": "7000-7020"}]})),
        ("NetworkSettings>Ports", json!({"80/tcp": [{"HostIp": "0.0.0.0", "HostPort": "7010"}]})),
        ("HostConfig>Mounts", json!([{"Target": "/var/cache/", "VolumeOptions": {"Subpath": "part"}}])),
    ]);
    let text = file(&imported(&engine), "compose.yml");
    assert!(text.contains("published: 7010") && text.contains("subpath: part"), "{text}");
}

#[test]
fn both_kinds_of_files_say_what_compose_has_meant() {
    let mut engine = with_app(&[
        ("HostConfig>RestartPolicy>Name", json!("no")),
        ("HostConfig>MemoryReservation", json!(1 << 30)),
        ("Config>Labels>traefik.docker.network", json!("home_default")),
    ]);
    engine.containers[1]["Config"]["Healthcheck"] = json!({"Test": ["CMD", "true"]});
    let keys = "restart: 'no', labels: [traefik.docker.network=home_default], deploy: {resources: {reservations: {memory: 1g}}}";
    let text = OWN.replace("restart: unless-stopped", keys);
    let with_own_files = with_project(&engine, |project| {
        let own = load::Project::of_text(&text, Default::default());
        let files = [("compose.yaml".to_owned(), text.clone().into())].into();
        project.with_own_files(
            ("home", &Images::new()),
            &project.origin().unwrap().unwrap(),
            files,
            &own.root,
        )
    });
    for imported in [imported(&engine), with_own_files.unwrap()] {
        let (_, stack) = read(&imported);
        let task = &stack.services[0].spec["TaskTemplate"];
        assert_ne!(task["RestartPolicy"]["Condition"], "none");
        assert_eq!(task["Resources"]["Reservations"]["MemoryBytes"], Value::Null);
        assert_eq!(task["ContainerSpec"]["Labels"]["traefik.docker.network"], "home_default_overlay");
        assert!(
            file(&imported, imported.compose_files.last().unwrap()).contains("condition: service_healthy")
        );
    }
}
