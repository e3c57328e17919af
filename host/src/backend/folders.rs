//! Checks that this frontend sees the folders on disks in which the active module keeps documents.
//!
//! Without this check, a frontend whose network disk is not mounted any more would show the problem
//! only when a client needs a document. New frontends check the folders before they join.

use std::time::Duration;

use quorate_wire::{Failure, Value};
use tokio::time::{Instant, sleep};

use super::blocking;
use super::relations::Snapshot;
use crate::cluster::{Cluster, Health};
use crate::contract::{ContractStatement, LOCATION_COLUMN, ModuleTable};
use crate::query::Relations;
use crate::session::StatementContext;

/// Pause between two checks.
const INTERVAL: Duration = Duration::from_secs(10);
/// Time limit for reading the relation.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of folders that are checked.
const FOLDERS_MAX: usize = 1000;

/// Checks the folders regularly. Never returns.
pub async fn watch_folders(health: Health) {
    loop {
        match folders(health.cluster()).await {
            Ok(folders) => health.documents().look_for(&folders).await,
            Err(failure) => {
                tracing::debug!("cannot list the locations of external files: {failure}")
            }
        }
        sleep(INTERVAL).await;
    }
}

/// Returns false if the active module surely has no folders.
pub async fn has_folders(cluster: &Cluster) -> bool {
    !folders(cluster).await.is_ok_and(|folders| folders.is_empty())
}

/// Returns whether the default module asks the host for statements of this kind.
pub fn offers(cluster: &Cluster, statement: ContractStatement<'_>) -> bool {
    let view = cluster.machine().view();
    view.active().is_some_and(|active| statement.is_offered_by(active.module.description()))
}

/// Returns the URLs of the folders. A module without the relation has none.
pub(super) async fn folders(cluster: &Cluster) -> Result<Vec<String>, Failure> {
    let view = cluster.machine().view();
    if view.active().is_none() {
        return Ok(Vec::new());
    }
    let context = StatementContext::without_session(Instant::now() + READ_TIMEOUT);
    let state = Snapshot::of_module(view, None, &context, std::time::Instant::now() + READ_TIMEOUT);
    blocking(cluster, move || {
        let Some(relation) = state.find(&ModuleTable::Locations.name())? else {
            return Ok(Vec::new());
        };
        let Some(column) =
            relation.columns.iter().position(|column| column.name == LOCATION_COLUMN)
        else {
            return Ok(Vec::new());
        };
        let (mut folders, mut cursor) = (Vec::new(), None);
        loop {
            let page = state.scan(&relation, &[], cursor.as_deref())?;
            folders.extend(page.rows.into_iter().filter_map(
                |row| match row.into_iter().nth(column) {
                    Some(Value::Text(folder)) => Some(folder),
                    _ => None,
                },
            ));
            cursor = page.next;
            if cursor.is_none() || folders.len() >= FOLDERS_MAX {
                folders.truncate(FOLDERS_MAX);
                return Ok(folders);
            }
        }
    })
    .await
}
