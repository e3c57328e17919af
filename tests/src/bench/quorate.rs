//! Three frontends with the key/value module.

use std::cell::Cell;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Result, bail, ensure};
use futures_util::FutureExt;
use quorate::proto::client::client_client::ClientClient;
use quorate::proto::client::execute_response::Body;
use quorate::proto::client::{Consistency, ExecuteRequest, ExecuteResponse, execute_request};
use quorate_cli::Conversation;
use quorate_cli::load::{Client, Plan};
use serde::Serialize;
use tonic::transport::Channel;

use super::load::{Counters, FILLERS, fill, measure};
use super::{CLIENTS_PER_CONNECTION, Operation, Running, System, channels, key, threads, value};
use crate::{Cluster, Frontend, modules, run_program};

/// The metric with the duration of each stage of a write, and the stages in order.
const STAGE: &str = "quorate_write_stage_seconds";
const STAGES: [&str; 7] = ["evaluate", "queue", "forward", "append", "replicate", "apply", "reply"];
/// The metric that tells the number of log entries.
const LAST_LSN: &str = "quorate_last_lsn";

/// A running cluster. Killed when dropped.
pub struct Quorate {
    cluster: Cluster,
    leader: usize,
    /// True while changes are recorded for subscribers, as by default.
    has_feed: Cell<bool>,
}

/// The way in which clients use the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    /// One call for each request.
    Unary,
    /// One call for all requests of a connection.
    Stream,
    /// As [`Unary`](Self::Unary), while no changes are recorded for subscribers.
    WithoutFeed,
}

/// A cluster that is used in one way.
pub struct Entrance<'a> {
    quorate: &'a Quorate,
    way: Way,
}

/// A stage of a write.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Stage {
    /// The name, a value of the label `stage`.
    pub name: &'static str,
    /// The mean duration in microseconds.
    pub us: f64,
}

impl Quorate {
    /// Starts three frontends with their defaults and the kv module, and writes every key once.
    ///
    /// # Errors
    /// If the cluster does not form, or a write fails.
    pub async fn start(dir: PathBuf) -> Result<Self> {
        let start = move || {
            let cluster = Cluster::start_in(&dir, 3, Some(modules::KV));
            let leader = cluster.leader(0);
            Self { cluster, leader, has_feed: Cell::new(true) }
        };
        let started = tokio::task::spawn_blocking(start).await?;
        let channels = channels(&started.addresses(), FILLERS).await?;
        fill(unary(channels, Operation::Put)).await?;
        Ok(started)
    }

    /// Returns the version of the program.
    ///
    /// # Panics
    /// If the program cannot be started.
    pub fn version() -> String {
        let shown = run_program(["--version"]).expect(0, &[]);
        shown.trim().trim_start_matches("quorate ").to_owned()
    }

    /// Returns the cluster as a system whose clients use it in this way.
    pub fn by(&self, way: Way) -> Entrance<'_> {
        Entrance { quorate: self, way }
    }

    /// Returns the addresses for gRPC clients, beginning with the leader.
    fn addresses(&self) -> Vec<String> {
        let mut addresses: Vec<_> = self.cluster.frontends.iter().map(Frontend::rpc).collect();
        addresses.rotate_left(self.leader);
        addresses
    }

    /// Turns the recording of changes on or off.
    fn set_feed(&self, wanted: bool) {
        if self.has_feed.replace(wanted) != wanted {
            let leader = self.cluster.frontends[self.leader].mariadb();
            leader.ok(&format!("ADMIN SET FRONTEND CONFIG (\"change_feed\" = \"{wanted}\")"));
        }
    }
}

impl Way {
    /// Returns the name of a cluster that is used in this way, for reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Unary => "quorate",
            Self::Stream => "quorate stream",
            Self::WithoutFeed => "quorate no feed",
        }
    }
}

impl System for Entrance<'_> {
    fn name(&self) -> &'static str {
        self.way.name()
    }

    fn processes(&self) -> Vec<u32> {
        self.quorate.cluster.processes()
    }

    fn counters(&self) -> Counters {
        counters(&self.quorate.cluster, self.quorate.leader)
    }

    fn run(&self, operation: Operation, clients: usize, plan: Plan) -> Running<'_> {
        async move {
            self.quorate.set_feed(self.way != Way::WithoutFeed);
            let channels = channels(&self.quorate.addresses(), clients).await?;
            if self.way == Way::Stream {
                return measure(self, plan, streaming(&channels, operation).await?).await;
            }
            measure(self, plan, unary(channels, operation)).await
        }
        .boxed_local()
    }
}

