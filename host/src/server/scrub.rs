//! Runs the [scrub](crate::storage::scrub) of the data directory in rounds, and compiles modules
//! again whose compiled files are damaged.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use quorate_base::prometheus::MetricsText;
use tokio::time::sleep;

use crate::cluster::{Cluster, Health};
use crate::storage::scrub::Scrub;
use crate::storage::{DataDirectory, Log, StorageErrorKind};
use crate::types::ModuleDigest;
use crate::wasm::{CompilePriority, Runtime};

/// Average speed of a round. A state of 50 GiB takes about an hour.
const SCRUB_BYTES_PER_SECOND: u64 = 16 << 20;
/// Longest time between a start and the first round. A frontend that restarts more often than the
/// interval would otherwise never have one.
const FIRST_PAUSE_MAX: Duration = Duration::from_mins(5);
/// Pause after the compiled files of each module.
const MODULE_PAUSE: Duration = Duration::from_millis(250);
/// Pause between two looks at the text files.
const TEXTS_PAUSE: Duration = Duration::from_secs(2);

/// The task that scrubs the files of one frontend.
pub(super) struct Scrubber {
    health: Health,
    runtime: Runtime,
    scrub: Arc<Scrub>,
    /// The pause between two rounds.
    interval: Duration,
}

impl Scrubber {
    /// Returns `None` if the scrub is switched off, or the frontend has no disk.
    pub fn new(health: &Health, log: &Log, runtime: &Runtime) -> Option<Self> {
        let config = health.cluster().config().get();
        let interval = Duration::from_secs(config.scrub_interval_seconds);
        if interval.is_zero() {
            return None;
        }
        let snapshots = Arc::clone(health.cluster().node().snapshots());
        let scrub = Arc::new(Scrub::new(&config.meta_dir, log.clone(), snapshots)?);
        Some(Self { health: health.clone(), runtime: runtime.clone(), scrub, interval })
    }

    /// Never returns.
    pub async fn run(self) {
        sleep(self.interval.min(FIRST_PAUSE_MAX)).await;
        loop {
            self.check_storage().await;
            let installed = self.health.cluster().machine().view().installed();
            for digest in installed {
                self.check_compiled(digest).await;
                sleep(MODULE_PAUSE).await;
            }
            self.health.scrub_counts().rounds.fetch_add(1, Relaxed);
            sleep(self.interval).await;
        }
    }

    async fn check_storage(&self) {
        let (cluster, counts) = (self.health.cluster(), self.health.scrub_counts());
        let scrub = Arc::clone(&self.scrub);
        for part in cluster.blocking(move || scrub.parts()).await.unwrap_or_default() {
            let scrub = Arc::clone(&self.scrub);
            match cluster.blocking(move || scrub.check(&part)).await {
                Ok(Ok(bytes)) => {
                    counts.bytes.fetch_add(bytes, Relaxed);
                    sleep(Duration::from_millis(bytes * 1000 / SCRUB_BYTES_PER_SECOND)).await;
                }
                Ok(Err(error)) if error.kind == StorageErrorKind::Damage => {
                    counts.damaged_files.fetch_add(1, Relaxed);
                    tracing::error!("the scrub has found that {error}");
                }
                Ok(Err(error)) => tracing::warn!("the scrub skips a file: {error}"),
                Err(error) => tracing::warn!("the scrub skips a file: {error}"),
            }
        }
    }

    /// The next start would find such damage too, but would have to wait for the compiler.
    async fn check_compiled(&self, digest: ModuleDigest) {
        let (health, runtime) = (self.health.clone(), self.runtime.clone());
        let check = move || -> Result<(), String> {
            let removed = runtime.remove_damaged_artefacts(digest).map_err(|e| e.to_string())?;
            if removed == 0 {
                return Ok(());
            }
            health.scrub_counts().damaged_files.fetch_add(removed as u64, Relaxed);
            tracing::error!("the scrub has found damaged code of module {}", digest.short());

            // A view keeps the storage from freeing space, so it is dropped before the compilation.
            let view = health.cluster().machine().view();
            let (level, file) = (view.level(), view.module_bytes(digest));
            drop(view);
            let file = file.map_err(|error| error.to_string())?;
            let loaded = runtime.load_in(level, &file, CompilePriority::Background);
            loaded.map(drop).map_err(|error| error.to_string())
        };
        let checked = self.health.cluster().blocking(check).await;
        if let Err(reason) = checked.unwrap_or_else(|panic| Err(panic.to_string())) {
            tracing::warn!("the scrub skips the code of module {}: {reason}", digest.short());
        }
    }
}

/// Reports a text file of the data directory that would stop the next start. The scrub writes a
/// damaged one again, but its next round may be hours away. Never returns.
pub(super) async fn watch_texts(cluster: Cluster) {
    loop {
        sleep(TEXTS_PAUSE).await;
        let meta_dir = cluster.config().get().meta_dir.clone();
        if let Ok(checked) = cluster.blocking(move || DataDirectory::check_texts(&meta_dir)).await {
            cluster.note_restart_obstacle("meta_dir", checked.err().map(|error| error.to_string()));
        }
    }
}

/// Returns the metrics of the scrub as text.
pub(super) fn metrics(health: &Health) -> String {
    let counts = health.scrub_counts();
    let mut text = MetricsText::default();
    for (name, help, count) in [
        ("quorate_scrub_rounds_total", "Complete checks of the files in meta_dir.", &counts.rounds),
        ("quorate_scrub_bytes_total", "Bytes that these checks have read.", &counts.bytes),
        ("quorate_scrub_damaged_files_total", "Damaged files they found.", &counts.damaged_files),
    ] {
        text.counter(name, help, count.load(Relaxed));
    }
    text.finish()
}
