//! Tries what `skep up` has set up for `skep serve`: its login to each node, and the port of its page.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;
use skep_base::words::{http_url, shell_word};
use skep_event::Event;
use skep_exec::fleet::HostSession;
use skep_inventory::model::{Inventory, Node, NodeName};
use skep_plan::checks::due::Check;
use skep_plan::cluster::{ClusterView, Finding, advertise};
use skep_plan::plan::serve::{HOST_KEYS, KnownNode, Rights, SETTINGS_FOLDER};
use skep_wait::Wait;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::run::checks::due;
use crate::run::nodes::connections::Connections;
use crate::run::workflow::Workflow;

/// How long a page that has just started may take to accept a connection.
const PAGE_LIMIT: Duration = Duration::from_secs(10);

/// Whether an earlier try has failed.
pub(super) fn are_due(view: &ClusterView<'_>) -> bool {
    Check::Logins.is_due(view) || Check::Page.is_due(view)
}

/// Tries both, and reports what fails.
pub(super) async fn run(flow: &mut Workflow<'_>) {
    let (logins, page) = tokio::join!(logins(flow.connections()), pages(flow.connections()));
    due::note(flow, Check::Logins, &logins);
    if let Some(page) = &page {
        due::note(flow, Check::Page, page);
    }
    let mut findings = Vec::from_iter(logins.into_iter().chain(page.into_iter().flatten()));
    findings.retain(|finding| due::fails_run(&flow.run, finding));
    if !findings.is_empty() {
        flow.findings.extend(findings.clone());
        (flow.run.sink)(Event::Verified { findings });
    }
}

/// The nodes of `serve.on` that answer.
fn serving<'a>(
    Connections { run, fleet, .. }: Connections<'a>,
) -> impl Iterator<Item = (&'a Node, &'a HostSession)> {
    let on = run.inventory.serve.iter().flat_map(|serve| &serve.policy.on);
    on.filter_map(|name| run.inventory.node(name).zip(fleet.sessions.get(name)))
}

async fn logins(connections: Connections<'_>) -> Vec<Finding> {
    let view = connections.view();
    let mut targets = KnownNode::all(view.inventory);
    // A node outside of `--limit` may not have got the login yet.
    let is_owed = |name| view.choices.includes(name) || Check::Logins.is_due(&view);
    let mut script = format!("cd {SETTINGS_FOLDER} 2>/dev/null || exit 0\n{}", include_str!("try_login.sh"));
    targets.retain(|node| {
        view.hosts.contains_key(&node.name) && Rights::on(view.inventory, &node.name).is_some()
    });
    for KnownNode { name, address, port, .. } in targets.iter().filter(|node| is_owed(&node.name)) {
        let words = [&name.0, &format!("{HOST_KEYS}{name}"), address].map(|word| shell_word(word));
        script += &format!("try_login {} {port} &\n", words.join(" "));
    }
    script += "wait";
    let tries =
        serving(connections).map(async |(node, session)| (node, session.output_of(&script, 1 << 20).await));
    let mut findings = Vec::new();
    for (from, printed) in join_all(tries).await {
        match printed {
            Ok(printed) => {
                for (node, cause) in
                    String::from_utf8_lossy(&printed).lines().filter_map(|line| line.split_once(' '))
                {
                    no_login(connections, &node.into(), cause).merge_into(&mut findings);
                }
            }
            Err(fault) => {
                let message = format!("the logins of `skep serve` could not be tried: {fault}");
                findings.push(Finding::of(&from.name, message, "run `skep status`"));
            }
        }
    }
    findings.sort_by(|one, other| one.nodes.cmp(&other.nodes));
    findings
}

/// `cause` is the last line of `ssh`.
fn no_login(connections: Connections<'_>, node: &NodeName, cause: &str) -> Finding {
    let message = format!("`skep serve` cannot log in to {node}: {cause}");
    if !cause.contains("Permission denied") {
        let help = format!(
            "the nodes of `serve.on` must reach the SSH server of {node} at its `address` and `port`"
        );
        return Finding::of(node, message, help);
    }
    let addresses = serving(connections).filter_map(|(from, _)| {
        Some(
            advertise::current(from, &connections.fleet.hosts.get(&from.name)?.facts)
                .ok()?
                .addr()
                .to_string(),
        )
    });
    let help = format!(
        "its SSH server must let root in with a key, but only from the nodes that serve; on {node}: \
         `printf 'Match User root Address {}\\nPermitRootLogin prohibit-password\\nAllowUsers root\\nAllowGroups root\\n' \
         >/etc/ssh/sshd_config.d/99-serve.conf && sshd -t && systemctl restart ssh`",
        Vec::from_iter(addresses).join(",")
    );
    Finding::of(node, message, help)
}

/// None if the inventory does not open the page to the whole network.
fn open_port(inventory: &Inventory) -> Option<u16> {
    let serve = inventory.serve.as_ref()?;
    let port = serve.policy.page.as_ref()?.port;
    let is_limited = inventory
        .firewall
        .as_ref()
        .is_some_and(|firewall| firewall.limits.iter().any(|limit| limit.has(port, "tcp")));
    (serve.page_password.is_some() && serve.page_proxy_secret.is_none() && !is_limited).then_some(port)
}

/// None if this computer cannot know, because it reaches a node only through another host.
async fn pages(connections: Connections<'_>) -> Option<Vec<Finding>> {
    let view = connections.view();
    let Some(port) = open_port(view.inventory) else { return Some(Vec::new()) };
    let mut findings = Vec::new();
    let mut is_complete = true;
    for (node, session) in serving(connections) {
        let address = node.host_name.as_ref().unwrap_or(&node.address);
        let is_owed = view.choices.includes(&node.name) || Check::Page.is_due(&view);
        if !is_owed || accepts(address, port).await {
            continue;
        }
        let Some(own) = own_address(address, node.login.port.unwrap_or(22)).await else {
            is_complete = false;
            continue;
        };
        let name = &node.name;
        let help = if session.output_of("grep -qix ENABLED=yes /etc/ufw/ufw.conf", 1 << 10).await.is_ok() {
            format!("ufw is on; on {name}: `ufw prepend allow from {own} to any port {port} proto tcp`")
        } else {
            format!(
                "open {port}/tcp for {own} in the packet filter of {name}; `skep serve log` shows whether the page has started"
            )
        };
        findings.push(Finding::of(
            name,
            format!("the page at {} does not answer", http_url(address, port)),
            help,
        ));
    }
    (is_complete || !findings.is_empty()).then_some(findings)
}

/// The address from which this computer connects to a port. None if it cannot.
async fn own_address(address: &str, port: u16) -> Option<IpAddr> {
    let stream = timeout(PAGE_LIMIT, TcpStream::connect((address, port))).await.ok()?.ok()?;
    Some(stream.local_addr().ok()?.ip())
}

async fn accepts(address: &str, port: u16) -> bool {
    let mut wait = Wait::new("the page", PAGE_LIMIT);
    while !matches!(timeout(wait.left(), TcpStream::connect((address, port))).await, Ok(Ok(_))) {
        if !wait.goes_on().await {
            return false;
        }
    }
    true
}
