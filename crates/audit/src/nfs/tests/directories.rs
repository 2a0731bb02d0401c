//! Who may use exports, and their file systems.

use super::*;

#[test]
fn who_may_use_exports() {
    let with = |client: &str, options: &str| {
        let text = format!("/srv/a {client}({options})\n");
        said(&beside(healthy(), &text, &text), &ACCESS, "n1")
    };
    for (client, options, expected) in [
        ("10.0.0.0/8", "rw", None),
        ("n2.lan", "rw", None),
        ("@boards", "rw", None),
        ("fd00::/64", "rw", None),
        ("100.64.0.0/10", "rw", None),
        ("*", "rw", Some("error: /srv/a may be written by everybody who reaches the server")),
        ("0.0.0.0/0", "rw", Some("error: /srv/a may be written by everybody who reaches the server")),
        ("*", "rw,no_root_squash", Some("error: /srv/a may be written by everybody, even as root")),
        ("*", "ro", Some("warning: /srv/a may be read by everybody who reaches the server")),
        ("203.0.113.7", "ro", Some("warning: /srv/a is exported to 203.0.113.7, a public address")),
        (
            "203.0.113.0/24",
            "rw,no_root_squash",
            Some("error: /srv/a may be written by 203.0.113.0/24, a public address, even as root"),
        ),
        (
            "10.0.0.0/8",
            "rw,no_root_squash",
            Some("warning: /srv/a has `no_root_squash`: root on 10.0.0.0/8 is root in it, too"),
        ),
        ("10.0.0.0/8", "ro,no_root_squash", None),
        ("10.0.0.0/8", "rw,no_root_squash,all_squash", None),
        (
            "10.0.0.0/8",
            "rw,async",
            Some("warning: /srv/a has `async`: a power cut can lose data that clients consider saved"),
        ),
        ("10.0.0.0/8", "ro,async", None),
        (
            "10.0.0.0/8",
            "rw,insecure",
            Some("warning: /srv/a has `insecure`: every user of a client may claim to be any other"),
        ),
        (
            "10.0.0.0/8",
            "rw,insecure,all_squash",
            Some("note: /srv/a has `insecure`: every user of a client may claim to be any other"),
        ),
        ("10.0.0.0/8", "rw,insecure,sec=krb5p", None),
    ] {
        assert_eq!(with(client, options), Vec::from_iter(expected), "{client} {options}");
    }
    for (path, secret) in [
        ("/", true),
        ("/etc", true),
        ("/root", true),
        ("/var/lib", true),
        ("/srv", false),
        ("/var/www", false),
    ] {
        let text = format!("{path} 10.0.0.0/8(ro)\n");
        let found = said(&beside(healthy(), &text, &text), &ACCESS, "n1");
        let expected = format!("error: {path} holds the system's own secrets, and is exported to 10.0.0.0/8");
        assert_eq!(found, Vec::from_iter(secret.then_some(expected)), "{path}");
    }
    // The export to the named client is intended. The one to everybody is a mistake that another check reports.
    let blank = beside(healthy(), "/srv/a 10.0.0.0/8 (rw)\n", "/srv/a\t10.0.0.0/8(ro)\n/srv/a\t*(rw)\n");
    assert_eq!(said(&blank, &ACCESS, "n1"), [""; 0]);
    let everybody = shares(healthy(), |share| share.clients = list("*"));
    assert_eq!(
        remedies(&everybody, &ACCESS),
        ["in cluster.yml:12, share shared: name your own network instead of `*`; then `skep up`"]
    );
}

