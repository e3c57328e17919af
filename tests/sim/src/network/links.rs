//! Faults of links: a cut in one direction, a closed port, a reset, the loss of large packets, and
//! a limited bandwidth.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::stream::Stream;
use super::{Message, Network};

/// Time after which a connection that makes no progress is closed, in milliseconds.
pub(super) const GIVEN_UP_MS: std::ops::RangeInclusive<u64> = 200..=2500;

/// The way of a message.
#[derive(Clone, Copy)]
pub(super) struct Way {
    pub caller: usize,
    pub callee: usize,
    /// True from the caller to the callee.
    pub is_up: bool,
}

impl Way {
    /// Returns the way from a caller to a callee.
    pub fn up((caller, callee): (usize, usize)) -> Self {
        Self { caller, callee, is_up: true }
    }

    /// Returns the way of an answer.
    pub fn down((caller, callee): (usize, usize)) -> Self {
        Self { caller, callee, is_up: false }
    }

    /// Returns the sender and the receiver.
    pub fn link(self) -> (usize, usize) {
        if self.is_up { (self.caller, self.callee) } else { (self.callee, self.caller) }
    }
}

/// The faults of all links.
#[derive(Default)]
pub(super) struct Faults {
    /// Sender and receiver of each link that is cut.
    cut: BTreeSet<(usize, usize)>,
    /// Caller and callee, if a firewall drops the calls. Calls in the other direction pass.
    closed: BTreeSet<(usize, usize)>,
    /// The same for a firewall that refuses the calls.
    rejected: BTreeSet<(usize, usize)>,
    /// By sender and receiver, the size in bytes of the largest message that arrives.
    narrow: BTreeMap<(usize, usize), usize>,
    /// By receiver, the bottleneck that all its messages pass.
    slow: BTreeMap<usize, Bottleneck>,
}

struct Bottleneck {
    bytes_per_second: u64,
    /// The time at which its queue is empty, in microseconds.
    free_at_us: u64,
}

impl Faults {
    pub fn holds_back(&self, way: Way) -> bool {
        self.cut.contains(&way.link()) || self.closed.contains(&(way.caller, way.callee))
    }

    pub fn rejects(&self, caller: usize, callee: usize) -> bool {
        self.rejected.contains(&(caller, callee))
    }

    pub fn is_slow(&self, way: Way) -> bool {
        self.slow.contains_key(&way.link().1)
    }

    /// Queues bytes at the bottleneck of a way. Returns the milliseconds until they have passed.
    pub fn queue(&mut self, way: Way, bytes: usize, now_ms: u64) -> u64 {
        let Some(link) = self.slow.get_mut(&way.link().1) else { return 0 };
        let takes_us = bytes as u64 * 1_000_000 / link.bytes_per_second;
        link.free_at_us = link.free_at_us.max(now_ms * 1000) + takes_us;
        link.free_at_us / 1000 - now_ms
    }

    pub fn is_too_large(&self, way: Way, bytes: usize) -> bool {
        self.narrow.get(&way.link()).is_some_and(|most| bytes > *most)
    }
}

impl Network {
    /// Cuts a link in one direction.
    pub fn cut(self: &Arc<Self>, from: usize, to: usize) {
        self.state.lock().faults.cut.insert((from, to));
        self.give_up_between(from, to);
    }

    /// Drops the calls of one host to another.
    pub fn close_port(self: &Arc<Self>, caller: usize, callee: usize) {
        self.state.lock().faults.closed.insert((caller, callee));
        self.give_up_between(caller, callee);
    }

    /// Refuses the further calls of one host to another.
    pub fn reject(&self, caller: usize, callee: usize) {
        self.state.lock().faults.rejected.insert((caller, callee));
    }

    /// Breaks all streams.
    pub fn reset(&self) {
        self.open_streams().iter().for_each(|stream| stream.reset("the connection was reset"));
    }

    /// Loses the messages of a link that have more than this many bytes, like a wrong MTU.
    pub fn narrow(&self, from: usize, to: usize, bytes_max: usize) {
        self.state.lock().faults.narrow.insert((from, to), bytes_max);
    }

    /// Limits the bandwidth of all messages to a host together.
    pub fn throttle(&self, to: usize, bytes_per_second: u64) {
        self.state.lock().faults.slow.insert(to, Bottleneck { bytes_per_second, free_at_us: 0 });
    }

    /// Returns whether two hosts can call each other, with messages of any size.
    pub fn connects(&self, one: usize, other: usize) -> bool {
        let Faults { cut, closed, rejected, narrow, .. } = &self.state.lock().faults;
        let is_faulty = |it| {
            [cut, closed, rejected].iter().any(|all| all.contains(it)) || narrow.contains_key(it)
        };
        ![(one, other), (other, one)].iter().any(is_faulty)
    }

    /// Returns whether the small calls of one host to another, and their answers, arrive.
    pub fn can_call(&self, caller: usize, callee: usize) -> bool {
        !self.is_blocked((caller, callee))
    }

    fn is_blocked(&self, ends: (usize, usize)) -> bool {
        let faults = &self.state.lock().faults;
        faults.holds_back(Way::up(ends)) || faults.holds_back(Way::down(ends))
    }

    fn give_up_between(self: &Arc<Self>, one: usize, other: usize) {
        for stream in self.open_streams() {
            if stream.ends == (one, other) || stream.ends == (other, one) {
                self.give_up(&stream);
            }
        }
    }

    /// Closes a blocked stream after a timeout, if it is still blocked then.
    pub(super) fn give_up(self: &Arc<Self>, stream: &Arc<Stream>) {
        if !self.is_blocked(stream.ends) {
            return;
        }
        let (network, stream) = (Arc::clone(self), Arc::clone(stream));
        self.after(self.context.dice.within(&GIVEN_UP_MS), move || {
            if network.is_blocked(stream.ends) {
                stream.reset("the connection timed out");
            }
        });
    }

    /// Heals all links. Held messages of streams arrive now, before those that are under way. Held
    /// messages of calls arrive late or are lost.
    pub fn heal(&self) {
        let held = {
            let mut state = self.state.lock();
            state.faults = Faults::default();
            std::mem::take(&mut state.held)
        };
        for message in held {
            if message.stream.is_some() {
                self.state.lock().schedule(self.context.now_ms(), message);
            } else if self.context.dice.chance(500_000) {
                let Message { way, arrive, .. } = message;
                self.send(way, 0, None, arrive);
            }
        }
    }
}
