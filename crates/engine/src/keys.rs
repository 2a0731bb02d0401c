//! The secrets of a swarm: join tokens, the unlock key and the root certificate. Only managers answer these requests,
//! except [`Engine::unlock`].

use secrecy::{ExposeSecret, SecretString};
use skep_agent::facts::SwarmState;
use skep_docker::{ClusterInfo, Member, Settings, request, unlock_key};

use super::{Engine, Error};

/// The swarm has this label from the start of a replacement of its root until skep has seen the end: the time in
/// seconds, and the old issuer.
const ROOT_LABEL: &str = "skep.rotate-ca";

/// For so many seconds, the same command continues an interrupted replacement. Later, the user wants another one.
const SAME_REPLACEMENT: i64 = 600;

/// The tokens that let nodes join.
#[derive(Debug)]
pub struct Tokens {
    /// For workers.
    pub worker: SecretString,
    /// For managers.
    pub manager: SecretString,
}

/// How far the replacement of the root certificate is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RootChange {
    /// Whether all nodes trust only the new certificate.
    pub done: bool,
    /// How many nodes have a certificate of the new root.
    pub renewed: usize,
    /// How many nodes the swarm has.
    pub nodes: usize,
}

impl Engine {
    /// The join tokens.
    ///
    /// # Errors
    /// Fails if the engine is not a manager, or if the swarm has no leader.
    pub async fn tokens(&self) -> Result<Tokens, Error> {
        const DOING: &str = "return the join tokens";
        let inspect = async || self.api.get(DOING, "/swarm").await.map(Some);
        let swarm = self.limits.settled(DOING, inspect).await?;
        let tokens = ClusterInfo(&swarm).tokens();
        let (worker, manager) = tokens.ok_or_else(|| Error::answer(DOING, "it has no join tokens"))?;
        Ok(Tokens { worker: worker.into(), manager: manager.into() })
    }

    /// Replaces both join tokens. Members are not affected.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn replace_tokens(&self) -> Result<(), Error> {
        let options = "&rotateWorkerToken=true&rotateManagerToken=true";
        self.update("replace the join tokens", "/swarm", options, &|_| ()).await.map(drop)
    }

    /// Sets whether managers need the unlock key whenever their engine starts. Returns how it was before.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn set_autolock(&self, on: bool) -> Result<bool, Error> {
        let lock = |swarm: &mut Settings| swarm.set_autolock(on);
        Ok(self.update_swarm("change the lock of the swarm", lock).await?.has_autolock())
    }

    /// Replaces the unlock key. Managers that are off still need the old one.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn replace_unlock_key(&self) -> Result<(), Error> {
        self.update("replace the unlock key", "/swarm", "&rotateManagerUnlockKey=true", &|_| ())
            .await
            .map(drop)
    }

    /// The key that managers need whenever their engine starts. None if they need none.
    ///
    /// # Errors
    /// Fails if the engine is not a manager, or if the swarm has no leader.
    pub async fn unlock_key(&self) -> Result<Option<SecretString>, Error> {
        const DOING: &str = "return the unlock key";
        let ask = async || self.api.get(DOING, "/swarm/unlockkey").await.map(Some);
        let answer = self.limits.settled(DOING, ask).await?;
        Ok(unlock_key(&answer).map(SecretString::from))
    }

    /// Gives a locked manager its key. Does nothing if the manager is not locked.
    ///
    /// The engine answers only when the swarm has a leader. So if all managers are locked, ask them at the same time.
    ///
    /// # Errors
    /// Fails if the key is wrong, or if the swarm has no leader in time.
    pub async fn unlock(&self, key: &SecretString) -> Result<(), Error> {
        const DOING: &str = "unlock the manager";
        if self.local().await?.state != SwarmState::Locked {
            return Ok(());
        }
        let body = request::unlock(key.expose_secret());
        self.api.post(DOING, "/swarm/unlock", &body, None).await.map(drop)
    }

    /// Starts to replace the root certificate, unless that is going on already. Members get new certificates, and the
    /// join tokens change. Returns the [issuer](Self::issuer) before.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn replace_root(&self) -> Result<String, Error> {
        const DOING: &str = "replace the root certificate";
        let (issuer, now) = (self.issuer().await?, jiff::Timestamp::now().as_second());
        let swarm = self.api.get(DOING, "/swarm").await?;
        let begun = ClusterInfo(&swarm).labels().get(ROOT_LABEL).and_then(|label| label.split_once(' '));
        if let Some((at, old)) = begun
            && at.parse().is_ok_and(|at| (now - SAME_REPLACEMENT..=now).contains(&at))
        {
            return Ok(old.to_owned());
        }
        if ClusterInfo(&swarm).is_rotating() {
            return Ok(issuer);
        }
        let before = Settings::of(&swarm).rotations();
        let renew = |swarm: &mut Settings| {
            swarm.set_label(ROOT_LABEL, &format!("{now} {issuer}"));
            swarm.set_rotations(before + 1);
        };
        self.update_swarm(DOING, renew).await?;
        Ok(issuer)
    }

    /// Notes that the replacement of the root is over, so that the next run starts another one.
    ///
    /// # Errors
    /// Fails if the engine refuses.
    pub async fn end_root_change(&self) -> Result<(), Error> {
        let end = |swarm: &mut Settings| drop(swarm.remove_label(ROOT_LABEL));
        self.update_swarm("replace the root certificate", end).await.map(drop)
    }

    /// How far the replacement of the root certificate is. `before` is the [issuer](Self::issuer) before it.
    ///
    /// # Errors
    /// Fails if the engine does not answer.
    pub async fn root_change(&self, before: &str) -> Result<RootChange, Error> {
        const DOING: &str = "report the root certificate";
        let swarm = self.api.get(DOING, "/swarm").await?;
        let nodes = self.list(DOING).await?;
        let swarm = ClusterInfo(&swarm);
        Ok(RootChange {
            done: !swarm.is_rotating() && swarm.issuer().is_some_and(|issuer| issuer != before),
            renewed: nodes.iter().filter_map(Member::issuer).filter(|issuer| *issuer != before).count(),
            nodes: nodes.len(),
        })
    }

    /// The public key that signs the certificates of all members.
    ///
    /// # Errors
    /// Fails if the engine does not answer.
    pub async fn issuer(&self) -> Result<String, Error> {
        const DOING: &str = "report the root certificate";
        let swarm = self.api.get(DOING, "/swarm").await?;
        let key = ClusterInfo(&swarm).issuer().map(str::to_owned);
        key.ok_or_else(|| Error::answer(DOING, "it has no certificate"))
    }
}
