//! Lets one of the managers in `serve.on` send the messages, also while the swarm has no leader.

use std::io::{self, Write};
use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;
use jiff::Timestamp;
use skep_base::atomic;
use skep_base::words::http_url;
use skep_exec::apply::ledger;
use skep_inventory::model::{Inventory, NodeName};
use skep_inventory::notify::NotifySettings;
use skep_plan::plan::serve::NOTIFY_FILE;
use skep_stack::ledger::{Ledger, TagRecord};
use skep_view::notify::{Delivery, Notifier};
use skep_watch::Problem;
use skep_watch::details::WatcherNote;
use tokio::time::timeout;

use crate::run::commands::watch::monitor::Judgement;
use crate::run::failure::Failure;
use crate::serve::{Installation, RUNTIME, STATE, installed, standby};

/// The file in [`RUNTIME`] with the deliveries of the last test.
pub(in crate::serve) const TESTED: &str = "tested.json";
/// How long the swarm may take to store what was reported. The next look tries again.
const STORING: Duration = Duration::from_secs(4);

pub(super) struct Messages<'a> {
    installation: &'a Installation,
    notifier: Notifier,
    /// The other node that sends them.
    sender: Option<NodeName>,
}

/// What the page says if the inventory has no messages.
pub(super) fn none() -> Vec<WatcherNote> {
    let text = "none are sent; set `notify` and `heartbeat` in the inventory".to_owned();
    vec![WatcherNote { name: "messages", at: None, text, is_well: true }]
}

impl<'a> Messages<'a> {
    /// None if the inventory has none. `page` is the link in each.
    pub(super) fn open(
        installation: &'a Installation,
        page: Option<String>,
    ) -> Result<Option<Self>, Failure> {
        let cannot =
            |why: String| Failure::failed(format!("cannot send messages: {why}")).help("run `skep up`");
        let settings = match std::fs::read(installed(NOTIFY_FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            read => NotifySettings::from_json(&read.map_err(|error| cannot(error.to_string()))?)
                .map_err(cannot)?,
        };
        let state = Path::new(STATE).join("messages.json");
        let notifier = Notifier::open(settings, &installation.settings.cluster, page, &state);
        Ok(Some(Self {
            installation,
            notifier: notifier.map_err(|error| cannot(error.to_string()))?,
            sender: None,
        }))
    }

    pub(super) fn since(&self, problem: &Problem) -> Option<Timestamp> {
        self.notifier.since(problem).filter(|_| self.sender.is_none())
    }

    pub(super) fn notes(&self) -> Vec<WatcherNote> {
        let Some(sender) = &self.sender else { return self.notifier.notes() };
        vec![WatcherNote { name: "messages", at: None, text: format!("{sender} sends them"), is_well: true }]
    }

    pub(super) async fn step(&mut self, judged: &Judgement, inventory: &Inventory) {
        let (own, on) = (&self.installation.node, &self.installation.settings.policy.on);
        let stored = judged.ledger.as_ref().and_then(|ledger| ledger.told.as_deref()).unwrap_or_default();
        self.notifier.take_over(stored);
        let ask = async |node: &NodeName| match node == own {
            true => Some(judged.look.is_complete),
            false => has_leader(node, inventory, self.installation.settings.policy.port).await,
        };
        let answers = join_all(on.iter().map(ask)).await;
        self.sender = sender(&answers).map(|place| on[place].clone()).filter(|sender| sender != own);
        if self.sender.is_some() {
            return;
        }
        self.announce_tags(judged).await;
        log(&self.notifier.step(&judged.look).await);
        let told = self.notifier.told();
        if let Some((manager, _)) = judged.running.as_ref().filter(|_| on.len() > 1 && told != stored) {
            let _ =
                timeout(STORING, ledger::change(manager.api(), |ledger| ledger.told = Some(told.clone())))
                    .await;
        }
    }

    /// Takes the news out of the ledger first, so that no manager sends them twice.
    async fn announce_tags(&mut self, judged: &Judgement) {
        let has_news = judged
            .ledger
            .iter()
            .flat_map(|ledger| ledger.tags.values())
            .any(|record| !record.news.is_empty());
        let Some((manager, _)) = judged.running.as_ref().filter(|_| has_news) else { return };
        let take = |ledger: &mut Ledger| {
            let before = ledger.tags.clone();
            ledger.tags.values_mut().for_each(|record| record.news.clear());
            before
        };
        let Ok(Ok(records)) = timeout(STORING, ledger::change(manager.api(), take)).await else { return };
        for (service, TagRecord { image, news, .. }) in
            records.iter().filter(|(_, record)| !record.news.is_empty())
        {
            let text = format!(
                "It runs {image}. To update it, write the new tag into its compose file, and deploy that."
            );
            self.notifier.announce(
                format!("{service} can be updated to {}", news.join(" or ")),
                text,
                judged.look.at,
            );
        }
    }

    pub(super) async fn test(&mut self) {
        let deliveries = self.notifier.test().await;
        log(&deliveries);
        let _ =
            atomic::write(&Path::new(RUNTIME).join(TESTED), serde_json::json!(deliveries).to_string(), 0o600);
    }
}

/// Whether the instance on another node sees a swarm with a leader. None if it does not answer.
pub(super) async fn has_leader(node: &NodeName, inventory: &Inventory, port: u16) -> Option<bool> {
    let url = http_url(&inventory.node(node)?.address, port);
    standby::is_healthy(&format!("{url}healthz").parse().ok()?).await
}

/// The first that sees a leader, or else the first that answers at all.
fn sender(has_leader: &[Option<bool>]) -> Option<usize> {
    has_leader.iter().position(|it| *it == Some(true)).or_else(|| has_leader.iter().position(Option::is_some))
}

fn log(deliveries: &[Delivery]) {
    for delivery in deliveries {
        let _ = writeln!(io::stdout(), "{delivery}");
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn one_instance_sends_also_without_a_leader() {
        let answers =
            [[Some(true), Some(true)], [Some(false), Some(true)], [None, Some(false)], [Some(false); 2]];
        assert_eq!(answers.map(|answers| super::sender(&answers)), [0, 1, 1, 0].map(Some));
    }
}
