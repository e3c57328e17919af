//! Follows a migration that runs in steps.

use std::time::Duration;

use anyhow::anyhow;
use quorate::proto::client::{Row, Rows};

use super::TIMEOUT;
use crate::client::{Client, rows};
use crate::{Exit, release_0_5, table};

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
        let is_stopped = match table::cell(modules, row, "MigrationState") {
            Some(state) => state == "STOPPED",
            None => release_0_5::has_migration_stopped(&progress),
        };
        Some(Self { progress, is_stopped })
    }
}

/// Prints the progress of a migration until it ends: that of the module with the name `beside`, or
/// else that of the default module.
pub async fn watch(client: &mut Client, beside: Option<&str>) -> Result<(), Exit> {
    let mut shown = None;
    loop {
        let modules = rows(client, "SHOW MODULES", TIMEOUT).await?;
        let Some(PendingMigration { progress, is_stopped }) = find(&modules, beside) else {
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

fn find(modules: &Rows, beside: Option<&str>) -> Option<PendingMigration> {
    let is_in_place = |row: &&Row| {
        let is_beside = table::cell(modules, row, "Kind").as_deref() == Some("beside");
        let place = if is_beside { table::cell(modules, row, "Name") } else { None };
        place.as_deref() == beside
    };
    modules.rows.iter().filter(is_in_place).find_map(|row| PendingMigration::of(modules, row))
}
