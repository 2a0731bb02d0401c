//! Tries the NFS volumes of a stack on a node, each with a real mount as the engine would make it.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use skep_base::words::shell_word;
use skep_docker::{Mount, Spec, VolumeOptions};
use skep_inventory::nfs_options::{address, is_ip};

/// Where the volumes are mounted, for a moment and for no other process.
const POINT: &str = "/run/skep-volume-trial";

const NO_ANSWER: &str = "the server did not answer within 15 seconds";

/// A volume that the engine mounts from an NFS server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Volume {
    /// Its name on the nodes.
    pub name: String,
    /// `nfs` or `nfs4`.
    pub kind: String,
    /// Its mount options.
    pub options: String,
    /// The path on the server.
    pub device: String,
}

/// What is wrong with a volume on a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum VolumeTrouble {
    /// The server has no such directory.
    NoDirectory,
    /// The node cannot mount it, for this reason.
    Mount(String),
    /// The node has a volume of that name with other options, and would keep it.
    Other,
}

/// The NFS volumes of a service. Leaves out those with templates, which are different on each node.
pub fn volumes(spec: &Spec) -> BTreeSet<Volume> {
    spec.mounts().filter_map(of_mount).collect()
}

pub(crate) fn of_mount(mount: Mount<'_>) -> Option<Volume> {
    if mount.plugin().is_some() {
        return None;
    }
    of_options(mount.source()?, mount.options())
}

/// The volume with this name and these options. None unless it is on an NFS server, and the same on each node.
pub fn of_options(name: &str, options: VolumeOptions<'_>) -> Option<Volume> {
    let volume = Volume {
        name: name.to_owned(),
        kind: options.file_system()?.to_owned(),
        options: options.mount_options().to_owned(),
        device: options.device().unwrap_or_default().to_owned(),
    };
    let is_fixed = ![&volume.name, &volume.options, &volume.device].iter().any(|text| text.contains("{{"));
    (is_fixed && ["nfs", "nfs4"].contains(&volume.kind.as_str())).then_some(volume)
}

/// The type, options and device of a volume, and the name of its server, as words of a shell. The kernel looks no name up, so
/// the options have no `addr=` if there is one.
fn mount_words(volume: &Volume) -> String {
    let name = address(&volume.options).filter(|address| !is_ip(address));
    let options = volume.options.split(',').filter(|option| name.is_none() || !option.starts_with("addr="));
    let options = options.collect::<Vec<_>>().join(",");
    [&volume.kind, &options, &volume.device, name.unwrap_or_default()].map(shell_word).join(" ")
}

/// A script that runs the bash script `inner` in a volume, with these arguments. It prints `unmounted` and the reason instead
/// if the node cannot mount the volume.
pub fn script_in(volume: &Volume, inner: &str, arguments: &[&str]) -> String {
    let script = shell_word(&format!("point={POINT}\n{}{inner}", include_str!("enter_volume.sh")));
    let arguments = Vec::from_iter(arguments.iter().copied().map(shell_word)).join(" ");
    format!("exec unshare -m bash -c {script} bash {} {arguments}\n", mount_words(volume))
}

/// A script that tries volumes at the same time, and prints a line for each: its number, the exit code of mount(8), the
/// options that an existing volume has, and what mount(8) said. It uses mount(2), as the engine does: with the newer system
/// calls, mount(8) of Debian 13 does not say that a folder is missing.
pub fn script(volumes: &BTreeSet<Volume>) -> String {
    let mut script = format!(
        "mkdir -p {POINT}\n\
         try() {{\n\
         was=$(docker volume inspect -f '{{{{json .Options}}}}' -- \"$2\" 2>/dev/null | head -n 1)\n\
         options=$4\n\
         if [ -n \"$6\" ]; then\n\
         ip=$(getent ahostsv4 -- \"$6\" || getent ahosts -- \"$6\") || {{ printf '%s\\t1\\t%s\\t%s\\n' \"$1\" \"$was\" \"no address is known for $6\"; return; }}\n\
         options=\"addr=${{ip%%[!0-9a-fA-F.:]*}},$4\"\n\
         fi\n\
         said=$(LIBMOUNT_FORCE_MOUNT2=always timeout -k 2 15 unshare -m mount -i -t \"$3\" -o \"$options\" -- \"$5\" {POINT} 2>&1)\n\
         printf '%s\\t%s\\t%s\\t%s\\n' \"$1\" $? \"$was\" \"$(printf %s \"$said\" | tr '\\n\\t' '  ')\"\n\
         }}\n"
    );
    for (number, volume) in volumes.iter().enumerate() {
        let _ = writeln!(script, "try {number} {} {} &", shell_word(&volume.name), mount_words(volume));
    }
    script + "wait\n"
}

