//! Makes the plan of a large restore in *parts*, each of which fits into one command.
//!
//! The plan walks through the ids that have undo rows, because only those can have changed. It does
//! so in several *passes* ([`RestorePass`]), in the order in which the changes must run. A
//! [`Cursor`] names the pass and the last id, so that the next command can go on there. A merge
//! uses the same passes and cursors.
//!
//! An *undo row* has the value of a key before a change. The *moment* is the restored point in
//! time, and `then` an object's record there. `top` has the names of the restored database. A
//! `Database` without `now` must come back, and one without `wanted` must be dropped.

use quorate_guest::{ReadStore, codec};

use super::{Database, Item, Plan, RestoreSides};
use crate::format::metadata::columns;
use crate::shared::keys::{Tail, tag};
use crate::state::keys::{DEFINITIONS, NAMESPACES, OBJECTS};
use crate::state::moments::{Past, UNDO, undo};
use crate::state::publication::lease::Covers;
use crate::state::restore::model::Restore;

/// The number of ids that one part looks at.
const VISITED_MAX: usize = 1024;
/// The size of the columns and properties after which a part ends, in bytes.
const DEFINED_BYTES_MAX: usize = 1 << 20;

/// A walk through the ids that have undo rows. The passes have the order of the changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum RestorePass {
    /// All tables and views that may differ.
    #[default]
    Survey,
    /// The databases of the moment. A parent has a lower id than those in it.
    Databases,
    /// The tables and views that exist.
    InPlace,
    /// The tables and views that come back or get another name.
    Arrivals,
    /// The databases that the moment lacks, from the highest id down.
    Drops,
    End,
}
codec!(enum RestorePass {
    0 = Survey, 1 = Databases, 2 = InPlace, 3 = Arrivals, 4 = Drops, 5 = End,
});

/// The beginning of a part.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Cursor {
    pub pass: RestorePass,
    /// The last id that the pass has done.
    pub after: Option<u64>,
}
codec!(struct Cursor { pass, after });

impl Cursor {
    /// Returns the beginning of the next pass.
    pub fn next_pass(self) -> Self {
        let pass = match self.pass {
            RestorePass::Survey => RestorePass::Databases,
            RestorePass::Databases => RestorePass::InPlace,
            RestorePass::InPlace => RestorePass::Arrivals,
            RestorePass::Arrivals => RestorePass::Drops,
            RestorePass::Drops | RestorePass::End => RestorePass::End,
        };
        Self { pass, after: None }
    }

    /// Returns the next id of the pass. It may be one of another catalog.
    pub(crate) fn next_id(self, store: &dyn ReadStore) -> Option<u64> {
        let tag = match self.pass {
            RestorePass::Survey | RestorePass::InPlace | RestorePass::Arrivals => tag::LAKE_OBJECTS,
            RestorePass::Databases | RestorePass::Drops => tag::NAMESPACES,
            RestorePass::End => return None,
        };
        let reverse = self.pass == RestorePass::Drops;
        let ends = match reverse {
            true => [0, self.after.unwrap_or(u64::MAX)],
            false => [self.after.map_or(0, |id| id.saturating_add(1)), u64::MAX],
        };

        let [low, high] = ends.map(|id| UNDO.prefix(&(Tail(vec![tag]), id)));
        let (stored, _) = store.scan(&low, &high, reverse, 1).pairs.pop()?;
        // The changed key follows the byte that marks an undo row.
        Some(undo::id_in(&stored[1..]))
    }
}

