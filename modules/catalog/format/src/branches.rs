//! The folders of branches, and the properties that keep engines on a branch from deleting files.
//!
//! | folder in `quorate.branches` | content |
//! |---|---|
//! | `tables/<table>/<incarnation>` | the files that a branch adds to a table or view of the lake |
//! | `new/<incarnation>` | the databases of a branch, with the tables and views that the branch creates |

use std::collections::BTreeMap;

use super::metadata::properties::{DELETE_AFTER_COMMIT, GC, PATHS};
use super::refusal::{Reason, Refusal};
use crate::shared::digest;

/// The folder of all branches in a warehouse. The default folder of no database has this name.
pub const FOLDER: &str = "quorate.branches";

/// Returns the folder of all branches of a warehouse.
pub fn root(warehouse: &str) -> String {
    format!("{warehouse}/{FOLDER}")
}

/// Returns the folder around all forks of a table or view. A cluster from a backup may give the id
/// to another table, so the UUID counts too.
pub fn of_table(warehouse: &str, id: u64, uuid: &str) -> String {
    format!("{}/tables/{id}-{}", root(warehouse), name_digest(uuid))
}

/// Returns the folder for the tables and views that a branch creates in one incarnation.
pub fn of_new(warehouse: &str, incarnation: &str) -> String {
    format!("{}/new/{incarnation}", root(warehouse))
}

/// Returns the name of the folders that a branch has in one incarnation.
pub fn incarnation(name: &str, number: u64, entropy: &str) -> String {
    format!("{}-{number}-{entropy}", name_digest(name))
}

/// Returns the number of the incarnation in whose folder a file lies, if the branch `name` had that
/// incarnation.
pub fn incarnation_of(name: &str, url: &str) -> Option<u64> {
    let (_, rest) = url.split_once(FOLDER)?.1.split_once(&format!("/{}-", name_digest(name)))?;
    rest.split_once('-')?.0.parse().ok()
}

/// Returns the beginning that the location of a fork has in all incarnations of its branch.
pub fn start_of_forks(location: &str) -> Option<&str> {
    let incarnation = location.rfind('/').filter(|_| is_in_fork(location))?;
    location[incarnation..].find('-').map(|end| &location[..=incarnation + end])
}

/// Returns the warehouse of main, from the warehouse of main or of a branch.
pub fn warehouse_around(warehouse: &str) -> &str {
    warehouse.rsplit_once(&format!("/{FOLDER}/new/")).map_or(warehouse, |(main, _)| main)
}

/// Returns eight hexadecimal digits that stand for a name.
pub fn name_digest(name: &str) -> String {
    digest::text(&digest::digest(name.as_bytes()))[..8].to_owned()
}

/// Returns whether a URL or path leads through a folder of branches.
pub fn is_within(url: &str) -> bool {
    url.split('/').any(|part| part == FOLDER)
}

/// Returns whether a URL lies among the forks of the lake's tables.
pub fn is_in_fork(url: &str) -> bool {
    url.contains(&format!("/{FOLDER}/tables/"))
}

/// Checks that a client may choose a folder for something in a warehouse.
pub fn check_outside(warehouse: &str, url: &str) -> Result<(), Refusal> {
    if !is_within(url.strip_prefix(warehouse).unwrap_or(url)) {
        return Ok(());
    }
    let message = format!(
        "Cannot use {url}: the files in {FOLDER} end with their branches. Choose another location, \
         or run MERGE BRANCH"
    );
    Err(Refusal::new(Reason::Argument, message))
}

/// Changes the properties of a table to those that the table has on a branch.
pub fn fence(properties: &mut BTreeMap<String, String>) {
    properties.retain(|name, _| !PATHS.contains(&name.as_str()) && name != DELETE_AFTER_COMMIT);
    properties.insert(GC.to_owned(), "false".to_owned());
}
