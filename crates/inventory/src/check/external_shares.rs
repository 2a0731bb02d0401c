//! Shares of servers that are not nodes.

use std::path::PathBuf;

use super::Checker;
use super::shares::DEFAULT_MODE;
use crate::located_value::Spot;
use crate::model::{NodeName, Owner, Share};
use crate::placed::Placed;
use crate::{external_shares, file};

impl Checker<'_> {
    pub(super) fn elsewhere(
        &mut self,
        name: &Spot<String>,
        share: &file::Share,
        from: &Spot<String>,
    ) -> Share {
        let set = [
            ("server", share.server.is_some()),
            ("path", share.path.is_some()),
            ("clients", share.clients.is_some()),
            ("options", share.options.is_some()),
            ("owner", share.owner.is_some()),
            ("mode", share.mode.is_some()),
        ];
        if let Some((key, _)) = set.into_iter().find(|(_, set)| *set) {
            let message = format!("`{}` has both `from` and `{key}`", name.value);
            self.error(
                from,
                message,
                "use `from` for the share of another server, and the other keys for a node's",
            );
        }
        let (server, path) = external_shares::read(from).unwrap_or_else(|| {
            self.refuse(
                from,
                "is not a share of a server",
                "write `nas.lan:/volume1/media` for NFS, or `//nas.lan/films` for SMB",
            );
            (external_shares::OtherServer { address: String::new(), smb: false }, PathBuf::new())
        });
        let is_node = |(node, _): (&Spot<String>, _)| node.value == server.address;
        if self.file.nodes().any(is_node) {
            let message = format!("`{}` is a node", server.address);
            self.error(from, message, format!("write `server: {}` and `path:`", server.address));
        }
        if server.smb && share.mount.is_none() {
            self.error(name, "an SMB share must be mounted", "add `mount: {at: /mnt/NAME}`");
        }
        if let Some(credentials) = share.credentials.as_ref().filter(|_| !server.smb) {
            self.error(credentials, "NFS has no credentials", "remove them");
        }
        let address = NodeName(server.address.clone());
        Share {
            name: name.value.clone(),
            place: name.place,
            clients: Vec::new(),
            options: Vec::new(),
            owner: Owner { uid: 0, gid: 0 },
            keeps_owner: true,
            keeps_mode: true,
            mode: DEFAULT_MODE,
            mount: share.mount.as_ref().map(|mount| self.mount(mount, share, &address, &path)),
            elsewhere: Some(server),
            server: address,
            path,
        }
    }

    /// The logins for SMB shares, as files for the nodes that mount them.
    pub(super) fn credentials(&mut self, shares: &[Share]) -> Vec<Placed> {
        let file = self.file;
        let mut logins = Vec::new();
        for share in shares.iter().filter(|share| share.is_smb()) {
            let written = file.shares.get(&share.name).and_then(|written| written.credentials.as_ref());
            let (Some(path), Some(mount)) = (written, &share.mount) else { continue };
            logins.push(Placed {
                name: share.name.clone(),
                place: share.place,
                from: self.local_path(path),
                to: PathBuf::new(),
                on: mount.on.clone(),
                owner: Some(Owner { uid: 0, gid: 0 }),
                mode: Some(0o600),
                template: false,
                credentials: true,
                restart: false,
                files: Vec::new(),
            });
        }
        logins
    }
}
