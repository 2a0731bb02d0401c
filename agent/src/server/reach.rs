//! Tries ports and packet sizes between hosts: [`listener`] records what arrives, [`probe`] sends.

pub(super) mod listener;
pub(super) mod probe;

/// The first bytes of every audit datagram. Its first byte lacks the flag that a VXLAN header has (RFC 7348), so the
/// kernel drops the datagram at once on the port of an overlay network.
const MAGIC: &[u8; 5] = b"skep\x01";

/// Bytes of a mark.
const MARK: usize = MAGIC.len() + 8 + 4;

/// The beginning of a datagram: the audit's token and the sender's number.
fn mark(token: u64, from: u32) -> [u8; MARK] {
    let mut mark = [0; MARK];
    mark[..5].copy_from_slice(MAGIC);
    mark[5..13].copy_from_slice(&token.to_be_bytes());
    mark[13..].copy_from_slice(&from.to_be_bytes());
    mark
}

/// The number of the host that sent this datagram of the audit `token`. None if it is not such a datagram.
fn sender(payload: &[u8], token: u64) -> Option<u32> {
    let rest = payload.strip_prefix(MAGIC)?.strip_prefix(&token.to_be_bytes())?;
    Some(u32::from_be_bytes(*rest.first_chunk()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_are_read_as_they_are_written() {
        for (token, from) in [(0, 0), (u64::MAX, u32::MAX), (0x0102_0304_0506_0708, 9)] {
            let mut payload = mark(token, from).to_vec();
            assert_eq!(sender(&payload, token), Some(from));
            assert_eq!(sender(&payload, token ^ 1), None, "of another audit");
            assert_eq!(sender(&payload[..MARK - 1], token), None, "cut");
            payload.resize(1472, 0);
            assert_eq!(sender(&payload, token), Some(from));
        }
        assert_eq!(sender(b"", 0), None);
        // The flag of a valid VXLAN network identifier.
        assert_eq!(mark(0, 0)[0] & 0x08, 0);
    }
}
