//! Asks a frontend about a catalog.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use clap::Args;
use quorate::documents::{Documents, Location, Stores};
use quorate::proto::client::subscribe_request::Start;
use quorate::proto::client::{Row, Rows, SubscribeRequest};
use quorate::types::{ClusterId, Generation};
use quorate_sql::quote_string;
use tokio::time::{Instant, timeout};

use super::files::{Files, location};
use super::inventory::{Inventory, State, Table};
use super::rest::Rest;
use crate::client::{Client, Connector, Endpoints, latest_rows, message, port};
use crate::{Exit, table};

/// Time limit for one statement.
const TIMEOUT: Duration = Duration::from_secs(300);
/// Time limit for a look at the owner of the warehouse.
const OWNER_TIMEOUT: Duration = Duration::from_secs(30);
/// Size in bytes of the cache of documents, which this program hardly uses.
const CACHE_BYTES: u64 = 1 << 20;

/// The catalog that a command works on.
#[derive(Args)]
pub struct Source {
    /// Name of the catalog, as in SHOW CATALOGS
    catalog: String,
    #[command(flatten)]
    endpoints: Endpoints,
    /// File with keys of the object store, as in the configuration key storage_keys_file; the
    /// variables AWS_.., GOOGLE_.. and AZURE_.. of the environment are used, too
    #[arg(long, value_name = "FILE")]
    keys_file: Option<PathBuf>,
}

/// A connection to a frontend, for one catalog.
pub struct Catalog {
    name: String,
    client: Client,
    connector: Connector,
    /// The address of the gRPC port.
    address: String,
    /// The folder of the catalog.
    pub warehouse: Location,
    pub files: Files,
    /// The warehouse as the frontends of this cluster see it.
    documents: Documents,
}

impl Source {
    pub async fn connect(self) -> Result<Catalog, Exit> {
        let Self { catalog: name, endpoints, keys_file } = self;
        let connector = endpoints.login.connector().await?;
        let (mut client, address) = endpoints.reach(&connector).await?;
        let warehouse = warehouse(&mut client, &name).await?;
        let store = Arc::new(Stores::of_process(keys_file));
        let documents = Documents::new(store.clone(), owner(&mut client).await?, 0, CACHE_BYTES);
        let (address, files) = (address.to_owned(), Files::new(store));
        Ok(Catalog { name, client, connector, address, warehouse, files, documents })
    }
}

/// Returns the folder of a catalog.
async fn warehouse(client: &mut Client, name: &str) -> anyhow::Result<Location> {
    let query =
        format!("SELECT Location FROM quorate.warehouses WHERE Name = {}", quote_string(name));
    let found = latest_rows(client, &query, TIMEOUT).await?;
    let Some(row) = found.rows.first() else {
        bail!("there is no Iceberg catalog '{name}'; SHOW CATALOGS lists all catalogs")
    };
    place(&found, row, "Location")
}

/// Returns the id and the generation of the cluster.
async fn owner(client: &mut Client) -> anyhow::Result<(ClusterId, Generation)> {
    let request = SubscribeRequest { start: Some(Start::FromNow(true)), ..Default::default() };
    let first = async {
        let stream = client.subscribe(request).await?;
        stream.into_inner().message().await
    };
    let first = timeout(OWNER_TIMEOUT, first).await.context("the frontend does not answer")?;
    let first = first.map_err(|status| anyhow!(message(&status)))?;
    let first = first.context("the frontend stops")?;
    Ok((ClusterId(first.cluster_id), Generation(first.generation)))
}

impl Catalog {
    /// Returns the present tables and views. If `of_all` is true, adds those of other catalogs in
    /// the same kind of store, because two URLs can lead to one folder.
    pub async fn inventory(&mut self, of_all: bool) -> anyhow::Result<Inventory> {
        let query = format!(
            "SELECT Name, State, Location, MetadataLocation, Catalog = {name} AS IsOwn \
             FROM quorate.warehouse_tables WHERE Catalog = {name} OR {of_all}",
            name = quote_string(&self.name)
        );
        // An older state would lack tables whose files are old enough to be deleted.
        let found = latest_rows(&mut self.client, &query, TIMEOUT).await?;
        let table = |row| {
            let state = match table::cell(&found, row, "State").as_deref() {
                Some("LIVE") => State::Live,
                Some("DROPPED") => State::Recoverable,
                Some("PURGED") => State::Purged,
                other => bail!("the frontend sent the unknown state {other:?}"),
            };
            let name = table::cell(&found, row, "Name").unwrap_or_default();
            let folder = place(&found, row, "Location")?;
            Ok(Table { name, state, folder, document: place(&found, row, "MetadataLocation")? })
        };
        let mut tables = Vec::new();
        for row in &found.rows {
            let (is_own, table) = (table::cell(&found, row, "IsOwn"), table(row)?);
            if is_own.as_deref() == Some("1") || table.folder.scheme() == self.warehouse.scheme() {
                tables.push(table);
            }
        }
        Ok(Inventory { warehouse: self.warehouse.clone(), tables })
    }

    /// Checks that the warehouse belongs to this cluster and generation.
    pub async fn check_owner(&self) -> anyhow::Result<()> {
        let deadline = Instant::now() + OWNER_TIMEOUT;
        let checked = self.documents.check_owner(&self.warehouse, deadline).await;
        checked.map_err(|failure| anyhow!(failure.message))
    }

    /// Connects to the port for Iceberg's clients.
    pub async fn rest(&self) -> anyhow::Result<Rest> {
        rest(&self.connector, &mut self.client.clone(), &self.address, &self.name).await
    }
}

/// Connects to the port for Iceberg's clients of the frontend at `address`. `client` is connected
/// to the same frontend.
pub async fn rest(
    connector: &Connector,
    client: &mut Client,
    address: &str,
    catalog: &str,
) -> anyhow::Result<Rest> {
    let port = port(client, "rest_port", TIMEOUT).await?.with_context(|| {
        format!("{address} has no port for Iceberg: set rest_port in its fe.conf")
    })?;
    let (url, access) = connector.http(address, port)?;
    Rest::connect(&url, catalog, &access).await
}

fn place(rows: &Rows, row: &Row, column: &str) -> anyhow::Result<Location> {
    location(&table::cell(rows, row, column).unwrap_or_default())
}
