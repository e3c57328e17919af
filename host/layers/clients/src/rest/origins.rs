//! Lets the web pages in `allowed_origins` call this port from a browser (CORS).
//!
//! The browser may not add cookies or a remembered password, so a page has only the login that it
//! sends itself. Other pages can read no answer, and change nothing.

use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
    ACCESS_CONTROL_REQUEST_METHOD, AUTHORIZATION, HOST, ORIGIN, VARY,
};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method};
use quorate_wire::Header;

use crate::config::Config;
use crate::session::{FrontendServices, HttpReply, web};

/// The seconds for which a browser may remember the answer to a preflight.
const PREFLIGHT_SECONDS: &str = "600";

/// Refuses a `POST` that a page of another origin has sent without a preflight, for example from
/// another port of this machine. A page that reaches this port through its own server passes.
pub(super) fn refusal_of_unlisted(config: &Config, request: &Parts) -> Option<String> {
    let text = |name: &str| request.headers.get(name)?.to_str().ok();
    let page = text(ORIGIN.as_str()).filter(|_| request.method == Method::POST)?;
    let authority = web::authority_of_origin(page)?;
    let host = web::host(&authority)?;
    let is_own = text(HOST.as_str()) == Some(authority.as_str())
        || text("sec-fetch-site") == Some("same-origin")
        || config.http_hosts.iter().any(|it| it.trim_end_matches('.').eq_ignore_ascii_case(&host));
    // A page of another origin can send a token only after a preflight.
    let has_token = text(AUTHORIZATION.as_str()).is_some_and(|it| it.starts_with("Bearer "));
    (!is_own && !has_token).then(|| {
        let page = page.escape_default();
        format!("the request comes from the web page '{page}'; add that page to allowed_origins")
    })
}

/// The origin of a request, which `allowed_origins` has.
pub(super) struct AllowedOrigin(HeaderValue);

impl AllowedOrigin {
    pub fn of(services: &dyn FrontendServices, headers: &HeaderMap) -> Option<Self> {
        let origin = headers.get(ORIGIN)?;
        services.config().allows_origin(origin.to_str().ok()?).then(|| Self(origin.clone()))
    }

    /// Returns the headers that are left to check.
    pub fn removed_from(headers: &HeaderMap) -> HeaderMap {
        let mut rest = headers.clone();
        rest.remove(ORIGIN);
        rest
    }

    /// Lets the page read an answer with all its headers, also an error.
    pub fn share(self, headers: &mut HeaderMap) {
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, self.0);
        headers.append(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("*"));
        headers.append(VARY, HeaderValue::from_static("origin"));
    }
}

/// Answers the question with which a browser begins. The question never has a login.
pub(super) fn preflight(request: &Parts) -> Option<HttpReply> {
    let asked = |name| request.headers.get(name).and_then(|value| value.to_str().ok());
    let method =
        asked(ACCESS_CONTROL_REQUEST_METHOD).filter(|_| request.method == Method::OPTIONS)?;
    let header =
        |name: HeaderName, value: &str| Header { name: name.to_string(), value: value.into() };
    let headers = vec![
        header(ACCESS_CONTROL_ALLOW_METHODS, method),
        header(ACCESS_CONTROL_ALLOW_HEADERS, asked(ACCESS_CONTROL_REQUEST_HEADERS).unwrap_or("")),
        header(ACCESS_CONTROL_MAX_AGE, PREFLIGHT_SECONDS),
    ];
    Some(HttpReply { status: 204, headers, body: Vec::new() })
}
