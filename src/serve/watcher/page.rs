//! Opens the page of `skep serve` with what `skep up` has installed.

use std::fs;
use std::io::ErrorKind;
use std::net::Ipv4Addr;

use sha2::{Digest, Sha256};
use skep_base::words::http_url;
use skep_inventory::model::Inventory;
use skep_inventory::serve::PagePolicy;
use skep_plan::plan::layout::Layout;
use skep_plan::plan::serve::{PAGE_PASSWORD, PAGE_PROXY_SECRET};
use skep_view::web::{Access, TrustedProxy};
use tokio::net::TcpListener;

use crate::run::commands::watch::live_page::LivePage;
use crate::run::failure::Failure;
use crate::serve::{Installation, installed, listener};

pub(super) async fn open(
    page: &PagePolicy,
    inventory: &Inventory,
    layout: Option<&Layout>,
) -> Result<LivePage, Failure> {
    let (password, port) = (read(PAGE_PASSWORD)?, page.port);
    let proxy = read(PAGE_PROXY_SECRET)?
        .map(|secret| TrustedProxy { from: page.proxy_from.clone(), secret: secret.into() });
    let socket = match password.is_some() || proxy.is_some() {
        true => listener::bind(port).await?,
        false => TcpListener::bind((Ipv4Addr::LOCALHOST, port))
            .await
            .map_err(|error| Failure::failed(format!("cannot listen on port {port}: {error}")))?,
    };
    // All serving nodes have the same private key, so a login is good on each of them.
    let secrets = [read("key")?, password.clone()].map(Option::unwrap_or_default);
    let cookie_key = Sha256::digest(format!("skep page {}", secrets.join("\n"))).into();
    let nodes = inventory.nodes.iter().flat_map(|node| [node.name.0.clone(), node.address.clone()]);
    let floating = layout.into_iter().flat_map(|it| &it.addresses).map(|it| it.socket.ip().to_string());
    let names = nodes.chain(floating).chain(page.names.iter().cloned()).collect();
    Ok(LivePage::open(socket, Access::House { names, password, proxy, cookie_key }))
}

fn read(name: &str) -> Result<Option<String>, Failure> {
    match fs::read_to_string(installed(name)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(|error| {
            Failure::failed(format!("cannot read {}: {error}", installed(name).display()))
                .help("run `skep up`")
        }),
    }
}

/// The link in messages. None if a phone could not open it, or only through a proxy.
pub(super) fn public_url(
    Installation { node, settings }: &Installation,
    inventory: &Inventory,
) -> Option<String> {
    let port = settings.policy.page.as_ref().filter(|_| installed(PAGE_PASSWORD).exists())?.port;
    Some(http_url(&inventory.node(node)?.address, port))
}
