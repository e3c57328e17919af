//! Exposes a relation as a virtual table of SQLite.
//!
//! SQLite's planner offers the comparisons of the statement to the table, which accepts those that
//! the relation can use as constraints. Each accepted comparison lowers the estimated cost, so that
//! joins start with the table that is expected to return fewer rows. SQLite filters every row
//! again. A scan that was read to its end is kept, up to [`KEPT_BYTES`], and reused by the next
//! scan with the same constraints. So the inner side of a join is not fetched again for each outer
//! row. Many scans that differ in a value are replaced by one: see [`repeats`].

mod repeats;

use std::borrow::{Borrow, Cow};
use std::ffi::{CStr, CString, c_int};
use std::hash::{DefaultHasher, Hasher};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate_wire::api::FROM_THE_END;
use quorate_wire::{Codec, ColumnType, Constraint, Operator, Relation, Value, codec};
use rusqlite::types::{Assign, ToSql, ValueRef};
use rusqlite::vtab::{
    Context, DistinctMode, Filters, IndexConstraintOp, IndexInfo, Module, VTab, VTabConnection,
    VTabCursor, sqlite3_vtab, sqlite3_vtab_cursor,
};
use rusqlite::{Connection, Result};

use self::repeats::Repeats;
use super::guard::Guard;
use super::{HOST_DATABASE, Page, Relations, ServiceTable, TextKind, failure, rewrite};

/// The maximum size of a kept scan, in bytes. Larger scans are fetched again.
const KEPT_BYTES: usize = 8 << 20;
/// The maximum number of constraints per scan. SQLite applies further ones itself.
const CONSTRAINTS_MAX: i32 = 16;
/// The number of rows that the planner assumes for a scan without constraints.
const ROWS_UNCONSTRAINED: f64 = 100_000.0;
/// The assumed factors by which an equality, or a bound, reduces the number of rows.
const NARROWED_BY_EQUALITY: f64 = 200.0;
const NARROWED_BY_BOUND: f64 = 4.0;
/// The cost of starting a scan, in rows.
const START_COST: f64 = 20.0;
/// The columns for which a relation has no index, and only leaves out the other rows. One value is
/// worth handing down, but a scan for each value of a list or a join costs more than it saves.
const UNINDEXED: [(&str, &str, &str); 3] = [
    ("information_schema", "columns", "COLUMN_NAME"),
    (HOST_DATABASE, "changes", "Object"),
    (HOST_DATABASE, "changes", "CurrentName"),
];

/// A relation, and the view from which it is read.
pub(super) struct Source {
    pub(super) relations: Arc<dyn Relations>,
    pub(super) relation: Relation,
    pub(super) service_table: Option<ServiceTable>,
    /// See [`Plan::has_data`](rewrite::Plan::has_data).
    pub(super) has_data: bool,
    /// See [`Plan::stops_early`](rewrite::Plan::stops_early).
    pub(super) stops_early: bool,
    pub(super) guard: Arc<Guard>,
}

impl Source {
    /// Returns whether a column of texts has the collation `NOCASE`. SQLite takes the collation of
    /// the left side of a join or a `UNION`, so a system table must not bring it along.
    fn ignores_case(&self, column: usize) -> bool {
        match self.relations.text_kind(&self.relation, column) {
            TextKind::Name => !self.has_data,
            TextKind::Data => false,
            TextKind::Uuid => true,
        }
    }
}

/// Registers `source` in `connection` as the table `name`.
pub(super) fn register(connection: &Connection, name: &str, source: Source) -> Result<()> {
    const MODULE: Module<Table> = Module::eponymous_only_module();
    connection.create_module(name, &MODULE, Some(AssertUnwindSafe(Arc::new(source))))
}

/// A value that is passed to SQLite as parameter, column or result of a function. SQLite has no
/// unsigned 64-bit integers, and does not compare its byte type with text. Large unsigned numbers
/// and bytes are therefore passed as text.
pub(super) struct Cell<V>(pub(super) V);

impl<V: Borrow<Value>> ToSql for Cell<V> {
    fn to_sql(&self, target: Assign<'_>) -> Result<()> {
        match self.0.borrow() {
            Value::Null => target.assign_null(),
            Value::Int(v) => target.assign_int(*v),
            Value::UInt(v) => match i64::try_from(*v) {
                Ok(v) => target.assign_int(v),
                Err(_) => target.assign_transient_text(v.to_string()),
            },
            Value::Double(v) => target.assign_real(*v),
            Value::Text(v) => target.assign_transient_text(v),
            Value::Bytes(v) => ValueRef::Text(v).to_sql(target),
        }
    }
}

