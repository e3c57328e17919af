//! The properties that StarRocks knows, and their values.
//!
//! Only the properties that a statement gives are checked, so a stored value never stops a change
//! of something else. An unknown property is kept with a warning, because programs store their own.

use quorate_guest::{Failure, Warning, errors};
use quorate_sql::Property;

use self::Owner::{Database, Index, MaterializedView, Partition, Rollup, Table};
use self::values::Values::{self, Boolean, Fraction, Integer, Limit, Text, Words};
use crate::shared::refusal;
use crate::{model, schedule};

mod values;

/// The property of a database for `SET DATA QUOTA`, in bytes.
pub const DATA_QUOTA: &str = "data_quota";
/// The property of a database for `SET REPLICA QUOTA`.
pub const REPLICA_QUOTA: &str = "replica_quota";
const QUOTAS: [&str; 2] = [DATA_QUOTA, REPLICA_QUOTA];

/// The maximum number of warnings about one statement, as in MySQL.
pub const WARNINGS_MAX: usize = 64;
/// The number of characters of a key or value that a message quotes.
const SHOWN_CHARS_MAX: usize = 100;

/// The kind of object that has properties.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    /// A database.
    Database,
    /// A table.
    Table,
    /// A partition.
    Partition,
    /// A materialized view.
    MaterializedView,
    /// A rollup.
    Rollup,
    /// An index. Case does not matter in the keys of its properties.
    Index,
}

