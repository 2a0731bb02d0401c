//! Keeps a repository small and whole: removes old backups, and tests it once a week.

use super::files::count_files;
use super::job::Worker;
use super::places::{STATE_TAG, SWARM_TAG, volume_tag};
use super::volume::STAGED;
use super::{Source, now};
use crate::host::Fault;

/// The tag of first passes. Their files were read while they changed, so they are not backups.
pub(super) const UNFINISHED: &str = "unfinished";
/// A little less than a week, because runs do not take the same time each night.
const WEEK: u64 = 156 * 3600;
/// The name under which the weekly test restores a volume.
const TRIAL: &str = "trial";

impl Worker<'_> {
    /// Removes first passes. With `prune`, also removes the backups that are too old, and frees their space.
    pub(super) fn tidy(&self, prune: bool) -> Result<(), Fault> {
        let Self { restic, settings, state, .. } = self;
        let unfinished = restic.tagged(&settings.node, UNFINISHED)?;
        if !unfinished.is_empty() {
            restic
                .run(&["forget"].into_iter().chain(unfinished.iter().map(|id| &**id)).collect::<Vec<_>>())?;
        }
        if !prune {
            return Ok(());
        }
        self.report("removing old backups");
        // restic would keep a series for each path and each set of tags, but these change with the data directory and
        // with the image. So each volume gets a command of its own.
        let copied = state.volumes.iter().filter(|(_, entry)| entry.presence.is_copied());
        let keep: Vec<_> = settings.keep.iter().map(|word| &**word).collect();
        for tag in
            copied.map(|(name, _)| volume_tag(name)).chain(state.swarm.as_ref().map(|_| SWARM_TAG.into()))
        {
            restic.run(&[&["forget", "--group-by=host", "--tag", &tag], &keep[..]].concat())?;
        }
        restic.run(&["forget", "--group-by=host", "--tag", STATE_TAG, "--keep-last=3"])?;
        restic.run(&["prune", "--quiet"]).map(drop)
    }

    pub(super) fn is_check_due(&self) -> bool {
        now().abs_diff(self.state.checked) > WEEK
            && self.state.volumes.values().any(|one| one.backup.is_some())
    }

    /// Reads a part of the repository, and restores the smallest volume to a scratch volume.
    pub(super) fn check(&mut self) -> Result<(), Fault> {
        self.report("testing the repository");
        let read = self.restic.run(&["check", "--with-cache", "--read-data-subset=5%"]);
        let tested =
            read.and_then(|_| self.try_restore()).and(self.engine.remove(&format!("{TRIAL}{STAGED}")));
        self.state.check_failure = tested.clone().err();
        if tested.is_ok() {
            self.state.checked = now();
        }
        self.state.write(self.host).and(tested)
    }

    fn try_restore(&self) -> Result<(), Fault> {
        let copied = self.state.volumes.iter().filter(|(_, entry)| entry.presence.is_copied());
        let backups = copied.filter_map(|(name, entry)| Some((name, entry.backup.as_ref()?)));
        let Some((name, last)) = backups.min_by_key(|(_, last)| (last.files == 0, last.bytes)) else {
            return Ok(());
        };
        let source =
            Source { node: self.settings.node.clone(), id: last.id.clone(), bytes: Some(last.bytes) };
        let staging = self.engine.create(&format!("{TRIAL}{STAGED}"), &Default::default())?;
        // With `--verify`, restic reads each restored file again and compares it with the hashes of the backup.
        self.restore(&source, &staging, &["--verify"])?;
        match count_files(&staging, u64::MAX) {
            files if files == last.files => {
                self.report(&format!("restored {name} for a test: its {files} files are whole"));
                Ok(())
            }
            files => Err(Fault::new(name, format!("a restore gave {files} of its {} files", last.files))),
        }
    }
}
