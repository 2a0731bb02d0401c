//! Finds hosts that anybody can enter: those with the password of an image, or with a console that asks for none.

use skep_inventory::model::{Node, NodeName};

use crate::cluster::{ClusterView, Finding, Host};

/// The line that lets `skep up` do the first login to an Armbian board.
pub const FIRST_LOGIN: &str = "first_login: {}";

/// The same for a host whose name is in use.
const FIRST_LOGIN_KEEPING_NAME: &str = "first_login: {hostname: keep}";

/// The password with which skep has logged in to a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PasswordLogin {
    /// Root's on Armbian's images.
    Armbian,
    /// The published one of another image.
    OtherImage,
    /// One that somebody chose.
    Chosen,
}

/// A host that anybody can enter.
#[derive(Debug, Clone)]
pub struct OpenHost<'a> {
    /// As the inventory has it.
    pub node: &'a Node,
    /// None if no password was needed.
    pub login: Option<PasswordLogin>,
    /// Whether it has Armbian's marker: nobody has finished the first login.
    marker: bool,
    /// Whether a console lets somebody in without a password.
    console: bool,
    /// Whether a wizard with presets has left its console logged in, as on a card from Armbian's imager.
    is_left_by_wizard: bool,
    /// Whether it is in a swarm, which knows its host name.
    pub keeps_name: bool,
}

/// The open hosts that the plan does not close, among those that may be changed.
pub fn left_open<'a>(view: &ClusterView<'a>) -> Vec<OpenHost<'a>> {
    // With `first_login`, the plan has the steps that close the consoles and remove the marker.
    let stays_open = |open: &OpenHost<'_>| open.node.first_login.is_none() || open.has_known_password();
    now(view).into_iter().filter(stays_open).collect()
}

/// The hosts that are open now, among those that may be changed.
pub fn now<'a>(view: &ClusterView<'a>) -> Vec<OpenHost<'a>> {
    let chosen = view.seen().filter(|(node, _)| view.choices.includes(&node.name));
    chosen.filter_map(|(node, host)| OpenHost::of(view, node, host)).collect()
}

/// An error for each of [`left_open`].
pub fn findings(view: &ClusterView<'_>) -> Vec<Finding> {
    left_open(view).iter().map(|open| open.finding(view)).collect()
}

/// Whether a node with `first_login` was opened by Armbian's password. Then it has no key of the user yet, and only the
/// whole first login may replace that password.
pub fn needs_keys(view: &ClusterView<'_>, node: &NodeName) -> bool {
    let first = view.inventory.node(node).and_then(|node| node.first_login.as_ref());
    first.is_some_and(|first| first.user == "root")
        && view.password_logins.get(node) == Some(&PasswordLogin::Armbian)
}

impl<'a> OpenHost<'a> {
    fn of(view: &ClusterView<'_>, node: &'a Node, host: &Host) -> Option<Self> {
        let wizard = host.wizard();
        let open = Self {
            node,
            login: view.password_logins.get(&node.name).copied(),
            marker: wizard.is_some_and(|wizard| wizard.marker),
            console: wizard.is_some_and(|wizard| !wizard.autologin.is_empty() || !wizard.open.is_empty()),
            is_left_by_wizard: wizard
                .is_some_and(|wizard| wizard.autologin.is_empty() && !wizard.open.is_empty()),
            keeps_name: host.has_joined(),
        };
        (open.has_known_password() || open.marker || open.console).then_some(open)
    }

    /// Whether the published password of an image opens it.
    pub fn has_known_password(&self) -> bool {
        matches!(self.login, Some(PasswordLogin::Armbian | PasswordLogin::OtherImage))
    }

    /// Whether others can know a password of it: a published one, or one of the presets that are still on its SD card.
    pub fn has_readable_password(&self) -> bool {
        self.has_known_password() || self.marker
    }

    /// Whether it is a freshly flashed Armbian board, which [`line`](Self::line) closes without locking the user out.
    pub fn is_fresh(&self) -> bool {
        let Node { first_login, login, .. } = self.node;
        let has_new_image = self.marker || (self.is_left_by_wizard && !self.keeps_name);
        let is_recognised = match self.login {
            Some(PasswordLogin::Armbian) => true,
            Some(PasswordLogin::OtherImage) => false,
            Some(PasswordLogin::Chosen) | None => has_new_image,
        };
        is_recognised && first_login.is_none() && !login.is_this_computer
    }

    /// Whether only a password of its owner opens it, which the user has typed. A first login asks for none, so the key has
    /// to be installed over this connection, when the user accepts the offer.
    pub fn lacks_key(&self) -> bool {
        self.login == Some(PasswordLogin::Chosen) && self.node.login.password.is_none()
    }

