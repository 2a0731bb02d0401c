//! The boot loader of arm64 machines: U-Boot, as on boards. It reads its settings and the kernel from the machine's own
//! disk, so a change there has an effect at the next boot.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;

use super::super::arch::Arch;
use super::super::command::short;
use super::super::error::{LabError, at};

/// The address at which the emulator puts the initial RAM disk. It is between the files that U-Boot loads and U-Boot
/// itself, which is at the end of memory.
const ADDRESS: u32 = 0x4800_0000;
/// The size of the initial RAM disk in bytes. U-Boot must know it in advance. Linux skips the zeros after the archive.
const SIZE: usize = 16 << 20;
/// The boot settings of a new machine; see [`super::FOR_EMULATORS`]. Without `kpti=off`, the kernel has separate page
/// tables for programs, and the emulator takes twice as long for everything.
fn settings() -> String {
    format!("verbosity=1\nextraargs={} kpti=off\n", super::FOR_EMULATORS)
}

/// Adds the files that U-Boot reads to a tree with a kernel.
pub(super) fn install(tree: &Path, arch: Arch, kernel: &Path) -> Result<(), LabError> {
    let boot = tree.join("boot");
    let (script, compiled) = (boot.join("boot.cmd"), boot.join("boot.scr"));
    for (path, text) in [(&script, commands(arch)), (&boot.join("armbianEnv.txt"), settings())] {
        at(fs::write(path, text), "write", path)?;
    }
    let (from, to) = (script.display().to_string(), compiled.display().to_string());
    short("mkimage", &["-A", arch.debian(), "-C", "none", "-T", "script", "-d", &from, &to])?;
    let image = boot.join("Image");
    at(symlink(kernel.file_name().unwrap_or_default(), &image), "link", &image)
}

fn commands(arch: Arch) -> String {
    include_str!("boot.cmd")
        .replace("@CONSOLE@", arch.console())
        .replace("@ADDRESS@", &format!("{ADDRESS:#x}"))
        .replace("@SIZE@", &format!("{SIZE:#x}"))
}

/// Fills an initial RAM disk up to the size that U-Boot expects.
pub(super) fn pad(mut archive: Vec<u8>) -> Vec<u8> {
    archive.resize(archive.len().max(SIZE), 0);
    archive
}

/// The emulator's option that puts the RAM disk into memory.
pub(super) fn device(ram_disk: &str) -> String {
    format!("loader,file={ram_disk},addr={ADDRESS:#x},force-raw=on")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_script_has_no_hole_left() {
        let text = commands(Arch::Arm64);
        assert!(!text.contains('@') && text.contains("console=ttyAMA0 "), "{text}");
        assert!(text.contains("booti ${kernel_addr_r} 0x48000000:0x1000000 ${fdt_addr}"), "{text}");
    }

    #[test]
    fn a_ram_disk_is_as_long_as_the_script_says_and_loses_nothing() {
        assert_eq!(pad(vec![1, 2]).len(), SIZE);
        assert_eq!(pad(vec![1, 2])[..3], [1, 2, 0]);
        assert_eq!(pad(vec![7; SIZE + 1]).len(), SIZE + 1);
    }
}
