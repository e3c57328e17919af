//! A client of the Iceberg REST protocol that tells apart what surely did not happen and what may
//! have happened.

use std::time::Duration;

use anyhow::Context;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{CONTENT_TYPE, HOST};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::net::TcpStream;
use tokio::time::{Interval, MissedTickBehavior, interval, timeout};

use super::CATALOG;

/// Time that the client waits for an answer by default.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
/// Minimum time between two attempts after failures.
const PAUSE: Duration = Duration::from_millis(5);

/// The reason why a request has not succeeded.
#[derive(Debug)]
pub enum Miss {
    /// Another commit was first: nothing was changed, and the request must be built anew.
    Conflict(String),
    /// Nothing was changed. A repetition may succeed.
    Unavailable(String),
    /// Nothing was changed, and a repetition would fail too.
    Refused(String),
    /// The request may have taken effect, or may still do so.
    Unknown(String),
}

/// A client with one connection. After a failure it uses the next address.
pub struct Client {
    /// The part of each path that names the catalog.
    prefix: String,
    addresses: Vec<String>,
    at: usize,
    connection: Option<SendRequest<Full<Bytes>>>,
    /// Limits how often the client tries again. It exists after the first failure.
    retries: Option<Interval>,
    answer_timeout: Duration,
    /// The number of times that a request is sent while it meets conflicts.
    attempts: usize,
    /// Further headers of each request.
    headers: Vec<(&'static str, String)>,
}

impl Client {
    /// Creates a client for the catalog `lake` at these addresses, `host:port`. Its first address
    /// is the one at position `at`.
    pub fn new(addresses: Vec<String>, at: usize) -> Self {
        Self::with_prefix(&format!("/v1/{CATALOG}"), addresses, at)
    }

    /// Works like [`new`](Self::new), with another beginning for all paths.
    pub fn with_prefix(prefix: &str, addresses: Vec<String>, at: usize) -> Self {
        let at = at % addresses.len();
        Self {
            prefix: prefix.to_owned(),
            addresses,
            at,
            connection: None,
            retries: None,
            answer_timeout: ANSWER_TIMEOUT,
            attempts: 1,
            headers: Vec::new(),
        }
    }

    /// Sets the time that the client waits for an answer.
    pub fn with_timeout(self, answer_timeout: Duration) -> Self {
        Self { answer_timeout, ..self }
    }

    /// Sends each request up to this number of times while it meets conflicts, for a catalog in
    /// which commits to different tables compete.
    pub fn with_attempts(self, attempts: usize) -> Self {
        Self { attempts, ..self }
    }

    /// Sets further headers for the next requests, instead of those of an earlier call.
    pub fn set_headers(&mut self, headers: Vec<(&'static str, String)>) {
        self.headers = headers;
    }

    /// Sends a request and returns the answer, or null if it has no body. `path` is the part
    /// behind the prefix, for example `/namespaces`.
    ///
    /// # Errors
    /// The outcome, as clients of the specification understand the status code.
    pub async fn call(
        &mut self,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Value, Miss> {
        let body = body.map_or_else(Bytes::new, |body| body.to_string().into());
        let answer = self.send(method, path, body).await?;
        let answer = if answer.is_empty() { b"null" } else { &answer[..] };
        serde_json::from_slice(answer).map_err(|error| Miss::Unknown(error.to_string()))
    }

    /// Works like [`call`](Self::call), with texts instead of values.
    ///
    /// # Errors
    /// As for [`call`](Self::call).
    pub async fn send(&mut self, method: &str, path: &str, body: Bytes) -> Result<Bytes, Miss> {
        let mut answer = self.attempt(method, path, body.clone()).await;
        for _ in 1..self.attempts {
            let Err(Miss::Conflict(_)) = answer else { break };
            answer = self.attempt(method, path, body.clone()).await;
        }
        if let Err(Miss::Unavailable(_) | Miss::Unknown(_)) = answer {
            self.connection = None;
            self.at = (self.at + 1) % self.addresses.len();
            let retries = self.retries.get_or_insert_with(|| {
                let mut retries = interval(PAUSE);
                retries.set_missed_tick_behavior(MissedTickBehavior::Delay);
                retries
            });
            retries.tick().await;
        }
        answer
    }

    async fn attempt(&mut self, method: &str, path: &str, body: Bytes) -> Result<Bytes, Miss> {
        let unsent = |error: anyhow::Error| Miss::Unavailable(format!("{error:#}"));
        let mut connection = self.connected().await.map_err(unsent)?;
        let mut request = Request::builder()
            .method(method)
            .uri(format!("{}{path}", self.prefix))
            .header(HOST, &self.addresses[self.at])
            .header(CONTENT_TYPE, "application/json");
        for (name, value) in &self.headers {
            request = request.header(*name, value);
        }
        let request = request.body(Full::new(body));
        let request = request.context("the request is valid").map_err(unsent)?;
        let answer = async {
            let response = connection.send_request(request).await?;
            let status = response.status();
            anyhow::Ok((status, response.into_body().collect().await?.to_bytes()))
        };
        let unknown = |reason: String| Miss::Unknown(reason);
        let answer = timeout(self.answer_timeout, answer).await;
        let (status, body) = answer
            .map_err(|_elapsed| unknown("no answer".to_owned()))?
            .map_err(|error| unknown(format!("{error:#}")))?;
        self.connection = Some(connection);
        if status.is_success() { Ok(body) } else { Err(miss(status, &body)) }
    }

    /// Returns the open connection, or a new one.
    async fn connected(&mut self) -> anyhow::Result<SendRequest<Full<Bytes>>> {
        if let Some(mut open) = self.connection.take()
            && open.ready().await.is_ok()
        {
            return Ok(open);
        }
        let stream = TcpStream::connect(&self.addresses[self.at]).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // The task ends with the connection.
        tokio::spawn(connection);
        Ok(sender)
    }
}

/// Returns the outcome that the specification gives to a status code.
fn miss(status: StatusCode, body: &[u8]) -> Miss {
    let reason = format!("{status}: {}", String::from_utf8_lossy(body));
    match status {
        StatusCode::CONFLICT => Miss::Conflict(reason),
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS => {
            Miss::Unavailable(reason)
        }
        status if status.is_server_error() => Miss::Unknown(reason),
        _ => Miss::Refused(reason),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_some_status_codes_say_that_nothing_was_changed() {
        let of = |code| miss(StatusCode::from_u16(code).expect("a status code"), b"");
        assert!(matches!(of(409), Miss::Conflict(_)));
        assert!(matches!(of(503), Miss::Unavailable(_)));
        assert!(matches!(of(400), Miss::Refused(_)));
        assert!([500, 502, 504].iter().all(|code| matches!(of(*code), Miss::Unknown(_))));
    }
}
