//! Prepares as many documents as one request can read and write.

use std::collections::BTreeSet;

use quorate_guest::Codec;

use super::model::Rewound;
use super::plan::Item;
use crate::iceberg::keys::RECENT;
use crate::iceberg::metadata::Restored;
use crate::iceberg::model::Warehouse;
use crate::iceberg::moments::{Past, newest};
use crate::iceberg::prepare::Scope;
use crate::iceberg::random::Random;
use crate::iceberg::refusal::Refusal;

/// The number of objects in a batch. The host reads 256 documents, and an object needs up to two.
const OBJECTS_MAX: usize = 128;
/// The number of snapshots in their documents. Each has about 1 KB.
const SNAPSHOTS_MAX: u64 = 16_000;
/// The size of their drafts, in bytes. A command must hold them.
const BYTES_MAX: usize = 600_000;

/// The result for one object.
pub struct Ready {
    /// The draft.
    pub rewound: Rewound,
    /// The new document with its location.
    pub document: Option<(String, Vec<u8>)>,
    /// The names of the parts that change.
    pub parts: Vec<&'static str>,
}

/// The results for the first objects, or the need to read documents.
pub enum Batch {
    /// The host must read these documents.
    Read(Vec<String>),
    /// The results, in the order of the objects.
    Made(Vec<Result<Ready, Refusal>>),
}

/// Prepares the first of the objects, and at least one.
pub fn prepare(scope: &Scope<'_>, warehouse: &Warehouse, lsn: u64, pending: &[&Item]) -> Batch {
    let (mut snapshots, mut chosen) = (0, Vec::new());
    for item in pending.iter().take(OBJECTS_MAX) {
        snapshots += RECENT.get(scope.store, &item.id()).unwrap_or_default().snapshots;
        if snapshots > SNAPSHOTS_MAX && !chosen.is_empty() {
            break;
        }
        let then = &item.then.as_ref().unwrap_or(&item.now).object;
        chosen.push((item, then, newest(scope.store, then)));
    }
    let objects = chosen.iter().flat_map(|(item, _, source)| [&item.now.object, source]);
    let mut unread: BTreeSet<_> = objects.map(|object| &object.metadata.location).collect();
    scope.documents.iter().for_each(|read| _ = unread.remove(&read.location));
    if !unread.is_empty() {
        return Batch::Read(unread.into_iter().cloned().collect());
    }
    let past = Past::new(scope.store, warehouse.id, lsn);
    let (mut made, mut bytes) = (Vec::new(), 0);
    let mut random = Random::new(&scope.context.seed());
    for (item, then, source) in chosen {
        let now = &item.now.object;
        let restored = scope.rewind((warehouse, &past), [now, then, &source], &mut random);
        let ready = restored.map(|Restored { document, parts, warnings, .. }| {
            let (swap, document) = document.unzip();
            let location = swap.as_ref().map(|swap| swap.metadata.location.clone());
            let rewound = Rewound { id: now.id, version: now.version, swap, warnings };
            Ready { rewound, document: location.zip(document), parts }
        });
        bytes += ready.as_ref().map_or(0, |ready| ready.rewound.pack().len());
        if bytes > BYTES_MAX && !made.is_empty() {
            break;
        }
        made.push(ready);
    }
    Batch::Made(made)
}
