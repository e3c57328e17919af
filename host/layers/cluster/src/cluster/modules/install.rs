//! Installs modules, and checks on every frontend whether it can run them.
//!
//! A module's file is written to the log in chunks, so every frontend receives it. Each frontend
//! then compiles and loads the module in the background, and acknowledges or refuses it through the
//! log. When an activation is applied, it counts the acknowledgements that were applied before it.
//! After a start a frontend loads the modules again, because its program may contain another
//! engine, and corrects its acknowledgement if needed. This also makes modules ready before they
//! are activated. A large module that no activation is waiting for is left out, and is [renewed]
//! before it becomes active.
//!
//! [renewed]: renew

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use quorate_wire::{Failure, errors};
use sha2::{Digest, Sha256};
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::cluster::changes::next_entry;
use crate::state_machine::{LoadError, Machine, ModuleState, ModuleStatus};
use crate::types::{
    Caller, Feature, HostCommand, Level, Lsn, ModuleDigest, ModuleManifest, NodeId,
};
use crate::wasm;

/// Bytes of a module's file per log entry.
const CHUNK_BYTES: usize = 256 << 10;
/// Maximum size of a module's file in bytes. A larger file is refused before anything is logged.
pub const MODULE_BYTES_MAX: usize = 16 << 20;
/// Pause before a module is loaded again after a fault of this frontend.
const FAULT_PAUSE: Duration = Duration::from_secs(1);
/// The same while the runtime pauses, because the module's compilation has ended the process.
const ENDED_PAUSE: Duration = Duration::from_secs(2);
/// Maximum time that an installation waits for the acknowledgements of the voters.
const ACKNOWLEDGE_TIMEOUT: Duration = Duration::from_secs(30);
/// If a majority has answered and no further voter answers for this long, the others count as down.
/// They acknowledge the module when they are back.
const QUIET_TIMEOUT: Duration = Duration::from_secs(5);
/// Minimum pause between two readings of the state, and pause before another attempt to acknowledge
/// a module.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);

/// An installed module.
#[derive(Debug, Clone)]
pub struct Installed {
    /// Digest, size and description of the module.
    pub manifest: ModuleManifest,
    /// LSN at which the module was installed.
    pub lsn: Lsn,
    /// Frontends that have tried to load the module, each with the reason if it cannot run the
    /// module.
    pub acknowledgements: BTreeMap<NodeId, Option<String>>,
}

/// The modules that this process has tried to load.
#[derive(Default)]
struct Tried {
    modules: BTreeSet<(Level, ModuleDigest)>,
    /// Modules that this frontend could not load because of its own fault, or whose result it could
    /// not write to the log. Holds the pause before the next attempt. These modules are tried last.
    faulty: BTreeMap<ModuleDigest, Duration>,
    /// The last reported result for each module: why this frontend cannot run it, or none.
    reported: BTreeMap<ModuleDigest, Option<String>>,
    /// Modules that may be needed at once: the active, the previous and the scheduled one.
    wanted: BTreeSet<ModuleDigest>,
    /// LSNs of the activations and of the schedules for which `wanted` was determined.
    found: Option<Vec<Option<Lsn>>>,
}

impl Tried {
    /// Returns the next module to try, or none if all have been tried: first those that this
    /// frontend has neither acknowledged nor refused yet, then those likely to be activated, then
    /// the rest, and last those that failed before.
    fn next(&self, machine: &Machine, mine: NodeId) -> Option<ModuleStatus> {
        let view = machine.view();
        view.frontend(mine)?;
        let rank = |module: &ModuleStatus| {
            let digest = module.manifest.digest;
            let is_silent = said(module, mine).is_none();
            if !is_silent && self.modules.contains(&(view.level(), digest)) {
                None
            } else if self.faulty.contains_key(&digest) {
                Some(3)
            } else if is_silent {
                Some(0)
            } else if self.wanted.contains(&digest) {
                Some(1)
            } else {
                let can_wait = view.level().has(Feature::RenewedAcknowledgements)
                    && said(module, mine) == Some(&None)
                    && !module.description.is_rule()
                    && machine.is_cold(&module.manifest);
                (!can_wait).then_some(2)
            }
        };
        let installed = view.modules().into_iter();
        let there = installed.filter(|module| !matches!(module.state, ModuleState::Retired(_)));
        let ranked = there.filter_map(|module| Some((rank(&module)?, module)));
        ranked.min_by_key(|(rank, _)| *rank).map(|(_, module)| module)
    }