    /// The line for the node in the inventory.
    pub fn line(&self) -> &'static str {
        if self.keeps_name { FIRST_LOGIN_KEEPING_NAME } else { FIRST_LOGIN }
    }

    /// How anybody can enter.
    pub fn causes(&self) -> String {
        let causes = [
            (self.has_known_password(), "its password is the published one of its image"),
            (
                self.marker && !self.has_known_password(),
                "Armbian's first login is not done, so root may still have the image's password",
            ),
            (self.console, "a console asks for no password"),
        ];
        causes.iter().filter(|(is, _)| *is).map(|(_, cause)| *cause).collect::<Vec<_>>().join(", and ")
    }

    /// Says why the host is open, and what closes it.
    pub fn finding(&self, view: &ClusterView<'_>) -> Finding {
        let (name, file) = (&self.node.name, view.inventory.path.display());
        let help = if self.is_fresh() && self.lacks_key() {
            "run `skep up` without `--yes`, and accept the first login: it installs your key and closes the consoles".to_owned()
        } else if self.is_fresh() || needs_keys(view, name) {
            let add = format!("add `{}` to {name} in {file} and ", self.line());
            let add = if self.node.first_login.is_none() { &add } else { "" };
            format!("{add}run `skep up`: it installs your key, replaces the password and closes the consoles")
        } else if self.has_known_password() {
            format!("set another password with `passwd` on {name}")
        } else if self.node.first_login.is_some() {
            "run `skep up`: it closes the consoles and ends the first login".to_owned()
        } else if self.marker {
            format!("log in to {name} as root on a terminal, and answer Armbian's questions")
        } else {
            format!("`skep audit --limit {name}` shows the command that closes the console")
        };
        Finding::of(name, format!("{name} is open to anybody: {}", self.causes()), help)
    }
}

#[cfg(test)]
mod tests {
    use skep_agent::resource::{Key, Observed, wizard};
    use skep_inventory::SecretSource;

    use super::PasswordLogin::{Armbian, Chosen, OtherImage};
    use super::*;
    use crate::cluster::twins::Identity;
    use crate::world::World;

    fn board(login: Option<PasswordLogin>, marker: bool, console: bool) -> World {
        let mut world = World::new("home").manager("n1");
        let open = console.then(|| "/dev/tty1".to_owned()).into_iter().collect();
        let wizard = wizard::Observed { armbian: true, marker, open, ..Default::default() };
        world.host_mut("n1").observed.insert(Key::Wizard(()), Ok(Observed::Wizard(wizard)));
        world.password_logins.extend(login.map(|login| ("n1".into(), login)));
        world
    }

    #[test]
    fn each_open_host_has_an_error_and_advice_that_locks_nobody_out() {
        let add = Some("add `first_login: {}` to n1 in cluster.yml");
        let accept = Some("run `skep up` without `--yes`");
        for (login, marker, console, help) in [
            (None, false, false, None),
            (Some(Chosen), false, false, None),
            (Some(Armbian), true, true, add),
            (Some(Armbian), false, false, add),
            (None, true, false, add),
            (Some(Chosen), true, false, accept),
            (Some(OtherImage), false, false, Some("set another password")),
            (None, false, true, add),
            (Some(Chosen), false, true, accept),
        ] {
            let world = board(login, marker, console);
            let (view, case) = (world.view(), format!("{login:?} {marker} {console}"));
            let found = findings(&view);
            assert_eq!(found.len(), usize::from(help.is_some()), "{case}");
            assert!(
                found.iter().zip(help).all(|(it, help)| it.help().starts_with(help)),
                "{case}: {found:?}"
            );
            assert_eq!(
                left_open(&view).iter().any(OpenHost::is_fresh),
                help == add || help == accept,
                "{case}"
            );
        }
    }

    #[test]
    fn fresh_boards_with_one_name_are_not_called_clones() {
        let mut world = World::new("home").manager("n1").worker("n2");
        let help = |world: &World| Identity::Hostname.findings(&world.view()).next().unwrap().help();
        for node in ["n1", "n2"] {
            world.facts_mut(node).system.hostname = "nanopi".to_owned();
        }
        assert!(help(&world).contains("--repair-clones"));
        world.password_logins.extend(["n1", "n2"].map(|node| (node.into(), Armbian)));
        assert!(help(&world).starts_with("the first login gives each its name"));
    }

    #[test]
    fn the_inventory_and_the_swarm_decide_what_is_offered() {
        let offered =
            |world: &World| left_open(&world.view()).iter().find(|it| it.is_fresh()).map(OpenHost::line);
        let mut world = board(Some(Chosen), true, false);
        world.inventory.nodes[0].login.password = Some(SecretSource::Env("ROOT".to_owned()));
        assert_eq!(offered(&world), Some("first_login: {}"));
        world.facts_mut("n1").swarm_files.certificate = "a member's".to_owned();
        assert_eq!(offered(&world), Some("first_login: {hostname: keep}"));
        world.inventory.nodes[0].login.is_this_computer = true;
        assert_eq!((offered(&world), findings(&world.view()).len()), (None, 1));
        world.choices.limit = Some([NodeName::from("n2")].into());
        assert_eq!(findings(&world.view()), []);
    }
}
