//! The user's files: the inventory, which skep edits too, the compose file, and the git repository with both.

use std::fs;

use serde_json::{Value, json};

use super::home::Home;
use super::life::Feature;
use super::machines::{BOARDS, SERVER, TAGS};
use super::{project, served, shapes};
use crate::common::registry;
use crate::support::sh;

/// The swarm's secret, the password of the backups, and that of the registry in both of its forms.
pub(super) const PLANTED: [&str; 4] =
    ["planted-word", "planted-password", "open barley", "cGk6b3BlbiBiYXJsZXk="];

/// Adds a numbered row at each SIGUSR1. Like most programs, it makes a new store in an empty folder, and is slow to stop.
pub(super) const STORE: &str = "if grep -q broken /version; then rm /data/rows; echo spoilt >/data/junk; exit 1; fi; \
    touch /data/rows; trap 'echo $$(($$(wc -l </data/rows) + 1)) $$HOSTNAME >>/data/rows' USR1; \
                     trap 'sleep 1; exit' TERM; sleep 99999 & while :; do wait; done";

/// What the user changes in the compose file.
#[derive(Clone, PartialEq)]
pub(super) struct Compose {
    pub(super) db: &'static str,
    pub(super) volume: &'static str,
    pub(super) db_tag: &'static str,
    pub(super) side_tag: &'static str,
    pub(super) word: u64,
    pub(super) shapes: shapes::Seeds,
    /// That of the job. None if the stack has no job.
    pub(super) schedule: Option<&'static str>,
}

impl Default for Compose {
    fn default() -> Self {
        Self {
            db: "db",
            volume: "rows",
            db_tag: TAGS[0],
            side_tag: TAGS[0],
            word: 0,
            shapes: [0; 3],
            schedule: None,
        }
    }
}

/// A node of the inventory.
#[derive(Clone)]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) board: &'static str,
    pub(super) is_manager: bool,
    /// It runs `serve` or the project, or has the disk, so other keys of the inventory need it.
    pub(super) is_needed: bool,
}

fn remove_nulls(value: &mut Value) {
    if let Some(keys) = value.as_object_mut() {
        keys.retain(|_, inner| !inner.is_null());
        keys.values_mut().for_each(remove_nulls);
    }
}

