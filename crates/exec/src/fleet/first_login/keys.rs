//! Installs public keys on a host.

use skep_agent::host::Fault;
use skep_inventory::model::NodeName;
use skep_ssh::Session;

use super::command;

/// Reads keys, one per line, and adds those that are missing. The file is complete before it gets its name.
const INSTALL: &str = "sh -c 'set -e; umask 077; cd; mkdir -p .ssh; cd .ssh; \
     if [ -e authorized_keys ]; then cp authorized_keys .skep-keys; else : > .skep-keys; fi; \
     if [ -n \"$(tail -c1 .skep-keys)\" ]; then echo >> .skep-keys; fi; \
     while IFS= read -r key; do grep -qxF -e \"$key\" .skep-keys || printf \"%s\\n\" \"$key\" >> .skep-keys; done; \
     chmod 600 .skep-keys; if cmp -s .skep-keys authorized_keys; then rm .skep-keys; chmod 600 authorized_keys; exit; fi; \
     mv .skep-keys authorized_keys; sync'";

/// Allows logins as the session's user with these keys.
pub(super) async fn install(session: &Session, node: &NodeName, lines: &[String]) -> Result<(), Fault> {
    let input: String = lines.iter().flat_map(|line| [line, "\n"]).collect();
    let output = command::run(session, "installing keys", INSTALL, input.as_bytes()).await;
    let output = output.map_err(|error| Fault::new(node, error))?;
    let cause = format!("the keys could not be installed: {}", output.stderr.trim());
    let fault = Fault::new(node, cause).help("look at `df -h` and `ls -ld ~ ~/.ssh` there");
    if output.status.success() { Ok(()) } else { Err(fault) }
}
