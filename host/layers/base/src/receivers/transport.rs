//! Carries an attempt to its receiver.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http_body_util::BodyExt;
use object_store::client::{HttpRequest, HttpResponse};
use reqwest::Certificate;
use rustls::pki_types::CertificateDer;
use tokio::sync::Mutex;

use super::{ANSWER_BODY_BYTES_MAX, Answer, Attempt, Receiver, SendOutcome};
use crate::outside::{Client, Options, Trust};

/// The network between a frontend and its receivers. Only [`Receiver::send`] calls it.
pub trait Transport: Send + Sync {
    /// Hands an attempt to the receiver at most once, and ends after the receiver's `timeout`.
    fn exchange<'a>(
        &'a self,
        receiver: &'a Receiver,
        attempt: Attempt,
    ) -> BoxFuture<'a, SendOutcome>;
}

/// The real network. Connections live on the runtime that has opened them, so each runtime needs a
/// transport of its own.
#[derive(Default)]
pub struct HttpTransport {
    /// One client for each name of a receiver.
    clients: Mutex<BTreeMap<String, KeptClient>>,
}

/// A client, and the settings of the receiver from which it was made.
struct KeptClient {
    client: Client,
    timeout: Duration,
    authorities: Vec<CertificateDer<'static>>,
}

impl Transport for HttpTransport {
    fn exchange<'a>(
        &'a self,
        receiver: &'a Receiver,
        attempt: Attempt,
    ) -> BoxFuture<'a, SendOutcome> {
        self.call(receiver, attempt).boxed()
    }
}

impl HttpTransport {
    async fn call(&self, receiver: &Receiver, attempt: Attempt) -> SendOutcome {
        let not_sent = |reason: String, is_invalid| SendOutcome::NotSent { reason, is_invalid };
        let Attempt { method, url, headers, body } = attempt;
        let Ok(uri) = url.as_str().parse::<axum::http::Uri>() else {
            return not_sent("shorten the path, and percent-encode it".to_owned(), true);
        };
        let mut request = HttpRequest::new(body.into());
        *request.method_mut() = method;
        *request.uri_mut() = uri;
        *request.headers_mut() = headers;

        let client = match self.client(receiver).await {
            Ok(client) => client,
            Err(error) => return not_sent(format!("{error:#}"), false),
        };
        match client.send(&url, request).await {
            Ok(response) => SendOutcome::Answered(answer(response).await),
            Err(error) if error.is_unsent() => not_sent(error.to_string(), false),
            Err(error) => SendOutcome::Unknown { reason: error.to_string() },
        }
    }

    async fn client(&self, receiver: &Receiver) -> anyhow::Result<Client> {
        let mut clients = self.clients.lock().await;
        if let Some(kept) = clients.get(&receiver.name)
            && kept.timeout == receiver.timeout
            && kept.authorities == receiver.authorities
        {
            return Ok(kept.client.clone());
        }

        let (timeout, authorities) = (receiver.timeout, receiver.authorities.clone());
        let mut options = Options::new(timeout, "ca_file of the receiver");
        options.sends_once = true;
        // Only the limit for the connection tells that nothing was sent, so it must end first.
        options.connect_timeout = options.connect_timeout.min(timeout / 2);
        if !authorities.is_empty() {
            let mut certificates = Vec::new();
            for authority in &authorities {
                certificates.push(Certificate::from_der(authority)?);
            }
            options.trust = Trust::Only(certificates);
        }
        let client = tokio::task::spawn_blocking(move || Client::new(options)).await??;
        let kept = KeptClient { client: client.clone(), timeout, authorities };
        clients.insert(receiver.name.clone(), kept);
        Ok(client)
    }
}

/// Reads an answer. Its status counts even if the body does not arrive.
async fn answer(mut response: HttpResponse) -> Answer {
    let mut answer = Answer { status: response.status().as_u16(), ..Answer::default() };
    for (name, value) in response.headers() {
        let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
        answer.headers.push((name.to_string(), value));
    }

    let mut body = Vec::new();
    while let Some(frame) = response.body_mut().frame().await {
        let Ok(frame) = frame else { return Answer { is_broken_off: true, ..answer } };
        let part = frame.into_data().unwrap_or_default();
        if body.len() + part.len() > ANSWER_BODY_BYTES_MAX {
            return answer;
        }
        body.extend_from_slice(&part);
    }
    Answer { body: Some(body), ..answer }
}
