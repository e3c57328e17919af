//! Applies the updates of a commit to the document of a table.

use std::collections::{BTreeMap, BTreeSet};

use super::additions::Additions;
use super::commit::Update;
use super::error::{Error, Result, ensure};
use super::json::Json;
use super::properties::{FORMAT_VERSION, PREVIOUS_MAX, RESERVED, format_version};
use super::requirement::Requirement;
use super::snapshot::{Parents, SnapshotRef};
use super::table::{FORMAT_VERSION_MAX, Numbered, Table, UNPARTITIONED, UNSORTED, without_slash};
use crate::branches;
use crate::random::parse_uuid;

mod dates;
mod files;
mod history;
mod layout;
mod races;
mod restore;
mod reuse;
pub mod table_merge;

pub use restore::Restored;
use reuse::Base;

/// The format version of new tables whose request names none.
pub const FORMAT_VERSION_DEFAULT: u8 = 2;
/// The number of earlier documents that a table remembers, unless a property gives another.
const PREVIOUS_DEFAULT: usize = 100;
/// The lowest such number on a branch of the catalog. A backup may need any of these documents, and
/// engines take those that have left the log for orphans.
const PREVIOUS_ON_BRANCH: usize = 1000;

/// A table that is being changed.
pub(super) struct Change<'a> {
    table: Table<'a>,
    base: Base,
    /// The time of the last change of the partitioning, in milliseconds since 1970.
    partitioned_ms: i64,
    is_changed: bool,
    schemas: Additions,
    specs: Additions,
    orders: Additions,
    /// The numbers of partition fields by column and transform. Filled when a spec is added.
    partition_fields: BTreeMap<(i32, String), i32>,
    /// True if schema, partition specs and sort orders must be checked against each other.
    is_layout_changed: bool,
    /// The new snapshots, with their times.
    new_snapshots: BTreeMap<i64, i64>,
    /// The new snapshots that were the current one for a moment.
    new_currents: Vec<i64>,
    /// The snapshots to which the commit has set a branch or tag so far.
    placed: BTreeSet<i64>,
    /// Snapshots to remove. They are removed together, because a client may send an update for each
    /// of thousands.
    leaving: BTreeSet<i64>,
    /// The snapshots that were removed.
    removed: BTreeSet<i64>,
    parents: Parents,
    /// The branches and tags whose snapshots the requirements of the commit name.
    asserted: BTreeSet<String>,
    /// The other branches and tags that were removed.
    removed_refs: Vec<(String, SnapshotRef)>,
    /// The ids of the encryption keys that were removed.
    removed_keys: BTreeSet<String>,
    /// The properties that got another value.
    new_properties: BTreeMap<String, String>,
    /// True if the table is being created.
    is_new: bool,
    /// The snapshots whose statistics, and whose partition statistics, are removed.
    leaving_statistics: [BTreeSet<i64>; 2],
    /// The snapshots that got statistics.
    described: BTreeSet<i64>,
}

impl<'a> Change<'a> {
    /// Begins to change an existing table that meets the requirements.
    pub(super) fn of(
        mut table: Table<'a>,
        requirements: &[Requirement],
        now_ms: i64,
        partitioned_ms: i64,
    ) -> Self {
        table.last_updated_ms = table.last_updated_ms.max(now_ms);
        let asserted = requirements.iter().filter_map(|requirement| match requirement {
            Requirement::RefSnapshot(name, _) => Some(name.clone()),
            _ => None,
        });
        Self {
            base: Base::of(&table, requirements),
            partitioned_ms,
            table,
            is_changed: false,
            schemas: Additions::default(),
            specs: Additions::default(),
            orders: Additions::default(),
            partition_fields: BTreeMap::new(),
            is_layout_changed: false,
            new_snapshots: BTreeMap::new(),
            new_currents: Vec::new(),
            placed: BTreeSet::new(),
            leaving: BTreeSet::new(),
            removed: BTreeSet::new(),
            parents: Parents::default(),
            asserted: asserted.collect(),
            removed_refs: Vec::new(),
            removed_keys: BTreeSet::new(),
            new_properties: BTreeMap::new(),
            is_new: false,
            leaving_statistics: Default::default(),
            described: BTreeSet::new(),
        }
    }

