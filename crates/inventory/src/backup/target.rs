//! Where backups go.

use std::fmt;
use std::path::{Path, PathBuf};

use serde::Serialize;
use skep_agent::backup::peers::NODES;
use skep_agent::mask::userinfos;

use crate::address::leading_port;

/// The place that has one repository for each node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(into = "String")]
pub enum BackupTarget {
    /// A folder on a share or a disk that each node has mounted.
    Folder(PathBuf),
    /// A folder on an SSH server.
    Sftp {
        /// `me@nas.lan`, or only the host. An IPv6 address is in brackets.
        login: String,
        /// The port, unless it is the usual one.
        port: Option<u16>,
        /// The folder. If it is relative, it is below the user's home.
        path: String,
    },
    /// A bucket, or a folder in one: `https://s3.lan/bucket`.
    S3(String),
    /// The other nodes.
    Nodes,
}

impl BackupTarget {
    /// Reads a target as restic writes it, or as a URL. Fails with what is wrong.
    pub fn read(text: &str) -> Result<Self, &'static str> {
        let text = text.trim_start().trim_end_matches(|sign: char| sign == '/' || sign.is_whitespace());
        if text.contains(char::is_control) || text.split('/').any(|part| part == "..") {
            return Err("contains `..` or a control character");
        }
        let (scheme, rest) = text.split_once(':').unwrap_or_default();
        match scheme.to_ascii_lowercase().as_str() {
            _ if text.eq_ignore_ascii_case(NODES) => Ok(Self::Nodes),
            _ if text.starts_with("//") => Err("is a share, which must be mounted first"),
            _ if text.starts_with('/') && text.ends_with("/.") => Self::read(text.trim_end_matches("/.")),
            _ if text.starts_with('/') => Ok(Self::Folder(PathBuf::from(text).components().collect())),
            "sftp" | "ssh" if sftp(rest).is_none() && sftp(&format!("{rest}/a")).is_some() => {
                Err("names a server, but no folder on it")
            }
            "sftp" | "ssh" if userinfos(text).any(|login| text[login].contains(':')) => {
                Err("contains a password, but only a key can log in: name it in `credentials`")
            }
            "sftp" | "ssh" | "s3" if has_wrong_port(rest) => Err("has a port that is not from 1 to 65535"),
            "sftp" | "ssh" => sftp(rest).ok_or("does not name a server and a folder"),
            "s3" => s3(rest).ok_or("does not name a server and a bucket, or contains a login"),
            _ => Err("is not a full path, an SFTP server or an S3 bucket"),
        }
    }

    /// What is surprising about the meaning of `text`, from which this was read, and the spelling that was likely meant.
    pub(crate) fn doubt(&self, text: &str) -> Option<(String, String)> {
        let is_url = text.split_once(':')?.1.starts_with("//");
        match self {
            Self::S3(address) if is_url => {
                let path = address.strip_prefix("https://")?;
                let server = path.split('/').next().filter(|server| !server.contains(['.', ':']))?;
                let help = format!(
                    "for a bucket of Amazon, write `s3:https://s3.amazonaws.com/{path}`; for that server, `{self}`"
                );
                Some((format!("`{server}` is read as the server, not as the bucket"), help))
            }
            Self::Sftp { path, .. } if path.starts_with('/') || text.contains("~/") => None,
            Self::Sftp { login, port, path } if is_url => {
                let server = port.map_or(login.clone(), |port| format!("{login}:{port}"));
                let help = format!(
                    "for /{path}, write `sftp://{server}//{path}`; for the home folder, `sftp://{server}/~/{path}`"
                );
                Some((format!("`{path}` is read as a folder below the user's home"), help))
            }
            Self::Sftp { login, path, .. } => {
                let (port, folder) = leading_port(path)?;
                let help = format!(
                    "write `sftp://{login}:{port}//{folder}`; for such a folder, `sftp:{login}:~/{path}`"
                );
                Some((format!("`{port}` is read as a folder, not as the port"), help))
            }
            _ => None,
        }
    }

    /// Whether it is this folder, or is in it.
    pub fn is_in(&self, folder: &Path) -> bool {
        matches!(self, Self::Folder(own) if own.starts_with(folder))
    }

    /// The name or the address of its server. None if it has none.
    pub(crate) fn host(&self) -> Option<&str> {
        let server = match self {
            Self::Folder(_) | Self::Nodes => return None,
            Self::Sftp { login, .. } => login.rsplit('@').next()?,
            Self::S3(address) => address.split('/').nth(2)?,
        };
        server.strip_prefix('[').map_or(server.split(':').next(), |address| address.split(']').next())
    }

    /// The arguments of `ssh` that name an SFTP server. Empty for other targets.
    pub fn server(&self) -> String {
        let Self::Sftp { login, port, .. } = self else { return String::new() };
        let port = port.map(|port| format!("-p {port} ")).unwrap_or_default();
        format!("{port}{}", login.replace(['[', ']'], ""))
    }
}

