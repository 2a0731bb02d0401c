use super::*;
use crate::host::tests::{host, program};

const ALL_THAT_MAY_GO: [Purpose; 4] = [Purpose::Setting, Purpose::Engine, Purpose::DiskOrder, Purpose::State];

const SKEPS: [(&str, &str); 8] = [
    ("/etc/apt/keyrings/docker.asc", "key"),
    ("/etc/apt/sources.list.d/docker.sources", "# Written by skep from `engine`"),
    ("/etc/sysctl.d/60-skep-net.ipv4.ip_forward.conf", ""),
    ("/etc/systemd/system/skep-plugin-cifs.service", ""),
    ("/usr/local/lib/skep/agent-0f3a", ""),
    ("/usr/local/lib/skep/cifs", ""),
    ("/var/lib/docker/swarm.skep-old/state.json", ""),
    ("/var/lib/skep/replaced/1/only-file", "password=barley"),
];

/// Files that are near those of skep, or have its name.
const USERS: [(&str, &str); 6] = [
    ("/etc/skep/cluster.yml", ""),
    ("/etc/sysctl.d/60-mine.conf", ""),
    ("/etc/systemd/system/docker.service.d/override.conf", ""),
    ("/opt/skep/Cargo.toml", ""),
    ("/usr/local/lib/skep/skep-aarch64", ""),
    ("/var/lib/docker/volumes/db.skep-old-17/_data/rows", ""),
];

fn removal(host: &Host) -> Option<Change> {
    let observed = Observed { files: files::find(host).unwrap(), ..Observed::default() };
    Footprint::diff(&ALL_THAT_MAY_GO.into(), &observed).unwrap()
}

#[test]
fn skeps_files_go_and_the_users_stay() {
    let (_folder, host) = host(&[&SKEPS[..], &USERS].concat());
    fs::create_dir_all(host.path("/run/systemd/system")).unwrap();
    let state = r"LoadState=loaded\nActiveState=inactive\n";
    program(&host, "systemctl", &format!(r#"echo "$*" >>calls; [ "$1" != show ] || printf '{state}'"#));
    Footprint::apply(&removal(&host).unwrap(), &host, &mut |_| {}).unwrap();
    for (path, _) in SKEPS {
        assert!(!host.path(path).exists(), "{path}");
    }
    for (path, _) in USERS {
        assert!(host.path(path).exists(), "{path}");
    }
    let calls = crate::host::text(&host, "/calls");
    assert!(calls.contains("disable --quiet --no-reload -- skep-plugin-cifs.service"), "{calls}");
    assert_eq!(removal(&host), None);
}

#[test]
fn a_package_source_of_the_user_stays_with_its_key() {
    let (_folder, host) = host(&[SKEPS[0], ("/etc/apt/sources.list.d/docker.sources", "Types: deb")]);
    assert_eq!(removal(&host), None);
}

#[test]
fn nothing_is_removed_if_a_file_has_become_the_users() {
    let (_folder, host) = host(&SKEPS);
    let planned = removal(&host).unwrap();
    host.write_system_file("/etc/apt/sources.list.d/docker.sources", "Types: deb").unwrap();
    let fault = Footprint::apply(&planned, &host, &mut |_| {}).unwrap_err();
    assert!(fault.cause.contains("after the plan was made"), "{fault}");
    assert!(SKEPS.iter().all(|(path, _)| host.path(path).exists()));
}
