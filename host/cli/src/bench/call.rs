//! One call of any service, over gRPC. The workload cannot know how to undo the call, so its writes
//! stay.

mod template;

use std::sync::Arc;

use clap::Args;
use quorate::proto::client::{CallRequest, CallResponse};
use serde::Serialize;
use template::Template;
use tonic::{Response, Status};

use super::Workload;
use super::shared_stream::SharedStream;
use super::site::Site;
use crate::client::calls::{self, CallStream, IdempotencyKeys};
use crate::client::{ServiceClient, call_error};
use crate::{Exit, load};

/// Maximum number of calls in a batch that a frontend accepts.
const BATCH_CALLS_MAX: i64 = 1000;
const HEADING: &str = "Workload call";

#[derive(Args, Clone, Serialize)]
pub struct CallOptions {
    /// Module that has the call (default: the default module)
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    module: Option<String>,
    /// Command or query to call; its writes stay in the cluster
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    #[arg(required_if_eq("workload", "call"))]
    call: Option<String>,
    /// Arguments as a JSON object; a value such as "{random:0..100}" becomes a new number from 0
    /// to 99 in each call, and within a longer string it becomes the digits
    #[arg(long, value_name = "JSON", default_value = "{}", help_heading = HEADING)]
    #[arg(value_parser = Template::parse)]
    arguments: Template,
    /// Send this many calls in each request; a request counts as failed if one of its calls fails
    #[arg(long, value_name = "N", help_heading = HEADING)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=BATCH_CALLS_MAX))]
    pub batch: Option<u16>,
    /// Send a new idempotency key with each request, and release the earlier keys
    #[arg(long, help_heading = HEADING)]
    idempotency_keys: bool,
}

pub struct Call<'a> {
    pub site: &'a Site,
    pub options: &'a CallOptions,
    pub uses_stream: bool,
}

/// A connection, and the stream that its clients share.
struct Connection {
    client: ServiceClient,
    stream: SharedStream<CallStream>,
}

pub struct CallClient {
    connections: Arc<[Connection]>,
    /// The position of the connection that the client uses.
    at: usize,
    uses_stream: bool,
    options: Arc<CallOptions>,
    keys: Option<IdempotencyKeys>,
}

impl Connection {
    async fn stream(&self) -> Result<Arc<CallStream>, Status> {
        self.stream.get(async { CallStream::begin(&mut self.client.clone()).await }).await
    }
}

impl Workload for Call<'_> {
    type Client = CallClient;

    async fn prepare(&mut self, count: usize) -> Result<Vec<CallClient>, Exit> {
        if let Some(module) = &self.options.module {
            self.site.require(module).await?;
        }
        let mut connections = Vec::new();
        for address in self.site.connection_addresses(count) {
            let client = self.site.connector.connect_to_services(address).await?;
            connections
                .push(Connection { client, stream: SharedStream::new(CallStream::has_ended) });
        }
        let connections: Arc<[Connection]> = connections.into();
        let options = Arc::new(self.options.clone());
        let client = |number: usize| CallClient {
            connections: Arc::clone(&connections),
            at: number % connections.len(),
            uses_stream: self.uses_stream,
            options: Arc::clone(&options),
            keys: options.idempotency_keys.then(IdempotencyKeys::random),
        };
        Ok((0..count).map(client).collect())
    }

    async fn remove(&self) -> anyhow::Result<()> {
        Ok(())
    }
}

impl load::Client for CallClient {
    async fn request(&mut self, _: u64) -> anyhow::Result<()> {
        let request = self.build();
        let response = self.send(request).await.map_err(|status| call_error(&status));
        let checked = response.and_then(|response| match self.options.batch {
            Some(count) => calls::check_batch(&response, count.into()),
            None => calls::check_call(&response),
        });
        if checked.is_err() {
            // The next connection leads to the next frontend.
            self.at = (self.at + 1) % self.connections.len();
        }
        checked
    }
}

impl CallClient {
    fn build(&mut self) -> CallRequest {
        let CallOptions { module, call, arguments, batch, .. } = &*self.options;
        let call = call.as_deref().unwrap_or_default();
        let (call, json) = match *batch {
            Some(count) => {
                let json = calls::batch_json(call, count.into(), |json| arguments.render(json));
                (calls::BATCH_CALL, json)
            }
            None => {
                let mut json = String::new();
                arguments.render(&mut json);
                (call, json)
            }
        };
        let (key, floor) = self.keys.as_mut().map(IdempotencyKeys::advance).unzip();
        CallRequest {
            module: module.clone().unwrap_or_default(),
            call: call.to_owned(),
            json: json.into(),
            idempotency_key: key.unwrap_or_default(),
            idempotency_floor: floor,
            ..CallRequest::default()
        }
    }

    async fn send(&self, request: CallRequest) -> Result<CallResponse, Status> {
        let connection = &self.connections[self.at];
        if self.uses_stream {
            return connection.stream().await?.call(request).await;
        }
        let mut client = connection.client.clone();
        client.call(request).await.map(Response::into_inner)
    }
}
