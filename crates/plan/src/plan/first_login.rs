//! First logins to freshly flashed hosts, and their basic settings.

pub(super) mod host_name;
mod presets;

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use skep_agent::host::Fault;
use skep_agent::resource::{Change, Key, Observed, Resource, TextChange, account, basics, file, sshd};
use skep_base::words::list;
use skep_inventory::SecretSource;
use skep_inventory::model::{Login, Node, NodeName};

use crate::cluster::{Cause, ClusterView, Finding, Host};
use crate::plan::{Action, PhaseName, Plan, Step};

pub(super) use presets::{preset_passwords, replace_preset_passwords};

/// The first login to a freshly flashed host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstLogin {
    /// The user that the image comes with.
    pub user: String,
    /// Whether a login with a key already works, because the owner or a killed run has installed the key.
    pub begun: bool,
}

impl FirstLogin {
    pub(super) fn title(&self) -> String {
        const WIZARD: &str = "; on Armbian, finish the wizard and close the consoles";
        let user = &self.user;
        match self.begun {
            false => format!(
                "log in for the first time as {user} with the image's password, install keys, change the password{WIZARD}"
            ),
            true => format!("replace the password of {user}, if it is the image's{WIZARD}"),
        }
    }
}

/// Allows logins only with keys. sshd uses the first value that it finds for a setting. Whether root may log in stays
/// as it is.
const KEYS_ONLY: &str = "# Written by skep.\nPasswordAuthentication no\nKbdInteractiveAuthentication no\n";

const SSHD_FILE: &str = "00-skep.conf";

/// The empty file that marks a host on which skep has dealt with the image's password of this user; see
/// `fleet::first_login`.
pub fn password_note(user: &str) -> PathBuf {
    PathBuf::from(format!("/var/lib/skep/first-login-{user}"))
}

/// The key that shows whether skep has dealt with the image's password. None if skep leaves the password to the owner,
/// because sudo needs a password other than the one that skep would set.
pub(super) fn key(node: &Node) -> Option<Key> {
    let first = node.first_login.as_ref()?;
    let Login { user, sudo_password, .. } = &node.login;
    let same = first.user != "root" && user.as_ref().is_none_or(|user| *user == first.user);
    let sudo_wants_it = same && sudo_password.is_some() && *sudo_password != password_that_stays(node);
    (!sudo_wants_it).then(|| Key::File(password_note(&first.user)))
}

/// The source of the password that replaces the image's. None stands for a random password. If the inventory logs in
/// with a password, that password stays valid.
pub fn password_that_stays(node: &Node) -> Option<SecretSource> {
    let first = node.first_login.as_ref()?;
    let Login { user, password, .. } = &node.login;
    let same = user.as_ref().is_none_or(|user| *user == first.user);
    first.new_password.clone().or_else(|| password.clone().filter(|_| same))
}

/// The resources of a freshly flashed node, in this order. What starts the image's setup wizard is removed last.
/// Without a `host`, they are those that have to be observed.
pub(super) fn wanted(node: &Node, host: Option<&Host>) -> Vec<Resource> {
    let Some(first) = &node.first_login else { return Vec::new() };
    let account = first
        .account
        .as_ref()
        .map(|name| Resource::Account(account::Desired { name: name.clone(), keys_of: first.user.clone() }));
    let basics = basics::Desired {
        hostname: host_name::wanted(node, host).cloned(),
        time_zone: first.time_zone.clone(),
        locale: first.locale.clone(),
    };
    let basics = (basics != basics::Desired::default()).then_some(Resource::Basics(basics));
    let cloud = host.and_then(|host| host_name::against_cloud_init(node, host));
    let sshd = (takes_only_keys(node) && !host.is_some_and(super::dropbear::serves))
        .then(|| Resource::Sshd(sshd::Desired { name: SSHD_FILE.to_owned(), text: KEYS_ONLY.to_owned() }));
    account.into_iter().chain(cloud).chain(basics).chain(sshd).chain([Resource::Wizard(())]).collect()
}

