//! The words for tasks: their names, and why they do not run.

use skep_base::fetch::{Asker, Cause};
use skep_docker::{Task, TaskState, names_missing_image};

use crate::first_copy::is_refused_owner;
use crate::trial::{self, Volume};

/// The name of a task for people: `web_app.2`.
pub fn task_name(service: &str, task: &Task) -> String {
    task.slot().map_or_else(|| service.to_owned(), |slot| format!("{service}.{slot}"))
}

/// Why a task does not run. Passwords are hidden, because an engine may repeat the options of a mount.
pub fn cause(task: &Task) -> String {
    match (task.error().unwrap_or_default(), task.exit_code()) {
        // An engine stops an unhealthy container, and reports no error if it then ends properly.
        ("", Some(0)) if task.template().has_health_check() && task.state() == TaskState::Complete => {
            "its health check failed, or its program ended by itself".to_owned()
        }
        ("", Some(0)) if task.state() == TaskState::Complete => {
            "its program ended without an error, or a health check of its image failed".to_owned()
        }
        ("", Some(code)) => format!("its container ended with exit code {code}"),
        ("", None) => task.message().unwrap_or("it does not run").to_owned(),
        (error, _) if error.contains("unhealthy container") => "its health check failed".to_owned(),
        (error, _)
            if is_refused_owner(error)
                && let Some(cause) = refused_owner(task, error) =>
        {
            cause
        }
        (error, _) => {
            let error = without_passwords(error.trim_start_matches("task: "));
            hint(&error).map_or(error.clone(), |hint| format!("{error}; {hint}"))
        }
    }
}

/// The cause and the fix if the engine could not give an NFS volume of a task the image's files. None if it names no such volume.
fn refused_owner(task: &Task, error: &str) -> Option<String> {
    let is_named = |volume: Volume| error.contains(&format!("/{}/_data", volume.name));
    let mount = task.template().mounts().find(|mount| trial::of_mount(*mount).is_some_and(is_named))?;
    let (target, read_only) = (mount.target(), if mount.is_writable() { "" } else { "ro," });
    Some(format!(
        "the NFS server does not let Docker give the volume to the owner of the image's {target}; in the service's `volumes`, \
         end its line with `{target}:{read_only}nocopy`; a volume with `share:` only needs a new deployment, and also gets the image's files"
    ))
}

/// What to do about a message of an engine or a program, if skep knows it.
pub fn hint(message: &str) -> Option<&'static str> {
    const NO_NFS: &str = "the node's kernel lacks this file system; `skep audit` names the module";
    const HINTS: [(&str, &str); 5] = [
        (
            "vxlan interface: file exists",
            "the node has kept an old interface of this network; `skep node reboot NODE` removes it",
        ),
        (
            "port is already allocated",
            "another container has the port; if `docker ps` shows none, `skep up` frees it",
        ),
        ("unknown filesystem type", NO_NFS),
        (": no such device", NO_NFS),
        (
            "field not found, node:",
            "this version of Traefik does not know the option; version 3 needs `--providers.swarm`",
        ),
    ];
    // The message may be of any program, so only causes with signs of their own count.
    let of_registry = || match Cause::of_engine(message) {
        cause @ (Cause::NoTls | Cause::Compression) => cause.help(Asker::Engine),
        _ => None,
    };
    let no_image = names_missing_image(message).then_some("check its name, and that the nodes can pull it");
    HINTS
        .iter()
        .find(|(part, _)| message.contains(part))
        .map(|(_, hint)| *hint)
        .or_else(of_registry)
        .or(no_image)
}

/// Replaces the values after `password=`, `passwd=` and `pass=` with `***`.
pub(super) fn without_passwords(text: &str) -> String {
    let (mut kept, mut rest) = (String::new(), text);
    while let Some(at) =
        ["password=", "passwd=", "pass="].iter().filter_map(|word| Some(rest.find(word)? + word.len())).min()
    {
        kept = kept + &rest[..at] + "***";
        let value = rest[at..].split([',', '"', '\'', '\n']).next().unwrap_or_default();
        let word = value.split(char::is_whitespace).next().unwrap_or_default();
        // A password may have blanks. The engine's reason follows after `: `.
        let more =
            value[word.len()..].split(": ").next().filter(|more| !word.ends_with(':') && !more.contains('='));
        rest = &rest[at + word.len() + more.map_or(0, str::len)..];
    }
    kept + rest
}

#[cfg(test)]
mod tests {
    #[test]
    fn known_errors_come_with_their_fix() {
        for (error, part) in [
            ("http: server gave HTTP response to HTTPS client", "`insecure-registries`"),
            (
                "failed to mount local volume: mount :/x:/y, data: addr=10.0.0.1: no such device",
                "the node's kernel",
            ),
            ("failed to resolve reference \"r/t:9\": r/t:9: not found", "check its name"),
            ("error creating vxlan interface: file exists", "`skep node reboot NODE`"),
            ("unknown filesystem type 'nfs4'", "the node's kernel"),
            ("task: non-zero exit (137): dockerexec: unhealthy container", "its health check failed"),
        ] {
            let cause = super::cause(&serde_json::json!({"Status": {"Err": error}}).into());
            assert!(cause.contains(part), "{cause}");
        }
    }

    #[test]
    fn a_refused_owner_of_an_nfs_volume_names_the_line_to_add() {
        let options = serde_json::json!({"DriverConfig": {"Options": {"type": "nfs", "o": "addr=10.0.0.1", "device": ":/x"}}});
        let mount = serde_json::json!({"Type": "volume", "Source": "s_site", "Target": "/html", "VolumeOptions": options});
        let error = "failed to copy file info for /var/lib/docker/volumes/s_site/_data: lchown \
                     /var/lib/docker/volumes/s_site/_data: operation not permitted";
        let task =
            serde_json::json!({"Spec": {"ContainerSpec": {"Mounts": [mount]}}, "Status": {"Err": error}});
        assert!(super::cause(&task.into()).contains("end its line with `/html:nocopy`"));
    }
}
