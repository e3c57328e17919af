//! The formats of requests that a module sends to other services, of their answers, and of
//! webhooks that come in.
//!
//! An answer and a webhook reach the module as a job in a queue of its own. The names of those
//! queues have a dot, so no `JobQueue` can have them.

use crate::layout::queue_prefix;
use crate::{Failure, Header, codec, errors};

// These limits change outcomes, so they belong to level 10.

/// The maximum size of the body of a request, an answer or a webhook, in bytes.
pub const BODY_BYTES_MAX: usize = 256 << 10;
/// The maximum size of their headers, with the method and path of a request, in bytes.
pub const HEAD_BYTES_MAX: usize = 16 << 10;
/// The maximum size of the encoded key of a request, in bytes.
pub const KEY_BYTES_MAX: usize = 512;
/// The maximum size of the payload that waits with a request, in bytes.
pub const PAYLOAD_BYTES_MAX: usize = 4 << 10;
/// The maximum time for which a request is repeated, in hours.
pub const REPEAT_HOURS_MAX: u32 = 30 * 24;
/// The maximum number of requests of one module that wait for one receiver. A limit for the whole
/// module would let a dead receiver keep the others from getting requests.
pub const WAITING_REQUESTS_MAX: u64 = 100_000;
/// The maximum size of those requests together, in bytes.
pub const WAITING_BYTES_MAX: u64 = 1 << 30;

/// The beginning of the name of the queue in which the answers of an outbox arrive.
pub const OUTBOX_QUEUES: &str = "outbox.";
/// The beginning of the name of the queue in which the webhooks of a receiver arrive.
pub(crate) const HOOK_QUEUES: &str = "hook.";

/// An outbox, as the interface of a module lists it. The layout has the types of its keys and
/// payloads, as those of its [`queue`](Self::queue).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutboxDeclaration {
    /// The name under which requests wait.
    pub name: String,
    /// The section in the operator's file of receivers.
    pub receiver: String,
    /// The time for which a request may be repeated. With 0, it leaves at most once.
    pub repeat_hours: u32,
}
codec!(struct OutboxDeclaration { name, receiver, repeat_hours });

impl OutboxDeclaration {
    /// Returns the name of the queue of the answers.
    pub fn queue(&self) -> String {
        format!("{OUTBOX_QUEUES}{}", self.name)
    }

    /// Returns the id of the request with a key. It is also the key of its answer's job.
    pub fn request_id(&self, key: &[u8]) -> Vec<u8> {
        [&queue_prefix(&self.queue())[..], key].concat()
    }
}

/// A function that gets the webhooks of one receiver. It is no call, so no client can reach it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HookDeclaration {
    /// The section in the operator's file of receivers.
    pub receiver: String,
    /// The names of the headers that the function gets, in lower case.
    pub headers: Vec<String>,
}
codec!(struct HookDeclaration { receiver, headers });

impl HookDeclaration {
    /// Returns the name of the queue of the webhooks.
    pub fn queue(&self) -> String {
        format!("{HOOK_QUEUES}{}", self.receiver)
    }

    /// Returns the key of the job whose payload is a packed [`Webhook`].
    pub fn job_key(&self) -> Vec<u8> {
        queue_prefix(&self.queue())
    }

    /// Returns the webhook that the function gets for a request with these headers.
    pub fn webhook(&self, mut headers: Vec<Header>, body: Vec<u8>) -> Webhook {
        headers.retain(|header| self.headers.contains(&header.name));
        Webhook { headers, body }
    }
}

/// An HTTP request as a module has written it. Only the sender checks method, path and headers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutboundRequest {
    /// The method, for example `POST`.
    pub method: String,
    /// The path below the receiver's URL, with its query.
    pub path: String,
    /// The module's own headers.
    pub headers: Vec<Header>,
    /// The body.
    pub body: Vec<u8>,
}
codec!(struct OutboundRequest { method, path, headers, body });

/// A request with all that is stored for it: the argument of the import `send`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutboxEntry {
    /// The outbox, as the module declares it.
    pub outbox: OutboxDeclaration,
    /// The encoded key, which names one effect.
    pub key: Vec<u8>,
    /// The encoded value that the handler gets with the answer.
    pub payload: Vec<u8>,
    /// The request.
    pub request: OutboundRequest,
}
codec!(struct OutboxEntry { outbox, key, payload, request });

impl OutboxEntry {
    /// Returns the first part that is too large, and its limit in bytes.
    pub fn oversized_part(&self) -> Option<(&'static str, usize)> {
        let OutboundRequest { method, path, headers, body } = &self.request;
        let head_bytes = method.len() + path.len() + bytes_of(headers);
        let parts = [
            ("the key of a request", self.key.len(), KEY_BYTES_MAX),
            ("the payload of a request", self.payload.len(), PAYLOAD_BYTES_MAX),
            ("the path and headers of a request", head_bytes, HEAD_BYTES_MAX),
            ("the body of a request", body.len(), BODY_BYTES_MAX),
        ];
        let oversized = parts.into_iter().find(|(_, bytes, bytes_max)| bytes > bytes_max);
        oversized.map(|(part, _, bytes_max)| (part, bytes_max))
    }
}

