//! The records that the catalog stores.
//!
//! A [`Database`] is one record, and so is each table or view ([`Object`]). The [`Partition`]s of a
//! table are separate records, because there may be thousands and they are created and dropped one
//! by one. Indexes map names to records (see [`keys`](super::keys)). The records hold the names as
//! written.
//!
//! Each record has a version byte. The golden tests fix the bytes.

use quorate_guest::{codec, versioned};
use quorate_sql::{
    AggregateType, DataType, DefaultValue, Distribution, IndexDef, KeyKind, Literal,
    ObjectPrivilege, PartitionMethod, PartitionTerm, PartitionValue, Property, Rollup,
};

use crate::shared::grants::ObjectType;
use crate::shared::model::Stamp;

mod view;

pub use view::{Analysis, Materialized, Source, View};

/// A database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Database {
    /// The id. It is never reused, even after a drop.
    pub id: u64,
    /// The name as written when the database was created or renamed.
    pub name: String,
    /// The properties, sorted by key.
    pub properties: Vec<Property>,
    /// The time of creation.
    pub created: Stamp,
}
versioned!(struct Database { 1 = { id, name, properties, created } });

/// A table or a view. Both share one namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Object {
    /// A table.
    Table(Box<Table>),
    /// A view or an asynchronous materialized view.
    View(Box<View>),
}
codec!(enum Object { 0 = Table(table), 1 = View(view) });

/// A table. All lists of column names use the spelling in [`columns`](Self::columns).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Table {
    /// The id. It is never reused, even after a drop.
    pub id: u64,
    /// The name as written when the table was created or renamed.
    pub name: String,
    /// The time of creation.
    pub created: Stamp,
    /// The time of the last change.
    pub changed: Stamp,
    /// The table model.
    pub key: KeyKind,
    /// The columns, at least one. Key columns come first. Names are unique without regard to case.
    pub columns: Vec<Column>,
    /// The indexes, with unique names.
    pub indexes: Vec<IndexDef>,
    /// The comment; empty if there is none.
    pub comment: String,
    /// The partitioning. `None`: the table has one partition with the table's name.
    pub partitioning: Option<Partitioning>,
    /// The method that assigns rows to buckets.
    pub distribution: Distribution,
    /// The sort key; empty if it is the table's key.
    pub order_by: Vec<String>,
    /// The rollups, with unique names.
    pub rollups: Vec<Rollup>,
    /// The properties, sorted by key.
    pub properties: Vec<Property>,
    /// The number of partitions, including temporary ones.
    pub partitions: u32,
}
versioned!(struct Table {
    1 = {
        id,
        name,
        created,
        changed,
        key,
        columns,
        indexes,
        comment,
        partitioning,
        distribution,
        order_by,
        rollups,
        properties,
        partitions,
    }
});

/// A column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Column {
    /// The name as written.
    pub name: String,
    /// The data type.
    pub data_type: DataType,
    /// True if the column belongs to the table's key.
    pub key: bool,
    /// The function that merges values of the same key, in AGGREGATE KEY tables.
    pub aggregate: Option<AggregateType>,
    /// True if the column can be NULL.
    pub nullable: bool,
    /// `AUTO_INCREMENT`.
    pub auto_increment: bool,
    /// The value of rows that give none. Literals are text; `None` means NULL.
    pub default: Option<DefaultValue>,
    /// The expression of a generated column.
    pub generated: Option<String>,
    /// The comment; empty if there is none.
    pub comment: String,
}
codec!(struct Column {
    name,
    data_type,
    key,
    aggregate,
    nullable,
    auto_increment,
    default,
    generated,
    comment,
});

/// The partitioning of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Partitioning {
    /// The kind of partitioning.
    pub method: PartitionMethod,
    /// The columns and expressions, at least one.
    pub keys: Vec<PartitionTerm>,
}
codec!(struct Partitioning { method, keys });

/// A partition of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Partition {
    /// The id. It changes when the partition is truncated.
    pub id: u64,
    /// The name as written. Names of partitions compare without regard to case.
    pub name: String,
    /// The rows that the partition holds.
    pub extent: Extent,
    /// The number of buckets; `None` means that of the table.
    pub buckets: Option<u32>,
    /// The properties, sorted by key.
    pub properties: Vec<Property>,
    /// The time of creation or of the last truncation.
    pub created: Stamp,
}
versioned!(struct Partition { 1 = { id, name, extent, buckets, properties, created } });

/// The rows that a partition holds. Values are normalised for their type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Extent {
    /// All rows of a table without partitions.
    All,
    /// The rows from `lower` up to, but not including, `upper`. Each bound has one value per
    /// partition key.
    Range {
        /// The lower bound, inclusive.
        lower: Vec<PartitionValue>,
        /// The upper bound, exclusive.
        upper: Vec<PartitionValue>,
    },
    /// The rows with these values. Each list has one value per partition key.
    In(Vec<Vec<Literal>>),
}
codec!(enum Extent { 0 = All, 1 = Range { lower, upper }, 2 = In(rows) });

