//! The standard properties of tables and views that the catalog follows or checks.

use std::collections::BTreeMap;

use super::error::{Error, Result, ensure, invalid};
use super::schema::Index;
use super::table::Table;

type Properties = BTreeMap<String, String>;

/// The property that chooses the version of the format. It is not stored.
pub const FORMAT_VERSION: &str = "format-version";
/// The properties that are facts about the table. They are never stored as properties.
pub(super) const RESERVED: [&str; 9] = [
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
/// The property with the folder for metadata files.
pub const METADATA_PATH: &str = "write.metadata.path";
/// The properties that name other folders for the files of a table.
pub const PATHS: [&str; 4] =
    ["write.data.path", METADATA_PATH, "write.object-storage.path", "write.folder-storage.path"];
/// The property with the number of earlier documents that a table remembers.
pub(super) const PREVIOUS_MAX: &str = "write.metadata.previous-versions-max";
/// The property that says whether files of the table may be deleted.
const GC: &str = "gc.enabled";
/// The property that has the documents deleted which a table no longer remembers.
const DELETE_AFTER_COMMIT: &str = "write.metadata.delete-after-commit.enabled";
/// The property with the compression of metadata files.
const CODEC: &str = "write.metadata.compression-codec";
/// Properties that must be integers from 0 on, or no client can commit.
const COUNTS: [&str; 5] = [
    "commit.retry.num-retries",
    "commit.retry.min-wait-ms",
    "commit.retry.max-wait-ms",
    "commit.retry.total-timeout-ms",
    PREVIOUS_MAX,
];
/// Properties that need format version 3.
const ENCRYPTION: [&str; 2] = ["encryption.key-id", "encryption.data-key-length"];
/// The beginning of properties that name a column.
const COLUMN_METRICS: &str = "write.metadata.metrics.column.";

/// Returns a flag as Iceberg's Java library reads it: each value but `true` is false.
fn flag(properties: &Properties, name: &str) -> Option<bool> {
    properties.get(name).map(|value| value.eq_ignore_ascii_case("true"))
}

/// Returns whether files of a table may be deleted. If not, other tables may need them.
pub fn may_delete_files(properties: &Properties) -> bool {
    flag(properties, GC).unwrap_or(true)
}

/// Returns whether a commit deletes the documents that leave the metadata log.
pub fn deletes_old_documents(properties: &Properties) -> bool {
    flag(properties, DELETE_AFTER_COMMIT) == Some(true) && may_delete_files(properties)
}

/// Returns whether new documents are compressed with gzip.
pub fn is_compressed(properties: &Properties) -> bool {
    properties.get(CODEC).is_some_and(|codec| codec.eq_ignore_ascii_case("gzip"))
}

/// Returns whether the state needs a property, however many others a table has.
pub fn is_essential(name: &str) -> bool {
    name.starts_with("rule.") || [GC, "comment"].contains(&name) || PATHS.contains(&name)
}

/// Returns the version of the format that properties ask for.
pub(super) fn format_version(properties: &Properties) -> Result<Option<i32>> {
    let read = |text: &String| {
        let message = || format!("Invalid format-version: {text}. It must be a number");
        text.trim().parse().map_err(|_| Error::Invalid(message()))
    };
    properties.get(FORMAT_VERSION).map(read).transpose()
}

/// Checks properties that a table or view gets.
pub(super) fn check_codec(properties: &Properties) -> Result<()> {
    let Some(codec) = properties.get(CODEC) else { return Ok(()) };
    ensure(is_compressed(properties) || codec.eq_ignore_ascii_case("none"), || {
        format!("Invalid value for {CODEC}: {codec}. Use none or gzip")
    })
}

impl Table<'_> {
    /// Checks properties that the table gets.
    pub(super) fn check_properties(&self, properties: &Properties) -> Result<()> {
        check_codec(properties)?;
        for name in COUNTS {
            let Some(text) = properties.get(name) else { continue };
            match text.parse::<i32>() {
                Err(_) => return invalid(format!("Table property {name} must have integer value")),
                Ok(value) => ensure(value >= 0, || {
                    format!("Table property {name} must have non negative integer value")
                })?,
            }
        }
        let columns = properties.keys().filter_map(|name| name.strip_prefix(COLUMN_METRICS));
        let mut columns = columns.peekable();
        if columns.peek().is_some() {
            let schema = self.schema()?;
            let index = Index::new(&schema)?;
            if let Some(column) = columns.find(|column| index.find(column).is_none()) {
                return invalid(format!(
                    "Invalid metrics config, could not find column {column} from table prop \
                     {COLUMN_METRICS}{column}"
                ));
            }
        }
        let found = ENCRYPTION.into_iter().filter(|name| properties.contains_key(*name));
        let (found, version) = (found.collect::<Vec<_>>(), self.format_version);
        ensure(version >= 3 || found.is_empty(), || {
            format!("Invalid properties for v{version}: [{}]", found.join(", "))
        })
    }
}
