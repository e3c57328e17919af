//! Checks that a frontend refuses to run on an older copy of its data directory.

use quorate::cluster::membership::bootstrap::FOUNDER;
use quorate::types::NodeId;

use super::changes::wipe;
use super::world::World;

/// Probability of this check at the end of a seed, in millionths.
const RATE: u64 = 300_000;
/// Probability that the frontend starts while it is cut off, in millionths.
const ALONE_RATE: u64 = 500_000;
/// Time within which the frontend must start without answers, in milliseconds.
const STARTED_MS: u64 = 5_000;
/// Time within which the frontend must refuse its disk once it reaches others, in milliseconds.
const REFUSED_MS: u64 = 5_000;

impl World {
    /// Replaces the disk of a random voter, also of the leader, by a copy from the time when it had
    /// joined: the disk has the identity, the addresses of the others, and nothing else. The
    /// frontend must refuse to start, because the others know which entries it had acknowledged.
    ///
    /// In half of the cases it is cut off and starts without their answers. Then the links heal and
    /// the leader ends, so that the others need votes. The frontend must end instead of voting.
    pub(super) fn refuse_an_old_copy(&mut self) {
        if self.context.violation().is_some() || !self.context.dice.chance(RATE) {
            return;
        }
        let followers = self.followers();
        if self.agreed_leader().is_none() || followers.len() < 2 {
            return;
        }
        let host = *self.context.dice.pick(&followers);
        let members: Vec<(NodeId, String)> = followers
            .iter()
            .filter_map(|at| {
                Some((self.hosts[*at].disk.identity()?.node, self.network.address(*at)))
            })
            .collect();
        self.context.count("disks replaced by older copies");
        let Some(identity) = wipe(self, host, "its disk is replaced by an older copy") else {
            return;
        };
        let now = self.context.now_ms();
        let place = &mut self.hosts[host];
        place.disk.stamp(identity);
        *place.disk.members.lock() = members;
        place.must_refuse = true;
        place.starts_at = Some(now + 1);
        // The founder would found the cluster again: the copy is older than its first log entry.
        let can_start_alone = identity.node != FOUNDER && self.context.dice.chance(ALONE_RATE);
        if can_start_alone && !self.start_alone(host) {
            return;
        }
        let refused = |world: &Self| world.hosts[host].lost;
        self.until(REFUSED_MS, "a frontend refuses an older copy of its disk", refused);
    }

    /// Lets the frontend of a host start without contact to the others, heals the links and ends
    /// the leader. Returns false after a violation.
    fn start_alone(&mut self, host: usize) -> bool {
        self.context.count("older copies that start alone");
        for other in (0..self.hosts.len()).filter(|other| *other != host) {
            self.network.cut(host, other);
            self.network.cut(other, host);
        }
        let serves = |world: &Self| world.serves(host);
        if !self.until(STARTED_MS, "a frontend starts without answers", serves) {
            return false;
        }
        if let Some((leader, _)) = self.leader() {
            self.crash(leader, "the others need votes", true);
        }
        self.network.heal();
        true
    }
}
