//! Checks that an observer answers writes although it reaches no majority of the followers.

use quorate::storage::StateStore;

use super::founding;
use super::world::World;

/// Time within which the observer must serve after its restart, in milliseconds.
const SERVES_MS: u64 = 5_000;
/// Time within which a command through the observer must then succeed, in milliseconds. It is long
/// because the observer also tries the followers, which it cannot reach, as upstreams.
const ANSWERED_MS: u64 = 15_000;

impl World {
    /// Restarts an observer that reaches only the leader. It cannot compare its state with a
    /// majority, but the leader can confirm it.
    pub(super) fn check_confirmation(&mut self) {
        // A frontend with a quarantined state does not agree with the others.
        if self.hosts.iter().any(|host| host.diverged) {
            return;
        }
        let Some((leader, _)) = self.agreed_leader() else { return };
        let (members, followers) = (self.members(), self.followers());
        let Some(observer) = members.into_iter().find(|at| !followers.contains(at)) else { return };
        self.context.count("observers that reach only the leader");
        for other in (0..self.hosts.len()).filter(|at| ![leader, observer].contains(at)) {
            self.network.cut(observer, other);
            self.network.cut(other, observer);
        }
        // With an older registry, the observer may not know the address of the leader.
        self.hosts[observer].disk.state.flush().expect("the state is in memory");
        self.crash(observer, "from now on it reaches only the leader", true);
        self.hosts[observer].starts_at = Some(self.context.now_ms() + 1);
        if !self.until(SERVES_MS, "the observer serves", |world| world.serves(observer)) {
            return;
        }
        let answered = self.run_on(observer, |running| founding::announce(running, ANSWERED_MS));
        if let Some(Err(failure)) = answered {
            self.explain();
            let what = format!("no answer from an observer that reaches the leader: {failure}");
            self.context.violate(what);
        }
    }
}
