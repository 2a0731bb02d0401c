//! Runs skep with the files of a recording, at its time, and with servers in the place of its nodes.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpSocket, TcpStream};
use tokio::process::Command;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::answers::Answers;
use crate::judge::Run;
use crate::scenes::Scene;
use crate::server::{self, Node};

pub(crate) fn fake_time() -> PathBuf {
    format!("/usr/lib/{}-linux-gnu/faketime/libfaketime.so.1", std::env::consts::ARCH).into()
}

pub(crate) fn program() -> PathBuf {
    std::env::var_os("SKEP_TEST_CONTROLLER").unwrap_or_else(|| env!("CARGO_BIN_EXE_skep").into()).into()
}

/// Nobody answers its question, so it ends with its plan.
pub(crate) async fn run(scene: &Scene, answers: &Arc<Answers>, command: &str) -> Run {
    let recording = &answers.recording;
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    for (name, content) in &recording.files {
        write(&home.join(name), content);
    }
    write_key(home);
    // No program is sent, and skep would take long for the sums of the real ones.
    for program in ["skep-agent-x86_64", "skep-agent-aarch64", "skep-x86_64", "skep-aarch64"] {
        write(&home.join("programs").join(program), program);
    }
    let age = if recording.lab.is_some() { 0 } else { jiff::Timestamp::now().as_second() - recording.at };
    let _servers = start_servers(scene, answers, age, home).await;

    let words =
        command.split(' ').map(|word| word.strip_prefix('@').map_or(word, |node| &recording.addresses[node]));
    let mut skep = Command::new(program());
    skep.args(words).args(["--json", "--wait=0", "--agent-dir=programs", "--accept-new-host-keys"]);
    skep.current_dir(home).env_clear().env("HOME", home).env("PATH", home).stdin(Stdio::null());
    skep.env("LD_PRELOAD", fake_time())
        .env("FAKETIME", format!("{:+}", -age))
        .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    let ended = timeout(Duration::from_secs(300), skep.kill_on_drop(true).output()).await;
    Run::of(&ended.expect(command).unwrap())
}

pub(crate) fn write_key(home: &Path) {
    let key = server::key("user");
    write(&home.join(".ssh/id_ed25519"), key.to_openssh(Default::default()).unwrap().as_bytes());
    write(&home.join(".ssh/id_ed25519.pub"), key.public_key().to_openssh().unwrap());
}

pub(crate) fn write(path: &Path, content: impl AsRef<[u8]>) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content).unwrap();
    fs::set_permissions(path, fs::Permissions::from_mode(0o600)).unwrap();
}

/// The configuration of SSH leads the address of each node to loopback.
async fn start_servers(scene: &Scene, answers: &Arc<Answers>, age: i64, home: &Path) -> JoinSet<()> {
    let mut servers = JoinSet::new();
    let mut config = String::new();
    for (name, address) in &answers.recording.addresses {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let own = socket.local_addr().unwrap();
        config += &format!("Host {address}\nHostName 127.0.0.1\nPort {}\n", own.port());
        if scene.off.contains(&name.as_str()) {
            config += "ConnectTimeout 1\n";
            // A port with a full queue is as silent as a machine that is off.
            let full = (socket.listen(0).unwrap(), TcpStream::connect(own).await.unwrap());
            servers.spawn(async {
                let _kept = full;
                std::future::pending().await
            });
        } else {
            config += "ConnectTimeout 60\n";
            servers.spawn(
                Node { name: name.clone(), answers: Arc::clone(answers), age }
                    .listen(socket.listen(16).unwrap()),
            );
        }
    }
    write(&home.join(".ssh/config"), config);
    servers
}
