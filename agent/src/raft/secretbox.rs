//! NaCl's `secretbox`. The first 32 bytes of the key stream are the key of the checksum, which comes before the data.

use poly1305::Poly1305;
use poly1305::universal_hash::KeyInit as _;
use salsa20::XSalsa20;
use salsa20::cipher::{KeyIvInit as _, StreamCipher as _};

fn begin(nonce: &[u8], key: &[u8]) -> Option<(XSalsa20, Poly1305)> {
    let mut stream = XSalsa20::new_from_slices(key, nonce).ok()?;
    let mut checksum_key = [0; 32];
    stream.apply_keystream(&mut checksum_key);
    Some((stream, Poly1305::new_from_slice(&checksum_key).ok()?))
}

/// Decrypts data. None if the key does not fit.
pub fn open(sealed: &[u8], nonce: &[u8], key: &[u8]) -> Option<Vec<u8>> {
    let ((checksum, data), (mut stream, poly)) = (sealed.split_at_checked(16)?, begin(nonce, key)?);
    (poly.compute_unpadded(data).as_slice() == checksum).then(|| {
        let mut data = data.to_vec();
        stream.apply_keystream(&mut data);
        data
    })
}

/// None if the nonce or the key has a wrong length.
pub(super) fn seal(data: &[u8], nonce: &[u8], key: &[u8]) -> Option<Vec<u8>> {
    let (mut data, (mut stream, poly)) = (data.to_vec(), begin(nonce, key)?);
    stream.apply_keystream(&mut data);
    Some([poly.compute_unpadded(&data).as_slice(), &data].concat())
}
