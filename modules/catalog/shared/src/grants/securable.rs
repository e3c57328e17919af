//! The objects on which privileges are granted.

use quorate_guest::{Codec, DecodeError, Key, codec};

use super::Privileges;
use crate::keys::Tail;
use crate::model::Kind;

/// The id of the internal catalog. Ids of other catalogs are those of their warehouses.
pub const INTERNAL: u64 = 1;
/// The id that stands for all catalogs, databases, tables or views.
pub const ALL: u64 = 0;

/// An object, or all objects of a type in a place.
///
/// The fields are in the order of the keys in the store. So everything in a catalog or database is
/// one range, and so are the privileges on a database itself and on all its tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Securable {
    /// The id of the catalog, or [`ALL`].
    pub catalog: u64,
    /// The id of the database or namespace, or [`ALL`]. 0 for a catalog.
    pub database: u64,
    /// The id of the table or view, or [`ALL`]. 0 for a catalog or database.
    pub object: u64,
    /// The type.
    pub object_type: ObjectType,
}
codec!(struct Securable { catalog, database, object, object_type });

/// The present names of a [`Securable`]. `None` stands for all, and for a level that the object
/// does not have.
pub struct Names {
    /// The name of the catalog.
    pub catalog: Option<String>,
    /// The name of the database.
    pub database: Option<String>,
    /// The name of the table or view.
    pub object: Option<String>,
}

/// The type of an object, as `GRANT` names it. Never change or reuse a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ObjectType {
    /// A catalog.
    Catalog = 0,
    /// A database. Iceberg calls it a namespace.
    Database = 1,
    /// A table.
    Table = 2,
    /// A view.
    View = 3,
    /// A materialized view.
    Materialized = 4,
}
codec!(enum ObjectType { 0 = Catalog, 1 = Database, 2 = Table, 3 = View, 4 = Materialized });

impl Securable {
    /// Returns a catalog, or all of them.
    pub fn catalog(catalog: u64) -> Self {
        Self { catalog, database: 0, object: 0, object_type: ObjectType::Catalog }
    }

    /// Returns a database, or all of a catalog.
    pub fn database(catalog: u64, database: u64) -> Self {
        Self { catalog, database, object: 0, object_type: ObjectType::Database }
    }

    /// Returns a table or view, or all of a database or catalog.
    pub fn object(
        catalog: u64,
        database: u64,
        object_type: impl Into<ObjectType>,
        object: u64,
    ) -> Self {
        Self { catalog, database, object, object_type: object_type.into() }
    }

    /// Returns type and name, for messages.
    pub fn called(self, name: &str) -> String {
        format!("{} {name}", self.object_type.keyword())
    }

    /// Returns the present names, or `None` if the object was dropped. Each function looks up the
    /// name of one level. It is not called for a level that is [`ALL`].
    pub fn names(
        self,
        catalog: impl Fn() -> Option<String>,
        database: impl Fn() -> Option<String>,
        object: impl Fn() -> Option<String>,
    ) -> Option<Names> {
        let name = |id: u64, find: &dyn Fn() -> Option<String>| match id {
            ALL => Some(None),
            _ => find().map(Some),
        };
        Some(Names {
            catalog: name(self.catalog, &catalog)?,
            database: name(self.database, &database)?,
            object: name(self.object, &object)?,
        })
    }

    /// Returns the object and the sets to which it belongs. A privilege on any of them is one on
    /// the object.
    pub fn sets(self) -> Vec<Self> {
        let of_catalog = Self { database: ALL, object: ALL, ..self };
        let mut sets = match self.object_type {
            ObjectType::Catalog => vec![self, Self::catalog(ALL)],
            ObjectType::Database => vec![self, of_catalog],
            ObjectType::Table | ObjectType::View | ObjectType::Materialized => {
                vec![self, Self { object: ALL, ..self }, of_catalog]
            }
        };
        sets.dedup();
        sets
    }

    /// Returns the common beginning of the keys of the object and of everything in it.
    pub fn content(self) -> Tail {
        let mut bytes = Vec::new();
        match self.object_type {
            ObjectType::Catalog => self.catalog.encode_key(&mut bytes),
            ObjectType::Database => (self.catalog, self.database).encode_key(&mut bytes),
            ObjectType::Table | ObjectType::View | ObjectType::Materialized => {
                self.encode_key(&mut bytes)
            }
        }
        Tail(bytes)
    }

    /// Returns the common beginning of the keys of a database itself, of all its tables and of all
    /// its views. Single tables and views do not have it.
    pub fn without_content(self) -> Tail {
        let mut bytes = Vec::new();
        (self.catalog, self.database, ALL).encode_key(&mut bytes);
        Tail(bytes)
    }
}

impl Key for Securable {
    fn encode_key(&self, out: &mut Vec<u8>) {
        let Self { catalog, database, object, object_type } = *self;
        (catalog, database, object, object_type as u8).encode_key(out);
    }

    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        let (catalog, database, object, tag) = <(u64, u64, u64, u8)>::decode_key(input)?;
        Ok(Self { catalog, database, object, object_type: ObjectType::unpack(&[tag])? })
    }
}

impl ObjectType {
    /// Returns the word in `GRANT`, which messages and `quorate.object_grants` also use.
    pub fn keyword(self) -> &'static str {
        match self {
            Self::Catalog => "CATALOG",
            Self::Database => "DATABASE",
            Self::Table => "TABLE",
            Self::View => "VIEW",
            Self::Materialized => "MATERIALIZED VIEW",
        }
    }

    /// Returns the privileges that exist for objects of this type.
    pub fn privileges(self) -> Privileges {
        use quorate_sql::ObjectPrivilege::{
            self, Alter, CreateDatabase, CreateMaterializedView, CreateTable, CreateView, Delete,
            Drop, Export, Insert, Refresh, Select, Update, Usage,
        };
        let privileges: &[ObjectPrivilege] = match self {
            Self::Catalog => &[Usage, CreateDatabase, Alter, Drop],
            Self::Database => &[CreateTable, CreateView, Alter, Drop, CreateMaterializedView],
            Self::Table => &[Select, Insert, Update, Delete, Alter, Drop, Export, Refresh],
            Self::View => &[Select, Alter, Drop],
            Self::Materialized => &[Select, Alter, Drop, Refresh],
        };
        privileges.iter().copied().collect()
    }

    /// Returns these privileges, and those that `GRANT ALL` does not list.
    pub(crate) fn storable(self) -> Privileges {
        match self {
            Self::Catalog => {
                self.privileges().with(quorate_sql::ObjectPrivilege::CreateBranch.into())
            }
            _ => self.privileges(),
        }
    }
}

impl From<Kind> for ObjectType {
    fn from(kind: Kind) -> Self {
        match kind {
            Kind::Table => Self::Table,
            Kind::View => Self::View,
        }
    }
}
