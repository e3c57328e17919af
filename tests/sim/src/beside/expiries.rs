//! Many leases end together, and the leader is killed while their jobs run. Each name is leased
//! once, so exactly one job must run for it.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::{HOLDER_MS, User};
use crate::dice::Dice;
use crate::scenario::Scenario;
use crate::world::World;

const SHARED_ENTRIES: &str = "jobs: seeds in which jobs shared an entry";
const KILLED_LEADERS: &str = "jobs: leaders killed while jobs waited";
/// The events that the scenario must reach.
pub const EVENTS: [&str; 2] = [SHARED_ENTRIES, KILLED_LEADERS];

/// Number of killed leaders, and of the leases that end around each kill.
const KILLS: u64 = 3;
const LEASES: u64 = 30;
/// The time within which these leases are asked for, in milliseconds.
const SPREAD_MS: RangeInclusive<u64> = 0..=40;
/// The time from the first job to the kill, in milliseconds. It spans several entries, so a kill
/// can meet each stage of one.
const KILL_AFTER_MS: RangeInclusive<u64> = 0..=20;
/// Time limit of each wait, in milliseconds.
const WAIT_MS: u64 = 10_000;

impl World {
    /// Runs the whole scenario on a founded cluster. Returns false if the plan has another one.
    pub(crate) fn expires_leases(&mut self) -> bool {
        if self.plan.scenario != Some(Scenario::Jobs) {
            return false;
        }
        self.open();
        let user = User { writer: self.writer(), dice: Arc::new(Dice::new(self.context.seed)) };
        let operator = user.clone();
        self.start_client(async move {
            while !operator.is_active() && operator.pause(&HOLDER_MS).await {
                operator.activate().await;
            }
        });

        let is_done = self.until(WAIT_MS, "the module is active", |_| user.is_active())
            && (0..KILLS).all(|kill| self.kill_leader_among_jobs(&user, kill));
        if is_done && self.heal() {
            self.check_at_the_end();
            self.check_job_runs();
        }
        true
    }

    /// Returns false after a violation.
    fn kill_leader_among_jobs(&mut self, user: &User, kill: u64) -> bool {
        if !self.until(WAIT_MS, "all members serve", |world| world.agreed_leader().is_some()) {
            return false;
        }
        let (ran_before, _) = self.count_jobs();
        for number in kill * LEASES..(kill + 1) * LEASES {
            let holder = user.clone();
            self.start_client(async move {
                holder.pause(&SPREAD_MS).await;
                let statement = format!("ACQUIRE n{number} h1 1");
                holder.ask(&["SET module = 'lease'", statement.as_str()]).await;
            });
        }
        if !self.until(WAIT_MS, "a job runs", |world| world.count_jobs().0 > ran_before) {
            return false;
        }

        self.rest(user.dice.within(&KILL_AFTER_MS));
        if let Some((leader, _)) = self.leader() {
            if self.count_jobs().1 > 0 {
                self.context.count(KILLED_LEADERS);
            }
            self.crash(leader, "it is killed among jobs", true);
        }
        self.until(WAIT_MS, "the job of each lease runs", |world| world.count_jobs().1 == 0)
    }

    /// Returns the number of jobs that have run, and of those that wait.
    fn count_jobs(&self) -> (usize, usize) {
        let runs = self.oracle.lock().model.leases.job_runs();
        let waiting = runs.values().filter(|lsns| lsns.is_empty()).count();
        (runs.len() - waiting, waiting)
    }

    fn check_job_runs(&self) {
        let runs = self.oracle.lock().model.leases.job_runs();
        if let Some((name, lsns)) = runs.iter().find(|(_, lsns)| lsns.len() != 1) {
            return self.context.violate(format!("the job of the lease {name} ran at {lsns:?}"));
        }
        if BTreeSet::from_iter(runs.values()).len() < runs.len() {
            self.context.count(SHARED_ENTRIES);
        }
    }
}
