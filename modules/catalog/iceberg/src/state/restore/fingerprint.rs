//! Digests what a restore would set back in a table, view or database. Reads no document.
//!
//! Two states of an object have the same *fingerprint* if they differ only by maintenance or by
//! guards, the properties that a restore leaves alone. An undo compares fingerprints, and so is
//! stopped neither by a compaction nor by a change that was itself undone.
//!
//! A *document* is a metadata file. A table's *structure* is its schema, partitioning and order,
//! and its *refs* are its branches and tags.

use quorate_guest::{Codec, ReadStore};

use super::plan::Placed;
use crate::format::metadata::properties::is_guard;
use crate::format::metadata::summary::TEXT_MAX;
use crate::shared::digest::digest;
use crate::state::history::notes::{TABLE_REFS, origin_of_rows};
use crate::state::keys::DEFINITIONS;
use crate::state::model::{Namespace, Properties};
use crate::state::rules::structures::STRUCTURES;
use crate::state::rules::{CHANGED_BYTES_MAX, CHANGED_MAX};

/// The fingerprint of any object that is dropped.
const DROPPED: [u8; 16] = [0; 16];

/// Returns the fingerprint of a table or view. `None` stands for a dropped one.
pub fn of_object(store: &dyn ReadStore, placed: Option<&Placed>) -> [u8; 16] {
    let Some(Placed { object, levels }) = placed else { return DROPPED };
    // The id of the table's list of snapshots. `rows` is the newest snapshot that is no compaction,
    // so that a compaction leaves the fingerprint as it is.
    let history = object.history.0;
    let rows = object.current.map(|head| origin_of_rows(store, history, head));
    let structure = STRUCTURES.get(store, &object.id).unwrap_or_default();
    let refs = TABLE_REFS.get(store, &history).unwrap_or_default().list;
    let properties = DEFINITIONS.get(store, &object.id).unwrap_or_default().properties;

    // The state leaves out a schema, a list of refs or properties that are too large. Any commit
    // may have changed such a part, so the fingerprint then includes the digest of the document.
    let is_whole =
        [&structure.schema, &structure.spec, &structure.order].iter().all(|it| it.is_some())
            && !refs.is_too_long
            && !may_be_cut(&properties);
    let document = if is_whole { None } else { Some(object.metadata.digest) };

    let parts = [
        levels.pack(),
        object.name.pack(),
        (history, rows).pack(),
        structure.pack(),
        refs.pack(),
        without_guards(properties).pack(),
        document.pack(),
    ];
    digest(&parts.concat())
}

/// Returns the fingerprint of a database. `None` stands for a dropped one.
pub fn of_database(database: Option<&Namespace>) -> [u8; 16] {
    database.map_or(DROPPED, |found| digest(&without_guards(found.properties.clone()).pack()))
}

fn without_guards(mut properties: Properties) -> Properties {
    properties.retain(|name, _| !is_guard(name));
    properties
}

/// Returns whether a definition may lack properties, or the ends of some that are no guards.
fn may_be_cut(properties: &Properties) -> bool {
    // A command carries only so many properties, and cuts each text at `TEXT_MAX` characters.
    let is_long = |text: &str| text.chars().nth(TEXT_MAX - 1).is_some();
    let bytes: usize = properties.iter().map(|(name, value)| name.len() + value.len()).sum();
    properties.len() >= CHANGED_MAX
        || bytes >= CHANGED_BYTES_MAX
        || properties
            .iter()
            .any(|(name, value)| !is_guard(name) && (is_long(name) || is_long(value)))
}
