//! Sort orders, section "Sorting" of the table specification.

use std::fmt;

use super::error::{Result, ensure, invalid};
use super::json::{Object, Output, read};
use super::schema::Index;
use super::transform::{Transform, check_single_sources, source};

/// The order in which writers should sort rows.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SortOrder {
    /// The number of the order in its table. 0 is the order without fields.
    pub id: i32,
    /// The fields. An empty list means that rows are not sorted.
    pub fields: Vec<SortField>,
}

/// A value by which rows are sorted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SortField {
    /// The column.
    pub source_id: i32,
    /// The function of the column.
    pub transform: Transform,
    /// True if high values come first.
    pub descending: bool,
    /// True if nulls come first.
    pub nulls_first: bool,
}

impl SortField {
    pub fn direction(&self) -> &'static str {
        if self.descending { "desc" } else { "asc" }
    }

    pub fn null_order(&self) -> &'static str {
        if self.nulls_first { "nulls-first" } else { "nulls-last" }
    }
}

impl fmt::Display for SortField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nulls = self.null_order().replace('-', " ").to_uppercase();
        let (transform, source) = (&self.transform, self.source_id);
        write!(f, "{transform}({source}) {} {nulls}", self.direction().to_uppercase())
    }
}

impl SortOrder {
    /// Reads an order. The id in the text only counts if it is in a document.
    ///
    /// # Errors
    /// Fails if the text is none.
    pub fn parse(text: &str) -> Result<Self> {
        let object = Object::parse(text)?;
        let fields = read::<Vec<&serde_json::value::RawValue>>(object.need_raw("fields")?)?;
        let fields = fields.into_iter().map(|field| {
            let object = Object::parse(field.get())?;
            let one_of = |name: &str, [yes, no]: [&str; 2]| {
                let word = object.need::<String>(name)?;
                match word.to_ascii_lowercase() {
                    word if word == yes => Ok(true),
                    word if word == no => Ok(false),
                    _ => invalid(format!("Unexpected {name}: {word}")),
                }
            };
            Ok(SortField {
                source_id: source(&object)?,
                transform: Transform::parse(&object.need::<String>("transform")?)?,
                descending: one_of("direction", ["desc", "asc"])?,
                nulls_first: one_of("null-order", ["nulls-first", "nulls-last"])?,
            })
        });
        let fields = fields.collect::<Result<Vec<_>>>()?;
        Ok(Self { id: object.get("order-id")?.unwrap_or(0), fields })
    }

    /// Reads an order of a request.
    pub(super) fn parse_new(text: &str) -> Result<Self> {
        check_single_sources(text)?;
        Self::parse(text)
    }

    /// Returns the order as JSON.
    pub(super) fn to_json(&self) -> String {
        let mut out = Output::default();
        out.open('{');
        out.field("order-id").number(self.id);
        out.field("fields");
        self.write_fields(&mut out);
        out.close('}');
        out.finish()
    }

    /// Returns a text that is equal for orders that sort alike.
    pub(super) fn fingerprint(&self) -> String {
        let mut out = Output::default();
        self.write_fields(&mut out);
        out.finish()
    }

    fn write_fields(&self, out: &mut Output) {
        out.objects(&self.fields, |out, field| {
            out.field("transform").string(&field.transform.to_string());
            out.field("source-id").number(field.source_id);
            out.field("direction").string(field.direction());
            out.field("null-order").string(field.null_order());
        });
    }

    /// Checks that the columns exist and that their types fit.
    pub(super) fn check(&self, index: &Index<'_>) -> Result<()> {
        let mut fields = self.fields.iter();
        fields
            .try_for_each(|field| field.transform.check(field.source_id, index, "sort", field))?;
        ensure(self.fields.is_empty() == (self.id == 0), || {
            "Sort order ID 0 is reserved for unsorted order".to_owned()
        })
    }
}