impl Plan {
    /// Returns at most `size` differences of one pass, and the cursor after them. The moment must
    /// be kept, and the objects to restore must not change between the calls. Objects that `covers`
    /// leaves out stay as they are: they have changed only after the restore began, or an undo does
    /// not concern them.
    pub(crate) fn part(
        store: &dyn ReadStore,
        restore: &Restore,
        covers: Covers,
        mut cursor: Cursor,
        size: usize,
    ) -> (Self, Cursor) {
        let (warehouse, top) = (restore.warehouse, restore.reach.levels());
        let past = Past::new(store, warehouse, restore.at.lsn);
        let sides = RestoreSides { now: store, past: &past, warehouse };
        // The first part warns of the tables that were erased from the history or unregistered.
        let erased = if cursor == Cursor::default() { sides.erased(top) } else { Vec::new() };
        let (databases, items, overtaken) = Default::default();
        let mut plan = Self { warehouse, databases, items, erased, overtaken };
        let is_survey = cursor.pass == RestorePass::Survey;
        let mut bytes = 0;

        for _ in 0..VISITED_MAX {
            let Some(id) = cursor.next_id(store) else {
                cursor = cursor.next_pass();
                break;
            };
            cursor.after = Some(id);

            if matches!(cursor.pass, RestorePass::Databases | RestorePass::Drops) {
                if let Some(database) = sides.database_in(cursor.pass, top, id)
                    && covers.row(store, &NAMESPACES.stored_key(&id))
                {
                    plan.databases.push(database);
                }
            } else if let Some(item) = sides.item_in(cursor.pass, top, id)
                && covers.row(store, &OBJECTS.stored_key(&id))
            {
                bytes += defined_bytes(store, id).max(defined_bytes(&past, id));
                plan.items.push(item);
            }

            // Wide tables cost more fuel, so their size ends a part too.
            if plan.len() >= size || bytes > DEFINED_BYTES_MAX {
                break;
            }
        }

        // Several passes visit the same table. Only the survey warns, so that no warning is
        // repeated.
        let goes =
            |id| sides.item_in(RestorePass::Survey, top, id).is_some_and(|it| it.then.is_none());
        // Leave out the tables that cannot be recovered, and keep later work out of an undo.
        sides.spare(&mut plan, is_survey, goes);
        sides.keep_later(&mut plan, covers, is_survey);
        (plan, cursor)
    }

    /// Returns the number of tables, views and databases.
    pub(crate) fn len(&self) -> usize {
        self.databases.len() + self.items.len()
    }

    /// Keeps the first `size` differences of a part, at least one. Returns the cursor after them.
    pub(crate) fn shorten(&mut self, pass: RestorePass, size: usize) -> Cursor {
        self.databases.truncate(size);
        self.items.truncate(size);
        let database = self.databases.last().map(|last| last.on.database);
        Cursor { pass, after: self.items.last().map(Item::id).or(database) }
    }
}

/// Returns the size of the columns and properties of a table or view.
fn defined_bytes(store: &dyn ReadStore, id: u64) -> usize {
    let definition = DEFINITIONS.get(store, &id).unwrap_or_default();
    let properties = definition.properties.iter().map(|(name, value)| name.len() + value.len());
    columns::bytes(&definition.columns) + properties.sum::<usize>()
}

impl RestoreSides<'_> {
    /// Returns the difference of a table or view, if the pass has work for it.
    fn item_in(&self, pass: RestorePass, top: &[String], id: u64) -> Option<Item> {
        let item = self.item(id)?.below(top)?;
        match pass {
            RestorePass::InPlace if item.is_dropped => None,
            RestorePass::Arrivals if !item.is_dropped => {
                // The pass `InPlace` has restored the content already.
                item.is_renamed().then_some(Item { rewinds: false, ..item })
            }
            _ => Some(item),
        }
    }

    /// Returns the difference of a database, if the pass has work for it.
    fn database_in(&self, pass: RestorePass, top: &[String], id: u64) -> Option<Database> {
        let side = if pass == RestorePass::Drops { self.now } else { self.past };
        let record = NAMESPACES.get(side, &id).filter(|it| it.warehouse == self.warehouse)?;
        let found = self.database(record.levels).filter(|found| found.on.database == id)?;
        // The databases around the restored one are brought back, but not changed.
        let is_around = found.now.is_none() && top.starts_with(&found.levels);
        let is_due = found.wanted.is_none() == (pass == RestorePass::Drops);
        (is_due && (is_around || found.levels.starts_with(top))).then_some(found)
    }
}
