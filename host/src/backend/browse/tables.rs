//! Describes the tables of modules as MySQL would, for `SHOW` and `information_schema`.
//!
//! Each list is a [`RowSubject`] and the names of its columns. The types are those of MySQL that
//! hold each value unchanged, so that MySQL and MariaDB can load a dump.

use quorate_sql::quote_ident;
use quorate_wire::api::{Shape, StoredTable, TypeKind};
use quorate_wire::{Api, Column, ColumnType, Failure, Relation, Value};

use crate::backend::permission::{check_grant, check_module};
use crate::state_machine::{Active, MachineView};
use crate::types::Caller;

const CHARSET: &str = "utf8mb4";
/// The data of modules compares by bytes.
const COLLATION: &str = "utf8mb4_bin";
/// The name that MySQL gives to the key of a table.
const PRIMARY: &str = "PRIMARY";
/// The characters of a text that MySQL puts into an index. Four such texts fit into its longest
/// key. A `varchar` would need no prefix, but loading a dump would cut longer texts silently.
const PREFIX_CHARS: u32 = 191;

/// The thing for which a list has a row.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum RowSubject {
    Table,
    Column,
    /// A column of a table's key.
    KeyPart,
    /// A column of the key or of an index.
    IndexPart,
}

/// A relation of a module, with all that the interface of a service tells about it.
pub struct ModuleTable {
    pub relation: Relation,
    /// The reason why the caller may not read the table.
    pub refusal: Option<Failure>,
    /// The key first, if the table has one.
    indexes: Vec<TableIndex>,
    /// The names of the columns that are never `NULL`.
    required: Vec<String>,
}

struct TableIndex {
    name: String,
    /// The positions of its columns in the table.
    columns: Vec<usize>,
}

/// Returns the tables of some modules, ordered by database and name.
pub fn tables_of<'v>(
    view: &MachineView,
    caller: &Caller,
    modules: impl IntoIterator<Item = &'v Active>,
) -> Vec<ModuleTable> {
    let mut tables = Vec::new();
    for active in modules {
        let (usable, granted) =
            (check_module(view, caller, active), check_grant(view, caller, active));
        for relation in &active.module.description().relations {
            let mut table = ModuleTable::new(relation, active.module.api().map(|api| &**api));
            table.refusal = usable.clone().err();
            if usable.is_ok() && active.module.is_unfiltered_table(&relation.name.name) {
                table.refusal = granted.clone().err();
            }
            tables.push(table);
        }
    }
    tables.sort_by_cached_key(|table| table.relation.name.to_string().to_ascii_lowercase());
    tables
}

/// Returns the columns of a list. The name of a column of integers ends in `:int`.
pub fn list_columns<'n>(names: impl Iterator<Item = &'n str>) -> Vec<Column> {
    let column = |name: &str| match name.strip_suffix(":int") {
        Some(name) => Column::new(name, ColumnType::Int),
        None => Column::text(name),
    };
    names.map(column).collect()
}

/// Returns the rows of a list about those tables that the caller may read. Equal rows become one,
/// so a list without the names of tables has a row for each database.
pub fn list_rows<'t, 'n>(
    tables: impl IntoIterator<Item = &'t ModuleTable>,
    subject: RowSubject,
    names: impl Iterator<Item = &'n str>,
) -> Vec<Vec<Value>> {
    let names: Vec<_> = names.map(str::to_ascii_uppercase).collect();
    let row = |cell: &dyn Fn(&str) -> Value| Vec::from_iter(names.iter().map(|name| cell(name)));
    let mut rows = Vec::new();
    for table in tables.into_iter().filter(|table| table.refusal.is_none()) {
        match subject {
            RowSubject::Table => rows.push(row(&|name| table.cell(name))),
            RowSubject::Column => {
                let positions = 0..table.relation.columns.len();
                rows.extend(positions.map(|at| row(&|name| table.column_cell(at, name))));
            }
            RowSubject::KeyPart | RowSubject::IndexPart => {
                let has_all = subject == RowSubject::IndexPart;
                for index in table.indexes.iter().filter(|it| has_all || it.name == PRIMARY) {
                    let parts = 0..index.columns.len();
                    rows.extend(parts.map(|at| row(&|name| table.index_cell(index, at, name))));
                }
            }
        }
    }
    rows.dedup();
    rows
}

