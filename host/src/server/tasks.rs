//! Starts and stops the background tasks of a frontend.
//!
//! [`Tasks::of`] lists the tasks that the program and the simulation share. `server::start` adds
//! those that only the program has.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use super::SetLogLevel;
use super::clock::keep_time;
use super::engine::remove_artefacts;
use super::handover::{watch_address, watch_backlog};
use super::reclaim::Reclaimer;
use super::rejections::log_rejections;
use super::scrub::Scrubber;
use super::slow::watch_pace;
use super::snapshots::SnapshotKeeper;
use super::space::{DiskSpace, watch_space};
use super::tuning::Tuning;
use crate::backend::watch_folders;
use crate::cluster::aborts::{Aborts, Amender};
use crate::cluster::health::agreement::check_digests;
use crate::cluster::health::commits::{CommitTimeline, watch_commits};
use crate::cluster::health::digest_barriers::confirm_digest_barriers;
use crate::cluster::health::report::{HealthReport, report_health};
use crate::cluster::membership::announce::{AddressRecord, Announcement};
use crate::cluster::membership::founding::Founding;
use crate::cluster::membership::helper_watch::HelperWatch;
use crate::cluster::membership::initial::further::tend_further;
use crate::cluster::membership::keeper::keep_membership;
use crate::cluster::membership::standing::{Expulsion, RemovalWatch};
use crate::cluster::membership::subscription::Subscription;
use crate::cluster::modules::install::ModuleCheck;
use crate::cluster::modules::jobs::run_jobs;
use crate::cluster::modules::migration::migrate;
use crate::cluster::modules::purge::purge;
use crate::cluster::modules::schedule::run_schedule;
use crate::cluster::modules::sender::RequestSender;
use crate::cluster::upgrade::{announce_release, log_waiting};
use crate::cluster::{Cluster, Health};
use crate::session::Sessions;
use crate::storage::Log;
use crate::types::{ModuleDigest, NodeId};
use crate::wasm::Runtime;

/// Maximum time that a stopping frontend waits for its tasks.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// Values that the tasks use. The tasks update `timeline`, `record`, `report` and `expelled`, which
/// other parts of the frontend read.
pub(super) struct TaskParts {
    pub cluster: Cluster,
    pub health: Health,
    pub sessions: Arc<Sessions>,
    pub log: Log,
    pub runtime: Runtime,
    pub disk: Arc<dyn DiskSpace>,
    pub members: Vec<(NodeId, String)>,
    pub helpers: Vec<String>,
    pub first_module: Bytes,
    pub builtin: Option<ModuleDigest>,
    pub set_log_level: Option<SetLogLevel>,
    pub timeline: Arc<CommitTimeline>,
    pub record: Arc<AddressRecord>,
    pub report: watch::Sender<Option<Arc<HealthReport>>>,
    pub expelled: watch::Sender<Option<Expulsion>>,
}

/// The tasks of a frontend before they are started.
pub struct Tasks {
    stop: CancellationToken,
    list: Vec<(&'static str, BoxFuture<'static, ()>)>,
}