#[test]
fn exported_directories() {
    let owned = |options: &str, uid: u32, mode: u32| {
        let mut share = share(options);
        (share.owner, share.mode) = (Owner { uid, gid: uid }, mode);
        nfs(sharing(share), "n1", |nfs| nfs.places = vec![place(SHARED, directory(mode, uid, uid), DISC)])
    };
    for (audited, expected) in [
        (
            owned(OPTIONS, 0, 0o755),
            vec![
                "error: no client can write to /srv/shared: all write as 1000:1000, but the directory is \
                 0:0, mode 0755",
            ],
        ),
        (owned(OPTIONS, 0, 0o1777), vec![]),
        (
            owned("rw,sync,no_subtree_check", 0, 0o775),
            vec![
                "warning: containers that run as root cannot write to /srv/shared: they write as \
                 65534:65534, but the directory is 0:0, mode 0775",
            ],
        ),
        (owned("rw,no_root_squash", 0, 0o775), vec![]),
        (owned("rw", 1000, 0o775), vec![]),
        (owned("ro", 0, 0o755), vec![]),
        (owned("rw,anonuid=0", 0, 0o755), vec![]),
        (
            owned("rw", 1000, 0o777),
            vec![
                "warning: /srv/shared is writable for everybody, without the sticky bit (1000:1000, mode \
                 0777)",
            ],
        ),
    ] {
        assert_eq!(said(&audited, &DIRECTORIES, "n1"), expected);
    }
    let found = |found: Found| {
        said(&nfs(healthy(), "n1", |nfs| nfs.places = vec![place(SHARED, found, DISC)]), &DIRECTORIES, "n1")
    };
    for (is, expected) in [
        (
            directory(0o755, 0, 0),
            vec![
                "warning: no client can write to /srv/shared: all write as 1000:1000, but the directory is \
                 0:0, mode 0755",
            ],
        ),
        (
            directory(0o777, 1000, 1000),
            vec![
                "warning: /srv/shared is writable for everybody, without the sticky bit (1000:1000, mode \
                 0777)",
            ],
        ),
        (
            directory(0o750, 1000, 1000),
            vec!["warning: /srv/shared is 1000:1000, mode 0750, not 1000:1000, mode 0775"],
        ),
        (Found::Absent, vec!["note: /srv/shared does not exist yet"]),
        (Found::Other, vec!["error: /srv/shared should be shared, but is not a directory"]),
        (Found::Failed("I/O error".to_owned()), vec!["unknown: /srv/shared cannot be inspected: I/O error"]),
    ] {
        assert_eq!(found(is), expected);
    }
    let foreign = |is: Found, options: &str| {
        let text = format!("/srv/a 10.0.0.0/8({options})\n");
        let audited =
            nfs(beside(healthy(), &text, &text), "n1", |nfs| nfs.places.last_mut().unwrap().found = is);
        said(&audited, &DIRECTORIES, "n1")
    };
    for (is, options, expected) in [
        (
            directory(0o777, 0, 0),
            "rw",
            vec!["warning: /srv/a is writable for everybody, without the sticky bit (0:0, mode 0777)"],
        ),
        (directory(0o1777, 0, 0), "rw", vec![]),
        (directory(0o777, 0, 0), "ro", vec![]),
        (Found::Absent, "rw", vec!["warning: /srv/a is exported, but does not exist"]),
        (Found::Other, "rw", vec!["warning: /srv/a is exported, but is not a directory"]),
    ] {
        assert_eq!(foreign(is, options), expected, "{options}");
    }
}

#[test]
fn directories_that_are_not_to_be_shared() {
    let shared = |path: &str, real: &str| {
        let mut share = share(OPTIONS);
        share.path = path.into();
        let audited = nfs(sharing(share), "n1", |nfs| {
            nfs.homes = [("/home/pi".into(), "pi".to_owned())].into();
            nfs.places =
                vec![InspectedPath { real: real.into(), ..place(path, directory(0o775, 1000, 1000), DISC) }];
        });
        said(&audited, &DIRECTORIES, "n1")
    };
    for (path, real, expected) in [
        ("/home/pi/shared", "/home/pi/shared", None),
        ("/home", "/home", None),
        ("/tmp", "/tmp", Some("error: /tmp is a system directory, which must not be shared as a whole")),
        ("/srv/all", "/", Some("error: /srv/all is a system directory, which must not be shared as a whole")),
        (
            "/home/pi",
            "/home/pi",
            Some(
                "error: /home/pi is the home of pi, with the SSH keys that can log in: share a directory \
                 below it",
            ),
        ),
        (
            "/srv/link",
            "/mnt/disc/all",
            Some("error: /srv/link is behind a link to /mnt/disc/all, which NFS clients cannot follow"),
        ),
    ] {
        assert_eq!(shared(path, real), Vec::from_iter(expected), "{path}");
    }
}

#[test]
fn a_directory_that_was_moved_away_from_its_clients() {
    let served =
        |path: &str| said(&nfs(healthy(), "n1", |nfs| nfs.served = vec![path.into()]), &DIRECTORIES, "n1");
    assert_eq!(served(SHARED), [""; 0]);
    let moved = "error: clients use /srv/old, a directory that was moved there after it was shared";
    assert_eq!(served("/srv/old"), [moved]);
}

