//! The HTTP client for all services outside of the cluster: object stores and their token services,
//! identity providers, receivers, engines and other catalogs. `docs/operate/network.md` describes
//! its settings.

mod error;
mod proxies;
mod store;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

pub use error::CallError;
use http_body_util::BodyExt;
use object_store::client::{HttpError, HttpRequest, HttpResponse, HttpResponseBody, HttpService};
use proxies::Proxies;
pub use proxies::is_loopback;
use reqwest::redirect::Policy;
use reqwest::{Certificate, ClientBuilder, Method, Proxy, RequestBuilder, StatusCode, Url};
use tokio::sync::OnceCell;

/// The usual time limit for a connection, with its proxy and TLS.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which a client that sends only once keeps an unused connection. Servers close theirs
/// after two seconds or more, and a request that meets such a close has an unknown outcome.
const IDLE_MAX: Duration = Duration::from_secs(1);
/// Maximum number of redirections of one request.
const REDIRECTS_MAX: usize = 10;
/// The headers with which a repeated write would be refused because the first one has succeeded.
const CONDITIONS: [&str; 3] = ["if-none-match", "if-match", "x-goog-if-generation-match"];

/// The CAs whose certificates a client accepts.
#[derive(Clone)]
pub enum Trust {
    /// The client trusts the machine's CAs and the listed CAs.
    Machine(Vec<Certificate>),
    /// The client trusts only the listed CAs.
    Only(Vec<Certificate>),
    /// The TLS settings name the CAs, and may also contain the client's certificate.
    Settings(Box<rustls::ClientConfig>),
}

/// The settings of a [`Client`].
#[derive(Clone)]
pub struct Options {
    /// The accepted CAs.
    pub trust: Trust,
    /// Time limit for a connection.
    pub connect_timeout: Duration,
    /// False if a redirection is the answer.
    pub follows_redirects: bool,
    /// True if no request is repeated once a byte of it has left, whatever its method is.
    pub sends_once: bool,
    /// Time limit for a request with its answer.
    pub timeout: Duration,
    /// The setting that errors name as the place for a private CA.
    pub ca_setting: String,
    /// The proxies for outgoing requests, by default those of the environment.
    pub proxies: Arc<Proxies>,
    /// The further settings of an object store. `None` for any other server.
    pub store: Option<store::Settings>,
}

impl Options {
    /// Creates settings with the CAs of the machine and the proxies of the environment. `timeout`
    /// limits a request with its answer. Errors name `ca_setting` as the place for a private CA.
    pub fn new(timeout: Duration, ca_setting: &str) -> Self {
        Self {
            trust: Trust::Machine(Vec::new()),
            connect_timeout: CONNECT_TIMEOUT,
            follows_redirects: false,
            sends_once: false,
            timeout,
            ca_setting: ca_setting.to_owned(),
            proxies: Arc::new(Proxies::of(|name| std::env::var(name).ok())),
            store: None,
        }
    }

    /// Returns whether requests to a URL go through a proxy.
    pub fn has_proxy(&self, url: &Url) -> bool {
        self.proxies.find(url).is_some()
    }

    /// Returns the same settings without proxies.
    #[must_use]
    pub fn direct(&self) -> Self {
        Self { proxies: Arc::new(Proxies::of(|_| None)), ..self.clone() }
    }

    fn builder(&self, keeps_connections: bool) -> Result<ClientBuilder, CallError> {
        let proxies = Arc::clone(&self.proxies);
        let proxy = Proxy::custom(move |url| proxies.find(url)?.url.clone());
        let redirects =
            if self.follows_redirects { Policy::limited(REDIRECTS_MAX) } else { Policy::none() };
        let mut builder = ClientBuilder::new().user_agent("quorate").proxy(proxy);
        builder = builder.redirect(redirects);
        builder = builder.timeout(self.timeout).connect_timeout(self.connect_timeout);
        if self.sends_once {
            // With HTTP/2, the end of one connection would leave many requests in doubt.
            builder = builder.retry(reqwest::retry::never()).http1_only();
            builder = builder.pool_idle_timeout(IDLE_MAX);
        }
        if let Some(store) = &self.store {
            builder = store.tune(builder)?;
        }
        Ok(if keeps_connections { builder } else { builder.pool_max_idle_per_host(0) })
    }

    fn build(&self, keeps_connections: bool) -> Result<reqwest::Client, CallError> {
        let builder = || self.builder(keeps_connections);
        let built = match self.trust.clone() {
            Trust::Settings(tls) => builder()?.tls_backend_preconfigured(*tls).build(),
            Trust::Only(own) => builder()?.tls_certs_only(own).build(),
            Trust::Machine(own) => match builder()?.tls_certs_merge(own.clone()).build() {
                // A machine without CAs can still call services that need none of them.
                Err(_) => builder()?.tls_certs_only(own).build(),
                built => built,
            },
        };
        built.map_err(|error| {
            CallError::lasting(format!("{}; check {}", error::causes(&error), self.ca_setting))
        })
    }
}

