//! A client of Iceberg's REST catalogs: of a frontend, and of others.
//!
//! Specification: `open-api/rest-catalog-open-api.yaml` of apache/iceberg.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use parking_lot::Mutex;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use quorate::outside::{CallError, Client, Options, Trust};
use quorate::types::Backoff;
use reqwest::header::CONTENT_TYPE;
use reqwest::{Method, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::catalog::Frontends;
use crate::login::Access;

/// Characters that need no encoding in a path.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// The separator of the levels of a namespace in a path.
const LEVELS: &str = "\u{1f}";
/// Time limit for a request.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The flags that name CAs.
const CA_FLAGS: &str = "--from-ca-file (old catalog) or --ca-file (frontend)";
/// Maximum size of an answer in bytes. It may have a metadata file of 256 MiB.
const ANSWER_BYTES_MAX: usize = 320 << 20;
/// Maximum number of attempts of a request that was surely not executed, or may be repeated.
const ATTEMPTS_MAX: u32 = 6;
const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// Maximum number of pages of a list.
const PAGES_MAX: usize = 1_000_000;
/// Maximum memory in bytes for what is kept of one reading of a catalog, which is enough for a
/// million tables.
const KEPT_BYTES_MAX: usize = 512 << 20;
/// The memory of a kept value without its text, in bytes.
const VALUE_BYTES: usize = 48;

/// A namespace: its levels, outermost first.
pub type Namespace = Vec<String>;
pub type Properties = BTreeMap<String, String>;

/// A catalog, or one warehouse of it.
pub struct Rest {
    client: Client,
    /// The URL before `/v1`.
    url: Mutex<String>,
    /// The part of a path between `/v1` and `/namespaces`.
    prefix: String,
    access: Access,
    /// The frontends that serve the catalog, unless it is a foreign one.
    frontends: Option<Frontends>,
    /// The token that is sent with each request.
    token: Mutex<Option<String>>,
    /// The memory of the names and properties since the namespaces were last listed, in bytes.
    kept_bytes: AtomicUsize,
}

/// The answer to a request that a catalog has refused or could not process.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Refused {
    pub status: StatusCode,
    pub message: String,
}

/// A table or view.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Object {
    pub kind: Kind,
    pub namespace: Namespace,
    pub name: String,
}

impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.namespace.join("."), self.name)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Table,
    View,
}

impl Kind {
    fn path(self) -> &'static str {
        match self {
            Kind::Table => "tables",
            Kind::View => "views",
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Registration {
    New,
    /// An existing table or view gets the document.
    Replacing,
    /// The properties of the document make no exception from a rule.
    Import,
}

/// The document that a table or view points to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Loaded {
    pub document: String,
}

impl Rest {
    /// Connects to a catalog. `warehouse` is the name that the catalog gives to one of its
    /// warehouses; it may be empty if there is only one.
    pub async fn connect(url: &str, warehouse: &str, access: &Access) -> anyhow::Result<Self> {
        let mut options = options(access);
        options.follows_redirects = true;
        let mut rest = Self {
            client: Client::new(options)?,
            url: Mutex::new(url.trim_end_matches('/').trim_end_matches("/v1").to_owned()),
            prefix: String::new(),
            access: access.clone(),
            frontends: None,
            token: Mutex::new(access.token.clone()),
            kept_bytes: AtomicUsize::new(0),
        };
        rest.renew_token().await?;
        let config = format!("/config?warehouse={}", encode(warehouse));
        let config = if warehouse.is_empty() { "/config" } else { &config };
        let config = rest.call(Method::GET, config, None).await?;
        let prefix =
            |part: &str| config[part]["prefix"].as_str().filter(|prefix| !prefix.is_empty());
        if let Some(prefix) = prefix("overrides").or_else(|| prefix("defaults")) {
            rest.prefix = format!("/{prefix}");
        }
        Ok(rest)
    }

