//! Why a task failed.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::process::ExitStatus;

/// The result of every task.
pub(crate) type Result<T> = std::result::Result<T, Failure>;

/// Why a task failed.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The command line is wrong.
    Usage,
    /// skep cannot be built on this computer's architecture.
    UnknownHost(&'static str),
    /// An option of a task is wrong.
    Option { problem: String, help: &'static str },
    /// The task cannot be done on this computer's system.
    NeedsLinux,
    /// No compiler here has the standard library of these targets, and none could be installed.
    NoTargets(Vec<&'static str>),
    /// The user has not agreed to the commands that install packages.
    NotInstalled,
    /// This computer lacks these packages of Debian, and has no apt.
    Lacks(Vec<String>),
    /// There is no folder to install skep in.
    NoRoot,
    /// skep cannot be installed in this folder.
    Root { folder: PathBuf, source: io::Error },
    /// A program could not be started, or a file could not be read or written.
    Io { what: String, source: io::Error },
    /// A program failed. It has already printed the reason.
    Program { what: String, status: ExitStatus },
    /// There is no fuzz target of that name.
    NoTarget { wanted: String, targets: Vec<String> },
    /// Fuzz targets that found something, one per line with the command that reproduces it.
    Fuzz(Vec<String>),
    /// Dependencies that `deny.toml` does not allow, one per line.
    Policy(Vec<String>),
    /// A file or output does not have the expected form.
    Format { file: &'static str, problem: String },
}

impl Failure {
    /// For `map_err` after starting a program or using a file. `what` is its name.
    pub(crate) fn io(what: impl fmt::Display) -> impl FnOnce(io::Error) -> Self {
        let what = what.to_string();
        move |source| Self::Io { what, source }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Usage => f.write_str(USAGE),
            Self::UnknownHost(name) => {
                write!(f, "this computer is {name}; skep can only be built on x86_64 and aarch64")
            }
            Self::Option { problem, help } => write!(f, "{problem}\n\n{help}"),
            Self::NeedsLinux => f.write_str("this task needs Linux; `cargo setup` builds skep for this computer"),
            Self::NoTargets(targets) => {
                let (names, targets) = (targets.join(" and "), targets.join(" "));
                write!(
                    f,
                    "this Rust has no standard library for {names}\n  help: install Rust with rustup \
                     (https://rustup.rs), and see that `rustup target add {targets}` works"
                )
            }
            Self::NotInstalled => f.write_str(
                "no package was installed, and nothing was built\n  help: add --yes, or run the commands above as root",
            ),
            Self::Lacks(packages) => write!(
                f,
                "this computer lacks what Debian calls {}\n  help: install it, and run this again",
                packages.join(", ")
            ),
            Self::Root { folder, source } => {
                write!(f, "cannot write to {}: {source}\n  help: name another folder with --root", folder.display())
            }
            Self::NoRoot => f.write_str("HOME is not set\n  help: name a folder with --root"),
            Self::Io { what, source } => write!(f, "{what}: {source}"),
            Self::Program { what, status } => write!(f, "`{what}` failed: {status}"),
            Self::NoTarget { wanted, targets } => {
                write!(f, "there is no fuzz target {wanted:?}; there are {}", targets.join(", "))
            }
            Self::Fuzz(lines) => {
                write!(
                    f,
                    "these commands reproduce the errors; add each input to fuzz/seeds after its fix:\n  {}",
                    lines.join("\n  ")
                )
            }
            Self::Policy(lines) => {
                write!(f, "deny.toml does not allow:\n  {}", lines.join("\n  "))
            }
            Self::Format { file, problem } => write!(f, "{file}: {problem}"),
        }
    }
}

const USAGE: &str = "usage: cargo xtask TASK
  setup [--yes] [--root DIR] [--serve ARCH]
                build skep with agents for x86_64 and aarch64, and install it; see `cargo setup --help`
  demo [ARGS]   build skep with its agent, then run `skep lab demo ARGS`
  dist [--yes]  build skep for Linux (x86_64, aarch64) and macOS into target/dist: binaries, archives,
                .deb packages, a bill of materials, checksums; --yes installs missing packages without a question
  bench-peers [PART…]
                compare skep with Ansible, mitogen, pyinfra and the floors; see `--help`
  fuzz [TARGET] [--seconds N]
                run the fuzz targets, each for a minute or N seconds
  check-macos   check that skep and its tests compile for macOS
  policy        compare every dependency's licence and name with deny.toml";
