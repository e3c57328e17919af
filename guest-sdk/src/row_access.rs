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
    pub types: EntryTypes,
}

impl RowAccess {
    /// Returns `None` in a module without a service, which so gets no code that describes types.
    pub(crate) fn of<K: Key, V: Codec>(kind: AccessKind, keeps_indexes: bool) -> Option<Self> {
        let types = EntryTypes::of::<K, V>();
        cfg!(feature = "service").then_some(Self { kind, keeps_indexes, types })
    }

    pub(crate) fn announce(access: Option<Self>, store: &dyn ReadStore) {
        if let Some(access) = access {
            store.announce(access);
        }
    }
}

/// The types of the keys and the values of a table or a queue.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub enum EntryTypes {
    Rust { key_parts: fn(&mut Nodes) -> Vec<NodeId>, value: fn(&mut Nodes) -> NodeId },
    Described(&'static dyn DescribedEntry),
}

/// The types of a key and a value that Rust sees only as bytes.
#[doc(hidden)]
pub trait DescribedEntry {
    fn key_parts(&self, nodes: &mut Nodes) -> Vec<NodeId>;

    fn value(&self, nodes: &mut Nodes) -> NodeId;
}

impl EntryTypes {
    pub(crate) fn of<K: Key, V: Codec>() -> Self {
        Self::Rust { key_parts: K::stored_parts, value: V::stored_as }
    }

    /// Returns the node of the key, whose parts have these names or none, and that of the value.
    pub fn nodes(self, names: &[&str], nodes: &mut Nodes) -> (NodeId, NodeId) {
        let parts = match self {
            Self::Rust { key_parts, .. } => key_parts(nodes),
            Self::Described(entry) => entry.key_parts(nodes),
        };
        let key = named_parts(parts, names, nodes);
        match self {
            Self::Rust { value, .. } => (key, value(nodes)),
            Self::Described(entry) => (key, entry.value(nodes)),
        }
    }

    /// Returns numbers that differ for different types. They may also differ for equal ones.
    pub fn addresses(self) -> [usize; 2] {
        match self {
            Self::Rust { key_parts, value } => [key_parts as usize, value as usize],
            Self::Described(entry) => [0, std::ptr::from_ref(entry).addr()],
        }
    }
}

/// Returns the node of a key whose parts have these names, or none.
pub(crate) fn named_parts(parts: Vec<NodeId>, names: &[&str], nodes: &mut Nodes) -> NodeId {
    let names = names.iter().copied().chain(std::iter::repeat(""));
    nodes.add(Node::sequence(names.zip(parts)))
}
