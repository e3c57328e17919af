//! The frontends of a measurement, and the place that it uses there.

use std::time::Duration;

use anyhow::anyhow;
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::client::{Client, Connector, Endpoints, execute, rows};
use crate::{Exit, table};

/// Time limit for one statement outside of the measurement.
pub const TIMEOUT: Duration = Duration::from_secs(60);
/// Number of requests outside of the measurement that wait for an answer at the same time.
pub const PARALLEL: usize = 64;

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
        let connector = endpoints.login.connector().await?;
        let name = format!("bench_{:08x}", rand::random::<u32>());
        Ok(Self { endpoints: endpoints.clone(), addresses, connector, name })
    }

    /// Returns the gRPC addresses of the frontends.
    pub fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Connects to the first frontend that answers.
    pub async fn client(&self) -> Result<Client, Exit> {
        self.endpoints.reach(&self.connector).await.map(|(client, _)| client)
    }

    /// Fails if another module is active than the one that knows the requests.
    pub async fn require(&self, module: &str) -> Result<(), Exit> {
        let found = rows(&mut self.client().await?, "SHOW MODULES", TIMEOUT).await?;
        let active = found.rows.iter().find(|row| {
            let state = table::cell(&found, row, "State");
            matches!(state.as_deref(), Some("ACTIVE" | "MIGRATING"))
        });
        let active = active.and_then(|row| table::cell(&found, row, "Name"));
        if active.as_deref() == Some(module) {
            return Ok(());
        }
        let active = active.as_deref().unwrap_or("none");
        Err(Exit::usage(anyhow!(
            "this workload needs the module {module}, and the active module is {active}: choose \
             another --workload, or a cluster with that module"
        )))
    }

    /// Runs statements at any frontend. Some of them run at the same time.
    pub async fn execute(&self, all: impl IntoIterator<Item = String>) -> anyhow::Result<()> {
        let client = self.client().await.map_err(|exit| exit.error)?;
        let running = all.into_iter().map(|statement| {
            let mut client = client.clone();
            async move { execute(&mut client, &statement, TIMEOUT).await.map(drop) }
        });
        stream::iter(running).buffer_unordered(PARALLEL).try_collect().await
    }
}