    /// Tells the operator whether this frontend can run a module, unless the result is the same as
    /// before. A frontend that lags or has no leader tries each module again and again.
    fn report(&mut self, module: &ModuleStatus, refusal: &Option<String>) {
        let before = self.reported.insert(module.manifest.digest, refusal.clone());
        if before.as_ref() == Some(refusal) {
            return;
        }
        let name = format!("{}@{}", module.description.name, module.description.version);
        match refusal {
            None => crate::logging::info!("this frontend can run module {name}"),
            Some(reason) => {
                crate::logging::warn!("this frontend cannot run module {name}: {reason}")
            }
        }
    }
}

/// Returns a frontend's acknowledgement or refusal of a module, or none if it has not answered.
fn said(module: &ModuleStatus, node: NodeId) -> Option<&Option<String>> {
    module.acknowledgements.iter().find(|(by, _)| *by == node).map(|(_, said)| said)
}

/// Checks a module on this frontend and installs it through the log. Then waits until every voter
/// has acknowledged or refused it, the deadline passes, or the remaining voters seem to be down.
/// Installing the same file again is no error. The deadline moves by the time that this frontend
/// needs to compile the module, and by that of each committed chunk.
///
/// # Errors
/// [`errors::UNUSABLE_MODULE`] for a file that is no usable module; a refusal by the state; no
/// leader before the deadline; an unknown outcome.
pub async fn install(
    cluster: &Cluster,
    caller: &Caller,
    component: Bytes,
    signature: Option<String>,
    deadline: Instant,
) -> Result<Installed, Failure> {
    if component.len() > MODULE_BYTES_MAX {
        let message = format!(
            "the module has {} bytes; at most {MODULE_BYTES_MAX} are accepted",
            component.len()
        );
        return Err(Failure::of(errors::UNUSABLE_MODULE, message));
    }
    let _installing = cluster.inner.installations.read().await;
    let began = Instant::now();
    let manifest = inspect(cluster, component.clone()).await?;
    let patience = deadline.saturating_duration_since(began);
    upload(cluster, caller, manifest.digest, &component, patience).await?;
    let deadline = Instant::now() + patience;
    let command = HostCommand::InstallModule { manifest: manifest.clone(), signature };
    let lsn = cluster.run(caller, command, deadline).await?;
    let acknowledgements = acknowledgements(cluster, manifest.digest, deadline).await;
    Ok(Installed { manifest, lsn, acknowledgements })
}

/// Lets all frontends compile a module again if they may have dropped its machine code, and waits
/// for the voters as [`install`] does. Call it before an activation.
///
/// # Errors
/// A refusal by the state; no leader before the deadline; an unknown outcome.
pub async fn renew(
    cluster: &Cluster,
    caller: &Caller,
    module: ModuleStatus,
    deadline: Instant,
) -> Result<(), Failure> {
    let ModuleStatus { manifest, state, acknowledgements: given, .. } = module;
    let has_level = cluster.machine().view().level().has(Feature::RenewedAcknowledgements);
    let has_answered = given.iter().any(|(node, _)| *node == cluster.identity().node);
    if has_level
        && has_answered
        && state == ModuleState::Installed
        && cluster.machine().is_cold(&manifest)
    {
        let digest = manifest.digest;
        cluster
            .run(caller, HostCommand::InstallModule { manifest, signature: None }, deadline)
            .await?;
        acknowledgements(cluster, digest, deadline).await;
    }
    Ok(())
}

