//! The parts of a table's document that a commit replaces. With them, the newest document shows the
//! table as it was.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::{codec, versioned};

use super::error::{Error, Result, ensure};
use super::holds::is_reserved;
use super::json::{Object, Output};
use super::snapshot::{MAIN, SnapshotRef};
use super::table::{Numbered, Table, find};
use crate::shared::times::{Dated, Redating};

/// The size of the earlier properties in a command, in bytes. The longest values are left out.
const PROPERTIES_BYTES_MAX: usize = 256 << 10;

/// The values of a table before a commit.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Earlier {
    /// The heads.
    pub heads: Heads,
    /// The branches and tags, if the commit does more with them than to move `main`.
    pub refs: Option<Refs>,
    /// The properties, if the commit changes any.
    pub properties: Option<Values>,
    /// If the commit removes something: the version of the tags and the retention that allowed it.
    pub allowed_by: Option<u64>,
}
codec!(struct Earlier { heads, refs, properties, allowed_by });

/// The current snapshot and the counters of a table. Most commits change one of them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Heads {
    /// The current snapshot.
    pub current: Option<i64>,
    /// The schema in use, and the highest id of a schema.
    pub schema: (i64, i64),
    /// The same for partition specs.
    pub spec: (i64, i64),
    /// The same for sort orders.
    pub order: (i64, i64),
    /// The last ids of columns and of partition fields.
    pub fields: (i64, i64),
    /// The last sequence number and the next row id.
    pub numbers: (i64, i64),
    /// The time of the last change, in milliseconds since 1970.
    pub updated_ms: i64,
    /// The last entry of the snapshot log.
    pub logged: Option<(i64, i64)>,
}
versioned!(struct Heads { 1 = {
    current, schema, spec, order, fields, numbers, updated_ms, logged,
} });

/// The branches and tags of a table by name, as JSON. The snapshot of `main` is in [`Heads`].
pub type Refs = BTreeMap<String, String>;
/// The properties of a table. A value that was too long for a command is `None`.
pub type Values = BTreeMap<String, Option<String>>;

/// Returns the snapshots of the branches and tags other than `main`.
pub fn snapshots_of(refs: &Refs) -> impl Iterator<Item = i64> {
    let others = refs.iter().filter(|(name, _)| *name != MAIN);
    others.filter_map(|(_, json)| Object::parse(json).ok()?.need("snapshot-id").ok())
}

impl Earlier {
    /// Returns what `new` changes of `old`.
    pub fn of(old: &Table<'_>, new: &Table<'_>) -> Self {
        Self {
            heads: old.heads(),
            refs: Some(old.own_refs()).filter(|refs| *refs != new.own_refs()),
            properties: (old.properties != new.properties).then(|| values(&old.properties)),
            allowed_by: None,
        }
    }
}

fn values(properties: &BTreeMap<String, String>) -> Values {
    let mut all: Vec<_> = properties.iter().collect();
    all.sort_by_key(|(_, value)| value.len());
    let mut bytes = 0;
    let fitting = all.into_iter().map(|(name, value)| {
        bytes += value.len();
        (name.clone(), (bytes <= PROPERTIES_BYTES_MAX).then(|| value.clone()))
    });
    fitting.collect()
}