/// Returns the counters of a cluster from which [`stages`], [`entries`] and [`threads::work`] take
/// their results.
///
/// # Panics
/// If a frontend does not answer.
pub fn counters(cluster: &Cluster, leader: usize) -> Counters {
    let mut counters = Counters::new();
    for (at, frontend) in cluster.frontends.iter().enumerate() {
        for line in frontend.get("/metrics").lines() {
            let Some((name, value)) = line.rsplit_once(' ') else { continue };
            let is_wanted = name.starts_with(STAGE) || (name == LAST_LSN && at == leader);
            if let (true, Ok(value)) = (is_wanted, value.parse::<f64>()) {
                *counters.entry(name.to_owned()).or_default() += value;
            }
        }
    }
    threads::count(&cluster.processes(), &mut counters);
    counters
}

/// Returns the stages of the writes that the frontends have measured. Empty if there were none.
pub fn stages(counters: &Counters) -> Vec<Stage> {
    let of = |stage: &str, field: &str| {
        counters.get(&format!("{STAGE}_{field}{{stage=\"{stage}\"}}")).copied()
    };
    let mean = |name: &'static str| {
        let (sum, count) = (of(name, "sum")?, of(name, "count")?);
        (count > 0.0).then(|| Stage { name, us: sum / count * 1e6 })
    };
    STAGES.into_iter().filter_map(mean).collect()
}

/// Returns the number of log entries. `None` for other systems.
pub fn entries(counters: &Counters) -> Option<f64> {
    counters.get(LAST_LSN).copied().filter(|entries| *entries > 0.0)
}

/// The requests of a client, which repeats one operation.
struct Requests {
    operation: Operation,
    value: Vec<u8>,
}

impl Requests {
    fn new(operation: Operation) -> Self {
        Self { operation, value: value() }
    }

    /// Returns the request with this number.
    fn build(&self, n: u64) -> ExecuteRequest {
        let key = key(n);
        let (request, consistency) = match self.operation {
            Operation::Put => {
                (kv::Request::Put { key: &key, value: &self.value }, Consistency::Session)
            }
            Operation::Get => (kv::Request::Get { key: &key }, Consistency::Linearizable),
            Operation::StaleGet => (kv::Request::Get { key: &key }, Consistency::Any),
        };
        ExecuteRequest {
            request: Some(execute_request::Request::Payload(request.pack().into())),
            consistency: consistency.into(),
            ..ExecuteRequest::default()
        }
    }

    /// Checks an answer. A read fails if the key is missing or has another value.
    fn check(&self, response: ExecuteResponse) -> Result<()> {
        let Some(Body::Payload(answer)) = response.body else {
            bail!("the response to a binary request is not binary");
        };
        match (self.operation, kv::Response::unpack(&answer)?) {
            (Operation::Put, kv::Response::Put { .. }) => {}
            (Operation::Get | Operation::StaleGet, kv::Response::Get(Some((value, _)))) => {
                ensure!(value == self.value, "wrong value");
            }
            (_, answer) => bail!("unexpected answer {answer:?}"),
        }
        Ok(())
    }
}

/// A client with a call for each request.
struct UnaryClient {
    client: ClientClient<Channel>,
    requests: Requests,
}

fn unary(channels: Vec<Channel>, operation: Operation) -> Vec<UnaryClient> {
    let client = |channel| UnaryClient {
        client: ClientClient::new(channel),
        requests: Requests::new(operation),
    };
    channels.into_iter().map(client).collect()
}

impl Client for UnaryClient {
    async fn request(&mut self, n: u64) -> Result<()> {
        let response = self.client.execute(self.requests.build(n)).await?;
        self.requests.check(response.into_inner())
    }
}

/// A client that shares a stream with those of the same connection.
struct StreamClient {
    stream: Arc<Conversation>,
    requests: Requests,
}

/// Returns a client for each channel, with a stream for each connection.
async fn streaming(channels: &[Channel], operation: Operation) -> Result<Vec<StreamClient>> {
    let mut clients = Vec::new();
    for channels in channels.chunks(CLIENTS_PER_CONNECTION) {
        let mut client = ClientClient::new(channels[0].clone());
        let stream = Arc::new(Conversation::begin(&mut client).await?);
        clients.extend(channels.iter().map(|_| StreamClient {
            stream: Arc::clone(&stream),
            requests: Requests::new(operation),
        }));
    }
    Ok(clients)
}

impl Client for StreamClient {
    async fn request(&mut self, n: u64) -> Result<()> {
        let response = self.stream.execute(self.requests.build(n)).await?;
        self.requests.check(response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stages_have_the_mean_of_their_durations() {
        let name = |field| format!("quorate_write_stage_seconds_{field}{{stage=\"apply\"}}");
        let mut counters = Counters::from([(name("sum"), 0.5), (name("count"), 0.0)]);
        assert!(stages(&counters).is_empty(), "nothing was written");
        counters.insert(name("count"), 1000.0);
        assert_eq!(stages(&counters), [Stage { name: "apply", us: 500.0 }]);
    }
}
