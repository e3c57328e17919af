//! A store, and the catalogs that keep their tables in it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, Result, anyhow};
use bytes::Bytes;

use super::{FRONTENDS, NAMESPACE};
use crate::bench::rustberg::Rustberg;
use crate::bench::seaweedfs::Seaweedfs;
use crate::lake::appender::create_namespace;
use crate::lake::http::Client;
use crate::lake::{self, BUCKET, Minio, Python, Rows, addresses};
use crate::{Cluster, Frontend};

/// A catalog that runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Server {
    Quorate,
    Rustberg,
    Seaweedfs,
}

impl Server {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Quorate => "quorate",
            Self::Rustberg => "rustberg",
            Self::Seaweedfs => "seaweedfs",
        }
    }
}

/// All servers for one store.
pub struct Site {
    pub cluster: Cluster,
    pub rustberg: Rustberg,
    /// MinIO, and SeaweedFS, which is an object store too and has no place beside folders.
    stores: Option<(Minio, Seaweedfs)>,
    pub rows: Arc<Rows>,
    pub dir: PathBuf,
}

impl Site {
    /// Starts the catalogs with their warehouses on MinIO or in folders, each with the namespace.
    pub async fn start(dir: &Path, is_minio: bool) -> Result<Self> {
        let dir = dir.join(if is_minio { "minio" } else { "folder" });
        eprintln!("starting the catalogs in {}", dir.display());
        let python = Python::new();
        let rows = Arc::new(Rows::prepare(&python, &dir.join("rows"), 1));
        let minio = is_minio.then(|| Minio::start(&python, &dir.join("store")));
        minio.iter().for_each(|minio| minio.open_to_all(&python));
        let prepare = |_, frontend: &mut Frontend| {
            for (name, value) in minio.iter().flat_map(Minio::environment) {
                frontend.set_environment(&name, &value);
            }
        };
        let start = || Cluster::start_prepared(&dir.join("quorate"), FRONTENDS, None, prepare);
        let cluster = tokio::task::block_in_place(start);
        let rustberg = Rustberg::start(&dir.join("rustberg"), minio.as_ref()).await?;
        let stores = if let Some(minio) = minio {
            lake::create_at(&cluster, &format!("s3://{BUCKET}/quorate"));
            Some((minio, Seaweedfs::start(&dir.join("seaweedfs")).await?))
        } else {
            lake::create(&cluster, &dir.join("warehouse"));
            None
        };
        let site = Self { cluster, rustberg, stores, rows, dir };
        for server in site.servers() {
            create_namespace(&mut site.client(*server, 0), NAMESPACE).await?;
        }
        Ok(site)
    }

    /// Returns the name of the store.
    pub fn name(&self) -> &'static str {
        if self.stores.is_some() { "minio" } else { "folder" }
    }

    /// Returns the catalogs, Quorate first.
    pub fn servers(&self) -> &'static [Server] {
        let all = &[Server::Quorate, Server::Rustberg, Server::Seaweedfs];
        if self.stores.is_some() { all } else { &all[..2] }
    }

    /// Creates the client of a catalog with this number.
    pub fn client(&self, server: Server, number: usize) -> Client {
        match (server, &self.stores) {
            (Server::Rustberg, _) => self.rustberg.client(),
            (Server::Seaweedfs, Some((_, seaweedfs))) => seaweedfs.client(),
            _ => Client::new(addresses(&self.cluster), number),
        }
    }

    /// Creates a client of the store.
    pub fn files(&self) -> Files {
        let client = |minio: &Minio| Client::with_prefix("/", vec![minio.address().to_owned()], 0);
        Files(self.stores.as_ref().map(|(minio, _)| client(minio)))
    }
}

/// Reads and writes files by their URL. All clients on one site use one store, also those of
/// SeaweedFS, whose catalog reads none of their files.
pub struct Files(Option<Client>);

impl Files {
    /// Creates a client of a warehouse in a folder.
    pub fn in_folder() -> Self {
        Self(None)
    }

    pub async fn read(&mut self, url: &str) -> Result<Bytes> {
        match &mut self.0 {
            Some(client) => send(client, "GET", url, Bytes::new()).await,
            None => Ok(std::fs::read(local(url)).with_context(|| format!("read {url}"))?.into()),
        }
    }

    pub async fn write(&mut self, url: &str, content: Bytes) -> Result<()> {
        match &mut self.0 {
            Some(client) => send(client, "PUT", url, content).await.map(drop),
            None => std::fs::write(local(url), content).with_context(|| format!("write {url}")),
        }
    }
}

fn local(url: &str) -> &str {
    url.trim_start_matches("file://")
}

async fn send(client: &mut Client, method: &str, url: &str, content: Bytes) -> Result<Bytes> {
    let (_, key) = url.trim_start_matches("s3://").split_once('/').context("no key")?;
    let answer = client.send(method, &format!("{BUCKET}/{key}"), content).await;
    answer.map_err(|miss| anyhow!("{method} {url}: {miss:?}"))
}
