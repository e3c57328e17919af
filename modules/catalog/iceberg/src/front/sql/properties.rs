//! Translates the names of table properties from SQL statements to Iceberg.
//!
//! `CREATE TABLE` and `ALTER TABLE` accept two names of StarRocks: `file_format`, for example, is
//! stored as `write.format.default`. `location` looks like a property in a statement, but is a
//! field of its own in Iceberg.

use quorate_sql::Property;

use crate::state::model::Properties;

/// The property in statements that is the table's folder.
pub const LOCATION: &str = "location";
/// Names of properties in StarRocks, and the names in Iceberg.
const NAMES: [(&str, &str); 2] = [
    ("file_format", "write.format.default"),
    ("compression_codec", "write.parquet.compression-codec"),
];

/// Returns the name that a property of a statement has in Iceberg.
pub fn renamed(key: &str) -> &str {
    NAMES.iter().find(|(name, _)| key.eq_ignore_ascii_case(name)).map_or(key, |(_, name)| name)
}

/// Returns the properties of a statement under their names in Iceberg. Later ones replace earlier
/// ones.
pub fn stated<'p>(properties: impl IntoIterator<Item = &'p Property>) -> Properties {
    properties.into_iter().map(|own| (renamed(&own.key).to_owned(), own.value.clone())).collect()
}
