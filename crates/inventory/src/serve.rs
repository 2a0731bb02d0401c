//! Section `serve`: the manager that follows a repository and new images by itself.

pub mod keys;
pub mod least_age;
mod page;
mod repository;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use jiff::civil::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use skep_base::duration;

pub use page::{PAGE_PORT, PageForm, PageKeys, PagePolicy, PageProxyKeys};

use super::forms::Paths;
use super::model::NodeName;
use super::{Entries, SecretSource, Spot};

/// Lets a manager deploy each push to a repository and new images, and watch the cluster. `skep up` installs `skep serve` there.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Serve")]
pub struct ServeKeys {
    /// The manager that runs it. In a list, the later ones stand by.
    #[schemars(required)]
    pub on: Option<Paths>,
    /// The git repository with this inventory and its stacks: its address, or keys.
    #[serde(default, deserialize_with = "repository::read")]
    #[schemars(schema_with = "repository::schema")]
    pub repository: Option<Spot<RepositoryKeys>>,
    /// How often it polls without a webhook, such as `30s`, `5m` or `1h`. Default: `5m`.
    pub every: Option<Spot<String>>,
    /// What to do with a new image of a tag, by `STACK/SERVICE`. `*` stands for any characters. The longest pattern wins.
    /// `update after 3d` waits until skep has known the image for that long.
    #[serde(default, deserialize_with = "least_age::read")]
    #[schemars(schema_with = "least_age::schema")]
    pub images: Entries<ImageRule>,
    /// When images may be updated, in the manager's time zone: `"02:00-05:00"`. Default: `always`.
    pub window: Option<Spot<String>>,
    /// TCP port for webhooks. Default: 9327.
    #[schemars(range(min = 1024))]
    pub port: Option<Spot<u16>>,
    /// Whether a push also changes the hosts. The manager then gets a key for root on all nodes. Default: false.
    pub hosts: Option<bool>,
    /// Whether hooks, and the commands of configs and secrets, may come from the repository. Default: false.
    pub commands: Option<bool>,
    /// A file with the lines `username=` and `password=`, for a repository over HTTPS.
    pub git_credentials: Option<Spot<PathBuf>>,
    /// A file with the age key for configs and secrets that age or SOPS encrypted.
    pub age_key: Option<Spot<PathBuf>>,
    /// The file that `git-crypt export-key` writes.
    pub git_crypt_key: Option<Spot<PathBuf>>,
    /// A `config.json` of Docker with the logins to private registries.
    pub registry_logins: Option<Spot<PathBuf>>,
    /// Files that the stacks read and that git does not have, such as `.env`, by their paths from this file's folder.
    #[serde(default)]
    pub files: Vec<Spot<PathBuf>>,
    /// A live page of the cluster. With `true`, only the manager itself can open it. Default: none.
    pub page: Option<Spot<PageForm>>,
}

/// The git repository with this inventory and its stacks.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "GitRepository")]
pub struct RepositoryKeys {
    /// Its address as the manager reaches it: `git@HOST:PATH`, `ssh://…`, `https://…` or `http://…`.
    #[schemars(required)]
    pub url: Option<Spot<String>>,
    /// The branch to follow. Default: `main`.
    pub branch: Option<Spot<String>>,
    /// The path of the inventory in it. Default: a file with this one's name, in `inventory/` or at the top.
    pub inventory: Option<Spot<String>>,
    /// Fingerprint that the SSH server's key must have: `SHA256:…`. Default: the key that it has at the first `skep up`.
    pub host_key: Option<Spot<String>>,
}

/// What to do with a new image of a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ImageRule {
    /// Update the service.
    Update,
    /// Only report it.
    Tell,
    /// Do not look for one.
    Ignore,
}

/// The section with its defaults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Serve {
    /// What it does.
    #[serde(flatten)]
    pub policy: ServePolicy,
    /// The login to the repository, on this computer.
    pub git_credentials: Option<PathBuf>,
    /// The key for age and SOPS, on this computer.
    pub age_key: Option<PathBuf>,
    /// The key for git-crypt, on this computer.
    pub git_crypt_key: Option<PathBuf>,
    /// The logins to registries, on this computer.
    pub registry_logins: Option<PathBuf>,
    /// The files that the manager adds to each commit, by their paths from the inventory's folder.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub files: Vec<PathBuf>,
    /// Where the password of the page comes from.
    #[serde(skip)]
    pub page_password: Option<SecretSource>,
    /// Where the secret of the page's proxy comes from.
    #[serde(skip)]
    pub page_proxy_secret: Option<SecretSource>,
}

/// What `skep serve` does. The manager gets this from `skep up`, never from the repository. See [`ServeKeys`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the keys are described above")]
pub struct ServePolicy {
    pub on: Vec<NodeName>,
    pub repository: Option<GitRepository>,
    pub every: String,
    pub images: BTreeMap<String, ImageRule>,
    pub window: Option<String>,
    pub port: u16,
    pub hosts: bool,
    pub commands: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub page: Option<PagePolicy>,
}

