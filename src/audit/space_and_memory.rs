//! Free space on file systems and in memory.

use std::path::Path;

use super::{Check, Family, Finding, InspectedHost};
use crate::facts::Storage;
use crate::facts::inspection::space_and_memory::{Disk, RAM_LOG};
use crate::plan::storage::{self, LEAST_FILES};
use crate::rules::or_ok;
use crate::words::size;

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

/// The free space that each directory needs, in bytes. Less is a warning. Less than [`storage::LEAST`] is an error,
/// because nothing can be done there any more.
const WANTED: &[(&str, u64)] = &[
    // Images, containers and volumes.
    ("/var/lib/docker", GIB),
    ("/var/lib/containerd", GIB),
    // The engine's packages take 300 MiB to 500 MiB.
    ("/usr", 512 * MIB),
    ("/var/lib", 512 * MIB),
    ("/", 256 * MIB),
    // A kernel with its initramfs.
    ("/boot", 64 * MIB),
    ("/boot/firmware", 64 * MIB),
    ("/etc", 16 * MIB),
    ("/tmp", 16 * MIB),
    // 50 MiB of RAM on Armbian.
    ("/var/log", 5 * MIB),
];

/// No file system needs more free space than a quarter of its size.
const PART: u64 = 4;

/// The free space that the engine's data in another directory need, and each shared directory, in bytes.
const WANTED_ELSEWHERE: u64 = GIB;

/// The share of inodes that must be free, in percent.
const FILES_PERCENT: u64 = 3;

/// The largest size of [`RAM_LOG`] that does no harm.
const LARGEST_LOG: u64 = 100 * MIB;

pub(super) const DISK: Check = Check {
    id: "disk-space",
    family: Family::System,
    title: "free disk and inodes",
    explanation: "Images, packages, logs and the state of the swarm need disk space. The check asks each \
        local file system that holds /, /usr, /etc, /boot, /tmp, /var/lib, /var/log, the engine's data or a \
        directory that the host shares, with statvfs(3). It never asks network mounts, because a dead server \
        would never answer. It is an error if a file system for packages or settings has less than 16 MiB or \
        100 inodes free, or is read-only: nothing can be installed or saved, and `skep up` refuses to run. \
        It is a warning if less than 3 % of the inodes are free, or less space than a directory needs: 1 GiB \
        for the engine's data and for each writable share, 512 MiB for /usr and /var/lib, 64 MiB for /boot, \
        5 MiB for /var/log (a small RAM disk on Armbian). On a small file system, a quarter of its size is \
        enough. It is a warning too if Armbian's service for that RAM disk has written a log of more than \
        100 MiB to the card: some versions never shorten it.",
    examine: |case| case.each(disks),
};

pub(super) const MEMORY: Check = Check {
    id: "memory",
    family: Family::System,
    title: "memory and swap",
    explanation: "An engine needs about 100 MiB, and a manager of a swarm another 100 MiB. If no memory is \
        left, the kernel kills processes. The check reads /proc/meminfo and /proc/swaps. It is a warning if \
        the host has less than 384 MiB in total, or less than 48 MiB available. It is a note if a manager \
        has less than 900 MiB, if a host has less than 2 GiB and no swap, or if a host swaps to a memory \
        card, which wears out the card: use zram instead.",
    examine: |case| case.each(memory),
};

fn disks(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let room = &subject.inspection.room;
    if room.disks.is_empty() {
        return vec![
            Finding::unknown("no file system could be checked")
                .seen("/proc/self/mountinfo", "no local file system"),
        ];
    }
    let disks = room.disks.iter().filter_map(|one| Some(disk(subject, one)?.seen(place(one), left(one))));
    or_ok(disks.chain(ram_log(room.ram_log)), || {
        let least = room.disks.iter().min_by_key(|disk| disk.storage.free);
        Finding::ok("all file systems have enough free space")
            .seen_all(least.map(|disk| (place(disk), left(disk))))
    })
}

/// Armbian's log of its RAM disk, if it is about to fill the card.
fn ram_log(bytes: u64) -> Option<Finding> {
    let message = format!("the log {RAM_LOG} has {} and never stops growing", size(bytes));
    let found = Finding::warning(message).seen(RAM_LOG, format!("{bytes} bytes"));
    (bytes > LARGEST_LOG).then(|| found.remedy(format!("run `truncate -s 0 {RAM_LOG}` regularly")))
}

