//! Follows a conversion or a migration that runs in steps.

use std::time::Duration;

use anyhow::anyhow;
use quorate::proto::client::{Row, Rows};

use super::TIMEOUT;
use crate::client::{Client, latest_rows, rows, with_hint};
use crate::{Exit, table};

/// Pause between two readings of a migration's progress.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// A migration that has not ended.
pub struct PendingMigration {
    /// The progress, for people.
    pub progress: String,
    pub is_stopped: bool,
}

impl PendingMigration {
    /// Returns the migration in a row of `SHOW MODULES`.
    pub fn of(modules: &Rows, row: &Row) -> Option<Self> {
        let progress = table::cell(modules, row, "Migration")?;
        let is_stopped = table::cell(modules, row, "MigrationState").as_deref() == Some("STOPPED");
        Some(Self { progress, is_stopped })
    }
}

/// Prints the progress while a module waits for the conversion of its tables. Returns the LSN at
/// which the module has become active. `ordered` is the LSN of its statement.
pub async fn await_conversion(
    client: &mut Client,
    module: &str,
    beside: Option<&str>,
    ordered: u64,
) -> Result<u64, Exit> {
    let mut shown = None;
    loop {
        let modules = latest_rows(client, "SHOW MODULES", TIMEOUT).await.map_err(unwatched)?;
        let is_waiting = modules.rows.iter().any(|row| {
            let cell = |column| table::cell(&modules, row, column).unwrap_or_default();
            format!("{}@{}", cell("Name"), cell("Version")) == module
                && cell("State") == "SCHEDULED"
        });
        match find(&modules, beside) {
            Some(PendingMigration { progress, is_stopped: true }) if is_waiting => {
                return Err(anyhow!("the conversion waits for the {progress}").into());
            }
            Some(PendingMigration { progress, .. }) if is_waiting => {
                if shown.as_ref() != Some(&progress) {
                    table::print_error(&format!("converting {progress}"));
                    shown = Some(progress);
                }
            }
            _ => break,
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }

    let history = latest_rows(client, "SHOW MODULE HISTORY", TIMEOUT).await?;
    for row in &history.rows {
        let cell = |column| table::cell(&history, row, column).unwrap_or_default();
        let lsn: u64 = cell("Lsn").parse().unwrap_or_default();
        if lsn >= ordered && cell("To") == module {
            if cell("OutcomeCode") == "REFUSED" {
                let reason = cell("Outcome");
                return Err(
                    anyhow!("the conversion has failed, and changed nothing: {reason}").into()
                );
            }
            return Ok(lsn);
        }
    }
    Err(anyhow!("the activation of {module} was cancelled during its conversion").into())
}

/// Prints the progress of a migration until it ends: that of the module with the name `beside`, or
/// else that of the default module.
pub async fn watch(client: &mut Client, beside: Option<&str>) -> Result<(), Exit> {
    let mut shown = None;
    loop {
        let modules = rows(client, "SHOW MODULES", TIMEOUT).await.map_err(unwatched)?;
        let Some(PendingMigration { progress, is_stopped }) = find(&modules, beside) else {
            if beside.is_some()
                && !modules.rows.iter().any(|row| is_active_in(&modules, row, beside))
            {
                let advice = "its migration goes on when it is activated again";
                return Err(anyhow!("the module has been deactivated; {advice}").into());
            }
            if shown.is_some() {
                table::print("the migration is complete")?;
            }
            return Ok(());
        };
        if is_stopped {
            return Err(anyhow!("the migration {progress}").into());
        }

        if shown.as_ref() != Some(&progress) {
            table::print_error(&format!("migrating {progress}"));
            shown = Some(progress);
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}

/// Explains that only the view of the progress has ended, as it does when a frontend stops.
fn unwatched(error: anyhow::Error) -> anyhow::Error {
    with_hint(
        &error,
        "the cluster goes on with the activation; `quorate module list` shows its state",
    )
}

fn is_active_in(modules: &Rows, row: &Row, beside: Option<&str>) -> bool {
    let cell = |column| table::cell(modules, row, column);
    let place = if cell("Kind").as_deref() == Some("beside") { cell("Name") } else { None };
    place.as_deref() == beside && cell("ActiveSinceLsn").is_some()
}

fn find(modules: &Rows, beside: Option<&str>) -> Option<PendingMigration> {
    let mut active = modules.rows.iter().filter(|row| is_active_in(modules, row, beside));
    active.find_map(|row| PendingMigration::of(modules, row))
}