impl Home<'_> {
    pub(super) fn write(&self, name: &str, text: &str) {
        fs::write(self.machines.bench.file(name), text).expect("the file is written");
    }

    pub(super) fn inventory_text(&self) -> String {
        fs::read_to_string(self.machines.bench.inventory_path()).unwrap_or_else(|_| "{}".to_owned())
    }

    pub(super) fn inventory(&self) -> Value {
        serde_saphyr::from_str(&self.inventory_text()).expect("the inventory is YAML")
    }

    pub(super) fn nodes(&self) -> Vec<Node> {
        let inventory = self.inventory();
        let named = [&inventory["serve"]["on"], &inventory["stacks"][project::NAME]["compose_on"]];
        let node = |(name, keys): (&String, &Value)| Node {
            name: name.clone(),
            board: keys["address"].as_str().and_then(|it| self.machines.board(it)).expect("a board"),
            is_manager: keys["role"] == "manager",
            is_needed: named.contains(&&Value::from(name.as_str())) || keys["disks"].is_object(),
        };
        inventory["nodes"].as_object().expect("nodes").iter().map(node).collect()
    }

    pub(super) fn stack(&self) -> String {
        self.inventory()["stacks"].as_object().and_then(|it| it.keys().next()).expect("a stack").clone()
    }

    /// Each text is new, so skep never takes it for an old copy.
    pub(super) fn edit(&mut self, what: &str, change: impl FnOnce(&mut Value)) {
        let mut inventory = self.inventory();
        change(&mut inventory);
        remove_nulls(&mut inventory);
        let line = |(key, value): (&String, &Value)| {
            format!("{key}: {}\n", value.to_string().replace("\":", "\": "))
        };
        let keys = inventory.as_object_mut().expect("a mapping");
        let nodes = keys.remove("nodes").expect("nodes");
        let nodes =
            String::from_iter(nodes.as_object().expect("nodes").iter().map(|it| format!("  {}", line(it))));
        let rest = String::from_iter(keys.iter().map(line));
        self.edits += 1;
        self.write("cluster.yml", &format!("# Edit {}\nnodes:\n{nodes}{rest}", self.edits));
        self.is_applied = false;
        self.note(what);
    }

    pub(super) fn floating_address(&self) -> String {
        self.machines.bench.ip(50)
    }

    pub(super) fn write_first_files(&mut self, nodes: usize, managers: usize) {
        let (lab, server) = (self.machines.bench.lab(), self.machines.address(SERVER));
        self.write("stdin", "");
        self.write("note", "a note");
        self.write("word", PLANTED[0]);
        self.write("password", PLANTED[1]);
        self.write("config.json", &registry::login(&format!("{server}:5000")));
        let mut all = json!({
            "name": "test",
            "defaults": {"user": "root", "key": lab.key(), "known_hosts": lab.known_hosts()},
            "engine": {"options": {"insecure-registries": [format!("{server}:5000")]}},
            "stacks": {"web": {"files": ["web.yml"]}},
        });
        for (place, board) in BOARDS.into_iter().enumerate().take(nodes) {
            let role = if place < managers { "manager" } else { "worker" };
            let room = if place + 2 < nodes { "cellar" } else { "hall" };
            all["nodes"][board] =
                json!({"address": self.machines.address(board), "role": role, "labels": {"room": room}});
        }
        for feature in &self.features {
            match feature {
                Feature::Backup => {
                    all["backup"] = json!({
                        "to": format!("sftp:root@{server}:/srv/backup"),
                        "password": {"file": "password"},
                        "credentials": lab.key(),
                    });
                    for store in self.stores.iter().filter(|store| store.name.starts_with('/')) {
                        all["backup"]["volumes"][store.name] = json!("freeze");
                    }
                }
                Feature::Holders => {
                    all["backup"]["to"] = json!("nodes");
                    all["backup"]["credentials"] = Value::Null;
                    all["backup"]["volumes"]["web_rows"] = json!({"every": "1m"});
                }
                Feature::Project => {
                    all["stacks"][project::NAME] = json!({"files": [project::FILE], "compose_on": BOARDS[1]});
                }
                Feature::Serve => {
                    all["serve"] = json!({
                        "on": BOARDS[0],
                        "repository": format!("root@{server}:/srv/git"),
                        "registry_logins": "config.json",
                        "files": ["word"],
                        "every": "1h",
                    });
                }
                Feature::Floating => {
                    all["floating"] = json!({"web": {"address": self.floating_address(), "port": 8080}})
                }
                Feature::Firewall => all["firewall"] = json!(true),
                Feature::Folder | Feature::Shapes => {}
                Feature::Disk => {
                    let disk = json!({"id": self.machines.disk.0, "format": "ext4"});
                    all["nodes"][BOARDS[nodes - 1]]["disks"] = json!({"/mnt/disk": disk});
                }
            }
        }
        // Backups switch it on by themselves.
        if !self.features.contains(&Feature::Backup) {
            all["swarm"] = json!({"one_writer": true});
        }
        self.edit("", |inventory| *inventory = all);
        self.write_compose(self.compose.clone());
        self.write_project(self.compose.shapes[0]);
    }

    /// The services of a compose file, by their short names.
    pub(super) fn services(&self, compose: &Compose) -> Value {
        let service = |image: &str, tag: &str, script: &str| {
            json!({
                "image": format!("{}:5000/{image}:{tag}", self.machines.address(SERVER)),
                "command": ["sh", "-c", script],
                "networks": ["host"],
                "stop_grace_period": "3s",
                "deploy": {"restart_policy": {"delay": "2s"}, "update_config": {"monitor": "1s"}},
            })
        };
        let idle = "trap exit TERM; sleep 99999 & wait";
        let mut side =
            service("side", compose.side_tag, &format!("grep -q broken /version && exit 1; {idle}"));
        side["environment"] = json!({"WORD": compose.word.to_string()});
        side["labels"] = json!({"mark": "${MARK:-0}"});
        side["secrets"] = json!(["word"]);
        side["deploy"]["placement"] = json!({"constraints": ["node.labels.room == hall"]});
        side["deploy"]["update_config"] = json!({"monitor": "3s", "failure_action": "rollback"});
        side["deploy"]["rollback_config"] = json!({"monitor": "1s"});
        let mut services = json!({"side": side});
        for store in self.stores.iter().filter(|store| store.name != project::VOLUME) {
            let (name, source) = match store.name.rsplit_once('/') {
                Some((_, name)) => (name, store.name),
                None => (compose.db, compose.volume),
            };
            services[name] = service("db", compose.db_tag, STORE);
            services[name]["labels"] = json!({"store": store.name});
            services[name]["volumes"] = json!([format!("{source}:/data")]);
            if self.features.contains(&Feature::Shapes) {
                shapes::vary(&mut services[name], compose.shapes[2]);
            }
        }
        if self.features.contains(&Feature::Floating) {
            let mut app = service("app", compose.db_tag, &format!("httpd -h /; {idle}"));
            app["networks"] = json!(["default"]);
            app["ports"] = json!([{"published": 8080, "target": 80, "mode": "host"}]);
            app["deploy"]["mode"] = json!("global");
            app["deploy"]["endpoint_mode"] = json!("dnsrr");
            services["app"] = app;
        }
        if self.features.contains(&Feature::Shapes) {
            for (place, name) in shapes::NAMES.into_iter().enumerate() {
                services[name] = service("app", compose.db_tag, idle);
                shapes::shape(&mut services[name], compose.shapes[place], name, 8081 + place);
            }
        }
        if let Some(schedule) = compose.schedule {
            services[served::JOB] = service("app", TAGS[0], "echo done");
            services[served::JOB]["deploy"] =
                json!({"mode": "replicated-job", "labels": {"skep.schedule": schedule}});
        }
        services
    }

    pub(super) fn write_compose(&mut self, compose: Compose) {
        let file = json!({
            "services": self.services(&compose),
            "volumes": {compose.volume: {}, shapes::NAMES[0]: {}, shapes::NAMES[1]: {}},
            "secrets": {"word": {"file": "word"}},
            "networks": {"host": {"external": true}},
        });
        self.write("web.yml", &format!("{file:#}\n"));
        self.compose = compose;
    }

    /// Commits the inventory and the compose files, and pushes them. This does not need the server's SSH.
    pub(super) fn commit(&mut self, flags: &str) {
        let (bench, repository) = (&self.machines.bench, self.machines.folder(SERVER).join("srv/git"));
        let repository = repository.display();
        sh(            &format!(
                "[ -e .git ] || {{ git init -q -b main; git init -q -b main --bare {repository}; }}
                 git add cluster.yml web.yml yard.yml; git -c user.name=skep -c user.email=skep@example.net commit -qm next --allow-empty {flags}
                 git push -qf {repository} main"
            ), &bench.file(""));
        self.pushed = Some((self.stack(), self.compose.clone()));
        self.note(&format!("git commit {flags}; git push"));
    }
}
