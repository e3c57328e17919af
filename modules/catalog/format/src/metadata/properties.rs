//! The standard properties of tables and views that the catalog follows or checks.

use std::collections::{BTreeMap, BTreeSet};

use super::change::supported;
use super::error::{Error, Result, ensure, invalid};
use super::mapping::{MAPPING, Mapping};
use super::schema::{Index, Schema};
use super::table::Table;
use crate::maintenance::resembled;

mod client_settings;
mod values;

pub use client_settings::is_client_setting;
pub use values::check_value;

type Properties = BTreeMap<String, String>;

/// The property that chooses the version of the format. It is not stored.
pub const FORMAT_VERSION: &str = "format-version";
/// The properties that are facts about the table. They are never stored as properties.
pub const RESERVED: [&str; 9] = [
    FORMAT_VERSION,
    "uuid",
    "snapshot-count",
    "current-snapshot-summary",
    "current-snapshot-id",
    "current-snapshot-timestamp-ms",
    "current-schema",
    "default-partition-spec",
    "default-sort-order",
];
/// The property that holds the comment of a table or view.
pub const COMMENT: &str = "comment";
/// The property with the folder for metadata files.
pub const METADATA_PATH: &str = "write.metadata.path";
/// The properties that name other folders for the files of a table.
pub const PATHS: [&str; 4] =
    ["write.data.path", METADATA_PATH, "write.object-storage.path", "write.folder-storage.path"];
/// The property with the number of earlier documents that a table remembers.
pub(super) const PREVIOUS_MAX: &str = "write.metadata.previous-versions-max";
/// The property that switches the check of appends off.
pub const CHECK_APPENDS: &str = "commit.check-appends";
/// The property that switches the merging of appends on.
pub const MERGE_APPENDS: &str = "commit.merge-appends";
/// The property with the number of times that an engine repeats a commit after a conflict.
pub const RETRIES: &str = "commit.retry.num-retries";
/// The property that says in an answer that [`RETRIES`] is a default of the catalog. It is never
/// stored.
pub const DEFAULT_RETRIES: &str = "quorate.default-retries";
/// The condition for new rows, and its maximum length in characters.
pub const ROW_CONDITION: &str = "rule.rows";
pub(crate) const CONDITION_CHARS_MAX: usize = 2000;
/// The property that says whether files of the table may be deleted.
pub const GC: &str = "gc.enabled";
/// The property that has the documents deleted which a table no longer remembers.
pub(crate) const DELETE_AFTER_COMMIT: &str = "write.metadata.delete-after-commit.enabled";
/// The property with the compression of metadata files.
const CODEC: &str = "write.metadata.compression-codec";
/// Properties that need format version 3.
const ENCRYPTION: [&str; 2] = ["encryption.key-id", "encryption.data-key-length"];
/// The beginning of the properties that say which statistics the files have for a column.
pub const COLUMN_METRICS: &str = "write.metadata.metrics.column.";
/// The beginnings of the properties whose names end with a column.
pub const OF_COLUMN: [&str; 5] = [
    COLUMN_METRICS,
    "write.parquet.bloom-filter-enabled.column.",
    "write.parquet.bloom-filter-fpp.column.",
    "write.parquet.bloom-filter-ndv.column.",
    "write.parquet.stats-enabled.column.",
];
/// The properties whose values are columns, separated by commas.
pub const COLUMN_LISTS: [&str; 2] = ["write.orc.bloom.filter.columns", "orc.bloom.filter.columns"];

/// Returns a flag as Iceberg's Java library reads it: each value but `true` is false.
fn flag(properties: &Properties, name: &str) -> Option<bool> {
    properties.get(name).map(|value| value.eq_ignore_ascii_case("true"))
}

/// Returns the properties of a request without the default that its client has copied from an
/// answer.
pub(super) fn without_default_retries(mut properties: Properties) -> Properties {
    let is_copied = properties.remove(DEFAULT_RETRIES).is_some();
    if is_copied && properties.get(RETRIES).is_some_and(|retries| retries == "0") {
        properties.remove(RETRIES);
    }
    properties
}

/// Returns whether files of a table may be deleted. If not, other tables may need them.
pub fn may_delete_files(properties: &Properties) -> bool {
    flag(properties, GC).unwrap_or(true)
}

/// Returns whether a commit deletes the documents that leave the metadata log.
pub fn deletes_old_documents(properties: &Properties) -> bool {
    flag(properties, DELETE_AFTER_COMMIT) == Some(true) && may_delete_files(properties)
}

/// Returns whether a property has a say in the encryption of a table's files. In a table without a
/// key, a name such as `encryption.algorithm` is only somebody's note.
pub fn governs_encryption(name: &str, properties: &Properties) -> bool {
    let is_encrypted = ENCRYPTION.iter().any(|setting| properties.contains_key(*setting));
    ENCRYPTION.contains(&name) || (is_encrypted && name.starts_with("encryption."))
}

/// Returns whether new documents are compressed with gzip.
pub fn is_compressed(properties: &Properties) -> bool {
    properties.get(CODEC).is_some_and(|codec| codec.eq_ignore_ascii_case("gzip"))
}

