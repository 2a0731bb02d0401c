//! Passwords, keyboard-interactive prompts, one-time codes, and logins in two steps.

use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::FutureExt;
use secrecy::SecretString;
use skep_ssh::{AskSecret, ConnectFailure, Options, Question, Target, connect};

use crate::support::sshd::{self, EXPIRED_USER, PASSWORD, Sshd, USER};
use crate::support::{self};
use crate::{KEYS_ONLY, refusal, target, trusting};

/// A user who gives these answers one after the other, and none after the last.
#[derive(Clone)]
pub(crate) struct Answers {
    answers: Vec<String>,
    delay: Duration,
    asked: Arc<Mutex<Vec<Question>>>,
}

impl Answers {
    pub(crate) fn new(answers: &[&str]) -> Self {
        let answers = answers.iter().map(|answer| (*answer).to_owned()).collect();
        Self { answers, delay: Duration::ZERO, asked: Arc::default() }
    }

    /// The same, who takes this long over each.
    pub(crate) fn after(self, delay: Duration) -> Self {
        Self { delay, ..self }
    }

    /// New hosts are trusted, and this user is asked.
    pub(crate) fn options(&self) -> Options {
        let user = self.clone();
        let ask: AskSecret = Arc::new(move |question| {
            let mut asked = user.asked.lock().unwrap();
            let answer = user.answers.get(asked.len()).cloned();
            asked.push(question);
            let delay = user.delay;
            async move {
                tokio::time::sleep(delay).await;
                answer.map(SecretString::from)
            }
            .boxed()
        });
        Options { ask_secret: Some(ask), ..trusting() }
    }

    pub(crate) fn questions(&self) -> Vec<Question> {
        self.asked.lock().unwrap().clone()
    }

    pub(crate) fn prompts(&self) -> Vec<String> {
        self.questions().into_iter().map(|question| question.prompt).collect()
    }
}

/// A login by password only, on a server that runs as root.
pub(crate) fn by_password(server: &Sshd, user: &str, password: &str) -> Target {
    Target {
        user: user.into(),
        keys: Vec::new(),
        password: Some(SecretString::from(password)),
        ..target(server)
    }
}

/// A login about which nothing is known but the user.
fn by_asking(server: &Sshd) -> Target {
    Target { password: None, ..by_password(server, USER, "") }
}

/// A limit that a login without questions keeps, even on a busy computer.
pub(crate) const SHORT_LOGIN: Duration = Duration::from_secs(5);

/// Clearly longer than that limit.
pub(crate) const SLOW_ANSWER: Duration = Duration::from_secs(8);

/// The setting that makes a server hang up after [`SHORT_LOGIN`].
pub(crate) fn short_grace_time() -> String {
    format!("LoginGraceTime {}\n", SHORT_LOGIN.as_secs())
}

const KEYBOARD_ONLY: &str = "PasswordAuthentication no\nKbdInteractiveAuthentication yes\n";
const PASSWORD_ONLY: &str = "PasswordAuthentication yes\nKbdInteractiveAuthentication no\n";

#[tokio::test]
async fn the_password_logs_in_by_either_method() {
    if !sshd::has_passwords() {
        return;
    }
    for config in [PASSWORD_ONLY, KEYBOARD_ONLY] {
        let Some(server) = Sshd::start_with(config) else { return };
        let session = connect(&by_password(&server, USER, PASSWORD), &trusting()).await;
        let session = session.unwrap_or_else(|error| panic!("{config}: {error}"));
        let output = session.run("id -un", b"").await.unwrap();
        assert_eq!(output.stdout, format!("{USER}\n").into_bytes());
    }
}

#[tokio::test]
async fn a_wrong_password_is_refused_and_never_shown() {
    if !sshd::has_passwords() {
        return;
    }
    let Some(server) = Sshd::start_with(PASSWORD_ONLY) else { return };
    let target = by_password(&server, USER, "wrong-secret");
    let error = refusal(&target, &trusting()).await;
    assert!(error.to_string().contains("tried: password: refused"), "{error}");
    for text in [error.to_string(), format!("{error:?}"), format!("{target:?}")] {
        assert!(!text.contains("wrong-secret"), "{text}");
    }
}

#[tokio::test]
async fn two_step_logins_take_key_and_password() {
    if !sshd::has_passwords() {
        return;
    }
    for order in ["publickey,password", "password,publickey"] {
        let config = format!("{PASSWORD_ONLY}AuthenticationMethods {order}\n");
        let Some(server) = Sshd::start_with(&config) else { return };
        let both = Target { keys: vec![server.path("client")], ..by_password(&server, USER, PASSWORD) };
        connect(&both, &trusting()).await.unwrap_or_else(|error| panic!("{order}: {error}"));
        let (typed, answers) = (Target { password: None, ..both }, Answers::new(&["mistyped", PASSWORD]));
        connect(&typed, &answers.options()).await.unwrap_or_else(|error| panic!("{order}: {error}"));
        let error = refusal(&typed, &trusting()).await;
        assert!(matches!(*error.cause, ConnectFailure::AuthFailed { .. }), "{error}");
    }
}