/// See [`RepositoryKeys`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the keys are described above")]
pub struct GitRepository {
    pub url: String,
    pub branch: String,
    pub inventory: Option<String>,
    pub host_key: Option<String>,
}

/// The default of `port`.
pub const PORT: u16 = 9327;

impl ServePolicy {
    /// The time between two polls without a webhook.
    pub fn interval(&self) -> Duration {
        duration::read(&self.every).unwrap_or(Duration::from_secs(300))
    }

    /// Whether it may bring the hosts to this inventory.
    pub fn changes_hosts(&self, inventory: &super::Inventory) -> bool {
        self.hosts && (self.commands || inventory.hooks.is_empty())
    }

    /// The rule for a service, by its name in the stack's files.
    pub fn rule(&self, stack: &str, service: &str) -> ImageRule {
        self.fitting(stack, service).map_or(ImageRule::Ignore, |(_, rule)| *rule)
    }

    /// The longest pattern that names a service, with its rule.
    fn fitting(&self, stack: &str, service: &str) -> Option<(&String, &ImageRule)> {
        let fitting = self.images.iter().filter(|(pattern, _)| names_service(pattern, stack, service));
        fitting.max_by_key(|(pattern, _)| least_age::split(pattern).0.replace('*', "").len())
    }

    /// Whether images may be updated at this time of the day.
    pub fn is_open(&self, now: Time) -> bool {
        self.window.as_deref().and_then(window).is_none_or(|window| is_within(window, now))
    }
}

/// Whether a pattern names a service. `web_app` is the same as `web/app`. A pattern without `/` also names all services
/// of its stacks.
pub fn names_service(pattern: &str, stack: &str, service: &str) -> bool {
    let (pattern, _) = least_age::split(pattern);
    let (stacks, services) = pattern.split_once('/').unwrap_or((pattern, "*"));
    let fits = |pattern: &str, name: &str| {
        let pattern = format!("^{}$", regex_lite::escape(pattern).replace(r"\*", ".*"));
        regex_lite::Regex::new(&pattern).is_ok_and(|pattern| pattern.is_match(name))
    };
    (fits(stacks, stack) && fits(services, service))
        || (pattern.contains('_') && fits(pattern, &format!("{stack}_{service}")))
}

/// Reads `02:00-05:00`.
pub(super) fn window(text: &str) -> Option<(Time, Time)> {
    let (from, to) = text.split_once(['-', '–'])?;
    time_of_day(from).zip(time_of_day(to)).filter(|(from, to)| from != to)
}

/// Reads `03:00` or `3:00`.
pub(super) fn time_of_day(text: &str) -> Option<Time> {
    let (hour, minute) = text.trim().split_once(':')?;
    let (hour, minute) = (hour.parse().ok()?, minute.parse().ok()?);
    if (hour, minute) == (24, 0) { Some(Time::MIN) } else { Time::new(hour, minute, 0, 0).ok() }
}

/// Whether a time is in a [`window`], which may include midnight.
pub(super) fn is_within((from, to): (Time, Time), now: Time) -> bool {
    if from < to { from <= now && now < to } else { from <= now || now < to }
}

/// The parts of a repository's address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GitAddress<'a> {
    /// The port of its SSH server. None over HTTP.
    pub ssh_port: Option<u16>,
    /// Its server, without brackets.
    pub host: &'a str,
    /// Its path, without `.git` and without slashes at the ends.
    pub path: &'a str,
}

impl<'a> GitAddress<'a> {
    /// None if git would not fetch it over SSH or HTTP, or could take a part for an option.
    pub fn read(url: &'a str) -> Option<Self> {
        let (server, path, is_ssh) = match url.split_once("://") {
            Some((scheme @ ("ssh" | "https" | "http"), rest)) => {
                let (server, path) = rest.split_once('/')?;
                (server, path, scheme == "ssh")
            }
            Some(_) => return None,
            None => {
                let colon = url.find("]:").map(|bracket| bracket + 1).or_else(|| url.find(':'))?;
                (&url[..colon], &url[colon + 1..], true)
            }
        };
        let server = server.rsplit('@').next()?;
        let (host, port) = match server.rsplit_once(':').filter(|_| !server.ends_with(']')) {
            Some((host, port)) => (host, port.parse().ok()?),
            None => (server, 22),
        };
        let (host, path) = (host.trim_matches(['[', ']']), path.trim_matches('/'));
        let is_host =
            !host.is_empty() && host.chars().all(|c| c.is_ascii_alphanumeric() || ".-_:".contains(c));
        let is_odd = [url, host, path].iter().any(|part| part.is_empty() || part.starts_with(['-', ':']))
            || url.contains(|c: char| c.is_whitespace() || c.is_control());
        let path = path.trim_suffix(".git");
        (is_host && !is_odd).then_some(Self { ssh_port: is_ssh.then_some(port), host, path })
    }
}

#[cfg(test)]
mod tests {
    use jiff::civil::time;

    use super::*;
    use crate::{Inventory, Loaded, Surroundings, read, show};

