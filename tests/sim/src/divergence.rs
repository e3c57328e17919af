//! Checks that a frontend whose state differs from the others' quarantines it.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate::storage::StateStore;

use super::world::World;

/// Probability of this check at the end of a seed, in millionths.
const DIVERGED_RATE: u64 = 300_000;
/// Time within which the frontend must quarantine its state, in milliseconds.
const FOUND_MS: u64 = 10_000;
/// Key of the row with the state digest.
const POSITION: Bytes = Bytes::from_static(&[0x00, 1]);

impl World {
    /// Changes the state digest on a follower's disk while its frontend is down. After its restart,
    /// the frontend must quarantine that state, and no other frontend may quarantine its own.
    pub(super) fn check_quarantine(&mut self) {
        if !self.context.dice.chance(DIVERGED_RATE) {
            return;
        }
        let Some((leader, _)) = self.agreed_leader() else { return };
        let others = self.others_than(leader);
        let Some(host) = others.first().copied() else { return };
        let Some(running) = self.running(host) else { return };
        // The digests of the leader and of the other followers must be a majority of all voters.
        if 2 * others.len() <= running.cluster.node().status().voters.len() {
            return;
        }
        let digest = running.cluster.machine().applied().digest;
        drop(running);
        let state = self.hosts[host].disk.state.clone();
        let changed = state.flush().and_then(|()| {
            self.crash(host, "its state is changed", true);
            let row = state.view().get(&POSITION).ok().flatten().unwrap_or_default();
            let at = row.windows(32).position(|part| part == digest.0);
            let mut row = row.to_vec();
            row[at.expect("the row holds the digest")] ^= 1;
            state.commit(BTreeMap::from([(POSITION, Some(row.into()))]))?;
            state.flush()
        });
        if let Err(error) = changed {
            return self.context.violate(format!("host {host}: cannot flush its state: {error}"));
        }
        self.context.count("states that differ");
        self.oracle.lock().diverges(host);
        self.hosts[host].diverged = true;
        self.hosts[host].starts_at = Some(self.context.now_ms() + 1);
        let quarantined = |world: &Self| {
            let running = world.running(host);
            running.is_some_and(|running| running.cluster.machine().quarantine().is_some())
        };
        self.until(FOUND_MS, "a state that differs is quarantined", quarantined);
    }
}
