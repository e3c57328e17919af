//! Tokens with which frontends join.
//!
//! While `root` has no password, a registered frontend joins by its address. Afterwards it also
//! needs the token that `ALTER SYSTEM ADD` has returned. The state has only its hash.

use quorate_wire::{Codec, errors};

use super::host::{Halt, Host, refuse_with};
use crate::state_machine::keys;
use crate::state_machine::registry::JoinToken;
use crate::types::{Frontend, NodeId, Ports};

impl Host<'_> {
    /// Registers frontends. Each of them can join once with the same token.
    pub fn add_with_token(
        &mut self,
        frontends: Vec<Frontend>,
        sha256: [u8; 32],
        valid_seconds: u64,
    ) -> Result<u64, Halt> {
        let count = self.add_frontends(frontends)?;
        // The new ids are the LSNs up to this one.
        for node in (self.context.lsn.0 + 1 - count..=self.context.lsn.0).map(NodeId) {
            self.put_join_token(node, sha256, valid_seconds);
        }
        Ok(count)
    }

    pub fn put_join_token(&mut self, node: NodeId, sha256: [u8; 32], valid_seconds: u64) {
        let valid_us = valid_seconds.saturating_mul(1_000_000);
        let expires_us = self.context.time_us.saturating_add(valid_us);
        let token = JoinToken { sha256, expires_us };
        self.put(keys::join_token(node), token.pack());
        self.registry.join_tokens.insert(node, token);
    }

    /// Lets a frontend join (see [`enter`](Self::enter)) if it may. `sha256` is the hash of the
    /// token that it has shown.
    pub fn join_with_token(
        &mut self,
        (node, ports, version, join_nonce): (NodeId, Ports, String, u64),
        sha256: Option<[u8; 32]>,
    ) -> Result<u64, Halt> {
        self.check_join_token(node, join_nonce, sha256)?;
        let affected = self.enter(node, ports, version, join_nonce)?;
        self.drop_join_token(node);
        Ok(affected)
    }

    /// Checks the token of a frontend. A repeated request, which has the nonce of the first one,
    /// needs no token, because the first one has used it up.
    fn check_join_token(
        &self,
        node: NodeId,
        join_nonce: u64,
        sha256: Option<[u8; 32]>,
    ) -> Result<(), Halt> {
        let is_repeated = self.registry.join_nonces.get(&node) == Some(&join_nonce);
        if is_repeated || self.registry.accounts.is_open() {
            return Ok(());
        }
        let present = self.registry.join_tokens.get(&node);
        let is_valid = present.is_some_and(|present| {
            Some(present.sha256) == sha256 && self.context.time_us < present.expires_us
        });
        if is_valid {
            return Ok(());
        }
        let problem = match (sha256, present) {
            (None, _) => "it has shown no join token: start it with --join-token",
            (Some(_), None) => "its join token was used already, or it was added without one",
            (Some(_), Some(_)) => "its join token is wrong or has expired",
        };
        Err(refuse_with(
            errors::ACCESS_DENIED,
            format!(
                "frontend {node} may not join: {problem}. ALTER SYSTEM ADD returns a token, which is \
                 valid for an hour; for a new one, drop the frontend and add it again"
            ),
        ))
    }

    /// Removes the token of a frontend, if it has one.
    pub fn drop_join_token(&mut self, node: NodeId) {
        if self.registry.join_tokens.remove(&node).is_some() {
            self.overlay.delete(keys::join_token(node));
        }
    }
}
