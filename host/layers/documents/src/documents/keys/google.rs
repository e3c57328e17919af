//! Checks the key for Google Cloud, and reads its file in the encodings that `fe.conf` may have.

use std::borrow::Cow;
use std::path::Path;

use object_store::gcp::GoogleConfigKey::{
    ApplicationCredentials, BearerToken, ServiceAccount, ServiceAccountKey,
};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::Value;

use crate::config::encoding;
use crate::config::secrets::{is_path, shown_path};
use crate::documents::buckets::Variables;

const KEY: &str = "GOOGLE_SERVICE_ACCOUNT_KEY";
const ANEW: &str = "use the JSON key of a service account, as Google gives it";

/// Returns the variables with the key in a form that the library reads. Blocks.
pub fn resolve(variables: &Variables) -> Result<Variables, String> {
    let set = |wanted| variables.last("google_", |name| name.parse().ok() == Some(wanted));
    let (name, value) = match (set(ServiceAccount), set(ServiceAccountKey)) {
        (Some((name, _)), Some(_)) => return Err(format!("{name} and {KEY} are set; remove one")),
        (Some(own), None) | (None, Some(own)) => own,
        (None, None) => match set(ApplicationCredentials) {
            Some(default) if set(BearerToken).is_none() => default,
            _ => return Ok(variables.clone()),
        },
    };
    let is_text = name.eq_ignore_ascii_case(KEY);
    let named = match is_text {
        true => name.to_owned(),
        false => format!("{name} {}", shown_path(Path::new(value))),
    };
    let refused = |why: &str| format!("cannot use {named}: {why}");
    // A variable has the bytes of the file from which it was filled.
    let bytes = match is_text {
        true => Cow::from(value.as_bytes()),
        false => read(value).map_err(|why| refused(&why))?.into(),
    };
    let text = encoding::decode(&bytes).map_err(|error| refused(&error.to_string()))?;
    if is_text && is_path(value) {
        return Err(refused("it takes the text of a key; put a path into GOOGLE_SERVICE_ACCOUNT"));
    }
    let is_of_account = check(&text).map_err(|why| refused(&why))?;
    if !is_text && *bytes == *text.as_bytes() {
        return Ok(variables.clone());
    }
    if !is_of_account && !is_text {
        return Err(refused("save the file as UTF-8 without a byte order mark"));
    }
    let mut resolved = variables.clone();
    resolved.0.retain(|(name, _)| name.to_ascii_lowercase().parse().ok() != Some(ServiceAccount));
    resolved.0.push((KEY.to_owned(), text.into_owned()));
    Ok(resolved)
}

fn read(path: &str) -> Result<Vec<u8>, String> {
    encoding::read_bytes(Path::new(path)).map_err(|error| match is_path(path) {
        true => format!("{error}; correct the path"),
        false => format!("it names no file; put the text of a key into {KEY}"),
    })
}

/// Checks the text of a key. Returns whether it is that of a service account.
fn check(text: &str) -> Result<bool, String> {
    let key = serde_json::from_str::<Value>(text).map_err(|error| {
        format!("it is no JSON from line {}, column {} on; {ANEW}", error.line(), error.column())
    })?;
    if !key.is_object() {
        return Err(format!("it is no JSON object; {ANEW}"));
    }
    let Some(pem) = key["private_key"].as_str() else { return Ok(false) };
    // An emulator needs no key.
    if key["disable_oauth"] == true || PrivateKeyDer::from_pem_slice(pem.as_bytes()).is_ok() {
        return Ok(true);
    }
    let fault = match pem.contains("\\n") {
        true => "the line ends in its private_key are escaped twice",
        false => "its private_key is not in PEM format",
    };
    Err(format!("{fault}; {ANEW}"))
}
