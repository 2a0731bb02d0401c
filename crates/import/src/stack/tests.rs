//! Tests that convert → import → convert gives the same specifications, and how the files look.

use skep_docker::SwarmSnapshot;
use std::fs;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;
use serde_json::{Value, json};
use skep_docker::NAMESPACE;
use skep_stack::compare::compare_services;
use skep_stack::convert::{Content, FileObject, Stack, convert};
use skep_stack::load::{Request, load};

use super::{COMPOSE_FILE, Imported, import};

fn fixtures(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/fixtures").join(name)
}

/// The stack `home` of these files. The error has their errors.
fn converted(files: Vec<PathBuf>) -> Result<Stack, String> {
    let project = load(&Request { name: Some("home".to_owned()), files, ..Request::default() });
    let (stack, problems) = convert(&project, "home");
    let errors: Vec<_> = project.problems.iter().chain(&problems).filter(|one| one.is_error()).collect();
    if errors.is_empty() { Ok(stack) } else { Err(format!("{errors:?}")) }
}

fn of_texts(texts: &[&str]) -> Result<Stack, String> {
    let folder = tempfile::tempdir().unwrap();
    let write = |(number, text): (usize, &&str)| {
        let path = folder.path().join(format!("{number}.yml"));
        fs::write(&path, text).unwrap();
        path
    };
    converted(texts.iter().enumerate().map(write).collect())
}

fn content(object: &FileObject) -> Option<Vec<u8>> {
    Some(match object.content.as_ref()? {
        Content::File(path) => fs::read(path).unwrap_or_else(|_| b"gone".into()),
        Content::Text(text) => text.clone().into(),
        _ => b"from elsewhere".into(),
    })
}

/// A swarm that has this stack.
fn running(stack: &Stack) -> SwarmSnapshot {
    let stored = |object: &FileObject| {
        Some(
            json!({"Spec": {"Name": object.name, "Labels": object.labels, "Data": STANDARD.encode(content(object)?)}}),
        )
    };
    SwarmSnapshot {
        services: stack.services.iter().map(|service| json!({"Spec": service.spec}).into()).collect(),
        networks: stack.networks.iter().filter_map(|network| network.wanted()).collect(),
        configs: stack.configs.iter().filter_map(stored).map(Into::into).collect(),
        secrets: stack.secrets.iter().filter_map(stored).map(Into::into).collect(),
        ..SwarmSnapshot::default()
    }
}

fn text(imported: &Imported, path: &str) -> String {
    String::from_utf8(imported.files[path].content.clone()).unwrap()
}

/// Imports the stack `home`, and checks that its files describe what runs.
fn comes_back(swarm: &SwarmSnapshot) -> Imported {
    let (imported, folder) = (import("home", swarm).unwrap(), tempfile::tempdir().unwrap());
    for (path, file) in &imported.files {
        assert!(path.split('/').all(|part| !["", ".", ".."].contains(&part)), "{path}");
        let path = folder.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, &file.content).unwrap();
    }
    let written = text(&imported, COMPOSE_FILE);
    let stack =
        converted(vec![folder.path().join(COMPOSE_FILE)]).unwrap_or_else(|why| panic!("{why}\n{written}"));
    let again = running(&stack);
    assert_eq!(again.services.len(), swarm.services.len());
    for (before, after) in swarm.services.iter().zip(&again.services) {
        let difference = compare_services(before.spec(), after.spec(), &Default::default());
        assert_eq!(difference.changes, [], "{before:?}\n{written}");
    }
    assert!(again.configs.iter().all(|config| swarm.configs.contains(config)), "{written}");
    let settings = |swarm: &SwarmSnapshot| -> Vec<Value> {
        let of = |it: &Value| {
            json!(["Name", "Driver", "Options", "Internal", "Attachable", "Labels"].map(|key| &it[key]))
        };
        let mut all: Vec<_> = swarm.networks.iter().map(|network| of(network.json())).collect();
        all.sort_by_key(Value::to_string);
        all
    };
    assert_eq!(settings(&again), settings(swarm), "{written}");
    imported
}

#[test]
fn each_file_of_the_fixtures_comes_back() {
    let files = fs::read_dir(fixtures("stacks")).unwrap().map(|entry| entry.unwrap().path());
    let files: Vec<_> = files.filter(|path| path.is_file()).collect();
    assert!(files.len() >= 60);
    for file in files {
        comes_back(&running(&converted(vec![file]).unwrap()));
    }
}

#[test]
fn each_generated_project_that_a_swarm_accepts_comes_back() {
    let mut accepted = 0;
    for line in fs::read_to_string(fixtures("compose/generated.jsonl")).unwrap().lines() {
        let case: Value = serde_json::from_str(line).unwrap();
        let texts: Vec<_> = case["files"].as_array().unwrap().iter().filter_map(Value::as_str).collect();
        if let Ok(stack) = of_texts(&texts) {
            comes_back(&running(&stack));
            accepted += 1;
        }
    }
    assert!(accepted >= 150, "{accepted}");
}