impl Tasks {
    pub(super) fn of(parts: TaskParts) -> Self {
        let TaskParts { cluster, health, log, record, members, mut helpers, .. } = parts;
        let helper_watch = HelperWatch::new(cluster.clone(), &helpers, parts.expelled.clone());
        let own = cluster.identity().node;
        let others = members.iter().filter(|(node, _)| *node != own);
        helpers.extend(others.map(|(_, address)| address.clone()));

        let mut tasks = Self { stop: CancellationToken::new(), list: Vec::new() };
        let founding = Founding { cluster: cluster.clone(), module: parts.first_module };
        tasks.add_loop("founding", founding.run());
        let announcement =
            Announcement::new(cluster.clone(), helpers.clone(), &members, Arc::clone(&record));
        tasks.add_loop("announcement", announcement.run());
        let subscription = Subscription { cluster: cluster.clone(), helpers: helpers.clone() };
        tasks.add_loop("subscription", subscription.run());
        let removal =
            RemovalWatch { cluster: cluster.clone(), helpers, record, expelled: parts.expelled };
        tasks.add_loop("removal", removal.run());
        tasks.add_loop("helpers", helper_watch.run());
        tasks.add_loop("membership", keep_membership(health.clone()));
        tasks.add_loop("further", tend_further(health.clone()));
        tasks.add_loop("commits", watch_commits(cluster.clone(), parts.timeline));
        tasks.add_loop("health-report", report_health(health.clone(), parts.report));
        tasks.add_loop("digests", check_digests(health.clone()));
        tasks.add_loop("digest-barriers", confirm_digest_barriers(health.clone()));
        tasks.add_loop("aborts", Amender::new(Aborts::new(health.clone(), log.clone())).run());
        tasks.add_loop("modules", ModuleCheck::new(cluster.clone()).run());
        tasks.add_loop("release", announce_release(cluster.clone(), parts.builtin));
        tasks.add_loop("waiting", log_waiting(cluster.clone()));
        tasks.add_loop("migration", migrate(cluster.clone()));
        tasks.add_loop("jobs", run_jobs(cluster.clone()));
        tasks.add_loop("requests", RequestSender::new(cluster.clone()).run());
        tasks.add_loop("purge", purge(cluster.clone()));
        tasks.add_loop("schedule", run_schedule(cluster.clone()));
        if let Some(scrubber) = Scrubber::new(&health, &log, &parts.runtime) {
            tasks.add_loop("scrub", scrubber.run());
        }
        tasks.add_loop("artefacts", remove_artefacts(cluster.clone(), parts.runtime));
        tasks.add_loop("document-folders", watch_folders(health.clone()));
        tasks.add_loop("rejections", log_rejections(cluster.machine().clone()));
        let (tells_tight, is_tight) = tokio::sync::watch::channel(false);
        let snapshots = SnapshotKeeper { cluster: cluster.clone(), log: log.clone(), is_tight };
        let reclaimer = Reclaimer::new(cluster.clone(), log.clone(), Arc::clone(&parts.disk));
        tasks.add("snapshots", |stop| snapshots.run(reclaimer, stop));
        tasks.add_loop("time", keep_time(health.clone()));
        tasks.add_loop("backlog", watch_backlog(health.clone(), log.clone()));
        tasks.add_loop("moved", watch_address(health.clone()));
        tasks.add_loop("slow-log", watch_pace(health.clone()));
        tasks.add("disk-space", |stop| watch_space(health, (parts.disk, log), tells_tight, stop));
        let (sessions, set_log_level) = (parts.sessions, parts.set_log_level);
        tasks.add_loop("providers", Arc::clone(sessions.logins().providers()).keep());
        tasks.add_loop("tuning", Tuning { cluster, sessions, set_log_level }.run());
        tasks
    }

    /// Adds a task that may be dropped whenever it waits. It is dropped when the frontend stops.
    pub(super) fn add_loop(
        &mut self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        self.add(name, |stop| stop.run_until_cancelled_owned(task.boxed()).map(drop));
    }

    /// Adds a task that ends by itself after its token is cancelled.
    pub fn add<F>(&mut self, name: &'static str, run: impl FnOnce(CancellationToken) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.list.push((name, run(self.stop.clone()).boxed()));
    }

    /// Starts all tasks.
    pub fn start(self) -> RunningTasks {
        let defect = watch::Sender::new(None);
        let start = |(name, task): (&'static str, BoxFuture<'static, ()>)| {
            let defect = defect.clone();
            let caught = async move {
                if AssertUnwindSafe(task).catch_unwind().await.is_err() {
                    tracing::error!("the background task '{name}' panicked");
                    defect.send_replace(Some(name));
                }
            };
            (name, tokio::spawn(caught))
        };
        let running = self.list.into_iter().map(start).collect();
        RunningTasks { stop: self.stop, running, defect }
    }
}

/// The tasks of a frontend that runs.
pub struct RunningTasks {
    stop: CancellationToken,
    running: Vec<(&'static str, JoinHandle<()>)>,
    defect: watch::Sender<Option<&'static str>>,
}

impl RunningTasks {
    /// Returns a receiver that gets the name of a task when that task panics. The frontend must not
    /// continue without the task.
    pub fn defect(&self) -> watch::Receiver<Option<&'static str>> {
        self.defect.subscribe()
    }

    /// Stops all tasks and waits until they have ended, for at most ten seconds.
    pub async fn stop(self) {
        self.stop.cancel();
        let deadline = Instant::now() + STOP_TIMEOUT;
        for (name, task) in self.running {
            if timeout_at(deadline, task).await.is_err() {
                tracing::warn!("the background task '{name}' still runs after {STOP_TIMEOUT:?}");
            }
        }
    }
}
