//! One run of `cargo build`.

use std::env;
use std::ffi::OsStr;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::failure::{Failure, Result};
use crate::toolchain::{Linker, Toolchain};
use crate::{progress, smallest, zig};

/// The compiler flags of the agent. It is one static file for all hosts of its architecture, at a fixed address. It
/// needs no tables for unwinding, because a panic ends it.
///
/// The agent hashes only a few bytes, so it uses the smallest code for hashes, not the fastest code for each processor.
const AGENT: &str = "-C target-feature=+crt-static -C relocation-model=static -C force-unwind-tables=no \
     --cfg sha2_backend=\"soft\" --cfg sha2_backend_soft=\"compact\" --cfg sha1_backend=\"soft\"";

/// The compiler flags of an unoptimised controller for another computer, which only emulators run in tests. LLVM's
/// older instruction selector and the missing code for unwinding make the build shorter.
const FOR_EMULATORS: &str = "-C llvm-args=-global-isel=0 -C panic=abort";

/// The compiler flags of a released controller. A panic ends it too, so it needs no tables for unwinding either.
const RELEASE: &str = "-C force-unwind-tables=no";

/// A program to build.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Product {
    /// `skep-agent`: small, static, without the controller's dependencies.
    Agent,
    /// `skep`, which contains the agents of this directory.
    Controller { agents: PathBuf, profile: Profile },
}

/// How a controller is compiled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Profile {
    /// For users: optimised.
    Release,
    /// The profile of `cargo test`, which can then reuse a build for this computer.
    Dev,
}

impl Profile {
    /// The profile that `SKEP_PROFILE` names. `Release` if it is not set.
    pub(crate) fn asked() -> Self {
        if env::var_os("SKEP_PROFILE").is_some_and(|name| name == "dev") { Self::Dev } else { Self::Release }
    }

    /// The compression level for gzip and xz, from 1 to 9.
    pub(crate) fn packing(self) -> u8 {
        match self {
            Self::Release => 6,
            Self::Dev => 1,
        }
    }
}

/// One run of `cargo build`.
#[derive(Debug)]
pub(crate) struct Build {
    /// The program to build.
    pub(crate) product: Product,
    /// The toolchains of all targets. They must share one run of cargo.
    pub(crate) toolchains: Vec<Toolchain>,
    /// The directory that cargo builds in, without the toolchain's own subdirectory.
    pub(crate) target_dir: PathBuf,
}

impl Build {
    /// Runs cargo and returns the path of each target's binary.
    pub(crate) fn run(&self) -> Result<Vec<PathBuf>> {
        let mut cargo = self.cargo(self.arguments())?;
        if self.product == Product::Agent {
            cargo = in_the_background(&cargo);
        }
        run(&mut cargo, &format!("cargo build {}", self.arguments().join(" ")))?;
        Ok(self.binaries())
    }

    /// Compiles all of a controller that does not need the agents, and shows how far it is.
    pub(crate) fn compile_library(&self) -> Result<()> {
        let mut arguments = self.arguments();
        arguments.splice(2..4, ["--lib".to_owned()]);
        let what = format!("cargo build {}", arguments.join(" "));
        progress::follow(self.cargo(arguments)?, &what)
    }

    fn cargo(&self, arguments: Vec<String>) -> Result<Command> {
        let Toolchain { linker, target, .. } = self.toolchains[0];
        let mut cargo = if linker == Linker::Zig { zig::cargo("zigbuild", target)? } else { cargo_build() };
        cargo.args(arguments).envs(self.environment());
        // These variables would replace the target's own flags, and the agent would not be static.
        cargo.env_remove("RUSTFLAGS").env_remove("CARGO_ENCODED_RUSTFLAGS");
        if !self.is_usual() {
            // Clippy as a wrapper would compile with its own rustc, not with the toolchain's.
            cargo.env_remove("RUSTC_WORKSPACE_WRAPPER");
        }
        Ok(cargo)
    }

