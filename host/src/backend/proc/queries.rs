//! The rows of `SHOW PROC '/current_queries'`. Values that only backends measure are NULL.

use std::sync::Weak;

use quorate_wire::{Failure, Rows, Value, errors};

use super::rows;
use crate::backend::Services;
use crate::session::{CurrentQuery, StatementContext};
use crate::types::format_time;

const COLUMNS: &str = "StartTime, feIp, QueryId, ConnectionId, Database, User, ScanBytes, ScanRows, \
                       MemoryUsage, DiskSpillSize, CPUTime, ExecTime, ExecState, Warehouse, \
                       CustomQueryId, ResourceGroup";

impl Services {
    /// Lists the running statements, except the one that asks.
    ///
    /// # Errors
    /// 1235 for the statements of all frontends, if there are several.
    pub(super) fn queries(&self, asking: &StatementContext, global: bool) -> Result<Rows, Failure> {
        if global && self.cluster.machine().view().frontends().len() > 1 {
            let message = "the path /global_current_queries is not supported with several \
                           frontends: ask each one for /current_queries";
            return Err(Failure::of(errors::UNSUPPORTED, message));
        }
        let now_us = self.cluster.clock_us();
        let row = |query: CurrentQuery| {
            let elapsed_us = i64::try_from(query.elapsed.as_micros()).unwrap_or(now_us);
            let (began, host) =
                (format_time(now_us - elapsed_us), self.cluster.frontend().host.clone());
            let known =
                [began, host, query.id, query.connection.to_string(), query.database, query.user];
            let mut row = known.map(Value::from).to_vec();
            row.extend([const { Value::Null }; 5]);
            row.push(format!("{:.3} s", query.elapsed.as_secs_f64()).into());
            row.extend(["RUNNING", "default_warehouse", "", ""].map(Value::from));
            row
        };
        let others = self.running().filter(|query| query.connection != asking.session_id);
        Ok(rows(COLUMNS, others.map(row).collect()))
    }

    /// Returns the text of a statement or the entries below it, or none if it does not run here.
    pub(super) fn query(&self, id: &str, text: bool) -> Option<Rows> {
        let query = self.running().find(|query| query.id == id)?;
        Some(match text {
            true => rows("Sql", vec![vec![query.text.into()]]),
            false => rows("name", vec![vec!["sql".into()]]),
        })
    }

    fn running(&self) -> impl Iterator<Item = CurrentQuery> {
        let sessions = self.sessions.get().and_then(Weak::upgrade);
        sessions.map(|sessions| sessions.current_queries()).unwrap_or_default().into_iter()
    }
}
