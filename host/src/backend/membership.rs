//! Executes ALTER SYSTEM on any frontend.
//!
//! This file parses addresses and resolves host names. The [cluster](crate::cluster) and the
//! replicated registry make all other checks.

use std::time::Duration;

use quorate_sql::FrontendKind as Kind;
use quorate_wire::{Body, Column, Failure, Reply, Rows, errors};
use sha2::{Digest, Sha256};

use super::Services;
use super::aliases;
use crate::cluster::membership::initial::further::keep_role;
use crate::cluster::membership::votes::Leaver;
use crate::session::{Answer, Consistency, StatementContext};
use crate::state_machine::{ALLOW_COLOCATED, MachineView};
use crate::types::{
    Address, FRONTENDS_PER_CHANGE_MAX, Frontend, FrontendKind, Lsn, MembershipChange, MoveSource,
    NodeId, format_time,
};

/// The time for which a new frontend can join with its token.
const JOIN_TOKEN_TIME: Duration = Duration::from_secs(3600);

impl Services {
    /// Registers frontends. Once `root` has a password, the answer has the token with which they
    /// join. Nothing else ever shows it.
    pub(super) async fn add_frontends(
        &self,
        context: StatementContext,
        kind: Kind,
        addresses: &[String],
        force: bool,
    ) -> Result<Answer, Failure> {
        let addresses = parse_all(addresses)?;
        let view = self.newest(context.clone()).await?;
        let wrong = self.check_hosts(&view, addresses.clone(), None).await;
        drop(view);
        if let Some(unknown) = wrong.unknown.filter(|_| !force) {
            return Err(refused(format!("unknown fqdn host: {unknown}")));
        }
        if let Some((new, other)) = wrong.alias {
            let message = format!("FE with the same host: {new} already exists, as {other}");
            return Err(refused(message));
        }
        let own = self.cluster.config().get().bind_address;
        // A frontend that is registered with another address may be behind a proxy.
        let is_local = own.is_loopback() && self.cluster.frontend().host == own.to_string();
        if let Some(remote) = wrong.remote.filter(|_| is_local && !force) {
            return Err(refused(format!(
                "this frontend listens only on {own}, where {remote} cannot reach it: set \
                 priority_networks in its fe.conf to the network of both, and restart it. FORCE \
                 skips this check"
            )));
        }
        let kind = registered(kind);
        let frontend = |address: Address| Frontend::new(kind, address.host, address.port);
        let frontends: Vec<_> = addresses.into_iter().map(frontend).collect();
        if self.cluster.machine().view().accounts().is_open() {
            let answer = self.alter(&context, MembershipChange::Add(frontends), kind).await?;
            return Ok(self.with_dead_followers(answer, kind).await);
        }
        let token = self.cluster.new_join_token().await;
        let token = token.map_err(|reason| Failure::of(errors::UNREADABLE_FILE, reason))?;
        let valid = JOIN_TOKEN_TIME;
        let expires_us = self.cluster.clock_us() + valid.as_micros() as i64;
        let row = |frontend: &Frontend| {
            let until = format!("{} UTC", format_time(expires_us));
            vec![frontend.address().into(), token.as_str().into(), until.into()]
        };
        let rows = frontends.iter().map(row).collect();
        let columns = ["Frontend", "JoinToken", "ValidUntil"].map(Column::text);
        let (sha256, valid_seconds) = (Sha256::digest(&token).into(), valid.as_secs());
        let change = MembershipChange::AddWithToken { frontends, sha256, valid_seconds };
        let mut answer = self.alter(&context, change, kind).await?;
        answer.reply.body = Body::Rows(Rows { columns: columns.into(), rows });
        Ok(self.with_dead_followers(answer, kind).await)
    }

    /// Warns of followers that do not answer, if a follower was added. The new one raises the
    /// majority, and the dead one still counts.
    async fn with_dead_followers(&self, mut answer: Answer, added: FrontendKind) -> Answer {
        if added != FrontendKind::Follower {
            return answer;
        }
        for one in self.health.ask_all().await {
            if let Err(reason) = &one.status
                && one.frontend.kind == FrontendKind::Follower
                && one.frontend.has_joined()
            {
                let dead = one.name();
                let message = format!(
                    "follower {dead} does not answer ({reason}), and still counts for the majority. \
                     If it is gone for good, drop it first, before you start the new one: ALTER \
                     SYSTEM DROP FOLLOWER \"{dead}\""
                );
                answer.reply = answer.reply.with_warning(errors::OTHER.number, message);
            }
        }
        answer
    }

