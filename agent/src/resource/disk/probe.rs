//! Finds a disk by its ID, and reads what is on it.

use std::fs;
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::host::{Fault, Host};

/// The arguments of lsblk for [`Block::read`].
pub const LSBLK: [&str; 5] = [
    "--json",
    "--list",
    "--bytes",
    "--output",
    "PATH,KNAME,PKNAME,TYPE,SIZE,MODEL,SERIAL,FSTYPE,UUID,MOUNTPOINT",
];

/// A disk or a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    /// Its name in this boot: `/dev/sda1`.
    pub path: String,
    /// The device that it is a part of. Empty for a whole disk.
    pub parent: String,
    /// Its size in bytes.
    pub size: u64,
    /// The model of its disk.
    pub model: String,
    /// The serial number of its disk.
    pub serial: String,
    /// Its file system, or another content such as `LVM2_member`.
    pub content: String,
    /// The UUID of that.
    pub uuid: String,
    /// Where it is mounted.
    pub mounted: String,
}

impl Block {
    /// Reads the output of lsblk.
    pub fn read(output: &str) -> Vec<Self> {
        let listed: Value = serde_json::from_str(output).unwrap_or_default();
        let rows = || listed["blockdevices"].as_array().into_iter().flatten();
        // The path of `dm-0` is `/dev/mapper/NAME`.
        let path_of = |name: &str| {
            let path = rows().find(|row| row["kname"] == name).and_then(|row| row["path"].as_str());
            path.map_or_else(|| format!("/dev/{name}"), str::to_owned)
        };
        let one = |row: &Value| {
            let text = |key: &str| row[key].as_str().unwrap_or_default().trim().to_owned();
            Self {
                path: text("path"),
                parent: row["pkname"].as_str().map(path_of).unwrap_or_default(),
                size: row["size"].as_u64().or(text("size").parse().ok()).unwrap_or_default(),
                model: text("model"),
                serial: text("serial"),
                content: text("fstype"),
                uuid: text("uuid"),
                mounted: text("mountpoint"),
            }
        };
        let mut all: Vec<Self> = rows().map(one).collect();
        let disks = all.clone();
        for part in &mut all {
            if let Some(disk) = disks.iter().find(|disk| disk.path == part.parent) {
                (part.model, part.serial) = (disk.model.clone(), disk.serial.clone());
            }
            if let Some(member) =
                disks.iter().find(|other| part.shares_btrfs_with(other) && !other.mounted.is_empty())
            {
                part.mounted.clone_from(&member.mounted);
            }
        }
        all
    }

    /// Whether both are disks of one btrfs. The kernel names only one of them as mounted.
    pub fn shares_btrfs_with(&self, other: &Self) -> bool {
        self.content == "btrfs" && !self.uuid.is_empty() && self.uuid == other.uuid
    }

    /// Whether a source of fstab or of the mount table means the file system on this device.
    pub(super) fn is_named_by(&self, source: &str, host: &Host) -> bool {
        let is_member = || {
            let uuid = host
                .run("blkid", &["--probe", "-o", "value", "-s", "UUID", &path_of(source).to_string_lossy()]);
            uuid.is_ok_and(|uuid| uuid.stdout.trim() == self.uuid)
        };
        is_same_device(source, &self.path, host) || self.content == "btrfs" && is_member()
    }

    /// For people: `Samsung T7, 1000.2 GB, serial number S5T4`.
    pub fn title(&self) -> String {
        let size = match self.size {
            size @ ..1_000_000_000 => format!("{} MB", size / 1_000_000),
            size => format!("{}.{} GB", size / 1_000_000_000, size / 100_000_000 % 10),
        };
        let known = |text: &str| {
            if text.is_empty() { "unknown".to_owned() } else { text.replace(char::is_control, "") }
        };
        format!("model {}, {size}, serial number {}", known(&self.model), known(&self.serial))
    }
}