/// Writes a module's file to the log in chunks, and continues where an earlier attempt ended. Does
/// nothing if the cluster has the file.
async fn upload(
    cluster: &Cluster,
    caller: &Caller,
    digest: ModuleDigest,
    component: &Bytes,
    patience: Duration,
) -> Result<(), Failure> {
    let view = cluster.machine().view();
    let is_there = |module: &ModuleStatus| {
        module.manifest.digest == digest && !matches!(module.state, ModuleState::Retired(_))
    };
    if view.modules().iter().any(is_there) {
        return Ok(());
    }
    let (chunks, sent) = view.uploaded(digest);
    drop(view);
    if caller.id != Caller::HOST.id {
        super::room::check(cluster, (component.len() as u64).saturating_sub(sent)).await?;
    }
    let rest = (sent as usize..component.len()).step_by(CHUNK_BYTES);
    for (index, from) in (chunks..).zip(rest) {
        let bytes = component.slice(from..component.len().min(from + CHUNK_BYTES));
        let command = HostCommand::PutModuleChunk { digest, index, bytes };
        cluster.run(caller, command, Instant::now() + patience).await?;
    }
    Ok(())
}

/// Loads the module on this frontend before anything is logged.
async fn inspect(cluster: &Cluster, component: Bytes) -> Result<ModuleManifest, Failure> {
    let machine = cluster.machine().clone();
    let inspected = cluster
        .blocking(move || {
            let digest = ModuleDigest(Sha256::digest(&component).into());
            let module = machine.inspect_module(&component)?;
            let description = module.packed_description().clone();
            Ok(ModuleManifest { digest, size_bytes: component.len() as u64, description })
        })
        .await
        .map_err(|_| {
            Failure::of(errors::OTHER, "this frontend stopped before it had checked the module")
        })?;
    inspected.map_err(|error: wasm::LoadError| {
        Failure::of(
            errors::UNUSABLE_MODULE,
            format!("the file is not a module that can be used: {error}"),
        )
    })
}

/// Waits for the voters as [`install`] describes, and returns the answers of all frontends so far.
async fn acknowledgements(
    cluster: &Cluster,
    digest: ModuleDigest,
    deadline: Instant,
) -> BTreeMap<NodeId, Option<String>> {
    let deadline = deadline.min(Instant::now() + ACKNOWLEDGE_TIMEOUT);
    let (mut heard, mut since) = (0, Instant::now());
    loop {
        let given: BTreeMap<_, _> = cluster
            .machine()
            .view()
            .modules()
            .into_iter()
            .find(|module| module.manifest.digest == digest)
            .map(|module| module.acknowledgements.into_iter().collect())
            .unwrap_or_default();
        let voters = cluster.node().status().voters;
        let said = voters.iter().filter(|voter| given.contains_key(voter)).count();
        if said > heard {
            (heard, since) = (said, Instant::now());
        }
        let is_quiet = said * 2 > voters.len() && since.elapsed() >= QUIET_TIMEOUT;
        if said == voters.len() || is_quiet || Instant::now() >= deadline {
            return given;
        }
        sleep(LOOK_INTERVAL).await;
    }
}

/// The background task that loads every installed module on this frontend and acknowledges it in
/// the log.
pub struct ModuleCheck {
    cluster: Cluster,
    tried: Tried,
}

