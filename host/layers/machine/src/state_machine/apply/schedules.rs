//! Gives a module that becomes active the jobs of its [schedules](quorate_wire::schedule).

use std::collections::BTreeMap;

use quorate_wire::layout::QUEUED_JOBS;
use quorate_wire::schedule::{SCHEDULE_QUEUES, activation_changes};

use super::host::Host;
use crate::state_machine::{jobs, keys};
use crate::types::{Feature, Range};
use crate::wasm::{Fault, JobChange, Module};

/// The maximum number of such jobs that an activation reads. No interface has more schedules.
const SCHEDULES_MAX: usize = 256;

impl Host<'_> {
    /// Adds and removes jobs as `next` declares them. The place must still have the version before.
    /// The host removes them, because a version without a schedule may not know of such jobs.
    /// Schedules and other jobs that have failed are tried again at once.
    pub(super) fn follow_schedules(&mut self, next: &Module) -> Result<(), Fault> {
        if !self.registry.level.has(Feature::Schedules) {
            return Ok(());
        }

        let name = &next.description().name;
        let low = keys::job_by_key(name, &[QUEUED_JOBS, SCHEDULE_QUEUES.as_bytes()].concat());
        let range = Range { low: &low, high: &keys::end(&low), reverse: false };
        let mut found = Vec::new();
        for (key, id) in self.overlay.scan(range, SCHEDULES_MAX, usize::MAX)?.pairs {
            found.extend(jobs::find(self.overlay, name, &key, &id)?);
        }
        let (lsn, now_us) = (self.context.lsn, self.context.time_us);
        jobs::retry_failed(self.overlay, name, &found, lsn, now_us)?;

        let waiting: BTreeMap<_, _> =
            found.iter().map(|job| (job.id.key.to_vec(), job.payload.to_vec())).collect();
        let schedules = next.api().map_or(&[][..], |api| &api.schedules[..]);
        let is_swap = self.place().active.as_ref().is_some_and(|active| active.name() == name);
        let changes = activation_changes(schedules, &waiting, is_swap, now_us).into_iter();
        let changes = changes.map(|(key, payload)| match payload {
            Some(payload) => JobChange::Put { key: key.into(), due_us: 0, payload: payload.into() },
            None => JobChange::Delete(key.into()),
        });
        Ok(jobs::change(self.overlay, name, changes.collect(), lsn, now_us, |_| None)?)
    }
}
