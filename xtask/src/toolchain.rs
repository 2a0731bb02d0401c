//! Chooses the compiler, target and linker for a program from what this computer has.
//!
//! An agent contains no C code, so there are three ways to build it. The first one that works is taken:
//!
//! 1. rustup's musl target, with the linker that comes with Rust, as in releases and in CI,
//! 2. the source of the standard library, with Debian's musl and cross compiler,
//! 3. a standard library for glibc, with Debian's cross compiler.
//!
//! A controller for other computers needs a standard library for its target, and [zig](crate::zig).

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use crate::arch::{self, Arch};
use crate::failure::{Failure, Result};
use crate::smallest;

/// The compiler of Debian's `rustc-web`. It needs its full path, because rustup's compiler comes first in the `PATH`.
const DEBIAN_RUSTC: &str = "/usr/bin/rustc";

/// The compiler for what the default one cannot build: the one in `SKEP_CROSS_RUSTC`, or else Debian's.
static CROSS_RUSTC: LazyLock<String> =
    LazyLock::new(|| env::var("SKEP_CROSS_RUSTC").unwrap_or_else(|_| DEBIAN_RUSTC.to_owned()));

/// The oldest compiler that builds skep.
const OLDEST_RUST: &str = env!("CARGO_PKG_RUST_VERSION");

/// What this computer can compile with.
#[derive(Debug)]
pub(crate) struct Machine {
    /// This computer's own architecture.
    pub(crate) host: &'static Arch,
    /// Targets for which the default rustc has a standard library.
    pub(crate) targets: Vec<&'static str>,
    /// Targets for which [`CROSS_RUSTC`] has a standard library. Empty if [`CROSS_RUSTC`] is the default one.
    pub(crate) cross_targets: Vec<&'static str>,
    /// Whether [`CROSS_RUSTC`] has the source of its standard library.
    pub(crate) source: bool,
    /// Cross compilers in the `PATH`.
    pub(crate) compilers: Vec<&'static str>,
}

/// The compiler, target and linker of a build.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Toolchain {
    /// Rust's target triple.
    pub(crate) target: &'static str,
    /// The rustc, if it is not the default one.
    pub(crate) rustc: Option<&'static str>,
    pub(crate) linker: Linker,
    /// Whether the standard library is compiled from source, see [`smallest`].
    pub(crate) with_std: bool,
}

/// What links a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Linker {
    /// The default of this computer.
    Usual,
    Program(&'static str),
    /// It also compiles the C code.
    Zig,
}

impl Toolchain {
    /// Whether this is what a plain `cargo build` uses.
    pub(crate) fn is_usual(&self) -> bool {
        self.rustc.is_none() && self.linker == Linker::Usual
    }

    /// The directory of its builds below `target/`. Two compilers must not share one, because each would rebuild
    /// everything after the other.
    pub(crate) fn directory(&self) -> &'static str {
        if self.rustc.is_some() { "cross" } else { "" }
    }

    /// Whether one run of cargo can build with both toolchains.
    pub(crate) fn shares_a_run(&self, other: &Self) -> bool {
        let kind = |one: &Self| (one.rustc, one.with_std, one.linker == Linker::Zig, one.target == arch::MAC);
        kind(self) == kind(other)
    }

    /// The environment variable for a setting of cargo that applies to this target only.
    pub(crate) fn variable(&self, setting: &str) -> String {
        format!("CARGO_TARGET_{}_{setting}", self.target.replace('-', "_").to_uppercase())
    }

    /// The environment variables with which cargo uses this toolchain.
    pub(crate) fn environment(&self) -> Vec<(String, String)> {
        let linker = if let Linker::Program(program) = self.linker { Some(program) } else { None };
        let (bootstrap, value) = smallest::ENVIRONMENT;
        let bootstrap = (bootstrap.to_owned(), self.with_std.then_some(value));
        [("RUSTC".to_owned(), self.rustc), (self.variable("LINKER"), linker), bootstrap]
            .into_iter()
            .filter_map(|(name, value)| Some((name, value?.to_owned())))
            .collect()
    }
}

impl Machine {
    /// Finds out what this computer has.
    pub(crate) fn look() -> Result<Self> {
        let host = arch::named(env::consts::ARCH).ok_or(Failure::UnknownHost(env::consts::ARCH))?;
        let usual = sysroot(&env::var("RUSTC").unwrap_or_else(|_| "rustc".to_owned()))?;
        let debian = is_new_enough(&CROSS_RUSTC).then(|| sysroot(&CROSS_RUSTC)).transpose()?;
        let source = debian.as_deref().is_some_and(smallest::has_source);
        let debian = debian.filter(|debian| *debian != usual);
        Ok(Self {
            host,
            targets: targets(&usual),
            cross_targets: debian.as_deref().map(targets).unwrap_or_default(),
            source,
            compilers: arch::ALL
                .into_iter()
                .flat_map(|arch| [arch.gcc, arch.musl_gcc])
                .filter(|gcc| in_path(gcc))
                .collect(),
        })
    }

