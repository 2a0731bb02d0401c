//! The project `home` runs on n1: `app` and `db` in its default network.

mod meaning;

use std::fs;

use proptest::prelude::*;
use skep_stack::convert::{Stack, convert, literal};
use skep_stack::load::{self, Request};
use skep_stack::plan::{ImageSource, Resolved};
use skep_world::World;

use super::*;
use crate::stack::own_files::{SWARM_FILE, below};

const OWN: &str = r#"
services:
  app: {build: ., restart: unless-stopped, ports: ["8080:80"], volumes: ["./www:/www:ro"], links: ["db:sql"], depends_on: [db]}
  db: {image: "localhost/db:1", restart: always, environment: {DB_PASSWORD: sesame}, volumes: ["data:/data"], shm_size: 1g}
volumes: {data: }
networks: {default: {driver: bridge}}
"#;

fn container(service: &str, image: &str, restart: &str) -> Value {
    let labels = json!({
        COMPOSE_PROJECT: "home", "com.docker.compose.service": service, "maintainer": "image",
        "com.docker.compose.config-hash": "0f",
        "com.docker.compose.project.working_dir": "/srv/home", "com.docker.compose.project.config_files": "/srv/home/compose.yaml",
    });
    json!({
        "Id": "0123456789abcdef", "Name": format!("/home-{service}-1"), "Image": "id", "State": {"Running": true},
        "Config": {"Image": image, "Hostname": "0123456789ab", "Env": ["PATH=/bin"], "Cmd": ["serve"], "Labels": labels},
        "HostConfig": {"RestartPolicy": {"Name": restart}, "ShmSize": 64 << 20, "LogConfig": {"Type": "json-file"}, "Runtime": "runc"},
        "NetworkSettings": {"Networks": {"home_default": {"Aliases": [service, "0123456789ab"]}}},
    })
}

fn engine() -> Engine {
    let (mut app, mut db) =
        (container("app", "home-app", "unless-stopped"), container("db", "localhost/db:1", "always"));
    app["Config"]["Labels"]["com.docker.compose.depends_on"] = "db:service_started:false".into();
    app["HostConfig"]["PortBindings"] = json!({"80/tcp": [{"HostIp": "", "HostPort": "8080"}]});
    app["NetworkSettings"]["Networks"]["home_default"]["Links"] = json!(["home-db-1:sql"]);
    app["Mounts"] = json!([
        {"Type": "bind", "Source": "/srv/home/www", "Destination": "/www", "RW": false, "Propagation": "rprivate"},
        {"Type": "volume", "Name": "0f".repeat(32), "Destination": "/var/cache", "RW": true},
    ]);
    db["Config"]["Env"] = json!(["DB_PASSWORD=sesame", "PATH=/bin"]);
    db["HostConfig"]["ShmSize"] = (1 << 30).into();
    db["Mounts"] = json!([{"Type": "volume", "Name": "home_data", "Destination": "/data", "RW": true}]);
    let image = json!({
        "RepoTags": ["localhost/db:1"], "RepoDigests": [format!("localhost/db@sha256:{}", "1".repeat(64))],
        "Config": {"Env": ["PATH=/bin"], "Cmd": ["serve"], "Labels": {"maintainer": "image"}},
    });
    let labels = json!({COMPOSE_PROJECT: "home", "com.docker.compose.network": "default"});
    Engine {
        node: "n1".into(),
        info: json!({"LoggingDriver": "json-file", "DefaultRuntime": "runc"}),
        containers: vec![app, db],
        images: [("id".to_owned(), image)].into(),
        changes: BTreeMap::new(),
        networks: vec![
            json!({"Name": "home_default", "Driver": "bridge", "Scope": "local", "Labels": labels}),
        ],
        volumes: json!({"Volumes": [{"Name": "home_data", "Driver": "local", "Labels": labels}]}),
    }
}

