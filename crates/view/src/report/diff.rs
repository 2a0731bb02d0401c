//! The changes of a file's text, as a unified diff with masked secrets.

use similar::{Change, ChangeTag, DiffableStr, TextDiff};
use skep_agent::mask::masked_output;
use skep_agent::resource::TextChange;
use skep_base::words::count;

use super::surface::{Surface, Tone};
use super::text::{clean, printable};

/// Maximum number of lines of a diff without `-v`.
const MOST: usize = 40;

/// The lines of the diff. The first line names the file, unless `title` already does. For each line of the new text,
/// `origin` has the line of the template that it comes from. This is shown with `-v` only.
pub(super) fn lines(change: &TextChange, title: &str, origin: &[String], surface: &Surface) -> Vec<String> {
    let mut lines = Vec::from_iter(heading(change, title).map(|path| surface.paint(Tone::Strong, &path)));
    let body = body(change, if surface.verbose { origin } else { &[] }, surface);
    let most = if surface.verbose { usize::MAX } else { MOST };
    let hidden = body.len().saturating_sub(most);
    lines.extend(body.into_iter().take(most));
    if hidden > 0 {
        let more = format!("{} {} more, shown by -v", surface.symbols().ellipsis, count(hidden, "line"));
        lines.push(surface.paint(Tone::Dim, &more));
    }
    lines
}

/// How a change differs from that of another node. None if that is no shorter than the change itself, and with `-v`.
pub(super) fn compared(
    change: &TextChange,
    node: &str,
    its: &TextChange,
    surface: &Surface,
) -> Option<Vec<String>> {
    let (other, own) = (body(its, &[], surface), body(change, &[], surface));
    let only = |one: &[String], other: &[String]| {
        let (one, other) = (one.join("\n") + "\n", other.join("\n") + "\n");
        let diff = TextDiff::from_lines(other.as_str(), one.as_str());
        let new = diff.iter_all_changes().filter(|change| change.tag() == ChangeTag::Insert);
        Vec::from_iter(new.map(|change| change.value().trim_end_matches('\n').to_owned()))
    };
    let (with, without) = (only(&own, &other), only(&other, &own));
    let (first, second) = match (with.is_empty(), without.is_empty()) {
        (true, true) if hides_values(change) => (", except for hidden values", None),
        (true, true) => ("", None),
        (true, false) => (", but without", None),
        (false, true) => (", and also", None),
        (false, false) => (", but with", Some("in place of")),
    };
    let mut lines = vec![surface.paint(Tone::Dim, &format!("as on {node}{first}"))];
    lines.extend(with.into_iter().chain(second.map(|words| surface.paint(Tone::Dim, words))).chain(without));
    (!surface.verbose && lines.len() < own.len().min(MOST)).then_some(lines)
}

fn hides_values(change: &TextChange) -> bool {
    [&change.before, &change.after].into_iter().flatten().any(|text| masked_output(text) != *text)
}

fn heading(change: &TextChange, title: &str) -> Option<String> {
    let path = clean(&change.path.display().to_string());
    let fate = match (&change.before, &change.after) {
        (None, _) => " (new)",
        (_, None) => " (removed)",
        _ => "",
    };
    (!title.contains(&path)).then(|| path + fate)
}

fn body(change: &TextChange, origin: &[String], surface: &Surface) -> Vec<String> {
    let before = change.before.as_deref().unwrap_or_default();
    let after = change.after.as_deref().unwrap_or_default();
    let diff = TextDiff::from_lines(before, after);
    // Compare the original texts, so that a changed secret counts as a change, but show the masked ones. Mask each text
    // as a whole, because a secret may be on another line than its name.
    let (before, after) = (masked_output(before), masked_output(after));
    let (before, after) = (before.tokenize_lines(), after.tokenize_lines());
    let shown = |change: &Change<&str>| {
        let old = change.old_index().and_then(|index| before.get(index));
        let line = old.or_else(|| change.new_index().and_then(|index| after.get(index)));
        line.copied().unwrap_or_default().to_owned()
    };
    let whole_file = change.before.is_none() || change.after.is_none();
    let mut lines = vec![];
    for hunk in diff.unified_diff().iter_hunks() {
        if !whole_file {
            lines.push(surface.paint(Tone::Accent, &hunk.header().to_string()));
        }
        for change in hunk.iter_changes() {
            let (sign, tone) = sign(change.tag());
            let text = printable(&shown(&change).trim_end_matches(['\n', '\r']).replace('\t', "    "));
            let mut line = surface.paint(tone, format!("{sign}{text}").trim_end());
            let from = change.new_index().filter(|_| change.tag() == ChangeTag::Insert);
            if let Some(from) = from.and_then(|index| origin.get(index)).filter(|from| !from.is_empty()) {
                line = format!("{line}  {}", surface.paint(Tone::Dim, &format!("({})", clean(from))));
            }
            lines.push(line);
            if change.missing_newline() {
                lines.push(surface.paint(Tone::Dim, "\\ No newline at end of file"));
            }
        }
    }
    lines
}

