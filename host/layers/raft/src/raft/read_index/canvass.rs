//! Chooses the voters that a leader asks to confirm its reads.
//!
//! On a local network, the calls are most of the cost of a read. So the leader asks only the voters
//! that made the last majority, and the others if one of those fails or is late. Time decides only
//! who is asked: a majority always consists of answers that were given after the reads began.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

use super::is_majority;
use crate::types::NodeId;

/// The time after which the other voters are asked too. A round that takes longer leaves no voter
/// preferred, so at a distance all are asked at once.
const PREFERRED_LATE: Duration = Duration::from_millis(3);
/// Every n-th round asks all voters, and so finds one that is faster than the preferred ones.
const ASK_ALL_EVERY: u32 = 32;

/// Remembers which voters answered first.
#[derive(Default)]
pub(super) struct Canvass {
    preferred: Mutex<BTreeSet<NodeId>>,
    rounds: AtomicU32,
}

impl Canvass {
    /// Returns whether `backers` and further voters make a majority of each set of `voters`.
    /// `is_backer` asks one voter.
    pub async fn finds_majority<F: Future<Output = bool>>(
        &self,
        voters: &[BTreeSet<NodeId>],
        mut backers: BTreeSet<NodeId>,
        is_backer: impl Fn(NodeId) -> F,
    ) -> bool {
        if is_majority(&backers, voters) {
            return true;
        }

        let late_at = Instant::now() + PREFERRED_LATE;
        let (first, mut reserve) = self.split(voters, &backers);
        let ask = |node: NodeId| is_backer(node).map(move |backs| (node, backs));
        let mut answers: FuturesUnordered<_> = first.into_iter().map(&ask).collect();
        while !is_majority(&backers, voters) {
            let answer = tokio::select! {
                biased;
                answer = answers.next() => answer,
                () = sleep_until(late_at), if !reserve.is_empty() => None,
            };
            match answer {
                Some((node, true)) => {
                    backers.insert(node);
                }
                None if reserve.is_empty() => return false,
                // A voter has failed or is late, or the preferred ones were too few.
                _ => answers.extend(reserve.drain(..).map(&ask)),
            }
        }

        if Instant::now() <= late_at {
            *self.preferred.lock() = backers;
        }
        true
    }

    /// Begins a round. Returns the voters to ask first, and the others.
    fn split(
        &self,
        voters: &[BTreeSet<NodeId>],
        backers: &BTreeSet<NodeId>,
    ) -> (Vec<NodeId>, Vec<NodeId>) {
        // The preference is taken, so that a round that is late or given up leaves none.
        let mut preferred = std::mem::take(&mut *self.preferred.lock());
        if self.rounds.fetch_add(1, Ordering::Relaxed).is_multiple_of(ASK_ALL_EVERY) {
            preferred.clear();
        }
        let all = BTreeSet::from_iter(voters.iter().flatten().copied());
        all.difference(backers).copied().partition(|node| preferred.contains(node))
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const MS: Duration = Duration::from_millis(1);
    const THREE: &[&[u64]] = &[&[1, 2, 3]];

    /// The way in which a voter answers.
    #[derive(Clone, Copy)]
    enum Voter {
        BacksAfter(Duration),
        Refuses,
        CutOff,
    }

    const NEAR: Voter = Voter::BacksAfter(MS);
    const FARTHER: Voter = Voter::BacksAfter(Duration::from_millis(2));

    /// Runs a round of leader 1 among `others`, which have the ids from 2. Returns the voters that
    /// were asked, and the simulated time until a majority, if there was one.
    async fn round(
        canvass: &Canvass,
        sets: &[&[u64]],
        others: &[Voter],
    ) -> (Vec<u64>, Option<Duration>) {
        let set = |ids: &&[u64]| ids.iter().copied().map(NodeId).collect();
        let voters: Vec<BTreeSet<NodeId>> = sets.iter().map(set).collect();
        let (asked, began) = (Mutex::new(Vec::new()), Instant::now());
        let is_backer = |node: NodeId| {
            asked.lock().push(node.0);
            let voter = others[node.0 as usize - 2];
            async move {
                match voter {
                    Voter::BacksAfter(time) => sleep(time).map(|()| true).await,
                    Voter::Refuses => false,
                    Voter::CutOff => std::future::pending().await,
                }
            }
        };
        let is_found = canvass.finds_majority(&voters, [NodeId(1)].into(), is_backer).await;
        (asked.into_inner(), is_found.then(|| began.elapsed()))
    }

    /// Returns the memory of a leader among three voters, of which voter 2 has answered first.
    async fn preferring_voter_2() -> Canvass {
        let canvass = Canvass::default();
        assert_eq!(round(&canvass, THREE, &[NEAR, FARTHER]).await, (vec![2, 3], Some(MS)));
        canvass
    }

    #[tokio::test(start_paused = true)]
    async fn one_of_two_followers_is_asked_until_a_round_finds_a_faster_one() {
        let canvass = preferring_voter_2().await;
        for _ in 1..ASK_ALL_EVERY {
            assert_eq!(round(&canvass, THREE, &[FARTHER, NEAR]).await.0, [2]);
        }
        assert_eq!(round(&canvass, THREE, &[FARTHER, NEAR]).await.0, [2, 3]);
        assert_eq!(round(&canvass, THREE, &[FARTHER, NEAR]).await.0, [3]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_preferred_voter_that_is_cut_off_or_slow_delays_one_round() {
        for voter in [Voter::CutOff, Voter::BacksAfter(50 * MS)] {
            let (canvass, others) = (preferring_voter_2().await, [voter, NEAR]);
            let delayed = Some(PREFERRED_LATE + MS);
            assert_eq!(round(&canvass, THREE, &others).await, (vec![2, 3], delayed));
            assert_eq!(round(&canvass, THREE, &others).await, (vec![2, 3], Some(MS)));
            assert_eq!(round(&canvass, THREE, &others).await, (vec![3], Some(MS)));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_refusal_delays_nothing_and_an_earlier_majority_does_not_count() {
        let canvass = preferring_voter_2().await;
        assert_eq!(round(&canvass, THREE, &[Voter::Refuses, NEAR]).await, (vec![2, 3], Some(MS)));
        assert_eq!(round(&canvass, THREE, &[Voter::Refuses; 2]).await, (vec![3, 2], None));
    }

    #[tokio::test(start_paused = true)]
    async fn at_a_distance_all_voters_are_asked_at_once() {
        let (canvass, far) = (Canvass::default(), Voter::BacksAfter(50 * MS));
        assert_eq!(round(&canvass, THREE, &[far, Voter::CutOff]).await.1, Some(50 * MS));
        assert_eq!(round(&canvass, THREE, &[Voter::CutOff, far]).await.1, Some(50 * MS));
    }

    #[tokio::test(start_paused = true)]
    async fn a_joint_membership_needs_a_majority_of_both_sets() {
        let (canvass, joint): (_, &[&[u64]]) =
            (preferring_voter_2().await, &[&[1, 2, 3], &[1, 4, 5]]);
        let others = [NEAR, FARTHER, NEAR, FARTHER];
        assert_eq!(round(&canvass, joint, &others).await, (vec![2, 3, 4, 5], Some(2 * MS)));
        assert_eq!(round(&canvass, joint, &others).await, (vec![2, 4], Some(MS)));
        let only_old = [NEAR, NEAR, Voter::Refuses, Voter::Refuses];
        assert_eq!(round(&canvass, joint, &only_old).await.1, None);
    }
}
