//! Signs requests as Standard Webhooks, and verifies the webhooks that come in.

use std::ops::RangeInclusive;

use anyhow::{Context, bail, ensure};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::header::HeaderMap;
use serde::Deserialize;
use sha2::{Digest, Sha256};

use super::Receiver;

/// The lengths of a secret that Standard Webhooks allows.
const STANDARD_SECRET_BYTES: RangeInclusive<usize> = 24..=64;
/// Minimum length of any other secret. One webhook suffices to try guesses without a limit.
const SECRET_BYTES_MIN: usize = 16;
/// Maximum difference between a signed time and the clock, in seconds.
const AGE_SECONDS_MAX: u64 = 300;

/// A way to sign webhooks. Each one uses HMAC with SHA-256.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scheme {
    /// Standard Webhooks signs an id, the time and the body.
    Standard,
    /// Stripe signs the time and the body.
    Stripe,
    /// GitHub signs only the body.
    GitHub,
}

/// The reason why a webhook is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Unverified {
    /// The section has no `signature`.
    #[error("the receiver sends no webhooks; add signature to its section in receivers_file")]
    NoScheme,
    /// The header with this name is missing or malformed.
    #[error("the header {0} is missing or malformed; check signature in receivers_file")]
    Header(&'static str),
    /// No signature matches a secret.
    #[error("the signature is wrong; check signature_secret in receivers_file")]
    Signature,
    /// The signature is right, but its time is not.
    #[error("the signed time is off by more than {AGE_SECONDS_MAX} seconds; check both clocks")]
    Time,
}

/// The statements in the headers of a webhook.
struct Claim<'h> {
    /// The text that was signed before the body.
    prefix: String,
    id: Option<&'h str>,
    seconds: Option<i64>,
    signatures: Vec<Vec<u8>>,
}

#[derive(Deserialize)]
struct StripeEvent {
    id: String,
}

impl Scheme {
    pub(super) fn named(name: &str) -> anyhow::Result<Self> {
        Ok(match name.to_ascii_lowercase().as_str() {
            "standard" => Self::Standard,
            "stripe" => Self::Stripe,
            "github" => Self::GitHub,
            _ => bail!("write standard, stripe or github"),
        })
    }

    pub(super) fn key(self, secret: &str) -> anyhow::Result<hmac::Key> {
        if self != Self::Standard {
            ensure!(secret.len() >= SECRET_BYTES_MIN, "use at least {SECRET_BYTES_MIN} characters");
            return Ok(hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()));
        }
        let bytes = secret.strip_prefix("whsec_").and_then(|rest| STANDARD.decode(rest).ok());
        let bytes = bytes.filter(|bytes| STANDARD_SECRET_BYTES.contains(&bytes.len()));
        let bytes = bytes.context("write whsec_ and the output of openssl rand -base64 32")?;
        Ok(hmac::Key::new(hmac::HMAC_SHA256, &bytes))
    }

    fn claim(self, headers: &HeaderMap) -> Result<Claim<'_>, Unverified> {
        match self {
            Self::Standard => {
                // With a dot in the id, a start of the signed body could pass for id and time.
                let id = header(headers, "webhook-id")?;
                if id.is_empty() || id.contains('.') {
                    return Err(Unverified::Header("webhook-id"));
                }
                let time = header(headers, "webhook-timestamp")?;
                let seconds = time.parse().map_err(|_| Unverified::Header("webhook-timestamp"))?;
                let listed = header(headers, "webhook-signature")?.split(' ');
                let decode = |one: &str| STANDARD.decode(one.strip_prefix("v1,")?).ok();
                let (prefix, signatures) =
                    (format!("{id}.{time}."), listed.filter_map(decode).collect());
                Ok(Claim { prefix, id: Some(id), seconds: Some(seconds), signatures })
            }
            Self::Stripe => {
                let listed = header(headers, "stripe-signature")?.split(',').map(str::trim);
                let time =
                    listed.clone().find_map(|one| one.strip_prefix("t=")).unwrap_or_default();
                let seconds = time.parse().map_err(|_| Unverified::Header("stripe-signature"))?;
                let decode = |one: &str| hex::decode(one.strip_prefix("v1=")?).ok();
                let (prefix, signatures) =
                    (format!("{time}."), listed.filter_map(decode).collect());
                Ok(Claim { prefix, id: None, seconds: Some(seconds), signatures })
            }
            Self::GitHub => {
                let text = header(headers, "x-hub-signature-256")?.strip_prefix("sha256=");
                let signatures = Vec::from_iter(text.and_then(|text| hex::decode(text).ok()));
                Ok(Claim { prefix: String::new(), id: None, seconds: None, signatures })
            }
        }
    }
}

impl Receiver {
    /// Verifies the raw body of a webhook at the time `now_us`. Returns the id of its event, which
    /// depends only on signed bytes, and stays when the event is repeated or a secret is replaced.
    ///
    /// # Errors
    /// If the receiver has not signed these bytes, or not lately.
    pub fn verify(
        &self,
        headers: &HeaderMap,
        body: &[u8],
        now_us: i64,
    ) -> Result<[u8; 32], Unverified> {
        let scheme = self.scheme.ok_or(Unverified::NoScheme)?;
        let claim = scheme.claim(headers)?;
        let has_signed = |key: &hmac::Key| {
            let right = sign(key, &claim.prefix, body);
            claim.signatures.iter().any(|one| verify_slices_are_equal(one, right.as_ref()).is_ok())
        };
        if !self.verifying_keys.iter().any(has_signed) {
            return Err(Unverified::Signature);
        }
        if claim.seconds.is_some_and(|then| then.abs_diff(now_us / 1_000_000) > AGE_SECONDS_MAX) {
            return Err(Unverified::Time);
        }

        // Stripe names an event in its body, and does not promise the same bytes for a repetition.
        // GitHub's header with the id is not signed, so there only the body tells events apart.
        let id = match scheme {
            Scheme::Stripe => serde_json::from_slice::<StripeEvent>(body).ok().map(|it| it.id),
            Scheme::Standard | Scheme::GitHub => claim.id.map(str::to_owned),
        };
        // The state remembers these digests, so their form must not change.
        let digest = match id {
            Some(id) => Sha256::new().chain_update("id:").chain_update(id),
            None => Sha256::new().chain_update("body:").chain_update(body),
        };
        Ok(digest.finalize().into())
    }
}

/// Returns the headers of Standard Webhooks, with a signature by each key.
pub(super) fn headers(
    keys: &[hmac::Key],
    id: &str,
    now_us: i64,
    body: &[u8],
) -> [(&'static str, String); 3] {
    let seconds = now_us / 1_000_000;
    let prefix = format!("{id}.{seconds}.");
    let signature = |key: &hmac::Key| format!("v1,{}", STANDARD.encode(sign(key, &prefix, body)));
    [
        ("webhook-id", id.to_owned()),
        ("webhook-timestamp", seconds.to_string()),
        ("webhook-signature", Vec::from_iter(keys.iter().map(signature)).join(" ")),
    ]
}

fn header<'h>(headers: &'h HeaderMap, name: &'static str) -> Result<&'h str, Unverified> {
    headers.get(name).and_then(|value| value.to_str().ok()).ok_or(Unverified::Header(name))
}

fn sign(key: &hmac::Key, prefix: &str, body: &[u8]) -> hmac::Tag {
    let mut context = hmac::Context::with_key(key);
    context.update(prefix.as_bytes());
    context.update(body);
    context.sign()
}