/// The worst problem of a file system.
fn disk(subject: &InspectedHost<'_>, disk: &Disk) -> Option<Finding> {
    if let Some((cause, help)) = unwritable(disk) {
        return Some(Finding::error(cause).remedy(help));
    }
    // If several directories need the same, `max_by_key` returns the last: in reverse, the first.
    let written = disk.holds.iter().rev().filter(|path| !is_only_read(subject, path));
    let wants = written.map(|path| (path, wanted(path).min(disk.size / PART)));
    let (directory, wanted) = wants.max_by_key(|(_, wanted)| *wanted)?;
    let (directory, at) = (directory.display(), disk.storage.directory.display());
    if disk.storage.read_only {
        let help = format!("find the cause with `dmesg | tail`, then run `mount -o remount,rw {at}`");
        return Some(Finding::warning(format!("{directory} is read-only")).remedy(help));
    }
    if disk.storage.free < wanted {
        let message =
            format!("only {} are free in {directory}, which needs {}", size(disk.storage.free), size(wanted));
        return Some(Finding::warning(message).remedy(make_room(disk)));
    }
    let (all, free) = disk.files.zip(disk.storage.free_files)?;
    (free < (all / 100 * FILES_PERCENT).max(LEAST_FILES)).then(|| {
        Finding::warning(format!("only {free} inodes are free in {at}: each file needs one")).remedy(format!(
            "find the directory with the most files: `du --inodes -xS {at} | sort -n | tail`"
        ))
    })
}

/// Why `skep up` would refuse to write to this file system. Only the directories that skep and dpkg write to count.
fn unwritable(disk: &Disk) -> Option<storage::Trouble> {
    let written = ["/", "/etc", "/usr", "/var/lib", "/var/lib/docker"];
    let one = disk.holds.iter().find(|path| written.iter().any(|written| *path == Path::new(written)))?;
    let seen = [Storage { directory: one.clone(), ..disk.storage.clone() }];
    let needs_programs = disk.holds.iter().any(|path| path == Path::new("/var/lib"));
    storage::unusable(&seen).or_else(|| storage::noexec(&seen).filter(|_| needs_programs))
}

/// Whether the directory is checked only because it is shared, and the share is read-only.
fn is_only_read(subject: &InspectedHost<'_>, directory: &Path) -> bool {
    let is_system = WANTED.iter().any(|(path, _)| directory == Path::new(path));
    let mut shares = subject.serves().filter(|share| share.path == directory).peekable();
    !is_system
        && shares.peek().is_some()
        && shares.all(|share| !share.options.iter().any(|option| option == "rw"))
}

fn wanted(directory: &Path) -> u64 {
    let known = WANTED.iter().find(|(path, _)| directory == Path::new(path));
    known.map_or(WANTED_ELSEWHERE, |(_, wanted)| *wanted)
}

fn make_room(disk: &Disk) -> String {
    let holds = |path: &str| disk.holds.iter().any(|held| held == Path::new(path));
    let ways = [
        (holds("/var/log"), "`journalctl --vacuum-size=10M && logrotate -f /etc/logrotate.conf`"),
        (holds("/boot"), "`apt-get autoremove --purge` removes old kernels"),
        (holds("/usr") || holds("/var/lib"), "`apt-get clean`"),
        (holds("/var/lib/docker"), "`docker system prune` removes what no container uses"),
    ];
    let ways: Vec<_> = ways.into_iter().filter(|(fits, _)| *fits).map(|(_, way)| way.to_owned()).collect();
    let at = disk.storage.directory.display();
    if ways.is_empty() {
        return format!("free some space: `du -xh {at} | sort -h | tail` shows what uses it");
    }
    format!("free some space: {}; `du -xh {at} | sort -h | tail` shows what uses the rest", ways.join("; "))
}

fn place(disk: &Disk) -> String {
    format!("statvfs {}", disk.storage.directory.display())
}

fn left(disk: &Disk) -> String {
    let files = disk.storage.free_files.map(|files| format!(", {files} inodes")).unwrap_or_default();
    let read_only = if disk.storage.read_only { ", read-only" } else { "" };
    let (free, all) = (size(disk.storage.free), size(disk.size));
    format!("{free} of {all} free{files}{read_only} on {} ({})", disk.source, disk.kind)
}

fn memory(subject: &InspectedHost<'_>) -> Vec<Finding> {
    let room = &subject.inspection.room;
    let place = "/proc/meminfo";
    if room.memory == 0 {
        return vec![Finding::unknown("the size of the memory is unknown").seen(place, "no MemTotal")];
    }
    let (all, left) = (size(room.memory), size(room.available));
    let used = |finding: Finding| finding.seen(place, format!("{left} of {all} available"));
    let relief = "run fewer containers there (`docker node update --availability drain`), or use a host with more \
         memory";
    let shortage = match room.memory {
        _ if room.available > 0 && room.available < 48 * MIB => Some(
            Finding::warning(format!("only {left} of memory are left: the kernel will kill processes"))
                .remedy("see what uses it: `ps aux --sort=-rss | head`; `docker stats --no-stream`"),
        ),
        memory if memory < 384 * MIB => {
            Some(Finding::warning(format!("{all} of memory are hardly enough for an engine")).remedy(relief))
        }
        memory if memory < 900 * MIB && subject.is_manager() => {
            Some(Finding::note(format!("{all} of memory are not much for a manager")))
        }
        _ => None,
    };
    or_ok(shortage.map(used).into_iter().chain(swap(subject)), || {
        used(Finding::ok(format!("{all} of memory")))
    })
}

