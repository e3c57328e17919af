//! Sends the batches of an import, and repeats each until a frontend gives a final answer.

use std::time::{Duration, Instant};

use hex::FromHex;
use quorate::proto::client::{CallRequest, CallResponse};
use quorate_refusal::{is_error, is_transient, refusal};
use quorate_wire::{Failure, errors};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::rows::Progress;
use crate::client::calls::BATCH_CALL;
use crate::client::{Connector, ServiceClient, call_error, with_hint};

/// Time limit for one attempt, in milliseconds.
const ATTEMPT_TIMEOUT_MS: u32 = 30_000;
/// The time for which a batch is repeated, and the pause between two attempts.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// The final answer to a batch.
pub(super) enum BatchAnswer {
    Applied,
    /// The batch has not run now, because the import stands at another row.
    Elsewhere(Progress),
    /// No row has run, and the batch must end before this position.
    Undone {
        position: usize,
        reason: String,
    },
}

/// The members that the JSON of an answer may have.
#[derive(Default, Deserialize)]
#[serde(default)]
struct AnswerBody {
    results: Vec<IgnoredAny>,
    progress: Option<ProgressBody>,
    position: Option<usize>,
    error: Option<String>,
    message: String,
}

#[derive(Deserialize)]
struct ProgressBody {
    rows: u64,
    digest: String,
}

pub(super) struct BatchSender {
    connector: Connector,
    /// The endpoints, beginning with the one in use.
    addresses: Vec<String>,
    client: Option<ServiceClient>,
    module: String,
    has_repeated: bool,
}

impl BatchSender {
    pub fn new(connector: Connector, addresses: Vec<String>, module: &str) -> Self {
        Self { connector, addresses, client: None, module: module.to_owned(), has_repeated: false }
    }

    /// Returns whether any batch may have run without an answer.
    pub fn has_repeated(&self) -> bool {
        self.has_repeated
    }

    /// Sends the JSON of a batch with `count` calls.
    pub async fn send(&mut self, json: String, count: usize) -> anyhow::Result<BatchAnswer> {
        let request = CallRequest {
            module: self.module.clone(),
            call: BATCH_CALL.to_owned(),
            json: json.into(),
            timeout_ms: ATTEMPT_TIMEOUT_MS,
            ..CallRequest::default()
        };
        let deadline = Instant::now() + RETRY_TIMEOUT;
        loop {
            match self.attempt(request.clone(), count).await {
                Ok(answer) => return Ok(answer),
                // A frontend of release 0.6.0 takes the member `import` for a mistake.
                Err(error) if is_error(&error, errors::INVALID_ARGUMENT) => {
                    return Err(with_hint(&error, "an import needs frontends of release 0.7.0"));
                }
                Err(error) if !is_transient(&error) => return Err(error),
                Err(error) if Instant::now() >= deadline => {
                    return Err(with_hint(&error, "the same command goes on, and repeats no row"));
                }
                Err(_) => self.addresses.rotate_left(1),
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Makes one attempt. Only a connection that has brought a final answer is kept.
    async fn attempt(&mut self, request: CallRequest, count: usize) -> anyhow::Result<BatchAnswer> {
        let mut client = match self.client.take() {
            Some(client) => client,
            None => {
                let connected = self.connector.connect_to_services(&self.addresses[0]).await;
                connected.map_err(|exit| exit.error)?
            }
        };
        let response = client.call(request).await.map_err(|status| call_error(&status));
        let answer = response.and_then(|response| answer_of(response.get_ref(), count));
        if answer.is_ok() {
            self.client = Some(client);
        } else {
            self.has_repeated = true;
        }
        answer
    }
}

fn answer_of(response: &CallResponse, count: usize) -> anyhow::Result<BatchAnswer> {
    let AnswerBody { results, progress, position, error, message } =
        serde_json::from_slice(&response.json).unwrap_or_default();
    if results.len() == count {
        return Ok(BatchAnswer::Applied);
    }
    if let Some(ProgressBody { rows, digest }) = progress {
        return Ok(BatchAnswer::Elsewhere(Progress {
            rows,
            digest: <[u8; 32]>::from_hex(digest)?,
        }));
    }
    let Some(name) = error else {
        let message = format!("the module answers {BATCH_CALL} itself, so it takes no imports");
        return Err(refusal(&Failure::of(errors::UNSUPPORTED, message)));
    };

    // The table lacks the errors that a service has defined itself.
    let code = errors::TABLE.iter().find(|entry| entry.name == name).map(|entry| entry.code);
    let error = refusal(&Failure::of(code.unwrap_or(errors::OTHER), message.as_str()));
    match position {
        Some(position) if !is_transient(&error) => {
            Ok(BatchAnswer::Undone { position, reason: message })
        }
        // The batch is too large as a whole. Halves of it end at one row, which is then to blame.
        None if is_error(&error, errors::TOO_LARGE) || is_error(&error, errors::MEMORY_LIMIT) => {
            Ok(BatchAnswer::Undone { position: count / 2, reason: message })
        }
        _ => Err(error),
    }
}
