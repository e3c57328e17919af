//! The rows of `SHOW PROC '/upgrade'`.
//!
//! The module inside the program reads the present state, and lists the objects whose next ordinary
//! write it would refuse or change. Nothing is installed or logged. The module sees all objects, as
//! it does in `CHECK MODULE`, which needs the same privilege.

use quorate_wire::{ColumnType, Failure, Relation, RelationColumn, errors};

use crate::backend::{Services, blocking};
use crate::contract::ModuleTable;
use crate::session::{Answer, StatementContext};
use crate::state_machine::Active;
use crate::types::Caller;

const COLUMNS: &str = "Object, Effect, Reason";
/// The number of rows after which the list ends, with a row that says so.
const ROWS_MAX: usize = 10_000;

/// Returns the list that the host asks the module for.
fn relation() -> Relation {
    let columns = COLUMNS.split(", ").map(|name| RelationColumn::new(name, ColumnType::Text));
    Relation { name: ModuleTable::UpgradeEffects.name(), columns: columns.collect() }
}

impl Services {
    pub(super) async fn upgrade_effects(
        &self,
        context: &StatementContext,
    ) -> Result<Answer, Failure> {
        let unusable = |reason: &str| Failure::of(errors::UNUSABLE_MODULE, reason);
        let file = self.builtin.clone().ok_or_else(|| unusable("this program has no module"))?;
        self.barrier.wait(context).await?;
        let machine = self.cluster.machine().clone();
        let deadline = self.evaluator.system_deadline(context.deadline);
        let cancel = context.cancel.clone();
        let read = move || {
            let module = machine.load_for_upgrade(&file).map_err(|it| unusable(&it.to_string()))?;
            let view = machine.view();
            let own = module.description();
            let schema = own.schema;
            let is_served = |it: &&Active| it.schema == schema || own.serves.contains(&it.schema);
            let Some(active) = view.module(Some(&own.name)).filter(is_served) else {
                return Err(unusable("the program's module cannot read the active module's rows"));
            };
            let next = Active { module, schema, ..active.clone() };
            let mut rows = Vec::new();
            let mut cursor: Option<Vec<u8>> = None;
            while rows.len() < ROWS_MAX {
                let call = view.read_call_of(&next, Caller::root(), deadline, &cancel);
                let page = next.module.scan(call, &relation(), &[], cursor.as_deref());
                let (found, rest) = page.map_err(|error| error.failure())?;
                rows.extend(found);
                cursor = rest;
                if cursor.is_none() {
                    return Ok(rows);
                }
            }
            let reason = format!("the list ends after {ROWS_MAX} rows");
            rows.push(vec!["all others".into(), "not checked".into(), reason.into()]);
            Ok(rows)
        };
        Ok(self.here(super::rows(COLUMNS, blocking(&self.cluster, read).await?)))
    }
}
