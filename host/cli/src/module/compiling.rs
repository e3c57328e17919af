//! Waits for the voters that still compile an installed module.

use quorate::compile_cache::COMPILE_TIMEOUT;
use quorate_refusal::is_error;
use quorate_sql::quote_string;
use quorate_wire::errors;

use super::TIMEOUT;
use super::activate::{GateArguments, property};
use crate::client::{Client, rows};
use crate::{table, waiting};

/// Returns when enough voters can run the module, or when waiting cannot help because the others
/// are down or have refused it. The activation then names them.
pub(super) async fn wait(
    client: &mut Client,
    module: &str,
    gate: GateArguments,
) -> anyhow::Result<()> {
    let awaited = async || Ok(awaited(client, module, gate).await?.join(", "));
    waiting::for_frontends(&format!("compile {module}"), COMPILE_TIMEOUT, awaited).await
}

/// Returns the names of the voters whose answers the activation still needs.
async fn awaited(
    client: &mut Client,
    module: &str,
    gate: GateArguments,
) -> anyhow::Result<Vec<String>> {
    let explain = format!("EXPLAIN ACTIVATE MODULE {}", quote_string(module));
    let plan = rows(client, &explain, TIMEOUT).await?;
    let missing = property(&plan, "MissingVoters").unwrap_or_default();
    if missing.is_empty() {
        return Ok(Vec::new());
    }
    let missing: Vec<_> = missing.split(", ").collect();
    let has_refused = |name: &str| {
        plan.rows.iter().any(|row| match &row.values[..] {
            [key, value] if table::text(key) == "RefusedBy" => {
                table::text(value).split_once(": ").is_some_and(|(who, _)| who == name)
            }
            _ => false,
        })
    };
    let voters = match voters(client).await {
        // A user who may only change modules cannot learn which voters are down.
        Err(error) if is_error(&error, errors::DENIED) => {
            let ready = property(&plan, "AcknowledgedBy").unwrap_or_default();
            let names = ready.split_terminator(", ").chain(missing.iter().copied());
            names.map(|name| Voter { name: name.to_owned(), is_alive: true }).collect()
        }
        voters => voters?,
    };
    let ready = voters.len().saturating_sub(missing.len());
    let lacking = gate.needed(voters.len()).saturating_sub(ready);
    let alive = voters.into_iter().filter(|voter| voter.is_alive).map(|voter| voter.name);
    let silent: Vec<_> = alive.filter(|it| missing.contains(&&**it) && !has_refused(it)).collect();
    Ok(if (1..=silent.len()).contains(&lacking) { silent } else { Vec::new() })
}

struct Voter {
    name: String,
    is_alive: bool,
}

async fn voters(client: &mut Client) -> anyhow::Result<Vec<Voter>> {
    let frontends = rows(client, "SHOW FRONTENDS", TIMEOUT).await?;
    let voters = frontends.rows.iter().filter_map(|row| {
        let cell = |column| table::cell(&frontends, row, column);
        cell("Role").filter(|role| role != "OBSERVER")?;
        Some(Voter { name: cell("Name")?, is_alive: cell("Alive")? == "true" })
    });
    Ok(voters.collect())
}
