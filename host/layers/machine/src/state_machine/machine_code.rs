//! The modules whose machine code a frontend keeps, and the room that this code takes.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::modules::LARGE_FILE_BYTES;
use super::{Machine, MachineView};
use crate::types::{Lsn, ModuleDigest, ModuleManifest, ViewError};
use crate::wasm::{CompilePriority, LoadError, Module, Runtime};

impl Machine {
    /// Returns whether frontends may have dropped the machine code of a module, although they have
    /// acknowledged it. Its activation would then stop their writes for a long compilation.
    pub fn is_cold(&self, manifest: &ModuleManifest) -> bool {
        manifest.size_bytes >= LARGE_FILE_BYTES
            && !self.shared.modules.is_ready(self.view().level(), manifest.digest)
    }

    /// Loads a file for its installation. A new file gets the checks that only an installation
    /// makes. One that an earlier release has installed can be installed again, so that publishing
    /// an unchanged module still works.
    pub(super) fn inspect_to_install(&self, component: &[u8]) -> Result<Arc<Module>, LoadError> {
        let (modules, published) = (&self.shared.modules, self.shared.published.load_full());
        let load = |level| modules.inspect(level, component, published.priority());
        let known = published.registry.installed(ModuleDigest::of(component));
        if known.is_ok() {
            return load(published.registry.level);
        }

        self.runtime().check_features(component)?;
        let module = load(published.registry.level)?;
        // The cluster will reach the newest level, whose code may be another.
        let newest = modules.levels().newest;
        let is_same =
            Runtime::rules_since(newest) == Runtime::rules_since(published.registry.level);
        if is_same {
            module.check_frames()?
        } else {
            load(newest)?.check_frames()?
        }
        Ok(module)
    }

    /// Loads a module that is not installed, as it would run at the newest level. Blocks.
    ///
    /// # Errors
    /// Fails if the module cannot be used.
    pub fn load_for_upgrade(&self, component: &[u8]) -> Result<Arc<Module>, LoadError> {
        let modules = &self.shared.modules;
        modules.inspect(modules.levels().newest, component, CompilePriority::Background)
    }

    /// Makes compiled modules leave this much of the disk free, as far as they are spare. Blocks.
    pub fn leave_free(&self, bytes: u64) {
        self.runtime().leave_free(bytes);
    }

    /// Returns the size of the compiled modules that give way on a low disk. Blocks.
    pub fn spare_code_bytes(&self) -> u64 {
        self.runtime().removable_bytes()
    }

    pub(crate) fn runtime(&self) -> &Runtime {
        &self.shared.modules.runtime
    }
}

impl MachineView {
    /// Returns the active, the previous and the scheduled module of each place.
    pub(super) fn needed_modules(&self) -> Result<BTreeSet<ModuleDigest>, ViewError> {
        let mut needed = BTreeSet::new();
        for (at, place) in self.places() {
            needed.extend(place.scheduled.as_ref().map(|scheduled| scheduled.order.to));
            if let Some(active) = place.digest() {
                needed.insert(active);
                needed.extend(self.previous(at)?);
            }
        }
        Ok(needed)
    }

    /// Returns whether a replay of the entries after an LSN runs a large module whose machine code
    /// frontends do not keep. Blocks.
    ///
    /// # Errors
    /// Fails if storage cannot be read.
    pub fn must_compile_to_replay(&self, after: Lsn) -> Result<bool, ViewError> {
        let needed = self.needed_modules()?;
        let is_dropped = |digest: ModuleDigest| {
            let module = self.registry().modules.get(&digest);
            !needed.contains(&digest)
                && module.is_some_and(|module| module.manifest.size_bytes >= LARGE_FILE_BYTES)
        };
        let mut attempts = self.whole_history()?.into_iter().map(|(attempt, _)| attempt);
        Ok(attempts.any(|attempt| attempt.lsn > after && attempt.from.is_some_and(is_dropped)))
    }
}
