//! Reads the password of the backups, and the login to their target.

use std::io::ErrorKind;
use std::path::Path;

use secrecy::{ExposeSecret, SecretString};
use skep_agent::host::Fault;
use skep_base::encoding;
use skep_base::words::typed_word;

use super::{Backup, BackupTarget};
use crate::external_shares::slow_hash;
use crate::secret::SecretSource;

/// What nodes need to open their repositories.
#[derive(Debug, Clone)]
pub struct Secrets {
    /// The password.
    pub password: SecretString,
    /// The content of the file `credentials` on the nodes.
    pub credentials: Option<SecretString>,
    /// The same for each further target.
    pub further: Vec<Option<SecretString>>,
    /// A slow hash of these. It shows whether a node has them.
    pub hash: String,
}

/// Why skep does not have the secrets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnreadSecret {
    /// This run does not read them.
    NotAsked,
    /// This computer lacks a file or a variable.
    Missing(Fault),
    /// A source is there, but cannot be used.
    Wrong(Fault),
}

impl Backup {
    /// Reads the password and the login.
    ///
    /// # Errors
    /// Fails if a source is missing or wrong.
    pub async fn read_secrets(&self) -> Result<Secrets, UnreadSecret> {
        self.read_secrets_with(None).await
    }

    /// The same without the time for their hash, if the caller knows that.
    ///
    /// # Errors
    /// Fails if a source is missing or wrong.
    pub async fn read_secrets_with(&self, hash: Option<String>) -> Result<Secrets, UnreadSecret> {
        let password = self.password().await?;
        let logins =
            self.targets().map(|(target, path)| path.map(|path| credentials(path, target)).transpose());
        let logins: Vec<_> = logins.collect::<Result<_, _>>()?;
        let texts: Vec<_> = logins.iter().map(|login| login.as_deref().unwrap_or("")).collect();
        let hash =
            hash.unwrap_or_else(|| slow_hash(&format!("{}\n{}", password.expose_secret(), texts.join("\0"))));
        let mut logins = logins.into_iter().map(|login| login.map(SecretString::from));
        Ok(Secrets { password, credentials: logins.next().flatten(), further: logins.collect(), hash })
    }

    /// Reads only the password.
    ///
    /// # Errors
    /// Fails if its source is missing or wrong.
    pub async fn password(&self) -> Result<SecretString, UnreadSecret> {
        let fault = |cause: &dyn ToString| Fault::new("`backup.password`", cause.to_string());
        match self.password.resolve().await {
            // restic drops blanks around a password in a file, so they must not count.
            Ok(password) => match password.expose_secret().trim() {
                "" => Err(UnreadSecret::Wrong(fault(&"it has only blanks"))),
                password => Ok(password.into()),
            },
            Err(error) if error.is_missing() => {
                Err(UnreadSecret::Missing(fault(&error).help(how_to_make(&self.password))))
            }
            Err(error) => Err(UnreadSecret::Wrong(fault(&error))),
        }
    }
}

/// The help if the password of the backups is missing.
fn how_to_make(password: &SecretSource) -> String {
    const RANDOM: &str = "head -c 24 /dev/urandom | base64";
    let command = match password {
        SecretSource::File(path) => format!("(umask 077; {RANDOM} >{})", typed_word(&path.to_string_lossy())),
        SecretSource::Env(_) | SecretSource::Command(_) => RANDOM.to_owned(),
    };
    format!("for new backups, make one: `{command}`")
}

pub(crate) fn credentials(path: &Path, target: &BackupTarget) -> Result<String, UnreadSecret> {
    let fault = |cause: String| Fault::new(path.display(), cause).help("correct it, or `backup.credentials`");
    let bytes = skep_base::user_file::read(path).map_err(|error| match error.kind() {
        ErrorKind::NotFound => UnreadSecret::Missing(fault("the file does not exist".to_owned())),
        _ => UnreadSecret::Wrong(fault(format!("cannot read it: {error}"))),
    })?;
    let text = encoding::decode(bytes).map_err(|error| format!("it {error}"));
    let convert = if matches!(target, BackupTarget::S3(_)) { s3_login } else { private_key };
    text.and_then(|text| convert(&text)).map_err(|cause| UnreadSecret::Wrong(fault(cause)))
}

fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.split(['\r', '\n']).map(str::trim)
}

