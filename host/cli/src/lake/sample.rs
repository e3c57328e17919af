//! `quorate dev --sample`: creates a small shop, as a client of the catalog.
//!
//! Each step looks at what exists, so the next start continues an interrupted one. No step deletes
//! or replaces anything, and a table that somebody else has created or written to gets no rows.

mod append;
mod columns;
mod manifest;
mod shop;

use std::time::UNIX_EPOCH;

use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use shop::{DAY_MS, DAYS, Table};

use super::rest::{Properties, Rest, is};
use crate::client::{Client, execute};
use crate::dev::SETUP_TIMEOUT;
use crate::dev::lake::NAME;
use crate::login::Access;
use crate::table::print_error;

const DATABASE: &str = "shop";
/// The property that marks the database, tables and snapshots of the sample. On the database, its
/// value is the first day of the orders, in days since 1970, and at last [`COMPLETE`].
const MARK: &str = "quorate-sample";
const COMPLETE: &str = "complete";
/// The catalog tag, and the number of loads of orders that it has.
const TAG: (&str, i64) = ("last_week", DAYS - 7);

/// Creates the missing parts of the sample, through the port at `url`. Returns false if the
/// database is the user's own.
pub async fn create(url: &str, access: &Access, client: &mut Client) -> anyhow::Result<bool> {
    let rest = &Rest::connect(url, NAME, access).await?;
    let now_ms = i64::try_from(UNIX_EPOCH.elapsed()?.as_millis())?;
    let namespace = vec![DATABASE.to_owned()];
    let mark = (MARK.to_owned(), (now_ms / DAY_MS - DAYS).to_string());
    rest.create(&namespace, &Properties::from([mark])).await?;
    let mark = rest.properties(&namespace).await?.remove(MARK).unwrap_or_default();
    if mark == COMPLETE {
        return Ok(true);
    }
    let Ok(first_day) = mark.parse::<u16>() else {
        print_error(&format!(
            "{NAME}.{DATABASE} exists and is not the sample, so it stays as it is. To see the \
             sample, use --temporary or another --dir"
        ));
        return Ok(false);
    };
    for table in &shop::TABLES {
        fill(rest, client, table, i64::from(first_day) * DAY_MS).await?;
    }
    create_missing(rest, "views", &shop::view(now_ms)).await?;
    let path = format!("/namespaces/{DATABASE}/properties");
    rest.call(Method::POST, &path, Some(&json!({"updates": {MARK: COMPLETE}}))).await?;
    Ok(true)
}

async fn create_missing(rest: &Rest, kind: &str, body: &Value) -> anyhow::Result<()> {
    match rest.call(Method::POST, &format!("/namespaces/{DATABASE}/{kind}"), Some(body)).await {
        Err(error) if !is(&error, StatusCode::CONFLICT) => Err(error),
        _ => Ok(()),
    }
}

/// Creates a table, and commits the loads that it lacks. Each load is dated to the end of its day.
async fn fill(
    rest: &Rest,
    client: &mut Client,
    table: &Table,
    start_ms: i64,
) -> anyhow::Result<()> {
    create_missing(rest, "tables", &table.definition()).await?;
    let path = format!("/namespaces/{DATABASE}/tables/{}", table.name);
    let mut metadata = rest.call(Method::GET, &path, None).await?["metadata"].take();
    let Some(done) = loads(&metadata) else {
        let name = table.name;
        print_error(&format!("{NAME}.{DATABASE}.{name} was changed, so the sample adds no rows"));
        return Ok(());
    };
    for load in done..table.loads {
        if load == TAG.1 {
            let statement = format!("CREATE TAG IF NOT EXISTS {} ON CATALOG {NAME}", TAG.0);
            execute(client, &statement, SETUP_TIMEOUT).await?;
        }
        let day_ms = start_ms + load * DAY_MS;
        let rows = (table.rows)(load, day_ms);
        let commit = append::prepare(table, &metadata, rows, day_ms + shop::CLOSING_MS)?;
        metadata = rest.call(Method::POST, &path, Some(&commit)).await?["metadata"].take();
    }
    Ok(())
}

/// Returns the number of loads in a table, or `None` if the table is not as the sample has left it.
fn loads(metadata: &Value) -> Option<i64> {
    let loads = metadata["last-sequence-number"].as_i64()?;
    let head = append::head(metadata);
    let is_ours = metadata["properties"][MARK].is_string()
        && metadata["format-version"] == 2
        && metadata["current-schema-id"] == 0
        && metadata["default-spec-id"] == 0
        && (loads == 0 || (head["summary"][MARK].is_string() && head["sequence-number"] == loads));
    is_ours.then_some(loads)
}
