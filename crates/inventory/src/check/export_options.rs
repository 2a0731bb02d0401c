//! Checks export options against exports(5). After an unknown option, exportfs ignores all later lines of the file. So
//! a typing error in one share would also stop others.

use skep_agent::resource::exports::options::{Value, clash, value_of, words};

use super::Checker;
use crate::did_you_mean;
use crate::located_value::Spot;

impl Checker<'_> {
    pub(super) fn export_options(&mut self, options: &[Spot<String>]) {
        for option in options {
            self.export_option(option);
        }
        let reexport = options.iter().position(|option| option.starts_with("reexport="));
        let late = reexport.and_then(|at| options[at..].iter().find(|option| option.starts_with("fsid=")));
        if let Some(fsid) = late {
            let message = format!("exportfs refuses `{}` after `reexport=`", fsid.value);
            self.error(fsid, message, "put it before `reexport=`");
        }
        // Options after `sec=` apply only to that flavour, so they may differ from those before.
        if options.iter().any(|option| option.starts_with("sec=")) {
            return;
        }
        for (index, option) in options.iter().enumerate() {
            if let Some(earlier) = options[..index].iter().find(|earlier| clash(option, earlier)) {
                let message = match earlier == option {
                    true => format!("the export option `{}` appears twice", option.value),
                    false => format!("`{}` and `{}` contradict each other", earlier.value, option.value),
                };
                self.error(
                    option,
                    message,
                    "keep the one that you want; exportfs would silently use the later one",
                );
            }
        }
    }

    fn export_option(&mut self, option: &Spot<String>) {
        if option.contains(|c: char| c.is_whitespace() || c.is_control() || "(),\"#\\".contains(c)) {
            return self.refuse(
                option,
                "is not one export option",
                "write each option as a separate item: `[rw, sync]`",
            );
        }
        let (word, value) =
            option.split_once('=').map_or((option.as_str(), None), |(word, value)| (word, Some(value)));
        let Some(kind) = value_of(word) else {
            let help = did_you_mean(word, &words().collect::<Vec<_>>());
            let help = help.as_deref().unwrap_or("`man 5 exports` lists all options");
            return self.error(option, format!("unknown export option `{word}`"), help);
        };
        if !kind.fits(value) {
            self.refuse(
                option,
                "is not a valid export option",
                format!("`{word}` takes {}", described(kind)),
            );
        }
    }
}

fn described(value: Value) -> String {
    match value {
        Value::None => "no value".to_owned(),
        Value::Path => "an absolute path".to_owned(),
        Value::Id => "a numeric id".to_owned(),
        Value::Fsid => "`0`, a number or a UUID".to_owned(),
        Value::Word(known) => format!("one of {}", known.join(", ")),
        Value::Words(known) => format!("{} (put `:` between several)", known.join(", ")),
        Value::Text => "a value, as `man 5 exports` says".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Surroundings;
    use crate::file::File;

    fn passes(option: &str) -> bool {
        let mut checker =
            Checker { file: &File::default(), surroundings: &Surroundings::any(), problems: Vec::new() };
        checker.export_option(&Spot::new(option.to_owned(), 0..0));
        checker.problems.is_empty()
    }

    #[test]
    fn known_options_pass() {
        for option in [
            "rw",
            "fsid=0",
            "fsid=root",
            "fsid=12",
            "fsid=0x10",
            "fsid=3000000000",
            "fsid=2b5f3a1e-8d5c-4c1f-9d6e-0a1b2c3d4e5f",
            "anonuid=1000",
            "sec=sys:krb5p",
            "sec=unix",
            "sign_fh",
            "security_label",
            "reexport=auto-fsidnum",
            "mp",
            "mountpoint=/srv",
            "xprtsec=mtls",
            "crossmnt",
        ] {
            assert!(passes(option), "{option}");
        }
    }

    #[test]
    fn others_do_not() {
        for option in [
            "rw ",
            "rw,sync",
            "rw=1",
            "fsid",
            "fsid=x",
            "anonuid=pi",
            "sec=foo",
            "no_security_label",
            "reexport=none:auto-fsidnum",
            "mp=srv",
            "no_root_sqash",
            "",
            "refer=",
            "a\nb",
            "rw#",
        ] {
            assert!(!passes(option), "{option}");
        }
    }
}
