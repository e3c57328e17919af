//! SHA-256 crypt: a hash for passwords that takes thousands of rounds, so that guessing is slow.
//!
//! Follows Ulrich Drepper's specification (<https://www.akkadia.org/drepper/SHA-crypt.txt>) with
//! the changes of MySQL's `caching_sha2_password`: always 5000 rounds, and a salt of 20 bytes, of
//! which the specification would use only 16. Libraries for SHA-crypt therefore compute other
//! hashes.

use sha2::{Digest, Sha256};

/// The number of rounds. MySQL writes it as `005` thousands.
const ROUNDS: usize = 5000;

/// The digits of the text form.
pub(super) const DIGITS: &[u8; 64] =
    b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

/// Returns the input of the last round. Its SHA-256 is the hash of the password.
pub(super) fn last_input(password: &[u8], salt: &[u8]) -> Vec<u8> {
    let other: [u8; 32] = digest(&[password, salt, password]);
    let mut first = Sha256::new();
    first.update(password);
    first.update(salt);
    first.update(stretched(&other, password.len()));
    let mut length = password.len();
    while length > 0 {
        first.update(if length % 2 == 1 { &other[..] } else { password });
        length /= 2;
    }
    let mut hash: [u8; 32] = first.finalize().into();
    let repeated = |piece: &[u8], times: usize| {
        let mut all = Sha256::new();
        (0..times).for_each(|_| all.update(piece));
        let all: [u8; 32] = all.finalize().into();
        stretched(&all, piece.len())
    };
    let salt = repeated(salt, 16 + usize::from(hash[0]));
    let password = repeated(password, password.len());
    let mut input = Vec::with_capacity(hash.len() + 2 * password.len() + salt.len());
    for round in 0..ROUNDS {
        if round > 0 {
            hash = digest(&[&input]);
            input.clear();
        }
        let (begin, end) = match round % 2 {
            0 => (&hash[..], &password[..]),
            _ => (&password[..], &hash[..]),
        };
        input.extend_from_slice(begin);
        if round % 3 != 0 {
            input.extend_from_slice(&salt);
        }
        if round % 7 != 0 {
            input.extend_from_slice(&password);
        }
        input.extend_from_slice(end);
    }
    input
}

/// Returns a hash in its text form: 43 digits of 6 bits each.
pub(super) fn text(hash: &[u8; 32]) -> Vec<u8> {
    let mut out = Vec::with_capacity(43);
    let mut put = |bytes: [u8; 3], digits: usize| {
        let [high, middle, low] = bytes;
        let mut bits = u32::from_be_bytes([0, high, middle, low]);
        for _ in 0..digits {
            out.push(DIGITS[(bits % 64) as usize]);
            bits /= 64;
        }
    };
    // Each group takes one byte from each third of the hash.
    let mut group = [0, 10, 20];
    for _ in 0..10 {
        put(group.map(|index| hash[index]), 4);
        let [a, b, c] = group;
        group = [c + 1, a + 1, b + 1];
    }
    put([0, hash[31], hash[30]], 3);
    out
}

/// Returns whether a text has the form of [`text`].
pub(super) fn is_text(text: &[u8]) -> bool {
    text.len() == 43 && text.iter().all(|digit| DIGITS.contains(digit))
}

fn digest(parts: &[&[u8]]) -> [u8; 32] {
    let mut hash = Sha256::new();
    parts.iter().for_each(|part| hash.update(part));
    hash.finalize().into()
}

/// Repeats a hash until it has `length` bytes.
fn stretched(hash: &[u8; 32], length: usize) -> Vec<u8> {
    hash.iter().copied().cycle().take(length).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn crypt(password: &str, salt: &[u8]) -> String {
        let hash = digest(&[&last_input(password.as_bytes(), salt)]);
        String::from_utf8_lossy(&text(&hash)).into_owned()
    }

    #[test]
    fn the_hash_of_the_specification_is_computed() {
        let expected = "5B8vYYiY.CVt1RlTTf8KbXBH3hsxY/GNooZaBBGWEc5";
        assert_eq!(crypt("Hello world!", b"saltstring"), expected);
    }

    /// MySQL servers have computed these hashes.
    #[test]
    fn the_hashes_of_mysql_are_computed() {
        let salt = b"\x03\x1ai%\x1c4)\\K5\x16|\x7f\x1eZ{c\t\x13I";
        assert_eq!(crypt("foobar", salt), "P9tbM4PKZBFy5HV3hhhoRHZsnJs3hxnBuuQlsDdiIe7");
        let salt = b"^>\x12/vQ`8-\x0b\x1eMAo?gRU|<";
        assert_eq!(crypt("123456", salt), "MrnZhuoJTuGh.SlPNnvHJxTdkTRHmcnEFMa7zcAGqAD");
        assert_ne!(crypt("123457", salt), "MrnZhuoJTuGh.SlPNnvHJxTdkTRHmcnEFMa7zcAGqAD");
    }

    #[test]
    fn other_texts_are_no_hashes() {
        let hash = b"P9tbM4PKZBFy5HV3hhhoRHZsnJs3hxnBuuQlsDdiIe7";
        assert!(is_text(hash));
        assert!(!is_text(&hash[1..]) && !is_text(&[&hash[1..], b"$"].concat()));
    }
}
