//! Decides whose evaluation gets the next free thread.

use std::collections::{BTreeMap, VecDeque};

/// The threads of the default module. A module can occupy a thread until the deadline, so there may
/// be more threads than processors.
pub const THREADS: ThreadCounts = ThreadCounts { all: 12, reserved: 4 };
/// Number of waiting evaluations from which on each user can add only a first one.
const WAITING_MAX: usize = 16_384;

/// An evaluation.
pub type Work = Box<dyn FnOnce() + Send>;

/// The size of a pool of threads.
#[derive(Clone, Copy, Default)]
pub struct ThreadCounts {
    pub all: usize,
    /// Number of the threads that are only for users who have none yet.
    pub reserved: usize,
}

impl ThreadCounts {
    /// Returns whether a user may get a thread while `running` ones are taken.
    pub fn has_room(self, running: usize, has_thread: bool) -> bool {
        let usable = if has_thread { self.all - self.reserved } else { self.all };
        running < usable
    }
}

/// The evaluations that wait or run.
#[derive(Default)]
pub struct Queue {
    threads: ThreadCounts,
    /// Only users with an evaluation, by id.
    users: BTreeMap<u64, User>,
    waiting: usize,
    running: usize,
    /// The number of evaluations so far.
    arrived: u64,
    /// The number of threads that one user can have, if it is lower than the reserve demands.
    pub each_max: Option<usize>,
    /// True if no more will come.
    pub is_closed: bool,
}

#[derive(Default)]
struct User {
    /// The evaluations, each with the number of its arrival.
    waiting: VecDeque<(u64, Work)>,
    running: usize,
}

impl Queue {
    pub fn new(threads: ThreadCounts) -> Self {
        Self { threads, ..Self::default() }
    }

    /// Adds an evaluation. Returns false if too many wait.
    pub fn push(&mut self, user: u64, work: Work) -> bool {
        let user = self.users.entry(user).or_default();
        if self.waiting >= WAITING_MAX && !user.waiting.is_empty() {
            return false;
        }
        self.arrived += 1;
        self.waiting += 1;
        user.waiting.push_back((self.arrived, work));
        true
    }

    /// Returns the evaluation that may begin now, with its user: the oldest one of the users with
    /// the fewest running ones. The caller must call [`end`](Self::end) after it.
    pub fn begin(&mut self) -> Option<(u64, Work)> {
        let waiting = self.users.iter_mut().filter(|(_, user)| !user.waiting.is_empty());
        let (id, user) = waiting.min_by_key(|(_, user)| (user.running, user.waiting[0].0))?;
        let has_enough = self.each_max.is_some_and(|max| user.running >= max);
        if has_enough || !self.threads.has_room(self.running, user.running > 0) {
            return None;
        }
        let (_, work) = user.waiting.pop_front()?;
        user.running += 1;
        self.running += 1;
        self.waiting -= 1;
        Some((*id, work))
    }

    /// Notes that an evaluation of this user has ended.
    pub fn end(&mut self, id: u64) {
        let Some(user) = self.users.get_mut(&id) else { return };
        user.running -= 1;
        self.running -= 1;
        if user.running == 0 && user.waiting.is_empty() {
            self.users.remove(&id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn begun(queue: &mut Queue) -> Vec<u64> {
        std::iter::from_fn(|| queue.begin().map(|(user, _)| user)).collect()
    }

    #[test]
    fn a_user_gets_no_more_threads_than_each_may_have() {
        let mut queue = Queue { each_max: Some(1), ..Queue::new(THREADS) };
        assert!([1, 1, 2].into_iter().all(|user| queue.push(user, Box::new(|| {}))));
        assert_eq!(begun(&mut queue), [1, 2]);
        queue.end(1);
        assert_eq!(begun(&mut queue), [1]);
    }

    #[test]
    fn a_user_who_fills_the_queue_leaves_room_for_others_and_then_takes_turns_with_them() {
        let mut queue = Queue::new(THREADS);
        assert!((0..WAITING_MAX).all(|_| queue.push(1, Box::new(|| {}))));
        assert!(!queue.push(1, Box::new(|| {})));
        assert!(queue.push(2, Box::new(|| {})));
        assert_eq!(begun(&mut queue), [1, 2, 1, 1, 1, 1, 1, 1]);
        assert!([2, 3].into_iter().all(|user| queue.push(user, Box::new(|| {}))));
        assert_eq!(begun(&mut queue), [3]);
        queue.end(3);
        queue.end(1);
        assert_eq!(begun(&mut queue), [2]);
    }
}
