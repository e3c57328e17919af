//! Calls of a service over gRPC: streams, idempotency keys and batches. `quorate bench` and the
//! benchmarks of this repository use them. Any release may change these items.

use anyhow::{Context, bail, ensure};
use quorate::proto::client::calls_client::CallsClient;
use quorate::proto::client::{CallRequest, CallResponse};
use serde::Deserialize;
use tonic::Status;
use tonic::client::GrpcService;
use tonic::codegen::{Body, Bytes, StdError};

use super::multiplexer::{self, Multiplexer};

/// The name of the call that takes a batch of other calls.
pub const BATCH_CALL: &str = "batch.json";
/// The status of a call that has succeeded.
const SUCCESS: u32 = 200;

/// A stream of calls to one frontend. It ends when it is dropped.
pub struct CallStream {
    stream: Multiplexer<CallRequest, CallResponse>,
}

impl CallStream {
    /// Begins a stream. Must be called within a tokio runtime.
    ///
    /// # Errors
    /// If the frontend does not answer or refuses the login.
    pub async fn begin<T>(client: &mut CallsClient<T>) -> Result<Self, Status>
    where
        T: GrpcService<tonic::body::Body>,
        T::Error: Into<StdError>,
        T::ResponseBody: Body<Data = Bytes> + Send + 'static,
        <T::ResponseBody as Body>::Error: Into<StdError> + Send,
    {
        let (requests, queue) = multiplexer::queue::<CallRequest>();
        let answers = client.call_stream(queue).await?.into_inner();
        let unpack = |response: CallResponse| (response.id, Ok(response));
        Ok(Self { stream: Multiplexer::new(requests, answers, unpack) })
    }

    /// Returns whether the stream has ended. Then all further calls fail.
    pub fn has_ended(&self) -> bool {
        self.stream.has_ended()
    }

    /// Makes a call, under an id that the stream chooses. The calls of several callers run at the
    /// same time.
    ///
    /// # Errors
    /// The reason why the stream has ended. The call may have run.
    pub async fn call(&self, request: CallRequest) -> Result<CallResponse, Status> {
        self.stream.exchange(move |id| CallRequest { id, ..request }).await
    }
}

/// The idempotency keys of a client that sends one request at a time, and repeats none.
pub struct IdempotencyKeys {
    client: String,
    last_number: u64,
}

impl IdempotencyKeys {
    /// Creates the keys of a client with a random name.
    pub fn random() -> Self {
        Self { client: format!("{:016x}", rand::random::<u64>()), last_number: 0 }
    }

    /// Returns a new key, and the floor that releases all earlier keys.
    pub fn advance(&mut self) -> (String, u64) {
        self.last_number += 1;
        (format!("{}.{}", self.client, self.last_number), self.last_number)
    }
}

/// Returns the JSON of a batch that makes the same call `count` times. Each call succeeds or fails
/// alone. `add_arguments` appends the JSON of one call's arguments.
pub fn batch_json(call: &str, count: usize, mut add_arguments: impl FnMut(&mut String)) -> String {
    let opening = format!(r#"{{"call":{},"arguments":"#, serde_json::Value::from(call));
    let mut json = r#"{"atomic":false,"calls":["#.to_owned();
    for position in 0..count {
        if position > 0 {
            json.push(',');
        }
        json.push_str(&opening);
        add_arguments(&mut json);
        json.push('}');
    }
    json + "]}"
}

/// Checks that a call has succeeded.
///
/// # Errors
/// The status and the answer, if it has not.
pub fn check_call(response: &CallResponse) -> anyhow::Result<()> {
    let CallResponse { status, json, .. } = response;
    ensure!(*status == SUCCESS, "status {status}: {}", String::from_utf8_lossy(json));
    Ok(())
}

#[derive(Deserialize)]
struct BatchAnswer {
    results: Vec<CallOutcome>,
}

/// The outcome of one call of a batch. Both fields are missing after a success.
#[derive(Deserialize)]
struct CallOutcome {
    error: Option<String>,
    message: Option<String>,
}

/// Checks that all `count` calls of a batch have succeeded.
///
/// # Errors
/// The error of the batch, or that of its first call that has failed.
pub fn check_batch(response: &CallResponse, count: usize) -> anyhow::Result<()> {
    check_call(response)?;
    let answer = serde_json::from_slice::<BatchAnswer>(&response.json);
    let BatchAnswer { results } = answer.context("the answer to a batch has an unknown form")?;
    ensure!(results.len() == count, "a batch of {count} calls has {} results", results.len());
    for CallOutcome { error, message } in results {
        if let Some(error) = error {
            bail!("a call of a batch has failed: {error}: {}", message.unwrap_or_default());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_counts_only_if_each_of_its_calls_has_succeeded() {
        let check = |status: u32, json: &'static str| {
            let response = CallResponse { status, json: json.into(), ..CallResponse::default() };
            check_batch(&response, 2).is_ok()
        };
        let both = r#"{"results": [{"result": null}, {"result": {"error": 1}}]}"#;
        assert!(check(200, both));
        assert!(!check(503, both));
        assert!(!check(200, r#"{"results": [{"result": null}]}"#));
        assert!(!check(200, r#"{"results": [{"result": 1}, {"error": "DUPLICATE", "code": 1}]}"#));
    }
}
