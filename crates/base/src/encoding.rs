//! Decodes text files as editors save them: UTF-8 with or without a byte-order mark, and UTF-16 with one.

/// Decodes the text of a file.
///
/// # Errors
/// Fails if the file has another encoding or is not text. The error is the place of the first byte that does not fit.
pub fn decode(bytes: Vec<u8>) -> Result<String, usize> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let units = bytes.chunks(2).map(|pair| unit([pair[0], pair.get(1).copied().unwrap_or_default()]));
        let mut text = String::with_capacity(bytes.len());
        let mut place = 2;
        for read in char::decode_utf16(units) {
            let character = read.map_err(|_| place)?;
            place += 2 * character.len_utf16();
            text.push(character);
        }
        Ok(text)
    };
    match bytes.as_slice() {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => match String::from_utf8(bytes) {
            Ok(text) => Ok(text.strip_prefix('\u{feff}').map(str::to_owned).unwrap_or(text)),
            Err(error) => Err(error.utf8_error().valid_up_to()),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::decode;

    #[test]
    fn the_same_text_in_each_encoding() {
        let utf16 =
            |unit: fn(u16) -> [u8; 2]| "\u{feff}a: é😀\n".encode_utf16().flat_map(unit).collect::<Vec<u8>>();
        let cases =
            ["a: é😀\n".into(), "\u{feff}a: é😀\n".into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)];
        for bytes in cases {
            assert_eq!(decode(bytes).as_deref(), Ok("a: é😀\n"));
        }
        assert_eq!(decode(b"a: \xe9".to_vec()), Err(3));
        // An emoji takes four bytes in UTF-16; half of the next one follows.
        assert_eq!(decode(b"\xff\xfe\x3d\xd8\x00\xde\x3d\xd8".to_vec()), Err(6));
    }
}
