//! `SHOW DATA`. There are no rows and no replicas, so all sizes are 0.

use quorate_guest::{Failure, Reply};
use quorate_sql::ObjectName;

use super::walk::Named;
use super::{Found, Internal};
use crate::model::{Database, Kind, Object};
use crate::shared::refusal;
use crate::shared::sql::answer::Answer;
use crate::shared::sql::page::Row;

/// The columns of the list of a database.
pub(super) const COLUMNS: [&str; 3] = ["TableName", "Size", "ReplicaCount"];
/// The size of no data, as StarRocks prints it.
const EMPTY: &str = "0.000 B";

/// Returns the row of a table in the list of its database. Views have none.
pub(super) fn row(named: &Named<'_>) -> Option<Row> {
    (named.entry?.kind == Kind::Table).then(|| vec![named.name.into(), EMPTY.into(), "0".into()])
}

/// Returns the rows that end the list of a database: the sums, its quotas, and what is left.
pub(super) fn totals(database: Option<Database>) -> [Row; 3] {
    let quotas = database.map(|database| database.quotas()).unwrap_or_default();
    let [bytes, replicas] = quotas.map(|quota| quota.unwrap_or(i64::MAX));
    let quota = |name: &str| vec![name.into(), size(bytes).into(), replicas.to_string().into()];
    [vec!["Total".into(), EMPTY.into(), "0".into()], quota("Quota"), quota("Left")]
}

/// Returns a number of bytes with three decimal places, in the largest unit that fits.
fn size(bytes: i64) -> String {
    let power = (bytes.max(1).ilog2() / 10).min(4);
    let thousandths = (i128::from(bytes) * 1000 + (1 << (10 * power)) / 2) >> (10 * power);
    let unit = ["B", "KB", "MB", "GB", "TB"][power as usize];
    format!("{}.{:03} {unit}", thousandths / 1000, thousandths % 1000)
}

impl Internal<'_> {
    /// Answers `SHOW DATA FROM`, with a row for the table and each of its rollups.
    pub(super) fn show_data(&self, name: &ObjectName) -> Result<Reply, Failure> {
        let Found::Object(_, Object::Table(table)) = self.find(name)? else {
            return Err(refusal::wrong_object(&name.name, "BASE TABLE"));
        };
        let mut answer =
            Answer::new(["TableName", "IndexName", "Size", "ReplicaCount", "RowCount"]);
        let mut push = |table: &str, index: &str, rows: &str| {
            answer.push([table, index, EMPTY, "0", rows].map(Into::into).into());
        };
        push(&table.name, &table.name, "0");
        table.rollups.iter().for_each(|rollup| push("", &rollup.name, "0"));
        push("", "Total", "");
        answer.reply(None)
    }
}
