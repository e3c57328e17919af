//! Compares the state digests of the frontends, and quarantines a state that is outvoted.
//!
//! A digest covers all entries applied before it, so it is enough to compare the latest digest
//! periodically. The majority of the voters decides, and the leader counts like any other voter. An
//! unreachable frontend counts for no digest.
//!
//! A frontend that is outvoted quarantines its state. It keeps its log, which is not in doubt, and
//! continues to vote. It does not apply entries, answer clients or lead, and does not start with
//! that state again. If no digest can reach a majority, all frontends quarantine their states,
//! because it is unknown which state is right.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::sleep;

use crate::cluster::Health;
use crate::types::wording::STATE_DIFFERS;
use crate::types::{Frontend, FrontendKind, Lsn, NodeId, StateDigest};

/// Pause between two comparisons. An idle cluster makes none.
const COMPARE_INTERVAL: Duration = Duration::from_secs(2);
/// Time between applying an entry and comparing its digest, so that the other frontends have
/// applied it as well. Frontends keep their digests for much longer.
const ENTRY_AGE: Duration = Duration::from_millis(100);

/// The decision about this frontend's state, from the state digests of the voters that are known.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// A majority of the voters has the same digest as this frontend. `others` are the voters that
    /// answered with another digest.
    Agreed { others: Vec<NodeId> },
    /// A majority of the voters has this digest, and this frontend has another one.
    Outvoted(StateDigest),
    /// No digest can have a majority.
    Split,
    /// Too few voters have answered to decide.
    Unknown,
}

/// The digest of another frontend's state.
struct TheirDigest {
    node: NodeId,
    digest: StateDigest,
    /// True if a majority has confirmed that frontend's state up to this digest.
    is_confirmed: bool,
}

/// The frontends to ask for their digests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cluster) enum Ask {
    /// All voters, even after a majority is known, to find every frontend that differs.
    All,
    /// Only as many voters as a decision needs.
    Enough,
}

/// The result of a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::cluster) enum Compared {
    /// A majority of the voters has the same digest, or with [`Ask::Enough`] one voter whose state
    /// a majority has confirmed.
    Agreed,
    /// Too few voters answered.
    Undecided,
    /// The state is quarantined now, because it was outvoted or no digest can have a majority.
    Quarantined,
}

/// Compares the newest state digest with those of the other frontends, periodically while entries
/// are applied. Never returns.
pub async fn check_digests(health: Health) {
    let machine = health.cluster().machine();
    let (mut entries, mut agreed) = (machine.subscribe(), Lsn(0));
    loop {
        sleep(COMPARE_INTERVAL).await;
        // This cannot fail, because `machine` owns the sender.
        let _ = entries.wait_for(|applied| *applied > agreed).await;
        let applied = machine.applied();
        if machine.quarantine().is_some() {
            continue;
        }
        sleep(ENTRY_AGE).await;
        let compared = health.compare_state(applied.lsn, applied.digest, Ask::All).await;
        if compared == Compared::Agreed {
            agreed = applied.lsn;
        }
    }
}

impl Health {
    /// Compares the digest of this frontend's state at `lsn` with those of the voters, and
    /// quarantines the state if it is outvoted or no digest can have a majority.
    pub(in crate::cluster) async fn compare_state(
        &self,
        lsn: Lsn,
        mine: StateDigest,
        ask: Ask,
    ) -> Compared {
        let (differs, majority) = match self.compare_digest(lsn, mine, ask).await {
            Verdict::Unknown => return Compared::Undecided,
            Verdict::Agreed { others } => {
                for other in others {
                    crate::logging::error!(
                        "frontend {other} has another state at LSN {lsn} than a majority of the \
                         voters; SHOW FRONTENDS shows what to do"
                    );
                }
                return Compared::Agreed;
            }
            Verdict::Outvoted(theirs) => {
                (format!("but a majority of the voters has {theirs}"), Some((lsn, theirs)))
            }
            Verdict::Split => ("and no digest has a majority among the voters".to_owned(), None),
        };
        // A snapshot has replaced the wrong state while the others were asked.
        let view = self.cluster().machine().view();
        if let Some((_, agreed)) = majority
            && view.lsn() > lsn
            && view.digest_at(lsn) == Ok(Some(agreed))
        {
            return Compared::Undecided;
        }
        self.quarantine(lsn, &format!("its digest is {mine}, {differs}"), majority).await;
        Compared::Quarantined
    }

    /// Asks the voters for their digests and returns the decision. An observer asks the leader only
    /// if the other voters do not decide, so that observers put no load on the leader.
    ///
    /// If too few voters answer, [`Ask::Enough`] is also content with one voter that has the same
    /// digest and whose state a majority has confirmed. So a frontend that reaches the leader can
    /// answer clients although it reaches no majority.
    async fn compare_digest(&self, lsn: Lsn, mine: StateDigest, ask: Ask) -> Verdict {
        let cluster = self.cluster();
        let own = cluster.identity().node;
        let voters = cluster.node().status().voters;
        if voters.is_empty() {
            // The membership is not known yet.
            return Verdict::Unknown;
        }
        let votes = voters.contains(&own);
        // The leader, if this frontend is an observer.
        let spared = cluster.node().watch().borrow().leader.as_ref().map(|leader| leader.id);
        let spared = spared.filter(|_| !votes);
        let mut asked = cluster.machine().view().frontends();
        asked.retain(|(node, frontend)| {
            *node != own && voters.contains(node) && frontend.kind == FrontendKind::Follower
        });
        let (last, first): (Vec<_>, Vec<_>) =
            asked.into_iter().partition(|(node, _)| Some(*node) == spared);
        let mut others: BTreeMap<NodeId, StateDigest> = BTreeMap::new();
        let mut known = verdict(mine, votes, voters.len(), &others);
        let mut equals_confirmed = false;
        for asked in [first, last] {
            let answers =
                asked.iter().map(|(node, frontend)| self.ask_digest(*node, frontend, lsn));
            let mut answers: FuturesUnordered<_> = answers.collect();
            while (ask == Ask::All || known == Verdict::Unknown)
                && let Some(answer) = answers.next().await
            {
                let Some(TheirDigest { node, digest, is_confirmed }) = answer else { continue };
                equals_confirmed |= is_confirmed && digest == mine;
                others.insert(node, digest);
                known = verdict(mine, votes, voters.len(), &others);
            }
            if known != Verdict::Unknown {
                break;
            }
        }
        if known == Verdict::Unknown && ask == Ask::Enough && equals_confirmed {
            return Verdict::Agreed { others: Vec::new() };
        }
        known
    }

