//! Where `skep serve` keeps its files on a node, and their names.

/// Its unit.
pub const UNIT: &str = "skep-serve.service";
/// The folder with its settings and keys.
pub const SETTINGS_FOLDER: &str = "/etc/skep/serve";
/// The folder with the journal and the copy of the repository. The unit's `StateDirectory` makes it.
pub const STATE_FOLDER: &str = "/var/lib/skep-serve";
/// The folder in memory. Decrypted files are never written anywhere else. The unit's `RuntimeDirectory` makes it.
pub const RUNTIME_FOLDER: &str = "/run/skep-serve";
/// Where files wait until all have arrived. Only root can enter it.
pub const NEW_FOLDER: &str = "/var/lib/skep-serve-new";
/// The agent with which it reads a node.
pub const AGENT: &str = "/usr/local/lib/skep/skep-agent";
/// A file that exists while it may have a login to a node. Each run reads this file anyway, so it finds a forgotten
/// login without asking the node again.
pub const LOGIN_NOTE: &str = "/etc/skep/serve-login";

/// The words that stand for these places in the unit and in scripts.
pub const PLACES: [(&str, &str); 8] = [
    ("@UNIT@", "/etc/systemd/system/skep-serve.service"),
    ("@SETTINGS@", SETTINGS_FOLDER),
    ("@PROGRAMS@", "/usr/local/lib/skep/serve"),
    ("@STATE@", STATE_FOLDER),
    ("@RUNTIME@", RUNTIME_FOLDER),
    ("@NEW@", NEW_FOLDER),
    ("@AGENT@", AGENT),
    ("@LOGIN_NOTE@", LOGIN_NOTE),
];

/// The key with which it logs in to the nodes, and its public part. sshd obeys only the first line that has a key, and
/// the repository may be on a node. So this is not the deploy key.
pub const LOGIN_KEY: [&str; 2] = ["login-key", "login-key.pub"];
/// The deploy key and the secret of webhooks. A node makes them once, and all others get copies.
pub const GENERATED: [&str; 3] = ["key", "key.pub", "secret"];
/// The file with the [`KnownNode`](super::KnownNode)s.
pub const NODES_FILE: &str = "nodes.json";
/// The file in the runtime folder that exists while the git server refuses the key of the node.
pub const KEY_REFUSED: &str = "key-refused";
/// The file with those of `serve.files`: their contents in Base64, by their paths.
pub const GIVEN_FILES: &str = "files.json";
/// The file with the targets of messages, and their secrets.
pub const NOTIFY_FILE: &str = "notify.json";
/// The file with the hash of the page's password: `scrypt$LOG_N$R$P$SALT$HASH`, both in hexadecimal, without a line end.
pub const PAGE_PASSWORD: &str = "page-password";
/// The file with the secret of the page's proxy, without a line end.
pub const PAGE_PROXY_SECRET: &str = "page-proxy-secret";
/// The name of a file with a node's host keys is this and the node's name.
pub const HOST_KEYS: &str = "known_hosts.";

/// The text of its unit.
pub fn unit_text() -> String {
    with_places(include_str!("skep-serve.service"))
}

/// Replaces the words of [`PLACES`].
pub fn with_places(text: &str) -> String {
    PLACES.iter().fold(text.to_owned(), |text, (word, path)| text.replace(word, path))
}
