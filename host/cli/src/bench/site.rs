//! The frontends of a measurement, and the place that it uses there.

use std::time::Duration;

use anyhow::anyhow;
use futures_util::{StreamExt, TryStreamExt, stream};
use quorate::proto::client::Consistency;

use crate::client::{Client, Connector, DEFAULT_MODULE, Endpoints, execute_in, rows};
use crate::{Exit, table};

/// Time limit for one statement outside of the measurement.
pub const TIMEOUT: Duration = Duration::from_secs(60);
/// Number of requests outside of the measurement that wait for an answer at the same time.
pub const PARALLEL: usize = 64;
/// Number of gRPC clients that share a connection, and with --stream a stream.
const CLIENTS_PER_CONNECTION: usize = 8;

pub struct Site {
    endpoints: Endpoints,
    addresses: Vec<String>,
    pub connector: Connector,
    /// The name of the database, namespace or range of keys of this run.
    pub name: String,
}

impl Site {
    /// Reads the login. Connects to nothing yet.
    pub async fn open(endpoints: &Endpoints) -> Result<Self, Exit> {
        let addresses = endpoints.listed()?;
        let connector = endpoints.connector().await?;
        let name = format!("bench_{:08x}", rand::random::<u32>());
        Ok(Self { endpoints: endpoints.clone(), addresses, connector, name })
    }

    /// Returns the gRPC addresses of the frontends.
    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Returns the address of each gRPC connection that this number of clients needs. Each frontend
    /// gets at least one, so that a client can turn to another frontend.
    pub fn connection_addresses(&self, clients: usize) -> impl Iterator<Item = &String> {
        let count = clients.div_ceil(CLIENTS_PER_CONNECTION).max(self.addresses.len());
        self.addresses.iter().cycle().take(count)
    }

    /// Connects to the first frontend that answers.
    pub async fn client(&self) -> Result<Client, Exit> {
        self.endpoints.reach(&self.connector).await
    }

    /// Fails unless the module that knows the requests is active, by default or beside another.
    pub async fn require(&self, module: &str) -> Result<(), Exit> {
        let found = rows(&mut self.client().await?, "SHOW MODULES", TIMEOUT).await?;
        let active = found.rows.iter().filter(|row| {
            let state = table::cell(&found, row, "State");
            matches!(state.as_deref(), Some("ACTIVE" | "MIGRATING"))
        });
        let active: Vec<_> = active.filter_map(|row| table::cell(&found, row, "Name")).collect();
        if active.iter().any(|name| name == module) {
            return Ok(());
        }
        let active = if active.is_empty() { "none".to_owned() } else { active.join(", ") };
        Err(Exit::usage(anyhow!(
            "this workload needs the module {module}, and the active modules are: {active}. \
             Choose another --workload, or a cluster with that module"
        )))
    }

    /// Runs statements at any frontend. Some of them run at the same time.
    pub async fn execute(&self, all: impl IntoIterator<Item = String>) -> anyhow::Result<()> {
        self.execute_in(DEFAULT_MODULE, all).await
    }

    /// Works like [`execute`](Self::execute), for statements of the module with this name.
    pub async fn execute_in(
        &self,
        module: &str,
        all: impl IntoIterator<Item = String>,
    ) -> anyhow::Result<()> {
        let client = self.client().await.map_err(|exit| exit.error)?;
        let running = all.into_iter().map(|statement| {
            let mut client = client.clone();
            async move {
                let consistency = Consistency::Session;
                execute_in(&mut client, module, &statement, consistency, TIMEOUT).await.map(drop)
            }
        });
        stream::iter(running).buffer_unordered(PARALLEL).try_collect().await
    }
}
