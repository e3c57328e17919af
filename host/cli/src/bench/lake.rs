//! Commits to Iceberg tables and loads of their metadata, as engines send them.

mod appends;

use std::sync::Arc;

use anyhow::bail;
pub use appends::Appends;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate_sql::quote_ident;
use reqwest::Method;
use serde_json::json;

use super::site::{PARALLEL, Site, TIMEOUT};
use super::{Workload, Writes};
use crate::client::latest_rows;
use crate::lake::{Properties, Rest, rest};
use crate::load;
use crate::{Exit, table};

/// Number of snapshots that a table keeps, so that its metadata does not grow during a run.
const SNAPSHOTS_MAX: usize = 10;

pub struct Lake<'a> {
    site: &'a Site,
    writes: Writes,
    /// The name of the Iceberg catalog. Known once `prepare` has begun.
    catalog: Option<String>,
    /// The number of tables that may exist. `None` before the namespace may exist.
    tables: Option<usize>,
}

/// A client with a table of its own.
pub struct LakeClient {
    frontends: Arc<[Rest]>,
    at: usize,
    writes: Writes,
    /// The path of the table.
    path: String,
    /// The table after the last commit. `None` before the first one and after an error, because a
    /// commit that failed may have taken effect.
    table: Option<Appends>,
}

impl<'a> Lake<'a> {
    /// `catalog` is the name of an Iceberg catalog. It may be missing if there is only one.
    pub fn new(site: &'a Site, writes: Writes, catalog: Option<String>) -> Self {
        Self { site, writes, catalog, tables: None }
    }

    /// Returns the name of the catalog to use.
    async fn choose(&self) -> anyhow::Result<String> {
        if let Some(name) = &self.catalog {
            return Ok(name.clone());
        }
        let mut client = self.site.client().await.map_err(|exit| exit.error)?;
        let query = "SELECT Name FROM quorate.warehouses ORDER BY Name";
        let found = latest_rows(&mut client, query, TIMEOUT).await?;
        let names = found.rows.iter().filter_map(|row| table::cell(&found, row, "Name"));
        match &names.collect::<Vec<_>>()[..] {
            [] => bail!("there is no Iceberg catalog: CREATE EXTERNAL CATALOG makes one"),
            [name] => Ok(name.clone()),
            names => bail!("choose an Iceberg catalog with --catalog: {}", names.join(", ")),
        }
    }
}

impl Workload for Lake<'_> {
    type Client = LakeClient;

    async fn prepare(&mut self, count: usize) -> Result<Vec<LakeClient>, Exit> {
        self.site.require("catalog").await?;
        let catalog = self.choose().await.map_err(Exit::usage)?;
        let (connector, mut frontends) = (&self.site.connector, Vec::new());
        for address in self.site.addresses() {
            let client = connector.connect(address).await?;
            frontends.push(rest(connector, client, &catalog).await?);
        }
        (self.catalog, self.tables) = (Some(catalog), Some(0));
        let name = &self.site.name;
        frontends[0].create(&vec![name.clone()], &Properties::new()).await?;
        self.tables = Some(count);
        let field = json!({ "id": 1, "name": "id", "type": "long", "required": false });
        let schema = json!({ "type": "struct", "schema-id": 0, "fields": [field] });
        let tables = format!("/namespaces/{name}/tables");
        let creations = (0..count).map(|number| {
            let body = json!({ "name": format!("t{number}"), "schema": schema });
            let (frontend, tables) = (&frontends[0], &tables);
            async move { frontend.call(Method::POST, tables, Some(&body)).await.map(drop) }
        });
        stream::iter(creations).buffer_unordered(PARALLEL).try_collect::<()>().await?;
        let frontends: Arc<[Rest]> = frontends.into();
        let client = |number| LakeClient {
            frontends: Arc::clone(&frontends),
            at: number % frontends.len(),
            writes: self.writes,
            path: format!("{tables}/t{number}"),
            table: None,
        };
        Ok((0..count).map(client).collect())
    }

    /// Drops each table with `FORCE`, so that `quorate lake clean` deletes its files. It would keep
    /// them if only the database was dropped.
    async fn remove(&self) -> anyhow::Result<()> {
        let (Some(catalog), Some(tables)) = (&self.catalog, self.tables) else { return Ok(()) };
        let namespace = format!("{}.{}", quote_ident(catalog), self.site.name);
        let table = |number| format!("DROP TABLE IF EXISTS {namespace}.t{number} FORCE");
        self.site.execute((0..tables).map(table)).await?;
        self.site.execute([format!("DROP DATABASE IF EXISTS {namespace} FORCE")]).await
    }
}

impl load::Client for LakeClient {
    async fn request(&mut self, _: u64) -> anyhow::Result<()> {
        let done = match self.writes.decide() {
            true => self.commit().await,
            false => self.load().await.map(drop),
        };
        if done.is_err() {
            self.at = (self.at + 1) % self.frontends.len();
        }
        done
    }
}

impl LakeClient {
    async fn load(&self) -> anyhow::Result<Vec<u8>> {
        self.frontends[self.at].send(Method::GET, &self.path, None).await
    }

    async fn commit(&mut self) -> anyhow::Result<()> {
        let mut table = match self.table.take() {
            Some(table) => table,
            None => Appends::after(&self.load().await?)?,
        };
        let body = table.commit(1, SNAPSHOTS_MAX).to_string();
        self.frontends[self.at].send(Method::POST, &self.path, Some(&body)).await?;
        self.table = Some(table);
        Ok(())
    }
}