/// The key of a property, and its values.
type Known = (&'static str, Values);

const COUNT: Values = Integer(1, i32::MAX as i64);
const AMOUNT: Values = Integer(0, i64::MAX);
const FALSE_POSITIVES: Values = Fraction(0.0001, 0.05);

/// The known properties by their owners. A key that ends with a point stands for all that begin so.
/// `schedule.rs` checks the properties for partitions by time, so this table lists them as `Text`.
const KNOWN: &[(&[Owner], &[Known])] = &[
    (&[Database], &[(DATA_QUOTA, Integer(1, i64::MAX)), (REPLICA_QUOTA, Integer(1, i64::MAX))]),
    (&[Database, Table, MaterializedView], &[("storage_volume", Values::Name)]),
    (&[Database, Table, MaterializedView, Partition], &[("replication_num", Integer(1, 32_767))]),
    (
        &[Table, MaterializedView, Partition],
        &[
            ("datacache.enable", Boolean),
            ("enable_async_write_back", Boolean),
            ("in_memory", Boolean),
            ("storage_cooldown_time", Values::Datetime),
            ("storage_cooldown_ttl", Values::Duration),
            ("storage_medium", Words("HDD, SSD")),
            ("tablet_type", Words("DISK, MEMORY")),
        ],
    ),
    (
        &[Table, MaterializedView, Rollup],
        &[("short_key", Integer(1, 32_767)), ("storage_type", Words("COLUMN, COLUMN_WITH_ROW"))],
    ),
    (&[Rollup], &[("timeout", AMOUNT)]),
    (
        &[Table, MaterializedView],
        &[
            ("bloom_filter_columns", Text),
            ("bloom_filter_fpp", FALSE_POSITIVES),
            ("bucket_size", AMOUNT),
            ("colocate_with", Values::Name),
            ("compression", Values::Compression),
            ("datacache.partition_duration", Values::Duration),
            ("fast_schema_evolution", Boolean),
            ("foreign_key_constraints", Text),
            ("labels.location", Values::Labels),
            ("partition_ttl", Text),
            ("partition_ttl_number", Text),
            ("replicated_storage", Boolean),
            ("unique_constraints", Text),
            ("write_quorum", Words("MAJORITY, ONE, ALL")),
        ],
    ),
    (
        &[Table],
        &[
            ("base_compaction_forbidden_time_ranges", Text),
            ("binlog_enable", Boolean),
            ("binlog_max_size", Integer(i64::MIN, i64::MAX)),
            ("binlog_ttl_second", Integer(i64::MIN, i64::MAX)),
            ("compaction_strategy", Words("DEFAULT, REAL_TIME")),
            ("default.replication_num", Integer(1, 32_767)),
            ("default.storage_medium", Words("HDD, SSD")),
            ("enable_load_profile", Boolean),
            ("enable_persistent_index", Boolean),
            ("enable_statistic_collect_on_first_load", Boolean),
            ("file_bundling", Boolean),
            ("flat_json.column.max", AMOUNT),
            ("flat_json.enable", Boolean),
            ("flat_json.null.factor", Fraction(0.0, 1.0)),
            ("flat_json.sparsity.factor", Fraction(0.0, 1.0)),
            ("light_schema_change", Boolean),
            ("mutable_bucket_num", AMOUNT),
            ("persistent_index_type", Words("LOCAL, CLOUD_NATIVE")),
            ("primary_index_cache_expire_sec", Integer(0, i32::MAX as i64)),
            ("storage_format", Text),
        ],
    ),
    (
        &[MaterializedView],
        &[
            ("auto_refresh_partitions_limit", Limit),
            ("enable_query_rewrite", Words("DEFAULT, TRUE, FALSE")),
            ("excluded_refresh_tables", Text),
            ("excluded_trigger_tables", Text),
            ("force_external_table_query_rewrite", Words(EXTERNAL_REWRITES)),
            ("mv_randomize_start", Integer(-1, i64::MAX)),
            ("mv_rewrite_staleness_second", Integer(-1, i32::MAX as i64)),
            ("partition_refresh_number", Limit),
            ("partition_refresh_strategy", Words("STRICT, ADAPTIVE, FORCE")),
            ("query_rewrite_consistency", Words("DISABLE, LOOSE, CHECKED, NOCHECK, FORCE_MV")),
            ("resource_group", Text),
            ("session.", Text),
            ("transparent_mv_rewrite_mode", Words(TRANSPARENT_REWRITES)),
            ("warehouse", Text),
        ],
    ),
    (
        &[Index],
        &[
            // NGRAMBF
            ("bloom_filter_fpp", FALSE_POSITIVES),
            ("case_sensitive", Boolean),
            ("gram_num", COUNT),
            // GIN
            ("imp_lib", Words("CLUCENE, BUILTIN")),
            ("omit_term_freq_and_position", Boolean),
            ("parser", Words("none, standard, english, chinese")),
            // VECTOR
            ("dim", COUNT),
            ("efconstruction", COUNT),
            ("efsearch", COUNT),
            ("index_type", Words("HNSW, IVFPQ")),
            ("is_vector_normed", Boolean),
            ("m", COUNT),
            ("m_ivfpq", COUNT),
            ("metric_type", Words("L2_DISTANCE, COSINE_SIMILARITY, INNER_PRODUCT")),
            ("nbits", COUNT),
            ("nlist", COUNT),
            ("nprobe", COUNT),
        ],
    ),
];
const EXTERNAL_REWRITES: &str = "TRUE, FALSE, DISABLE, LOOSE, CHECKED, NOCHECK, FORCE_MV";
const TRANSPARENT_REWRITES: &str = "TRUE, FALSE, TRANSPARENT_OR_ERROR, TRANSPARENT_OR_DEFAULT";

/// The beginnings of the keys that one `ALTER TABLE .. SET` can set together.
const FAMILIES: [&str; 4] = ["binlog", "bloom_filter", "dynamic_partition", "flat_json"];

/// Checks the properties that a statement gives. Returns a warning for each one without meaning.
///
/// # Errors
/// Fails if a known property has a value that StarRocks refuses.
pub fn check(owner: Owner, given: &[Property]) -> Result<Vec<Warning>, Failure> {
    let mut warnings = Vec::new();
    for Property { key, value } in given {
        let values = values_of(owner, key);
        if values.is_some_and(|values| values.admit(value)) {
            continue;
        }
        let (key, value) = (shown(key), shown(value));
        let message = match values {
            None => format!("Unknown property '{key}': it is kept, but has no effect"),
            // StarRocks reads any other word as false, and has no properties for quotas.
            Some(values) if matches!(values, Boolean) || QUOTAS.contains(&key.as_str()) => {
                format!("Invalid {key}: '{value}' is kept, but has no effect. Write {values}")
            }
            Some(values) => {
                return Err(refusal::invalid(format!("Invalid {key}: '{value}'. Write {values}")));
            }
        };
        if warnings.len() < WARNINGS_MAX {
            warnings.push(Warning { code: errors::SYNTAX.number, message });
        }
    }
    Ok(warnings)
}

/// Checks that the known properties of an `ALTER TABLE .. SET` belong together.
///
/// # Errors
/// Fails if there are two of different families.
pub fn check_related(given: &[Property]) -> Result<(), Failure> {
    let family = |key: &str| FAMILIES.iter().position(|start| key.starts_with(start));
    let keys = given.iter().map(|property| property.key.as_str());
    let mut keys = keys.filter(|key| values_of(Table, key).is_some());
    let Some(first) = keys.next() else { return Ok(()) };
    match keys.find(|key| *key != first && (family(key).is_none() || family(key) != family(first)))
    {
        None => Ok(()),
        Some(other) => Err(refusal::invalid(format!(
            "StarRocks sets only one table property at a time: there, '{}' and '{}' need two \
             statements",
            shown(first),
            shown(other)
        ))),
    }
}

impl model::Database {
    /// Returns the quotas of data and of replicas, if they are set.
    pub fn quotas(&self) -> [Option<i64>; 2] {
        let value = |key| self.properties.iter().find(|own| own.key == key)?.value.parse().ok();
        QUOTAS.map(value).map(|quota: Option<i64>| quota.filter(|quota| *quota > 0))
    }
}

fn values_of(owner: Owner, key: &str) -> Option<Values> {
    if owner == Table && schedule::knows(key) {
        return Some(Text);
    }
    let is = |known: &str| {
        known == key
            || owner == Index && known.eq_ignore_ascii_case(key)
            || known.ends_with('.') && key.starts_with(known)
    };
    let own = KNOWN.iter().filter(|(owners, _)| owners.contains(&owner));
    own.flat_map(|(_, known)| *known).find(|(known, _)| is(known)).map(|(_, values)| *values)
}

/// Returns the beginning of a user's text, for a message.
pub fn shown(text: &str) -> String {
    text.chars().take(SHOWN_CHARS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_owner_knows_a_key_once() {
        for owner in [Database, Table, Partition, MaterializedView, Rollup, Index] {
            let own = KNOWN.iter().filter(|(owners, _)| owners.contains(&owner));
            let mut keys: Vec<_> = own.flat_map(|(_, known)| *known).map(|(key, _)| key).collect();
            keys.sort_unstable();
            assert!(keys.is_sorted_by(|one, next| one < next), "{owner:?}: {keys:?}");
        }
    }
}
