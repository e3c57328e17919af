//! Commands that activate another module in a place, at once or later, or deactivate one.
//!
//! [`Registry::check_activation`] decides whether an activation is allowed. It uses only the
//! replicated state, and counts the acknowledgements of the voters in the current membership. A
//! scheduled activation is checked twice: when it is requested and when it takes effect.
//!
//! If the rows under the module's name have another schema, they are migrated (`migration`). This
//! happens within the command, or in steps after it if the module also serves rows of the old
//! schema. Such a module's conversions run before it becomes active (`conversion`).
//!
//! An activation either takes effect completely or only adds a row to the history, which keeps the
//! latest [`HISTORY_MAX`] attempts. All later commands run on the new module, even those in the
//! same entry.
//!
//! A scheduled activation is stored in the state. If it has an LSN, it takes effect at the first
//! entry with commands from that LSN on, before these commands. If it has a time, the leader
//! proposes a command at that time, or after a leap of the time at the end of the pause.
//!
//! [`Registry::check_activation`]: crate::state_machine::registry::Registry::check_activation

use std::sync::Arc;

use quorate_wire::migration::SchemaWay;
use quorate_wire::{Codec, errors};

use super::host::{Halt, Host, outcome, refuse, refuse_with};
use super::jobs;
use super::migration::first_cursor;
use super::succession::Succession;
use crate::state_machine::keys;
use crate::state_machine::layout::{Consent, CopyProgress, Review, SchemaChange};
use crate::state_machine::place::Active;
use crate::state_machine::registry::{Activation, Installed, Scheduled};
use crate::state_machine::rows;
use crate::types::{ActivationRequest, ActivationTime, Lsn, ModuleDigest, Outcome, Range};
use crate::wasm::{CompilePriority, EntryContext, Fault, Module};

/// Maximum number of attempts to activate a module that the history of a place has. A further one
/// replaces the oldest.
pub const HISTORY_MAX: usize = 256;

/// Completes the advice to cancel an activation, for a module beside the default one.
pub fn with_name(advice: String, place: Option<&str>) -> String {
    match place {
        None => advice,
        Some(name) => format!("{advice}, with the name '{name}'"),
    }
}

