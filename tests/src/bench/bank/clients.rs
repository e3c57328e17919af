//! The clients of the bank. Each transfer moves one cent between two accounts, which are chosen
//! evenly.

use std::fmt::Write;
use std::sync::Arc;

use anyhow::{Result, anyhow};
use clap::ValueEnum;
use quorate::proto::client::calls_client::CallsClient;
use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::{CallRequest, ExecuteRequest, execute_request};
use quorate_cli::Conversation;
use quorate_cli::calls::{self, CallStream, IdempotencyKeys};
use quorate_cli::load::Client;
use tonic::transport::Channel;

use super::{Bank, MODULE, Placement};
use crate::Frontend;
use crate::bench::{CLIENTS_PER_CONNECTION, channels};
use crate::lake::http;

/// The name of the command.
const TRANSFER: &str = "transfer";
/// Number of transfers in a batch.
const BATCH_TRANSFERS: usize = 100;
/// Number of clients that one client with batches replaces. With as many clients as the other
/// protocols have, a batch would wait for a large part of a round, which distorts the figures.
const CLIENTS_PER_BATCH_CLIENT: usize = 8;

/// The way in which transfers reach the bank.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Protocol {
    /// One gRPC stream for all calls of a connection.
    Stream,
    /// One gRPC call for each transfer.
    Unary,
    /// The statement CALL, on one gRPC stream for each connection.
    Sql,
    /// HTTP, with a connection for each client.
    Http,
    /// HTTP with an idempotency key, and a floor that releases the earlier keys.
    HttpKey,
    /// One gRPC call for 100 transfers, from an eighth of the clients.
    Batch,
}

impl Protocol {
    /// Returns the name of a bank that is used in this way, for reports.
    pub const fn name(self, placement: Placement) -> &'static str {
        let (alone, beside) = match self {
            Self::Stream => ("stream", "stream beside"),
            Self::Unary => ("unary", "unary beside"),
            Self::Sql => ("SQL", "SQL beside"),
            Self::Http => ("HTTP", "HTTP beside"),
            Self::HttpKey => ("HTTP key", "HTTP key beside"),
            Self::Batch => ("batch", "batch beside"),
        };
        match placement {
            Placement::Alone => alone,
            Placement::Beside => beside,
        }
    }

    /// Returns the number of clients in a load for which others have `wanted`.
    pub(super) fn clients(self, wanted: usize) -> usize {
        if self == Self::Batch { wanted.div_ceil(CLIENTS_PER_BATCH_CLIENT) } else { wanted }
    }

    pub(super) fn transfers_per_request(self) -> usize {
        if self == Self::Batch { BATCH_TRANSFERS } else { 1 }
    }
}

/// A client that repeats transfers.
pub(super) struct TransferClient {
    transport: Transport,
    accounts: u32,
}

enum Transport {
    Stream(Arc<CallStream>),
    Unary(Box<CallsClient<Channel>>),
    Sql(Arc<Conversation>),
    Http(Box<http::Client>, Option<IdempotencyKeys>),
    Batch(Box<CallsClient<Channel>>),
}

/// Returns `count` clients. Connections go to the frontends in turn, the first one to the leader.
pub(super) async fn connect(
    bank: &Bank,
    protocol: Protocol,
    count: usize,
) -> Result<Vec<TransferClient>> {
    let transports = match protocol {
        Protocol::Http | Protocol::HttpKey => over_http(bank, protocol, count),
        _ => over_grpc(bank, protocol, count).await?,
    };
    let client = |transport| TransferClient { transport, accounts: bank.accounts };
    Ok(transports.into_iter().map(client).collect())
}

fn over_http(bank: &Bank, protocol: Protocol, count: usize) -> Vec<Transport> {
    let addresses = bank.addresses(|frontend| format!("127.0.0.1:{}", frontend.rest_port()));
    let prefix = format!("/modules/{MODULE}");
    let transport = |number: usize| {
        let client = http::Client::with_prefix(&prefix, addresses.clone(), number);
        let keys = (protocol == Protocol::HttpKey).then(IdempotencyKeys::random);
        Transport::Http(Box::new(client), keys)
    };
    (0..count).map(transport).collect()
}

