//! ASCII armor around OpenPGP keys (RFC 9580, 6.2). apt reads keys in files named `.asc` in this form only.

use base64::engine::general_purpose::{GeneralPurpose, NO_PAD, STANDARD};
use base64::{Engine as _, alphabet};
use crc::{CRC_24_OPENPGP, Crc, NoTable};

const BEGIN: &str = "-----BEGIN PGP PUBLIC KEY BLOCK-----";
const END: &str = "-----END PGP PUBLIC KEY BLOCK-----";
/// Reads Base64 without its padding, and ignores the bits after the last byte.
const LENIENT: GeneralPurpose =
    GeneralPurpose::new(&alphabet::STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));

/// The bytes in an armor. None if the file has no armor. If there are several armors, their bytes are joined.
pub(super) fn decode(file: &[u8]) -> Option<Result<Vec<u8>, &'static str>> {
    let text = std::str::from_utf8(file).ok()?;
    if !text.contains(BEGIN) {
        return None;
    }
    let blocks = text.split(BEGIN).skip(1).map(block);
    Some(blocks.collect::<Result<Vec<_>, _>>().map(|blocks| blocks.concat()))
}

fn block(text: &str) -> Result<Vec<u8>, &'static str> {
    const BROKEN: &str = "its armor is broken";
    let (inner, _) = text.split_once(END).ok_or(BROKEN)?;
    let lines = inner.lines().map(str::trim).skip_while(|line| line.is_empty());
    // Headers end with an empty line; the line that begins with `=` is a checksum that newer readers ignore.
    let data = lines
        .skip_while(|line| line.contains(": "))
        .filter(|line| !line.is_empty() && !line.starts_with('='));
    LENIENT.decode(data.collect::<String>().trim_end_matches('=')).map_err(|_| BROKEN)
}

/// The armor around bytes, with the checksum that older readers want.
pub(super) fn encode(bytes: &[u8]) -> String {
    let lines: Vec<String> = bytes.chunks(48).map(|line| STANDARD.encode(line)).collect();
    let [_, sum @ ..] = Crc::<u32, NoTable>::new(&CRC_24_OPENPGP).checksum(bytes).to_be_bytes();
    format!("{BEGIN}\n\n{}\n={}\n{END}\n", lines.join("\n"), STANDARD.encode(sum))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_armor_of_gnupg_is_the_one_that_is_made() {
        let text = include_str!("../../../../tests/fixtures/openpgp/one.asc");
        let bytes = decode(text.as_bytes()).unwrap().unwrap();
        let lines = |text: &str| text.lines().map(str::to_owned).collect::<Vec<_>>();
        let (ours, theirs) = (lines(&encode(&bytes)), lines(text));
        let joined = |lines: &[String]| lines.concat();
        assert_eq!(joined(&ours), joined(&theirs));
    }

    #[test]
    fn what_is_no_armor_is_told_from_a_broken_one() {
        assert_eq!(decode(b"\x99\x01"), None);
        assert_eq!(decode(b"text"), None);
        assert!(decode(BEGIN.as_bytes()).unwrap().is_err());
        assert!(decode(format!("{BEGIN}\n\nab!d\n{END}").as_bytes()).unwrap().is_err());
        let with_headers = format!("x\n{BEGIN}\nVersion: GnuPG v2\nComment: a: b\n\nAQID\n=abcd\n{END}\n");
        assert_eq!(decode(with_headers.as_bytes()), Some(Ok(vec![1, 2, 3])));
    }

    proptest! {
        #[test]
        fn what_was_armored_is_read_back(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            prop_assert_eq!(decode(encode(&bytes).as_bytes()), Some(Ok(bytes)));
        }

        #[test]
        fn any_text_is_read(text in "(?s).{0,200}") {
            let _ = decode(format!("{BEGIN}{text}{END}").as_bytes());
        }
    }
}
