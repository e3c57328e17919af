//! Makes one attempt at a request, and removes the receiver's secrets from its outcome.

use std::time::{Duration, UNIX_EPOCH};

use encoding_rs::Encoding;

use super::{Receiver, Request, Transport};

/// Maximum size of an answer's body, in bytes.
pub const ANSWER_BODY_BYTES_MAX: usize = 256 << 10;
/// Maximum size of the names and values of an answer's headers, in bytes.
pub const ANSWER_HEADERS_BYTES_MAX: usize = 8 << 10;
/// These encodings leave a body as it is. Some servers state their character set as one.
const PLAIN_ENCODINGS: [&str; 5] = ["", "identity", "chunked", "utf-8", "utf8"];
/// The longest pause that a receiver can ask for.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(3600);

/// The outcome of one attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SendOutcome {
    /// The receiver has answered, with any status. A redirection is an answer too.
    Answered(Answer),
    /// The receiver has certainly got nothing.
    NotSent {
        /// The cause and the remedy.
        reason: String,
        /// True if the request itself is refused, so that a further attempt is of no use.
        is_invalid: bool,
    },
    /// The receiver may have acted.
    Unknown {
        /// The cause and the remedy.
        reason: String,
    },
}

/// The answer of a receiver.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Answer {
    /// The status.
    pub status: u16,
    /// The headers that fit into [`ANSWER_HEADERS_BYTES_MAX`], with names in lower case.
    pub headers: Vec<(String, String)>,
    /// The body. It is `None` if it has broken off, exceeds [`ANSWER_BODY_BYTES_MAX`], or is
    /// compressed or in an unknown character set.
    pub body: Option<Vec<u8>>,
    /// True if the body has broken off, so that another attempt may get it.
    pub is_broken_off: bool,
    /// True if a header did not fit.
    pub lacks_headers: bool,
    /// The pause that `Retry-After` asks for, up to an hour. [`Receiver::send`] sets it.
    pub retry_after: Option<Duration>,
}

impl Receiver {
    /// Sends a request at most once. The outcome has none of the receiver's secrets. `now_us` is
    /// the wall clock. If the future is dropped, the receiver may have acted.
    pub async fn send(
        &self,
        transport: &dyn Transport,
        request: Request,
        now_us: i64,
    ) -> SendOutcome {
        let Some(base) = &self.url else {
            let reason = format!("add url to [{}] in receivers_file", self.name);
            return SendOutcome::NotSent { reason, is_invalid: false };
        };
        let outcome = match self.attempt(base, request, now_us) {
            Ok(attempt) => transport.exchange(self, attempt).await,
            Err(error) => SendOutcome::NotSent { reason: format!("{error:#}"), is_invalid: true },
        };

        match outcome {
            SendOutcome::Answered(answer) => SendOutcome::Answered(self.cleaned(answer, now_us)),
            SendOutcome::NotSent { reason, is_invalid } => {
                SendOutcome::NotSent { reason: self.secrets.hide(&reason), is_invalid }
            }
            SendOutcome::Unknown { reason } => {
                SendOutcome::Unknown { reason: self.secrets.hide(&reason) }
            }
        }
    }

    fn cleaned(&self, answer: Answer, now_us: i64) -> Answer {
        let asked = answer.headers.iter().find(|(name, _)| name == "retry-after");
        let retry_after = asked.and_then(|(_, value)| pause(value, now_us));

        // A header is left out whole, because the start of a secret might not be recognised.
        let hidden = |text: &str| {
            String::from_utf8_lossy(&self.without_secrets(text.as_bytes())).into_owned()
        };
        let (mut headers, mut room) = (Vec::new(), ANSWER_HEADERS_BYTES_MAX);
        for (name, value) in &answer.headers {
            let (name, value) = (hidden(name), hidden(value));
            if let Some(rest) = room.checked_sub(name.len() + value.len()) {
                room = rest;
                headers.push((name, value));
            }
        }

        let is_opaque = answer.headers.iter().any(|(name, value)| is_opaque(name, value));
        let body = match answer.body {
            Some(body) if body.is_empty() || !is_opaque => Some(self.without_secrets(&body)),
            _ => None,
        };
        let lacks_headers = headers.len() < answer.headers.len();
        Answer { headers, body, lacks_headers, retry_after, ..answer }
    }
}

/// Returns whether a header announces a body in which no secret can be found.
fn is_opaque(name: &str, value: &str) -> bool {
    let value = value.to_ascii_lowercase();
    match name {
        "content-encoding" | "transfer-encoding" => !PLAIN_ENCODINGS.contains(&value.as_str()),
        // The character sets of the web have the letters of ASCII, but EBCDIC has others.
        "content-type" => value.split("charset=").skip(1).any(|rest| {
            let label = rest.split(';').next().unwrap_or_default().trim_matches(['"', ' ']);
            label != "binary" && Encoding::for_label(label.as_bytes()).is_none()
        }),
        _ => false,
    }
}

/// Reads a `Retry-After`, which has seconds or a date.
fn pause(value: &str, now_us: i64) -> Option<Duration> {
    let pause = match value.parse::<u64>() {
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => {
            let date = httpdate::parse_http_date(value).ok()?.duration_since(UNIX_EPOCH).ok()?;
            date.saturating_sub(Duration::from_micros(u64::try_from(now_us).ok()?))
        }
    };
    Some(pause.min(RETRY_AFTER_MAX))
}
