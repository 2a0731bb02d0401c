//! Finds out whether the processor's own virtualisation works. Only a boot proves it: some computers, mostly virtual
//! ones, have `/dev/kvm`, but every guest hangs.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::super::arch::Arch;
use super::super::command::{run, tool};
use super::super::error::{LabError, at};
use super::super::lock::{Lock, RUN};
use super::super::state::write_atomically;
use super::{MEMORY, cpio, image};

/// Emulation of one processor. A second one would cost two thirds more time for the same work, to keep both in step.
const EMULATION: &str = "tcg,thread=single";
const KVM: &str = "kvm";
/// How long the test boot may take. With KVM, a kernel boots in one or two seconds.
const LIMIT: Duration = Duration::from_secs(10);
/// What the first process of the test boot prints; see `init.sh`.
const ANSWER: &str = "skep: the kernel runs";

/// The fastest accelerator that works for machines with this image.
pub(super) fn best(arch: Arch, image: &Path) -> Result<&'static str, LabError> {
    if !arch.is_own() || !Path::new("/dev/kvm").exists() {
        return Ok(EMULATION);
    }
    // The result is kept until this computer reboots.
    let note = PathBuf::from(RUN).join(format!("lab-kvm-{arch}"));
    let _lock = Lock::take(&note.with_extension("lock"), 3 * LIMIT)?;
    let known = fs::read_to_string(&note).unwrap_or_default();
    let works = match known.trim() {
        "works" => true,
        "hangs" => false,
        _ => {
            let works = boots(arch, image)?;
            write_atomically(&note, if works { "works\n" } else { "hangs\n" }, 0o644)?;
            works
        }
    };
    Ok(if works { KVM } else { EMULATION })
}

/// The processor for the emulator. With virtualisation, only this computer's own is possible.
pub(super) fn processor(arch: Arch, accelerator: &str) -> &'static str {
    if accelerator == KVM { "host" } else { arch.processor() }
}

/// How many processors a machine has.
pub(super) fn processors(accelerator: &str) -> &'static str {
    if accelerator == KVM { "2" } else { "1" }
}

fn boots(arch: Arch, image: &Path) -> Result<bool, LabError> {
    let folder = at(tempfile::tempdir(), "make a folder in", &std::env::temp_dir())?;
    let program = image::busybox(image);
    let mut archive = cpio::Archive::default();
    archive.file("init", 0o755, include_bytes!("init.sh"));
    archive.file("bin/busybox", 0o755, &at(fs::read(&program), "read", &program)?);
    let ram_disk = folder.path().join("initrd");
    at(fs::write(&ram_disk, archive.finish()), "write", &ram_disk)?;
    let mut command = tool(arch.emulator());
    command.args(["-machine", arch.board(), "-cpu", processor(arch, KVM), "-accel", KVM, "-m", MEMORY]);
    command.args(["-nodefaults", "-no-user-config"]);
    command.args(["-display", "none", "-no-reboot", "-serial", "stdio", "-kernel"]).arg(image::kernel(image));
    command.arg("-initrd").arg(&ram_disk);
    command.arg("-append").arg(format!("console={} panic=-1 skep.probe", arch.console()));
    // Every error means that virtualisation does not work.
    let output = run(&mut command, "", LIMIT, &mut |_| ());
    Ok(output.is_ok_and(|output| String::from_utf8_lossy(&output.stdout).contains(ANSWER)))
}
