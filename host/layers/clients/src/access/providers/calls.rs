//! All calls to providers.
//!
//! Only hosts that the properties name are called. So no redirection is followed, and an address in
//! the discovery document counts only if it has the issuer's host and port.

use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{Method, RequestBuilder, StatusCode, Url};
use serde_json::Value;
use tokio::time::timeout;

use super::jwt::shown;
use super::keys;
use super::settings::Settings;
use crate::outside::{Client, Options, Trust};
use crate::types::Published;

/// Maximum time for which a login waits for the provider.
const PATIENCE: Duration = Duration::from_secs(6);
/// Time limit for one call. It ends earlier, so that the error can name the host and the proxy.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of an answer, in bytes.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// Reads the keys of a provider, and the addresses that the properties leave out.
pub(super) async fn read(settings: Settings<'_>) -> Result<Published> {
    patiently(async {
        let document = match settings.needs_discovery() {
            true => discover(settings).await?,
            false => Value::Null,
        };
        let found = |member: &str| -> Result<Url> {
            let text = document[member].as_str().unwrap_or_default();
            settings.url(text).with_context(|| format!("{member} in the discovery document"))
        };
        let callable = |member: &str, property: &str| -> Result<Url> {
            let url = found(member)?;
            ensure!(
                url.origin() == settings.url(settings.issuer())?.origin(),
                "the provider's {member} is {url}, which is not at the issuer's host; set \
                 {property} to it if it may be called"
            );
            Ok(url)
        };
        let keys = match (settings.get("jwks"), settings.get("jwks_url")) {
            (Some(set), _) => set.as_bytes().to_vec(),
            (None, Some(url)) => get(settings, settings.url(url)?).await?,
            (None, None) => get(settings, callable("jwks_uri", "jwks_url")?).await?,
        };
        let mut published = Published { keys: keys::of_set(&keys)?, ..Published::default() };
        let lacks = |property| settings.is_for_browsers() && settings.get(property).is_none();
        if lacks("auth_server_url") {
            published.auth_url = found("authorization_endpoint")?.into();
        }
        if lacks("token_server_url") {
            published.token_url = callable("token_endpoint", "token_server_url")?.into();
        }
        Ok(published)
    })
    .await
}

/// Sends a form, with a user and password if there are any. Returns the status and the answer,
/// which is null if it is no JSON.
pub(super) async fn post(
    settings: Settings<'_>,
    url: &str,
    form: String,
    login: Option<(String, String)>,
) -> Result<(StatusCode, Value)> {
    patiently(async {
        let url = settings.url(url)?;
        let client = client(settings, &url).await?;
        let request = client.request(Method::POST, url.as_str()).body(form);
        let mut request = request.header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        if let Some((user, password)) = login {
            request = request.basic_auth(user, Some(password));
        }
        let (status, body) = send(&client, request).await?;
        Ok((status, serde_json::from_slice(&body).unwrap_or_default()))
    })
    .await
}

async fn patiently<T>(calls: impl Future<Output = Result<T>>) -> Result<T> {
    let late = |_| anyhow!("the provider has not answered in {} s", PATIENCE.as_secs());
    timeout(PATIENCE, calls).await.map_err(late)?
}

/// Reads the document of OpenID Connect Discovery.
async fn discover(settings: Settings<'_>) -> Result<Value> {
    let issuer = settings.issuer();
    let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
    let document = get(settings, settings.url(&url)?).await?;
    let document: Value =
        serde_json::from_slice(&document).with_context(|| format!("{url} is no JSON"))?;
    ensure!(
        document["issuer"] == issuer,
        "the provider calls itself {}; required_issuer must be exactly that",
        shown(&document["issuer"])
    );
    Ok(document)
}

async fn get(settings: Settings<'_>, url: Url) -> Result<Vec<u8>> {
    let client = client(settings, &url).await?;
    let (status, body) = send(&client, client.request(Method::GET, url.as_str())).await?;
    ensure!(status.is_success(), "{url} answers with status {status}");
    Ok(body)
}

async fn send(client: &Client, request: RequestBuilder) -> Result<(StatusCode, Vec<u8>)> {
    let accepted = "application/json, application/jwk-set+json";
    Ok(client.fetch(request.header(ACCEPT, accepted), ANSWER_BYTES_MAX).await?)
}

/// Returns a client for one call. Calls are rare, and so a changed CA counts at once.
async fn client(settings: Settings<'_>, url: &Url) -> Result<Client> {
    let mut options = Options::new(CALL_TIMEOUT, "the property ca_certificate");
    if let Some(trusted) = settings.certificates()?.or((url.scheme() == "http").then(Vec::new)) {
        options.trust = Trust::Only(trusted);
    }
    // This reads the CAs of the machine from its disk.
    Ok(tokio::task::spawn_blocking(|| Client::new(options)).await??)
}
