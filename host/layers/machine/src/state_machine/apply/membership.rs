//! Changes of the registry of frontends, decided from replicated data alone.
//!
//! The liveness of frontends is not replicated. So a frontend checks which voters are alive before
//! it proposes to remove voters, and the command names the membership that was checked. Here the
//! command is refused if another membership is in force, or if the membership has not caught up
//! with an earlier change of the registry. `FORCE` skips these checks.

use std::collections::BTreeSet;

use quorate_wire::{Codec, Failure, errors};

use crate::state_machine::apply::frontends::{FOUNDER, check_address, check_version};
use crate::state_machine::apply::host::{Halt, Host, refuse, refuse_change, refuse_with};
use crate::state_machine::keys;
use crate::types::{
    Address, FRONTENDS_PER_CHANGE_MAX, Frontend, FrontendKind, Lsn, MembershipChange, MoveSource,
    NodeId, Ports,
};

/// Maximum number of followers. Each follower makes every write slower, and a cluster of seven
/// already survives the loss of three.
pub const FOLLOWERS_MAX: usize = 7;

/// Returns whether a change was refused only because of its timing. The caller can then check and
/// propose it again at once.
pub fn may_be_repeated(failure: &Failure) -> bool {
    errors::CHANGED_MEANWHILE.is(failure)
}

