//! Checks a JSON Web Token (RFC 7519) against the security integrations.
//!
//! A token chooses only among what is configured: its issuer and audience choose the integration,
//! and its header one of that integration's keys and algorithms. Addresses and keys in the header
//! are ignored.

mod groups;
mod purpose;

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
pub(super) use groups::Lack;
use serde_json::Value;

use super::keys;
use super::settings::Settings;
use crate::types::{CallerClaims, ExternalUser, Integration, format_time};

/// Maximum length of a provider's token, in bytes.
pub const JWT_BYTES_MAX: usize = 64 << 10;
/// Maximum length of the name of an external user, with that of its integration, in bytes.
const NAME_BYTES_MAX: usize = 256;
/// Maximum number of characters of a stranger's text in a message.
const SHOWN_CHARS_MAX: usize = 120;
/// The time by which the provider's clock may be ahead, in microseconds.
const SKEW_US: u64 = 60_000_000;

/// The reason why a token is refused.
#[derive(Debug)]
pub struct Refusal {
    /// The words for the client and the audit log. They tell nothing of the configuration
    /// unless the provider has signed the token.
    pub reason: String,
    /// The number of the integration, if newer keys of its provider could change the answer.
    pub lacks_key: Option<u64>,
}

impl From<String> for Refusal {
    fn from(reason: String) -> Self {
        Self { reason, lacks_key: None }
    }
}

/// A token that is not checked yet. There is no `Debug`, so that it cannot be logged.
pub struct Jwt<'a> {
    text: &'a str,
    header: Value,
    claims: Value,
}

impl<'a> Jwt<'a> {
    /// Reads a token.
    ///
    /// # Errors
    /// The reason why the text is no signed token.
    pub fn parse(text: &'a str) -> Result<Self, String> {
        if text.len() > JWT_BYTES_MAX {
            return Err(format!("the token is larger than {JWT_BYTES_MAX} bytes"));
        }
        let object = |part: &str| {
            let value = serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok();
            value.filter(Value::is_object)
        };
        let malformed = || "the token is no signed JSON Web Token".to_owned();
        let [header, claims, signature] = text.splitn(4, '.').collect::<Vec<_>>()[..] else {
            return Err(malformed());
        };
        let (header, claims) = object(header).zip(object(claims)).ok_or_else(malformed)?;
        if signature.is_empty() || header["alg"] == "none" {
            return Err("the token is not signed".to_owned());
        }
        Ok(Self { text, header, claims })
    }

