//! Replaces the image's password, whether skep logged in with that password or with a key that was there before.

use secrecy::{ExposeSecret, SecretString};
use skep_agent::first_login::passwords::{OtherAccounts, Outcome, Password, Replacement};
use skep_agent::host::Fault;
use skep_agent::wire::{Answer, Body};
use skep_event::Sink;
use skep_inventory::model::FirstLogin;
use skep_plan::plan::password_note;
use skep_ssh::ExecError;

use super::password::{ARMBIAN, random, transition};
use super::{command, tell};
use crate::fleet::session::HostSession;

/// The passwords that the replacement needs.
pub(in crate::fleet) struct KnownPasswords<'a> {
    /// The image's password.
    pub(in crate::fleet) image: SecretString,
    /// The password that replaces it. If None, a random one.
    pub(in crate::fleet) new: Option<SecretString>,
    /// The user whose password skep needs, for the login or for sudo. It stays valid.
    pub(in crate::fleet) needed: Option<&'a str>,
}

/// Gives the image's user a new password if the image's, the temporary or a preset's one is still set, and the accounts
/// of the presets too. A password that somebody chose stays. The host remembers that this was done.
pub(in crate::fleet) async fn replace(
    session: &HostSession,
    first: &FirstLogin,
    known: KnownPasswords<'_>,
    sink: &Sink,
) -> Result<(), Fault> {
    let (node, user) = (session.node(), &first.user);
    tell(sink, node, &format!("checking the password of {user}"));
    // If sudo asks for this password, a random one would lock the user out.
    let new = known.new.clone().or_else(|| (!session.sudo_wants(user)).then(random));
    let others = OtherAccounts {
        new: for_agent(&known.new.clone().unwrap_or_else(random)),
        needed: known.needed.map(str::to_owned),
        account: first.account.clone(),
        note: password_note(user),
    };
    match (send(session, user, &known.image, new.as_ref(), Some(others)).await?, new) {
        (Outcome::Replaced, Some(new)) => session.password_changed(user, &new),
        (Outcome::NotKnown, _) => {}
        (Outcome::Kept | Outcome::Replaced, _) => {
            let cause = format!("the password of {user} is still the image's, and sudo wants it");
            return Err(Fault::new(node, cause).help(
                "give `first_login.new_password` and `sudo_password` the same source in the inventory",
            ));
        }
    }
    Ok(())
}

/// Replaces only root's password, before the first boot is over.
pub(super) async fn early(session: &HostSession, known: &KnownPasswords<'_>) -> Result<(), Fault> {
    let new = known.new.clone().unwrap_or_else(random);
    send(session, "root", &known.image, Some(&new), None).await.map(drop)
}

async fn send(
    session: &HostSession,
    user: &str,
    image: &SecretString,
    new: Option<&SecretString>,
    others: Option<OtherAccounts>,
) -> Result<Outcome, Fault> {
    let known = [&SecretString::from(ARMBIAN), image, &transition(user, image)].map(for_agent).to_vec();
    let replacement = Replacement { user: user.to_owned(), known, new: new.map(for_agent), others };
    let request = session.request(Body::ReplacePasswords(Box::new(replacement)), |_| ());
    let answer =
        command::within(command::LIMIT, "`chpasswd`", async { Ok::<_, ExecError>(request.await) }).await;
    match answer.map_err(|error| Fault::new(session.node(), error))?? {
        Answer::Passwords(outcome) => Ok(outcome),
        Answer::Fault(fault) => {
            Err(Fault::new(session.node(), format!("the password of {user} could not be changed: {fault}"))
                .help(
                    "look at `ls -ld /etc /var/lib/skep` there, or choose another `first_login.new_password`",
                ))
        }
        other => Err(session.unexpected(other).into()),
    }
}

fn for_agent(password: &SecretString) -> Password {
    Password(password.expose_secret().to_owned())
}
