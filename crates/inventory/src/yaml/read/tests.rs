use proptest::prelude::*;

use super::*;

fn read(text: &str) -> Result<Yaml, Diagnostic> {
    Ok(documents(text, Dialect::Compose(0))?.remove(0))
}

fn imported(text: &str) -> Result<Vec<Yaml>, Diagnostic> {
    documents(text, Dialect::Imported)
}

fn show(node: &Yaml) -> String {
    match &node.value {
        Value::Null => "~".to_owned(),
        Value::Plain(text) => text.clone(),
        Value::Text(text) => format!("{text:?}"),
        Value::List(items) => format!("[{}]", items.iter().map(show).collect::<Vec<_>>().join(", ")),
        Value::Map(map) => {
            let entries = map.iter().map(|entry| format!("{}: {}", entry.key, show(&entry.value)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        }
    }
}

#[test]
fn values_are_read_as_written() {
    for (text, read_as) in [
        ("a: 0440\nb: '0440'\nc: yes\nd: 22:22", r#"{a: 0440, b: "0440", c: yes, d: 22:22}"#),
        ("a: ~\nb:\nc: null\nd: ''", r#"{a: ~, b: ~, c: ~, d: ""}"#),
        ("a: |\n  one\n  two", r#"{a: "one\ntwo"}"#),
        ("a: |\n  one\n", r#"{a: "one\n"}"#),
        ("x: &x {k: 1, l: 2}\na: {<<: *x, l: 3}", "{x: {k: 1, l: 2}, a: {l: 3, k: 1}}"),
        (
            "x: &x {k: 1}\ny: &y {k: 2, m: 3}\na: {<<: [*x, *y]}",
            "{x: {k: 1}, y: {k: 2, m: 3}, a: {k: 1, m: 3}}",
        ),
        ("a: !!str 12", r#"{a: "12"}"#),
        ("{\"a\": [1, \"b\"]}", r#"{a: [1, "b"]}"#),
        ("", "~"),
    ] {
        assert_eq!(show(&read(text).expect(text)), read_as, "{text}");
    }
}

#[test]
fn what_cannot_be_read_is_named_with_its_place() {
    for (text, at, part) in [
        ("a: 1\na: 2", 5, "second time"),
        ("a: *x", 3, "not YAML"),
        ("a: {b: 1", 3, "not YAML"),
        ("a: {<<: 1}", 8, "only mappings"),
        ("[a]: 1", 0, "cannot be a key"),
    ] {
        let problem = read(text).expect_err(text);
        assert!(problem.message.contains(part), "{text}: {}", problem.message);
        assert_eq!(problem.span.start, at, "{text}: {}", problem.message);
    }
    for (text, help) in [
        ("a:\n\tb: 1", "tabs"),
        ("a:\u{a0}1\nb: 2", "non-breaking space"),
        ("a: x\u{a0}y", "non-breaking space"),
        ("a: “x”", "instead"),
        ("```yaml\na: 1\n```", "Markdown"),
    ] {
        let problem = read(text).expect_err(text);
        assert!(problem.help.as_deref().unwrap_or_default().contains(help), "{text}: {problem:?}");
    }
    assert!(read("a: \"x\u{a0}y\"").is_ok(), "in quotes it is meant");
}

#[test]
fn aliases_cannot_fill_the_memory() {
    let mut text = "a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n".to_owned();
    for n in 1..9 {
        let before = format!("*a{}", n - 1);
        text += &format!("a{n}: &a{n} [{}]\n", vec![before; 10].join(", "));
    }
    assert!(read(&text).expect_err("far too many").message.contains("too large"));
}

#[test]
fn imported_trees_keep_text_and_order() {
    for (text, wanted) in [
        ("a: 1\nb: [x, '~', ~]", r#"{a: 1, b: [x, "~", ~]}"#),
        ("a: &x {p: 022}\nb: *x", "{a: {p: 022}, b: {p: 022}}"),
        ("a: &x {p: 1, q: 2}\nb: {<<: *x, q: 3}", "{a: {p: 1, q: 2}, b: {q: 3, p: 1}}"),
        (
            "a: &x {p: 1}\nc: &y {p: 2, r: 3}\nb: {<<: [*x, *y]}",
            "{a: {p: 1}, c: {p: 2, r: 3}, b: {p: 1, r: 3}}",
        ),
        ("1: {}", "{1: {}}"),
        ("a: “x”", "{a: “x”}"),
    ] {
        assert_eq!(show(&imported(text).expect(text)[0]), wanted, "{text}");
    }
}

#[test]
fn missing_quotes_are_named() {
    for (text, help) in [
        ("command: [tar, -cf, -, /data]", "put the dash in quotes"),
        ("command: [wget, -O, -]", "put the dash in quotes"),
        ("command: \"grep \\d\"", "use single quotes"),
        ("schedule: @daily", "put the value in quotes"),
        ("command: echo a: b", "put a value that contains `: ` in quotes"),
        ("command: \"a\"# b", "put a space before"),
    ] {
        let error = format!("{:?}", read(text).expect_err(text));
        assert!(error.contains(help), "{text}: {error}");
    }
}

#[test]
fn several_documents_and_none() {
    assert_eq!(imported("a: 1\n---\nb: 2\n").expect("YAML").len(), 2);
    assert_eq!(imported("# only this\n").expect("YAML"), [Yaml::default()]);
}

#[test]
fn imported_files_are_refused_at_a_place() {
    for text in ["a: [", "a: 1\na: 2", "? [a]\n: 1", "a: &x [*x]", "\"", &"[".repeat(90), "a: *b"] {
        assert!(!imported(text).expect_err(text).span.is_empty(), "{text}");
    }
}

#[test]
fn merge_keys_and_long_texts_cannot_fill_the_memory() {
    let wide: String = (0..300).map(|n| format!("k{n}: 1, ")).collect();
    let merges: String = (0..1000).map(|n| format!("b{n}: {{<<: *a}}\n")).collect();
    assert!(imported(&format!("a: &a {{{wide}}}\n{merges}")).is_err());
    assert!(imported(&format!("a: &a {}\nb: [{}]", "x".repeat(100_000), "*a, ".repeat(2000))).is_err());
}

proptest! {
    #[test]
    fn no_text_panics(text in "[ab:{}\\[\\],&*!|>'\"#<\n -]{0,60}") {
        for dialect in [Dialect::Compose(0), Dialect::Imported, Dialect::Edited] {
            let _ = documents(&text, dialect);
        }
    }
}
