//! What each kind of target gets.

use std::sync::Arc;
use std::time::Duration;

use skep_inventory::notify::{Address, ShellCommand, Target};
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::{self, ServerConfig};

use super::server::{Received, Server, open};
use super::*;
use crate::notify::request::Envelope;
use crate::notify::signature::{Proof, Secrets};

const SECRET: &str = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
const ADDRESSES: [&str; 8] = [
    "ntfy+http://pi:hunter2%40@HOST/hunter2",
    "ntfy+http://tk_hunter2@HOST/sub/home",
    "gotify+http://HOST/push/hunter2",
    "discord+http://HOST/api/webhooks/1/hunter2?thread_id=2",
    "slack+http://HOST/services/T/B/hunter2",
    "telegram+http://HOST/1:hunter2/-100",
    "matrix+http://hunter2@HOST/!room:home.lan",
    "http://HOST/hunter2#whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
];

async fn tell(settings: &NotifySettings, problems: &[Problem]) -> Result<(), String> {
    let (folder, mut line) = (tempfile::tempdir().unwrap(), Timeline::default());
    line.problems.extend(problems.iter().map(|problem| (0..DAY, problem.clone())));
    let mut notifier = open(settings, &folder);
    assert_eq!(notifier.step(&line.look(0)).await, []);
    notifier.step(&line.look(5 * MINUTE)).await.remove(0).result
}

async fn request(address: &str, problems: &[Problem]) -> Received {
    let server = Server::start().await;
    tell(&server.settings(address), problems).await.unwrap();
    server.take().remove(0)
}

#[tokio::test]
async fn each_service_gets_its_own_form() {
    let mut text = String::new();
    for address in ADDRESSES {
        let Received { head, body } = request(address, &[down("n2")]).await;
        text += &format!("# {address}\n{} {}\n", head.method, head.uri);
        for (name, value) in
            head.headers.iter().filter(|(name, _)| !["host", "user-agent"].contains(&name.as_str()))
        {
            text += &format!("{name}: {}\n", value.to_str().unwrap());
        }
        text += &format!("{}\n\n", String::from_utf8_lossy(&body));
    }
    insta::assert_snapshot!("requests", text);
}

#[tokio::test]
async fn a_webhook_is_signed_as_skep_itself_checks_it() {
    let Received { head, body } = request(ADDRESSES[7], &[down("n2")]).await;
    let proof = Proof { headers: &head.headers, body: &body, payload: b"", in_url: "" };
    assert_eq!(Secrets::read(SECRET).unwrap().check(&proof, MONDAY + 5 * MINUTE), Ok(()));
    assert!(!request("http://HOST/", &[down("n2")]).await.head.headers.contains_key("webhook-signature"));
}

#[tokio::test]
async fn text_from_the_cluster_stays_text() {
    let state = "@everyone <!channel> **a** [b](http://c) &\u{1b}\u{202e}\nNext: http://pi:hunter2@d";
    let problems = [of_service(NoTask, "db_main", state, &[])];
    let discord = request(ADDRESSES[3], &problems).await.json()["content"].to_string();
    assert!(discord.contains(r"\\@everyone \\<!channel\\> \\*\\*a\\*\\* \\[b\\](http://c)"), "{discord}");
    let slack = request(ADDRESSES[4], &problems).await.json()["text"].to_string();
    assert!(slack.contains("&lt;!channel&gt; **a** [b](http://c) &amp; Next: http://***@d\\n"), "{slack}");
}

#[tokio::test]
async fn long_texts_are_cut_between_characters() {
    let long = |name| of_service(NoTask, name, &"🐝".repeat(5000), &[]);
    let problems = ["a_1", "a_2", "a_3", "a_4", "a_5", "a_6", "a_7"].map(long);
    for (address, key, limit) in
        [(0, "message", 4096), (3, "content", 2000), (4, "text", 3000), (5, "text", 4096)]
    {
        let body = request(ADDRESSES[address], &problems).await.json();
        let text = body[key].as_str().unwrap();
        assert!(text.len() <= limit && text.contains("🐝…"), "{address}: {}", text.len());
    }
    let one = request(ADDRESSES[3], &problems[..1]).await.json()["content"].to_string();
    assert!(one.contains("Next: see"), "{one}");
}

#[tokio::test]
async fn errors_have_no_secret_even_if_the_server_repeats_it() {
    let server = Server::start().await;
    for address in ADDRESSES {
        server.answer(404, &[], "Cannot POST /hunter2");
        server.answer(302, &[("location", "/hunter2")], "");
        server.cut();
        for cause in
            ["404 Not Found; check the address", "302 Found; skep follows no", "127.0.0.1: connection closed"]
        {
            let error = tell(&server.settings(address), &[down("n2")]).await.unwrap_err();
            assert!(error.contains(cause) && !error.contains("hunter2"), "{error}");
        }
    }
}

#[tokio::test]
#[expect(deprecated, reason = "the provider of the client")]
async fn a_failure_of_tls_says_why() {
    let fixture = |name| {
        std::fs::read(format!(
            "{}/tests/fixtures/notify/{name}.der",
            concat!(env!("CARGO_MANIFEST_DIR"), "/../..")
        ))
        .unwrap()
    };
    for (name, cause) in [
        ("untrusted", "install the package ca-certificates"),
        ("expired", "has expired, or the clock of this computer is wrong"),
        ("early", "is not valid yet, or the clock of this computer is wrong"),
    ] {
        let config = ServerConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let config = config.with_single_cert(vec![fixture(name).into()], fixture("key").try_into().unwrap());
        let acceptor = TlsAcceptor::from(Arc::new(config.unwrap()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = Address::read(&format!("https://{}/hunter2", listener.local_addr().unwrap())).unwrap();
        tokio::spawn(async move { acceptor.accept(listener.accept().await.unwrap().0).await.is_ok() });
        let settings = NotifySettings { targets: vec![Target::Url(address)], ..NotifySettings::default() };
        let error = tell(&settings, &[down("n2")]).await.unwrap_err();
        assert!(error.contains(cause) && !error.contains("hunter2"), "{error}");
    }
}

#[tokio::test]
async fn a_command_reads_the_message() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("message");
    let settings = |command: String| NotifySettings {
        targets: vec![Target::Command(ShellCommand(command))],
        ..NotifySettings::default()
    };
    let command = format!("(echo \"$SKEP_URGENT $SKEP_TITLE\"; cat) >'{}'", file.display());
    tell(&settings(command), &[down("$(n2)")]).await.unwrap();
    let text = std::fs::read_to_string(file).unwrap();
    assert!(
        text.starts_with("1 home: $(n2) is down\nhome: $(n2) is down\n$(n2) is down, not ready\n"),
        "{text}"
    );

    let error = tell(&settings("echo hunter2 >&2; exit 3".into()), &[down("n2")]).await.unwrap_err();
    assert_eq!(error, "it ended with exit status: 3; run it yourself to see why");
}

#[tokio::test]
async fn a_command_that_hangs_is_given_up() {
    let mut line = Timeline::default();
    line.add(0, DAY, down("n2"));
    let messages = line.replay(&mut Decider::default(), &NotifySettings::default(), [0, 300].into_iter());
    let envelope =
        Envelope { message: &messages[0], cluster: "home", page: None, now: Timestamp::UNIX_EPOCH };
    let result = crate::notify::send::run("sleep 600 | cat", &envelope, Duration::from_millis(50)).await;
    assert_eq!(result.unwrap_err(), "it did not end within 50ms");
}
