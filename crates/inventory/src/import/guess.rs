//! Recognises the format of a file, and says why.

use std::path::Path;

use super::Format;
use crate::yaml::{Dialect, Pair, Yaml, documents};

/// The format that a file most likely has, and what in the file suggests it, as the end of a sentence.
pub(super) type Guess = (Format, &'static str);

/// Guesses the format from the text, or from the file's name if the text does not show it.
pub(super) fn guess(path: &Path, text: &str) -> Guess {
    let extension = path.extension().and_then(|extension| extension.to_str()).unwrap_or_default();
    of_cluster(text)
        .or_else(|| of_first_line(content(text).next()?))
        .or_else(|| of_name(extension))
        .unwrap_or((Format::AnsibleIni, "nothing in it suggests another format"))
}

/// The lines that are neither empty nor comments.
pub(super) fn content(text: &str) -> impl Iterator<Item = &str> {
    text.split(['\n', '\r']).map(str::trim).filter(|line| !line.is_empty() && !line.starts_with(['#', ';']))
}

fn of_cluster(text: &str) -> Option<Guess> {
    let names = |tool: &str| {
        let mut versions = text.lines().filter_map(|line| line.strip_prefix("apiVersion:"));
        versions.any(|version| version.contains(tool))
    };
    match () {
        () if names("launchpad") => Some((Format::Launchpad, "its `apiVersion` names launchpad")),
        () if names("k0sctl") => Some((Format::K0sctl, "its `apiVersion` names k0sctl")),
        () if text.lines().any(|line| line.trim_end() == "spec:") => {
            Some((Format::K0sctl, "it has a section `spec:`"))
        }
        () => None,
    }
}

/// What the first line with content shows. Lines of both formats can consist of one word: then, it shows nothing.
fn of_first_line(line: &str) -> Option<Guess> {
    // In YAML, a colon ends the key. In INI, a colon can only be in a host's name, or in the value of a variable.
    let name = line.split('=').next().unwrap_or_default().trim_end();
    let is_yaml = ["---", "%YAML", "{", "- "].iter().any(|start| line.starts_with(start))
        || name.ends_with(':')
        || name.contains(": ");
    match () {
        () if is_header(line) => Some((Format::AnsibleIni, "it begins with a group in brackets")),
        () if is_yaml => Some((Format::AnsibleYaml, "it begins like YAML")),
        () if name.contains(char::is_whitespace) && name != line => {
            Some((Format::AnsibleIni, "it begins with a host and its variables"))
        }
        () => None,
    }
}

/// Whether the line is `[group]` or `[group:vars]`, and not a list of YAML or JSON.
fn is_header(line: &str) -> bool {
    let bare = line.split('#').next().unwrap_or_default().trim_end();
    let inside = bare.strip_circumfix('[', ']');
    inside.is_some_and(|name| !name.is_empty() && !name.contains([',', '"', '\'', '{', ' ']))
}

fn of_name(extension: &str) -> Option<Guess> {
    match extension {
        "yml" | "yaml" | "json" => Some((Format::AnsibleYaml, "its name ends like that of a YAML file")),
        "ini" | "cfg" => Some((Format::AnsibleIni, "its name ends like that of an INI file")),
        _ => None,
    }
}

/// The format of a file that certainly belongs to another tool. None if it could be an inventory of skep with mistakes.
pub(super) fn certain(text: &str) -> Option<Format> {
    let of_cluster = of_cluster(text).filter(|(_, reason)| reason.contains("apiVersion"));
    if let Some((format, _)) = of_cluster {
        return Some(format);
    }
    let first = content(text).next()?;
    if is_header(first) || content(text).any(|line| line.contains(" ansible_") && line.contains('=')) {
        return Some(Format::AnsibleIni);
    }
    let has_variables = content(text).any(|line| line.starts_with("ansible_"));
    let are_groups = || documents(text, Dialect::Imported).is_ok_and(|list| has_groups(&list[0]));
    (has_variables || are_groups()).then_some(Format::AnsibleYaml)
}

/// Whether the file is an inventory for skep, perhaps with mistakes.
pub(super) fn is_for_skep(text: &str) -> bool {
    let Ok(documents) = documents(text, Dialect::Imported) else { return false };
    let nodes = documents[0].get("nodes").map_or(&[][..], Yaml::entries);
    !has_groups(&documents[0]) && nodes.iter().any(|node| node.value.get("address").is_some())
}

/// Whether every entry is a group of Ansible, and one of them names hosts or other groups.
fn has_groups(document: &Yaml) -> bool {
    let is_part = |part: &Pair| ["hosts", "children", "vars"].contains(&part.key.as_str());
    let is_group =
        |value: &Yaml| value.is_null() || value.as_map().is_some_and(|parts| parts.iter().all(is_part));
    let names_hosts = |value: &Yaml| value.get("hosts").or(value.get("children")).is_some();
    let groups = || document.entries().iter().map(|group| &group.value);
    groups().all(is_group) && groups().any(names_hosts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guesses() {
        for (path, text, format) in [
            ("hosts", "[managers]\nn1\n", Format::AnsibleIni),
            ("hosts", "# c\nn1 ansible_host=x\n", Format::AnsibleIni),
            ("hosts", "---\nall:\n", Format::AnsibleYaml),
            ("hosts", "all:\n  hosts:\n", Format::AnsibleYaml),
            ("hosts.yml", "all: {}\n", Format::AnsibleYaml),
            ("hosts.yml", "[managers] # three\nn1\n", Format::AnsibleIni),
            ("hosts.yml", "n1 ansible_host=fd00::1\n", Format::AnsibleIni),
            ("hosts.yml", "[n1, n2]\n", Format::AnsibleYaml),
            ("hosts.ini", "all:\n  hosts:\n", Format::AnsibleYaml),
            ("hosts.ini", "n1:22 x='a: b'\n", Format::AnsibleIni),
            ("hosts.ini", "n1\n", Format::AnsibleIni),
            ("k0sctl.yaml", "apiVersion: k0sctl.k0sproject.io/v1beta1\nspec:\n", Format::K0sctl),
            ("launchpad.yaml", "apiVersion: \"launchpad.mirantis.com/mke/v1.4\"\nspec:\n", Format::Launchpad),
            ("x.yaml", "kind: Cluster\nspec:\n  hosts: []\n", Format::K0sctl),
            ("", "", Format::AnsibleIni),
        ] {
            assert_eq!(guess(Path::new(path), text).0, format, "{path} {text}");
        }
    }

    #[test]
    fn inventories_for_skep_are_known() {
        for (text, expected) in [
            ("name: home\nnodes:\n  n1: {address: 10.0.0.1, rule: manager}\n", true),
            ("nodes:\n  vars: {address: 10.0.0.1}\n  hosts: {n1: {}}\n", false),
            ("all:\n  hosts: {n1: {}}\n", false),
            ("n1\n", false),
        ] {
            assert_eq!(is_for_skep(text), expected, "{text}");
        }
    }

    #[test]
    fn inventories_of_skep_with_mistakes_are_not_taken_for_those_of_others() {
        for (text, format) in [
            ("[managers]\nn1\n", Some(Format::AnsibleIni)),
            ("n1 ansible_host=10.0.0.1\n", Some(Format::AnsibleIni)),
            ("all:\n  hosts:\n    n1:\n", Some(Format::AnsibleYaml)),
            ("nodes:\n  hosts: {n1: {}}\n", Some(Format::AnsibleYaml)),
            ("all:\n  hosts:\n    n1:\n      ansible_host: [\n", Some(Format::AnsibleYaml)),
            ("apiVersion: k0sctl.k0sproject.io/v1beta1\n", Some(Format::K0sctl)),
            ("nodes:\n  n1: {address: 10.0.0.1, rule: manager}\n", None),
            ("nodes:\n\tn1: {address: 10.0.0.1}\n", None),
            ("hosts:\n  n1: {address: 10.0.0.1, role: manager}\n", None),
            ("[{address: 10.0.0.1}]\n", None),
            ("spec:\n", None),
            ("n1\n", None),
            ("", None),
        ] {
            assert_eq!(certain(text), format, "{text}");
        }
    }
}
