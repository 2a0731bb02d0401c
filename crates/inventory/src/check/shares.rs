//! Section `shares`: what is exported, to whom, and where it is mounted.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use skep_agent::resource::exports::options::{effective, free_fsids, is_nfs4_root, own_fsid};

use super::clients::{client_trouble, is_everyone, is_one_word, network};
use super::nodes::{ALL, either};
use super::{Checker, pairs, texts};
use crate::file::{self, Mount};
use crate::located_value::{Spot, value};
use crate::model::{NodeName, Owner, Share, ShareMount};
use crate::{did_you_mean, external_shares};

const DEFAULT_OPTIONS: [&str; 3] = ["rw", "sync", "no_subtree_check"];
pub(super) const DEFAULT_MODE: u32 = 0o775;

impl Checker<'_> {
    pub(super) fn shares(&mut self) -> Vec<Share> {
        let file = self.file;
        let mut shares: Vec<Share> =
            file.shares.iter().map(|(name, share)| self.share(name, share)).collect();
        pairs(&shares).for_each(|(first, second)| self.conflicts(first, second, &shares));
        self.below_nfs4_roots(&mut shares);
        shares
    }

    fn share(&mut self, name: &Spot<String>, share: &file::Share) -> Share {
        if name.is_empty() || name.contains(|c: char| c.is_whitespace() || c.is_control() || c == '/') {
            self.refuse(name, "cannot be the name of a share", "use one word");
        }
        if let Some(from) = &share.from {
            return self.elsewhere(name, share, from);
        }
        if let Some(credentials) = &share.credentials {
            self.error(credentials, "only SMB shares need credentials", "remove it, or add `from:`");
        }
        let options = self.options(share);
        let server = self.server(name, share);
        let path = self.exported_path(name, share);
        Share {
            name: name.value.clone(),
            place: name.place,
            clients: self.clients(name, share, &options),
            owner: self.owner(share, &options),
            keeps_owner: share.owner.is_none(),
            keeps_mode: share.mode.is_none(),
            mode: share.mode.as_ref().map_or(DEFAULT_MODE, |mode| self.mode(mode)),
            mount: share.mount.as_ref().map(|mount| self.mount(mount, share, &server, &path)),
            elsewhere: None,
            options,
            server,
            path,
        }
    }

    fn server(&mut self, name: &Spot<String>, share: &file::Share) -> NodeName {
        let Some(server) = &share.server else {
            let message = format!("the share `{}` has no server", name.value);
            self.error(name, message, "add `server:` with the name of the node that has the directory");
            return NodeName(String::new());
        };
        self.known_node(server)
    }

    /// The nodes that a key `on` names. Without the key, or with `all`, these are all nodes.
    pub(super) fn chosen_nodes(&mut self, on: Option<&[Spot<String>]>) -> Vec<NodeName> {
        match on.filter(|names| names.iter().all(|name| name.value != ALL)) {
            Some(names) => names.iter().map(|name| self.known_node(name)).collect(),
            None => self.file.nodes().map(|(name, _)| name.as_str().into()).collect(),
        }
    }

    pub(super) fn known_node(&mut self, name: &Spot<String>) -> NodeName {
        let known: Vec<&str> = self.file.nodes().map(|(name, _)| name.as_str()).collect();
        if !known.contains(&name.as_str()) {
            let help =
                did_you_mean(name, &known).unwrap_or_else(|| format!("the nodes are: {}", known.join(", ")));
            self.error(name, format!("there is no node `{}`", name.escape_debug()), help);
        }
        NodeName(name.value.clone())
    }

    fn exported_path(&mut self, name: &Spot<String>, share: &file::Share) -> PathBuf {
        let Some(text) = &share.path else {
            let message = format!("the share `{}` has no path", name.value);
            self.error(name, message, "add `path:` with the directory to share, for example `/srv/shared`");
            return PathBuf::new();
        };
        let path = self.node_path(text, "path");
        if path == Path::new("/") {
            let message = "sharing `/` would share the whole system, keys and passwords too";
            self.error(text, message, "share a separate directory, for example `/srv/shared`");
        }
        path
    }

    fn clients(&mut self, name: &Spot<String>, share: &file::Share, options: &[String]) -> Vec<String> {
        let clients = share.clients.as_deref().unwrap_or_default();
        if clients.is_empty() {
            let message = format!("the share `{}` names no clients", name.value);
            let help = "an export without clients is open to the whole world; write who may mount it: `clients: [192.168.2.0/24]`";
            self.error(name, message, help);
        }
        for (index, client) in clients.iter().enumerate() {
            if let Some((trouble, help)) = client_trouble(client) {
                self.error(client, format!("the client `{}` {trouble}", client.escape_debug()), help);
            } else if clients[..index].contains(client) {
                self.error(client, format!("the client `{}` appears twice", client.value), "remove one");
            } else if is_everyone(client) {
                self.everyone(client, options);
            }
        }
        clients.iter().map(value).collect()
    }

    fn everyone(&mut self, client: &Spot<String>, options: &[String]) {
        let has = |word: &str| options.iter().any(|option| option == word);
        let help = "name a network instead: `192.168.2.0/24`";
        if has("no_root_squash") {
            let message =
                "with `no_root_squash` for everyone, root on any computer has root rights in this directory";
            self.error(client, message, help);
        } else if has("rw") {
            self.warn(client, "every computer that reaches the server may write here", help);
        }
    }

    fn options(&mut self, share: &file::Share) -> Vec<String> {
        let Some(options) = &share.options else {
            return DEFAULT_OPTIONS.map(str::to_owned).to_vec();
        };
        self.export_options(options);
        options.iter().map(value).collect()
    }

    /// With `all_squash`, all clients act as one user, so the directory must belong to this user.
    fn owner(&mut self, share: &file::Share, options: &[String]) -> Owner {
        let number = |key: &str| options.iter().find_map(|option| option.strip_prefix(key)?.parse().ok());
        let Some(text) = &share.owner else {
            let squashed = options.iter().any(|option| option == "all_squash");
            let id = |key| number(key).filter(|_| squashed).unwrap_or(0);
            return Owner { uid: id("anonuid="), gid: id("anongid=") };
        };
        self.numeric_owner(text)
    }

    pub(super) fn numeric_owner(&mut self, text: &Spot<String>) -> Owner {
        let owner = text
            .split_once(':')
            .and_then(|(uid, gid)| Some(Owner { uid: uid.parse().ok()?, gid: gid.parse().ok()? }));
        owner.unwrap_or_else(|| {
            self.refuse(
                text,
                "is not a numeric owner",
                "write user and group as numbers: `owner: \"1000:1000\"`; `id NAME` shows them",
            );
            Owner { uid: 0, gid: 0 }
        })
    }

    pub(super) fn mode(&mut self, text: &Spot<String>) -> u32 {
        let octal = u32::from_str_radix(text, 8).ok().filter(|mode| text.len() >= 3 && *mode <= 0o7777);
        octal.unwrap_or_else(|| {
            self.refuse(text, "is not a mode", "write it in octal: `mode: \"0775\"`");
            DEFAULT_MODE
        })
    }

    pub(super) fn mount(
        &mut self,
        mount: &Mount,
        share: &file::Share,
        server: &NodeName,
        path: &Path,
    ) -> ShareMount {
        for option in mount.options.iter().filter(|option| option.is_empty() || !is_one_word(option)) {
            self.refuse(
                option,
                "is not one mount option",
                "write each option as a separate item: `[noatime, soft]`",
            );
        }
        let smb = share
            .from
            .as_ref()
            .and_then(|from| external_shares::read(from))
            .is_some_and(|(server, _)| server.smb);
        let is_3_of_a_nas = |option: &str| share.from.is_some() && ["vers=3", "nfsvers=3"].contains(&option);
        let is_refused = |option: &str| !smb && asks_for_no_version_of_4(option) && !is_3_of_a_nas(option);
        for option in mount.options.iter().filter(|option| is_refused(option)) {
            let message = format!("skep cannot mount a share with `{}`", option.escape_debug());
            self.error(
                option,
                message,
                "skep only uses NFSv4 between nodes: `vers=4.2`, `vers=4.1`, `vers=4.0` or `vers=4`; a NAS may also have `vers=3`",
            );
        }
        let on = self.mounting_nodes(mount, server);
        if share.from.is_none() {
            self.clients_cover(mount, share, &on);
        }
        let remote =
            mount.remote.as_ref().map_or(path.to_owned(), |remote| self.node_path(remote, "remote path"));
        ShareMount { at: self.mount_point(&mount.at), on, options: texts(&mount.options), remote }
    }

    fn mounting_nodes(&mut self, mount: &Mount, server: &NodeName) -> Vec<NodeName> {
        let named = mount.on.as_deref().unwrap_or_default();
        if mount.on.is_none() || named.iter().any(|name| name.value == ALL) {
            return self.chosen_nodes(None).into_iter().filter(|name| name != server).collect();
        }
        let mut on = Vec::new();
        for name in named {
            let node = self.known_node(name);
            if node == *server {
                let message = format!("`{node}` is the server of this share and already has the directory");
                self.error(name, message, "remove it from `on`");
            } else if on.contains(&node) {
                self.error(name, format!("`{node}` appears twice"), "remove one");
            } else {
                on.push(node);
            }
        }
        on
    }

    /// Warns if a node should mount the share but is not one of its clients. Does nothing if a client is a host name,
    /// because names would have to be resolved.
    fn clients_cover(&mut self, mount: &Mount, share: &file::Share, on: &[NodeName]) {
        let clients = share.clients.as_deref().unwrap_or_default();
        let Some(networks) = clients.iter().map(|client| network(client)).collect::<Option<Vec<_>>>() else {
            return;
        };
        let mounting = self.file.nodes().filter(|(name, _)| on.iter().any(|node| node.0 == name.value));
        let mut addresses = mounting.filter_map(|(name, node)| {
            Some((&name.value, either(&node.advertise, &node.address)?.parse::<IpAddr>().ok()?))
        });
        let outside =
            addresses.find(|(_, address)| !networks.iter().any(|network| network.contains(address)));
        if let Some((name, address)) = outside.filter(|_| !networks.is_empty()) {
            let message = format!("`{name}` should mount this share, but {address} is not among its clients");
            self.warn(
                &mount.at,
                message,
                "add its address or network to `clients`, or remove the node from `on`",
            );
        }
    }

    /// Refuses what two shares cannot have in common.
    fn conflicts(&mut self, first: &Share, second: &Share, all: &[Share]) {
        let mut both = |trouble: String, help: &str| {
            let at = self.file.shares.span_of(&second.name);
            self.error(&at, format!("`{}` and `{}` {trouble}", first.name, second.name), help);
        };
        let server = &first.server;
        if *server == second.server && first.elsewhere.is_none() && first.path == second.path {
            both(
                format!("share the same directory on `{server}`"),
                "make one share with the clients of both",
            );
        }
        if *server == second.server && is_root(first) && is_root(second) {
            let help = "a server can have only one NFSv4 root; remove `fsid=0` from one share, or from both";
            both(format!("both have `fsid=0` on `{server}`"), help);
        }
        let [one, other] = [first, second].map(|share| own_fsid(&effective(&share.options)));
        if *server == second.server
            && first.elsewhere.is_none()
            && first.path != second.path
            && one.is_some()
            && one == other
        {
            let free =
                free_fsids(all.iter().map(|share| effective(&share.options))).next().unwrap_or_default();
            let help = format!("give `{}` another one, such as `fsid={free}`", second.name);
            both(
                format!("have the same `fsid` on `{server}`, so clients of one get the files of the other"),
                &help,
            );
        }
        if let (Some(one), Some(other)) = (&first.mount, &second.mount)
            && let Some(node) = one.on.iter().find(|node| one.at == other.at && other.on.contains(node))
        {
            let at = one.at.display();
            both(format!("are both mounted at `{at}` on `{node}`"), "mount one of them somewhere else");
        }
    }

    /// An NFSv4 client sees the `fsid=0` share as `/`. The paths of shares below it are shorter, and other shares are
    /// hidden.
    fn below_nfs4_roots(&mut self, shares: &mut [Share]) {
        let all = shares.to_vec();
        for share in shares {
            let Some(path) = nfs4_path(share, &all) else {
                let root = nfs4_root(share, &all).map_or("", |root| &root.name);
                let message =
                    format!("`{}` is hidden from NFSv4 clients by `{root}`, which has `fsid=0`", share.name);
                let help = format!("remove `fsid=0` from `{root}`, or move this directory below its path");
                self.warn(&self.file.shares.span_of(&share.name), message, help);
                continue;
            };
            let chosen =
                self.file.shares.get(&share.name).and_then(|raw| raw.mount.as_ref()?.remote.as_ref());
            if let Some(mount) = share.mount.as_mut().filter(|_| chosen.is_none()) {
                mount.remote = path;
            }
        }
    }
}

/// The path that NFSv4 clients ask the server for. None if a share with `fsid=0` hides this one.
pub(crate) fn nfs4_path(share: &Share, shares: &[Share]) -> Option<PathBuf> {
    let Some(root) = nfs4_root(share, shares) else { return Some(share.path.clone()) };
    Some(Path::new("/").join(share.path.strip_prefix(&root.path).ok()?))
}

/// The share that this one's server shows as `/`. Another check reports a second one.
fn nfs4_root<'s>(share: &Share, shares: &'s [Share]) -> Option<&'s Share> {
    let above = |root: &&Share| root.server == share.server && (root.name == share.name || !is_root(share));
    shares.iter().filter(|share| is_root(share)).find(above)
}

/// Whether a mount option asks for another NFS version than 4, or for any version in a form that skep does not read.
fn asks_for_no_version_of_4(option: &str) -> bool {
    match option.strip_prefix("vers=").or_else(|| option.strip_prefix("nfsvers=")) {
        Some(version) => !["4", "4.0", "4.1", "4.2"].contains(&version),
        None => ["v2", "v3", "v4", "minorversion="].iter().any(|word| option.starts_with(word)),
    }
}

fn is_root(share: &Share) -> bool {
    is_nfs4_root(&effective(&share.options))
}
