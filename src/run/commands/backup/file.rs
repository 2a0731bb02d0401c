//! The file of a backup: a tar archive, encrypted with age. `age -d FILE | tar x` unpacks it without skep.

use std::io::{Cursor, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};

use age::secrecy::{ExposeSecret, SecretString};
use age::{Decryptor, Encryptor, Identity, Recipient};
use skep_agent::facts::member_network::MemberNetwork;
use skep_plan::cluster::backup::{Manifest, VERSION};

use crate::run::console::hidden_input::read_line;
use crate::run::failure::Failure;
use crate::run::swarm_lock::node_key;

/// The names of the parts in the archive.
const MANIFEST: &str = "backup.json";
const STATE: &str = "swarm.tar.gz";
const KEY: &str = "unlock-key";
const VOLUMES_PASSWORD: &str = "volumes-password";

/// The largest backup that skep reads or writes.
pub(crate) const MOST: u64 = 1 << 30;

/// A backup.
pub(crate) struct Backup {
    pub(crate) manifest: Manifest,
    /// The folder `swarm` of the engine's data, as a compressed tar archive.
    pub(crate) state: Vec<u8>,
    /// The key without which a manager of a locked swarm cannot read the state.
    pub(crate) unlock_key: Option<SecretString>,
    /// The password of the backups of volumes, for a user who has lost it together with the computer.
    pub(crate) volumes_password: Option<SecretString>,
}

/// Who can read a backup.
pub(crate) enum Readers {
    /// Everyone with the passphrase.
    Passphrase(SecretString),
    /// The owners of these keys.
    Keys(Vec<Box<dyn Recipient + Send>>),
}

impl Backup {
    /// The content of the file.
    pub(crate) fn encrypt(&self, readers: Readers) -> Result<Vec<u8>, Failure> {
        let encryptor = match readers {
            Readers::Passphrase(passphrase) => Encryptor::with_user_passphrase(passphrase),
            Readers::Keys(keys) => Encryptor::with_recipients(keys.iter().map(|key| key.as_ref() as _))
                .map_err(Failure::usage)?,
        };
        let write = || {
            let mut output = encryptor.wrap_output(Vec::new())?;
            output.write_all(&self.archive()?)?;
            output.finish()
        };
        write().map_err(Failure::failed)
    }

    /// The key file of the manager.
    pub(crate) fn node_key(&self) -> Option<String> {
        self.text_of(node_key::PATH)
    }

    /// The port and the addresses that the manager had.
    pub(crate) fn member_network(&self) -> MemberNetwork {
        MemberNetwork::of_file(&self.text_of("swarm/docker-state.json").unwrap_or_default())
    }

    fn text_of(&self, wanted: &str) -> Option<String> {
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(&self.state[..]));
        let mut entries = archive.entries().ok()?.filter_map(Result::ok);
        let mut file = entries.find(|entry| entry.path().is_ok_and(|path| path == Path::new(wanted)))?;
        let mut text = String::new();
        file.read_to_string(&mut text).ok().map(|_| text)
    }

    fn archive(&self) -> std::io::Result<Vec<u8>> {
        let mut archive = tar::Builder::new(Vec::new());
        let mut add = |name: &str, content: &[u8]| {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o600);
            archive.append_data(&mut header, name, content)
        };
        add(MANIFEST, serde_json::to_string_pretty(&self.manifest)?.as_bytes())?;
        for (name, secret) in [(KEY, &self.unlock_key), (VOLUMES_PASSWORD, &self.volumes_password)] {
            secret.iter().try_for_each(|secret| add(name, secret.expose_secret().as_bytes()))?;
        }
        add(STATE, &self.state)?;
        archive.into_inner()
    }

    /// Reads an archive. Fails with the reason if it is not a backup, or made by a newer skep.
    fn read(archive: &[u8]) -> Result<Self, String> {
        let (mut manifest, mut state, mut unlock_key, mut volumes_password) = (None, None, None, None);
        let mut archive = tar::Archive::new(Cursor::new(archive));
        let broken = |error: std::io::Error| format!("it is damaged: {error}");
        for entry in archive.entries().map_err(broken)? {
            let mut entry = entry.map_err(broken)?;
            let name = entry.path().map_err(broken)?.into_owned();
            let mut content = Vec::new();
            entry.read_to_end(&mut content).map_err(broken)?;
            match name.to_str() {
                Some(MANIFEST) => manifest = Some(content),
                Some(STATE) => state = Some(content),
                Some(KEY) => unlock_key = String::from_utf8(content).ok().map(SecretString::from),
                Some(VOLUMES_PASSWORD) => {
                    volumes_password = String::from_utf8(content).ok().map(SecretString::from)
                }
                _ => {}
            }
        }
        let manifest =
            manifest.ok_or_else(|| format!("it has no {MANIFEST}, so it is not a backup of skep"))?;
        let value: serde_json::Value = serde_json::from_slice(&manifest)
            .map_err(|error| format!("its {MANIFEST} is damaged: {error}"))?;
        let version = value["version"].as_u64().unwrap_or_default();
        if version > u64::from(VERSION) {
            return Err(format!(
                "it has version {version}, and this skep reads up to {VERSION}: use a newer skep"
            ));
        }
        let manifest =
            serde_json::from_value(value).map_err(|error| format!("its {MANIFEST} is damaged: {error}"))?;
        Ok(Self {
            manifest,
            state: state.ok_or_else(|| format!("it has no {STATE}"))?,
            unlock_key,
            volumes_password,
        })
    }
}