#[test]
fn files_that_clients_may_not_change() {
    let owned = |options: &str, owners: &[(u32, u32)]| {
        let audited = nfs(sharing(share(options)), "n1", |nfs| {
            nfs.places = vec![InspectedPath {
                owners: owners.iter().copied().collect(),
                ..place(SHARED, directory(0o775, 1000, 1000), DISC)
            }];
        });
        said(&audited, &DIRECTORIES, "n1")
    };
    let told = "warning: files in /srv/shared belong to 0:0 and 999:999, but all clients write as 1000:1000 \
                and cannot change them";
    assert_eq!(owned(OPTIONS, &[(0, 0), (999, 999), (1000, 1000)]), [told]);
    assert_eq!(owned(OPTIONS, &[(1000, 1000)]), [""; 0]);
    assert_eq!(owned("rw,no_root_squash", &[(0, 0)]), [""; 0]);
}

#[test]
fn a_directory_keeps_what_the_inventory_does_not_name() {
    let kept = |mode: u32, uid: u32| {
        let mut share = share(OPTIONS);
        (share.keeps_owner, share.keeps_mode) = (true, true);
        nfs(sharing(share), "n1", |nfs| nfs.places = vec![place(SHARED, directory(mode, uid, uid), DISC)])
    };
    assert_eq!(said(&kept(0o700, 1000), &DIRECTORIES, "n1"), [""; 0]);
    let refused = "error: no client can write to /srv/shared: all write as 1000:1000, but the directory is 0:0, mode \
         0755";
    assert_eq!(said(&kept(0o755, 0), &DIRECTORIES, "n1"), [refused]);
    // After the suggested change, all users can still write there.
    let sticky = "in cluster.yml:12, share shared: `mode: \"1777\"`; then `skep up`";
    assert_eq!(remedies(&kept(0o777, 1000), &DIRECTORIES), [sticky]);
}

#[test]
fn file_systems_of_exports() {
    let on = |line: &str, options: &str| {
        let audited = nfs(sharing(share(&format!("{OPTIONS}{options}"))), "n1", |nfs| {
            nfs.places = vec![place(SHARED, directory(0o775, 1000, 1000), line)];
        });
        said(&audited, &FILE_SYSTEMS, "n1")
    };
    for (line, options, expected) in [
        (DISC, "", vec![]),
        (
            "22 1 0:30 / / rw - overlay overlayroot rw,lowerdir=/l",
            "",
            vec!["error: /srv/shared lies on overlayfs, which cannot be exported without `nfs_export=on`"],
        ),
        ("22 1 0:30 / / rw - overlay overlay rw,lowerdir=/l,index=on,nfs_export=on", "", vec![]),
        (
            "30 1 0:31 / /srv rw - tmpfs tmpfs rw",
            "",
            vec![
                "error: /srv/shared lies in memory (tmpfs), which cannot be exported without `fsid=`, and is gone at each boot",
            ],
        ),
        (
            "30 1 0:31 / /srv rw - tmpfs tmpfs rw",
            ",fsid=7",
            vec![
                "warning: /srv/shared lies in memory (tmpfs): it is gone at each boot, and clients then see stale handles",
            ],
        ),
        (
            "30 1 252:0 / /srv rw - ext4 /dev/zram1 rw",
            "",
            vec![
                "warning: /srv/shared lies in memory (zram): it is gone at each boot, and clients then see stale handles",
            ],
        ),
        (
            "30 1 0:40 / /srv rw - fuse.mergerfs a:b rw",
            "",
            vec![
                "error: /srv/shared lies on a file system of a program or another computer (fuse.mergerfs), \
                 which cannot be exported without `fsid=`",
            ],
        ),
        (
            "30 1 0:40 / /srv rw - nfs4 10.0.0.9:/x rw",
            ",fsid=7",
            vec!["warning: /srv/shared lies on a file system of another server, which may be unavailable"],
        ),
        (
            "30 1 8:17 / /srv rw - exfat /dev/sdb1 rw",
            "",
            vec!["warning: /srv/shared lies on exfat, which stores no owners"],
        ),
        (
            "30 1 8:17 / /srv ro - ext4 /dev/sdb1 rw",
            "",
            vec!["warning: /srv/shared is exported for writing, but its file system is mounted read-only"],
        ),
    ] {
        assert_eq!(on(line, options), expected, "{line}");
    }
    let unknown = nfs(healthy(), "n1", |nfs| nfs.places[0].on = None);
    assert_eq!(said(&unknown, &FILE_SYSTEMS, "n1"), ["unknown: the file system of /srv/shared is unknown"]);
    let board = on_overlay().facts("n1", |facts| facts.system.armbian_board = Some("NanoPi R5S".to_owned()));
    assert!(remedies(&board, &FILE_SYSTEMS)[0].contains("/etc/overlayroot.conf"));
    let pi = on_overlay().facts("n1", |facts| facts.system.variant = Some("Raspberry Pi OS".to_owned()));
    assert!(remedies(&pi, &FILE_SYSTEMS)[0].contains("disable_overlayfs"));
}

