//! Tests projects whose files include, extend and override each other.

use std::fs;

use tempfile::TempDir;

use super::*;
use crate::convert::{Stack, convert};

/// Creates a folder with these files, each a path and a text.
fn folder(files: &[(&str, &str)]) -> TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    for (path, text) in files {
        let path = folder.path().join(path);
        fs::create_dir_all(path.parent().expect("in the folder")).expect("made");
        fs::write(path, text).expect("written");
    }
    folder
}

fn request(folder: &TempDir, files: &[&str]) -> Request {
    Request {
        files: files.iter().map(|file| folder.path().join(file)).collect(),
        environment: [("CALLER".to_owned(), "me".to_owned())].into(),
        ..Request::default()
    }
}

/// Converts the files. There must be no problems.
fn stack(folder: &TempDir, files: &[&str]) -> Stack {
    let project = load(&request(folder, files));
    assert_eq!(project.problems, []);
    let (stack, problems) = convert(&project, "s");
    assert_eq!(problems, []);
    stack
}

fn environment(stack: &Stack, service: &str) -> String {
    let service = stack.services.iter().find(|one| one.key == service).expect("there");
    let environment =
        service.spec["TaskTemplate"]["ContainerSpec"]["Env"].as_array().expect("a list").clone();
    environment.iter().filter_map(|one| one.as_str()).collect::<Vec<_>>().join(" ")
}

fn sources(stack: &Stack) -> Vec<String> {
    let mounts = |service: &crate::convert::Service| {
        service.spec["TaskTemplate"]["ContainerSpec"]["Mounts"].as_array().cloned().unwrap_or_default()
    };
    let sources = stack.services.iter().flat_map(mounts);
    sources.map(|mount| mount["Source"].as_str().expect("a path").to_owned()).collect()
}

#[test]
fn files_of_today_need_no_version() {
    let text = "name: other\nservices:\n  a: {image: x:1, depends_on: {b: {condition: service_healthy}}}\n  b: {image: x:1}\n";
    let stack = stack(&folder(&[("a.yml", text)]), &["a.yml"]);
    assert_eq!((stack.services.len(), &stack.services[0].waits_for), (2, &vec!["b".to_owned()]));
}

#[test]
fn variables_come_from_the_caller_then_from_files() {
    let files = [
        (
            "a.yml",
            "services: {a: {image: 'x:$TAG', env_file: [one.env, {path: gone.env, required: false}], environment: {OWN: $CALLER, CALLER: , ONE: }}}",
        ),
        (".env", "TAG=7\nCALLER=file\n"),
        ("one.env", "ONE=\"1 2\"\nTWO=$TAG\nOWN=below\n"),
        ("other.env", "TAG=8\n"),
    ];
    let folder = folder(&files);
    let read = stack(&folder, &["a.yml"]);
    assert_eq!(read.services[0].image, "x:7");
    assert_eq!(environment(&read, "a"), "CALLER=me ONE OWN=me TWO=7");
    let other = Request { env_files: vec![folder.path().join("other.env")], ..request(&folder, &["a.yml"]) };
    assert_eq!(convert(&load(&other), "s").0.services[0].image, "x:8");
}

#[test]
fn relative_paths_start_from_the_first_file_and_from_that_of_an_included_project() {
    let folder = folder(&[
        ("one/a.yml", "include: [../inner/c.yml]\nservices: {a: {image: x:1, volumes: ['./a:/a']}}"),
        ("two/b.yml", "services: {b: {image: x:1, volumes: ['./b:/b']}}"),
        ("inner/c.yml", "services: {c: {image: 'x:$TAG', volumes: ['./c:/c']}}"),
        ("inner/.env", "TAG=1"),
    ]);
    let root = folder.path().display();
    let stack = stack(&folder, &["one/a.yml", "two/b.yml"]);
    assert_eq!(
        sources(&stack),
        [format!("{root}/one/a"), format!("{root}/one/b"), format!("{root}/inner/c")]
    );
}

#[test]
fn services_extend_others_here_and_elsewhere() {
    let folder = folder(&[
        (
            "a.yml",
            "services:
  base: {image: x:1, environment: {A: 1, B: 1}}
  near: {extends: base, environment: {B: 2}}
  far: {extends: {service: base, file: lib/b.yml}, environment: {B: 3}}",
        ),
        (
            "lib/b.yml",
            "services: {base: {extends: root, volumes: ['./d:/d']}, root: {image: y:1, environment: {C: 4}}}",
        ),
    ]);
    let stack = stack(&folder, &["a.yml"]);
    assert_eq!([environment(&stack, "near"), environment(&stack, "far")], ["A=1 B=2", "B=3 C=4"]);
    assert_eq!(sources(&stack), [format!("{}/lib/d", folder.path().display())]);
}

