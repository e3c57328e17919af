//! The rows about databases, tables and views in information_schema and `SHOW TABLE STATUS`.
//!
//! Columns without a field are NULL.

use quorate_guest::Value;

use super::answer::Columns;
use super::page::Row;
use super::{CHARSET, COLLATION};
use crate::calendar::timestamp_text;

/// A table, view or relation in `information_schema.tables`.
pub struct TableRow<'a> {
    /// `TABLE_CATALOG`.
    pub catalog: &'a str,
    /// `TABLE_SCHEMA`.
    pub schema: &'a str,
    /// `TABLE_NAME`.
    pub name: &'a str,
    /// `TABLE_TYPE`.
    pub table_type: &'a str,
    /// `ENGINE`.
    pub engine: &'a str,
    /// `VERSION`.
    pub version: Option<u64>,
    /// `ROW_FORMAT`.
    pub row_format: Option<&'a str>,
    /// `TABLE_ROWS`.
    pub rows: Option<u64>,
    /// `AVG_ROW_LENGTH`.
    pub row_bytes: Option<u64>,
    /// `DATA_LENGTH`.
    pub data_bytes: Option<u64>,
    /// `CREATE_TIME`, in microseconds since 1970.
    pub created_us: Option<u64>,
    /// `UPDATE_TIME`, in microseconds since 1970.
    pub changed_us: Option<u64>,
    /// `TABLE_COMMENT`.
    pub comment: &'a str,
}

impl TableRow<'_> {
    /// Returns the values in the order of the columns.
    pub fn values(&self) -> Row {
        vec![
            self.catalog.into(),
            self.schema.into(),
            self.name.into(),
            self.table_type.into(),
            self.engine.into(),
            number(self.version),
            self.row_format.into(),
            number(self.rows),
            number(self.row_bytes),
            number(self.data_bytes),
            Value::Null,
            Value::Null,
            Value::Null,
            Value::Null,
            self.created_us.map(timestamp_text).into(),
            self.changed_us.map(timestamp_text).into(),
            Value::Null,
            COLLATION.into(),
            Value::Null,
            Value::Null,
            self.comment.into(),
        ]
    }
}

/// A table or view in `SHOW TABLE STATUS`.
pub struct StatusRow<'a> {
    /// `Name`.
    pub name: &'a str,
    /// True for a table. A view has no engine, no row format and no collation.
    pub is_table: bool,
    /// `Engine`.
    pub engine: &'a str,
    /// `Version`.
    pub version: Option<u64>,
    /// `Rows`.
    pub rows: Option<u64>,
    /// `Avg_row_length`.
    pub row_bytes: Option<u64>,
    /// `Data_length`.
    pub data_bytes: Option<u64>,
    /// `Max_data_length`.
    pub data_bytes_max: Option<u64>,
    /// `Create_time`, in microseconds since 1970.
    pub created_us: u64,
    /// `Update_time`, in microseconds since 1970.
    pub changed_us: u64,
    /// The comment of a table. `Comment` of a view is `VIEW`.
    pub comment: &'a str,
}

impl StatusRow<'_> {
    /// Returns the columns.
    pub fn columns() -> Columns {
        let columns = "Name, Engine, Version, Row_format, Rows, Avg_row_length, Data_length, \
                       Max_data_length, Index_length, Data_free, Auto_increment, Create_time, \
                       Update_time, Check_time, Collation, Checksum, Create_options, Comment";
        let numbers = "Version, Rows, Avg_row_length, Data_length, Max_data_length, Index_length, \
                       Data_free, Auto_increment, Checksum";
        let numbers: Vec<_> = numbers.split(", ").collect();
        let times = ["Create_time", "Update_time"];
        Columns::new(columns.split(", ")).integers(&numbers).timestamps(&times)
    }

    /// Returns the values in the order of the columns.
    pub fn values(&self) -> Row {
        let of_table = |text: &str| if self.is_table { Value::from(text) } else { Value::Null };
        vec![
            self.name.into(),
            of_table(self.engine),
            number(self.version),
            of_table(""),
            number(self.rows),
            number(self.row_bytes),
            number(self.data_bytes),
            number(self.data_bytes_max),
            Value::Null,
            Value::Null,
            Value::Null,
            timestamp_text(self.created_us).into(),
            timestamp_text(self.changed_us).into(),
            Value::Null,
            of_table(COLLATION),
            Value::Null,
            Value::Null,
            if self.is_table { self.comment.into() } else { "VIEW".into() },
        ]
    }
}

/// Returns the row of a database in `information_schema.schemata`. `quotas` are those of data and
/// replicas; a missing one is shown as the highest number, as in StarRocks.
pub fn schema_row(catalog: &str, schema: &str, quotas: [Option<i64>; 2]) -> Row {
    let [data, replicas] = quotas.map(|quota| Value::Int(quota.unwrap_or(i64::MAX)));
    vec![
        catalog.into(),
        schema.into(),
        CHARSET.into(),
        COLLATION.into(),
        Value::Null,
        data,
        replicas,
    ]
}

/// Returns the row of a view in `information_schema.views`.
pub fn view_row((catalog, schema, name): (&str, &str, &str), query: Option<&str>) -> Row {
    vec![
        catalog.into(),
        schema.into(),
        name.into(),
        query.into(),
        "NONE".into(),
        "NO".into(),
        "".into(),
        "NONE".into(),
        CHARSET.into(),
        COLLATION.into(),
    ]
}

/// Returns a count as a value of a column, or NULL if it is unknown.
pub fn number(number: Option<u64>) -> Value {
    number.map(u64::cast_signed).into()
}
