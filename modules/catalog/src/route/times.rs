//! `MEND TIMES`, with which the host continues `ALTER SYSTEM RESET CLOCK`.
//!
//! The statement walks over all rows, a page in each step. If a table in the page has a document
//! with dates in the future, the step commits a mended one, and the next step has the page again.

use catalog_iceberg::apply::{self, conflict};
use catalog_iceberg::format::refusal::Refusal;
use catalog_iceberg::prepare;
use catalog_iceberg::state::branches::{BRANCHES, Branch, Branched};
use catalog_iceberg::state::command::Swap;
use catalog_iceberg::state::keys::{WAREHOUSES, live_namespace};
use catalog_iceberg::state::maintenance::leases::check_worker;
use catalog_iceberg::state::model::{Kind, Object, Warehouse};
use catalog_iceberg::state::moments::undo::{decoded, id_in};
use catalog_iceberg::state::overlay::PREFIX_BYTES;
use quorate_guest::contract::HostStatement;
use quorate_guest::requests::continue_with;
use quorate_guest::{
    Codec, Context, Evaluation, Failure, Reply, Tokens, WriteStore, clock, codec, errors,
};

use super::command::converted;
use crate::route::grants::namer;
use crate::shared::changes::Change;
use crate::shared::grants::Access;
use crate::shared::keys::tag;
use crate::shared::refusal::invalid;
use crate::shared::sql::Scope;
use crate::shared::times::Redating;
use crate::starrocks;

/// The number of rows that the evaluation of a step finds.
const STEP_ROWS: u32 = 500;
/// The number that its command may find, after other commands. Each row may plan a job.
const STEP_ROWS_MAX: usize = 1000;
/// The number of documents that a step reads.
const STEP_DOCUMENTS: usize = 32;
/// The end of all keys.
const END: &[u8] = &[u8::MAX];

/// The command of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mending {
    /// Mends the rows in a range. The last step tells what was `left`.
    Rows { low: Vec<u8>, high: Vec<u8>, left: Left },
    /// Commits a mended document in a lake.
    Document(Box<Swap>),
    /// The same on a branch.
    OnBranch { id: u64, number: u64, swap: Box<Swap> },
}
codec!(enum Mending {
    0 = Rows { low, high, left },
    1 = Document(swap),
    2 = OnBranch { id, number, swap },
});

/// The number of tables that could not be mended, and the reason for the first one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Left {
    tables: u64,
    reason: String,
}
codec!(struct Left { tables, reason });

/// Evaluates `MEND TIMES [FROM 'cursor']`. Returns `None` for any other statement.
///
/// # Errors
/// Fails if the caller lacks `OPERATE`, or while deletion is paused.
pub fn evaluate(scope: &Scope<'_>, text: &str) -> Result<Option<Evaluation<Mending>>, Failure> {
    let tokens = &mut Tokens::new(text);
    if !tokens.accept(HostStatement::MEND_TIMES.words()) {
        return Ok(None);
    }
    let cursor = tokens.accept("FROM").then(|| tokens.string()).transpose()?;
    tokens.end()?;
    check_worker(&scope.access())?;
    if clock::paused_at(scope.store).is_some() {
        let message = "The time has leapt and is in doubt. Set the clocks right first";
        return Err(Failure::of(errors::DELETION_PAUSED, message));
    }
    let (low, left) = cursor.map_or(Ok(Default::default()), |text| parse_cursor(&text))?;
    Ok(Some(step(scope, low, left)))
}

fn step(scope: &Scope<'_>, low: Vec<u8>, mut left: Left) -> Evaluation<Mending> {
    let page = scope.store.scan(&low, END, false, STEP_ROWS);
    let tables = page.pairs.iter().filter_map(|(key, value)| Table::in_row(scope, key, value));
    let mut tables: Vec<_> = tables.take(STEP_DOCUMENTS + 1).collect();
    let later = (tables.len() > STEP_DOCUMENTS).then(|| tables.pop()).flatten();
    let next = later.map(|table| table.key.to_vec()).or(page.next.clone());

    let is_unread = |table: &&Table<'_>| {
        scope.documents.iter().all(|read| read.location != table.object.metadata.location)
    };
    let unread = tables.iter().filter(is_unread).map(|table| {
        // Each stays with the host, so that the module has only one at a time.
        prepare::Scope::of(scope).hold(&table.object.metadata.location);
        table.object.metadata.location.clone()
    });
    let unread: Vec<_> = unread.collect();
    if !unread.is_empty() {
        return Evaluation::Read(unread);
    }
    let begun = left.clone();
    for table in &tables {
        match table.redate(scope) {
            Ok(None) => {}
            Ok(Some(evaluation)) => {
                continue_with(scope.store, &follow_up(low, begun));
                return evaluation;
            }
            Err(why) if left.tables == 0 => {
                let reason = format!("{}: {}", table.object.name, why.message);
                left = Left { tables: 1, reason: reason.chars().take(300).collect() };
            }
            Err(_) => left.tables += 1,
        }
    }
    let Some(high) = next else {
        return Evaluation::Command(Mending::Rows { low, high: END.to_vec(), left });
    };
    continue_with(scope.store, &follow_up(high.clone(), left));
    Evaluation::Command(Mending::Rows { low, high, left: Left::default() })
}

