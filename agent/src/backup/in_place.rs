//! Restores one file or folder into a volume, while its services keep running.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::exposed::real_path;
use super::files::{remove_all, rename, sync_disk};
use super::freeze::{self, Freeze};
use super::job::{self, Worker};
use super::restic::escaped;
use super::swap::{Site, bound_since, staying_in};
use super::volume::{REPLACED, SHARE, STAGED, Volume};
use super::{Source, now};
use crate::host::Fault;

impl Worker<'_> {
    /// `path` is the one in the snapshot, so its first part stands for the volume.
    pub(super) fn fetch_part(&self, name: &str, source: &Source, path: &str) -> Result<(), Fault> {
        let volume = self.volumes()?.into_iter().find(|volume| volume.name == name);
        let volume = volume.ok_or_else(|| Fault::new(name, "the node has no such volume"))?;
        let site = if name.starts_with(SHARE) {
            Site::Mount(volume.path.clone())
        } else {
            Site::of(self.engine, name)?
        };
        site.beside_containers(self.engine, || self.fetch_into(&volume, &site, source, path.as_ref()))
    }

    fn fetch_into(
        &self,
        volume: &Volume,
        site: &Site<'_>,
        source: &Source,
        path: &Path,
    ) -> Result<(), Fault> {
        let name = &volume.name;
        let staging = site.staging()?.join(STAGED);
        real_path(self.engine, &staging)?;
        let done = self.restore(source, &staging, &["--include", &escaped(path)]).and_then(|missing| {
            sync_disk(&staging)?;
            // A container could turn a folder on the way into a link to a folder of the host.
            let freeze = Freeze::begin(
                self.engine,
                job::file(self.host, self.id, freeze::LIST),
                std::slice::from_ref(volume),
            )?;
            let put = self.put(volume, &staging, path);
            freeze.end().and(put)?;
            missing.map_or(Ok(()), |missing| {
                Err(super::restic_fault(name, &format!("invalid data in {missing}; the rest is restored")))
            })
        });
        remove_all(&staging).and(site.remove_staging()).and(done)
    }

    /// Moves the path into the volume, together with those folders above it that the volume lacks.
    fn put(&self, volume: &Volume, staging: &Path, path: &Path) -> Result<(), Fault> {
        let mut parts = path.components().skip(1).peekable();
        let (mut from, mut to): (PathBuf, _) =
            (staging.join(parts.next().unwrap_or(std::path::Component::CurDir)), volume.path.clone());
        let mut untouched = staying_in(volume);
        if volume.left_out.is_some() {
            let wanted = PathBuf::from_iter(parts.clone());
            let newer = bound_since(self.engine, &to.join(&wanted), &from.join(&wanted))?;
            untouched.extend(newer.iter().map(|inner| wanted.join(inner)));
        }
        let staying = |folder: &Path| {
            let all = untouched.iter().map(|inner| volume.path.join(inner));
            Vec::from_iter(all.filter_map(|path| Some(path.strip_prefix(folder).ok()?.to_owned())))
        };
        while let Some(part) = parts.next() {
            (from, to) = (from.join(part), to.join(part));
            match to.symlink_metadata() {
                Ok(there) if there.is_dir() && parts.peek().is_some() => continue,
                Ok(there) if there.is_dir() && from.is_dir() && !staying(&to).is_empty() => {
                    return self.put_around(&from, &to, &staying(&to));
                }
                Ok(_) if from.symlink_metadata().is_ok() => {
                    let old = PathBuf::from(format!("{}{REPLACED}{}", to.display(), now()));
                    rename(&to, &old)?;
                    self.report(&format!("what was there is in {}", old.display()));
                }
                _ => {}
            }
            return rename(&from, &to);
        }
        Ok(())
    }

    /// Replaces a folder, but for the paths that are `staying` in it. The restored one lacks their data.
    fn put_around(&self, from: &Path, to: &Path, staying: &[PathBuf]) -> Result<(), Fault> {
        let site = Site::Path(to.to_owned());
        site.clear_around(staying)?
            .iter()
            .for_each(|old| self.report(&format!("what was there is in {old}")));
        site.fill_around(from, &BTreeMap::new(), staying)
    }
}
