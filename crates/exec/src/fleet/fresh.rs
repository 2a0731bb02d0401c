//! The first contact with a host that may be freshly flashed, if the inventory has no `first_login` for it.

use secrecy::{ExposeSecret, SecretString};
use skep_agent::first_login::passwords::OTHER_IMAGES;
use skep_agent::host::Fault;
use skep_inventory::model::Node;
use skep_plan::cluster::open_hosts::PasswordLogin;
use skep_ssh::{Identities, SshConfig, Target};

use super::connect::given;
use super::first_login::password::ARMBIAN;
use super::first_login::{keys, own_host_keys};
use super::session::HostSession;

/// How skep first logged in to a host.
pub(super) struct FirstContact {
    password_login: Option<PasswordLogin>,
    host_key: Option<String>,
}

/// Whose password this is. The comparison happens on this computer.
pub(super) fn image_of(user: &str, password: &SecretString) -> PasswordLogin {
    match (user, password.expose_secret()) {
        ("root", ARMBIAN) => PasswordLogin::Armbian,
        login if OTHER_IMAGES.contains(&login) => PasswordLogin::OtherImage,
        _ => PasswordLogin::Chosen,
    }
}

impl FirstContact {
    pub(super) fn of(session: &skep_ssh::Session, user: &str) -> Self {
        let password_login = session.password().map(|password| image_of(user, &password));
        Self { password_login, host_key: session.host_key() }
    }
}

/// How skep would log in to a node, without its secrets. None if ssh's configuration has an error.
pub async fn target(node: &Node) -> Option<Target> {
    SshConfig::of_user().target(given(node)).await.ok()
}

impl HostSession {
    /// None if no password was needed.
    pub fn password_login(&self) -> Option<PasswordLogin> {
        self.shared.first_contact.get()?.password_login
    }

    /// Lets the user's keys open the account that this session has logged in to.
    pub async fn install_keys(&self, identities: &Identities) -> Result<(), Fault> {
        let files = self.shared.target.get().map(|target| &target.keys[..]).unwrap_or_default();
        let link = self.shared.link();
        keys::install(&*link.launcher.remote, self.node(), &identities.public_lines(files)).await
    }

    /// Waits until a board has made its own host keys. If skep has recorded the image's key, replaces it by these. They
    /// arrive over the connection that the user has trusted.
    pub async fn record_own_host_keys(&self) -> Result<(), Fault> {
        let Some(shown) = self.shared.first_contact.get().and_then(|first| first.host_key.as_deref()) else {
            return Ok(());
        };
        let mut own = own_host_keys(self).await?;
        if own.is_empty() || own.iter().any(|key| key == shown.trim()) {
            return Ok(());
        }
        // Later logins ask for the kind of key that is recorded first.
        own.sort_by_key(|key| key.split(' ').next() != shown.split(' ').next());
        self.replace_host_keys(own, vec![shown.to_owned()]).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_known_only_for_the_user_of_its_image() {
        for (user, password, expected) in [
            ("root", "1234", PasswordLogin::Armbian),
            ("pi", "raspberry", PasswordLogin::OtherImage),
            ("root", "12345", PasswordLogin::Chosen),
            ("pi", "1234", PasswordLogin::Chosen),
        ] {
            assert_eq!(image_of(user, &password.into()), expected, "{user} {password}");
        }
    }
}
