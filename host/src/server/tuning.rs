//! Applies changes of replicated settings while this frontend runs.
//!
//! Most parts of the program read a value from the configuration whenever they need it. The session
//! limit, the snapshot rate and the settings of the program's log are stored elsewhere, and are set
//! here after each change.

use std::sync::Arc;
use std::time::Duration;

use crate::backend::overlay_settings;
use crate::cluster::Cluster;
use crate::config::Config;
use crate::session::Sessions;

/// Minimum pause between two readings of the state that new entries cause. A setting that was
/// changed on another frontend takes effect here within this time.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// Sets the filter of the program's log, such as `info,openraft=warn`.
pub type SetLogLevel = Arc<dyn Fn(&str) -> Result<(), String> + Send + Sync>;

/// The background task that applies changes of the configuration.
pub(super) struct Tuning {
    pub cluster: Cluster,
    pub sessions: Arc<Sessions>,
    pub set_log_level: Option<SetLogLevel>,
}

impl Tuning {
    /// Applies each change of the configuration. Returns only after the state machine has ended.
    pub async fn run(self) {
        let mut applied = self.cluster.machine().subscribe();
        let mut changes = self.cluster.config().subscribe();
        let (mut level, mut known) = (String::new(), None);
        loop {
            let view = self.cluster.machine().view();
            let settings = Some(view.settings());
            if settings != known {
                overlay_settings(self.cluster.config(), &view);
                known = settings;
            }
            drop(view);
            let config = Arc::clone(&changes.borrow_and_update());
            self.apply(&config, &mut level);
            // Under load every entry changes the state, and examining each change would cost more
            // than applying the entry.
            let entries = async {
                tokio::time::sleep(LOOK_INTERVAL).await;
                applied.changed().await
            };
            let changed = tokio::select! {
                changed = changes.changed() => changed,
                changed = entries => changed,
            };
            if changed.is_err() {
                return;
            }
        }
    }

    /// Passes the configuration on. `level` is the filter in force, and empty before the first
    /// call.
    fn apply(&self, config: &Config, level: &mut String) {
        self.sessions.set_limit(config.qe_max_connection);
        self.sessions.requests().set_slow_ms(config.slow_request_ms());
        self.cluster.node().set_snapshot_rate(config.snapshots.bytes_per_second);
        if let Some(set) = &self.set_log_level
            && *level != config.sys_log_level
        {
            if let Err(error) = set(&config.sys_log_level) {
                tracing::warn!("cannot apply sys_log_level: {error}");
            }
            level.clone_from(&config.sys_log_level);
        }
    }
}