    /// Lets repeated requests go to the next frontend when one has failed.
    pub fn following(self, frontends: Frontends) -> Self {
        Self { frontends: Some(frontends), ..self }
    }

    /// Gets a token for the client id and secret: RFC 6749, section 4.4. Returns false if there are
    /// none.
    async fn renew_token(&self) -> anyhow::Result<bool> {
        let Some(credential) = &self.access.credential else { return Ok(false) };
        let (id, secret) = credential.split_once(':').unwrap_or(("", credential));
        let [id, secret, scope] = [id, secret, self.access.scope.as_str()].map(encode);
        let body = format!(
            "grant_type=client_credentials&client_id={id}&client_secret={secret}&scope={scope}"
        );
        // A redirection would take the secret in the body to any address, also without TLS.
        let client = Client::new(options(&self.access))?;
        let url = format!("{}/v1/oauth/tokens", self.url.lock());
        let request = client.request(Method::POST, &url).body(body);
        let request = request.header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let answer =
            read(client.fetch(request, ANSWER_BYTES_MAX).await?).and_then(|answer| parse(&answer));
        let answer = answer.context("the catalog issues no token")?;
        let token = answer["access_token"].as_str().context("the catalog has sent no token")?;
        *self.token.lock() = Some(token.to_owned());
        Ok(true)
    }

