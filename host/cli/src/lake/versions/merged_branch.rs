//! The drop that follows `quorate merge --drop`. It names the version that the merge leaves, so it
//! discards no later write, and no branch of another run.

use anyhow::Context;
use quorate::proto::client::Consistency;
use quorate_sql::quote_string;

use super::Target;
use crate::client::{execute_with, latest_rows};
use crate::{Exit, table};

/// The sign between the name and the id of a branch.
const PIN: char = '~';
/// The sign between a version and a further demand on main.
const DEMAND: char = '+';

/// Returns the version of the branch that has this name now, if there is such a branch.
pub async fn present_version(target: &Target, branch: &str) -> Result<Option<String>, Exit> {
    let name = branch.split_once(PIN).map_or(branch, |(name, _)| name);
    let mut client = target.endpoints.connect().await?;
    let statement = format!("SHOW BRANCHES FROM {}", target.catalog());
    let all = latest_rows(&mut client, &statement, target.time_limit()).await?;
    let own = all.rows.iter().find(|row| table::cell(&all, row, "Name").as_deref() == Some(name));
    Ok(own.and_then(|row| table::cell(&all, row, "Version")))
}

/// Drops a branch, if the merge is its only change since the version `before`.
pub async fn drop(target: &Target, branch: &str, before: Option<&str>) -> Result<(), Exit> {
    let version = before.and_then(after_merge).context("the catalog has named no version")?;
    let statement = format!(
        "DROP BRANCH IF EXISTS {} IF VERSION {}",
        target.own(branch),
        quote_string(&version)
    );
    let mut client = target.endpoints.connect().await?;
    execute_with(&mut client, &statement, Consistency::Linearizable, target.time_limit()).await?;
    Ok(())
}

/// A merge counts as one change of its branch.
fn after_merge(version: &str) -> Option<String> {
    let version = version.split_once(DEMAND).map_or(version, |(version, _)| version);
    let (id, changes) = version.split_once('.')?;
    Some(format!("{id}.{}", changes.parse::<u64>().ok()?.checked_add(1)?))
}
