//! The one command that starts an agent on a host, and installs the agent first if it is missing.
//!
//! If the agent is already there, under the hash of its content, the command runs it without starting any other
//! program; as root, without even a second shell. Otherwise the script asks for the machine's architecture, looks for a
//! place that can take an agent, requests the agent, checks what arrived, and puts it in place by one rename. All of
//! this is one command, since each command costs a round trip.

use skep_agent::wire;

use super::agents::{Agents, Build};
use super::elevation::Elevation;

/// The beginning of the script's own lines. Everything else that a shell prints is skipped.
pub(super) const MARK: &str = "skep-";

/// What runs on a host as root.
#[derive(Debug, Clone, Copy)]
pub(super) enum Program<'a> {
    /// An agent, with these arguments.
    Agent(&'a str),
    /// The host's own perl, which reads its program from standard input. Every Debian has it.
    Perl,
}

/// What an agent is started with.
pub(super) struct Start<'a> {
    pub(super) agents: &'a Agents,
    /// Where agents may be kept, the best place first.
    pub(super) places: &'a [String],
    pub(super) program: Program<'a>,
    pub(super) elevation: Elevation,
    /// Whether sudo may ask for a password.
    pub(super) password: bool,
}

impl Start<'_> {
    /// The command for the login's shell, whichever shell that is. It is one line, and the quotes contain nothing that
    /// a shell of another family (csh, fish) would interpret differently.
    ///
    /// The script is not started by `exec`, although dash forks for it, because rbash forbids `exec`.
    ///
    /// The login's sh becomes root with the words of `elevation`. These then run the script, which is the `$1` of that
    /// sh.
    pub(super) fn command(&self) -> String {
        let script = self.script();
        let command = match self.elevation.shell_prefix(self.password) {
            None => format!("sh -c \'{script}\'"),
            // sudo translates its messages into the login's language, and skep has to understand them.
            Some(words) => {
                format!(
                    "sh -c \'echo; echo skep-shell; LC_ALL=C; export LC_ALL; {words}\' sh \'{PATH}{script}\'"
                )
            }
        };
        assert!(!command.contains(['!', '\\', '\n']), "{command}");
        command
    }

    /// The same for a login that is already root: its shell becomes the agent if the agent is in the best place,
    /// without a second shell. None if something else has to be done first. A few shells cannot read this command
    /// (nushell, fish before 3.0). A shell that finds its agent but cannot become it does not reach the end of the
    /// line.
    pub(super) fn command_at_once(&self) -> Option<String> {
        let (Program::Agent(arguments), Elevation::None, Some(place)) =
            (self.program, self.elevation, self.places.first())
        else {
            return None;
        };
        let become_one = |(_, build): (&str, &Build)| {
            let agent = format!("{place}/agent-{}", build.hash);
            format!(
                "test -O {place} && test -O {agent} && test -s {agent} && test -x {agent} && echo && echo skep-script \
                 && exec {agent} {arguments}; "
            )
        };
        Some(self.agents.iter().map(become_one).collect::<String>() + &self.command())
    }

    fn script(&self) -> String {
        let arguments = match self.program {
            Program::Agent(arguments) => arguments,
            Program::Perl => return perl(),
        };
        let cases: String = self
            .agents
            .iter()
            .map(|(machine, build)| format!("{machine}) h={} s={};; ", build.hash, build.size))
            .collect();
        let hashes: Vec<&str> = self.agents.iter().map(|(_, build)| build.hash.as_str()).collect();
        [
            // Ends a line that a shell's start-up files may have left open.
            "echo",
            "echo skep-script",
            "LC_ALL=C",
            "export LC_ALL",
            "umask 077",
            "fail() { echo skep-fail $*; exit 1; }",
            &format!("p=\"{}\"", self.places.join(" ")),
            // A power cut may have emptied a file, and an empty file would even run and do nothing. A half-written file
            // never has this name, since its content is on the disk before it gets the name.
            "found() { [ -O $d ] && [ -O $a ] && [ -x $a ] && [ -s $a ]; }",
            // The hash also stands for the architecture: the host was asked for it when the file was installed.
            &format!("for d in $p; do for h in {}; do a=$d/agent-$h", hashes.join(" ")),
            &format!("if found; then exec $a {arguments}; fi; done; done"),
            "m=$(uname -m)",
            &format!("case $m in {cases}*) fail machine $m;; esac"),
            &format!("for c in {TOOLS}; do command -v $c >/dev/null || fail tool $c; done"),
            // Only root may use places that everybody can write to. Other users get one place, and learn what is wrong
            // with it.
            "[ $(id -u) = 0 ] || p=${p%% *}",
            PLACE,
            "set -f",
            "t=",
            "for d in $p; do if e=$(place 2>&1); then t=$d/new-$$; break; fi; echo skep-no $d $e; done",
            "set +f",
            "[ $t ] || fail place",
            "a=$d/agent-$h",
            "trap \"rm -f $t\" EXIT",
            "echo skep-push $m",
            "read n || exit 1",
            "head -c $n | gunzip >$t || fail write $d",
            "echo \"$h  $t\" | sha256sum -c >/dev/null 2>&1 || fail checksum",
            "chmod 700 $t && { sync -d $t 2>/dev/null || sync; } && mv -f $t $a || fail write $d",
            "for o in $d/agent-*; do [ $o = $a ] || rm -f $o; done",
            // Removes what interrupted transfers have left. Newer files stay, since another skep may be sending an
            // agent now.
            "find $d -maxdepth 1 -name \"new-*\" -mmin +60 -exec rm -f {} + 2>/dev/null",
            &format!("exec $a {arguments}"),
        ]
        .join("; ")
    }
}

