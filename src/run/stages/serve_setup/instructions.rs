//! Prints how to connect `skep serve` to a repository, and where its page is.

use std::fmt;

use serde::Serialize;
use skep_agent::host::Fault;
use skep_base::words::http_url;
use skep_exec::fleet::HostSession;
use skep_inventory::model::{Inventory, NodeName};
use skep_plan::plan::serve::{self, SETTINGS_FOLDER};

const ADD_KEY: &str = "Add this key to the repository, read-only (Settings → Deploy keys):";

/// Whether instructions contain the secret of the webhooks. Output that may become a log does not.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum SecretIs {
    Shown,
    Hidden,
}

/// What to enter at the git server and at other senders of webhooks.
#[derive(Default, Serialize)]
pub(crate) struct Instructions {
    /// One for each manager, or that of a floating address.
    urls: Vec<String>,
    secret: String,
    /// The public key for a repository over SSH.
    deploy_key: Option<String>,
    /// The fingerprints of its server.
    host_keys: Vec<String>,
    #[serde(skip)]
    server: String,
    every: String,
}

impl Instructions {
    pub(crate) async fn read(
        inventory: &Inventory,
        session: &HostSession,
        secret: SecretIs,
    ) -> Result<Self, Fault> {
        let Some(policy) = inventory.serve.as_ref().map(|serve| &serve.policy) else {
            return Ok(Self::default());
        };
        let script = format!(
            "set -e; cd {SETTINGS_FOLDER}; head -qn1 key.pub secret; [ ! -f git_hosts ] || ssh-keygen -lf git_hosts | cut -d' ' -f2"
        );
        let printed = String::from_utf8_lossy(&session.output_of(&script, 1 << 16).await?).into_owned();
        let mut lines = printed.lines().map(str::to_owned);
        let (key, own) = (lines.next(), lines.next().filter(|_| secret == SecretIs::Shown));
        let server = serve::git_server(policy).map(|(server, _)| server.to_string());
        let nodes = policy.on.iter().filter_map(|name| Some(inventory.node(name)?.address.clone()));
        let addresses =
            floating_address(inventory, policy.port).map_or_else(|| nodes.collect(), |one| vec![one]);
        Ok(Self {
            urls: addresses.iter().map(|address| format!("{}hook", http_url(address, policy.port))).collect(),
            secret: own.unwrap_or_else(|| "`skep serve webhook` prints it".to_owned()),
            deploy_key: key.filter(|_| server.is_some()),
            host_keys: lines.collect(),
            server: server.unwrap_or_default(),
            every: policy.every.clone(),
        })
    }
}

impl fmt::Display for Instructions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { urls, secret, deploy_key, host_keys, server, every } = self;
        if let Some(key) = deploy_key {
            writeln!(
                f,
                "{ADD_KEY}\n  {key}\nskep trusts these keys of {server}:\n  {}",
                host_keys.join("\n  ")
            )?;
        }
        let each = if urls.len() > 1 { " for each URL" } else { "" };
        writeln!(
            f,
            "skep polls every {every}. To deploy at once, add a webhook for pushes{each} (Settings → Webhooks):"
        )?;
        urls.iter().try_for_each(|url| writeln!(f, "  URL     {url}"))?;
        write!(
            f,
            "  secret  {secret}\n\
             Gitea and Forgejo call an address of your network only with `ALLOWED_HOST_LIST = private` under `[webhook]` in \
             app.ini.\nGitLab has that setting under Admin → Settings → Network → Outbound requests.\n\
             Registries send the header `Authorization: Bearer SECRET`. Docker Hub needs {}/SECRET.",
            urls.first().map_or("URL", |url| url)
        )
    }
}

/// The floating address that follows this port.
fn floating_address(inventory: &Inventory, port: u16) -> Option<String> {
    let found = inventory.floating.iter().find(|it| it.protocol() == "tcp" && it.socket().port() == port);
    found.map(|floating| floating.address.to_string())
}

pub(super) fn refused_key(key: &str) -> String {
    format!(
        "The repository refused the key of `skep serve` at the last poll. {ADD_KEY}\n  {key}\n\
         Then run `skep serve now`."
    )
}

/// How to open the page on this node. None if the inventory has no page.
pub(crate) fn page_address(inventory: &Inventory, node: &NodeName) -> Option<String> {
    let (serve, node) = inventory.serve.as_ref().zip(inventory.node(node))?;
    let port = serve.policy.page.as_ref()?.port;
    let url = http_url(&floating_address(inventory, port).unwrap_or_else(|| node.address.clone()), port);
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
