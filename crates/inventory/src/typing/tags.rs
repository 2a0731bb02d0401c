//! Finds values that begin with `!`. YAML takes that word for a tag, so `run: ! test -e /stop` loses its negation.

use serde_saphyr::granit_parser::Parser;

use crate::Diagnostic;

/// A warning for each tag that is not one of YAML's own, such as `!!str`. None quotes the tag, which may be a password.
pub(crate) fn ignored_tags(text: &str) -> Vec<Diagnostic> {
    if !text.contains('!') {
        return Vec::new();
    }
    let events = Parser::new_from_str(text).map_while(Result::ok);
    let tagged = events.filter(|(event, _)| event.tag().is_some_and(|tag| !tag.is_yaml_core_schema()));
    let warning = |at: usize| {
        Diagnostic::warning(
            &(at..at + 1),
            "YAML takes a word that begins with `!` for a tag, so it is not a part of the value",
            "put the whole value in quotes, or remove that word",
        )
    };
    tagged.filter_map(|(_, span)| span.tag_start?.byte_offset()).map(warning).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_tag_of_the_user_is_warned_of() {
        let places = |text: &str| Vec::from_iter(ignored_tags(text).into_iter().map(|it| it.span.start));
        assert_eq!(places("run: ! test -e /stop"), [5]);
        assert_eq!(places("é: 1\nuser: !env USER"), [12]);
        assert_eq!(places("a: !x\nb: !y [1]"), [3, 9]);
        assert_eq!(places("a: !!str 1\nb: '! test'\nc: test ! -e x # !\n"), [0; 0]);
    }
}
