//! Lists the keys of an SSH agent (draft-miller-ssh-agent). russh's own request fails as a whole if one key has a type that russh
//! does not know, or a comment that is not UTF-8.

use russh::keys::Error;
use russh::keys::agent::AgentIdentity;
use russh::keys::key::parse_public_key;
use russh::keys::ssh_encoding::{Decode, Decoder};
use russh::keys::ssh_key::public::KeyData;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

use super::refusal::Attempt;
use crate::handler::printable;

/// `SSH_AGENTC_REQUEST_IDENTITIES`, after its length.
const REQUEST: [u8; 5] = [0, 0, 0, 1, 11];

/// `SSH_AGENT_IDENTITIES_ANSWER`.
const ANSWER: u8 = 12;

/// OpenSSH's limit for a message of an agent, in bytes.
const LONGEST_ANSWER: usize = 256 * 1024;

/// What an agent holds.
#[derive(Debug, Default)]
pub(super) struct AgentKeys {
    pub(super) usable: Vec<AgentIdentity>,
    /// A note for each key that skep cannot offer.
    pub(super) skipped: Vec<Attempt>,
}

/// Asks the agent at the other end of `stream` for its keys.
pub(super) async fn list(stream: &mut UnixStream) -> Result<AgentKeys, Error> {
    stream.write_all(&REQUEST).await?;
    let length = stream.read_u32().await? as usize;
    if length > LONGEST_ANSWER {
        return Err(Error::AgentProtocolError);
    }
    let mut answer = vec![0; length];
    stream.read_exact(&mut answer).await?;
    read(&answer)
}

fn read(answer: &[u8]) -> Result<AgentKeys, Error> {
    let mut keys = AgentKeys::default();
    // Some agents refuse the request while they are locked.
    let [ANSWER, entries @ ..] = answer else { return Ok(keys) };
    let mut entries = Decoder::from_bytes(entries)?;
    for _ in 0..u32::decode(&mut entries)? {
        let blob = entries.read_string_bytes_ref()?;
        let comment = String::from_utf8_lossy(entries.read_string_bytes_ref()?).into_owned();
        let Ok(key) = parse_public_key(blob) else {
            keys.skipped.push(unsupported(blob, &comment));
            continue;
        };
        keys.usable.push(match key.key_data() {
            KeyData::Certificate(certificate) => {
                AgentIdentity::Certificate { certificate: (**certificate).clone(), comment }
            }
            _ => AgentIdentity::PublicKey { key, comment },
        });
    }
    Ok(keys)
}

fn unsupported(blob: &[u8], comment: &str) -> Attempt {
    let kind = Decoder::from_bytes(blob).and_then(|mut key| key.read_string_ref()).unwrap_or("no type");
    let what = format!("agent key {} ({})", printable(comment), printable(kind));
    Attempt::new(what, "not offered, since skep does not support such keys")
}

#[cfg(test)]
mod tests {
    use russh::keys::PublicKey;
    use russh::keys::ssh_encoding::Encode;
    use russh::keys::ssh_key::public::Ed25519PublicKey;

    use super::*;

    fn strings(parts: &[&[u8]]) -> Vec<u8> {
        let mut bytes = Vec::new();
        for part in parts {
            part.encode(&mut bytes).unwrap();
        }
        bytes
    }

    /// Lists the keys of an agent that sends these bytes, and then closes its socket.
    async fn listed(sent: &[u8]) -> Result<AgentKeys, Error> {
        let (mut client, mut agent) = UnixStream::pair().unwrap();
        agent.write_all(sent).await.unwrap();
        agent.shutdown().await.unwrap();
        list(&mut client).await
    }

    #[tokio::test]
    async fn a_key_of_an_unknown_type_does_not_hide_the_others() {
        let good = PublicKey::from(KeyData::Ed25519(Ed25519PublicKey([1; 32])));
        let entries = strings(&[
            &strings(&[b"ssh-mldsa44-ed25519", &[7; 1344]]),
            b"new",
            &strings(&[b"ssh-later-cert-v01@openssh.com", b"x"]),
            b"certified",
            b"",
            b"empty",
            &good.to_bytes().unwrap(),
            b"K\xfcche",
        ]);
        let answer = [&[ANSWER, 0, 0, 0, 4], &entries[..]].concat();
        let keys = listed(&strings(&[&answer])).await.unwrap();
        let [AgentIdentity::PublicKey { key, comment }] = &keys.usable[..] else { panic!("{keys:?}") };
        assert_eq!((key, comment.as_str()), (&good, "K\u{fffd}che"));
        assert_eq!(keys.skipped.len(), 3);
        assert_eq!(keys.skipped[0].what, "agent key new (ssh-mldsa44-ed25519)");
    }

    #[tokio::test]
    async fn a_refusal_is_an_empty_list_and_a_broken_answer_is_an_error() {
        assert!(listed(&[0, 0, 0, 1, 5]).await.unwrap().usable.is_empty());
        for sent in [&[][..], &[0xff; 4], &[0, 0, 0, 9, ANSWER], &[0, 0, 0, 5, ANSWER, 0, 0, 0, 1]] {
            assert!(listed(sent).await.is_err(), "{sent:?}");
        }
    }
}
