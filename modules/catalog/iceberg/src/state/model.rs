//! The records of warehouses, namespaces, tables and views.
//!
//! An [`Object`] is small, whatever the history of the table, because each request of a client
//! reads it and each commit writes it. SQL also needs columns and properties. They seldom change,
//! so they are a record of their own ([`Definition`]), and each snapshot has a [`Commit`] record.
//!
//! A *document* is a metadata file, and a *folder* is a directory or a prefix in a bucket. One URL
//! can have several *spellings*, such as `file:/x` and `file:///x`, or `s3a://b` and `s3://b`. The
//! second of each pair is the *normal form*, in which the catalog compares URLs. Engines compare
//! URLs as texts, so they get back the spelling that the client chose.
//!
//! The encoding of a record begins with a version byte, except for the small [`Entry`] and
//! [`Pointer`]. Golden tests compare the encodings with fixed bytes.

use std::collections::BTreeMap;

use quorate_guest::{Codec, DecodeError, Reader, Writer, codec, versioned};

pub(crate) use super::Place;
use crate::format::folders::Spelling;
use crate::format::metadata::outline::Outline;
use crate::format::metadata::{Column, Extent, Size, SnapshotSummary, columns};
use crate::shared::grants::Securable;
pub use crate::shared::model::Kind;
use crate::shared::model::Stamp;

pub(super) mod migration;
pub(super) mod outcome;
pub(super) mod owner;

/// Properties of a warehouse, namespace, table or view.
pub type Properties = BTreeMap<String, String>;

/// A place for tables: a folder or a part of a bucket. SQL calls it a catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Warehouse {
    /// The id. It is never reused, even after a drop.
    pub id: u64,
    /// The name, for `SHOW CATALOGS` and for the `warehouse` that clients of Iceberg name.
    pub name: String,
    /// The URL of its folder, without a slash at the end.
    pub location: String,
    /// The properties from `CREATE EXTERNAL CATALOG`, with the changes of `ALTER CATALOG`. They
    /// include the catalog's comment. They lack the folder's URL, which is in `location`, unless
    /// the user spelled that URL in another way than the normal form.
    pub properties: Properties,
    /// The time of creation.
    pub created: Stamp,
}
versioned!(struct Warehouse { 1 = { id, name, location, properties, created } });

/// A namespace. SQL calls it a database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Namespace {
    /// The id. It is never reused, even after a drop.
    pub id: u64,
    /// The warehouse that contains the namespace.
    pub warehouse: u64,
    /// The id of the namespace that contains this one, or of the warehouse.
    pub parent: u64,
    /// The names of its parents, outermost first, and its own name. They never change.
    pub levels: Vec<String>,
    /// The properties that clients have set.
    pub properties: Properties,
    /// The time of creation.
    pub created: Stamp,
}
versioned!(struct Namespace { 1 = { id, warehouse, parent, levels, properties, created } });

/// A table or a view. Both share the names of one namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Object {
    /// The id. It is never reused, even after a drop.
    pub id: u64,
    /// The kind of the object.
    pub kind: Kind,
    /// The namespace that contains the object.
    pub namespace: u64,
    /// The name.
    pub name: String,
    /// A number that grows with each change of the metadata or of the name. The file names of
    /// documents begin with this number. A command carries the version that it expects to replace,
    /// so that `apply` notices a concurrent change.
    pub version: u64,
    /// The current metadata document.
    pub metadata: Pointer,
    /// The UUID that the document gives.
    pub uuid: String,
    /// The URL of the folder with the files, without a slash at the end.
    pub location: String,
    /// The earlier locations of an object that was moved. Its old files are still there, so no
    /// other object gets a folder in them.
    pub left: Vec<String>,
    /// The `format-version` of the document.
    pub format: u64,
    /// The id of the current snapshot of a table, or of the current version of a view.
    pub current: Option<i64>,
    /// The id of the table's *history*, which is the list of its [`Commit`] records, and the number
    /// of snapshots that were ever added to that history.
    pub history: (u64, u64),
    /// The time of creation.
    pub created: Stamp,
    /// The time of the last change.
    pub changed: Stamp,
}
versioned!(struct Object { 1 = {
    id, kind, namespace, name, version, metadata, uuid, location, left, format, current, history,
    created, changed,
} });

/// An entry of the index of names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Entry {
    /// The id of the object.
    pub id: u64,
    /// The kind of the object.
    pub kind: Kind,
}
codec!(struct Entry { id, kind });

/// The place and the content of a metadata document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pointer {
    /// The URL of the document, in the spelling of the location of its table or view.
    pub location: String,
    /// The [digest](crate::format::metadata::outline::has_digest) of its content.
    pub digest: [u8; 16],
}
codec!(struct Pointer { location, digest });

/// The columns and properties of a table or view, copied from its document for SQL and for commit
/// rules. Long values of properties are cut: see [`Summary`](crate::format::metadata::Summary).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Definition {
    /// The columns.
    pub columns: Vec<Column>,
    /// Says whether `columns` has the whole schema, or was shortened.
    pub extent: Extent,
    /// The partition spec. Only release 1.0.0 of the catalog filled this field.
    pub partition: String,
    /// The sort order. Only release 1.0.0 of the catalog filled this field.
    pub sort: String,
    /// The properties.
    pub properties: Properties,
    /// The dialects in which a view has its query; empty for a table.
    pub dialects: Vec<String>,
}

