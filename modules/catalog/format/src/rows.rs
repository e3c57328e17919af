//! Conditions for rows, and what the statistics of data files prove about them.

use quorate_guest::{codec, versioned};

use super::metadata::{Field, Primitive, Schema, Type};

pub mod condition;
pub mod statistics;
mod value;

/// The answer to the question whether all rows fulfil a condition.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum Verdict {
    #[default]
    Holds,
    /// The statistics prove nothing, for this reason.
    Unknown(String),
    /// A row breaks the condition.
    Broken(String),
    /// Works as `Broken`. The second text has values from the rows, which only readers may learn.
    BrokenBy(String, String),
}
codec!(enum Verdict { 0 = Holds, 1 = Unknown(why), 2 = Broken(why), 3 = BrokenBy(why, values) });

impl Verdict {
    /// Returns the verdict on a table that loses a column which its condition names.
    pub fn lost(column: &str) -> Self {
        Self::Broken(format!(
            "the condition names column {column}. Change the condition before you drop or rename \
             the column, or in the same commit"
        ))
    }

    pub fn is_broken(&self) -> bool {
        matches!(self, Self::Broken(_) | Self::BrokenBy(..))
    }

    /// Takes in the verdict on further rows or conditions. The first of the worst verdicts stays.
    pub fn add(&mut self, other: Self) {
        if *self == Self::Holds || !self.is_broken() && other.is_broken() {
            *self = other;
        }
    }
}

/// The results of the checks of one change.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Findings {
    /// The digest of the checks that the table has inherited in the evaluation, if any.
    pub inherited: Option<u64>,
    /// The verdict of `rule.rows`.
    pub rows: Verdict,
    /// The verdict of `rule.not-null`.
    pub not_null: Verdict,
    /// The verdicts of both rules on the present rows, if the change sets the rule.
    pub present_rows: Verdict,
    pub present_not_null: Verdict,
    /// The statistics for bound rules, as JSON.
    pub statistics: Option<String>,
}
versioned!(struct Findings {
    1 = { inherited, rows, not_null, present_rows, present_not_null, statistics },
});

impl Findings {
    /// Lets a summary carry the findings, if there are any.
    pub fn attach(&self, summary: &mut crate::metadata::Summary) {
        if *self != Self::default() {
            summary.carry(self);
        }
    }
}

/// The number of characters of a column's or file's name that a finding has.
const NAME_CHARS_MAX: usize = 200;

/// Returns the beginning of a name.
pub fn short(name: &str) -> String {
    name.chars().take(NAME_CHARS_MAX).collect()
}

/// A column or a field of a struct that has statistics, with one value in each row.
#[derive(Debug, Clone)]
pub struct Leaf {
    pub id: i64,
    /// The beginning of the full name.
    pub name: String,
    pub kind: Primitive,
    /// True if the field and all structs around the field are required.
    pub is_required: bool,
    /// True if a struct around the field may be NULL. Some writers do not count such a row at all.
    pub may_lack_struct: bool,
    /// True if the field has a value in files that lack the field.
    pub has_default: bool,
}

impl Leaf {
    fn new(field: &Field, name: String, kind: &Primitive, may_lack_struct: bool) -> Self {
        let (id, is_required) = (field.id.into(), field.required && !may_lack_struct);
        let has_default = field.others.iter().any(|it| it.0 == "initial-default" && it.1 != "null");
        Self { id, name, kind: kind.clone(), is_required, may_lack_struct, has_default }
    }
}

/// Returns the leaves of a schema, in its order.
pub fn leaves(schema: &Schema) -> Vec<Leaf> {
    fn collect(fields: &[Field], start: &str, may_lack: bool, all: &mut Vec<Leaf>) {
        for field in fields {
            let name = short(&format!("{start}{}", field.name));
            match &field.kind {
                Type::Struct(inner) => {
                    collect(inner, &format!("{name}."), may_lack || !field.required, all)
                }
                Type::Primitive(kind) if *kind != Primitive::Variant => {
                    all.push(Leaf::new(field, name, kind, may_lack));
                }
                _ => {}
            }
        }
    }
    let mut all = Vec::new();
    collect(&schema.fields, "", false, &mut all);
    all
}