    /// Begins to create a table.
    pub(super) fn new_table(format_version: Option<i32>, now_ms: i64) -> Result<Self> {
        let version = format_version.unwrap_or(FORMAT_VERSION_DEFAULT.into());
        let table = Table::empty(supported(version)?, now_ms);
        Ok(Self { is_new: true, ..Self::of(table, &[], now_ms, i64::MIN) })
    }

    /// Applies the updates in their order.
    pub(super) fn apply(&mut self, updates: &[Update<'a>]) -> Result<()> {
        updates.iter().try_for_each(|update| self.apply_one(update))
    }

    fn apply_one(&mut self, update: &Update<'a>) -> Result<()> {
        let fields = &update.fields;
        match update.action {
            "assign-uuid" => self.assign_uuid(fields.need("uuid")?),
            "upgrade-format-version" => self.upgrade(fields.need("format-version")?),
            "add-schema" => self.add_schema(fields.need_raw("schema")?),
            "set-current-schema" => self.set_current_schema(fields.need("schema-id")?),
            "remove-schemas" => self.remove_schemas(&fields.need("schema-ids")?),
            "add-spec" => self.add_spec(fields.need_raw("spec")?),
            "set-default-spec" => self.set_default_spec(fields.need("spec-id")?),
            "remove-partition-specs" => self.remove_specs(&fields.need("spec-ids")?),
            "add-sort-order" => self.add_sort_order(fields.need_raw("sort-order")?),
            "set-default-sort-order" => self.set_default_sort_order(fields.need("sort-order-id")?),
            "add-snapshot" => self.add_snapshot(update.snapshot()?),
            "set-snapshot-ref" => self.set_ref(fields.need("ref-name")?, fields),
            "remove-snapshots" => {
                self.leaving.extend(fields.need::<Vec<i64>>("snapshot-ids")?);
                Ok(())
            }
            "remove-snapshot-ref" => {
                self.remove_ref(&fields.need::<String>("ref-name")?);
                Ok(())
            }
            "set-location" => self.set_location(&fields.need::<String>("location")?),
            "set-properties" => self.set_properties(update.properties()?),
            "remove-properties" => {
                for name in update.removals()? {
                    self.is_changed |= self.table.properties.remove(&name).is_some();
                }
                Ok(())
            }
            "set-statistics" => self.set_statistics(0, fields.need_raw("statistics")?),
            "set-partition-statistics" => {
                self.set_statistics(1, fields.need_raw("partition-statistics")?)
            }
            "remove-statistics" => self.remove_statistics(0, fields.need("snapshot-id")?),
            "remove-partition-statistics" => self.remove_statistics(1, fields.need("snapshot-id")?),
            "add-encryption-key" => self.add_key(fields.need_raw("encryption-key")?),
            "remove-encryption-key" => {
                self.remove_key(&fields.need::<String>("key-id")?);
                Ok(())
            }
            _ => update.misplaced("table"),
        }
    }

    /// Sets properties. `format-version` upgrades the table. The other reserved ones are left out
    /// of a new table, because they come with the definition that Spark shows of another one.
    pub(super) fn set_properties(&mut self, properties: BTreeMap<String, String>) -> Result<()> {
        if let Some(version) = format_version(&properties)? {
            self.upgrade(version.into())?;
            self.is_changed |= self.table.properties.remove(FORMAT_VERSION).is_some();
        }
        for (name, value) in properties {
            if RESERVED.contains(&name.as_str()) {
                ensure(self.is_new || name == FORMAT_VERSION, || {
                    format!(
                        "Cannot set the property {name}: it is reserved for a fact of the table"
                    )
                })?;
                continue;
            }
            self.is_changed = true;
            if self.table.properties.insert(name.clone(), value.clone()).as_ref() != Some(&value) {
                self.new_properties.insert(name, value);
            }
        }
        Ok(())
    }

    /// Gives a UUID to a table that has none. It can never change, because clients recognise the
    /// table by it.
    fn assign_uuid(&mut self, uuid: String) -> Result<()> {
        let old = self.table.uuid.as_ref();
        if old.is_some_and(|old| old.eq_ignore_ascii_case(&uuid)) {
            return Ok(());
        }
        ensure(old.is_none(), || "Cannot reassign uuid".to_owned())?;
        ensure(parse_uuid(&uuid).is_some(), || "Cannot set uuid: it is no UUID".to_owned())?;
        self.table.uuid = Some(uuid);
        self.is_changed = true;
        Ok(())
    }

    fn upgrade(&mut self, version: i32) -> Result<()> {
        let old = self.table.format_version;
        ensure(version <= FORMAT_VERSION_MAX.into(), || {
            format!(
                "Cannot upgrade table to unsupported format version: v{version} \
                 (supported: v{FORMAT_VERSION_MAX})"
            )
        })?;
        ensure(version >= old.into(), || format!("Cannot downgrade v{old} table to v{version}"))?;
        self.is_changed |= version > old.into();
        self.table.format_version = supported(version)?;
        Ok(())
    }

    fn set_location(&mut self, location: &str) -> Result<()> {
        let location = without_slash(location);
        ensure(!location.is_empty(), || "Cannot set location to an empty text".to_owned())?;
        self.is_changed |= self.table.location != location;
        self.table.location = location;
        Ok(())
    }

    /// Ends the change of a table. `previous_ms` and `previous` are time and location of the
    /// document that the new one replaces. Returns `None` if nothing was changed.
    pub(super) fn finish(mut self, previous_ms: i64, previous: &str) -> Result<Option<Table<'a>>> {
        self.check_reuse()?;
        self.finish_lists()?;
        if !self.is_changed {
            return Ok(None);
        }
        let limit = self.table.properties.get(PREVIOUS_MAX).and_then(|limit| limit.parse().ok());
        let limit = limit.map(|limit: i32| usize::try_from(limit).unwrap_or(0));
        let least = if branches::is_within(&self.table.location) { PREVIOUS_ON_BRANCH } else { 1 };
        let log = &mut self.table.metadata_log;
        log.push(super::table::log_entry(previous_ms, previous).into());
        let excess = log.len().saturating_sub(limit.unwrap_or(PREVIOUS_DEFAULT).max(least));
        log.drain(..excess);
        self.checked().map(Some)
    }

