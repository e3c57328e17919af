//! Puts and gets of the module `kv`, over gRPC.

use std::io::Write;
use std::sync::Arc;

use anyhow::{Context, bail};
use clap::Args;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate::proto::client::execute_response::Body;
use quorate::proto::client::{Consistency, ExecuteRequest, ExecuteResponse, execute_request};
use serde::Serialize;
use tonic::{Response, Status};

use super::shared_stream::SharedStream;
use super::site::{PARALLEL, Site, TIMEOUT};
use super::{Workload, Writes};
use crate::client::conversation::Conversation;
use crate::client::{Client, call_error, execute_in, result_set};
use crate::load;
use crate::{Exit, table};

/// The name of the module. Each request has it, because the module may run beside the catalog.
const MODULE: &str = "kv";
/// Number of keys in one answer when the keys are removed.
const PAGE: u32 = 100;

#[derive(Args, Serialize)]
pub struct Options {
    /// Number of different keys
    #[arg(long, value_name = "N", default_value_t = 10_000, help_heading = "Workload kv")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=100_000_000))]
    keys: u32,
    /// Length of each key
    #[arg(long, value_name = "BYTES", default_value_t = 24, help_heading = "Workload kv")]
    #[arg(value_parser = clap::value_parser!(u16).range(24..=1024))]
    key_size: u16,
    /// Length of each value
    #[arg(long, value_name = "BYTES", default_value_t = 256, help_heading = "Workload kv")]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=1 << 19))]
    value_size: u32,
    /// Let gets read the present state of a frontend, which may be old (default: they see all that
    /// was acknowledged before)
    #[arg(long, help_heading = "Workload kv")]
    stale: bool,
}

pub struct Kv<'a> {
    site: &'a Site,
    writes: Writes,
    options: &'a Options,
    uses_stream: bool,
    /// True if there may be keys.
    is_begun: bool,
}

/// A connection, and the stream that its clients share.
struct Connection {
    client: Client,
    stream: SharedStream<Conversation>,
}

#[derive(Clone)]
pub struct KvClient {
    connections: Arc<[Connection]>,
    /// The position of the connection that `client` uses.
    at: usize,
    client: Client,
    uses_stream: bool,
    writes: Writes,
    /// The consistency of gets.
    consistency: Consistency,
    /// The number of different keys.
    keys: u32,
    key: Key,
    value: Arc<[u8]>,
}

impl Connection {
    async fn stream(&self) -> Result<Arc<Conversation>, Status> {
        self.stream.get(async { Conversation::begin(&mut self.client.clone()).await }).await
    }
}

/// A key: the name of the run, a slash and a number.
#[derive(Clone)]
struct Key {
    text: Vec<u8>,
    /// The length of the part before the number.
    prefix: usize,
    /// The length of the number.
    digits: usize,
}

impl Key {
    fn new(name: &str, size: usize) -> Self {
        let text = format!("{name}/").into_bytes();
        let prefix = text.len();
        Self { text, prefix, digits: size.saturating_sub(prefix) }
    }

    fn set(&mut self, number: u32) -> &[u8] {
        let digits = self.digits;
        self.text.truncate(self.prefix);
        write!(self.text, "{number:0digits$}").expect("a vector takes all bytes");
        &self.text
    }
}

impl<'a> Kv<'a> {
    pub fn new(site: &'a Site, writes: Writes, options: &'a Options, uses_stream: bool) -> Self {
        Self { site, writes, options, uses_stream, is_begun: false }
    }

    /// Writes all keys once, so that gets find them.
    async fn fill(&self, client: &KvClient) -> anyhow::Result<()> {
        let puts = (0..self.options.keys).map(|number| {
            let mut client = client.clone();
            async move { client.send(number, true).await }
        });
        stream::iter(puts).buffer_unordered(PARALLEL).try_collect().await
    }
}

