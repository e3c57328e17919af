//! The errors that keep a frontend out of its cluster or behind it, as each frontend has seen them.
//!
//! The frontend that sees an error is not always the one that it is about: a helper refuses a
//! frontend that wants to join, and a leader cannot send to a follower. So each status carries the
//! causes that its sender knows, and `SHOW FRONTENDS` puts them into the right rows.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::Health;
use super::status::Asked;
use crate::cluster::Cluster;
use crate::cluster::modules::outbox_problems::receiver_problem;
use crate::proto::cluster::Cause;
use crate::state_machine::MachineView;
use crate::types::{FrontendProblem, FrontendProblemKind as Kind, Lsn, ModuleDigest, NodeId};

/// Maximum number of causes in a status.
const CAUSES_MAX: usize = 64;
/// Maximum length of the text of one cause, in bytes.
const TEXT_BYTES_MAX: usize = 1000;
/// Maximum number of upstreams whose errors an observer reports.
const UPSTREAMS_MAX: usize = 3;
/// The time for which the refusal of a new address counts. A frontend that runs asks again in it.
const MOVE_TTL: Duration = Duration::from_secs(15);

/// The errors that the tasks of this frontend have seen.
#[derive(Default)]
pub(in crate::cluster) struct Causes {
    /// The modules that this frontend cannot load at the moment.
    modules: Mutex<BTreeMap<ModuleDigest, String>>,
    /// The applied LSN of this observer, and why upstreams have failed since it has reached that.
    feeds: Mutex<(Lsn, BTreeMap<NodeId, String>)>,
    /// The reasons for which this frontend has last refused registered frontends that want to join.
    joins: Mutex<BTreeMap<NodeId, String>>,
    /// The new addresses of registered frontends that this one has refused, with the times.
    moves: Mutex<BTreeMap<NodeId, (Instant, String)>>,
    /// The problems that the helpers have shown.
    helpers: Mutex<Vec<String>>,
    /// The reasons why the next start would fail, by the files in which they lie.
    restart: Mutex<BTreeMap<&'static str, String>>,
}

impl Causes {
    /// Records why a module cannot be loaded, or that nothing is to be reported about it.
    pub fn note_module(&self, digest: ModuleDigest, problem: Option<String>) {
        let mut modules = self.modules.lock();
        match problem {
            Some(problem) => modules.insert(digest, problem),
            None => modules.remove(&digest),
        };
    }

    /// Records why the feed of an upstream has ended, when this frontend had applied `applied`.
    pub fn note_feed(&self, upstream: NodeId, reason: String, applied: Lsn) {
        let (since, reasons) = &mut *self.feeds.lock();
        if std::mem::replace(since, applied) != applied {
            reasons.clear();
        }
        if reasons.len() >= UPSTREAMS_MAX && !reasons.contains_key(&upstream) {
            reasons.pop_first();
        }
        reasons.insert(upstream, reason);
    }

    /// Records why a registered frontend may not join.
    pub fn note_join(&self, node: NodeId, refusal: String, view: &MachineView) {
        let mut joins = self.joins.lock();
        joins.insert(node, refusal);
        joins.retain(|node, _| awaits_join(view, *node));
    }

    /// Records why the new address of a registered frontend is not accepted.
    pub fn note_move(&self, node: NodeId, problem: String, view: &MachineView) {
        let mut moves = self.moves.lock();
        moves.insert(node, (Instant::now(), problem));
        moves.retain(|node, _| view.frontend(*node).is_some());
    }

    /// Replaces what is wrong with the helpers.
    pub fn note_helpers(&self, problems: Vec<String>) {
        *self.helpers.lock() = problems;
    }
}

impl Cluster {
    /// Records why this frontend could not start again with some of its files, or that it could.
    pub fn note_restart_obstacle(&self, files: &'static str, obstacle: Option<String>) {
        let mut obstacles = self.causes().restart.lock();
        match obstacle {
            Some(reason) => obstacles.insert(files, format!("it could not start again: {reason}")),
            None => obstacles.remove(files),
        };
    }
}

fn awaits_join(view: &MachineView, node: NodeId) -> bool {
    view.frontend(node).is_some_and(|frontend| !frontend.has_joined())
}

