//! Defines partitions: their keys and extents. Checks that they do not overlap.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound as Bounds;

use quorate_guest::{Failure, ReadStore, errors};
use quorate_sql::{
    DataType, Distribution, Every, Literal, PartitionItem, PartitionMethod, PartitionTerm,
    PartitionValue, PartitionValues,
};

use super::Origin;
use super::every;
use crate::keys::{self, PARTITIONS, ROWS, SPANS};
use crate::model::{Extent, Partition, Span, Table};
use crate::scalar::{Edge, Scalar, pack_edge, pack_value};
use crate::shared::keys::Tail;
use crate::shared::names::fold;
use crate::shared::refusal;

/// The maximum number of partitions of a table, as in StarRocks (`max_partition_number_per_table`).
const PARTITIONS_MAX: usize = 100_000;

/// The ranges and values of partitions. The encoded bytes sort in the same order as the values.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Places {
    /// The ranges, by their lower bound.
    pub spans: BTreeMap<Vec<u8>, Span>,
    /// The rows of values, each with the lower-case name of its partition.
    pub rows: BTreeMap<Vec<u8>, String>,
}

/// A bound of a range, with one value per partition key.
#[derive(Clone)]
struct Bound {
    /// The encoded bound, which sorts in the order of the bounds.
    bytes: Vec<u8>,
    /// The normalised values.
    shown: Vec<PartitionValue>,
}

impl Bound {
    fn new(edges: &[Edge]) -> Self {
        let mut bytes = Vec::with_capacity(17 * edges.len());
        edges.iter().for_each(|edge| pack_edge(edge, &mut bytes));
        Self { bytes, shown: edges.iter().map(Edge::normal).collect() }
    }
}

/// The extents of a table's partitions, to which new ones can be added.
///
/// For an existing table, only the neighbours of a new partition are read from the store.
pub struct Extents<'a> {
    table: &'a Table,
    types: Vec<DataType>,
    /// The store and the prefix of the table's keys: database, table, temporary.
    stored: Option<(&'a dyn ReadStore, (u64, u64, u8))>,
    /// True for ranges, false for lists. `None` if the table is partitioned by an expression and
    /// has no partitions yet.
    ranged: Option<bool>,
    /// The lower-case names of the added partitions.
    names: BTreeSet<String>,
    /// The ranges and values of the added partitions.
    added: Places,
    /// The values of the added upper bounds, by their encoding. If a range without a lower bound
    /// begins at one of them, these values become its lower bound.
    uppers: BTreeMap<Vec<u8>, Vec<PartitionValue>>,
}

impl<'a> Extents<'a> {
    /// Creates the extents of a table without partitions.
    ///
    /// # Errors
    /// Fails if the table is not partitioned.
    pub fn new(table: &'a Table) -> Result<Self, Failure> {
        let Some(partitioning) = &table.partitioning else {
            return Err(refusal::not_partitioned(&table.name));
        };
        Ok(Self {
            table,
            types: partitioning.keys.iter().map(|key| key_type(key, table)).collect(),
            stored: None,
            ranged: match partitioning.method {
                PartitionMethod::Range => Some(true),
                PartitionMethod::List => Some(false),
                PartitionMethod::Expression => None,
            },
            names: BTreeSet::new(),
            added: Places::default(),
            uppers: BTreeMap::new(),
        })
    }