/// Reads the public keys that may open a backup: `age1…`, `ssh-ed25519 …`, or files with such lines.
pub(crate) fn keys(words: &[String]) -> Result<Vec<Box<dyn Recipient + Send>>, Failure> {
    let mut keys: Vec<Box<dyn Recipient + Send>> = Vec::new();
    for word in words {
        if let Some(key) = key(word) {
            keys.push(key);
            continue;
        }
        let text = std::fs::read_to_string(word).map_err(|error| {
let help = "use a key that begins with age1, ssh-ed25519 or ssh-rsa, or a file such as ~/.ssh/id_ed25519.pub";
Failure::usage(format!("`{word}` is neither a public key nor a file: {error}")).help(help) })?;
        let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
        let before = keys.len();
        for line in lines {
            let found = key(line).ok_or_else(|| {
                Failure::usage(format!("{word}: a line is not a public key that age supports"))
                    .help("age encrypts for the keys of `age-keygen`, ssh-ed25519 and ssh-rsa")
            })?;
            keys.push(found);
        }
        if keys.len() == before {
            return Err(Failure::usage(format!("{word} has no public key")));
        }
    }
    Ok(keys)
}

/// Reads one public key.
#[expect(deprecated, reason = "people have such keys; age warns of computers that do not exist yet")]
fn key(text: &str) -> Option<Box<dyn Recipient + Send>> {
    if let Ok(key) = text.parse::<age::pq::Recipient>() {
        return Some(Box::new(key));
    }
    if let Ok(key) = text.parse::<age::x25519::Recipient>() {
        return Some(Box::new(key));
    }
    text.parse::<age::ssh::Recipient>().ok().map(|key| Box::new(key) as _)
}

/// Opens a backup with a key file, or with the passphrase, which this asks for.
pub(crate) fn open(path: &Path, identity: Option<&PathBuf>) -> Result<Backup, Failure> {
    let about = |cause: String| Failure::usage(format!("{}: {cause}", path.display()));
    let size = std::fs::metadata(path).map_err(|error| about(error.to_string()))?.len();
    if size > MOST {
        return Err(about(format!("it is larger than {} MiB", MOST >> 20)));
    }
    let content = skep_base::user_file::read(path).map_err(|error| about(error.to_string()))?;
    decrypt(&content, &path.to_string_lossy(), identity)
}

/// Decrypts and reads the content of a file. `name` is what errors call it.
pub(crate) fn decrypt(content: &[u8], name: &str, identity: Option<&PathBuf>) -> Result<Backup, Failure> {
    let about = |cause: String| Failure::usage(format!("{name}: {cause}"));
    let decryptor = Decryptor::new(content)
        .map_err(|_| about("it is not a file of age, so not a backup of skep".to_owned()))?;
    let identity: Box<dyn Identity> = match identity {
        Some(identity) => private_key(identity)?,
        None if decryptor.is_scrypt() => {
            Box::new(age::scrypt::Identity::new(ask("Passphrase of the backup: ")?))
        }
        None => {
            return Err(about("it is encrypted for a key".to_owned())
                .help("name the file with your private key: `--identity ~/.ssh/id_ed25519`"));
        }
    };
    let opened = decryptor.decrypt(std::iter::once(identity.as_ref()));
    let mut opened =
        opened.map_err(|error| about(error.to_string()).help("check the passphrase or the key"))?;
    let mut archive = Vec::new();
    opened.read_to_end(&mut archive).map_err(|error| about(format!("it is damaged: {error}")))?;
    Backup::read(&archive).map_err(about)
}

fn private_key(path: &Path) -> Result<Box<dyn Identity>, Failure> {
    let about = |cause: &dyn std::fmt::Display| Failure::usage(format!("{}: {cause}", path.display()));
    let text = std::fs::read(path).map_err(|error| about(&error))?;
    if let Ok(age::ssh::Identity::Unsupported(_)) | Err(_) = age::ssh::Identity::from_buffer(&text[..], None)
    {
        let keys = age::IdentityFile::from_buffer(&text[..]).map_err(|error| about(&error))?;
        let mut keys = keys.into_identities().map_err(|error| about(&error))?;
        let key = keys.pop().ok_or_else(|| about(&"it has no private key"))?;
        return Ok(key);
    }
    let key = age::ssh::Identity::from_buffer(&text[..], Some(path.display().to_string()));
    Ok(Box::new(key.map_err(|error| about(&error))?.with_callbacks(Asking)))
}

