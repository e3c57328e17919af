//! Creates the module runtime, and removes the compiled files of retired modules.

use std::path::Path;
use std::time::Duration;

use super::StartError;
use crate::cluster::Cluster;
use crate::cluster::changes::next_entry;
use crate::config::{Config, ModuleEngine};
use crate::types::{FrontendKind, Lsn};
use crate::wasm::{Runtime, RuntimeOptions};

/// Maximum number of read-only calls of modules that run at once. Further calls wait.
pub(super) const READ_SLOTS: u32 = 64;
/// Minimum pause between two checks for retired modules. An idle cluster makes none.
const CLEANUP_INTERVAL: Duration = Duration::from_secs(1);

/// Creates the runtime with the configured engine. It keeps compiled modules in the directory
/// `artefacts`, under names that differ between engines.
pub(super) fn runtime(config: &Config, artefacts: &Path) -> Result<Runtime, StartError> {
    let options = RuntimeOptions { read_slots: READ_SLOTS };
    let runtime = Runtime::with_codegen(options, config.module_engine.into())
        .and_then(Runtime::with_background_compiler)
        .map_err(StartError::Runtime)?;
    if config.module_engine != ModuleEngine::Native {
        let engine = config.module_engine.name();
        tracing::warn!(
            "module_engine = {engine} runs modules slowly; use it only to check results"
        );
    }
    let runtime = runtime.with_artefact_directory(artefacts);
    runtime.forget_partial();
    runtime.count_ended_compilations();
    Ok(runtime)
}

/// Removes the compiled files of modules that are no longer installed, after the start and after
/// each retirement of a module. Never returns.
pub(super) async fn remove_artefacts(cluster: Cluster, runtime: Runtime) {
    let machine = cluster.machine();
    let mut applied = machine.subscribe();
    // LSN of the latest retirement when files were last removed; 0 if no module was retired.
    let mut cleaned: Option<Lsn> = None;
    loop {
        // An installation compiles its module before the state lists it, so the files would seem
        // unused.
        let Some(paused) = cluster.pause_installations() else {
            tokio::time::sleep(CLEANUP_INTERVAL).await;
            continue;
        };

        // A view keeps the storage from freeing space, so it is dropped before the next wait.
        let found = {
            let view = machine.view();
            // A state without an active module is incomplete and may lack installed modules.
            view.active().map(|_| (view.last_retired(), view.installed()))
        };
        if let Some((retired, installed)) = found
            && cleaned != Some(retired)
        {
            let runtime = runtime.clone();
            if cluster.blocking(move || runtime.sweep(&installed)).await.is_err() {
                tracing::warn!(
                    "some compiled files of retired modules were not removed; the next start \
                     removes them"
                );
            }
            cleaned = Some(retired);
        }
        drop(paused);
        next_entry(&mut applied, CLEANUP_INTERVAL).await;
    }
}

/// Checks that a frontend of this kind may use the configured engine.
///
/// # Errors
/// If the frontend is a follower and the engine is not the native one. A slow engine on a voter or
/// leader would slow down the whole cluster.
pub(super) fn check(config: &Config, kind: FrontendKind) -> Result<(), StartError> {
    match (kind, config.module_engine) {
        (FrontendKind::Observer, _) | (_, ModuleEngine::Native) => Ok(()),
        (FrontendKind::Follower, engine) => Err(StartError::Engine(engine.name())),
    }
}