/// If the inventory itself logs in with a password, such logins stay allowed.
pub(super) fn takes_only_keys(node: &Node) -> bool {
    node.first_login.as_ref().is_some_and(|first| first.keys_only) && node.login.password.is_none()
}

/// The key of skep's settings for the SSH server, if `keys_only: false` asks for a node without them.
pub(super) fn unwanted_settings(node: &Node) -> Option<Key> {
    let first = node.first_login.as_ref()?;
    (!first.keys_only).then(|| Key::Sshd(SSHD_FILE.to_owned()))
}

/// Removes those settings, unless somebody has edited them.
pub(super) fn allow_passwords(node: &Node, host: &Host) -> Option<Step> {
    let Ok(Observed::Sshd(observed)) = host.observed.get(&unwanted_settings(node)?)? else { return None };
    if observed.text.as_deref() != Some(KEYS_ONLY) {
        return None;
    }
    let file = TextChange { path: sshd::path(SSHD_FILE), before: observed.text.clone(), after: None };
    Some(Step::change(
        &node.name,
        Change::Sshd(sshd::Change { name: SSHD_FILE.to_owned(), file: Some(file) }),
    ))
}

/// The first logins, in the order of the inventory.
pub(super) fn steps(view: &ClusterView<'_>) -> Vec<Step> {
    let step = |node: &Node| {
        let user = node.first_login.as_ref()?.user.clone();
        let begun = is_begun(view, node);
        let action = Action::FirstLogin(FirstLogin { user, begun });
        (begun || view.fresh.contains(&node.name)).then(|| Step { node: node.name.clone(), action })
    };
    view.chosen().filter_map(step).collect()
}

/// Warns of image passwords that this run could not replace. The run continues nevertheless.
pub fn passwords_owed(view: &ClusterView<'_>) -> Vec<Finding> {
    let finding = |(node, fault): (&NodeName, &Fault)| {
        let help = fault.help.as_deref().unwrap_or("fix this, then run `skep up` again");
        Finding::of(node, format!("the image's password of {node} may still be valid: {}", fault.cause), help)
    };
    view.owed.iter().map(finding).collect()
}

/// Whether a login with a key works, but the image's password was not dealt with yet. False if this run has already
/// tried.
fn is_begun(view: &ClusterView<'_>, node: &Node) -> bool {
    if view.owed.contains_key(&node.name) {
        return false;
    }
    let observed = view.hosts.get(&node.name).zip(key(node)).and_then(|(host, key)| host.observed.get(&key));
    match observed {
        Some(Ok(Observed::File(file::Observed::Absent))) => true,
        // As long as its marker exists, a wizard can set the passwords of the presets again.
        Some(Ok(_)) => view.hosts[&node.name].wizard().is_some_and(|wizard| wizard.marker),
        _ => false,
    }
}

/// The first logins, which `skep up` does before anything else. Empty if there are none.
pub fn first_logins(view: &ClusterView<'_>) -> Plan {
    let steps = steps(view);
    let warning = (!steps.is_empty()).then(|| more_later(&steps));
    let mut plan = Plan::of(PhaseName::FirstLogin, steps);
    plan.warn(warning);
    plan
}

pub(super) fn more_later(steps: &[Step]) -> Finding {
    let nodes: Vec<NodeName> = steps.iter().map(|step| step.node.clone()).collect();
    let message = format!("skep plans the other steps after the first login to {}", list(&nodes));
    Finding::new(&nodes, message, "it then shows them, and asks again").caused_by(Cause::MoreLater)
}

#[cfg(test)]
pub(super) mod tests {
    use skep_agent::resource::wizard;
    use skep_inventory::model::{FirstLogin as Wanted, Role};

    use super::*;
    use crate::plan::make;
    use crate::plan::tests::{on_bare_hosts, titles};
    use crate::world::World;

    pub(in crate::plan) fn wanted_of() -> Wanted {
        Wanted {
            user: "root".to_owned(),
            password: None,
            keys: Vec::new(),
            new_password: None,
            account: Some("pi".to_owned()),
            time_zone: None,
            locale: None,
            hostname: Some("n1".to_owned()),
            keys_only: true,
        }
    }

