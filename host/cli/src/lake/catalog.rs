//! Asks a frontend about a catalog.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, ensure};
use clap::Args;
use quorate::documents::{Documents, Stores};
use quorate::proto::client::subscribe_request::Start;
use quorate::proto::client::{ChangeKind, SubscribeRequest};
use quorate::types::{ClusterId, Generation};
use quorate_lake::cutoff::{Protection, Unclear};
use quorate_lake::{Folder, HoldList, Inventory, Place, Role, State, rows};
use quorate_refusal::is_error;
use quorate_wire::errors;
use tokio::time::{Instant, timeout};
use tonic::Response;

use super::files::{Files, location};
use super::remote::{Remote, catalog_refusal, recovery_us};
use super::rest::Rest;
use crate::Exit;
use crate::client::{Client, Connector, Endpoints, call_error, port};
use crate::login::Access;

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
#[derive(Clone)]
pub struct Catalog {
    pub name: String,
    client: Client,
    connector: Connector,
    /// The folder of the catalog.
    pub warehouse: Place,
    pub files: Files,
    pub stores: Stores,
    /// The warehouse as the frontends of this cluster see it.
    documents: Arc<Documents>,
    /// True if each look at the tables also checks the owner of the warehouse.
    pub must_own: bool,
    /// True if the holds have told of a take-over on which nobody has decided.
    pub is_undecided: bool,
    /// The protection that a cleanup follows. Each look at the tables fails if it has grown.
    pub followed: Option<Protection>,
    /// True if the catalog came with too old a release. Only a check accepts that.
    is_too_old: bool,
}

/// The use that a command makes of a catalog.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// It only compares tables and files. A restored backup of any release can be checked.
    Check,
    /// It changes the catalog, or tells which files can go.
    Change,
}

impl Source {
    pub async fn connect(self, purpose: Purpose) -> Result<Catalog, Exit> {
        let Self { catalog: name, endpoints, keys_file } = self;
        let connector = endpoints.connector().await?;
        let mut client = endpoints.reach(&connector).await?;
        let is_too_old = match catalog_refusal(&Remote(client.clone(), TIMEOUT)).await? {
            Some(refusal) if purpose == Purpose::Change => return Err(refusal.into()),
            refusal => refusal.is_some(),
        };

        let (name, warehouse) = warehouse(&client, &name).await?;
        let stores = Stores::of_process(keys_file);
        let (owner, recovery) = owner(&mut client).await?;
        let documents = Documents::new(Arc::new(stores.clone()), owner, 0, CACHE_BYTES)
            .with_recovery(move || recovery);
        let (files, must_own) = (Files::real(stores.clone()), false);
        Ok(Catalog {
            name,
            client,
            connector,
            warehouse,
            files,
            stores,
            documents: Arc::new(documents),
            must_own,
            is_undecided: false,
            followed: None,
            is_too_old,
        })
    }
}

/// Returns the name and the folder of a catalog.
async fn warehouse(client: &Client, name: &str) -> anyhow::Result<(String, Place)> {
    let (inventory, names) = rows::read_tables(&Remote(client.clone(), TIMEOUT)).await?;
    let similar = || names.iter().position(|known| known.eq_ignore_ascii_case(name));
    let at = names.iter().position(|known| known == name).or_else(similar).with_context(|| {
        format!("there is no Iceberg catalog '{name}'; SHOW CATALOGS lists all catalogs")
    })?;
    Ok((names[at].clone(), inventory.warehouses[at].clone()))
}

/// Returns the id and the generation of the cluster, and the recovery that began it.
async fn owner(client: &mut Client) -> anyhow::Result<((ClusterId, Generation), Option<u64>)> {
    // The changes of modules would need the privilege to read all rows.
    let (start, kinds) = (Some(Start::FromNow(true)), vec![ChangeKind::Cluster.into()]);
    let request = SubscribeRequest { start, kinds, ..Default::default() };
    let first = client.call(true, |mut grpc| {
        let request = request.clone();
        async move {
            let stream = grpc.subscribe(request).await?;
            let recovery = recovery_us(&stream);
            stream.into_inner().message().await.map(|first| Response::new((first, recovery)))
        }
    });
    let first = timeout(OWNER_TIMEOUT, first).await.context("the frontend does not answer")?;
    let (first, recovery) = first.map_err(|status| call_error(&status))?;
    let first = first.context("the frontend stops")?;
    Ok(((ClusterId(first.cluster_id), Generation(first.generation)), recovery))
}

