//! Remembers who has set the rules of a table, view or database, and since when a table is under
//! its checks of rows.
//!
//! The *author* of a rule matters to a restore: a writer must not be able to block it by setting a
//! rule afterwards, see [`yields`]. The time of a table's *arrival* matters to a rollback, which
//! may skip the checks only for a snapshot that has passed them here, see [`was_logged_here`].
//!
//! | tag | key | value |
//! |---|---|---|
//! | 66 | id of the table, view or namespace | [`Provenance`] |
//!
//! A *binding* attaches an installed rule to an object. A *moment* is the LSN of a point in time. A
//! *history* is the table's list of snapshots in the state, with the id `history.0`.

use std::collections::BTreeMap;

use quorate_guest::{ReadStore, Table, WriteStore, versioned};
use quorate_sql::ObjectPrivilege;

use crate::shared::grants::{Access, ObjectType, Securable};
use crate::shared::keys::tag;
use crate::state::history;
use crate::state::history::notes::NOTES;
use crate::state::model::Object;

/// The facts by id. Most objects have no row.
pub const PROVENANCE: Table<u64, Provenance> = Table::new(tag::PROVENANCE);

/// The author of the rules that a merge brings: any writer of the branch. No user has this number.
pub const BRANCH: u64 = 0;

/// The origin of the rules of one table, view or database.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Provenance {
    /// The LSN at which the table last moved under other checks, or got another history.
    arrived: u64,
    /// The user and the LSN of each property and binding that no administrator of the catalog has
    /// set, by its name.
    authors: BTreeMap<String, (u64, u64)>,
}
versioned!(struct Provenance { 1 = { arrived, authors } });

/// Returns the id of a catalog, database, table or view.
pub fn id_of(on: Securable) -> u64 {
    match on.object_type {
        ObjectType::Catalog => on.catalog,
        ObjectType::Database => on.database,
        _ => on.object,
    }
}

fn amend(store: &mut dyn WriteStore, id: u64, change: impl FnOnce(&mut Provenance)) {
    let old = PROVENANCE.get(store, &id).unwrap_or_default();
    let mut new = old.clone();
    change(&mut new);
    if new != old {
        PROVENANCE.put(store, &id, &new);
    }
}

/// Notes who has set a rule of an object. `author` has the user and the LSN. `None` stands for an
/// administrator, or for the removal of the rule.
pub fn note_author(
    store: &mut dyn WriteStore,
    on: Securable,
    rule: &str,
    author: Option<(u64, u64)>,
) {
    amend(store, id_of(on), |known| match author {
        Some(author) => _ = known.authors.insert(rule.to_owned(), author),
        None => _ = known.authors.remove(rule),
    });
}

/// Notes that no check here has seen the earlier snapshots of a table.
pub fn note_arrival(store: &mut dyn WriteStore, id: u64, lsn: u64) {
    amend(store, id, |known| known.arrived = lsn);
}

/// Returns whether a rule of an object gives way to the caller's restore to a moment: another
/// writer has set it since, and the caller could end it.
pub fn yields(access: &Access<'_>, moment: u64, on: Securable, rule: &str) -> bool {
    let author =
        PROVENANCE.get(access.store, &id_of(on)).and_then(|mut known| known.authors.remove(rule));
    author.is_some_and(|(user, lsn)| lsn > moment && user != access.context.caller.id)
        && access.may(ObjectPrivilege::Alter, on)
}

/// Returns whether a snapshot in the snapshot log of a table got there by a commit in its present
/// place. Older entries do not count: they came from another catalog with a registered table, or
/// were checked by the rules of another place.
pub fn was_logged_here(store: &dyn ReadStore, table: &Object, snapshot: i64) -> bool {
    let arrived = PROVENANCE.get(store, &table.id).unwrap_or_default().arrived;
    // The LSNs and times at which the snapshot became current, other than by its own commit.
    let times = NOTES.get(store, &(table.history.0, snapshot)).unwrap_or_default().times;
    let added = history::find(store, table.history.0, snapshot).map(|commit| commit.at.lsn);
    let logged = times.last().map(|(lsn, _)| *lsn).or(added);
    logged.is_some_and(|lsn| lsn > arrived.max(table.created.lsn))
}
