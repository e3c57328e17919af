//! The statistics of the rows that a change brings into `main`.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::json::object;

/// The data files that `main` gains, as their writers describe them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct NewRows {
    /// The number of files.
    pub files: u64,
    /// The number of rows in the files.
    pub records: u64,
    /// False if the catalog could not read all manifests.
    pub complete: bool,
    /// The first 100 columns and fields of structs, by their full names.
    pub columns: BTreeMap<String, ColumnStatistics>,
}
object!(NewRows { "files": files, "records": records, "complete": complete, "columns": columns, });

/// The statistics of a column. A value is `None` or null unless each file states the value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ColumnStatistics {
    /// The number of NULLs.
    pub nulls: Option<u64>,
    /// The number of NaNs.
    pub nans: Option<u64>,
    /// The lowest value: a number, or for dates and timestamps a text in the form of RFC 3339.
    pub min: Value,
    /// The highest value.
    pub max: Value,
}
object!(ColumnStatistics { "nulls": nulls, "nans": nans, "min": min, "max": max, });
