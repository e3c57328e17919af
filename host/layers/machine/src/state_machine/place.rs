//! The places in which modules are active: one for the default module, and one for each name of a
//! module beside it.
//!
//! A place is named by `Option<&str>`, where `None` is that of the default module. Each place has
//! its own active module, migration, scheduled activation and history. A module's name is active in
//! at most one place, because its store and its jobs belong to the name.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_wire::{Codec, Limits};

use super::registry::{Migration, Registry, Scheduled};
use super::{MachineView, keys, rows};
use crate::types::{JobId, Lsn, ModuleDigest, View, ViewError};
use crate::wasm::Module;

// These limits change outcomes, so they belong to level 4.

/// Maximum number of modules that are active beside the default one. Further ones are refused.
pub const BESIDE_MAX: usize = 16;

/// Maximum fuel of a command or job of a module beside the default one: about five milliseconds.
/// All modules share one log, so the others wait that long. The setting `module_fuel` raises it.
pub const BESIDE_FUEL_MAX: u64 = quorate_wire::fuel::BESIDE_MAX;

/// Maximum fuel of the commands of one such module in one entry, up to the next command of the
/// host. Its further commands run out of fuel, or from level 9 on are told to try again. It rises
/// in proportion to a raised fuel.
pub const BESIDE_ENTRY_FUEL_MAX: u64 = ENTRY_COMMANDS * BESIDE_FUEL_MAX;
/// The number of commands with all their fuel that fit into that maximum.
const ENTRY_COMMANDS: u64 = 100;

static VACANT: Place = Place {
    active: None,
    migration: None,
    paused: None,
    scheduled: None,
    first_job: None,
    failing_job: None,
};

/// The module that is active in one place, and the work that waits for it.
#[derive(Clone, Default)]
pub struct Place {
    /// The active module.
    pub active: Option<Active>,
    /// The migration of the module's store. `None` if all rows have the module's schema.
    pub migration: Option<Migration>,
    /// The schema to which the migration leads, if the module was deactivated before its end.
    pub paused: Option<u32>,
    /// The scheduled activation.
    pub scheduled: Option<Scheduled>,
    /// The id of the active module's job that is due first.
    pub first_job: Option<JobId>,
    /// The id of the last job that has failed again and again, which may be gone since. It is not
    /// stored, so only monitoring may read it.
    pub failing_job: Option<JobId>,
}

/// An active module.
#[derive(Clone)]
pub struct Active {
    /// The compiled module.
    pub module: Arc<Module>,
    /// The digest of the module.
    pub digest: ModuleDigest,
    /// The schema version of the module.
    pub schema: u32,
    /// The LSN at which the module was activated.
    pub since: Lsn,
    /// False for the default module.
    pub is_beside: bool,
}

impl Active {
    /// Returns the name of the module.
    pub fn name(&self) -> &str {
        &self.module.description().name
    }

    /// Returns whether the module has an application's data: see
    /// [`is_shipped`](crate::contract::is_shipped).
    pub fn has_application_data(&self) -> bool {
        !crate::contract::is_shipped(self.module.description(), self.module.api().is_some())
    }

    /// Returns the place of the module.
    pub fn place(&self) -> Option<&str> {
        self.is_beside.then(|| self.name())
    }

    /// Returns the limits of each command and job, without regard to the setting `module_fuel`.
    pub fn limits(&self) -> Limits {
        limits_at(self.place(), self.module.description().limits)
    }

    /// Returns the value of the row that stores the active module.
    pub fn pack(&self) -> Vec<u8> {
        (self.digest, self.schema, self.since).pack()
    }
}

/// Returns the limits of commands and jobs for a module in a place, from those that it declares.
/// Migrations keep the declared ones, because an operator orders them. The setting `module_fuel` is
/// not considered.
pub fn limits_at(place: Option<&str>, declared: Limits) -> Limits {
    match place {
        None => declared,
        Some(_) => Limits { fuel: declared.fuel.min(BESIDE_FUEL_MAX), ..declared },
    }
}

/// Returns the fuel of a module beside the default one in one entry, from its limits there.
pub(super) fn entry_fuel(limits: Limits) -> u64 {
    BESIDE_ENTRY_FUEL_MAX.max(ENTRY_COMMANDS * limits.fuel)
}

impl Place {
    /// Reads the rows of a place, except that of its active module.
    pub(super) fn load(view: &dyn View, place: Option<&str>) -> Result<Self, ViewError> {
        Ok(Self {
            migration: rows::find(view, &keys::at(place, &keys::MIGRATION))?,
            paused: rows::find(view, &keys::at(place, &keys::PAUSED))?,
            scheduled: rows::find(view, &keys::at(place, &keys::SCHEDULED))?,
            ..Self::default()
        })
    }

    /// Returns whether the migration only builds indexes. It is one from the module's own schema.
    pub fn builds_indexes(&self) -> bool {
        let schemas = self.migration.as_ref().zip(self.active.as_ref());
        schemas.is_some_and(|(migration, active)| migration.from == active.schema)
    }

    /// Returns the digest of the active module.
    pub fn digest(&self) -> Option<ModuleDigest> {
        self.active.as_ref().map(|active| active.digest)
    }
}

/// The state of an active module, for monitoring.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModuleStanding {
    /// The name of the module.
    pub name: String,
    /// The version of the module.
    pub version: String,
    /// False for the default module.
    pub is_beside: bool,
    /// True if a step of its migration has failed.
    pub has_stopped: bool,
}

impl MachineView {
    /// Returns how the active modules stand, the default one first.
    pub fn standings(&self) -> Vec<ModuleStanding> {
        let standing = |active: &Active| {
            let migration = self.place(active.place()).migration.as_ref();
            ModuleStanding {
                name: active.name().to_owned(),
                version: active.module.description().version.clone(),
                is_beside: active.is_beside,
                has_stopped: migration.is_some_and(|migration| migration.stopped.is_some()),
            }
        };
        self.active_modules().map(standing).collect()
    }
}

impl Registry {
    /// Returns a place, which may be empty.
    pub fn place(&self, place: Option<&str>) -> &Place {
        place.map_or(&self.default, |name| self.beside.get(name).unwrap_or(&VACANT))
    }

    pub fn place_mut(&mut self, place: Option<&str>) -> &mut Place {
        match place {
            None => &mut self.default,
            Some(name) => self.beside.entry(name.to_owned()).or_default(),
        }
    }

    /// Returns the default place, then the others by name. Some may be empty.
    pub fn places(&self) -> impl Iterator<Item = (Option<&str>, &Place)> {
        let beside = self.beside.iter().map(|(name, place)| (Some(name.as_str()), place));
        std::iter::once((None, &self.default)).chain(beside)
    }

    /// Returns the active modules: the default one, then the others by name.
    pub fn active_modules(&self) -> impl Iterator<Item = &Active> {
        self.places().filter_map(|(_, place)| place.active.as_ref())
    }

    /// Returns the module with this digest, if it is active.
    pub fn find_active(&self, digest: ModuleDigest) -> Option<&Active> {
        self.active_modules().find(|active| active.digest == digest)
    }

    /// Returns the active module with this name, in any place.
    pub fn find_active_named(&self, name: &str) -> Option<&Active> {
        self.active_modules().find(|active| active.name() == name)
    }

    /// Returns the names whose places may have rows.
    pub fn module_names(&self) -> BTreeSet<String> {
        let known = self.modules.values().map(|module| &module.description.name);
        known.chain(self.schemas.keys()).cloned().collect()
    }
}
