//! Restores shared folders. Other nodes have them mounted, so a folder itself stays, and only gets its content back.

use std::path::{Path, PathBuf};

use super::exposed::{real_path, without_links};
use super::files::{count_files, remove_all, rename};
use super::job::Worker;
use super::restore::{not_fetched, restored_in};
use super::volume::{SHARE, STAGED};
use crate::host::{Fault, entries};

impl Worker<'_> {
    /// The share, and the folder to fill. `shares/media/old` is the folder `old` in the share `media`.
    fn share_folders(&self, name: &str) -> Result<(&Path, PathBuf), Fault> {
        let (share, below) =
            name.split_at(name[SHARE.len()..].find('/').map_or(name.len(), |at| SHARE.len() + at));
        let path =
            self.settings.shares.get(share).ok_or_else(|| Fault::new(share, "the node has no such share"))?;
        Ok((path, path.join(below.trim_start_matches('/'))))
    }

    /// Does work in a share, to which containers on any node may write meanwhile.
    pub(super) fn in_share<T: Send>(
        &self,
        name: &str,
        work: impl FnOnce() -> Result<T, Fault> + Send,
    ) -> Result<T, Fault> {
        without_links(self.engine, self.share_folders(name)?.0, |_| work())
    }

    /// The place for a restore. It is in the share, which may be a disk of its own.
    pub(super) fn share_staging(&self, name: &str) -> Result<PathBuf, Fault> {
        let (share, folder) = self.share_folders(name)?;
        let staging = share.join(STAGED);
        real_path(self.engine, &folder)?;
        real_path(self.engine, &staging)?;
        let has_files = |path: &PathBuf| *path != staging && (!path.is_dir() || count_files(path, 1) > 0);
        if entries(&folder).iter().any(has_files) {
            return Err(Fault::new(folder.display(), "it has files, which containers on any node may use")
                .help("restore the share into a folder in it, with `--as NAME`"));
        }
        Ok(staging)
    }

    pub(super) fn fill_share(&self, name: &str) -> Result<(), Fault> {
        let (staging, (share, folder)) = (self.share_staging(name)?, self.share_folders(name)?);
        let restored = restored_in(&staging).ok_or_else(|| not_fetched(name))?;
        if folder.components().eq(share.components()) {
            for path in entries(&restored) {
                let to = folder.join(path.file_name().unwrap_or_default());
                // A deploy may have made empty folders there.
                remove_all(&to)?;
                rename(&path, &to)?;
            }
        } else {
            rename(&restored, &folder)?;
        }
        remove_all(&staging)
    }
}
