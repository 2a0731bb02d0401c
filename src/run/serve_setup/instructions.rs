//! Prints how to connect `skep serve` to a repository, and where its page is.

use std::fmt::Write as _;

use crate::fleet::HostSession;
use crate::host::Fault;
use crate::inventory::model::{Inventory, NodeName};
use crate::plan::serve::{self, SETTINGS_FOLDER};
use crate::words::http_url;

const ADD_KEY: &str = "Add this key to the repository, read-only (Settings → Deploy keys):";

/// Whether instructions contain the secret of the webhooks. Output that may become a log does not.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum SecretIs {
    Shown,
    Hidden,
}

/// What to enter at the senders of webhooks.
pub(crate) async fn instructions(
    inventory: &Inventory,
    session: &HostSession,
    secret: SecretIs,
) -> Result<String, Fault> {
    let Some(policy) = inventory.serve.as_ref().map(|serve| &serve.policy) else { return Ok(String::new()) };
    let script = format!(
        "set -e; cd {SETTINGS_FOLDER}; head -qn1 key.pub secret; [ ! -f git_hosts ] || ssh-keygen -lf git_hosts | cut -d' ' -f2"
    );
    let printed = String::from_utf8_lossy(&session.output_of(&script, 1 << 16).await?).into_owned();
    let mut lines = printed.lines();
    let (key, own) = (lines.next().unwrap_or_default(), lines.next().unwrap_or_default());
    let secret = if secret == SecretIs::Shown { own } else { "`skep serve webhook` prints it" };
    let url = format!(
        "{}hook",
        http_url(inventory.node(session.node()).map_or("", |node| &node.address), policy.port)
    );
    let mut text = String::new();
    if let Some((server, _)) = serve::git_server(policy) {
        let fingerprints = lines.collect::<Vec<_>>().join("\n  ");
        let _ = writeln!(text, "{ADD_KEY}\n  {key}\nskep trusts these keys of {server}:\n  {fingerprints}");
    }
    let _ = write!(
        text,
        "skep looks every {}. To deploy at once, add a webhook for pushes (Settings → Webhooks):\n  \
         URL     {url}\n  secret  {secret}\n\
         Registries send the header `Authorization: Bearer SECRET`. Docker Hub needs {url}/SECRET.",
        policy.every
    );
    Ok(text)
}

pub(super) fn refused_key(key: &str) -> String {
    format!(
        "The repository refused the key of `skep serve` at the last look. {ADD_KEY}\n  {key}\n\
         Then run `skep serve now`."
    )
}

/// How to open the page on this node. None if the inventory has no page.
pub(crate) fn page_address(inventory: &Inventory, node: &NodeName) -> Option<String> {
    let (serve, node) = inventory.serve.as_ref().zip(inventory.node(node))?;
    let port = serve.policy.page.as_ref()?.port;
    let url = http_url(&node.address, port);
    if serve.page_password.is_some() {
        return Some(format!("The page is at {url}"));
    }
    if serve.page_proxy_secret.is_some() {
        return Some(format!("Your proxy reaches the page at {url}"));
    }
    let ssh_port =
        node.login.port.filter(|port| *port != 22).map(|port| format!("-p {port} ")).unwrap_or_default();
    let user = node.login.user.as_ref().map(|user| format!("{user}@")).unwrap_or_default();
    Some(format!(
        "The page has no password, so only {} itself can open it. To see it at http://localhost:{port}/, run:\n  \
         ssh -N -L {port}:127.0.0.1:{port} {ssh_port}{user}{}",
        node.name, node.address
    ))
}
