//! The manual says what the sources do.

use std::fs;

use crate::files::{code, root};

#[test]
fn each_message_of_the_troubleshooting_page_is_in_the_sources() {
    let code: String = code().into_iter().map(|(_, code)| code).collect();
    let page = include_str!("../../../docs/troubleshooting.md");
    let messages: Vec<_> =
        page.lines().filter_map(|row| row.strip_prefix("| `")?.split('`').next()).collect();
    let parts = messages.iter().flat_map(|message| message.split('…')).map(str::trim);
    assert_eq!(parts.filter(|part| !code.contains(part)).collect::<Vec<_>>(), [""; 0]);
    assert!(messages.len() > 15, "{messages:?}");
}

#[test]
fn each_link_leads_to_a_file_and_its_heading() {
    let folders = ["docs", "docs/contributing", "docs/reference"];
    let folders = folders.map(|folder| fs::read_dir(root().join(folder)).unwrap());
    let pages = folders.into_iter().flatten().map(|entry| entry.unwrap().path());
    let pages = pages
        .filter(|path| path.extension().is_some_and(|end| end == "md"))
        .chain(["README.md", "ARCHITECTURE.md", "CHANGELOG.md"].map(|page| root().join(page)));
    let anchor = |line: &str| {
        let title = line.strip_prefix('#')?.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        Some(title.replace(|sign: char| !sign.is_alphanumeric() && !"-_".contains(sign), ""))
    };
    let mut broken = Vec::new();
    for page in pages {
        let text = fs::read_to_string(&page).unwrap();
        let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.filter(|link| !link.contains("://")) {
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let path = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let has_heading = |text: String| text.lines().filter_map(anchor).any(|own| own == heading);
            if !path.exists() || !(heading.is_empty() || fs::read_to_string(&path).is_ok_and(has_heading)) {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    assert_eq!(broken, [""; 0]);
}

#[test]
fn every_inventory_key_stands_in_its_manual() {
    let schema: serde_json::Value =
        serde_json::from_str(include_str!("../../../inventory/schema.json")).unwrap();
    let manual = include_str!("../../../docs/inventory.md");
    let words: Vec<&str> =
        manual.split(|character: char| !character.is_alphanumeric() && !"_$".contains(character)).collect();
    let mut keys = Vec::new();
    collect(&schema, &mut keys);
    assert!(keys.len() > 80, "{keys:?}");
    let missing: Vec<_> = keys.iter().filter(|key| !words.contains(&key.as_str())).collect();
    assert!(missing.is_empty(), "docs/inventory.md does not explain {missing:?}");
}

/// The names of all properties in a JSON schema.
fn collect(schema: &serde_json::Value, keys: &mut Vec<String>) {
    match schema {
        serde_json::Value::Object(object) => {
            let own = object.get("properties").and_then(serde_json::Value::as_object);
            keys.extend(own.into_iter().flat_map(|own| own.keys().cloned()));
            object.values().for_each(|value| collect(value, keys));
        }
        serde_json::Value::Array(items) => items.iter().for_each(|item| collect(item, keys)),
        _ => {}
    }
}

#[test]
fn every_label_of_skep_stands_in_the_list_of_formats() {
    let (page, code) = (include_str!("../../../docs/formats.md"), code());
    let lines = code.iter().flat_map(|(_, code)| code.lines()).filter(|line| line.contains("const "));
    let labels = Vec::from_iter(lines.filter_map(|line| line.split_once(" = \"skep.")?.1.split('"').next()));
    assert!(labels.len() > 15, "{labels:?}");
    assert_eq!(labels.into_iter().find(|label| !page.contains(&format!("`skep.{label}"))), None);
}

#[test]
fn the_manual_uses_the_words_of_the_field() {
    const PRIVATE: [&str; 9] = [
        "without a line",
        "quick line",
        " a look",
        "own authority",
        "ufw by",
        " tied",
        " ties ",
        "may pass",
        "to strangers",
    ];
    let folders = ["docs", "docs/contributing", "docs/reference"];
    let folders = folders.map(|folder| fs::read_dir(root().join(folder)).unwrap());
    for page in folders.into_iter().flatten().map(|entry| entry.unwrap().path()) {
        let text = fs::read_to_string(&page).unwrap_or_default().replace('\n', " ").replace("a lookup", "");
        assert_eq!(PRIVATE.into_iter().find(|words| text.contains(words)), None, "{}", page.display());
    }
}