    fn arguments(&self) -> Vec<String> {
        let directory = self.directory();
        let (package, program) = self.program();
        let mut arguments = vec!["--locked", package, "--bin", program, "--profile", self.profile()];
        if self.toolchains[0].with_std {
            arguments.extend(smallest::ARGUMENTS);
        }
        let mut arguments: Vec<_> = arguments.into_iter().map(str::to_owned).collect();
        for toolchain in self.toolchains.iter().filter(|_| !self.is_usual()) {
            let is_zig = toolchain.linker == Linker::Zig;
            let target = if is_zig { zig::target(toolchain.target) } else { toolchain.target.to_owned() };
            arguments.extend(["--target".to_owned(), target]);
        }
        arguments.push(format!("--target-dir={}", directory.display()));
        arguments
    }

    fn environment(&self) -> Vec<(String, String)> {
        let mut environment: Vec<_> = self.toolchains.iter().flat_map(Toolchain::environment).collect();
        match &self.product {
            Product::Agent => environment.extend(self.toolchains.iter().map(agent_flags)),
            Product::Controller { agents, .. } => {
                environment.push(("SKEP_AGENTS".to_owned(), agents.display().to_string()));
                let is_emulated = |toolchain: &&Toolchain| self.is_dev() && !toolchain.is_usual();
                let emulated = self.toolchains.iter().filter(is_emulated);
                environment.extend(emulated.map(|toolchain| flags(toolchain, FOR_EMULATORS.to_owned())));
                let released = self.toolchains.iter().filter(|_| !self.is_dev());
                environment.extend(released.map(|toolchain| flags(toolchain, RELEASE.to_owned())));
            }
        }
        environment
    }

    fn binaries(&self) -> Vec<PathBuf> {
        let folder = if self.is_dev() { "debug" } else { self.profile() };
        if self.is_usual() {
            return vec![self.directory().join(folder).join(self.program().1)];
        }
        let binary = |target| self.directory().join(target).join(folder).join(self.program().1);
        self.toolchains.iter().map(|toolchain| binary(toolchain.target)).collect()
    }

    fn directory(&self) -> PathBuf {
        self.target_dir.join(self.toolchains[0].directory())
    }

    /// Whether `cargo build` and `cargo test` can reuse the result. Then cargo runs without `--target`, which has a
    /// folder of its own. The agent needs that option, or its flags would also apply to build scripts.
    fn is_usual(&self) -> bool {
        self.product != Product::Agent && self.toolchains.iter().all(Toolchain::is_usual)
    }

    fn is_dev(&self) -> bool {
        matches!(self.product, Product::Controller { profile: Profile::Dev, .. })
    }

    /// The package and the name of the binary.
    fn program(&self) -> (&'static str, &'static str) {
        match self.product {
            Product::Agent => ("--package=skep-agent", "agent"),
            Product::Controller { .. } => ("--package=skep", "skep"),
        }
    }

    fn profile(&self) -> &'static str {
        match self.product {
            Product::Agent => "agent",
            Product::Controller { profile: Profile::Release, .. } => "release",
            Product::Controller { profile: Profile::Dev, .. } => "dev",
        }
    }
}

/// The same command without output, and with the lowest priority. The controller's large crates use one processor each,
/// and the agents get the others.
fn in_the_background(cargo: &Command) -> Command {
    let mut nice = Command::new("nice");
    nice.args(["-n", "19"]).arg(cargo.get_program()).args(cargo.get_args()).current_dir(repository());
    for (name, value) in cargo.get_envs() {
        match value {
            Some(value) => nice.env(name, value),
            None => nice.env_remove(name),
        };
    }
    nice.env("CARGO_TERM_QUIET", "true");
    nice
}

