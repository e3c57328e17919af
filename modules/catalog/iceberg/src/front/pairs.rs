//! `SHOW CHANGED OBJECTS FROM state TO state`: the databases, tables and views that may differ
//! between two states of a catalog. A *state*, or *side*, is the main catalog (*lake*), a branch,
//! or a point in time such as `lake@month_end`.
//!
//! A changed object that the caller may not see still gets a row, but one without names. A client
//! could not tell otherwise that its list is incomplete.
//!
//! The diffs of the Python package and of the console send this statement, and then compare the two
//! objects that each row *pairs*: for a renamed table its old and its new name, and for a replaced
//! one the two tables with that name. A long answer takes several evaluations (`parts.rs`).
//!
//! `Placed` is the record of a table or view with the levels of its namespace; `is_at` compares the
//! full names of two. A *document* is a metadata file.

use quorate_guest::{Failure, Reply, Tokens, Value};
use quorate_sql::quote_ident;

use self::side::ComparedCatalog;
use super::parts;
use crate::format::branches::is_within;
use crate::format::names::dotted;
use crate::prepare::table_merge::allows_replay;
use crate::shared::grants::Securable;
use crate::shared::refusal::invalid;
use crate::shared::sql::Scope;
use crate::shared::sql::answer::Columns;
use crate::shared::sql::page::Row;
use crate::state::history::notes::proven_origin;
use crate::state::keys::{self, OBJECTS, WAREHOUSES};
use crate::state::model::{Kind, Namespace, Properties};
use crate::state::owners::databases::LOCATION;
use crate::state::restore::plan::Placed;
use crate::state::restore::plan::parts::{Cursor, RestorePass};

mod side;

/// The first words of the statement.
pub const KEYWORDS: &str = "SHOW CHANGED OBJECTS";
/// The number of ids that one evaluation looks at.
const VISITED_MAX: usize = 512;
const COLUMNS: [&str; 11] = [
    "Kind",
    "Change",
    "Namespace",
    "Name",
    "OldNamespace",
    "OldName",
    "RenamedFrom",
    "ChangedInMain",
    "OnlyCompacted",
    "Hidden",
    "RebasesAppends",
];
/// The number of columns before the flags.
const TEXT_COLUMNS: usize = 7;

/// The last four columns of a row, from `ChangedInMain` to `RebasesAppends`.
#[derive(Default)]
struct Flags {
    is_changed_in_main: bool,
    is_only_compacted: bool,
    is_hidden: bool,
    rebases_appends: bool,
}

impl Flags {
    fn cells(self) -> [Value; 4] {
        [self.is_changed_in_main, self.is_only_compacted, self.is_hidden, self.rebases_appends]
            .map(|flag| Value::Int(flag.into()))
    }
}

struct Comparison<'a> {
    scope: &'a Scope<'a>,
    before: ComparedCatalog<'a>,
    after: ComparedCatalog<'a>,
}

/// Answers with one part of the list.
///
/// # Errors
/// Fails if a state is unknown, or if the caller has no privilege in its catalog.
pub fn evaluate(scope: &Scope<'_>, text: &str) -> Result<Reply, Failure> {
    let tokens = &mut Tokens::new(text);
    tokens.expect(KEYWORDS)?;
    tokens.expect("FROM")?;
    let from = tokens.text()?;
    tokens.expect("TO")?;
    let to = tokens.text()?;
    let resumed: Option<Cursor> = parts::resumed(tokens)?;
    tokens.end()?;

    let comparison = Comparison {
        scope,
        before: ComparedCatalog::open(scope, &from)?,
        after: ComparedCatalog::open(scope, &to)?,
    };
    if comparison.before.warehouse != comparison.after.warehouse {
        return Err(invalid(format!("{from} and {to} are not two states of one catalog")));
    }

    // The cursor of a restore serves here too. Its pass `Survey` visits the tables and views that
    // may differ, and `Databases` the databases.
    let mut rows = Vec::new();
    let mut cursor = resumed.unwrap_or_default();
    for _ in 0..VISITED_MAX {
        cursor.after = comparison.next_id(cursor);
        match (cursor.pass, cursor.after) {
            (RestorePass::Survey, Some(id)) => rows.extend(comparison.object(id)),
            (RestorePass::Survey, None) => cursor.pass = RestorePass::Databases,
            (RestorePass::Databases, Some(id)) => rows.extend(comparison.database(id)),
            _ => {
                cursor.pass = RestorePass::End;
                break;
            }
        }
    }

    let reply = Reply::rows(Columns::new(COLUMNS).integers(&COLUMNS[TEXT_COLUMNS..]).0, rows);
    let statement = format!("{KEYWORDS} FROM {} TO {}", quote_ident(&from), quote_ident(&to));
    let next = Some(cursor).filter(|cursor| cursor.pass != RestorePass::End);
    Ok(parts::part(scope.store, reply, resumed.is_none(), &statement, next))
}

