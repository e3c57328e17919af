//! Posts an event to a receiver, signed as Standard Webhooks.

use std::time::Duration;

use anyhow::{Context, ensure};
use aws_lc_rs::hmac;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate::outside::{Client, Options, Trust};
use quorate::types::wall_clock_us;
use reqwest::{Method, Url};
use tokio::sync::OnceCell;

/// Time limit for a post with its answer.
const TIMEOUT: Duration = Duration::from_secs(10);
const ANSWER_BYTES_MAX: usize = 256 << 10;

/// One section of the file. There is no `Debug`, so that a receiver cannot be logged.
#[derive(Default)]
pub struct Receiver {
    pub url: Option<Url>,
    /// Each secret signs, so the operator can replace a secret without a pause.
    pub secrets: Vec<hmac::Key>,
    pub token: Option<String>,
    pub trust: Option<Trust>,
    /// The users besides `root` whose webhooks may send here.
    pub owners: Vec<String>,
    client: OnceCell<Client>,
}

impl Receiver {
    pub async fn post(&self, id: &str, event: &str) -> anyhow::Result<()> {
        let client = self.client.get_or_try_init(|| async { Client::new(self.options()) }).await?;
        let url = self.url.as_ref().context("the receiver has no url")?;
        let seconds = wall_clock_us() / 1_000_000;
        let signed = format!("{id}.{seconds}.{event}");
        let sign = |key| format!("v1,{}", STANDARD.encode(hmac::sign(key, signed.as_bytes())));
        let mut request = client
            .request(Method::POST, url.as_str())
            .header("content-type", "application/cloudevents+json")
            .header("webhook-id", id)
            .header("webhook-timestamp", seconds)
            .header("webhook-signature", Vec::from_iter(self.secrets.iter().map(sign)).join(" "))
            .body(event.to_owned());
        if let Some(token) = &self.token {
            request = request.bearer_auth(token);
        }
        // The owner reads the error, so the error has nothing of the answer's body.
        let (status, _) = client.fetch(request, ANSWER_BYTES_MAX).await?;
        ensure!(
            !status.is_redirection(),
            "the receiver redirects with {status}; put its final url into lake_webhooks_file"
        );
        ensure!(status.is_success(), "the receiver answers {status}; see the receiver's log");
        Ok(())
    }

    fn options(&self) -> Options {
        let mut options = Options::new(TIMEOUT, "ca_file of the receiver");
        if let Some(trust) = &self.trust {
            options.trust = trust.clone();
        }
        options
    }
}