/// Prints the same hello as an agent, since everything after it comes from the program.
fn perl() -> String {
    let lacking = "command -v perl >/dev/null || { echo skep-fail tool perl; exit 1; }";
    format!("echo; echo skep-script; LC_ALL=C; export LC_ALL; {lacking}; echo {}; exec perl -", wire::hello())
}

/// sudo and doas set the search path, and their rules may leave out the directories of Debian's programs.
const PATH: &str = "PATH=$PATH:/usr/sbin:/usr/bin:/sbin:/bin; export PATH; ";

/// The programs that are needed to install an agent.
const TOOLS: &str = "id mkdir chmod rm head gunzip sha256sum mv";

/// `place` checks whether the directory `$d` can take a program of `$s` bytes and run it. If not, it prints why and
/// leaves nothing behind. `try` runs an empty file, which every sh accepts as an empty script.
const PLACE: &str = "try() { true >$f && chmod 700 $f || return 1; \
    $f 2>/dev/null || { echo mounted noexec; return 1; }; head -c $s /dev/zero >$f; }; \
    place() { [ -d $d ] || mkdir $d || [ -d $d ] || return 1; f=$d/new-$$; \
    [ -L $d ] && { echo a symbolic link; return 1; }; [ -O $d ] || { echo owned by $(stat -c %U $d); return 1; }; \
    if try; then rm -f $f; else rm -f $f; rmdir $d 2>/dev/null; return 1; fi; }";

/// Whether every shell takes `word` literally.
pub(super) fn is_plain(word: &str) -> bool {
    !word.is_empty()
        && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte))
        && !word.starts_with('-')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agents() -> Agents {
        Agents::of([
            ("x86_64".to_owned(), Build::new(b"a".to_vec())),
            ("aarch64".to_owned(), Build::new(vec![])),
        ])
    }

    #[test]
    fn the_command_means_the_same_to_every_shell() {
        let (agents, places) = (agents(), super::super::PLACES.map(str::to_owned));
        let dial = Program::Agent("dial /run/docker.sock");
        for (program, elevation, password, words) in [
            (dial, Elevation::None, false, "sh -c"),
            (dial, Elevation::Auto, false, "exec sudo -n /bin/sh"),
            (dial, Elevation::Auto, true, "exec doas -n /bin/sh"),
            (dial, Elevation::Sudo, true, "exec sudo -S -p skep-password-of-%p: /bin/sh"),
            (dial, Elevation::Doas, false, "exec doas -n /bin/sh"),
            (Program::Perl, Elevation::None, false, "exec perl -"),
            (Program::Perl, Elevation::Auto, false, "exec sudo -n /bin/sh"),
        ] {
            let start = Start { agents: &agents, places: &places, program, elevation, password };
            let command = start.command();
            let quotes = if elevation == Elevation::None { 2 } else { 4 };
            assert_eq!(command.matches('\'').count(), quotes, "{command}");
            assert!(!command.contains(['!', '\\', '\n']), "{command}");
            assert!(command.contains(words), "{command}");
            let at_once = elevation == Elevation::None && matches!(program, Program::Agent(_));
            let words = start.command_at_once();
            assert_eq!(words.is_some(), at_once, "{command}");
            assert!(words.is_none_or(|words| {
                words.starts_with("test -O /var/lib/skep && test -O /var/lib/skep/agent-")
            }));
        }
    }

    #[test]
    fn plain_words() {
        for (word, plain) in [
            ("/var/run/docker.sock", true),
            ("/a b", false),
            ("/a'b", false),
            ("$x", false),
            ("-x", false),
            ("", false),
            ("/ä", false),
        ] {
            assert_eq!(is_plain(word), plain, "{word}");
        }
    }
}