/// Converts a value from SQLite. Text that is not UTF-8 becomes bytes.
pub(super) fn value(from: ValueRef<'_>) -> Value {
    match from {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(v) => Value::Int(v),
        ValueRef::Real(v) => Value::Double(v),
        ValueRef::Blob(v) => Value::Bytes(v.to_vec()),
        ValueRef::Text(v) => match str::from_utf8(v) {
            Ok(text) => Value::Text(text.to_owned()),
            Err(_) => Value::Bytes(v.to_vec()),
        },
    }
}

/// Returns the approximate memory that [`value`] needs for its result.
pub(super) fn bytes(from: ValueRef<'_>) -> usize {
    size_of::<Value>()
        + match from {
            ValueRef::Text(v) | ValueRef::Blob(v) => v.len(),
            _ => 0,
        }
}

/// Returns the approximate memory of a value.
pub fn size(value: &Value) -> usize {
    size_of::<Value>()
        + match value {
            Value::Text(v) => v.len(),
            Value::Bytes(v) => v.len(),
            _ => 0,
        }
}

/// The rows of one page. Their memory is charged to the query until they are dropped.
struct Loaded {
    rows: Vec<Vec<Value>>,
    bytes: usize,
    guard: Arc<Guard>,
}

impl Drop for Loaded {
    fn drop(&mut self) {
        self.guard.release(self.bytes);
    }
}

/// A scan that was read to its end.
struct Kept {
    constraints: Vec<Constraint>,
    pages: Vec<Arc<Loaded>>,
}

/// The decisions of [`Table::best_index`]. SQLite passes them to the scan, as a text.
#[derive(Default)]
struct ScanPlan {
    /// The column and the operator for each argument of the scan.
    comparisons: Vec<(u32, Operator)>,
    /// The positions of the arguments that are the prefix of a `LIKE`, and so also end a range.
    prefixes: Vec<u32>,
    /// Further constraints, which exclude no row, but tell a service how to read.
    hints: Vec<Constraint>,
    descends: bool,
}
codec!(struct ScanPlan { comparisons, prefixes, hints, descends });

impl ScanPlan {
    /// Makes the scan return its rows in the order that SQLite wants. Returns false if it cannot.
    fn take_order(&mut self, source: &Source, info: &IndexInfo) -> bool {
        let Some(table) = &source.service_table else { return false };
        let descends = table.has_layout && info.order_bys().all(|term| term.is_order_by_desc());
        if info.num_of_order_by() == 0
            || info.order_bys().any(|it| it.is_order_by_desc() != descends)
        {
            return false;
        }

        let columns = info.order_bys().map(|term| term.column());
        let wanted = Vec::from_iter(columns.map(|at| usize::try_from(at).unwrap_or(usize::MAX)));
        // SQLite also asks for an order to find groups, and then reads all rows.
        let stops_early = source.stops_early && info.distinct() == DistinctMode::Ordered;
        let hints = table.ordering_constraints(source, &wanted, &self.comparisons, stops_early);
        let Some(hints) = hints else { return false };
        (self.hints, self.descends) = (hints, descends);
        true
    }
}

#[repr(C)]
struct Table {
    /// SQLite's part of the structure. It must come first.
    base: sqlite3_vtab,
    source: Arc<Source>,
    kept: Arc<Mutex<Option<Kept>>>,
}

// SAFETY: only SQLite uses the pointers in `base`, on the thread that has the connection. The other
// fields are `Send`.
#[expect(unsafe_code, reason = "SQLite's part of a virtual table has raw pointers")]
unsafe impl Send for Table {}

// SAFETY: `Table` is `repr(C)` and begins with SQLite's `sqlite3_vtab`. The trait demands nothing
// else. The other fields are ordinary owned data.
#[expect(unsafe_code, reason = "SQLite's virtual tables require a certain memory layout")]
unsafe impl VTab for Table {
    // A panic ends the query, and nothing reads its source afterwards.
    type Aux = AssertUnwindSafe<Arc<Source>>;
    type Cursor<'a> = Scan;

    fn connect(
        _: &mut VTabConnection,
        aux: Option<&Self::Aux>,
        _module: &str,
        _database: &str,
        _table: &str,
        _arguments: &[&str],
    ) -> Result<(Cow<'static, CStr>, Self)> {
        let source = aux.expect("every table is registered with its source").0.clone();
        let declaration = CString::new(declaration(&source))?;
        let table = Self { base: sqlite3_vtab::default(), source, kept: Arc::default() };
        Ok((Cow::Owned(declaration), table))
    }