fn agent_flags(toolchain: &Toolchain) -> (String, String) {
    let all = if toolchain.with_std { format!("{AGENT} {}", smallest::FLAGS) } else { AGENT.to_owned() };
    flags(toolchain, all)
}

/// The environment variable with which cargo passes these flags to rustc for one target.
fn flags(toolchain: &Toolchain, flags: String) -> (String, String) {
    (toolchain.variable("RUSTFLAGS"), flags)
}

/// `cargo build` in the repository.
pub(crate) fn cargo_build() -> Command {
    build_with(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()), "build")
}

/// A command of a program that takes the arguments of `cargo build`, in the repository.
pub(crate) fn build_with(program: impl AsRef<OsStr>, command: &str) -> Command {
    let mut cargo = Command::new(program);
    cargo.current_dir(repository()).arg(command);
    // `cargo run` sets these variables for this program. `ring` is compiled again whenever they change.
    let is_ours = |name: &String| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    env::vars_os().filter_map(|(name, _)| name.into_string().ok()).filter(is_ours).for_each(|name| {
        cargo.env_remove(name);
    });
    if !io::stderr().is_terminal() {
        cargo.arg("--quiet");
    }
    cargo
}

/// The directory of the repository. It is found at run time, because a checkout may be moved together with its
/// `target/`.
pub(crate) fn repository() -> PathBuf {
    let xtask = env::var_os("CARGO_MANIFEST_DIR").unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    Path::new(&xtask).parent().expect("xtask is a directory of the repository").to_owned()
}

/// The directory that cargo builds in.
pub(crate) fn target_dir() -> PathBuf {
    env::var_os("CARGO_TARGET_DIR").map_or_else(|| repository().join("target"), PathBuf::from)
}

/// Runs a program and waits for its end. `what` is its name in errors.
pub(crate) fn run(command: &mut Command, what: &str) -> Result<()> {
    let status = command.status().map_err(Failure::io(what))?;
    if status.success() { Ok(()) } else { Err(Failure::Program { what: what.to_owned(), status }) }
}

