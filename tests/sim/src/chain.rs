//! Checks that an observer gets the log from another observer if it reaches no follower.

use super::scenario::Scenario;
use super::world::World;

/// Time within which the observer must have the current registry, in milliseconds.
const CURRENT_MS: u64 = 10_000;
/// Time within which it must then apply new entries from the other observer, in milliseconds. It is
/// long because the observer first tries the followers, which it cannot reach.
const FED_MS: u64 = 20_000;

impl World {
    /// Cuts an observer off from all hosts but that of another observer, while clients write. Does
    /// nothing without the scenario or without two observers. Returns false after a violation.
    pub(super) fn chain_observers(&mut self) -> bool {
        if self.plan.scenario != Some(Scenario::ChainedObservers) {
            return true;
        }
        self.quieten();
        if !self.agree() {
            return false;
        }
        let (mut observers, followers) = (self.members(), self.followers());
        observers.retain(|at| !followers.contains(at));
        let [last, middle, ..] = observers[..] else { return true };
        let applied = |world: &Self| world.running(last).map(|it| it.cluster.machine().lsn().0);
        let committed = self.oracle.lock().last_committed();
        let is_current = |world: &Self| applied(world) >= Some(committed);
        if !self.until(CURRENT_MS, "an observer has the current registry", is_current) {
            return false;
        }
        self.context.count("observers that reach only another observer");
        self.context.say(&format!("host {last} reaches only host {middle}"));
        for other in (0..self.hosts.len()).filter(|at| ![last, middle].contains(at)) {
            self.network.cut(last, other);
            self.network.cut(other, last);
        }
        let committed = self.oracle.lock().last_committed();
        let is_fed = |world: &Self| {
            let upstream = world.upstream(last).and_then(|upstream| world.host_of(upstream.node));
            upstream == Some(middle) && applied(world) > Some(committed)
        };
        self.until(FED_MS, "an observer applies entries from another observer", is_fed)
    }
}