async fn over_grpc(bank: &Bank, protocol: Protocol, count: usize) -> Result<Vec<Transport>> {
    let all = channels(&bank.addresses(Frontend::rpc), count).await?;
    let mut transports = Vec::new();
    for shared in all.chunks(CLIENTS_PER_CONNECTION) {
        let client = || Box::new(CallsClient::new(shared[0].clone()));
        let clients = shared.iter();
        match protocol {
            Protocol::Stream => {
                let mut client = CallsClient::new(shared[0].clone());
                let stream = Arc::new(CallStream::begin(&mut client).await?);
                transports.extend(clients.map(|_| Transport::Stream(Arc::clone(&stream))));
            }
            Protocol::Sql => {
                let mut client = ClientClient::new(shared[0].clone());
                let stream = Arc::new(Conversation::begin(&mut client).await?);
                transports.extend(clients.map(|_| Transport::Sql(Arc::clone(&stream))));
            }
            Protocol::Batch => transports.extend(clients.map(|_| Transport::Batch(client()))),
            _ => transports.extend(clients.map(|_| Transport::Unary(client()))),
        }
    }
    Ok(transports)
}

impl Client for TransferClient {
    async fn request(&mut self, _: u64) -> Result<()> {
        let accounts = self.accounts;
        match &mut self.transport {
            Transport::Stream(stream) => {
                let response = stream.call(call_request(TRANSFER, arguments(accounts))).await?;
                calls::check_call(&response)
            }
            Transport::Unary(client) => {
                let response = client.call(call_request(TRANSFER, arguments(accounts))).await?;
                calls::check_call(response.get_ref())
            }
            Transport::Sql(stream) => {
                stream.execute(statement(accounts)).await?;
                Ok(())
            }
            Transport::Http(client, keys) => {
                if let Some((key, floor)) = keys.as_mut().map(IdempotencyKeys::advance) {
                    let floor = floor.to_string();
                    client
                        .set_headers(vec![("idempotency-key", key), ("idempotency-floor", floor)]);
                }
                let answer = client.send("POST", "/transfer", arguments(accounts).into()).await;
                answer.map(drop).map_err(|miss| anyhow!("{miss:?}"))
            }
            Transport::Batch(client) => {
                let json = calls::batch_json(TRANSFER, BATCH_TRANSFERS, |json| {
                    add_arguments(json, accounts);
                });
                let response = client.call(call_request(calls::BATCH_CALL, json)).await?;
                calls::check_batch(response.get_ref(), BATCH_TRANSFERS)
            }
        }
    }
}

/// Returns two different accounts. A transfer within one account would write nothing.
fn random_pair(accounts: u32) -> (u32, u32) {
    let from: u32 = rand::random_range(0..accounts);
    let other: u32 = rand::random_range(0..accounts - 1);
    (from, other + u32::from(other >= from))
}

fn add_arguments(json: &mut String, accounts: u32) {
    let (from, to) = random_pair(accounts);
    write!(json, r#"{{"from":{from},"to":{to},"cents":1}}"#).expect("a string takes any text");
}

fn arguments(accounts: u32) -> String {
    let mut json = String::new();
    add_arguments(&mut json, accounts);
    json
}

fn call_request(call: &str, json: String) -> CallRequest {
    let (module, call) = (MODULE.to_owned(), call.to_owned());
    CallRequest { module, call, json: json.into(), ..CallRequest::default() }
}

fn statement(accounts: u32) -> ExecuteRequest {
    let (from, to) = random_pair(accounts);
    let statement = format!("CALL {TRANSFER}({from}, {to}, 1)");
    ExecuteRequest {
        request: Some(execute_request::Request::Statement(statement)),
        module: MODULE.to_owned(),
        ..ExecuteRequest::default()
    }
}