fn with_project<T>(engine: &Engine, work: impl FnOnce(&Project<'_>) -> T) -> T {
    work(&engine.projects(&World::new("home").manager("n1").inventory)[0])
}

fn file(imported: &Imported, path: &str) -> String {
    String::from_utf8(imported.files[path].content.clone()).unwrap()
}

/// Reads the files as a deployment does. They must have neither errors nor warnings.
fn read(imported: &Imported) -> (load::Project, Stack) {
    let (project, stack) = with_problems(imported);
    assert!(project.problems.is_empty(), "{:?}", project.problems);
    (project, stack)
}

fn with_problems(imported: &Imported) -> (load::Project, Stack) {
    let folder = tempfile::tempdir().unwrap();
    imported
        .files
        .iter()
        .for_each(|(path, file)| fs::write(folder.path().join(path), &file.content).unwrap());
    let files = imported.compose_files.iter().map(|path| folder.path().join(path)).collect();
    let mut project = load::load(&Request { name: Some("home".to_owned()), files, ..Request::default() });
    let (stack, problems) = convert(&project, "home");
    project.problems.extend(problems);
    (project, stack)
}

#[test]
fn a_file_from_containers_has_only_what_the_user_has_chosen() {
    let imported = with_project(&engine(), |project| project.import("home", &Images::new()));
    assert_eq!(file(&imported, "compose.yml"), include_str!("from-containers.yml"));
    assert_eq!(file(&imported, ".env"), "DB_DB_PASSWORD='sesame'\n");
    let (own, stack) = read(&imported);
    assert_eq!(
        with_project(&engine(), |project| project.difference(&Images::new(), &stack, &own.root)),
        None
    );
}

#[test]
fn a_container_that_has_changed_since_the_import_is_named() {
    let (_, stack) = read(&with_project(&engine(), |project| project.import("home", &Images::new())));
    let drift = |engine: &Engine| {
        with_project(engine, |project| {
            Vec::from_iter(stack.services.iter().filter_map(|it| Some(project.drift(it.spec())?.message)))
        })
    };
    assert_eq!(drift(&engine()), [""; 0]);
    let mut changed = engine();
    let text = serde_json::to_string(&changed.containers).unwrap().replace("sesame", "barley");
    changed.containers = serde_json::from_str(&text).unwrap();
    assert_eq!(drift(&changed), ["home_db differs from the container home-db-1 in `environment`"]);
}

#[test]
fn own_files_keep_their_volumes_under_another_name() {
    let added = with_project(&engine(), |project| {
        let (own, origin) =
            (load::Project::of_text(OWN, Default::default()), project.origin().unwrap().unwrap());
        file(
            &project.with_own_files(("other", &Images::new()), &origin, [].into(), &own.root).unwrap(),
            SWARM_FILE,
        )
    });
    assert!(added.contains("home_data:/data"), "{added}");
}

#[test]
fn own_files_get_one_more_and_must_describe_what_runs() {
    let import = |text: &str| {
        with_project(&engine(), |project| {
            let (own, origin) =
                (load::Project::of_text(text, Default::default()), project.origin().unwrap().unwrap());
            let files = [("compose.yaml".to_owned(), text.into())].into();
            let imported =
                project.with_own_files(("home", &Images::new()), &origin, files, &own.root).unwrap();
            let (merged, stack) = with_problems(&imported);
            (project.difference(&Images::new(), &stack, &merged.root), imported)
        })
    };
    let (difference, imported) = import(OWN);
    read(&imported);
    assert_eq!((difference, &*file(&imported, SWARM_FILE)), (None, include_str!("added.yml")));
    assert!(imported.files["compose.yaml"].is_private, "it has a password");
    for (before, after, what) in [
        ("sesame", "other", "`environment`"),
        ("{data: }", "{data: {name: new}}", "`volumes`"),
        ("app: {", "app: {user: me, ", "`user`"),
        ("8080:", "8081:", "`ports`"),
    ] {
        let (difference, imported) = import(&OWN.replace(before, after));
        assert!(difference.is_some_and(|why| why.contains(what)), "{what}");
        // The added file does not turn the edited port into one of the host, which `dnsrr` needs.
        assert_eq!(with_problems(&imported).0.problems.len(), usize::from(what == "`ports`"), "{what}");
    }
}

#[test]
fn a_tag_that_has_moved_keeps_its_image() {
    for (digit, is_pinned) in [("1", false), ("2", true)] {
        let found = Resolved {
            digest: format!("sha256:{}", digit.repeat(64)),
            platforms: Vec::new(),
            source: ImageSource::Registry,
        };
        let imported = with_project(&engine(), |project| {
            project.import("home", &[("localhost/db:1".to_owned(), Ok(found))].into())
        });
        assert_eq!(file(&imported, "compose.yml").contains("localhost/db:1@sha256:111"), is_pinned);
    }
}

#[test]
fn what_a_swarm_cannot_do_is_named() {
    assert_eq!(with_project(&engine(), |project| project.obstacles()), []);
    for (key, value, expected) in [
        ("Privileged", json!(true), "app has `privileged`"),
        ("NetworkMode", json!("container:0123"), "app has `network_mode: service:`"),
        ("AutoRemove", json!(true), "no way back"),
        ("PortBindings", json!({"80/tcp": [{"HostIp": "127.0.0.1", "HostPort": "80"}]}), "only on 127.0.0.1"),
        ("Devices", json!([{"PathOnHost": "/dev/ttyUSB0"}]), "add `devices: {ttyusb0: /dev/ttyUSB0}` to n1"),
    ] {
        let mut engine = engine();
        engine.containers[0]["HostConfig"][key] = value;
        let said = with_project(&engine, |project| {
            String::from_iter(project.obstacles().iter().map(|it| it.message.clone() + &it.help()))
        });
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn the_smallest_file_outside_a_volume_is_named() {
    let mut engine = engine();
    let paths =
        ["/var", "/var/lib", "/var/lib/db", "/var/log", "/var/log/a", "/www", "/usr", "/usr/docker-init"];
    engine.changes.insert("home-app-1".to_owned(), paths.map(|path| json!({"Path": path, "Kind": 1})).into());
    let warnings = with_project(&engine, |project| project.warnings("home"));
    assert!(
        warnings[1].message.starts_with("home-app-1 has 1 file outside its volumes, such as /var/lib/db,"),
        "{warnings:?}"
    );
}

#[test]
fn no_label_leads_out_of_the_folder() {
    for path in [
        "/etc/passwd",
        "/srv/home/../x",
        "/srv/home/.git/config",
        "/srv/home/a\n!b",
        "/srv/home/Swarm.yml",
        "/srv/home",
    ] {
        assert_eq!(below("/srv/home".as_ref(), path.as_ref()), None, "{path}");
    }
}

proptest! {
    #[test]
    fn values_of_containers_stay_text(value in r#"(\PC|[$\{\}"'\\\n]|\{\{){1,12}"#) {
        let mut engine = engine();
        let config = &mut engine.containers[0]["Config"];
        config["Env"] = json!([format!("A={value}"), format!("TOKEN=x{value}")]);
        (config["Cmd"], config["Labels"]["note"]) = (json!(["run", value]), json!(value));
        let (_, stack) = read(&with_project(&engine, |project| project.import("home", &Images::new())));
        let app = &stack.services[0].spec["TaskTemplate"]["ContainerSpec"];
        prop_assert_eq!(&app["Env"], &json!([literal(&format!("A={value}")), literal(&format!("TOKEN=x{value}"))]));
        prop_assert_eq!((&app["Args"][1], &app["Labels"]["note"]), (&json!(value), &json!(value)));
    }
}