    async fn ask_digest(&self, node: NodeId, frontend: &Frontend, lsn: Lsn) -> Option<TheirDigest> {
        let status = self.ask_at(node, frontend, lsn).await.ok()?;
        let digest = StateDigest(<[u8; 32]>::try_from(&status.digest_at[..]).ok()?);
        Some(TheirDigest { node, digest, is_confirmed: status.digest_confirmed })
    }

    /// Quarantines the state of this frontend after a comparison of the digests at `lsn`.
    /// `majority` is the digest that a majority has at that LSN; none if no digest has a majority.
    async fn quarantine(&self, lsn: Lsn, what: &str, majority: Option<(Lsn, StateDigest)>) {
        let reason = format!(
            "{STATE_DIFFERS}: at LSN {lsn}, {what}. To repair it, \
             stop the frontend, run `quorate cluster rebuild --meta-dir DIR` on its data \
             directory, and start it again. To find the LSN at which the state became wrong, run \
             `quorate verify --meta-dir DIR` before the rebuild"
        );
        crate::logging::error!(
            "this frontend stops applying entries and serving clients: {reason}"
        );
        let machine = self.cluster().machine().clone();
        let set = move || machine.set_quarantine(&reason, majority);
        if let Ok(Err(error)) = self.cluster().blocking(set).await {
            crate::logging::error!(
                "cannot store that the state is quarantined, so this frontend will use the wrong \
                 state after a restart: {error}"
            );
        }
    }
}

/// Decides whether the state of this frontend is right, from the state digests of the voters that
/// have answered so far. `mine` is the digest of this frontend. It counts as a vote only if `votes`
/// is true, that is, if this frontend is a voter. `voters` is the number of all voters.
fn verdict(
    mine: StateDigest,
    votes: bool,
    voters: usize,
    others: &BTreeMap<NodeId, StateDigest>,
) -> Verdict {
    let mut counts: BTreeMap<[u8; 32], usize> = BTreeMap::new();
    let known = others.values().chain(votes.then_some(&mine));
    known.for_each(|digest| *counts.entry(digest.0).or_default() += 1);
    let majority = voters / 2 + 1;
    let unknown = voters - counts.values().sum::<usize>().min(voters);
    let (digest, most) = counts.iter().max_by_key(|(_, count)| **count).unwrap_or((&mine.0, &0));
    if *most >= majority && *digest == mine.0 {
        let differ = others.iter().filter(|(_, digest)| **digest != mine);
        return Verdict::Agreed { others: differ.map(|(node, _)| *node).collect() };
    }
    if *most >= majority {
        return Verdict::Outvoted(StateDigest(*digest));
    }
    if most + unknown < majority { Verdict::Split } else { Verdict::Unknown }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: StateDigest = StateDigest([1; 32]);
    const B: StateDigest = StateDigest([2; 32]);
    const C: StateDigest = StateDigest([3; 32]);

    fn others(digests: &[StateDigest]) -> BTreeMap<NodeId, StateDigest> {
        (2..).map(NodeId).zip(digests.iter().copied()).collect()
    }

    #[test]
    fn a_majority_decides_and_names_those_that_differ() {
        let agreed = |nodes: &[u64]| Verdict::Agreed {
            others: nodes.iter().map(|node| NodeId(*node)).collect(),
        };
        assert_eq!(verdict(A, true, 3, &others(&[A, A])), agreed(&[]));
        assert_eq!(verdict(A, true, 3, &others(&[B, A])), agreed(&[2]));
        assert_eq!(verdict(A, true, 3, &others(&[B, B])), Verdict::Outvoted(B));
        assert_eq!(verdict(A, true, 5, &others(&[B, B, B])), Verdict::Outvoted(B));
        assert_eq!(verdict(A, true, 1, &others(&[])), agreed(&[]));
        // The digest of an observer does not count.
        assert_eq!(verdict(A, false, 1, &others(&[B])), Verdict::Outvoted(B));
        assert_eq!(verdict(A, false, 3, &others(&[A, A])), agreed(&[]));
    }

    #[test]
    fn an_unreachable_frontend_counts_for_no_digest() {
        assert_eq!(verdict(A, true, 3, &others(&[])), Verdict::Unknown);
        assert_eq!(verdict(A, true, 3, &others(&[B])), Verdict::Unknown);
        assert_eq!(verdict(A, false, 3, &others(&[A])), Verdict::Unknown);
        assert_eq!(verdict(A, true, 5, &others(&[B, B])), Verdict::Unknown);
    }

    #[test]
    fn without_a_possible_majority_no_state_is_right() {
        assert_eq!(verdict(A, true, 2, &others(&[B])), Verdict::Split);
        assert_eq!(verdict(A, true, 3, &others(&[B, C])), Verdict::Split);
        assert_eq!(verdict(A, true, 4, &others(&[A, B, B])), Verdict::Split);
    }
}
