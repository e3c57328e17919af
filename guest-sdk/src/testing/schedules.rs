//! Begins and ends the schedules of a service, as an activation does.

use quorate_wire::layout::QUEUED_JOBS;
use quorate_wire::schedule::{SCHEDULE_QUEUES, activation_changes};

use super::Harness;
use crate::machine::Machine;
use crate::store::{Job, WriteStore};

impl<M: Machine> Harness<M> {
    pub(super) fn follow_schedules(&mut self) {
        let prefix = [QUEUED_JOBS, SCHEDULE_QUEUES.as_bytes()].concat();
        let waiting = self.store.jobs().filter(|job| job.key.starts_with(&prefix));
        let waiting = waiting.map(|job| (job.key.clone(), job.payload.clone())).collect();
        for (key, payload) in activation_changes(&self.api.schedules, &waiting, true, self.time_us)
        {
            match payload {
                Some(payload) => self.store.put_job(&Job { key, due_us: 0, payload }),
                None => self.store.delete_job(&key),
            }
            self.store.savepoint();
        }
    }
}
