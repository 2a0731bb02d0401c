//! Proxies between a host and its package servers: those that apt uses, and those that only the login's environment
//! has.

use std::collections::BTreeMap;
use std::fs;

use super::reach::Server;
use crate::host::Host;

/// The proxies that apt uses, by the names of apt's settings in lower case.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Proxies(BTreeMap<String, String>);

/// The environment variables that name proxies, and the settings of apt that have priority over them.
const VARIABLES: [(&str, &str); 2] =
    [("http_proxy", "acquire::http::proxy"), ("https_proxy", "acquire::https::proxy")];

impl Proxies {
    /// Reads the proxies from apt's configuration, and from the environment if that has none. None if a program chooses
    /// a proxy for each URI.
    pub(super) fn read(host: &Host) -> Option<Self> {
        // Without a list of architectures, apt starts dpkg to get one.
        let configuration = host.run("apt-config", &["-o", "APT::Architectures::=all", "dump"]).ok()?.stdout;
        Self::parse(&configuration, |name| std::env::var(name).ok())
    }

    fn parse(configuration: &str, variable: impl Fn(&str) -> Option<String>) -> Option<Self> {
        let setting = |line: &str| {
            let (name, value) = line.split_once(' ')?;
            let value = value.trim_end_matches(';').trim_matches('"');
            (!value.is_empty()).then(|| (name.to_ascii_lowercase(), value.to_owned()))
        };
        let is_proxy =
            |(name, _): &(String, String)| VARIABLES.iter().any(|(_, setting)| name.starts_with(setting));
        let mut proxies: BTreeMap<String, String> =
            configuration.lines().filter_map(setting).filter(is_proxy).collect();
        if proxies.keys().any(|name| name.ends_with("detect")) {
            return None;
        }
        for (name, setting) in VARIABLES {
            if let Some(value) = variable(name).filter(|value| !value.is_empty()) {
                proxies.entry(setting.to_owned()).or_insert(value);
            }
        }
        Some(Self(proxies))
    }

    /// What to connect to for a URI: its proxy, or else the URI itself.
    pub(super) fn way_to<'u>(&'u self, uri: &'u str) -> &'u str {
        let server = Server::of(uri)
            .map(|server| format!("::{}", server.name.to_ascii_lowercase()))
            .unwrap_or_default();
        // A proxy for one server has priority over one for all. If there is none for https, the one for http counts.
        let protocols = if uri.contains("https://") { &["https", "http"][..] } else { &["http"] };
        let names = [server.as_str(), ""].into_iter().flat_map(|server| {
            protocols.iter().map(move |protocol| format!("acquire::{protocol}::proxy{server}"))
        });
        let proxy = names.into_iter().find_map(|name| self.0.get(&name));
        proxy.map(String::as_str).filter(|proxy| *proxy != "DIRECT").unwrap_or(uri)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Help for a proxy that the login's environment names, but that sudo did not pass on. None without such a proxy.
pub(super) fn dropped(host: &Host) -> Option<String> {
    let mut process = parent(host, "self")?;
    // A login is a few processes above the agent.
    for _ in 0..8 {
        let environment = fs::read(host.path(format!("/proc/{process}/environ"))).unwrap_or_default();
        if let Some((name, server)) = proxy_in(&String::from_utf8_lossy(&environment)) {
            let Server { name: proxy, port } = server;
            let key = name.trim_end_matches("_proxy");
            return Some(format!(
                "the login has {name} ({proxy}:{port}), which sudo does not pass on: write `engine: {{proxy: \
                 {{{key}: http://{proxy}:{port}}}}}` in the inventory"
            ));
        }
        process = parent(host, &process).filter(|parent| parent != "0" && parent != "1")?;
    }
    None
}

/// The first proxy in an environment, which has the format of `/proc/PID/environ`. User name and password are left out.
fn proxy_in(environment: &str) -> Option<(&'static str, Server)> {
    VARIABLES.into_iter().find_map(|(name, _)| {
        let is_it = |(variable, _): &(&str, &str)| variable.eq_ignore_ascii_case(name);
        let (_, value) = environment.split('\0').filter_map(|entry| entry.split_once('=')).find(is_it)?;
        let value = if value.contains("://") { value.to_owned() } else { format!("http://{value}") };
        Some((name, Server::of(&value)?))
    })
}

fn parent(host: &Host, process: &str) -> Option<String> {
    let status = fs::read_to_string(host.path(format!("/proc/{process}/status"))).ok()?;
    let parent = status.lines().find_map(|line| line.strip_prefix("PPid:"))?;
    Some(parent.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(told: &str, environment: &[(&str, &str)]) -> Option<Proxies> {
        let variable = |name: &str| {
            environment.iter().find(|(own, _)| *own == name).map(|(_, value)| (*value).to_owned())
        };
        Proxies::parse(told, variable)
    }

    #[test]
    fn apts_proxies_go_before_those_of_the_environment() {
        let (http, https) = ("http://deb.debian.org/debian", "https://download.docker.com/linux");
        let environment = [("http_proxy", "http://e:1")];
        let proxy = "Acquire::http::Proxy \"http://p:3128\";\n";
        let with = |line: &str| format!("Acquire \"\";\n{proxy}{line}\n");
        for (told, environment, first, second) in [
            (String::new(), &[][..], http, https),
            (with(""), &environment, "http://p:3128", "http://p:3128"),
            (with("Acquire::https::Proxy \"DIRECT\";"), &[], "http://p:3128", https),
            (with("Acquire::http::Proxy::deb.debian.org \"DIRECT\";"), &[], http, "http://p:3128"),
            // apt takes the variable for http only.
            ("Acquire::https::Proxy \"DIRECT\";".to_owned(), &environment, "http://e:1", https),
        ] {
            let proxies = parse(&told, environment).expect("they are known");
            assert_eq!((proxies.way_to(http), proxies.way_to(https)), (first, second), "{told}");
        }
        assert_eq!(parse("Acquire::http::Proxy-Auto-Detect \"/usr/bin/auto-apt-proxy\";\n", &[]), None);
    }

    #[test]
    fn a_proxy_that_sudo_dropped_is_found_above_the_agent_without_its_login() {
        let root = tempfile::tempdir().unwrap();
        let host = Host::at(root.path());
        let process = |id: &str, parent: &str, environment: &str| {
            host.write_system_file(format!("/proc/{id}/status"), &format!("Name:\tx\nPPid:\t{parent}\n"))
                .unwrap();
            host.write_system_file(format!("/proc/{id}/environ"), environment).unwrap();
        };
        process("self", "20", "");
        process("20", "10", "HOME=/root\0");
        process("10", "1", "LANG=C\0HTTP_PROXY=http://user:secret@proxy.lan:3128/\0");
        let told = dropped(&host).expect("the login has one");
        assert!(told.contains("http_proxy (proxy.lan:3128)") && !told.contains("secret"), "{told}");
        assert!(told.contains("`engine: {proxy: {http: http://proxy.lan:3128}}`"), "{told}");
        process("10", "1", "LANG=C\0");
        assert_eq!(dropped(&host), None);
    }
}
