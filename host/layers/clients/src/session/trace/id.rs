//! The id by which people find a request in answers and logs.

use std::fmt;
use std::sync::Arc;

use axum::http::{HeaderMap, HeaderName, HeaderValue};

const HEADER: HeaderName = HeaderName::from_static("x-request-id");
/// Maximum length of a client's id, in bytes. Each line about the request repeats the id.
pub(super) const ID_BYTES_MAX: usize = 128;
/// The signs that an id may have beside letters and digits. None ends a field of a log.
const SIGNS: &[u8] = b"-_.:;/+=@";

/// The id of a request. Clients can choose and repeat it, so nothing may be decided by it. The
/// [`RequestId`](crate::types::RequestId) of a command has nothing to do with it.
#[derive(Debug, Clone)]
pub(crate) enum QueryId {
    /// Is shown as a UUID.
    Random(u128),
    Text(Arc<str>),
}

impl QueryId {
    pub fn random() -> Self {
        Self::Random(rand::random())
    }

    /// Returns the id in `X-Request-ID`, unless it is too long or has other signs.
    pub(super) fn of_client(headers: &HeaderMap) -> Option<Self> {
        let id = headers.get(HEADER)?.to_str().ok()?;
        let fits = (1..=ID_BYTES_MAX).contains(&id.len())
            && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || SIGNS.contains(&byte));
        fits.then(|| Self::Text(id.into()))
    }

    /// Returns the trace id of a valid `traceparent` (W3C Trace Context).
    pub(super) fn of_traceparent(headers: &HeaderMap) -> Option<Self> {
        let mut parts = headers.get("traceparent")?.to_str().ok()?.split('-');
        let is_digit = |byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        let mut hex =
            |digits| parts.next().filter(|it| it.len() == digits && it.bytes().all(is_digit));
        let is_set = |part: &&str| part.bytes().any(|byte| byte != b'0');
        let version = hex(2).filter(|version| *version != "ff")?;
        let trace = hex(32).filter(is_set)?;
        let _span = hex(16).filter(is_set)?;
        let _flags = hex(2)?;
        // Later versions may add parts.
        (version != "00" || parts.next().is_none()).then(|| Self::Text(trace.into()))
    }

    /// Returns the id of a request in the stream that has this id.
    pub fn part(&self, number: u64) -> Self {
        Self::Text(format!("{self}.{number}").into())
    }

    /// Adds the id to an answer, unless a module has set that header itself.
    pub fn add_to(&self, headers: &mut HeaderMap) {
        if let Ok(value) = HeaderValue::try_from(self.to_string()) {
            headers.entry(HEADER).or_insert(value);
        }
    }
}

impl fmt::Display for QueryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hex = match self {
            Self::Text(text) => return f.write_str(text),
            Self::Random(id) => format!("{id:032x}"),
        };
        write!(f, "{}-{}-{}-{}-{}", &hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..])
    }
}
