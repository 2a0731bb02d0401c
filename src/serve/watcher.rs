//! Looks at the cluster for as long as the daemon runs, for the live page and for messages.

mod messages;
mod page;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::signal::unix::Signal;

use super::Installation;
use super::daemon::LastLooks;
use super::nodes::Nodes;
use crate::apply::stack::Manager;
use crate::cluster::View;
use crate::cluster::health::Health;
use crate::inventory::model::NodeName;
use crate::run::failure::Failure;
use crate::run::watch::live_page::{LivePage, UNWATCHED};
use crate::run::watch::monitor::{HostAnswers, Judgement, Monitor};
use crate::watch::details::{self, WatcherNote};
use messages::Messages;
pub(super) use messages::TESTED;

/// How long the nodes may take to answer, and then the engine. A busy board needs seconds, and the page turns grey if
/// two looks are more than 30 seconds apart.
const LIMIT: Duration = Duration::from_secs(8);

pub(super) struct Watcher<'a> {
    installation: &'a Installation,
    nodes: Nodes,
    monitor: Monitor,
    page: Option<LivePage>,
    messages: Option<Messages<'a>>,
    /// A node that has never answered may be behind a firewall, so its silence says nothing.
    answered: BTreeSet<NodeName>,
}

impl<'a> Watcher<'a> {
    /// None if the inventory has neither a page nor messages.
    pub(super) async fn start(installation: &'a Installation) -> Result<Option<Self>, Failure> {
        if !installation.settings.watches {
            return Ok(None);
        }
        let (nodes, (monitor, answered)) = (Nodes::open(installation)?, Default::default());
        let (policy, inventory) = (&installation.settings.policy, nodes.inventory());
        let page = match &policy.page {
            Some(page) => Some(page::open(page, inventory).await?),
            None => None,
        };
        let messages = Messages::open(installation, page::public_url(installation, inventory))?;
        Ok(Some(Self { installation, nodes, monitor, page, messages, answered }))
    }

    /// Never returns. `test` asks for a test message; `last` says what the updates have done.
    pub(super) async fn run(mut self, mut test: Signal, last: impl Fn() -> LastLooks) {
        loop {
            let judged = self.look().await;
            let mut notes = about_updates(&last(), &judged);
            notes.extend(self.messages.as_ref().map_or_else(messages::none, Messages::notes));
            let watcher = details::Watcher { node: Some(self.installation.node.clone()), notes };
            if let Some(page) = &self.page {
                let earlier = |problem: &_| self.messages.as_ref()?.since(problem);
                page.show(self.monitor.overview(&judged, watcher, earlier), &judged);
            }
            let pause = async {
                match &mut self.page {
                    Some(page) => page.pause().await,
                    None => tokio::time::sleep(UNWATCHED).await,
                }
            };
            let pause = async {
                tokio::select! {
                    () = pause => false,
                    _ = test.recv() => true,
                }
            };
            let send = async {
                if let Some(messages) = &mut self.messages {
                    messages.step(&judged, self.nodes.inventory()).await;
                }
            };
            if let ((true, ()), Some(messages)) = (tokio::join!(pause, send), &mut self.messages) {
                messages.test().await;
            }
        }
    }

    async fn look(&mut self) -> Judgement {
        let (hosts, unreachable) = self.nodes.look(LIMIT).await;
        self.answered.extend(hosts.keys().cloned());
        let mut silent = unreachable.clone();
        silent.retain(|name, _| self.answered.contains(name) && !self.nodes.lacks_login(name));
        let (none, owed, history) = (BTreeSet::new(), BTreeMap::new(), Default::default());
        let blocked = unreachable.keys().filter(|name| self.nodes.lacks_login(name));
        let obstacles = blocked.map(|name| (name.clone(), crate::cluster::Obstacle::Other)).collect();
        let view = View {
            obstacles: &obstacles,
            password_logins: &BTreeMap::new(),
            inventory: self.nodes.inventory(),
            hosts: &hosts,
            fresh: &none,
            owed: &owed,
            missed_members: &none,
            history: &history,
            choices: Default::default(),
            run: "",
            membership: Default::default(),
        };
        // If only its own engine is gone, that is a problem of this node and not of the swarm.
        let own = &self.installation.node;
        let manages =
            Health::of(&view).member(own).is_some_and(|node| node.is_up() && node.reachability.is_some());
        let manager =
            (manages && hosts.get(own).is_some_and(|host| host.engine().is_some())).then(Manager::local);
        let answers = HostAnswers {
            view,
            unreachable: &unreachable,
            silent: &silent,
            manager,
            is_served: true,
            sessions: None,
        };
        self.monitor.judge(answers, LIMIT).await
    }
}

fn about_updates(last: &LastLooks, judged: &Judgement) -> Vec<WatcherNote> {
    let look = last.any.as_ref().map(|look| {
        let text = look.event.to_string().lines().next().unwrap_or_default().to_owned();
        WatcherNote {
            name: "last look for updates",
            at: Some(look.at),
            text,
            is_well: look.event.went_well(),
        }
    });
    let commit = judged.ledger.as_ref().and_then(|ledger| ledger.commit.as_ref()).map(|commit| {
        let is_well = commit.problems.is_empty();
        let text = format!("{:.7} {}", commit.id, if is_well { "is deployed" } else { "has failed" });
        WatcherNote { name: "last commit", at: Some(commit.at), text, is_well }
    });
    look.into_iter().chain(commit).collect()
}