/// Reads what the script printed.
pub fn faults(volumes: &BTreeSet<Volume>, printed: &str) -> BTreeSet<(Volume, VolumeTrouble)> {
    let mut faults = BTreeSet::new();
    for line in printed.lines() {
        let mut parts = line.splitn(4, '\t');
        let mut next = || parts.next().unwrap_or_default();
        let (number, code, was, said) = (next(), next(), next(), next());
        let Some(volume) = number.parse().ok().and_then(|number| volumes.iter().nth(number)) else {
            continue;
        };
        if serde_json::from_str(was).is_ok_and(|was| !is_same(volume, VolumeOptions(&was))) {
            faults.insert((volume.clone(), VolumeTrouble::Other));
        }
        let is_missing =
            ["No such file or directory", "does not exist"].iter().any(|words| said.contains(words));
        let fault = match code {
            "0" => continue,
            "124" | "137" => VolumeTrouble::Mount(NO_ANSWER.to_owned()),
            _ if is_missing => VolumeTrouble::NoDirectory,
            _ => VolumeTrouble::Mount(reason(said)),
        };
        faults.insert((volume.clone(), fault));
    }
    faults
}

/// Whether an existing volume has these options. Their order has no meaning.
pub fn is_same(volume: &Volume, was: VolumeOptions<'_>) -> bool {
    let sorted = |options: &str| {
        let mut options: Vec<_> = options.split(',').map(str::to_owned).collect();
        options.sort_unstable();
        options
    };
    (was.file_system(), was.device().unwrap_or_default()) == (Some(&volume.kind), &volume.device)
        && sorted(was.mount_options()) == sorted(&volume.options)
}

/// The reason in what mount(8) said, without the path of the trial and the advice to read the kernel's log.
pub(crate) fn reason(said: &str) -> String {
    let said = said.split(" dmesg(1)").next().unwrap_or_default().trim().trim_end_matches('.');
    let said = said.trim_prefix("mount: ");
    let said = said.trim_prefix(POINT).trim_start_matches(": ");
    // After "access denied", mount(8) tries it read-only, and reports only that.
    if said.starts_with("cannot mount ") && said.ends_with(" read-only") {
        return "permission denied".to_owned();
    }
    said.rsplit_once("system call failed: ").map_or(said, |(_, reason)| reason).to_owned()
}

#[cfg(test)]
mod tests {
    use serde_json::Value;
    use serde_json::json;

    use super::*;

    fn spec(name: &str, options: &Value) -> Value {
        let options = json!({"DriverConfig": {"Options": options}});
        json!({"TaskTemplate": {"ContainerSpec": {"Mounts": [
            {"Type": "volume", "Source": name, "VolumeOptions": options},
        ]}}})
    }

    #[test]
    fn answers_are_read() {
        let options = json!({"type": "nfs", "o": "addr=10.0.0.1,rw", "device": ":/x"});
        let volumes = volumes(Spec::of(&spec("a", &options)));
        let only = volumes.first().unwrap().clone();
        let fault = |line: &str| {
            let faults = faults(&volumes, line);
            faults.into_iter().map(|(of, fault)| (of == only, fault)).collect::<Vec<_>>()
        };
        let mount = |reason: &str| vec![(true, VolumeTrouble::Mount(reason.to_owned()))];
        assert_eq!(fault("0\t0\t\t\n"), []);
        assert_eq!(fault("0\t0\t{\"device\":\":/x\",\"o\":\"rw,addr=10.0.0.1\",\"type\":\"nfs\"}\t"), []);
        assert_eq!(fault("0\t0\tnull\t"), [(true, VolumeTrouble::Other)]);
        assert_eq!(fault("0\t124\t\t"), mount("the server did not answer within 15 seconds"));
        let missing = "mount: /run/skep-volume-trial: special device :/x does not exist.";
        assert_eq!(fault(&format!("0\t32\t\t{missing}")), [(true, VolumeTrouble::NoDirectory)]);
        for (said, reason) in [
            ("mount: /run/skep-volume-trial: cannot mount :/x read-only.", "permission denied"),
            (
                "mount: /run/skep-volume-trial: mount(2) system call failed: Connection refused.",
                "Connection refused",
            ),
            (
                "mount: /run/skep-volume-trial: unknown filesystem type 'nfs'. dmesg(1) may have more information",
                "unknown filesystem type 'nfs'",
            ),
        ] {
            assert_eq!(fault(&format!("0\t32\t\t{said}")), mount(reason));
        }
    }

    #[test]
    fn only_fixed_nfs_volumes_are_tried() {
        let of = |options: Value| volumes(Spec::of(&spec("a", &options))).len();
        assert_eq!(of(json!({"type": "nfs", "o": "addr=x", "device": ":/{{.Node.ID}}"})), 0);
        assert_eq!(of(json!({"type": "tmpfs", "device": "tmpfs"})), 0);
        assert_eq!(of(json!({"type": "nfs4", "o": "addr=10.0.0.1", "device": ":/x"})), 1);
    }
}
