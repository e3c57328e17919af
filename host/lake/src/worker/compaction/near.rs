//! Reads only the folders that decide whether an engine may get a table.

use percent_encoding::percent_decode_str;
use quorate_sql::quote_string;

use super::Known;
use super::folders::Row;
use crate::Place;
use crate::parts::index::{Index, Owners};

/// Returns the tables that a name may mean, and the owners of the folders that overlap with those
/// of the table with exactly this name. `name` lacks the catalog.
pub(super) async fn look(index: Index<'_>, catalog: &str, name: &str) -> anyhow::Result<Known> {
    let table = index.plan().await?.table;
    let namesakes = index.ids(&format!("NAMESAKES {}", quote_string(name))).await?;
    let mut owners = index.owners(namesakes).await?;
    let full = format!("{catalog}.{name}");
    let places = |owners: &Owners, is_own: bool| -> Vec<Place> {
        let rows =
            owners.values().flatten().filter(|row| row.is_folder() && row.kind != "DATABASE");
        let urls = rows.filter(|row| (row.name == full) == is_own).map(|row| row.location.as_str());
        let both = urls.flat_map(|url| [url.into(), percent_decode_str(url).decode_utf8_lossy()]);
        both.filter_map(|url| Place::parse(&url).ok()).collect()
    };
    let own = places(&owners, true);
    add_near(index, &mut owners, own.clone()).await?;
    // A path around the table is in its way unless it contains a database.
    let databases = owners.values().flatten().filter(|row| row.kind == "DATABASE");
    let databases: Vec<_> = databases.filter_map(|row| Place::parse(&row.location).ok()).collect();
    let mut around = places(&owners, false);
    around.retain(|outer| {
        own.iter().any(|it| it.is_in(outer)) && !databases.iter().any(|it| it.is_in(outer))
    });
    add_near(index, &mut owners, around).await?;
    let mut known = Known::default();
    for row in owners.into_values().flatten() {
        if row.is_folder() {
            let cells =
                [row.catalog, row.name, row.kind, row.state, row.detail, row.location, row.sharing];
            known.folders.push(Row::new(cells));
        } else if Some(row.id) == table && row.part == "TABLE" && row.state == "LIVE" {
            known.documents.push((row.location, row.detail));
        }
    }
    Ok(known)
}

async fn add_near(
    index: Index<'_>,
    to: &mut Owners,
    mut folders: Vec<Place>,
) -> anyhow::Result<()> {
    folders.sort();
    folders.dedup();
    let mut ids = index.near(&folders).await?;
    ids.retain(|id| !to.contains_key(id));
    to.extend(index.owners(ids).await?);
    Ok(())
}
