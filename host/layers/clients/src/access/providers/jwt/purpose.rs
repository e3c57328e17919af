//! Tells tokens for a login from the others that a provider signs with the same keys (RFC 8725,
//! sections 3.11 and 3.12).
//!
//! Providers mark access tokens and ID tokens in many ways, or not at all. So no mark is required,
//! and a token is refused only if it says that it is something else.

use serde_json::Value;

use super::{Jwt, Settings, shown, texts};

/// The claims in which providers name the kind of a token.
const KIND_CLAIMS: [&str; 3] = ["typ", "token_use", "token_type"];
/// The kinds of access tokens and of ID tokens, as [`kind`] spells them.
const ACCESS_KINDS: [&str; 4] = ["at", "access", "bearer", "oktainternalat"];
const ID_KIND: &str = "id";
/// Other kinds. The last seven are Keycloak's.
const OTHER_KINDS: [&str; 9] = [
    "refresh",
    "logout",
    "offline",
    "serializedid",
    "initialaccess",
    "registrationaccess",
    "verifyemail",
    "resetcredentials",
    "executeactions",
];
/// Claims that only access tokens have. Entra ID marks those of programs with nothing but the last.
const ACCESS_CLAIMS: [&str; 3] = ["scope", "scp", "azpacr"];

impl Jwt<'_> {
    /// Checks that the token was made for a login at this cluster, by whoever bears it.
    pub(super) fn check_purpose(&self, settings: Settings<'_>) -> Result<(), String> {
        let events = self.claims["events"].as_object();
        if events.is_some_and(|events| events.keys().any(|uri| uri.contains(':'))) {
            return Err(
                "the token reports events, such as a logout, and is not for a login; send \
                        an access token"
                    .to_owned(),
            );
        }
        self.check_types(settings)?;
        let key = &self.claims["cnf"];
        let is_bound = key.as_object().map_or(!key.is_null(), |key| !key.is_empty());
        if is_bound && !settings.is_on("quorate.allow_bound_tokens") {
            return Err("the token is bound to a key by its claim cnf, and frontends check no \
                        proof of that key; get a bearer token"
                .to_owned());
        }
        self.check_party(settings)
    }

    /// Checks that this is an ID token for the console's client (OpenID Connect Core, 3.1.3.7).
    /// The login with it checks signature and time.
    pub(in crate::access::providers) fn check_answer(
        &self,
        settings: Settings<'_>,
    ) -> Result<(), String> {
        let client = settings.get("client_id").unwrap_or_default();
        let [issuer, audience, party] = ["iss", "aud", "azp"].map(|name| &self.claims[name]);
        if issuer != settings.issuer() {
            Err(format!("its ID token has another issuer, {}", shown(issuer)))
        } else if !self.is_for(client) {
            Err(format!("its ID token is not for the client_id, but for {}", shown(audience)))
        } else if !party.is_null() && party != client {
            Err(format!("its ID token was given to another client, {}", shown(party)))
        } else if self.header["typ"].as_str().is_some_and(|name| kind(name) == "at") {
            Err("it sent an access token in the place of the ID token".to_owned())
        } else {
            Ok(())
        }
    }

    fn check_types(&self, settings: Settings<'_>) -> Result<(), String> {
        for name in self.types() {
            let own = kind(name);
            let is_for_login = own == ID_KIND
                || ACCESS_KINDS.contains(&own.as_str())
                || settings.list("quorate.token_types").any(|allowed| kind(allowed) == own);
            // A type such as `secevent+jwt` exists only to keep a token from other uses.
            let is_explicit = name.contains('+') && name.to_ascii_lowercase().contains("jwt");
            if !is_for_login && (is_explicit || OTHER_KINDS.contains(&own.as_str())) {
                return Err(format!(
                    "a token of the type {} is not for a login; send an access token",
                    shown(&name.into())
                ));
            }
        }
        Ok(())
    }

    /// Refuses the ID token of another client that names the console's as an audience. In an access
    /// token, `azp` is the program that calls, and may be any.
    fn check_party(&self, settings: Settings<'_>) -> Result<(), String> {
        let Some(party) = self.claims["azp"].as_str() else { return Ok(()) };
        let is_access = self.types().any(|name| ACCESS_KINDS.contains(&kind(name).as_str()))
            || ACCESS_CLAIMS.iter().any(|name| !self.claims[*name].is_null());
        // Google gives ID tokens to service accounts, which are their own clients.
        let is_own = self.claims["sub"] == party || self.claims["email"] == party;
        // One name can stand for both cluster and console. An ID token also names its own client.
        let names_cluster = settings.list("required_audience").any(|name| {
            self.is_for(name) && !(settings.get("client_id") == Some(name) && self.is_for(party))
        });
        if is_access || is_own || names_cluster || settings.audiences().any(|name| name == party) {
            return Ok(());
        }
        Err(format!(
            "the token is the ID token of another client: its azp is {}; send an access token",
            shown(&party.into())
        ))
    }

    pub(super) fn is_for(&self, audience: &str) -> bool {
        texts(&self.claims["aud"]).any(|named| named == audience)
    }

    /// Returns all names that header and claims have for the kind of the token.
    fn types(&self) -> impl Iterator<Item = &str> {
        let claimed = KIND_CLAIMS.map(|name| &self.claims[name]);
        [&self.header["typ"]].into_iter().chain(claimed).filter_map(Value::as_str)
    }
}

/// Returns one spelling for a type: `application/id_token+JWT` and `ID` are both `id`.
fn kind(name: &str) -> String {
    let name = name.trim().to_ascii_lowercase();
    let name = name.trim_start_matches("application/").split('+').next().unwrap_or_default();
    name.replace(['-', '_'], "").trim_end_matches("token").to_owned()
}
