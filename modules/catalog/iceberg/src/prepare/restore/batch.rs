//! Prepares the new metadata files of a restore, for as many objects as one request can read and
//! write. Small and large restores and `EXPLAIN RESTORE` call [`prepare`].
//!
//! For each object, `now` is its present record, `then` its record at the point in time, and
//! `source` the record whose metadata file has the content of that time. The result is a *draft*:
//! the prepared swap to the new file, which a later command applies.
//!
//! A *swap* is the part of a command that points an object at a metadata file. A `Probe` looks
//! whether the files of that time still exist.

use std::collections::BTreeSet;

use quorate_guest::Codec;

use crate::format::metadata::Restored;
use crate::format::random::Random;
use crate::format::refusal::Refusal;
use crate::prepare::{Probe, Scope};
use crate::state::keys::RECENT;
use crate::state::model::{Object, Warehouse};
use crate::state::moments::{Past, newest};
use crate::state::restore::model::Rewound;
use crate::state::restore::plan::{Item, Plan};

/// The number of reads for the objects in a batch. The host makes no more for a request.
const READS_MAX: usize = 256;
/// The greatest number of snapshots in all documents of a batch. Each snapshot takes about 1 KB.
pub(crate) const SNAPSHOTS_MAX: u64 = 16_000;
/// The greatest size of all drafts of a batch, in bytes. One command must hold them.
const BYTES_MAX: usize = 600_000;

/// The result for one object.
pub struct PreparedRestoreItem {
    /// The draft: the object's swap, if it changes, and its warnings.
    pub rewound: Rewound,
    /// The new document with its location.
    pub document: Option<(String, Vec<u8>)>,
    /// The names of the parts that change.
    pub parts: Vec<&'static str>,
}

/// The results for the first objects, or the need to read documents.
pub enum RestoreBatch {
    /// The host must read these documents.
    Read(Vec<String>),
    /// The results, in the order of the objects.
    Made(Vec<Result<PreparedRestoreItem, Refusal>>),
}

/// Prepares as many objects from the start of `pending` as fit into the request, and at least one.
/// `lsn` is the point in time to which they go back.
pub fn prepare(
    scope: &Scope<'_>,
    warehouse: &Warehouse,
    (plan, lsn): (&Plan, u64),
    pending: &[&Item],
) -> RestoreBatch {
    // Choose the objects that fit, and collect their unread files for one round of reads.
    let (mut snapshots, mut reads, mut chosen) = (0, 0, Vec::new());
    let mut unread = BTreeSet::new();
    for item in pending {
        let (now, then) = (&item.now.object, &item.then.as_ref().unwrap_or(&item.now).object);
        let source = newest(scope.store, then);
        let probe = probe(item, then, &source);
        // `RECENT` has the number of snapshots in the present file. A source with another history
        // takes one more read, for its own file.
        snapshots += RECENT.get(scope.store, &item.id()).unwrap_or_default().snapshots;
        reads += probe.reads_max() + usize::from(source.history.0 != now.history.0);
        if (snapshots > SNAPSHOTS_MAX || reads > READS_MAX) && !chosen.is_empty() {
            break;
        }
        if scope.documents.iter().all(|read| read.location != now.metadata.location) {
            unread.insert(now.metadata.location.clone());
        }

        // An engine may have deleted the files of that time, and the restored table would be
        // unreadable.
        let has_files = probe.next_read(scope).map(|next| unread.extend(next));
        chosen.push((item, then, source, has_files));
    }
    if !unread.is_empty() {
        return RestoreBatch::Read(unread.into_iter().collect());
    }

    // Make the new files, until their drafts fill a command. `past` is the state at the point in
    // time.
    let past = Past::new(scope.store, warehouse.id, lsn);
    let (mut made, mut bytes) = (Vec::new(), 0);
    let mut random = Random::new(&scope.context.seed());
    for (item, then, source, has_files) in chosen {
        let now = &item.now.object;
        let restored = has_files
            .and_then(|()| scope.rewind((warehouse, &past), [now, then, &source], &mut random));
        let ready = restored.and_then(|Restored { document, parts, warnings, .. }| {
            if document.is_some() {
                plan.check_rewind(item)?;
            }
            let (swap, document) = document.unzip();
            let location = swap.as_ref().map(|swap| swap.metadata.location.clone());
            let rewound = Rewound { id: now.id, version: now.version, swap, warnings };
            Ok(PreparedRestoreItem { rewound, document: location.zip(document), parts })
        });

        bytes += ready.as_ref().map_or(0, |ready| ready.rewound.pack().len());
        if bytes > BYTES_MAX && !made.is_empty() {
            break;
        }
        made.push(ready);
    }
    RestoreBatch::Made(made)
}

/// Returns the probe for the files of an object at the moment.
fn probe<'o>(item: &Item, then: &Object, source: &'o Object) -> Probe<'o> {
    let now = &item.now.object;
    // A table that was dropped, or replaced by a registration, may have lost all its files.
    let was_away = item.is_dropped || source.history.0 != now.history.0;
    let is_current = !was_away && then.current == now.current;
    let snapshot = if is_current { None } else { then.current };
    Probe { source, snapshot, was_away }
}
