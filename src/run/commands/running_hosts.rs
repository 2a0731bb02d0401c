//! Reads a swarm or a single host that has no inventory yet.

use std::collections::BTreeMap;
use std::sync::Arc;

use skep_agent::facts::SwarmState;
use skep_agent::host::Fault;
use skep_event::Command;
use skep_import::swarm::{Member, Written, cluster, for_reading, inventory, members, node_name};
use skep_inventory::model::NodeName;
use skep_inventory::{HostArg, Surroundings};
use skep_plan::cluster::{Finding, Host};
use skep_ssh::Identities;
use skep_view::report::{Level, finding};

use crate::run::Run;
use crate::run::failure::Failure;
use crate::run::options::Common;

/// Reads hosts, and asks only once for each password.
struct Reader<'a> {
    common: &'a Common,
    identities: Option<Arc<Identities>>,
    /// By the addresses at which they were reached.
    hosts: BTreeMap<String, Result<Host, Fault>>,
}

/// The inventory of the swarm that this host is in, or of the host alone. `name` is for a swarm that has none.
pub(crate) async fn write_down(common: &Common, typed: &HostArg, name: &str) -> Result<Written, Failure> {
    let mut reader = Reader { common, identities: None, hosts: BTreeMap::new() };
    let first = reader.one(typed).await?;
    let view = first.engine().map(|engine| &engine.swarm).filter(|view| view.state != SwarmState::Inactive);
    let Some(view) = view else {
        if first.facts.engine.may_be_in_a_swarm() {
            let message = format!("{} may be in a swarm, but its engine does not answer", typed.host);
            return Err(Failure::failed(message)
                .help("start it with `systemctl start docker`, or name another member"));
        }
        let member =
            Member { name: node_name(&first.facts.system.hostname), login: typed.clone(), record: None };
        return Ok(inventory(
            name,
            std::slice::from_ref(&member),
            &[(member.name.clone(), first)].into(),
            None,
        ));
    };
    let mut manager = Ok(first.clone());
    for address in &view.managers {
        if manager.as_ref().is_ok_and(|host| cluster(host).is_some_and(|it| it.nodes.is_ok())) {
            break;
        }
        let host = address.parse::<std::net::SocketAddr>().map_or(address.clone(), |it| it.ip().to_string());
        manager = reader.one(&HostArg { host, ..typed.clone() }).await;
    }
    let manager = manager.map_err(|failure| {
        failure.help("a worker does not know the other members: name a manager, with its user and port")
    })?;
    let Some((cluster, Ok(records))) = cluster(&manager).map(|it| (it, &it.nodes)) else {
        let message = format!("no manager of the swarm of {} lists its members", typed.host);
        return Err(Failure::failed(message)
            .help("`docker node ls` on a manager shows why; most managers must be on, and unlocked"));
    };
    let members = members(records, typed, &view.node_id);
    reader.read(&members).await?;
    Ok(inventory(name, &members, &reader.of_members(&members), Some(cluster)))
}

impl Reader<'_> {
    async fn one(&mut self, login: &HostArg) -> Result<Host, Failure> {
        self.read(&[Member { name: node_name(&login.host), login: login.clone(), record: None }]).await?;
        self.hosts[&login.host].clone().map_err(|fault| {
            Failure::unreachable(&fault)
                .help(fault.help.as_deref().unwrap_or("check the address, the user and your key"))
        })
    }

    /// Reads those at once that were not tried yet.
    async fn read(&mut self, members: &[Member]) -> Result<(), Failure> {
        let new =
            Vec::from_iter(members.iter().filter(|it| !self.hosts.contains_key(&it.login.host)).cloned());
        if new.is_empty() {
            return Ok(());
        }
        let path = &self.common.inventory;
        let inventory = skep_inventory::read(path, &for_reading(&new), &Surroundings::of(path))
            .map_err(Failure::usage)?
            .inventory;
        // An audit reads the exports and mounts, and takes no locks.
        let mut run = Run::quietly(self.common, &inventory, Default::default(), Command::Audit)?;
        run.identities = Arc::clone(self.identities.get_or_insert(Arc::clone(&run.identities)));
        let mut seen = Box::pin(run.observe(false)).await?;
        for Member { name, login, .. } in new {
            let fault =
                seen.unreachable.remove(&name).unwrap_or_else(|| Fault::new(&name, "it was not read"));
            self.hosts.insert(login.host, seen.hosts.remove(&name).ok_or(fault));
        }
        Ok(())
    }

    /// The hosts that are really these members. Prints why others are missing.
    fn of_members(&self, members: &[Member]) -> BTreeMap<NodeName, Host> {
        let printer = self.common.printer();
        let one = |Member { name, login, record }: &Member| {
            let is_it =
                |host: &Host| host.engine().map(|it| &it.swarm.node_id) == record.as_ref().map(|it| &it.id);
            let warning = match &self.hosts[&login.host] {
                Ok(host) if is_it(host) => return Some((name.clone(), host.clone())),
                Ok(_) => {
                    Finding::warning_of(name, format!("the engine at {} is not this member", login.host), "")
                }
                Err(fault) => Finding::warning_of(name, &fault.cause, fault.help.clone().unwrap_or_default()),
            };
            printer.note(&finding(Level::Warning, &warning, printer.stderr()));
            None
        };
        members.iter().filter_map(one).collect()
    }
}