    fn best_index(&self, info: &mut IndexInfo) -> Result<bool> {
        let Relation { name, columns } = &self.source.relation;
        let mut terms = Vec::new();
        for at in 0..info.constraints().count() {
            terms.push((info.is_in_constraint(at)?, info.collation(at)? == "BINARY"));
        }
        let has_list = terms.iter().any(|(is_list, _)| *is_list);
        let mut usable = info.constraints().filter(|it| it.is_usable());
        let has_equality = usable.any(|it| operator(&it.operator()) == Some(Operator::Eq));
        // A range of texts may be wide, so the first rows by a key or index of integers come first.
        let mut sorted = info.order_bys().filter_map(|term| columns.get(term.column() as usize));
        let first = sorted.next().filter(|column| column.constrainable).map(|it| it.column_type);
        let prefers_order =
            self.source.stops_early && matches!(first, Some(ColumnType::Int | ColumnType::UInt));

        let mut rows = ROWS_UNCONSTRAINED;
        let mut plan = ScanPlan::default();
        let mut arguments = 0;
        let offers = info.constraints_and_usages().zip(terms);
        for ((constraint, mut usage), (is_list, is_binary)) in offers {
            let Some((index, column)) = usize::try_from(constraint.column())
                .ok()
                .and_then(|index| Some((index, columns.get(index)?)))
            else {
                continue;
            };
            let Some(operator) = operator(&constraint.operator()) else { continue };
            if !column.constrainable || !constraint.is_usable() || arguments == CONSTRAINTS_MAX {
                continue;
            }
            // For an equality, a relation returns each spelling of a text, and SQLite keeps those
            // that the collation allows. Only of a service does the host know the order of texts.
            let is_prefix =
                constraint.operator() == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_MATCH;
            let is_understood = match (column.column_type, &self.source.service_table) {
                (ColumnType::Text, _) if operator == Operator::Eq => true,
                (ColumnType::Text, Some(table)) if !prefers_order => {
                    (is_binary || self.source.ignores_case(index))
                        && table.takes_bound(&self.source, index, has_equality)
                }
                (ColumnType::Text, _) => false,
                (other, _) => !is_prefix && (other != ColumnType::Bytes || is_binary),
            };
            let is_indexed = !UNINDEXED.contains(&(&name.schema, &name.name, &column.name));
            if !is_understood || (is_list && !is_indexed) {
                continue;
            }
            if is_prefix {
                plan.prefixes.push(arguments as u32);
            }
            arguments += 1;
            usage.set_argv_index(arguments);
            plan.comparisons.push((index as u32, operator));
            if is_indexed {
                let is_equality = operator == Operator::Eq;
                rows /= if is_equality { NARROWED_BY_EQUALITY } else { NARROWED_BY_BOUND };
            }
        }
        // With its order, SQLite ends the scan at the LIMIT, or at the first row for MIN or MAX.
        if !has_list && plan.take_order(&self.source, info) {
            info.set_order_by_consumed(true);
        }
        if self.source.service_table.as_ref().is_some_and(|table| table.has_layout) {
            let (column, value) = (Constraint::USED_COLUMNS, Value::UInt(info.col_used()));
            plan.hints.push(Constraint { column, operator: Operator::Eq, value });
        }
        info.set_idx_str(&hex::encode(plan.pack()))?;
        info.set_estimated_cost(START_COST + rows);
        info.set_estimated_rows((rows as i64).max(1));
        Ok(true)
    }

    fn open(&self) -> Result<Scan> {
        Ok(Scan {
            base: sqlite3_vtab_cursor::default(),
            source: self.source.clone(),
            kept: self.kept.clone(),
            constraints: Vec::new(),
            descends: false,
            pages: Vec::new(),
            page: 0,
            row: 0,
            rest: Rest::None,
            repeats: Repeats::default(),
        })
    }
}

/// Returns the declaration of the table for SQLite. Type affinities make SQLite compare different
/// types as MySQL does. The collations are described in `query`.
fn declaration(source: &Source) -> String {
    let columns: Vec<String> = (source.relation.columns.iter().enumerate())
        .map(|(index, column)| {
            let affinity = match column.column_type {
                ColumnType::Int | ColumnType::UInt => "INTEGER",
                ColumnType::Double => "REAL",
                ColumnType::Decimal => "NUMERIC",
                ColumnType::Text if source.ignores_case(index) => "TEXT COLLATE NOCASE",
                ColumnType::Text
                | ColumnType::Bytes
                | ColumnType::Date
                | ColumnType::DateTime
                | ColumnType::Json
                | ColumnType::Timestamp => "TEXT",
            };
            // SQLite asks for an order for MIN only if the column cannot be NULL.
            let is_nullable = source.service_table.as_ref().is_none_or(|it| it.is_nullable(index));
            let nullability = if is_nullable { "" } else { " NOT NULL" };
            format!("`{}` {affinity}{nullability}", rewrite::mangle(&column.name))
        })
        .collect();
    format!("CREATE TABLE t({})", columns.join(","))
}

