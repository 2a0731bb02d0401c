//! `skep serve` with real git servers and a real registry.

mod data;
mod local;
mod pushes;
mod standby;
mod truth;
mod updates;
pub(crate) mod watch;

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use skep_agent::host::hex;

use crate::support::{Bench, Run, Test, controller};

pub(crate) fn trials() -> Vec<Test> {
    let own: Vec<Test> = vec![
        ("serve_deploys_pushes_and_survives_kills", pushes::pushes),
        ("serve_stands_by_and_takes_over", standby::standby),
        ("the_login_of_serve_only_reads", standby::login),
        ("serve_says_deployed_only_if_the_commit_runs", truth::truth),
        ("serve_waits_for_independent_stacks_together", truth::together),
        ("serve_calls_no_work_of_skep_a_change_by_hand", truth::own_work),
        ("the_login_of_serve_is_never_left_with_an_account", standby::account),
        ("only_one_manager_acts_after_the_first_has_booted_last", standby::late_boot),
        ("serve_follows_an_import_and_never_adds_a_writer", truth::imports),
        ("serve_updates_only_what_is_new_and_removes_replaced_images", updates::updates),
        ("serve_starts_nothing_without_its_pin_and_adds_no_second_writer", data::pins_and_writers),
    ];
    [own, watch::trials()].concat()
}

/// A program that runs until it is asked to stop.
pub(crate) const IDLE: &str = "echo started; trap exit TERM; sleep 9999 & wait";
/// Makes the image `$1`, with a shell and this text in `/version`.
const IMAGE: &str = "cd /; echo $2 >version; p='bin/sh bin/sleep bin/cat'
    tar -ch version $p $(ldd $p | grep -o '/lib[^ ]*' | sort -u) 2>/dev/null |
    docker import -c 'ENV PATH=/bin' -c 'ENTRYPOINT [\"sh\", \"-c\"]' - $1 >/dev/null";
/// Most of what the start of a task costs goes into its network. So services that need none use that of their node.
pub(crate) const ON_HOST: &str = "networks: [host]";
pub(crate) const HOST_NETWORK: &str = "networks: {host: {external: true}}\n";
const PUSH: &str = r#"{"ref":"refs/heads/main","after":"1a","repository":{"full_name":"home/stacks"}}"#;

/// A lab, and the user's folder with the inventory.
pub(crate) struct House {
    pub(crate) bench: Bench,
}

impl Drop for House {
    fn drop(&mut self) {
        for node in self.bench.lab().nodes().iter().filter(|_| std::thread::panicking()) {
            let script = "journalctl -u skep-serve -u outer -n 40 --no-pager; timeout 5 docker logs outer";
            let Ok(output) = self.bench.lab().enter(&node.name, &["sh", "-c", script]) else { continue };
            eprintln!("{}", String::from_utf8_lossy(&[output.stdout, output.stderr].concat()));
        }
    }
}

