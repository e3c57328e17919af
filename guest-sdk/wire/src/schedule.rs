//! Schedules: functions that run at the times of a cron expression.
//!
//! Each schedule has exactly one job. An activation adds and removes these jobs, and the module
//! puts each again for its next step or time. So only the module reads expressions and time zones.

use std::collections::BTreeMap;
use std::fmt;

use crate::layout::queue_prefix;
use crate::{Codec, codec};

/// The beginning of the name of a schedule's queue.
pub const SCHEDULE_QUEUES: &str = "cron.";

/// A schedule, as the interface of a module lists it. The layout has the type of its cursor, as the
/// payload of its [`queue`](Self::queue).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduleDeclaration {
    /// The name by which a later version continues the schedule.
    pub name: String,
    /// The cron expression.
    pub expression: String,
    /// The name of a zone in the IANA database.
    pub time_zone: String,
}
codec!(struct ScheduleDeclaration { name, expression, time_zone });

impl ScheduleDeclaration {
    /// Returns the name of the queue of the schedule's job.
    pub fn queue(&self) -> String {
        format!("{SCHEDULE_QUEUES}{}", self.name)
    }

    /// Returns the key of that job. Its own part is the times, encoded as a key of type `String`.
    pub fn job_key(&self) -> Vec<u8> {
        let times = format!("{} {}\0\0", self.expression, self.time_zone);
        [queue_prefix(&self.queue()), times.into_bytes()].concat()
    }
}

impl fmt::Display for ScheduleDeclaration {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} at '{}' in {}", self.name, self.expression, self.time_zone)
    }
}

/// The payload of a schedule's job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScheduleProgress {
    /// No further run is for this time or an earlier one.
    pub after_us: u64,
    /// The time and the packed cursor of a run that has more steps.
    pub unfinished: Option<(u64, Vec<u8>)>,
}
codec!(struct ScheduleProgress { after_us, unfinished });

/// Returns the changes that an activation makes to the `waiting` jobs of schedules, by key: the
/// payload of a job that is due at once, or `None` for a job to remove. `is_swap` says whether
/// another version of the module has been active until now.
pub fn activation_changes(
    schedules: &[ScheduleDeclaration],
    waiting: &BTreeMap<Vec<u8>, Vec<u8>>,
    is_swap: bool,
    now_us: u64,
) -> BTreeMap<Vec<u8>, Option<Vec<u8>>> {
    let mut changes: BTreeMap<_, _> = waiting.keys().map(|key| (key.clone(), None)).collect();
    for schedule in schedules {
        let key = schedule.job_key();
        if is_swap && waiting.contains_key(&key) {
            changes.remove(&key);
            continue;
        }

        // A run that has begun is finished, whatever times follow it.
        let prefix = queue_prefix(&schedule.queue());
        let earlier = waiting.iter().find(|(key, _)| key.starts_with(&prefix));
        let earlier = earlier.and_then(|(_, payload)| ScheduleProgress::unpack(payload).ok());
        let unfinished = earlier.and_then(|progress| progress.unfinished);
        changes.insert(key, Some(ScheduleProgress { after_us: now_us, unfinished }.pack()));
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Api;

    #[test]
    fn the_bytes_of_a_schedule_and_of_its_job_never_change() {
        let [name, expression, time_zone] = ["n", "e", "z"].map(str::to_owned);
        let schedule = ScheduleDeclaration { name, expression, time_zone };
        assert_eq!(schedule.job_key(), b"\xffqueue:cron.n:e z\0\0");
        let progress = ScheduleProgress { after_us: 9, unfinished: Some((7, vec![5])) };
        assert_eq!(progress.pack(), [9, 1, 7, 1, 5]);

        let api = Api { schedules: vec![schedule], ..Api::default() };
        assert_eq!(api.pack(), [8, 1, 1, b'n', 1, b'e', 1, b'z', 1, 0, 0, 0, 0, 0, 0]);
        assert_eq!(Api::unpack(&api.pack()), Ok(api));
    }
}