/// The end of a partition's range. It is stored under the lower bound of the range.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    /// The upper bound, exclusive, encoded so that it sorts as the values do.
    pub upper: Vec<u8>,
    /// The lower-case name of the partition.
    pub name: String,
}
versioned!(struct Span { 1 = { upper, name } });

/// The kind of an [`Object`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A table.
    Table,
    /// A view.
    View,
    /// An asynchronous materialized view.
    Materialized,
}
codec!(enum Kind { 0 = Table, 1 = View, 2 = Materialized });

impl Kind {
    /// Returns the privilege on a database with which objects of this kind are created there.
    pub fn creation(self) -> ObjectPrivilege {
        match self {
            Kind::Table => ObjectPrivilege::CreateTable,
            Kind::View => ObjectPrivilege::CreateView,
            Kind::Materialized => ObjectPrivilege::CreateMaterializedView,
        }
    }

    /// Returns the `TABLE_TYPE` of `information_schema.tables`.
    pub fn table_type(self) -> &'static str {
        if self == Kind::Materialized { "VIEW" } else { self.keyword() }
    }

    /// Returns the name of the kind in errors.
    pub fn keyword(self) -> &'static str {
        match self {
            Kind::Table => "BASE TABLE",
            other => ObjectType::from(other).keyword(),
        }
    }
}

impl From<Kind> for ObjectType {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Table => Self::Table,
            Kind::View => Self::View,
            Kind::Materialized => Self::Materialized,
        }
    }
}

/// An entry of the name index. It repeats the fields that lists of tables show, so that such a list
/// reads no records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The id of the object.
    pub id: u64,
    /// The kind of the object.
    pub kind: Kind,
    /// The time of creation, in microseconds since 1970.
    pub created_us: u64,
    /// The time of the last change, in microseconds since 1970.
    pub changed_us: u64,
    /// The comment; empty if there is none.
    pub comment: String,
}
versioned!(struct Entry { 1 = { id, kind, created_us, changed_us, comment } });

impl Entry {
    /// Returns the entry of an object.
    pub fn of(object: &Object) -> Self {
        let (created, changed) = object.stamps();
        Self {
            id: object.id(),
            kind: object.kind(),
            created_us: created.time_us,
            changed_us: changed.time_us,
            comment: object.comment().to_owned(),
        }
    }
}

impl Object {
    /// Returns the id.
    pub fn id(&self) -> u64 {
        match self {
            Object::Table(table) => table.id,
            Object::View(view) => view.id,
        }
    }

    /// Returns the name.
    pub fn name(&self) -> &str {
        match self {
            Object::Table(table) => &table.name,
            Object::View(view) => &view.name,
        }
    }

    /// Returns the kind.
    pub fn kind(&self) -> Kind {
        match self {
            Object::Table(_) => Kind::Table,
            Object::View(view) if view.materialized.is_some() => Kind::Materialized,
            Object::View(_) => Kind::View,
        }
    }

    /// Returns the times of creation and of the last change.
    pub fn stamps(&self) -> (Stamp, Stamp) {
        match self {
            Object::Table(table) => (table.created, table.changed),
            Object::View(view) => (view.created, view.changed),
        }
    }

    /// Returns the comment; empty if there is none.
    pub fn comment(&self) -> &str {
        match self {
            Object::Table(table) => &table.comment,
            Object::View(view) => &view.comment,
        }
    }
}

impl Table {
    /// Returns the column with this name. Case does not matter.
    pub fn column(&self, name: &str) -> Option<&Column> {
        self.position(name).and_then(|at| self.columns.get(at))
    }

    /// Returns the position of the column with this name. Case does not matter.
    pub fn position(&self, name: &str) -> Option<usize> {
        self.columns.iter().position(|column| column.name.eq_ignore_ascii_case(name))
    }

    /// Returns the key columns.
    pub fn key_columns(&self) -> impl Iterator<Item = &Column> {
        self.columns.iter().take_while(|column| column.key)
    }

    /// Returns whether rows with the same key are merged when they are read.
    pub fn merges(&self) -> bool {
        matches!(self.key, KeyKind::Aggregate | KeyKind::Unique)
    }

    /// Returns whether loading a row can replace a value of an older row with the same key.
    pub fn replaces(&self) -> bool {
        let replace = [Some(AggregateType::Replace), Some(AggregateType::ReplaceIfNotNull)];
        self.columns.iter().any(|column| replace.contains(&column.aggregate))
    }

    /// Returns the value of a property.
    pub fn property(&self, key: &str) -> Option<&str> {
        self.properties.iter().find(|property| property.key == key).map(|p| p.value.as_str())
    }
}

/// Returns the number of partitions.
pub fn count(partitions: &[Partition]) -> u32 {
    u32::try_from(partitions.len()).unwrap_or(u32::MAX)
}

/// Sets properties and keeps them sorted by key. Later values replace earlier ones.
pub fn set_properties(properties: &mut Vec<Property>, changes: &[Property]) {
    for change in changes {
        match properties.binary_search_by(|property| property.key.cmp(&change.key)) {
            Ok(at) => properties[at].value.clone_from(&change.value),
            Err(at) => properties.insert(at, change.clone()),
        }
    }
}

#[cfg(test)]
mod tests;
