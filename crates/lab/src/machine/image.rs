//! What machines with the same recipe share: the disk below each machine's own layer, the kernel, and the program for
//! the initial RAM disk.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::super::arch::Arch;
use super::super::command::{checked, tool};
use super::super::error::{LabError, at};
use super::super::tree::remove;
use super::loader;

/// Packages that every machine has in addition to those of other nodes.
pub(in super::super) const PACKAGES: [&str; 1] = ["busybox-static"];
/// Packages that a machine with an engine has, too. NFS servers and clients are the main reason for a node with its own
/// kernel.
pub(in super::super) const ENGINE: [&str; 3] = ["apparmor", "nfs-common", "nfs-kernel-server"];

/// The version of the images. Increase it if images are made in another way, so that old ones are not used any more.
pub(in super::super) const RECIPE: u32 = 5;
/// The size of the disk in MiB. The file only takes the space of what is written to the disk.
const DISK: u32 = 12 << 10;
/// The free space before the only partition, in MiB. One MiB is usual.
const GAP: u32 = 1;
const SECTORS_PER_MIB: u32 = 2048;
const LIMIT: Duration = Duration::from_mins(10);

/// The shared disk of the image in this folder.
pub(super) fn disk(image: &Path) -> PathBuf {
    image.join("disk.raw")
}

/// Its kernel.
pub(super) fn kernel(image: &Path) -> PathBuf {
    image.join("kernel")
}

/// Its busybox(1), for the initial RAM disk.
pub(super) fn busybox(image: &Path) -> PathBuf {
    image.join("busybox")
}

/// Scripts for the build, in the folder with its inputs. mmdebstrap runs some of them on the tree, and another one runs
/// mmdebstrap.
pub(in super::super) struct Scripts {
    /// Adds the kernel to the tree.
    pub(in super::super) kernel: PathBuf,
    /// Switches off what costs time under emulation.
    pub(in super::super) trim: PathBuf,
    /// Scripts for a tree with another processor than this computer's.
    pub(in super::super) emulation: Option<Emulation>,
}

/// Scripts for a tree whose programs have to be emulated.
pub(in super::super) struct Emulation {
    /// Runs a command that needs emulation.
    pub(in super::super) run: PathBuf,
    /// Adds programs that need no emulation.
    pub(in super::super) native: PathBuf,
}

/// Writes the scripts.
pub(in super::super) fn scripts(arch: Arch, inputs: &Path) -> Result<Scripts, LabError> {
    use std::os::unix::fs::PermissionsExt;
    let write = |name: &str, text: &str| {
        let path = inputs.join(name);
        at(fs::write(&path, text), "write", &path)?;
        at(fs::set_permissions(&path, fs::Permissions::from_mode(0o755)), "change the mode of", &path)?;
        Ok(path)
    };
    let text = include_str!("kernel.sh")
        .replace("@INPUTS@", &inputs.display().to_string())
        .replace("@PACKAGE@", arch.kernel_package());
    let emulation = || {
        let run = write("emulate.sh", include_str!("emulate.sh"))?;
        Ok(Emulation { run, native: write("native.sh", include_str!("native.sh"))? })
    };
    let emulation = (!arch.is_own()).then(emulation).transpose()?;
    let trim = write("trim.sh", include_str!("trim.sh"))?;
    Ok(Scripts { kernel: write("kernel.sh", &text)?, trim, emulation })
}

/// Turns a tree into an image in the folder `image`, and removes the tree.
pub(in super::super) fn make(arch: Arch, tree: &Path, image: &Path) -> Result<(), LabError> {
    at(fs::create_dir_all(image), "make", image)?;
    let boot = tree.join("boot");
    let found = at(fs::read_dir(&boot), "read", &boot)?
        .flatten()
        .map(|entry| entry.path())
        .find(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("vmlinuz-")));
    let from = found.unwrap_or_else(|| boot.join("vmlinuz"));
    at(fs::copy(&from, kernel(image)), "copy", &from)?;
    let program = tree.join("usr/bin/busybox");
    let program = if program.exists() { program } else { tree.join("bin/busybox") };
    at(fs::copy(&program, busybox(image)), "copy", &program)?;
    if arch.firmware().is_some() {
        loader::install(tree, arch, &from)?;
    }
    let disk = disk(image);
    let file = at(fs::File::create(&disk), "make", &disk)?;
    at(file.set_len(u64::from(DISK) << 20), "enlarge", &disk)?;
    at(file.write_all_at(&partition_table(), 0), "write", &disk)?;
    let mut command = tool("mke2fs");
    command.args(["-q", "-F", "-t", "ext4", "-m", "0", "-L", "skep-lab", "-d"]).arg(tree);
    command.arg(format!("-Eoffset={}", GAP << 20)).arg(&disk).arg(format!("{}M", DISK - GAP));
    checked(&mut command, "", LIMIT, &mut |_| ())?;
    remove(tree)
}

/// The first sector of the disk: a "DOS" partition table, which fdisk(8) and U-Boot know. It has one bootable partition
/// for Linux, which takes all space after the gap.
fn partition_table() -> [u8; 512] {
    let mut sector = [0; 512];
    let entry = &mut sector[446..462];
    // Bootable, and of the kind "Linux". The addresses in cylinders have the values for a partition that is too large
    // for them.
    entry[..8].copy_from_slice(&[0x80, 0xfe, 0xff, 0xff, 0x83, 0xfe, 0xff, 0xff]);
    entry[8..12].copy_from_slice(&(GAP * SECTORS_PER_MIB).to_le_bytes());
    entry[12..].copy_from_slice(&((DISK - GAP) * SECTORS_PER_MIB).to_le_bytes());
    sector[510..].copy_from_slice(&[0x55, 0xaa]);
    sector
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_partition_begins_behind_the_gap_and_ends_with_the_disk() {
        let table = partition_table();
        let number = |place: usize| u32::from_le_bytes(table[place..place + 4].try_into().unwrap());
        assert_eq!(number(454), 2048);
        assert_eq!(u64::from(number(454) + number(458)) * 512, 12 << 30);
        assert_eq!((table[446], table[450], &table[510..]), (0x80, 0x83, &[0x55, 0xaa][..]));
    }
}
