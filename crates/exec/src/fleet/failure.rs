//! Why a host has no agent, or has lost it, and what to do about it.

use skep_agent::host::Fault;
use skep_agent::wire::{LockOwner, PROTOCOL};
use skep_inventory::model::NodeName;
use skep_plan::cluster::Obstacle;
use thiserror::Error;

use super::agents::Agents;
use super::denied::Denied;
use super::elevation::Tool;
use super::place::{UnfitFolder, cause, causes};
use super::remote::Status;

/// The architectures that skep supports, as `uname -m` names them.
const SUPPORTED: [&str; 2] = ["aarch64", "x86_64"];

/// How to get a skep whose agents run on all supported hosts.
const SETUP: &str = "run `cargo setup` in a clone of skep's source: it installs a skep with static agents for \
                     aarch64 and x86_64 inside";

/// Why no agent could be started on a host where the login worked.
#[derive(Debug, Error)]
pub enum Bootstrap {
    /// The login did not become root.
    #[error(transparent)]
    Denied(#[from] Denied),
    /// No place can take the agent.
    #[error("there is no place for the agent: {}", causes(.0))]
    NoPlace(Vec<UnfitFolder>),
    /// The command could not be run.
    #[error(transparent)]
    Exec(#[from] skep_ssh::ExecError),
    /// Any other cause, and what to do about it if that is known.
    #[error("{0}")]
    Other(String, Option<String>),
}

impl Bootstrap {
    fn new(cause: impl Into<String>, help: impl Into<String>) -> Self {
        Self::Other(cause.into(), Some(help.into()))
    }

    /// What the user can do about it.
    pub fn help(&self) -> Option<String> {
        match self {
            Self::Denied(denied) => Some(denied.help.clone()),
            Self::NoPlace(places) => places.first().map(UnfitFolder::help),
            Self::Exec(_) => None,
            Self::Other(_, help) => help.clone(),
        }
    }

    /// As a fault of `node`.
    pub(super) fn fault(&self, node: &NodeName) -> Fault {
        Fault { help: self.help(), ..Fault::new(node, self) }
    }

    /// None if the connection was lost.
    pub(super) fn obstacle(&self) -> Option<Obstacle> {
        match self {
            Self::Denied(_) => Some(Obstacle::Root),
            Self::Exec(skep_ssh::ExecError::Lost(_)) => None,
            Self::Exec(skep_ssh::ExecError::PasswordExpired) => Some(Obstacle::Login),
            Self::Exec(_) | Self::NoPlace(_) | Self::Other(..) => Some(Obstacle::Agent),
        }
    }

    /// skep has no agent for this architecture, as `uname -m` names it.
    pub(super) fn unknown_machine(machine: &str, agents: &Agents) -> Self {
        if !SUPPORTED.contains(&machine) {
            return Self::new(
                format!("its architecture is {machine}; skep supports only {}", SUPPORTED.join(" and ")),
                "no build of skep works there; if the processor is a 64-bit ARM or x86, install a system with a \
                 64-bit kernel, else remove the node from the inventory",
            );
        }
        let have: Vec<_> = agents.iter().map(|(machine, _)| machine).collect();
        let have = if have.is_empty() { "no agents" } else { &format!("agents for {}", have.join(" and ")) };
        Self::new(format!("its architecture is {machine}; there are {have}"), SETUP)
    }

    fn lacks(program: &str) -> Self {
        let package = match program {
            "gunzip" => "gzip",
            "perl" => "perl-base",
            _ => "coreutils",
        };
        Self::new(
            format!("the program {program} is missing"),
            format!("run `apt-get install {package}` there"),
        )
    }

    pub(super) fn other_protocol(protocol: u32, version: &str) -> Self {
        Self::new(
            format!("the agent (version {version}) speaks protocol {protocol}, this skep speaks {PROTOCOL}"),
            format!("use agents of the same version as skep: leave out --agent-dir, or {SETUP}"),
        )
    }

    /// Something else came instead of the agent's hello.
    pub(super) fn silent(words: &str) -> Self {
        let help = || format!("this agent needs a newer glibc or other libraries than the host has; {SETUP}");
        let lacks_library = words.contains("GLIBC") || words.contains("not found");
        Self::Other(format!("the agent did not start: {words}"), lacks_library.then(help))
    }

    /// What a line `skep-fail …` of the script means. `unfit` lists the places that cannot take an agent, and `status`
    /// has the messages of the tools. `user` is the login.
    pub(super) fn from_line(
        line: &str,
        user: &str,
        unfit: &[String],
        agents: &Agents,
        status: &Status,
    ) -> Self {
        match line.split_once(' ').unwrap_or((line, "")) {
            ("lacks", tools) => Denied::missing(user, &Vec::from_iter(tools.split(' '))).into(),
            ("machine", "") => Self::lacks("uname"),
            ("machine", machine) => Self::unknown_machine(machine, agents),
            ("tool", program) => Self::lacks(program),
            ("place", _) => Self::NoPlace(unfit.iter().map(|line| UnfitFolder::read(line)).collect()),
            ("checksum", _) => Self::new(
                "the agent arrived damaged: its checksum is wrong",
                "run the same command again; if that fails too, check the host's memory and SD card",
            ),
            ("write", directory) => {
                let place =
                    UnfitFolder { directory: directory.to_owned(), cause: cause(&last_line(&status.stderr)) };
                Self::new(format!("the agent cannot be put into {directory}: {}", place.cause), place.help())
            }
            _ => Self::silent(line),
        }
    }

    /// Why the command ended at `stage` without a line of the script or the agent. `heard` is the last line that came
    /// from something else.
    pub(super) fn from_end(stage: Stage, user: &str, heard: Option<&str>, status: &Status) -> Self {
        let last = last_message(&last_line(&status.stderr), status.code);
        match stage {
            Stage::Login => {
                let said = Some(last_line(&status.stderr)).filter(|line| !line.is_empty());
                let said = said.or(heard.map(printable));
                let code = status.code.map(|code| format!(" (exit code {code})")).unwrap_or_default();
                let help = "check the login's shell there (`getent passwd USER`: nologin and false run nothing), \
                     its start-up files (~/.bashrc may exit or run something else), `ForceCommand` in \
                     sshd_config and `command=` in authorized_keys";
                Self::new(
                    format!("it did not run skep's command: {}", said.map_or(last, |said| said + &code)),
                    help,
                )
            }
            Stage::Elevation(tool) => Denied::by(tool, user, &status.stderr, status.code).into(),
            Stage::Shell | Stage::Script => Self::silent(&last),
        }
    }
}

/// How far a command has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// The login's shell has not begun.
    Login,
    /// The login's shell runs it.
    Shell,
    /// sudo or doas is making it root.
    Elevation(Tool),
    /// The script runs.
    Script,
}

/// A program's last message. If there is none, how the program ended.
pub(super) fn last_message(said: &str, code: Option<u32>) -> String {
    match (said, code) {
        ("", Some(code)) => format!("exit code {code}"),
        ("", None) => "it was ended by a signal".to_owned(),
        (said, _) => printable(said),
    }
}

/// The beginning of a line from the host, without characters that would confuse a terminal.
fn printable(line: &str) -> String {
    const KEPT: usize = 200;
    let mut text: String = line.chars().filter(|c| !c.is_control()).take(KEPT).collect();
    if line.chars().count() > KEPT {
        text.push('…');
    }
    text
}

impl From<SessionError> for Fault {
    /// A fault from the agent stays as it is.
    fn from(error: SessionError) -> Self {
        match error {
            SessionError::Fault(fault) => *fault,
            SessionError::Gone { ref node, .. } => Self::new(node.clone(), error)
                .help("the agent there finishes the current step; run `skep up` again to continue"),
            SessionError::Held(_) | SessionError::Passed(_) => Self::new("the run lock", error),
            SessionError::Unexpected { ref node } => Self::new(node.clone(), error),
        }
    }
}

/// Why a request was not answered.
#[derive(Debug, Clone, Error)]
pub enum SessionError {
    /// The agent or the connection to it is gone.
    #[error("the agent on {node} is gone: {cause}")]
    Gone {
        /// The node.
        node: String,
        /// Why, as far as this side knows.
        cause: String,
    },
    /// The agent could not do it.
    #[error("{0}")]
    Fault(Box<Fault>),
    /// Another run holds the host.
    #[error("{} on {} holds it: {} since {}", .0.who, .0.host, .0.reason, .0.since)]
    Held(Box<LockOwner>),
    /// Another run has taken over the host since this one lost its connection.
    #[error("{} on {} has taken it over: {} since {}", .0.who, .0.host, .0.reason, .0.since)]
    Passed(Box<LockOwner>),
    /// The agent's answer does not fit the request.
    #[error("the agent on {node} gave an unexpected answer")]
    Unexpected {
        /// The node.
        node: String,
    },
}

/// The last line that is not empty.
pub(super) fn last_line(text: &str) -> String {
    text.lines().map(str::trim).rfind(|line| !line.is_empty()).unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ends_without_a_word() {
        let (login, script) = (Stage::Login, Stage::Script);
        for (stage, code, stderr, heard, expected) in [
            (script, Some(139), "", None, "the agent did not start: exit code 139"),
            (
                script,
                Some(126),
                "sh: 1: exec: /var/lib/skep/agent-x: Exec format error\n",
                None,
                "the agent did not start: sh: 1: exec: /var/lib/skep/agent-x: Exec format error",
            ),
            (script, None, "", Some("noise"), "the agent did not start: it was ended by a signal"),
            // A message about sudo from the start-up files is not a message from sudo.
            (
                Stage::Shell,
                Some(1),
                "sudo: a password is required\n",
                None,
                "the agent did not start: sudo: a password is required",
            ),
            (
                login,
                Some(1),
                "",
                Some("This account is currently not available."),
                "it did not run skep's command: This account is currently not available. (exit code 1)",
            ),
            (
                login,
                Some(127),
                "rbash: sh: command not found\n",
                Some("Welcome"),
                "it did not run skep's command: rbash: sh: command not found (exit code 127)",
            ),
            (login, Some(0), "", None, "it did not run skep's command: exit code 0"),
            (login, None, "", Some("a\u{7}b"), "it did not run skep's command: ab"),
            (
                Stage::Elevation(Tool::Sudo),
                Some(1),
                "sudo: a password is required\n",
                None,
                "sudo wants the password of pi",
            ),
        ] {
            let status = Status { code, stderr: stderr.to_owned() };
            assert_eq!(Bootstrap::from_end(stage, "pi", heard, &status).to_string(), expected);
        }
    }

    #[test]
    fn lines_of_the_script() {
        let full = "gzip: stdout: No space left on device\n";
        for (line, stderr, expected, help) in [
            (
                "machine riscv64",
                "",
                "its architecture is riscv64; skep supports only aarch64 and x86_64",
                "no build of skep works there",
            ),
            ("machine", "", "the program uname is missing", "apt-get install coreutils"),
            ("tool gunzip", "", "the program gunzip is missing", "apt-get install gzip"),
            ("checksum", "", "the agent arrived damaged: its checksum is wrong", "again"),
            ("write /d", full, "the agent cannot be put into /d: No space left on device", "df -h"),
            (
                "lacks sudo doas",
                "",
                "pi is not root, and sudo and doas are not installed",
                "apt-get install sudo",
            ),
            (
                "place",
                "",
                "there is no place for the agent: /a, /c (Read-only file system), /b (mounted noexec)",
                "dmesg",
            ),
        ] {
            let have = Agents::of(
                ["aarch64", "x86_64"]
                    .map(|machine| (machine.to_owned(), crate::fleet::Build::new(Vec::new()))),
            );
            let unfit = [
                "/a mkdir: cannot create directory '/a': Read-only file system",
                "/b mounted noexec",
                "/c sh: 1: cannot create /c/new-1: Read-only file system",
            ]
            .map(str::to_owned);
            let status = Status { code: Some(1), stderr: stderr.to_owned() };
            let failure = Bootstrap::from_line(line, "pi", &unfit, &have, &status);
            assert_eq!(failure.to_string(), expected, "{line}");
            assert!(failure.help().expect("something helps").contains(help), "{line}: {:?}", failure.help());
        }
    }

    #[test]
    fn cargo_setup_is_advised_only_if_it_helps() {
        let own = Agents::of([("x86_64".to_owned(), crate::fleet::Build::new(Vec::new()))]);
        let glibc =
            "agent: /lib/x86_64-linux-gnu/libc.so.6: version `GLIBC_2.34' not found (required by agent)";
        for (failure, helps) in [
            (Bootstrap::unknown_machine("aarch64", &own), true),
            (Bootstrap::unknown_machine("x86_64", &Agents::default()), true),
            (Bootstrap::silent(glibc), true),
            (Bootstrap::unknown_machine("armv7l", &own), false),
            (Bootstrap::unknown_machine("riscv64", &own), false),
            (Bootstrap::silent("exit code 139"), false),
        ] {
            let help = failure.help().unwrap_or_default();
            assert_eq!(help.contains("`cargo setup`"), helps, "{failure}: {help}");
            assert_eq!(help.matches("cargo").count(), usize::from(helps), "{failure}: {help}");
            assert_eq!(failure.obstacle(), Some(Obstacle::Agent));
        }
    }

    #[test]
    fn no_agent_at_all_is_said_so() {
        let failure = Bootstrap::unknown_machine("x86_64", &Agents::default());
        assert_eq!(failure.to_string(), "its architecture is x86_64; there are no agents");
    }
}
