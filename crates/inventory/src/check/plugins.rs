//! Section `plugins`.

use super::{Checker, is_lower_name, texts};
use crate::file;
use crate::located_value::Spot;
use crate::plugins::{Download, Plugin, PluginKind};

/// dpkg's names for the architectures of nodes.
const ARCHITECTURES: [&str; 3] = ["amd64", "arm64", "armhf"];

impl Checker<'_> {
    pub(super) fn plugins(&mut self) -> Vec<Plugin> {
        let file = self.file;
        file.plugins.iter().filter_map(|(name, plugin)| self.plugin(name, plugin)).collect()
    }

    fn plugin(&mut self, name: &Spot<String>, plugin: &file::Plugin) -> Option<Plugin> {
        let help = "use up to 63 lower-case letters, digits, `-` and `_`";
        self.require(name, is_lower_name(name, "-_", 63), "cannot be the name of a plugin", help);
        let kind = match (&plugin.image, &plugin.program.0[..]) {
            (Some(image), []) => {
                for setting in plugin.settings.iter().filter(|setting| !setting.contains('=')) {
                    self.refuse(setting, "is not a setting", "write `NAME=VALUE`");
                }
                PluginKind::Image { image: image.value.clone(), settings: texts(&plugin.settings) }
            }
            (None, [_, ..]) => {
                for argument in plugin.arguments.iter().filter(|argument| argument.contains(char::is_control))
                {
                    let message = "this argument has a control character";
                    self.error(argument, message, "write it on one line");
                }
                let downloads =
                    plugin.program.iter().filter_map(|(key, program)| self.download(key, program));
                PluginKind::Program { downloads: downloads.collect(), arguments: texts(&plugin.arguments) }
            }
            _ => {
                let message =
                    format!("the plugin `{}` needs either `image` or `program`", name.escape_debug());
                self.error(
                    name,
                    message,
                    "write `image: OWNER/NAME:TAG`, or the program of each architecture",
                );
                return None;
            }
        };
        Some(Plugin { name: name.value.clone(), kind })
    }

    fn download(&mut self, key: &Spot<String>, program: &file::Download) -> Option<(String, Download)> {
        if !ARCHITECTURES.contains(&key.as_str()) {
            self.refuse(key, "is not an architecture of nodes", format!("use {}", ARCHITECTURES.join(", ")));
        }
        let (Some(url), Some(sha256)) = (&program.url, &program.sha256) else {
            let message = format!("the program for {} needs `url` and `sha256`", key.escape_debug());
            self.error(key, message, "`sha256sum FILE` prints the checksum");
            return None;
        };
        self.url(url, &["https://", "http://"]);
        let sum = sha256.trim().to_lowercase();
        if sum.len() != 64 || !sum.chars().all(|c| c.is_ascii_hexdigit()) {
            self.refuse(sha256, "is not a SHA-256", "write the 64 digits that `sha256sum FILE` prints");
        }
        Some((key.value.clone(), Download { url: url.value.clone(), sha256: sum }))
    }
}

#[cfg(test)]
mod tests {
    use crate::{Surroundings, read};

    #[test]
    fn wrong_plugins_are_refused_at_their_place() {
        let sum = "a".repeat(64);
        for (plugin, message) in [
            ("fs: {}".to_owned(), "needs either `image` or `program`"),
            ("Fs: {image: a/b}".to_owned(), "cannot be the name"),
            ("fs: {image: a/b, settings: [DEBUG]}".to_owned(), "`DEBUG` is not a setting"),
            ("fs: {program: {amd64: {url: 'https://x/y'}}}".to_owned(), "needs `url` and `sha256`"),
            ("fs: {program: {amd64: {url: 'https://x/y', sha256: 12}}}".to_owned(), "not a SHA-256"),
            (
                format!("fs: {{program: {{x86: {{url: 'https://x/y', sha256: {sum}}}}}}}"),
                "not an architecture",
            ),
        ] {
            let text =
                format!("nodes: {{n1: {{address: n1, user: a, role: manager}}}}\nplugins: {{{plugin}}}\n");
            let path = "i.yml".as_ref();
            let wrong = read(path, &text, &Surroundings::of(path)).expect_err(&text).render(false);
            assert!(wrong.contains(message), "{wrong}");
        }
    }
}
