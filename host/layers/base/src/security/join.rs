//! The secret by which a frontend without a certificate and its helper recognise each other.
//!
//! The helper proves in the TLS handshake that it has the key pair that follows from the secret.
//! Only then does the new frontend send the secret, or a token that the cluster has made with it.
//! A token begins with the id of that key pair, so its holder can check the helper too, and cannot
//! pose as one.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::hmac;
use rustls::crypto::aws_lc_rs::default_provider;

use super::files::SECRET_CHARS_MIN;
use super::secret::{ID_DIGITS, SecretKey};

/// Number of hexadecimal digits of the random part of a token, and of its signature.
const RANDOM_DIGITS: usize = 16;
const SIGNATURE_DIGITS: usize = 32;

/// The join secret of a cluster. There is no `Debug`, so that it cannot be logged.
pub struct JoinSecret(String);

/// The kind of text with which a frontend asks to join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JoinProof {
    /// The secret itself.
    Secret,
    /// A token that was made with the secret. Only the state knows if it is still valid.
    Token,
}

impl JoinSecret {
    /// Reads the text of a file.
    ///
    /// # Errors
    /// If the secret could be guessed.
    pub fn parse(text: &str) -> Result<Self, String> {
        let secret = text.trim();
        if secret.chars().count() < SECRET_CHARS_MIN {
            return Err(format!("a join secret must have at least {SECRET_CHARS_MIN} characters"));
        }
        Ok(Self(secret.to_owned()))
    }

    /// Derives a secret from another one, which it does not reveal.
    pub(super) fn derive(other: &str) -> Self {
        Self(signature(other.trim(), "join secret"))
    }

    /// Returns the text that a frontend shows to its helper.
    pub fn text(&self) -> &str {
        &self.0
    }

    /// Returns the key pair of helpers.
    pub(super) fn key(&self) -> Result<SecretKey, String> {
        // No line of `cluster.secret` gives this key.
        SecretKey::derive(&format!("join\n{}", self.0), &default_provider())
    }

    /// Returns the id of the key pair of helpers.
    ///
    /// # Errors
    /// If the library for TLS lacks the kind of key.
    pub fn helper_id(&self) -> Result<String, String> {
        self.key().map(|key| key.id)
    }

    /// Makes a token for `ALTER SYSTEM ADD`.
    ///
    /// # Errors
    /// As [`helper_id`](Self::helper_id).
    pub fn new_token(&self) -> Result<String, String> {
        let random = hex::encode(rand::random::<[u8; RANDOM_DIGITS / 2]>());
        Ok(self.signed(&(self.helper_id()? + &random)))
    }

    /// Returns the kind of a text, if it is this secret or one of its tokens.
    pub fn judge(&self, shown: &str) -> Option<JoinProof> {
        let is = |text: &str| verify_slices_are_equal(text.as_bytes(), shown.as_bytes()).is_ok();
        if is(&self.0) {
            return Some(JoinProof::Secret);
        }
        let head = shown.get(..ID_DIGITS + RANDOM_DIGITS)?;
        is(&self.signed(head)).then_some(JoinProof::Token)
    }

    fn signed(&self, head: &str) -> String {
        format!("{head}{}", &signature(&self.0, head)[..SIGNATURE_DIGITS])
    }
}

/// Returns the id of the key pair of helpers that a token names, if it names one.
pub fn helper_id_of_token(token: &str) -> Option<&str> {
    if token.len() != ID_DIGITS + RANDOM_DIGITS + SIGNATURE_DIGITS {
        return None;
    }
    token.get(..ID_DIGITS)
}

fn signature(secret: &str, text: &str) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    hex::encode(hmac::sign(&key, text.as_bytes()))
}
