//! The password, and the cookie that a browser gets for it.

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use jiff::Timestamp;
use ring::hmac::{self, HMAC_SHA256, Key};
use secrecy::{ExposeSecret, SecretString};
use skep_agent::host::hex;
use tokio::sync::Mutex;

use crate::notify::signature::{from_hex, is_same};

const COOKIE: &str = "skep_login";
/// How long a login lasts after the last request, in seconds.
const LIFETIME: i64 = 30 * 86_400;
/// How long the next attempt waits after a wrong password. Clients are never blocked: behind a proxy, all have one address.
const PAUSE: Duration = Duration::from_millis(500);
/// The bytes that scrypt may use for one attempt.
const MOST_MEMORY: u128 = 256 << 20;

pub(super) struct Logins {
    /// None if the stored hash cannot be read. Nobody can log in then.
    hash: Option<Hash>,
    key: Key,
    /// Attempts take turns in the order of their arrival.
    turn: Arc<Mutex<()>>,
    /// The signature of the password, once a bearer token has had it.
    accepted: OnceLock<hmac::Tag>,
}

#[derive(Clone)]
struct Hash {
    cost: scrypt::Params,
    salt: Vec<u8>,
    /// In hexadecimal.
    hash: SecretString,
}

impl Hash {
    /// Reads `scrypt$LOGN$R$P$SALT_HEX$HASH_HEX`.
    fn read(text: &str) -> Option<Self> {
        let ["scrypt", log_n, r, p, salt, hash] = text.trim().split('$').collect::<Vec<_>>()[..] else {
            return None;
        };
        let (log_n, r, p): (u8, u32, u32) = (log_n.parse().ok()?, r.parse().ok()?, p.parse().ok()?);
        let fits = log_n < 32 && 128 * u128::from(r) * ((1 << log_n) + u128::from(p)) <= MOST_MEMORY;
        let cost = scrypt::Params::new(fits.then_some(log_n)?, r, p).ok()?;
        let hash = from_hex(hash).filter(|hash| hash.len() == 32)?;
        Some(Self { cost, salt: from_hex(salt)?, hash: hex(&hash).into() })
    }

    fn fits(&self, password: &SecretString) -> bool {
        let mut hash = [0; 32];
        scrypt::scrypt(password.expose_secret().as_bytes(), &self.salt, &self.cost, &mut hash).is_ok()
            && is_same(&self.hash, hex(&hash).as_bytes())
    }
}

impl Logins {
    pub(super) fn new(hash: &str, cookie_key: &[u8; 32]) -> Self {
        Self {
            hash: Hash::read(hash),
            key: Key::new(HMAC_SHA256, cookie_key),
            turn: Arc::default(),
            accepted: OnceLock::new(),
        }
    }

    /// Whether it is the password. None if the stored hash cannot be read.
    pub(super) async fn check(&self, password: SecretString) -> Option<bool> {
        let hash = self.hash.clone()?;
        let turn = Arc::clone(&self.turn).lock_owned().await;
        // The thread holds the turn, so a client that hangs up does not shorten the pause.
        let attempt = tokio::task::spawn_blocking(move || {
            let fits = hash.fits(&password);
            if !fits {
                std::thread::sleep(PAUSE);
            }
            drop(turn);
            fits
        });
        Some(attempt.await.unwrap_or(false))
    }

    /// The same for a bearer token. It comes with each request, and scrypt takes a board some tenths of a second.
    pub(super) async fn accepts_token(&self, token: &SecretString) -> bool {
        let bytes = token.expose_secret().as_bytes();
        // The known one waits for its turn too, or a quick answer would show a right guess.
        let turn = Arc::clone(&self.turn).lock_owned().await;
        if let Some(accepted) = self.accepted.get() {
            let fits = hmac::verify(&self.key, bytes, accepted.as_ref()).is_ok();
            if !fits {
                tokio::spawn(async move {
                    tokio::time::sleep(PAUSE).await;
                    drop(turn);
                });
            }
            return fits;
        }
        drop(turn);
        let fits = self.check(token.clone()).await == Some(true);
        if fits {
            let _ = self.accepted.set(hmac::sign(&self.key, bytes));
        }
        fits
    }

