use std::fs;

use serde_json::json;
use skep_agent::host::Fault;
use skep_agent::sync::folder::{FolderState, Found};
use skep_docker::{Member, NODE_LABEL, Service, SwarmSnapshot};
use tempfile::TempDir;

use crate::convert::{Stack, convert};
use crate::load::{Request, load};
use crate::plan::Options;
use crate::sync::Winners;
use crate::sync::beside::Beside;
use crate::sync::labels::{self, FileLabel};
use crate::sync::local::Source;
use crate::sync::services::{FileFacts, ServiceFiles};

/// The stack `web`, whose service may run on n1 and n2, but not on n3.
struct Case {
    top: TempDir,
    swarm: SwarmSnapshot,
    /// What both nodes answer.
    state: Result<FolderState, Fault>,
}

impl Case {
    fn new(volumes: &str) -> Self {
        let member = |name: &str| {
            let spec = json!({"Availability": "active", "Labels": {NODE_LABEL: name}});
            Member::from(json!({"ID": name, "Spec": spec, "Status": {"State": "ready"}}))
        };
        let swarm =
            SwarmSnapshot { members: ["n1", "n2", "n3"].map(member).into(), ..SwarmSnapshot::default() };
        let case = Self { top: TempDir::new().unwrap(), swarm, state: Ok(FolderState::default()) };
        let deploy = "{placement: {constraints: [node.id != n3]}}";
        case.write(
            "web/c.yml",
            &format!("services: {{app: {{image: a, volumes: [{volumes}], deploy: {deploy}}}}}"),
        );
        ["web/conf", "web/site/index", "shared"].iter().for_each(|name| case.write(name, "1"));
        case
    }

    fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.top.path().join(name).with_file_name("")).unwrap();
        fs::write(self.top.path().join(name), text).unwrap();
    }

    fn plan(&self) -> (Stack, ServiceFiles, FileFacts) {
        let files = vec![self.top.path().join("web/c.yml")];
        let project = load(&Request { name: Some("web".to_owned()), files, ..Request::default() });
        let mut stack = convert(&project, "web").0;
        let inventory = &skep_world::World::new("home").manager("n1").inventory;
        let beside = Beside::read(&(project, stack.clone()), inventory, &self.swarm, Source::User((0, 0)));
        let mut files = ServiceFiles::new(beside, &stack, &Options::default(), inventory, &self.swarm);
        files.deliveries.iter_mut().for_each(|delivery| delivery.state = Some(self.state.clone()));
        files.compare(&Winners::default());
        files.bind(&mut stack, &[], &self.swarm);
        let facts = files.facts(&stack, &self.swarm, "skep up");
        (stack, files, facts)
    }

    fn deploy(&mut self) {
        let (stack, mut files, _) = self.plan();
        let record = files.deliveries.remove(0).plan.record;
        let found =
            record.files.iter().map(|(path, version)| (path.clone(), Found::File(version.sha256.clone())));
        self.state = Ok(FolderState { found: found.collect(), record, ..FolderState::default() });
        self.swarm.services = vec![Service::with_specs(stack.services[0].spec(), None)];
    }

    fn restarts(&self) -> bool {
        FileLabel::Beside.of(self.plan().0.services[0].spec())
            != FileLabel::Beside.of(self.swarm.services[0].spec())
    }
}

fn bound(stack: &Stack) -> Vec<&str> {
    stack.services[0].spec().mounts().filter_map(|mount| mount.bound_path()).collect()
}

#[test]
fn files_and_read_only_folders_go_to_each_node_that_may_run_their_service() {
    let (stack, _, facts) = Case::new("./conf:/a, ./site:/b:ro, ../shared:/c, /srv/x:/d").plan();
    let folder = "/var/lib/skep-stacks/web";
    let sent = ["conf", "site", ".parent/shared"].map(|name| format!("{folder}/{name}"));
    assert_eq!(bound(&stack), [&sent[0], &sent[1], &sent[2], "/srv/x"]);
    assert_eq!(
        json!(facts.lines),
        json!([{"kind": "file", "name": "../shared, ./conf and ./site/index on n1 and n2"}])
    );
}

#[test]
fn a_writable_folder_and_a_missing_file_are_not_sent() {
    let (_, files, facts) = Case::new("./site:/a, ./none:/b:ro").plan();
    let causes = Vec::from_iter(facts.unsent.values().map(|finding| &finding.message));
    assert!(causes[0].contains("does not have it") && causes[1].contains("has data"), "{causes:?}");
    assert!(files.deliveries.is_empty());
}

#[test]
fn a_service_that_runs_with_the_path_of_this_computer_keeps_it() {
    let mut case = Case::new("./conf:/a");
    let local = case.top.path().join("web/conf");
    let mut spec = case.plan().0.services[0].spec().clone();
    spec.replace_bound_paths(|_| Some(local.display().to_string()));
    case.swarm.services = vec![Service::with_specs(&spec, None)];
    assert_eq!(bound(&case.plan().0), [local.to_str().unwrap()]);
}

#[test]
fn only_an_edit_restarts_and_it_needs_all_nodes_that_take_tasks() {
    let mut case = Case::new("./conf:/a");
    case.deploy();
    assert!(!case.restarts() && case.plan().2.lines.is_empty());
    fs::remove_file(case.top.path().join("web/conf")).unwrap();
    assert!(!case.restarts() && case.plan().2.lines.is_empty(), "a clone may lack it");
    case.write("web/conf", "1");
    case.state = Err(Fault::new("n1", "no answer"));
    assert_eq!(case.plan().2.refusals, []);
    case.write("web/conf", "2");
    assert!(case.restarts() && case.plan().2.refusals.len() == 2);
}

#[test]
fn a_restart_for_the_same_files_happens_once() {
    let sums = &["a".repeat(16), "b".repeat(16)];
    let first = labels::value(sums, None, true);
    let second = labels::value(sums, Some(&first), true);
    assert!(second != first && second != labels::value(sums, Some(&second), true));
    assert_eq!(labels::value(sums, Some(&second), false), second);
    assert_eq!(labels::value(&sums[..1], Some(&first), false), sums[0]);
}
