//! The answers for Armbian's wizard that are on the SD card. They are shell code, which is read here and not run.

use std::path::Path;

use shlex::bytes::Shlex;

use crate::host::{Fault, Host, text};
use crate::resource::wizard::MARKER;

/// skep's copy of the presets. The wizard removes them, and skep has to know the passwords that were in force.
pub const KEPT: &str = "/var/lib/skep/presets";

/// What the wizard has downloaded from the address in `PRESET_CONFIGURATION`.
const DOWNLOADED: &str = "/run/armbian-firstlogin-preset.conf";

/// Without one of these, each wizard asks.
const CREDENTIALS: [&str; 3] = ["PRESET_ROOT_PASSWORD", "PRESET_USER_NAME", "PRESET_USER_PASSWORD"];

const ADDRESS: &str = "PRESET_CONFIGURATION";

/// What a wizard does with a question that the presets leave open, apart from the credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OpenQuestions {
    /// Since Armbian 26.11.
    GetDefaults,
    AreAsked,
}

/// The assignments, in their order.
pub(super) struct Presets(Vec<(String, Vec<u8>)>);

impl Presets {
    /// Returns None if the marker is gone and skep has no copy of an owner's presets.
    pub(super) fn read(host: &Host) -> Result<Option<Self>, Fault> {
        match on_the_card(host)? {
            Some(code) => Ok(Some(Self::parse(&code))),
            None => Ok(host.read(KEPT)?.as_deref().map(Self::parse).filter(Self::are_of_an_owner)),
        }
    }

    fn parse(code: &[u8]) -> Self {
        let assignment = |word: Vec<u8>| {
            let (name, value) = word.split_at(word.iter().position(|byte| *byte == b'=')?);
            Some((String::from_utf8(name.to_vec()).ok()?, value[1..].to_vec()))
        };
        let lines = code.split(|byte| b"\r\n".contains(byte));
        Self(lines.flat_map(Shlex::new).filter_map(assignment).collect())
    }

    fn values<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a [u8]> {
        self.0.iter().filter(move |(own, _)| own == name).map(|(_, value)| value.as_slice())
    }

    fn value<'a>(&'a self, name: &'a str) -> &'a [u8] {
        self.values(name).last().unwrap_or_default()
    }

    fn has(&self, name: &str) -> bool {
        !self.value(name).is_empty()
    }

    /// Whether they have an account or a password, or say where to get them. Images have other settings of their own.
    pub(super) fn are_of_an_owner(&self) -> bool {
        CREDENTIALS.iter().any(|name| self.has(name)) || self.has(ADDRESS)
    }

    /// Whether a wizard needs no person. Presets that are not downloaded yet may be complete.
    pub(super) fn are_complete(&self, open_questions: OpenQuestions, host: &Host) -> bool {
        if self.has(ADDRESS) && !host.path(DOWNLOADED).exists() {
            return true;
        }
        let has_credentials = CREDENTIALS.iter().all(|name| self.has(name));
        has_credentials && (open_questions == OpenQuestions::GetDefaults || self.answer_all(host))
    }

    fn answer_all(&self, host: &Host) -> bool {
        let detects_zone = self.value("SET_LANG_BASED_ON_LOCATION").eq_ignore_ascii_case(b"y");
        let has_one_shell = !text(host, "/etc/shells").contains("zsh");
        let answered = [
            self.has("PRESET_DEFAULT_REALNAME"),
            self.has("PRESET_LOCALE"),
            self.has("SET_LANG_BASED_ON_LOCATION"),
            self.has("PRESET_TIMEZONE") || detects_zone,
            self.has("PRESET_USER_SHELL") || has_one_shell,
        ];
        !answered.contains(&false)
    }

    /// All passwords that can be read there. A `;` may be a part of one, or the end of its command.
    pub(super) fn passwords(&self) -> Vec<&[u8]> {
        let values = self.values("PRESET_ROOT_PASSWORD").chain(self.values("PRESET_USER_PASSWORD"));
        let both =
            values.flat_map(|value| [value, value.split(|byte| *byte == b';').next().unwrap_or(value)]);
        both.filter(|password| !password.is_empty()).collect()
    }

    /// The names that the user of the presets may get. Older wizards drop `-` and `_`.
    pub(super) fn user_names(&self) -> [String; 2] {
        let name = String::from_utf8_lossy(self.value("PRESET_USER_NAME")).to_lowercase();
        let keeping =
            |more: &str| name.replace(|it: char| !it.is_ascii_alphanumeric() && !more.contains(it), "");
        [keeping("-_"), keeping("")]
    }
}