    /// Two bare hosts. The first may be freshly flashed; `seen_to` says whether skep has dealt with its image's
    /// password.
    pub(super) fn boards(seen_to: bool) -> World {
        let mut world = World::new("home").manager("n1").worker("n2");
        world.inventory.nodes[0].first_login = Some(wanted_of());
        let mut world = on_bare_hosts(world);
        if seen_to {
            let note = file::FileState {
                text: Some(String::new()),
                sha256: String::new(),
                mode: 0o600,
                uid: 0,
                gid: 0,
            };
            let key = key(&world.inventory.nodes[0]).unwrap();
            let host = world.hosts.get_mut(&NodeName::from("n1")).unwrap();
            host.observed.insert(key, Ok(Observed::File(file::Observed::File(note))));
            host.observed.insert(
                Key::Wizard(()),
                Ok(Observed::Wizard(wizard::Observed { armbian: true, skipped: true, ..Default::default() })),
            );
        }
        world
    }

    #[test]
    fn of_a_fresh_host_nothing_is_planned_but_its_first_login_and_no_swarm_is_made() {
        let mut world = boards(false);
        world.hosts.remove(&NodeName::from("n1"));
        let fresh = [NodeName::from("n1")].into();
        let view = ClusterView { fresh: &fresh, ..world.view() };
        let plan = make(&view);
        assert!(plan.refusals.is_empty() && plan.problems.is_empty(), "{plan:?}");
        let first: Vec<_> = titles(&plan).into_iter().filter(|title| title.contains(" n1: ")).collect();
        assert_eq!(first.len(), 1, "{first:?}");
        assert!(first[0].starts_with("first login n1: log in for the first time as root"), "{first:?}");
        assert!(!titles(&plan).iter().any(|title| title.starts_with("swarm ")), "{:?}", titles(&plan));
        assert_eq!(titles(&first_logins(&view)), first);
        assert_eq!(plan.warnings, first_logins(&view).warnings);
    }

    #[test]
    fn the_password_of_one_that_a_key_opens_is_seen_to_once_and_one_outside_the_limit_left_alone() {
        let mut world = boards(false);
        assert_eq!(
            titles(&first_logins(&world.view())),
            [
                "first login n1: replace the password of root, if it is the image's; on Armbian, finish the wizard and close the consoles"
            ]
        );
        let mut limited = world.view();
        limited.choices.limit = Some([NodeName::from("n2")].into());
        assert!(first_logins(&limited).is_empty());
        assert!(first_logins(&boards(true).view()).is_empty());
        // A password that could not be replaced is reported, and the other steps are still planned.
        let mut owed = world.clone();
        let fault = Fault::new("n1", "environment variable IMAGE is not set");
        owed.owed.insert(NodeName::from("n1"), fault);
        assert!(first_logins(&owed.view()).is_empty());
        let plan = make(&owed.view());
        assert!(titles(&plan).iter().any(|title| title.starts_with("swarm n1: ")), "{:?}", titles(&plan));
        let told =
            |finding: &Finding| finding.message.contains("of n1 may still be valid: environment variable");
        assert!(plan.warnings.iter().any(told), "{:?}", plan.warnings);
        // If the file cannot be read, skep does not replace the password.
        let key = key(&world.inventory.nodes[0]).unwrap();
        let host = world.hosts.get_mut(&NodeName::from("n1")).unwrap();
        host.observed.insert(key, Err(Fault::new("it", "cannot be read")));
        assert!(first_logins(&world.view()).is_empty());
    }

