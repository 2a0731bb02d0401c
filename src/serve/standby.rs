//! Which of the managers in `serve.on` acts: the first that is ready, else the first that is drained.

use std::net::SocketAddr;
use std::time::Duration;

use hyper::{Request, StatusCode, Uri};
use skep_docker::Member;
use skep_exec::apply::stack::Manager;
use skep_inventory::model::NodeName;
use tokio::time::{sleep, timeout};

use super::Installation;
use super::listener::Reply;

/// How long the engine may take to list the nodes. Without a leader, it does not answer.
const TIME_LIMIT: Duration = Duration::from_secs(4);
/// How often several instances check which of them acts.
const DUTY_CHECK: Duration = Duration::from_secs(5);
const READY: &str = "ready";
const DRAINED: &str = "drained";

pub(super) enum Duty {
    Acts,
    /// This other node acts, and takes hints at this address.
    StandsBy(NodeName, Uri),
}

/// The members of the swarm. Fails if this node's engine cannot deploy.
pub(super) async fn members() -> Result<Vec<Member>, String> {
    match timeout(TIME_LIMIT, Manager::local().api().members()).await {
        Ok(listed) => listed.map_err(|error| error.to_string()),
        Err(_) => Err("the engine does not list the nodes; the swarm may have no leader".to_owned()),
    }
}

/// The answer to `/healthz`, which the other instances read too.
pub(super) fn health(members: &Result<Vec<Member>, String>, node: &NodeName) -> Reply {
    match members {
        Ok(members) if member(members, node).is_some_and(Member::is_drained) => {
            (StatusCode::OK, DRAINED.to_owned())
        }
        Ok(_) => (StatusCode::OK, READY.to_owned()),
        Err(_) => (
            StatusCode::SERVICE_UNAVAILABLE,
            "waiting: this node is not a manager of a swarm with a leader".to_owned(),
        ),
    }
}

pub(super) async fn duty(Installation { node, settings }: &Installation) -> Result<Duty, String> {
    let members = members().await?;
    let mut listed: Vec<_> = settings.policy.on.iter().map(|name| (name, member(&members, name))).collect();
    listed.sort_by_key(|(_, member)| member.is_some_and(Member::is_drained));
    for (other, member) in listed.into_iter().take_while(|(name, _)| *name != node) {
        let address = member.and_then(|member| member.manager_address().parse::<SocketAddr>().ok());
        let url = |path| {
            format!("http://{}/{path}", SocketAddr::new(address?.ip(), settings.policy.port)).parse().ok()
        };
        let Some((health, hook)) = url("healthz").zip(url("hook")) else { continue };
        if is_healthy(&health).await == Some(true) {
            return Ok(Duty::StandsBy(other.clone(), hook));
        }
    }
    Ok(Duty::Acts)
}

/// Asks another instance for its [`health`]. None if it does not answer.
pub(super) async fn is_healthy(url: &Uri) -> Option<bool> {
    let answer = skep_http::request::send(url, Request::builder(), Vec::new()).await;
    Some(answer.ok()?.status().is_success())
}

/// Returns when another node acts than `acting`, which is None for this one. After a power cut, the first may boot last.
pub(super) async fn change_of_duty(installation: &Installation, acting: Option<&NodeName>) {
    if installation.settings.policy.on.len() < 2 {
        return std::future::pending().await;
    }
    loop {
        sleep(DUTY_CHECK).await;
        match duty(installation).await {
            Ok(Duty::Acts) if acting.is_some() => return,
            Ok(Duty::StandsBy(node, _)) if acting != Some(&node) => return,
            Ok(_) | Err(_) => {}
        }
    }
}

fn member<'m>(members: &'m [Member], name: &NodeName) -> Option<&'m Member> {
    members.iter().find(|member| member.inventory_name() == Some(&name.0) && !member.is_down())
}
