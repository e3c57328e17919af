//! Derives the metadata of the tables and views that a branch has not written yet.
//!
//! Until its first commit on the branch, a table has no metadata file (*document*) there. Each load
//! derives the *base* instead: the table as it was in the main catalog (the *lake*) when the branch
//! began, with a location of the branch.

use std::borrow::Cow;

use quorate_guest::ReadStore;

use super::Branch;
use crate::format::metadata::properties::METADATA_PATH;
use crate::format::metadata::{Table, View};
use crate::format::refusal::Refusal;
use crate::state::client_settings;
use crate::state::model::{Kind, Object, Warehouse};
use crate::state::moments::{Past, table_at};

/// Returns a table as the table begins on a branch. `then` is its record at the moment of the
/// branch, and `newest` is the document of its newest record in the lake.
pub fn base<'a>(
    store: &dyn ReadStore,
    branch: &Branch,
    then: &Object,
    newest: Table<'a>,
) -> Result<Table<'a>, Refusal> {
    // `Past` reads the state at the moment of the branch: the point in time at which it began.
    // `table_at` sets the newest document back to that moment.
    let past = Past::new(store, branch.warehouse, branch.at.lsn);
    Ok(table_at(&past, then, newest)?.into_base(location(branch, then))?)
}

/// Returns the JSON that clients get for a table or view. That is the `document` which its record
/// names, except on a branch that has not written the table or view.
pub fn shown<'a>(
    store: &dyn ReadStore,
    (warehouse, object): (&Warehouse, &Object),
    document: Cow<'a, [u8]>,
) -> Result<Cow<'a, [u8]>, Refusal> {
    let branch = super::of(store, warehouse).filter(|branch| !branch.has_written(object));
    let Some(branch) = branch else { return Ok(document) };

    Ok(Cow::Owned(match object.kind {
        Kind::Table => {
            let mut table = base(store, &branch, object, Table::parse(&document)?)?;
            // Properties that steer clients, such as `s3.endpoint`, go unless the catalog has them
            // too.
            client_settings::remove(warehouse, &mut table.properties);
            table.to_json()?
        }
        Kind::View => {
            let mut view = View::parse(&document)?;
            view.location = location(&branch, object);
            view.properties.remove(METADATA_PATH);
            client_settings::remove(warehouse, &mut view.properties);
            view.to_json()
        }
    }))
}

/// Returns the location of a table or view on a branch, spelled like its metadata file.
fn location(branch: &Branch, object: &Object) -> String {
    object.metadata.spelling().write(&branch.fork_folder(object))
}