    fn policy() -> ServePolicy {
        let url = "git@git.lan:home/stacks.git".to_owned();
        ServePolicy {
            on: vec!["n1".into(), "n2".into()],
            repository: Some(GitRepository { url, branch: "main".into(), inventory: None, host_key: None }),
            every: "5m".into(),
            images: [("web/*".to_owned(), ImageRule::Update)].into(),
            window: None,
            port: PORT,
            hosts: false,
            commands: false,
            page: None,
        }
    }

    fn loaded(serve: &str) -> Loaded {
        let nodes = (1..=3).map(|n| format!("  n{n}: {{address: 192.168.2.{n}, role: manager}}\n"));
        let serve = if serve.is_empty() { String::new() } else { format!("serve: {serve}\n") };
        let text = format!("nodes:\n{}{serve}", nodes.collect::<String>());
        read("cluster.yml".as_ref(), &text, &Surroundings::any()).unwrap()
    }

    /// Three managers, and this section unless it is empty.
    fn inventory(serve: &str) -> Inventory {
        loaded(serve).inventory
    }

    #[test]
    fn a_page_gets_its_defaults_and_is_shown_as_it_is_written() {
        let page = |page: &str| inventory(&format!("{{on: n1, page: {page}}}")).serve.unwrap().policy.page;
        let plain = Some(PagePolicy { port: 9328, names: Vec::new(), proxy_from: Vec::new() });
        assert_eq!(["true", "{}", "false"].map(page), [plain.clone(), plain, None]);
        let whole = "{port: 8080, names: [Home.lan], password: {file: /absent}, \
                     proxy: {from: [192.168.2.9, 10.0.0.1/24], secret: {env: PROXY}}}";
        let proxy_from = ["192.168.2.9/32", "10.0.0.0/24"].map(|net| net.parse().unwrap()).into();
        assert_eq!(page(whole), Some(PagePolicy { port: 8080, names: vec!["home.lan".into()], proxy_from }));
        for page in ["true", "false", whole] {
            let (loaded, here) = (loaded(&format!("{{on: n1, page: {page}}}")), Surroundings::any());
            let shown = show::show(&loaded.file, &here).yaml();
            let again = read("cluster.yml".as_ref(), &shown, &here).unwrap();
            assert_eq!(again.inventory.serve, loaded.inventory.serve, "{shown}");
        }
    }

    #[test]
    fn the_longest_pattern_decides() {
        use ImageRule::*;
        let rules = [("*", Tell), ("web", Update), ("web/db*", Ignore), ("a.b/c", Update)];
        let policy =
            ServePolicy { images: rules.map(|(key, rule)| (key.to_owned(), rule)).into(), ..policy() };
        let rules = [("web", "app"), ("web", "db2"), ("webby", "app"), ("aXb", "c")];
        assert_eq!(rules.map(|(stack, service)| policy.rule(stack, service)), [Update, Ignore, Tell, Tell]);
        assert_eq!(self::policy().rule("db", "main"), Ignore);
        let patterns = ["web_app", "web/app", "web_*", "*_app", "*app", "web_db"];
        assert_eq!(
            patterns.map(|pattern| names_service(pattern, "web", "app")),
            [true, true, true, true, false, false]
        );
    }

    #[test]
    fn a_window_may_include_midnight() {
        let open = |window: &str| {
            let policy = ServePolicy { window: Some(window.to_owned()), ..policy() };
            [1, 2, 4, 5, 23].map(|hour| policy.is_open(time(hour, 0, 0, 0)))
        };
        assert_eq!(open("02:00-05:00"), [false, true, true, false, false]);
        assert_eq!(open("22:30 – 2:00"), [true, false, false, false, true]);
        assert_eq!(open("05:00-24:00"), [false, false, false, true, true]);
        assert_eq!(["2-5", "02:00-02:00", "25:00-03:00"].map(window), [None; 3]);
    }

    #[test]
    fn addresses_of_repositories_are_read_as_git_does() {
        let read = |url| GitAddress::read(url).map(|at| (at.ssh_port, at.host, at.path));
        assert_eq!(read("git@git.lan:home/stacks.git"), Some((Some(22), "git.lan", "home/stacks")));
        assert_eq!(read("ssh://git@[fd00::1]:2222/srv/s.git/"), Some((Some(2222), "fd00::1", "srv/s")));
        assert_eq!(read("git@[fd00::1]:s"), Some((Some(22), "fd00::1", "s")));
        assert_eq!(read("https://git.lan:3000/a/b"), Some((None, "git.lan", "a/b")));
        for url in
            ["/srv/s.git", "./a:b", "file:///s", "ext::sh", "-oX=y:z", "git@-oX:z", "git@h:", "https://h/a b"]
        {
            assert_eq!(read(url), None, "{url}");
        }
    }

    proptest::proptest! {
        #[test]
        fn no_part_of_an_address_can_be_an_option(url in "[-a:@/\\[\\]é2.]{0,12}", scheme in "(ssh://|https://|)") {
            if let Some(at) = GitAddress::read(&(scheme + &url)) {
                assert!(!at.host.starts_with('-') && !at.path.starts_with('-') && !at.host.is_empty());
            }
        }
    }
}