    /// Ends the creation of a table, with defaults for everything that the updates did not set.
    pub(super) fn finish_new(mut self, location: &str, uuid: &str) -> Result<Table<'a>> {
        self.finish_lists()?;
        let table = &mut self.table;
        ensure(!table.schemas.is_empty(), || "Cannot create a table without a schema".to_owned())?;
        if table.partition_specs.is_empty() {
            let json = Json::Borrowed(UNPARTITIONED);
            table.partition_specs.push(Numbered { id: 0, json });
        }
        if table.sort_orders.is_empty() {
            let json = Json::Borrowed(UNSORTED);
            table.sort_orders.push(Numbered { id: 0, json });
        }
        if table.location.is_empty() {
            table.location = without_slash(location);
        }
        table.uuid.get_or_insert_with(|| uuid.to_owned());
        self.is_layout_changed = true;
        self.checked()
    }

    /// Removes what updates have marked.
    fn finish_lists(&mut self) -> Result<()> {
        self.finish_history();
        self.check_removals()?;
        self.check_ancestry()?;
        self.finish_statistics()?;
        self.is_changed |= self.schemas.finish(&mut self.table.schemas);
        if !self.specs.leaving().is_empty() && self.may_remove_specs()? {
            self.is_changed |= self.specs.finish(&mut self.table.partition_specs);
        }
        Ok(())
    }

    fn checked(self) -> Result<Table<'a>> {
        let table = self.table;
        ensure(table.uuid.is_some() || table.format_version == 1, || {
            format!("UUID is required in format v{}", table.format_version)
        })?;
        if self.is_layout_changed {
            table.check_layout(&self.specs.new, &self.orders.new)?;
        }
        table.check_properties(&self.new_properties)?;
        Ok(table)
    }
}

/// Returns the version as a small number. Fails if this program does not know it.
pub(super) fn supported(version: i32) -> Result<u8> {
    let known = u8::try_from(version).ok().filter(|v| (1..=FORMAT_VERSION_MAX).contains(v));
    known.ok_or_else(|| {
        Error::Invalid(format!(
            "Unsupported format version: v{version} (supported: v{FORMAT_VERSION_MAX})"
        ))
    })
}
