//! Reads the short form of ports: `[ADDRESS:][PUBLISHED:]TARGET[/PROTOCOL]`. Each port may be a range.

use std::ops::RangeInclusive;

/// A port of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ShortPort {
    /// The port in the container.
    pub target: u16,
    /// The port on the nodes, or a range of them. None if the swarm chooses it.
    pub published: Option<String>,
    /// `tcp`, `udp` or `sctp`.
    pub protocol: String,
}

/// The parts of a short form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Short {
    /// The address, if there is one. A swarm publishes on all addresses anyway.
    pub address: Option<String>,
    /// The ports.
    pub ports: Vec<ShortPort>,
}

/// Reads a short form. None if the text is not one.
pub(super) fn read(text: &str) -> Option<Short> {
    let (text, protocol) = text.trim().rsplit_once('/').unwrap_or((text.trim(), "tcp"));
    let protocol = protocol.to_ascii_lowercase();
    if !["tcp", "udp", "sctp"].contains(&protocol.as_str()) {
        return None;
    }
    let (rest, target) = text.rsplit_once(':').unwrap_or(("", text));
    // An address may have colons too: `[::1]:80:80`.
    let with_address = rest.rsplit_once(':').filter(|(_, published)| !published.contains(']'));
    let (address, published) = with_address.unwrap_or(("", rest));
    let target = range(target)?;
    let port = |target, published| ShortPort { target, published, protocol: protocol.clone() };
    let ports = if published.is_empty() {
        target.map(|target| port(target, None)).collect()
    } else if target.len() == 1 && (published == "0" || range(published)?.len() > 1) {
        vec![port(*target.start(), Some(published.to_owned()))]
    } else {
        let published = range(published).filter(|published| published.len() == target.len())?;
        target.zip(published).map(|(target, published)| port(target, Some(published.to_string()))).collect()
    };
    let address = address.trim_matches(['[', ']']);
    Some(Short { address: (!address.is_empty()).then(|| address.to_owned()), ports })
}

/// `8000` or `8000-8010`.
pub(super) fn range(text: &str) -> Option<RangeInclusive<u16>> {
    let port = |text: &str| text.parse::<u16>().ok().filter(|port| *port > 0);
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let (first, last) = (port(first)?, port(last)?);
    (first <= last).then_some(first..=last)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn show(text: &str) -> Option<String> {
        let Short { address, ports } = read(text)?;
        let ports = ports.iter().map(|ShortPort { target, published, protocol }| {
            format!("{}>{target}/{protocol}", published.as_deref().unwrap_or("?"))
        });
        let ports = ports.collect::<Vec<_>>().join(" ");
        Some(address.map_or(ports.clone(), |address| format!("{address} {ports}")))
    }

    #[test]
    fn short_forms() {
        for (text, ports) in [
            ("80", Some("?>80/tcp")),
            ("8080:80", Some("8080>80/tcp")),
            ("53:53/UDP", Some("53>53/udp")),
            ("22:22", Some("22>22/tcp")),
            ("127.0.0.1:8080:80", Some("127.0.0.1 8080>80/tcp")),
            ("127.0.0.1::80", Some("127.0.0.1 ?>80/tcp")),
            ("[::1]:8080:80", Some("::1 8080>80/tcp")),
            ("8000-8002:80-82", Some("8000>80/tcp 8001>81/tcp 8002>82/tcp")),
            ("8000-8001:80", Some("8000-8001>80/tcp")),
            ("3000-3001", Some("?>3000/tcp ?>3001/tcp")),
            ("8000-8002:80-81", None),
            ("0:80", Some("0>80/tcp")),
            ("80:80/http", None),
            ("web:80", None),
            ("99999", None),
            ("", None),
        ] {
            assert_eq!(show(text).as_deref(), ports, "{text}");
        }
    }

    proptest! {
        #[test]
        fn any_text_is_read(text in "[0-9:./\\[\\]a-z-]{0,24}") {
            if let Some(Short { ports, .. }) = read(&text) {
                prop_assert!(!ports.is_empty());
            }
        }
    }
}