#[test]
fn a_file_is_written_as_a_person_would() {
    let file = r#"services:
  app:
    image: nextcloud:31
    command: [serve, "--port", "80"]
    environment:
      DB_PASSWORD: "${APP_DB_PASSWORD:?see .env}"
      DB_PASSWORD_FILE: /run/secrets/key
      PRICE: "5$$"
    ports:
      - "8080:80"
    volumes:
      - data:/var/www
    configs:
      - {source: site, target: /etc/site.conf, mode: 0440}
    secrets:
      - key
    networks:
      - default
      - proxy
    deploy:
      replicas: 2
      resources:
        limits:
          cpus: "0.5"
          memory: 512M

  cache:
    image: valkey/valkey
    healthcheck:
      test: valkey-cli ping
      interval: 1m30s

networks:
  proxy:
    external: true

volumes:
  data:

configs:
  site:
    file: ./configs/site

secrets:
  key:
    external: true
    name: home_key
"#;
    let deployed = file
        .replace("${APP_DB_PASSWORD:?see .env}", "sesame")
        .replace("file: ./configs/site", "content: hello")
        .replace("external: true\n    name: home_key", "content: simsim");
    let imported = comes_back(&running(&of_texts(&[&deployed]).unwrap()));
    assert_eq!(text(&imported, COMPOSE_FILE), file);
    assert_eq!(text(&imported, ".env"), "APP_DB_PASSWORD='sesame'\n");
    assert_eq!(text(&imported, ".gitignore"), "/.env\n");
    assert_eq!(text(&imported, "configs/site"), "hello");
    assert!(imported.files[".env"].is_private && !imported.files["configs/site"].is_private);
    assert!(imported.warnings[0].message.contains("home_key"));
}

#[test]
fn no_secret_stays_in_a_file_for_git() {
    let file = "services:
  a:
    image: x
    command: [run, --password, sesame]
    environment: {URL: 'postgres://me:sesame@db/x', API_KEY: '\" sesame'}
    healthcheck: {test: 'check --token=sesame'}
    logging: {driver: splunk, options: {splunk-token: sesame}}
    deploy: {labels: {traefik.http.middlewares.a.basicauth.users: 'me:sesame'}}
    volumes: [nas:/nas]
    configs: [site]
volumes: {nas: {driver_opts: {type: cifs, o: 'user=me,password=sesame', device: //nas/x}}}
configs: {site: {content: 'password: sesame'}}";
    let imported = comes_back(&running(&of_texts(&[file]).unwrap()));
    assert!(!text(&imported, COMPOSE_FILE).contains("sesame"), "{}", text(&imported, COMPOSE_FILE));
    assert_eq!(text(&imported, ".gitignore"), "/.env\n/configs/site\n");
}

fn plain() -> SwarmSnapshot {
    running(&of_texts(&["services: {a: {image: 'x:1'}}"]).unwrap())
}

#[test]
fn an_image_that_was_updated_by_hand_is_the_one_that_runs() {
    for (runs, written) in [("x:2@sha256:12", "x:2"), ("x@sha256:12", "x@sha256:12")] {
        let mut swarm = plain();
        swarm.services[0].edit(|json| json["Spec"]["TaskTemplate"]["ContainerSpec"]["Image"] = runs.into());
        assert_eq!(
            text(&import("home", &swarm).unwrap(), COMPOSE_FILE),
            format!("services:\n  a:\n    image: {written}\n")
        );
    }
}

#[test]
fn a_service_with_another_name_is_refused() {
    let mut swarm = plain();
    swarm.services[0].edit(|json| json["Spec"]["Name"] = "other".into());
    assert!(import("home", &swarm).is_err_and(|refusal| refusal.help().contains("--label-rm")));
}

proptest! {
    #[test]
    fn names_and_values_stay_text(
        texts in proptest::collection::vec(
            "([a-zA-Z0-9 $'\"\\\\#:,}\\[\\]&*!|>%@`~=._/\n\r\t\u{85}\u{a0}\u{2028}\u{feff}é😀-]|\\$\\{A\\}|yes|null|1e3|0x1|\\.\\./){0,6}",
            4,
        ),
    ) {
        let [value, name, path, config] = <[String; 4]>::try_from(texts).unwrap();
        let (mut swarm, config) = (plain(), format!("home_{}", config.replace(|c: char| !c.is_ascii_alphanumeric(), "") + "c"));
        let labels = json!({NAMESPACE: "home"});
        let mut service = swarm.services[0].json().clone();
let container = &mut service["Spec"]["TaskTemplate"]["ContainerSpec"];
        container["Args"] = json!([value, name]);
        container["Env"] = json!([format!("A={value}"), format!("PASSWORD={value}")]);
        container["Labels"][format!("l{name}")] = value.clone().into();
        container["Mounts"] = json!([
            {"Type": "bind", "Source": format!("/s{path}"), "Target": format!("/t{name}")},
            {"Type": "volume", "Source": format!("home_{name}v"), "Target": "/v", "VolumeOptions": {"Labels": labels}},
        ]);
        container["Configs"] = json!([{"ConfigName": config, "File": {"Name": format!("/{path}"), "UID": "0", "GID": "0", "Mode": 0}}]);
        swarm.services[0] = service.into();
        swarm.configs = vec![json!({"Spec": {"Name": config, "Labels": labels, "Data": STANDARD.encode(&value)}}).into()];
        comes_back(&swarm);
    }

    #[test]
    fn no_name_leads_out_of_the_folder(name in "(home_)?[./a\\\\]{0,8}") {
        let mut swarm = plain();
        swarm.services[0].edit(|json| json["Spec"]["TaskTemplate"]["ContainerSpec"]["Configs"] = json!([{"ConfigName": name}]));
        swarm.configs = vec![json!({"Spec": {"Name": name, "Labels": {NAMESPACE: "home"}, "Data": "eA=="}}).into()];
        let paths: Vec<_> = import("home", &swarm).unwrap().files.into_keys().collect();
        let file = paths[1].strip_prefix("configs/").unwrap();
        prop_assert!(!file.is_empty() && !file.starts_with('.') && !file.contains(['/', '\\']), "{file}");
    }
}
