//! Implements the services that the servers for client protocols call.

mod backup;
mod call_metrics;
mod live;
mod stream_places;
mod subscribe;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

pub(super) use backup::begin_saving;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt};
pub(super) use live::LiveEvents;
use quorate_wire::{Codec, Description, Failure, errors};
pub(super) use stream_places::StreamPlaces;
pub(super) use subscribe::Subscriptions;
use tokio::time::Instant;

use super::backups::Holds;
use super::local::Local;
use super::readiness::Readiness;
use crate::backend::backups::Record;
use crate::backend::interrupted;
use crate::backend::live_queries::LiveQueries;
use crate::cluster::Health;
use crate::cluster::health::report::LatestReport;
use crate::cluster::modules::install;
use crate::config::Config;
use crate::incoming::ConnectionLimits;
use crate::proto::client::{
    Acknowledgement, InstallModuleResponse, SaveSnapshotResponse, SubscribeRequest,
    SubscribeResponse,
};
use crate::security::Tls;
use crate::session::{
    BackupHold, FrontendServices, FrontendStatus, LiveBatch, Messages, Sessions, Subscription,
};
use crate::storage::Log;
use crate::types::{Caller, EventPosition};

/// The services of a running frontend.
pub(super) struct LocalServices {
    pub sessions: Arc<Sessions>,
    pub health: Health,
    pub report: LatestReport,
    pub log: Log,
    /// The metrics of healing, as text.
    pub healing_metrics: String,
    pub connection_limits: Arc<ConnectionLimits>,
    pub tls: Arc<Tls>,
    pub backups: Holds,
    pub subscriptions: Subscriptions,
    pub live_events: LiveEvents,
    pub live_queries: LiveQueries,
    pub stream_places: StreamPlaces,
    pub readiness: Readiness,
    pub local: Local,
}

impl FrontendServices for LocalServices {
    fn sessions(&self) -> &Arc<Sessions> {
        &self.sessions
    }

    fn connection_limits(&self) -> Arc<ConnectionLimits> {
        Arc::clone(&self.connection_limits)
    }

    fn tls(&self) -> Arc<Tls> {
        Arc::clone(&self.tls)
    }

    fn config(&self) -> Arc<Config> {
        self.health.cluster().config().get()
    }

    fn recovery_us(&self) -> Option<u64> {
        self.local.recovery_us()
    }

    fn read_range(
        &self,
        folder: String,
        file: String,
        range: Range<u64>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<Bytes, Failure>> {
        async move { self.health.documents().read_range(&folder, &file, range, deadline).await }
            .boxed()
    }

    fn test_folder(&self, folder: String, deadline: Instant) -> BoxFuture<'_, Result<(), Failure>> {
        let documents = self.health.documents().clone();
        // A task deletes its probe even if the client disconnects.
        let test = tokio::spawn(async move { documents.test_folder(&folder, deadline).await });
        let ended = |_| Err(Failure::of(errors::INTERRUPTED, "the test was interrupted"));
        async move { test.await.unwrap_or_else(ended) }.boxed()
    }

    fn added_metrics(&self) -> String {
        super::clock::metrics(self.health.cluster())
            + &super::budget::metrics(&self.health)
            + &self.healing_metrics
            + &super::job_metrics::metrics(self.health.cluster())
            + &call_metrics::metrics(&self.health.cluster().machine().call_figures())
            + &self.live_queries.metrics()
            + &super::scrub::metrics(&self.health)
            + &self.local.metrics.lock()
    }

    fn not_ready(&self) -> Option<String> {
        self.readiness.problem()
    }

    fn status(&self) -> FrontendStatus {
        let (cluster, written) = (self.health.cluster(), self.log.written());
        FrontendStatus {
            cluster: cluster.identity().cluster,
            registered: cluster.machine().view().frontends(),
            is_leaving: self.readiness.is_leaving(),
            problem: self.readiness.problem(),
            silence: cluster.node().contact().silence,
            status: self.health.status(),
            node: cluster.node().status(),
            lag: self.health.lag(),
            written,
            stages: cluster.node().proposer().stages().counts(written.syncs),
            rejected: cluster.machine().rejected().borrow().clone(),
            report: self.report.borrow().clone(),
            documents: self.health.documents().counts(),
            backups: Record::of(&cluster.machine().view()).status(&self.config().backups),
            tls: self.tls.status(),
            modules: cluster.machine().view().standings(),
            level: cluster.machine().view().level(),
            waiting: crate::cluster::upgrade::Waiting::of(&cluster.machine().view()),
        }
    }

    fn install_module(
        &self,
        caller: Caller,
        component: Bytes,
        signature: Option<String>,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<InstallModuleResponse, Failure>> {
        self.install(caller, component, signature, deadline).boxed()
    }

    fn save_backup(
        &self,
        stale: bool,
        hold: Option<Duration>,
    ) -> BoxFuture<'_, Result<(Messages<SaveSnapshotResponse>, BackupHold), Failure>> {
        backup::begin(&self.backups, stale, hold).boxed()
    }

    fn subscribe(
        &self,
        request: SubscribeRequest,
        user: u64,
    ) -> BoxFuture<'_, Result<Messages<SubscribeResponse>, Failure>> {
        async move { Ok(self.subscriptions.begin(request, user).await?.boxed()) }.boxed()
    }

    fn live_events(
        &self,
        module: String,
        user: u64,
        after: Option<EventPosition>,
    ) -> BoxFuture<'_, Result<Messages<LiveBatch>, Failure>> {
        let place = self.stream_places.take(user, self.config().max_event_streams());
        async move { self.live_events.follow(module, user, place?, after).await }.boxed()
    }

    fn subscription(&self, module: &str, user: u64) -> Result<Box<dyn Subscription>, Failure> {
        let place = self.stream_places.take(user, self.config().max_event_streams())?;
        self.live_queries.subscribe(module, user, place)
    }
}

impl LocalServices {
    async fn install(
        &self,
        caller: Caller,
        component: Bytes,
        signature: Option<String>,
        deadline: Instant,
    ) -> Result<InstallModuleResponse, Failure> {
        let cluster = self.health.cluster();
        let installed = install::install(cluster, &caller, component, signature, deadline).await?;
        let description = Description::unpack(&installed.manifest.description)
            .map_err(|error| Failure::of(errors::OTHER, error.to_string()))?;
        let view = cluster.machine().view();
        let acknowledgements = installed.acknowledgements.into_iter().map(|(node, refusal)| {
            let frontend = view.frontend(node).map_or_else(|| node.to_string(), |f| f.name());
            Acknowledgement { frontend, refusal: refusal.unwrap_or_default() }
        });
        Ok(InstallModuleResponse {
            name: description.name,
            version: description.version,
            digest: installed.manifest.digest.to_string(),
            lsn: installed.lsn.0,
            acknowledgements: acknowledgements.collect(),
        })
    }
}

/// Runs blocking work of a service.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(|error| Err(interrupted(&error)))
}
