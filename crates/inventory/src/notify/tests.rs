use std::path::Path;

use proptest::prelude::*;

use super::*;
use crate::show::show;
use crate::{Diagnostics, Loaded, Surroundings, read};

const NODES: &str = "nodes:\n  n1: {address: n1, role: manager}\n";
const ALL_FORMS: &str = "\
notify:
  - ntfy+https://pi:hunter2@ntfy.lan:8443/hunter2
  - gotify+http://push.lan/hunter2
  - https://discord.com/api/webhooks/1/hunter2
  - {url: 'https://hooks.slack.com/services/T/B/hunter2'}
  - telegram://1:hunter2/-100
  - matrix+https://hunter2@matrix.lan/!hunter2:matrix.lan
  - https://hooks.lan/hunter2?key=hunter2#hunter2
  - command: apprise tgram://hunter2
heartbeat: https://kuma.lan/api/push/hunter2
quiet_hours: 22:00-07:00
";

fn surroundings(folder: &Path) -> Surroundings {
    Surroundings { folder: folder.into(), home: None, user: "me".into() }
}

fn load_in(folder: &Path, keys: &str) -> Result<Loaded, Diagnostics> {
    read(Path::new("cluster.yml"), &format!("{NODES}{keys}"), &surroundings(folder))
}

fn load(keys: &str) -> Result<Loaded, Diagnostics> {
    load_in(Path::new("/nonexistent"), keys)
}

/// All that skep may print about these keys.
fn printed(keys: &str) -> String {
    let of = |found: &Diagnostics| format!("{}{found}", found.render(false));
    match load(keys) {
        Ok(loaded) => {
            let shown = show(&loaded.file, &surroundings(Path::new("/"))).yaml();
            format!("{}{shown}{loaded:?}", of(&loaded.warnings))
        }
        Err(wrong) => of(&wrong),
    }
}

#[tokio::test]
async fn targets_are_named_and_shown_without_their_secrets() {
    let loaded = load(ALL_FORMS).unwrap();
    let settings = loaded.inventory.notify.resolve().await.unwrap();
    let names = [
        "ntfy at ntfy.lan:8443",
        "Gotify at push.lan",
        "Discord at discord.com",
        "Slack at hooks.slack.com",
        "Telegram at api.telegram.org",
        "Matrix at matrix.lan",
        "the webhook at hooks.lan",
        "the command apprise",
    ];
    assert_eq!(settings.targets.iter().map(Target::to_string).collect::<Vec<_>>(), names);
    assert_eq!(loaded.warnings.len(), 7, "each address has a secret");
    let all = format!("{}{settings:?}", printed(ALL_FORMS));
    assert!(!all.contains("hunter2"), "{all}");

    let shown = show(&loaded.file, &surroundings(Path::new("/"))).yaml();
    assert!(
        shown.contains("ntfy+https://ntfy.lan:8443/***") && shown.contains("messages_per_day: 30"),
        "{shown}"
    );
    read(Path::new("shown.yml"), &shown, &surroundings(Path::new("/"))).unwrap();
}

#[test]
fn one_target_needs_no_list_and_none_is_the_default() {
    let loaded = load("notify: ntfy+https://ntfy.lan/home").unwrap();
    assert!(loaded.warnings.is_empty() && loaded.inventory.notify.is_set());
    assert!(load("heartbeat: {env: PING}").unwrap().inventory.notify.is_set());
    for keys in ["", "notify: []", "notify:", "quiet_hours: 22:00-07:00"] {
        assert!(!load(keys).unwrap().inventory.notify.is_set(), "{keys}");
    }
}

#[test]
fn no_slip_of_the_hand_shows_an_address() {
    let samples = [
        "notify:\n  - https://h.lan/hunter2\n  - {command: \"curl hunter2\"}\n",
        "notify: [ntfy+https://h.lan/hunter2]\n",
        "heartbeat: https://h.lan/hunter2\n",
    ];
    let mut leaks = Vec::new();
    for sample in samples {
        for at in 0..sample.len() {
            let (before, after) = sample.split_at(at);
            let typed = [" ", ":", "\"", "\t", "“"].map(|sign| format!("{before}{sign}{after}"));
            let slips = typed.into_iter().chain([format!("{before}{}", &after[1..])]);
            // A key that is cut in two, or a secret that has become a part of a name, is beyond recognition.
            let is_known = |slip: &String| {
                (slip.contains("notify") || slip.contains("heartbeat") || slip.len() < sample.len())
                    && !slip.contains("lanhunter2")
                    && !slip.contains("curlhunter2")
            };
            leaks.extend(
                slips.filter(is_known).map(|slip| printed(&slip)).filter(|text| text.contains("hunter2")),
            );
        }
    }
    assert!(leaks.is_empty(), "{}", leaks.join("\n"));
}

