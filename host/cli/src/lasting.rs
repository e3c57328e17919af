//! Tells the user of a step with lasting consequences, whose output looks like that of any other.
//!
//! The notes go to standard error and ask nothing, so scripts are not affected.

use std::time::Duration;

pub use quorate::session::lasting::of_statement;
use quorate_sql::{HostStatement, ModuleStatement, host_statement};

use crate::client::Client;
use crate::module::plan::ActivationPlan;
use crate::table;

/// Prints a note about a step.
pub fn tell(step: &str) {
    table::print_error(&format!("note: {step}"));
}

/// Returns the note for the success of a statement. Call this before the statement runs.
pub async fn foresee(client: &mut Client, statement: &str, limit: Duration) -> Option<String> {
    match host_statement(statement) {
        Ok(Some(HostStatement::Module(ModuleStatement::Activate(_)))) => {
            let plan = ActivationPlan::of(client, statement, limit);
            let plan = tokio::time::timeout(limit, plan).await;
            of_plan(&plan.ok()?.ok()?)
        }
        _ => of_statement(statement),
    }
}

/// Says whether the activation with this plan can be undone.
pub fn of_plan(plan: &ActivationPlan) -> Option<String> {
    let from = table::property(&plan.rows, "From")?;
    Some(format!(
        "a rollback to the module before ({from}) is {}",
        table::property(&plan.rows, "Rollback")?
    ))
}
