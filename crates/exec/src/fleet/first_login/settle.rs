//! Waits until a new host has created its own keys, and then records its key.

use std::time::Duration;

use skep_agent::host::Fault;
use skep_event::Sink;
use skep_inventory::model::NodeName;
use skep_ssh::{ExecError, Session, Target};
use skep_wait::Wait;

use super::replace::BEGUN;
use super::{command, gone};

/// How long the first boot may take. With a slow card, creating RSA keys takes a minute.
const FIRST_BOOT_LIMIT: Duration = Duration::from_secs(300);

/// The pause between two checks.
const PAUSE: Duration = Duration::from_secs(1);

/// How often skep connects again because the host has replaced the key that it showed.
const MOST_KEYS: usize = 5;

/// Shows what runs in the first boot and may change keys. Armbian's service disables itself at the end. cloud-init's
/// services start at each boot, and between two of its stages none of them runs. Therefore the command also checks two
/// files of cloud-init. The first one exists if cloud-init is on in this boot (neither the kernel's command line nor a
/// file in /etc/cloud turned it off). The second one exists once cloud-init has finished. It is a link into a folder
/// that `cloud-init clean` empties.
const LOOK: &str = "sh -c 'for u in armbian-firstrun cloud-init cloud-config cloud-final; do \
     e=$(systemctl is-enabled $u.service 2>/dev/null); a=$(systemctl is-active $u.service 2>/dev/null); \
     echo unit $u/$e/$a; done; \
     if [ -e /run/cloud-init/enabled ] && [ ! -e /run/cloud-init/result.json ] && [ ! -L /run/cloud-init/result.json ]; then echo stages; fi; cat /etc/ssh/ssh_host_*_key.pub 2>/dev/null | sed \"s/^/key /\"; \
     echo boot $(cat /proc/sys/kernel/random/boot_id); if [ -e /run/resize2fs-reboot ]; then echo resize; fi'";

/// How far a host is in its first boot.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(in crate::fleet) struct FirstBoot {
    /// What is still running.
    pending: Option<String>,
    /// Its public host keys.
    keys: Vec<String>,
    /// The boot's ID.
    pub(in crate::fleet) boot: String,
    /// Whether the host needs another boot to enlarge its file system.
    pub(in crate::fleet) resize_reboot: bool,
}

impl FirstBoot {
    fn read(text: &str) -> Self {
        let mut look = Self::default();
        let stages = text.lines().any(|line| line == "stages");
        for line in text.lines() {
            match line.split_once(' ').unwrap_or((line, "")) {
                ("unit", unit) if is_running(unit, stages) => {
                    look.pending = look.pending.or_else(|| unit.split('/').next().map(str::to_owned));
                }
                ("key", key) => {
                    // Without its comment.
                    look.keys.push(key.split(' ').take(2).collect::<Vec<_>>().join(" "));
                }
                ("boot", id) => id.clone_into(&mut look.boot),
                ("resize", _) => look.resize_reboot = true,
                _ => {}
            }
        }
        look
    }

    /// Whether the host no longer has this key.
    fn replaced(&self, key: &str) -> bool {
        !self.keys.is_empty() && !self.keys.iter().any(|own| own == key.trim())
    }
}

/// Whether a service is still running. `unit` is `NAME/UnitFileState/ActiveState`. `stages` says whether cloud-init has
/// stages left, of which `cloud-final` is the last.
fn is_running(unit: &str, stages: bool) -> bool {
    let mut words = unit.split('/');
    match (words.next(), words.next(), words.next()) {
        (Some("armbian-firstrun"), Some("enabled"), Some(active)) => active != "failed",
        (Some("cloud-final"), Some("enabled"), Some("inactive")) if stages => true,
        (Some(_), _, active) => active == Some("activating"),
        _ => false,
    }
}

/// None if the output was cut short, for example by a shutdown. Then nothing is known.
pub(super) async fn look(session: &Session) -> Result<Option<FirstBoot>, ExecError> {
    let output = command::run(session, "the check of its first boot", LOOK, b"").await?;
    let look = FirstBoot::read(&String::from_utf8_lossy(&output.stdout));
    Ok(Some(look).filter(|look| output.status.success() && !look.boot.is_empty()))
}

