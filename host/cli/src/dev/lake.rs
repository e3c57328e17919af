//! The Iceberg catalog `lake`, with which `quorate dev` begins. All frontends share the folder of
//! its tables.

use std::path::Path;

use anyhow::Context;
use quorate_sql::quote_string;
use quorate_wire::contract::CATALOG_MODULE;

use super::{Arguments, Member, SETUP_TIMEOUT};
use crate::client::{Client, Connector, execute, rows};
use crate::edition::{HAS_LAKE, create_sample};
use crate::table;

/// The name of the catalog and of its folder.
pub const NAME: &str = "lake";
/// The default retention of a new catalog. With it, the first accident can be undone.
const RETENTION: &str = "7d";
/// The file by which frontends mark a folder as theirs.
const MARKER: &str = ".quorate.json";

/// The contents of a cluster that is ready.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Contents {
    NoLake,
    Lake,
    Sample,
}

/// Creates the catalog unless it exists, and the sample if the arguments ask for it.
pub(super) async fn prepare(
    arguments: &Arguments,
    first: &Member,
    connector: &Connector,
) -> anyhow::Result<Contents> {
    if !HAS_LAKE {
        return Ok(Contents::NoLake);
    }
    let mut client = first.connect(connector).await?;
    let wanted = arguments.retention.as_deref();
    let is_asked_for = arguments.sample || wanted.is_some();
    if !is_asked_for && !has_catalog_as_default(&mut client).await? {
        return Ok(Contents::NoLake);
    }

    let is_needed = is_asked_for || (arguments.json && arguments.module.is_none());
    let retention = format!("'history.retention' = {}", quote_string(wanted.unwrap_or(RETENTION)));
    let catalogs = match rows(&mut client, "SHOW CATALOGS", SETUP_TIMEOUT).await {
        // Somebody's own module may have that name too.
        Err(_) if !is_needed => return Ok(Contents::NoLake),
        catalogs => catalogs.context("cannot list the catalogs")?,
    };
    let mut names = catalogs.rows.iter().filter_map(|row| row.values.first());
    if !names.any(|name| table::text(name) == NAME) {
        if arguments.module.is_some() {
            return Ok(Contents::NoLake);
        }
        let created = create(&mut client, &arguments.dir, &retention).await;
        match created.context("there is no catalog for Iceberg tables") {
            Err(error) if !is_needed => {
                table::print_error(&format!("{error:#}"));
                return Ok(Contents::NoLake);
            }
            created => created?,
        }
    } else if wanted.is_some() {
        let statement = format!("ALTER CATALOG {NAME} SET ({retention})");
        execute(&mut client, &statement, SETUP_TIMEOUT).await.context("cannot use --retention")?;
    }
    if !arguments.sample {
        return Ok(Contents::Lake);
    }
    let (url, access) = connector.http(&first.address(), first.ports[4])?;
    let has_sample = create_sample(&url, &access, &mut client).await;
    let has_sample = has_sample.context("cannot finish the sample; try again, or omit --sample")?;
    Ok(if has_sample { Contents::Sample } else { Contents::Lake })
}

/// Asks the host. Another module would count a statement about catalogs as a failed call.
async fn has_catalog_as_default(client: &mut Client) -> anyhow::Result<bool> {
    let modules = rows(client, "SHOW MODULES", SETUP_TIMEOUT).await?;
    Ok(modules.rows.iter().any(|row| {
        let has = |column, value| table::cell(&modules, row, column).as_deref() == Some(value);
        has("Name", CATALOG_MODULE) && has("Kind", "default")
    }))
}

/// Creates the catalog, with a folder in `dir`. One statement does so, because a start can be
/// interrupted.
async fn create(client: &mut Client, dir: &Path, retention: &str) -> anyhow::Result<()> {
    let folder = dir.join(NAME);
    std::fs::create_dir_all(&folder)
        .with_context(|| format!("cannot create {}", folder.display()))?;

    // A location may have no part `..`, which an absolute path can still have.
    let folder = folder.canonicalize()?;
    let folder = folder.to_str().context("the path of the directory is not UTF-8")?;
    let url = format!("file://{folder}").replace('\\', "\\\\").replace('"', "\\\"");
    let statement = format!(
        "CREATE EXTERNAL CATALOG IF NOT EXISTS {NAME} PROPERTIES (\"type\" = \"iceberg\", \
         \"iceberg.catalog.warehouse\" = \"{url}\", \"maintenance\" = \"on\", {retention})"
    );
    execute(client, &statement, SETUP_TIMEOUT).await.map(drop)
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