impl Host<'_> {
    pub fn alter(&mut self, alteration: MembershipChange) -> Result<u64, Halt> {
        match alteration {
            MembershipChange::Add(frontends) => self.add_frontends(frontends),
            MembershipChange::Drop { kind, addresses, seen, force } => {
                self.drop_frontends(kind, &addresses, seen, force)
            }
            MembershipChange::Move { node, from, to, source } => {
                self.move_frontend(node, from, to, source)
            }
            MembershipChange::ChangeRole { address, kind, seen, force } => {
                self.change_role(&address, kind, seen, force)
            }
            MembershipChange::Join { node, ports, version, join_nonce } => {
                self.join_with_token((node, ports, version, join_nonce), None)
            }
            MembershipChange::AddWithToken { frontends, sha256, valid_seconds } => {
                self.add_with_token(frontends, sha256, valid_seconds)
            }
            MembershipChange::JoinWithToken { node, ports, version, join_nonce, sha256 } => {
                self.join_with_token((node, ports, version, join_nonce), Some(sha256))
            }
            MembershipChange::Replace { node, sha256, valid_seconds } => {
                let id = self.replace_frontend(node)?;
                self.put_join_token(id, sha256, valid_seconds);
                Ok(1)
            }
        }
    }

    pub fn add_frontends(&mut self, frontends: Vec<Frontend>) -> Result<u64, Halt> {
        let count = frontends.len();
        check_count(count)?;
        self.check_room(count)?;
        let followers = frontends.iter().filter(|f| f.kind == FrontendKind::Follower).count();
        self.check_followers(followers)?;
        for (at, frontend) in frontends.iter().enumerate() {
            check_address(frontend)?;
            self.check_free(frontend)?;
            if frontends[..at].iter().any(|other| self.clash(other, frontend)) {
                let message = format!("FE with the same host: {} already exists", frontend.host);
                return Err(refuse_change(message));
            }
        }
        // The new ids are the LSNs up to this one.
        let last = self.context.lsn.0;
        let first = (last + 1).saturating_sub(count as u64);
        (first..=last).try_for_each(|id| self.check_id(NodeId(id), None))?;
        for (node, frontend) in (first..).zip(frontends) {
            self.register(NodeId(node), frontend);
        }
        Ok(count as u64)
    }

    fn drop_frontends(
        &mut self,
        kind: FrontendKind,
        addresses: &[Address],
        seen: Lsn,
        force: bool,
    ) -> Result<u64, Halt> {
        check_count(addresses.len())?;
        let mut leaving = BTreeSet::new();
        for address in addresses {
            let (node, present) = self.find(address)?;
            if node == self.leader && !force {
                return Err(refuse_change("can not drop current master node."));
            }
            if present.kind != kind {
                let message = format!("{} does not exist[{address}]", kind.name());
                return Err(refuse_change(message));
            }
            if !leaving.insert(node) {
                return Err(refuse_change(format!("frontend is named twice[{address}]")));
            }
        }
        if kind == FrontendKind::Follower {
            self.check_shrink(&leaving, seen, force)?;
        }
        leaving.iter().for_each(|node| self.drop_frontend(*node));
        Ok(leaving.len() as u64)
    }

    /// Returns the new id. The old one keeps its vote until the others have a majority without it.
    fn replace_frontend(&mut self, node: NodeId) -> Result<NodeId, Halt> {
        let Some(old) = self.registry.frontends.get(&node) else {
            return Err(refuse_change(format!("frontend [{node}] not found")));
        };
        let new = Frontend::new(old.kind, old.host.clone(), old.edit_log_port);
        let id = NodeId(self.context.lsn.0);
        self.check_id(id, Some(node))?;
        self.check_shrink(&BTreeSet::from([node]), Lsn(0), true)?;

        self.drop_frontend(node);
        self.register(id, new);
        Ok(id)
    }

    /// Changes the address of a frontend. If another frontend reported the change, a frontend that
    /// is registered at the new address gets the old one in exchange.
    fn move_frontend(
        &mut self,
        node: NodeId,
        from: Address,
        to: Address,
        source: MoveSource,
    ) -> Result<u64, Halt> {
        let Some(present) = self.registry.frontends.get(&node) else {
            return Err(refuse_change(format!("frontend [{node}] not found")));
        };
        if source == MoveSource::Administrator && node == self.leader {
            return Err(refuse_change("can not modify current master node."));
        }
        let at = |Address { host, port }, frontend: &Frontend| Frontend {
            host,
            edit_log_port: port,
            ..frontend.clone()
        };
        let moved = at(to.clone(), present);
        if moved == *present {
            return Ok(0);
        }
        check_address(&moved)?;
        if !from.is_of(present) {
            let message = format!("frontend [{node}] has moved to {} meanwhile", present.address());
            return Err(refuse_with(errors::CHANGED_MEANWHILE, message));
        }
        let displaced = self
            .find(&to)
            .ok()
            .filter(|(other, _)| source == MoveSource::Witness && *other != node);
        let displaced = displaced.map(|(other, frontend)| (other, at(from, frontend)));
        let stays = |other: NodeId| {
            other != node && displaced.as_ref().is_none_or(|(displaced, _)| *displaced != other)
        };
        let mut others = self.registry.frontends.iter().filter(|(other, _)| stays(**other));
        if others.any(|(_, other)| self.clash(other, &moved)) {
            // The text of StarRocks ends with a space.
            let message = format!("frontend with host [{}] already exists ", moved.host);
            return Err(refuse_change(message));
        }
        if let Some((other, frontend)) = displaced {
            self.put_frontend(other, frontend);
        }
        self.put_frontend(node, moved);
        Ok(1)
    }

    fn change_role(
        &mut self,
        address: &Address,
        kind: FrontendKind,
        seen: Lsn,
        force: bool,
    ) -> Result<u64, Halt> {
        let (node, present) = self.find(address)?;
        if present.kind == kind {
            return Ok(0);
        }
        let turned = Frontend { kind, ..present.clone() };
        match kind {
            FrontendKind::Follower => self.check_followers(1)?,
            FrontendKind::Observer => {
                if node == self.leader && !force {
                    return Err(refuse_change("can not modify current master node."));
                }
                self.check_shrink(&BTreeSet::from([node]), seen, force)?;
            }
        }
        self.put_frontend(node, turned);
        Ok(1)
    }

    /// Handles a join request of frontend `node`. The first request, and a repeated one with the
    /// same nonce, only registers ports and version. Another nonce means that a frontend without
    /// data has taken the place of the registered one. It gets a new id, unless the registered one
    /// is a voter: then the request is refused.
    pub fn enter(
        &mut self,
        node: NodeId,
        ports: Ports,
        version: String,
        join_nonce: u64,
    ) -> Result<u64, Halt> {
        let before = self.registry.frontends.get(&node).cloned();
        let asks_again = self.registry.join_nonces.get(&node) == Some(&join_nonce);
        let Some(before) = before.filter(|before| before.has_joined() && !asks_again) else {
            // This refuses an unknown frontend.
            let affected = self.announce_frontend(node, ports, version)?;
            self.set_join_nonce(node, join_nonce);
            return Ok(affected);
        };
        if self.registry.membership.membership().voter_ids().any(|voter| voter == node) {
            let message = format!(
                "frontend {node} is a voter and must start with its own data directory; to replace \
                 it, drop it and add it again"
            );
            return Err(refuse_change(message));
        }
        check_version(&version)?;
        let id = NodeId(self.context.lsn.0);
        self.check_id(id, Some(node))?;
        self.drop_frontend(node);
        self.register(id, Frontend { ports, version, ..before });
        self.set_join_nonce(id, join_nonce);
        Ok(1)
    }

    /// Checks that a new frontend can have an id. Ids are never reused, and the ids of client
    /// connections must tell the registered frontends apart. `replaced` is dropped in the same
    /// command. At a later LSN, the same command may succeed.
    fn check_id(&self, id: NodeId, replaced: Option<NodeId>) -> Result<(), Halt> {
        let mut others = self.registry.frontends.keys().filter(|other| Some(**other) != replaced);
        let name = if id <= self.registry.newest_node.max(FOUNDER) {
            Some(self.registry.newest_node)
        } else {
            others.find(|other| other.connection_prefix() == id.connection_prefix()).copied()
        };
        let Some(name) = name else { return Ok(()) };
        let message = format!("frontend name already exists {name}. Try again");
        Err(refuse_with(errors::CHANGED_MEANWHILE, message))
    }

    fn set_join_nonce(&mut self, node: NodeId, join_nonce: u64) {
        let row = join_nonce.pack();
        self.put(keys::join_nonce(node), row);
        self.registry.join_nonces.insert(node, join_nonce);
    }

    fn find(&self, address: &Address) -> Result<(NodeId, &Frontend), Halt> {
        let mut all = self.registry.frontends.iter();
        let found = all.find(|(_, frontend)| address.is_of(frontend));
        found
            .map(|(node, frontend)| (*node, frontend))
            .ok_or_else(|| refuse_change(format!("frontend does not exist[{address}]")))
    }

    fn followers(&self) -> impl Iterator<Item = (NodeId, &Frontend)> {
        let all = self.registry.frontends.iter().map(|(node, frontend)| (*node, frontend));
        all.filter(|(_, frontend)| frontend.kind == FrontendKind::Follower)
    }

    fn check_followers(&self, more: usize) -> Result<(), Halt> {
        if more > 0 && self.followers().count() + more > FOLLOWERS_MAX {
            return Err(refuse(format!(
                "a cluster can have {FOLLOWERS_MAX} followers at most; add an OBSERVER, or drop a \
                 follower first"
            )));
        }
        Ok(())
    }

    /// Checks that the frontends in `leaving` may stop voting. `seen` is the LSN of the membership
    /// that the proposer used for its own checks. With `force`, only checks that another voter
    /// remains.
    fn check_shrink(&self, leaving: &BTreeSet<NodeId>, seen: Lsn, force: bool) -> Result<(), Halt> {
        let membership = &self.registry.membership;
        let voters: BTreeSet<_> = membership.membership().voter_ids().collect();
        if voters.is_disjoint(leaving) {
            return Ok(());
        }
        let followers: BTreeSet<_> = self.followers().map(|(node, _)| node).collect();
        let mut staying = voters.intersection(&followers);
        if staying.all(|node| leaving.contains(node)) {
            return Err(refuse(
                "the last follower that votes cannot be dropped or made an observer",
            ));
        }
        if force {
            return Ok(());
        }
        let newest = membership.log_id().map_or(0, |id| id.index);
        if newest != seen.0 {
            let message = "the membership has changed meanwhile; nothing was done, run the \
                           statement again";
            return Err(refuse_with(errors::CHANGED_MEANWHILE, message));
        }
        let busy = |node: NodeId, what: &str| {
            let known = self.registry.frontends.get(&node);
            let name = known.map_or_else(|| node.to_string(), |f| Address::of(f).to_string());
            refuse(format!(
                "frontend {name} is still {what}; run the statement again later, or add FORCE to \
                 skip this check"
            ))
        };
        if let Some(node) = voters.difference(&followers).find(|node| !leaving.contains(node)) {
            return Err(busy(*node, "leaving the followers"));
        }
        let entered = self.followers().filter(|(_, frontend)| frontend.has_joined());
        let mut joining = entered.map(|(node, _)| node);
        if let Some(node) = joining.find(|n| !voters.contains(n) && !leaving.contains(n)) {
            return Err(busy(node, "becoming a follower"));
        }
        if membership.membership().get_joint_config().len() > 1 {
            return Err(refuse(
                "another change of the followers is under way; run the statement again later, or \
                 add FORCE to skip this check",
            ));
        }
        Ok(())
    }
}

fn check_count(count: usize) -> Result<(), Halt> {
    if count == 0 || count > FRONTENDS_PER_CHANGE_MAX {
        return Err(refuse(format!(
            "a statement can name 1 to {FRONTENDS_PER_CHANGE_MAX} frontends"
        )));
    }
    Ok(())
}
