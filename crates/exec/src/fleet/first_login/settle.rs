//! Waits until a new host has created its own keys, and then records its key.

use std::sync::Arc;
use std::time::Duration;

use skep_agent::first_login::passwords::BEGUN;
use skep_agent::host::Fault;
use skep_event::Sink;
use skep_inventory::model::NodeName;
use skep_ssh::{ExecError, Session, Target};
use skep_wait::{Wait, stop};

use super::{command, gone};
use crate::fleet::session::HostSession;

/// How long the first boot may take. With a slow card, creating RSA keys takes a minute.
const FIRST_BOOT_LIMIT: Duration = Duration::from_secs(300);

/// The pause between two checks.
const PAUSE: Duration = Duration::from_secs(1);

/// How often skep connects again because the host has replaced the key that it showed.
const MOST_KEYS: usize = 5;

/// Shows what runs in the first boot and may change keys. Armbian's service stays enabled until it ends. cloud-init's
/// services start at each boot, and between two of its stages none of them runs. Therefore the command also checks two
/// files of cloud-init. The first one exists if cloud-init is on in this boot (neither the kernel's command line nor a
/// file in /etc/cloud turned it off). The second one exists once cloud-init has finished. It is a link into a folder
/// that `cloud-init clean` empties. A power cut leaves empty private keys, which a first login replaces; their public keys
/// are left out.
const LOOK: &str = "sh -c 'for u in armbian-firstrun cloud-init cloud-config cloud-final; do \
     e=$(systemctl is-enabled $u.service 2>/dev/null); a=$(systemctl show -p SubState --value $u.service 2>/dev/null); \
     echo unit $u/$e/$a; done; \
     if [ -e /run/cloud-init/enabled ] && [ ! -e /run/cloud-init/result.json ] && [ ! -L /run/cloud-init/result.json ]; then echo stages; fi; \
     for k in /etc/ssh/ssh_host_*_key; do if [ -s $k ]; then echo key $(cat $k.pub 2>/dev/null); fi; done; echo end'";

/// How far a host is in its first boot.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct FirstBoot {
    /// What is still running.
    pending: Option<String>,
    /// Its public host keys.
    keys: Vec<String>,
}

impl FirstBoot {
    /// None if the output was cut short, for example by a shutdown. Then nothing is known.
    fn read(text: &str) -> Option<Self> {
        let mut look = Self::default();
        let stages = text.lines().any(|line| line == "stages");
        for line in text.lines() {
            match line.split_once(' ').unwrap_or((line, "")) {
                ("unit", unit) if is_running(unit, stages) => {
                    look.pending = look.pending.or_else(|| unit.split('/').next().map(str::to_owned));
                }
                ("key", key) if !key.is_empty() => {
                    // Without its comment.
                    look.keys.push(key.split(' ').take(2).collect::<Vec<_>>().join(" "));
                }
                _ => {}
            }
        }
        text.lines().any(|line| line == "end").then_some(look)
    }

    /// Whether the host no longer has this key.
    fn replaced(&self, key: &str) -> bool {
        !self.keys.is_empty() && !self.keys.iter().any(|own| own == key.trim())
    }
}

/// Whether a service is still running. `unit` is `NAME/UnitFileState/SubState`. `stages` says whether cloud-init has
/// stages left, of which `cloud-final` is the last.
fn is_running(unit: &str, stages: bool) -> bool {
    let mut words = unit.split('/');
    match (words.next(), words.next(), words.next()) {
        // It also stays enabled to try a tuning profile or GRUB's fonts again at the next boot.
        (Some("armbian-firstrun"), Some("enabled"), Some(state)) => state != "failed" && state != "exited",
        (Some("cloud-final"), Some("enabled"), Some("dead")) if stages => true,
        (Some(_), _, Some(state)) => state.starts_with("start"),
        _ => false,
    }
}

async fn look(session: &Session) -> Result<Option<FirstBoot>, ExecError> {
    let output = command::run(session, "the check of its first boot", LOOK).await?;
    Ok(FirstBoot::read(&String::from_utf8_lossy(&output.stdout)))
}

fn wait() -> Wait {
    Wait::new("the first boot to end", FIRST_BOOT_LIMIT).every(PAUSE).shown_by_caller()
}

/// Waits until a host with an agent has the keys that it keeps, and returns their public parts.
pub(in crate::fleet) async fn own_host_keys(session: &HostSession) -> Result<Vec<String>, Fault> {
    let mut wait = wait();
    loop {
        let output = session.output_of(LOOK, 64 << 10).await?;
        let look = FirstBoot::read(&String::from_utf8_lossy(&output));
        if let Some(FirstBoot { pending: None, keys }) = look {
            return Ok(keys);
        }
        if !wait.goes_on().await {
            return Err(overdue(session.node(), look.and_then(|look| look.pending).as_deref()));
        }
    }
}

