//! Hides what looks secret in text that skep shows or stores: files of hosts, and JSON lines that contain them.

mod command;
mod name;

use std::ops::Range;

pub use command::masked_arguments;
use name::is_harmless_value;
pub use name::is_secret_name;

const MASK: &str = "***";

/// The text with `***` for the user and password in URLs, and for the values of JSON keys and of `NAME=VALUE` that look
/// secret. In JSON, the texts `before` and `after` of a file are masked like [`masked_output`].
///
/// This also works in JSON inside JSON strings, at any depth. Valid JSON stays valid, and line breaks stay.
pub fn masked(text: &str) -> String {
    mask(text, Writer::Skep)
}

/// The same for a text that is not skep's own, such as a file or a log. It also hides the values of `NAME: VALUE`,
/// `NAME = VALUE`, `--NAME VALUE` and `<NAME>VALUE`.
pub fn masked_output(text: &str) -> String {
    mask(text, Writer::Other)
}

/// Who has written a text. In skep's own messages, a colon follows the name of what they are about: `web_auth: it fails`.
#[derive(Clone, Copy, PartialEq)]
enum Writer {
    Skep,
    Other,
}

fn mask(text: &str, writer: Writer) -> String {
    let mut shown = String::with_capacity(text.len());
    let (mut copied, mut at) = (0, 0);
    // Up to here, the text is another writer's.
    let mut foreign = if writer == Writer::Other { text.len() } else { 0 };
    while let Some(offset) = text[at..].find(['"', ':', '=', ' ', '>']) {
        at += offset;
        let secret = match text.as_bytes()[at] {
            b':' => userinfo(text, at).or_else(|| (at < foreign).then(|| named_secret(text, copied, at))?),
            b'=' => assigned_secret(text, at),
            b' ' => (at < foreign).then(|| spaced_secret(text, copied, at)).flatten(),
            b'>' => (at < foreign).then(|| tagged_secret(text, copied, at)).flatten(),
            _ => {
                let is_file = |key: &str| at >= foreign && ["before", "after"].contains(&key);
                foreign = string_value(text, copied, at, is_file).map_or(foreign, |file| file.end);
                string_value(text, copied, at, is_secret_name)
                    .filter(|value| !is_harmless_value(&text[value.clone()]))
            }
        };
        if let Some(secret) = secret {
            shown.push_str(&text[copied..secret.start]);
            shown.push_str(MASK);
            (copied, at) = (secret.end, secret.end);
        } else {
            at += 1;
        }
    }
    shown.push_str(&text[copied..]);
    shown
}

/// The places of users and passwords in the URLs of a text.
pub fn userinfos(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices(':').filter_map(|(colon, _)| userinfo(text, colon))
}

/// The places of the values of `NAME=VALUE` that look secret.
pub fn assigned_secrets(text: &str) -> impl Iterator<Item = Range<usize>> {
    text.match_indices('=').filter_map(|(sign, _)| assigned_secret(text, sign))
}

/// The place of the user and password in the URL whose scheme ends at `colon`. They end at the last `@` before the end
/// of the host (RFC 3986, section 3.2). The slashes may be escaped, as JSON allows.
fn userinfo(text: &str, colon: usize) -> Option<Range<usize>> {
    let slash = |text: &'_ str| text.trim_start_matches('\\').strip_prefix('/').map(str::len);
    let first = text.len() - slash(&text[colon + 1..])?;
    let start = text.len() - slash(&text[first..])?;
    let mut end = None;
    for (index, char) in text[start..].char_indices() {
        match char {
            '@' => end = Some(start + index),
            // `\u0026`, which some programs write for `&`.
            '\\' if text[start + index..].trim_start_matches('\\').starts_with('u') => {}
            // The text after a colon is a password if it is not a port. A password in base64 may have slashes.
            '/' if end.is_none() && has_password(&text[start..start + index]) => {}
            '/' | '?' | '#' | '"' | '\\' | '<' | '>' | '`' => break,
            char if char.is_whitespace() || char.is_control() => break,
            _ => {}
        }
    }
    end.map(|end| start..end)
}

fn has_password(authority: &str) -> bool {
    let first = authority.split('/').next().filter(|first| !first.starts_with('['));
    first
        .and_then(|first| first.split_once(':'))
        .is_some_and(|(_, port)| !port.bytes().all(|it| it.is_ascii_digit()))
}