    /// The toolchain for an agent for `arch`. None if there is none.
    pub(crate) fn agent(&self, arch: &'static Arch) -> Option<Toolchain> {
        let target = arch.musl;
        if self.targets.contains(&target) {
            return Some(Toolchain {
                target,
                rustc: None,
                linker: Linker::Program("rust-lld"),
                with_std: false,
            });
        }
        if self.source && [arch.gcc, arch.musl_gcc].iter().all(|gcc| self.compilers.contains(gcc)) {
            let (rustc, linker) = (Some(CROSS_RUSTC.as_str()), Linker::Program(arch.musl_gcc));
            return Some(Toolchain { target, rustc, linker, with_std: true });
        }
        if arch == self.host && self.targets.contains(&arch.gnu) && cfg!(target_os = "linux") {
            return Some(self.own());
        }
        self.toolchain(arch.gnu, Linker::Program(arch.gcc)).filter(|_| self.compilers.contains(&arch.gcc))
    }

    /// The toolchain for a controller that runs on this computer.
    pub(crate) fn own(&self) -> Toolchain {
        Toolchain { target: self.host.gnu, rustc: None, linker: Linker::Usual, with_std: false }
    }

    /// The toolchain for a controller that runs on other computers too. None if no compiler has the target.
    pub(crate) fn portable(&self, target: &'static str) -> Option<Toolchain> {
        self.toolchain(target, Linker::Zig)
    }

    fn toolchain(&self, target: &'static str, linker: Linker) -> Option<Toolchain> {
        let rustc = (!self.targets.contains(&target)).then(|| CROSS_RUSTC.as_str());
        let exists = rustc.is_none() || self.cross_targets.contains(&target);
        exists.then_some(Toolchain { target, rustc, linker, with_std: false })
    }
}

/// Whether a compiler exists and can build skep. That of a distribution is often too old.
fn is_new_enough(rustc: &str) -> bool {
    let output = Command::new(rustc).arg("--version").output();
    output.is_ok_and(|output| builds_skep(&String::from_utf8_lossy(&output.stdout)))
}

/// Whether a version of Rust is new enough, as rustc or apt prints it.
pub(crate) fn builds_skep(version: &str) -> bool {
    let minor = |version: &str| version.split('.').nth(1)?.parse::<u32>().ok();
    minor(version) >= minor(OLDEST_RUST)
}

fn sysroot(rustc: &str) -> Result<PathBuf> {
    let what = format!("{rustc} --print sysroot");
    let output = Command::new(rustc).args(["--print", "sysroot"]).output().map_err(Failure::io(&what))?;
    if !output.status.success() {
        return Err(Failure::Program { what, status: output.status });
    }
    Ok(PathBuf::from(String::from_utf8_lossy(&output.stdout).trim()))
}

fn targets(sysroot: &Path) -> Vec<&'static str> {
    let installed = |target: &&str| sysroot.join("lib/rustlib").join(target).join("lib").is_dir();
    arch::ALL
        .into_iter()
        .flat_map(|arch| [arch.gnu, arch.musl])
        .chain([arch::MAC])
        .filter(installed)
        .collect()
}

pub(crate) fn in_path(program: &str) -> bool {
    path().iter().any(|folder| folder.join(program).is_file())
}

