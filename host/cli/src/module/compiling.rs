//! Waits for the voters that still compile an installed module.

use quorate::compile_cache::COMPILE_TIMEOUT;
use quorate_refusal::is_error;
use quorate_wire::errors;

use super::TIMEOUT;
use super::activate::{self, GateArguments};
use super::plan::{ActivationPlan, PlanFacts};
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
    let plan = ActivationPlan::of(client, &activate::head(module, false), TIMEOUT).await?;
    let PlanFacts { voters, missing_voters, refusing_frontends, .. } = plan.facts;
    let ready = voters.saturating_sub(missing_voters.len());
    let lacking = gate.needed(voters).saturating_sub(ready);
    if lacking == 0 {
        return Ok(Vec::new());
    }

    let down = match frontends_down(client).await {
        // A user who may only change modules cannot learn which voters are down.
        Err(error) if is_error(&error, errors::DENIED) => Vec::new(),
        down => down?,
    };
    let mut silent = missing_voters;
    silent.retain(|name| !down.contains(name) && !refusing_frontends.contains(name));
    Ok(if lacking <= silent.len() { silent } else { Vec::new() })
}

/// Returns the names of the frontends that do not answer.
async fn frontends_down(client: &mut Client) -> anyhow::Result<Vec<String>> {
    let frontends = rows(client, "SHOW FRONTENDS", TIMEOUT).await?;
    let cell = |row, column| table::cell(&frontends, row, column);
    let down = frontends.rows.iter().filter(|row| cell(row, "Alive").as_deref() != Some("true"));
    Ok(down.filter_map(|row| cell(row, "Name")).collect())
}
