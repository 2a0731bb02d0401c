//! What skep does at a target without restic: it lists the repositories, and takes files out of them.

use std::fs;
use std::path::Path;
use std::time::Duration;

use super::peers::NODES;
use super::places::JOBS;
use super::restic::Restic;
use crate::host::{CommandOutput, Fault, OWN_AUTHORITIES, entries, text};

/// How long a server may take for a list.
const LIMIT: Duration = Duration::from_secs(30);

impl Restic<'_> {
    /// The names of the folders at the target. Some may not be repositories.
    pub(super) fn folders(&self) -> Result<Vec<String>, Fault> {
        self.is_on_node(&self.own())?;
        let target = self.target_of(&self.own()).0.folder;
        let ended = |output: CommandOutput| output.expect_success(&target);
        let paths: Vec<_> = if let Some(address) = target.strip_prefix("s3:") {
            let (bucket, prefix) = bucket_and_prefix(address);
            let list = ended(
                self.ask_bucket("GET", &format!("{bucket}?delimiter=%2F&list-type=2&prefix={prefix}"))?,
            )?;
            list.split("<CommonPrefixes>").skip(1).filter_map(between_prefix_tags).collect()
        } else if target == NODES {
            self.settings.peers.iter().flat_map(|peer| peer.holds.clone()).collect()
        } else if target.starts_with('/') {
            entries(Path::new(&target)).iter().map(|path| path.display().to_string()).collect()
        } else {
            let list = ended(self.ask_server(&target, "ls -1")?)?;
            list.lines().filter(|line| !line.starts_with("sftp> ")).map(str::to_owned).collect()
        };
        let names = paths.iter().filter_map(|path| path.trim().trim_end_matches('/').rsplit('/').next());
        Ok(names.filter(|name| is_node_name(name)).map(str::to_owned).collect())
    }

    /// Sends a request to a bucket of the target.
    pub(super) fn ask_bucket(&self, method: &str, address: &str) -> Result<CommandOutput, Fault> {
        let options = request(method, &text(self.host, &self.target_of(&self.own()).1));
        let own = Path::new(OWN_AUTHORITIES).exists().then_some(["--cacert", OWN_AUTHORITIES]);
        let address = if address.contains("://") { address.to_owned() } else { format!("https://{address}") };
        self.with_script(&options, |script| {
            let curl = self.host.command("curl").args(own.into_iter().flatten());
            curl.args([format!("-fsSK{script}"), address]).limit(LIMIT).run()
        })
    }

    /// Runs commands of `sftp` in a folder at the target.
    pub(super) fn ask_server(&self, folder: &str, commands: &str) -> Result<CommandOutput, Fault> {
        let target = self.target_of(&self.own()).0;
        let folder = remote_folder(folder).replace('\\', r"\\").replace('"', "\\\"");
        let server = target.server.replace("-p ", "-oPort=");
        let (options, login) = server.rsplit_once(' ').unwrap_or(("", &server));
        let (user, host) =
            login.rsplit_once('@').map_or((String::new(), login), |(user, host)| (format!("{user}@"), host));
        let enter = if folder.is_empty() { String::new() } else { format!("cd \"{folder}\"\n") };
        self.with_script(&format!("{enter}{commands}\n"), |script| {
            let words = format!("-b {script} {} {options} {user}[{host}]", self.ssh_options(&self.own()));
            self.host.command("sftp").args(words.split_whitespace()).limit(LIMIT).run()
        })
    }

    /// Passes a text in a file that only root can read, because it may have a secret.
    fn with_script<T>(&self, text: &str, run: impl FnOnce(&str) -> Result<T, Fault>) -> Result<T, Fault> {
        let script = format!("{JOBS}/script-{}", std::process::id());
        self.host.write_private(script.as_ref(), text.as_bytes())?;
        let ended = run(&script);
        let _ = fs::remove_file(script);
        ended
    }
}

pub(super) fn is_node_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(|sign| sign.is_ascii_alphanumeric() || "_.-".contains(sign))
}

/// The address of the bucket in `https://HOST/BUCKET/FOLDER`, and its folder as a part of a query.
fn bucket_and_prefix(address: &str) -> (&str, String) {
    let host = address.find("://").map_or(0, |at| at + 3);
    let end = address[host..].match_indices('/').nth(1).map_or(address.len(), |(at, _)| host + at);
    let folder = address[end..].trim_matches('/');
    let encoded = folder.bytes().chain((!folder.is_empty()).then_some(b'/')).map(|byte| match byte {
        _ if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    });
    (&address[..end], encoded.collect())
}

fn between_prefix_tags(xml: &str) -> Option<String> {
    Some(xml.split_once("<Prefix>")?.1.split_once("</Prefix>")?.0.to_owned())
}

/// The path in `sftp:nas:PATH` or `sftp://nas/PATH`.
pub(super) fn remote_folder(repository: &str) -> &str {
    let parts = match repository.strip_prefix("sftp://") {
        Some(url) => url.split_once('/'),
        None => repository.trim_start_matches("sftp:").split_once(':'),
    };
    parts.unwrap_or_default().1
}

/// The options of curl for a request without a body, with this login to S3.
fn request(method: &str, login: &str) -> String {
    let value = |key: &str| {
        let value = login.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(" = "))?;
        Some(value.replace('\\', r"\\").replace('"', "\\\""))
    };
    let [key, secret] =
        ["aws_access_key_id", "aws_secret_access_key"].map(|key| value(key).unwrap_or_default());
    let token =
        value("aws_session_token").map(|token| format!("header = \"x-amz-security-token: {token}\"\n"));
    format!(
        "request = {method}\nuser = \"{key}:{secret}\"\naws-sigv4 = \"aws:amz:{}:s3\"\nheader = \"x-amz-content-sha256: {}\"\n{}",
        value("region").as_deref().unwrap_or("us-east-1"),
        crate::resource::file::sha256(b""),
        token.unwrap_or_default()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_folder_on_a_server_is_read_from_each_form() {
        let forms = ["sftp:me@nas:/srv/a:b/n1", "sftp://me@nas:22//srv/n1", "sftp://me@[fd00::1]/backup/n1"];
        assert_eq!(forms.map(remote_folder), ["/srv/a:b/n1", "/srv/n1", "backup/n1"]);
    }

    #[test]
    fn a_bucket_may_have_a_folder() {
        assert_eq!(
            bucket_and_prefix("https://s3.lan:9000/home"),
            ("https://s3.lan:9000/home", String::new())
        );
        assert_eq!(bucket_and_prefix("s3.lan/home/my lab/a"), ("s3.lan/home", "my%20lab%2Fa%2F".to_owned()));
    }
}
