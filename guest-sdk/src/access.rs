//! Tells the store of a service with which types a table reads and writes. The host compares these
//! types with its record during a migration.

use quorate_wire::Codec;
use quorate_wire::layout::{Node, NodeId, Nodes};
use quorate_wire::migration::AccessKind;

use crate::key::Key;
use crate::store::ReadStore;

/// The next call that a table makes of its store.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub struct RowAccess {
    pub kind: AccessKind,
    pub keeps_indexes: bool,
    /// Returns the nodes of the key and of the row.
    pub types: fn(&mut Nodes) -> (NodeId, NodeId),
}

impl RowAccess {
    /// Returns `None` in a module without a service, which so gets no code that describes types.
    pub(crate) fn of<K: Key, V: Codec>(kind: AccessKind, keeps_indexes: bool) -> Option<Self> {
        cfg!(feature = "service").then_some(Self { kind, keeps_indexes, types: types::<K, V> })
    }

    pub(crate) fn announce(access: Option<Self>, store: &dyn ReadStore) {
        if let Some(access) = access {
            store.announce(access);
        }
    }
}

/// Returns the nodes of a key without names for its parts, and of a value.
pub(crate) fn types<K: Key, V: Codec>(nodes: &mut Nodes) -> (NodeId, NodeId) {
    let key = Node::sequence(K::stored_parts(nodes).into_iter().map(|part| ("", part)));
    (nodes.add(key), V::stored_as(nodes))
}