    /// Creates the extents of a stored table.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn stored(
        table: &'a Table,
        store: &'a dyn ReadStore,
        place: (u64, u64, u8),
    ) -> Result<Self, Failure> {
        let mut extents = Self::new(table)?;
        extents.stored = Some((store, place));
        if extents.ranged.is_none() {
            let ranged = SPANS.scan_prefix(store, &place).next().map(|_| true);
            extents.ranged =
                ranged.or_else(|| ROWS.scan_prefix(store, &place).next().map(|_| false));
        }
        Ok(extents)
    }

    /// Returns the ranges and values of existing partitions. Does not check whether they overlap.
    ///
    /// # Errors
    /// Fails if the table is not partitioned, or if an extent does not fit the table after all.
    pub fn places(table: &Table, partitions: &[Partition]) -> Result<Places, Failure> {
        let extents = Extents::new(table)?;
        let mut places = Places::default();
        for partition in partitions {
            let name = fold(&partition.name);
            match &partition.extent {
                Extent::All => {}
                Extent::Range { lower, upper } => {
                    let span = Span { upper: extents.bound(upper)?.bytes, name };
                    places.spans.insert(extents.bound(lower)?.bytes, span);
                }
                Extent::In(rows) => {
                    for row in rows {
                        let (bytes, _) = extents.row(&partition.name, row)?;
                        places.rows.insert(bytes, name.clone());
                    }
                }
            }
        }
        Ok(places)
    }

    /// Returns the ranges and values of the added partitions.
    pub fn into_added(self) -> Places {
        self.added
    }

    /// Adds the partitions that `item` defines, and returns only the new ones. An existing one is
    /// skipped if the statement says `IF NOT EXISTS`.
    ///
    /// # Errors
    /// Fails if a name is in use, if extents overlap, if values do not fit the key, or if there are
    /// too many partitions.
    pub fn add(
        &mut self,
        item: &PartitionItem,
        distribution: Option<&Distribution>,
        origin: &mut Origin,
    ) -> Result<Vec<Partition>, Failure> {
        let buckets = distribution.and_then(|distribution| distribution.buckets);
        let mut made = Vec::new();
        match item {
            PartitionItem::One(partition) => {
                let folded = fold(&partition.name);
                let exists = self.names.contains(&folded) || self.is_stored(&folded);
                if partition.if_not_exists && exists {
                    return Ok(made);
                }
                self.claim(&partition.name)?;
                super::check_properties(&partition.properties)?;
                made.push(Partition {
                    id: origin.id(),
                    extent: self.extent(&partition.name, &partition.values)?,
                    name: partition.name.clone(),
                    buckets,
                    properties: super::sorted(&partition.properties),
                    created: origin.stamp,
                });
            }
            PartitionItem::Batch { start, end, every } => {
                let (start, batch) = self.batch(start, end, *every)?;
                let last = batch.last().map_or(&start, |(_, upper)| upper);
                // Usually no stored range overlaps the batch, and one read proves that.
                let free = self.stored_before(&last.bytes).is_none_or(|s| s.upper <= start.bytes);
                // No range can begin between the ranges of a batch, so only the last upper bound is
                // recorded.
                self.uppers.insert(last.bytes.clone(), last.shown.clone());
                let mut lower = start;
                made.reserve(batch.len());
                for (name, upper) in batch {
                    self.claim(&name)?;
                    self.check_kind(&name, true)?;
                    let extent = self.insert_range(&name, Some(lower), upper.clone(), free)?;
                    lower = upper;
                    made.push(Partition {
                        id: origin.id(),
                        extent,
                        name,
                        buckets,
                        properties: Vec::new(),
                        created: origin.stamp,
                    });
                }
            }
        }
        Ok(made)
    }

    /// Adds the name and extent of a partition that exists already.
    ///
    /// # Errors
    /// Fails if the name is in use, or if the extent overlaps another one.
    pub fn admit(&mut self, partition: &Partition) -> Result<(), Failure> {
        let values = match partition.extent.clone() {
            Extent::All => return Err(refusal::duplicate_partition(&partition.name)),
            Extent::Range { lower, upper } => PartitionValues::Range { lower, upper },
            Extent::In(rows) => PartitionValues::In(rows),
        };
        self.claim(&partition.name)?;
        self.extent(&partition.name, &values).map(drop)
    }

    /// Returns whether the stored table has a partition with this lower-case name.
    fn is_stored(&self, folded: &str) -> bool {
        self.stored.is_some_and(|(store, (database, table, temporary))| {
            PARTITIONS.contains(store, &(database, table, temporary, folded.to_owned()))
        })
    }

    /// Reserves a name for a new partition. Fails if the name is in use or the table has too many
    /// partitions.
    fn claim(&mut self, name: &str) -> Result<(), Failure> {
        let stored = if self.stored.is_some() { self.table.partitions as usize } else { 0 };
        if stored + self.names.len() >= PARTITIONS_MAX {
            return Err(refusal::too_many_partitions(&self.table.name, PARTITIONS_MAX));
        }
        let folded = fold(name);
        if self.is_stored(&folded) || !self.names.insert(folded) {
            return Err(refusal::duplicate_partition(name));
        }
        Ok(())
    }

    /// Checks that a table does not mix ranges and lists.
    fn check_kind(&mut self, name: &str, ranged: bool) -> Result<(), Failure> {
        if *self.ranged.get_or_insert(ranged) == ranged {
            return Ok(());
        }
        let wanted = if ranged { "VALUES IN" } else { "VALUES LESS THAN or VALUES [..)" };
        Err(refusal::invalid(format!("Partition {name} needs {wanted}")))
    }

    /// Returns the normalised extent. Fails if it overlaps another one.
    fn extent(&mut self, name: &str, values: &PartitionValues) -> Result<Extent, Failure> {
        self.check_kind(name, !matches!(values, PartitionValues::In(_)))?;
        let (lower, upper) = match values {
            PartitionValues::In(rows) => return self.insert_rows(name, rows).map(Extent::In),
            PartitionValues::LessThan(upper) => (None, self.bound(upper)?),
            PartitionValues::Range { lower, upper } => {
                (Some(self.bound(lower)?), self.bound(upper)?)
            }
        };
        self.uppers.insert(upper.bytes.clone(), upper.shown.clone());
        self.insert_range(name, lower, upper, false)
    }

    /// Returns the stored range with the highest lower bound below `upper`.
    fn stored_before(&self, upper: &[u8]) -> Option<Span> {
        let (store, place) = self.stored?;
        keys::span_before(store, place, upper)
    }

    /// Adds a range. Without a lower bound, it begins at the end of the previous range. `free` is
    /// true if no stored range can overlap it.
    fn insert_range(
        &mut self,
        name: &str,
        lower: Option<Bound>,
        upper: Bound,
        free: bool,
    ) -> Result<Extent, Failure> {
        // Only the range with the highest lower bound below `upper` can overlap, because earlier
        // ranges end before it begins.
        let below = (Bounds::Unbounded, Bounds::Excluded(&upper.bytes[..]));
        let added = self.added.spans.range::<[u8], _>(below).next_back();
        let stored = if free { None } else { self.stored_before(&upper.bytes) };
        let ends = [added.map(|(_, span)| &span.upper), stored.as_ref().map(|span| &span.upper)];
        let end = ends.into_iter().flatten().max().cloned();
        let lower = match (lower, &end) {
            (Some(lower), _) => lower,
            (None, None) => {
                let least = self.types.iter().map(|t| Edge::Value(Scalar::min(t)));
                Bound::new(&least.collect::<Vec<_>>())
            }
            (None, Some(end)) => {
                let shown = match (self.uppers.get(end), &stored) {
                    (Some(shown), _) => Some(shown.clone()),
                    (None, Some(span)) => self.stored_upper(&span.name),
                    (None, None) => None,
                };
                Bound { bytes: end.clone(), shown: shown.unwrap_or_default() }
            }
        };
        if lower.bytes >= upper.bytes {
            let message = format!("Range of partition {name} is empty or out of order");
            return Err(Failure::of(errors::INVALID_RANGE, message));
        }
        if end.is_some_and(|end| end > lower.bytes) {
            let message = format!("Range of partition {name} is intersected with another");
            return Err(Failure::of(errors::INVALID_RANGE, message));
        }
        self.added.spans.insert(lower.bytes, Span { upper: upper.bytes, name: fold(name) });
        Ok(Extent::Range { lower: lower.shown, upper: upper.shown })
    }

    /// Returns the normalised upper bound of the stored partition with this lower-case name.
    fn stored_upper(&self, folded: &str) -> Option<Vec<PartitionValue>> {
        let (store, (database, table, temporary)) = self.stored?;
        let key = (database, table, temporary, folded.to_owned());
        match PARTITIONS.get(store, &key)?.extent {
            Extent::Range { upper, .. } => Some(upper),
            Extent::All | Extent::In(_) => None,
        }
    }

    fn insert_rows(
        &mut self,
        name: &str,
        rows: &[Vec<Literal>],
    ) -> Result<Vec<Vec<Literal>>, Failure> {
        let mut normal = Vec::with_capacity(rows.len());
        for row in rows {
            let (bytes, shown) = self.row(name, row)?;
            let is_stored = |(store, (database, table, temporary)): (&dyn ReadStore, _)| {
                ROWS.contains(store, &(database, table, temporary, Tail(bytes.clone())))
            };
            if self.added.rows.contains_key(&bytes) || self.stored.is_some_and(is_stored) {
                let message = "Multiple definition of same constant in list partitioning";
                return Err(Failure::of(errors::DUPLICATE_LIST_VALUE, message));
            }
            self.added.rows.insert(bytes, fold(name));
            normal.push(shown);
        }
        Ok(normal)
    }

    /// Returns a row of values, encoded as unique bytes and normalised.
    fn row(&self, name: &str, row: &[Literal]) -> Result<(Vec<u8>, Vec<Literal>), Failure> {
        if row.len() != self.types.len() {
            return Err(self.wrong_width(name, row.len()));
        }
        let (mut bytes, mut shown) = (Vec::new(), Vec::with_capacity(row.len()));
        for (literal, data_type) in row.iter().zip(&self.types) {
            let value = match literal.text() {
                None => None,
                Some(text) => match Scalar::parse(text, data_type) {
                    Some(scalar) => Some(scalar),
                    None => return Err(wrong_value(text, data_type)),
                },
            };
            pack_value(value.as_ref(), &mut bytes);
            shown.push(value.map_or(Literal::Null, |scalar| Literal::String(scalar.to_string())));
        }
        Ok((bytes, shown))
    }

    /// Returns a bound with one value per partition key. Missing values are the least values of
    /// their types.
    fn bound(&self, values: &[PartitionValue]) -> Result<Bound, Failure> {
        if values.len() > self.types.len() {
            return Err(self.wrong_width("of that bound", values.len()));
        }
        let mut edges = Vec::with_capacity(self.types.len());
        for (at, data_type) in self.types.iter().enumerate() {
            edges.push(match values.get(at) {
                None => Edge::Value(Scalar::min(data_type)),
                Some(value) => match Edge::parse(value, data_type) {
                    Some(edge) => edge,
                    None => {
                        let PartitionValue::Literal(literal) = value else { continue };
                        return Err(wrong_value(literal.text().unwrap_or("NULL"), data_type));
                    }
                },
            });
        }
        Ok(Bound::new(&edges))
    }

    fn wrong_width(&self, name: &str, width: usize) -> Failure {
        let message = format!(
            "Partition {name} has {width} values, the key of table {} has {} columns",
            self.table.name,
            self.types.len()
        );
        refusal::invalid(message)
    }

    /// Returns the start of a `START .. END .. EVERY` batch, and the names and upper bounds of its
    /// ranges.
    fn batch(
        &self,
        start: &Literal,
        end: &Literal,
        every: Every,
    ) -> Result<(Bound, Vec<(String, Bound)>), Failure> {
        let (start, ranges) = every::batch(self.table, &self.types, [start, end], every)?;
        let bound = |scalar: Scalar| Bound::new(&[Edge::Value(scalar)]);
        Ok((bound(start), ranges.into_iter().map(|(name, upper)| (name, bound(upper))).collect()))
    }

    /// Returns the names that a batch gives to its partitions.
    ///
    /// # Errors
    /// Fails if the batch does not fit the table.
    pub fn batch_names(
        &self,
        start: &Literal,
        end: &Literal,
        every: Every,
    ) -> Result<Vec<String>, Failure> {
        let (_, ranges) = every::batch(self.table, &self.types, [start, end], every)?;
        Ok(ranges.into_iter().map(|(name, _)| name).collect())
    }
}

