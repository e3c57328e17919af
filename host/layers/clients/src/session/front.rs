//! Undoes what a proxy does to a request, before any other part of a server sees it.
//!
//! The request gets the address of its client, so that every check, limit and log uses that one. It
//! loses the certificate of the connection, which would make all clients the proxy's user. It also
//! loses the path of the public address: an Ingress cannot remove a path, and nginx decodes the
//! names of tables when it does.

use std::net::IpAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderMap, HeaderValue};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};

use super::credentials::Peer;
use crate::config::{Config, Port, Proxies};

/// Returns the client for which `peer` sends a request, if `peer` is a proxy and names one.
pub(crate) fn forwarded(proxies: &Proxies, peer: IpAddr, headers: &HeaderMap) -> Option<IpAddr> {
    let lines = proxies.contains(peer).then(|| headers.get_all("x-forwarded-for"))?;
    proxies.client(peer, lines.into_iter().map(HeaderValue::as_bytes))
}

/// The proxies in front of an HTTP port, and its public path.
#[derive(Default)]
pub struct Front {
    proxies: Proxies,
    /// The path without the final `/`. Empty if there is none.
    path: String,
    /// Paths of the port that stay as they are, even if they begin with the public one.
    kept: Vec<String>,
}

impl Front {
    /// Takes the proxies and the public path from `config`. Paths in `kept` stay as they are.
    pub fn new(config: &Config, port: Port, kept: Vec<String>) -> Self {
        let path = config.public_url(port).map(|url| url.path().trim_end_matches('/').to_owned());
        Self { proxies: config.proxies(), path: path.unwrap_or_default(), kept }
    }

    /// Puts this step before a router. The router must have only a fallback, because axum chooses
    /// the route before a layer can change the path.
    pub fn before(self, routes: Router) -> Router {
        if self.proxies.is_empty() && self.path.is_empty() {
            return routes;
        }
        routes.layer(middleware::from_fn_with_state(Arc::new(self), pass))
    }

    /// Returns the part of a path after the public one.
    fn inner<'a>(&self, path: &'a str) -> Option<&'a str> {
        let rest = path.strip_prefix(&self.path).filter(|_| !self.path.is_empty())?;
        let is_below = rest.is_empty() || rest.starts_with('/');
        (is_below && self.kept.iter().all(|kept| kept != path)).then_some(rest)
    }
}

async fn pass(
    State(front): State<Arc<Front>>,
    ConnectInfo(peer): ConnectInfo<Peer>,
    mut request: Request,
    next: Next,
) -> Response {
    if let Some(address) = forwarded(&front.proxies, peer.address, request.headers()) {
        request.extensions_mut().insert(ConnectInfo(Peer { address, certificate: None, ..peer }));
    }
    if let Some(inner) = front.inner(request.uri().path()) {
        let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
        if inner.is_empty() {
            // The links of a page are relative, so its address must end with a slash.
            return Redirect::temporary(&format!("{}/", front.path)).into_response();
        }
        if let Ok(target) = format!("{inner}{query}").parse() {
            *request.uri_mut() = target;
        }
    }
    next.run(request).await
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use axum::body::{Body, to_bytes};
    use axum::http::Uri;
    use quorate_base::testing::settings;
    use tower::ServiceExt;

    use super::*;

    async fn echo(ConnectInfo(peer): ConnectInfo<Peer>, target: Uri) -> String {
        format!("{} {:?} {target}", peer.address, peer.certificate)
    }

    /// Returns what a handler sees of a request for the client 10.1.0.7.
    async fn seen(peer: [u8; 4], target: &str) -> String {
        let keys =
            [("trusted_proxies", "10.9.0.1"), ("public_console_url", "http://a.test/console")];
        let config = Config::from_settings(&settings(&keys)).unwrap();
        let front = Front::new(&config, Port::Http, vec!["/console/main.js".to_owned()]);
        let peer =
            Peer { address: peer.into(), certificate: Some("root".into()), is_exposed: false };
        let request = Request::builder().uri(target).header("X-Forwarded-For", "10.1.0.7");
        let request = request.extension(ConnectInfo(peer)).body(Body::empty()).unwrap();
        let answer = front.before(Router::new().fallback(echo)).oneshot(request).await.unwrap();
        String::from_utf8(to_bytes(answer.into_body(), 1024).await.unwrap().to_vec()).unwrap()
    }

    #[tokio::test]
    async fn the_client_of_a_proxy_gets_neither_its_address_nor_its_certificate() {
        assert_eq!(seen([10, 9, 0, 1], "/").await, "10.1.0.7 None /");
        assert_eq!(seen([10, 9, 0, 2], "/").await, "10.9.0.2 Some(\"root\") /");
    }

    #[tokio::test]
    async fn a_port_answers_with_and_without_its_public_path() {
        for (target, inner) in [
            ("/console/?code=a%20b", "/?code=a%20b"),
            ("/console/api/a%2Bb%1Fc", "/api/a%2Bb%1Fc"),
            ("/console/console/main.js", "/console/main.js"),
            ("/console/main.js", "/console/main.js"),
            ("/consoles/a", "/consoles/a"),
            ("/readyz", "/readyz"),
        ] {
            assert_eq!(seen([10, 9, 0, 1], target).await, format!("10.1.0.7 None {inner}"));
        }
    }
}
