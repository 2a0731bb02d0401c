//! The folder with downloaded files. All who ask for a file share one download, and read while it arrives.

mod folder;
mod receive;

use std::collections::{HashMap, HashSet};
use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use hyper::StatusCode;
use skep_agent::host::locked;
use tokio::sync::watch;

use super::content::{Arrival, Content, Miss, blocking};
pub(super) use folder::Folder;
use receive::Download;
pub(super) use receive::Upstream;

/// How long a copy is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Keep {
    /// In this run only, because the file changes.
    Run,
    /// In later runs too.
    Lasting,
    /// In later runs too, but a copy from before is wrong.
    Renewed,
}

/// A file to get.
#[derive(Debug, Clone)]
pub(super) struct Wanted {
    /// Its name in the cache and in bundles.
    pub(super) name: String,
    pub(super) keep: Keep,
    /// Its SHA-256 in hexadecimal, if that is known.
    pub(super) sha256: Option<String>,
}

type Answer = Shared<BoxFuture<'static, Result<Content, Miss>>>;

pub(super) struct Cache {
    pub(super) folder: Folder,
    state: Mutex<State>,
    /// How many bytes this run has downloaded.
    pub(super) received: AtomicU64,
}

#[derive(Default)]
struct State {
    /// Files that arrive now, and those that last for this run only.
    open: HashMap<String, Answer>,
    /// Files whose old copy was dropped in this run.
    renewed: HashSet<String>,
}

impl Cache {
    pub(super) fn at(folder: PathBuf) -> Self {
        Self { folder: Folder::at(folder), state: Mutex::default(), received: AtomicU64::new(0) }
    }

    /// The file, as soon as its server has begun to answer.
    pub(super) async fn get(self: &Arc<Self>, wanted: Wanted, upstream: Upstream) -> Result<Content, Miss> {
        let answer = {
            let mut state = locked(&self.state);
            match state.open.get(&wanted.name) {
                Some(answer) => answer.clone(),
                None => {
                    if wanted.keep == Keep::Renewed && state.renewed.insert(wanted.name.clone()) {
                        self.folder.remove(&wanted.name);
                    }
                    if let Some(content) = self.folder.open(&wanted.name).filter(|_| wanted.keep != Keep::Run)
                    {
                        return Ok(content);
                    }
                    let name = wanted.name.clone();
                    // A task of its own, so that the download goes on if the first reader leaves.
                    let begun = tokio::spawn(Arc::clone(self).begin(wanted, upstream));
                    let answer = begun.map(|begun| begun.map_err(Miss::failed)?).boxed().shared();
                    state.open.insert(name, answer.clone());
                    answer
                }
            }
        };
        answer.await
    }

    async fn begin(self: Arc<Self>, wanted: Wanted, upstream: Upstream) -> Result<Content, Miss> {
        let begun = async {
            let download = Download::begin(upstream).await?;
            let (cache, length) = (Arc::clone(&self), download.length());
            let file = blocking(move || cache.folder.create(length.unwrap_or_default())).await;
            Ok((download, file.map_err(Miss::unwritten)?.into_parts()))
        };
        let (download, (file, path)) = begun.await.inspect_err(|miss: &Miss| {
            // That a list does not exist holds for this run. After other failures, the next reader tries again.
            if miss.status != StatusCode::NOT_FOUND || wanted.keep != Keep::Run {
                locked(&self.state).open.remove(&wanted.name);
            }
        })?;
        let (file, (progress, arrival)) = (Arc::new(file), watch::channel(Arrival::default()));
        let (length, modified) = (download.length(), download.modified());
        let content = Content { file: Arc::clone(&file), start: 0, length, modified, arrival };
        // Readers have the open file, so a file for this run needs no name.
        let path = (wanted.keep != Keep::Run).then_some(path);
        tokio::spawn(async move {
            let mut end = download.write(&file, wanted.sha256.as_deref(), &progress, &self.received).await;
            if let (Ok(()), Some(path)) = (&end, path) {
                let (cache, name) = (Arc::clone(&self), wanted.name.clone());
                end = blocking(move || cache.folder.keep(&file, path, &name)).await.map_err(Miss::unwritten);
            }
            if end.is_err() || wanted.keep != Keep::Run {
                locked(&self.state).open.remove(&wanted.name);
            }
            progress.send_modify(|arrival| arrival.end = Some(end));
        });
        Ok(content)
    }
}