fn sign(tag: ChangeTag) -> (char, Tone) {
    match tag {
        ChangeTag::Insert => ('+', Tone::Good),
        ChangeTag::Delete => ('-', Tone::Bad),
        ChangeTag::Equal => (' ', Tone::Dim),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(before: Option<&str>, after: Option<&str>) -> TextChange {
        let own = |text: Option<&str>| text.map(str::to_owned);
        TextChange { path: "/etc/docker/daemon.json".into(), before: own(before), after: own(after) }
    }

    fn show(change: &TextChange, title: &str) -> String {
        lines(change, title, &[], &Surface::PLAIN).join("\n")
    }

    #[test]
    fn hidden_values_are_only_named_if_there_are_some() {
        let short = |own: &str, other: &str| {
            let [own, other] = [own, other].map(|text| change(Some("a\n"), Some(text)));
            compared(&own, "n1", &other, &Surface::PLAIN).unwrap()
        };
        assert_eq!(short("b\n", "b\n"), ["as on n1"]);
        assert_eq!(short("password=one\n", "password=two\n"), ["as on n1, except for hidden values"]);
    }

    #[test]
    fn a_changed_file_shows_what_is_around() {
        let before = "{\n  \"a\": 1,\n  \"b\": 2,\n  \"c\": 3,\n  \"d\": 4,\n  \"e\": 5\n}\n";
        let changed = change(Some(before), Some(&before.replace("\"e\": 5", "\"e\": 5,\n  \"f\": 6")));
        insta::assert_snapshot!(show(&changed, "change the engine's options"));
        assert!(!show(&changed, "write /etc/docker/daemon.json").contains("daemon.json"));
    }

    #[test]
    fn a_new_file_is_shown_whole() {
        insta::assert_snapshot!(show(&change(None, Some("[Unit]\n\tAfter=a\n\n")), "write it"));
    }

    #[test]
    fn a_file_that_goes_is_shown_as_gone() {
        insta::assert_snapshot!(show(&change(Some("a\nb"), None), "remove it"));
    }

    #[test]
    fn a_long_diff_is_cut_unless_all_is_wanted() {
        let long: String = (1..=100).map(|n| format!("line {n}\n")).collect();
        let added = change(None, Some(&long));
        let cut = lines(&added, "", &[], &Surface::PLAIN);
        assert_eq!((cut.len(), cut.last().map(String::as_str)), (42, Some("… 60 lines more, shown by -v")));
        assert_eq!(lines(&added, "", &[], &Surface { verbose: true, ..Surface::PLAIN }).len(), 101);
    }

    #[test]
    fn the_file_of_a_second_node_shows_only_what_differs() {
        let file = |own: &str| change(None, Some(&format!("a\nb\n{own}c\nd\ne\n")));
        let show =
            |own, surface| compared(&file(own), "n1", &file("ip 1\n"), surface).map(|all| all.join("|"));
        assert_eq!(show("ip 2\n", &Surface::PLAIN).unwrap(), "as on n1, but with|+ip 2|in place of|+ip 1");
        assert_eq!(show("ip 1\nx\n", &Surface::PLAIN).unwrap(), "as on n1, and also|+x");
        assert_eq!(show("", &Surface::PLAIN).unwrap(), "as on n1, but without|+ip 1");
        assert_eq!(show("ip 2\n", &Surface { verbose: true, ..Surface::PLAIN }), None);
        assert_eq!(compared(&change(None, Some("x\n")), "n1", &file(""), &Surface::PLAIN), None);
    }

    #[test]
    fn no_change_no_lines() {
        assert_eq!(show(&change(Some("a\n"), Some("a\n")), "/etc/docker/daemon.json"), "");
    }

    #[test]
    fn what_a_file_holds_cannot_steer_the_terminal() {
        let text = show(&change(Some("a\u{1b}[2J\r\n"), Some("b\u{7}\u{1b}]0;x\u{7}\n")), "");
        assert!(!text.contains(|c: char| c.is_control() && c != '\n'), "{text:?}");
    }

    #[test]
    fn a_secret_that_changes_is_seen_to_but_not_shown() {
        let options = |password: &str| {
            format!(
                "{{\n  \"http-proxy\": \"http://bob:{password}@proxy\",\n  \"token\":\n    \"{password}\"\n}}\n"
            )
        };
        let text = show(&change(Some(&options("hunter2")), Some(&options("hunter3"))), "daemon.json");
        assert!(!text.contains("hunter"), "{text}");
        assert_eq!(text.matches("http://***@proxy").count(), 2, "{text}");
        assert!(text.contains("-    \"***\"") && text.contains("+    \"***\""), "{text}");
    }

    #[test]
    fn those_who_want_it_all_see_where_new_lines_come_from() {
        let origin = ["exports.j2:1", "", "exports.j2:5"].map(str::to_owned);
        let changed = change(Some("a\nold\n"), Some("a\nb\nc\n"));
        let show = |verbose| lines(&changed, "", &origin, &Surface { verbose, ..Surface::PLAIN }).join("\n");
        assert!(show(true).ends_with(" a\n-old\n+b\n+c  (exports.j2:5)"), "{}", show(true));
        assert!(!show(false).contains("exports.j2"), "{}", show(false));
    }

    #[test]
    fn additions_and_removals_are_coloured() {
        let surface = Surface { colour: true, ..Surface::PLAIN };
        let text = lines(&change(Some("a\nb\n"), Some("a\nc\n")), "", &[], &surface).join("\n");
        insta::assert_snapshot!(text.escape_debug().to_string().replace("\\n", "\n"));
    }
}
