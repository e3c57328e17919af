//! Checks the partitions of tables, and the index of their ranges and values.
//!
//! A partition must be in the index with its range or values, and each range or value in the index
//! must belong to its partition. So only the ranges in the index need to be compared with their
//! neighbours, to find partitions that overlap.

use std::rc::Rc;

use quorate_guest::codec;

use super::Check;
use crate::bin::Kept;
use crate::define::{Extents, Places};
use crate::keys::{OBJECTS, PARTITIONS, ROWS, SPANS};
use crate::model::{Extent, Object, Partition, Span, Table};
use crate::schedule::{self, Plan, Schedule};
use crate::shared::check::{Verdict, decoded, ensure};
use crate::shared::keys::Tail;
use crate::shared::names::fold;

/// The number of partitions of one table that were checked so far.
pub(super) struct Counted {
    database: u64,
    table: u64,
    partitions: u32,
}
codec!(struct Counted { database, table, partitions });

impl Check<'_> {
    pub(super) fn partition(
        &mut self,
        (database, id, temporary, folded): (u64, u64, u8, String),
        value: &[u8],
    ) -> Verdict {
        let partition: Partition = decoded(value)?;
        let name = &partition.name;
        self.audit.id(partition.id)?;
        ensure(temporary <= 1, || format!("partition '{name}' has the unknown kind {temporary}"))?;
        ensure(folded == fold(name), || format!("partition '{name}' is stored as '{folded}'"))?;
        let Some(table) = self.owner(database, id)? else {
            return Err(format!("partition '{name}' belongs to no table"));
        };
        let whole = partition.extent == Extent::All;
        if table.partitioning.is_none() {
            return ensure(whole && temporary == 0 && *name == table.name, || {
                format!("table '{}' is not partitioned, but has partition '{name}'", table.name)
            });
        }
        ensure(!whole, || format!("partition '{name}' has neither a range nor values"))?;
        let places = Extents::places(&table, std::slice::from_ref(&partition))
            .map_err(|failure| format!("partition '{name}': {}", failure.message))?;
        for (lower, span) in places.spans {
            let filed: Option<Span> =
                self.audit.read(&SPANS.stored_key(&(database, id, temporary, Tail(lower))))?;
            self.filed(name, filed.as_ref().map(|span| &span.name), &folded)?;
            ensure(filed == Some(span), || {
                format!("the range of partition '{name}' differs from the index")
            })?;
        }
        for row in places.rows.into_keys() {
            let filed: Option<String> =
                self.audit.read(&ROWS.stored_key(&(database, id, temporary, Tail(row))))?;
            self.filed(name, filed.as_ref(), &folded)?;
        }
        Ok(())
    }

    /// Checks that the index has this partition, and not another one, for a range or value.
    fn filed(&self, name: &str, filed: Option<&String>, folded: &str) -> Verdict {
        match filed {
            None => Err(format!("the index lacks a range or value of partition '{name}'")),
            Some(other) if other != folded => Err(overlap(name, other)),
            Some(_) => Ok(()),
        }
    }

    /// Checks a range in the index.
    pub(super) fn span(
        &mut self,
        (database, table, temporary, Tail(lower)): (u64, u64, u8, Tail),
        span: Span,
    ) -> Verdict {
        let name = &span.name;
        ensure(lower < span.upper, || format!("the range of partition '{name}' is empty"))?;
        let key = |bound: Vec<u8>| SPANS.stored_key(&(database, table, temporary, Tail(bound)));
        // No other range begins within this one.
        let (mut inner, end) = (key(lower.clone()), key(span.upper));
        inner.push(0);
        if let Some(value) = self.audit.first(&inner, &end) {
            return Err(overlap(name, &decoded::<Span>(&value)?.name));
        }
        let places = self.places((database, table, temporary), name)?;
        let known = places.is_some_and(|places| places.spans.contains_key(&lower));
        ensure(known, || format!("the index has a range that partition '{name}' does not have"))
    }

    /// Checks a row of values in the index.
    pub(super) fn values(
        &mut self,
        (database, table, temporary, Tail(row)): (u64, u64, u8, Tail),
        name: String,
    ) -> Verdict {
        let places = self.places((database, table, temporary), &name)?;
        let known = places.is_some_and(|places| places.rows.contains_key(&row));
        ensure(known, || format!("the index has a value that partition '{name}' does not have"))
    }

    /// Checks that the properties in force belong to a table, and fit it.
    pub(super) fn schedule(&mut self, (database, id): (u64, u64), schedule: &Schedule) -> Verdict {
        let Some(table) = self.owner(database, id)? else {
            return Err(format!("there is a schedule of partitions, but no table {id}"));
        };
        let (name, own) = (&table.name, schedule::names(&table.properties));
        let known = schedule.active.iter().all(|active| own.contains(&active.as_str()));
        ensure(known, || format!("table '{name}' lacks a property of its schedule"))?;
        let plan = Plan::of(&table, schedule);
        plan.map(drop).map_err(|failure| format!("table '{name}': {}", failure.message))
    }

    /// Returns the ranges and values of the partition with this lower-case name.
    fn places(
        &mut self,
        (database, table, temporary): (u64, u64, u8),
        name: &str,
    ) -> Result<Option<Rc<Places>>, String> {
        let key = PARTITIONS.stored_key(&(database, table, temporary, name.to_owned()));
        if let Some(known) = self.places.get(&key) {
            return Ok(known.clone());
        }
        let partition: Option<Partition> = self.audit.read(&key)?;
        let places = match (partition, self.owner(database, table)?) {
            (Some(partition), Some(table)) => Extents::places(&table, &[partition]).ok(),
            _ => None,
        };
        let places = places.map(Rc::new);
        self.places.insert(key, places.clone());
        Ok(places)
    }

    /// Returns the table with this id, also from the recycle bin, or `None` if there is none.
    pub(super) fn owner(&mut self, database: u64, id: u64) -> Result<Option<Rc<Table>>, String> {
        if let Some((known, table)) = &self.table
            && *known == (database, id)
        {
            return Ok(table.clone());
        }
        let table = match self.audit.read(&OBJECTS.stored_key(&(database, id)))? {
            Some(Object::Table(table)) => Some(Rc::from(table)),
            Some(Object::View(_)) => None,
            None => match self.kept(((database, 0), id))? {
                Some(Kept::Object(Object::Table(table))) => Some(Rc::from(table)),
                _ => None,
            },
        };
        self.table = Some(((database, id), table.clone()));
        Ok(table)
    }

    /// Counts a partition of a table.
    pub(super) fn count(&mut self, (database, table): (u64, u64)) {
        match &mut self.counted {
            Some(counted) if (counted.database, counted.table) == (database, table) => {
                counted.partitions += 1;
            }
            _ => {
                self.end_count();
                self.counted = Some(Counted { database, table, partitions: 1 });
            }
        }
    }

    /// Ends the count of a table's partitions, if one has begun. Reports a finding if the table's
    /// record has another number.
    pub(super) fn end_count(&mut self) {
        let Some(Counted { database, table: id, partitions }) = self.counted.take() else { return };
        // A partition without a table is a finding of its own.
        if let Ok(Some(table)) = self.owner(database, id) {
            let verdict = ensure(table.partitions == partitions, || {
                let (name, count) = (&table.name, table.partitions);
                format!("table '{name}' has {partitions} partitions, but records {count}")
            });
            let key = OBJECTS.stored_key(&(database, id));
            let verdict = self.unless_removed(&key, verdict);
            self.audit.report(key, verdict);
        }
    }
}

fn overlap(one: &str, other: &str) -> String {
    format!("the partitions '{one}' and '{other}' overlap")
}