/// The result of the import `send`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// The request is among the writes of the call.
    Stored,
    /// The outbox has a request with this key, or an answer whose job has not succeeded yet.
    KeyInUse,
    /// [`WAITING_REQUESTS_MAX`] or [`WAITING_BYTES_MAX`] is reached.
    Full,
}

/// The end of a request, as its handler gets it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The receiver has answered with this status.
    Status(u16, Response),
    /// The request has certainly not left the cluster, and never will.
    NotSent,
    /// The request may have taken effect. It is not sent again.
    Unknown,
}
codec!(enum Answer { 0 = Status(status, response), 1 = NotSent, 2 = Unknown });

/// The headers and the body of an answer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Response {
    /// The headers. Names are in lower case.
    pub headers: Vec<Header>,
    /// The body.
    pub body: Vec<u8>,
    /// True if headers or the end of the body are missing, because of their limits.
    pub is_truncated: bool,
}
codec!(struct Response { headers, body, is_truncated });

impl Response {
    /// Returns the value of the first header with this name, which must be in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        value_of(&self.headers, name)
    }

    /// Cuts off what exceeds the limits, so that a large answer still delivers its status.
    pub fn truncate(&mut self) {
        let sizes_before = (self.headers.len(), self.body.len());
        let mut head_bytes = 0;
        self.headers.retain(|header| {
            head_bytes += bytes_of(std::slice::from_ref(header));
            head_bytes <= HEAD_BYTES_MAX
        });
        self.body.truncate(BODY_BYTES_MAX);
        self.is_truncated |= sizes_before != (self.headers.len(), self.body.len());
    }
}

/// The payload of the job that runs the handler of an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AnswerPayload {
    /// The payload that has waited with the request.
    pub payload: Vec<u8>,
    /// The answer.
    pub answer: Answer,
    /// The time of a backup, if the history that was lost after it may have run this handler too.
    /// Only the host reads it.
    pub lost_since_us: Option<u64>,
}
codec!(struct AnswerPayload { payload, answer, lost_since_us });

/// A request that a receiver has sent to the cluster. The host has checked its signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Webhook {
    /// The headers that the hook has chosen. Most signatures do not cover them.
    pub headers: Vec<Header>,
    /// The body, as it has arrived.
    pub body: Vec<u8>,
}
codec!(struct Webhook { headers, body });

impl Webhook {
    /// Returns the value of the first header with this name, which must be in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        value_of(&self.headers, name)
    }

    /// Checks the size of body and headers.
    ///
    /// # Errors
    /// Names the limits.
    pub fn check_size(&self) -> Result<(), Failure> {
        if self.body.len() <= BODY_BYTES_MAX && bytes_of(&self.headers) <= HEAD_BYTES_MAX {
            return Ok(());
        }
        let message = format!(
            "a webhook may have a body of {BODY_BYTES_MAX} bytes, and {HEAD_BYTES_MAX} bytes in \
             the headers that its hook has chosen; send a smaller one"
        );
        Err(Failure::of(errors::TOO_LARGE, message))
    }
}

fn value_of<'h>(headers: &'h [Header], name: &str) -> Option<&'h str> {
    headers.iter().find(|header| header.name == name).map(|header| header.value.as_str())
}

/// Returns the size of headers in HTTP/1.1, so that empty ones count too.
fn bytes_of(headers: &[Header]) -> usize {
    headers.iter().map(|header| header.name.len() + header.value.len() + ": \r\n".len()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Codec;

    /// Installed modules and stored jobs contain these bytes.
    #[test]
    fn the_bytes_of_requests_answers_and_webhooks_never_change() {
        let headers = vec![Header { name: "n".into(), value: "v".into() }];
        let outbox = OutboxDeclaration { name: "o".into(), receiver: "r".into(), repeat_hours: 7 };
        assert_eq!(outbox.request_id(b"k"), b"\xffqueue:outbox.o:k");
        let (method, path) = ("GET".into(), "/".into());
        let request = OutboundRequest { method, path, headers: headers.clone(), body: vec![9] };
        let entry = OutboxEntry { outbox, key: vec![5], payload: vec![6], request };
        assert_eq!(entry.pack(), b"\x01o\x01r\x07\x01\x05\x01\x06\x03GET\x01/\x01\x01n\x01v\x01\t");

        let answer = Answer::Status(200, Response::default());
        let job = AnswerPayload { payload: vec![6], answer, lost_since_us: None };
        assert_eq!(job.pack(), [1, 6, 0, 0xc8, 1, 0, 0, 0, 0]);

        let hook = HookDeclaration { receiver: "r".into(), headers: vec!["n".into()] };
        assert_eq!(hook.job_key(), b"\xffqueue:hook.r:");
        assert_eq!(hook.webhook(headers, vec![9]).pack(), b"\x01\x01n\x01v\x01\t");
    }
}