/// Returns the error for a text that is no value of a partition key.
pub(super) fn wrong_value(text: &str, data_type: &DataType) -> Failure {
    refusal::invalid(format!("Invalid partition value '{text}' for type {data_type}"))
}

/// Creates the only partition of an unpartitioned table. It has the name of the table.
pub(super) fn only(table: &Table, origin: &mut Origin) -> Partition {
    Partition {
        id: origin.id(),
        name: table.name.clone(),
        extent: Extent::All,
        buckets: None,
        properties: Vec::new(),
        created: origin.stamp,
    }
}

/// Returns the type of a partition key's values.
pub fn key_type(key: &PartitionTerm, table: &Table) -> DataType {
    if let PartitionTerm::Call { function, .. } = key {
        match function.to_ascii_lowercase().as_str() {
            "str2date" => return DataType::Date,
            "from_unixtime" | "from_unixtime_ms" => return DataType::Datetime,
            // These functions return the type of their column.
            "date_trunc" | "time_slice" => {}
            _ => return DataType::STRING,
        }
    }
    let column = key.columns().first().and_then(|name| table.column(name));
    column.map_or(DataType::STRING, |column| column.data_type.clone())
}

/// Renames a column in a partition key. Case does not matter.
pub(super) fn rename(key: &mut PartitionTerm, from: &str, to: &str) {
    match key {
        PartitionTerm::Column(name) if name.eq_ignore_ascii_case(from) => to.clone_into(name),
        PartitionTerm::Call { arguments, .. } => {
            arguments.iter_mut().for_each(|argument| rename(argument, from, to));
        }
        _ => {}
    }
}
