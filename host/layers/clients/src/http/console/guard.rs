//! Keeps other sites away from the console, and other sites' content out of it.
//!
//! The console has no cookie. But a browser is `root` in an open cluster, and may have a
//! certificate or a password that it sends by itself. So a `POST` needs a media type that a browser
//! only sends to another origin if that agrees, and only the pages of frontends get that agreement.
//! They need it to go on at another frontend when their own one is lost.

use std::net::IpAddr;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS,
    ACCESS_CONTROL_MAX_AGE, CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, ORIGIN,
    REFERRER_POLICY, VARY, X_CONTENT_TYPE_OPTIONS, X_FRAME_OPTIONS,
};
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use super::calls::failed;
use crate::http::Services;
use crate::session::credentials::Peer;
use crate::session::web;
use crate::types::Frontend;

/// The Content-Security-Policy, which the addresses of the siblings complete.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'; connect-src 'self'";
/// The headers of every answer.
const HEADERS: [(HeaderName, &str); 7] = [
    (X_FRAME_OPTIONS, "DENY"),
    (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (REFERRER_POLICY, "same-origin"),
    (VARY, "Origin"),
    (
        ACCESS_CONTROL_ALLOW_HEADERS,
        "Authorization, Content-Type, Idempotency-Key, Idempotency-Floor, Quorate-Order",
    ),
    (ACCESS_CONTROL_EXPOSE_HEADERS, "Quorate-Outcome, Quorate-Position"),
    (ACCESS_CONTROL_MAX_AGE, "600"),
];
/// The media types of requests with a body. No form can have them.
const MEDIA_TYPES: [&str; 2] = ["application/json", "application/wasm"];

/// The addresses of all frontends, as `host:port`, if a browser has called this frontend by one of
/// them. Empty behind a load balancer or a tunnel, where they may mean other machines.
#[derive(Clone)]
pub(super) struct Siblings(pub Vec<String>);

/// Runs a request unless it may come from another site, and adds the headers to the answer.
pub(super) async fn check(
    State(services): Services,
    ConnectInfo(peer): ConnectInfo<Peer>,
    mut request: Request,
    next: Next,
) -> Response {
    if let Some(reason) = web::refusal(&*services, peer.address, request.headers()) {
        return failed(StatusCode::FORBIDDEN, &reason);
    }
    let registered = services.status().registered;
    let frontends = registered.iter().map(|(_, frontend)| frontend);
    let siblings = siblings(frontends, text(request.headers(), &HOST));
    let policy = siblings.iter().fold(POLICY.to_owned(), |policy, one| policy + " " + one);
    let origin = request.headers().get(ORIGIN);
    let agreed = origin.filter(|origin| is_among(origin, &siblings)).cloned();
    let mut response = if request.method() == Method::OPTIONS {
        StatusCode::NO_CONTENT.into_response()
    } else if request.method() == Method::POST && !has_own_media_type(request.headers()) {
        let reason = format!("the Content-Type must be {}", MEDIA_TYPES.join(" or "));
        failed(StatusCode::UNSUPPORTED_MEDIA_TYPE, &reason)
    } else {
        request.extensions_mut().insert(Siblings(siblings));
        next.run(request).await
    };
    let headers = response.headers_mut();
    let policy = HeaderValue::try_from(policy).unwrap_or(HeaderValue::from_static(POLICY));
    headers.insert(CONTENT_SECURITY_POLICY, policy);
    for (name, value) in HEADERS {
        headers.insert(name, HeaderValue::from_static(value));
    }
    if let Some(origin) = agreed {
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    }
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    response
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> &'a str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn has_own_media_type(headers: &HeaderMap) -> bool {
    let media_type = text(headers, &CONTENT_TYPE).split(';').next().unwrap_or_default();
    MEDIA_TYPES.contains(&media_type.trim())
}

fn is_among(origin: &HeaderValue, addresses: &[String]) -> bool {
    let page = origin.to_str().ok().and_then(web::authority_of_origin);
    page.is_some_and(|page| addresses.contains(&page))
}

/// Returns the content of [`Siblings`] for a request to the address `called`.
fn siblings<'a>(frontends: impl Iterator<Item = &'a Frontend>, called: &str) -> Vec<String> {
    let address = |frontend: &Frontend| {
        let is_here = frontend.host.parse::<IpAddr>().is_ok_and(|host| host.is_loopback());
        let host = match is_here && called.starts_with("localhost:") {
            true => "localhost".to_owned(),
            false => frontend.host.to_ascii_lowercase(),
        };
        // A policy cannot name other hosts, such as IPv6 addresses.
        let is_plain = host.chars().all(|c| c.is_ascii_alphanumeric() || c == '.' || c == '-');
        (is_plain && frontend.ports.http != 0).then(|| format!("{host}:{}", frontend.ports.http))
    };
    let all: Vec<String> = frontends.filter_map(address).collect();
    if all.iter().any(|address| address == called) { all } else { Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::FrontendKind;

    fn known(registered: &[(&str, u16)], called: &str) -> Vec<String> {
        let frontend = |&(host, port): &(&str, u16)| {
            let mut frontend = Frontend::new(FrontendKind::Follower, host, 9010);
            frontend.ports.http = port;
            frontend
        };
        let frontends: Vec<Frontend> = registered.iter().map(frontend).collect();
        siblings(frontends.iter(), called)
    }

    #[test]
    fn a_page_learns_the_other_frontends_only_if_it_calls_its_own_by_the_registered_address() {
        let registered =
            [("FE1", 8030), ("10.0.0.2", 8030), ("fd00::3", 8030), ("a; b", 8030), ("fe5", 0)];
        assert_eq!(known(&registered, "fe1:8030"), ["fe1:8030", "10.0.0.2:8030"]);
        for called in ["balancer:8030", "localhost:8030", "fe1:8031", ""] {
            assert!(known(&registered, called).is_empty(), "{called}");
        }
        let here = [("127.0.0.1", 8030), ("127.0.0.1", 8031)];
        assert_eq!(known(&here, "localhost:8031"), ["localhost:8030", "localhost:8031"]);
    }

    #[test]
    fn only_pages_of_frontends_get_the_agreement_to_call() {
        let frontends = ["localhost:8030".to_owned()];
        for (origin, is_agreed) in [
            ("http://localhost:8030", true),
            ("https://localhost:8030", true),
            ("http://localhost:3000", false),
            ("http://localhost:8030.example", false),
            ("null", false),
        ] {
            let found = is_among(&HeaderValue::from_static(origin), &frontends);
            assert_eq!(found, is_agreed, "{origin}");
        }
    }

    #[test]
    fn no_form_can_send_a_statement() {
        for (media_type, is_taken) in [
            ("application/json; charset=utf-8", true),
            ("text/plain; application/json", false),
            ("application/x-www-form-urlencoded", false),
            ("multipart/form-data", false),
            ("", false),
        ] {
            let headers = [(CONTENT_TYPE, HeaderValue::from_static(media_type))];
            let found = has_own_media_type(&HeaderMap::from_iter(headers));
            assert_eq!(found, is_taken, "{media_type}");
        }
    }
}
