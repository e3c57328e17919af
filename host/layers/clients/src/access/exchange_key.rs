//! The RSA key for clients that send their password without TLS.
//!
//! Clients with the method `caching_sha2_password` encrypt the password with this key, after they
//! have mixed it with the scramble. So nobody who only listens gets the password. But clients do
//! not check whose key it is, so this does not replace TLS.

use std::fmt;

use aws_lc_rs::encoding::{AsDer, PublicKeyX509Der};
use aws_lc_rs::error::Unspecified;
use aws_lc_rs::rsa::{KeySize, OAEP_SHA1_MGF1SHA1, OaepPrivateDecryptingKey, PrivateDecryptingKey};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use crate::access::Scramble;

/// The length of a line in a PEM file, in characters.
const LINE_CHARS: usize = 64;

/// A pair of keys, which a frontend makes anew after each start.
pub(super) struct ExchangeKey {
    private: OaepPrivateDecryptingKey,
    public: String,
}

impl ExchangeKey {
    /// Makes a pair of keys. Takes some tenths of a second.
    pub fn generate() -> Result<Self, Unspecified> {
        let private = PrivateDecryptingKey::generate(KeySize::Rsa2048)?;
        let der: PublicKeyX509Der<'_> = private.public_key().as_der()?;
        let der: &[u8] = der.as_ref();
        let text = STANDARD.encode(der);
        let mut public = "-----BEGIN PUBLIC KEY-----\n".to_owned();
        for (index, digit) in text.chars().enumerate() {
            if index > 0 && index % LINE_CHARS == 0 {
                public.push('\n');
            }
            public.push(digit);
        }
        public.push_str("\n-----END PUBLIC KEY-----\n");
        Ok(Self { private: OaepPrivateDecryptingKey::new(private)?, public })
    }

    /// Returns the public key in the format PEM.
    pub fn public(&self) -> &str {
        &self.public
    }

    /// Decrypts a password. Returns `None` if it was encrypted with another key, or mixed with
    /// another scramble. Takes about a millisecond.
    pub fn open(&self, encrypted: &[u8], scramble: &Scramble) -> Option<Vec<u8>> {
        let mut plain = vec![0; self.private.min_output_size()];
        let plain = self.private.decrypt(&OAEP_SHA1_MGF1SHA1, encrypted, &mut plain, None).ok()?;
        let mixed = plain.iter().zip(scramble.0.iter().cycle());
        let mut password: Vec<u8> = mixed.map(|(byte, mask)| byte ^ mask).collect();
        // The password ends with the first 0. With another scramble, there usually is none.
        let end = password.iter().position(|byte| *byte == 0)?;
        password.truncate(end);
        Some(password)
    }
}

impl fmt::Debug for ExchangeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ExchangeKey(***)")
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use mysql_common::crypto::encrypt;

    use super::*;

    #[test]
    fn a_password_is_decrypted_with_its_own_key_and_scramble_only() {
        let (key, other) = (ExchangeKey::generate().unwrap(), ExchangeKey::generate().unwrap());
        let scramble = Scramble::random();
        let password = "a password that is longer than the scramble";
        let mixed: Vec<u8> = [password.as_bytes(), &[0]]
            .concat()
            .iter()
            .zip(scramble.0.iter().cycle())
            .map(|(byte, mask)| byte ^ mask)
            .collect();
        let encrypted = encrypt(&mixed, key.public().as_bytes()).unwrap();
        assert_eq!(other.open(&encrypted, &scramble), None);
        assert_eq!(key.open(&encrypted[1..], &scramble), None);
        assert_eq!(key.open(b"", &scramble), None);
        assert_ne!(key.open(&encrypted, &Scramble([7; 20])).as_deref(), Some(password.as_bytes()));
        assert_eq!(key.open(&encrypted, &scramble).as_deref(), Some(password.as_bytes()));
        assert!(!format!("{key:?}").contains("BEGIN"));
    }
}