impl House {
    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        let path = self.bench.file(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    /// The user's folder may also have logins to registries, and the program for the manager.
    pub(crate) fn skep(&self, words: &str) -> Run {
        let (mut skep, folder) = (self.bench.command(&[]), self.bench.file(""));
        skep.env("DOCKER_CONFIG", &folder).arg("--agent-dir").arg(&folder).args(words.split(' '));
        Run::of(&skep.stdin(Stdio::null()).output().unwrap())
    }

    /// Copies a file with its mode to a node, without the cost of SSH.
    fn put(&self, from: &Path, node: &str, to: &str) {
        fs::copy(from, self.bench.path_on(node, to)).unwrap();
    }

    /// Gives a node skep as `/usr/bin/skep`.
    pub(crate) fn put_skep(&self, node: &str) {
        let skep = controller();
        self.put(&skep, node, "/usr/bin/skep");
        let agent = skep.with_file_name("skep-agent");
        if agent.is_file() {
            self.put(&agent, node, "/usr/bin/skep-agent");
        }
    }

    pub(crate) fn image(&self, node: &str, name: &str, version: &str) {
        self.bench.on(node, &format!("set -- {name} {version}; {IMAGE}"));
    }

    /// Makes an empty repository on n1.
    pub(crate) fn repository(&self) {
        self.bench.on(
            "n1",
            "set -e; useradd -m -d /srv/git git; git init -q --bare /srv/git/home/stacks.git; chown -R git /srv/git
             git config --global safe.directory '*'; git config --global user.name skep
             git config --global user.email skep@example.net; git init -q -b main /srv/work",
        );
    }

    /// Commits these files of the user's folder, and pushes. Returns the commit.
    pub(crate) fn push(&self, names: &[&str]) -> String {
        let mut script = "set -e; cd /srv/work\n".to_owned();
        for name in names {
            let content = STANDARD.encode(fs::read(self.bench.file(name)).unwrap());
            script += &format!("mkdir -p $(dirname {name}); echo {content} | base64 -d >{name}\n");
        }
        script += "git add -A; git commit -q --allow-empty -m '$(touch /run/skep-serve/ran) {{ 7*7 }}'
            git push -qf /srv/git/home/stacks.git main; chown -R git /srv/git; git rev-parse HEAD";
        self.bench.on("n1", &script).trim().to_owned()
    }

    /// The line of `skep serve webhook` that has this word, from the word on.
    pub(crate) fn webhook(&self, word: &str) -> String {
        let printed = self.skep("serve webhook").exits(0).stdout;
        printed[printed.find(word).unwrap()..].lines().next().unwrap().to_owned()
    }

    /// Sends a request, and returns the status of the answer. None if there is no answer.
    fn send(&self, node: &str, head: &str, body: &str) -> Option<u16> {
        self.send_to(node, 9327, head, body)
    }

    pub(crate) fn send_to(&self, node: &str, port: u16, head: &str, body: &str) -> Option<u16> {
        let mut stream = TcpStream::connect((self.bench.address(node), port)).ok()?;
        stream.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
        stream.write_all(format!("{head}\r\nhost: skep\r\n\r\n{body}").as_bytes()).ok()?;
        let mut answer = [0; 12];
        stream.read_exact(&mut answer).ok()?;
        String::from_utf8_lossy(&answer[9..]).parse().ok()
    }

    /// Sends a webhook as GitHub does.
    fn hook(&self, node: &str, secret: &str, body: &str) -> Option<u16> {
        let sum = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), body.as_bytes());
        let headers = format!("x-github-event: push\r\nx-hub-signature-256: sha256={}", hex(sum.as_ref()));
        self.send(node, &format!("POST /hook HTTP/1.1\r\n{headers}\r\ncontent-length: {}", body.len()), body)
    }

    /// Waits until a task of a service on n1 has this text in its files. `docker exec` would cost far more than /proc.
    pub(crate) fn shows(&self, service: &str, files: &str, text: &str) {
        let task = format!("$(grep -las ': {service}[;]' /proc/[0-9]*/cmdline | head -1)");
        let script =
            format!("t={task}; for file in {files}; do cat ${{t%/*}}/root$file; done 2>/dev/null; true");
        self.bench.settles_within(Duration::from_secs(180), "n1", &script, text);
    }

    pub(crate) fn inspect(&self, service: &str, format: &str) -> String {
        self.bench
            .on("n1", &format!("docker service inspect {service} -f '{{{{{format}}}}}'"))
            .trim()
            .to_owned()
    }
}

/// A service of the stack `web` that runs on n1. Its command begins with its name.
pub(crate) fn service(name: &str, image: &str, rest: &str) -> String {
    let deploy = "placement: {constraints: [node.hostname == n1]}, restart_policy: {delay: 1s}, \
                  update_config: {failure_action: rollback, monitor: 3s}, rollback_config: {monitor: 1s}";
    let command = format!(": web_{name}; [ $$(cat /version) != broken ] || exit 1; {IDLE}");
    format!("  {name}: {{image: '{image}', command: ['{command}'], deploy: {{{deploy}}}, {rest}}}\n")
}