impl ModuleTable {
    /// Describes a relation. Only the interface of a service has keys and indexes.
    pub fn new(relation: &Relation, api: Option<&Api>) -> Self {
        let (mut indexes, mut required) = (Vec::new(), Vec::new());
        if let Some(api) = api
            && let Some(stored) = api.tables.iter().find(|it| it.name == relation.name.name)
        {
            let key = relation.columns.iter().take(stored.key.len());
            indexes.push(TableIndex { name: PRIMARY.into(), columns: (0..key.len()).collect() });
            required.extend(key.map(|column| column.name.clone()));
            required.extend(required_fields(api, stored));

            // An index has only a tag, and its later parts need not be columns.
            let position = |name: &String| relation.columns.iter().position(|it| it.name == *name);
            for (tag, names) in &stored.indexes {
                let columns = names.iter().map_while(position).collect();
                indexes.push(TableIndex { name: format!("index_{tag}"), columns });
            }
            indexes.retain(|index| !index.columns.is_empty());
        }
        Self { relation: relation.clone(), refusal: None, indexes, required }
    }

    fn cell(&self, name: &str) -> Value {
        let database = &self.relation.name.schema;
        match name {
            "CATALOG_NAME" | "CONSTRAINT_CATALOG" | "TABLE_CATALOG" => "def".into(),
            "DATABASE" | "SCHEMA_NAME" | "CONSTRAINT_SCHEMA" | "INDEX_SCHEMA" | "TABLE_SCHEMA" => {
                database.as_str().into()
            }
            "NAME" | "TABLE" | "TABLE_NAME" => self.relation.name.name.as_str().into(),
            "TABLE_TYPE" => "BASE TABLE".into(),
            "ENGINE" => "MODULE".into(),
            "DEFAULT_CHARACTER_SET_NAME" => CHARSET.into(),
            "COLLATION" | "DEFAULT_COLLATION_NAME" | "TABLE_COLLATION" => COLLATION.into(),
            "COMMENT" | "CREATE_OPTIONS" | "TABLE_COMMENT" => "".into(),
            "CREATE DATABASE" => {
                format!("CREATE DATABASE IF NOT EXISTS {}", quote_ident(database)).into()
            }
            "CREATE TABLE" => self.create_statement().into(),
            _ => Value::Null,
        }
    }

    fn column_cell(&self, at: usize, name: &str) -> Value {
        let column = &self.relation.columns[at];
        let is_text = column.column_type == ColumnType::Text;
        let full_type = mysql_type(column.column_type);
        match name {
            "COLUMN_NAME" | "FIELD" => column.name.as_str().into(),
            "ORDINAL_POSITION" => Value::Int(at as i64 + 1),
            "COLUMN_TYPE" | "TYPE" => full_type.into(),
            "DATA_TYPE" => full_type.split('(').next().into(),
            "IS_NULLABLE" | "NULL" if self.is_required(at) => "NO".into(),
            "IS_NULLABLE" | "NULL" => "YES".into(),
            "COLUMN_KEY" | "KEY" => self.key_kind(at).into(),
            "CHARACTER_SET_NAME" if is_text => CHARSET.into(),
            "COLLATION" | "COLLATION_NAME" => Value::from(is_text.then_some(COLLATION)),
            "CHARACTER_MAXIMUM_LENGTH" | "CHARACTER_OCTET_LENGTH" if self.is_long(at) => {
                Value::Int(u32::MAX.into())
            }
            "NUMERIC_PRECISION" => digits(column.column_type).map(|(all, _)| all).into(),
            "NUMERIC_SCALE" => digits(column.column_type).map(|(_, places)| places).into(),
            "DATETIME_PRECISION" if full_type.starts_with("datetime") => Value::Int(6),
            "PRIVILEGES" => "select".into(),
            "COLUMN_COMMENT" | "EXTRA" | "GENERATION_EXPRESSION" => "".into(),
            _ => self.cell(name),
        }
    }