#[tokio::test]
async fn an_expired_password_is_told_whichever_way_one_logs_in() {
    if !sshd::has_passwords() {
        return;
    }
    for config in [PASSWORD_ONLY, KEYBOARD_ONLY] {
        let Some(server) = Sshd::start_with(config) else { return };
        let password = by_password(&server, EXPIRED_USER, PASSWORD);
        let key = Target { keys: vec![server.path("client")], password: None, ..password.clone() };
        for target in [password, key] {
            let error = refusal(&target, &trusting()).await;
            assert!(matches!(*error.cause, ConnectFailure::PasswordExpired { .. }), "{config}: {error}");
        }
    }
}

#[tokio::test]
async fn a_host_that_is_still_booting_is_worth_another_try() {
    // What pam_nologin prints goes through the same banner.
    let Some(server) = Sshd::start() else { return };
    let banner = server.path("banner");
    std::fs::write(&banner, "System is booting up. Unprivileged users are not permitted to log in yet.\n")
        .unwrap();
    let Some(server) = Sshd::start_with(&format!("Banner {}\n", banner.display())) else { return };
    let error = refusal(&Target { keys: Vec::new(), ..target(&server) }, &trusting()).await;
    assert!(error.is_transient() && !crate::is_unreachable(&error), "{error}");
}

#[tokio::test]
async fn a_password_is_asked_for_once_for_all_hosts() {
    if !sshd::has_passwords() {
        return;
    }
    let mut servers = Vec::new();
    for config in [PASSWORD_ONLY, KEYBOARD_ONLY, PASSWORD_ONLY] {
        let Some(server) = Sshd::start_with(config) else { return };
        servers.push(server);
    }
    let answers = Answers::new(&[PASSWORD]);
    let options = answers.options();
    let targets: Vec<_> = servers.iter().map(by_asking).collect();
    let logins = targets.iter().map(|target| connect(target, &options));
    for session in futures_util::future::join_all(logins).await {
        session.unwrap_or_else(|error| panic!("{error}"));
    }
    assert_eq!(answers.prompts(), [format!("Password of {USER} (for n1 and each host that asks for it): ")]);
    assert!(!answers.questions()[0].echo);

    // A key that the server takes comes first, and a server that takes no password is not asked about one.
    let silent = Answers::new(&[]);
    let by_key = Target { keys: vec![servers[0].path("client")], ..by_asking(&servers[0]) };
    connect(&by_key, &silent.options()).await.expect("a session by key");
    let Some(server) = Sshd::start_with(KEYS_ONLY) else { return };
    let error = refusal(&by_asking(&server), &silent.options()).await;
    assert!(error.to_string().contains("tried: keys: there is none to offer; make a key"), "{error}");
    assert_eq!(silent.prompts(), Vec::<String>::new());
}

#[tokio::test]
async fn a_mistyped_password_is_asked_for_again_once_for_all_hosts() {
    if !sshd::has_passwords() {
        return;
    }
    let (Some(one), Some(other)) = (Sshd::start_with(PASSWORD_ONLY), Sshd::start_with(KEYBOARD_ONLY)) else {
        return;
    };
    let targets = [by_asking(&one), Target { node: "n2".into(), ..by_asking(&other) }];
    let answers = Answers::new(&["mistyped", PASSWORD]);
    let options = answers.options();
    for session in
        futures_util::future::join_all(targets.iter().map(|target| connect(target, &options))).await
    {
        session.unwrap_or_else(|error| panic!("{error}"));
    }
    let prompts = answers.prompts();
    let again = format!("does not accept that. Password of {USER}: ");
    assert!(prompts.len() == 2 && prompts[1].ends_with(&again), "{prompts:?}");

    let never_right = Answers::new(&["one", "two", "three", PASSWORD]);
    refusal(&targets[0], &never_right.options()).await;
    assert_eq!(never_right.prompts().len(), 3);
}

#[tokio::test]
async fn a_password_that_nobody_knows_is_told_with_each_way_out() {
    if !sshd::has_passwords() {
        return;
    }
    let Some(server) = Sshd::start_with(PASSWORD_ONLY) else { return };
    let told = |tried: &str, help: &str| {
        format!(
            "n1: cannot log in as {USER} on 127.0.0.1 port {}: the host refuses the login (it accepts publickey, password); tried: keys: there is none to offer; {tried}; make a key (`ssh-keygen -t ed25519`), or name yours as `key` in the inventory{help}",
            server.port
        )
    };
    for (options, tried, help) in [
        (
            trusting(),
            "password: none is known, and skep cannot ask you for one",
            "; or give `password` a source in the inventory, or run skep on a terminal",
        ),
        (Answers::new(&[]).options(), "password: none was given", ""),
        (
            Answers::new(&["wrong-secret"]).options(),
            "password: refused",
            "; or run skep again and retype the password",
        ),
    ] {
        let error = refusal(&by_asking(&server), &options).await;
        assert_eq!(error.to_string(), told(tried, help));
    }
}

