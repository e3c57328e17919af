//! The parts of `SHOW` that lists of both catalogs have.
//!
//! A database may have a million tables, and their names do not fit into the memory of one call. So
//! a catalog only checks such a statement, and returns a [`Listing`](quorate_guest::Listing) with
//! the name of a relation in the schema [`SHOW`]. The host scans that relation page by page.

use quorate_guest::{Failure, Reply};
use quorate_sql::{AlterJob, ShowFilter, Tail};

use super::answer::{Answer, Columns};
use crate::names::Name;

/// The schema name of the relations that hold the rows of `SHOW` statements. The name of such a
/// relation is the text of its statement.
pub const SHOW: &str = "show";

/// Returns the condition that a name begins with the text before the first wildcard of a `LIKE`
/// pattern. Only such names can match the pattern. Without `LIKE`, any name fulfils the condition.
pub fn beginning(filter: Option<&ShowFilter>) -> Name {
    let Some(ShowFilter::Like(pattern)) = filter else { return Name::Any };
    let is_plain = |c: &char| c.is_ascii() && !['%', '_', '\\', '\0'].contains(c);
    Name::Prefix(pattern.chars().take_while(is_plain).map(|c| c.to_ascii_lowercase()).collect())
}

/// Lists the jobs of one kind. The list is always empty, because every change of a table is done at
/// once.
///
/// # Errors
/// Fails if a condition names an unknown column.
pub fn alter_jobs(job: AlterJob, tail: &Tail) -> Result<Reply, Failure> {
    let columns = match job {
        AlterJob::Column => {
            "JobId, TableName, CreateTime, FinishTime, IndexName, IndexId, OriginIndexId, \
             SchemaVersion, TransactionId, State, Msg, Progress, Timeout, Warehouse"
        }
        AlterJob::Rollup => {
            "JobId, TableName, CreateTime, FinishedTime, BaseIndexName, RollupIndexName, RollupId, \
             TransactionId, State, Msg, Progress, Timeout, Warehouse"
        }
        AlterJob::Optimize => {
            "JobId, TableName, CreateTime, FinishTime, Operation, TransactionId, State, Msg, \
             Progress, Timeout, Warehouse"
        }
    };
    let columns = Columns::new(columns.split(", "));
    columns.sort_keys(&tail.order_by)?;
    Answer::from(columns).reply(tail.filter.clone().map(ShowFilter::Where).as_ref())
}
