//! Statements about tables over the MySQL port, as most clients of the catalog send them.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use quorate::mysql::client::{Connection, Login};
use tokio::time::timeout;

use super::site::{Site, TIMEOUT};
use super::{Workload, Writes};
use crate::Exit;
use crate::client::port;
use crate::load;

/// Time limit for a connection with its login.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The table that all clients read.
const READ: &str = "read";
const COLUMNS: &str = "(id BIGINT NOT NULL, day DATE NOT NULL, total DECIMAL(10, 2)) \
                       DUPLICATE KEY(id) DISTRIBUTED BY HASH(id) BUCKETS 4";

pub struct Ddl<'a> {
    site: &'a Site,
    writes: Writes,
    /// True if the database may exist.
    is_begun: bool,
}

/// The MySQL port of a frontend.
struct Entrance {
    host: String,
    port: u16,
    login: Login,
}

/// A client with a connection and tables of its own.
pub struct DdlClient {
    entrances: Arc<[Entrance]>,
    /// The position of the frontend for the next connection.
    at: usize,
    connection: Option<Connection>,
    writes: Writes,
    database: String,
    number: usize,
    /// The number of tables that this client has created.
    count: u64,
    /// True if the last of these tables exists.
    exists: bool,
}

impl<'a> Ddl<'a> {
    pub fn new(site: &'a Site, writes: Writes) -> Self {
        Self { site, writes, is_begun: false }
    }

    async fn entrance(&self, address: &str) -> Result<Entrance, Exit> {
        let connector = &self.site.connector;
        let mut client = connector.connect(address).await?;
        let port = port(&mut client, "query_port", TIMEOUT).await?;
        let port = port.with_context(|| format!("{address} has no port for MySQL clients"))?;
        let (host, login) = connector.mysql(address, &mut client).await?;
        Ok(Entrance { host, port, login })
    }
}

impl Workload for Ddl<'_> {
    type Client = DdlClient;

    async fn prepare(&mut self, count: usize) -> Result<Vec<DdlClient>, Exit> {
        self.site.require("catalog").await?;
        let mut entrances = Vec::new();
        for address in self.site.addresses() {
            entrances.push(self.entrance(address).await?);
        }
        let entrances: Arc<[Entrance]> = entrances.into();
        self.is_begun = true;
        let database = &self.site.name;
        self.site.execute([format!("CREATE DATABASE {database}")]).await?;
        self.site.execute([format!("CREATE TABLE {database}.`{READ}` {COLUMNS}")]).await?;
        let client = |number| DdlClient {
            entrances: Arc::clone(&entrances),
            at: number % entrances.len(),
            connection: None,
            writes: self.writes,
            database: database.clone(),
            number,
            count: 0,
            exists: false,
        };
        Ok((0..count).map(client).collect())
    }

    async fn remove(&self) -> anyhow::Result<()> {
        if !self.is_begun {
            return Ok(());
        }
        self.site.execute([format!("DROP DATABASE IF EXISTS {} FORCE", self.site.name)]).await
    }
}

impl load::Client for DdlClient {
    async fn request(&mut self, _: u64) -> anyhow::Result<()> {
        let Self { database, number, .. } = &*self;
        if !self.writes.decide() {
            let statement = format!("DESC {database}.`{READ}`");
            return self.run(&statement).await;
        }
        let creates = !self.exists;
        let statement = match creates {
            true => format!("CREATE TABLE {database}.t{number}_{} {COLUMNS}", self.count + 1),
            false => format!("DROP TABLE {database}.t{number}_{} FORCE", self.count),
        };
        // After an error, the table may exist or not. The next one has another name.
        self.count += u64::from(creates);
        self.exists = false;
        self.run(&statement).await?;
        self.exists = creates;
        Ok(())
    }
}

impl DdlClient {
    /// Runs a statement. After an error, the next one goes to the next frontend.
    async fn run(&mut self, statement: &str) -> anyhow::Result<()> {
        let next = (self.at + 1) % self.entrances.len();
        let at = std::mem::replace(&mut self.at, next);
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.entrances[at].connect().await?,
        };
        connection.run(statement).await?;
        (self.connection, self.at) = (Some(connection), at);
        Ok(())
    }
}

impl Entrance {
    async fn connect(&self) -> anyhow::Result<Connection> {
        let Self { host, port, login } = self;
        let connecting = Connection::connect((host.as_str(), *port), login);
        let connected = timeout(CONNECT_TIMEOUT, connecting).await;
        let wrong = || format!("cannot connect to {host}:{port}");
        connected.map_err(anyhow::Error::from).flatten().with_context(wrong)
    }
}