/// Returns whether the state needs a property, however many others a table has.
pub fn is_essential(name: &str) -> bool {
    ["rule.", "maintenance", "history.expire."].iter().any(|start| name.starts_with(start))
        || name == COMMENT
        || is_setting(name)
        || resembled(name).is_some()
}

/// Returns whether a property is one of the few guards that the catalog reads by their names.
pub(super) fn is_setting(name: &str) -> bool {
    [GC, PREVIOUS_MAX, DELETE_AFTER_COMMIT].contains(&name)
        || PATHS.contains(&name)
        || resembled(name) == Some(name)
}

/// Returns whether a property says what may be changed or deleted, or where files go.
pub fn is_guard(name: &str) -> bool {
    ["rule.", "maintenance.", "history.", "encryption."].iter().any(|start| name.starts_with(start))
        || ["maintenance", "location", GC, PREVIOUS_MAX, DELETE_AFTER_COMMIT].contains(&name)
        || resembled(name).is_some()
        || PATHS.contains(&name)
}

/// Returns the properties of an earlier moment with the present [guards](is_guard). Warns of the
/// guards that differ.
pub fn restored(now: &Properties, then: &Properties, warnings: &mut Vec<String>) -> Properties {
    let guards = now.keys().chain(then.keys()).filter(|name| is_guard(name));
    let kept: BTreeSet<_> = guards.filter(|name| now.get(*name) != then.get(*name)).collect();
    warnings.extend(kept.into_iter().map(|name| format!("property {name} stays as it is now")));
    let (old, new) = (then.iter(), now.iter());
    let all = old.filter(|(name, _)| !is_guard(name)).chain(new.filter(|(name, _)| is_guard(name)));
    all.map(|(name, value)| (name.clone(), value.clone())).collect()
}

/// Returns the version of the format that properties ask for.
///
/// # Errors
/// Fails if it is no number, or if this program does not know it.
pub fn format_version(properties: &Properties) -> Result<Option<u8>> {
    let read = |text: &String| {
        let message = || format!("Invalid format-version: {text}. It must be a number");
        supported(text.trim().parse().map_err(|_| Error::Invalid(message()))?)
    };
    properties.get(FORMAT_VERSION).map(read).transpose()
}

/// Checks a property without knowing the table that gets it.
///
/// # Errors
/// Fails if no table could have it.
pub fn check_alone(name: &str, value: &str) -> Result<()> {
    ensure(name == FORMAT_VERSION || !RESERVED.contains(&name), || {
        format!("'{name}' is a fact about a table and cannot be set")
    })?;
    if name == MAPPING {
        Mapping::parse(value)?.check(i32::MAX, &mut BTreeSet::new())?;
    }
    check_value(name, value)
}

/// Checks properties that a view gets.
pub(super) fn check_codec(properties: &Properties) -> Result<()> {
    properties.get(CODEC).map_or(Ok(()), |codec| check_value(CODEC, codec))
}

/// Checks the properties that refer to the fields of a table. A name mapping may have numbers up to
/// `last_id`.
///
/// # Errors
/// Fails if they do not fit.
pub fn check_columns(properties: &Properties, schema: &Schema, last_id: i32) -> Result<()> {
    let index = Index::new(schema)?;
    let mut columns = properties.keys().filter_map(|name| name.strip_prefix(COLUMN_METRICS));
    if let Some(column) = columns.find(|column| index.find(column).is_none()) {
        return invalid(format!(
            "Invalid metrics config, could not find column {column} from table prop \
             {COLUMN_METRICS}{column}"
        ));
    }
    check_mapping(properties, last_id)
}

fn check_mapping(properties: &Properties, last_id: i32) -> Result<()> {
    let mapping = properties.get(MAPPING).map(|text| Mapping::parse(text)).transpose()?;
    mapping.unwrap_or_default().check(last_id, &mut BTreeSet::new())
}

impl Table<'_> {
    /// Checks the properties of a table from another catalog: those without which nobody can read
    /// it, and those that the catalog must follow. Real tables have odd values in the others.
    pub(super) fn check_foreign_properties(&self) -> Result<()> {
        let properties = &self.properties;
        check_codec(properties)?;
        let no_number = properties.get(PREVIOUS_MAX).filter(|max| max.parse::<i32>().is_err());
        no_number.map_or(Ok(()), |max| check_value(PREVIOUS_MAX, max))?;
        check_mapping(properties, i32::MAX)
    }

    /// Checks properties that the table gets.
    pub(super) fn check_properties(&self, properties: &Properties) -> Result<()> {
        if properties.keys().any(|name| name == MAPPING || name.starts_with(COLUMN_METRICS)) {
            // An engine may set a mapping before it adds the columns.
            check_columns(properties, &self.schema()?, i32::MAX)?;
        }
        properties.iter().try_for_each(|(name, value)| check_value(name, value))?;
        let found = ENCRYPTION.into_iter().filter(|name| properties.contains_key(*name));
        let (found, version) = (found.collect::<Vec<_>>(), self.format_version);
        ensure(version >= 3 || found.is_empty(), || {
            format!("Invalid properties for v{version}: [{}]", found.join(", "))
        })
    }
}
