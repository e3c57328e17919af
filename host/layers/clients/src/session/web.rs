//! Connections, access and answers of HTTP clients, for all HTTP servers.
//!
//! A client is admitted by its address, as with MySQL and gRPC. Then it logs in: see
//! [`credentials`](super::credentials).
//!
//! A web page open in a browser on a trusted machine must not use a frontend. Its requests come
//! from a trusted address, but a browser names the page in them:
//!
//! - The page could let its own host name resolve to the address of this frontend, and then read
//!   the answers (DNS rebinding). Such requests contain that name in the header `Host`.
//! - The page could send requests that change something, without reading the answers. Such requests
//!   contain the page's own address in the header `Origin`.
//!
//! So a request is only answered if both headers contain known names of a frontend.

mod answer;
mod dispatch;
mod openapi;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::connect_info::Connected;
use axum::http::header::{HOST, ORIGIN};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue};
use axum::serve::IncomingStream;
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use reqwest::Url;
use tokio::net::TcpListener;

pub(crate) use self::dispatch::{Replied, dispatch, response_of};
use super::credentials::Peer;
use super::{FrontendServices, incoming, incoming_within};
use crate::config::networks::Trusted;
use crate::config::{Config, Port};
use crate::incoming::{Connection, ConnectionLimits};
use crate::security::Tls;

/// The headers of Server-Sent Events. A proxy holds events back until its buffer is full if it may
/// compress them, and nginx also does without its own header.
pub(crate) const EVENT_STREAM_HEADERS: [(&str, &str); 3] = [
    ("content-type", "text/event-stream"),
    ("cache-control", "no-store, no-transform"),
    ("x-accel-buffering", "no"),
];

/// Accepts the connections of one port for axum, within the limits of the frontend.
pub struct Listener {
    address: io::Result<SocketAddr>,
    incoming: BoxStream<'static, io::Result<Connection>>,
}

impl Listener {
    /// Creates the listener of a port.
    pub fn new(listener: TcpListener, services: &Arc<dyn FrontendServices>, port: Port) -> Self {
        let address = listener.local_addr();
        Self { address, incoming: incoming(listener, services, port).boxed() }
    }

    /// Works as [`new`](Self::new), also before the frontend has services.
    pub fn within(
        listener: TcpListener,
        trusted: Trusted,
        limits: Arc<ConnectionLimits>,
        tls: (Arc<Tls>, Port),
    ) -> Self {
        let address = listener.local_addr();
        Self { address, incoming: incoming_within(listener, trusted, limits, tls).boxed() }
    }
}

impl axum::serve::Listener for Listener {
    type Io = Connection;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Connection, SocketAddr) {
        loop {
            match self.incoming.next().await {
                Some(Ok(connection)) => {
                    let peer = connection.peer();
                    return (connection, peer);
                }
                Some(Err(error)) => crate::logging::warn!(%error, "cannot accept a connection"),
                None => std::future::pending().await,
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        match &self.address {
            Ok(address) => Ok(*address),
            Err(error) => Err(error.kind().into()),
        }
    }
}

/// Gives handlers the other side of the connection.
impl Connected<IncomingStream<'_, Listener>> for Peer {
    fn connect_info(stream: IncomingStream<'_, Listener>) -> Self {
        let connection = stream.io();
        let is_exposed = connection.is_exposed();
        Self { is_exposed, ..Self::new(connection.peer(), connection.certificate()) }
    }
}

/// Returns the reason why a client has no access, or `None` if its request may be answered.
pub fn refusal(
    services: &dyn FrontendServices,
    peer: IpAddr,
    headers: &HeaderMap,
) -> Option<String> {
    let is_registered = |host: &str| {
        let registered = services.status().registered;
        registered.iter().any(|(_, frontend)| frontend.host.eq_ignore_ascii_case(host))
    };
    if let Some(reason) = services.sessions().refusal(peer) {
        return Some(reason);
    }
    check(&services.config(), is_registered, peer, headers)
}

/// Returns the reason why a request is refused. `is_registered` returns whether a frontend is
/// registered with a host name.
fn check(
    config: &Config,
    is_registered: impl Fn(&str) -> bool,
    peer: IpAddr,
    headers: &HeaderMap,
) -> Option<String> {
    if let Some(reason) = config.trusted.refusal(peer) {
        return Some(reason);
    }
    let is_named = |host: &str| {
        let is_same = |known: &str| known.trim_end_matches('.').eq_ignore_ascii_case(host);
        is_same("localhost")
            || is_same(&config.frontend_address)
            || config.http_hosts.iter().any(|known| is_same(known))
            || is_registered(host)
    };
    let address = |host: &str| host.parse::<IpAddr>().ok();
    // A page can make its own host name lead to this frontend, but not an IP address.
    let is_known = |host: String| address(&host).is_some() || is_named(&host);
    // A page of another site can be at an IP address, so only addresses of trusted machines count.
    let is_ours = |host: String| {
        address(&host).is_some_and(|address| config.trusted.admits(address)) || is_named(&host)
    };
    let text = |value: &HeaderValue| value.to_str().unwrap_or_default().to_owned();
    // Every browser sends the first header. An HTTP/1.0 client may omit it.
    let named = headers.get(HOST).map(text);
    if let Some(named) = named.filter(|named| !host(named).is_some_and(is_known)) {
        return Some(format!(
            "the request is for the host '{}', which is not a frontend of this cluster: use the \
             address of this frontend, or add the name to http_hosts",
            named.escape_default()
        ));
    }
    let page = headers.get(ORIGIN).map(text);
    let of_page = |page: &str| host(&authority_of_origin(page)?);
    if let Some(page) = page.filter(|page| !of_page(page).is_some_and(is_ours)) {
        return Some(format!(
            "the request comes from the web page '{}', whose host is not a frontend of this \
             cluster: add the host to http_hosts if the page may use the cluster, or the page to \
             allowed_origins if it calls modules",
            page.escape_default()
        ));
    }
    None
}

