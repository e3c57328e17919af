//! Commands that change which frontends are registered, their roles and their addresses.

use quorate_wire::codec;

use crate::types::address::Address;
use crate::types::frontend::{Frontend, FrontendKind, Ports};
use crate::types::ids::{Lsn, NodeId};

/// The maximum number of frontends in one change. A larger change is refused.
pub const FRONTENDS_PER_CHANGE_MAX: usize = 16;

/// A change of the registry of frontends. It is applied completely or not at all.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MembershipChange {
    /// Registers frontends. [`NodeId`] says which ids they get, in the order of the list.
    Add(Vec<Frontend>),
    /// Removes frontends from the registry. The leader then removes them from Raft's membership.
    Drop {
        /// The role with which the frontends must be registered.
        kind: FrontendKind,
        /// The addresses of the frontends.
        addresses: Vec<Address>,
        /// The proposer has checked that a majority of the remaining voters is alive. This is the
        /// LSN of the entry that set the membership at that time. The command is refused if another
        /// membership is in force when it is applied. The proposer must then check again.
        seen: Lsn,
        /// True to allow the command although the leader is among the frontends, `seen` is out of
        /// date, or another change of the voters is not complete. The last voter can never be
        /// removed.
        force: bool,
    },
    /// Changes the registered address of a frontend.
    Move {
        /// The id of the frontend.
        node: NodeId,
        /// The registered address that the proposer knows. The command is refused if the frontend
        /// has another one when it is applied, so that a late command does not undo a newer move.
        from: Address,
        /// The new address.
        to: Address,
        /// The source of the new address.
        source: MoveSource,
    },
    /// Changes the role of a frontend. It keeps its id and its data.
    ChangeRole {
        /// The address of the frontend.
        address: Address,
        /// The new role.
        kind: FrontendKind,
        /// See [`MembershipChange::Drop`].
        seen: Lsn,
        /// See [`MembershipChange::Drop`].
        force: bool,
    },
    /// A frontend with an empty data directory joins as `node`.
    ///
    /// If another data directory has joined as `node` before, it was lost, and with it the log
    /// entries that it had acknowledged. The frontend then gets a new id, the LSN of this command,
    /// because an id always stands for one data directory.
    Join {
        /// The id under which the frontend is registered.
        node: NodeId,
        /// The ports for clients.
        ports: Ports,
        /// The version of its program.
        version: String,
        /// The join nonce: a random number that belongs to the data directory. A repeated join
        /// request with the same nonce changes nothing.
        join_nonce: u64,
    },
    /// Registers frontends as [`MembershipChange::Add`] does. Each of them can join once with the
    /// same token. Used once `root` has a password.
    AddWithToken {
        /// The frontends.
        frontends: Vec<Frontend>,
        /// The SHA-256 of the token.
        sha256: [u8; 32],
        /// The time after which the token is invalid, in seconds.
        valid_seconds: u64,
    },
    /// A frontend joins as in [`MembershipChange::Join`] and shows a token.
    JoinWithToken {
        /// See [`MembershipChange::Join`].
        node: NodeId,
        /// See [`MembershipChange::Join`].
        ports: Ports,
        /// See [`MembershipChange::Join`].
        version: String,
        /// See [`MembershipChange::Join`].
        join_nonce: u64,
        /// The SHA-256 of the token.
        sha256: [u8; 32],
    },
    /// Drops a frontend and registers its address and role with a new id, the LSN of this command.
    /// After two commands with a crash between them, it would look as if an operator had dropped
    /// it.
    Replace {
        /// The old id.
        node: NodeId,
        /// See [`MembershipChange::AddWithToken`].
        sha256: [u8; 32],
        /// See [`MembershipChange::AddWithToken`].
        valid_seconds: u64,
    },
}
codec!(enum MembershipChange {
    0 = Add(frontends),
    1 = Drop { kind, addresses, seen, force },
    2 = Move { node, from, to, source },
    3 = ChangeRole { address, kind, seen, force },
    4 = Join { node, ports, version, join_nonce },
    5 = AddWithToken { frontends, sha256, valid_seconds },
    6 = JoinWithToken { node, ports, version, join_nonce, sha256 },
    7 = Replace { node, sha256, valid_seconds },
});

/// The source of a new address in [`MembershipChange::Move`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoveSource {
    /// An administrator, who cannot change the address of the leader.
    Administrator,
    /// The frontend itself.
    Frontend,
    /// Another frontend, which has reached the frontend at the new address. A frontend that is
    /// registered there is gone, so it gets the old address in exchange. Two frontends that have
    /// swapped their addresses are therefore both registered correctly after one change.
    Witness,
}
codec!(enum MoveSource { 0 = Administrator, 1 = Frontend, 2 = Witness });

#[cfg(test)]
mod tests {
    use quorate_wire::Codec;

    use super::*;

    /// A log can be read only as long as these bytes stay the same.
    #[test]
    fn the_bytes_of_a_change_are_fixed() {
        let (kind, seen, force) = (FrontendKind::Observer, Lsn(300), true);
        let address = Address { host: "h".into(), port: 9010 };
        let frontend = Frontend::new(kind, "h", 9010);
        let packed_frontend = [b"\x01\x01h\xb2\x46".as_slice(), &[0; 5]].concat();
        let changes = [
            (
                MembershipChange::Add(vec![frontend.clone(), frontend]),
                [&[0, 2], packed_frontend.as_slice(), &packed_frontend].concat(),
            ),
            (
                MembershipChange::Drop { kind, addresses: vec![address.clone(); 2], seen, force },
                b"\x01\x01\x02\x01h\xb2\x46\x01h\xb2\x46\xac\x02\x01".to_vec(),
            ),
            (
                MembershipChange::Move {
                    node: NodeId(3),
                    from: address.clone(),
                    to: address.clone(),
                    source: MoveSource::Witness,
                },
                b"\x02\x03\x01h\xb2\x46\x01h\xb2\x46\x02".to_vec(),
            ),
            (
                MembershipChange::ChangeRole { address, kind, seen, force },
                b"\x03\x01h\xb2\x46\x01\xac\x02\x01".to_vec(),
            ),
            (
                MembershipChange::Join {
                    node: NodeId(3),
                    ports: Ports { query: 1, rpc: 2, http: 3 },
                    version: "1".into(),
                    join_nonce: 9,
                },
                b"\x04\x03\x01\x02\x03\x011\x09".to_vec(),
            ),
            (
                MembershipChange::AddWithToken {
                    frontends: Vec::new(),
                    sha256: [7; 32],
                    valid_seconds: 3600,
                },
                [&[5, 0][..], &[7; 32], b"\x90\x1c"].concat(),
            ),
            (
                MembershipChange::JoinWithToken {
                    node: NodeId(3),
                    ports: Ports { query: 1, rpc: 2, http: 3 },
                    version: "1".into(),
                    join_nonce: 9,
                    sha256: [7; 32],
                },
                [&b"\x06\x03\x01\x02\x03\x011\x09"[..], &[7; 32]].concat(),
            ),
            (
                MembershipChange::Replace { node: NodeId(3), sha256: [7; 32], valid_seconds: 3600 },
                [&[7, 3][..], &[7; 32], b"\x90\x1c"].concat(),
            ),
        ];
        for (change, expected) in changes {
            assert_eq!(change.pack(), expected);
            assert_eq!(MembershipChange::unpack(&expected), Ok(change));
        }
    }
}
