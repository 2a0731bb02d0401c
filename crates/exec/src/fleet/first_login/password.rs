//! The passwords of a first login.
//!
//! An expired password must be changed before a key can be installed, and skep may be killed in between. For that time,
//! skep sets a temporary password that it computes from the image's password. So the next run can compute it again, on
//! any computer. It is stored nowhere, and it is no easier to guess than the image's own password, which was set
//! before. Once a key opens the host, a random password replaces it, or `new_password`: see
//! [`replace`](super::replace).

use std::time::Duration;

use hmac::{Hmac, KeyInit, Mac};
use ring::rand::{SecureRandom, SystemRandom};
use secrecy::zeroize::Zeroizing;
use secrecy::{ExposeSecret, SecretString};
use sha2::Sha256;
use skep_agent::host::hex;
use skep_ssh::dialogue::{Asked, Dialogue};
use skep_ssh::{Exec, ExecError, Session};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::command::{LIMIT, within};

/// The password of `root` on Armbian's images, from Armbian's build system.
pub const ARMBIAN: &str = "1234";

/// How long the host may be silent while a password is changed. After a wrong password it waits two or three seconds.
const PROMPT_LIMIT: Duration = Duration::from_secs(30);

/// Satisfies rules that want more than length: a letter of each case, a digit, a sign.
const KINDS: &str = "aK7-";

/// The temporary password between the image's and the final one.
pub(crate) fn transition(user: &str, image: &SecretString) -> SecretString {
    let mac = Hmac::<Sha256>::new_from_slice(image.expose_secret().as_bytes());
    let mac = mac.expect("HMAC takes a key of any length");
    let text = format!("skep first login 1 {user}");
    let digest = mac.chain_update(text.as_bytes()).finalize().into_bytes();
    spell(&digest[..16])
}

/// A random password of 128 bits.
pub(super) fn random() -> SecretString {
    let mut bytes = Zeroizing::new([0; 16]);
    SystemRandom::new().fill(&mut *bytes).expect("the system has random numbers once it has booted");
    spell(&*bytes)
}

fn spell(bytes: &[u8]) -> SecretString {
    SecretString::from([KINDS, &Zeroizing::new(hex(bytes))].concat())
}

/// The result of running `passwd`.
pub(super) struct PasswdResult {
    /// The password was changed.
    pub(super) done: bool,
    /// The current password was right, or was not asked for.
    pub(super) current_taken: bool,
    /// The last message from the host.
    pub(super) words: String,
}

/// Runs `command` on a terminal and answers its questions about passwords.
pub(super) async fn change(
    session: &Session,
    command: &str,
    current: &SecretString,
    new: &SecretString,
) -> Result<PasswdResult, ExecError> {
    let talk = async { talk(session.exec_on_terminal(command).await?, current, new).await };
    within(LIMIT, "`passwd`", talk).await
}

async fn talk(passwd: Exec, current: &SecretString, new: &SecretString) -> Result<PasswdResult, ExecError> {
    let Exec { mut stdin, mut stdout, mut exit } = passwd;
    let mut dialogue = Dialogue::default();
    let (mut buffer, mut current_taken, mut silent) = ([0; 1024], false, false);
    while dialogue.refusal().is_none() {
        let read = timeout(PROMPT_LIMIT, stdout.read(&mut buffer)).await;
        silent = read.is_err();
        let Ok(Ok(size @ 1..)) = read else { break };
        for asked in dialogue.hear(&buffer[..size]) {
            current_taken |= asked != Asked::Current;
            let answer = if asked == Asked::Current { current } else { new };
            let line = Zeroizing::new(format!("{}\n", answer.expose_secret()));
            // If the command has ended in the meantime, it has said why.
            let _ = stdin.write_all(line.as_bytes()).await;
            let _ = stdin.flush().await;
        }
    }
    let ended = dialogue.refusal().is_none() && !silent;
    let done = ended && dialogue.is_over() && exit.wait().await?.success();
    let words = match dialogue.refusal().map_or_else(|| dialogue.last_words(), str::to_owned) {
        words if words.is_empty() && silent => "it does not answer".to_owned(),
        words if words.is_empty() => "it gives no reason".to_owned(),
        words => words,
    };
    Ok(PasswdResult { done, current_taken, words })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_one_in_between_can_be_computed_again_and_differs_for_each() {
        let of =
            |user: &str, image: &str| transition(user, &SecretString::from(image)).expose_secret().to_owned();
        // This must never change: other versions of skep have to continue with it, and the manual explains how to
        // compute it.
        assert_eq!(of("root", ARMBIAN), "aK7-00a7880db808466f19b082f475fe7399");
        assert_ne!(of("root", "1234"), of("pi", "1234"));
        assert_ne!(of("root", "1234"), of("root", "12345"));
    }

    #[test]
    fn random_ones_differ_and_please_rules() {
        let (one, other) = (random(), random());
        let one = one.expose_secret();
        assert_ne!(one, other.expose_secret());
        let has = |kind: fn(&char) -> bool| one.chars().any(|c| kind(&c));
        assert!(has(char::is_ascii_uppercase) && has(char::is_ascii_lowercase) && has(char::is_ascii_digit));
        assert!(has(char::is_ascii_punctuation) && one.len() == 36);
    }
}