impl Health {
    /// Returns the causes that this frontend has seen itself.
    pub(in crate::cluster) fn own_causes(&self) -> Vec<Cause> {
        let cluster = self.cluster();
        let (causes, view) = (cluster.causes(), cluster.machine().view());
        let mut own = Vec::new();

        // The end of a feed only repeats that its snapshot has failed.
        let (since, feeds) = causes.feeds.lock().clone();
        if let Some(failure) = cluster.node().snapshot_failure() {
            own.push(Kind::ReplicationFailed.of(failure));
        } else if since == view.lsn() && !feeds.is_empty() {
            let reasons = Vec::from_iter(feeds.into_values()).join(", and ");
            own.push(Kind::ReplicationFailed.of(format!("it gets no log: {reasons}")));
        }

        let mut modules = causes.modules.lock().clone();
        modules.retain(|digest, _| view.installed().contains(digest));
        own.extend(modules.into_values().map(|problem| Kind::ModuleFailed.of(problem)));
        if let Some(outage) = self.documents().outage() {
            own.push(Kind::StoreFailed.of(outage));
        }
        own.extend(causes.helpers.lock().iter().map(|problem| Kind::ForeignHelper.of(problem)));
        own.extend(causes.restart.lock().values().map(|problem| Kind::CannotRestart.of(problem)));
        own.extend(receiver_problem(&view, &cluster.environment().receivers));

        let id = cluster.identity().node.0;
        let mut all: Vec<_> = own.into_iter().map(|problem| (id, problem)).collect();
        for (node, reason) in cluster.node().replication_failures() {
            let text = format!("the leader cannot send it the log: {reason}");
            all.push((node.0, Kind::ReplicationFailed.of(text)));
        }
        for (node, text) in cluster.node().damaged_snapshots() {
            all.push((node.0, Kind::SnapshotDamaged.of(text)));
        }
        for (node, refusal) in causes.joins.lock().iter() {
            if awaits_join(&view, *node) {
                let helper = cluster.frontend().address();
                let text = format!("{helper} has refused its last attempt to join: {refusal}");
                all.push((node.0, Kind::NotJoined.of(text)));
            }
        }
        for (node, (refused_at, problem)) in causes.moves.lock().iter() {
            if refused_at.elapsed() < MOVE_TTL {
                all.push((node.0, Kind::Moved.of(problem)));
            }
        }
        messages(all)
    }

    /// Tells a caller why it does not count as a frontend, and gets no status.
    pub(in crate::cluster) fn refusal_as_cause(&self, refusal: &str) -> Vec<Cause> {
        let text = format!("it refuses the frontend that asks: {refusal}");
        messages(vec![(self.cluster().identity().node.0, Kind::Unreachable.of(text))])
    }

    /// Returns the causes that are known about a frontend: first its own, then those of the others
    /// that have just answered.
    pub(super) fn causes_of(&self, node: NodeId, asked: &[Asked]) -> Vec<FrontendProblem> {
        let mut witnesses: Vec<_> = asked.iter().collect();
        witnesses.sort_by_key(|witness| witness.node != node);

        let mut known = Vec::new();
        for witness in witnesses {
            let Ok(status) = &witness.status else { continue };
            if witness.node == self.cluster().identity().node {
                known.extend(self.own_causes());
            } else {
                known.extend_from_slice(&status.causes);
            }
        }
        known.into_iter().filter(|cause| cause.node == node.0).map(problem).collect()
    }
}

/// Returns as much as a status may have of some problems, each with the id of its frontend.
fn messages(problems: Vec<(u64, FrontendProblem)>) -> Vec<Cause> {
    let message = |(node, FrontendProblem { kind, mut text }): (u64, FrontendProblem)| {
        text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
        let kind = serde_json::json!(kind).as_str().unwrap_or_default().to_owned();
        Cause { node, kind, text }
    };
    problems.into_iter().take(CAUSES_MAX).map(message).collect()
}

fn problem(cause: Cause) -> FrontendProblem {
    let kind: Kind = serde_json::from_value(cause.kind.into()).unwrap_or(Kind::Unknown);
    kind.of(cause.text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_long_causes_are_cut_and_the_first_ones_arrive() {
        let long = |node| (node, Kind::ModuleFailed.of("ä".repeat(5000)));
        let sent = messages((0..100).map(long).collect());
        assert!(sent.iter().map(|cause| cause.node).eq(0..CAUSES_MAX as u64));

        let cut = Kind::ModuleFailed.of("ä".repeat(TEXT_BYTES_MAX / 2));
        assert_eq!(sent[0].kind, "module_failed");
        assert_eq!(problem(sent[0].clone()), cut);
    }
}