fn follow_up(low: Vec<u8>, left: Left) -> String {
    let cursor = hex::encode((low, left).pack());
    HostStatement::MEND_TIMES.with(&format!("FROM '{cursor}'"))
}

fn parse_cursor(text: &str) -> Result<(Vec<u8>, Left), Failure> {
    let bytes = hex::decode(text).ok();
    let cursor = bytes.and_then(|bytes| <(Vec<u8>, Left)>::unpack(&bytes).ok());
    let cursor = cursor.filter(|(low, _)| low.len() <= quorate_guest::store::KEY_BYTES_MAX + 1);
    cursor.ok_or_else(|| invalid("Invalid text after FROM. Leave it out to begin again"))
}

/// A table with a document of its own, in a lake or on a branch.
struct Table<'a> {
    key: &'a [u8],
    object: Object,
    branch: Option<Branch>,
}

impl<'a> Table<'a> {
    fn in_row(scope: &Scope<'_>, key: &'a [u8], value: &[u8]) -> Option<Self> {
        let (object, branch): (Object, _) = match (key[0], key.get(PREFIX_BYTES)) {
            (tag::LAKE_OBJECTS, _) => (decoded(value), None),
            (tag::BRANCH_LAYERS, Some(&tag::LAKE_OBJECTS)) => {
                let object = decoded(&decoded::<Option<Vec<u8>>>(value)?);
                let mut branches = BRANCHES.iter(scope.store).map(|(_, branch)| branch);
                let branch = branches.find(|branch| branch.number == id_in(key))?;
                branch.has_written(&object).then_some((object, Some(branch)))?
            }
            _ => return None,
        };
        (object.kind == Kind::Table).then_some(Self { key, object, branch })
    }

    /// Returns the commit that mends the table, if it needs one.
    fn redate(&self, scope: &Scope<'_>) -> Result<Option<Evaluation<Mending>>, Refusal> {
        let (lake, object) = (prepare::Scope::of(scope), &self.object);
        let Some(branch) = &self.branch else {
            let namespace = live_namespace(scope.store, object.namespace);
            let warehouse = namespace.and_then(|it| WAREHOUSES.get(scope.store, &it.warehouse));
            let commit = warehouse.map(|warehouse| lake.redate(&warehouse, object)).transpose()?;
            let document = |swap| Mending::Document(Box::new(swap));
            return Ok(commit.flatten().map(|commit| converted(commit, document)));
        };
        let branched = Branched::new(scope.store, branch);
        let on_branch = prepare::Scope { store: &branched, ..lake };
        // A fork lies outside of the folder that a branch shows as its warehouse.
        let warehouse =
            Warehouse { location: branch.warehouse_location.clone(), ..branched.warehouse.clone() };
        let Some(commit) = on_branch.redate(&warehouse, object)? else { return Ok(None) };
        let Branch { id, number, .. } = *branch;
        Ok(Some(converted(commit, |swap| Mending::OnBranch { id, number, swap: Box::new(swap) })))
    }
}

/// Runs the command of a step.
///
/// # Errors
/// Fails if the caller lacks `OPERATE`, or if a table has changed meanwhile.
pub fn apply(
    context: &Context,
    store: &mut dyn WriteStore,
    step: Mending,
) -> Result<Reply, Failure> {
    check_worker(&Access::new(context, store, namer))?;
    let (low, high, Left { tables, reason }) = match step {
        Mending::Rows { low, high, left } => (low, high, left),
        Mending::Document(swap) => {
            return apply::times::commit(context, store, *swap)
                .map(|()| Reply::done())
                .map_err(conflict);
        }
        Mending::OnBranch { id, number, swap } => {
            let committed = apply::branches::redate(context, store, (id, number), *swap);
            return committed.map(|()| Reply::done()).map_err(conflict);
        }
    };
    if let Some(to) = Redating::at(store, context.time_us) {
        let rows = quorate_guest::store::range(store, &low, &high).take(STEP_ROWS_MAX + 1);
        let rows: Vec<_> = rows.collect();
        if rows.len() > STEP_ROWS_MAX {
            return Err(Failure::of(errors::CONFLICT, "rows were added meanwhile"));
        }
        for (key, value) in &rows {
            if let Some(new) = (key[0] == tag::CHANGES).then(|| to.row::<Change>(value)).flatten() {
                store.put(key, &new);
            }
            starrocks::mend(store, (key, value), to);
            apply::times::mend(store, (key, value), to);
        }
    }
    let warning = format!(
        "Tables that were not mended: {tables}. Remove the cause, then run ALTER SYSTEM RESET \
         CLOCK again. The first one is {reason}"
    );
    Ok(if tables == 0 {
        Reply::done()
    } else {
        Reply::done().with_warning(errors::OTHER.number, warning)
    })
}
