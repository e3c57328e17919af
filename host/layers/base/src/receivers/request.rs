//! Checks a request, and adds the receiver's address, headers and signature to it.

use anyhow::{Context, ensure};
use percent_encoding::percent_decode_str;
use reqwest::header::{ACCEPT_ENCODING, CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Method, Url};

use super::{Receiver, signatures};

/// The methods of a request. `TRACE` would echo the secrets, and `CONNECT` would lead elsewhere.
const METHODS: [&str; 6] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"];
/// The headers that each request may have, because they only describe a body or a condition. Any
/// other may make some server assume another method, path, host or account.
const USUAL_HEADERS: &str = "accept accept-language cache-control content-language content-type \
     if-match if-modified-since if-none-match if-unmodified-since prefer user-agent";
/// The headers that even the file cannot set or allow.
const RESERVED_HEADERS: [&str; 3] = [
    // These belong to the connection and the framing.
    "host connection keep-alive proxy-authorization proxy-connection te trailer \
     transfer-encoding upgrade http2-settings content-length expect",
    // A secret cannot be found in an answer that is compressed or cut into pieces.
    "accept-encoding range",
    // The sender sets these.
    "idempotency-key webhook-id webhook-timestamp webhook-signature",
];
/// Number of times that a path may be decoded on its way, by proxies and by the server.
const DECODINGS_MAX: usize = 3;

/// A request, as a module or a webhook states it.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// The method, in upper case.
    pub method: String,
    /// The rest of the URL: empty, or a path that begins with `/`, with an optional query.
    pub path: String,
    /// The names and values of the headers.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
    /// The value of `Idempotency-Key`, and of `webhook-id` in a signed request.
    pub idempotency_key: String,
}

/// A request as it goes on the wire. There is no `Debug`, because it has the receiver's secrets.
pub struct Attempt {
    /// The method.
    pub method: Method,
    /// The whole URL.
    pub url: Url,
    /// The headers of the request and of the file, with the key and the signature.
    pub headers: HeaderMap,
    /// The body.
    pub body: Vec<u8>,
}

impl Receiver {
    /// Returns the attempt for a request to this receiver, whose URL is `base`.
    pub(super) fn attempt(
        &self,
        base: &Url,
        request: Request,
        now_us: i64,
    ) -> anyhow::Result<Attempt> {
        let Request { method, path, headers: wanted, body, idempotency_key: key } = request;
        ensure!(
            METHODS.contains(&method.as_str()),
            "use one of the methods {}",
            METHODS.join(", ")
        );
        let (method, url) = (Method::from_bytes(method.as_bytes())?, join(base, &path)?);

        let mut headers = self.headers.clone();
        for (name, value) in &wanted {
            let name = header_name(name)?;
            let is_taken = self.headers.keys().any(|own| with_hyphens(own) == with_hyphens(&name));
            ensure!(!is_taken, "receivers_file sets the header {name}; leave it out");
            let is_usual = USUAL_HEADERS.split(' ').any(|usual| usual == name.as_str());
            ensure!(
                is_usual || self.module_headers.contains(&name),
                "to allow the header, add module_headers = {name} to [{}] in receivers_file",
                self.name
            );
            let value = HeaderValue::from_bytes(value.as_bytes()).ok();
            let value =
                value.with_context(|| format!("remove the control character from {name}"))?;
            headers.try_append(name, value)?;
        }

        // The client would state no length for an empty body, and some servers insist on one.
        if body.is_empty() && [Method::POST, Method::PUT, Method::PATCH].contains(&method) {
            headers.try_insert(CONTENT_LENGTH, HeaderValue::from_static("0"))?;
        }
        // Without this header, a server may choose any compression.
        headers.try_insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"))?;
        let mut own = vec![("idempotency-key", key.clone())];
        if !self.signing_keys.is_empty() {
            own.extend(signatures::headers(&self.signing_keys, &key, now_us, &body));
        }
        for (name, value) in own {
            headers.try_insert(name, HeaderValue::try_from(value)?)?;
        }
        Ok(Attempt { method, url, headers, body })
    }
}

/// Returns the name of a header that a request or the file may set. The text may be a misplaced
/// secret, so an error has only the entry of the list that it matches.
pub(super) fn header_name(text: &str) -> anyhow::Result<HeaderName> {
    let name = HeaderName::from_bytes(text.as_bytes()).ok();
    let name = name.context("use letters, digits and - in the name of a header")?;
    let plain = with_hyphens(&name);
    for reserved in RESERVED_HEADERS.iter().flat_map(|group| group.split(' ')) {
        ensure!(plain != reserved, "the header {reserved} cannot be set; leave it out");
    }
    Ok(name)
}

/// Many servers do not tell `-`, `_` and `.` apart in the name of a header.
fn with_hyphens(name: &HeaderName) -> String {
    name.as_str().replace(['_', '.'], "-")
}

/// Returns the URL of a path below `base`. The query of `base` stays, and cannot be overridden.
fn join(base: &Url, target: &str) -> anyhow::Result<Url> {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    ensure!(path.is_empty() || path.starts_with('/'), "begin the path with /, and name no host");
    let has_fragment = target.contains('#');
    ensure!(!has_fragment && !target.contains(char::is_control), "percent-encode the path");
    check_segments(path)?;

    let (mut url, prefix) = (base.clone(), base.path().trim_end_matches('/'));
    if !path.is_empty() {
        url.set_path(&format!("{prefix}{path}"));
    }
    if !query.is_empty() {
        url.set_query(Some(query));
        let is_taken =
            |name: &str| base.query_pairs().any(|(own, _)| own.eq_ignore_ascii_case(name));
        let overrides = url.query_pairs().any(|(name, _)| is_taken(&name));
        ensure!(
            !overrides,
            "the url in receivers_file sets a parameter of the query; leave it out"
        );
        if let Some(own) = base.query() {
            url.set_query(Some(&format!("{own}&{query}")));
        }
    }

    // The library has normalised the URL, so only this check covers the path that is sent.
    let rest = url.path().strip_prefix(prefix);
    let is_below = rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    ensure!(is_below && url.origin() == base.origin(), "use a path below the receiver's url");
    Ok(url)
}

/// Refuses a path that a server may take for a way up or to another host, once it has decoded it.
fn check_segments(path: &str) -> anyhow::Result<()> {
    let mut decoded = path.to_owned();
    for _ in 0..DECODINGS_MAX {
        decoded = percent_decode_str(&decoded).decode_utf8_lossy().into_owned();
    }

    // Some servers ignore the blanks around a segment, and its rest from one of these signs on.
    let is_dots = |segment: &str| {
        segment.split([';', '?', '#']).next().is_some_and(|name| matches!(name.trim(), "." | ".."))
    };
    let is_odd = decoded.starts_with("//")
        || decoded.contains(|c: char| c == '\\' || c.is_control())
        || decoded.split('/').any(is_dots);
    ensure!(!is_odd, "use a path without the segments . and .., a leading //, or a backslash");
    Ok(())
}