/// A password, and a code of six or eight digits from an authenticator after it.
const PASSWORD_AND_CODE: &str = "
auth required pam_unix.so
auth required pam_google_authenticator.so secret={dir}/codes user=root
account required pam_permit.so
session required pam_permit.so
";
const CODE_ONLY: &str = "
auth required pam_google_authenticator.so secret={dir}/codes user=root
account required pam_permit.so
session required pam_permit.so
";

/// A server whose logins go through this PAM configuration, and that takes each of two codes once.
fn with_codes(config: &str, pam: &str) -> Option<Sshd> {
    const MODULE: &str = "security/pam_google_authenticator.so";
    if !sshd::has_passwords() {
        return None;
    }
    let folders = ["/lib", "/lib/x86_64-linux-gnu", "/lib/aarch64-linux-gnu"];
    let has_module = || folders.iter().any(|dir| Path::new(dir).join(MODULE).exists());
    if !support::packages::has("libpam-google-authenticator", has_module) {
        return None;
    }
    let server = Sshd::start_with_pam(config, Some(pam))?;
    let codes = server.path("codes");
    std::fs::write(&codes, "AAAAAAAAAAAAAAAA\n\" TOTP_AUTH\n12345678\n87654321\n").unwrap();
    std::fs::set_permissions(&codes, std::os::unix::fs::PermissionsExt::from_mode(0o400)).unwrap();
    Some(server)
}

#[tokio::test]
async fn a_code_besides_the_password_is_asked_for_each_time() {
    let Some(server) = with_codes(KEYBOARD_ONLY, PASSWORD_AND_CODE) else { return };
    let known = by_password(&server, USER, PASSWORD);
    let answers = Answers::new(&["12345678", PASSWORD, "87654321"]);
    let options = answers.options();
    connect(&known, &options).await.expect("a session by password and code");
    connect(&by_asking(&server), &options).await.expect("a session by answers alone");
    let code = "n1 asks: Verification code: ".to_owned();
    let password = format!("Password of {USER} (for n1 and each host that asks for it): ");
    assert_eq!(answers.prompts(), [code.clone(), password, code]);

    let question = "Verification code:";
    for (options, why) in [
        (
            trusting(),
            format!(
                "the server asks `{question}`, and skep cannot ask you for the answer; run skep on a terminal, without --json and --quiet, and answer there"
            ),
        ),
        (
            Answers::new(&[]).options(),
            format!("the server asks `{question}`, and no answer was given; check user and keys"),
        ),
        (
            Answers::new(&["11111111"]).options(),
            "refused; check the source of `password` in the inventory".into(),
        ),
    ] {
        let error = refusal(&known, &options).await;
        assert!(error.to_string().contains(&format!("tried: keyboard-interactive: {why}")), "{error}");
    }
}

#[tokio::test]
async fn two_steps_may_be_a_key_and_a_code() {
    let config = format!("{KEYBOARD_ONLY}AuthenticationMethods publickey,keyboard-interactive\n");
    let Some(server) = with_codes(&config, CODE_ONLY) else { return };
    let both = Target { keys: vec![server.path("client")], ..by_asking(&server) };
    let answers = Answers::new(&["12345678"]);
    connect(&both, &answers.options()).await.expect("a session by key and code");
    assert_eq!(answers.prompts(), ["n1 asks: Verification code: "]);

    let error = refusal(&both, &trusting()).await;
    let expected = format!(
        "the host refuses the login (it accepts keyboard-interactive); tried: key {} (ssh-ed25519 {}): accepted as one step of several; keyboard-interactive: none is known, and skep cannot ask you for one; give `password` a source in the inventory, or run skep on a terminal",
        server.path("client").display(),
        sshd::fingerprint(&server.path("client")),
    );
    assert!(error.to_string().ends_with(&expected), "{error}");
}

#[tokio::test]
async fn an_answer_that_comes_too_late_is_told() {
    let Some(server) = with_codes(&format!("{KEYBOARD_ONLY}{}", short_grace_time()), PASSWORD_AND_CODE)
    else {
        return;
    };
    let known = by_password(&server, USER, PASSWORD);
    let slow = Answers::new(&["12345678"]).after(SLOW_ANSWER);
    let error = refusal(&known, &slow.options()).await.to_string();
    let expected = "the server closed the connection after it had asked `Verification code:`";
    assert!(error.contains(expected) && error.contains("`--forks 1`"), "{error}");
}

#[tokio::test]
async fn a_banner_in_another_encoding_gets_the_blame_and_not_the_key() {
    let Some(mut server) = Sshd::start() else { return };
    let banner = server.path("banner");
    std::fs::write(&banner, b"K\xfcche\n").unwrap();
    server.restart_with(&format!("Banner {}\n", banner.display()));
    let help = refusal(&target(&server), &trusting()).await.help();
    assert_eq!(help, "convert the file that `Banner` names in the host's sshd_config to UTF-8");
    std::fs::write(&banner, "Küche\n").unwrap();
    connect(&target(&server), &trusting()).await.expect("a session");
}
