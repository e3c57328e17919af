//! Carries out `ALTER SYSTEM ABORT COMMAND`: the leader collects holds, and logs the decision.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use quorate_wire::{Codec, Failure, errors};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tonic::{Code, Status};

use super::Aborts;
use super::service::ANSWER_TIMEOUT;
use crate::faults::{Repair, lacks};
use crate::proto::cluster::{DecideRequest, HoldRequest, HoldResponse};
use crate::types::NodeId;
use crate::types::abort::Abort;

/// Pause between two looks at the entry, and before the leader is asked again.
const LOOK_INTERVAL: Duration = Duration::from_millis(100);
/// Time after which the leader is asked again, because its decision may be lost with its term.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(3);
/// Time limit for the leader, which asks all frontends twice.
const DECIDE_TIMEOUT: Duration = ANSWER_TIMEOUT.saturating_mul(3);

/// The answers of the frontends. One that does not answer is missing.
type Answers = BTreeMap<NodeId, HoldResponse>;

/// The entries of the leader's log from the poisoned one on.
#[derive(Default)]
struct Remainder {
    /// The frontends that have appended them. Only these can have answered clients since.
    leaders: BTreeSet<NodeId>,
    /// True if one of them decides the abort already, or another in its place.
    has_decision: bool,
}

impl Aborts {
    /// Has the leader decide on an abort, and returns when the decision is in this frontend's log.
    ///
    /// # Errors
    /// The leader's refusal, or an unknown outcome at the deadline.
    pub async fn abort(
        &self,
        abort: &Abort,
        force: bool,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let mut obstacle = "the leader has not decided in time".to_owned();
        let ended = timeout_at(deadline, self.insist(abort, force, &mut obstacle)).await;
        ended.unwrap_or_else(|_elapsed| {
            let message = format!(
                "the outcome is unknown: {obstacle}. Check that a majority of the followers runs, \
                 then run the statement again"
            );
            Err(Failure::of(errors::OUTCOME_UNKNOWN, message))
        })
    }

    /// Asks one leader after the other. `obstacle` gets the reason why that has not helped so far.
    async fn insist(
        &self,
        abort: &Abort,
        force: bool,
        obstacle: &mut String,
    ) -> Result<(), Failure> {
        let mut may_be_logged = false;
        loop {
            let asked = self.ask_leader(abort, force).await;
            let patience = if asked.is_ok() { COMMIT_TIMEOUT } else { LOOK_INTERVAL };
            if let Ok(decided) = timeout(patience, self.until_amended(abort)).await {
                return decided;
            }

            match asked {
                Ok(()) => (*obstacle, may_be_logged) = ("no majority has the abort".into(), true),
                Err(refusal) if refusal.code() == Code::FailedPrecondition && may_be_logged => {
                    let message = format!(
                        "the outcome is unknown: the leader has changed, and now {}",
                        refusal.message()
                    );
                    return Err(Failure::of(errors::OUTCOME_UNKNOWN, message));
                }
                Err(refusal) if refusal.code() == Code::FailedPrecondition => {
                    let message = format!("nothing was aborted: {}", refusal.message());
                    return Err(Failure::of(errors::OTHER, message));
                }
                Err(status) => {
                    may_be_logged |= status.code() != Code::Aborted;
                    status.message().clone_into(obstacle);
                }
            }
        }
    }

    /// Waits until the entry has an abort with the number of this one.
    async fn until_amended(&self, abort: &Abort) -> Result<(), Failure> {
        loop {
            let entry = self.entry(abort.command.lsn).await.ok().flatten();
            let amendments = entry.as_ref().map(Abort::amendments_of).unwrap_or_default();
            match amendments.get(abort.earlier_aborts as usize) {
                Some(decided) if decided == abort => return Ok(()),
                Some(Abort { command, operator, .. }) => {
                    let message = format!(
                        "another statement, of the user {}, has aborted {command} first; see \
                         `quorate status`",
                        operator.name
                    );
                    return Err(Failure::of(errors::OTHER, message));
                }
                // A snapshot has replaced the entry, or the entry is purged already.
                None if self.cluster().machine().view().has_abort(abort) == Ok(true) => {
                    return Ok(());
                }
                None => sleep(LOOK_INTERVAL).await,
            }
        }
    }

    async fn ask_leader(&self, abort: &Abort, force: bool) -> Result<(), Status> {
        let leader = self.cluster().node().watch().borrow().leader.clone();
        let leader = leader.ok_or_else(|| Status::aborted("there is no leader"))?.id;
        if leader == self.cluster().identity().node {
            return self.decide_here(abort, force).await;
        }

        let ((cluster, generation), abort) = (self.route(), abort.pack().into());
        let request = DecideRequest { cluster, generation, target: leader.0, abort, force };
        let mut client = self.client(leader)?;
        match timeout(DECIDE_TIMEOUT, client.decide(request)).await {
            Ok(Err(status)) if status.code() == Code::Unimplemented => Err(self.too_old(leader)),
            Ok(answer) => answer.map(drop),
            Err(_elapsed) => Err(Status::unavailable("the leader does not answer")),
        }
    }

