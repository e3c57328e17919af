//! The login of people with a browser: authorization code with PKCE (RFC 6749, RFC 7636).
//!
//! A frontend keeps nothing between the steps. The page keeps state and verifier, and in the end
//! the provider's ID token, which every frontend accepts.

use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_wire::{Failure, errors, percent_encode};
use sha2::{Digest, Sha256};
use tokio::time::Instant;

use super::jwt::{Jwt, shown};
use super::settings::Settings;
use super::{EXCHANGES_MAX, OWN_EXCHANGES_MAX, PAUSE, Providers, calls};
use crate::types::Integration;

/// The scope that is asked for, unless the integration has another one.
const SCOPE: &str = "openid profile email";

/// The first step of a login. There is no `Debug`, so that the verifier cannot be logged.
pub struct Begun {
    /// The address to which the browser must go.
    pub url: String,
    /// The value that the provider returns with the code. The page must compare it.
    pub state: String,
    /// The secret without which the code is useless.
    pub verifier: String,
    /// The provider's name for itself. The page must refuse a code that comes with another one, or
    /// a provider could send the browser on to another one and get its code (RFC 9207).
    pub issuer: String,
}

/// A proof for which a provider gives a token.
pub enum Grant<'a> {
    /// The code of a login.
    Code {
        /// The code that the browser has brought back.
        code: &'a str,
        /// The verifier of [`Begun`].
        verifier: &'a str,
        /// The origin of the page, as for [`Providers::begin`].
        origin: &'a str,
    },
    /// The refresh token of an earlier answer.
    Refresh(&'a str),
}

impl Providers {
    /// Returns name and label of each integration with which people can log in.
    pub fn offered(&self) -> Vec<(String, String)> {
        let accounts = self.source.accounts();
        let all = accounts.integrations().values();
        let offered = all.filter(|one| Settings(&one.properties).is_for_browsers());
        let named = |Integration { name, properties, .. }: &Integration| {
            (name.clone(), properties.get("comment").unwrap_or(name).to_owned())
        };
        offered.map(named).collect()
    }

    /// Begins the login of a page at `origin`, such as `https://fe1.example:8030`. Behind a
    /// proxy, the path of the console follows, without the final `/`.
    ///
    /// # Errors
    /// 1045 if there is no such integration, 1105 if its provider has never answered.
    pub async fn begin(&self, name: &str, origin: &str) -> Result<Begun, Failure> {
        let integration = self.for_browsers(name).await?;
        let settings = Settings(&integration.properties);
        let random = || URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>());
        let (state, verifier) = (random(), random());
        let url = settings.get("auth_server_url").unwrap_or(&integration.published.auth_url);
        let mut url = settings.url(url).map_err(|_| away(name))?;
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", settings.get("client_id").unwrap_or_default()),
            ("redirect_uri", &redirect(settings, origin)),
            ("scope", settings.get("scope").unwrap_or(SCOPE)),
            ("state", &state),
            ("code_challenge", &URL_SAFE_NO_PAD.encode(Sha256::digest(&verifier))),
            ("code_challenge_method", "S256"),
        ]);
        Ok(Begun { url: url.into(), state, verifier, issuer: settings.issuer().to_owned() })
    }

    /// Asks a provider for an ID token. Returns it, with a refresh token if there is one. The
    /// caller must log in with it, because only its issuer and client are checked here.
    ///
    /// # Errors
    /// 1045 if the provider refuses, 1105 if it does not answer, or after too many recent requests.
    pub async fn exchange(
        &self,
        name: &str,
        grant: Grant<'_>,
        address: IpAddr,
    ) -> Result<(String, Option<String>), Failure> {
        let integration = self.for_browsers(name).await?;
        let settings = Settings(&integration.properties);
        self.count_exchange(address)?;
        let client = encoded(settings.get("client_id").unwrap_or_default());
        let mut form = match grant {
            Grant::Code { code, verifier, origin } => format!(
                "grant_type=authorization_code&code={}&code_verifier={}&redirect_uri={}",
                encoded(code),
                encoded(verifier),
                encoded(&redirect(settings, origin))
            ),
            Grant::Refresh(token) => {
                format!("grant_type=refresh_token&refresh_token={}", encoded(token))
            }
        };
        let login = settings.get("client_secret").map(|secret| (client.clone(), encoded(secret)));
        if login.is_none() {
            form = format!("{form}&client_id={client}");
        }
        let url = settings.get("token_server_url").unwrap_or(&integration.published.token_url);
        let (status, answer) = calls::post(settings, url, form, login).await.map_err(|error| {
            let reason = format!("{error:#}");
            crate::logging::warn!(
                integration = name,
                ?reason,
                "cannot get a token from a provider"
            );
            away(name)
        })?;
        let text = |member: &str| answer[member].as_str().map(str::to_owned);
        let reason = match text("id_token") {
            _ if status.is_server_error() => return Err(away(name)),
            Some(token) if status.is_success() => {
                match Jwt::parse(&token).and_then(|parsed| parsed.check_answer(settings)) {
                    Ok(()) => return Ok((token, text("refresh_token"))),
                    Err(reason) => reason,
                }
            }
            None if status.is_success() => "it sent no ID token; the scope needs openid".to_owned(),
            _ => shown(answer.get("error_description").unwrap_or(&answer["error"])),
        };
        let message = format!("Access denied by the provider '{name}': {reason}");
        Err(Failure::of(errors::ACCESS_DENIED, message))
    }

    /// Counts a request for a token, unless there were too many. It also counts if it ends early.
    fn count_exchange(&self, address: IpAddr) -> Result<(), Failure> {
        let mut recent = self.exchanges.lock();
        recent.retain(|(began, _)| began.elapsed() < PAUSE);
        let own = recent.iter().filter(|(_, other)| *other == address).count();
        if recent.len() >= EXCHANGES_MAX || own >= OWN_EXCHANGES_MAX {
            let message = "there were too many logins at providers; try again in some seconds";
            return Err(Failure::of(errors::OTHER, message));
        }
        recent.push_back((Instant::now(), address));
        Ok(())
    }

    /// Returns an integration with which people can log in. Asks its provider if nobody has yet.
    async fn for_browsers(&self, name: &str) -> Result<Integration, Failure> {
        let find = || {
            let accounts = self.source.accounts();
            let found = accounts.find_integration(name);
            let found = found.filter(|(_, one)| Settings(&one.properties).is_for_browsers());
            found.map(|(id, one)| (id, one.clone())).ok_or_else(|| {
                let message = "Access denied: there is no such provider; load the page again";
                Failure::of(errors::ACCESS_DENIED, message)
            })
        };
        let (id, integration) = find()?;
        if !integration.published.keys.is_empty() {
            return Ok(integration);
        }
        self.renew(id, PAUSE).await;
        Ok(find()?.1)
    }
}

/// Returns the address to which the provider sends the browser back.
fn redirect(settings: Settings<'_>, origin: &str) -> String {
    settings.get("redirect_url").map_or_else(|| format!("{origin}/"), str::to_owned)
}

fn encoded(text: &str) -> String {
    percent_encode(text.as_bytes())
}

fn away(name: &str) -> Failure {
    let message = format!("the provider '{name}' does not answer; the frontend's log says why");
    Failure::of(errors::OTHER, message)
}