/// A disk that is connected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Found {
    /// The disk.
    pub block: Block,
    /// Whether its content is a file system that can be mounted.
    pub has_file_system: bool,
    /// Everything that shows that it is not blank.
    pub signs: Vec<String>,
    /// Another device with its UUID or its serial number.
    pub twin: Option<String>,
}

/// The path for an ID of the inventory, or for a source in fstab.
fn path_of(id: &str) -> PathBuf {
    match id.split_once('=') {
        Some((tag @ ("UUID" | "LABEL" | "PARTUUID" | "PARTLABEL"), value)) => {
            format!("/dev/disk/by-{}/{}", tag.to_lowercase(), value.trim_matches('"')).into()
        }
        _ => Path::new("/dev/disk/by-id").join(id),
    }
}

/// Compares the numbers of the devices, because those of LVM and LUKS have several paths.
fn is_same_device(one: &str, other: &str, host: &Host) -> bool {
    let number = |id| {
        let file = fs::metadata(host.path(path_of(id))).ok()?;
        file.file_type().is_block_device().then(|| file.rdev())
    };
    number(one).is_some_and(|one| Some(one) == number(other))
}

/// None if it is not connected. One that is mounted at `at` is not read, so it may sleep.
pub(super) fn find(id: &str, at: &Path, host: &Host) -> Result<Option<Found>, Fault> {
    if !host.path(path_of(id)).exists() {
        return Ok(None);
    }
    let all = Block::read(&host.run("lsblk", &LSBLK)?.expect_success("lsblk")?);
    let Some(mut block) = all.iter().find(|block| is_same_device(id, &block.path, host)).cloned() else {
        return Ok(None);
    };
    let (mut has_file_system, mut signs) = (true, Vec::new());
    if block.mounted.is_empty() || block.uuid.is_empty() || at != Path::new(&block.mounted) {
        let probed = host.run("blkid", &["--probe", "--output", "export", &block.path])?.stdout;
        let value =
            |key: &str| probed.lines().find_map(|line| line.strip_prefix(key)).unwrap_or_default().to_owned();
        (block.content, block.uuid, has_file_system) =
            (value("TYPE="), value("UUID="), value("USAGE=") == "filesystem");
        signs = self::signs(&block, &all, host)?;
    }
    let whole = if block.parent.is_empty() { &block.path } else { &block.parent };
    let is_twin = |other: &&Block| {
        // The disks of one btrfs share its UUID.
        let same_uuid = !block.uuid.is_empty() && other.uuid == block.uuid && block.content != "btrfs";
        let same_serial =
            !block.serial.is_empty() && (&other.serial, &other.model) == (&block.serial, &block.model);
        other.path != block.path
            && (same_uuid
                || same_serial
                    && !id.contains('=')
                    && !block.path.starts_with("/dev/mapper/")
                    && other.parent.is_empty()
                    && other.path != *whole
                    && !other.path.contains("boot"))
    };
    Ok(Some(Found {
        twin: all.iter().find(is_twin).map(|twin| twin.path.clone()),
        block,
        has_file_system,
        signs,
    }))
}

fn signs(block: &Block, all: &[Block], host: &Host) -> Result<Vec<String>, Fault> {
    let listed = host
        .run("wipefs", &["--no-act", "--noheadings", "--output", "TYPE", &block.path])?
        .expect_success("wipefs")?;
    let mut signs: Vec<_> = listed.split_whitespace().map(|kind| format!("a signature of {kind}")).collect();
    signs.dedup();
    signs.extend(
        all.iter().filter(|part| part.parent == block.path).map(|part| format!("the part {}", part.path)),
    );
    // The kernel refuses this while anything has mounted or claimed the device, in any namespace.
    let opened = fs::OpenOptions::new().read(true).custom_flags(nix::libc::O_EXCL).open(&block.path);
    signs.extend(opened.err().map(|error| format!("a use by something else ({error})")));
    Ok(signs)
}