impl ModuleCheck {
    /// Creates the check. It has tried no module yet.
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster, tried: Tried::default() }
    }

    /// Checks the modules. Never returns.
    pub async fn run(mut self) {
        let mut applied = self.cluster.machine().subscribe();
        loop {
            self.keep_ready().await;
            let own = self.cluster.identity().node;
            let Some(module) = self.tried.next(self.cluster.machine(), own) else {
                next_entry(&mut applied, LOOK_INTERVAL).await;
                continue;
            };
            let digest = module.manifest.digest;
            if let Some(pause) = self.tried.faulty.remove(&digest) {
                sleep(pause).await;
            }
            match self.acknowledge(&module).await {
                Ok(level) => drop(self.tried.modules.insert((level, digest))),
                Err(pause) => drop(self.tried.faulty.insert(digest, pause)),
            }
        }
    }

    /// After a change of the active or the scheduled module, determines which modules may be needed
    /// at once, and makes the state machine keep those in memory.
    async fn keep_ready(&mut self) {
        let (machine, view) = (self.cluster.machine().clone(), self.cluster.machine().view());
        let since: Vec<_> = view
            .places()
            .flat_map(|(_, place)| {
                let scheduled = place.scheduled.as_ref().map(|scheduled| scheduled.since);
                [place.active.as_ref().map(|active| active.since), scheduled]
            })
            .collect();
        drop(view);
        if self.tried.found.as_ref() == Some(&since) {
            return;
        }
        match self.cluster.blocking(move || machine.keep_ready()).await {
            Ok(Ok(wanted)) => {
                // A module that was not wanted before may have been unloaded after it was tried.
                let tried = &mut self.tried;
                let is_new = |digest: &_| wanted.contains(digest) && !tried.wanted.contains(digest);
                tried.modules.retain(|(_, digest)| !is_new(digest));
                (tried.wanted, tried.found) = (wanted, Some(since));
            }
            Ok(Err(error)) => {
                crate::logging::warn!("cannot determine which modules to keep in memory: {error}")
            }
            Err(error) => {
                crate::logging::warn!("cannot determine which modules to keep in memory: {error}")
            }
        }
    }

    /// Loads a module and records the result in the log. Returns the level in which it was tried,
    /// or the pause before the next attempt.
    async fn acknowledge(&mut self, module: &ModuleStatus) -> Result<Level, Duration> {
        let (machine, digest) = (self.cluster.machine().clone(), module.manifest.digest);
        let level = machine.view().level();
        let tried = self.cluster.blocking(move || machine.load_module(digest)).await;
        let Ok(error) = tried.map(Result::err) else { return Err(FAULT_PAUSE) };
        let refusal = error.as_ref().map(ToString::to_string);
        self.tried.report(module, &refusal);

        // This frontend failed, and another attempt may succeed. The module is not at fault.
        let is_fault = matches!(
            error,
            Some(LoadError::State(_) | LoadError::Runtime(wasm::LoadError::Fault(_)))
        );
        // The module may be at fault. It is refused, so that no activation counts on this frontend.
        let is_paused =
            matches!(error, Some(LoadError::Runtime(wasm::LoadError::EndsProcess { .. })));
        self.note_problem(module, refusal.as_deref(), is_fault || is_paused);
        if is_fault {
            return Err(FAULT_PAUSE);
        }

        self.record(digest, refusal).await?;
        if is_paused { Err(ENDED_PAUSE) } else { Ok(level) }
    }

    /// Puts a refusal into the status of this frontend, if its cause is local or it holds back an
    /// upgrade. `SHOW MODULES` is enough for a file that is unusable and not active.
    fn note_problem(&self, module: &ModuleStatus, refusal: Option<&str>, is_local: bool) {
        let (digest, description) = (module.manifest.digest, &module.description);
        let is_active = self.cluster.machine().active().is_some_and(|(_, it)| it == digest);
        let mut problem = None;
        if let Some(refusal) = refusal
            && (is_local || is_active)
        {
            let (name, version) = (&description.name, &description.version);
            problem = Some(format!("it cannot load module {name}@{version}: {refusal}"));
        }
        self.cluster.causes().note_module(digest, problem);
    }

    /// Records in the log whether this frontend can run a module, unless the log says so already.
    /// The error is the pause before the next attempt.
    async fn record(&self, digest: ModuleDigest, refusal: Option<String>) -> Result<(), Duration> {
        let node = self.cluster.identity().node;
        if self.cluster.catch_up().await.is_err() {
            return Err(LOOK_INTERVAL);
        }
        let view = self.cluster.machine().view();
        let known = view.modules().into_iter().find(|known| known.manifest.digest == digest);
        drop(view);
        if known.is_none_or(|known| said(&known, node) == Some(&refusal)) {
            return Ok(());
        }
        let command = HostCommand::AcknowledgeModule { node, digest, refusal };
        if let Err(failure) = self.cluster.propose(command).await {
            let digest = digest.short();
            crate::logging::debug!("cannot acknowledge module {digest}, trying again: {failure}");
            return Err(LOOK_INTERVAL);
        }
        Ok(())
    }
}
