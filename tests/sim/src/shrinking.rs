//! A cluster that shrinks from seven followers to one while clients write. The operator kills each
//! frontend for good in the millisecond in which his statement is answered.

use super::changes::{Pending, execute};
use super::founding::announce;
use super::scenario::Scenario;
use super::world::World;

/// The ways of shrinking. Consecutive seeds take them in turn.
pub(super) const EVENTS: [&str; 4] = [
    "scaled down: followers",
    "scaled down: leaders",
    "scaled down: followers, beside dead ones",
    "scaled down: leaders, beside dead ones",
];
/// Time within which a statement is answered, and the rest commits an entry, in milliseconds.
const ANSWER_MS: u64 = 5_000;
/// Probability that a follower becomes an observer before it is killed, in millionths.
const TURN_RATE: u64 = 300_000;

impl World {
    /// Runs the whole scenario on a founded cluster. Returns false if the plan has another one.
    pub(super) fn shrinks(&mut self) -> bool {
        if self.plan.scenario != Some(Scenario::ScaleDown) {
            return false;
        }
        let way = self.context.seed as usize % EVENTS.len();
        self.open();
        let is_done = (1..self.plan.hosts).all(|_| self.lose_one(way % 2 == 1, way >= 2).is_some());
        if is_done && self.heal() {
            self.check_at_the_end();
            self.context.count(EVENTS[way]);
        } else if self.context.violation().is_none() {
            self.context.violate("a frontend that stays has ended".to_owned());
        }
        true
    }

    /// Takes the vote from one frontend and kills it. The others must go on. With `has_dead`, as
    /// many of them are down meanwhile as they survive; of three frontends, the dead one goes.
    fn lose_one(&mut self, takes_leader: bool, has_dead: bool) -> Option<()> {
        let is_calm = |world: &Self| world.agreed_leader().is_some() && world.is_settled();
        self.until(2 * ANSWER_MS, "all members serve and vote", is_calm).then_some(())?;
        let (leader, _) = self.agreed_leader()?;
        let mut staying = self.others_than(leader);
        let is_dead = has_dead && staying.len() == 2;
        let victim = if takes_leader && !is_dead { leader } else { staying.pop()? };
        staying.extend((victim != leader).then_some(leader));
        let (dead, alive) = staying.split_at(if has_dead { (staying.len() - 1) / 2 } else { 0 });
        dead.iter().chain(is_dead.then_some(&victim)).for_each(|at| self.keep_down(*at));

        let (asked, address) = (*self.context.dice.pick(alive), self.network.address(victim));
        let force = if victim == leader { "FORCE" } else { "" };
        let turns = self.context.dice.chance(TURN_RATE);
        if turns {
            self.oracle.lock().members.asked("OBSERVER", &address);
            let asked = if is_dead { asked } else { victim };
            self.alter_system(asked, &format!("MODIFY FRONTEND '{address}' TO OBSERVER {force}"))?;
            self.keep_down(victim);
        }
        let kind = if turns { "OBSERVER" } else { "FOLLOWER" };
        self.oracle.lock().members.asked("DROP", &address);
        self.alter_system(asked, &format!("DROP {kind} '{address}' {force}"))?;
        self.keep_down(victim);

        if let Err(failure) = self.run_on(asked, |running| announce(running, ANSWER_MS))? {
            self.context.violate(format!("hosts {alive:?} cannot write any more: {failure}"));
            return None;
        }
        dead.iter().for_each(|at| self.start(*at));
        Some(())
    }

    fn keep_down(&mut self, at: usize) {
        self.crash(at, "the operator kills it", true);
        self.hosts[at].starts_at = None;
    }

    /// Steps until a statement has succeeded. Anything else is a violation.
    fn alter_system(&mut self, at: usize, change: &str) -> Option<()> {
        self.context.say(&format!("the operator asks host {at}: {change}"));
        let mut pending = Pending::default();
        pending.set((), execute(&self.running(at)?, format!("ALTER SYSTEM {change}")));
        let (end, mut answer) = (self.context.now_ms() + ANSWER_MS, None);
        while answer.is_none() && self.context.now_ms() < end {
            self.step().then_some(())?;
            answer = pending.take().map(|((), result)| result);
        }
        if answer != Some(Ok(())) {
            self.explain();
            self.context.violate(format!("{change} has failed: {answer:?}"));
        }
        answer?.ok()
    }
}
