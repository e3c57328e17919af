//! The times and outcomes of writes, from which gaps are computed.

use std::fmt;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::endurance::history::Ended;
use crate::eventually_within;

/// Time within which writes must continue after any event.
const PROGRESS_LIMIT: Duration = Duration::from_secs(300);

/// The end of a write: an answer, or a timeout of the client.
#[derive(Debug, Clone, Copy)]
struct Answer {
    at: Instant,
    client: usize,
    ended: Ended,
    /// Time from the request to the answer.
    took: Duration,
}

/// The answers to the writes of all clients, and the timeouts, in order of time.
#[derive(Debug, Default)]
pub struct Answers(Mutex<Recorded>);

#[derive(Debug, Default)]
struct Recorded {
    /// The position of each client's frontend. The index is the client's number.
    clients: Vec<usize>,
    answers: Vec<Answer>,
}

/// The effects of an event on clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Seen {
    /// Longest time in which no client had a write acknowledged.
    pub gap: Duration,
    /// Longest time in which one of the clients had no write acknowledged.
    pub client_gap: Duration,
    /// 99th percentile of the latency of acknowledged writes.
    pub p99: Duration,
    /// Longest latency of an acknowledged write.
    pub slowest: Duration,
    /// Number of acknowledged writes.
    pub ok: usize,
    /// Number of writes that failed or whose outcome is unknown.
    pub failures: usize,
    /// The time from the beginning to the end of the event.
    pub length: Duration,
}

impl Seen {
    /// Returns the number of acknowledged writes per second.
    pub fn rate(&self) -> f64 {
        self.ok as f64 / self.length.as_secs_f64()
    }
}

impl fmt::Display for Seen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.1} ms, p99 {:.1} ms", ms(self.slowest), ms(self.p99))
    }
}

/// Returns a duration in milliseconds.
pub fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

impl Answers {
    /// Adds a client that is connected to the frontend at this position. Returns its number.
    pub fn add_client(&self, frontend: usize) -> usize {
        let clients = &mut self.0.lock().clients;
        clients.push(frontend);
        clients.len() - 1
    }

    /// Records a write that has just ended.
    pub fn note(&self, client: usize, ended: Ended, took: Duration) {
        // The time is read under the lock, so that the list is in order.
        let mut recorded = self.0.lock();
        recorded.answers.push(Answer { at: Instant::now(), client, ended, took });
    }

    /// Waits until each client of these frontends has had `each` writes acknowledged since `since`,
    /// and returns the time at which it has found that.
    ///
    /// # Panics
    /// If writes do not continue.
    pub fn wait(&self, frontends: &[usize], since: Instant, each: usize) -> Instant {
        let what = format!("clients of the frontends {frontends:?} continue to write");
        eventually_within(PROGRESS_LIMIT, &what, || {
            let recorded = self.0.lock();
            let recent = || recorded.answers.iter().rev().take_while(|answer| answer.at > since);
            let count = |client| {
                recent().filter(|one| one.client == client && one.ended == Ended::Ok).count()
            };
            recorded.of(frontends).all(|client| count(client) >= each).then(Instant::now)
        })
    }

    /// Waits until the clients of these frontends write, and then until each of them has had `each`
    /// more writes acknowledged. Returns the effects of this normal operation.
    ///
    /// # Panics
    /// If writes do not continue.
    pub fn steady(&self, frontends: &[usize], each: usize) -> Seen {
        let began = self.wait(frontends, Instant::now(), each / 10);
        self.seen(frontends, began, self.wait(frontends, began, each))
    }

    /// Works like [`seen`](Self::seen), but also counts the failures of writes that were under way
    /// at `to`. Waits for their answers.
    ///
    /// # Panics
    /// If writes do not continue.
    pub fn settled(&self, frontends: &[usize], from: Instant, to: Instant) -> Seen {
        let failures = self.seen(frontends, from, self.wait(frontends, to, 1)).failures;
        Seen { failures, ..self.seen(frontends, from, to) }
    }