/// A client. Clones share connections.
#[derive(Clone)]
pub struct Client {
    options: Arc<Options>,
    kept: reqwest::Client,
    /// Opens a connection for each request. If one kept connection was closed, all may be.
    fresh: Arc<OnceCell<reqwest::Client>>,
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").finish_non_exhaustive()
    }
}

impl Client {
    /// Creates a client. Reads the CAs of the machine from its disk.
    ///
    /// # Errors
    /// If a setting cannot be used.
    pub fn new(options: Options) -> Result<Self, CallError> {
        Ok(Self { kept: options.build(true)?, options: Arc::new(options), fresh: Arc::default() })
    }

    /// Begins a request for [`fetch`](Self::fetch).
    pub fn request(&self, method: Method, url: &str) -> RequestBuilder {
        self.kept.request(method, url)
    }

    /// Sends a request, and returns status and body of the answer. If the connection breaks before
    /// the answer, a request that is safe to repeat is sent once more, on a new connection.
    ///
    /// # Errors
    /// If no whole answer comes, or if it has more than `bytes_max`.
    pub async fn fetch(
        &self,
        request: RequestBuilder,
        bytes_max: usize,
    ) -> Result<(StatusCode, Vec<u8>), CallError> {
        let built = request.build().map_err(|error| CallError::invalid(&error.without_url()))?;
        let body = built.body().and_then(reqwest::Body::as_bytes).unwrap_or_default();
        let mut request = HttpRequest::new(body.to_vec().into());
        *request.method_mut() = built.method().clone();
        *request.headers_mut() = built.headers().clone();
        let uri = built.url().as_str().parse::<axum::http::Uri>();
        *request.uri_mut() = uri.map_err(|error| CallError::invalid(&error))?;
        let mut answer = self.send(built.url(), request).await?;
        let mut body = Vec::new();
        while let Some(frame) = answer.body_mut().frame().await {
            let frame = frame.map_err(|error| self.options.explain(built.url(), &error))?;
            let part = frame.into_data().unwrap_or_default();
            if body.len() + part.len() > bytes_max {
                let cause = format!("its answer has more than {bytes_max} bytes");
                return Err(self.options.refusal(built.url(), &cause));
            }
            body.extend_from_slice(&part);
        }
        Ok((answer.status(), body))
    }

    /// Sends a request to its `url`, and returns once the head of the answer has come.
    pub(crate) async fn send(
        &self,
        url: &Url,
        request: HttpRequest,
    ) -> Result<HttpResponse, CallError> {
        let options = &self.options;
        if let Some(cause) = options.store.as_ref().and_then(|store| store.objection(url)) {
            return Err(options.refusal(url, &cause));
        }
        let may_repeat = !options.sends_once && is_repeatable(&request);
        let again = may_repeat.then(|| request.clone());
        let mut answer = HttpService::call(&self.kept, request).await;
        if let Some(request) = again.filter(|_| answer.as_ref().is_err_and(error::is_broken)) {
            let fresh = self.fresh.get_or_try_init(|| async { options.build(false) }).await?;
            answer = HttpService::call(fresh, request).await;
        }
        let answer = answer.map_err(|error| options.explain(url, &error))?;
        if answer.status() == StatusCode::PROXY_AUTHENTICATION_REQUIRED {
            let cause = format!("proxy authorization required; {}", options.proxies.advice(url));
            return Err(options.refusal(url, &cause));
        }
        Ok(answer)
    }
}

#[tonic::async_trait]
impl HttpService for Client {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let url = Url::parse(&request.uri().to_string());
        let url = url.map_err(|error| CallError::invalid(&error).for_store())?;
        let answer = self.send(&url, request).await.map_err(CallError::for_store)?;
        let options = Arc::clone(&self.options);
        let explain = move |error: HttpError| options.explain(&url, &error).for_store();
        Ok(answer.map(|body| HttpResponseBody::new(body.map_err(explain))))
    }
}

/// Returns whether it does no harm if a request arrives twice.
fn is_repeatable(request: &HttpRequest) -> bool {
    match *request.method() {
        Method::GET | Method::HEAD | Method::DELETE => true,
        Method::PUT => !CONDITIONS.iter().any(|name| request.headers().contains_key(*name)),
        // S3 and Azure delete files by these requests.
        Method::POST => {
            let mut parameters = request.uri().query().unwrap_or_default().split('&');
            parameters.any(|one| ["delete", "delete=", "comp=batch"].contains(&one))
        }
        _ => false,
    }
}