    /// The value of `Set-Cookie`, without `Secure`. `Lax` lets links from chats work.
    ///
    /// Browsers send a cookie to all ports of a host, so every service that a node publishes gets this one. It is
    /// therefore valid only from the client's address. That is None behind a proxy, whose address may change.
    pub(super) fn cookie(&self, client: Option<IpAddr>, now: Timestamp) -> String {
        let end = now.as_second() + LIFETIME;
        let tag = BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&self.key, signed(end, client).as_bytes()));
        format!("{COOKIE}={end}.{tag}; Max-Age={LIFETIME}; HttpOnly; SameSite=Lax")
    }

    /// Whether a `Cookie` header has a valid login.
    pub(super) fn knows(&self, cookies: &str, client: Option<IpAddr>, now: Timestamp) -> bool {
        let is_valid = |cookie: &str| {
            let (end, tag) = cookie.trim().strip_prefix(COOKIE)?.strip_prefix('=')?.split_once('.')?;
            let end = end.parse().ok().filter(|end| *end > now.as_second())?;
            hmac::verify(&self.key, signed(end, client).as_bytes(), &BASE64_URL_SAFE_NO_PAD.decode(tag).ok()?)
                .ok()
        };
        cookies.split(';').any(|cookie| is_valid(cookie).is_some())
    }
}

fn signed(end: i64, client: Option<IpAddr>) -> String {
    format!("{end} {}", client.map_or_else(|| "proxy".to_owned(), |client| client.to_string()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    /// The first 32 bytes of the second example of RFC 7914, section 12: `password`, with the salt `NaCl`.
    const HASH: &str =
        "scrypt$10$8$16$4e61436c$fdbabe1c9d3472007856e7190d01e9fe7c6ad7cbc8237830e77376634b373162";

    #[tokio::test]
    async fn only_the_password_fits_and_a_wrong_one_locks_nobody_out() {
        let logins = Logins::new(HASH, &[1; 32]);
        let checks = tokio::join!(logins.check("Password".into()), logins.check("password".into()));
        assert_eq!(checks, (Some(false), Some(true)));
    }

    #[tokio::test]
    async fn a_wrong_token_fails_before_and_after_the_right_one() {
        let logins = Logins::new(HASH, &[1; 32]);
        for token in ["", "password", "passwor", "password"] {
            assert_eq!(logins.accepts_token(&token.into()).await, token == "password");
        }
    }

    #[tokio::test]
    async fn a_damaged_hash_lets_nobody_in() {
        let huge = HASH.replace("$10$", "$31$");
        for hash in ["", "password", &HASH[..HASH.len() - 2], &HASH.replace("4e61", "4e6"), &huge] {
            assert_eq!(Logins::new(hash, &[1; 32]).check("password".into()).await, None, "{hash}");
        }
    }

    #[test]
    fn a_cookie_is_valid_for_one_key_one_address_and_30_days() {
        let (logins, client) = (Logins::new(HASH, &[1; 32]), Some([192, 0, 2, 7].into()));
        let day = |day: i64| Timestamp::from_second(1_800_000_000 + day * 86_400).unwrap();
        let set = logins.cookie(client, day(0));
        let cookie = format!("other=1; skep_login=x; {}", set.split(';').next().unwrap());
        assert!(Logins::new(HASH, &[1; 32]).knows(&cookie, client, day(29)));
        assert!(!Logins::new(HASH, &[2; 32]).knows(&cookie, client, day(0)));
        assert!(!logins.knows(&cookie, client, day(30)));
        assert!(!logins.knows(&cookie.replace("=180", "=190"), client, day(0)));
        assert!(!logins.knows(&cookie, Some([192, 0, 2, 8].into()), day(0)));
        assert!(!logins.knows(&cookie, None, day(0)));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(32), ..ProptestConfig::default() })]

        #[test]
        fn made_up_texts_are_neither_hashes_nor_cookies(
            hash in r"scrypt(\$([0-9]{1,10}|[0-9a-fé+]{0,9})){3,6}",
            cookie in r"(skep_login=[0-9-]{0,20}\.[A-Za-z0-9é_-]{0,44};? ?){1,3}",
        ) {
            prop_assert!(Hash::read(&hash).is_none());
            prop_assert!(!Logins::new(HASH, &[1; 32]).knows(&cookie, None, Timestamp::UNIX_EPOCH));
        }
    }
}
