//! `skep status --notify`: sends the messages that are due after one look from this computer.

use skep_exec::apply::state_dir;
use skep_inventory::model::Inventory;
use skep_view::notify::{Delivery, Notifier};
use skep_view::report::{Printer, error, printable};

use crate::run::failure::Failure;

/// The notifier of this computer for a cluster.
pub(crate) async fn notifier(inventory: &Inventory) -> Result<Notifier, Failure> {
    require(inventory)?;
    let state = state_dir().join("messages").join(format!("{}.json", inventory.name.replace('/', "_")));
    let settings = inventory.notify.resolve().await.map_err(|why| why.fault)?;
    Notifier::open(settings, &inventory.name, None, &state).map_err(Failure::failed)
}

/// Fails if the inventory has no target.
pub(crate) fn require(inventory: &Inventory) -> Result<(), Failure> {
    let none = || Failure::usage("the inventory has neither `notify` nor `heartbeat`");
    let help = "add a line such as `notify: ntfy+https://ntfy.sh/YOUR-TOPIC`";
    inventory.notify.is_set().ok_or_else(|| none().help(help))
}

/// Returns whether all have arrived.
pub(crate) fn print(deliveries: &[Delivery], printer: &Printer) -> bool {
    for delivery in deliveries {
        let Delivery { target, title, result } = delivery;
        match result {
            _ if printer.json() => {
                let line = serde_json::json!({ "event": "message", "target": target, "title": title, "error": result.as_ref().err() });
                printer.result(&line.to_string());
            }
            Ok(()) => printer.note(&printable(&delivery.to_string())),
            Err(_) => printer.error(&error(&delivery.to_string(), None, printer.stderr())),
        }
    }
    deliveries.iter().all(|delivery| delivery.result.is_ok())
}