    /// Returns all namespaces, each before those in it.
    pub async fn namespaces(&self) -> anyhow::Result<Vec<Namespace>> {
        self.kept_bytes.store(0, Ordering::Relaxed);
        let mut all: Vec<Namespace> = self.list("/namespaces", "namespaces", "").await?;
        let mut done = 0;
        while let Some(parent) = all.get(done).cloned() {
            done += 1;
            let query = format!("&parent={}", encode(&parent.join(LEVELS)));
            match self.list::<Namespace>("/namespaces", "namespaces", &query).await {
                // Some catalogs ignore the parameter.
                Ok(found) => all.extend(found.into_iter().filter(|namespace| {
                    namespace.len() == parent.len() + 1 && namespace.starts_with(&parent)
                })),
                // Others refuse it, because they have no nested namespaces.
                Err(error) if error.is::<Refused>() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(all)
    }

    pub async fn properties(&self, namespace: &Namespace) -> anyhow::Result<Properties> {
        let answer = self.call(Method::GET, &within(namespace), None).await?;
        let properties = &answer["properties"];
        self.keep(weight(properties))?;
        let properties = (!properties.is_null()).then(|| Properties::deserialize(properties));
        Ok(properties.transpose()?.unwrap_or_default())
    }

    /// Creates a namespace. Returns false if it exists.
    pub async fn create(&self, namespace: &Namespace, own: &Properties) -> anyhow::Result<bool> {
        let body = json!({ "namespace": namespace, "properties": own });
        match self.call(Method::POST, "/namespaces", Some(&body)).await {
            Ok(_) => Ok(true),
            Err(error) if is(&error, StatusCode::CONFLICT) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Adds those properties to a namespace that it does not have.
    pub async fn add(&self, namespace: &Namespace, wanted: &Properties) -> anyhow::Result<()> {
        let own = self.properties(namespace).await?;
        let mut missing = wanted.clone();
        missing.retain(|name, _| !own.contains_key(name));
        if missing.is_empty() {
            return Ok(());
        }
        let path = format!("{}/properties", within(namespace));
        self.call(Method::POST, &path, Some(&json!({ "updates": missing }))).await.map(drop)
    }

    /// Returns the names of the tables or views in a namespace. A catalog without views has none.
    pub async fn names(&self, kind: Kind, namespace: &Namespace) -> anyhow::Result<Vec<String>> {
        #[derive(Deserialize)]
        struct Identifier {
            name: String,
        }
        let path = format!("{}/{}", within(namespace), kind.path());
        match self.list::<Identifier>(&path, "identifiers", "").await {
            Ok(found) => Ok(found.into_iter().map(|identifier| identifier.name).collect()),
            Err(error) if kind == Kind::View && error.is::<Refused>() => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    pub async fn load(&self, object: &Object) -> anyhow::Result<Loaded> {
        let Object { kind, namespace, name } = object;
        let path = format!("{}/{}/{}", within(namespace), kind.path(), encode(name));
        // The history of a table can be long.
        let path = if *kind == Kind::Table { path + "?snapshots=refs" } else { path };
        let answer = self.call(Method::GET, &path, None).await?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let document = text(&answer["metadata-location"]);
        ensure!(!document.is_empty(), "the catalog does not say where the metadata is");
        Ok(Loaded { document })
    }

    /// Adds a table or view whose metadata document exists. Returns the names of the properties
    /// that the catalog has left out.
    pub async fn register(
        &self,
        object: &Object,
        document: &str,
        how: Registration,
    ) -> anyhow::Result<Vec<String>> {
        let Object { kind, namespace, name } = object;
        let path = match kind {
            Kind::Table => "register",
            Kind::View => "register-view",
        };
        let path = format!("{}/{path}", within(namespace));
        let body = json!({
            "name": name,
            "metadata-location": document,
            "overwrite": how == Registration::Replacing,
            "quorate-import": how == Registration::Import,
        });
        let answer = self.call(Method::POST, &path, Some(&body)).await?;
        Ok(Vec::deserialize(&answer["quorate-left-out"]).unwrap_or_default())
    }

    /// Counts memory that is needed for an answer of the catalog.
    pub fn keep(&self, bytes: usize) -> anyhow::Result<()> {
        ensure!(
            self.kept_bytes.fetch_add(bytes, Ordering::Relaxed) + bytes <= KEPT_BYTES_MAX,
            "the lists of the catalog need more than {KEPT_BYTES_MAX} bytes; check its URL, or \
             import a few databases at a time"
        );
        Ok(())
    }

    /// Reads a list, which may have several pages. `query` begins with `&` if it is not empty.
    async fn list<T: DeserializeOwned>(
        &self,
        path: &str,
        part: &str,
        query: &str,
    ) -> anyhow::Result<Vec<T>> {
        let (mut all, mut token) = (Vec::new(), String::new());
        for _ in 0..PAGES_MAX {
            let path = format!("{path}?pageToken={}{query}", encode(&token));
            let mut answer = self.call(Method::GET, &path, None).await?;
            self.keep(weight(&answer[part]))?;
            all.extend(Vec::<T>::deserialize(answer[part].take())?);
            match answer["next-page-token"].as_str() {
                Some(next) if !next.is_empty() && next != token => token = next.to_owned(),
                _ => return Ok(all),
            }
        }
        bail!("{path} has more than {PAGES_MAX} pages")
    }

    /// Sends a request, which has the same effect if it is repeated.
    pub async fn call(
        &self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> anyhow::Result<Value> {
        let body = body.map(Value::to_string);
        let mut backoff = Backoff::new(FIRST_PAUSE, Duration::MAX);
        for attempt in 1.. {
            let error = match self.send(method.clone(), path, body.as_deref()).await {
                Err(error) if may_pass(&error) => error,
                answer => return parse(&answer?),
            };
            if attempt == ATTEMPTS_MAX {
                return Err(error);
            }
            sleep(backoff.advance()).await;
            if let Some(frontends) = &self.frontends
                && let Ok((url, _)) = frontends.rest_url().await
            {
                *self.url.lock() = url;
            }
        }
        bail!("no attempt was made")
    }

    /// Sends a request and returns the text of the answer. If the token has expired, gets another
    /// one and sends the request again.
    pub async fn send(
        &self,
        method: Method,
        path: &str,
        body: Option<&str>,
    ) -> anyhow::Result<Vec<u8>> {
        let answer = self.send_once(method.clone(), path, body).await;
        let is_expired = answer.as_ref().is_err_and(|error| is(error, StatusCode::UNAUTHORIZED));
        if is_expired && self.renew_token().await? {
            return self.send_once(method, path, body).await;
        }
        answer
    }

    async fn send_once(
        &self,
        method: Method,
        path: &str,
        body: Option<&str>,
    ) -> anyhow::Result<Vec<u8>> {
        let url = format!("{}/v1{}{path}", self.url.lock(), self.prefix);
        let mut request = self.client.request(method, &url);
        if let Some(token) = &*self.token.lock() {
            request = request.bearer_auth(token);
        }
        if let Some(body) = body {
            request = request.header(CONTENT_TYPE, "application/json").body(body.to_owned());
            // This program deletes no file after a commit.
            request = request.header("quorate-expiry", "partial");
        }
        read(self.client.fetch(request, ANSWER_BYTES_MAX).await?)
    }
}

/// Returns the memory of a value in bytes. The parser has limited the depth of this recursion.
fn weight(value: &Value) -> usize {
    VALUE_BYTES
        + match value {
            Value::String(text) => text.len(),
            Value::Array(items) => items.iter().map(weight).sum(),
            Value::Object(members) => members.iter().map(|(key, it)| key.len() + weight(it)).sum(),
            _ => 0,
        }
}

fn parse(answer: &[u8]) -> anyhow::Result<Value> {
    match answer {
        [] => Ok(Value::Null),
        _ => serde_json::from_slice(answer)
            .context("the answer is no JSON: is this the URL of a catalog?"),
    }
}

/// Reads an answer.
fn read((status, body): (StatusCode, Vec<u8>)) -> anyhow::Result<Vec<u8>> {
    if status.is_success() {
        return Ok(body);
    }
    // Refusals of tokens have another form.
    let message = serde_json::from_slice::<Value>(&body).ok().and_then(|json| {
        let text = json["error"]["message"].as_str().or(json["error_description"].as_str());
        text.map(str::to_owned)
    });
    Err(Refused { status, message: message.unwrap_or_else(|| status.to_string()) }.into())
}

/// Returns whether the same request may succeed later.
fn may_pass(error: &anyhow::Error) -> bool {
    if let Some(call) = error.downcast_ref::<CallError>() {
        return !call.is_lasting();
    }
    error.downcast_ref::<Refused>().is_none_or(|refused| {
        refused.status.is_server_error() || refused.status == StatusCode::TOO_MANY_REQUESTS
    })
}

/// Returns whether an error is an answer with this status.
pub fn is(error: &anyhow::Error, status: StatusCode) -> bool {
    error.downcast_ref::<Refused>().is_some_and(|refused| refused.status == status)
}

fn within(namespace: &Namespace) -> String {
    format!("/namespaces/{}", encode(&namespace.join(LEVELS)))
}

fn encode(text: &str) -> String {
    utf8_percent_encode(text, ENCODED).to_string()
}

/// Returns the settings of a client that follows no redirection.
fn options(access: &Access) -> Options {
    let mut options = Options::new(TIMEOUT, CA_FLAGS);
    if let Some(tls) = &access.tls {
        options.trust = Trust::Settings(Box::new(tls.clone()));
    }
    options
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::{Access, Rest, StatusCode, is};

    #[tokio::test]
    async fn a_credential_follows_no_redirection() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            drop(listener);
            let answer = "HTTP/1.1 307 Moved\r\nLocation: /other\r\nContent-Length: 0\r\n\
                          Connection: close\r\n\r\n";
            stream.read_exact(&mut [0]).unwrap();
            stream.write_all(answer.as_bytes()).unwrap();
            let _ = stream.read_to_end(&mut Vec::new());
        });

        let access = Access { credential: Some("id:secret".to_owned()), ..Access::default() };
        let error = Rest::connect(&url, "", &access).await.err().unwrap();
        assert!(is(&error, StatusCode::TEMPORARY_REDIRECT), "{error:#}");
    }
}