#[test]
fn an_address_is_hidden_wherever_it_stands() {
    for keys in [
        "alerts: https://h.lan/hunter2",
        "serve:\n  on: n1\n  notify:\n    - https://h.lan/hunter2\n",
        "serve: {on: n1, notify: [https://h.lan/hunter2]}",
        "messages: ntfy+https://h.lan/hunter2",
        "x-a: &a h.lan/hunter2\nnotify: *a",
        "notify:\n- 7\n- h.lan/hunter2",
        "notify: {https://h.lan/hunter2, https://h.lan/hunter2}",
    ] {
        let text = printed(keys);
        assert!(text.contains("error") && !text.contains("hunter2"), "{text}");
    }
}

#[tokio::test]
async fn sources_are_read_only_when_they_are_resolved() {
    let folder = tempfile::tempdir().unwrap();
    let keys = "notify: [{file: url}, {url: {command: echo ntfy+http://b/t}}]\nheartbeat: {command: echo http://c/p}";
    let notify = load_in(folder.path(), keys).unwrap().inventory.notify;
    let fault = notify.resolve().await.unwrap_err().fault.to_string();
    assert!(fault.starts_with("`notify`: cannot read the secret in /"), "{fault}");

    std::fs::write(folder.path().join("url"), "hunter2\n").unwrap();
    let fault = format!("{:?}", notify.resolve().await.unwrap_err());
    assert!(fault.contains("cannot use the address from the file") && !fault.contains("hunter2"), "{fault}");

    std::fs::write(folder.path().join("url"), "gotify+http://a/t \r\n").unwrap();
    let settings = notify.resolve().await.unwrap();
    assert_eq!(
        settings.targets.iter().map(Target::to_string).collect::<Vec<_>>(),
        ["Gotify at a", "ntfy at b"]
    );
    assert_eq!(settings.heartbeat.unwrap().url(), "http://c/p");
}

#[tokio::test]
async fn settings_of_version_1_are_read_and_written() {
    let sample = include_str!("../../../../tests/fixtures/notify/settings-v1.json");
    let keys = "notify: [ntfy+https://ntfy.lan/home, command: wall]\nheartbeat: https://kuma.lan/api/push/abc\n\
                quiet_hours: 22:00-07:00";
    let settings = load(keys).unwrap().inventory.notify.resolve().await.unwrap();
    assert_eq!(String::from_utf8(settings.to_json()).unwrap(), sample);
    assert_eq!(NotifySettings::from_json(sample.as_bytes()), Ok(settings));

    let error = |text: String| NotifySettings::from_json(text.as_bytes()).unwrap_err();
    assert!(error(sample.replace("\"version\": 1", "\"version\": 2")).contains("version 2"));
    assert!(!error(sample.replace("30", "\"hunter2\"")).contains("hunter2"));
}

#[test]
fn incomplete_addresses_are_refused_with_their_form() {
    for (text, help) in [
        ("ntfy+https://ntfy.lan/", "TOPIC"),
        ("ntfys://ntfy.lan/home", "begin it with"),
        ("gotify+https://push.lan/message?token=a", "HOST/TOKEN"),
        ("telegram://1:a", "TOKEN/CHAT"),
        ("https://api.telegram.org/bot1:a/sendMessage", "TOKEN/CHAT"),
        ("matrix+https://matrix.lan/!a:b", "TOKEN@HOST"),
        ("https://pi:se/same@h.lan/", "%2F"),
        ("https://h.lan:0/", "port"),
        ("https://h.lan/a b", "spaces"),
    ] {
        assert!(Address::read(text).unwrap_err().contains(help), "{text}");
    }
    assert!(Address::read_plain("ntfy+https://ntfy.lan/home").is_err());
}

proptest! {
    #[test]
    fn no_address_panics(
        text in "(ntfy\\+|gotify\\+|matrix\\+|telegram\\+|)(https?|telegram)://([a:@/?#!%é.\\[\\]]|a/|::1|80){0,10}",
    ) {
        crate::fuzzing::address(text.as_bytes());
    }

    #[test]
    fn no_address_shows_more_than_its_host(
        start in "(ntfy\\+|gotify\\+|matrix\\+|telegram\\+|discord\\+|)https?://(QQ[a:@%]{0,3}@|)",
        rest in "([/?#]!?[a:@%]{0,3}QQ){0,4}",
    ) {
        if let Ok(address) = Address::read(&format!("{start}h.lan{rest}")) {
            let shown = format!("{address} {address:?}");
            prop_assert!(shown.contains("h.lan") && !shown.contains("QQ"), "{}", shown);
        }
    }
}
