//! Installs public keys on a host.

use skep_agent::host::Fault;
use skep_inventory::model::NodeName;
use tokio::io::AsyncWriteExt;

use super::command;
use crate::fleet::remote::{Channel, Remote};

/// Reads keys, one per line, and adds those that are missing. The file is complete before it gets its name.
const INSTALL: &str = "sh -c 'set -e; umask 077; cd; mkdir -p .ssh; cd .ssh; \
     if [ -e authorized_keys ]; then cp authorized_keys .skep-keys; else : > .skep-keys; fi; \
     if [ -n \"$(tail -c1 .skep-keys)\" ]; then echo >> .skep-keys; fi; \
     while IFS= read -r key; do grep -qxF -e \"$key\" .skep-keys || printf \"%s\\n\" \"$key\" >> .skep-keys; done; \
     chmod 600 .skep-keys; if cmp -s .skep-keys authorized_keys; then rm .skep-keys; chmod 600 authorized_keys; exit; fi; \
     mv .skep-keys authorized_keys; sync'";

/// Allows logins as the session's user with these keys.
pub(in crate::fleet) async fn install(
    remote: &dyn Remote,
    node: &NodeName,
    lines: &[String],
) -> Result<(), Fault> {
    let keys: String = lines.iter().flat_map(|line| [line, "\n"]).collect();
    let run = async {
        let Channel { mut input, mut output, mut exit } = remote.exec(INSTALL).await?;
        // How the command has ended says more than a broken pipe.
        let _ = input.write_all(keys.as_bytes()).await;
        let _ = input.shutdown().await;
        // The start-up files of the shell may print something.
        let _ = tokio::io::copy(&mut output, &mut tokio::io::sink()).await;
        exit.wait().await
    };
    let status = command::within(command::LIMIT, "installing keys", run).await;
    let status = status.map_err(|error| Fault::new(node, error))?;
    if status.code == Some(0) {
        return Ok(());
    }
    let cause = format!("the keys could not be installed: {}", status.stderr.trim());
    Err(Fault::new(node, cause).help("look at `df -h` and `ls -ld ~ ~/.ssh` there"))
}