impl Host<'_> {
    /// Activates a module or schedules its activation. Records an attempt in the history if the
    /// module was to be activated at once, or if it could not be scheduled.
    pub fn activate(&mut self, order: &ActivationRequest) -> Result<Outcome, Fault> {
        let caller = self.context.caller.name.clone();
        if order.when == ActivationTime::Now {
            return self.carry_out(order, caller);
        }
        let taken = outcome(self.schedule(order))?;
        if !matches!(taken, Outcome::Applied(_)) {
            self.record(order.to, caller, self.in_force(order.to), taken.clone())?;
        }
        Ok(taken)
    }

    /// Runs the activation that entry `since` scheduled, if it is due and was not cancelled. It is
    /// then no longer scheduled, even if it is refused.
    pub fn run_scheduled(&mut self, since: Lsn) -> Result<Outcome, Fault> {
        let (lsn, time_us) = (self.context.lsn, self.context.time_us);
        let scheduled = self.place().scheduled.clone();
        let due = scheduled.filter(|one| one.since == since && one.is_due(lsn, time_us));
        let due = due
            .filter(|one| !one.waits_after_leap(self.registry.level, &self.registry.timekeeping));
        let Some(Scheduled { order, caller, .. }) = due else { return outcome(Ok(0)) };
        self.keep_scheduled(None);
        self.carry_out(&order, caller)
    }

    /// Returns the active module, and the schema version of the rows under the name of module `to`.
    pub fn in_force(&self, to: ModuleDigest) -> (Option<ModuleDigest>, Option<u32>) {
        let target = self.registry.modules.get(&to);
        let schema = target.and_then(|it| self.registry.schemas.get(&it.description.name));
        (self.place().digest(), schema.copied())
    }

    /// Records an attempt to activate module `to` in the history. `before` is what
    /// [`in_force`](Self::in_force) returned before the attempt.
    pub fn record(
        &mut self,
        to: ModuleDigest,
        caller: String,
        before: (Option<ModuleDigest>, Option<u32>),
        outcome: Outcome,
    ) -> Result<(), Fault> {
        let EntryContext { lsn, index, time_us, .. } = *self.context;
        let (from, schema_from) = before;
        let schema_to = self.registry.modules.get(&to).map(|target| target.description.schema);
        let activation =
            Activation { lsn, index, time_us, caller, from, to, schema_from, schema_to, outcome };
        if self.beside.is_none() {
            self.registry.first_module = self.registry.first_module.or(activation.first_module());
        }
        self.add_to_history(&activation)
    }

    fn add_to_history(&mut self, activation: &Activation) -> Result<(), Fault> {
        self.keep_row(&keys::activation(activation.lsn, activation.index), Some(activation.pack()));
        self.shorten_history()
    }

    /// Ends the service of a module beside the default one, and cancels its scheduled activation.
    /// Its rows and jobs stay. A migration begins again when the module is activated again.
    pub fn deactivate(&mut self, name: String) -> Result<u64, Halt> {
        let found = self.registry.active_modules().find(|active| active.name() == name);
        let Some(Active { digest, schema, is_beside, .. }) = found.cloned() else {
            return Err(refuse(format!("module '{name}' is not active; SHOW MODULES lists them")));
        };
        if !is_beside {
            return Err(refuse(format!(
                "module '{name}' is the default one, which only the activation of another module \
                 can replace"
            )));
        }
        self.beside = Some(name);
        let (from, schema_from) = self.in_force(digest);
        if self.place().scheduled.is_some() {
            self.keep_scheduled(None);
        }
        self.pause_indexes();
        if self.place().migration.is_some() {
            self.keep_paused(Some(schema));
        }
        self.keep_row(&keys::ACTIVE, None);
        let place = self.place_mut();
        (place.active, place.first_job) = (None, None);
        let EntryContext { lsn, index, time_us, .. } = *self.context;
        self.add_to_history(&Activation {
            lsn,
            index,
            time_us,
            caller: self.context.caller.name.clone(),
            from,
            to: digest,
            schema_from,
            schema_to: None,
            outcome: outcome(Ok(1))?,
        })?;
        Ok(1)
    }

    /// Deactivates a module if the expected version of it is active.
    pub fn deactivate_version(
        &mut self,
        name: String,
        expected: ModuleDigest,
    ) -> Result<u64, Halt> {
        let found = self.registry.active_modules().find(|active| active.name() == name);
        if found.map(|active| active.digest) != Some(expected) {
            let message = format!(
                "the version after FROM is not the active one of '{name}'; see SHOW MODULES"
            );
            return Err(refuse_with(errors::CONFLICT, message));
        }
        self.deactivate(name)
    }

    fn keep_paused(&mut self, schema: Option<u32>) {
        self.keep_row(&keys::PAUSED, schema.map(|schema| schema.pack()));
        self.place_mut().paused = schema;
    }

    /// Removes the oldest attempt if there are too many. Keeps the newest one that made another
    /// module active, because a rollback needs it.
    fn shorten_history(&mut self) -> Result<(), Fault> {
        let low = keys::at(self.beside.as_deref(), keys::HISTORY);
        let range = Range { low: &low, high: &keys::end(&low), reverse: false };
        let attempts = self.overlay.scan(range, HISTORY_MAX + 1, usize::MAX)?.pairs;
        if attempts.len() <= HISTORY_MAX {
            return Ok(());
        }
        let mut newest_switch = None;
        for (at, (key, row)) in attempts.iter().enumerate() {
            if rows::unpack::<Activation>(key, row)?.has_switched() {
                newest_switch = Some(at);
            }
        }
        let oldest = usize::from(newest_switch == Some(0));
        self.overlay.delete(attempts[oldest].0.clone());
        Ok(())
    }

    /// Cancels the scheduled activation.
    pub fn cancel_scheduled(&mut self) -> Result<u64, Halt> {
        if self.place().scheduled.is_none() {
            return Err(refuse("no activation is scheduled"));
        }
        self.keep_scheduled(None);
        Ok(1)
    }

    fn schedule(&mut self, order: &ActivationRequest) -> Result<u64, Halt> {
        self.allowed(order)?;
        self.check_none_scheduled()?;
        let time_us = match order.when {
            ActivationTime::AtLsn(lsn) if lsn <= self.context.lsn => {
                let now = self.context.lsn;
                return Err(refuse(format!(
                    "LSN {lsn} has passed already: this statement has LSN {now}; choose a later one"
                )));
            }
            ActivationTime::Now | ActivationTime::AtLsn(_) => None,
            ActivationTime::After(delay_us) => Some(self.context.time_us.saturating_add(delay_us)),
        };
        self.keep_scheduled(Some(Scheduled {
            since: self.context.lsn,
            caller: self.context.caller.name.clone(),
            order: order.clone(),
            time_us,
        }));
        Ok(1)
    }

    pub fn check_none_scheduled(&self) -> Result<(), Halt> {
        if let Some(earlier) = &self.place().scheduled {
            let message = format!(
                "the activation of {} is scheduled already, {}; run CANCEL MODULE ACTIVATION first",
                self.registry.module_name(earlier.order.to),
                earlier.due()
            );
            return Err(refuse(with_name(message, self.beside.as_deref())));
        }
        Ok(())
    }

    /// Replaces the scheduled activation. One that has waited for its conversion leaves a copy.
    pub fn keep_scheduled(&mut self, scheduled: Option<Scheduled>) {
        if let (Some(_), Some(active)) = (self.place().conversion(), self.place().active.clone()) {
            CopyProgress::Clearing.keep(self.overlay, active.name());
        }
        self.keep_row(&keys::SCHEDULED, scheduled.as_ref().map(Scheduled::pack));
        self.place_mut().scheduled = scheduled;
    }

    /// Activates a module, and records the attempt. An order that begins to wait for its conversion
    /// is recorded at the end of that.
    fn carry_out(&mut self, order: &ActivationRequest, caller: String) -> Result<Outcome, Fault> {
        let before = self.in_force(order.to);
        let consent = self.registry.consent(self.beside.as_deref(), order);
        let ended = if before.0 == Some(order.to) && self.has_stopped() {
            // The module is active, but its migration has stopped. The cause may be repaired.
            self.resume_migration(consent)
        } else {
            match self.allowed(order) {
                Ok((_, review)) if review.needs_copy => {
                    let Err(halt) = self.begin_conversion(order, caller.clone()) else {
                        return outcome(Ok(1));
                    };
                    Err(halt)
                }
                allowed => {
                    allowed.and_then(|(target, review)| self.switch(&target, review, consent))
                }
            }
        };
        let taken = outcome(ended)?;
        self.record(order.to, caller, before, taken.clone())?;
        Ok(taken)
    }

    /// Returns the module that an order may activate now, with the review of the rows.
    pub fn allowed(&self, order: &ActivationRequest) -> Result<(Installed, Review), Halt> {
        let target = self.registry.installed(order.to).map_err(Halt::Refused)?;
        let review = self.registry.review_rows(self.overlay, target, false)?;
        let checked =
            self.registry.check_activation(self.beside.as_deref(), order, target, &review);
        checked.map_err(Halt::Refused)?;
        Ok((target.clone(), review))
    }

    /// Returns the compiled module. Fails if another module is active and this one is not compiled
    /// yet: the run is then tried again. Before the first activation, waits for the compiler
    /// instead, because this delays nothing else.
    pub fn ready(&self, target: &Installed) -> Result<Arc<Module>, Fault> {
        let (manifest, level) = (&target.manifest, self.registry.level);
        let get = |key: &[u8]| self.overlay.get(key);
        let module = if self.registry.default.active.is_some() {
            self.modules.load_to_apply(manifest, level, get)
        } else {
            self.modules.load(manifest, level, CompilePriority::Normal, get)
        };
        module.map_err(|error| Fault(error.to_string()))
    }

    /// Makes `target` the active module. If the stored rows have another schema, migrates them
    /// first, or begins a stepped migration. The caller must have checked that the activation is
    /// allowed, with this review, and must have filled the copy if the review needs one.
    pub fn switch(
        &mut self,
        target: &Installed,
        review: Review,
        consent: Consent,
    ) -> Result<u64, Halt> {
        let description = &target.description;
        let module = self.ready(target)?;
        let schema = description.schema;
        let change =
            SchemaChange::of(self.registry.schemas.get(&description.name).copied(), description);
        let succession = Succession { target, module: &module, change, consent };
        let relocation = review.relocation();
        let index_work = self.atomically(|host| host.take_rows(&succession, review))?;
        if self.place().conversion().is_some() {
            self.keep_scheduled(None);
        }
        if let Some(relocation) = relocation {
            CopyProgress::Moving(relocation).keep(self.overlay, &description.name);
        }
        self.pause_indexes();
        match change {
            SchemaChange::Same => {}
            SchemaChange::InSteps { from } => {
                let way = SchemaWay { from, to: schema };
                self.begin_migration(from, first_cursor(target, way, self.registry.level));
            }
            SchemaChange::First | SchemaChange::Whole { .. } => {
                self.set_schema(&description.name, schema);
            }
        }
        let has_copy = CopyProgress::find(self.overlay, &description.name)?.is_some();
        if index_work.is_some() || has_copy && self.place().migration.is_none() {
            self.begin_indexes(schema, index_work);
        }
        if self.place().paused.is_some() {
            self.keep_paused(None);
        }
        self.follow_schedules(&module)?;
        let (digest, is_beside) = (target.manifest.digest, self.beside.is_some());
        let active = Active { module, digest, schema, since: self.context.lsn, is_beside };
        self.keep_row(&keys::ACTIVE, Some(active.pack()));
        let place = self.registry.place_mut(self.beside.as_deref());
        place.active = Some(active);
        jobs::find_first(place, self.overlay, None)?;
        Ok(1)
    }
}
