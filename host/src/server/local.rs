//! The access to a running frontend for other parts of the same program.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use quorate_wire::{Description, Failure, Reply};
use tokio::runtime::Handle;
use tokio_util::task::AbortOnDropHandle;

use crate::backend::interrupted;
use crate::cluster::Cluster;
use crate::cluster::changes::next_entry;
use crate::receivers::Receivers;
use crate::session::trace::NamedRoute;
use crate::session::{Consistency, Sessions};

/// Minimum pause between two looks at the active modules.
const LOOK_INTERVAL: Duration = Duration::from_millis(50);

/// Runs statements in a frontend, and adds to its metrics. Works on any runtime. Drop all clones
/// before the frontend stops.
#[derive(Clone)]
pub struct Local {
    cluster: Cluster,
    sessions: Arc<Sessions>,
    /// The runtime of the clients. Statements share locks and connections with theirs, so they must
    /// not run on a thread with a low priority.
    runtime: Handle,
    pub(super) metrics: Arc<Mutex<String>>,
}

impl Local {
    pub(super) fn new(cluster: &Cluster, sessions: &Arc<Sessions>, runtime: Handle) -> Self {
        let (cluster, sessions) = (cluster.clone(), Arc::clone(sessions));
        Self { cluster, sessions, runtime, metrics: Arc::default() }
    }

    /// Runs a query or a statement of the module with all privileges. The module and the audit log
    /// see the user `(name)`, which no account can have. The audit log gets only statements that
    /// succeed and may have changed something. Dropping the future cancels the statement.
    ///
    /// # Errors
    /// The statement fails for the same reasons as that of a client.
    pub async fn execute(
        &self,
        name: &'static str,
        sql: &str,
        consistency: Consistency,
        timeout: Duration,
    ) -> Result<Reply, Failure> {
        let (sessions, sql) = (Arc::clone(&self.sessions), sql.to_owned());
        let run = async move { sessions.execute_local(name, &sql, (consistency, timeout)).await };
        let ended = AbortOnDropHandle::new(self.runtime.spawn(run)).await;
        ended.unwrap_or_else(|error| Err(interrupted(&error)))
    }

    /// Returns the receivers of the frontend, which follow the changes of their file.
    pub fn receivers(&self) -> Arc<Receivers> {
        Arc::clone(&self.cluster.environment().receivers)
    }

    /// Returns the LSN that the frontend has applied.
    pub fn applied_lsn(&self) -> u64 {
        self.cluster.machine().lsn().0
    }

    /// Returns the time of the recovery that began this generation, in microseconds since 1970.
    pub fn recovery_us(&self) -> Option<u64> {
        let view = self.cluster.machine().view();
        view.recovery_us(view.cluster()?.1)
    }

    /// Returns whether the applied state has an active module.
    pub fn has_module(&self) -> bool {
        self.cluster.machine().view().active().is_some()
    }

    /// Returns whether `root` has a password in the applied state.
    pub fn has_root_password(&self) -> bool {
        !self.cluster.machine().view().accounts().is_open()
    }

    /// Reports why the present settings would stop the next start, or that they would not.
    pub fn set_restart_obstacle(&self, obstacle: Option<String>) {
        self.cluster.note_restart_obstacle("settings", obstacle);
    }

    /// Waits until a module is active whose description `fits`.
    pub async fn until_active(&self, fits: fn(&Description) -> bool) {
        let machine = self.cluster.machine();
        let mut applied = machine.subscribe();
        while !machine.view().active_modules().any(|active| fits(active.module.description())) {
            next_entry(&mut applied, LOOK_INTERVAL).await;
        }
    }

    /// Names routes at `rest_port` for metrics and logs. Only the first call counts.
    pub fn name_routes(&self, routes: &'static [NamedRoute]) {
        self.sessions.requests().name_routes(routes);
    }

    /// Sets the text that `/metrics` adds to its own: whole lines in Prometheus' format.
    pub fn set_metrics(&self, text: String) {
        *self.metrics.lock() = text;
    }
}
