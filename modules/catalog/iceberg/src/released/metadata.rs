//! The metadata files (*documents*) of Iceberg tables and views, under their released path.
//!
//! Other crates use this file; the catalog itself does not. Most items are re-exported from
//! `catalog-format`. [`Summary`] is *frozen* in its released form. The catalog works with a *twin*
//! of it, which may grow, and the functions here convert between both (`twin.rs`).

use quorate_guest::{Codec, DecodeError, Reader, Writer};

use super::twin::twin;
use crate::format::metadata as product;
pub use crate::format::metadata::*;

/// A change of a table or view, in comparison with its previous document.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Summary {
    /// The kind of change: `create`, the operation of the newest snapshot (`append`, `overwrite`,
    /// `delete` or `replace`), `rollback`, `expire`, or `alter` for everything else.
    pub operation: String,
    /// The version of the format.
    pub format_version: u64,
    /// The current snapshot of a table, or the current version of a view.
    pub current: Option<i64>,
    /// The snapshots that were added, the oldest first. A very long list lacks its beginning.
    pub added: Vec<SnapshotSummary>,
    /// The ids of the snapshots that were removed.
    pub removed: Vec<i64>,
    /// The columns, if the schema changed.
    pub columns: Option<Vec<Column>>,
    /// The part of the schema that these columns have.
    pub extent: Extent,
    /// The full names of columns and nested fields that no longer exist. At most 100.
    pub dropped: Vec<String>,
    /// The old and new full names of columns and nested fields. At most 100.
    pub renamed: Vec<(String, String)>,
    /// The properties that were set or removed, sorted by name. At most 1000.
    pub properties: Vec<PropertyChange>,
    /// The partition spec, which only the catalog 1.0.0 has logged.
    pub partition: Option<String>,
    /// The sort order in a summary without effects, as the catalog 1.0.0 has logged it. Otherwise
    /// the encoding of further facts, which programs must pass on unchanged.
    pub sort: Option<String>,
    /// The dialects in which a view has its query. Empty for tables.
    pub dialects: Vec<String>,
    /// The facts on which `apply` decides. Commands of the catalog 1.0.0 have none.
    pub effects: Option<Effects>,
}

impl Codec for Summary {
    fn encode(&self, out: &mut Writer) {
        out.byte(if self.effects.is_some() { 2 } else { 1 });
        self.operation.encode(out);
        self.format_version.encode(out);
        self.current.encode(out);
        self.added.encode(out);
        self.removed.encode(out);
        match &self.effects {
            None => self.columns.encode(out),
            Some(effects) => {
                effects.encode(out);
                self.columns.is_some().encode(out);
                self.columns.iter().for_each(|list| product::columns::encode(list, out));
                self.extent.encode(out);
            }
        }
        self.dropped.encode(out);
        self.renamed.encode(out);
        self.properties.encode(out);
        self.partition.encode(out);
        self.sort.encode(out);
        self.dialects.encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let has_effects = match input.byte()? {
            1 => false,
            2 => true,
            unknown => return Err(DecodeError::Unknown(unknown)),
        };
        Ok(Self {
            operation: Codec::decode(input)?,
            format_version: Codec::decode(input)?,
            current: Codec::decode(input)?,
            added: Codec::decode(input)?,
            removed: Codec::decode(input)?,
            effects: has_effects.then(|| Codec::decode(input)).transpose()?,
            columns: match has_effects {
                true => {
                    bool::decode(input)?.then(|| product::columns::decode(input)).transpose()?
                }
                false => Codec::decode(input)?,
            },
            extent: if has_effects { Codec::decode(input)? } else { Extent::Unknown },
            dropped: Codec::decode(input)?,
            renamed: Codec::decode(input)?,
            properties: Codec::decode(input)?,
            partition: Codec::decode(input)?,
            sort: Codec::decode(input)?,
            dialects: Codec::decode(input)?,
        })
    }
}

impl Summary {
    /// Compares two documents of a table. `old` is `None` if the table is new here.
    ///
    /// # Errors
    /// Fails if a document has an invalid schema or new snapshot.
    pub fn of_table(old: Option<&Table<'_>>, new: &Table<'_>) -> Result<Self> {
        product::Summary::of_table(old, new).map(Self::frozen)
    }

    /// Compares two documents of a view. `old` is `None` if the view is new here.
    ///
    /// # Errors
    /// Fails if a document has an invalid schema or version.
    pub fn of_view(old: Option<&View<'_>>, new: &View<'_>) -> Result<Self> {
        product::Summary::of_view(old, new).map(Self::frozen)
    }

    /// Compares the names of the fields with those of a document of another history, which the new
    /// one replaces. If the old ids are known, a field with another one counts as dropped.
    ///
    /// # Errors
    /// Fails if a schema is invalid.
    pub fn compare_names(&mut self, old: &Schema, new: &Schema, has_ids: bool) -> Result<()> {
        let mut own = product::Summary { effects: self.effects.clone(), ..Default::default() };
        own.compare_names(old, new, has_ids)?;
        (self.dropped, self.effects) = (own.dropped, own.effects);
        Ok(())
    }

    fn frozen(own: product::Summary) -> Self {
        twin(&own).expect("a comparison of two documents has the released layout")
    }

    /// Returns the twin, for released functions that cannot fail. They read no further facts, so
    /// the twin has none if `sort` has another text.
    pub(super) fn own(&self) -> product::Summary {
        let without_facts = |_| twin(&Self { sort: None, ..self.clone() });
        twin(self).or_else(without_facts).expect("the product reads the released layout")
    }
}
