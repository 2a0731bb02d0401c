//! Replaces the tokens in values of ssh_config(5): `~`, `%h`, `${NAME}`. Pure functions.

use std::path::PathBuf;

use super::surroundings::LocalUser;
use crate::target::Target;

/// What the tokens stand for on one host.
pub(super) struct Tokens<'a> {
    pub(super) target: &'a Target,
    pub(super) here: &'a LocalUser,
}

impl Tokens<'_> {
    /// The file that `text` names.
    pub(super) fn path(&self, text: &str) -> Result<PathBuf, String> {
        let text = self.percent(&variables(text, self.here)?)?;
        let Some(rest) = text.strip_prefix('~') else {
            return Ok(PathBuf::from(text));
        };
        let (user, rest) = rest.split_once('/').unwrap_or((rest, ""));
        let home = match user {
            "" => self.here.home.clone().ok_or_else(|| "there is no home for `~`".to_owned())?,
            user => (self.here.home_of)(user).ok_or_else(|| format!("there is no user `{user}`"))?,
        };
        Ok(home.join(rest))
    }

    /// `text` with its `%` tokens replaced.
    pub(super) fn percent(&self, text: &str) -> Result<String, String> {
        let mut parts = text.split('%');
        let mut result = parts.next().unwrap_or_default().to_owned();
        while let Some(part) = parts.next() {
            let Some(token) = part.chars().next() else {
                // `%%` stands for one `%`, and the text after it is plain.
                result.push('%');
                result.push_str(parts.next().ok_or("it ends in a single `%`")?);
                continue;
            };
            result.push_str(&self.value(token)?);
            result.push_str(&part[token.len_utf8()..]);
        }
        Ok(result)
    }

    fn value(&self, token: char) -> Result<String, String> {
        let LocalUser { home, user, uid, host_name, .. } = self.here;
        let Target { host, asked, port, known_hosts, .. } = self.target;
        Ok(match token {
            'h' => host.clone(),
            'n' => asked.clone(),
            'p' => port.to_string(),
            'r' => self.target.user.clone(),
            'k' => known_hosts.alias.as_ref().unwrap_or(asked).clone(),
            'd' => home.clone().unwrap_or_default().to_string_lossy().into_owned(),
            'u' => user.clone(),
            'i' => uid.to_string(),
            'l' => host_name.clone(),
            'L' => host_name.split('.').next().unwrap_or_default().to_owned(),
            other => return Err(format!("skep does not support `%{other}`; write the value itself")),
        })
    }
}

/// `text` with each `${NAME}` replaced by the value of the variable.
fn variables(text: &str, here: &LocalUser) -> Result<String, String> {
    let mut parts = text.split("${");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once('}').ok_or("a `${` has no end")?;
        let value = (here.variable)(name).ok_or_else(|| format!("the variable `{name}` is not set"))?;
        result.push_str(&value);
        result.push_str(rest);
    }
    Ok(result)
}

#[cfg(test)]
pub(super) mod tests {
    use proptest::prelude::*;

    use super::*;

    pub(crate) fn here() -> LocalUser {
        LocalUser {
            home: Some("/home/me".into()),
            account_home: Some("/home/me".into()),
            user: "me".into(),
            uid: 1000,
            host_name: "desk.lan".into(),
            variable: |name| (name == "WORK").then(|| "/srv/50%".to_owned()),
            home_of: |user| (user == "ann").then(|| "/home/ann".into()),
        }
    }

    fn tokens(here: &LocalUser) -> Tokens<'_> {
        static TARGET: std::sync::LazyLock<Target> = std::sync::LazyLock::new(|| Target {
            asked: "pi".into(),
            ..Target::new("n1", "root", "10.0.0.7", 2222, PathBuf::new())
        });
        Tokens { target: &TARGET, here }
    }

    #[test]
    fn paths_and_commands() {
        let here = here();
        let tokens = tokens(&here);
        for (text, expected) in [
            ("/a/b", "/a/b"),
            ("~/.ssh/id_%h_%r", "/home/me/.ssh/id_10.0.0.7_root"),
            ("~", "/home/me/"),
            ("~ann/id", "/home/ann/id"),
            ("%d/%u-%i-%l-%L-%n-%k", "/home/me/me-1000-desk.lan-desk-pi-pi"),
            ("a%%b%%%%c%%h", "a%b%%c%h"),
            ("/x y/~", "/x y/~"),
        ] {
            assert_eq!(tokens.path(text), Ok(PathBuf::from(expected)), "{text}");
        }
        assert_eq!(tokens.percent("nc -X 5 %h %p # 100%%"), Ok("nc -X 5 10.0.0.7 2222 # 100%".into()));
        assert_eq!(tokens.percent("echo ${HOME} ~"), Ok("echo ${HOME} ~".into()));
        for (text, why) in [
            ("~bob/id", "no user `bob`"),
            ("%C", "`%C`"),
            ("a%", "single `%`"),
            ("${NONE}/x", "`NONE` is not set"),
            ("${WORK", "no end"),
        ] {
            let error = tokens.path(text).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }

    proptest! {
        #[test]
        fn no_text_panics(text in "[%~$hpC{}a/é]{0,12}") {
            let here = here();
            let _ = tokens(&here).path(&text);
        }

        #[test]
        fn plain_text_stays(text in "[a-z/ .#-]{0,12}") {
            let here = here();
            prop_assert_eq!(tokens(&here).percent(&text), Ok(text));
        }
    }
}
