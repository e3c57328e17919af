//! The values of standard properties. Engines fail on a value that they cannot parse.

use super::{CODEC, FORMAT_VERSION, PATHS, is_setting};
use crate::metadata::error::{Result, ensure};
use crate::metadata::summary::TEXT_MAX;
use crate::metadata::table::FORMAT_VERSION_MAX;

/// The values that a property can have.
enum AllowedValues {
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
const STANDARD: [(&str, AllowedValues); 17] = [
    (FORMAT_VERSION, AllowedValues::Integer(1, FORMAT_VERSION_MAX as i64)),
    (CODEC, AllowedValues::Words("none gzip")),
    ("write.format.default write.delete.format.default", AllowedValues::Words("parquet orc avro")),
    (
        "write.parquet.compression-codec write.delete.parquet.compression-codec",
        AllowedValues::Words("zstd gzip snappy lz4 lz4_raw brotli lzo uncompressed none"),
    ),
    (
        "write.avro.compression-codec write.delete.avro.compression-codec",
        AllowedValues::Words("zstd gzip snappy uncompressed none"),
    ),
    (
        "write.orc.compression-codec write.delete.orc.compression-codec",
        AllowedValues::Words("zstd zlib snappy lz4 lzo brotli none"),
    ),
    (
        "write.distribution-mode write.delete.distribution-mode write.update.distribution-mode \
         write.merge.distribution-mode",
        AllowedValues::Words("none hash range"),
    ),
    (
        "write.delete.mode write.update.mode write.merge.mode",
        AllowedValues::Words("copy-on-write merge-on-read"),
    ),
    (
        "write.delete.isolation-level write.update.isolation-level write.merge.isolation-level",
        AllowedValues::Words("serializable snapshot"),
    ),
    ("write.delete.granularity", AllowedValues::Words("file partition")),
    (
        "commit.manifest-merge.enabled read.parquet.vectorization.enabled \
         read.orc.vectorization.enabled write.object-storage.enabled write.wap.enabled \
         write.object-storage.partitioned-paths write.upsert.enabled write.spark.fanout.enabled \
         write.metadata.delete-after-commit.enabled compatibility.snapshot-id-inheritance.enabled \
         write.parquet.bloom-filter-enabled.column. write.parquet.stats-enabled.column.",
        // Java reads each word but `true` as false. Other libraries read `yes` and `1` as true.
        AllowedValues::Words("true false no off 0"),
    ),
    (
        "commit.retry.num-retries commit.retry.min-wait-ms commit.retry.max-wait-ms \
         commit.retry.total-timeout-ms commit.manifest.min-count-to-merge \
         commit.status-check.num-retries write.summary.partition-limit \
         write.metadata.previous-versions-max write.metadata.metrics.max-inferred-column-defaults",
        AllowedValues::Integer(0, INT_MAX),
    ),
    (
        "history.expire.min-snapshots-to-keep read.split.planning-lookback \
         read.parquet.vectorization.batch-size read.orc.vectorization.batch-size \
         write.parquet.row-group-size-bytes write.parquet.page-size-bytes \
         write.parquet.page-row-limit write.parquet.dict-size-bytes write.parquet.row-group-limit \
         write.parquet.bloom-filter-max-bytes",
        AllowedValues::Integer(1, INT_MAX),
    ),
    (
        "history.expire.max-snapshot-age-ms history.expire.max-ref-age-ms read.split.open-file-cost \
         commit.status-check.min-wait-ms commit.status-check.max-wait-ms \
         commit.status-check.total-timeout-ms",
        AllowedValues::Integer(0, i64::MAX),
    ),
    (
        "read.split.target-size read.split.metadata-target-size write.target-file-size-bytes \
         write.delete.target-file-size-bytes commit.manifest.target-size-bytes \
         write.orc.stripe-size-bytes write.orc.block-size-bytes \
         write.parquet.bloom-filter-ndv.column.",
        AllowedValues::Integer(1, i64::MAX),
    ),
    (
        "write.orc.bloom.filter.fpp write.parquet.bloom-filter-fpp.column.",
        AllowedValues::Probability,
    ),
    ("write.metadata.metrics.default write.metadata.metrics.column.", AllowedValues::Metrics),
];

/// Checks the value of a property.
///
/// # Errors
/// Fails if it is a standard one and has no such value.
pub fn check_value(name: &str, value: &str) -> Result<()> {
    // The state would follow the beginning of a longer value, and engines all of it.
    ensure(value.len() < TEXT_MAX || PATHS.contains(&name) || !is_setting(name), || {
        format!("The value of the property {name} must have less than {TEXT_MAX} bytes")
    })?;
    let is = |known: &str| known == name || known.ends_with('.') && name.starts_with(known);
    let Some((_, values)) = STANDARD.iter().find(|(names, _)| names.split(' ').any(is)) else {
        return Ok(());
    };
    // An engine may blank the default codec of a table whose files are not Parquet.
    if name == "write.parquet.compression-codec" && value.is_empty() {
        return Ok(());
    }
    let lower = value.to_ascii_lowercase();
    let (fits, wanted) = match values {
        AllowedValues::Words(words) => (
            words.split(' ').any(|word| word == lower),
            format!("one of the values {}", words.replace(' ', ", ")),
        ),
        AllowedValues::Integer(min, max) => (
            value.parse::<i64>().is_ok_and(|number| (*min..=*max).contains(&number)),
            format!("integer value from {min} to {max}"),
        ),
        AllowedValues::Probability => (
            value.parse::<f64>().is_ok_and(|number| number > 0.0 && number < 1.0),
            "a value between 0 and 1".to_owned(),
        ),
        AllowedValues::Metrics => {
            let length = lower.strip_prefix("truncate(").and_then(|rest| rest.strip_suffix(')'));
            let is_length =
                |text: &str| !text.starts_with('+') && text.parse::<i32>().is_ok_and(|n| n > 0);
            let fits =
                length.map_or(["none", "counts", "full"].contains(&lower.as_str()), is_length);
            (fits, "one of the values none, counts, truncate(length), full".to_owned())
        }
    };
    ensure(fits, || format!("The property {name} must have {wanted}, not '{value}'"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::mapping::MAPPING;
    use crate::metadata::properties::{ENCRYPTION, GC};

    #[test]
    fn a_catalog_can_give_each_standard_property_to_its_tables() {
        let checked = STANDARD.iter().flat_map(|(names, _)| names.split(' '));
        for name in checked.chain(PATHS).chain(ENCRYPTION).chain([GC, MAPPING, "rule.columns"]) {
            let column = if name.ends_with('.') { "api_key" } else { "" };
            let name = format!("table-default.{name}{column}");
            assert!(quorate_sql::is_catalog_property(&name), "{name}");
        }
    }
}
