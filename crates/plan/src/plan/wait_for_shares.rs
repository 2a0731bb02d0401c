//! Scripts for the drop-in of docker.service. They deal with shares that are not mounted when Docker starts.

use skep_agent::resource::mount::unit_name;
use skep_base::words::{shell_word, typed_word};
use skep_inventory::model::{Inventory, Share, ShareMount};
use skep_inventory::sharing::{mount_options, mount_type, server_address, source};

/// The port of NFS servers, unless the mount options name another one.
const PORT: &str = "2049";

/// The port of SMB servers, unless the mount options name another one.
const SMB_PORT: &str = "445";

/// The path of the script of [`script`] on a host.
pub(super) const SCRIPT: &str = "/usr/local/sbin/skep-mount-again";

/// A script, as one word of a unit file, that removes empty mount points at which nothing is mounted. Mounted ones and
/// those with files stay. The script does not read the directories, because a dead server would not answer.
pub(super) fn clear(mounts: &[(&Share, &ShareMount)]) -> String {
    let points: Vec<_> = mounts.iter().map(|(_, mount)| shell_word(&mount.at.to_string_lossy())).collect();
    unit_word(&format!("for point in {}; do rmdir -- \"$point\" 2>/dev/null; done", points.join(" ")))
}

/// The command that starts [`script`], as one word of a unit file.
pub(super) fn again(mounts: &[(&Share, &ShareMount)]) -> String {
    unit_word(if mounts.is_empty() { "true" } else { SCRIPT })
}

/// A script that runs as long as one of the mounts has failed. Empty if there are no mounts.
pub(super) fn script(inventory: &Inventory, mounts: &[(&Share, &ShareMount)]) -> String {
    if mounts.is_empty() {
        return String::new();
    }
    let units: Vec<_> = mounts.iter().map(|(_, mount)| typed_word(&unit_name(&mount.at))).collect();
    let attempts: String = mounts.iter().map(|(share, mount)| attempt(inventory, share, mount)).collect();
    let (start, units) = (include_str!("mount_again.sh"), units.join(" "));
    format!("{start}while systemctl is-failed --quiet {units}; do\n{attempts}    sleep 5\ndone\n")
}

fn attempt(inventory: &Inventory, share: &Share, mount: &ShareMount) -> String {
    let (usual, more) = if share.is_smb() { (SMB_PORT, "soft") } else { (PORT, "soft,retry=0") };
    let words = [
        &unit_name(&mount.at),
        &*mount.at.to_string_lossy(),
        server_address(inventory, share).trim_matches(['[', ']']),
        mount.options.iter().find_map(|option| option.strip_prefix("port=")).unwrap_or(usual),
        mount_type(share, mount),
        &source(inventory, share, mount),
        &format!("{},{more}", mount_options(inventory, share, mount)),
    ]
    .map(typed_word);
    format!("    mount_again {}\n", words.join(" "))
}

/// Quotes text as one word of a command in a unit file (systemd.service(5), "Command lines").
pub(super) fn unit_word(text: &str) -> String {
    let mut word = String::from("\"");
    for character in text.chars() {
        match character {
            '"' | '\\' => word.extend(['\\', character]),
            '%' | '$' => word.extend([character, character]),
            other => word.push(other),
        }
    }
    word + "\""
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_of_a_unit_file_keep_what_systemd_would_read() {
        for (text, word) in [
            ("rmdir /a", r#""rmdir /a""#),
            (r"'mnt-a\x2db.mount'", r#""'mnt-a\\x2db.mount'""#),
            (r#""$x" 100%"#, r#""\"$$x\" 100%%""#),
        ] {
            assert_eq!(unit_word(text), word);
        }
    }
}
