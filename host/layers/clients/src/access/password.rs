//! Passwords: the data by which frontends check them.
//!
//! The replicated state contains no password, only hashes in the forms of MySQL ([`Verifier`]). A
//! hash is computed in several steps, and the last step is a plain SHA-1 or SHA-256. Its input is
//! called the *proof* here: only somebody who knows the password can compute it, and everybody can
//! check it quickly. Login tokens rely on this (`token`).

use bytes::Bytes;
use quorate_sql::{AuthMethod, NewPassword};
use quorate_wire::{Failure, errors};
use rand::random_range;
use sha1::Sha1;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use crate::access::sha256_crypt;
use crate::types::{Feature, Level, Verifier};

/// Maximum length of a password in bytes, as in MySQL.
pub(super) const PASSWORD_BYTES_MAX: usize = 256;

/// The beginning of a hash for `caching_sha2_password`: the kind of hash, and thousands of rounds.
const SHA2_PREFIX: &[u8] = b"$A$005$";
/// The length of the salt that follows, in bytes.
const SALT_BYTES: usize = 20;
/// The number of hexadecimal digits of a hash for `mysql_native_password`.
const NATIVE_DIGITS: usize = 40;

/// Random bytes with which a client hashes its password, so that nobody can use a recorded answer
/// again. No byte is 0, because 0 terminates the value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scramble(pub [u8; 20]);

impl Scramble {
    /// Draws a new scramble.
    pub fn random() -> Self {
        Self(std::array::from_fn(|_| random_range(1..=127)))
    }
}

/// Returns the data by which a new password is checked, for the command that changes the state.
/// Without a method, that is the slow hash alone. Does not judge how easily the password can be
/// guessed. Blocks for some milliseconds.
///
/// # Errors
/// 1819 if the password cannot be used with MySQL clients, 1372 or 1827 if a hash is malformed.
pub fn verifier(password: &NewPassword) -> Result<Verifier, Failure> {
    verifier_at(Level::NEWEST, password)
}

/// Works as [`verifier`], by the rules of a level.
///
/// # Errors
/// As [`verifier`].
pub fn verifier_at(level: Level, password: &NewPassword) -> Result<Verifier, Failure> {
    let all = match password {
        NewPassword::Clear { method, password } => of_clear(*method, password)?,
        NewPassword::Hash { method, hash } => of_hash(*method, hash)?,
    };
    // `apply` would drop the fast hash too, but the log would keep it, and with the log a backup.
    Ok(if level.has(Feature::StrictPasswords) { all.without_spare_hash() } else { all })
}

/// Without a method, returns the hashes of both.
fn of_clear(method: Option<AuthMethod>, password: &str) -> Result<Verifier, Failure> {
    if password.is_empty() {
        return Ok(Verifier::default());
    }
    if password.len() > PASSWORD_BYTES_MAX || password.contains('\0') {
        let message = format!(
            "The password cannot be used: it must have at most {PASSWORD_BYTES_MAX} bytes, and no \
             character with the code 0"
        );
        return Err(Failure::of(errors::UNUSABLE_PASSWORD, message));
    }
    let mut verifier = Verifier::default();
    if method != Some(AuthMethod::CachingSha2Password) {
        verifier.native = Sha1::digest(Sha1::digest(password)).to_vec().into();
    }
    if method != Some(AuthMethod::MysqlNativePassword) {
        // MySQL's salts have all characters but 0 and `$`. Letters and digits are easier to copy.
        let letter = |_| sha256_crypt::DIGITS[random_range(2..sha256_crypt::DIGITS.len())];
        let salt: [u8; SALT_BYTES] = std::array::from_fn(letter);
        let proof = sha256_crypt::last_input(password.as_bytes(), &salt);
        let hash = sha256_crypt::text(&Sha256::digest(proof).into());
        verifier.sha2 = [SHA2_PREFIX, &salt, &hash].concat().into();
    }
    Ok(verifier)
}

/// Reads a hash as MySQL and StarRocks print it, or as hexadecimal number of its bytes.
fn of_hash(method: AuthMethod, hash: &str) -> Result<Verifier, Failure> {
    if hash.is_empty() {
        return Ok(Verifier::default());
    }
    let written = hash.strip_prefix("0x").or_else(|| hash.strip_prefix("0X"));
    let text = match written {
        Some(digits) => hex::decode(digits).unwrap_or_default(),
        None => hash.as_bytes().to_vec(),
    };
    match method {
        AuthMethod::MysqlNativePassword => {
            let digits = text.strip_prefix(b"*").and_then(|digits| str::from_utf8(digits).ok());
            let native = digits.filter(|digits| digits.len() == NATIVE_DIGITS);
            let native = native.and_then(|digits| hex::decode(digits).ok()).ok_or_else(|| {
                let message = "Password hash should be a 41-digit hexadecimal number: '*' and 40 \
                               digits. To set a password by its text, write PASSWORD('..') or \
                               IDENTIFIED BY '..'";
                Failure::of(errors::MALFORMED_NATIVE_HASH, message)
            })?;
            Ok(Verifier { native: native.into(), sha2: Bytes::new() })
        }
        AuthMethod::CachingSha2Password => {
            let is_valid = |(salt, hash): (&[u8], &[u8])| {
                let mut salt = salt.iter();
                salt.all(|byte| (1..=127).contains(byte) && *byte != b'$')
                    && sha256_crypt::is_text(hash)
            };
            if salt_and_hash(&text).is_some_and(is_valid) {
                return Ok(Verifier { native: Bytes::new(), sha2: text.into() });
            }
            let message = "The password hash doesn't have the expected format: '$A$005$', 20 \
                           characters of salt and 43 of hash, or the same as 0x and 140 \
                           hexadecimal digits";
            Err(Failure::of(errors::MALFORMED_HASH, message))
        }
    }
}

