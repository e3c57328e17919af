//! The errors that keep a frontend out of its cluster or behind it, as each frontend has seen them.
//!
//! The frontend that sees an error is not always the one that it is about: a helper refuses a
//! frontend that wants to join, and a leader cannot send to a follower. So each status carries the
//! causes that its sender knows, and `SHOW FRONTENDS` puts them into the right rows.
//! They travel as metadata, because the released message cannot grow.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use tonic::metadata::{MetadataMap, MetadataValue};

use super::Health;
use super::status::Asked;
use crate::proto::cluster::StatusResponse;
use crate::state_machine::MachineView;
use crate::types::{FrontendProblem, FrontendProblemKind as Kind, Lsn, ModuleDigest, NodeId};

/// The metadata key of the causes in an answer with a status. The value is a list in JSON.
const CAUSES_KEY: &str = "quorate-causes-bin";
/// Maximum size of that list in bytes. A header that is too large would fail the whole call.
const LIST_BYTES_MAX: usize = 8 << 10;
/// Maximum length of the text of one cause, in bytes.
const TEXT_BYTES_MAX: usize = 1000;
/// Maximum number of upstreams whose errors an observer reports.
const UPSTREAMS_MAX: usize = 3;
/// The time for which the refusal of a new address counts. A frontend that runs asks again in it.
const MOVE_TTL: Duration = Duration::from_secs(15);
/// The problem of a frontend of an earlier release that keeps its status from the caller.
const WITHHELD: &str = "it does not take the frontend that asks for a member, and tells it no \
                        status; its fe.log has the reason";

/// A problem, and the id of the frontend that has it.
type Cause = (u64, FrontendProblem);

/// The errors that the tasks of this frontend have seen, and those that other frontends report.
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
    /// The causes in the last answer of each other frontend.
    reported: Mutex<BTreeMap<NodeId, Vec<Cause>>>,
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

    /// Keeps the causes in the answer of another frontend.
    pub(super) fn read(&self, node: NodeId, status: &StatusResponse, metadata: &MetadataMap) {
        let list = metadata.get_bin(CAUSES_KEY).and_then(|value| value.to_bytes().ok());
        let causes = match list {
            Some(list) => serde_json::from_slice(&list).unwrap_or_default(),
            None if status.version.is_empty() => vec![(node.0, Kind::Unreachable.of(WITHHELD))],
            None => Vec::new(),
        };
        self.reported.lock().insert(node, causes);
    }

    /// Forgets the answers of frontends that are not registered any more.
    pub(super) fn retain(&self, is_registered: impl Fn(&NodeId) -> bool) {
        self.reported.lock().retain(|node, _| is_registered(node));
    }
}

fn awaits_join(view: &MachineView, node: NodeId) -> bool {
    view.frontend(node).is_some_and(|frontend| !frontend.has_joined())
}

impl Health {
    /// Returns the causes that this frontend has seen itself.
    fn own_causes(&self) -> Vec<Cause> {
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

        let id = cluster.identity().node.0;
        let mut all: Vec<Cause> = own.into_iter().map(|problem| (id, problem)).collect();
        for (node, reason) in cluster.node().replication_failures() {
            let text = format!("the leader cannot send it the log: {reason}");
            all.push((node.0, Kind::ReplicationFailed.of(text)));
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
        all
    }

    /// Adds the causes that this frontend has seen to its answer to another frontend.
    pub(in crate::cluster) fn attach_causes(&self, metadata: &mut MetadataMap) {
        attach(self.own_causes(), metadata);
    }

    /// Tells a caller why it does not count as a frontend, and gets no status.
    pub(in crate::cluster) fn attach_refusal(&self, refusal: &str, metadata: &mut MetadataMap) {
        let text = format!("it refuses the frontend that asks: {refusal}");
        attach(vec![(self.cluster().identity().node.0, Kind::Unreachable.of(text))], metadata);
    }

    /// Returns the causes that are known about a frontend: first its own, then those of the others
    /// that have just answered.
    pub(super) fn causes_of(&self, node: NodeId, asked: &[Asked]) -> Vec<FrontendProblem> {
        let mut witnesses: Vec<_> = asked.iter().filter(|one| one.status.is_ok()).collect();
        witnesses.sort_by_key(|witness| witness.node != node);

        let mut known = Vec::new();
        for witness in witnesses {
            if witness.node == self.cluster().identity().node {
                known.extend(self.own_causes());
            } else if let Some(causes) = self.cluster().causes().reported.lock().get(&witness.node)
            {
                known.extend_from_slice(causes);
            }
        }
        known.into_iter().filter(|(id, _)| *id == node.0).map(|(_, problem)| problem).collect()
    }
}

/// Adds as many causes to an answer as fit.
fn attach(mut causes: Vec<Cause>, metadata: &mut MetadataMap) {
    for (_, problem) in &mut causes {
        problem.text.truncate(problem.text.floor_char_boundary(TEXT_BYTES_MAX));
    }
    let mut list = serde_json::json!(causes).to_string();
    while list.len() > LIST_BYTES_MAX {
        causes.pop();
        list = serde_json::json!(causes).to_string();
    }
    metadata.insert_bin(CAUSES_KEY, MetadataValue::from_bytes(list.as_bytes()));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn received(version: &str, metadata: &MetadataMap) -> Vec<Cause> {
        let status = StatusResponse { version: version.to_owned(), ..StatusResponse::default() };
        let causes = Causes::default();
        causes.read(NodeId(2), &status, metadata);
        causes.reported.into_inner().remove(&NodeId(2)).unwrap_or_default()
    }

    #[test]
    fn many_long_causes_are_cut_and_the_first_ones_arrive() {
        let long = |id| (id, Kind::ModuleFailed.of("ä".repeat(5000)));
        let mut metadata = MetadataMap::new();
        attach((0..100).map(long).collect(), &mut metadata);
        let cut = |id| (id, Kind::ModuleFailed.of("ä".repeat(TEXT_BYTES_MAX / 2)));
        assert_eq!(received("0.6.0", &metadata), Vec::from_iter((0..7).map(cut)));
    }

    #[test]
    fn an_earlier_release_that_withholds_its_status_has_a_problem() {
        assert_eq!(received("0.5.0", &MetadataMap::new()), []);
        assert_eq!(received("", &MetadataMap::new()), [(2, Kind::Unreachable.of(WITHHELD))]);
    }
}
