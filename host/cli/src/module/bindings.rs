//! Moves the bindings of a commit rule to a version that was just installed.

use anyhow::Context;
use quorate_sql::{quote_ident, quote_string};

use super::{TIMEOUT, is_refusal};
use crate::client::{Client, execute, latest_rows};
use crate::{Exit, table};

/// Moves the bindings of the other versions of the rule `name` to `rule`, or only prints the
/// statements for that. If the rule has no binding, prints the statement that makes one.
pub(super) async fn renew(
    client: &mut Client,
    name: &str,
    rule: &str,
    moves: bool,
) -> Result<(), Exit> {
    let found = match latest_rows(client, "SHOW COMMIT RULES", TIMEOUT).await {
        Err(error) if is_refusal(&error) && !moves => {
            table::print_error(&format!("cannot list the bindings: {error:#}"));
            Default::default()
        }
        found => found.with_context(|| format!("{rule} is installed, but no binding has moved"))?,
    };
    let bindings = found.rows.iter().filter_map(|row| {
        let (binding, used) =
            (table::cell(&found, row, "Name")?, table::cell(&found, row, "Rule")?);
        (used.split_once('@')?.0 == name).then_some((binding, used))
    });
    let bindings: Vec<_> = bindings.collect();
    let using = format!("USING {}", quote_string(rule));
    if bindings.is_empty() {
        table::print_error("the rule has no binding yet; to put it in force for a catalog:");
        let binding = quote_ident(name);
        table::print(&format!("CREATE COMMIT RULE {binding} {using} ON CATALOG lake;"))?;
    }
    if !moves && bindings.iter().any(|(_, used)| used != rule) {
        table::print_error("bindings use other versions; add --move-bindings, or run:");
    }
    for (binding, used) in bindings {
        let statement = format!("ALTER COMMIT RULE {} {using}", quote_ident(&binding));
        if used == rule {
            table::print(&format!("the binding {binding} uses {rule} already"))?;
        } else if moves {
            let moved = execute(client, &statement, TIMEOUT).await;
            let lsn = moved.with_context(|| format!("the binding {binding} has not moved"))?.lsn;
            table::print(&format!("moved the binding {binding} from {used} at LSN {lsn}"))?;
        } else {
            table::print(&format!("{statement};"))?;
        }
    }
    Ok(())
}
