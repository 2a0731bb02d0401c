//! Servers that allow only one algorithm. Each is a feature of russh, or in a list of skep, and is lost easily.

use skep_ssh::{ConnectFailure, connect};

use crate::support::sshd::Sshd;
use crate::{refusal, target, trusting};

#[tokio::test]
async fn one_safe_algorithm_in_common_is_enough() {
    let Some(mut server) = Sshd::start() else { return };
    for only in [
        "KexAlgorithms curve25519-sha256",
        "KexAlgorithms curve25519-sha256@libssh.org",
        "KexAlgorithms ecdh-sha2-nistp256",
        "KexAlgorithms ecdh-sha2-nistp384",
        "KexAlgorithms ecdh-sha2-nistp521",
        "KexAlgorithms diffie-hellman-group-exchange-sha256",
        "KexAlgorithms diffie-hellman-group14-sha256",
        "KexAlgorithms diffie-hellman-group16-sha512",
        "KexAlgorithms diffie-hellman-group18-sha512",
        "Ciphers aes256-gcm@openssh.com",
        "Ciphers chacha20-poly1305@openssh.com",
        "Ciphers aes128-ctr\nMACs hmac-sha2-256",
        "Ciphers aes256-ctr\nMACs hmac-sha2-512-etm@openssh.com",
    ] {
        server.restart_with(&format!("{only}\n"));
        let session = connect(&target(&server), &trusting()).await;
        session.unwrap_or_else(|error| panic!("{only}: {error}")).close().await;
    }
}

#[tokio::test]
async fn weak_algorithms_are_refused_and_the_advice_ends_that() {
    let Some(mut server) = Sshd::start() else { return };
    for (only, option) in [
        ("KexAlgorithms diffie-hellman-group14-sha1", "KexAlgorithms"),
        ("Ciphers aes256-cbc", "Ciphers"),
        ("Ciphers aes128-ctr\nMACs hmac-sha1", "MACs"),
    ] {
        server.restart_with(&format!("{only}\n"));
        let error = refusal(&target(&server), &trusting()).await;
        assert!(matches!(*error.cause, ConnectFailure::NoCommonAlgorithm { .. }), "{only}: {error}");
        let help = error.help();
        let named = Vec::from_iter(help.split('`').skip(1).step_by(2));
        assert_eq!(named[1], option, "{help}");
        server.restart_with(&format!("{only},{}\n", named[0]));
        connect(&target(&server), &trusting()).await.expect("a session").close().await;
    }
}