fn swap(subject: &InspectedHost<'_>) -> Option<Finding> {
    let room = &subject.inspection.room;
    let place = "/proc/swaps";
    if room.swaps.is_empty() {
        let finding = Finding::note(format!("{} of memory, and no swap", size(room.memory)));
        return (room.memory < 2 * GIB).then(|| {
            finding
                .seen(place, "empty")
                .remedy("`apt-get install -y zram-tools` adds swap in compressed memory")
        });
    }
    let root = room.disks.iter().find(|disk| disk.holds.iter().any(|path| path == Path::new("/")));
    let on_card = root.is_some_and(|disk| disk.source.starts_with("/dev/mmcblk"));
    let wears = |path: &str| path.starts_with("/dev/mmcblk") || (on_card && !path.starts_with("/dev/"));
    let worn = room.swaps.iter().find(|swap| wears(&swap.path))?;
    Some(
        Finding::note("the host swaps to a memory card, which wears out the card")
            .seen(place, format!("{} {}", worn.path, size(worn.size)))
            .remedy(format!(
                "`apt-get install -y zram-tools`, then `swapoff {0}` and remove {0} from /etc/fstab",
                worn.path
            )),
    )
}

#[cfg(test)]
mod tests {
    use super::super::world::{Audited, single};
    use super::*;
    use crate::facts::inspection::Room;
    use crate::facts::inspection::space_and_memory::Swap;
    use crate::inventory::model::{Owner, Position, Share};

    fn with(change: impl FnOnce(&mut Room)) -> Audited {
        single().inspection("n1", |inspection| change(&mut inspection.room))
    }

    /// Changes the first file system, which contains `/` and the whole system.
    fn root(change: impl FnOnce(&mut Disk)) -> Audited {
        with(|room| change(&mut room.disks[0]))
    }

    /// Adds a file system with this directory.
    fn also(directory: &str, free: u64) -> Audited {
        with(|room| {
            let mut disk = room.disks[0].clone();
            disk.holds = vec![directory.into()];
            disk.storage.directory = directory.into();
            disk.storage.free = free;
            room.disks.push(disk);
        })
    }

    #[test]
    fn room_on_disks() {
        assert_eq!(single().all(&DISK), ["ok n1: all file systems have enough free space"]);
        for (audited, expected) in [
            (also("/var/lib/docker", GIB), None),
            (
                also("/var/lib/docker", 900 * MIB),
                Some("warning n1: only 900 MiB are free in /var/lib/docker, which needs 1.0 GiB"),
            ),
            (
                also("/mnt/ssd", 900 * MIB),
                Some("warning n1: only 900 MiB are free in /mnt/ssd, which needs 1.0 GiB"),
            ),
            (also("/var/lib/docker", MIB), Some("error n1: less than 16 MiB are free in /var/lib/docker")),
            (also("/boot", 100 * MIB), None),
            (
                with(|room| {
                    let mut small = room.disks[0].clone();
                    (small.holds, small.size, small.storage.free) =
                        (vec!["/boot".into()], 64 * MIB, 20 * MIB);
                    room.disks.push(small);
                }),
                None,
            ),
            (also("/boot", 8 * MIB), Some("warning n1: only 8 MiB are free in /boot, which needs 64 MiB")),
            (
                also("/var/log", 2 * MIB),
                Some("warning n1: only 2 MiB are free in /var/log, which needs 5 MiB"),
            ),
            (with(|room| room.ram_log = 100 * MIB), None),
            (
                with(|room| room.ram_log = 19 * GIB),
                Some(
                    "warning n1: the log /var/log.hdd/armbian-ramlog.log has 19 GiB and never stops growing",
                ),
            ),
            (also("/tmp", 0), Some("warning n1: only 0 MiB are free in /tmp, which needs 16 MiB")),
            (root(|disk| disk.storage.free = 2 * MIB), Some("error n1: less than 16 MiB are free in /")),
            (
                root(|disk| disk.storage.free_files = Some(5)),
                Some("error n1: no more files (inodes) fit into /"),
            ),
            (
                root(|disk| disk.storage.free_files = Some(20_000)),
                Some("warning n1: only 20000 inodes are free in /: each file needs one"),
            ),
            (root(|disk| disk.storage.free_files = None), None),
            (
                root(|disk| disk.storage.read_only = true),
                Some("error n1: / cannot be written: the file system is read-only"),
            ),
            (
                root(|disk| disk.storage.noexec = true),
                Some("error n1: dpkg cannot run the scripts of packages: noexec is set for /"),
            ),
        ] {
            assert_eq!(audited.said(&DISK).first().map(String::as_str), expected);
        }
        let boot_read_only = with(|room| {
            let mut boot = room.disks[0].clone();
            boot.holds = vec!["/boot".into()];
            boot.storage.read_only = true;
            room.disks.push(boot);
        });
        assert_eq!(boot_read_only.said(&DISK), ["warning n1: /boot is read-only"]);
        assert_eq!(
            with(|room| room.disks.clear()).all(&DISK),
            ["unknown n1: no file system could be checked"]
        );
    }

