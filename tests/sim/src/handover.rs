//! Checks that a leader whose disk hangs or is nearly full hands over leadership.

use std::sync::atomic::Ordering;

use quorate::storage::log::DiskSpeed;

use super::disk::DiskCondition;
use super::scenario::Scenario;
use super::world::World;

/// Probability of this check after the faults, in millionths.
const RATE: u64 = 300_000;
/// Probability that the disk hangs, in millionths. Otherwise it is nearly full.
const HANGS_RATE: u64 = 500_000;
/// Duration of a write to the hanging disk, in milliseconds.
const HANG_MS: u64 = 5_000;
/// Time within which a client writes, in milliseconds. Clients may first wait for answers that got
/// lost.
const WRITTEN_MS: u64 = 10_000;
/// Time within which another frontend must lead, in milliseconds.
const REPLACED_MS: u64 = 4_000;

impl World {
    /// Waits until no frontend remembers a slow or full disk. A leader rightly stays if the other
    /// disks seem no better. Returns false after a violation.
    fn disks_seem_well(&mut self) -> bool {
        let seems_well = |world: &Self, at: usize| {
            let Some(running) = world.running(at) else { return true };
            // Ages must be read by the clock of that host.
            let _runtime = running.handle().enter();
            running.cluster.node().pace().disk.worst() < DiskSpeed::SLOW
                && !running.health.status().low_on_disk
        };
        let all_seem_well =
            |world: &Self| world.followers().iter().all(|at| seems_well(world, *at));
        self.happens(WRITTEN_MS, all_seem_well);
        self.context.violation().is_none()
    }

    /// Makes the leader's disk hang or nearly full while clients write, and waits for another
    /// leader. Returns false after a violation.
    pub(super) fn replace_a_leader(&mut self) -> bool {
        let must_hang = self.plan.scenario == Some(Scenario::HangingDisk);
        if !must_hang && !self.context.dice.chance(RATE) {
            return true;
        }
        self.quieten();
        if !self.agree() || !self.disks_seem_well() || !self.agree() {
            return false;
        }
        let Some((leader, _)) = self.agreed_leader() else { return true };
        // Without the leader, the others must still be a majority.
        let Some(running) = self.running(leader) else { return true };
        if 2 * self.others_than(leader).len() <= running.cluster.node().status().voters.len() {
            return true;
        }
        drop(running);
        let disk = self.hosts[leader].disk.clone();
        let what = if must_hang || self.context.dice.chance(HANGS_RATE) {
            self.context.count("leaders whose disk hangs");
            *disk.condition.lock() = DiskCondition::Takes(HANG_MS..=HANG_MS);
            "another frontend leads in place of one whose disk hangs"
        } else {
            self.context.count("leaders whose disk is nearly full");
            disk.space.set_low(true);
            "another frontend leads in place of one whose disk is nearly full"
        };
        self.context.say(&format!("host {leader} leads; soon {what}"));
        let is_replaced = |world: &Self| world.leader().is_some_and(|(host, _)| host != leader);
        let is_writing = |world: &Self| {
            world.running(leader).is_some_and(|running| {
                let status = running.cluster.node().status();
                let durable = status.matched.get(&status.id).copied().flatten();
                durable < status.last_lsn
            })
        };
        // The hang begins after a slow write that an earlier fault has left under way.
        let has_begun = || [0, HANG_MS].contains(&disk.write_ms.load(Ordering::Relaxed));
        let writes = |world: &Self| (is_writing(world) && has_begun()) || is_replaced(world);
        let replaced = self.until(WRITTEN_MS, "a client writes", writes)
            && self.until(REPLACED_MS, what, is_replaced);
        disk.recover();
        replaced
    }
}
