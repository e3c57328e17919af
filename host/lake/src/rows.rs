//! Reads all warehouses, tables and folders of a cluster by one query, and so at one position of
//! the log.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, bail, ensure};
use quorate_sql::quote_string;

use crate::statements::{self, Reading, Statements};
use crate::{Folder, HoldList, Inventory, KeptMoments, Place, Role, State, Table, branches};

/// The rows that every catalog has. `Detail` is the document of a table, or the role of a folder.
const TABLES: &str = "SELECT 'WAREHOUSE' AS Part, Name, '-' AS Type, '-' AS State, Location, \
    '-' AS Detail FROM quorate.warehouses UNION ALL \
    SELECT 'TABLE', Name, Type, State, Location, MetadataLocation FROM quorate.warehouse_tables";
/// The time that follows the role of a folder in which other programs may have files.
const SHARED_SINCE: &str = "CASE WHEN Sharing <> 'OWN' THEN COALESCE(ChosenMs, 0) END";
const HOLD_COLUMNS: [&str; 6] = ["Id", "Kind", "Name", "Location", "Detail", "TimeMs"];
/// The number of holds that one query reads. It is above that of any one table.
const HOLDS_MAX: usize = 5000;
pub(crate) const COLUMNS: [&str; 6] = ["Part", "Name", "Type", "State", "Location", "Detail"];

/// The values of [`COLUMNS`].
type Row = [String; 6];

/// Returns the inventory, and the name of the catalog of each of its warehouses. Sees everything
/// that was acknowledged before: an older state would lack tables whose files are old enough to be
/// deleted.
///
/// # Errors
/// If the frontend refuses the query, or sends only a part of the rows.
pub async fn read(client: &dyn Statements) -> anyhow::Result<(Inventory, Vec<String>)> {
    parse(with_folders(client, "'FOLDER'").await?)
}

/// Returns only the warehouses and tables, which the catalog of every release lists. That is enough
/// for a check, but not for a cleanup.
///
/// # Errors
/// If the frontend refuses the query, or sends only a part of the rows.
pub async fn read_tables(client: &dyn Statements) -> anyhow::Result<(Inventory, Vec<String>)> {
    parse(uncut(client, TABLES, COLUMNS).await?)
}

/// Returns the rows of all warehouses, tables and folders. `part` is the first value of a folder.
async fn with_folders(client: &dyn Statements, part: &str) -> anyhow::Result<Vec<Row>> {
    let query = format!(
        "{TABLES} UNION ALL SELECT {part}, Name, Type, State, Location, \
         CONCAT_WS(' ', Role, {SHARED_SINCE}) FROM quorate.warehouse_folders"
    );
    uncut(client, &query, COLUMNS).await
}

/// Returns the holds of all catalogs. Sees everything that was acknowledged before.
///
/// # Errors
/// If the frontend refuses the query, or sends only a part of the rows.
pub async fn holds(client: &dyn Statements) -> anyhow::Result<HoldList> {
    let mut list = HoldList { is_known: true, ..HoldList::default() };
    let mut from = 0;
    loop {
        let query = format!(
            "SELECT {} FROM quorate.warehouse_holds WHERE Id >= {from} LIMIT {HOLDS_MAX}",
            HOLD_COLUMNS.join(", ")
        );
        let rows = uncut(client, &query, HOLD_COLUMNS).await?;
        let is_cut = rows.len() == HOLDS_MAX;
        for [id, kind, name, location, detail, time_ms] in rows {
            let hold = crate::holds::decode(kind, location, detail, &time_ms)?;
            list.add(id.parse().context("the id of a pin")?, name, hold)?;
        }
        // The relation is in the order of the ids, so only the last owner may lack rows.
        let Some((last, _)) = is_cut.then(|| list.owners.pop_last()).flatten() else {
            return Ok(list);
        };
        ensure!(last > from, "a table has more than {HOLDS_MAX} pins; use a newer program");
        from = last;
    }
}