/// None if the marker is gone.
fn on_the_card(host: &Host) -> Result<Option<Vec<u8>>, Fault> {
    let Some(marker) = host.read(MARKER)? else { return Ok(None) };
    let downloaded = host.read(DOWNLOADED)?.unwrap_or_default();
    Ok(Some([marker, downloaded].join(&b'\n')))
}

/// Copies the presets of an owner to [`KEPT`].
pub(super) fn keep(host: &Host) -> Result<(), Fault> {
    let Some(code) = on_the_card(host)? else { return Ok(()) };
    if Presets::parse(&code).are_of_an_owner() && host.read(KEPT)?.as_ref() != Some(&code) {
        host.write_private(Path::new(KEPT), &code)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::OpenQuestions::{AreAsked, GetDefaults};
    use super::*;
    use crate::host::tests::host;

    const CREDENTIALS: &str = "PRESET_ROOT_PASSWORD=a\nPRESET_USER_NAME=bee\nPRESET_USER_PASSWORD=b\n";
    const REST: &str = "PRESET_DEFAULT_REALNAME=Bee\nPRESET_LOCALE=C.UTF-8\n";

    #[test]
    fn a_password_means_what_it_means_to_the_shell() {
        for (code, password) in [
            (&b"PRESET_ROOT_PASSWORD=1234"[..], Some(&b"1234"[..])),
            (b"  export PRESET_USER_PASSWORD=\"12 34\" # mine\r\n", Some(b"12 34")),
            (br#"PRESET_USER_PASSWORD="a\$b\"c\d""#, Some(br#"a$b"c\d"#)),
            (br"PRESET_USER_PASSWORD='it'\''s#'", Some(b"it's#")),
            (br"PRESET_USER_PASSWORD=12\34; PRESET_X=", Some(b"1234")),
            (b"PRESET_USER_PASSWORD='a;b'", Some(b"a;b")),
            (b"BROKEN='\nPRESET_USER_PASSWORD=gr\xfcn", Some(b"gr\xfcn")),
            (b"#PRESET_ROOT_PASSWORD=1234\nPRESET_ROOT_PASSWORD=\"\"\n", None),
        ] {
            let presets = Presets::parse(code);
            let found = presets.passwords();
            assert!(password.map_or(found.is_empty(), |it| found.contains(&it)), "{}", code.escape_ascii());
        }
    }

    #[test]
    fn older_wizards_need_more_answers() {
        let detected = format!("{CREDENTIALS}{REST}SET_LANG_BASED_ON_LOCATION=y\n");
        let no_zone = format!("{CREDENTIALS}{REST}SET_LANG_BASED_ON_LOCATION=n\n");
        for (code, shells, is_enough_now, was_enough) in [
            (String::new(), "", false, false),
            (CREDENTIALS.replace("=b\n", "=\n"), "", false, false),
            (format!("{CREDENTIALS}PRESET_USER_NAME=\n"), "", false, false),
            (CREDENTIALS.to_owned(), "", true, false),
            (detected.clone(), "/bin/bash", true, true),
            (detected.clone(), "/bin/zsh", true, false),
            (format!("{detected}PRESET_USER_SHELL=bash"), "/bin/zsh", true, true),
            (no_zone.clone(), "", true, false),
            (format!("{no_zone}PRESET_TIMEZONE=UTC"), "", true, true),
        ] {
            let (_root, host) = host(&[("etc/shells", shells)]);
            let presets = Presets::parse(code.as_bytes());
            assert_eq!(presets.are_complete(GetDefaults, &host), is_enough_now, "{code}");
            assert_eq!(presets.are_complete(AreAsked, &host), was_enough, "{code}");
        }
    }

    #[test]
    fn remote_presets_are_judged_once_they_are_downloaded() {
        let marker = (MARKER, "PRESET_CONFIGURATION=http://nas/presets");
        for (files, is_complete) in [
            (&[marker][..], true),
            (&[marker, (DOWNLOADED, "PRESET_USER_NAME=bee")], false),
            (&[marker, (DOWNLOADED, CREDENTIALS)], true),
        ] {
            let (_root, host) = host(files);
            let presets = Presets::read(&host).unwrap().unwrap();
            assert_eq!(presets.are_complete(GetDefaults, &host), is_complete, "{files:?}");
        }
    }
}
