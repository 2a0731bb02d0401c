//! Decodes text files as editors save them: UTF-8 with or without a byte-order mark, and UTF-16 with one.

/// A file has another encoding, or is not text. Holds the number of the first line that shows this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("is not UTF-8 text (see line {0})")]
pub struct NotText(pub usize);

/// Decodes the text of a file. The result has no byte-order mark.
pub fn decode(bytes: Vec<u8>) -> Result<String, NotText> {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(&bytes);
    if has_errors {
        let lines_before = text.lines().position(|line| line.contains(char::REPLACEMENT_CHARACTER));
        return Err(NotText(lines_before.unwrap_or_default() + 1));
    }
    Ok(text.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_text_in_each_encoding() {
        let utf16 =
            |unit: fn(u16) -> [u8; 2]| "\u{feff}a: é😀\n".encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        let cases =
            ["a: é😀\n".into(), "\u{feff}a: é😀\n".into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)];
        for bytes in cases {
            assert_eq!(decode(bytes).as_deref(), Ok("a: é😀\n"));
        }
        assert_eq!(decode(b"a: 1\r\nb: \xe9".to_vec()), Err(NotText(2)));
        // Half of a second emoji follows the first one.
        assert_eq!(decode(b"\xff\xfe\x3d\xd8\x00\xde\x3d\xd8".to_vec()), Err(NotText(1)));
    }
}