/// Asks for a passphrase on the terminal.
pub(crate) fn ask(prompt: &str) -> Result<SecretString, Failure> {
    let answer = read_line(&std::io::stdin(), &mut std::io::stderr(), prompt, false);
    answer.ok().flatten().ok_or_else(|| {
        let has_terminal = std::io::stdin().is_terminal();
        let cause = if has_terminal {
            "no passphrase was typed"
        } else {
            "cannot ask for the passphrase without a terminal"
        };
        Failure::usage(cause).help("use a key: `--recipient` for a backup, `--identity` for a restore")
    })
}

/// Asks for the passphrase of an SSH key.
#[derive(Clone)]
struct Asking;

impl age::Callbacks for Asking {
    fn display_message(&self, _: &str) {}

    fn confirm(&self, _: &str, _: &str, _: Option<&str>) -> Option<bool> {
        None
    }

    fn request_public_string(&self, _: &str) -> Option<String> {
        None
    }

    fn request_passphrase(&self, description: &str) -> Option<SecretString> {
        ask(&format!("{description}: ")).ok()
    }
}

#[cfg(test)]
mod tests {
    use skep_plan::cluster::Holdings;

    use super::*;

    fn backup() -> Backup {
        let manifest = Manifest {
            version: VERSION,
            name: "home".to_owned(),
            swarm: "c1".to_owned(),
            node: "n1".into(),
            address: "192.168.2.1".to_owned(),
            engine: "28.5.2".to_owned(),
            made: "2026-01-01T00:00:00Z".to_owned(),
            holds: Holdings { services: 2, secrets: 1, configs: 0 },
        };
        Backup {
            manifest,
            state: vec![7; 100_000],
            unlock_key: Some(SecretString::from("SWMKEY-1-x")),
            volumes_password: Some("barley".into()),
        }
    }

    #[test]
    fn what_was_encrypted_for_a_key_comes_back() {
        let folder = tempfile::tempdir().unwrap();
        let own = age::pq::Identity::generate();
        let (file, key_file) = (folder.path().join("b.age"), folder.path().join("key"));
        std::fs::write(&key_file, format!("# mine\n{}\n", own.to_string().expose_secret())).unwrap();
        let readers = Readers::Keys(keys(&[own.to_public().to_string()]).unwrap());
        let content = backup().encrypt(readers).unwrap();
        assert!(!String::from_utf8_lossy(&content).contains("SWMKEY"));
        std::fs::write(&file, &content).unwrap();
        let Backup { manifest, state, unlock_key, volumes_password } = open(&file, Some(&key_file)).unwrap();
        assert_eq!(volumes_password.unwrap().expose_secret(), "barley");
        assert_eq!((manifest, state), (backup().manifest, backup().state));
        assert_eq!(unlock_key.unwrap().expose_secret(), "SWMKEY-1-x");

        // A file that was cut off is never taken for a whole one.
        std::fs::write(&file, &content[..content.len() - 1]).unwrap();
        assert!(open(&file, Some(&key_file)).is_err());
        std::fs::write(&file, "text").unwrap();
        assert!(open(&file, None).is_err());
    }

    #[test]
    fn backups_of_a_newer_skep_are_refused() {
        let mut newer = backup();
        newer.manifest.version = VERSION + 1;
        let error = Backup::read(&newer.archive().unwrap()).err().unwrap();
        assert!(error.contains("use a newer skep"), "{error}");
        assert!(Backup::read(&[0; 1024]).err().unwrap().contains("not a backup"));
    }

    #[test]
    fn keys_come_from_words_and_files() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("id.pub");
        let ssh = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIHsKLqeplhpW+uObz5dvMgjz1OxfM/XXUB+VHtZ6isGN me@home";
        std::fs::write(&file, format!("# two\n{ssh}\n\n{ssh}\n")).unwrap();
        let words = [ssh.to_owned(), file.display().to_string()];
        assert_eq!(keys(&words).unwrap().len(), 3);
        assert!(keys(&["nowhere.pub".to_owned()]).is_err());
    }

    #[test]
    fn a_backup_of_version_1_opens_whole() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/backup");
        let backup = open(&folder.join("v1.age"), Some(&folder.join("key"))).unwrap();
        assert_eq!((backup.manifest.version, backup.manifest.holds.secrets), (1, 1));
        let (file, key) = (backup.node_key().unwrap(), backup.unlock_key.unwrap());
        assert!(node_key::unlock(&file, &key).is_some());
    }
}
