//! Text with its place in the imported file.

use crate::Spot;
use crate::yaml::{Mark, Pair, Yaml};

/// Text with its place in the imported file.
pub(super) type Word = Spot<String>;

impl Word {
    /// The text for a message: on one line, and shortened.
    pub(super) fn shown(&self) -> String {
        shown(&self.value)
    }
}

impl Pair {
    /// The key.
    pub(super) fn name(&self) -> Word {
        Word::new(self.key.clone(), self.place.span.clone())
    }
}

impl Yaml {
    /// The scalar. None if it is encrypted by ansible-vault, or if the value is not a scalar.
    pub(super) fn word(&self) -> Option<Word> {
        let text = self.as_str()?;
        (!self.is_vault()).then(|| Word::new(text.to_owned(), self.place.span.clone()))
    }

    /// The scalar of a key.
    pub(super) fn word_of(&self, key: &str) -> Option<Word> {
        self.get(key)?.word()
    }

    /// Whether it is encrypted by ansible-vault.
    pub(super) fn is_vault(&self) -> bool {
        self.mark == Some(Mark::Vault) || self.as_str().is_some_and(|text| text.starts_with("$ANSIBLE_VAULT"))
    }

    /// The first character, to point at.
    pub(super) fn start(&self) -> std::ops::Range<usize> {
        self.place.span.start..self.place.span.start + 1
    }
}

/// Prepares text from the file for a message: on one line, and shortened.
pub(super) fn shown(text: &str) -> String {
    const LONGEST: usize = 80;
    let mut short: String = text.chars().take(LONGEST).collect();
    if short.len() < text.len() {
        short.push('…');
    }
    short.escape_debug().to_string()
}

#[cfg(test)]
mod tests {
    use crate::yaml::{Dialect, documents};

    #[test]
    fn vaults_are_known_by_tag_and_by_text() {
        let text = "a: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  3132\nb: $ANSIBLE_VAULT;1.1\nc: !unsafe x\nd: !vault x\n";
        let tree = documents(text, Dialect::Imported).expect("YAML").remove(0);
        let vaults: Vec<_> = tree.entries().iter().map(|pair| pair.value.is_vault()).collect();
        assert_eq!(vaults, [true, true, false, true]);
    }
}