    /// Appends an abort to the log of this leader, unless it is there already.
    ///
    /// # Errors
    /// `ABORTED` if this frontend does not lead, and `FAILED_PRECONDITION` if the abort is not
    /// safe.
    pub(super) async fn decide_here(&self, abort: &Abort, force: bool) -> Result<(), Status> {
        let _deciding = self.deciding.lock().await;
        let known = self.cluster().node().watch().borrow().clone();
        if !known.is_leader {
            return Err(Status::aborted("the leader has changed"));
        }
        let remainder = self.remainder(abort).await.map_err(Status::unavailable)?;
        if remainder.has_decision {
            return Ok(());
        }

        // A hold stops a frontend's retries. So nobody gives one for an abort that will be refused.
        let mut frontends = self.cluster().machine().view().frontends();
        frontends.retain(|(_, frontend)| frontend.has_joined());
        let mut asked: Vec<_> = frontends.into_iter().map(|(node, _)| node).collect();
        for promises in [false, true] {
            let answers = self.ask_all(&asked, abort, known.term, promises).await?;
            self.judge(abort, &answers, &remainder.leaders, force)?;
            asked = answers.into_keys().collect();
        }

        crate::logging::warn!("aborting {}, as {} has asked", abort.command, abort.operator.name);
        self.cluster().node().append_in_term(known.term, abort.pack().into()).await;
        Ok(())
    }

    async fn remainder(&self, abort: &Abort) -> Result<Remainder, String> {
        // The first entry of this leader's own term may not be appended yet.
        let mut remainder = Remainder::default();
        remainder.leaders.insert(self.cluster().identity().node);

        let mut next = abort.command.lsn.0;
        let end = self.log.positions().last.map_or(0, |last| last.index + 1);
        while next < end {
            let entries = self.read(next..end).await?;
            next = entries.last().map_or(end, |last| last.log_id.index + 1);
            for entry in &entries {
                remainder.leaders.insert(entry.log_id.leader_id.node_id);
                remainder.has_decision |= Abort::decided_by(entry).is_some_and(|logged| {
                    (logged.command.lsn, logged.earlier_aborts)
                        == (abort.command.lsn, abort.earlier_aborts)
                });
            }
        }
        Ok(remainder)
    }

    async fn ask_all(
        &self,
        frontends: &[NodeId],
        abort: &Abort,
        term: u64,
        promises: bool,
    ) -> Result<Answers, Status> {
        let asked = frontends.iter().map(|node| async move {
            (*node, timeout(ANSWER_TIMEOUT, self.ask_one(*node, abort, term, promises)).await)
        });

        let mut answers = Answers::new();
        for (node, answer) in join_all(asked).await {
            match answer {
                Ok(Ok(answer)) => answers.extend([(node, answer)]),
                Ok(Err(status)) if status.code() == Code::Unimplemented => {
                    return Err(self.too_old(node));
                }
                Ok(Err(_)) | Err(_) => {}
            }
        }
        Ok(answers)
    }

    async fn ask_one(
        &self,
        node: NodeId,
        abort: &Abort,
        term: u64,
        promises: bool,
    ) -> Result<HoldResponse, Status> {
        if node == self.cluster().identity().node {
            return self.answer_leader(abort.clone(), term, promises).await;
        }
        let ((cluster, generation), abort) = (self.route(), abort.pack().into());
        let request = HoldRequest { cluster, generation, target: node.0, abort, term, promises };
        Ok(self.client(node)?.hold(request).await?.into_inner())
    }

    /// Checks that no client has been answered since the entry, and that none will be.
    fn judge(
        &self,
        abort: &Abort,
        answers: &Answers,
        leaders: &BTreeSet<NodeId>,
        force: bool,
    ) -> Result<(), Status> {
        let lsn = abort.command.lsn;
        if let Some((node, _)) = answers.iter().find(|(_, answer)| answer.has_applied) {
            return Err(Status::failed_precondition(format!(
                "frontend {} has applied LSN {lsn}, so clients may have seen its results; see \
                 \"A frontend has applied the command\" in docs/operate/repair.md",
                self.name_of(*node)
            )));
        }

        let is_blocked = |node: &NodeId| answers.get(node).is_some_and(|answer| answer.is_blocked);
        let membership = self.cluster().node().voter_sets();
        let is_majority = |voters: &BTreeSet<NodeId>| {
            2 * voters.iter().filter(|voter| is_blocked(voter)).count() > voters.len()
        };
        if !membership.iter().all(is_majority) || !is_blocked(&self.cluster().identity().node) {
            // Frontends that have just started reach the entry in a moment, so the caller repeats.
            let reason = format!("no majority of the followers is blocked at LSN {lsn}");
            return Err(Status::aborted(reason));
        }

        if lacks(Repair::FormerLeadersWait) {
            return Ok(());
        }
        for leader in leaders.iter().filter(|leader| !is_blocked(leader)) {
            let name = self.name_of(*leader);
            if answers.contains_key(leader) {
                return Err(Status::aborted(format!("frontend {name} has not reached LSN {lsn}")));
            }
            if !force {
                return Err(Status::failed_precondition(format!(
                    "frontend {name} does not answer. It has led since LSN {lsn}, and may have \
                     applied that entry and answered clients. Start it, or add FORCE if it is lost"
                )));
            }
        }
        Ok(())
    }

    /// A frontend that knows no aborts may have applied the entry, so it must not count as silent.
    fn too_old(&self, node: NodeId) -> Status {
        let frontend = format!("frontend {}", self.name_of(node));
        Status::failed_precondition(crate::cluster::upgrade::frontend_too_old(&frontend))
    }

    fn name_of(&self, node: NodeId) -> String {
        let view = self.cluster().machine().view();
        view.frontend(node).map_or_else(|| node.to_string(), |frontend| frontend.address())
    }
}
