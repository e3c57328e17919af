//! Commands that change the cluster and its frontends.

use std::net::IpAddr;

use quorate_wire::Codec;

use super::host::{Halt, Host, refuse, refuse_change};
use super::settings::ALLOW_COLOCATED;
use crate::state_machine::keys;
use crate::state_machine::recovery::Recovery;
use crate::types::{ClusterId, Frontend, Generation, NodeId, Ports};

/// Maximum number of frontends in a cluster. Further ones are refused. A [`ConnectionId`] cannot
/// tell more frontends apart.
///
/// [`ConnectionId`]: crate::types::ConnectionId
pub const FRONTENDS_MAX: usize = 1024;

/// Longest host name (RFC 1035) and longest version text, in bytes. Longer ones are refused.
const HOST_BYTES_MAX: usize = 253;
const VERSION_BYTES_MAX: usize = 128;
/// Maximum length of the reason for a recovery or a restore, in bytes. A longer one is refused.
const NOTE_BYTES_MAX: usize = 4 << 10;

/// The id of the first frontend of a new cluster. All later ids are LSNs.
pub const FOUNDER: NodeId = NodeId(1);

impl Host<'_> {
    pub fn found(
        &mut self,
        cluster: ClusterId,
        generation: Generation,
        frontend: Frontend,
    ) -> Result<u64, Halt> {
        if let Some((present, _)) = self.registry.cluster {
            return Err(refuse(format!("the state belongs to cluster {present} already")));
        }
        check_address(&frontend)?;
        self.set_cluster(cluster, generation);
        self.register(FOUNDER, frontend);
        Ok(1)
    }

    /// Begins a new generation of the cluster after a lost majority or a restore. Drops all
    /// frontends and registers `frontend` as the only one. Removes all tokens, because the state
    /// may lack entries that revoked some of them.
    pub fn recover(
        &mut self,
        cluster: ClusterId,
        generation: Generation,
        frontend: Frontend,
        note: String,
    ) -> Result<u64, Halt> {
        let present = self.registry.cluster;
        if present.is_none_or(|(own, old)| own != cluster || old >= generation) {
            let found = present.map_or_else(
                || "the state belongs to no cluster".to_owned(),
                |(own, old)| format!("the state belongs to cluster {own}, generation {old}"),
            );
            let message =
                format!("generation {generation} of cluster {cluster} cannot begin: {found}");
            return Err(refuse(message));
        }
        check_address(&frontend)?;
        if note.len() > NOTE_BYTES_MAX {
            return Err(refuse(format!(
                "the note about a recovery can have at most {NOTE_BYTES_MAX} bytes"
            )));
        }
        let node = NodeId(self.context.lsn.0);
        if node <= self.registry.newest_node.max(FOUNDER) {
            return Err(refuse(
                "the new frontend cannot have its LSN as id, because another frontend has it",
            ));
        }
        let lost: Vec<_> = self.registry.frontends.keys().copied().collect();
        lost.into_iter().for_each(|lost| self.drop_frontend(lost));
        self.remove_all_tokens();
        let recovery = Recovery {
            lsn: self.context.lsn,
            time_us: self.context.time_us,
            generation,
            node,
            address: frontend.address(),
            note,
        };
        self.put(keys::recovery(recovery.lsn), recovery.pack());
        self.set_cluster(cluster, generation);
        self.register(node, frontend);
        Ok(1)
    }

    /// Removes a registered frontend and all rows about it.
    pub fn drop_frontend(&mut self, node: NodeId) {
        self.registry.frontends.remove(&node);
        self.overlay.delete(keys::frontend(node));
        if self.registry.join_nonces.remove(&node).is_some() {
            self.overlay.delete(keys::join_nonce(node));
        }
        self.drop_join_token(node);
        if self.registry.levels.remove(&node).is_some() {
            self.overlay.delete(keys::levels(node));
        }
        for (digest, module) in &mut self.registry.modules {
            if module.acknowledgements.remove(&node).is_some() {
                self.overlay.delete(keys::acknowledgement(*digest, node));
            }
        }
    }

    pub fn announce_frontend(
        &mut self,
        node: NodeId,
        ports: Ports,
        version: String,
    ) -> Result<u64, Halt> {
        check_version(&version)?;
        let Some(present) = self.registry.frontends.get(&node) else {
            return Err(refuse_change(format!("frontend does not exist[{node}]")));
        };
        let announced = Frontend { ports, version, ..present.clone() };
        if announced == *present {
            return Ok(0);
        }
        self.put_frontend(node, announced);
        Ok(1)
    }

    /// Checks that `more` further frontends can be registered.
    pub fn check_room(&self, more: usize) -> Result<(), Halt> {
        if self.registry.frontends.len() + more > FRONTENDS_MAX {
            let message = format!("a cluster can have at most {FRONTENDS_MAX} frontends");
            return Err(refuse(message));
        }
        Ok(())
    }

    /// Checks that no registered frontend excludes this one (see [`clash`](Self::clash)).
    pub fn check_free(&self, frontend: &Frontend) -> Result<(), Halt> {
        if self.registry.frontends.values().any(|other| self.clash(other, frontend)) {
            let message = format!("FE with the same host: {} already exists", frontend.host);
            return Err(refuse_change(message));
        }
        Ok(())
    }

    /// Returns whether two frontends have the same address, or share a host that may have only one
    /// frontend. They must not both be registered.
    pub fn clash(&self, one: &Frontend, other: &Frontend) -> bool {
        one.host.eq_ignore_ascii_case(&other.host)
            && (one.edit_log_port == other.edit_log_port || !self.may_colocate(&other.host))
    }

    /// Returns whether several frontends may share a host. If the host fails, all of them fail. So
    /// a setting must allow it, except for loopback addresses.
    fn may_colocate(&self, host: &str) -> bool {
        let loopback = host.eq_ignore_ascii_case("localhost")
            || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
        let allowed = self.registry.settings.get(ALLOW_COLOCATED);
        loopback || allowed.is_some_and(|value| value == "true")
    }

    fn set_cluster(&mut self, cluster: ClusterId, generation: Generation) {
        self.registry.cluster = Some((cluster, generation));
        let row = (cluster, generation).pack();
        self.put(keys::CLUSTER, row);
    }

    pub fn register(&mut self, node: NodeId, mut frontend: Frontend) {
        frontend.registered_us = self.context.time_us;
        self.registry.newest_node = node;
        self.put(keys::NEWEST_NODE, node.pack());
        self.put_frontend(node, frontend);
    }

    pub fn put_frontend(&mut self, node: NodeId, frontend: Frontend) {
        self.put(keys::frontend(node), frontend.pack());
        self.registry.frontends.insert(node, frontend);
    }
}

/// Returns whether a frontend can be registered under its address.
pub fn is_address(frontend: &Frontend) -> bool {
    let host = &frontend.host;
    let printable = host.bytes().all(|byte| byte.is_ascii_graphic());
    !host.is_empty() && host.len() <= HOST_BYTES_MAX && printable && frontend.edit_log_port != 0
}

pub fn check_address(frontend: &Frontend) -> Result<(), Halt> {
    if !is_address(frontend) {
        return Err(refuse_change("frontend host or port is wrong!"));
    }
    Ok(())
}

pub fn check_version(version: &str) -> Result<(), Halt> {
    if version.len() > VERSION_BYTES_MAX {
        return Err(refuse(format!(
            "the version of a frontend can have at most {VERSION_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}