/// Returns the levels of a namespace as a JSON array. Joining them with dots would be ambiguous,
/// because a level can contain a dot.
fn namespace(levels: Option<&Vec<String>>) -> Value {
    levels.map(|levels| serde_json::json!(levels).to_string()).into()
}

/// Returns the row for a change of which the caller may see no name.
fn nameless() -> Row {
    let unknown = std::iter::repeat_n(Value::Null, TEXT_COLUMNS);
    unknown.chain(Flags { is_hidden: true, ..Flags::default() }.cells()).collect()
}

/// Returns whether an object has the same name and the same version on both sides.
fn is_same(one: &Placed, other: &Placed) -> bool {
    // The check below compares `changed`, the LSN and the time of the last change, and the version.
    // That is not enough for a branch: one log entry can have commits to main and to branches,
    // which then agree in both. So if either document lies in a location of branches (`is_within`),
    // the two sides must also have the same document.
    let is_on_branch = |side: &Placed| is_within(&side.object.metadata.normal());
    if (is_on_branch(one) || is_on_branch(other)) && one.object.metadata != other.object.metadata {
        return false;
    }

    one.is_at(other)
        && one.object.changed == other.object.changed
        && one.object.version == other.object.version
}

impl Comparison<'_> {
    /// Returns the lowest id after the cursor that may differ: one that a branch has written, or
    /// that the main catalog may have changed between the two sides.
    fn next_id(&self, cursor: Cursor) -> Option<u64> {
        // `base` is the LSN as of which a side reads the main catalog.
        let in_lake = if self.before.base() == self.after.base() {
            None
        } else {
            cursor.next_id(self.scope.store)
        };
        [in_lake, self.before.next_id(cursor), self.after.next_id(cursor)]
            .into_iter()
            .flatten()
            .min()
    }

    /// Returns the row of a table or view, unless it is unchanged. If another object had its name
    /// before, the row pairs these two, because readers of the name now get the new one. Otherwise
    /// the row pairs the object with its earlier self.
    fn object(&self, id: u64) -> Option<Row> {
        let Self { before, after, .. } = self;
        let was = before.find(id);
        let new = after.find(id);
        // `namesake` is the object with the same name and kind on that side.
        let replaced =
            new.as_ref().and_then(|at| before.namesake(at)).filter(|placed| placed.object.id != id);
        let change = match (&was, &new) {
            _ if replaced.is_some() => "replaced",
            (None, None) => return None,
            (None, Some(_)) => "created",
            (Some(was), None) => match after.namesake(was) {
                // A new object has taken the name, and its row says "replaced".
                Some(successor) if before.find(successor.object.id).is_none() => return None,
                _ => "dropped",
            },
            (Some(was), Some(new)) if is_same(was, new) => return None,
            (Some(was), Some(new)) if was.is_at(new) => "changed",
            (Some(_), Some(_)) => "renamed",
        };
        let old = replaced.as_ref().or(was.as_ref());

        // The row names only the sides that the caller may see.
        let seen_new = new.as_ref().filter(|placed| after.shows(placed));
        let seen_old = old.filter(|placed| before.shows(placed));
        let Some(known) = seen_new.or(seen_old) else { return Some(nameless()) };
        let is_hidden = seen_new.is_some() != new.is_some() || seen_old.is_some() != old.is_some();

        let source = was.as_ref().filter(|was| before.shows(was));
        let renamed = source.filter(|was| seen_new.is_some_and(|new| !was.is_at(new)));
        let is_changed_in_main = after.is_branch()
            && seen_old.into_iter().chain(source).any(|then| {
                let now = Placed::live(self.scope.store, before.warehouse, then.object.id);
                now.is_none_or(|now| !is_same(then, &now))
            });

        // `Kind` and `Change`, then the new and the old name, `RenamedFrom`, and the flags.
        let mut row: Row = vec![known.object.kind.name().into(), change.into()];
        for side in [seen_new, seen_old] {
            row.extend([
                namespace(side.map(|placed| &placed.levels)),
                side.map(|placed| placed.object.name.clone()).into(),
            ]);
        }
        row.push(renamed.map(|placed| dotted(&placed.levels, Some(&placed.object.name))).into());
        let is_only_compacted =
            seen_new.zip(seen_old).is_some_and(|(new, old)| self.is_compacted(old, new));
        let rebases_appends = after.is_branch() && !is_hidden && self.rebases_appends(id);
        let flags = Flags { is_changed_in_main, is_only_compacted, is_hidden, rebases_appends };
        row.extend(flags.cells());
        Some(row)
    }

    /// Returns whether a merge rebases the appends to a table without `WITH APPENDS`.
    fn rebases_appends(&self, id: u64) -> bool {
        let store = self.scope.store;
        let table = OBJECTS.get(store, &id).filter(|object| object.kind == Kind::Table);
        let warehouse = WAREHOUSES.get(store, &self.after.warehouse);
        table
            .zip(warehouse)
            .is_some_and(|(table, warehouse)| allows_replay(store, &warehouse, &table))
    }

    /// Returns whether the current snapshots of the two sides differ only by compactions that the
    /// catalog knows to have kept all rows. The result is always false if a side is a branch: a
    /// writer on a branch chooses the ids of its snapshots, and could reuse an id of the main
    /// catalog.
    fn is_compacted(&self, old: &Placed, new: &Placed) -> bool {
        let [old, new] = [&old.object, &new.object];
        // `history.0` identifies a table's list of snapshots. The *origin* of a snapshot is its
        // oldest ancestor for which the catalog vouches that it has the same rows. So two snapshots
        // with the same origin have the same rows.
        let origin =
            |head: Option<i64>| head.map(|id| proven_origin(self.scope.store, old.history.0, id));
        !self.before.is_branch()
            && !self.after.is_branch()
            && old.history.0 == new.history.0
            && old.current != new.current
            && origin(old.current) == origin(new.current)
    }

    /// Returns the row of a database, unless it is unchanged. The two sides are paired by name,
    /// because a database that was dropped and created again has another id.
    fn database(&self, id: u64) -> Option<Row> {
        let sides = [&self.after, &self.before];
        // `whole` is the store of a side with all objects, also those hidden from the caller.
        let record = sides.iter().find_map(|side| keys::live_namespace(side.whole(), id))?;
        let found = sides.map(|side| keys::namespace(side.whole(), side.warehouse, &record.levels));

        // If the name has a different id on each side, both ids are visited. Only the id on the
        // side `after` gets the row.
        let newest = found.iter().flatten().next()?;
        if newest.id != id {
            return None;
        }

        // The property `location` is ignored, because a branch shows its own location for each
        // database.
        let compared = |database: &Namespace| -> Properties {
            database.properties.clone().into_iter().filter(|(name, _)| name != LOCATION).collect()
        };
        let change = match &found {
            [Some(new), Some(old)] if compared(new) == compared(old) => return None,
            [Some(_), Some(_)] => "changed",
            [Some(_), None] => "created",
            [None, _] => "dropped",
        };

        let mut row: Row = vec!["database".into(), change.into()];
        for (side, database) in sides.into_iter().zip(&found) {
            if let Some(database) = database
                && !side.sees(Securable::database(database.warehouse, database.id))
            {
                return Some(nameless());
            }
            row.extend([
                namespace(database.as_ref().map(|database| &database.levels)),
                Value::Null,
            ]);
        }
        row.push(Value::Null);
        row.extend(Flags::default().cells());
        Some(row)
    }
}
