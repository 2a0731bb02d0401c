//! Writes a service, and the settings of its containers.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use skep_docker::{ConfigKind, Spec, text};
use skep_stack::image::{has_image, without_digest};

use super::Writer;
use super::values::{duration, items, same, words};
use crate::document::Part;

impl Writer<'_> {
    /// `usual` is the specification without defaults.
    pub(super) fn service(&mut self, key: &str, running: &Spec, usual: &Value) -> Part {
        let task = &usual["TaskTemplate"];
        let container = &task["ContainerSpec"];
        let (dns, log) = (&container["DNSConfig"], &task["LogDriver"]);
        let logging =
            [("driver", same(&log["Name"])), ("options", self.variables.mapping(key, &log["Options"]))];
        Part::map([
            ("image", Part::text(&image(running))),
            ("hostname", same(&container["Hostname"])),
            ("user", same(&container["User"])),
            ("group_add", same(&container["Groups"])),
            ("working_dir", same(&container["Dir"])),
            ("entrypoint", Part::list(self.variables.arguments(key, "entrypoint", &container["Command"]))),
            ("command", Part::list(self.variables.arguments(key, "command", &container["Args"]))),
            ("init", same(&container["Init"])),
            ("tty", same(&container["TTY"])),
            ("stdin_open", same(&container["OpenStdin"])),
            ("read_only", same(&container["ReadOnly"])),
            ("environment", self.environment(key, &container["Env"])),
            ("ports", Part::list(items(&usual["EndpointSpec"]["Ports"]).map(port))),
            ("volumes", Part::list(items(&container["Mounts"]).map(|mount| self.mount(key, mount)))),
            ("configs", self.references(ConfigKind::Config, &container["Configs"])),
            ("secrets", self.references(ConfigKind::Secret, &container["Secrets"])),
            ("networks", self.attachments(key, &task["Networks"])),
            ("extra_hosts", Part::list(words(&container["Hosts"]).filter_map(host))),
            ("dns", same(&dns["Nameservers"])),
            ("dns_search", same(&dns["Search"])),
            ("dns_opt", same(&dns["Options"])),
            ("healthcheck", self.health(key, &container["Healthcheck"])),
            ("stop_signal", same(&container["StopSignal"])),
            ("stop_grace_period", duration(&container["StopGracePeriod"])),
            ("cap_add", capabilities(&container["CapabilityAdd"])),
            ("cap_drop", capabilities(&container["CapabilityDrop"])),
            ("security_opt", self.security(key, &container["Privileges"])),
            ("isolation", same(&container["Isolation"])),
            ("sysctls", self.variables.mapping(key, &container["Sysctls"])),
            ("ulimits", Part::map(items(&container["Ulimits"]).map(limit))),
            ("oom_score_adj", same(&container["OomScoreAdj"])),
            ("logging", Part::map(logging)),
            ("labels", self.variables.mapping(key, &container["Labels"])),
            ("deploy", self.deploy(key, usual)),
        ])
    }

    fn environment(&mut self, key: &str, list: &Value) -> Part {
        let variables = words(list).map(|variable| match variable.split_once('=') {
            Some((name, value)) => (name, self.variables.value(key, name, value)),
            None => (variable, Part::Null),
        });
        Part::map(variables.collect::<std::collections::BTreeMap<_, _>>())
    }

    fn health(&mut self, key: &str, check: &Value) -> Part {
        let mut test = self.variables.arguments(key, "healthcheck", &check["Test"]);
        let is_shell = test.len() == 2 && check["Test"][0] == "CMD-SHELL";
        Part::map([
            ("test", if is_shell { test.remove(1) } else { Part::list(test) }),
            ("interval", duration(&check["Interval"])),
            ("timeout", duration(&check["Timeout"])),
            ("retries", same(&check["Retries"])),
            ("start_period", duration(&check["StartPeriod"])),
            ("start_interval", duration(&check["StartInterval"])),
        ])
    }

    fn security(&mut self, key: &str, privileges: &Value) -> Part {
        let seccomp = &privileges["Seccomp"];
        let profile =
            seccomp["Profile"].as_str().and_then(|data| STANDARD.decode(data).ok()).map(|content| {
                // Engines accept only letters, digits, `-` and `_` in the name of a service.
                let path = format!("seccomp/{}.json", key.replace('/', "_"));
                self.imported.add(&path, content, false);
                format!("seccomp:./{path}")
            });
        let known = [
            (privileges["NoNewPrivileges"] == true, "no-new-privileges:true"),
            (seccomp["Mode"] == "unconfined", "seccomp:unconfined"),
            (seccomp["Mode"] == "default", "seccomp:builtin"),
            (privileges["AppArmor"]["Mode"] == "disabled", "apparmor:unconfined"),
            (privileges["AppArmor"]["Mode"] == "default", "apparmor:docker-default"),
            (privileges["SELinuxContext"]["Disable"] == true, "label:disable"),
        ];
        let set = known.into_iter().filter_map(|(is_set, option)| is_set.then_some(option));
        Part::list(set.chain(profile.as_deref()).map(Part::text))
    }
}

/// The image as its file named it. `docker service update --image` changes the image, but not that name.
fn image(running: &Spec) -> String {
    let written = running.written_image().filter(|written| has_image(running, written));
    let has_tag = |name: &String| name.rsplit('/').next().is_some_and(|last| last.contains(':'));
    let tagged = || Some(without_digest(running.image())).filter(has_tag);
    written.map(str::to_owned).or_else(tagged).unwrap_or_else(|| running.image().to_owned())
}

fn port(port: &Value) -> Part {
    let (target, published) = (&port["TargetPort"], &port["PublishedPort"]);
    let protocol = port["Protocol"].as_str().filter(|protocol| *protocol != "tcp");
    if port["PublishMode"] == "host" {
        let protocol = protocol.map(Part::text).unwrap_or_default();
        let mode = Part::text("host");
        return Part::map([
            ("published", same(published)),
            ("target", same(target)),
            ("protocol", protocol),
            ("mode", mode),
        ]);
    }
    let published = published.as_u64().map(|port| format!("{port}:")).unwrap_or_default();
    Part::text(&format!("{published}{target}{}", protocol.map(|name| format!("/{name}")).unwrap_or_default()))
}

fn host(line: &str) -> Option<Part> {
    line.split_once(' ').map(|(address, name)| Part::text(&format!("{name}:{address}")))
}

fn capabilities(list: &Value) -> Part {
    Part::list(words(list).map(|name| Part::text(name.trim_prefix("CAP_"))))
}

fn limit(limit: &Value) -> (&str, Part) {
    let [soft, hard] = ["Soft", "Hard"].map(|key| Part::plain(limit[key].as_i64().unwrap_or_default()));
    (text(&limit["Name"]), if soft == hard { soft } else { Part::map([("soft", soft), ("hard", hard)]) })
}
