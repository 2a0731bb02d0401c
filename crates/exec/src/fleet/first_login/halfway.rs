//! Recognises hosts that a key opens, but on which a killed run has not set the final password.

use secrecy::{ExposeSecret, SecretString};
use skep_inventory::model::Node;
use skep_plan::plan::password_that_stays;
use skep_ssh::{ExecError, Target};
use tokio::io::AsyncWriteExt;

use super::command;
use super::password::{ARMBIAN, transition};
use crate::fleet::denied::DenialReason;
use crate::fleet::failure::Bootstrap;
use crate::fleet::remote::{Channel, Remote};

/// Reads one password from its input for each try.
const TRY: &str = "LC_ALL=C sudo -S -p '' true";

/// Whether a key opens the host, but the image's password is in the way. Then either the password has expired, or sudo
/// accepts the image's or the temporary password instead of the final one. The latter is only checked if there is a
/// final password. False if `error` only comes from a mistyped password.
pub(in crate::fleet) async fn is_left_halfway(
    error: &Bootstrap,
    node: &Node,
    target: &Target,
    ssh: &skep_ssh::Options,
) -> bool {
    let Some(first) = &node.first_login else { return false };
    let wrong = DenialReason::WrongPassword(first.user.clone());
    match error {
        Bootstrap::Denied(denied) if denied.reason == wrong && password_that_stays(node).is_some() => {}
        error => return matches!(error, Bootstrap::Exec(ExecError::PasswordExpired)),
    }
    let image = match &first.password {
        Some(source) => source.resolve().await,
        None => Ok(SecretString::from(ARMBIAN)),
    };
    let Ok(image) = image else { return false };
    let Ok(session) = skep_ssh::connect(target, ssh).await else { return false };
    let old = [transition(&first.user, &image), image];
    command::within(command::LIMIT, "sudo", sudo_takes(&session, &old)).await.unwrap_or(false)
}

/// Whether sudo accepts one of the passwords. sudo is started only once, since hosts count failures.
pub(in crate::fleet) async fn sudo_takes(
    remote: &dyn Remote,
    passwords: &[SecretString],
) -> Result<bool, ExecError> {
    let Channel { mut input, output, mut exit } = remote.exec(TRY).await?;
    for password in passwords {
        let line = SecretString::from(format!("{}\n", password.expose_secret()));
        // If sudo has ended in the meantime, how it ended says more.
        let _ = input.write_all(line.expose_secret().as_bytes()).await;
    }
    let _ = input.shutdown().await;
    drop((input, output));
    Ok(exit.wait().await?.code == Some(0))
}
