//! Random numbers for one request, from the seed of its evaluation, and UUIDs.

use std::hash::Hasher as _;

use siphasher::sip128::{Hasher128 as _, SipHasher13};

/// A source of random bytes that clients cannot predict.
pub struct Random {
    key: [u8; 16],
    count: u64,
}

impl Random {
    /// Creates a source from the seed of a call.
    pub fn new(seed: &[u8; 32]) -> Self {
        let mut key = [0; 16];
        for (at, byte) in seed.iter().enumerate() {
            key[at % 16] ^= byte;
        }
        Self { key, count: 0 }
    }

    /// Returns new random bytes.
    pub fn bytes(&mut self) -> [u8; 16] {
        let mut hasher = SipHasher13::new_with_key(&self.key);
        hasher.write_u64(self.count);
        self.count += 1;
        hasher.finish128().as_bytes()
    }

    /// Returns eight random hexadecimal digits, for names of files.
    pub fn id(&mut self) -> String {
        crate::shared::digest::text(&self.bytes())[..8].to_owned()
    }

    /// Returns a new UUID of version 4 (RFC 9562, section 5.4).
    pub fn uuid(&mut self) -> String {
        let mut bytes = self.bytes();
        bytes[6] = bytes[6] & 0x0f | 0x40;
        bytes[8] = bytes[8] & 0x3f | 0x80;
        let digits = crate::shared::digest::text(&bytes);
        let parts = [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]];
        parts.join("-")
    }
}

/// Returns the two halves of a UUID; `None` if the text is none.
pub fn parse_uuid(text: &str) -> Option<(u64, u64)> {
    let parts: Vec<_> = text.split('-').collect();
    let is_uuid = parts.iter().map(|part| part.len()).eq([8, 4, 4, 4, 12])
        && parts.iter().all(|part| part.bytes().all(|byte| byte.is_ascii_hexdigit()));
    let digits = is_uuid.then(|| parts.concat())?;
    let half = |half: &str| u64::from_str_radix(half, 16).ok();
    Some((half(&digits[..16])?, half(&digits[16..])?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_uuid_is_new_and_of_version_4() {
        let mut random = Random::new(&[7; 32]);
        let (one, other) = (random.uuid(), random.uuid());
        assert_ne!(one, other);
        assert_eq!((one.len(), &one[14..15]), (36, "4"));
        assert!(["8", "9", "a", "b"].contains(&&one[19..20]));
        assert_ne!(parse_uuid(&one), parse_uuid(&other));
    }

    #[test]
    fn only_a_uuid_is_read_as_one() {
        let uuid = "00000000-0000-0001-ffff-FFFFFFFFFFFF";
        assert_eq!(parse_uuid(uuid), Some((1, u64::MAX)));
        for text in
            ["", "x", &uuid.replace('-', ""), &uuid.replace("01-", "0-1"), &uuid.replace('1', "ä")]
        {
            assert_eq!(parse_uuid(text), None, "{text}");
        }
    }
}
