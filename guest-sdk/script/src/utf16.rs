//! Turns stored text into the form in which QuickJS holds all that is not ASCII.

/// Returns the UTF-16 of some bytes, or `None` if they are no UTF-8.
///
/// This checks and converts in one pass. `str::from_utf8` and the conversion of QuickJS take four,
/// and with those no command has the fuel for a text of the largest size.
pub fn from_utf8(mut bytes: &[u8]) -> Option<Vec<u16>> {
    let low_bits = |byte: &u8| u16::from(*byte & 0x3f);

    // No character has more units than bytes.
    let mut units = vec![0; bytes.len()];
    let mut slots = units.iter_mut();
    while let [first, rest @ ..] = bytes {
        if first.is_ascii() {
            (*slots.next()?, bytes) = (u16::from(*first), rest);
            continue;
        }

        // These are the well-formed sequences of table 3-7 in the Unicode Standard.
        let lead = u16::from(*first);
        (*slots.next()?, bytes) = match (first, rest) {
            (0xc2..=0xdf, [second @ 0x80..=0xbf, rest @ ..]) => {
                (((lead & 0x1f) << 6) | low_bits(second), rest)
            }
            (0xe0, [0x80..=0x9f, ..]) | (0xed, [0xa0..=0xbf, ..]) => return None,
            (0xe0..=0xef, [second @ 0x80..=0xbf, third @ 0x80..=0xbf, rest @ ..]) => {
                ((lead << 12) | (low_bits(second) << 6) | low_bits(third), rest)
            }
            (0xf0, [0x80..=0x8f, ..]) | (0xf4, [0x90..=0xbf, ..]) => return None,
            (
                0xf0..=0xf4,
                [second @ 0x80..=0xbf, third @ 0x80..=0xbf, fourth @ 0x80..=0xbf, rest @ ..],
            ) => {
                // The first unit of a pair has all but ten bits of the character, less 0x10000.
                let high = ((lead & 0x07) << 8) | (low_bits(second) << 2) | (low_bits(third) >> 4);
                *slots.next()? = 0xd800 + high - (1 << 6);
                (0xdc00 | ((low_bits(third) & 0x0f) << 6) | low_bits(fourth), rest)
            }
            _ => return None,
        };
    }

    let unused = slots.len();
    units.truncate(units.len() - unused);
    Some(units)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_character_gets_its_units() {
        let text = String::from_iter(char::MIN..=char::MAX);
        let expected = Vec::from_iter(text.encode_utf16());
        assert!(from_utf8(text.as_bytes()) == Some(expected));
    }

    #[test]
    fn bytes_are_refused_exactly_if_the_standard_library_refuses_them() {
        let edges = [0x7f_u8, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0];
        let pairs = edges.iter().flat_map(|one| edges.map(|other| (*one, other)));
        for (second, third) in pairs {
            for (first, fourth) in (0..=u8::MAX).flat_map(|first| edges.map(|last| (first, last))) {
                for length in 0..=4 {
                    let bytes = &[first, second, third, fourth][..length];
                    let expected =
                        str::from_utf8(bytes).map(|it| Vec::from_iter(it.encode_utf16()));
                    assert_eq!(from_utf8(bytes), expected.ok(), "{bytes:x?}");
                }
            }
        }
    }
}
