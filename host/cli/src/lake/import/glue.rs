//! Gives the library `quorate_lake` the service AWS Glue.

use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use quorate::documents::Stores;
use quorate::outside::{Client, Options, Trust};
use quorate::types::Backoff;
use reqwest::header::{CONTENT_TYPE, HeaderMap};
use reqwest::{Method, StatusCode};
use serde_json::Value;
use tokio::time::sleep;

use crate::login::Access;

/// Time limit for a request.
const TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum size of a page in bytes. Each table comes with all its columns.
const ANSWER_BYTES_MAX: usize = 32 << 20;
const ATTEMPTS_MAX: u32 = 6;
const FIRST_PAUSE: Duration = Duration::from_millis(200);
/// The codes of passing errors that come with status 400.
const PASSING: [&str; 3] =
    ["ThrottlingException", "OperationTimeoutException", "InternalServiceException"];

pub struct Glue {
    /// Follows no redirection, because a request may have a session token.
    client: Client,
    stores: Stores,
    region: Option<String>,
}

impl Glue {
    /// Creates a client with the keys of `stores`. An empty region is that of the keys.
    pub fn new(region: &str, stores: Stores, access: &Access) -> anyhow::Result<Self> {
        let mut options = Options::new(TIMEOUT, "--from-ca-file");
        if let Some(tls) = &access.tls {
            options.trust = Trust::Settings(Box::new(tls.clone()));
        }
        let region = (!region.is_empty()).then(|| region.to_owned());
        Ok(Self { client: Client::new(options)?, stores, region })
    }

    /// Sends a request once. The inner error may pass.
    async fn attempt(&self, action: &str, body: String) -> anyhow::Result<anyhow::Result<Value>> {
        let mut headers = HeaderMap::new();
        headers.insert(CONTENT_TYPE, "application/x-amz-json-1.1".parse()?);
        headers.insert("x-amz-target", format!("AWSGlue.{action}").parse()?);
        let service = ("glue", self.region.as_deref());
        let (url, headers) = self.stores.sign_aws_call(service, headers, &body).await?;
        let request = self.client.request(Method::POST, url.as_str()).headers(headers).body(body);
        let (status, answer) = match self.client.fetch(request, ANSWER_BYTES_MAX).await {
            Err(error) if !error.is_lasting() => return Ok(Err(error.into())),
            answer => answer?,
        };
        let answer = serde_json::from_slice::<Value>(&answer);
        if status.is_success() {
            return answer.map(Ok).context("its answer is no JSON; check AWS_ENDPOINT_URL_GLUE");
        }
        if status.is_redirection() {
            bail!("it redirects {action} ({status}); set AWS_ENDPOINT_URL_GLUE to the final URL");
        }
        // The text beside the code may repeat the session token.
        let answer = answer.unwrap_or_default();
        let code = answer["__type"].as_str().and_then(|name| name.rsplit('#').next());
        let code = code.unwrap_or("no reason");
        let told = format!("it answers {action} with {status} and {code}");
        if status.is_server_error()
            || status == StatusCode::TOO_MANY_REQUESTS
            || PASSING.contains(&code)
        {
            return Ok(Err(anyhow!("{told}; try again later")));
        }
        bail!("{told}; check the keys, the region and the permission glue:{action}")
    }
}

impl quorate_lake::import::glue::Glue for Glue {
    async fn call(&self, action: &str, input: &Value) -> anyhow::Result<Value> {
        let mut backoff = Backoff::new(FIRST_PAUSE, Duration::MAX);
        for _ in 1..ATTEMPTS_MAX {
            if let Ok(answer) = self.attempt(action, input.to_string()).await? {
                return Ok(answer);
            }
            sleep(backoff.advance()).await;
        }
        self.attempt(action, input.to_string()).await?
    }
}