/// The place of the string value whose key ends at `quote`. The key begins at `from` or later. None unless the key
/// `fits`.
fn string_value(text: &str, from: usize, quote: usize, fits: impl Fn(&str) -> bool) -> Option<Range<usize>> {
    let key = text[from..quote].trim_end_matches('\\');
    let slashes = quote - from - key.len();
    // A quote inside a string is `\"`, and inside a string in a string `\\\"`: 1, 3, 7 backslashes.
    if !(slashes + 1).is_power_of_two() {
        return None;
    }
    let value = skip_blanks(skip_blanks(&text[quote + 1..]).strip_prefix(':')?);
    let value = value.strip_prefix(&text[quote - slashes..=quote])?;
    let name = key.rsplit('"').next().filter(|name| !name.contains('/'))?;
    let start = text.len() - value.len();
    fits(name).then(|| start..start + string_end(value, slashes.trailing_ones()))
}

/// The place of the value after the `=` at `sign`, if its name looks secret: `password=x`, or `?api_key=x` in a URL.
fn assigned_secret(text: &str, sign: usize) -> Option<Range<usize>> {
    let (before, name) = name_before(&text[..sign]);
    let in_url = before.ends_with(['?', '&']);
    let is_of_url = || ["key", "sig"].contains(&name) || name.to_ascii_lowercase().ends_with("signature");
    // `==` compares.
    let is_secret = (is_secret_name(name) || (in_url && is_of_url())) && !text[sign + 1..].starts_with('=');
    value_place(text, before, is_secret.then(|| &text[sign + 1..])?)
}

/// The place of the value after the `:` at `colon`, if its name looks secret: `password: x`. The name begins at `from`
/// or later.
fn named_secret(text: &str, from: usize, colon: usize) -> Option<Range<usize>> {
    let (before, name) = name_before(text[from..colon].trim_end_matches('\''));
    let value = text[colon + 1..].strip_prefix(' ')?.trim_start_matches(' ');
    let value = ["Bearer ", "Basic "].iter().find_map(|scheme| value.strip_prefix(scheme)).unwrap_or(value);
    // A mapping, a list or a block follows, or the name is the end of a path.
    let is_plain = !value.starts_with(['{', '[', '|', '>', '#']) && !before.ends_with('/');
    (is_plain && is_secret_name(name)).then(|| value_place(text, before, value))?
}

/// The place of the value after the blank at `blank`, if the name before it looks secret: `password = x`, `--db-pass x`.
/// The name begins at `from` or later.
fn spaced_secret(text: &str, from: usize, blank: usize) -> Option<Range<usize>> {
    let (before, name) = name_before(&text[from..blank]);
    // Most blanks are between ordinary words, or follow other blanks.
    let rest = (!name.is_empty()).then(|| text[blank..].trim_start_matches(' '))?;
    let (value, before) = match rest.strip_prefix('=') {
        Some(value) => (value.trim_start_matches(' '), before),
        // Other arguments may follow in the line.
        None => (name.starts_with("--").then_some(rest)?, "="),
    };
    (is_secret_name(name) && !value.starts_with(['=', '-'])).then(|| value_place(text, before, value))?
}

/// The place of the text after the `>` at `sign`, if its element of XML looks secret: `<Password>x</Password>`.
fn tagged_secret(text: &str, from: usize, sign: usize) -> Option<Range<usize>> {
    let (before, name) = name_before(&text[from..sign]);
    let rest = (before.ends_with('<') && is_secret_name(name)).then(|| &text[sign + 1..])?;
    let value = &rest[..rest.find(['<', '"', '\\', '\n', '\r'])?];
    let is_secret = rest[value.len()..].starts_with("</") && !value.is_empty() && !is_harmless_value(value);
    is_secret.then_some(sign + 1..sign + 1 + value.len())
}

