//! `quorate module check`: tests an installed module before its activation.

use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use quorate_refusal::is_error;
use quorate_wire::errors;

use crate::client::{Client, Endpoints, latest_rows, with_hint};
use crate::{Exit, table};

/// Severity of a finding because of which the module should not be activated.
const ERROR: &str = "ERROR";
/// The subject of the finding that counts the replayed commands with another outcome.
const OUTCOMES: &str = "outcomes";

#[derive(Args)]
pub struct Arguments {
    /// Module, as name@version
    module: String,
    /// Check it as a module beside the default one, if no version of it is active there yet
    #[arg(long)]
    beside: bool,
    /// Replay at most this many of the newest log entries
    #[arg(long, value_name = "ENTRIES")]
    limit: Option<u64>,
    /// Time limit in seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 120)]
    timeout: u64,
}

pub async fn run(endpoints: &Endpoints, arguments: &Arguments) -> Result<(), Exit> {
    let Arguments { module, beside, limit, timeout } = arguments;
    let timeout = Duration::from_secs(*timeout);
    check(&mut endpoints.connect().await?, (module, *beside), *limit, timeout, &[]).await
}

/// Prints the findings about an installed module, and fails if one of them is an error whose
/// subject is not `accepted`. With `beside`, checks the module as one beside the default module.
pub async fn check(
    client: &mut Client,
    (module, beside): (&str, bool),
    limit: Option<u64>,
    timeout: Duration,
    accepted: &[&str],
) -> Result<(), Exit> {
    let beside = if beside { " BESIDE" } else { "" };
    let limit = limit.map_or_else(String::new, |limit| format!(" LIMIT {limit}"));
    let statement = format!("CHECK MODULE {}{beside}{limit}", quorate_sql::quote_string(module));
    let found = latest_rows(client, &statement, timeout).await.map_err(|error| {
        // The new version may be the one whose commands can make room.
        if is_error(&error, errors::DISK_FULL) {
            let hint = format!("to go without the check: quorate module activate {module}");
            return with_hint(&error, &hint);
        }
        if !is_error(&error, errors::TIMEOUT) {
            return error;
        }
        let seconds = timeout.as_secs();
        with_hint(&error, &format!("allow the check more than {seconds} s; --help has the option"))
    })?;
    let (mut errors, mut outcomes_differ) = (0, false);
    for row in &found.rows {
        let cells: Vec<String> = row.values.iter().map(table::text).collect();
        let [severity, subject, finding] = cells.as_slice() else {
            return Err(anyhow!("the frontend sent an unexpected result").into());
        };
        errors += usize::from(severity == ERROR && !accepted.contains(&subject.as_str()));
        outcomes_differ |= severity == ERROR && subject == OUTCOMES;
        table::print(&format!("{severity:<6} {subject}: {finding}"))?;
    }
    let error = match errors {
        0 => return Ok(()),
        1 => anyhow!("1 finding speaks against activating {module}"),
        _ => anyhow!("{errors} findings speak against activating {module}"),
    };

    // Leaving out the replay helps against no other finding.
    if outcomes_differ {
        let hint = "if old commands may end differently now, leave out the replay with --limit 0";
        return Err(with_hint(&error, hint).into());
    }
    Err(error.into())
}