/// Waits until the host has the keys that it keeps, and records the key that it shows. If the host has replaced that
/// key, connects again first. Meanwhile the connection may be lost and the address may change.
pub(in crate::fleet) async fn settle(
    mut session: Session,
    target: &Target,
    ssh: &skep_ssh::Options,
    sink: &Sink,
) -> Result<(Session, FirstBoot), Fault> {
    let node = NodeName(target.node.clone());
    let mut wait = Wait::new("the first boot to end", FIRST_BOOT_LIMIT).every(PAUSE).shown_by_caller();
    let mut replaced = 0;
    loop {
        let overdue = wait.left().is_zero();
        let look = match look(&session).await {
            Ok(Some(look)) => look,
            Ok(None) if wait.goes_on().await => continue,
            Ok(None) => {
                let cause = "it does not report how far its first boot is";
                return Err(Fault::new(&node, cause).help("look at `systemctl list-jobs` there"));
            }
            Err(ExecError::Lost(_)) if !overdue => {
                session = connect(target, ssh).await?;
                continue;
            }
            Err(error) => return Err(Fault::new(&node, error)),
        };
        if let Some(unit) = &look.pending {
            super::tell(sink, &node, &format!("waiting for {unit}"));
            if !wait.goes_on().await {
                let cause = format!("{unit} has not finished within {} s", FIRST_BOOT_LIMIT.as_secs());
                let more = if unit.starts_with("cloud") { " and `cloud-init status --long`" } else { "" };
                return Err(
                    Fault::new(&node, cause).help(format!("see `systemctl status {unit}`{more} there"))
                );
            }
            continue;
        }
        if session.unpinned().is_some_and(|key| look.replaced(&key)) && replaced < MOST_KEYS {
            replaced += 1;
            session = connect(target, ssh).await?;
            continue;
        }
        session.pin(target).await.map_err(|error| error.fault())?;
        return Ok((session, look));
    }
}

pub(super) async fn connect(target: &Target, ssh: &skep_ssh::Options) -> Result<Session, Fault> {
    let ssh = skep_ssh::Options { retry_for: ssh.retry_for.max(super::SSHD_RESTART_LIMIT), ..ssh.clone() };
    skep_ssh::connect(target, &ssh).await.map_err(|error| gone(&error))
}

/// Whether a first login has begun in this boot, and has not ended.
pub(in crate::fleet) async fn is_interrupted(session: &Session) -> bool {
    let test = format!("test -e {BEGUN}");
    command::run(session, "the check of its first login", &test, b"")
        .await
        .is_ok_and(|output| output.status.success())
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_at_work() {
        for (unit, expected) in [
            ("armbian-firstrun/enabled/inactive", true),
            ("armbian-firstrun/enabled/active", true),
            ("armbian-firstrun/enabled/failed", false),
            ("armbian-firstrun/disabled/inactive", false),
            ("armbian-firstrun//inactive", false),
            ("armbian-firstrun/not-found/inactive", false),
            ("cloud-final/enabled/activating", true),
            ("cloud-final/enabled/active", false),
            ("cloud-init", false),
        ] {
            assert_eq!(is_running(unit, false), expected, "{unit}");
        }
        // Between two stages of cloud-init, in a boot with cloud-init on.
        for (unit, expected) in [
            ("cloud-init/enabled/active", false),
            ("cloud-final/enabled/inactive", true),
            ("cloud-final/enabled/activating", true),
            ("cloud-final/enabled/active", false),
            ("cloud-final/enabled/failed", false),
            ("cloud-final/masked/inactive", false),
            ("cloud-final//inactive", false),
        ] {
            assert_eq!(is_running(unit, true), expected, "{unit}");
        }
    }

    #[test]
    fn cloud_init_is_over_where_a_link_tells_so_even_one_that_leads_nowhere() {
        let folder = tempfile::tempdir().unwrap();
        let cloud = folder.path().join("run/cloud-init");
        std::fs::create_dir_all(&cloud).unwrap();
        let stages = || {
            let look = LOOK.replace("/run/cloud-init", cloud.to_str().unwrap());
            let output = std::process::Command::new("sh").args(["-c", &look]).output().unwrap();
            String::from_utf8(output.stdout).unwrap().lines().any(|line| line == "stages")
        };
        assert!(!stages(), "it is off in this boot");
        std::fs::write(cloud.join("enabled"), "").unwrap();
        assert!(stages());
        let (link, result) = (cloud.join("result.json"), folder.path().join("result.json"));
        std::os::unix::fs::symlink(&result, &link).unwrap();
        assert!(!stages(), "the data is cleaned away");
        std::fs::write(&result, "{}").unwrap();
        assert!(!stages());
    }

    #[test]
    fn answers_are_read_and_keys_compared_without_their_comments() {
        let look = FirstBoot::read(
            "unit armbian-firstrun/enabled/activating\nunit cloud-final//inactive\nkey ssh-ed25519 AAAA root@board\n\
             key ssh-rsa BBBB\nboot 12-34\nresize\n",
        );
        assert_eq!(look.pending.as_deref(), Some("armbian-firstrun"));
        assert_eq!((look.boot.as_str(), look.resize_reboot), ("12-34", true));
        assert!(
            !look.replaced("ssh-ed25519 AAAA")
                && !look.replaced("ssh-rsa BBBB ")
                && look.replaced("ssh-ed25519 CC")
        );
        let between = FirstBoot::read(
            "unit cloud-init/enabled/active\nunit cloud-final/enabled/inactive\nstages\nboot x\n",
        );
        assert_eq!(between.pending.as_deref(), Some("cloud-final"));
        let settled = FirstBoot::read("unit armbian-firstrun/disabled/inactive\nboot x\n");
        assert_eq!((settled.pending, settled.resize_reboot), (None, false));
        assert!(!FirstBoot::read("").replaced("ssh-ed25519 AAAA"), "keys that cannot be read are no others");
    }
}
