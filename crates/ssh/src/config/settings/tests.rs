use proptest::prelude::*;

use super::*;
use crate::config::tokens::tests::here;

/// What `ssh -F none -G` prints, shortened.
const DEFAULTS: &str = "user me\nhostname localhost\nport 22\nidentitiesonly no\nhashknownhosts no
stricthostkeychecking ask\nhostkeyalgorithms ssh-ed25519,rsa-sha2-512\nconnecttimeout none
identityfile ~/.ssh/id_rsa\nidentityfile ~/.ssh/id_ed25519
globalknownhostsfile /etc/ssh/ssh_known_hosts /etc/ssh/ssh_known_hosts2
userknownhostsfile /home/me/.ssh/known_hosts /home/me/.ssh/known_hosts2\n";

fn question() -> HostQuery {
    HostQuery { host: "Pi".into(), user: None, port: None, jump: None }
}

/// The settings from a configuration with these lines.
fn settings_of(lines: &str, question: &HostQuery) -> Result<Settings, Problem> {
    let mut said = OptionValues::parse(lines);
    said.first("hostname", "pi".into());
    for (option, values) in OptionValues::parse(DEFAULTS).0 {
        said.0.entry(option).or_insert(values);
    }
    Settings::of(&said, &OptionValues::parse(DEFAULTS), question, &here())
}

/// The settings as text, because a target has secrets and cannot be compared.
fn settings(lines: &str, question: &HostQuery) -> String {
    format!("{:?}", settings_of(lines, question).expect("settings"))
}

fn direct(target: Target) -> String {
    format!("{:?}", Settings { target, proxy: Proxy::None })
}

fn plain() -> Target {
    let known_hosts = KnownHosts {
        files: ["known_hosts", "known_hosts2"].map(|name| here().in_ssh(name)).into(),
        global: vec!["/etc/ssh/ssh_known_hosts".into(), "/etc/ssh/ssh_known_hosts2".into()],
        revoked: None,
        hash: false,
        alias: None,
    };
    Target { known_hosts, ..Target::new("Pi", "me", "Pi", 22, PathBuf::new()) }
}

fn known(known_hosts: KnownHosts) -> Target {
    Target { known_hosts, ..plain() }
}

#[test]
fn without_a_configuration_nothing_is_named() {
    assert_eq!(settings("", &question()), direct(plain()));
    // No output at all means the same.
    let silent = Settings::of(&OptionValues::default(), &OptionValues::default(), &question(), &here());
    assert_eq!(format!("{:?}", silent.unwrap()), direct(plain()));
}

