//! Keyboard-interactive: recognises which of a server's prompts asks for the password, and which ones are for the user.

use russh::client::Prompt;

use crate::dialogue::{Asked, password_prompt};

/// What a prompt asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PromptKind {
    /// The login's password.
    Password,
    /// The current password, because it has expired.
    Current,
    /// A new password, because the old one has expired.
    New,
    /// Something that only the user knows: a code, a PIN, a choice.
    Other,
}

/// What `prompt` asks for. `alone` means that it is the first and only prompt. Such a prompt asks for the password, in
/// whatever language, unless it names something else.
pub(super) fn wanted(prompt: &Prompt, alone: bool) -> PromptKind {
    let text = prompt.prompt.trim_end();
    match password_prompt(text) {
        Some(Asked::Current) => return PromptKind::Current,
        Some(Asked::New | Asked::Again) => return PromptKind::New,
        None => {}
    }
    let text = text.to_lowercase();
    let code = ["code", "otp", "token", "one-time", "one time", "verification", "passphrase", "pin:", "pin "];
    if prompt.echo || code.iter().any(|word| text.contains(word)) {
        return PromptKind::Other;
    }
    if alone || text.contains("password") { PromptKind::Password } else { PromptKind::Other }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prompts_for_the_password_are_told_from_all_others() {
        use PromptKind::{Current, New, Other, Password};
        for (text, echo, alone, expected) in [
            ("Password: ", false, true, Password),
            ("(root@pi) Password: ", false, false, Password),
            ("root@pi's password: ", false, true, Password),
            ("Passwort: ", false, true, Password),
            ("Passwort: ", false, false, Other),
            ("Verification code: ", false, true, Other),
            ("One-time password (OATH) for `pi': ", false, true, Other),
            ("YubiKey PIN: ", false, true, Other),
            ("Password: ", true, true, Other),
            ("login: ", true, true, Other),
            (
                "You are required to change your password immediately.\nChanging password for root.\nCurrent password: ",
                false,
                true,
                Current,
            ),
            ("(root@pi) New password: ", false, false, New),
            ("(root@pi) Retype new password: ", false, false, New),
            ("(current) UNIX password: ", false, true, Current),
        ] {
            assert_eq!(wanted(&Prompt { prompt: text.into(), echo }, alone), expected, "{text}");
        }
    }
}