#[test]
fn what_cannot_be_followed_is_named_where_it_is_asked_for() {
    for (text, part, place) in [
        ("include: [a.yml]\nservices: {}", "includes itself", "a.yml"),
        ("services: {a: {extends: b}, b: {extends: a}}", "extends itself", "a"),
        ("services: {a: {extends: gone}}", "no service `gone`", "gone"),
        ("services: {a: {image: x, env_file: gone.env}}", "cannot read", "gone.env"),
        ("services: {a: {image: x, env_file: odd.env}}", "sets no variable", "what is this"),
        ("- a", "not a compose file", ""),
        ("services: {a: {image: '${GONE:?say it}'}}", "`GONE` must be set: say it", "${GONE:?say it}"),
    ] {
        let folder = folder(&[("a.yml", text), ("odd.env", "A=1\nwhat is this\n")]);
        let project = load(&request(&folder, &["a.yml"]));
        let problem = project.problems.iter().find(|problem| problem.message.contains(part));
        let problem = problem.unwrap_or_else(|| panic!("{text}: {:?}", project.problems));
        let file = &project.sources.of(problem).expect("a file").text;
        assert_eq!(&file[problem.span.clone()], place, "{text}");
        assert!(!project.is_usable());
    }
}

#[test]
fn a_file_means_the_same_however_it_was_saved() {
    let text = "services:\n  a:\n    image: x:1\n    environment: {NAME: \"é\"}\n";
    let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let spellings = [
        text.into(),
        text.replace('\n', "\r\n").into_bytes(),
        format!("\u{feff}{text}").into_bytes(),
        utf16,
        text.trim_end().into(),
        format!("---\n{text}...\n").into_bytes(),
    ];
    for bytes in spellings {
        let folder = folder(&[]);
        fs::write(folder.path().join("a.yml"), &bytes).expect("written");
        assert_eq!(
            environment(&stack(&folder, &["a.yml"]), "a"),
            "NAME=é",
            "{:?}",
            String::from_utf8_lossy(&bytes)
        );
    }
}

#[test]
fn files_with_variables_are_decrypted_and_all_files_are_named() {
    let folder = tempfile::tempdir().unwrap();
    let files = [
        ("a.yml", "services: {a: {image: '$A', env_file: [b.env, {path: c.env, required: false}]}}"),
        (".env", "A=ENC[one]"),
        ("b.env", "B=ENC[two]"),
    ];
    files.iter().for_each(|(name, text)| fs::write(folder.path().join(name), text).unwrap());
    let decrypt: Decrypt =
        |_, bytes, _| Ok(String::from_utf8_lossy(&bytes).replace("ENC[", "[plain ").into());
    let project = load_with(&request(&folder, &["a.yml"]), Some(decrypt));
    let texts = ["services.a.image", "services.a.environment.B"]
        .map(|key| scalar::text(project.root.nearest(key)).unwrap());
    assert_eq!(texts, ["[plain one]", "[plain two]"]);
    let stack = Stack::default();
    let names = project.files(&stack).filter_map(Path::file_name);
    assert_eq!(Vec::from_iter(names), [".env", "a.yml", "b.env", "c.env"]);
}

#[test]
fn includes_that_double_at_each_level_are_refused() {
    let folder = folder(&[("30.yml", "services: {a: {image: x}}")]);
    for level in 0..30 {
        let text = format!("include: [{0}.yml, {0}.yml]", level + 1);
        fs::write(folder.path().join(format!("{level}.yml")), text).expect("written");
    }
    let problems = load(&request(&folder, &["0.yml"])).problems;
    assert_eq!(
        Vec::from_iter(problems.iter().map(|it| &it.message)),
        ["the files have more than 1000 includes in all"]
    );
}

#[test]
fn no_message_shows_the_end_of_a_password_as_a_variable() {
    let shown = |environment: &str| {
        let text = format!("services:\n  a:\n    environment:\n      {environment}\n");
        let project = Project::of_text(&text, BTreeMap::new());
        assert_eq!(project.sources.unset.len(), 1);
        project.sources.render(project.problems.iter().chain([&project.sources.unset[0].error]), false)
    };
    for environment in ["DB_PASSWORD: ab$barley", "- DB_PASSWORD=ab$barley"] {
        assert!(!shown(environment).contains("barley"), "{}", shown(environment));
    }
    for environment in
        ["DB_PASSWORD: $barley", "- DB_PASSWORD=$barley", "DB_PASSWORD: a${barley}", "GRAIN: a$barley"]
    {
        assert!(shown(environment).contains("`barley` is not set"), "{environment}");
    }
}