/// Runs a program and returns its output. `what` is its name in errors.
pub(crate) fn output(command: &mut Command, what: &str) -> Result<Vec<u8>> {
    let output = command.stderr(std::process::Stdio::inherit()).output().map_err(Failure::io(what))?;
    if output.status.success() {
        Ok(output.stdout)
    } else {
        Err(Failure::Program { what: what.to_owned(), status: output.status })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arch::{AARCH64, X86_64};

    fn build(product: Product, rustc: Option<&'static str>, target: &'static str) -> Build {
        let toolchain = Toolchain { target, rustc, linker: Linker::Usual, with_std: false };
        Build { product, toolchains: vec![toolchain], target_dir: PathBuf::from("/src/target") }
    }

    #[test]
    fn the_agent_is_static_and_without_the_controller() {
        let build = build(Product::Agent, None, X86_64.gnu);
        let arguments = "--locked --package=skep-agent --bin agent --profile agent \
                         --target x86_64-unknown-linux-gnu --target-dir=/src/target/";
        assert_eq!(build.arguments().join(" "), arguments);
        let flags = ("CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUSTFLAGS", AGENT);
        assert_eq!(build.environment(), [(flags.0.to_owned(), flags.1.to_owned())]);
        assert_eq!(build.binaries(), [Path::new("/src/target/x86_64-unknown-linux-gnu/agent/agent")]);
    }

    #[test]
    fn the_smallest_agent_brings_its_standard_library() {
        let mut build = build(Product::Agent, Some("/usr/bin/rustc"), AARCH64.musl);
        build.toolchains[0].with_std = true;
        let arguments = build.arguments().join(" ");
        assert!(arguments.contains(" -Zbuild-std=std,panic_abort "), "{arguments}");
        let environment = build.environment();
        let flags = environment.iter().find(|(name, _)| name.ends_with("_RUSTFLAGS")).expect("it has flags");
        assert_eq!(flags.0, "CARGO_TARGET_AARCH64_UNKNOWN_LINUX_MUSL_RUSTFLAGS");
        assert!(flags.1.starts_with(AGENT) && flags.1.contains("_Unwind_Backtrace=abort"), "{}", flags.1);
        // An empty archive.
        let library = repository().join("xtask/no-unwinder/libunwind.a");
        assert_eq!(std::fs::read(library).expect("it is in the repository"), b"!<arch>\n");
    }

    #[test]
    fn one_compiler_builds_both_agents_side_by_side() {
        let mut build = build(Product::Agent, None, X86_64.musl);
        build.toolchains.push(Toolchain { target: AARCH64.musl, ..build.toolchains[0].clone() });
        let arguments = build.arguments().join(" ");
        let targets = " --target x86_64-unknown-linux-musl --target aarch64-unknown-linux-musl ";
        assert!(arguments.contains(targets), "{arguments}");
        let flags =
            ["X86_64", "AARCH64"].map(|arch| format!("CARGO_TARGET_{arch}_UNKNOWN_LINUX_MUSL_RUSTFLAGS"));
        assert_eq!(build.environment(), flags.map(|name| (name, AGENT.to_owned())));
        let binaries = [X86_64.musl, AARCH64.musl].map(|target| format!("/src/target/{target}/agent/agent"));
        assert_eq!(build.binaries(), binaries.map(PathBuf::from));
    }

    #[test]
    fn the_controller_embeds_the_agents_and_stays_dynamic() {
        let agents = PathBuf::from("/src/target/agents");
        let product = Product::Controller { agents, profile: Profile::Release };
        let mut build = build(product, Some("/usr/bin/rustc"), AARCH64.gnu);
        build.toolchains[0].linker = Linker::Zig;
        let arguments = "--locked --package=skep --bin skep --profile release \
                         --target aarch64-unknown-linux-gnu.2.28 --target-dir=/src/target/cross";
        assert_eq!(build.arguments().join(" "), arguments);
        let expected = [
            ("RUSTC", "/usr/bin/rustc"),
            ("SKEP_AGENTS", "/src/target/agents"),
            ("CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_RUSTFLAGS", RELEASE),
        ];
        assert_eq!(build.environment(), expected.map(|(name, value)| (name.to_owned(), value.to_owned())));
        assert_eq!(build.binaries(), [Path::new("/src/target/cross/aarch64-unknown-linux-gnu/release/skep")]);
    }

    #[test]
    fn only_a_controller_for_emulators_is_built_in_the_quick_way() {
        let flags = |profile, linker| {
            let mut build = build(Product::Controller { agents: PathBuf::new(), profile }, None, AARCH64.gnu);
            build.toolchains[0].linker = linker;
            build.environment().into_iter().find(|(name, _)| name.ends_with("_RUSTFLAGS")).map(|(_, all)| all)
        };
        assert_eq!(flags(Profile::Dev, Linker::Zig).as_deref(), Some(FOR_EMULATORS));
        assert_eq!(flags(Profile::Release, Linker::Zig).as_deref(), Some(RELEASE));
        assert_eq!(flags(Profile::Dev, Linker::Usual), None);
    }

    #[test]
    fn a_controller_for_tests_is_what_they_build() {
        let product = Product::Controller { agents: PathBuf::from("/a"), profile: Profile::Dev };
        let own = build(product.clone(), None, X86_64.gnu);
        let arguments = "--locked --package=skep --bin skep --profile dev --target-dir=/src/target/";
        assert_eq!(own.arguments().join(" "), arguments);
        assert_eq!(own.binaries(), [Path::new("/src/target/debug/skep")]);
        let other = build(product, Some("/usr/bin/rustc"), AARCH64.gnu);
        let binary = Path::new("/src/target/cross/aarch64-unknown-linux-gnu/debug/skep");
        assert_eq!(other.binaries(), [binary]);
    }
}