    #[test]
    fn passwords_that_somebody_needs_are_left_to_their_owners() {
        let source = |name: &str| Some(SecretSource::Env(name.to_owned()));
        // The login, its password, the one for sudo, the image's user, the new password.
        for (user, password, sudo, image_user, new, asked) in [
            ("root", None, None, "root", None, true),
            ("root", None, source("A"), "root", None, true),
            ("root", source("A"), None, "root", None, true),
            ("bee", source("A"), None, "root", None, true),
            ("pi", None, None, "pi", None, true),
            ("pi", None, source("A"), "pi", None, false),
            ("pi", None, source("A"), "pi", source("B"), false),
            ("pi", None, source("A"), "pi", source("A"), true),
            ("pi", source("A"), source("A"), "pi", None, true),
            ("pi", source("A"), source("B"), "pi", None, false),
            ("pi", None, source("A"), "root", None, true),
        ] {
            let mut node = boards(false).inventory.nodes[0].clone();
            let user = Some(user.to_owned());
            node.login = Login { user, password, sudo_password: sudo, ..Login::default() };
            let first = Wanted { user: image_user.to_owned(), new_password: new, ..wanted_of() };
            node.first_login = Some(first);
            let expected = asked.then(|| Key::File(format!("/var/lib/skep/first-login-{image_user}").into()));
            assert_eq!(key(&node), expected, "{:?} {:?}", node.login, node.first_login);
        }
    }

    #[test]
    fn the_password_that_the_inventory_logs_in_with_goes_on_to_do_so() {
        // The login, its password, the image's user, the new password, and the one that stays.
        for (user, password, image_user, new, stays) in [
            (None, Some("A"), "root", None, Some("A")),
            (Some("pi"), Some("A"), "pi", None, Some("A")),
            (Some("pi"), Some("A"), "pi", Some("B"), Some("B")),
            (Some("bee"), Some("A"), "root", None, None),
            (Some("pi"), None, "pi", None, None),
        ] {
            let source = |name: Option<&str>| name.map(|name| SecretSource::Env(name.to_owned()));
            let mut node = boards(false).inventory.nodes[0].clone();
            let user = user.map(str::to_owned);
            node.login = Login { user, password: source(password), ..Login::default() };
            let first = Wanted { user: image_user.to_owned(), new_password: source(new), ..wanted_of() };
            node.first_login = Some(first);
            assert_eq!(password_that_stays(&node), source(stays), "{:?}", node.login);
        }
    }

    #[test]
    fn a_host_that_was_taken_in_becomes_what_it_should_be_the_wizard_last() {
        let world = boards(true);
        assert!(first_logins(&world.view()).is_empty());
        let plan = make(&world.view());
        let first: Vec<_> = titles(&plan).into_iter().filter(|title| title.contains("first login")).collect();
        assert_eq!(
            first,
            [
                "first login n1: create the user pi, let pi use sudo without a password, give pi the keys of root",
                "first login n1: set the host name to n1 (is board)",
                "first login n1: write /etc/ssh/sshd_config.d/00-skep.conf, for the SSH server",
                "first login n1: do what Armbian's wizard would: end the first boot",
            ]
        );
    }

    #[test]
    fn boards_that_get_their_own_names_may_begin_with_one() {
        let mut world = boards(true);
        for name in ["n1", "n2"] {
            world.facts_mut(name).system.hostname = "board".to_owned();
        }
        // Only one of the two gets a new name, so the names will differ.
        assert!(make(&world.view()).refusals.is_empty());
        world.inventory.nodes[0].first_login = None;
        assert!(make(&world.view()).refusals.iter().any(|refusal| refusal.message.contains("hostname")));
    }

    #[test]
    fn a_member_gets_another_host_name_only_after_a_warning() {
        assert_eq!(host_name::warnings(&boards(true).view()), [], "it is in no swarm");
        let mut world = World::new("home").manager("n1").swarm("c", Some("home"), &[("n1", Role::Manager)]);
        world.inventory.nodes[0].first_login = Some(wanted_of());
        for (hostname, warnings) in [("n1", 0), ("old", 1)] {
            world.facts_mut("n1").system.hostname = hostname.to_owned();
            let found = host_name::warnings(&world.view());
            assert_eq!(found.len(), warnings, "{hostname}");
            assert!(found.iter().all(|it| it.message.contains("`node.hostname == old`")), "{found:?}");
        }
    }

    #[test]
    fn the_passwords_are_checked_again_while_the_marker_exists() {
        let mut world = boards(true);
        let armed = wizard::Observed { armbian: true, marker: true, ..Default::default() };
        world.host_mut("n1").observed.insert(Key::Wizard(()), Ok(Observed::Wizard(armed)));
        assert!(!first_logins(&world.view()).is_empty());
    }
}
