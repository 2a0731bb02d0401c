//! The passwords and groups of the host's own accounts.

use crate::host::{Fault, Host};

/// The agent has no crypt(3), and only the host's own knows all its methods. Every Debian has perl.
const COMPARE: &str =
    "chomp(($hash, @passwords) = <STDIN>); print scalar grep { crypt($_, $hash) eq $hash } @passwords";

/// The password field of an account in shadow(5).
pub(crate) struct Hash(pub(crate) String);

impl Hash {
    /// Returns None if the account does not exist.
    pub(crate) fn of(host: &Host, user: &str) -> Result<Option<Self>, Fault> {
        Ok(field(host, "/etc/shadow", user, 1)?.map(Self))
    }

    /// False if the account is locked, or has no password.
    pub(crate) fn is_of_a_password(&self) -> bool {
        !self.0.is_empty() && !self.0.starts_with(['*', '!'])
    }

    pub(crate) fn is_of_any(&self, host: &Host, passwords: &[&[u8]]) -> Result<bool, Fault> {
        if !self.is_of_a_password() {
            return Ok(false);
        }
        let mut input = [&[self.0.as_bytes()], passwords].concat().join(&b'\n');
        input.push(b'\n');
        let output = host.command("perl").args(["-e", COMPARE]).input(input).run()?;
        Ok(output.expect_success("the comparison of passwords")? != "0")
    }
}

pub(crate) fn members(host: &Host, group: &str) -> Result<Vec<String>, Fault> {
    let members = field(host, "/etc/group", group, 3)?.unwrap_or_default();
    Ok(members.split_terminator(',').map(str::to_owned).collect())
}

/// A field of the line that begins with `name`.
fn field(host: &Host, file: &str, name: &str, place: usize) -> Result<Option<String>, Fault> {
    let text = host.read_text(file)?.ok_or_else(|| Fault::new(file, "does not exist"))?;
    let line = text.lines().find(|line| line.split(':').next() == Some(name));
    Ok(line.and_then(|line| line.split(':').nth(place)).map(str::to_owned))
}
