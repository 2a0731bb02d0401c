//! Finds options of network volumes that the kernel would refuse when a task starts.

use skep_inventory::nfs_options::{address, is_for_mount, is_ip, options, version};
use skep_inventory::yaml::Yaml;
use skep_inventory::{Diagnostic, Location};

use super::scalar;

/// Checks the options of a volume that the engine mounts itself.
pub(super) fn faults(volume: &Yaml) -> Vec<Diagnostic> {
    let Some(opts) = volume.get("driver_opts") else { return Vec::new() };
    let text = |key: &str| opts.get(key).and_then(scalar::text).unwrap_or_default();
    let is_local = volume.get("driver").and_then(scalar::text).is_none_or(|driver| driver == "local");
    let (kind, o) = (text("type"), text("o"));
    // The engine fills in templates on each node.
    if !is_local || o.contains("{{") {
        return Vec::new();
    }
    let place = &opts.get("o").unwrap_or(opts).place;
    let mut problems = Vec::new();
    if kind == "cifs"
        && options(&o).any(|option| option.starts_with("password=") || option.starts_with("pass="))
    {
        problems.push(Diagnostic::warning(
            place,
            "everyone who may use Docker can read this password in the service's description",
            "add a share with `credentials` to the inventory, and bind its path",
        ));
    }
    if kind == "nfs" || kind == "nfs4" {
        problems.extend(nfs_faults(&kind, &o, place));
    }
    problems
}

fn nfs_faults(kind: &str, o: &str, place: &Location) -> Vec<Diagnostic> {
    let mut problems = Vec::new();
    match address(o) {
        None => problems.push(Diagnostic::refused(
            place,
            "the kernel refuses an NFS volume without `addr=` (\"invalid argument\")",
            "add `addr=` with the server's IP address, or use `share: NAME` for a share of the inventory",
        )),
        Some(name) if kind == "nfs4" && !is_ip(name) => problems.push(Diagnostic::refused(
            place,
            format!("`type: nfs4` cannot use the name `{name}` (\"invalid argument\")"),
            "write `type: nfs` with `vers=4.1`, or an IP address",
        )),
        Some(_) => {}
    }
    if kind == "nfs" && version(o).is_none() {
        let message = "without `vers=`, this volume uses NFS version 3";
        let help = "add `vers=4.1`, or `vers=3` if its server has no other; with `share: NAME`, skep asks the server";
        problems.push(Diagnostic::warning(place, message, help));
    }
    if let Some(option) = options(o).find(|option| is_for_mount(option)) {
        let message = format!("`{option}` is for mount(8); the kernel refuses it");
        problems.push(Diagnostic::refused(place, message, "remove it"));
    }
    if let Some(option) = options(o).find(|option| ["intr", "nointr"].contains(option)) {
        problems.push(Diagnostic::warning(
            place,
            format!("`{option}` has no effect since Linux 2.6.25"),
            "remove it",
        ));
    }
    problems
}

#[cfg(test)]
mod tests {
    use skep_inventory::Severity;

    use super::*;
    use crate::load::Project;

    fn found(volume: &str) -> Vec<Diagnostic> {
        let project = Project::of_text(&format!("volumes: {{data: {{{volume}}}}}\n"), Default::default());
        faults(project.root.get("volumes").and_then(|volumes| volumes.get("data")).expect("a volume"))
    }

    #[test]
    fn faults_are_found_when_the_file_is_read() {
        let nfs = |kind: &str, o: &str| format!("driver_opts: {{type: {kind}, o: '{o}', device: ':/x'}}");
        for (volume, severity, message) in [
            (nfs("nfs", "rw,vers=4.2"), Severity::Error, "without `addr=`"),
            (nfs("nfs4", "addr=nas"), Severity::Error, "the name `nas`"),
            (nfs("nfs", "addr=nas"), Severity::Warning, "NFS version 3"),
            (nfs("nfs", "addr=nas,vers=4,intr"), Severity::Warning, "`intr`"),
            (nfs("nfs", "addr=nas,vers=4,_netdev"), Severity::Error, "`_netdev`"),
            (nfs("cifs", "addr=nas,password=x"), Severity::Warning, "can read this password"),
        ] {
            let problems = found(&volume);
            assert_eq!(problems.len(), 1, "{volume}: {problems:?}");
            assert!(
                problems[0].severity == severity && problems[0].message.contains(message),
                "{problems:?}"
            );
        }
        for fine in
            [nfs("nfs", "addr=nas,vers=4.2,rw"), nfs("nfs4", "addr=fe80::1%eth0"), nfs("nfs", "{{.X}}")]
        {
            assert_eq!(found(&fine), [], "{fine}");
        }
    }
}
