//! Tests which disks are mounted, and which are formatted.

use super::probe::Block;
use super::*;

fn disk(content: &str, signs: &[&str]) -> Observed {
    let uuid = if content.is_empty() { "" } else { "1-2" }.to_owned();
    let block = Block { path: "/dev/sda".to_owned(), content: content.to_owned(), uuid, ..Block::default() };
    let signs = signs.iter().map(|sign| (*sign).to_owned()).collect();
    Observed {
        found: Some(Found { block, has_file_system: content == "ext4", signs, twin: None }),
        ..Observed::default()
    }
}

/// The step, or the problem, if the user has agreed to format.
fn outcome(observed: &Observed) -> String {
    let key = Key { at: "/srv/data".into(), id: "usb-T7".to_owned() };
    match Disk::diff(&Desired { key, format: Some("ext4".to_owned()), wakes: Vec::new() }, observed) {
        Ok(change) => change.map(|change| Disk::describe(&change).title).unwrap_or_default(),
        Err(problem) => problem.message,
    }
}

#[test]
fn only_a_disk_with_nothing_at_all_is_formatted() {
    assert!(outcome(&disk("", &[])).starts_with("format usb-T7"));
    let users = |is_same, is_safe| Some(UsersMount { by: "/etc/fstab:4".to_owned(), is_same, is_safe });
    let (ext4, mut twin) = (|| disk("ext4", &["ext4"]), disk("", &[]));
    twin.found.as_mut().unwrap().twin = Some("/dev/sdb".to_owned());
    let mounted = |device: &str| Some(device.to_owned());
    for (observed, expected) in [
        (ext4(), "mount usb-T7 at /srv/data, now"),
        (disk("", &["gpt"]), "is not blank: it has gpt"),
        (disk("LVM2_member", &["LVM2_member"]), "is not blank"),
        (Observed::default(), "is not connected"),
        (twin, "is not unique"),
        (Observed { has_files: true, ..disk("", &[]) }, "would hide the files"),
        (Observed { mounted: mounted("/dev/sdb"), ..disk("", &[]) }, "/dev/sdb is mounted there"),
        (Observed { declared: users(false, true), ..disk("", &[]) }, "is not the one that /etc/fstab:4"),
        (Observed { declared: users(true, false), ..ext4() }, "not with `nofail`"),
        (Observed { declared: users(true, true), ..ext4() }, "as /etc/fstab:4 says"),
    ] {
        let outcome = outcome(&observed);
        assert!(outcome.contains(expected) && !outcome.starts_with("format"), "{outcome}");
    }
    assert_eq!(
        outcome(&Observed { declared: users(true, true), mounted: mounted("/dev/sda"), ..ext4() }),
        ""
    );
}

#[test]
fn a_partition_has_the_model_of_its_disk() {
    let listed = r#"{"blockdevices": [{"path": "/dev/sda", "size": 1000204886016, "model": "T7 ", "serial": "S5"},
        {"path": "/dev/sda1", "pkname": "sda", "size": "512000000", "model": null}]}"#;
    let titles: Vec<_> = Block::read(listed).iter().map(Block::title).collect();
    assert_eq!(titles, ["model T7, 1000.2 GB, serial number S5", "model T7, 512 MB, serial number S5"]);
}

#[test]
fn a_disk_of_a_zfs_pool_gets_no_unit() {
    let mut zfs = disk("zfs_member", &["zfs_member"]);
    zfs.found.as_mut().unwrap().has_file_system = true;
    assert!(outcome(&zfs).contains("is a part of a ZFS pool"));
}

#[test]
fn volumes_know_their_parent_and_all_disks_of_a_btrfs_its_mount_point() {
    let all = Block::read(
        r#"{"blockdevices": [{"path": "/dev/mapper/open", "kname": "dm-0"},
        {"path": "/dev/mapper/vg-data", "kname": "dm-1", "pkname": "dm-0", "fstype": "btrfs", "uuid": "1"},
        {"path": "/dev/sdb", "fstype": "btrfs", "uuid": "1", "mountpoint": "/srv"}]}"#,
    );
    assert_eq!((&*all[1].parent, &*all[1].mounted, &*all[0].mounted), ("/dev/mapper/open", "/srv", ""));
}
