//! Tries a version of a commit rule that was just installed, and moves the bindings to it.

use anyhow::{Context, anyhow};
use quorate::proto::client::Rows;
use quorate_refusal::is_error;
use quorate_sql::{quote_ident, quote_string};
use quorate_wire::errors;

use super::{TIMEOUT, is_refusal};
use crate::client::{Client, execute_idempotent, latest_rows};
use crate::{Exit, table};

/// Moves the bindings of the other versions of the rule `name` to `rule`, or only prints the
/// statements for that. If the rule has no binding, prints the statement that makes one. No
/// binding moves unless all pass their trials.
pub(super) async fn renew(
    client: &mut Client,
    name: &str,
    rule: &str,
    moves: bool,
) -> Result<(), Exit> {
    let unmoved = || format!("{rule} is installed, but no binding has moved");
    let found = match latest_rows(client, "SHOW COMMIT RULES", TIMEOUT).await {
        Err(error) if is_refusal(&error) && !moves => {
            table::print_error(&format!("cannot list the bindings: {error:#}"));
            Default::default()
        }
        found => found.with_context(unmoved)?,
    };
    let bindings = found.rows.iter().filter_map(|row| {
        let (binding, used) =
            (table::cell(&found, row, "Name")?, table::cell(&found, row, "Rule")?);
        (used.split_once('@')?.0 == name).then_some((binding, used))
    });
    let bindings: Vec<_> = bindings.collect();
    let using = format!("USING {}", quote_string(rule));
    let moving = |binding: &str| format!("ALTER COMMIT RULE {} {using}", quote_ident(binding));
    for (binding, _) in bindings.iter().filter(|(_, used)| used != rule) {
        table::print_error(&format!("trying {rule} for the binding {binding}"));
        match latest_rows(client, &format!("EXPLAIN {}", moving(binding)), TIMEOUT).await {
            Err(error) if !moves && is_error(&error, errors::DENIED) => {
                table::print_error(&format!("  not tried: {error:#}"));
            }
            // The new error has no number, so `module dev` does not repeat a failed trial.
            Err(error) if is_error(&error, errors::OTHER) => {
                return Err(anyhow!("{}: {error:#}", unmoved()).into());
            }
            trial => tell(&trial.with_context(unmoved)?),
        }
    }
    if bindings.is_empty() {
        table::print_error("the rule has no binding yet; to try and bind it for a catalog:");
        let binding = quote_ident(name);
        table::print(&format!("CREATE COMMIT RULE {binding} {using} ON CATALOG lake;"))?;
    }
    if !moves && bindings.iter().any(|(_, used)| used != rule) {
        table::print_error("bindings use other versions; add --move-bindings, or run:");
    }
    for (binding, used) in bindings {
        let statement = moving(&binding);
        if used == rule {
            table::print(&format!("the binding {binding} uses {rule} already"))?;
        } else if moves {
            let moved = execute_idempotent(client, &statement, TIMEOUT).await;
            let lsn = moved.with_context(|| format!("the binding {binding} has not moved"))?.lsn;
            table::print(&format!("moved the binding {binding} from {used} at LSN {lsn}"))?;
        } else {
            table::print(&format!("{statement};"))?;
        }
    }
    Ok(())
}

/// Prints a trial to standard error, because scripts run the statements on standard output.
fn tell(trial: &Rows) {
    for row in &trial.rows {
        let cell = |column| table::cell(trial, row, column).unwrap_or_default();
        let [cases, tried, refused, failed] = ["Cases", "Tried", "Refused", "Failed"].map(cell);
        let sample = if cell("Extent") == "SAMPLE" { " as a sample" } else { "" };
        let counts = format!("{tried} tried{sample}, {refused} refused, {failed} failed");
        table::print_error(&format!("  {cases}: {counts}"));
        if refused != "0" || failed != "0" {
            table::print_error(&format!("    {}: {}", cell("Object"), cell("Reason")));
        }
    }
}
