//! The public keys of a provider (RFC 7517).

use anyhow::{Context, Result, ensure};
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, AlgorithmFamily, DecodingKey, Validation};
use serde::de::IgnoredAny;
use serde_json::{Map, Value};

use crate::types::PublicKey;

/// Maximum number of keys of a provider. A set with more is refused.
const KEYS_MAX: usize = 100;
/// The members of a key that are needed to check signatures. Certificates are large, and private
/// parts must not be stored even if a provider publishes them.
const MEMBERS: [&str; 7] = ["kty", "alg", "n", "e", "crv", "x", "y"];

/// Returns the keys of a set that can check signatures, in ascending order. There may be none.
pub(super) fn of_set(json: &[u8]) -> Result<Vec<PublicKey>> {
    let set: Value = serde_json::from_slice(json).context("the set of keys is no JSON")?;
    let keys = set["keys"].as_array().context("the set of keys has no list 'keys'")?;
    let signing = keys.iter().filter(|key| is_for_signatures(key));
    let mut keys: Vec<_> = signing.map(reduced).filter(|key| decoded(key).is_some()).collect();
    keys.sort_unstable();
    keys.dedup();
    ensure!(keys.len() <= KEYS_MAX, "the set has more than {KEYS_MAX} keys");
    Ok(keys)
}

/// Checks that a set has a key.
pub(super) fn require_one(keys: &[PublicKey]) -> Result<()> {
    ensure!(!keys.is_empty(), "the set has no public key for signatures");
    Ok(())
}

/// Returns whether a key of a set has a private part or a shared secret.
pub(super) fn has_secret(json: &str) -> bool {
    let set: Value = serde_json::from_str(json).unwrap_or_default();
    let is_secret = |key: &Value| !key["d"].is_null() || !key["k"].is_null();
    set["keys"].as_array().is_some_and(|keys| keys.iter().any(is_secret))
}

fn is_for_signatures(key: &Value) -> bool {
    let signs = |operation: &Value| operation == "verify" || operation == "sign";
    (key["use"].is_null() || key["use"] == "sig")
        && key["key_ops"].as_array().is_none_or(|all| all.is_empty() || all.iter().any(signs))
}

fn reduced(key: &Value) -> PublicKey {
    let member = |name: &&str| Some(((*name).to_owned(), key.get(name)?.clone()));
    let jwk = Value::Object(MEMBERS.iter().filter_map(member).collect::<Map<_, _>>());
    PublicKey { id: key["kid"].as_str().unwrap_or_default().to_owned(), jwk: jwk.to_string() }
}

/// Returns a key with the only algorithm for which it may be used, if the provider has named one.
fn decoded(key: &PublicKey) -> Option<(DecodingKey, Option<Algorithm>)> {
    let jwk: Jwk = serde_json::from_str(&key.jwk).ok()?;
    let algorithm = jwk.common.key_algorithm.map(|name| name.to_string().parse());
    let key =
        DecodingKey::from_jwk(&jwk).ok().filter(|key| key.family() != AlgorithmFamily::Hmac)?;
    Some((key, algorithm.transpose().ok()?))
}

/// Returns whether a key has signed a token. Looks at no claim.
pub(super) fn has_signed(key: &PublicKey, algorithm: Algorithm, token: &str) -> bool {
    let mut signature = Validation::new(algorithm);
    signature.required_spec_claims.clear();
    (signature.validate_exp, signature.validate_aud) = (false, false);
    decoded(key).is_some_and(|(key, only)| {
        only.is_none_or(|only| only == algorithm)
            && key.family() == algorithm.family()
            && jsonwebtoken::decode::<IgnoredAny>(token, &key, &signature).is_ok()
    })
}
