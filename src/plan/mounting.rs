//! Scripts for the drop-in of docker.service. They deal with shares that are not mounted when Docker starts.

use crate::inventory::model::{Inventory, Share, ShareMount};
use crate::inventory::sharing::{mount_options, server_address, source};
use crate::resource::mount::unit_name;
use crate::words::shell_word;

/// The port of NFS servers, unless the mount options name another one.
const PORT: &str = "2049";

/// The port of SMB servers, unless the mount options name another one.
const SMB_PORT: &str = "445";

/// Where a share is mounted for a moment to test its server.
const TRIAL: &str = "/run/skep-mount-trial";

/// A script, as one word of a unit file, that removes empty mount points at which nothing is mounted. Mounted ones and
/// those with files stay. The script does not read the directories, because a dead server would not answer.
pub(super) fn clear(mounts: &[(&Share, &ShareMount)]) -> String {
    let points: Vec<_> = mounts.iter().map(|(_, mount)| shell_word(&mount.at.to_string_lossy())).collect();
    unit_word(&format!("for point in {}; do rmdir -- \"$point\" 2>/dev/null; done", points.join(" ")))
}

/// A script, as one word of a unit file, that runs as long as one of the mounts has failed. It mounts a share only when
/// its server answers: until then the mount point must not exist, and an attempt to mount creates it.
pub(super) fn again(inventory: &Inventory, mounts: &[(&Share, &ShareMount)]) -> String {
    if mounts.is_empty() {
        return unit_word("true");
    }
    let units: Vec<_> = mounts.iter().map(|(_, mount)| shell_word(&unit_name(&mount.at))).collect();
    let attempts: Vec<_> = mounts
        .iter()
        .zip(&units)
        .map(|((share, mount), unit)| {
            let server = server_address(inventory, share);
            let server = server.trim_matches(['[', ']']);
            let (kind, usual) = if share.is_smb() { ("cifs", SMB_PORT) } else { ("nfs4", PORT) };
            let port = mount.options.iter().find_map(|option| option.strip_prefix("port=")).unwrap_or(usual);
            let answers = shell_word(&format!(": </dev/tcp/{server}/{port}"));
            let (source, point) =
                (shell_word(&source(inventory, share, mount)), shell_word(&mount.at.to_string_lossy()));
            let more = if share.is_smb() { "soft" } else { "soft,retry=0" };
            let options = shell_word(&format!("{},{more}", mount_options(inventory, share, mount)));
            // An attempt to mount creates the mount point, so the share is first mounted at another path as a test.
            let serves = format!("timeout 60 mount -t {kind} -o {options} {source} {TRIAL} 2>/dev/null && umount {TRIAL}");
            format!(
                "systemctl is-failed --quiet {unit} && timeout 5 bash -c {answers} 2>/dev/null && {serves} && \
                 {{ systemctl start {unit} || rmdir {point}; }}; "
            )
        })
        .collect();
    let (units, attempts) = (units.join(" "), attempts.concat());
    unit_word(&format!(
        "mkdir -p {TRIAL}; while systemctl is-failed --quiet {units}; do {attempts}sleep 5; done"
    ))
}

/// Quotes text as one word of a command in a unit file (systemd.service(5), "Command lines").
fn unit_word(text: &str) -> String {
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