    pub(super) async fn drop_frontends(
        &self,
        context: StatementContext,
        kind: Kind,
        addresses: &[String],
        force: bool,
    ) -> Result<Answer, Failure> {
        let (kind, addresses) = (registered(kind), parse_all(addresses)?);
        let (leavers, earlier, lsn) = {
            let view = self.newest(context.clone()).await?;
            (Leaver::registered(&view, &addresses), Leaver::dropped(&view, &addresses), view.lsn())
        };
        // A script that repeats the statement takes "does not exist" for the end of the change.
        self.cluster.until_votes_taken(&earlier, lsn, context.deadline).await?;
        let change = MembershipChange::Drop { kind, addresses, seen: Lsn(0), force };
        let answer = self.alter(&context, change, kind).await?;
        self.cluster.until_votes_taken(&leavers, Lsn(answer.lsn), context.deadline).await?;
        Ok(answer)
    }

    pub(super) async fn change_role(
        &self,
        context: StatementContext,
        address: &str,
        kind: Kind,
        force: bool,
    ) -> Result<Answer, Failure> {
        let (kind, address) = (registered(kind), parse(address)?);
        let named = std::slice::from_ref(&address);
        let leavers = Leaver::registered(&self.newest(context.clone()).await?, named);
        let change =
            MembershipChange::ChangeRole { address: address.clone(), kind, seen: Lsn(0), force };
        let mut answer = self.alter(&context, change, FrontendKind::Follower).await?;
        keep_role(&self.cluster, &address, kind).await?;
        if kind == FrontendKind::Observer {
            self.cluster.until_votes_taken(&leavers, Lsn(answer.lsn), context.deadline).await?;
        } else if let Some(warning) = self.health.until_voting(&address, context.deadline).await {
            answer.reply = answer.reply.with_warning(errors::OTHER.number, warning);
        }
        Ok(answer)
    }

    /// Changes the address of a frontend. `from` and `to` are hosts, or `host:port` if several
    /// frontends have the same host.
    pub(super) async fn move_frontend(
        &self,
        context: StatementContext,
        from: &str,
        to: &str,
    ) -> Result<Answer, Failure> {
        let (from_host, from_port) = place(from)?;
        let (host, port) = place(to)?;
        let view = self.newest(context.clone()).await?;
        let (node, from, port) = {
            let mut named = view.frontends().into_iter().filter(|(_, frontend)| {
                frontend.host.eq_ignore_ascii_case(&from_host)
                    && from_port.is_none_or(|port| port == frontend.edit_log_port)
            });
            let Some((node, frontend)) = named.next() else {
                return Err(refused(format!("frontend [{from}] not found")));
            };
            if named.next().is_some() {
                return Err(refused(format!(
                    "several frontends have the host [{from}]: name one as \"host:port\""
                )));
            }
            (node, Address::of(&frontend), port.unwrap_or(frontend.edit_log_port))
        };
        let to = Address { host, port };
        let wrong = self.check_hosts(&view, vec![to.clone()], Some(node)).await;
        drop(view);
        if let Some(unknown) = wrong.unknown {
            return Err(refused(format!("unknown host {unknown}")));
        }
        if let Some((new, other)) = wrong.alias {
            let message = format!("frontend with host [{new}] already exists, as {other}");
            return Err(refused(message));
        }
        let change = MembershipChange::Move { node, from, to, source: MoveSource::Administrator };
        self.alter(&context, change, FrontendKind::Observer).await
    }

    pub(super) async fn transfer_leader(
        &self,
        context: StatementContext,
        to: &str,
        force: bool,
    ) -> Result<Answer, Failure> {
        let address = parse(to)?;
        let to = find(&self.newest(context.clone()).await?, &address)?;
        self.operations.transfer_leader(to, force, context.deadline).await?;
        Ok(Answer::new(Reply::done(), self.cluster.machine().lsn().0))
    }

    /// Returns the state after all entries that were acknowledged before the call, so that no
    /// statement is checked against an outdated registry.
    async fn newest(&self, mut context: StatementContext) -> Result<MachineView, Failure> {
        context.consistency = Consistency::Linearizable;
        self.barrier.wait(&context).await?;
        Ok(self.cluster.machine().view())
    }

