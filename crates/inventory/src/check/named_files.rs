//! Reads the files with keys, logins and addresses that an inventory names. A missing file is not a mistake:
//! the nodes keep what they have. No message here quotes a file.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use secrecy::ExposeSecret;
use skep_agent::mask::is_secret_name;
use skep_base::{encoding, user_file};

use crate::backup::{self, UnreadSecret};
use crate::notify::{Address, AddressKey, AddressReader, TargetKey};
use crate::secret::{Secret, first_line};
use crate::serve::keys::{age_doubt, git_login, logins_doubt};
use crate::{Diagnostic, Loaded, Located, SecretSource, Spot, Surroundings};

struct FileChecker {
    surroundings: Surroundings,
    problems: Vec<Diagnostic>,
    absent: Vec<PathBuf>,
}

impl Loaded {
    /// Adds what is wrong with these files to the warnings. It may be an error. Returns the files that are not here.
    pub fn check_named_files(&mut self) -> Vec<PathBuf> {
        let Self { inventory, file, .. } = &*self;
        let mut checker = FileChecker {
            surroundings: Surroundings::of(&inventory.path),
            problems: Vec::new(),
            absent: Vec::new(),
        };
        if let Some((keys, backup)) = file.backup.as_ref().zip(inventory.backup.as_ref()) {
            checker.password(keys.password.as_ref());
            let written = keys
                .to
                .iter()
                .flat_map(|targets| &targets.0)
                .map(|one| one.credentials.as_ref().or(keys.credentials.as_ref()));
            for (at, (target, path)) in written.zip(backup.targets()) {
                let Some((at, path)) = at.zip(path) else { continue };
                checker.bytes(at, at);
                match backup::credentials(path, target) {
                    Err(UnreadSecret::Wrong(fault)) => checker.error(at, &fault.cause, ""),
                    Ok(login) if login.contains("aws_session_token") => {
                        checker.warn(
                            at,
                            Some((
                                "its session token expires, and the backups fail then",
                                "use a key without one",
                            )),
                        );
                    }
                    _ => {}
                }
            }
        }
        if let Some((keys, serve)) = file.serve.as_ref().zip(inventory.serve.as_ref()) {
            if let Some((at, text)) = checker.text(keys.git_credentials.as_ref())
                && let Err(cause) = git_login(&text, serve)
            {
                checker.error(at, &cause, "");
            }
            if let Some((at, text)) = checker.text(keys.age_key.as_ref()) {
                checker.warn(at, age_doubt(&text));
            }
            if let Some((at, text)) = checker.text(keys.registry_logins.as_ref()) {
                checker.warn(at, logins_doubt(&text));
            }
            if let Some(at) = &keys.git_crypt_key
                && checker.bytes(at, at).is_some_and(|key| !key.starts_with(b"\0GITCRYPTKEY"))
            {
                checker.warn(
                    at,
                    Some(("it is not a key of git-crypt", "`git-crypt export-key FILE` writes one")),
                );
            }
            let page = keys.page.as_ref().and_then(|page| page.0.as_ref());
            checker.password(page.and_then(|page| page.password.as_ref()));
            checker.password(page.and_then(|page| page.proxy.as_ref()?.secret.as_ref()));
        }
        for target in file.notify.iter().flat_map(|targets| &targets.0) {
            if let TargetKey::Url(key) = &target.value {
                for address in checker.addresses(&target.with(key.clone()), Address::read) {
                    checker.warn(target, address.doubt());
                }
            }
        }
        if let Some(key) = &file.heartbeat
            && checker.addresses(key, Address::read_plain).len() > 1
        {
            checker.warn(key, Some(("only its first address is called", "remove the others")));
        }
        self.add(checker.problems);
        checker.absent
    }

    /// Adds diagnostics about the inventory's text to the warnings.
    pub fn add(&mut self, problems: Vec<Diagnostic>) {
        for problem in problems {
            self.warnings = std::mem::take(&mut self.warnings).and_at(&self.inventory.path, problem);
        }
    }
}

impl FileChecker {
    fn error(&mut self, at: &impl Located, cause: &str, help: &str) {
        self.problems.push(Diagnostic::error(at, format!("skep cannot use this file: {cause}"), help));
    }

    fn warn(&mut self, at: &impl Located, doubt: Option<(&str, &str)>) {
        self.problems.extend(
            doubt.map(|(cause, help)| Diagnostic::warning(at, format!("check this file: {cause}"), help)),
        );
    }

    /// None if the file is not here, or cannot be read.
    fn bytes(&mut self, at: &impl Located, path: &Path) -> Option<Vec<u8>> {
        let read = user_file::read(&self.surroundings.expand(path)?);
        match &read {
            Err(error) if error.kind() == ErrorKind::NotFound => self.absent.push(path.to_owned()),
            // A file that only another user may read is not here for this one.
            Err(error) => self.warn(at, Some((&format!("it cannot be read: {error}"), ""))),
            Ok(_) => {}
        }
        read.ok()
    }

    fn text<'k>(&mut self, path: Option<&'k Spot<PathBuf>>) -> Option<(&'k Spot<PathBuf>, String)> {
        let at = path?;
        let text = encoding::decode(self.bytes(at, at)?);
        Some((at, text.inspect_err(|_| self.error(at, "it is not text", "")).ok()?))
    }

    fn password(&mut self, key: Option<&Spot<Secret>>) {
        let Some(at @ Spot { value: Secret::Source(SecretSource::File(path)), .. }) = key else { return };
        let Some(bytes) = self.bytes(at, path) else { return };
        let has_more = bytes.trim_ascii_end().contains(&b'\n');
        let Some(line) = first_line(bytes) else {
            return self.error(
                at,
                "its first line is empty or is not UTF-8 text",
                "write the secret on its first line",
            );
        };
        let line = line.expose_secret();
        let is_variable =
            line.split_once('=').is_some_and(|(name, value)| is_secret_name(name) && value.len() > 2);
        if is_variable || (has_more && line.starts_with('#')) {
            let cause = "its whole first line is the secret, but that looks like a comment or `NAME=VALUE`";
            let help =
                "leave only the secret in the file; if backups exist already, they need the line as it is";
            self.warn(at, Some((cause, help)));
        }
    }

    fn addresses(&mut self, key: &Spot<AddressKey>, read: AddressReader) -> Vec<Address> {
        let AddressKey::Source(SecretSource::File(path)) = &key.value else { return Vec::new() };
        let Some(text) = self.text(Some(&key.with(path))).map(|(_, text)| text) else { return Vec::new() };
        if user_file::values(&text).next().is_none() {
            self.error(key, "it has no address", "write one on a line of its own");
        }
        let mut addresses = Vec::new();
        for (place, (number, line)) in user_file::values(&text).enumerate() {
            match read(line) {
                Ok(address) => addresses.push(address),
                Err(help) if place == 0 => self.error(key, &format!("line {number} is not an address"), help),
                Err(help) => self
                    .warn(key, Some((&format!("line {number} is not an address, so it is left out"), help))),
            }
        }
        addresses
    }
}
