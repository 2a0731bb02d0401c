//! Reads and changes protobuf messages without their schema. Fields that are not changed keep their bytes.

/// The fields of a protobuf message. The message may be cut short.
pub(crate) struct Fields<'m>(pub(crate) &'m [u8]);

pub(crate) enum Field<'m> {
    Number(u64),
    Bytes(&'m [u8]),
}

impl<'m> Iterator for Fields<'m> {
    type Item = (u64, Field<'m>);

    fn next(&mut self) -> Option<Self::Item> {
        let tag = self.number()?;
        let field = match tag & 7 {
            0 => Field::Number(self.number()?),
            2 => {
                let length = usize::try_from(self.number()?).ok()?;
                let (bytes, rest) = self.0.split_at(length.min(self.0.len()));
                self.0 = rest;
                Field::Bytes(bytes)
            }
            _ => return None,
        };
        Some((tag >> 3, field))
    }
}

impl Fields<'_> {
    fn number(&mut self) -> Option<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let (byte, rest) = self.0.split_first()?;
            self.0 = rest;
            value |= u64::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Some(value);
            }
        }
        None
    }
}

/// A number of a message. 0 if it is left out.
pub(crate) fn number(message: &[u8], wanted: u64) -> u64 {
    let number =
        |(at, field)| if let (true, Field::Number(it)) = (at == wanted, field) { Some(it) } else { None };
    Fields(message).find_map(number).unwrap_or_default()
}

pub(crate) fn bytes(message: &[u8], wanted: u64) -> Option<&[u8]> {
    Fields(message).find_map(|field| match field {
        (at, Field::Bytes(bytes)) if at == wanted => Some(bytes),
        _ => None,
    })
}

/// The message with other bytes in each field `wanted`. None if it cannot be read, or if `change` fails.
pub(super) fn replace(
    message: &[u8],
    wanted: u64,
    change: impl Fn(&[u8]) -> Option<Vec<u8>>,
) -> Option<Vec<u8>> {
    let (mut fields, mut changed) = (Fields(message), Vec::new());
    while !fields.0.is_empty() {
        let before = fields.0;
        match fields.next()? {
            (at, Field::Bytes(bytes)) if at == wanted => changed.extend(with_bytes(at, &change(bytes)?)),
            _ => changed.extend(&before[..before.len() - fields.0.len()]),
        }
    }
    Some(changed)
}

/// The message without some of its fields. None if it cannot be read.
pub(super) fn without(message: &[u8], is_dropped: impl Fn(u64, Field<'_>) -> bool) -> Option<Vec<u8>> {
    let mut fields = Fields(message);
    let mut kept = Vec::new();
    while !fields.0.is_empty() {
        let before = fields.0;
        let (at, field) = fields.next()?;
        if !is_dropped(at, field) {
            kept.extend(&before[..before.len() - fields.0.len()]);
        }
    }
    Some(kept)
}

/// The message with another number in one field.
pub(super) fn set_number(message: &[u8], wanted: u64, value: u64) -> Option<Vec<u8>> {
    Some([without(message, |at, _| at == wanted)?, with_number(wanted, value)].concat())
}

/// A message with this one field.
pub(super) fn with_number(at: u64, value: u64) -> Vec<u8> {
    [varint(at << 3), varint(value)].concat()
}

/// A message with this one field.
pub(super) fn with_bytes(at: u64, bytes: &[u8]) -> Vec<u8> {
    [&varint(at << 3 | 2), &varint(bytes.len() as u64), bytes].concat()
}

fn varint(mut value: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while value >= 0x80 {
        bytes.push(value as u8 | 0x80);
        value >>= 7;
    }
    bytes.push(value as u8);
    bytes
}
