//! The fields, the partitioning and the sort order of a table.

use crate::json::{known, object};
use crate::{Change, Definition};

/// A column, a nested field, or the element, key or value of a list or map.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Field {
    /// Iceberg's id, which stays in a rename.
    pub id: i32,
    /// The name with those of its parents, for example `buyers.element.email`.
    pub path: String,
    /// The own name.
    pub name: String,
    /// Iceberg's name of the type, such as `long` or `timestamptz`, or `struct`, `list` or `map`.
    pub field_type: String,
    /// True if the field cannot be null.
    pub required: bool,
    /// The comment; empty if there is none.
    pub doc: String,
}
object!(Field {
    "id": id, "path": path, "name": name, "type": field_type, "required": required, "doc": doc,
});

/// A value by which a table is partitioned.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct PartitionField {
    /// The name.
    pub name: String,
    /// The path of the field; empty if that is dropped or unknown.
    pub source: String,
    /// The function of the field, such as `identity`, `day` or `bucket[16]`.
    pub transform: String,
}
object!(PartitionField { "name": name, "source": source, "transform": transform, });

/// A value by which rows are sorted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SortField {
    /// The path of the field; empty if that is unknown.
    pub source: String,
    /// The function of the field.
    pub transform: String,
    /// `asc` or `desc`.
    pub direction: String,
    /// `nulls-first` or `nulls-last`.
    pub null_order: String,
}
object!(SortField {
    "source": source, "transform": transform, "direction": direction, "null-order": null_order,
});

impl Definition {
    /// Returns the fields at all depths, each before those in it.
    ///
    /// # Errors
    /// Returns a reason to refuse the change if the catalog has left the list out.
    pub fn fields(&self) -> Result<&[Field], String> {
        known(self.fields.as_deref(), "fields")
    }

    /// Returns the partitioning of new files.
    ///
    /// # Errors
    /// As [`fields`](Self::fields).
    pub fn partition(&self) -> Result<&[PartitionField], String> {
        known(self.partition.as_deref(), "partitioning")
    }

    /// Returns the sort order of new files.
    ///
    /// # Errors
    /// As [`fields`](Self::fields).
    pub fn order(&self) -> Result<&[SortField], String> {
        known(self.order.as_deref(), "sort order")
    }
}

impl Change {
    /// Adds an optional field to the [fields](Definition::fields) after the change.
    #[must_use]
    pub fn with_field(mut self, path: &str, field_type: &str, doc: &str) -> Self {
        let fields = self.edit("schema").fields.get_or_insert_default();
        let id = fields.iter().map(|field| field.id).max().unwrap_or(0) + 1;
        let name = path.rsplit('.').next().unwrap_or(path);
        let [path, name, field_type, doc] = [path, name, field_type, doc].map(str::to_owned);
        fields.push(Field { id, path, name, field_type, required: false, doc });
        self
    }

    /// Adds a value to the partitioning after the change.
    #[must_use]
    pub fn with_partition(mut self, source: &str, transform: &str) -> Self {
        let [name, source, transform] = [source, source, transform].map(str::to_owned);
        let field = PartitionField { name, source, transform };
        self.edit("partition").partition.get_or_insert_default().push(field);
        self
    }

    /// Adds an ascending field to the sort order after the change.
    #[must_use]
    pub fn with_order(mut self, source: &str) -> Self {
        let [source, transform, direction, null_order] =
            [source, "identity", "asc", "nulls-first"].map(str::to_owned);
        let field = SortField { source, transform, direction, null_order };
        self.edit("order").order.get_or_insert_default().push(field);
        self
    }
}
