//! Hosts whose SSH server is Dropbear, as on DietPi. Most of skep works there, but some keys need the files of OpenSSH.

use skep_agent::resource::Key;
use skep_base::words::list;
use skep_inventory::backup::{Backup, BackupTarget};
use skep_inventory::model::{Inventory, Node};

use super::first_login;
use super::serve::Rights;
use crate::cluster::{ClusterView, Finding, Host};

const DROPBEAR: &str = "dropbear.service";
const OPENSSH: [&str; 2] = ["ssh.service", "ssh.socket"];

/// OpenSSH gets the host key, and is installed while Dropbear still runs. Open sessions outlast the stop of Dropbear.
const SWITCH: &str = "mkdir -p /etc/ssh && cd /etc/ssh && k=ssh_host_ed25519_key && \
    dropbearconvert dropbear openssh /etc/dropbear/dropbear_ed25519_host_key $k && chmod 600 $k && \
    touch sshd_not_to_be_run && apt-get update && apt-get install -y openssh-server openssh-client && \
    ssh-keygen -yf $k >$k.pub && rm sshd_not_to_be_run && \
    systemctl disable --now dropbear && systemctl enable --now ssh";

pub(super) fn keys(inventory: &Inventory, node: &Node) -> Vec<Key> {
    if needing_openssh(inventory, node).is_empty() {
        return Vec::new();
    }
    OPENSSH.into_iter().chain([DROPBEAR]).map(|unit| Key::Unit(unit.to_owned())).collect()
}

/// Whether Dropbear is the only SSH server of a host. False if that does not matter, so that it was not read.
pub(super) fn serves(host: &Host) -> bool {
    let runs = |name| host.unit(name).is_some_and(|unit| unit.runs());
    runs(DROPBEAR) && !OPENSSH.into_iter().any(runs)
}

/// The keys of the inventory that need OpenSSH on a node.
fn needing_openssh(inventory: &Inventory, node: &Node) -> Vec<&'static str> {
    let mut targets = inventory.backup.iter().flat_map(Backup::targets);
    let keys = [
        first_login::takes_only_keys(node).then_some("`first_login.keys_only`"),
        targets.any(|(target, _)| matches!(target, BackupTarget::Nodes)).then_some("backups on `nodes`"),
        Rights::on(inventory, &node.name).map(|_| "the login of `serve`"),
    ];
    keys.into_iter().flatten().collect()
}

/// One refusal for each such host.
pub(super) fn refusals(view: &ClusterView<'_>) -> Vec<Finding> {
    view.seen().filter(|(_, host)| serves(host)).map(|(node, _)| refusal(view, node)).collect()
}

fn refusal(view: &ClusterView<'_>, node: &Node) -> Finding {
    let name = &node.name;
    let keys = list(&needing_openssh(view.inventory, node));
    let mut finding =
        Finding::error(format!("{name} has Dropbear, but needs OpenSSH for {keys}")).about([name.clone()]);
    if view.password_logins.contains_key(name) {
        finding = finding
            .remedy("first install your key with `ssh-copy-id`, because OpenSSH takes no password for root");
    }
    finding
        .remedy(format!("as root on {name}, run `{SWITCH}`; it keeps its host key, and listens on port 22"))
}
