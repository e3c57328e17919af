//! Writes and signs a shared access signature (SAS) of Azure.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use aws_lc_rs::hmac;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::query;
use crate::documents::engine_keys::xml::element;

/// The version of Azure's interface, which decides the lines of the signed text.
pub const VERSION: &str = "2022-11-02";
/// Time by which Azure's clock may be behind.
pub const SKEW: Duration = Duration::from_secs(15 * 60);

/// The parameters that name a user delegation key, each with its element in Azure's answer.
const DELEGATION: [(&str, &str); 6] = [
    ("skoid", "SignedOid"),
    ("sktid", "SignedTid"),
    ("skt", "SignedStart"),
    ("ske", "SignedExpiry"),
    ("sks", "SignedService"),
    ("skv", "SignedVersion"),
];
/// The lines of the signed text for each kind of key. A missing parameter is an empty line.
const ACCOUNT_LINES: &str = "sp st se resource si sip spr sv sr snapshot ses rscc rscd rsce rscl \
                             rsct";
const DELEGATION_LINES: &str = "sp st se resource skoid sktid skt ske sks skv saoid suoid scid \
                                sip spr sv sr snapshot ses rscc rscd rsce rscl rsct";

/// A key that signs.
pub struct Key {
    secret: Vec<u8>,
    lines: &'static str,
    parameters: BTreeMap<&'static str, String>,
}

/// The rights that a signature gives.
pub struct Grant<'a> {
    pub account: &'a str,
    pub container: &'a str,
    /// The folder, which begins with a slash. Empty for the whole container.
    pub path: &'a str,
    pub writes: bool,
    pub needs_tls: bool,
    pub now: SystemTime,
    pub lifetime: Duration,
}

impl Key {
    /// Reads the key of a storage account.
    pub fn of_account(base64: &str) -> Option<Self> {
        let secret = STANDARD.decode(base64).ok()?;
        Some(Self { secret, lines: ACCOUNT_LINES, parameters: BTreeMap::new() })
    }

    /// Reads Azure's answer with a user delegation key.
    pub fn delegated(xml: &str) -> Option<Self> {
        let found = DELEGATION.map(|(name, tag)| Some((name, element(xml, tag)?)));
        let parameters = found.into_iter().collect::<Option<_>>()?;
        let secret = STANDARD.decode(element(xml, "Value")?).ok()?;
        Some(Self { secret, lines: DELEGATION_LINES, parameters })
    }

    /// Returns the signature as the query of a URL.
    pub fn sign(&self, grant: &Grant<'_>) -> String {
        let Grant { account, container, path, writes, needs_tls, now, lifetime } = *grant;
        let depth = path.matches('/').count();
        let mut parameters = self.parameters.clone();
        parameters.extend([
            ("sp", if writes { "racwdl" } else { "rl" }.to_owned()),
            ("st", time(now - SKEW)),
            ("se", time(now + lifetime)),
            ("sv", VERSION.to_owned()),
            ("sr", if depth == 0 { "c" } else { "d" }.to_owned()),
            ("resource", format!("/blob/{account}/{container}{path}")),
        ]);
        parameters.extend((depth > 0).then(|| ("sdd", depth.to_string())));
        parameters.extend(needs_tls.then(|| ("spr", "https".to_owned())));
        let line = |name| parameters.get(name).map_or("", String::as_str);
        let text = self.lines.split(' ').map(line).collect::<Vec<_>>().join("\n");
        let key = hmac::Key::new(hmac::HMAC_SHA256, &self.secret);
        parameters.insert("sig", STANDARD.encode(hmac::sign(&key, text.as_bytes())));
        parameters.remove("resource");
        query(parameters.iter().map(|(name, value)| (*name, value.as_str())))
    }
}

/// Writes a time as Azure reads it.
pub fn time(time: SystemTime) -> String {
    humantime::format_rfc3339_seconds(time).to_string()
}
