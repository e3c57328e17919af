//! `quorate bench`: measures a cluster with many clients at once.
//!
//! Each run works in a database, a namespace or a range of keys of its own. It removes this place
//! at the end, also after an error or a signal. Only the workload `call` leaves its writes.

mod call;
mod ddl;
mod kv;
#[cfg(feature = "lake")]
mod lake;
#[cfg(feature = "lake")]
mod mixed;
mod results;
mod shared_stream;
mod site;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::anyhow;
use clap::{Args, ValueEnum};
use ddl::Ddl;
#[cfg(feature = "lake")]
pub use lake::Appends;
use serde::Serialize;
use site::Site;

use self::call::{Call, CallOptions};
use self::kv::Kv;
use super::client::Endpoints;
use super::edition::HAS_LAKE;
use super::signals::StopSignals;
use super::{Exit, table};
use crate::load::{self, Plan, Report};

const CLIENTS_MAX: i64 = 10_000;
/// Maximum duration of the measurement and of the warm-up, in seconds.
const SECONDS_MAX: i64 = 7 * 24 * 3600;
/// Maximum number of requests per second.
const RATE_MAX: f64 = 1e7;

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    /// Requests to measure
    #[arg(long, value_enum)]
    workload: Kind,
    /// Number of clients; they use the endpoints in turn
    #[arg(long, value_name = "N", default_value_t = 64)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..=CLIENTS_MAX))]
    clients: u16,
    /// Duration of the measurement
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=SECONDS_MAX))]
    seconds: u32,
    /// Time before the measurement in which the clients work, too
    #[arg(long, value_name = "SECONDS", default_value_t = 2)]
    #[arg(value_parser = clap::value_parser!(u32).range(0..=SECONDS_MAX))]
    warm_up: u32,
    /// Requests per second of all clients together; latencies then include the time that a request
    /// waits for a client (default: each client sends its next request when the last one is
    /// answered)
    #[arg(long, value_name = "N", value_parser = rate)]
    rate: Option<f64>,
    /// Share of the requests that write; the workload call ignores it
    #[arg(long, value_name = "PERCENT", default_value_t = 50)]
    #[arg(value_parser = clap::value_parser!(u8).range(0..=100))]
    writes: u8,
    /// File for the results as JSON; with -, only JSON goes to standard output
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Iceberg catalog for the workloads lake and mixed (default: the only one)
    #[arg(long, value_name = "NAME", hide = !HAS_LAKE)]
    catalog: Option<String>,
    /// For the workloads kv and call: send the requests of several clients on one stream, which
    /// costs less than a gRPC call for each
    #[arg(long)]
    stream: bool,
    #[command(flatten)]
    kv: kv::Options,
    #[command(flatten)]
    call: CallOptions,
}

/// The kinds of requests.
#[derive(Clone, Copy, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
enum Kind {
    /// Puts and gets over gRPC; needs the module kv
    Kv,
    /// One call of any service, over gRPC; leaves its writes in the cluster
    Call,
    /// CREATE TABLE, DROP TABLE and DESC over the MySQL port
    #[value(hide = !HAS_LAKE)]
    Ddl,
    /// Commits to Iceberg tables and loads of their metadata, over HTTP
    #[value(hide = !HAS_LAKE)]
    Lake,
    /// As ddl and as lake in turn
    #[value(hide = !HAS_LAKE)]
    Mixed,
}

/// The share of requests that write, in percent.
#[derive(Clone, Copy)]
struct Writes(u8);

impl Writes {
    /// Decides whether the next request writes.
    fn decide(self) -> bool {
        rand::random_range(0..100_u8) < self.0
    }
}

/// Requests of one kind, with a place of their own in the cluster.
trait Workload {
    type Client: load::Client;

    /// Creates the place and `count` clients.
    async fn prepare(&mut self, count: usize) -> Result<Vec<Self::Client>, Exit>;

    /// Removes all that `prepare` has created, also if it was not completed.
    async fn remove(&self) -> anyhow::Result<()>;
}

fn rate(text: &str) -> Result<f64, String> {
    let rate = text.parse::<f64>().ok();
    let rate = rate.filter(|rate| (f64::MIN_POSITIVE..=RATE_MAX).contains(rate));
    rate.ok_or_else(|| format!("write a number above 0, and at most {RATE_MAX}"))
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let site = Site::open(&arguments.endpoints).await?;
    let writes = Writes(arguments.writes);
    let ddl = || Ddl::new(&site, writes);
    match arguments.workload {
        Kind::Kv => {
            let kv = Kv::new(&site, writes, &arguments.kv, arguments.stream);
            bench(&arguments, &site, kv).await
        }
        Kind::Call => {
            let call =
                Call { site: &site, options: &arguments.call, uses_stream: arguments.stream };
            bench(&arguments, &site, call).await
        }
        Kind::Ddl => bench(&arguments, &site, ddl()).await,
        #[cfg(feature = "lake")]
        Kind::Lake | Kind::Mixed => {
            let lake = lake::Lake::new(&site, writes, arguments.catalog.clone());
            if let Kind::Mixed = arguments.workload {
                return bench(&arguments, &site, mixed::Mixed { ddl: ddl(), lake }).await;
            }
            bench(&arguments, &site, lake).await
        }
        #[cfg(not(feature = "lake"))]
        Kind::Lake | Kind::Mixed => Err(super::edition::no_lake("this workload")),
    }
}

/// Measures a workload, prints the results and removes what the workload has created.
async fn bench(
    arguments: &Arguments,
    site: &Site,
    mut workload: impl Workload,
) -> Result<(), Exit> {
    let mut stops = StopSignals::new()?;
    let measured = tokio::select! {
        measured = measure(arguments, &mut workload) => Some(measured),
        () = stops.next() => None,
    };
    let told = match measured {
        Some(Ok(report)) => results::tell(arguments, &report).map_err(Exit::from),
        Some(Err(exit)) => Err(exit),
        None => {
            table::print_error("interrupted: there are no results");
            Ok(())
        }
    };
    let removed = tokio::select! {
        removed = workload.remove() => removed,
        () = stops.next() => Err(anyhow!("interrupted")),
    };
    let removed = removed.map_err(|error| error.context(format!("{} was not removed", site.name)));
    match (told, removed) {
        (Err(exit), Err(error)) => {
            table::print_error(&format!("quorate: {error:#}"));
            Err(exit)
        }
        (told, removed) => told.and(removed.map_err(Exit::from)),
    }
}

/// Runs the clients of a workload, and shows the progress if standard error is a terminal.
async fn measure(arguments: &Arguments, workload: &mut impl Workload) -> Result<Report, Exit> {
    let Arguments { clients, seconds, warm_up, rate, .. } = *arguments;
    let bar = table::progress_bar("{bar:20} {pos}/{len} s  {msg}");
    bar.set_length(u64::from(warm_up) + u64::from(seconds));
    bar.set_message("preparing");
    let clients = workload.prepare(clients.into()).await?;
    let [warm_up, duration] = [warm_up, seconds].map(|time| Duration::from_secs(time.into()));
    let plan = Plan { warm_up, duration, rate };
    let running = load::run(
        &plan,
        clients,
        || (),
        |progress| {
            bar.set_position(progress.elapsed.as_secs());
            bar.set_message(results::line(progress));
        },
    );
    let report = running.await;
    bar.finish_and_clear();
    if report.done == 0 {
        let reason = report.first_error.unwrap_or_else(|| "the rate is too low".to_owned());
        return Err(anyhow!("no request succeeded: {reason}").into());
    }
    Ok(report)
}