/// Returns the moments that a catalog keeps.
///
/// # Errors
/// If the frontend refuses the query, or sends only a part of the rows.
pub async fn moments(client: &dyn Statements, catalog: &str) -> anyhow::Result<KeptMoments> {
    let query = format!(
        "SELECT Kind, UNIX_TIMESTAMP(Since) AS Seconds \
         FROM quorate.holds WHERE `Catalog` = {} AND Scope = 'CATALOG' \
         AND Kind IN ('TAG', 'BACKUP', 'RETENTION') AND Since IS NOT NULL",
        quote_string(catalog)
    );
    let mut moments = KeptMoments::default();
    for [kind, seconds] in uncut(client, &query, ["Kind", "Seconds"]).await? {
        let time_us = i64::from(seconds.parse::<u32>().context("the time of a pin")?) * 1_000_000;
        match kind.as_str() {
            "RETENTION" => moments.retained_us = Some(time_us),
            _ => moments.tags.push(time_us),
        }
    }
    moments.tags.sort_unstable();
    Ok(moments)
}

/// The part that the folder of a table or view has in a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Permit {
    /// The task cleans none of its owners.
    Outside,
    /// The task cleans one of its owners, but may not delete there.
    Denied,
    /// All its owners agree.
    Granted,
}

/// Returns the inventory, and the part that each folder has in the running task of a catalog.
pub(crate) async fn read_for_task(
    client: &dyn Statements,
    catalog: &str,
) -> anyhow::Result<(Inventory, BTreeMap<Place, Permit>)> {
    let catalog = quote_string(catalog);
    let part =
        format!("CASE WHEN Cleaned = 1 AND `Catalog` = {catalog} THEN 'CLEANED' ELSE 'FOLDER' END");
    with_permits(with_folders(client, &part).await?)
}

/// Parses rows in which the folders that a task may clean are `CLEANED`.
pub(crate) fn with_permits(rows: Vec<Row>) -> anyhow::Result<(Inventory, BTreeMap<Place, Permit>)> {
    let cleaned = rows.iter().filter(|[part, ..]| part == "CLEANED");
    let cleaned: BTreeSet<_> =
        cleaned.map(|[_, name, kind, state, ..]| (name, kind, state)).collect();
    let mut permits = BTreeMap::new();
    for [part, name, kind, state, location, role] in &rows {
        // Dropped tables may have one name, but each has a location that follows its own switch.
        let is_wanted = !role.starts_with("LOCATION") && cleaned.contains(&(name, kind, state));
        let permit = match part.as_str() {
            "CLEANED" => Permit::Granted,
            "FOLDER" if is_wanted => Permit::Denied,
            "FOLDER" => Permit::Outside,
            _ => continue,
        };
        if let Some(place) = Place::parse(location).ok().filter(|_| kind != "DATABASE") {
            let known = permits.entry(place).or_insert(permit);
            *known = if *known == permit { permit } else { Permit::Denied };
        }
    }
    Ok((parse(rows)?.0, permits))
}