/// Returns the operator of a comparison that a scan can use, or `None` for others.
fn operator(offered: &IndexConstraintOp) -> Option<Operator> {
    use IndexConstraintOp as Op;
    match offered {
        Op::SQLITE_INDEX_CONSTRAINT_EQ => Some(Operator::Eq),
        Op::SQLITE_INDEX_CONSTRAINT_LT => Some(Operator::Lt),
        Op::SQLITE_INDEX_CONSTRAINT_LE => Some(Operator::Le),
        Op::SQLITE_INDEX_CONSTRAINT_GT => Some(Operator::Gt),
        // `MATCH` has the prefix of a `LIKE`, with which a range begins.
        Op::SQLITE_INDEX_CONSTRAINT_GE | Op::SQLITE_INDEX_CONSTRAINT_MATCH => Some(Operator::Ge),
        _ => None,
    }
}

/// Converts `value` to the type of the column. Returns `None` if the relation would then compare
/// differently from SQLite. The comparison is then left to SQLite.
fn fitting(value: Value, column_type: ColumnType) -> Option<Value> {
    Some(match (column_type, value) {
        (ColumnType::Int, Value::Int(v)) => Value::Int(v),
        (ColumnType::Int, Value::Text(v)) => Value::Int(v.parse().ok()?),
        (ColumnType::UInt, Value::Int(v)) => Value::UInt(v.try_into().ok()?),
        (ColumnType::UInt, Value::Text(v)) => Value::UInt(v.parse().ok()?),
        (ColumnType::Text, Value::Int(v)) => Value::Text(v.to_string()),
        (ColumnType::Text | ColumnType::Date | ColumnType::DateTime, Value::Text(v)) => {
            Value::Text(v)
        }
        (ColumnType::Bytes, Value::Text(v)) => Value::Bytes(v.into_bytes()),
        (ColumnType::Bytes, Value::Bytes(v)) => Value::Bytes(v),
        _ => return None,
    })
}

/// The part of a scan that was not fetched yet.
enum Rest {
    /// Nothing is left.
    None,
    /// The rows from `cursor` on. `whole` is true while `pages` holds all pages fetched so far.
    From { cursor: Vec<u8>, whole: bool },
}

#[repr(C)]
struct Scan {
    /// SQLite's part of the structure. It must come first.
    base: sqlite3_vtab_cursor,
    source: Arc<Source>,
    kept: Arc<Mutex<Option<Kept>>>,
    constraints: Vec<Constraint>,
    descends: bool,
    pages: Vec<Arc<Loaded>>,
    /// The current page and the row in it. The scan is at its end if there is no such page.
    page: usize,
    row: usize,
    rest: Rest,
    repeats: Repeats,
}

impl Scan {
    /// Begins the scan that [`Table::best_index`] planned. It has no rows if a column is compared
    /// with NULL.
    fn begin(&mut self, plan: ScanPlan, arguments: &Filters<'_>) -> Result<()> {
        (self.constraints, self.descends) = (plan.hints, plan.descends);
        self.pages.clear();
        (self.page, self.row, self.rest) = (0, 0, Rest::None);
        let comparisons = plan.comparisons.into_iter().zip(arguments.iter());
        for (position, ((column, operator), argument)) in (0u32..).zip(comparisons) {
            if argument == ValueRef::Null {
                return Ok(());
            }
            let Source { relation, service_table, .. } = &*self.source;
            let (value, at) = (value(argument), column as usize);
            let column_type = relation.columns[at].column_type;
            let is_text_bound = column_type == ColumnType::Text && operator != Operator::Eq;
            if is_text_bound && !service_table.as_ref().is_some_and(|it| it.agrees_on(at, &value)) {
                continue;
            }
            if let Value::Text(prefix) = &value
                && plan.prefixes.contains(&position)
            {
                // No text has this byte, so it follows each continuation of the prefix.
                let value = Value::Bytes([prefix.as_bytes(), &[u8::MAX]].concat());
                self.constraints.push(Constraint { column, operator: Operator::Lt, value });
            }
            if let Some(value) = fitting(value, column_type) {
                self.constraints.push(Constraint { column, operator, value });
            }
        }
        if self.descends {
            // Kept pages ascend, so this scan neither uses them nor leaves any.
            self.fetch(Some(FROM_THE_END), false)?;
            return self.settle();
        }
        let kept =
            self.kept.lock().as_ref().and_then(|kept| {
                (kept.constraints == self.constraints).then(|| kept.pages.clone())
            });
        match kept {
            Some(pages) => self.pages = pages,
            None => self.fetch(None, true)?,
        }
        self.settle()
    }

