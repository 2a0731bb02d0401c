//! Releases the run lock of a session when the session is dropped, however its run has ended.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock};

use skep_agent::wire::Body;
use tokio::sync::watch;
use tokio::time::timeout;

use super::reconnect::PROBE;
use super::session::HostSession;

/// Each release that is under way holds a receiver.
static RELEASES: LazyLock<watch::Sender<()>> = LazyLock::new(watch::Sender::default);

/// Waits until the sessions that were dropped have released their run locks.
pub async fn locks_released() {
    RELEASES.closed().await;
}

impl HostSession {
    /// Ends the run on this host now: releases the lock and removes what was kept for a reconnection.
    pub async fn finish(&self) {
        self.stop_keeping();
        self.has_lock.store(false, Relaxed);
        // Ends the session even if the agent does not answer: the lock ends with the agent.
        let _ = timeout(PROBE, self.request(Body::Unlock, |_| ())).await;
        self.close().await;
    }
}

impl Drop for HostSession {
    fn drop(&mut self) {
        self.stop_keeping();
        if self.has_lock.load(Relaxed) {
            let session = Self::of(Arc::clone(&self.shared));
            let under_way = RELEASES.subscribe();
            tokio::spawn(async move {
                session.finish().await;
                drop(under_way);
            });
        }
    }
}
