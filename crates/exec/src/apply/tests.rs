//! Tests how accounts are added up, and what receipts of labels contain.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use skep_agent::host::Fault;
use skep_plan::plan::swarm::SwarmReceipt;

use super::swarm::labels_receipt;
use super::{Account, Accounts, add};

#[test]
fn a_further_plan_adds_to_the_accounts() {
    let account = |changed, fault: Option<&str>| Account {
        changed,
        time: Duration::from_secs(1),
        fault: fault.map(|cause| Fault::new("n1", cause)),
        stopped: false,
    };
    let mut accounts =
        Accounts::from([("n1".into(), account(2, None)), ("n2".into(), account(1, Some("old")))]);
    add(
        &mut accounts,
        Accounts::from([("n1".into(), account(3, Some("new"))), ("n2".into(), account(0, None))]),
    );
    let told: Vec<_> = accounts
        .values()
        .map(|account| {
            (
                account.changed,
                account.time.as_secs(),
                account.fault.as_ref().map(|fault| fault.cause.as_str()),
            )
        })
        .collect();
    assert_eq!(told, [(5, 2, Some("new")), (1, 2, Some("old"))]);
}

#[test]
fn only_labels_that_changed_are_on_the_receipt() {
    let labels = |list: &[(&str, &str)]| -> BTreeMap<String, String> {
        list.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    };
    let had = labels(&[("disk", "hdd"), ("rack", "a"), ("zone", "x"), ("theirs", "1")]);
    let set = labels(&[("disk", "ssd"), ("rack", "a"), ("new", "1")]);
    let remove = BTreeSet::from(["zone".to_owned(), "none".to_owned()]);
    let SwarmReceipt::Labels { before, after, .. } = labels_receipt("n".to_owned(), &had, &set, &remove)
    else {
        panic!("labels were changed")
    };
    let told = |labels: &BTreeMap<String, Option<String>>| -> Vec<String> {
        labels.iter().map(|(key, value)| format!("{key}={}", value.as_deref().unwrap_or("-"))).collect()
    };
    assert_eq!(told(&before), ["disk=hdd", "new=-", "zone=x"]);
    assert_eq!(told(&after), ["disk=ssd", "new=1", "zone=-"]);
}
