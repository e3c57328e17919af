//! The properties of tables that statements set. Engines fail on a value that they cannot parse, so
//! the values of standard properties are checked here.

use std::collections::BTreeSet;

use quorate_guest::Failure;
use quorate_sql::Property;

use super::mapping::{MAPPING, Mapping};
use super::paths::Path;
use crate::iceberg::model::Properties;
use crate::shared::refusal;

/// The property that holds the comment of a table.
pub const COMMENT: &str = "comment";
/// The property in statements that is the table's folder.
pub const LOCATION: &str = "location";
/// The property in statements that is the version of the table's format.
pub const FORMAT: &str = "format-version";
/// The beginning of the properties that say which statistics the files have for a column.
pub const COLUMN_METRICS: &str = "write.metadata.metrics.column.";
/// Names of properties in StarRocks, and the names in Iceberg.
const NAMES: [(&str, &str); 2] = [
    ("file_format", "write.format.default"),
    ("compression_codec", "write.parquet.compression-codec"),
];
/// The facts about a table that engines show like properties.
const RESERVED: &str = "uuid snapshot-count current-snapshot-summary current-snapshot-id \
    current-snapshot-timestamp-ms current-schema default-partition-spec default-sort-order";

/// The values that a property can have.
enum Values {
    /// One of these words, in any case.
    Words(&'static str),
    /// An integer from the first number to the second.
    Integer(i64, i64),
    /// A number between 0 and 1.
    Probability,
    /// A mode of statistics.
    Metrics,
}

const INT_MAX: i64 = i32::MAX as i64;

/// The standard properties, separated by blanks. A dot at the end stands for any column.
const STANDARD: [(&str, Values); 15] = [
    ("write.format.default write.delete.format.default", Values::Words("parquet orc avro")),
    (
        "write.parquet.compression-codec write.delete.parquet.compression-codec",
        Values::Words("zstd gzip snappy lz4 lz4_raw brotli lzo uncompressed"),
    ),
    (
        "write.avro.compression-codec write.delete.avro.compression-codec",
        Values::Words("zstd gzip snappy uncompressed"),
    ),
    (
        "write.orc.compression-codec write.delete.orc.compression-codec",
        Values::Words("zstd zlib snappy lz4 lzo brotli none"),
    ),
    (
        "write.distribution-mode write.delete.distribution-mode write.update.distribution-mode \
         write.merge.distribution-mode",
        Values::Words("none hash range"),
    ),
    (
        "write.delete.mode write.update.mode write.merge.mode",
        Values::Words("copy-on-write merge-on-read"),
    ),
    (
        "write.delete.isolation-level write.update.isolation-level write.merge.isolation-level",
        Values::Words("serializable snapshot"),
    ),
    ("write.delete.granularity", Values::Words("file partition")),
    (
        "gc.enabled commit.manifest-merge.enabled read.parquet.vectorization.enabled \
         read.orc.vectorization.enabled write.object-storage.enabled write.wap.enabled \
         write.object-storage.partitioned-paths write.upsert.enabled write.spark.fanout.enabled \
         write.metadata.delete-after-commit.enabled compatibility.snapshot-id-inheritance.enabled \
         write.parquet.bloom-filter-enabled.column. write.parquet.stats-enabled.column.",
        Values::Words("true false"),
    ),
    (
        "commit.retry.num-retries commit.retry.min-wait-ms commit.retry.max-wait-ms \
         commit.retry.total-timeout-ms commit.manifest.min-count-to-merge \
         commit.status-check.num-retries write.summary.partition-limit \
         write.metadata.previous-versions-max write.metadata.metrics.max-inferred-column-defaults",
        Values::Integer(0, INT_MAX),
    ),
    (
        "history.expire.min-snapshots-to-keep read.split.planning-lookback \
         read.parquet.vectorization.batch-size read.orc.vectorization.batch-size \
         write.parquet.row-group-size-bytes write.parquet.page-size-bytes \
         write.parquet.page-row-limit write.parquet.dict-size-bytes write.parquet.row-group-limit \
         write.parquet.bloom-filter-max-bytes",
        Values::Integer(1, INT_MAX),
    ),
    (
        "history.expire.max-snapshot-age-ms history.expire.max-ref-age-ms read.split.open-file-cost \
         commit.status-check.min-wait-ms commit.status-check.max-wait-ms \
         commit.status-check.total-timeout-ms",
        Values::Integer(0, i64::MAX),
    ),
    (
        "read.split.target-size read.split.metadata-target-size write.target-file-size-bytes \
         write.delete.target-file-size-bytes commit.manifest.target-size-bytes \
         write.orc.stripe-size-bytes write.orc.block-size-bytes \
         write.parquet.bloom-filter-ndv.column.",
        Values::Integer(1, i64::MAX),
    ),
    ("write.orc.bloom.filter.fpp write.parquet.bloom-filter-fpp.column.", Values::Probability),
    ("write.metadata.metrics.default write.metadata.metrics.column.", Values::Metrics),
];

/// Returns the name that a property of a statement has in Iceberg.
pub fn renamed(key: &str) -> &str {
    NAMES.iter().find(|(name, _)| key.eq_ignore_ascii_case(name)).map_or(key, |(_, name)| name)
}

/// Returns whether a property is a fact about a table, which cannot be set.
pub fn is_reserved(name: &str) -> bool {
    RESERVED.split(' ').any(|reserved| reserved == name)
}

/// Returns the properties of a statement under their names in Iceberg. Later ones replace earlier
/// ones.
///
/// # Errors
/// As [`check_value`].
pub fn stated(properties: &[Property]) -> Result<Properties, Failure> {
    let pair = |Property { key, value }: &Property| {
        let name = renamed(key);
        check_value(name, value).map(|()| (name.to_owned(), value.clone()))
    };
    properties.iter().map(pair).collect()
}

/// Checks the value of a table's property.
///
/// # Errors
/// Fails if the property cannot be set, or if it is a standard one and has no such value.
pub fn check_value(name: &str, value: &str) -> Result<(), Failure> {
    if is_reserved(name) {
        return Err(refusal::invalid(format!(
            "'{name}' is a fact about a table and cannot be set"
        )));
    }
    let is = |known: &str| known == name || known.ends_with('.') && name.starts_with(known);
    let Some((_, values)) = STANDARD.iter().find(|(names, _)| names.split(' ').any(is)) else {
        return Ok(());
    };
    let lower = value.to_ascii_lowercase();
    let (fits, wanted) = match values {
        Values::Words(words) => (
            words.split(' ').any(|word| word == lower),
            format!("one of {}", words.replace(' ', ", ")),
        ),
        Values::Integer(min, max) => (
            value.parse::<i64>().is_ok_and(|number| (*min..=*max).contains(&number)),
            format!("an integer from {min} to {max}"),
        ),
        Values::Probability => (
            value.parse::<f64>().is_ok_and(|number| number > 0.0 && number < 1.0),
            "a number between 0 and 1".to_owned(),
        ),
        Values::Metrics => {
            let length = lower.strip_prefix("truncate(").and_then(|rest| rest.strip_suffix(')'));
            let is_length =
                |text: &str| !text.starts_with('+') && text.parse::<i32>().is_ok_and(|n| n > 0);
            let fits =
                length.map_or(["none", "counts", "full"].contains(&lower.as_str()), is_length);
            (fits, "one of none, counts, truncate(length), full".to_owned())
        }
    };
    match fits {
        true => Ok(()),
        false => {
            Err(refusal::invalid(format!("'{name}' = '{value}' is invalid: it must be {wanted}")))
        }
    }
}

/// Checks the properties that refer to the fields of a table. `last_id` is the highest number that
/// a field ever had.
///
/// # Errors
/// Fails if they do not fit.
pub fn check_columns(set: &Properties, paths: &[Path<'_>], last_id: i32) -> Result<(), Failure> {
    let names: BTreeSet<&str> = paths.iter().flat_map(|path| [&*path.full, &*path.short]).collect();
    for key in set.keys() {
        if let Some(column) = key.strip_prefix(COLUMN_METRICS).filter(|c| !names.contains(c)) {
            return Err(refusal::invalid(format!(
                "'{key}' is invalid: there is no column '{column}'"
            )));
        }
    }
    let mapping = set.get(MAPPING).map(|text| Mapping::parse(text)).transpose()?;
    mapping.unwrap_or_default().check(last_id, &mut BTreeSet::new())
}

/// Returns the version that the value of [`FORMAT`] names.
///
/// # Errors
/// Fails if it is no number.
pub fn format_version(value: &str) -> Result<u8, Failure> {
    let invalid = |_| refusal::invalid(format!("Invalid {FORMAT}: {value}. It must be 1, 2 or 3"));
    value.trim().parse().map_err(invalid)
}
