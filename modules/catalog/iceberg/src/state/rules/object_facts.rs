//! Lets commit rules compare two tables or views that no commit connects.
//!
//! A table may take the name of another one, or come back into a database after it was changed
//! elsewhere. Either way could get round a rule such as `rule.columns=keep`. So the catalog takes
//! the [`ObjectFacts`] of both, and makes up the summary of a commit from one to the other.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 67 | id of a table or view, id of a namespace | its [`ObjectFacts`] when it left that namespace |
//!
//! A `Definition` has the columns and properties. A `Structure` has the schema, partitioning and
//! order, as far as they are known. *Refs* are branches and tags.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{ReadStore, Table, versioned};

use super::json;
use super::structures::STRUCTURES;
use crate::format::metadata::evidence::{Evidence, Move};
use crate::format::metadata::structure::Structure;
use crate::format::metadata::summary_extension::RefList;
use crate::format::metadata::{Column, Effects, Extent, Schema, Summary};
use crate::format::rows::condition::{Term, parse};
use crate::format::rows::short;
use crate::shared::keys::tag;
use crate::state::history::notes::TABLE_REFS;
use crate::state::keys::DEFINITIONS;
use crate::state::model::{Definition, Kind, Object};

/// The tables and views that have moved out of the reach of rules, without their properties.
pub const DEPARTURES: Table<(u64, u64), ObjectFacts> = Table::new(tag::DEPARTURES);

/// The number of dropped columns that rules get, as in a commit.
const DROPPED_MAX: usize = 100;

/// A table or view at one time.
pub struct ObjectFacts {
    pub object: Object,
    pub definition: Definition,
    structure: Structure,
    refs: RefList,
    /// The totals of `main`, as rules get them.
    pub totals: Vec<Option<u64>>,
}
versioned!(struct ObjectFacts { 1 = { object, definition, structure, refs, totals } });

impl ObjectFacts {
    /// Describes a table or view with the rows and the branch `main` that this record has.
    pub fn of(store: &dyn ReadStore, object: &Object) -> Self {
        let current = if object.kind == Kind::Table { object.current } else { None };
        // Rules do not need the earlier locations in `left`.
        let object = Object { current, left: Vec::new(), ..object.clone() };
        Self {
            definition: DEFINITIONS.get(store, &object.id).unwrap_or_default(),
            structure: STRUCTURES.get(store, &object.id).unwrap_or_default(),
            // `history.0` is the id of the table's list of snapshots.
            refs: TABLE_REFS.get(store, &object.history.0).unwrap_or_default().list,
            totals: json::totals_of(store, &object).to_vec(),
            object,
        }
    }

    /// Describes the step to `new` as a commit without snapshots. The fields of two tables are
    /// paired by their names, and those of the same table by their ids.
    pub fn summary(&self, new: &Self) -> Summary {
        let mut summary = Summary { current: new.object.current, ..Summary::default() };

        let paired = self.structure.paired(&new.structure, self.object.id != new.object.id);
        let compared =
            paired.filter(|[(_, old), (_, new)]| summary.compare_names(old, new, true).is_ok());
        let [before, after] = if let Some(sides) = compared {
            sides.map(|(structure, _)| structure)
        } else {
            // Without two comparable schemas, only the columns of the definitions tell.
            summary.dropped = lost_columns(&self.definition, &new.definition);
            [self, new].map(|side| side.structure.clone())
        };

        if before.schema != after.schema || self.definition.columns != new.definition.columns {
            // The list only tells rules that the columns change.
            summary.columns = Some(Vec::new());
        }

        // A summary needs `effects` and `facts`, or the facts that it carries do not count.
        summary.effects = Some(Effects::default());
        summary.facts.get_or_insert_default();
        summary.carry(&after);
        let moves = self.moves(new);
        let before = Some(before);
        summary.carry(&Evidence { moves, before, ..Evidence::default() });
        summary
    }

    /// Returns a column that a condition for rows names, and that `new` has lost.
    pub fn lost_column(&self, new: &Self, condition: &str) -> Option<String> {
        let [old, new] = [self, new].map(|side| {
            let schema = side.structure.schema.as_deref().and_then(|it| Schema::parse(it).ok());
            move |term: &Term| match &schema {
                Some(schema) => term.field(schema).is_some(),
                None => side.definition.columns.iter().any(|it| term.begins_with(&it.name)),
            }
        });
        parse(condition).ok()?.iter().find(|term| old(term) && !new(term)).map(Term::column)
    }

    /// Returns the branches and tags that differ, unless a side has too many of them.
    fn moves(&self, new: &Self) -> Option<Vec<Move>> {
        let heads = |side: &Self| {
            let all = side.refs.clone().with_main(side.object.current).into_iter();
            let all = all.map(|(name, one)| ((name, one.is_tag), one.snapshot));
            (!side.refs.is_too_long).then(|| all.collect::<BTreeMap<_, _>>())
        };

        let (old, new) = (heads(self)?, heads(new)?);
        let all = BTreeSet::from_iter(old.keys().chain(new.keys())).into_iter().map(|key| {
            let [from, to] = [&old, &new].map(|side| side.get(key).copied());
            Move { name: key.0.clone(), is_tag: key.1, from, to }
        });
        Some(all.filter(|one| one.from != one.to).collect())
    }
}

/// Returns the columns that a table whose schema the state lacks may have lost, wholly or in part.
fn lost_columns(old: &Definition, new: &Definition) -> Vec<String> {
    let types: BTreeMap<_, _> = new.columns.iter().map(|it| (&it.name, &it.sql_type)).collect();
    // A nested type (`STRUCT<..>`) that has changed may have lost fields.
    let is_lost = |Column { name, sql_type, .. }: &&Column| {
        types.get(name).is_none_or(|new| sql_type.contains('<') && *new != sql_type)
    };

    // The definition has only the first columns, so any later one may be lost.
    let unknown = matches!(old.extent, Extent::Beginning(_))
        .then(|| format!("{} or a later one", old.columns.len() + 1));
    let lost = old.columns.iter().filter(is_lost).map(|column| short(&column.name));
    lost.chain(unknown).take(DROPPED_MAX).collect()
}
