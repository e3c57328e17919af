//! The records of views and materialized views.

use quorate_guest::{Codec, DecodeError, Reader, Writer, codec};
use quorate_sql::{DataType, MaterializedLayout, ObjectName, ViewColumn};

use crate::shared::grants::Securable;
use crate::shared::model::Stamp;

/// A view or a materialized view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct View {
    /// The id. It is never reused, even after a drop.
    pub id: u64,
    /// The name as written when the view was created or renamed.
    pub name: String,
    /// The time of creation.
    pub created: Stamp,
    /// The time of the last change.
    pub changed: Stamp,
    /// The names of the columns; empty if the query names them.
    pub columns: Vec<ViewColumn>,
    /// The comment; empty if there is none.
    pub comment: String,
    /// The query. A table without a database is in that of the view.
    pub query: String,
    /// The analysis of the query. `None` for a view from before schema 5.
    pub analysis: Option<Analysis>,
    /// The further parts of a materialized view, which always has an analysis.
    pub materialized: Option<Materialized>,
}

/// Writes a view without an analysis in version 1, so that its bytes stay the same.
impl Codec for View {
    fn encode(&self, out: &mut Writer) {
        out.byte(if self.analysis.is_some() { 2 } else { 1 });
        self.id.encode(out);
        self.name.encode(out);
        self.created.encode(out);
        self.changed.encode(out);
        self.columns.encode(out);
        self.comment.encode(out);
        self.query.encode(out);
        if let Some(analysis) = &self.analysis {
            analysis.encode(out);
            self.materialized.encode(out);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let is_analysed = match input.byte()? {
            version @ (1 | 2) => version == 2,
            unknown => return Err(DecodeError::Unknown(unknown)),
        };
        Ok(Self {
            id: Codec::decode(input)?,
            name: Codec::decode(input)?,
            created: Codec::decode(input)?,
            changed: Codec::decode(input)?,
            columns: Codec::decode(input)?,
            comment: Codec::decode(input)?,
            query: Codec::decode(input)?,
            analysis: is_analysed.then(|| Codec::decode(input)).transpose()?,
            materialized: if is_analysed { Codec::decode(input)? } else { None },
        })
    }
}

/// The columns and sources of a view when its query was written.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Analysis {
    /// The columns with their types, if these are known.
    pub columns: Vec<(String, Option<DataType>)>,
    /// True if the view has more columns, from a `*` over a table whose columns are unknown.
    pub open: bool,
    /// The tables and views that the query reads, without those of the system.
    pub sources: Vec<Source>,
}
codec!(struct Analysis { columns, open, sources });

/// A table or view that a query reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// The name. It has a catalog only if that is external, and no database if the query names
    /// none and means that of the view.
    pub name: ObjectName,
    /// The object that had this name.
    pub on: Securable,
    /// The columns that a materialized view uses. Empty for other views.
    pub columns: Vec<String>,
}
codec!(struct Source { name, on, columns });

/// The parts that only a materialized view has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Materialized {
    /// The clauses. Those of an asynchronous view include `DISTRIBUTED BY` and `REFRESH`.
    pub layout: MaterializedLayout,
    /// True after `ALTER MATERIALIZED VIEW .. INACTIVE`.
    pub is_paused: bool,
    /// The name of the user who created the view.
    pub creator: String,
}
codec!(struct Materialized { layout, is_paused, creator });

impl Source {
    /// Returns what stands for a table of a catalog that this cluster lacks. No object has this id.
    pub fn elsewhere() -> Securable {
        Securable::catalog(u64::MAX)
    }
}