    /// Returns the effects on the clients of these frontends between two times. A gap that began
    /// before `from` counts from its beginning.
    pub fn seen(&self, frontends: &[usize], from: Instant, to: Instant) -> Seen {
        let recorded = self.0.lock();
        let answers = &recorded.answers;
        let first = answers.partition_point(|answer| answer.at <= from);
        let mine = |answer: &&Answer| frontends.contains(&recorded.clients[answer.client]);
        let within = || answers[first..].iter().take_while(|answer| answer.at <= to).filter(mine);
        let acknowledged = |answer: &&Answer| answer.ended == Ended::Ok;
        let ok = || within().filter(acknowledged);
        // The first gap begins at the last acknowledgement before `from`.
        let before = || answers[..first].iter().rev().filter(mine).filter(acknowledged);
        let began = before().next().map_or(from, |answer| answer.at);
        let gap = longest(began, ok().map(|answer| answer.at), to);
        let gap_of = |client: usize| {
            let began = before().find(|answer| answer.client == client);
            let times = ok().filter(|answer| answer.client == client).map(|answer| answer.at);
            longest(began.map_or(from, |answer| answer.at), times, to)
        };
        let client_gap = recorded.of(frontends).map(gap_of).max().unwrap_or(to - from);
        let failures = within().count() - ok().count();
        let mut took: Vec<_> = ok().map(|answer| answer.took).collect();
        took.sort_unstable();
        let (ok, slowest) = (took.len(), took.last().copied().unwrap_or_default());
        let p99 = took.get(ok.saturating_sub(ok / 100 + 1)).copied().unwrap_or_default();
        Seen { gap, client_gap, p99, slowest, ok, failures, length: to - from }
    }
}

impl Recorded {
    /// Returns the numbers of the clients of these frontends.
    fn of(&self, frontends: &[usize]) -> impl Iterator<Item = usize> {
        let clients = self.clients.iter().enumerate();
        clients.filter(|(_, frontend)| frontends.contains(frontend)).map(|(client, _)| client)
    }
}

/// Returns the longest interval between consecutive times from `began` to `ended`. `times` must be
/// in order.
fn longest(began: Instant, times: impl Iterator<Item = Instant>, ended: Instant) -> Duration {
    let (mut last, mut longest) = (began, Duration::ZERO);
    for at in times.chain([ended]) {
        longest = longest.max(at.saturating_duration_since(last));
        last = at;
    }
    longest
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns answers to three clients, each of the frontend with its own number. They are given
    /// by the time in milliseconds, the client and the outcome.
    fn answers(from: Instant, list: &[(u64, usize, Ended)]) -> Answers {
        let answer = |(ms, client, ended): &(u64, usize, Ended)| {
            let (at, took) = (from + Duration::from_millis(*ms), Duration::from_millis(*ms / 10));
            Answer { at, client: *client, ended: *ended, took }
        };
        let answers = list.iter().map(answer).collect();
        Answers(Mutex::new(Recorded { clients: vec![0, 1, 2], answers }))
    }

    #[test]
    fn a_gap_is_the_longest_time_without_a_success_on_the_frontends_that_count() {
        let zero = Instant::now();
        let at = |ms| zero + Duration::from_millis(ms);
        let answers = answers(
            zero,
            &[
                (10, 0, Ended::Ok),
                (20, 1, Ended::Ok),
                // Frontend 2 is not selected, so this answer does not count.
                (150, 2, Ended::Ok),
                (200, 0, Ended::Failed),
                (320, 1, Ended::Ok),
                (330, 0, Ended::Uncertain),
                (410, 0, Ended::Ok),
            ],
        );
        let seen = answers.seen(&[0, 1], at(30), at(420));
        assert_eq!(seen.gap, Duration::from_millis(300));
        assert_eq!(seen.client_gap, Duration::from_millis(400));
        assert_eq!((seen.ok, seen.failures), (2, 2));
        answers.wait(&[0, 1, 2], at(30), 1);
    }

    #[test]
    fn a_write_that_fails_after_the_end_of_an_event_counts_for_it() {
        let zero = Instant::now() - Duration::from_secs(1);
        let answers =
            answers(zero, &[(10, 0, Ended::Ok), (30, 0, Ended::Failed), (40, 0, Ended::Ok)]);
        let seen = answers.settled(&[0], zero, zero + Duration::from_millis(20));
        assert_eq!((seen.ok, seen.failures), (1, 1));
    }

    #[test]
    fn a_gap_that_has_not_ended_counts_up_to_the_end() {
        let zero = Instant::now();
        let answers = answers(zero, &[(10, 0, Ended::Ok)]);
        let end = zero + Duration::from_millis(510);
        let seen = answers.seen(&[0], zero + Duration::from_millis(20), end);
        assert_eq!((seen.gap, seen.ok), (Duration::from_millis(500), 0));
    }
}
