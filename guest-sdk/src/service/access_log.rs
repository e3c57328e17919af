//! Collects the [`AccessReport`] of one step of the author's migration.

use quorate_wire::Codec;
use quorate_wire::layout::Nodes;
use quorate_wire::migration::{ACCESS_REPORT, AccessKind, AccessReport, RowTypes, TableUse};

use super::sources::Sources;
use crate::row_access::RowAccess;
use crate::store::{VALUE_BYTES_MAX, WriteStore};

/// A [`TableUse`] whose types are not described yet.
#[derive(Clone, Copy)]
struct Use {
    tag: u8,
    kind: AccessKind,
    access: Option<RowAccess>,
}

impl Use {
    /// Equal functions at two addresses only make the report longer.
    fn identity(&self) -> (u8, AccessKind, Option<([usize; 2], bool)>) {
        (self.tag, self.kind, self.access.map(|it| (it.types.addresses(), it.keeps_indexes)))
    }
}

#[derive(Default)]
pub(super) struct AccessLog {
    uses: Vec<Use>,
    accesses: Vec<(u32, Vec<u8>)>,
}

impl AccessLog {
    /// Notes a search that began at the key `sought`, and the pairs that it has found.
    pub fn note_read<'p>(
        &mut self,
        access: Option<RowAccess>,
        sought: &[u8],
        found: impl IntoIterator<Item = (&'p [u8], &'p [u8])>,
    ) {
        self.find(sought, AccessKind::Lookup, access);
        if access.is_none_or(|access| access.kind == AccessKind::Read) {
            for (key, value) in found {
                self.note_row(AccessKind::Read, access, key, value);
            }
        }
    }

    /// Notes that a row is read or written.
    pub fn note_row(
        &mut self,
        kind: AccessKind,
        access: Option<RowAccess>,
        key: &[u8],
        value: &[u8],
    ) {
        let is_of_index = access.is_none() && value.is_empty();
        if !is_of_index && let Some(position) = self.find(key, kind, access) {
            self.accesses.push((position, key.to_vec()));
        }
    }

    pub fn note_deletion(&mut self, access: Option<RowAccess>, key: &[u8]) {
        self.find(key, AccessKind::Delete, access);
    }

    /// Returns the position of a use, which is added if it is new.
    fn find(&mut self, key: &[u8], kind: AccessKind, access: Option<RowAccess>) -> Option<u32> {
        let wanted = Use { tag: *key.first()?, kind, access };
        let known = self.uses.iter().position(|known| known.identity() == wanted.identity());
        let position = known.unwrap_or_else(|| {
            self.uses.push(wanted);
            self.uses.len() - 1
        });
        u32::try_from(position).ok()
    }

    /// Writes the report for the host.
    pub fn report(self, store: &mut dyn WriteStore, sources: &Sources) {
        let described = |Use { tag, kind, access }| {
            let types = access.map(|access| {
                let mut nodes = Nodes::default();
                let (key, row) = access.types.nodes(&[], &mut nodes);
                sources.identify(&mut nodes.all);
                RowTypes { nodes: nodes.all, key, row }
            });
            TableUse { tag, kind, types, keeps_indexes: access.is_some_and(|it| it.keeps_indexes) }
        };
        let uses = self.uses.into_iter().map(described).collect();
        let packed = AccessReport { uses, accesses: self.accesses }.pack();
        for (number, piece) in (0u32..).zip(packed.chunks(VALUE_BYTES_MAX)) {
            store.put(&[ACCESS_REPORT, &number.to_be_bytes()].concat(), piece);
        }
    }
}