/// Version 2 adds the extent, and compresses a long list of columns.
impl Codec for Definition {
    fn encode(&self, out: &mut Writer) {
        if self.extent != Extent::Unknown || columns::is_long(&self.columns) {
            out.byte(2);
            columns::encode(&self.columns, out);
            self.extent.encode(out);
        } else {
            out.byte(1);
            self.columns.encode(out);
        }
        self.partition.encode(out);
        self.sort.encode(out);
        self.properties.encode(out);
        self.dialects.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (columns, extent) = match input.byte()? {
            1 => (Codec::decode(input)?, Extent::Unknown),
            2 => (columns::decode(input)?, Codec::decode(input)?),
            unknown => return Err(DecodeError::Unknown(unknown)),
        };
        Ok(Self {
            columns,
            extent,
            partition: Codec::decode(input)?,
            sort: Codec::decode(input)?,
            properties: Codec::decode(input)?,
            dialects: Codec::decode(input)?,
        })
    }
}

/// The record of the last commits to a table or view, and of its current document.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Recent {
    /// The digests of the last commit requests, the oldest first. The catalog recognises by them a
    /// request that a client sends again, and does not apply that request twice.
    pub requests: Vec<u64>,
    /// The time of the last change of the partitioning, in microseconds since 1970; 0 for none.
    pub partitioned_us: u64,
    /// The number of snapshots in the document. The history may have fewer.
    pub snapshots: u64,
    /// The facts by which maintenance decides without reading a table's document, such as the time
    /// of the oldest snapshot. `None` if an earlier release made the last commit.
    pub size: Option<Size>,
    /// The byte ranges of a large document that the next commit need not parse. The outline has the
    /// digest of the document that it describes, and is valid only while the object's [`Pointer`]
    /// has the same digest.
    pub outline: Option<Outline>,
}

impl From<(Vec<u64>, u64, u64)> for Recent {
    fn from((requests, partitioned_us, snapshots): (Vec<u64>, u64, u64)) -> Self {
        Self { requests, partitioned_us, snapshots, ..Self::default() }
    }
}

/// Version 2 adds the size, and 3 an outline.
impl Codec for Recent {
    fn encode(&self, out: &mut Writer) {
        out.byte(2 + u8::from(self.outline.is_some()));
        self.requests.encode(out);
        self.partitioned_us.encode(out);
        self.snapshots.encode(out);
        self.size.encode(out);
        self.outline.iter().for_each(|outline| outline.encode(out));
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let version = input.byte()?;
        if !(1..=3).contains(&version) {
            return Err(DecodeError::Unknown(version));
        }
        Ok(Self {
            requests: Codec::decode(input)?,
            partitioned_us: Codec::decode(input)?,
            snapshots: Codec::decode(input)?,
            size: if version > 1 { Codec::decode(input)? } else { None },
            outline: (version > 2).then(|| Codec::decode(input)).transpose()?,
        })
    }
}

/// A snapshot with the commit that added it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Commit {
    /// The snapshot.
    pub snapshot: SnapshotSummary,
    /// The name of the user who committed it.
    pub user: String,
    /// The time of the commit.
    pub at: Stamp,
}
versioned!(struct Commit { 1 = { snapshot, user, at } });

/// A dropped table or view, which can be recovered for a day.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Dropped {
    /// The record as it was.
    pub object: Object,
    /// True if the client asked to delete the files too.
    pub purge: bool,
    /// The name of the user who dropped it.
    pub user: String,
    /// The time of the drop.
    pub at: Stamp,
}
versioned!(struct Dropped { 1 = { object, purge, user, at } });

/// A warehouse or namespace that was dropped with its content. Jobs still remove some of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DroppedPlace {
    /// The id of the warehouse.
    pub warehouse: u64,
    /// The name of the warehouse.
    pub catalog: String,
    /// The levels of the namespace; empty for a warehouse.
    pub levels: Vec<String>,
    /// The name of the user who dropped it.
    pub user: String,
    /// The time of the drop.
    pub at: Stamp,
}
versioned!(struct DroppedPlace { 1 = { warehouse, catalog, levels, user, at } });

impl Warehouse {
    /// The property in which `CREATE EXTERNAL CATALOG` gives the URL of the folder. `properties`
    /// keeps it only to remember a spelling other than the normal form, such as `s3a://b/lake`.
    pub(crate) const FOLDER: &str = "iceberg.catalog.warehouse";

    /// Returns the spelling of the folder's URL in `CREATE EXTERNAL CATALOG`.
    pub(crate) fn spelling(&self) -> Spelling {
        Spelling::of(self.properties.get(Self::FOLDER).unwrap_or(&self.location))
    }
}

impl Pointer {
    /// Returns the URL of the document in normal form.
    pub(crate) fn normal(&self) -> String {
        Spelling::undo(&self.location)
    }

    /// Returns the spelling of the document's URL, which is also the spelling of the location of
    /// the table or view.
    pub(crate) fn spelling(&self) -> Spelling {
        Spelling::of(&self.location)
    }
}

impl Object {
    /// Returns the table or view as the object of privileges.
    pub fn securable(&self, warehouse: u64) -> Securable {
        Securable::object(warehouse, self.namespace, self.kind, self.id)
    }
}

#[cfg(test)]
mod tests;
