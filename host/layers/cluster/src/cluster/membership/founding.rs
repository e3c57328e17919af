//! Founds a cluster: initialises the log with this frontend as the only voter, registers it, raises
//! the level to the highest, and installs and activates the first module.

use std::time::Duration;

use bytes::Bytes;
use quorate_wire::{Failure, errors};
use sha2::{Digest, Sha256};
use tokio::time::{Instant, sleep};

use crate::cluster::membership::bootstrap::FOUNDER;
use crate::cluster::membership::initial::unfinished::do_all_vote;
use crate::cluster::modules::install;
use crate::cluster::{COMMAND_TIMEOUT, Cluster, upgrade};
use crate::storage::Identity;
use crate::types::{ActivationRequest, Caller, HostCommand, ModuleCommand, ModuleDigest};

/// Pause between two steps of the founding.
const LOOK_INTERVAL: Duration = Duration::from_millis(20);

/// The background task that founds the cluster. It runs on the founder only, because the programs
/// of other frontends may contain another first module. With `initial_members`, whoever leads
/// continues, because the founder may have lost its disk. Steps that were done before are skipped.
pub struct Founding {
    /// The frontend's handle to the cluster.
    pub cluster: Cluster,
    /// The content of the first module's file.
    pub module: Bytes,
}

impl Founding {
    /// Returns when the cluster is founded, or after an error that another attempt would not solve,
    /// which it logs. Returns at once on other frontends.
    pub async fn run(self) {
        let is_founder = self.cluster.identity().node == FOUNDER;
        if !is_founder && !self.cluster.config().get().members.is_set() {
            return;
        }
        let node = self.cluster.node();
        let address = self.cluster.frontend().address();
        let initialized = match node.is_initialized().await {
            Ok(false) if is_founder => node.initialize(&address).await,
            known => known.map(drop),
        };
        if let Err(error) = initialized {
            crate::logging::error!("cannot found the cluster: {error}");
            return;
        }
        loop {
            let is_current = node.status().is_leader && self.cluster.catch_up().await.is_ok();
            let (is_founded, is_served) = {
                let view = self.cluster.machine().view();
                (view.cluster().is_some(), view.active().is_some())
            };
            let step = match (is_founded, is_served) {
                (true, true) => return,
                _ if !is_current => Ok(()),
                (false, _) => self.register().await,
                (true, false) => match self.raise_level().await {
                    Ok(()) if do_all_vote(&self.cluster) => self.activate_module().await,
                    other => other,
                },
            };
            match step {
                Err(failure) if errors::UNUSABLE_MODULE.is(&failure) => {
                    crate::logging::error!("the cluster cannot use its first module: {failure}");
                    return;
                }
                Err(failure) => crate::logging::debug!("founding failed, trying again: {failure}"),
                Ok(()) => {}
            }
            sleep(LOOK_INTERVAL).await;
        }
    }

    async fn register(&self) -> Result<(), Failure> {
        let Identity { cluster, generation, .. } = *self.cluster.identity();
        let frontend = self.cluster.frontend().clone();
        let found = HostCommand::Found { cluster, generation, frontend };
        self.cluster.propose(found).await.map(drop)
    }

    /// Raises the level to the highest of this program, unless another frontend has joined
    /// meanwhile that lacks it.
    async fn raise_level(&self) -> Result<(), Failure> {
        if let Some(announcement) = upgrade::unannounced(&self.cluster, None) {
            self.cluster.propose(announcement).await?;
        }
        let machine = self.cluster.machine();
        let (from, to) = (machine.view().level(), machine.levels().newest);
        if from < to && machine.view().lacking(to).is_empty() {
            self.cluster.propose(HostCommand::ChangeEpoch { from, to }).await?;
        }
        Ok(())
    }

    async fn activate_module(&self) -> Result<(), Failure> {
        if self.module.is_empty() {
            let message = "there is none; start this frontend again with --module FILE";
            return Err(Failure::of(errors::UNUSABLE_MODULE, message));
        }
        let digest = ModuleDigest(Sha256::digest(&self.module).into());
        let installed = self.cluster.machine().view().modules();
        if installed.iter().all(|module| module.manifest.digest != digest) {
            let (file, deadline) = (self.module.clone(), Instant::now() + COMMAND_TIMEOUT);
            install::install(&self.cluster, &Caller::HOST, file, None, deadline).await?;
        }
        if self.cluster.machine().view().description(digest).is_some_and(|it| it.is_rule()) {
            let message = "the file is a rule, not a module; start with the module that the \
                           rule is for, and install the rule then";
            return Err(Failure::of(errors::UNUSABLE_MODULE, message));
        }
        let order = ActivationRequest::new(digest, None);
        // A voter that has not loaded the module may be down, and each refusal takes a log entry.
        let waits = self
            .cluster
            .machine()
            .view()
            .plan(None, &order)
            .is_ok_and(|plan| !plan.missing.is_empty());
        if waits && self.cluster.config().get().members.is_set() {
            return Ok(());
        }
        let activate = HostCommand::ModuleCommand(ModuleCommand::Activate(order));
        self.cluster.propose(activate).await.map(drop)
    }
}
