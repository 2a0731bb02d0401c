//! Characters of web pages and word processors that look like quotes and spaces of the keyboard, or like nothing.

/// What a character looks like.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Looks {
    /// Like `"`.
    Double,
    /// Like `'`.
    Single,
    /// Like a space.
    Space,
    /// Like nothing.
    Nothing,
}

impl Looks {
    /// What the character looks like. None for all characters that are meant as they are.
    pub(super) fn of(character: char) -> Option<Self> {
        Some(match character {
            '“' | '”' | '„' | '‟' | '«' | '»' | '″' | '＂' => Self::Double,
            '‘' | '’' | '‚' | '‛' | '‹' | '›' | '′' | '＇' | '´' => Self::Single,
            '\u{a0}' | '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}' => {
                Self::Space
            }
            // Joiners (U+200C, U+200D) are missing: some scripts and emoji need them.
            '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}' => {
                Self::Nothing
            }
            '\u{2066}'..='\u{2069}' | '\u{feff}' => Self::Nothing,
            _ => return None,
        })
    }

    pub(super) fn is_quote(self) -> bool {
        matches!(self, Self::Double | Self::Single)
    }

    /// What the user likely wanted to type.
    pub(super) fn typed(self) -> &'static str {
        match self {
            Self::Double => "\"",
            Self::Single => "'",
            Self::Space => " ",
            Self::Nothing => "",
        }
    }
}

/// Whether the character looks like a quote or a space of the keyboard, but is another one.
pub(crate) fn is_lookalike(character: char) -> bool {
    Looks::of(character).is_some()
}

/// Whether the character is invisible or looks like a normal space.
pub(crate) fn is_unseen(character: char) -> bool {
    matches!(Looks::of(character), Some(Looks::Space | Looks::Nothing))
}

/// Names a character for a message. The user cannot see some of them.
pub(super) fn named(character: char, looks: Looks) -> String {
    let code = u32::from(character);
    match looks {
        Looks::Double | Looks::Single => format!("`{character}` is a typographic quote"),
        Looks::Space if character == '\u{a0}' => format!("this is a non-breaking space (U+{code:04X})"),
        Looks::Space => format!("this is not a normal space but U+{code:04X}"),
        Looks::Nothing => format!("here is an invisible character (U+{code:04X})"),
    }
}

/// The first such character and its place in bytes.
pub(super) fn first(text: &str) -> Option<(usize, char, Looks)> {
    text.char_indices().find_map(|(at, character)| Some((at, character, Looks::of(character)?)))
}

/// The text as it is typed on a keyboard.
pub(super) fn straight(text: &str) -> String {
    let mut typed = String::with_capacity(text.len());
    for character in text.chars() {
        match Looks::of(character) {
            Some(looks) => typed.push_str(looks.typed()),
            None => typed.push(character),
        }
    }
    typed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lookalikes_become_what_is_on_the_keyboard() {
        for (copied, typed) in [
            ("“pi”", "\"pi\""),
            ("„pi“ «pi»", "\"pi\" \"pi\""),
            ("‘pi’", "'pi'"),
            ("a\u{a0}b\u{202f}c", "a b c"),
            ("\u{feff}a\u{200b}b", "ab"),
        ] {
            assert_eq!(straight(copied), typed);
        }
        for meant in ["é ü 猫", "a – b", "👩\u{200d}💻", "\"a\" 'b'\t"] {
            assert_eq!((straight(meant).as_str(), first(meant)), (meant, None));
        }
    }
}