fn has_wrong_port(url: &str) -> bool {
    let server = url.split_once("//").and_then(|(_, rest)| rest.split('/').next());
    let port = server.and_then(|server| server.rsplit_once(':')?.1.parse::<u64>().ok());
    port.is_some_and(|port| port > u16::MAX.into())
}

fn sftp(text: &str) -> Option<BackupTarget> {
    let (login, port, path) = match text.strip_prefix("//") {
        Some(url) => {
            let (server, path) = url.split_once('/')?;
            match server.rsplit_once(':').filter(|_| !server.ends_with(']')) {
                Some((login, port)) => (login, Some(port.parse().ok()?), path),
                None => (server, None, path),
            }
        }
        None => {
            let colon = text.find(':')?;
            let end = if text[..colon].contains('[') { text.find("]:")? + 1 } else { colon };
            (&text[..end], None, &text[end + 1..])
        }
    };
    let (user, host) = login.rsplit_once('@').unwrap_or(("root", login));
    let is_host = match host.strip_circumfix('[', ']') {
        Some(address) => address.parse::<std::net::Ipv6Addr>().is_ok(),
        None => is_name(host),
    };
    // restic does not replace `~`, but a relative path means the same.
    let path = path.trim_start_matches("~/");
    let is_path = !path.is_empty() && !path.starts_with('~') && !path.contains(['%', '?', '#']);
    (is_name(user) && is_host && is_path).then(|| BackupTarget::Sftp {
        login: login.to_owned(),
        port,
        path: path.to_owned(),
    })
}

fn s3(text: &str) -> Option<BackupTarget> {
    let (protocol, address) = text.split_once("://").unwrap_or(("https", text.trim_start_matches('/')));
    let (protocol, (server, bucket)) = (protocol.to_ascii_lowercase(), address.split_once('/')?);
    let is_server = server != ".." && is_name(&server.replace([':', '[', ']'], "0"));
    let is_whole = ["http", "https"].contains(&&*protocol) && bucket.split('/').all(is_name);
    (is_server && is_whole).then(|| BackupTarget::S3(format!("{protocol}://{address}")))
}

/// No program takes such a name for an option, or for several words.
fn is_name(text: &str) -> bool {
    text.starts_with(|first: char| first != '-')
        && text.chars().all(|sign| sign.is_ascii_alphanumeric() || "._-".contains(sign))
}

/// The target as restic reads it.
impl fmt::Display for BackupTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(path) => write!(f, "{}", path.display()),
            Self::Sftp { login, port: Some(port), path } => write!(f, "sftp://{login}:{port}/{path}"),
            Self::Sftp { login, path, .. } if login.ends_with(']') => write!(f, "sftp://{login}/{path}"),
            Self::Sftp { login, path, .. } => write!(f, "sftp:{login}:{path}"),
            Self::S3(address) => write!(f, "s3:{address}"),
            Self::Nodes => f.write_str(NODES),
        }
    }
}

impl From<BackupTarget> for String {
    fn from(target: BackupTarget) -> Self {
        target.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_are_read_as_people_write_them() {
        for (written, meant, server) in [
            ("/mnt/nas//my backup/", "/mnt/nas/my backup", ""),
            ("/mnt/nas/.", "/mnt/nas", ""),
            ("sftp:nas:[old]:backup", "sftp:nas:[old]:backup", "nas"),
            ("SFTP:me@nas.lan:/backup/", "sftp:me@nas.lan:/backup", "me@nas.lan"),
            ("sftp:nas:~/backup", "sftp:nas:backup", "nas"),
            ("sftp://me@nas:2222//srv/backup", "sftp://me@nas:2222//srv/backup", "-p 2222 me@nas"),
            ("sftp:me@[fd00::1]:/backup", "sftp://me@[fd00::1]//backup", "me@fd00::1"),
            ("s3:s3.lan/bucket", "s3:https://s3.lan/bucket", ""),
            ("S3:HTTP://s3.lan:9000/bucket/home/", "s3:http://s3.lan:9000/bucket/home", ""),
        ] {
            let target = BackupTarget::read(written).unwrap();
            assert_eq!((target.to_string(), target.server()), (meant.to_owned(), server.to_owned()));
        }
    }

    #[test]
    fn what_is_not_a_target_or_has_a_login_is_refused() {
        let wrong = "backup / /. /mnt/../etc //nas/backup nas:/backup b2:bucket sftp:nas sftp:-oProxyCommand=x:/a \
                     sftp://me:secret@nas/backup s3://bucket s3:../a s3:https://key:secret@s3.lan/bucket s3:ftp://s3.lan/bucket";
        for text in wrong.split_whitespace() {
            assert!(BackupTarget::read(text).is_err(), "{text}");
        }
    }

    proptest::proptest! {
        #[test]
        fn a_target_means_the_same_when_it_is_shown(text in r"(/|sftp:|sftp://|s3:|s3:http://)[a-c@:/~ .\[\]1-]{0,14}") {
            if let Ok(target) = BackupTarget::read(&text) {
                proptest::prop_assert_eq!(BackupTarget::read(&target.to_string()), Ok(target.clone()));
                proptest::prop_assert!(target.server().split(' ').count() <= 3);
            }
        }
    }
}
