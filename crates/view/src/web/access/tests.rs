use hyper::Request;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;

const LOCAL: &str = "127.0.0.1";
const OTHER: &str = "192.0.2.7";
const PROXY: &str = "198.51.100.3";
const SECRET: (&str, &str) = ("x-skep-proxy", "a secret of the proxy");

fn house(password: Option<&str>, secret: Option<&str>) -> Gate {
    let names = ["N1.lan", "status.lan:443", "192.0.2.1:8080", "2001:DB8:0::1"].map(str::to_owned).into();
    let from = vec!["198.51.100.0/24".parse().unwrap()];
    let proxy = secret.map(|secret| TrustedProxy { from, secret: secret.into() });
    Gate::new(
        Access::House { names, password: password.map(str::to_owned), proxy, cookie_key: [1; 32] },
        None,
    )
}

/// The decision in words. The Host is `localhost` unless `headers` has one.
fn decided(gate: &Gate, from: &str, line: &str, headers: &[(&str, &str)]) -> String {
    let (method, uri) = line.split_once(' ').unwrap();
    let mut request = Request::builder().method(method).uri(uri);
    for (name, value) in headers.iter().chain(&[("host", "localhost")]) {
        request = request.header(*name, *value);
    }
    let head = request.body(()).unwrap().into_parts().0;
    match gate.decide(&Visit { head: &head, from: from.parse().unwrap() }, Timestamp::UNIX_EPOCH) {
        Decision::Allowed => "allowed".to_owned(),
        Decision::LoggedIn(_) => "logged in".to_owned(),
        Decision::NeedsLogin(_) => "login".to_owned(),
        Decision::Refused(status, why) => format!("{} {why}", status.as_u16()),
    }
}

#[test]
fn the_token_is_needed_in_every_address() {
    let token = Token::new();
    let url = token.url("127.0.0.1:80".parse().unwrap());
    let path = url.strip_prefix("http://127.0.0.1:80").unwrap();
    assert_eq!(path.len(), 66);
    assert!(!format!("{token:?}").contains(&path[1..9]));
    let gate = Gate::new(Access::Token(token), None);
    for good in [path, &format!("{path}?events"), &path[..65]] {
        assert_eq!(decided(&gate, LOCAL, &format!("GET {good}"), &[]), "allowed");
    }
    let another = Token::new().url("127.0.0.1:80".parse().unwrap());
    for bad in ["/", "/?events", &path[..64], &format!("{path}x"), &another] {
        assert!(decided(&gate, LOCAL, &format!("GET {bad}"), &[]).starts_with("403 Open the whole"), "{bad}");
    }
    let renamed = decided(&gate, LOCAL, &format!("GET {path}"), &[("host", "other.example")]);
    assert!(renamed.starts_with("403 This page has no name"), "{renamed}");
}

#[test]
fn the_whole_host_must_be_a_known_name() {
    let gate = house(None, None);
    let with = |host| decided(&gate, LOCAL, "GET /", &[("host", host)]);
    let loopback = ["localhost:9", "127.0.0.1:9", "[::1]:9", "[::1]"];
    let named = ["n1.lan", "n1.LAN:9", "status.lan", "192.0.2.1:8080", "[2001:db8::1]:9"];
    for host in loopback.into_iter().chain(named) {
        assert_eq!(with(host), "allowed", "{host}");
    }
    let alike =
        ["127.0.0.1.other.example", "localhost.example", "n1.lan.example", "xn1.lan", "localhost:x", ""];
    for host in alike.into_iter().chain(["192.0.2.1", "192.0.2.1:80", "status.lan:8443", "a@localhost"]) {
        assert!(with(host).starts_with("403"), "{host}");
    }
    assert!(with("n2.lan:8080").contains("Add `n2.lan` under `serve.page.names`"));
}

#[test]
fn without_password_and_proxy_only_the_node_itself_gets_in() {
    let gate = house(None, None);
    assert_eq!(decided(&gate, "::1", "GET /", &[]), "allowed");
    assert!(decided(&gate, OTHER, "GET /", &[]).contains("set a password or a proxy"));
    assert!(decided(&gate, LOCAL, "GET /", &[("x-forwarded-for", OTHER)]).starts_with("403"));
    assert!(decided(&gate, OTHER, "GET /", &[("x-forwarded-for", LOCAL)]).starts_with("403"));
    assert!(decided(&gate, LOCAL, "GET /status/", &[]).starts_with("404"));
}

#[test]
fn a_proxy_needs_its_address_and_its_secret() {
    let gate = house(None, Some(SECRET.1));
    assert_eq!(decided(&gate, PROXY, "GET /", &[SECRET]), "allowed");
    for (from, secret) in [(PROXY, ""), (PROXY, "a secret"), (OTHER, SECRET.1), (LOCAL, "")] {
        let decision = decided(&gate, from, "GET /", &[(SECRET.0, secret), ("remote-user", "admin")]);
        assert!(decision.starts_with("403") && decision.contains(from), "{decision}");
    }
    assert!(decided(&house(None, Some("")), PROXY, "GET /", &[]).starts_with("403"));
}

#[test]
fn with_a_password_everybody_but_the_proxy_logs_in() {
    let gate = house(Some("a hash"), Some(SECRET.1));
    assert_eq!(decided(&gate, PROXY, "GET /", &[SECRET]), "allowed");
    for from in [LOCAL, OTHER, PROXY] {
        assert_eq!(decided(&gate, from, "GET /?events", &[]), "login");
    }
    let cookie = gate.logins.as_ref().unwrap().cookie(OTHER.parse().ok(), Timestamp::UNIX_EPOCH);
    let cookie = ("cookie", cookie.as_str());
    assert_eq!(decided(&gate, OTHER, "GET /", &[cookie]), "logged in");
    assert_eq!(decided(&gate, LOCAL, "GET /", &[cookie]), "login");
    assert_eq!(decided(&gate, LOCAL, "GET /", &[cookie, ("x-forwarded-for", OTHER)]), "login");
}

#[test]
fn another_site_may_only_link_to_the_page() {
    let gate = house(None, None);
    let with =
        |line, site, dest| decided(&gate, LOCAL, line, &[("sec-fetch-site", site), ("sec-fetch-dest", dest)]);
    assert_eq!(with("GET /?events", "same-origin", "empty"), "allowed");
    for site in ["same-site", "cross-site"] {
        assert_eq!(with("GET /", site, "document"), "allowed");
        for (line, dest) in [("GET /?events", "empty"), ("GET /", "iframe"), ("POST /", "document")] {
            assert!(with(line, site, dest).starts_with("403 Another site"), "{site} {line} {dest}");
        }
    }
    let from = |origin| decided(&gate, LOCAL, "POST /", &[("origin", origin)]);
    assert_eq!([from("null"), from("http://localhost")], ["allowed"; 2]);
    assert!(from("http://localhost:81").starts_with("403"));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(32), ..ProptestConfig::default() })]

    #[test]
    fn a_known_name_inside_another_is_not_known(
        host in r"[a-z\[\]:@.]{0,3}(localhost|127\.0\.0\.1|n1\.lan|\[::1\])[a-z\[\]:@.]{1,4}(:80)?",
    ) {
        prop_assert!(house(None, None).unknown_host(&host).is_some());
    }
}
