//! Builds the agents, and the controllers that contain them.

use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Instant;

use crate::agents::Agents;
use crate::arch::{self, Arch};
use crate::build::{self, Build, Product, Profile};
use crate::dist::human;
use crate::failure::{Failure, Result};
use crate::toolchain::{Machine, Toolchain};

/// The agents that this computer has built.
pub(crate) struct Built {
    directory: PathBuf,
    pub(crate) binaries: Vec<(&'static Arch, PathBuf)>,
}

fn agents_folder() -> PathBuf {
    build::target_dir().join("agents")
}

/// Builds the agents, and beside them all of this computer's controller that does not need them.
pub(crate) fn agents_and_library(machine: &Machine) -> Result<Built> {
    let product = Product::Controller { agents: agents_folder(), profile: Profile::asked() };
    let library = Build { product, toolchains: vec![machine.own()], target_dir: build::target_dir() };
    thread::scope(|scope| {
        let library = scope.spawn(|| library.compile_library());
        let agents = agents(machine);
        library.join().expect("a build does not panic").and(agents)
    })
}

/// Builds and packs an agent for each architecture for which this computer has a toolchain.
pub(crate) fn agents(machine: &Machine) -> Result<Built> {
    let agents = Agents(agents_folder());
    let mut ways = Vec::new();
    for arch in arch::ALL {
        match machine.agent(arch) {
            Some(toolchain) => ways.push((arch, toolchain)),
            None => eprintln!("skep-agent {}: left out, this computer cannot build for it", arch.name),
        }
    }
    let mut binaries = Vec::new();
    for group in ways.chunk_by(|(_, one), (_, other)| one.shares_a_run(other)) {
        let started = Instant::now();
        let built = build(Product::Agent, group)?;
        let agents = &agents;
        let pack = |((arch, _), binary): (&(&Arch, Toolchain), &PathBuf)| {
            let note = format!(", {} compressed", human(agents.pack(arch, binary)?));
            done(&format!("skep-agent-{}", arch.name), binary, &note, started)
        };
        side_by_side(group.iter().zip(&built), pack)?;
        binaries.extend(group.iter().map(|(arch, _)| *arch).zip(built));
    }
    agents.keep_only(&binaries.iter().map(|(arch, _)| *arch).collect::<Vec<_>>())?;
    Ok(Built { directory: agents.0, binaries })
}

/// Builds a controller with each toolchain, and returns their paths. The names are for the lines of progress.
pub(crate) fn controllers(wanted: &[(String, Toolchain)], agents: &Built) -> Result<Vec<PathBuf>> {
    let build_group = |group: &[(String, Toolchain)]| {
        let started = Instant::now();
        let product = Product::Controller { agents: agents.directory.clone(), profile: Profile::asked() };
        let binaries = build(product, group)?;
        group.iter().zip(&binaries).try_for_each(|((name, _), binary)| done(name, binary, "", started))?;
        Ok(binaries)
    };
    Ok(side_by_side(wanted.chunk_by(|(_, one), (_, other)| one.shares_a_run(other)), build_group)?.concat())
}

/// Does all jobs at the same time, because each uses one processor only for much of its time.
fn side_by_side<J: Send, T: Send>(
    jobs: impl Iterator<Item = J>,
    work: impl Fn(J) -> Result<T> + Sync,
) -> Result<Vec<T>> {
    thread::scope(|scope| {
        let running: Vec<_> = jobs.map(|job| scope.spawn(|| work(job))).collect();
        running.into_iter().map(|job| job.join().expect("a build does not panic")).collect()
    })
}

fn build<T>(product: Product, group: &[(T, Toolchain)]) -> Result<Vec<PathBuf>> {
    let toolchains = group.iter().map(|(_, toolchain)| toolchain.clone()).collect();
    Build { product, toolchains, target_dir: build::target_dir() }.run()
}

fn done(name: &str, binary: &Path, note: &str, started: Instant) -> Result<()> {
    let size = fs::metadata(binary).map_err(Failure::io(binary.display()))?.len();
    eprintln!("{name}: {}{note} ({} s)", human(size), started.elapsed().as_secs());
    Ok(())
}
