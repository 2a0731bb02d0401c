//! Finds the services that connect to another one by its virtual IP, which a kernel without IP_VS cannot do.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use regex_lite::{Regex, escape};
use skep_base::words::list;
use skep_docker::{ConfigKind, Member, Mount};
use skep_inventory::model::NodeName;
use skep_plan::cluster::placement::eligible;
use skep_plan::cluster::{Cause, Finding};

use crate::convert::{Content, Service, Stack};
use crate::risks::Risk;
use crate::sync::services::Delivery;

/// The parts of the name of a variable whose whole value may be a host.
const HOST_VARIABLES: [&str; 4] = ["HOST", "SERVER", "ADDR", "UPSTREAM"];

/// How the names of bound files with settings end.
const SETTINGS: [&str; 7] = [".conf", ".cfg", ".ini", ".toml", ".yml", ".yaml", "Caddyfile"];

/// The texts of the configs and of the bound settings of each service, by its name.
pub type Settings = BTreeMap<String, String>;

/// Reads the settings from this computer. The deployment itself reports a file that cannot be read.
pub fn settings(stack: &Stack, deliveries: &[Delivery]) -> Settings {
    let is_setting = |path: &Path| SETTINGS.iter().any(|end| path.to_string_lossy().ends_with(end));
    let sent = deliveries.iter().flat_map(|delivery| &delivery.local.paths);
    let sent = BTreeMap::from_iter(sent.filter(|(on_node, _)| is_setting(on_node)));
    let of_service = |service: &Service| {
        let spec = service.spec();
        let is_bound =
            |path: &Path| spec.mounts().filter_map(Mount::path_of_node).any(|top| path.starts_with(top));
        let bound = sent.iter().filter(|(on_node, _)| is_bound(on_node));
        let mut texts = Vec::from_iter(bound.filter_map(|(_, local)| fs::read_to_string(local).ok()));
        for config in &stack.configs {
            let is_used = spec.template().uses(ConfigKind::Config).any(|(name, _)| name == config.name);
            match config.content.as_ref().filter(|_| is_used) {
                Some(Content::File(path)) => texts.extend(fs::read_to_string(path)),
                Some(Content::Text(text)) => texts.push(text.clone()),
                _ => {}
            }
        }
        (service.name.clone(), texts.join("\n"))
    };
    stack.services.iter().map(of_service).collect()
}

/// A service that names another one, which has a virtual IP.
pub struct Link<'s> {
    client: &'s Service,
    server: &'s Service,
}

impl Link<'_> {
    /// The nodes whose kernels have to do that.
    pub fn nodes(&self, members: &[Member]) -> BTreeSet<NodeName> {
        eligible(self.client.spec(), members).into_iter().map(|member| member.name().into()).collect()
    }

    /// Returns None if the client cannot run on any of the nodes `without_ip_vs`.
    pub fn risk(&self, members: &[Member], without_ip_vs: &BTreeSet<NodeName>) -> Option<Risk> {
        let nodes = Vec::from_iter(&self.nodes(members) & without_ip_vs);
        if nodes.is_empty() {
            return None;
        }
        let Self { client, server } = self;
        let statement =
            format!("it cannot reach `{}`, because the kernel of {} lacks IP_VS", server.key, list(&nodes));
        let ports = if server.spec().ports().any(|port| !port.on_host) {
            ", and `mode: host` for its ports"
        } else {
            ""
        };
        let help = format!("write `endpoint_mode: dnsrr` under `deploy` of `{}`{ports}", server.key);
        let finding = Finding::of_service(&client.name, statement, help).caused_by(Cause::Unreachable);
        Some(Risk { services: vec![client.name.clone(), server.name.clone()], finding })
    }
}

/// The links between the services of a stack.
pub fn links<'s>(stack: &'s Stack, settings: &Settings) -> Vec<Link<'s>> {
    let has_virtual_ip = |server: &&Service| server.spec().has_virtual_address() && !server.spec().is_job();
    let mut links = Vec::new();
    for server in stack.services.iter().filter(has_virtual_ip) {
        let running = stack.services.iter().filter(|client| !client.spec().is_off());
        let clients = running.filter(|client| client.key != server.key && names(client, server, settings));
        links.extend(clients.map(|client| Link { client, server }));
    }
    links
}

/// Whether a service depends on another one that keeps running, or has it as a host in its settings.
fn names(client: &Service, server: &Service, settings: &Settings) -> bool {
    let depends = client.after.iter().any(|(key, _)| *key == server.key);
    if depends && !client.waits_for_end_of.contains(&server.key) {
        return true;
    }
    let template = client.spec().template();
    let command = Vec::from_iter(template.command()).join(" ");
    let has_host = |host: &String| {
        let is_in = |(name, value): (&str, &str)| {
            let is_host =
                value == host && HOST_VARIABLES.iter().any(|part| name.to_uppercase().contains(part));
            is_host || connects_to(value, host)
        };
        let is_in_files = settings.get(&client.name).is_some_and(|text| connects_to(text, host));
        is_in_files || connects_to(&command, host) || template.variables().any(is_in)
    };
    has_host(&server.key) || has_host(&server.name)
}

/// Whether a command or an address has this host. The same word is often a user or a database too, as in `pg_isready -U postgres`.
pub fn connects_to(text: &str, host: &str) -> bool {
    if !text.contains(host) {
        return false;
    }
    let host = escape(host);
    let pattern = format!(
        r#"(://|@| -h ?|--host[= ]|\bnc( -\S+)* )["']?{host}($|[:;/\s"'])|(^|[\s"']){host}:\d+($|[;/\s"'])"#
    );
    Regex::new(&pattern).is_ok_and(|pattern| pattern.is_match(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::convert::convert;
    use crate::load::Project;

    #[test]
    fn a_service_is_linked_to_those_that_it_names_as_hosts() {
        for (app, db, is_linked) in [
            ("environment: {DB_HOST: db}", "", true),
            ("environment: {URL: 'postgres://me@db/shop'}", "", true),
            ("environment: {BROKER: 'web_db:5432'}", "", true),
            ("command: psql -h db", "", true),
            ("depends_on: [db]", "", true),
            ("depends_on: [db], deploy: {replicas: 0}", "", false),
            ("configs: [proxy]", "", true),
            ("configs: [plain]", "", false),
            ("depends_on: {db: {condition: service_completed_successfully}}", "", false),
            ("environment: {DB_NAME: db, DB_HOST: tasks.db}", "", false),
            ("environment: {DB_HOST: db}", "deploy: {endpoint_mode: dnsrr}", false),
        ] {
            let configs =
                "configs: {proxy: {content: 'proxy_pass http://db;'}, plain: {content: 'user db;'}}";
            let text = format!("services: {{app: {{image: a, {app}}}, db: {{image: b, {db}}}}}\n{configs}");
            let (stack, _) = convert(&Project::of_text(&text, Default::default()), "web");
            assert_eq!(links(&stack, &settings(&stack, &[])).len(), usize::from(is_linked), "{text}");
        }
    }
}
