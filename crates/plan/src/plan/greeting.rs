//! Keeps Armbian's greeting out of logins without a terminal.
//!
//! PAM runs its scripts in each login, also for SFTP. They ask the internet, and wait for the engine without a limit.

use skep_agent::resource::{Key, Resource};

use super::engine::system_file;
use crate::cluster::Host;

/// Each script of the greeting sets `THIS_SCRIPT`, reads this file, and ends if it is disabled.
const SETTINGS: &str = "/etc/default/armbian-motd";
const PROFILE: &str = "/etc/profile.d/skep-greeting.sh";

pub(super) fn keys() -> [Key; 2] {
    [SETTINGS, PROFILE].map(|path| Key::File(path.into()))
}

/// Nothing for other systems than Armbian.
pub(super) fn wanted(host: &Host) -> Vec<Resource> {
    let Some(settings) = host.text(SETTINGS) else { return Vec::new() };
    vec![
        system_file(PROFILE, include_str!("greeting.sh").to_owned()),
        system_file(SETTINGS, with_own_line(&settings)),
    ]
}

/// The line must follow the user's own `MOTD_DISABLE`. It has no effect after a purge has removed the [`PROFILE`].
fn with_own_line(settings: &str) -> String {
    let own =
        format!("[ -t 1 ] || [ ! -e {PROFILE} ] || MOTD_DISABLE=\"${{MOTD_DISABLE-}} ${{THIS_SCRIPT-}}\"");
    let others = Vec::from_iter(settings.lines().filter(|line| *line != own));
    format!("{}\n{own}\n", others.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_stands_once_and_last() {
        let once = with_own_line("MOTD_DISABLE=clear");
        assert_eq!(with_own_line(&once), once);
        assert_eq!(with_own_line(&format!("{once}A=b\n")), with_own_line("MOTD_DISABLE=clear\nA=b\n"));
    }
}
