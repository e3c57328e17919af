//! The Iceberg catalog `lake`, with which `quorate dev` begins. All frontends share the folder of
//! its tables.

use std::path::Path;

use anyhow::Context;
use quorate::proto::client::Rows;

use super::STATEMENT_TIMEOUT;
use crate::client::{Client, execute, rows};
use crate::table;

/// The name of the catalog and of its folder.
const NAME: &str = "lake";
/// The file by which frontends mark a folder as theirs.
const MARKER: &str = ".quorate.json";

/// Creates the catalog, with a folder in `dir` and with maintenance, unless it exists.
pub async fn create(client: &mut Client, dir: &Path) -> anyhow::Result<()> {
    // Other modules have no catalogs.
    let Ok(catalogs) = rows(client, "SHOW CATALOGS", STATEMENT_TIMEOUT).await else {
        return Ok(());
    };
    if has_lake(&catalogs) {
        return Ok(());
    }
    let folder = std::path::absolute(dir.join(NAME))?;
    std::fs::create_dir_all(&folder)
        .with_context(|| format!("cannot create {}", folder.display()))?;
    let folder = folder.to_str().context("the path of the folder is not UTF-8")?;
    let url = format!("file://{folder}").replace('\\', "\\\\").replace('"', "\\\"");
    let statement = format!(
        "CREATE EXTERNAL CATALOG IF NOT EXISTS {NAME} PROPERTIES (\"type\" = \"iceberg\", \
         \"iceberg.catalog.warehouse\" = \"{url}\")"
    );
    execute(client, &statement, STATEMENT_TIMEOUT).await?;
    // The catalog of an earlier release knows no maintenance, and still serves tables.
    let statement = format!("ALTER CATALOG {NAME} SET (\"maintenance\" = \"on\")");
    if let Err(error) = execute(client, &statement, STATEMENT_TIMEOUT).await {
        table::print_error(&format!("maintenance of the catalog {NAME} is off: {error:#}"));
    }
    Ok(())
}

fn has_lake(catalogs: &Rows) -> bool {
    catalogs.rows.iter().filter_map(|row| row.values.first()).any(|name| table::text(name) == NAME)
}

/// Prints how PyIceberg and DuckDB use the catalog through the port `rest`, if there is such a
/// catalog.
pub async fn greet(client: &mut Client, rest: u16) -> anyhow::Result<()> {
    // Other modules have no catalogs.
    let Ok(catalogs) = rows(client, "SHOW CATALOGS", STATEMENT_TIMEOUT).await else {
        return Ok(());
    };
    if !has_lake(&catalogs) {
        return Ok(());
    }
    let url = format!("http://127.0.0.1:{rest}");
    table::print("\nUse Iceberg tables in PyIceberg, and in DuckDB:\n")?;
    table::print(&format!(
        "  from pyiceberg.catalog import load_catalog; {NAME} = load_catalog(\"{NAME}\", \
         uri=\"{url}\", warehouse=\"{NAME}\")"
    ))?;
    table::print(&format!(
        "  INSTALL iceberg; LOAD iceberg; ATTACH '{NAME}' (TYPE iceberg, ENDPOINT '{url}', \
         AUTHORIZATION_TYPE 'none', REMOVE_FILES_ON_DELETE false);"
    ))?;
    Ok(())
}

/// Removes the folder of the catalog that an earlier run created. Keeps a folder that frontends
/// have not marked.
pub fn reset(dir: &Path) -> anyhow::Result<()> {
    let folder = dir.join(NAME);
    if folder.join(MARKER).exists() {
        std::fs::remove_dir_all(&folder)
            .with_context(|| format!("cannot remove {}", folder.display()))?;
    }
    Ok(())
}