/// The fault at the limit of the wait. `unit` is None if the host's last answer was cut short.
fn overdue(node: &NodeName, unit: Option<&str>) -> Fault {
    let Some(unit) = unit else {
        let cause = "it does not report how far its first boot is";
        return Fault::new(node, cause).help("look at `systemctl list-jobs` there");
    };
    let cause = format!("{unit} has not finished within {} s", FIRST_BOOT_LIMIT.as_secs());
    let more = if unit.starts_with("cloud") { " and `cloud-init status --long`" } else { "" };
    Fault::new(node, cause).help(format!("see `systemctl status {unit}`{more} there"))
}

/// Waits until the host has the keys that it keeps, and records the key that it shows. If the host has replaced that
/// key, connects again first. Meanwhile the connection may be lost and the address may change.
pub(in crate::fleet) async fn settle(
    mut session: Arc<Session>,
    target: &Target,
    ssh: &skep_ssh::Options,
    sink: &Sink,
) -> Result<Arc<Session>, Fault> {
    let _waiting = stop::waiting();
    let node = NodeName(target.node.clone());
    let mut wait = wait();
    let mut replaced = 0;
    loop {
        let is_overdue = wait.left().is_zero();
        let look = match look(&session).await {
            Ok(Some(look)) => look,
            Ok(None) if wait.goes_on().await => continue,
            Ok(None) => return Err(overdue(&node, None)),
            Err(ExecError::Lost(_)) if !is_overdue => {
                session = connect(target, ssh).await?;
                continue;
            }
            Err(error) => return Err(Fault::new(&node, error)),
        };
        if let Some(unit) = &look.pending {
            wait.set_condition(unit);
            super::tell(sink, &node, &wait.to_string());
            if !wait.goes_on().await {
                return Err(overdue(&node, Some(unit)));
            }
            continue;
        }
        if session.unpinned().is_some_and(|key| look.replaced(&key)) && replaced < MOST_KEYS {
            replaced += 1;
            session = connect(target, ssh).await?;
            continue;
        }
        session.pin(target).await.map_err(|error| error.fault())?;
        return Ok(session);
    }
}

pub(super) async fn connect(target: &Target, ssh: &skep_ssh::Options) -> Result<Arc<Session>, Fault> {
    let ssh = skep_ssh::Options { retry_for: ssh.retry_for.max(super::SSHD_RESTART_LIMIT), ..ssh.clone() };
    skep_ssh::connect(target, &ssh).await.map(Arc::new).map_err(|error| gone(&error))
}

/// Whether a first login has begun in this boot, and has not ended.
pub(in crate::fleet) async fn is_interrupted(session: &Session) -> bool {
    let test = format!("test -e {BEGUN}");
    command::run(session, "the check of its first login", &test)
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
            ("armbian-firstrun/enabled/dead", true),
            ("armbian-firstrun/enabled/running", true),
            ("armbian-firstrun/enabled/exited", false),
            ("armbian-firstrun/enabled/failed", false),
            ("armbian-firstrun/disabled/dead", false),
            ("armbian-firstrun//dead", false),
            ("armbian-firstrun/not-found/dead", false),
            ("cloud-final/enabled/start", true),
            ("cloud-final/enabled/exited", false),
            ("cloud-init", false),
        ] {
            assert_eq!(is_running(unit, false), expected, "{unit}");
        }
        // Between two stages of cloud-init, in a boot with cloud-init on.
        for (unit, expected) in [
            ("cloud-init/enabled/exited", false),
            ("cloud-final/enabled/dead", true),
            ("cloud-final/enabled/start", true),
            ("cloud-final/enabled/exited", false),
            ("cloud-final/enabled/failed", false),
            ("cloud-final/masked/dead", false),
            ("cloud-final//dead", false),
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
            "unit armbian-firstrun/enabled/running\nunit cloud-final//dead\nkey ssh-ed25519 AAAA root@board\n\
             key ssh-rsa BBBB\nend\n",
        )
        .unwrap();
        assert_eq!(look.pending.as_deref(), Some("armbian-firstrun"));
        assert!(
            !look.replaced("ssh-ed25519 AAAA")
                && !look.replaced("ssh-rsa BBBB ")
                && look.replaced("ssh-ed25519 CC")
        );
        let between =
            FirstBoot::read("unit cloud-init/enabled/exited\nunit cloud-final/enabled/dead\nstages\nend\n")
                .unwrap();
        assert_eq!(between.pending.as_deref(), Some("cloud-final"));
        let settled = FirstBoot::read("unit armbian-firstrun/disabled/dead\nend\n").unwrap();
        assert_eq!(settled.pending.as_deref(), None);
        assert_eq!(FirstBoot::read("unit a//dead\n"), None);
        assert!(!settled.replaced("ssh-ed25519 AAAA"), "keys that cannot be read are no others");
    }
}