impl Workload for Kv<'_> {
    type Client = KvClient;

    async fn prepare(&mut self, count: usize) -> Result<Vec<KvClient>, Exit> {
        self.site.require(MODULE).await?;
        let mut connections = Vec::new();
        for address in self.site.connection_addresses(count) {
            let client = self.site.connector.connect(address).await?;
            connections
                .push(Connection { client, stream: SharedStream::new(Conversation::has_ended) });
        }
        let Options { keys, key_size, value_size, stale } = *self.options;
        let connections: Arc<[Connection]> = connections.into();
        let client = KvClient {
            at: 0,
            client: connections[0].client.clone(),
            connections,
            uses_stream: self.uses_stream,
            writes: self.writes,
            consistency: if stale { Consistency::Any } else { Consistency::Linearizable },
            keys,
            key: Key::new(&self.site.name, key_size.into()),
            // Random bytes do not compress.
            value: (0..value_size).map(|_| rand::random()).collect(),
        };
        self.is_begun = true;
        self.fill(&client).await?;
        Ok((0..count).map(|number| client.with_connection(number)).collect())
    }

    async fn remove(&self) -> anyhow::Result<()> {
        if !self.is_begun {
            return Ok(());
        }
        // '0' follows '/'.
        let (first, end) = (format!("{}/", self.site.name), format!("{}0", self.site.name));
        // Each query continues at the last deleted key. From `first` it would pass all deleted keys
        // again, because they stay in the database until a compaction.
        let mut low = first.clone();
        loop {
            let mut client = self.site.client().await.map_err(|exit| exit.error)?;
            let query = format!("RANGE {low} {end} LIMIT {PAGE}");
            let latest = Consistency::Linearizable;
            let response = execute_in(&mut client, MODULE, &query, latest, TIMEOUT).await?;
            let found = result_set(response, &query)?;
            let keys = found.rows.iter().map(|row| table::cell(&found, row, "key"));
            let keys: Vec<_> = keys.collect::<Option<_>>().context("the answer has no keys")?;
            low = match keys.last() {
                Some(last) => last.clone(),
                None if low == first => return Ok(()),
                // Puts that were under way may have added keys before `low`.
                None => first.clone(),
            };
            let deletions: Vec<_> = keys.iter().map(|key| format!("DELETE {key}")).collect();
            self.site.execute_in(MODULE, deletions).await?;
        }
    }
}

impl load::Client for KvClient {
    async fn request(&mut self, _: u64) -> anyhow::Result<()> {
        let (number, writes) = (rand::random_range(0..self.keys), self.writes.decide());
        let done = self.send(number, writes).await;
        if done.is_err() {
            // The next connection leads to the next frontend.
            *self = self.with_connection(self.at + 1);
        }
        done
    }
}

impl KvClient {
    /// Returns the same client with another connection.
    fn with_connection(&self, number: usize) -> Self {
        let at = number % self.connections.len();
        Self { at, client: self.connections[at].client.clone(), ..self.clone() }
    }

    /// Puts or gets the key with this number.
    async fn send(&mut self, number: u32, writes: bool) -> anyhow::Result<()> {
        let request = self.build(number, writes);
        let response = self.execute(request).await.map_err(|status| call_error(&status))?;
        let Some(Body::Payload(answer)) = response.body else {
            bail!("the answer has another form than the request");
        };
        match kv::Response::unpack(&answer)? {
            kv::Response::Put { .. } | kv::Response::Get(Some(_)) => Ok(()),
            kv::Response::Get(None) => bail!("key {number} is missing"),
            answer => bail!("unexpected answer {answer:?}"),
        }
    }

    async fn execute(&mut self, request: ExecuteRequest) -> Result<ExecuteResponse, Status> {
        if !self.uses_stream {
            return self.client.execute(request).await.map(Response::into_inner);
        }
        self.connections[self.at].stream().await?.execute(request).await
    }

    fn build(&mut self, number: u32, writes: bool) -> ExecuteRequest {
        let key = self.key.set(number);
        let (request, consistency) = match writes {
            true => (kv::Request::Put { key, value: &self.value }, Consistency::Session),
            false => (kv::Request::Get { key }, self.consistency),
        };
        ExecuteRequest {
            request: Some(execute_request::Request::Payload(request.pack().into())),
            consistency: consistency.into(),
            module: MODULE.to_owned(),
            ..ExecuteRequest::default()
        }
    }
}
