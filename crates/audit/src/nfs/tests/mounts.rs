//! Mounts of clients, and what prevents them.

use super::*;

const DIFFERS: &str = "warning: /mnt/shared is stale, or has other options than the inventory wants";

#[test]
fn mounts_as_mounted() {
    let table = |lines: &[&str]| {
        let audited = nfs(healthy(), "n2", |nfs| nfs.mounts = lines.iter().map(|line| row(line)).collect());
        let top = lines.iter().rfind(|line| line.contains(" /mnt/shared "));
        mounting(audited, |observed| observed.mounted = top.map(|line| row(line).info))
    };
    let other = |from: &str, to: &str| MOUNTED.replace(from, to);
    for (audited, expected) in [
        (
            table(&[]),
            vec![
                "warning: 192.168.2.1:/srv/shared is not mounted at /mnt/shared: files that are written \
                 there stay on this node",
            ],
        ),
        (
            table(&[&other("192.168.2.1:/srv", "192.168.2.9:/srv")]),
            vec![
                "warning: 192.168.2.9:/srv/shared (nfs4) is mounted at /mnt/shared instead of 192.168.2.1:/srv/shared",
            ],
        ),
        (
            table(&[MOUNTED, "41 40 0:60 / /mnt/shared rw - tmpfs tmpfs rw"]),
            vec!["warning: tmpfs (tmpfs) is mounted at /mnt/shared instead of 192.168.2.1:/srv/shared"],
        ),
        (table(&[&other("vers=4.2", "vers=4.1")]), vec![DIFFERS]),
        (table(&[&other("vers=4.2", "vers=3")]), vec![DIFFERS]),
        (
            table(&[&other("hard", "soft")]),
            vec![
                "warning: /mnt/shared is a `soft` mount: writes fail while the server is away, and programs may lose data",
            ],
        ),
        (table(&[&other("rw,noatime", "ro,noatime")]), vec!["warning: /mnt/shared is mounted read-only"]),
        (
            table(&[&other("local_lock=none", "local_lock=all")]),
            vec![
                "warning: /mnt/shared is mounted with `nolock`: locks work only on this node, so programs on \
                 two nodes can overwrite each other's data",
            ],
        ),
        (table(&[MOUNTED, MOUNTED]), vec!["warning: /mnt/shared has 2 NFS mounts on top of each other"]),
        (
            table(&["39 22 0:49 / /mnt/shared rw - autofs systemd-1 rw", MOUNTED]),
            vec![
                "warning: /mnt/shared is an automount, on which containers fail with \"Too many levels of symbolic links\"",
            ],
        ),
        (mounting(healthy(), |observed| observed.stale = true), vec![DIFFERS]),
        (
            mounting(healthy(), |observed| observed.enabled = false),
            vec!["warning: /mnt/shared is mounted, but will not be at the next boot"],
        ),
        (
            table(&[
                MOUNTED,
                "50 22 0:70 / /var/lib/docker/volumes/v/_data rw - nfs :/x rw,vers=3,addr=10.0.0.9",
            ]),
            vec!["note: :/x is mounted at /var/lib/docker/volumes/v/_data with NFS version 3"],
        ),
        (lacking(table(&[]), "n2", "NFS_FS"), vec![]),
    ] {
        assert_eq!(said(&audited, &MOUNTS, "n2"), expected);
    }
    assert_eq!(steps(&table(&[]), &MOUNTS), ["mount 192.168.2.1:/srv/shared at /mnt/shared"]);
    let older = table(&[&other("vers=4.2", "vers=4.1")]);
    assert_eq!(steps(&older, &MOUNTS), ["mount 192.168.2.1:/srv/shared at /mnt/shared again"]);
    // The plan mounts nothing from a server that cannot start.
    for audited in [table(&[]), older] {
        let audited = unit(audited, |unit| unit.load = "masked".into());
        assert_eq!(remedies(&audited, &MOUNTS), ["`skep plan` shows why `skep up` cannot change this"]);
    }
    let by_hand =
        mounting(table(&["41 22 0:60 / /mnt/shared rw - tmpfs tmpfs rw"]), |observed| observed.text = None);
    assert_eq!(
        said(&by_hand, &MOUNTS, "n2"),
        ["error: tmpfs (tmpfs) is mounted at /mnt/shared instead of 192.168.2.1:/srv/shared"]
    );
    assert!(remedies(&by_hand, &MOUNTS).contains(&"umount /mnt/shared; then `skep up`".to_owned()));
}

