//! Replaces many scans that differ only in texts or integers by one pass over the relation.
//!
//! SQLite scans a table once for each value of an `IN`, and for each outer row of a join. That is
//! best if the relation finds a value at once, and slow if it walks through everything each time.
//! The host cannot know which it does. So after a few scans it reads, along with further ones, the
//! pages of a pass without those values. Once the pass is complete, it answers all scans. A
//! relation that is too large costs at most one more page for each scan, up to [`KEPT_BYTES`].

use std::collections::BTreeMap;

use quorate_wire::{ColumnType, Constraint, Operator, Value};

use super::{KEPT_BYTES, Source, size};
use crate::query::Held;

/// The number of scans before a pass begins.
const SCANS_MIN: usize = 8;
/// The number of scans for each page of a pass, if they differ only in integers. A service finds an
/// integer at once. So a pass, which may never complete, reads no more rows than there were scans.
const INTEGER_SCANS_PER_PAGE: usize = 256;

type Row = Vec<Value>;

/// The scans of one cursor so far.
#[derive(Default)]
pub(super) struct Repeats {
    scans: usize,
    /// The constraints that all of them had.
    common: Vec<Constraint>,
    pass: Option<Pass>,
    /// True after a pass has failed or become too large.
    has_given_up: bool,
}

/// A scan with only the common constraints.
struct Pass {
    /// The columns whose values differ between the scans.
    columns: Vec<usize>,
    /// The rows so far, by the [`lookup_text`] of these values.
    rows: BTreeMap<Vec<String>, Vec<Row>>,
    bytes: usize,
    held: Held,
    cursor: Option<Vec<u8>>,
    is_complete: bool,
}

impl Repeats {
    /// Notes a scan. Returns its rows if the pass has them, and perhaps others: SQLite filters.
    pub fn rows(&mut self, source: &Source, constraints: &[Constraint]) -> Option<Vec<Row>> {
        if self.scans == 0 {
            self.common = constraints.to_vec();
        } else if !self.common.iter().all(|common| constraints.contains(common)) {
            self.common.retain(|common| constraints.contains(common));
            self.pass = None;
        }
        self.scans += 1;
        if self.scans <= SCANS_MIN || self.has_given_up {
            return None;
        }
        let varying = constraints.iter().filter(|constraint| !self.common.contains(constraint));
        let (columns, texts): (Vec<_>, Vec<_>) =
            varying.filter_map(|constraint| wanted_value(source, constraint)).unzip();
        if columns.is_empty() {
            return None;
        }
        if self.pass.is_none() {
            self.pass = Pass::new(source, columns.clone());
        }
        let pass = self.pass.as_mut().filter(|pass| pass.columns == columns)?;
        let is_text = |at: &usize| source.relation.columns[*at].column_type == ColumnType::Text;
        let is_due =
            columns.iter().any(is_text) || self.scans.is_multiple_of(INTEGER_SCANS_PER_PAGE);
        if !pass.is_complete && is_due && pass.read_page(source, &self.common).is_none() {
            (self.pass, self.has_given_up) = (None, true);
            return None;
        }
        pass.is_complete.then(|| pass.rows.get(&texts).cloned().unwrap_or_default())
    }
}

/// Returns the column and the [`lookup_text`], if a constraint demands a text or an integer.
fn wanted_value(source: &Source, constraint: &Constraint) -> Option<(usize, String)> {
    let column = constraint.column as usize;
    let can_gather = match source.relation.columns.get(column)?.column_type {
        ColumnType::Text => true,
        // Only of a service does the host know what a lookup of an integer costs.
        ColumnType::Int | ColumnType::UInt => source.service_table.is_some(),
        _ => false,
    };
    if !can_gather || constraint.operator != Operator::Eq {
        return None;
    }
    Some((column, lookup_text(&constraint.value)?))
}

/// Returns a text that is the same for all values that SQLite may take for equal.
fn lookup_text(value: &Value) -> Option<String> {
    match value {
        Value::Text(text) => Some(text.to_ascii_lowercase()),
        Value::Int(number) => Some(number.to_string()),
        Value::UInt(number) => Some(number.to_string()),
        _ => None,
    }
}

impl Pass {
    fn new(source: &Source, columns: Vec<usize>) -> Option<Self> {
        let (rows, held) = (BTreeMap::new(), source.guard.hold(0).ok()?);
        Some(Self { columns, rows, bytes: 0, held, cursor: None, is_complete: false })
    }

    /// Adds the next page. Returns `None` if the pass is of no use. That is no error of the query,
    /// which has not asked for these rows.
    fn read_page(&mut self, source: &Source, common: &[Constraint]) -> Option<()> {
        let page = source.relations.scan(&source.relation, common, self.cursor.as_deref()).ok()?;
        self.bytes += page.rows.iter().flatten().map(size).sum::<usize>();
        if self.bytes > KEPT_BYTES {
            return None;
        }
        self.held.resize(self.bytes).ok()?;
        'rows: for row in page.rows {
            let mut texts = Vec::with_capacity(self.columns.len());
            for column in &self.columns {
                match row.get(*column)? {
                    Value::Null => continue 'rows,
                    value => texts.push(lookup_text(value)?),
                }
            }
            self.rows.entry(texts).or_default().push(row);
        }
        (self.is_complete, self.cursor) = (page.next.is_none(), page.next);
        Some(())
    }
}
