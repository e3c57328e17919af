//! A store, and the catalogs that keep their tables in it.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::{Context, Result, anyhow};
use bytes::Bytes;

use super::{FRONTENDS, NAMESPACE};
use crate::bench::java::JavaCatalog;
use crate::lake::appender::create_namespace;
use crate::lake::http::{Client, Miss};
use crate::lake::{self, BUCKET, Minio, Python, Rows, addresses};
use crate::{Cluster, Frontend};

/// Number of times that a request is sent to a store that does not answer it. A store may close an
/// idle connection just when a request begins.
const STORE_ATTEMPTS: usize = 3;

/// A catalog that runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Server {
    Quorate,
    /// Quorate with one frontend.
    Single,
    Fixture,
    Nessie,
}

impl Server {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Quorate => "quorate",
            Self::Single => "one frontend",
            Self::Fixture => "fixture",
            Self::Nessie => "nessie",
        }
    }
}

/// The place of the warehouses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Store {
    Folder,
    Minio,
}

/// A catalog beside the cluster of three frontends.
enum Other {
    Single(Cluster),
    Java(JavaCatalog),
}

/// All servers for one store.
pub struct Site {
    pub cluster: Cluster,
    /// The other catalogs, in the order of `servers`.
    others: Vec<Other>,
    servers: &'static [Server],
    minio: Option<Minio>,
    pub rows: Arc<Rows>,
    pub dir: PathBuf,
}

impl Site {
    /// Starts these catalogs, each with the namespace. The first one must be Quorate.
    pub async fn start(dir: PathBuf, store: Store, servers: &'static [Server]) -> Result<Self> {
        eprintln!("starting {servers:?} in {}; a missing one is installed first", dir.display());
        let python = Python::new();
        let rows = Arc::new(Rows::prepare(&python, &dir.join("rows"), 1));
        let minio = (store == Store::Minio).then(|| Minio::start(&python, &dir.join("store")));
        minio.iter().for_each(|minio| minio.open_to_all(&python));
        let prepare = |_, frontend: &mut Frontend| {
            for (name, value) in minio.iter().flat_map(Minio::environment) {
                frontend.set_environment(&name, &value);
            }
        };
        let quorate = |name: &str, frontends| {
            let start = || Cluster::start_prepared(&dir.join(name), frontends, None, prepare);
            let cluster = tokio::task::block_in_place(start);
            match store {
                Store::Folder => lake::create(&cluster, &dir.join(format!("{name}-warehouse"))),
                Store::Minio => lake::create_at(&cluster, &format!("s3://{BUCKET}/{name}")),
            }
            cluster
        };
        let (cluster, mut others) = (quorate("quorate", FRONTENDS), Vec::new());
        for server in &servers[1..] {
            let (dir, minio) = (dir.join(server.name()), minio.as_ref());
            others.push(match server {
                Server::Quorate => unreachable!("the cluster comes first"),
                Server::Single => Other::Single(quorate("single", 1)),
                Server::Fixture => Other::Java(JavaCatalog::fixture(&dir, minio).await?),
                Server::Nessie => {
                    let minio = minio.context("Nessie needs a bucket")?;
                    Other::Java(JavaCatalog::nessie(&dir, minio).await?)
                }
            });
        }
        let site = Self { cluster, others, servers, minio, rows, dir };
        for server in site.servers() {
            create_namespace(&mut site.client(*server, 0), NAMESPACE).await?;
        }
        Ok(site)
    }

    /// Returns the name of the store.
    pub fn name(&self) -> &'static str {
        if self.minio.is_some() { "MinIO" } else { "local" }
    }

    /// Returns the catalogs, Quorate first.
    pub fn servers(&self) -> &'static [Server] {
        self.servers
    }

    /// Creates the client of a catalog with this number.
    pub fn client(&self, server: Server, number: usize) -> Client {
        match self.other(server) {
            None => Client::new(addresses(&self.cluster), number),
            Some(Other::Single(cluster)) => Client::new(addresses(cluster), number),
            Some(Other::Java(catalog)) => catalog.client(),
        }
    }

    /// Returns the ids of the processes of a catalog.
    pub fn processes(&self, server: Server) -> Vec<u32> {
        match self.other(server) {
            None => self.cluster.processes(),
            Some(Other::Single(cluster)) => cluster.processes(),
            Some(Other::Java(catalog)) => catalog.processes(),
        }
    }

    /// Returns a running catalog, or `None` for the cluster.
    fn other(&self, server: Server) -> Option<&Other> {
        let at = self.servers.iter().position(|started| *started == server);
        Some(&self.others[at.expect("the catalog was started").checked_sub(1)?])
    }

    /// Creates a client of the store.
    pub fn files(&self) -> Files {
        Files::at(self.minio.as_ref().map(Minio::address))
    }
}

/// Writes files by their URL. All clients on one site use one store.
pub struct Files(Option<Client>);

impl Files {
    fn at(minio: Option<&str>) -> Self {
        Self(minio.map(|address| Client::with_prefix("/", vec![address.to_owned()], 0)))
    }

    pub async fn write(&mut self, url: &str, content: Bytes) -> Result<()> {
        match &mut self.0 {
            Some(client) => put(client, url, content).await,
            None => std::fs::write(local(url), content).with_context(|| format!("write {url}")),
        }
    }
}

fn local(url: &str) -> &str {
    url.trim_start_matches("file://")
}

/// Writes a whole object, so a repetition does no harm.
async fn put(client: &mut Client, url: &str, content: Bytes) -> Result<()> {
    let (_, key) = url.trim_start_matches("s3://").split_once('/').context("no key")?;
    let path = format!("{BUCKET}/{key}");
    let mut answer = client.send("PUT", &path, content.clone()).await;
    for _ in 1..STORE_ATTEMPTS {
        let Err(Miss::Unknown(reason) | Miss::Unavailable(reason)) = &answer else { break };
        eprintln!("repeating PUT {url}: {reason}");
        answer = client.send("PUT", &path, content.clone()).await;
    }
    answer.map(drop).map_err(|miss| anyhow!("PUT {url}: {miss:?}"))
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    /// Starts a store that closes its first connections without an answer. Returns its address.
    async fn store_that_closes(connections: usize) -> Result<String> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?.to_string();
        tokio::spawn(async move {
            for number in 0..=connections {
                let (mut stream, _) = listener.accept().await?;
                let mut lines = BufReader::new(&mut stream).lines();
                while lines.next_line().await?.is_some_and(|line| !line.is_empty()) {}
                if number == connections {
                    stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await?;
                }
            }
            anyhow::Ok(())
        });
        Ok(address)
    }

    #[tokio::test]
    async fn a_request_is_repeated_a_few_times_if_the_store_closes_the_connection() -> Result<()> {
        let address = store_that_closes(1).await?;
        assert!(Files::at(Some(&address)).write("s3://bucket/file", Bytes::new()).await.is_ok());

        let address = store_that_closes(STORE_ATTEMPTS).await?;
        assert!(Files::at(Some(&address)).write("s3://bucket/file", Bytes::new()).await.is_err());
        Ok(())
    }
}
