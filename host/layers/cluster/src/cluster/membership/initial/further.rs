//! Frontends that are no initial members come and go without an operator.
//!
//! Such a follower becomes an observer when it stops gracefully, and a follower again at its next
//! start. So the cluster keeps its majority however many of them stay away. The leader drops those
//! that stay away for `absent_frontend_seconds`.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_wire::Failure;
use tokio::time::{Instant, sleep, timeout};

use super::welcome::has_room;
use crate::cluster::{COMMAND_TIMEOUT, Cluster, Health, Operations};
use crate::state_machine::MachineView;
use crate::storage::Note;
use crate::types::{
    Address, Caller, Frontend, FrontendKind, HostCommand, Lsn, MembershipChange, NodeId,
};

/// The replicated setting with the ids of the frontends that an operator has made observers.
const KEPT_OBSERVERS: &str = "kept_observers";
/// Maximum number of ids in that setting, whose length is limited. The newest ones stay.
const KEPT_MAX: usize = 128;
/// Time for which a stop tries to give back the vote.
const GIVE_BACK_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between two attempts to change the role.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// Pause between two rounds in which the leader asks for absent frontends.
const ABSENCE_INTERVAL: Duration = Duration::from_secs(1);

fn kept_observers(view: &MachineView) -> Vec<NodeId> {
    let ids = view.setting(KEPT_OBSERVERS).unwrap_or_default().split(',');
    ids.filter_map(|id| id.parse().ok().map(NodeId)).collect()
}

/// Returns whether an operator has made a frontend an observer.
pub(super) fn is_kept_observer(view: &MachineView, node: NodeId) -> bool {
    kept_observers(view).contains(&node)
}

/// Records the role that an operator has chosen for a frontend. The registry does not tell an
/// observer by choice from a follower that has given back its vote.
///
/// # Errors
/// No leader, or an unknown outcome.
pub async fn keep_role(
    cluster: &Cluster,
    address: &Address,
    kind: FrontendKind,
) -> Result<(), Failure> {
    let ids = {
        let view = cluster.machine().view();
        let found = view.frontends().into_iter().find(|(_, frontend)| address.is_of(frontend));
        let is_used = cluster.config().get().members.is_set();
        let Some((node, _)) = found.filter(|_| is_used) else { return Ok(()) };
        let mut kept = kept_observers(&view);
        kept.retain(|other| *other != node && view.frontend(*other).is_some());
        kept.extend((kind == FrontendKind::Observer).then_some(node));
        let newest = &kept[kept.len().saturating_sub(KEPT_MAX)..];
        newest.iter().map(NodeId::to_string).collect::<Vec<_>>().join(",")
    };
    cluster.propose(HostCommand::Set(vec![(KEPT_OBSERVERS.to_owned(), ids)])).await.map(drop)
}

/// Makes this frontend an observer until its next start, if it is a follower and no initial member.
/// Returns when it has lost its vote, or after ten seconds.
pub async fn give_back_vote(health: &Health) {
    let cluster = health.cluster();
    let members = cluster.config().get().members.clone();
    let is_member = awaits_registration(cluster)
        || registered(cluster).is_some()
        || cluster.node().status().voters.contains(&cluster.identity().node);
    if !members.is_set() || members.lists(cluster.frontend()) || !is_member {
        return;
    }
    let mut reason = "no leader answers".to_owned();
    let giving = async {
        *cluster.turns().stops.lock().await = true;
        while let Err(why) = rest(health).await {
            reason = why;
            sleep(RETRY_INTERVAL).await;
        }
    };
    if timeout(GIVE_BACK_TIMEOUT, giving).await.is_err() {
        crate::logging::warn!(
            "this frontend could not give back its vote: {reason}. If it stays away, run ALTER \
             SYSTEM DROP FOLLOWER \"{}\"",
            cluster.frontend().address()
        );
    }
}

