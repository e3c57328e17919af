//! An activation that waits until its tables are converted in steps.
//!
//! The order waits as a scheduled activation, and the active version goes on serving. The leader
//! proposes the steps that fill the [copy](super::copy), as it does for indexes. The last step
//! checks the order again and switches. If a step fails, the activation is refused: only the copy
//! has changed, and further steps remove it.

use quorate_wire::Failure;

use super::Run;
use super::host::{Halt, Host, outcome};
use crate::state_machine::keys;
use crate::state_machine::layout::CopyProgress;
use crate::state_machine::place::Place;
use crate::state_machine::registry::Scheduled;
use crate::types::{ActivationRequest, ActivationTime, NodeId, Outcome};
use crate::wasm::{EntryContext, Fault};

impl Place {
    /// Returns the activation that waits for the conversion of its tables.
    pub(in crate::state_machine) fn conversion(&self) -> Option<&Scheduled> {
        self.scheduled.as_ref().filter(|scheduled| scheduled.is_converting())
    }
}

impl Run<'_> {
    /// Keeps each copy up to date with the command that has just run.
    pub(super) fn follow_command(
        &mut self,
        leader: NodeId,
        context: &EntryContext,
    ) -> Result<(), Fault> {
        let mut written_places = Vec::new();
        for (at, place) in self.registry.places() {
            if let (Some(_), Some(active)) = (place.conversion(), &place.active) {
                let space = keys::space(active.name());
                if self.overlay.top().range(space.clone()..keys::end(&space)).next().is_some() {
                    written_places.push(at.map(str::to_owned));
                }
            }
        }

        for beside in written_places {
            let mut host = Host { beside, ..self.as_host(leader, context) };
            host.convert_or_give_up(|host, order| {
                let target = host.registry.installed(order.to).map_err(Halt::Refused)?.clone();
                host.update_copy(&target)
            })?;
        }
        Ok(())
    }
}

impl Host<'_> {
    /// Lets an allowed order wait for its conversion.
    pub fn begin_conversion(
        &mut self,
        order: &ActivationRequest,
        caller: String,
    ) -> Result<(), Halt> {
        // A client that has lost its connection repeats the order.
        if self.place().conversion().is_some_and(|waiting| waiting.order.to == order.to) {
            return Ok(());
        }
        self.check_none_scheduled()?;
        let active = self.place().active.clone().expect("the review has found an active version");
        let order = ActivationRequest { when: ActivationTime::Now, ..order.clone() };
        let since = self.context.lsn;
        self.keep_scheduled(Some(Scheduled { since, caller, order, time_us: None }));
        CopyProgress::Clearing.keep(self.overlay, active.name());

        // Work on indexes comes first, unless it has stopped.
        if self.place().migration.is_none() || self.has_stopped() {
            self.begin_indexes(active.schema, None);
        }
        Ok(())
    }

    /// Takes the next step on the copy of the active module's tables.
    pub fn copy_step(&mut self, name: &str, progress: CopyProgress) -> Result<(), Fault> {
        if self.place().conversion().is_some() {
            return self.convert_or_give_up(Self::conversion_step);
        }

        let rest = match progress.clone() {
            CopyProgress::Moving(moved) => self.move_copy(name, moved)?.map(CopyProgress::Moving),
            _ => (!self.clear_copy(name)?).then_some(CopyProgress::Clearing),
        };
        match rest {
            Some(rest) => rest.keep(self.overlay, name),
            None => progress.remove(self.overlay, name),
        }
        Ok(())
    }

    fn conversion_step(&mut self, order: &ActivationRequest) -> Result<(), Halt> {
        let target = self.registry.installed(order.to).map_err(Halt::Refused)?.clone();
        if !self.prepare_copy(&target)? {
            return Ok(());
        }

        // Commands have run since the order, so its checks run again.
        let (target, review) = self.allowed(order)?;
        let scheduled = self.place().conversion().expect("this step belongs to a conversion");
        let (caller, before) = (scheduled.caller.clone(), self.in_force(order.to));
        let consent = self.registry.consent(self.beside.as_deref(), order);
        let affected = self.switch(&target, review, consent)?;
        Ok(self.record(order.to, caller, before, outcome(Ok(affected))?)?)
    }

    /// Does some work for the waiting order. A refusal ends that order, not the present command.
    fn convert_or_give_up(
        &mut self,
        work: impl FnOnce(&mut Self, &ActivationRequest) -> Result<(), Halt>,
    ) -> Result<(), Fault> {
        let Some(Scheduled { order, .. }) = self.place().conversion().cloned() else {
            return Ok(());
        };
        match work(self, &order) {
            Ok(()) => Ok(()),
            Err(Halt::Refused(failure)) => self.give_up_conversion(failure),
            Err(Halt::Fault(fault)) => Err(fault),
        }
    }

    /// Ends the waiting order, if there is one, with a refusal in the history.
    pub fn give_up_conversion(&mut self, failure: Failure) -> Result<(), Fault> {
        let Some(Scheduled { order, caller, .. }) = self.place().conversion().cloned() else {
            return Ok(());
        };
        self.keep_scheduled(None);
        self.record(order.to, caller, self.in_force(order.to), Outcome::Refused(failure))
    }
}
