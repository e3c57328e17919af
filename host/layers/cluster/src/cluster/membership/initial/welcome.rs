//! Registers, on the leader, a frontend that asks to join with `initial_members`.
//!
//! A frontend that has lost its data is dropped and added again. It gets a new id, and votes only
//! after it has caught up. Both steps are committed by the other voters, so they cost no
//! acknowledged write.

use std::time::Duration;

use sha2::{Digest, Sha256};
use tokio::time::Instant;
use tonic::Status;

use super::entry::{RECOVER, other_list};
use super::further::is_kept_observer;
use super::survey::{self, PATIENT};
use crate::cluster::{COMMAND_TIMEOUT, Operations};
use crate::config::MemberSettings;
use crate::proto::cluster::{JoinRequest, SurveyRequest};
use crate::state_machine::{FOLLOWERS_MAX, MachineView};
use crate::types::{
    Address, Caller, Feature, Frontend, FrontendKind, Lsn, MembershipChange, NodeId,
};

/// Time for which a member must not have answered the leader before it is replaced.
const SILENT_MIN: Duration = Duration::from_secs(2);
/// Time for which a frontend that was registered here can join. Afterwards it is registered again.
const TOKEN_SECONDS: u64 = 3600;

/// Returns the join token of a frontend that is registered here. It follows from the nonce, which
/// only frontends know, so that the next leader can continue.
pub(in crate::cluster) fn token(join_nonce: u64) -> String {
    format!("entrant {join_nonce}")
}

impl Operations {
    /// Makes sure that the frontend at `address` is registered, and that no other data directory
    /// has joined under its id. With `anew`, also replaces a registration that nobody has used,
    /// because its token is another one. The caller has checked the proof of the frontend.
    ///
    /// # Errors
    /// The reason why the frontend must ask again later.
    pub(in crate::cluster) async fn welcome(
        &self,
        address: &Address,
        request: &JoinRequest,
        anew: bool,
    ) -> Result<(), Status> {
        let cluster = self.cluster();
        let members = cluster.config().get().members.clone();
        if request.initial_members != members.text() {
            let reason = other_list(&members.text(), &request.initial_members);
            return Err(Status::failed_precondition(reason));
        }
        let _turn = cluster.turns().welcome.lock().await;
        if !cluster.node().status().is_leader {
            return Err(Status::unavailable("it does not lead any more"));
        }
        let caught_up = cluster.catch_up().await;
        caught_up
            .map_err(|failure| Status::unavailable(format!("{}; {RECOVER}", failure.message)))?;
        let mut new = Frontend::new(FrontendKind::Follower, address.host.clone(), address.port);
        let (old, is_kept) = {
            let view = cluster.machine().view();
            // The founder raises the level while it is alone.
            let is_early = !members.lists(&new) || view.level() < cluster.machine().levels().newest;
            if view.cluster().is_none() || (view.active().is_none() && is_early) {
                return Err(Status::unavailable("the initial members still found the cluster"));
            }
            let old = view.frontends().into_iter().find(|(_, old)| address.is_of(old));
            if let Some((node, old)) = &old
                && (view.join_nonce(*node) == Some(request.join_nonce)
                    || !(old.has_joined() || anew))
            {
                return Ok(());
            }
            if old.is_none() && !members.is_set() {
                return Err(Status::not_found(format!("{address} is not registered")));
            }
            let is_kept = old.as_ref().is_some_and(|(node, _)| is_kept_observer(&view, *node));
            (old, is_kept)
        };
        self.check_reached(address, request.join_nonce).await?;
        let sha256: [u8; 32] = Sha256::digest(token(request.join_nonce)).into();
        let valid_seconds = TOKEN_SECONDS;
        if let Some((node, old)) = old {
            self.check_gone(node, &old).await?;
            crate::logging::warn!("dropping frontend {node}, because {address} has no data");
            // Without initial members, no leader would add a frontend that is dropped already.
            if !members.is_set() && cluster.machine().view().level().has(Feature::Replacements) {
                let change = MembershipChange::Replace { node, sha256, valid_seconds };
                return self.change(change).await;
            }
            // The old one keeps its vote until the others have a live majority without it.
            let (kind, addresses) = (old.kind, vec![address.clone()]);
            let change = MembershipChange::Drop { kind, addresses, seen: Lsn(0), force: true };
            self.change(change).await?;
        }
        if is_kept || (request.as_observer && !members.lists(&new)) {
            new.kind = FrontendKind::Observer;
        } else if !has_room(&cluster.machine().view(), &members, &new) {
            crate::logging::warn!(
                "{address} joins as an observer: {FOLLOWERS_MAX} followers are enough"
            );
            new.kind = FrontendKind::Observer;
        }
        let frontends = vec![new];
        self.change(MembershipChange::AddWithToken { frontends, sha256, valid_seconds }).await
    }

    /// Checks that the address leads to the sender of the request, and that it is still empty. So a
    /// late request of a process that has ended changes nothing.
    async fn check_reached(&self, address: &Address, join_nonce: u64) -> Result<(), Status> {
        let (dial, there) = (self.cluster().node().dial(), address.to_string());
        let reason = match survey::ask(dial, &there, SurveyRequest::default(), PATIENT).await {
            Ok(answer) if answer.join_nonce == Some(join_nonce) => return Ok(()),
            Ok(_) => "another frontend answers there".to_owned(),
            Err(reason) => reason,
        };
        Err(Status::unavailable(format!("it cannot call this frontend at {address}: {reason}")))
    }

    /// Checks that a registered frontend does not answer, also on connections that are older than
    /// the present address of its name.
    async fn check_gone(&self, node: NodeId, old: &Frontend) -> Result<(), Status> {
        let status = self.cluster().node().status();
        let is_heard = status.heard.get(&node).is_some_and(|age| *age < SILENT_MIN);
        if node == status.id || is_heard || self.health.ask(node, old).await.is_ok() {
            let address = old.address();
            return Err(Status::unavailable(format!("frontend {node} still runs as {address}")));
        }
        Ok(())
    }

    async fn change(&self, change: MembershipChange) -> Result<(), Status> {
        let changed = self.alter(&Caller::HOST, change, Instant::now() + COMMAND_TIMEOUT).await;
        changed.map(drop).map_err(|failure| Status::unavailable(failure.message))
    }
}

/// Returns whether a frontend can become a follower. The initial members always keep their places.
pub(super) fn has_room(view: &MachineView, members: &MemberSettings, frontend: &Frontend) -> bool {
    let all = view.frontends().into_iter().map(|(_, one)| one);
    let followers = all.filter(|one| one.kind == FrontendKind::Follower);
    let taken = if members.lists(frontend) {
        followers.count()
    } else {
        followers.filter(|one| !members.lists(one)).count() + members.initial.len()
    };
    taken < FOLLOWERS_MAX
}