#[test]
fn what_stands_in_the_way_of_a_mount() {
    let at = |found: Found| {
        nfs(healthy(), "n2", |nfs| {
            nfs.mounts.clear();
            nfs.places = vec![place(POINT, found, DISC)];
        })
    };
    let filled = Found::Directory { mode: 0o755, uid: 0, gid: 0, filled: true };
    for (audited, expected) in [
        (
            at(filled.clone()),
            "error: /mnt/shared contains files that the mount would hide, so `skep up` does not mount the \
             share",
        ),
        (
            lacking(at(filled.clone()), "n2", "NFS_V4"),
            "error: /mnt/shared contains files that the mount would hide, so `skep up` does not mount the \
             share",
        ),
        (at(Found::Other), "error: /mnt/shared should be a mount point, but is not a directory"),
        (at(Found::Failed("I/O error".to_owned())), "unknown: /mnt/shared cannot be inspected: I/O error"),
    ] {
        assert_eq!(said(&audited, &MOUNTS, "n2"), [expected]);
    }
    let aside = "on n2: `mv /mnt/shared /mnt/shared.before`; then on this computer: `skep up`";
    assert!(remedies(&at(filled), &MOUNTS).contains(&aside.to_owned()));
    let declared = |by: &str, fstype: &str, options: &str| {
        let declared = Declared {
            by: by.to_owned(),
            at: POINT.into(),
            source: "n1:/srv/shared".to_owned(),
            fstype: fstype.to_owned(),
            options: list(options),
        };
        nfs(healthy(), "n2", |nfs| nfs.declared = vec![declared])
    };
    let fstab = declared("/etc/fstab:7", "nfs4", "_netdev");
    assert_eq!(
        said(&fstab, &MOUNTS, "n2"),
        ["warning: /etc/fstab:7 also mounts n1:/srv/shared at /mnt/shared, in addition to the unit of the \
             share `shared`"]
    );
    let automount = declared("/etc/fstab:7", "nfs4", "_netdev,x-systemd.automount");
    assert_eq!(said(&automount, &MOUNTS, "n2").len(), 2);
    let own = declared("/etc/systemd/system/mnt-shared.mount", "nfs4", "_netdev");
    assert_eq!(said(&own, &MOUNTS, "n2"), [""; 0]);
}

#[test]
fn containers_on_shares() {
    let bound = |container: Option<&str>| Bound {
        point: POINT.into(),
        from: "/mnt/shared/web".into(),
        at: "/data".into(),
        pid: 90,
        name: "nginx".to_owned(),
        container: container.map(str::to_owned),
    };
    let early = nfs(healthy(), "n2", |nfs| nfs.bound = vec![bound(Some("3f4e8a9b0c1d"))]);
    assert_eq!(
        said(&early, &CONTAINERS, "n2"),
        ["error: the container 3f4e8a9b0c1d (nginx) started before /mnt/shared was mounted, and uses the \
             directory below it as /data"]
    );
    assert!(remedies(&early, &CONTAINERS)[0].starts_with("docker restart 3f4e8a9b0c1d   # hides what"));
    let without =
        nfs(nfs(healthy(), "n2", |nfs| nfs.bound = vec![bound(None)]), "n2", |nfs| nfs.mounts.clear());
    assert_eq!(
        said(&without, &CONTAINERS, "n2"),
        [
            "error: the process 90 (nginx) uses /mnt/shared/web as /data, but no share is mounted there: its data stay on this node"
        ]
    );
    let key = || dropin::Key { unit: "docker.service".to_owned(), name: "10-skep-mounts.conf".to_owned() };
    let dropin = |text: Option<&str>| {
        healthy().host("n2", |host| {
            let Some(Ok(Observed::Dropin(observed))) = host.observed.get_mut(&Key::Dropin(key())) else {
                panic!("it was looked at")
            };
            observed.text = text.map(str::to_owned);
        })
    };
    for text in [None, Some("[Unit]\nWants=mnt-other.mount\n")] {
        assert_eq!(
            said(&dropin(text), &CONTAINERS, "n2"),
            ["warning: the drop-in that makes Docker wait for the shares at boot is missing or outdated"]
        );
    }
    let unseen = healthy().host("n2", |host| {
        host.observed.insert(Key::Dropin(key()), Err(Fault::new("docker.service", "no bus")));
    });
    assert_eq!(said(&unseen, &CONTAINERS, "n2"), ["unknown: docker.service cannot be read"]);
    let bare = dropin(None).facts("n2", |facts| facts.engine = Engine::Absent { swarm: false });
    assert_eq!(said(&bare, &CONTAINERS, "n2"), [""; 0]);
}

#[cfg(target_os = "linux")]
#[test]
fn the_advice_about_fstab_touches_no_other_line() {
    let line = |number: usize| Declared {
        by: format!("/etc/fstab:{number}"),
        at: POINT.into(),
        source: format!("n{number}:/srv/shared"),
        fstype: "nfs4".to_owned(),
        options: Vec::new(),
    };
    let audited = nfs(healthy(), "n2", |nfs| nfs.declared = vec![line(1), line(2)]);
    let others = "LABEL=data /mnt/shared2 ext4 nofail 0 2\n/mnt/shared /srv/x none bind\n";
    let fstab = format!("n1:/srv/shared /mnt/shared nfs4\n n2:/srv/shared\t/mnt/shared/ nfs4\n{others}");
    assert_eq!(
        crate::followed::followed(&remedies(&audited, &MOUNTS), "/etc/fstab", &fstab),
        format!("#n1:/srv/shared /mnt/shared nfs4\n# n2:/srv/shared\t/mnt/shared/ nfs4\n{others}")
    );
}