#[test]
fn each_option() {
    let paths = |paths: &[&str]| -> Vec<PathBuf> { paths.iter().map(PathBuf::from).collect() };
    let hops = |text: &str| match hop::parse(text) {
        Ok(Jump::Via(hops)) => Proxy::Jump(hops),
        other => panic!("{other:?}"),
    };
    for (lines, proxy) in [
        ("proxyjump a@b:2,c", hops("a@b:2,c")),
        ("proxycommand nc %h %p # x", Proxy::Command("nc %h %p # x".into())),
    ] {
        assert_eq!(settings(lines, &question()), format!("{:?}", Settings { target: plain(), proxy }));
    }
    for (lines, expected) in [
        ("user root", Target { user: "root".into(), ..plain() }),
        ("port 2222", Target { port: 2222, ..plain() }),
        ("hostname 10.0.0.7", Target { host: "10.0.0.7".into(), ..plain() }),
        ("proxyjump none", plain()),
        ("proxycommand none", plain()),
        ("proxyusefdpass no", plain()),
        ("identityfile ~/.ssh/id_ed25519", Target { keys: paths(&["/home/me/.ssh/id_ed25519"]), ..plain() }),
        (
            "identityfile ~/%h_%r\nidentityfile /with space/id\nidentityfile none\nidentityfile ~/%h_%r",
            Target { keys: paths(&["/home/me/Pi_me", "/with space/id"]), ..plain() },
        ),
        (
            "certificatefile ~ann/%n-cert.pub",
            Target { certificates: paths(&["/home/ann/Pi-cert.pub"]), ..plain() },
        ),
        ("identitiesonly yes", Target { identities_only: true, ..plain() }),
        ("identityagent none", Target { agent: WhichAgent::None, ..plain() }),
        ("identityagent SSH_AUTH_SOCK", plain()),
        ("identityagent $WORK", Target { agent: WhichAgent::At("/srv/50%".into()), ..plain() }),
        ("identityagent $NOTHING", Target { agent: WhichAgent::None, ..plain() }),
        ("identityagent /run/agent", Target { agent: WhichAgent::At("/run/agent".into()), ..plain() }),
        (
            "userknownhostsfile none",
            known(KnownHosts { files: paths(&["/dev/null"]), ..plain().known_hosts }),
        ),
        (
            "userknownhostsfile /a /b c ~/d",
            known(KnownHosts { files: paths(&["/a", "/b c", "/home/me/d"]), ..plain().known_hosts }),
        ),
        (
            "userknownhostsfile here there",
            known(KnownHosts { files: paths(&["here", "there"]), ..plain().known_hosts }),
        ),
        ("globalknownhostsfile /g", known(KnownHosts { global: paths(&["/g"]), ..plain().known_hosts })),
        (
            "revokedhostkeys ~/no",
            known(KnownHosts { revoked: Some("/home/me/no".into()), ..plain().known_hosts }),
        ),
        ("revokedhostkeys none", plain()),
        ("hashknownhosts yes", known(KnownHosts { hash: true, ..plain().known_hosts })),
        ("hostkeyalias board", known(KnownHosts { alias: Some("board".into()), ..plain().known_hosts })),
        ("stricthostkeychecking true", Target { new_host_keys: NewHostKeys::Refuse, ..plain() }),
        ("stricthostkeychecking yes", Target { new_host_keys: NewHostKeys::Refuse, ..plain() }),
        ("stricthostkeychecking false", Target { new_host_keys: NewHostKeys::Accept, ..plain() }),
        ("stricthostkeychecking accept-new", Target { new_host_keys: NewHostKeys::Accept, ..plain() }),
        (
            "hostkeyalgorithms rsa-sha2-512,ssh-ed25519",
            Target {
                host_key_algorithms: Some(vec!["rsa-sha2-512".into(), "ssh-ed25519".into()]),
                ..plain()
            },
        ),
        ("connecttimeout 7", Target { connect_timeout: Some(Duration::from_secs(7)), ..plain() }),
    ] {
        assert_eq!(settings(lines, &question()), direct(expected), "{lines}");
    }
}

#[test]
fn the_inventory_counts_first() {
    let given = HostQuery { user: Some("ann".into()), port: Some(23), jump: Some(Jump::None), ..question() };
    let lines = "user root\nport 2222\nproxyjump b\nidentityfile /k/%r-%p";
    let expected = Target { user: "ann".into(), port: 23, keys: vec!["/k/ann-23".into()], ..plain() };
    assert_eq!(settings(lines, &given), direct(expected));
}

#[test]
fn what_cannot_be_used_is_named() {
    for (lines, option, why) in [
        ("port x", "Port", "`x`"),
        ("port 0", "Port", "`0`"),
        ("proxyjump a,,b", "ProxyJump", "[USER@]HOST[:PORT]"),
        ("identityfile ~bob/id", "IdentityFile", "bob"),
        ("identityfile %C", "IdentityFile", "%C"),
        ("certificatefile ${NONE}/x", "CertificateFile", "NONE"),
        ("connecttimeout soon", "ConnectTimeout", "soon"),
    ] {
        let error = settings_of(lines, &question()).expect_err(lines);
        let text = error.to_string();
        assert!(
            text.contains(&format!("{option} in ssh's configuration of Pi")) && text.contains(why),
            "{text}"
        );
        assert!(error.help.contains("ssh -G Pi"), "{}", error.help);
    }
}

proptest! {
    #[test]
    fn no_words_panic(text in "((user|port|hostname|proxyjump|proxycommand|identityfile|identityagent|userknownhostsfile|connecttimeout|x) [ -~]{0,12}\n){0,6}") {
        let _ = Settings::of(&OptionValues::parse(&text), &OptionValues::parse(DEFAULTS), &question(), &here());
    }

    #[test]
    fn absolute_paths_are_told_apart(paths in prop::collection::vec("/[a-z]{1,3}( [a-z]{1,3})?", 1..4)) {
        prop_assert_eq!(split_paths(&paths.join(" ")), paths);
    }
}
