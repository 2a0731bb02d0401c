//! Key `first_login` of nodes. Missing values come from `first_login` in `defaults`.

use super::nodes::either;
use super::{Checker, is_word};
use crate::file;
use crate::located_value::{Spot, value};
use crate::model::{FirstLogin, Login};

/// The user of images that have only one.
const IMAGE_USER: &str = "root";
/// As `hostname`, this leaves the host name unchanged.
pub(crate) const KEEP: &str = "keep";

impl Checker<'_> {
    /// None if neither the node nor `defaults` has the key.
    pub(super) fn first_login(
        &mut self,
        name: &Spot<String>,
        node: &file::NodeKeys,
        login: &Login,
    ) -> Option<FirstLogin> {
        let defaults = &self.file.defaults;
        if node.first_login.is_none() && defaults.first_login.is_none() {
            return None;
        }
        let nothing = file::FirstLogin::default();
        let own = node.first_login.as_ref().unwrap_or(&nothing);
        let shared = defaults.first_login.as_ref().unwrap_or(&nothing);
        let user =
            either(&own.user, &shared.user).map_or_else(|| IMAGE_USER.to_owned(), |user| self.user(user));
        let account = either(&own.account, &shared.account).or(either(&node.user, &defaults.user));
        let new_password = either(&own.new_password, &shared.new_password);
        let new = self.secret(new_password);
        let same_user = user != "root" && login.user.as_ref().is_none_or(|login| *login == user);
        if let (Some(at), Some(new), Some(sudo), true) = (new_password, &new, &login.sudo_password, same_user)
            && new != sudo
        {
            let message =
                format!("sudo would refuse the new password of {user}: `sudo_password` has another source");
            let help = "give `sudo_password` and `first_login.new_password` the same source";
            self.error(at, message, help);
        }
        Some(FirstLogin {
            account: account.map(|name| self.account(name)).filter(|name| *name != user),
            user,
            password: self.secret(either(&own.password, &shared.password)),
            keys: self.local_paths(either(&own.keys, &shared.keys).into_iter().flat_map(|paths| &paths.0)),
            new_password: new,
            time_zone: either(&own.time_zone, &shared.time_zone).map(|zone| self.time_zone(zone)),
            locale: either(&own.locale, &shared.locale).map(|locale| self.locale(locale)),
            hostname: self.hostname(name, own, shared),
            keys_only: own.keys_only.or(shared.keys_only).unwrap_or(true),
        })
    }

    fn hostname(
        &mut self,
        name: &Spot<String>,
        own: &file::FirstLogin,
        shared: &file::FirstLogin,
    ) -> Option<String> {
        if let Some(shared) = shared.hostname.as_ref().filter(|hostname| hostname.value != KEEP) {
            let message = format!("each node would have the host name `{}`", shared.escape_debug());
            self.error(
                shared,
                message,
                "remove it, and each gets the name of its node; or write `hostname: keep`",
            );
        }
        let Some(hostname) = either(&own.hostname, &shared.hostname) else { return Some(value(name)) };
        let is_label = |part: &str| is_word(part, "-") && part.trim_matches('-') == part;
        let fits = hostname.len() <= 64 && hostname.split('.').all(is_label);
        let help = "use up to 64 letters, digits, `-` and `.`";
        Some(self.require(hostname, fits, "cannot be a host name", help)).filter(|hostname| hostname != KEEP)
    }

    /// Refuses names that `useradd` would refuse, or that sudo would not read as a user.
    fn account(&mut self, name: &Spot<String>) -> String {
        let user = self.user(name);
        let is_lower = is_word(name, "_.-") && name.to_ascii_lowercase() == name.value;
        if !is_lower || !name.starts_with(|c: char| c.is_ascii_lowercase() || c == '_') || name.len() > 32 {
            self.refuse(
                name,
                "cannot be the name of a new user",
                "use lower-case letters, digits, `_`, `.`, `-`; a letter first: `pi`",
            );
        }
        user
    }

    fn time_zone(&mut self, zone: &Spot<String>) -> String {
        let help = "write a name such as `Europe/Berlin`; `timedatectl list-timezones` lists all";
        self.require(zone, zone.split('/').all(|part| is_word(part, "_+-")), "cannot be a time zone", help)
    }

    fn locale(&mut self, locale: &Spot<String>) -> String {
        let help = "write a name as in `LANG`: `en_GB.UTF-8`, `C.UTF-8`";
        self.require(locale, is_word(locale, "_.-@"), "cannot be a locale", help)
    }
}
