//! Finds Go templates that engines cannot fill in. They read `{{ }}` in variables, host names and mounts.

const FIELDS: [&str; 12] = [
    ".Service",
    ".Service.ID",
    ".Service.Name",
    ".Node",
    ".Node.ID",
    ".Node.Hostname",
    ".Node.Platform.Architecture",
    ".Node.Platform.OS",
    ".Task",
    ".Task.ID",
    ".Task.Name",
    ".Task.Slot",
];
const WORDS: &str = "and block break call continue define else end eq false ge gt html if index join js le len lt ne nil not or print printf println range slice template true urlquery with";

/// Whether engines certainly refuse the text. If that is unclear, they decide.
pub(super) fn is_refused(text: &str) -> bool {
    // After `with` and `range`, a dot stands for something else.
    let mut is_top = true;
    let mut rest = text;
    while let Some((_, from)) = rest.split_once("{{") {
        let Some((action, after)) = action(from) else { return true };
        let words: Vec<_> = action
            .split(|c: char| c.is_whitespace() || "()|,".contains(c))
            .filter(|word| !["", "-"].contains(word))
            .collect();
        let is_comment = words.first().is_some_and(|word| word.starts_with("/*"));
        let is_unknown = |word: &&str| is_unknown_word(word) || (is_top && is_unknown_field(word));
        if !is_comment
            && (words.is_empty() || (is_top && words == ["range", "."]) || words.iter().any(is_unknown))
        {
            return true;
        }
        is_top &= !words.iter().any(|word| ["with", "range", "define", "block"].contains(word));
        rest = after;
    }
    false
}

/// A template whose result is this text.
pub fn literal(text: &str) -> String {
    text.replace("{{", "{{\"{{\"}}")
}

fn is_unknown_word(word: &str) -> bool {
    word.starts_with(char::is_alphabetic) && !WORDS.split(' ').any(|known| known == word)
}

fn is_unknown_field(word: &str) -> bool {
    word.starts_with('.')
        && ![".", ".Node.Platform"].contains(&word)
        && !FIELDS.contains(&word)
        && !word.starts_with(".Service.Labels")
}

/// The text up to `}}` without what is in quotes, and the text after it.
fn action(text: &str) -> Option<(String, &str)> {
    let (mut action, mut quote) = (String::new(), None);
    let mut chars = text.chars();
    loop {
        if let (None, Some(after)) = (quote, chars.as_str().strip_prefix("}}")) {
            return Some((action, after));
        }
        match (quote, chars.next()?) {
            (Some('"'), '\\') => _ = chars.next(),
            (Some(open), c) if c == open => quote = None,
            (Some(_), _) => {}
            (None, c) => {
                quote = Some(c).filter(|c| ['"', '`'].contains(c));
                action.push(c);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_engines_know_is_a_template() {
        for good in [
            "a}}",
            "db-{{.Task.Slot}}",
            r#"{{index .Service.Labels "a }} b"}}"#,
            "{{with .Node}}{{.ID}}{{end}}",
            "{{- .Node.ID | len -}}",
        ] {
            assert!(!is_refused(good), "{good}");
        }
        for bad in ["{{ x }}", "{{x", "{{}}", "{{.Name}}", "{{range .}}{{.Message}}{{end}}"] {
            assert!(is_refused(bad), "{bad}");
        }
    }

    proptest::proptest! {
    #[test]
    fn a_literal_is_accepted(text in "[{}\"`\\\\a. ]{0,20}") {
    proptest::prop_assert!(!is_refused(&literal(&text)));
    }
    }
}
