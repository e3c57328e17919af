//! The meaning of the properties of a security integration.

use std::num::NonZeroU32;

use anyhow::{Context, Result, anyhow, bail, ensure};
use quorate_sql::PUBLIC_INTEGRATION_PROPERTIES;
use reqwest::{Certificate, Url};

use super::keys;
use crate::outside::is_loopback;
use crate::types::Properties;

/// The only property whose value is never shown.
const SECRET: &str = "client_secret";
/// The properties of the login with a browser.
const OF_BROWSERS: [&str; 6] =
    ["client_id", SECRET, "scope", "auth_server_url", "token_server_url", "redirect_url"];
/// The algorithms that can be configured. None has a shared secret, with which everybody who can
/// check tokens could also make them.
const ALGORITHMS: [&str; 9] =
    ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA"];
/// The default for the longest time of a session, in seconds.
const SESSION_SECONDS: u32 = 86_400;

/// Reads the properties of an integration.
#[derive(Clone, Copy)]
pub(super) struct Settings<'a>(pub &'a Properties);

impl<'a> Settings<'a> {
    pub fn get(self, name: &str) -> Option<&'a str> {
        self.0.get(name)
    }

    /// Returns the items of a property that separates them by commas.
    pub fn list(self, name: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        let items = self.get(name).unwrap_or_default().split(',');
        items.map(str::trim).filter(|item| !item.is_empty())
    }

    pub fn is_on(self, name: &str) -> bool {
        self.get(name) == Some("true")
    }

    pub fn groups_field(self) -> &'a str {
        self.get("groups_field").unwrap_or("groups")
    }

    /// Returns the longest time of a session, in microseconds.
    pub fn session_us(self) -> u64 {
        let seconds = self.get("quorate.session_seconds").and_then(|text| text.parse().ok());
        u64::from(seconds.unwrap_or(SESSION_SECONDS)) * 1_000_000
    }

    pub fn issuer(self) -> &'a str {
        self.get("required_issuer").unwrap_or_default()
    }

    /// Returns the audiences of which a token must name one. ID tokens name the client.
    pub fn audiences(self) -> impl Iterator<Item = &'a str> {
        self.list("required_audience").chain(self.get("client_id"))
    }

    pub fn algorithms(self) -> impl Iterator<Item = &'a str> {
        self.list("algorithms").chain(self.get("algorithms").is_none().then_some("RS256"))
    }

    /// Returns whether people can log in with a browser.
    pub fn is_for_browsers(self) -> bool {
        self.is_type("oauth2")
    }

    fn is_type(self, name: &str) -> bool {
        let own = self.get("type").unwrap_or_default().to_ascii_lowercase();
        own.strip_prefix("authentication_").unwrap_or(&own) == name
    }

    /// Returns the CAs of the provider. Without any, those of the machine count.
    pub fn certificates(self) -> Result<Option<Vec<Certificate>>> {
        let Some(text) = self.get("ca_certificate") else { return Ok(None) };
        let found = Certificate::from_pem_bundle(text.as_bytes()).ok();
        let wrong =
            "ca_certificate must be the text of a file with certificates, in the format PEM";
        found.filter(|found| !found.is_empty()).context(wrong).map(Some)
    }

    /// Reads an address of the provider. Without TLS, everybody on the way could replace its keys.
    pub fn url(self, text: &str) -> Result<Url> {
        let url = web_url(text)?;
        ensure!(
            url.scheme() == "https" || is_loopback(&url) || self.get("allow_http") == Some("true"),
            "{url} has no TLS: use https, or set allow_http to true"
        );
        Ok(url)
    }

    /// Returns whether the provider's discovery document is needed, because an address is not set.
    pub fn needs_discovery(self) -> bool {
        let lacks = |name| self.get(name).is_none();
        lacks("jwks_url") && lacks("jwks")
            || self.is_for_browsers() && (lacks("auth_server_url") || lacks("token_server_url"))
    }

    /// Checks all properties.
    pub fn check(self) -> Result<()> {
        ensure!(self.is_type("jwt") || self.is_for_browsers(), "type must be jwt or oauth2");
        self.check_names()?;
        ensure!(!self.issuer().is_empty(), "set required_issuer to the claim iss of the tokens");
        ensure!(
            self.audiences().next().is_some(),
            "set required_audience to the claim aud of the tokens for this cluster"
        );
        ensure!(
            self.algorithms().next().is_some()
                && self.algorithms().all(|name| ALGORITHMS.contains(&name)),
            "algorithms must name some of {}",
            ALGORITHMS.join(", ")
        );
        ensure!(
            self.get("permitted_groups").is_none() || self.list("permitted_groups").count() > 0,
            "permitted_groups names no group"
        );
        ensure!(
            !self.get("group_prefix").is_some_and(|prefix| prefix.contains(':')),
            "group_prefix cannot contain a colon, which marks the names of users: end it with '/'"
        );
        for name in ["allow_http", "quorate.assume_verified", "quorate.allow_bound_tokens"] {
            let is_flag = matches!(self.get(name), None | Some("true" | "false"));
            ensure!(is_flag, "{name} must be true or false");
        }
        let seconds = self.get("quorate.session_seconds");
        ensure!(
            seconds.is_none_or(|text| text.parse::<NonZeroU32>().is_ok()),
            "quorate.session_seconds must be a number above 0"
        );
        ensure!(self.get(SECRET) != Some("***"), "replace *** by the {SECRET} itself");
        self.check_sources()
    }

    fn check_names(self) -> Result<()> {
        for name in self.0.0.keys().map(String::as_str) {
            ensure!(
                name == SECRET || PUBLIC_INTEGRATION_PROPERTIES.contains(&name),
                "there is no property '{name}'; there are {SECRET}, {}",
                PUBLIC_INTEGRATION_PROPERTIES.join(", ")
            );
            ensure!(
                self.is_for_browsers() || !OF_BROWSERS.contains(&name),
                "{name} is for the login of the console, which needs the type oauth2"
            );
        }
        let has_client = self.get("client_id").is_some();
        ensure!(has_client || !self.is_for_browsers(), "the type oauth2 needs a client_id");
        Ok(())
    }

    /// Checks the properties that say how the provider is reached.
    fn check_sources(self) -> Result<()> {
        self.certificates()?;
        if self.needs_discovery() {
            self.url(self.issuer()).context("required_issuer")?;
        }
        for name in ["jwks_url", "auth_server_url", "token_server_url"] {
            self.get(name).map(|text| self.url(text)).transpose().context(name)?;
        }
        if let Some(text) = self.get("redirect_url") {
            let path = web_url(text).context("redirect_url")?.path().to_owned();
            ensure!(path.ends_with('/'), "redirect_url must be the console's, and end with '/'");
        }
        match (self.get("jwks"), self.get("jwks_url")) {
            (Some(_), Some(_)) => bail!("set jwks or jwks_url, not both"),
            (Some(set), None) if keys::has_secret(set) => bail!(
                "jwks has a private key, and its value is shown and logged: replace that key at the \
                 provider, and give only public keys"
            ),
            (Some(set), None) => keys::of_set(set.as_bytes())
                .and_then(|keys| keys::require_one(&keys))
                .context("jwks"),
            (None, _) => Ok(()),
        }
    }
}

fn web_url(text: &str) -> Result<Url> {
    let is_plain = |url: &Url| {
        ["http", "https"].contains(&url.scheme())
            && url.username().is_empty()
            && url.password().is_none()
    };
    let url = Url::parse(text).ok().filter(is_plain);
    url.ok_or_else(|| anyhow!("this must be a URL with https or http, without user and password"))
}
