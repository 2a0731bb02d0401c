//! What a plan says about an effect whose key has left the inventory.

use skep_agent::resource::mount::unit_name;
use skep_base::words::{list, typed_word};
use skep_inventory::model::NodeName;

use super::Lasting;
use crate::cluster::Finding;

impl Lasting {
    /// It is about no node, because `--limit` would hide it, and no later plan repeats it.
    pub fn warning(&self, nodes: &[NodeName]) -> Finding {
        let (key, stays) = self.key_and_what_stays();
        let owners = if nodes.is_empty() { String::new() } else { format!(" of {}", list(nodes)) };
        let gone = match self {
            // It may only have another server.
            Self::Share(_) => "is no longer exported there",
            _ => "has left the inventory",
        };
        Finding::warning(format!("{key}{owners} {gone}, but {stays}")).remedy(self.how_to_end())
    }

    fn key_and_what_stays(&self) -> (String, &'static str) {
        match self {
            Self::Stack(name) => (format!("the stack {name}"), "its services keep running"),
            Self::Backup => ("`backup`".into(), "the old backups and the pins of services stay"),
            Self::AddressPool => ("the pool of overlay networks".into(), "the swarm keeps it"),
            Self::DockerPackages => ("`engine.source`".into(), "Docker's own packages and their source stay"),
            Self::PluginSetting(plugin, name) => {
                (format!("the setting {name} of the plugin {plugin}"), "it keeps its value")
            }
            Self::Share(path) => (format!("the share {}", path.display()), "any files in its folder stay"),
            Self::ShareOwner(path) => (format!("the `owner` of {}", path.display()), "the folder keeps it"),
            Self::ShareMode(path) => (format!("the `mode` of {}", path.display()), "the folder keeps it"),
            Self::Disk(at) => (format!("the disk {}", at.display()), "it stays mounted, also after a reboot"),
            Self::Advertise => ("`advertise`".into(), "the swarm keeps that address while the node has it"),
            Self::FirstLogin => ("`first_login`".into(), "its account, keys, password and settings stay"),
            Self::Account(name) => (format!("the account {name}"), "it keeps its keys and sudo"),
            Self::PublicKey(file) => (format!("the key {}", file.display()), "it still logs in"),
            Self::TimeZone => ("`time_zone`".into(), "the time zone stays"),
            Self::Locale => ("`locale`".into(), "the locale stays"),
        }
    }

    fn how_to_end(&self) -> String {
        match self {
            Self::Stack(name) => {
                format!("`skep stack rm {name}` removes them, and keeps their named volumes")
            }
            Self::Backup => "keep the password for as long as you may need these backups".into(),
            Self::AddressPool => "only a new swarm can have another one".into(),
            Self::DockerPackages => {
                "for the distribution's engine, write `source: distro`, and run `skep up --replace-engine`"
                    .into()
            }
            Self::Share(_) => {
                "other shares and services may have files there; delete only those that you know".into()
            }
            Self::Disk(at) => format!(
                "once nothing has data there, run `sudo systemctl disable --now {}` on the node, and remove that unit from \
                 /etc/systemd/system, or its line from /etc/fstab",
                typed_word(&unit_name(at))
            ),
            Self::FirstLogin => "nothing is to be done if the login should stay as it is".into(),
            Self::Account(name) => format!(
                "if you log in as another user, `sudo usermod --expiredate 1 {name}` on the node locks it"
            ),
            Self::PublicKey(_) => "take it out of ~/.ssh/authorized_keys of each user on the node".into(),
            Self::PluginSetting(..)
            | Self::ShareOwner(_)
            | Self::ShareMode(_)
            | Self::Advertise
            | Self::TimeZone
            | Self::Locale => "to change it, write the value that you want".into(),
        }
    }
}