/// Turns a file of variables, or a credentials file of AWS with one profile, into the file that restic reads.
pub fn s3_login(text: &str) -> Result<String, String> {
    let [mut key, mut secret, mut token, mut region] = [None; 4];
    for (name, value) in lines(text).filter_map(|line| line.split_once('=')) {
        let place = match name.trim_start_matches("export ").trim().to_ascii_lowercase().as_str() {
            "aws_access_key_id" => &mut key,
            "aws_secret_access_key" => &mut secret,
            "aws_session_token" => &mut token,
            "aws_default_region" | "aws_region" | "region" => &mut region,
            _ => continue,
        };
        let value = value.split(" #").next().unwrap_or_default().trim().trim_matches(['"', '\'']);
        if place.replace(value).is_some_and(|earlier| earlier != value) {
            return Err(format!("it has several values for `{}`; keep one", name.trim()));
        }
    }
    let (Some(key), Some(secret)) = (key.filter(|key| !key.is_empty()), secret.filter(|it| !it.is_empty()))
    else {
        return Err("it needs a line `AWS_ACCESS_KEY_ID=` and a line `AWS_SECRET_ACCESS_KEY=`".to_owned());
    };
    let token = token.map(|token| format!("aws_session_token = {token}\n")).unwrap_or_default();
    let region = region.map(|region| format!("region = {region}\n")).unwrap_or_default();
    Ok(format!("[default]\naws_access_key_id = {key}\naws_secret_access_key = {secret}\n{token}{region}"))
}

/// ssh refuses a key with other line ends, or without the last one.
fn private_key(text: &str) -> Result<String, String> {
    let key: String = lines(text).filter(|line| !line.is_empty()).flat_map(|line| [line, "\n"]).collect();
    // The second text is how the body of an OpenSSH key begins if it names a cipher.
    let is_locked = key.contains("ENCRYPTED") || key.contains("b3BlbnNzaC1rZXktdjEAAAAAC");
    let first = key.lines().next().unwrap_or_default();
    let cause = if first.starts_with("ssh-") || first.starts_with("ecdsa-") {
        "it is not a private key of SSH; name the file without `.pub`"
    } else if !first.starts_with("-----BEGIN") || !first.contains("PRIVATE KEY") {
        "it is not a private key of SSH, which an SFTP server needs"
    } else if is_locked {
        "it has a passphrase, which a timer cannot type; make another key"
    } else {
        return Ok(key);
    };
    Err(cause.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_means_the_same_in_each_form() {
        let meant = "[default]\naws_access_key_id = AK\naws_secret_access_key = a/b+c=\n";
        for text in [
            "AWS_ACCESS_KEY_ID=AK\nAWS_SECRET_ACCESS_KEY=a/b+c=",
            "# nas\r\nexport AWS_SECRET_ACCESS_KEY='a/b+c='\r\nexport AWS_ACCESS_KEY_ID=\"AK\" # mine\r\nOTHER=1\r\n",
            "[backup]\raws_access_key_id = AK\raws_secret_access_key = a/b+c=\r",
        ] {
            assert_eq!(s3_login(text).as_deref(), Ok(meant), "{text}");
        }
        assert!(
            s3_login(&format!("{meant}AWS_SESSION_TOKEN=t")).unwrap().ends_with("aws_session_token = t\n")
        );
        assert!(s3_login(&format!("{meant}AWS_REGION=garage")).unwrap().ends_with("region = garage\n"));
        assert!(
            s3_login("AWS_ACCESS_KEY_ID=AK\nAWS_SECRET_ACCESS_KEY=").unwrap_err().contains("needs a line")
        );
        assert!(
            s3_login(&format!("{meant}[b]\naws_access_key_id=B")).unwrap_err().contains("several values")
        );
    }

    #[test]
    fn only_a_private_key_without_a_passphrase_is_taken() {
        let key = |body| {
            format!("-----BEGIN OPENSSH PRIVATE KEY-----\n{body}\n-----END OPENSSH PRIVATE KEY-----\n")
        };
        let plain = key("b3BlbnNzaC1rZXktdjEAAAAABG5vbmUA");
        assert_eq!(private_key(plain.replace('\n', "\r\n").trim_end()), Ok(plain));
        assert!(
            private_key(&key("b3BlbnNzaC1rZXktdjEAAAAACmFlczI1Ni1jdHIA")).unwrap_err().contains("passphrase")
        );
        assert!(private_key("ssh-ed25519 AAAA me").unwrap_err().contains(".pub"));
    }

    proptest::proptest! {
        #[test]
        fn no_error_shows_a_value(secret in "[A-Z0-9]{12}", lines in "([a-z_=# ]{0,9}\n){0,4}") {
            let text = format!("{lines}AWS_SECRET_ACCESS_KEY={secret}\nAWS_SECRET_ACCESS_KEY=x{secret}");
            proptest::prop_assert!(!s3_login(&text).unwrap_err().contains(&secret));
        }
    }
}