fn on_overlay() -> Audited {
    nfs(healthy(), "n1", |nfs| nfs.places[0].on = Some(row("22 1 0:30 / / rw - overlay overlayroot rw")))
}

#[test]
fn the_disc_that_is_meant() {
    let declared = |at: &str, options: &str| Declared {
        by: "/etc/fstab:4".to_owned(),
        at: at.into(),
        source: "UUID=1".to_owned(),
        fstype: "ext4".to_owned(),
        options: list(options),
    };
    let mounted = "30 22 8:17 / /srv rw - ext4 /dev/sdb1 rw";
    for (entry, line, options, expected) in [
        (
            declared("/srv", "nofail"),
            DISC,
            "",
            vec![
                "error: /srv/shared belongs on the disc of /srv (/etc/fstab:4), which is not mounted: \
                 clients write to the disc below it",
            ],
        ),
        (
            declared("/srv", "nofail"),
            DISC,
            ",mountpoint=/srv",
            vec!["warning: the disc of /srv (/etc/fstab:4) is not mounted, so /srv/shared is not exported"],
        ),
        (
            declared("/srv", "defaults,nofail"),
            mounted,
            "",
            vec![
                "warning: /srv/shared is exported even if the disc of /srv (/etc/fstab:4) is missing at boot",
            ],
        ),
        (declared("/srv", "nofail"), mounted, ",mp=/srv", vec![]),
        // The host does not boot without this disc.
        (declared("/srv", "defaults"), mounted, "", vec![]),
        (declared("/", "defaults"), DISC, "", vec![]),
        (declared("/srv/other", "nofail"), DISC, "", vec![]),
    ] {
        let audited = nfs(sharing(share(&format!("{OPTIONS}{options}"))), "n1", |nfs| {
            nfs.places = vec![place(SHARED, directory(0o775, 1000, 1000), line)];
            nfs.declared = vec![entry.clone()];
        });
        assert_eq!(said(&audited, &FILE_SYSTEMS, "n1"), expected, "{entry:?} {options}");
    }
}

#[test]
fn nobody_is_advised_to_change_the_owner_of_homes_or_of_the_system() {
    for (path, advised) in
        [("/root", false), ("/home", false), ("/etc/ssh", false), ("/var", false), (SHARED, true)]
    {
        let mut audited = sharing(Share { path: path.into(), ..share(OPTIONS) });
        audited = audited.host("n1", |host| {
            let nfs = &mut host.facts.inspection.as_mut().unwrap().nfs;
            nfs.places =
                vec![InspectedPath { owners: [(0, 0)].into(), ..place(path, directory(0o700, 0, 0), DISC) }];
        });
        let verdicts = format!("{:?}", audited.verdicts(&DIRECTORIES));
        assert_eq!(verdicts.contains("chown -R"), advised, "{verdicts}");
    }
}

#[test]
fn nobody_is_advised_to_change_the_owners_of_another_share() {
    let advises_chown = |other: &str| {
        let other = Share { name: "other".to_owned(), path: other.into(), ..share(OPTIONS) };
        let audited = sharing(share(OPTIONS)).inventory(|inventory| inventory.shares.push(other));
        let audited = nfs(audited, "n1", |nfs| {
            nfs.places = vec![InspectedPath {
                owners: [(0, 0)].into(),
                ..place(SHARED, directory(0o700, 0, 0), DISC)
            }];
        });
        format!("{:?}", audited.verdicts(&DIRECTORIES)).contains("chown -R")
    };
    assert!(advises_chown("/srv/other"));
    assert!(!advises_chown("/srv/shared/inner"));
}
