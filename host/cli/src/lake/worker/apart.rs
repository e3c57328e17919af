//! `quorate lake worker`: a worker in a process of its own. It uses one frontend at a time, and the
//! next one when that fails.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate::documents::Stores;
use quorate::proto::client::subscribe_request::Start;
use quorate::proto::client::{ChangeKind, SubscribeRequest, SubscribeResponse};
use quorate::types::{ClusterId, Generation, wall_clock_us};
use quorate_lake::Place;
use quorate_lake::statements::{Reading, Statements, is_transient};
use quorate_lake::worker::{Cluster, Event, Kind, Parts, Settings, Worker};
use quorate_wire::Rows;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tonic::Streaming;

use super::{STATEMENT_TIMEOUT, engines, log, other_owner, work};
use crate::Exit;
use crate::client::{Client, Connector, Endpoints, call_error};
use crate::lake::files::Files;
use crate::lake::remote::{Remote, catalog_refusal, recovery_us};
use crate::signals::StopSignals;

/// Time after which a frontend counts as lost. It reports its LSN every second.
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// Time before the next frontend is tried.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// The shortest and the longest lease.
const LEASE_MIN: Duration = Duration::from_secs(3);
const LEASE_MAX: Duration = Duration::from_secs(3600);

#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    endpoints: Endpoints,
    /// File with keys of the object store, as in the configuration key storage_keys_file; the
    /// variables AWS_.., GOOGLE_.. and AZURE_.. of the environment are used, too
    #[arg(long, value_name = "FILE")]
    keys_file: Option<PathBuf>,
    /// File with the engines that compact small files, as in the configuration key
    /// lake_engines_file
    #[arg(long, value_name = "FILE")]
    engines_file: Option<PathBuf>,
    /// Kinds of tasks to run, separated by commas: expire (expiry of snapshots), clean (cleanup of
    /// unused files), merge (compaction)
    #[arg(long, value_delimiter = ',', default_value = "expire,clean,merge")]
    #[arg(value_parser = ["expire", "clean", "merge"])]
    kinds: Vec<String>,
    /// Name in quorate.maintenance (default: worker- and the process id)
    #[arg(long)]
    name: Option<String>,
    /// Time for which a task waits if this worker dies
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = humantime::parse_duration)]
    lease: Duration,
}