/// Returns whether [`prove`] takes some milliseconds. It does not if the account has a hash for
/// `mysql_native_password`.
pub(super) fn is_slow(verifier: &Verifier) -> bool {
    verifier.native.is_empty() && !verifier.sha2.is_empty()
}

/// Checks a password. Returns its proof, or `None` if the password is wrong.
pub(super) fn prove(verifier: &Verifier, password: &[u8]) -> Option<Vec<u8>> {
    if password.is_empty() || password.len() > PASSWORD_BYTES_MAX {
        return (password.is_empty() && verifier.is_empty()).then(Vec::new);
    }
    let proof = match salt_and_hash(&verifier.sha2) {
        Some((salt, _)) if verifier.native.is_empty() => sha256_crypt::last_input(password, salt),
        _ => Sha1::digest(password).to_vec(),
    };
    is_proof(verifier, &proof).then_some(proof)
}

/// Checks a proof. That of an empty password is empty.
pub(super) fn is_proof(verifier: &Verifier, proof: &[u8]) -> bool {
    if verifier.is_empty() {
        return proof.is_empty();
    }
    if !verifier.native.is_empty() {
        return Sha1::digest(proof).as_slice().ct_eq(&verifier.native).into();
    }
    let hash = sha256_crypt::text(&Sha256::digest(proof).into());
    salt_and_hash(&verifier.sha2).is_some_and(|(_, stored)| hash.ct_eq(stored).into())
}

/// Checks the answer of a client to a scramble with the method `mysql_native_password`.
pub(super) fn is_native_answer(verifier: &Verifier, scramble: &Scramble, answer: &[u8]) -> bool {
    let mask = Sha1::new().chain_update(scramble.0).chain_update(&verifier.native).finalize();
    is_unmasked::<Sha1>(&mask, answer, &verifier.native)
}

/// Checks the answer of a client to a scramble with the method `caching_sha2_password`. `known` is
/// the [`double_hash`] of the password.
pub(super) fn is_sha2_answer(known: &[u8; 32], scramble: &Scramble, answer: &[u8]) -> bool {
    let mask = Sha256::new().chain_update(known).chain_update(scramble.0).finalize();
    is_unmasked::<Sha256>(&mask, answer, known)
}

/// Returns the hash by which a frontend that has seen a password checks later answers of
/// `caching_sha2_password`.
pub(super) fn double_hash(password: &[u8]) -> [u8; 32] {
    Sha256::digest(Sha256::digest(password)).into()
}

/// Removes the mask from an answer and compares the hash of the rest with `stored`. With both
/// methods, the rest is the hash of the password, and `stored` is the hash of that.
fn is_unmasked<D: Digest>(mask: &[u8], answer: &[u8], stored: &[u8]) -> bool {
    let first: Vec<u8> = mask.iter().zip(answer).map(|(mask, byte)| mask ^ byte).collect();
    answer.len() == mask.len() && bool::from(D::digest(first).as_slice().ct_eq(stored))
}