    fn index_cell(&self, index: &TableIndex, part: usize, name: &str) -> Value {
        let at = index.columns[part];
        match name {
            "CONSTRAINT_NAME" | "INDEX_NAME" | "KEY_NAME" => index.name.as_str().into(),
            "CONSTRAINT_TYPE" => "PRIMARY KEY".into(),
            "NON_UNIQUE" => (index.name != PRIMARY).into(),
            "ORDINAL_POSITION" | "SEQ_IN_INDEX" => Value::Int(part as i64 + 1),
            "COLLATION" => "A".into(),
            "INDEX_TYPE" => "BTREE".into(),
            "NULL" | "NULLABLE" if self.is_required(at) => "".into(),
            "NULL" | "NULLABLE" => "YES".into(),
            _ => self.column_cell(at, name),
        }
    }

    fn is_required(&self, at: usize) -> bool {
        self.required.contains(&self.relation.columns[at].name)
    }

    fn is_long(&self, at: usize) -> bool {
        matches!(self.relation.columns[at].column_type, ColumnType::Text | ColumnType::Bytes)
    }

    /// Returns MySQL's word for a column of the key, or for the first column of an index.
    fn key_kind(&self, at: usize) -> &'static str {
        if self.indexes.iter().any(|it| it.name == PRIMARY && it.columns.contains(&at)) {
            "PRI"
        } else if self.indexes.iter().any(|index| index.columns[0] == at) {
            "MUL"
        } else {
            ""
        }
    }

    /// Returns the statement in MySQL's lines and blanks, by which SQLAlchemy reads it.
    fn create_statement(&self) -> String {
        let columns = &self.relation.columns;
        let mut lines = Vec::new();
        for (at, column) in columns.iter().enumerate() {
            let (name, full_type) = (quote_ident(&column.name), mysql_type(column.column_type));
            let null = if self.is_required(at) { "NOT NULL" } else { "NULL" };
            lines.push(format!("  {name} {full_type} {null}"));
        }

        let part = |at: &usize| match self.is_long(*at) {
            true => format!("{}({PREFIX_CHARS})", quote_ident(&columns[*at].name)),
            false => quote_ident(&columns[*at].name),
        };
        for index in &self.indexes {
            let parts = Vec::from_iter(index.columns.iter().map(part)).join(",");
            lines.push(match index.name.as_str() {
                PRIMARY => format!("  PRIMARY KEY ({parts})"),
                name => format!("  KEY `{name}` ({parts})"),
            });
        }

        let (name, lines) = (quote_ident(&self.relation.name.name), lines.join(",\n"));
        format!("CREATE TABLE {name} (\n{lines}\n) DEFAULT CHARSET={CHARSET} COLLATE={COLLATION}")
    }
}

/// Returns the names of the fields of a table's rows that are not optional.
fn required_fields(api: &Api, table: &StoredTable) -> Vec<String> {
    let Shape::Named(name) = &table.row else { return Vec::new() };
    let Some(TypeKind::Struct(fields)) = api.named(name).map(|named| &named.kind) else {
        return Vec::new();
    };
    fields.iter().filter(|it| !it.shape.is_optional()).map(|it| it.name.clone()).collect()
}

fn mysql_type(column_type: ColumnType) -> &'static str {
    match column_type {
        ColumnType::Int => "bigint(20)",
        ColumnType::UInt => "bigint(20) unsigned",
        ColumnType::Double => "double",
        ColumnType::Decimal => "decimal(65,30)",
        ColumnType::Text => "longtext",
        ColumnType::Bytes => "longblob",
        ColumnType::Date => "date",
        ColumnType::DateTime | ColumnType::Timestamp => "datetime(6)",
        ColumnType::Json => "json",
    }
}

/// Returns the precision and the scale of an exact number.
fn digits(column_type: ColumnType) -> Option<(i64, i64)> {
    match column_type {
        ColumnType::Int => Some((19, 0)),
        ColumnType::UInt => Some((20, 0)),
        ColumnType::Decimal => Some((65, 30)),
        _ => None,
    }
}