/// The folders of the `PATH`.
pub(crate) fn path() -> Vec<PathBuf> {
    env::split_paths(&env::var_os("PATH").unwrap_or_default()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arch::{AARCH64, X86_64};

    fn machine(
        targets: &[&'static str],
        cross_targets: &[&'static str],
        compilers: &[&'static str],
    ) -> Machine {
        Machine {
            host: &X86_64,
            targets: targets.to_vec(),
            cross_targets: cross_targets.to_vec(),
            source: false,
            compilers: compilers.to_vec(),
        }
    }

    fn toolchain(target: &'static str, rustc: Option<&'static str>, linker: Linker) -> Toolchain {
        Toolchain { target, rustc, linker, with_std: false }
    }

    #[test]
    fn a_plain_rustup_builds_for_the_host_alone() {
        let machine = machine(&[X86_64.gnu], &[], &[AARCH64.gcc]);
        let host = toolchain(X86_64.gnu, None, Linker::Usual);
        assert_eq!(machine.agent(&X86_64), cfg!(target_os = "linux").then(|| host.clone()));
        assert_eq!(machine.own(), host);
        assert_eq!(machine.agent(&AARCH64), None);
        assert_eq!([AARCH64.gnu, arch::MAC].map(|target| machine.portable(target)), [None, None]);
    }

    #[test]
    fn debians_rustc_reaches_the_other_architecture_and_leaves_the_host_to_the_usual_one() {
        let machine = machine(&[X86_64.gnu], &[X86_64.gnu, AARCH64.gnu], &[AARCH64.gcc]);
        let cross = |linker| Some(toolchain(AARCH64.gnu, Some(CROSS_RUSTC.as_str()), linker));
        assert_eq!(machine.agent(&AARCH64), cross(Linker::Program("aarch64-linux-gnu-gcc")));
        assert_eq!(machine.portable(AARCH64.gnu), cross(Linker::Zig));
        assert_eq!(machine.portable(X86_64.gnu), Some(toolchain(X86_64.gnu, None, Linker::Zig)));
    }

    #[test]
    fn a_standard_library_without_the_cross_compiler_builds_no_agent() {
        let machine = machine(&[X86_64.gnu], &[X86_64.gnu, AARCH64.gnu], &[X86_64.gcc]);
        assert_eq!(machine.agent(&AARCH64), None);
    }

    #[test]
    fn rustups_target_is_preferred_to_debians_rustc() {
        let machine = machine(&[X86_64.gnu, AARCH64.gnu], &[AARCH64.gnu], &[AARCH64.gcc]);
        assert_eq!(machine.portable(AARCH64.gnu), Some(toolchain(AARCH64.gnu, None, Linker::Zig)));
    }

    #[test]
    fn musl_builds_the_agent_but_never_the_controller() {
        let machine = machine(&[X86_64.gnu, AARCH64.musl], &[], &[]);
        assert_eq!(machine.agent(&AARCH64), Some(toolchain(AARCH64.musl, None, Linker::Program("rust-lld"))));
        assert_eq!(machine.portable(AARCH64.gnu), None);
    }

    #[test]
    fn a_compiler_that_is_missing_cannot_build_skep() {
        assert!(is_new_enough("rustc") && !is_new_enough("/nonexistent/rustc") && !is_new_enough("true"));
    }

    #[test]
    fn versions_are_compared_as_numbers() {
        assert!(
            builds_skep("rustc 1.100.1 (20ddd0171 2026-11-25)") && builds_skep("1.101.0+dfsg1-1~deb12u1")
        );
        assert!(!builds_skep("1.96.0+dfsg1-1~deb12u2") && !builds_skep(""));
    }

    #[test]
    fn the_standard_librarys_source_and_musls_compiler_replace_rustups_target() {
        let machine = machine(&[], &[AARCH64.gnu], &[AARCH64.gcc, AARCH64.musl_gcc]);
        let machine = Machine { source: true, ..machine };
        let agent = Toolchain {
            target: AARCH64.musl,
            rustc: Some(CROSS_RUSTC.as_str()),
            linker: Linker::Program("aarch64-linux-musl-gcc"),
            with_std: true,
        };
        assert_eq!(machine.agent(&AARCH64), Some(agent));
        assert_eq!(machine.portable(AARCH64.gnu).map(|controller| controller.target), Some(AARCH64.gnu));
        let with_rustup = Machine { targets: vec![AARCH64.musl], ..machine };
        assert_eq!(with_rustup.agent(&AARCH64).map(|agent| agent.with_std), Some(false));
        let lacking = Machine { targets: Vec::new(), compilers: vec![AARCH64.gcc], ..with_rustup };
        assert_eq!(lacking.agent(&AARCH64).map(|agent| agent.with_std), Some(false));
    }

    #[test]
    fn only_what_differs_from_the_default_is_set_in_the_environment() {
        let host = toolchain(X86_64.gnu, None, Linker::Usual);
        assert_eq!((host.environment(), host.directory()), (vec![], ""));

        let cross = toolchain(AARCH64.gnu, Some("/usr/bin/rustc"), Linker::Program(AARCH64.gcc));
        let expected = [
            ("RUSTC", "/usr/bin/rustc"),
            ("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER", "aarch64-linux-gnu-gcc"),
        ];
        assert_eq!(cross.environment(), expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
        assert_eq!(cross.directory(), "cross");

        let bootstrap = |(name, _): &(String, String)| name == "RUSTC_BOOTSTRAP";
        assert!(!cross.environment().iter().any(bootstrap));
        assert!(Toolchain { with_std: true, ..cross }.environment().iter().any(bootstrap));
    }
}