    #[test]
    fn room_for_shares() {
        let shared = |option: &str, free: u64, size: u64| {
            let share = Share {
                keeps_owner: false,
                keeps_mode: false,
                elsewhere: None,
                name: "s".into(),
                place: Position { line: 1, column: 1 },
                server: "n1".into(),
                path: "/srv/s".into(),
                clients: vec!["10.0.0.0/8".into()],
                options: vec![option.into(), "sync".into()],
                owner: Owner { uid: 0, gid: 0 },
                mode: 0o755,
                mount: None,
            };
            let audited = also("/srv/s", free).inventory(|inventory| inventory.shares.push(share));
            audited.inspection("n1", |inspection| inspection.room.disks[1].size = size)
        };
        let few = "warning n1: only 0 MiB are free in /srv/s, which needs 1.0 GiB";
        for (audited, expected) in [
            (shared("rw", GIB, 40 * GIB), None),
            (shared("rw", 0, 40 * GIB), Some(few)),
            (
                shared("rw", MIB, 8 * MIB),
                Some("warning n1: only 1 MiB are free in /srv/s, which needs 2 MiB"),
            ),
            // A disk that is meant to be full, and that no client writes to.
            (shared("ro", 0, 40 * GIB), None),
        ] {
            assert_eq!(audited.said(&DISK).first().map(String::as_str), expected);
        }
    }

    #[test]
    fn remedies_name_what_can_go() {
        let remedy = |audited: Audited| audited.verdicts(&DISK)[0].remedy[0].clone();
        assert!(remedy(also("/var/log", 0)).contains("journalctl --vacuum-size=10M"));
        assert!(remedy(also("/boot", 0)).contains("apt-get autoremove"));
        assert!(remedy(also("/var/lib/docker", 800 * MIB)).contains("docker system prune"));
        assert!(remedy(also("/tmp", 0)).contains("du -xh /tmp"));
    }

    #[test]
    fn memory_of_managers_and_workers() {
        assert_eq!(single().all(&MEMORY), ["ok n1: 4.0 GiB of memory"]);
        let zram = || vec![Swap { path: "/dev/zram0".to_owned(), size: GIB }];
        let sized = |memory: u64, available: u64| {
            with(|room| {
                (room.memory, room.available) = (memory, available);
                room.swaps = zram();
            })
        };
        for (audited, expected) in [
            (sized(256 * MIB, 100 * MIB), "warning n1: 256 MiB of memory are hardly enough for an engine"),
            (sized(512 * MIB, 100 * MIB), "note n1: 512 MiB of memory are not much for a manager"),
            (
                sized(4 * GIB, 20 * MIB),
                "warning n1: only 20 MiB of memory are left: the kernel will kill processes",
            ),
            (sized(0, 0), "unknown n1: the size of the memory is unknown"),
        ] {
            assert_eq!(audited.all(&MEMORY), [expected]);
        }
        let worker = sized(512 * MIB, 100 * MIB)
            .inventory(|inventory| inventory.nodes[0].role = crate::inventory::model::Role::Worker);
        assert_eq!(worker.said(&MEMORY), [""; 0]);
    }

    #[test]
    fn what_is_swapped_to() {
        let none = with(|room| room.memory = GIB);
        assert_eq!(none.said(&MEMORY), ["note n1: 1.0 GiB of memory, and no swap"]);
        let swapping = |path: &str, disk: &str| {
            with(|room| {
                room.swaps = vec![Swap { path: path.to_owned(), size: GIB }];
                disk.clone_into(&mut room.disks[0].source);
            })
        };
        let worn = ["note n1: the host swaps to a memory card, which wears out the card"];
        assert_eq!(swapping("/var/swap", "/dev/mmcblk0p2").said(&MEMORY), worn);
        assert_eq!(swapping("/dev/mmcblk0p3", "/dev/sda1").said(&MEMORY), worn);
        assert_eq!(swapping("/dev/zram0", "/dev/mmcblk0p2").said(&MEMORY), [""; 0]);
        assert_eq!(swapping("/swapfile", "/dev/sda1").said(&MEMORY), [""; 0]);
    }
}