/// Splits a text before the name at its end. The `n` of an escaped line break is not part of the name.
fn name_before(text: &str) -> (&str, &str) {
    let before = text.trim_end_matches(|c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-');
    let is_escape = before.ends_with('\\') && text[before.len()..].starts_with(['n', 'r', 't']);
    text.split_at(before.len() + usize::from(is_escape))
}

/// The place of the secret that `value`, the end of `text`, begins with. `before` is the text before its name.
fn value_place(text: &str, before: &str, value: &str) -> Option<Range<usize>> {
    let in_url = before.ends_with(['?', '&']);
    let quoted = in_quotes(value);
    let value = quoted.unwrap_or(value);
    let is_end = |c: char| "\"'`\\\n\r".contains(c);
    let word = value.split(|c: char| is_end(c) || c.is_whitespace() || (in_url && c == '&')).next()?;
    // Blanks belong to the value if it has quotes, or if nothing else is set in its line.
    let rest = &value[word.len()..];
    let more = rest.split(|c| is_end(c) || (quoted.is_none() && c == '=')).next()?;
    let is_whole = quoted.is_some() || (begins_line(before) && !rest[more.len()..].starts_with('='));
    let (start, length) =
        (text.len() - value.len(), word.len() + if is_whole { more.trim_end().len() } else { 0 });
    (length > 0 && !is_harmless_value(&value[..length])).then_some(start..start + length)
}

/// The text after an opening quote. None if there is no quote, or if it may close a string of JSON.
fn in_quotes(value: &str) -> Option<&str> {
    let inner = value.trim_start_matches('\\').strip_prefix(['"', '\''])?;
    inner.starts_with(|c: char| !c.is_whitespace() && !",:]}\"'\\".contains(c)).then_some(inner)
}

/// Whether a name after this text is the first word of a line or of a string.
fn begins_line(before: &str) -> bool {
    let before = before.trim_end_matches([' ', '\t', '+', '-']);
    before.is_empty() || ["\n", "\\n", "\"", "export"].iter().any(|end| before.ends_with(end))
}

/// Removes blanks at the start, escaped or not.
fn skip_blanks(mut text: &str) -> &str {
    loop {
        text = text.trim_start();
        let unescaped = text.trim_start_matches('\\');
        match unescaped.strip_prefix(['n', 'r', 't']) {
            Some(rest) if unescaped.len() < text.len() => text = rest,
            _ => return text,
        }
    }
}

/// The end of a string that is inside `depth` other strings. It ends before the quote that closes it or one of the
/// others, and before the backslashes of that quote. A string that is not closed ends with its line.
fn string_end(value: &str, depth: u32) -> usize {
    for (index, found) in value.match_indices(['"', '\n', '\r']) {
        if found != "\"" {
            return index;
        }
        let slashes = index - value[..index].trim_end_matches('\\').len();
        let closes = slashes.trailing_ones();
        if closes <= depth {
            return index + 1 - (1 << closes);
        }
    }
    value.len()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn secrets_are_masked_and_nothing_else() {
        let cases = [
            ("", ""),
            ("plain: text@host", "plain: text@host"),
            ("http://10.0.0.1:3128/a@b", "http://10.0.0.1:3128/a@b"),
            ("http://host?x=a@b, c@d", "http://host?x=a@b, c@d"),
            ("http://bob:hunter2@proxy:3128", "http://***@proxy:3128"),
            ("http://bob:hun@ter2@proxy", "http://***@proxy"),
            ("https://token@host and ftp://a:b@c", "https://***@host and ftp://***@c"),
            (r"http:\/\/bob:hun\u0026ter@proxy", r"http:\/\/***@proxy"),
            (r#"{"auth": "Ym9i", "author": "Bob"}"#, r#"{"auth": "***", "author": "Bob"}"#),
            ("{\"identitytoken\"\n :\n\t\"abc\"}", "{\"identitytoken\"\n :\n\t\"***\"}"),
            (r#""Registry-Password":"a\"b\\","c":"d""#, r#""Registry-Password":"***","c":"d""#),
            (r#""password": 7, "secret": "#, r#""password": 7, "secret": "#),
            ("\"password\": \"open\nnext", "\"password\": \"***\nnext"),
            (r#""secret":"token":"x""#, r#""secret":"***":"x""#),
            ("user=bob\n+password=open barley \ndomain=x", "user=bob\n+password=*** \ndomain=x"),
            (r#"["A_TOKEN=open barley","a\npassword=b c\n"]"#, r#"["A_TOKEN=***","a\npassword=***\n"]"#),
            (r#"run PASSWORD="a b" TOKEN='c d' x"#, r#"run PASSWORD="***" TOKEN='***' x"#),
            (r#"["password=","b"]"#, r#"["password=","b"]"#),
            ("password=a user=bob", "password=*** user=bob"),
            ("mount -o password=a failed", "mount -o password=*** failed"),
            ("API_KEY=x SECRET_KEY=x DB_PASS=x", "API_KEY=*** SECRET_KEY=*** DB_PASS=***"),
            (r#"{"apiKey":"x","key":"image"}"#, r#"{"apiKey":"***","key":"image"}"#),
            ("web_auth: it fails; scale web_auth=1", "web_auth: it fails; scale web_auth=1"),
            ("-o credentials=/etc/skep/nas CONFIG_KEYS=y", "-o credentials=/etc/skep/nas CONFIG_KEYS=y"),
            (
                r#"{"after":"a:\n  password: x y\n","b":"token: c"}"#,
                r#"{"after":"a:\n  password: ***\n","b":"token: c"}"#,
            ),
        ];
        for (text, wanted) in cases {
            assert_eq!(masked(text), wanted, "{text}");
        }
    }

    #[test]
    fn the_output_of_others_also_hides_values_after_a_colon() {
        for (text, wanted) in [
            ("password: open barley\nuser: pi", "password: ***\nuser: pi"),
            ("INFO db_pass: x port: 1", "INFO db_pass: *** port: 1"),
            (
                "password = a b\ndb_token  = \"c\"\nuser = pi",
                "password = ***\ndb_token  = \"***\"\nuser = pi",
            ),
            (
                "--db-pass a --host b --no-auth --password c d",
                "--db-pass *** --host b --no-auth --password *** d",
            ),
            (
                "<ApiKey>a b</ApiKey><Port>1</Port> <token> if key == 1",
                "<ApiKey>***</ApiKey><Port>1</Port> <token> if key == 1",
            ),
            ("postgres://u:a/b@db/x", "postgres://***@db/x"),
            (
                "sent Authorization: Bearer abc.d to {'token': 'a b'}",
                "sent Authorization: Bearer *** to {'token': '***'}",
            ),
            ("secrets:\n  auth: {file: a}\nkey: b", "secrets:\n  auth: {file: a}\nkey: b"),
            ("open /run/secrets/token: no such file", "open /run/secrets/token: no such file"),
        ] {
            assert_eq!(masked_output(text), wanted);
        }
    }

    /// `value` as the text of a file in a line of JSON.
    fn within(value: &Value) -> Value {
        json!({"text": serde_json::to_string_pretty(value).unwrap()})
    }

    #[test]
    fn json_within_json_is_masked_and_stays_json() {
        let secret = |password: &str, url: &str| json!({"proxies": {"http-proxy": format!("http://{url}@h:1")}, "passwd": password, "b": "c\\"});
        let (mut given, mut wanted) = (secret("a\"b\\", "bob:hunter2"), secret("***", "***"));
        for depth in 0..4 {
            let line = masked(&given.to_string());
            assert_eq!(serde_json::from_str::<Value>(&line).unwrap(), wanted, "{depth}: {line}");
            (given, wanted) = (within(&given), within(&wanted));
        }
    }

    fn any_text() -> impl Strategy<Value = String> {
        let words = [
            "\"", "\\", "\\\"", "token", "Auth", ":", "://", "/", "@", " ", "\n", "\r", "a", "é", "***", "u",
            "n", "=", "'",
        ];
        proptest::collection::vec(proptest::sample::select(words.to_vec()), 0..30)
            .prop_map(|words| words.concat())
    }

    fn any_json() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![any_text().prop_map(Value::from), any::<u8>().prop_map(Value::from)];
        leaf.prop_recursive(4, 12, 3, |inner| {
            prop_oneof![
                inner.prop_map(|value| within(&value)),
                proptest::collection::vec(any_json_leaf(), 0..3).prop_map(Value::from),
                proptest::collection::hash_map(any_text(), any_json_leaf(), 0..3)
                    .prop_map(|map| Value::Object(map.into_iter().collect())),
            ]
        })
    }

    fn any_json_leaf() -> impl Strategy<Value = Value> {
        prop_oneof![any_text().prop_map(Value::from), any::<bool>().prop_map(Value::from)]
    }

    proptest! {
        #[test]
        fn masking_twice_is_masking_once(text in any_text()) {
            let once = masked(&text);
            prop_assert_eq!(masked(&once), once);
            let once = masked_output(&text);
            prop_assert_eq!(masked_output(&once), once);
        }

        #[test]
        fn lines_stay(text in any_text()) {
            let breaks = |text: &str| text.matches(['\n', '\r']).collect::<String>();
            prop_assert_eq!(breaks(&masked(&text)), breaks(&text));
        }

        #[test]
        fn json_stays_json(value in any_json()) {
            for line in [masked(&value.to_string()), masked_output(&value.to_string())] {
                prop_assert!(serde_json::from_str::<Value>(&line).is_ok(), "{}", line);
            }
        }

        #[test]
        fn a_secret_is_never_shown(
            password in "[A-Za-z0-9!$&'()*+,;=%._~-]{0,8}QQQ[A-Za-z0-9:@%]{0,8}",
            free in "\\PC{0,9}QQQ\\PC{0,9}",
            key in "(http-|registry_)?(password|passwd|secret|token|auth|identitytoken|PassWord)",
            depth in 0_usize..4,
        ) {
            let mut value = json!({"a": format!("http://bob:{password}@proxy:3128"), key: free, "z": "kept"});
            for _ in 0..depth {
                value = within(&value);
            }
            let line = masked(&value.to_string());
            prop_assert!(!line.contains("QQQ") && !line.contains("bob"), "{}", line);
            prop_assert!(line.contains("proxy:3128") && line.contains("kept"), "{}", line);
        }
    }
}
