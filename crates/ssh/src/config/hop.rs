//! Jump hosts as `ProxyJump` writes them. Pure functions.

use skep_inventory::HostArg;
use skep_inventory::model::Jump;

/// The value of a `ProxyJump`: a comma-separated list, or `none`.
pub(super) fn parse(text: &str) -> Result<Jump, String> {
    if text.eq_ignore_ascii_case("none") {
        return Ok(Jump::None);
    }
    text.split(',').map(|hop| parse_one(hop.trim())).collect::<Result<_, _>>().map(Jump::Via)
}

/// The same as an option for `ssh -o`. Only `ProxyCommand=none` turns off both kinds of proxy.
pub(super) fn option(jump: &Jump) -> String {
    match jump {
        Jump::None => "ProxyCommand=none".to_owned(),
        Jump::Via(hops) => {
            let hops: Vec<_> = hops.iter().map(write_one).collect();
            format!("ProxyJump={}", hops.join(","))
        }
    }
}

/// Reads `[USER@]HOST[:PORT]`. It may hold more than the inventory allows: in OpenSSH, the name of a user may contain an
/// `@`.
fn parse_one(text: &str) -> Result<HostArg, String> {
    let fail = || format!("`{text}` is not a jump host: [USER@]HOST[:PORT]");
    let rest = text.strip_prefix("ssh://").map_or(text, |rest| rest.trim_end_matches('/'));
    let (user, rest) = rest.rsplit_once('@').map_or((None, rest), |(user, rest)| (Some(user), rest));
    let (host, port) = match rest.strip_prefix('[').map(|rest| rest.split_once(']')) {
        Some(None) => return Err(fail()),
        Some(Some((host, ""))) => (host, None),
        Some(Some((host, rest))) => (host, Some(rest.strip_prefix(':').ok_or_else(fail)?)),
        None => match rest.split_once(':') {
            // An IPv6 address without brackets has no port.
            Some((host, port)) if !port.contains(':') => (host, Some(port)),
            _ => (rest, None),
        },
    };
    let port = port.map(|port| port.parse().ok().filter(|port| *port > 0).ok_or_else(fail)).transpose()?;
    if host.is_empty() || user == Some("") || host.starts_with('-') || host.contains([' ', ',']) {
        return Err(fail());
    }
    Ok(HostArg { user: user.map(str::to_owned), host: host.to_owned(), port })
}

/// In `ssh`, an IPv6 address always needs brackets.
fn write_one(HostArg { user, host, port }: &HostArg) -> String {
    let user = user.as_ref().map(|user| format!("{user}@")).unwrap_or_default();
    let host = if host.contains(':') { format!("[{host}]") } else { host.clone() };
    let port = port.map(|port| format!(":{port}")).unwrap_or_default();
    format!("{user}{host}{port}")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn jump_hosts() {
        let hop = |user: Option<&str>, host: &str, port| HostArg {
            user: user.map(Into::into),
            host: host.into(),
            port,
        };
        for (text, expected) in [
            ("none", Jump::None),
            ("NONE", Jump::None),
            ("b", Jump::Via(vec![hop(None, "b", None)])),
            ("a@b:33", Jump::Via(vec![hop(Some("a"), "b", Some(33))])),
            ("a@x@b", Jump::Via(vec![hop(Some("a@x"), "b", None)])),
            ("ssh://a@b:33/", Jump::Via(vec![hop(Some("a"), "b", Some(33))])),
            ("[::1]:44", Jump::Via(vec![hop(None, "::1", Some(44))])),
            ("c@[::1]", Jump::Via(vec![hop(Some("c"), "::1", None)])),
            ("fd00::1", Jump::Via(vec![hop(None, "fd00::1", None)])),
            (
                "a,b:2, c",
                Jump::Via(vec![hop(None, "a", None), hop(None, "b", Some(2)), hop(None, "c", None)]),
            ),
        ] {
            assert_eq!(parse(text), Ok(expected), "{text}");
        }
        for text in
            ["", ",", "a,", "@b", "b:", "b:0", "b:65536", "b:x", "[::1", "[::1]x", "-oProxyCommand=x", "a b"]
        {
            assert!(parse(text).is_err(), "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn what_is_read_is_written_the_same(text in "([a-z@]{1,4}@)?([a-z+.]{1,5}|\\[[0-9a-f:]{2,5}\\])(:[1-9][0-9]{0,3})?") {
            if let Ok(hop) = parse_one(&text) {
                prop_assert_eq!(parse_one(&write_one(&hop)), Ok(hop));
            }
        }

        #[test]
        fn no_text_panics(text in "\\PC{0,20}") {
            let _ = parse(&text);
        }
    }
}
