//! Decides which values must stay out of git: those that skep hides in its output, and those whose form gives them away.

use std::sync::LazyLock;

use regex_lite::Regex;
use skep_agent::mask::{is_secret_name, masked, masked_arguments, masked_output};

/// The hash of a password, a private key, `host|password`, and a UUID in the path of a URL.
static SECRET_FORMS: LazyLock<Regex> = LazyLock::new(|| {
    let forms = [
        r"\$(2[abxy]|apr1|argon2i?d?|pbkdf2[\w-]*|[156y])\$[\w./=,$+]{16}",
        "PRIVATE KEY-----",
        r"^(https?://[\w.-]+|[\w-]+\.[\w.-]+)(:\d+)?/?\|\S",
        r"https?://\S+/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}",
    ];
    Regex::new(&forms.join("|")).expect("the patterns are valid")
});

/// The least length of a token. In the path of a URL, half of that is enough.
const TOKEN: usize = 20;

pub(super) fn is_secret_value(name: &str, value: &str) -> bool {
    // Under a secret name, only a switch or a path stays. `masked` knows them, but reads no further than to a quote.
    let word = value.replace(|c: char| !c.is_ascii_alphanumeric() && c != '/' && c != '~', "x");
    let line = format!("secret={word}");
    (has_secret_name(name) && masked(&line) != line) || has_secret(value) || is_token(value, TOKEN)
}

/// Whether a value or a file has a secret anywhere.
pub(super) fn has_secret(text: &str) -> bool {
    masked_output(text) != text || has_secret_form(text)
}

/// For each argument of a command, whether it has a secret.
pub(super) fn secret_arguments(arguments: &[&str]) -> Vec<bool> {
    let shown = masked_arguments(arguments);
    let is_secret = |(place, argument): (usize, &&str)| {
        // The masked form of a script has single blanks.
        let is_masked = !argument.split_whitespace().eq(shown[place].split_whitespace());
        let is_login =
            matches!(arguments[..place].last(), Some(&("-u" | "--user"))) && argument.contains(';');
        is_masked || is_login || has_secret_form(argument)
    };
    arguments.iter().enumerate().map(is_secret).collect()
}

/// In a label of Traefik, the user has named the router, and `forwardauth` is a kind of middleware.
fn has_secret_name(name: &str) -> bool {
    if !name.starts_with("traefik.") {
        return is_secret_name(name);
    }
    let mut options = name.split('.').skip(4).map(str::to_lowercase);
    options.any(|option| {
        !["forwardauth", "authresponseheaders", "authrequestheaders"].contains(&&*option)
            && is_secret_name(&option)
    })
}

fn has_secret_form(text: &str) -> bool {
    let urls = text.split_whitespace().filter_map(|word| Some(word.split_once("://")?.1));
    let mut parts = urls.flat_map(|url| url.split(['/', '?', '&', '=', ':', '@', '"', '\'']));
    SECRET_FORMS.is_match(text) || parts.any(|part| is_token(part, TOKEN / 2))
}

/// A random word changes between digits, capitals and small letters more often than a name does.
fn is_token(word: &str, least: usize) -> bool {
    let is_word = word.bytes().all(|sign| sign.is_ascii_alphanumeric() || b"-_+=".contains(&sign));
    let kind = |sign: u8| (sign.is_ascii_digit(), sign.is_ascii_uppercase());
    let runs = word.as_bytes().chunk_by(|one, next| kind(*one) == kind(*next)).count();
    is_word && word.len() >= least && runs >= 6 && runs * 4 >= word.len()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_known_by_its_form() {
        for value in [
            "http://pihole.lan|barley",
            "https://chat.example/api/webhooks/42/aB3dE5fG7hJ9kL1mN2pQ",
            "https://ping.example/0b5e7c1a-1111-2222-3333-444455556666",
            "3f9a1c7e5b2d8f604a1c9e7b3d5f2a80",
            "me:$2y$05$abcdefghijklmnopqrstuv",
        ] {
            assert!(is_secret_value("NOTE", value), "{value}");
        }
        assert!(has_secret("users:\n  - me:$apr1$abcdefgh$ijklmnopqrstuv\n"));
        assert!(is_secret_value("traefik.http.middlewares.gate.basicauth.users", "me:barley"));
        assert_eq!(secret_arguments(&["-u", "me;barley", "-s", "media;/media"]), [false, true, false, false]);
    }

    #[test]
    fn routers_and_scripts_stay_readable() {
        for (name, value) in [
            ("traefik.http.routers.oauth.rule", "Host(`login.example`)"),
            ("traefik.http.middlewares.oauth.forwardauth.address", "http://oauth:4181"),
            ("SOURCE", "https://git.example/home-assistant/core2/releases/2026.12.1"),
            ("MODEL", "paraphrase-multilingual-v2"),
            ("FILTER", "warn|error"),
        ] {
            assert!(!is_secret_value(name, value), "{name}");
        }
        assert_eq!(secret_arguments(&["sh", "-c", "cd /data\n  exec  serve\n"]), [false; 3]);
    }
}