/// Takes the next step towards stopping without a vote. Fails as long as this frontend has one.
async fn rest(health: &Health) -> Result<(), String> {
    let cluster = health.cluster();
    let is_follower = || registered(cluster).is_some_and(|own| own.kind == FrontendKind::Follower);
    // A follower that has just taken its vote again may not have applied that yet.
    let caught_up = cluster.catch_up().await;
    if awaits_registration(cluster) || is_follower() {
        caught_up.map_err(|failure| failure.message)?;
    }
    if is_follower() {
        if !cluster.note(Note::Resting, Some("true".to_owned())).await {
            return Err("its data directory cannot be written".to_owned());
        }
        // The leader cannot change its own role, and this frontend may have been elected again.
        let status = cluster.node().status();
        let others = status.matched.iter().filter(|(node, _)| **node != status.id);
        let voters = others.filter(|(node, _)| status.voters.contains(*node));
        let best = voters.max_by_key(|(_, matched)| **matched).map(|(node, _)| *node);
        if let Some(to) = best.filter(|_| status.is_leader) {
            cluster.node().transfer_leader(to).await.map_err(|error| error.to_string())?;
        }
        turn(health, FrontendKind::Observer).await.map_err(|failure| failure.message)?;
    }
    match cluster.node().status().voters.contains(&cluster.identity().node) {
        true => Err("the other voters have no live majority".to_owned()),
        false => Ok(()),
    }
}

/// Returns whether the state is older than this frontend, whose id is the LSN of its registration.
/// The leader promotes a learner that is nearly caught up, so this frontend may be a voter already.
fn awaits_registration(cluster: &Cluster) -> bool {
    cluster.machine().view().lsn() < Lsn(cluster.identity().node.0)
}

fn registered(cluster: &Cluster) -> Option<Frontend> {
    cluster.machine().view().frontend(cluster.identity().node).cloned()
}

async fn turn(health: &Health, kind: FrontendKind) -> Result<(), Failure> {
    let Some(own) = registered(health.cluster()) else { return Ok(()) };
    let address = Address::of(&own);
    let change = MembershipChange::ChangeRole { address, kind, seen: Lsn(0), force: false };
    alter(health, change).await
}

async fn alter(health: &Health, change: MembershipChange) -> Result<(), Failure> {
    let deadline = Instant::now() + COMMAND_TIMEOUT;
    Operations::new(health.clone()).alter(&Caller::HOST, change, deadline).await.map(drop)
}

/// The background task that takes the vote again that the last stop has given back, and drops
/// absent frontends while this one leads.
pub async fn tend_further(health: Health) {
    take_vote(&health).await;
    let absent = health.cluster().config().get().members.absent;
    if let Some(limit) = absent {
        drop_absent(&health, limit).await;
    }
}

async fn take_vote(health: &Health) {
    let cluster = health.cluster();
    let members = cluster.config().get().members.clone();
    while matches!(cluster.environment().notes.get(Note::Resting), Ok(Some(_))) {
        let stops = cluster.turns().stops.lock().await;
        if *stops {
            return;
        }
        if cluster.catch_up().await.is_ok()
            && let Some(own) = registered(cluster)
        {
            let (is_kept, has_room) = {
                let view = cluster.machine().view();
                (is_kept_observer(&view, cluster.identity().node), has_room(&view, &members, &own))
            };
            let is_done = own.kind == FrontendKind::Follower
                || is_kept
                || (has_room && turn(health, FrontendKind::Follower).await.is_ok());
            if is_done && cluster.note(Note::Resting, None).await {
                return;
            }
        }
        drop(stops);
        sleep(RETRY_INTERVAL).await;
    }
}

/// Never returns. A new leader counts the time from its election.
async fn drop_absent(health: &Health, limit: Duration) {
    let cluster = health.cluster();
    let members = cluster.config().get().members.clone();
    let mut missed: BTreeMap<NodeId, Instant> = BTreeMap::new();
    loop {
        sleep(ABSENCE_INTERVAL).await;
        let status = cluster.node().status();
        let mut further = cluster.machine().view().frontends();
        further.retain(|(node, frontend)| {
            status.is_leader && !members.lists(frontend) && !status.voters.contains(node)
        });
        let asked = further.iter().map(|(node, frontend)| health.ask(*node, frontend));
        let answers = join_all(asked).await;
        let before = std::mem::take(&mut missed);
        for ((node, frontend), answer) in further.into_iter().zip(answers) {
            if answer.is_ok() {
                continue;
            }
            let since = before.get(&node).copied().unwrap_or_else(Instant::now);
            missed.insert(node, since);
            let is_there = cluster.machine().view().frontend(node) == Some(&frontend);
            if since.elapsed() >= limit && is_there && cluster.hears_leader() {
                let (kind, addresses) = (frontend.kind, vec![Address::of(&frontend)]);
                let change = MembershipChange::Drop { kind, addresses, seen: Lsn(0), force: false };
                match alter(health, change).await {
                    Ok(()) => crate::logging::info!("dropped frontend {node}, which was absent"),
                    Err(failure) => {
                        crate::logging::debug!("cannot drop frontend {node}: {failure}")
                    }
                }
            }
        }
    }
}