pub async fn run(arguments: Arguments) -> Result<(), Exit> {
    let Arguments { endpoints, keys_file, engines_file, kinds, name, lease } = arguments;
    if !(LEASE_MIN..=LEASE_MAX).contains(&lease) {
        return Err(Exit::usage(anyhow!("--lease must be between 3s and 1h")));
    }
    let engines = engines::File::open(engines_file).map_err(Exit::usage)?;
    let stores = Stores::of_process(keys_file);
    let warnings = stores.check_keys().map_err(|reason| Exit::usage(anyhow!(reason)))?;
    let connector = endpoints.connector().await?;
    // A wrong address or login ends the command. Later failures do not.
    let first = Link::open(endpoints.reach(&connector).await?).await?;
    let mut signals = StopSignals::new()?;
    let lines = tracing_subscriber::fmt().with_writer(std::io::stderr).with_ansi(false);
    let lines = lines.event_format(crate::log::Form::default());
    lines.try_init().map_err(|error| anyhow!("cannot start the log: {error}"))?;
    warnings.iter().chain(&engines.warnings()).for_each(|warning| tracing::warn!("{warning}"));

    let (files, link) = (Files::of_worker(stores.clone()), watch::Sender::new(None));
    let engines = Arc::new(engines.with(engines::Compactor::find(files.clone())));
    let frontends = Arc::new(Frontends { stores, files: files.clone(), link, lsn: Mutex::new(0) });
    let is_wanted = |kind: &Kind| kinds.iter().any(|name| name == kind.name());
    let settings = Settings {
        name: name.unwrap_or_else(|| format!("worker-{}", std::process::id())),
        kinds: Kind::ALL.into_iter().filter(is_wanted).collect(),
        lease,
        memory_bytes: None,
    };
    let parts = Parts {
        cluster: frontends.clone(),
        store: Arc::new(files),
        engines: engines.clone(),
        tell: Box::new(|event: Event<'_>| log(&event)),
    };
    let worker = Worker::new(parts, settings);
    tokio::select! {
        biased;
        () = frontends.follow(&endpoints, &connector, first) => {}
        () = work(&worker, &engines, signals.next()) => {}
    }
    Ok(())
}

/// A connection to a frontend.
#[derive(Clone)]
struct Link {
    client: Client,
    owner: (ClusterId, Generation),
    recovery: Option<u64>,
}

type Feed = Streaming<SubscribeResponse>;

impl Link {
    /// Subscribes to the few changes of the cluster itself. The responses tell the applied LSN, so
    /// that the worker sends no statement while nothing changes.
    async fn open(mut client: Client) -> anyhow::Result<(Self, Feed)> {
        let (start, kinds) = (Some(Start::FromNow(true)), vec![ChangeKind::Cluster.into()]);
        let request = SubscribeRequest { start, kinds, ..SubscribeRequest::default() };
        let feed = timeout(SILENCE_MAX, client.subscribe(request)).await;
        let feed = feed.context("the frontend does not answer")?;
        let feed = feed.map_err(|status| call_error(&status))?;
        let recovery = recovery_us(&feed);
        let mut feed = feed.into_inner();
        let first = next(&mut feed).await?;
        let owner = (ClusterId(first.cluster_id), Generation(first.generation));
        Ok((Self { client, owner, recovery }, feed))
    }
}

async fn next(feed: &mut Feed) -> anyhow::Result<SubscribeResponse> {
    let next =
        timeout(SILENCE_MAX, feed.message()).await.context("the frontend does not answer")?;
    next.map_err(|status| call_error(&status))?.context("the frontend stops")
}

struct Frontends {
    stores: Stores,
    files: Files,
    /// The frontend in use. Setting it to `None` asks for the next one.
    link: watch::Sender<Option<Link>>,
    lsn: Mutex<u64>,
}

impl Frontends {
    /// Keeps a link to one of the frontends, for ever.
    async fn follow(&self, all: &Endpoints, connector: &Connector, first: (Link, Feed)) {
        let first_address = first.0.client.address().to_owned();
        let (mut opened, mut has_told) = (Some(first), false);
        for address in all
            .addresses()
            .collect::<Vec<_>>()
            .into_iter()
            .cycle()
            .skip_while(|one| *one != first_address)
        {
            let open = async {
                Link::open(connector.connect(address).await.map_err(|exit| exit.error)?).await
            };
            let opened = match opened.take() {
                Some(opened) => Ok(opened),
                None => open.await,
            };
            match opened {
                Ok((link, feed)) => {
                    tracing::debug!("the worker uses {address}");
                    self.link.send_replace(Some(link));
                    self.listen(feed).await;
                    self.link.send_replace(None);
                    has_told = false;
                }
                Err(error) if !has_told => {
                    tracing::warn!("cannot use {address}, and trying all endpoints: {error:#}");
                    has_told = true;
                }
                Err(_) => {}
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Notes the LSN of the frontend in use, until it fails.
    async fn listen(&self, mut feed: Feed) {
        let mut link = self.link.subscribe();
        loop {
            let response = tokio::select! {
                response = next(&mut feed) => response,
                _ = link.changed() => return,
            };
            let Ok(response) = response else { return };
            *self.lsn.lock() = response.applied_lsn;
        }
    }

    fn current(&self) -> anyhow::Result<(Link, watch::Receiver<Option<Link>>)> {
        let mut changes = self.link.subscribe();
        let link = changes.borrow_and_update().clone();
        Ok((link.context("no frontend is reachable")?, changes))
    }
}

impl Statements for Frontends {
    fn run<'a>(&'a self, sql: &'a str, reading: Reading) -> BoxFuture<'a, anyhow::Result<Rows>> {
        let run = async move {
            let (link, mut changes) = self.current()?;
            let remote = Remote(link.client, STATEMENT_TIMEOUT);
            let answer = tokio::select! {
                biased;
                _ = changes.changed() => bail!("the connection to the frontend is lost"),
                answer = remote.run(sql, reading) => answer,
            };
            if answer.as_ref().is_err_and(is_transient) {
                self.link.send_replace(None);
            }
            answer
        };
        run.boxed()
    }
}

impl Cluster for Frontends {
    fn position(&self) -> Option<u64> {
        Some(*self.lsn.lock())
    }

    fn check_catalog(&self) -> BoxFuture<'_, anyhow::Result<()>> {
        async { catalog_refusal(self).await?.map_or(Ok(()), Err) }.boxed()
    }

    fn other_owner<'a>(&'a self, at: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<String>>> {
        let look = async move {
            let Link { owner, recovery, .. } = self.current()?.0;
            other_owner(&self.stores, &self.files, owner, recovery, at).await
        };
        look.boxed()
    }

    fn store_time_us<'a>(&'a self, warehouse: &'a Place) -> BoxFuture<'a, anyhow::Result<i64>> {
        self.files.time_us(warehouse).boxed()
    }

    fn wall_clock_us(&self) -> i64 {
        wall_clock_us()
    }
}