/// Returns all rows of a query. The variable `sql_select_limit` cuts each result without a warning,
/// so the rows come with their number. If some are missing, all are fetched again, packed into one.
/// No value may be NULL.
pub(crate) async fn uncut<const N: usize>(
    client: &dyn Statements,
    query: &str,
    columns: [&'static str; N],
) -> anyhow::Result<Vec<[String; N]>> {
    let total = format!("(SELECT COUNT(*) FROM ({query}) AS counted) AS Total");
    let counted = format!("SELECT *, {total} FROM ({query}) AS found");
    let found = client.run(&counted, Reading::Latest).await?;
    let cell = |row: &[_], column: &str| statements::cell(&found, row, column).unwrap_or_default();
    if found.rows.first().is_some_and(|row| cell(row, "Total") == found.rows.len().to_string()) {
        return Ok(found.rows.iter().map(|row| columns.map(|column| cell(row, column))).collect());
    }
    let fields = columns.map(|column| format!("HEX({column})")).join(", ");
    let packed = format!(
        "SELECT COUNT(*) AS Total, GROUP_CONCAT(CONCAT_WS('-', {fields})) AS Packed \
         FROM ({query}) AS found"
    );
    let advice = "the frontend does not send the whole list; SET GLOBAL \
                  sql_select_limit = DEFAULT, and repeat the command";
    let found = client.run(&packed, Reading::Latest).await.context(advice)?;
    let cell = |column| statements::cell(&found, found.rows.first()?, column);
    let rows = unpack(&cell("Packed").unwrap_or_default());
    rows.filter(|rows| cell("Total") == Some(rows.len().to_string())).context(advice)
}

fn unpack<const N: usize>(packed: &str) -> Option<Vec<[String; N]>> {
    let text = |digits: &str| String::from_utf8(hex::decode(digits).ok()?).ok();
    let row =
        |row: &str| row.trim().split('-').map(text).collect::<Option<Vec<_>>>()?.try_into().ok();
    packed.split_terminator(',').map(row).collect()
}

fn parse(rows: Vec<Row>) -> anyhow::Result<(Inventory, Vec<String>)> {
    let (mut inventory, mut names) = (Inventory::default(), Vec::new());
    for [part, name, kind, state, location, detail] in rows {
        let place = Place::parse(&location).with_context(|| format!("the location of {name}"));
        if part == "WAREHOUSE" {
            inventory.warehouses.push(place?);
            names.push(name);
            continue;
        }
        let state = match state.as_str() {
            "LIVE" => State::Live,
            "DROPPED" => State::Recoverable,
            "PURGED" => State::Purged,
            // In both, others write files of which the catalog knows nothing.
            "STAGED" | "UNREGISTERED" => State::Staged,
            other => bail!("the catalog has the unknown state '{other}'; use a newer program"),
        };
        let (role, chosen_ms) = detail.split_once(' ').unwrap_or((detail.as_str(), ""));
        if role == branches::ROLE {
            continue;
        }
        let role = match (kind.as_str(), role) {
            ("DATABASE", _) => Role::Database,
            ("VIEW", _) => Role::View,
            (_, "LOCATION") => Role::Table,
            _ => Role::Further,
        };
        ensure!(
            ["DATABASE", "VIEW", "TABLE"].contains(&&*kind),
            "the catalog has the unknown type '{kind}'; use a newer program"
        );
        if part == "TABLE" {
            let (is_view, document) = (role == Role::View, Place::parse(&detail)?);
            inventory.tables.push(Table { name, state, is_view, folder: place?, document });
        } else if let Ok(place) = place {
            if !chosen_ms.is_empty() && role != Role::Database {
                let time_ms: i64 = chosen_ms.parse().context("the time of a location")?;
                inventory.chosen.push((place.clone(), time_ms.saturating_mul(1000)));
            }
            // A property may have any text. No file is listed at what is no place.
            inventory.folders.push(Folder { owner: name, state, role, place });
        }
    }
    Ok((inventory, names))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_packed_row_that_is_cut_is_refused() {
        let wanted = ["a", "", "ä", ",", "-", "b"].map(str::to_owned);
        assert_eq!(
            unpack::<6>("61--C3A4-2C-2D-62, 61--C3A4-2C-2D-62").unwrap(),
            [wanted.clone(), wanted]
        );
        assert_eq!(unpack::<6>(""), Some(Vec::new()));
        assert_eq!(unpack::<6>("61--C3A4-2C-2D-6"), None);
        assert_eq!(unpack::<6>("61--C3A4-2C"), None);
    }

    #[test]
    fn folders_get_their_roles_and_an_unknown_state_is_an_error() {
        let row =
            |kind, state, role| ["FOLDER", "n", kind, state, "s3://b/x", role].map(str::to_owned);
        let rows = vec![
            row("DATABASE", "LIVE", "LOCATION"),
            row("TABLE", "STAGED", "LOCATION"),
            row("TABLE", "PURGED", "DATA 7"),
            row("VIEW", "DROPPED", "EARLIER"),
        ];
        let left = parse(vec![row("TABLE", "UNREGISTERED", "DATA")]).unwrap().0;
        assert_eq!(crate::owners::Owners::new(&left).staged, [left.folders[0].place.clone()]);
        let Inventory { folders, chosen, .. } = parse(rows).unwrap().0;
        assert_eq!(chosen, [(folders[2].place.clone(), 7000)]);
        let roles: Vec<_> = folders.iter().map(|folder| folder.role).collect();
        assert_eq!(roles, [Role::Database, Role::Table, Role::Further, Role::View]);
        assert_eq!(folders[1].state, State::Staged);
        assert!(parse(vec![row("TABLE", "TAGGED", "LOCATION")]).is_err());
    }
}
