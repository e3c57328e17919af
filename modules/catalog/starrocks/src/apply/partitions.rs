//! The actions of `ALTER TABLE` that change several partitions.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{Failure, errors};
use quorate_sql::{
    DataType, Every, Literal, PartitionChange, PartitionChoice, PartitionItem, PartitionTerm,
    PartitionValue, Property, TimeUnit,
};

use super::{Change, Fate, Owner};
use crate::clock::{floor, shift};
use crate::colocation;
use crate::define::{self, Extents, Places};
use crate::keys::{self, PARTITIONS};
use crate::model::{self, Extent, Partition, Table};
use crate::schedule::bound;
use crate::shared::calendar::parse_datetime;
use crate::shared::names::fold;
use crate::shared::refusal;

/// The maximum number of partitions that one action changes. With more, other statements would wait
/// too long.
const CHANGED_MAX: usize = 5_000;
/// The maximum number of partitions among which all actions of a statement choose: twice those of
/// the largest table.
const EXAMINED_MAX: usize = 200_000;

/// The ids of a database and of a table in it.
type Place = (u64, u64);

impl Change<'_> {
    pub(super) fn change_partitions(
        &mut self,
        place: Place,
        table: &mut Table,
        change: &PartitionChange,
    ) -> Result<(), Failure> {
        match change {
            PartitionChange::Modify { names, properties } => {
                let properties = self.checked(Owner::Partition, properties)?;
                colocation::check_partition(self.store, place, None, &properties)?;
                for mut partition in self.named(place, table, false, names)? {
                    model::set_properties(&mut partition.properties, &properties);
                    self.put_partition(place, false, &partition)?;
                }
            }
            PartitionChange::Distribute { names, distribution } => {
                if define::distribution(table, Some(distribution))?.method
                    != table.distribution.method
                {
                    return Err(refusal::invalid("Cannot assign different distribution columns"));
                }
                colocation::check_partition(self.store, place, distribution.buckets, &[])?;
                for mut partition in self.named(place, table, false, names)? {
                    partition.buckets = distribution.buckets;
                    self.put_partition(place, false, &partition)?;
                }
            }
            PartitionChange::Merge { key, between } => {
                self.examine(table.partitions as usize)?;
                self.merge(place, table, key, between.as_ref())?;
            }
            _ if table.partitioning.is_none() => return Err(refusal::not_partitioned(&table.name)),
            PartitionChange::Replace { replaced, temporary, properties } => {
                let old = self.named(place, table, false, replaced)?;
                let new = self.named(place, table, true, temporary)?;
                self.replace(place, table, old, new, properties)?;
            }
            PartitionChange::Drop { temporary, if_exists, choice, force } => {
                let own = (place.0, place.1, u8::from(*temporary));
                let names = match choice {
                    PartitionChoice::Named(names) => names.clone(),
                    PartitionChoice::Batch { start, end, every } => {
                        let names = Extents::new(table)?.batch_names(start, end, *every)?;
                        self.examine(names.len()).map(|()| names)?
                    }
                    PartitionChoice::Where(filter) => {
                        self.examine(table.partitions as usize)?;
                        define::chosen(self.store, own, table, filter, self.origin.stamp.time_us)?
                    }
                };
                check_number(table, names.len())?;
                for name in &names {
                    self.drop_partition(
                        place,
                        table,
                        *temporary,
                        name,
                        *if_exists,
                        Fate::of(*force),
                    )?;
                }
            }
            PartitionChange::DropTemporary => {
                let all = self.named(place, table, true, &[])?;
                self.take_out(place, table, true, &all)?;
            }
        }
        Ok(())
    }

    /// Counts partitions that the statement does not name. Fails beyond [`EXAMINED_MAX`].
    fn examine(&mut self, partitions: usize) -> Result<(), Failure> {
        self.examined += partitions;
        if self.examined <= EXAMINED_MAX {
            return Ok(());
        }
        Err(refusal::invalid(format!(
            "The actions of one statement examine at most {EXAMINED_MAX} partitions together: join \
             their conditions with OR, or use several statements"
        )))
    }

    /// Returns the partitions with these names, or all if there are no names.
    fn named(
        &mut self,
        (database, id): Place,
        table: &Table,
        temporary: bool,
        names: &[String],
    ) -> Result<Vec<Partition>, Failure> {
        let kind = u8::from(temporary);
        if names.is_empty() {
            let all = PARTITIONS.scan_prefix(self.store, &(database, id, kind));
            let all: Vec<_> = all.take(CHANGED_MAX + 1).map(|(_, partition)| partition).collect();
            self.examine(all.len())?;
            return check_number(table, all.len()).map(|()| all);
        }
        check_number(table, names.len())?;
        let mut seen = BTreeSet::new();
        let find = |name: &String| {
            if !seen.insert(fold(name)) {
                return Err(refusal::duplicate_partition(name));
            }
            let found = PARTITIONS.get(self.store, &(database, id, kind, fold(name)));
            found.ok_or_else(|| refusal::unknown_partition(name, &table.name))
        };
        names.iter().map(find).collect()
    }

    /// Removes partitions from a table, without keeping them in the recycle bin.
    fn take_out(
        &mut self,
        place: Place,
        table: &mut Table,
        temporary: bool,
        partitions: &[Partition],
    ) -> Result<(), Failure> {
        let kind = u8::from(temporary);
        self.delete_places((place.0, place.1, kind), Extents::places(table, partitions)?);
        for partition in partitions {
            PARTITIONS.delete(self.store, &(place.0, place.1, kind, fold(&partition.name)));
        }
        table.partitions = table.partitions.saturating_sub(model::count(partitions));
        Ok(())
    }

    fn replace(
        &mut self,
        place: Place,
        table: &mut Table,
        old: Vec<Partition>,
        mut new: Vec<Partition>,
        options: &[Property],
    ) -> Result<(), Failure> {
        let (mut strict, mut own_names) = (true, false);
        for Property { key, value } in options {
            let option = match key.as_str() {
                "strict_range" => &mut strict,
                "use_temp_partition_name" => &mut own_names,
                _ => {
                    return Err(refusal::invalid(format!(
                        "Unknown property '{key}': REPLACE PARTITION has strict_range and \
                         use_temp_partition_name"
                    )));
                }
            };
            let wrong =
                |_| refusal::invalid(format!("Invalid value of {key}: write true or false"));
            *option = value.to_ascii_lowercase().parse().map_err(wrong)?;
        }
        if strict && cover(Extents::places(table, &old)?) != cover(Extents::places(table, &new)?) {
            return Err(refusal::invalid(
                "The temporary partitions do not cover exactly the ranges or values of those that \
                 they replace: PROPERTIES (\"strict_range\" = \"false\") allows this",
            ));
        }
        self.take_out(place, table, false, &old)?;
        self.take_out(place, table, true, &new)?;
        if !own_names && old.len() == new.len() {
            new.iter_mut().zip(old).for_each(|(new, old)| new.name = old.name);
        }
        self.put_in(place, table, &new)
    }

    /// Stores partitions in a table. Fails if their names or extents are taken.
    pub(super) fn put_in(
        &mut self,
        place: Place,
        table: &mut Table,
        new: &[Partition],
    ) -> Result<(), Failure> {
        let own = (place.0, place.1, 0);
        let mut extents = Extents::stored(table, self.store, own)?;
        new.iter().try_for_each(|partition| extents.admit(partition))?;
        let places = extents.into_added();
        new.iter().try_for_each(|partition| self.put_partition(place, false, partition))?;
        self.put_places(own, places);
        table.partitions += model::count(new);
        Ok(())
    }

    /// Merges the partitions that begin between two times into one for each unit of `key`. As in
    /// StarRocks, the table keeps its expression.
    fn merge(
        &mut self,
        place: Place,
        table: &mut Table,
        key: &PartitionTerm,
        between: Option<&(String, String)>,
    ) -> Result<(), Failure> {
        let (unit, bounds) = longer_unit(table, key)?;
        let time = |text: &String| {
            parse_datetime(text).ok_or_else(|| refusal::invalid(format!("Invalid date '{text}'")))
        };
        let (first, last) = match between {
            Some((first, last)) => (time(first)?, time(last)?),
            None => (i64::MIN, i64::MAX),
        };
        // A date as the last time stands for its whole day.
        let is_date = between.is_some_and(|(_, last)| !last.contains([' ', 'T']));
        let last = if is_date { shift(last, 1, TimeUnit::Day) - 1 } else { last };
        if first > last {
            return Err(Failure::of(errors::INVALID_RANGE, "BETWEEN needs the earlier date first"));
        }
        let from = between.map(|_| keys::span_position(place, &bound(first, &bounds)));
        let own = (place.0, place.1, 0);
        let (mut old, mut periods) = (Vec::new(), BTreeMap::new());
        for (_, partition) in keys::partitions_from(self.store, own, &from.unwrap_or_default()) {
            let Some((lower, upper)) = times(&partition) else { continue };
            if lower > last {
                break;
            }
            let start = floor(lower, unit);
            let end = shift(start, 1, unit);
            if lower >= first && upper <= end && (lower, upper) != (start, end) {
                periods.insert(start, end);
                old.push(partition);
                check_number(table, old.len())?;
            }
        }
        self.take_out(place, table, false, &old)?;
        for (start, end) in periods {
            let [lower, upper] = [start, end].map(|time| {
                vec![PartitionValue::Literal(Literal::String(bound(time, &bounds).to_string()))]
            });
            let item = PartitionItem::One(quorate_sql::Partition {
                name: define::period_name("p", start, unit),
                if_not_exists: false,
                values: quorate_sql::PartitionValues::Range { lower, upper },
                properties: Vec::new(),
            });
            self.add_partition(place, table, false, &item, None)?;
        }
        Ok(())
    }
}

