use skep_agent::facts::inspection::Room;
use skep_agent::facts::inspection::space_and_memory::Swap;
use skep_inventory::model::{Owner, Position, Share};

use super::super::audited::{Audited, single};
use super::*;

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
                (small.holds, small.size, small.storage.free) = (vec!["/boot".into()], 64 * MIB, 20 * MIB);
                room.disks.push(small);
            }),
            None,
        ),
        (also("/boot", 8 * MIB), Some("warning n1: only 8 MiB are free in /boot, which needs 64 MiB")),
        (also("/var/log", 2 * MIB), Some("warning n1: only 2 MiB are free in /var/log, which needs 5 MiB")),
        (with(|room| room.ram_log = 100 * MIB), None),
        (
            with(|room| room.ram_log = 19 * GIB),
            Some("warning n1: the log /var/log.hdd/armbian-ramlog.log has 19 GiB and never stops growing"),
        ),
        (also("/tmp", 0), Some("warning n1: only 0 MiB are free in /tmp, which needs 16 MiB")),
        (root(|disk| disk.storage.free = 2 * MIB), Some("error n1: less than 16 MiB are free in /")),
        (root(|disk| disk.storage.free_files = Some(5)), Some("error n1: no more files (inodes) fit into /")),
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
    assert_eq!(with(|room| room.disks.clear()).all(&DISK), ["unknown n1: no file system could be checked"]);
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
        (shared("rw", MIB, 8 * MIB), Some("warning n1: only 1 MiB are free in /srv/s, which needs 2 MiB")),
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
    assert!(remedy(also("/var/lib/docker", 800 * MIB)).contains("skep image prune"));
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
        .inventory(|inventory| inventory.nodes[0].role = skep_inventory::model::Role::Worker);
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