    /// Returns the token as the client has sent it.
    pub fn text(&self) -> &'a str {
        self.text
    }

    /// Returns the user of a valid token, and the end of a session that begins now. Times are in
    /// microseconds since 1970.
    ///
    /// # Errors
    /// The reason why the token is not valid.
    pub fn verify(
        &self,
        integrations: &BTreeMap<u64, Integration>,
        now_us: u64,
    ) -> Result<(ExternalUser, u64), Refusal> {
        let (id, integration) = self.integration(integrations)?;
        let expires_us = self.expiry(now_us)?;
        self.check_signature(id, integration)?;
        let settings = Settings(&integration.properties);
        self.check_purpose(settings)?;
        let principal = self.principal(settings)?;
        let name = format!("{}:{principal}", integration.name);
        if name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
            return Err(Refusal::from(format!(
                "the user's name has control characters or more than {NAME_BYTES_MAX} bytes"
            )));
        }
        // Each user is alone in a group with its name, so no provider may put others there.
        let names_user = |group: &String| {
            let first = group.split_once(':').map(|(first, _)| first);
            integrations.values().any(|integration| first == Some(&integration.name))
        };
        let prefix = settings.get("group_prefix").unwrap_or_default();
        let claimed = self.claim(settings.groups_field());
        let groups =
            texts(claimed).map(|group| format!("{prefix}{group}")).filter(|it| !names_user(it));
        let groups: Vec<_> = groups.chain([name.clone()]).collect();
        let is_own = |permitted: &str| groups.iter().any(|group| group == permitted);
        if settings.get("permitted_groups").is_some()
            && !settings.list("permitted_groups").any(is_own)
        {
            let why = match self.lack(settings) {
                Some(lack) => self.explain(lack, settings),
                None => format!("the token has {}", shown(claimed)),
            };
            return Err(
                format!("the user '{name}' is in none of the permitted_groups: {why}").into()
            );
        }
        let subject = self.claims["sub"].as_str().filter(|subject| !subject.is_empty());
        let subject = subject.unwrap_or(principal).to_owned();
        let until_us = expires_us.min(now_us.saturating_add(settings.session_us()));
        let claims = self.claims_for_modules();
        Ok((ExternalUser { integration: id, subject, name, groups, claims }, until_us))
    }

    /// Returns the claims as texts. It leaves out those that say no, because a module could take
    /// any text for a yes.
    fn claims_for_modules(&self) -> CallerClaims {
        let all = self.claims.as_object().into_iter().flatten();
        let texts = all.filter_map(|(name, value)| match value {
            Value::Null | Value::Bool(false) => None,
            _ if name.ends_with("_verified") && !is_true(value) => None,
            Value::String(text) => Some((name.clone(), text.clone())),
            other => Some((name.clone(), other.to_string())),
        });
        CallerClaims::OfToken(Arc::new(texts.collect()))
    }

    /// Returns the oldest integration for the token's issuer and audience.
    fn integration<'i>(
        &self,
        integrations: &'i BTreeMap<u64, Integration>,
    ) -> Result<(u64, &'i Integration), String> {
        let (issuer, audience) = (&self.claims["iss"], &self.claims["aud"]);
        let all = integrations.iter().map(|(id, one)| (*id, one, Settings(&one.properties)));
        let mut of_issuer = all.filter(|(.., settings)| issuer == settings.issuer()).peekable();
        if of_issuer.peek().is_none() {
            let issuer = shown(issuer);
            return Err(format!("no security integration has the token's issuer, {issuer}"));
        }
        let is_named = |wanted: &str| self.is_for(wanted);
        let found = of_issuer.find(|(.., settings)| settings.audiences().any(is_named));
        let remedy = match audience {
            Value::Null => "it has no claim aud, so let the provider add one, or send an ID token",
            _ => "send an access token that has the required_audience in its claim aud",
        };
        let other = || format!("the token is for another audience, {}; {remedy}", shown(audience));
        found.map(|(id, integration, _)| (id, integration)).ok_or_else(other)
    }

    /// Returns the end of a token that is valid now.
    fn expiry(&self, now_us: u64) -> Result<u64, String> {
        // The conversion saturates.
        let us = |name: &str| self.claims[name].as_f64().map(|seconds| (seconds * 1e6) as u64);
        let expires_us = us("exp").ok_or("the token has no time of expiry, exp")?;
        if expires_us <= now_us {
            let time = format_time(expires_us.cast_signed());
            return Err(format!("the token has expired at {time} UTC; get a new one"));
        }
        let has_begun = us("nbf").is_some_and(|begin| begin <= now_us.saturating_add(SKEW_US));
        if !has_begun && !self.claims["nbf"].is_null() {
            return Err("the token is not valid yet; compare the clocks".to_owned());
        }
        Ok(expires_us)
    }

    fn check_signature(&self, id: u64, integration: &Integration) -> Result<(), Refusal> {
        let (named, key_id) = (&self.header["alg"], &self.header["kid"]);
        let algorithm = Settings(&integration.properties).algorithms().find(|name| named == name);
        let algorithm = algorithm.and_then(|name| name.parse().ok()).ok_or_else(|| {
            format!("the token's algorithm, {}, is not among the integration's", shown(named))
        })?;
        let keys = integration.published.keys.iter();
        let mut keys = keys.filter(|key| key_id.is_null() || *key_id == key.id).peekable();
        let reason = if keys.peek().is_none() {
            format!(
                "the token's key, {}, is unknown; SHOW SECURITY INTEGRATIONS tells whether the \
                 provider answers",
                shown(key_id)
            )
        } else if keys.any(|key| keys::has_signed(key, algorithm, self.text)) {
            return Ok(());
        } else {
            "the token's signature is wrong".to_owned()
        };
        Err(Refusal { reason, lacks_key: Some(id) })
    }

    /// Returns the name of the user, as the provider has it.
    fn principal(&self, settings: Settings<'_>) -> Result<&str, String> {
        let all = settings.get("principal_field").unwrap_or("sub");
        // The key of a claim can have a comma.
        let found = [all].into_iter().chain(settings.list("principal_field")).find_map(|field| {
            Some((field, self.claim(field).as_str().filter(|name| !name.is_empty())?))
        });
        let (field, name) =
            found.ok_or_else(|| format!("the token has no claim '{all}' with the user's name"))?;
        // Users can enter any address or number at many providers. `xms_edov` is Entra ID's mark.
        let field = field.trim_start_matches('/');
        let marks: &[&str] = match field {
            "email" => &["email_verified", "xms_edov"],
            "phone_number" => &["phone_number_verified"],
            _ => return Ok(name),
        };
        match marks.iter().map(|mark| &self.claims[*mark]).find(|mark| !mark.is_null()) {
            Some(mark) if is_true(mark) => Ok(name),
            Some(_) => Err(format!("the provider has not verified the user's {field}")),
            None if settings.is_on("quorate.assume_verified") => Ok(name),
            None => Err(format!(
                "the token has no claim '{field}_verified'; if users cannot choose their {field} \
                 at the provider, set the integration's quorate.assume_verified to true"
            )),
        }
    }

    /// Returns a claim by its name, or by a JSON Pointer (RFC 6901). It is null if there is none.
    fn claim(&self, field: &str) -> &Value {
        match field.starts_with('/') {
            true => self.claims.pointer(field).unwrap_or(&Value::Null),
            false => &self.claims[field],
        }
    }
}

/// Returns whether a flag is set. Some providers write their flags as strings.
fn is_true(flag: &Value) -> bool {
    flag == true || flag == "true"
}

/// Returns the texts in a claim that is one text or a list.
fn texts(claim: &Value) -> impl Iterator<Item = &str> {
    let all = claim.as_array().map_or(std::slice::from_ref(claim), Vec::as_slice);
    all.iter().filter_map(Value::as_str)
}

/// Returns the beginning of a value that a stranger has chosen.
pub(super) fn shown(value: &Value) -> String {
    value.to_string().chars().take(SHOWN_CHARS_MAX).collect()
}