impl quorate_lake::Catalog for Catalog {
    async fn look(&mut self) -> anyhow::Result<Inventory> {
        if self.must_own {
            self.check_owner().await?;
        }
        if self.is_too_old {
            return Ok(rows::read_tables(&self.statements()).await?.0);
        }

        let (mut inventory, _) = rows::read(&Remote(self.client.clone(), TIMEOUT)).await?;
        let Some(followed) = &self.followed else { return Ok(inventory) };
        ensure!(
            !self.protection().await?.has_grown(followed),
            "the catalog has begun to keep more files, so the cleanup has stopped; repeat the command"
        );
        // As in the folder of a staged table, a writer may need any file there.
        inventory.folders.extend(followed.unclear.iter().cloned().map(
            |Unclear { owner, place }| Folder {
                owner,
                state: State::Staged,
                role: Role::Further,
                place,
            },
        ));
        Ok(inventory)
    }

    async fn holds(&mut self) -> anyhow::Result<HoldList> {
        let holds = match rows::holds(&self.statements()).await {
            Err(error) if self.is_too_old && is_error(&error, errors::UNKNOWN_TABLE) => {
                HoldList::default()
            }
            holds => holds?,
        };
        self.is_undecided = holds.is_taken_over(&self.warehouse);
        Ok(holds)
    }

    async fn moments(&mut self) -> anyhow::Result<quorate_lake::KeptMoments> {
        rows::moments(&self.statements(), &self.name).await
    }
}

impl Catalog {
    /// Returns another catalog of the cluster, with the same login.
    pub async fn other(&self, name: &str) -> anyhow::Result<Self> {
        let (name, warehouse) = warehouse(&self.client, name).await?;
        Ok(Self { name, warehouse, ..self.clone() })
    }

    pub async fn protection(&self) -> anyhow::Result<Protection> {
        let protection = Protection::read(&self.statements(), &self.name, &self.warehouse).await;
        protection.context("cannot ask the catalog for its minimum age of files")
    }

    pub fn statements(&self) -> Remote {
        Remote(self.client.clone(), TIMEOUT)
    }

    /// Checks that the warehouse belongs to this cluster and generation.
    pub async fn check_owner(&self) -> anyhow::Result<()> {
        let deadline = Instant::now() + OWNER_TIMEOUT;
        let checked = self.documents.check_owner(&location(&self.warehouse)?, deadline).await;
        checked.map_err(|failure| anyhow!(failure.message))
    }

    /// Returns the advice for a take-over on which nobody has decided.
    pub fn after_take_over(&self) -> String {
        format!(
            "the warehouse was taken over, so the files of commits and tables that the catalog \
             lacks are kept. When you have registered those that you want, run RELEASE WAREHOUSE {}",
            quorate_sql::quote_string(self.warehouse.as_str())
        )
    }

    /// Connects to the port for Iceberg's clients.
    pub async fn rest(&self) -> anyhow::Result<Rest> {
        rest(&self.connector, self.client.clone(), &self.name).await
    }
}

/// Connects to the port for Iceberg's clients of the frontend that `client` uses.
pub async fn rest(connector: &Connector, client: Client, catalog: &str) -> anyhow::Result<Rest> {
    let frontends = Frontends { connector: connector.clone(), client };
    let (url, access) = frontends.rest_url().await?;
    Ok(Rest::connect(&url, catalog, &access).await?.following(frontends))
}

/// The frontends of a cluster, of which one is in use.
pub struct Frontends {
    connector: Connector,
    client: Client,
}

impl Frontends {
    /// Returns the URL for Iceberg's clients, and the access there. The question moves the client
    /// on if its frontend has failed.
    pub async fn rest_url(&self) -> anyhow::Result<(String, Access)> {
        let mut client = self.client.clone();
        let port = port(&mut client, "rest_port", TIMEOUT).await?.with_context(|| {
            format!("{} has no port for Iceberg: set rest_port in its fe.conf", client.address())
        })?;
        self.connector.http(client.address(), port)
    }
}