impl Table<'_> {
    /// Returns the heads.
    pub fn heads(&self) -> Heads {
        let ids = |used: i32, all: &[Numbered<'_>]| {
            (used.into(), all.iter().map(|one| one.id).max().unwrap_or(used).into())
        };
        Heads {
            current: self.current_snapshot_id,
            schema: ids(self.current_schema_id, &self.schemas),
            spec: ids(self.default_spec_id, &self.partition_specs),
            order: ids(self.default_sort_order_id, &self.sort_orders),
            fields: (self.last_column_id.into(), self.last_partition_id.into()),
            numbers: (self.last_sequence_number, self.next_row_id),
            updated_ms: self.last_updated_ms,
            logged: self.snapshot_log.last().copied(),
        }
    }

    /// Returns the branches and tags that clients have made.
    pub fn own_refs(&self) -> Refs {
        let own = self.refs.iter().filter(|(name, _)| !is_reserved(name));
        let json = |(name, found): (&String, &SnapshotRef)| {
            let (mut found, mut out) = (found.clone(), Output::default());
            if name == MAIN {
                found.snapshot_id = 0;
            }
            found.write(&mut out);
            (name.clone(), out.finish())
        };
        own.map(json).collect()
    }

    /// Returns the table with earlier values, and without what came after them. `None` stands for
    /// the present values. The result must not be stored, because its counters went back.
    ///
    /// # Errors
    /// Fails if the document lacks a snapshot, schema, partition spec or sort order of that time.
    pub fn rewound(
        mut self,
        heads: &Heads,
        refs: Option<Refs>,
        values: Option<Values>,
    ) -> Result<Self> {
        let refs = refs.unwrap_or_else(|| self.own_refs());
        self.refs.clear();
        for (name, json) in refs {
            let mut found = SnapshotRef::parse(&Object::parse(&json)?)?;
            if name == MAIN {
                let Some(current) = heads.current else { continue };
                found.snapshot_id = current;
            }
            self.refs.insert(name, found);
        }
        if let Some(values) = values {
            let mut present = std::mem::take(&mut self.properties);
            let known = values.into_iter().filter_map(|(name, value)| {
                value.or_else(|| present.remove(&name)).map(|value| (name, value))
            });
            self.properties = known.collect();
        }
        self.current_schema_id = cut(&mut self.schemas, heads.schema, "schema")?;
        self.default_spec_id = cut(&mut self.partition_specs, heads.spec, "partition spec")?;
        self.default_sort_order_id = cut(&mut self.sort_orders, heads.order, "sort order")?;
        self.last_column_id = small(heads.fields.0)?;
        self.last_partition_id = small(heads.fields.1)?;
        (self.last_sequence_number, self.next_row_id) = heads.numbers;
        (self.current_snapshot_id, self.last_updated_ms) = (heads.current, heads.updated_ms);
        self.metadata_log.clear();
        self.cut_snapshots(heads.logged)?;
        Ok(self)
    }

    /// Removes the snapshots that were added after all those of branches and tags, and the entries
    /// of the snapshot log after `logged`.
    fn cut_snapshots(&mut self, logged: Option<(i64, i64)>) -> Result<()> {
        let heads = self.refs.values().map(|found| found.snapshot_id);
        let heads: BTreeSet<_> = heads.chain(self.current_snapshot_id).collect();
        let last = self.snapshots.iter().rposition(|snapshot| heads.contains(&snapshot.id));
        self.snapshots.truncate(last.map_or(0, |at| at + 1));
        let ids: BTreeSet<_> = self.snapshots.iter().map(|snapshot| snapshot.id).collect();
        for id in heads {
            ensure(ids.contains(&id), || format!("Cannot find snapshot with id {id}"))?;
        }
        match self.snapshot_log.iter().position(|entry| Some(*entry) == logged) {
            Some(at) => self.snapshot_log.truncate(at + 1),
            None => self.snapshot_log = logged.into_iter().collect(),
        }
        self.close_log(&ids);
        self.statistics.retain(|(id, _)| ids.contains(id));
        self.partition_statistics.retain(|(id, _)| ids.contains(id));
        Ok(())
    }

    /// Lets the snapshot log begin after its last entry for a snapshot that is not among `ids`.
    pub(super) fn close_log(&mut self, ids: &BTreeSet<i64>) {
        if let Some(gap) = self.snapshot_log.iter().rposition(|(_, id)| !ids.contains(id)) {
            self.snapshot_log.drain(..=gap);
        }
    }
}

/// Removes the items after the `last` one, and returns the id of the `used` one.
fn cut(items: &mut Vec<Numbered<'_>>, (used, last): (i64, i64), what: &str) -> Result<i32> {
    items.retain(|item| i64::from(item.id) <= last);
    let used = small(used)?;
    find(items, used, what).map(|_| used)
}

fn small(id: i64) -> Result<i32> {
    i32::try_from(id).map_err(|_| Error::Invalid(format!("Invalid id: {id}")))
}

impl Dated for Heads {
    fn redate(&mut self, to: Redating) {
        self.updated_ms.redate(to);
        self.logged.iter_mut().for_each(|(time_ms, _)| time_ms.redate(to));
    }
}