    /// Fetches the page at `cursor`, or the first page without one. `whole` says whether `pages`
    /// holds all previous pages. Pages that were read are dropped once a scan exceeds
    /// [`KEPT_BYTES`].
    fn fetch(&mut self, cursor: Option<&[u8]>, whole: bool) -> Result<()> {
        let Source { relations, relation, guard, .. } = &*self.source;
        let stop = |failure| guard.stop(failure);
        guard.check().map_err(stop)?;
        let known = match cursor {
            None => self.repeats.rows(&self.source, &self.constraints),
            Some(_) => None,
        };
        let scan = || relations.scan(relation, &self.constraints, cursor).map_err(stop);
        let page = match known {
            Some(rows) => Page { rows, next: None },
            None => guard.callback(scan)?,
        };
        if page.rows.iter().any(|row| row.len() != relation.columns.len()) {
            return Err(stop(failure::ragged(&relation.name)));
        }
        let bytes = page.rows.iter().flatten().map(size).sum();
        guard.charge(bytes).map_err(stop)?;
        let loaded = Loaded { rows: page.rows, bytes, guard: guard.clone() };
        let held: usize = self.pages.iter().map(|page| page.bytes).sum();
        let whole = whole && held + bytes <= KEPT_BYTES;
        if !whole {
            self.pages.clear();
            self.page = 0;
        }
        self.pages.push(Arc::new(loaded));
        self.rest = match page.next {
            // If large rows fill a page of an index, the SDK names the next entry, but not the
            // direction. The end of a descending range is not a part of it.
            Some(entry) if self.descends && !entry.starts_with(FROM_THE_END) => {
                Rest::From { cursor: [FROM_THE_END, &entry[..], &[0]].concat(), whole }
            }
            Some(cursor) => Rest::From { cursor, whole },
            None => {
                if whole {
                    let (constraints, pages) = (self.constraints.clone(), self.pages.clone());
                    *self.kept.lock() = Some(Kept { constraints, pages });
                }
                Rest::None
            }
        };
        Ok(())
    }

    /// Moves to the next existing row if the position is beyond the end of a page.
    fn settle(&mut self) -> Result<()> {
        loop {
            match self.pages.get(self.page) {
                Some(page) if self.row < page.rows.len() => return Ok(()),
                Some(_) => {
                    self.page += 1;
                    self.row = 0;
                }
                None => match std::mem::replace(&mut self.rest, Rest::None) {
                    Rest::None => return Ok(()),
                    Rest::From { cursor, whole } => self.fetch(Some(&cursor), whole)?,
                },
            }
        }
    }

    fn current(&self) -> Option<&Vec<Value>> {
        self.pages.get(self.page)?.rows.get(self.row)
    }
}

// SAFETY: `Scan` is `repr(C)` and begins with SQLite's `sqlite3_vtab_cursor`. The trait demands
// nothing else. The other fields are ordinary owned data.
#[expect(unsafe_code, reason = "SQLite's virtual tables require a certain memory layout")]
unsafe impl VTabCursor for Scan {
    fn filter(&mut self, _: c_int, plan: Option<&CStr>, arguments: &Filters<'_>) -> Result<()> {
        let source = Arc::clone(&self.source);
        let packed = plan.and_then(|digits| hex::decode(digits.to_bytes()).ok());
        let plan = packed.and_then(|packed| ScanPlan::unpack(&packed).ok());
        let plan = plan.ok_or_else(|| source.guard.stop(failure::defect()))?;
        source.guard.callback(|| self.begin(plan, arguments))
    }

    fn next(&mut self) -> Result<()> {
        self.row += 1;
        self.settle()
    }

    fn eof(&self) -> bool {
        self.current().is_none()
    }

    fn column(&self, context: &mut Context, index: c_int) -> Result<()> {
        let value = usize::try_from(index).ok().and_then(|index| self.current()?.get(index));
        context.set_result(Cell(value.unwrap_or(&Value::Null)))
    }

    /// Returns a hash of the row. SQLite merges the branches of an OR by this number, so it must be
    /// the same however the row was found.
    fn rowid(&self) -> Result<i64> {
        let mut hasher = DefaultHasher::new();
        hasher.write(&self.current().map(Codec::pack).unwrap_or_default());
        Ok(hasher.finish().cast_signed())
    }
}