/// Splits a hash for `caching_sha2_password`. Returns `None` if it has another form.
fn salt_and_hash(text: &[u8]) -> Option<(&[u8], &[u8])> {
    text.strip_prefix(SHA2_PREFIX)?.split_at_checked(SALT_BYTES)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use mysql_common::auth::plugins::caching_sha2_password::scramble_sha256;
    use mysql_common::auth::plugins::mysql_native_password::scramble_native;

    use super::*;

    const NATIVE: AuthMethod = AuthMethod::MysqlNativePassword;
    const SHA2: AuthMethod = AuthMethod::CachingSha2Password;

    fn clear(method: Option<AuthMethod>, password: &str) -> Result<Verifier, Failure> {
        verifier(&NewPassword::Clear { method, password: password.to_owned() })
    }

    fn hash(method: AuthMethod, hash: &str) -> Result<Verifier, Failure> {
        verifier(&NewPassword::Hash { method, hash: hash.to_owned() })
    }

    /// A hash that a MySQL server has computed for the password `foobar`, as `SHOW CREATE USER`
    /// prints it.
    const FOOBAR: &str = "0x24412430303524031A69251C34295C4B35167C7F1E5A7B63091349503974624D34504B\
                          5A424679354856336868686F52485A736E4A733368786E427575516C73446469496537";

    #[test]
    fn passwords_that_clients_cannot_send_are_refused() {
        for password in ["x\0y".to_owned(), "x".repeat(257)] {
            assert_eq!(clear(None, &password).unwrap_err().code, 1819);
        }
        assert!(clear(Some(NATIVE), &"x".repeat(256)).is_ok());
    }

    #[test]
    fn malformed_hashes_are_refused() {
        for text in [
            "secret",
            "*94BDCEBE19083CE2A1F959FD02F964C7AF4CFC2",
            "*94BDCEBE19083CE2A1F959FD02F964C7AF4CFC2G",
            "94BDCEBE19083CE2A1F959FD02F964C7AF4CFC299",
            "0x2",
            "0xéé",
        ] {
            assert_eq!(hash(NATIVE, text).unwrap_err().code, 1372, "{text}");
        }
        let (salt, digits) = ("s".repeat(20), "d".repeat(43));
        for text in [
            "*94BDCEBE19083CE2A1F959FD02F964C7AF4CFC29".to_owned(),
            format!("$A$006${salt}{digits}"),
            format!("$A$005${salt}{digits}d"),
            format!("$A$005${}${digits}", &salt[1..]),
            format!("$A$005${salt}${}", &digits[1..]),
            FOOBAR[..FOOBAR.len() - 1].to_owned(),
        ] {
            assert_eq!(hash(SHA2, &text).unwrap_err().code, 1827, "{text}");
        }
        assert!(hash(SHA2, &format!("$A$005${salt}{digits}")).is_ok());
    }

    #[test]
    fn an_empty_password_is_no_password() {
        for empty in [clear(None, ""), clear(Some(SHA2), ""), hash(NATIVE, ""), hash(SHA2, "")] {
            let empty = empty.unwrap();
            assert!(empty.is_empty());
            assert_eq!(prove(&empty, b"x"), None);
            assert_eq!(prove(&empty, b""), Some(Vec::new()));
            assert!(!is_native_answer(&empty, &Scramble([7; 20]), b""));
        }
        assert_eq!(prove(&clear(None, "x").unwrap(), b""), None);
    }

    #[test]
    fn only_the_right_password_has_a_proof() {
        let native = hash(NATIVE, "*94bdcebe19083ce2a1f959fd02f964c7af4cfc29").unwrap();
        let sha2 = hash(SHA2, FOOBAR).unwrap();
        for (verifier, password) in [
            (native, "test"),
            (sha2, "foobar"),
            (clear(Some(NATIVE), "größe").unwrap(), "größe"),
            (clear(Some(SHA2), "größe").unwrap(), "größe"),
            (clear(None, "größe").unwrap(), "größe"),
        ] {
            assert_eq!(prove(&verifier, b"Test"), None);
            assert_eq!(prove(&verifier, &[b'x'; 300]), None);
            let proof = prove(&verifier, password.as_bytes()).expect(password);
            assert!(is_proof(&verifier, &proof));
            assert!(!is_proof(&verifier, b"") && !is_proof(&verifier, &proof[1..]));
        }
    }

    #[test]
    fn a_method_is_only_allowed_if_the_account_has_its_hash() {
        let has = |verifier: Verifier| (!verifier.native.is_empty(), !verifier.sha2.is_empty());
        assert_eq!(has(clear(Some(NATIVE), "x").unwrap()), (true, false));
        assert_eq!(has(clear(Some(SHA2), "x").unwrap()), (false, true));
        assert_eq!(has(clear(None, "x").unwrap()), (false, true));
        let plain = NewPassword::Clear { method: None, password: "x".to_owned() };
        assert_eq!(has(verifier_at(Level::NINTH, &plain).unwrap()), (true, true));
    }

    #[test]
    fn answers_to_a_scramble_are_checked() {
        let (scramble, other) = (Scramble::random(), Scramble([7; 20]));
        let verifier = clear(Some(NATIVE), "secret").unwrap();
        let answer = scramble_native(&scramble.0, b"secret").unwrap();
        assert!(!is_native_answer(&verifier, &other, &answer));
        assert!(!is_native_answer(&verifier, &scramble, &answer[1..]));
        assert!(!is_native_answer(&clear(Some(NATIVE), "Secret").unwrap(), &scramble, &answer));
        assert!(is_native_answer(&verifier, &scramble, &answer));

        let known = double_hash(b"secret");
        let answer = scramble_sha256(&scramble.0, b"secret").unwrap();
        assert!(!is_sha2_answer(&known, &other, &answer));
        assert!(!is_sha2_answer(&known, &scramble, &[&answer[..], &[0]].concat()));
        assert!(!is_sha2_answer(&double_hash(b"Secret"), &scramble, &answer));
        assert!(is_sha2_answer(&known, &scramble, &answer));
    }

    #[test]
    fn a_scramble_has_no_terminator_inside() {
        assert!((0..100).all(|_| !Scramble::random().0.contains(&0)));
    }
}
