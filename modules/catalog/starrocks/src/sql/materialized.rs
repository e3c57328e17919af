//! Statements about materialized views that exist, and their rows in lists.

use quorate_guest::{Evaluation, Failure, ReadStore, Reply, Value};
use quorate_sql::{MaterializedStatement, ObjectName, PartitionTerm};

use super::Internal;
use super::show::view_statement;
use crate::command::{Command, Target};
use crate::model::{Database, Kind, Object, View};
use crate::shared::grants::{INTERNAL, Securable};
use crate::shared::model::Ref;
use crate::shared::refusal::{self, noted_if};
use crate::shared::sql::answer::Columns;
use crate::shared::sql::page::Row;
use crate::shared::sql::show::{self, Gaps};
use crate::{keys, views};

/// The columns of `SHOW MATERIALIZED VIEWS`. `information_schema.materialized_views` has the same
/// values.
const COLUMNS: &str = "id, database_name, name, refresh_type, is_active, inactive_reason, \
    partition_type, task_id, task_name, last_refresh_start_time, last_refresh_finished_time, \
    last_refresh_duration, last_refresh_state, last_refresh_force_refresh, \
    last_refresh_start_partition, last_refresh_end_partition, \
    last_refresh_base_refresh_partitions, last_refresh_mv_refresh_partitions, \
    last_refresh_error_code, last_refresh_error_message, rows, text, extra_message, \
    query_rewrite_status, creator";
/// The number of columns about the last refresh that contain text.
const REFRESH_TEXTS: usize = 9;

impl Internal<'_> {
    /// Evaluates a statement about a materialized view that exists.
    pub(super) fn materialized(
        &self,
        statement: MaterializedStatement,
    ) -> Result<Evaluation<Command>, Failure> {
        let command = match statement {
            MaterializedStatement::ShowCreate(name) => {
                return self.show_materialized(&name).map(Evaluation::Reply);
            }
            MaterializedStatement::Alter { name, action } => {
                if self.base_table(&name)?.is_some() {
                    return Err(refusal::invalid(format!(
                        "'{}' is a synchronous materialized view: drop it and create it anew",
                        name.name
                    )));
                }
                Command::AlterMaterialized { target: self.existing(&name)?, action }
            }
            MaterializedStatement::Drop { name, if_exists } => {
                match (self.base_table(&name)?, self.target(&name)?) {
                    (Some((table, _)), _) => {
                        Command::DropSynchronous { table, name: name.name, if_exists }
                    }
                    (None, Ok(target)) => Command::DropMaterialized { target, if_exists },
                    (None, Err(name)) => {
                        let failure = refusal::unknown_table(&name);
                        return noted_if(if_exists, failure).map(Evaluation::Reply);
                    }
                }
            }
            create @ MaterializedStatement::Create { .. } => {
                return Err(refusal::unsupported(&create.to_string()));
            }
        };
        Ok(Evaluation::Command(command))
    }

    /// Returns the synchronous materialized view that a name means, after its table. An
    /// asynchronous one with the name has priority. Fails, without naming the table, if the caller
    /// does not see it.
    fn base_table(&self, name: &ObjectName) -> Result<Option<(Target, View)>, Failure> {
        let (store, database) = (self.scope.store, self.place(name)?);
        let entry = keys::entry(store, database.id, &name.name);
        if entry.is_some_and(|entry| entry.kind == Kind::Materialized) {
            return Ok(None);
        }
        let Some((table, view)) = views::synchronous(store, database.id, &name.name) else {
            return Ok(None);
        };
        let on = Securable::object(INTERNAL, database.id, Kind::Table, table.id);
        self.scope.access().check_seen(on, &format!("of {}", name.name))?;
        Ok(Some((Target { database, object: Ref { id: table.id, name: table.name } }, view)))
    }

    fn show_materialized(&self, name: &ObjectName) -> Result<Reply, Failure> {
        let view = match self.base_table(name)? {
            Some((_, view)) => view,
            None => match self.find(name)? {
                super::Found::Object(_, Object::View(view)) if view.materialized.is_some() => *view,
                _ => return Err(refusal::wrong_object(&name.name, Kind::Materialized.keyword())),
            },
        };
        let mut gaps = Gaps::default();
        show::materialized_view(&view.name, view_statement(&view, &mut gaps), gaps)
    }
}

/// Returns the columns of `SHOW MATERIALIZED VIEWS`.
pub fn columns() -> Columns {
    Columns::new(COLUMNS.split(", ")).integers(&["id", "task_id", "rows"])
}

/// Returns the row of a materialized view. It was never refreshed, and has no task.
pub(super) fn row(store: &dyn ReadStore, database: &Database, view: &View) -> Option<Row> {
    let materialized = view.materialized.as_ref()?;
    let layout = &materialized.layout;
    let (refresh_type, reason) = match &layout.refresh {
        None => ("ROLLUP", None),
        Some(refresh) => (
            if refresh.automatic { "ASYNC" } else { "MANUAL" },
            match materialized.is_paused {
                true => Some("user use alter materialized view set status to inactive".to_owned()),
                false => views::misfit(store, database, view),
            },
        ),
    };
    let partition_type = match &layout.partition[..] {
        [] => "UNPARTITIONED",
        [PartitionTerm::Call { .. }] => "EXPR_RANGE",
        [_] => "RANGE",
        _ => "LIST",
    };
    let rewrite = if reason.is_none() { "VALID" } else { "INVALID: MV is not active" };
    let mut row = vec![
        view.id.cast_signed().into(),
        database.name.as_str().into(),
        view.name.as_str().into(),
        refresh_type.into(),
        reason.is_none().to_string().into(),
        reason.unwrap_or_default().into(),
        partition_type.into(),
        Value::Int(0),
        "".into(),
        Value::Null,
        Value::Null,
    ];
    row.extend(std::iter::repeat_n("".into(), REFRESH_TEXTS));
    let text = view_statement(view, &mut Gaps::default()) + ";";
    let creator = materialized.creator.as_str();
    row.extend([Value::Int(0), text.into(), "".into(), rewrite.into(), creator.into()]);
    Some(row)
}