fn check_number(table: &Table, number: usize) -> Result<(), Failure> {
    if number <= CHANGED_MAX {
        return Ok(());
    }
    Err(refusal::invalid(format!(
        "One action changes at most {CHANGED_MAX} partitions of '{}': choose fewer, in several \
         statements",
        table.name
    )))
}

/// Returns the ends of the ranges that partitions cover without a gap, and their rows of values.
fn cover(places: Places) -> (Vec<Vec<u8>>, Vec<Vec<u8>>) {
    let mut ends = Vec::new();
    for (lower, span) in places.spans {
        if ends.pop_if(|last| *last == lower).is_none() {
            ends.push(lower);
        }
        ends.push(span.upper);
    }
    (ends, places.rows.into_keys().collect())
}

/// Returns the unit into which `key` merges partitions, and the type of their bounds.
fn longer_unit(table: &Table, key: &PartitionTerm) -> Result<(TimeUnit, DataType), Failure> {
    let own = table.partitioning.iter().flat_map(|by| &by.keys).flat_map(PartitionTerm::columns);
    let is_same = own.map(fold).eq(key.columns().into_iter().map(fold));
    let (Some(Every { unit: Some(present), .. }), Some(bounds), true) =
        (define::automatic_step(table), define::range_type(table), is_same)
    else {
        let what = "a new PARTITION BY, except to merge the partitions of date_trunc or time_slice";
        return Err(refusal::unsupported(what));
    };
    // The units are ordered from the longest to the shortest.
    let rank = |unit: TimeUnit| TimeUnit::ALL.iter().position(|known| *known == unit);
    match define::step(key).and_then(|every| every.unit) {
        Some(unit @ (TimeUnit::Year | TimeUnit::Month | TimeUnit::Day | TimeUnit::Hour))
            if rank(unit) < rank(present) =>
        {
            Ok((unit, bounds))
        }
        _ => Err(refusal::invalid(format!(
            "Partitions are merged by 'hour', 'day', 'month' or 'year', which must be longer than \
             the table's unit {}",
            present.keyword()
        ))),
    }
}

/// Returns the times at which a partition begins and ends.
fn times(partition: &Partition) -> Option<(i64, i64)> {
    let Extent::Range { lower, upper } = &partition.extent else { return None };
    let time = |bound: &[PartitionValue]| match bound {
        [PartitionValue::Literal(literal)] => parse_datetime(literal.text()?),
        _ => None,
    };
    time(lower).zip(time(upper))
}