    /// Makes the change. `kind` is `Follower` if the change can alter the number of followers. The
    /// answer then contains a warning if the new number is even.
    async fn alter(
        &self,
        context: &StatementContext,
        change: MembershipChange,
        kind: FrontendKind,
    ) -> Result<Answer, Failure> {
        let lsn = self.operations.alter(&context.caller, change, context.deadline).await?;
        let mut reply = Reply::done();
        let all = self.cluster.machine().view().frontends().into_iter();
        let followers = all.filter(|(_, f)| f.kind == FrontendKind::Follower).count();
        if kind == FrontendKind::Follower && followers > 1 && followers.is_multiple_of(2) {
            let message = format!(
                "{followers} followers survive no more failures than {}; an odd number is better",
                followers - 1
            );
            reply = reply.with_warning(errors::OTHER.number, message);
        }
        Ok(Answer::new(reply, lsn.0))
    }
}

fn registered(kind: Kind) -> FrontendKind {
    match kind {
        Kind::Follower => FrontendKind::Follower,
        Kind::Observer => FrontendKind::Observer,
    }
}

fn find(view: &MachineView, address: &Address) -> Result<NodeId, Failure> {
    let found = view.frontends().into_iter().find(|(_, frontend)| address.is_of(frontend));
    match found {
        None => Err(refused(format!("frontend does not exist[{address}]"))),
        Some((_, frontend)) if frontend.kind != FrontendKind::Follower => {
            Err(refused(format!("FOLLOWER does not exist[{address}]")))
        }
        Some((node, _)) => Ok(node),
    }
}

fn parse_all(addresses: &[String]) -> Result<Vec<Address>, Failure> {
    if addresses.len() > FRONTENDS_PER_CHANGE_MAX {
        return Err(refused(format!(
            "at most {FRONTENDS_PER_CHANGE_MAX} frontends in one statement"
        )));
    }
    addresses.iter().map(|address| parse(address)).collect()
}

fn parse(address: &str) -> Result<Address, Failure> {
    let wrong = |_| refused("frontend host or port is wrong!".to_owned());
    address.trim().parse().map_err(wrong)
}

/// Parses a host, with or without a port.
fn place(text: &str) -> Result<(String, Option<u16>), Failure> {
    let text = text.trim();
    if Address::is_host(text) {
        return Ok((text.to_owned(), None));
    }
    let Address { host, port } = parse(text)?;
    Ok((host, Some(port)))
}

/// The hosts in a statement that cannot be registered: their names do not resolve, or they are
/// other names of a registered frontend's machine.
struct WrongHosts {
    /// The first host name that does not resolve.
    unknown: Option<String>,
    /// The first host that has addresses, but no loopback address.
    remote: Option<String>,
    /// The first host that is another name for the machine of a frontend, and that frontend.
    alias: Option<(String, Address)>,
}

impl Services {
    /// Compares the IP addresses of `newcomers` with each other and with those of the registered
    /// frontends. `moves` is a frontend that gets a new address, so its old one is ignored.
    async fn check_hosts(
        &self,
        view: &MachineView,
        newcomers: Vec<Address>,
        moves: Option<NodeId>,
    ) -> WrongHosts {
        let others = view.frontends().into_iter().filter(|(node, _)| Some(*node) != moves);
        let others = others.map(|(_, frontend)| Address::of(&frontend));
        let count = newcomers.len();
        let all = newcomers.into_iter().chain(others);
        let sites = aliases::resolve(self.cluster.environment(), all).await;
        let (newcomers, registered) = sites.split_at(count);
        let unknown = newcomers.iter().find(|site| site.found.is_empty());
        let may_share = view.setting(ALLOW_COLOCATED) == Some("true");
        let alias = aliases::alias(newcomers, registered, may_share);
        let remote = newcomers.iter().find(|site| {
            !site.found.is_empty() && !site.found.iter().any(|address| address.is_loopback())
        });
        WrongHosts {
            remote: remote.map(|site| site.address.host.clone()),
            unknown: unknown.map(|site| site.address.host.clone()),
            alias: alias.map(|(new, other)| (new.address.host.clone(), other.address.clone())),
        }
    }
}

fn refused(message: String) -> Failure {
    Failure::of(errors::INVALID_REQUEST, message)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_host_may_come_with_a_port_and_an_ipv6_address_without() {
        for (text, host, port) in [
            ("h", "h", None),
            ("h:9010", "h", Some(9010)),
            ("::1", "::1", None),
            ("[::1]:9010", "::1", Some(9010)),
            (" 10.0.0.1 ", "10.0.0.1", None),
        ] {
            assert_eq!(place(text).unwrap(), (host.to_owned(), port), "{text}");
        }
        for text in ["", "h h", "h:0", "h:x", ":1"] {
            assert_eq!(place(text).unwrap_err().message, "frontend host or port is wrong!");
        }
    }
}
