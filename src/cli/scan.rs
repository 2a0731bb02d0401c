//! `skep scan`: finds the hosts of the network that answer SSH.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::{Duration, Instant};

use clap::Args;
use ipnet::IpNet;
use serde_json::json;
use skep_base::words::list;
use skep_inventory::edit::free_name;
use skep_inventory::model::Node;
use skep_ssh::scan::{self, Found, InventoryMatch, RangeError};
use skep_view::report::{Cell, Table, Tone};

use crate::run::exit;
use crate::run::failure::Failure;
use crate::run::inputs::load;
use crate::run::options::{Common, seconds};

#[derive(Debug, Args)]
pub(super) struct Scan {
    /// Networks with their prefix, or single addresses [default: the private networks of this computer]
    #[arg(value_name = "NETWORK", value_parser = skep_ssh::scan::parse)]
    pub(super) networks: Vec<IpNet>,
    /// Port of the SSH servers
    #[arg(long, default_value_t = 22, value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) port: u16,
    /// How many seconds to wait for an answer
    #[arg(long, value_name = "SECONDS", default_value = "1", value_parser = seconds)]
    pub(super) timeout: Duration,
}

/// A host, and which node it is.
struct Row {
    host: Found,
    place: InventoryMatch,
}

pub(super) async fn run(common: &Common, command: &Scan) -> Result<u8, Failure> {
    let nodes = match common.inventory.exists() {
        true => Some(load(common)?.nodes),
        false => None,
    };
    let networks = match command.networks.as_slice() {
        [] => scan::own(&skep_agent::facts::network::read()).map_err(refused)?,
        networks => networks.to_vec(),
    };
    let addresses = scan::addresses(&networks).map_err(refused)?;
    let printer = common.printer();
    printer.note(&format!("scanning {} in {}", count_addresses(addresses.len()), list(&networks)));
    let begun = Instant::now();
    let found = scan::scan(&addresses, command.port, command.timeout).await;
    let places = scan::identify_nodes(&found, command.port, nodes.as_deref().unwrap_or_default())
        .map_err(|error| Failure::failed(error).help("check the file's permissions"))?;
    let rows: Vec<Row> = found.into_iter().zip(places).map(|(host, place)| Row { host, place }).collect();
    if common.json {
        rows.iter().for_each(|row| printer.json_line(row.json()));
        return Ok(exit::OK);
    }
    let mut table = Table::new(&["address", "name", "machine", "system", "node"]);
    rows.iter().for_each(|row| table.row(row.cells()));
    printer.table(&table);
    printer.note(&format!(
        "{} SSH, in {:.1}s",
        if rows.len() == 1 { "1 host answers".to_owned() } else { format!("{} hosts answer", rows.len()) },
        begun.elapsed().as_secs_f64()
    ));
    remarks(&rows).iter().for_each(|remark| printer.note(remark));
    if let Some(lines) = proposal(&rows, command.port, nodes.as_deref()) {
        printer.note(&lines);
    }
    Ok(exit::OK)
}

fn refused(error: RangeError) -> Failure {
    let help = match error {
        RangeError::TooLarge { .. } => "name a smaller network: `skep scan 192.168.2.0/24`",
        RangeError::None => "name a network: `skep scan 192.168.2.0/24`",
    };
    Failure::usage(error).help(help)
}

fn count_addresses(number: usize) -> String {
    if number == 1 { "1 address".to_owned() } else { format!("{number} addresses") }
}

impl Row {
    fn cells(&self) -> Vec<Cell> {
        let Found { address, name, mac, system, identification, .. } = &self.host;
        let machine = match (self.host.machine(), mac) {
            (Some(machine), Some(mac)) => format!("{machine} ({mac})"),
            (None, Some(mac)) => mac.clone(),
            _ => String::new(),
        };
        let place = match &self.place {
            InventoryMatch::New => Cell::new("new", Tone::Good),
            InventoryMatch::Listed(node) => Cell::from(&node.0),
            InventoryMatch::Moved(node, from) => Cell::new(format!("{node}, was at {from}"), Tone::Warn),
        };
        vec![
            Cell::from(address.to_string()),
            Cell::from(name.clone().unwrap_or_default()),
            Cell::from(machine),
            Cell::from(system.as_ref().unwrap_or(identification)),
            place,
        ]
    }

    fn json(&self) -> serde_json::Value {
        let Found { address, name, mac, system, identification, key } = &self.host;
        let (node, moved_from) = match &self.place {
            InventoryMatch::New => (None, None),
            InventoryMatch::Listed(node) => (Some(node), None),
            InventoryMatch::Moved(node, from) => (Some(node), Some(from)),
        };
        json!({
            "address": address,
            "name": name,
            "mac": mac,
            "machine": self.host.machine(),
            "system": system,
            "identification": identification,
            "host_key": key.as_ref().map(|key| key.fingerprint()),
            "node": node,
            "moved_from": moved_from,
        })
    }
}

/// What the table does not show: nodes with a new address, and hosts with the same key.
fn remarks(rows: &[Row]) -> Vec<String> {
    let moved = rows.iter().filter_map(|row| match &row.place {
        InventoryMatch::Moved(node, from) => Some(format!(
            "{node} now has the address {}. Write it into the inventory instead of {from}, or let your \
             router always give the node the same address.",
            row.host.address
        )),
        _ => None,
    });
    let mut keys: BTreeMap<String, Vec<IpAddr>> = BTreeMap::new();
    for host in rows.iter().map(|row| &row.host) {
        if let Some(key) = &host.key {
            keys.entry(key.fingerprint()).or_default().push(host.address);
        }
    }
    let shared = keys.into_values().filter(|addresses| addresses.len() > 1).map(|addresses| {
        format!(
            "{} have the same host key. They are one machine with {}, or copies of one SD card, or boards that \
             are still in their first boot.",
            list(&addresses),
            count_addresses(addresses.len())
        )
    });
    moved.chain(shared).collect()
}

/// How to add the new hosts to the inventory. None if there are no new hosts.
fn proposal(rows: &[Row], port: u16, nodes: Option<&[Node]>) -> Option<String> {
    let new: Vec<&Found> =
        rows.iter().filter(|row| row.place == InventoryMatch::New).map(|row| &row.host).collect();
    if new.is_empty() {
        return None;
    }
    let Some(nodes) = nodes else {
        let port = if port == 22 { String::new() } else { format!(":{port}") };
        let host = |host: &&Found| match host.address {
            IpAddr::V6(v6) if !port.is_empty() => format!("[{v6}]{port}"),
            address => format!("{address}{port}"),
        };
        let hosts: Vec<_> = new.iter().map(host).collect();
        return Some(format!("\nto write an inventory for them: skep init {}", hosts.join(" ")));
    };
    let mut names: Vec<String> = nodes.iter().map(|node| node.name.0.clone()).collect();
    let lines = new.iter().map(|host| {
        let name = free_name(names.iter().map(String::as_str));
        names.push(name.clone());
        let port = if port == 22 { String::new() } else { format!(", port: {port}") };
        let about: Vec<&str> = host.name.iter().chain(&host.system).map(String::as_str).collect();
        let about = if about.is_empty() { String::new() } else { format!("   # {}", about.join(", ")) };
        format!("  {name}: {{address: {}, role: worker{port}}}{about}", host.address)
    });
    let lines: Vec<_> = lines.collect();
    Some(format!(
        "\nlines for the inventory; or add the nodes one by one with `skep node add`:\nnodes:\n{}",
        lines.join("\n")
    ))
}
