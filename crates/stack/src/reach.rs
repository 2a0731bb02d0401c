//! Finds the services that connect to another one by its virtual IP, which a kernel without IP_VS cannot do.

use std::collections::BTreeSet;

use regex_lite::{Regex, escape};
use skep_base::words::list;
use skep_docker::Member;
use skep_inventory::model::NodeName;
use skep_plan::cluster::placement::eligible;
use skep_plan::cluster::{Cause, Finding};

use crate::convert::{Service, Stack};
use crate::risks::Risk;

/// The parts of the name of a variable whose whole value may be a host.
const HOST_VARIABLES: [&str; 4] = ["HOST", "SERVER", "ADDR", "UPSTREAM"];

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
pub fn links(stack: &Stack) -> Vec<Link<'_>> {
    let has_virtual_ip = |server: &&Service| server.spec().has_virtual_address() && !server.spec().is_job();
    let mut links = Vec::new();
    for server in stack.services.iter().filter(has_virtual_ip) {
        let clients =
            stack.services.iter().filter(|client| client.key != server.key && names(client, server));
        links.extend(clients.map(|client| Link { client, server }));
    }
    links
}

/// Whether a service depends on another one that keeps running, or has it as a host in its settings.
fn names(client: &Service, server: &Service) -> bool {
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
        connects_to(&command, host) || template.variables().any(is_in)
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
        r#"(://|@| -h ?|--host[= ]|\bnc( -\S+)* )["']?{host}($|[:/\s"'])|(^|[ "']){host}:\d+($|[/\s"'])"#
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
            ("depends_on: {db: {condition: service_completed_successfully}}", "", false),
            ("environment: {DB_NAME: db, DB_HOST: tasks.db}", "", false),
            ("environment: {DB_HOST: db}", "deploy: {endpoint_mode: dnsrr}", false),
        ] {
            let text = format!("services: {{app: {{image: a, {app}}}, db: {{image: b, {db}}}}}");
            let (stack, _) = convert(&Project::of_text(&text, Default::default()), "web");
            assert_eq!(links(&stack).len(), usize::from(is_linked), "{text}");
        }
    }
}