/// Returns the host and the port of an `Origin` header, as a `Host` header has them. Returns `None`
/// for a spelling that no browser sends, so that the parser's tolerance admits no further page.
pub(crate) fn authority_of_origin(origin: &str) -> Option<String> {
    let url = Url::parse(origin).ok()?;
    let host = url.host_str()?;
    let with_port = url.port_or_known_default().map(|port| format!("{host}:{port}"));
    let mut spellings = with_port.into_iter().chain([host.to_owned()]);
    spellings.find(|authority| origin == format!("{}://{authority}", url.scheme()))
}

/// Returns the host of a `Host` header, without port, brackets and final dot.
pub(crate) fn host(named: &str) -> Option<String> {
    let authority: Authority = named.parse().ok()?;
    let host = authority.host();
    let plain = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    Some(plain.trim_end_matches('.').to_owned())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use axum::http::HeaderName;
    use quorate_base::testing::settings;

    use super::*;

    fn refused(config: &Config, peer: &str, headers: &[(HeaderName, &str)]) -> Option<String> {
        let headers = headers.iter().map(|(name, value)| (name.clone(), value.parse().unwrap()));
        let headers = HeaderMap::from_iter(headers);
        check(config, |host| host == "fe2.example", peer.parse().unwrap(), &headers)
    }

    fn config(pairs: &[(&str, &str)]) -> Config {
        Config::from_settings(&settings(pairs)).unwrap()
    }

    #[test]
    fn only_trusted_addresses_have_access() {
        let some = config(&[("trusted_networks", "10.1.4.0/24")]);
        let host = [(HOST, "10.1.3.11:8030")];
        assert!(refused(&some, "203.0.113.9", &host).is_some());
        assert_eq!(refused(&some, "10.1.4.9", &host), None);
        assert_eq!(refused(&some, "127.0.0.1", &host), None);
    }

    #[test]
    fn a_page_that_rebinds_its_name_to_a_frontend_reads_nothing() {
        let some = config(&[("http_hosts", "lb.example; quorate.example")]);
        for (host, answered) in [
            ("evil.example", false),
            ("evil.example:8030", false),
            ("localhost.evil.example", false),
            ("", false),
            ("fe2.example:8030", true),
            ("LB.example:8030", true),
            ("quorate.example.", true),
            ("127.0.0.1:8030", true),
            ("[::1]:8030", true),
            ("LOCALHOST", true),
        ] {
            let refused = refused(&some, "127.0.0.1", &[(HOST, host)]);
            assert_eq!(refused.is_none(), answered, "{host}");
        }
        assert_eq!(refused(&some, "127.0.0.1", &[]), None, "a client of HTTP/1.0");
    }

    #[test]
    fn a_page_of_another_site_changes_nothing() {
        let ours = [("http_hosts", "console.example"), ("trusted_networks", "10.1.4.0/24")];
        let some = config(&ours);
        for (page, answered) in [
            ("http://203.0.113.9", false),
            ("http://203.0.113.9:8181", false),
            ("http://[2001:db8::9]", false),
            ("http://10.1.4.9:3000", true),
            ("https://evil.example", false),
            ("https://evil.example:8181", false),
            ("null", false),
            ("", false),
            ("http://localhost:3000", true),
            ("http://127.0.0.1:8181", true),
            ("https://console.example", true),
            ("https://console.example:443", true),
            ("http://[::1]:3000", true),
            ("tauri://localhost", true),
            ("http://127.1", false),
            ("http://evil.example@localhost", false),
            ("http://localhost/page", false),
        ] {
            let headers = [(HOST, "localhost:8181"), (ORIGIN, page)];
            assert_eq!(refused(&some, "127.0.0.1", &headers).is_none(), answered, "{page}");
        }
    }

    #[test]
    fn the_host_of_a_request_has_no_port_and_no_brackets() {
        for (named, expected) in [
            ("fe1.example:8030", Some("fe1.example")),
            ("fe1.example.", Some("fe1.example")),
            ("[fd00::1]:8030", Some("fd00::1")),
            ("10.0.0.1", Some("10.0.0.1")),
            ("", None),
            ("a b", None),
        ] {
            assert_eq!(host(named).as_deref(), expected, "{named}");
        }
    }
}
