//! The accounts in the replicated state, for the check of credentials, and the warning about a
//! cluster that everybody can use.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use quorate_wire::Failure;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::access::{ACCOUNTS_AGE_MAX, AccountSource};
use crate::backend::open_access;
use crate::cluster::Cluster;
use crate::state_machine::{Accounts, MachineView};
use crate::types::{AccountCommand, Caller, ExternalCommand, Feature, HostCommand, Level};

/// Maximum time of a refresh. Without a leader, the state as it is decides.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(2);
/// Pause between two attempts to learn whether `root` has a password.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// The accounts that this frontend has applied.
pub struct AppliedAccounts {
    cluster: Cluster,
    /// The beginning of the last refresh that succeeded.
    refreshed: Mutex<Option<Instant>>,
}

impl AppliedAccounts {
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster, refreshed: Mutex::default() }
    }

    /// Applies everything that was acknowledged before the call.
    async fn catch_up(&self) -> Result<(), Failure> {
        let began = Instant::now();
        self.cluster.catch_up_until(began + REFRESH_TIMEOUT).await?;
        *self.refreshed.lock() = Some(began);
        Ok(())
    }
}

impl AccountSource for AppliedAccounts {
    fn accounts(&self) -> Arc<Accounts> {
        Arc::clone(self.cluster.machine().view().accounts())
    }

    fn refresh(&self) -> BoxFuture<'_, ()> {
        self.catch_up().map(drop).boxed()
    }

    fn is_refreshed_since(&self, time: Instant) -> bool {
        self.refreshed.lock().is_some_and(|began| began >= time)
    }

    fn age(&self) -> Option<Duration> {
        let contact = self.cluster.node().contact();
        let refreshed = self.refreshed.lock().map(|at| at.elapsed());

        // A frontend that applies no entries still hears its leader.
        let behind = contact.silence.max(self.cluster.outage().duration());
        contact.has_begun.then_some(behind).into_iter().chain(refreshed).min()
    }

    fn age_max(&self) -> Option<Duration> {
        match self.cluster.config().get().login_without_majority() {
            Some(limit) => (!limit.is_zero()).then_some(limit),
            None => (!predates_limit(&self.cluster.machine().view())).then_some(ACCOUNTS_AGE_MAX),
        }
    }

    fn now_us(&self) -> u64 {
        self.cluster.now_us()
    }

    fn level(&self) -> Level {
        self.cluster.machine().view().level()
    }

    fn run(&self, command: ExternalCommand) -> BoxFuture<'_, Result<(), Failure>> {
        let command = HostCommand::Account(AccountCommand::External(command));
        let deadline = Instant::now() + REFRESH_TIMEOUT;
        async move { self.cluster.run(&Caller::HOST, command, deadline).await.map(drop) }.boxed()
    }
}

/// Returns whether the cluster still has a level at which frontends admitted users without a
/// majority. A frontend that knows no module yet cannot tell, and keeps the limit.
fn predates_limit(view: &MachineView) -> bool {
    view.active().is_some() && !view.level().has(Feature::LoginsNeedMajority)
}

/// Warns once if `root` has no password. Waits for a leader before, because a frontend that has
/// just joined does not know the accounts yet. Until `protected`, this start may set a password.
pub(super) async fn warn_of_open_access(cluster: Cluster, protected: CancellationToken) {
    protected.cancelled().await;
    let source = AppliedAccounts::new(cluster.clone());
    while source.catch_up().await.is_err() {
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    if let Some(warning) = open_access(&cluster) {
        tracing::warn!("{warning}");
    }
}
