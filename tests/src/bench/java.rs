//! Iceberg's REST fixture and Nessie: catalogs in Java, each with its state in PostgreSQL.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::postgres::{Postgres, USER};
use crate::lake::http::Client;
use crate::lake::{BUCKET, Minio};
use crate::{Ended, Server, eventually_async, free_ports};

const START_LIMIT: Duration = Duration::from_secs(180);
/// Time for an answer. A cold JVM is slow, and Nessie tries a commit for five seconds.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
/// Number of times that a client sends a request which Nessie answers with 409. All its commits go
/// to one branch, so writers of different tables compete.
const NESSIE_ATTEMPTS: usize = 20;

/// A running catalog with its database.
pub struct JavaCatalog {
    catalog: Server,
    database: Postgres,
    address: String,
    /// The beginning of all paths.
    prefix: &'static str,
    attempts: usize,
}

impl JavaCatalog {
    /// Starts the fixture with its warehouse on MinIO, or else in a folder.
    ///
    /// # Errors
    /// If it cannot be installed.
    pub async fn fixture(dir: &Path, minio: Option<&Minio>) -> Result<Self> {
        let (installed, database) = (installed()?, Postgres::start(&dir.join("postgres"))?);
        let ([port], libraries) = (free_ports(), installed.join("fixture"));
        let mut command = java(&installed, minio);
        command.arg("-cp").arg(format!("{0}:{0}/*", libraries.display()));
        command.args(["org.apache.iceberg.rest.Fixture", &port.to_string()]);
        command.args([format!("uri={}", jdbc(&database)), format!("jdbc.user={USER}")]);
        command.args(["jdbc.schema-version=V1", "clients=16"]);
        let (files, warehouse) = match minio {
            Some(_) => ("aws.s3.S3FileIO", format!("s3://{BUCKET}/fixture")),
            None => ("rest.Fixture$Folder", dir.join("warehouse").display().to_string()),
        };
        command.arg(format!("io-impl=org.apache.iceberg.{files}"));
        command.arg(format!("warehouse={warehouse}"));
        let properties = minio.iter().flat_map(|minio| minio.properties());
        command.args(properties.map(|(name, value)| format!("{name}={value}")));
        let (catalog, address) = (Server::start(&mut command)?, format!("127.0.0.1:{port}"));
        Ok(Self { catalog, database, address, prefix: "/v1", attempts: 1 }.ready(command).await)
    }

    /// Starts Nessie, which has no warehouses in folders.
    ///
    /// # Errors
    /// If it cannot be installed.
    pub async fn nessie(dir: &Path, minio: &Minio) -> Result<Self> {
        let (installed, database) = (installed()?, Postgres::start(&dir.join("postgres"))?);
        let [port, management] = free_ports();
        let properties = minio.properties();
        let property = |name: &str| {
            let found = properties.iter().find(|property| property.0 == name);
            found.map_or("", |property| property.1.as_str())
        };
        let store = "nessie.catalog.service.s3.default-options";
        let mut command = java(&installed, Some(minio));
        let settings = [
            "quarkus.http.host=127.0.0.1".to_owned(),
            format!("quarkus.http.port={port}"),
            "quarkus.management.host=127.0.0.1".to_owned(),
            format!("quarkus.management.port={management}"),
            "quarkus.otel.sdk.disabled=true".to_owned(),
            "quarkus.http.access-log.enabled=false".to_owned(),
            "nessie.version.store.type=JDBC2".to_owned(),
            "nessie.version.store.persist.jdbc.datasource=postgresql".to_owned(),
            format!("quarkus.datasource.postgresql.jdbc.url={}", jdbc(&database)),
            format!("quarkus.datasource.postgresql.username={USER}"),
            "nessie.catalog.default-warehouse=bench".to_owned(),
            format!("nessie.catalog.warehouses.bench.location=s3://{BUCKET}/nessie"),
            format!("{store}.endpoint={}", property("s3.endpoint")),
            format!("{store}.region={}", property("s3.region")),
            format!("{store}.path-style-access=true"),
            format!("{store}.auth-type=STATIC"),
            format!("{store}.access-key=urn:nessie-secret:quarkus:bench.key"),
            format!("bench.key.name={}", property("s3.access-key-id")),
            format!("bench.key.secret={}", property("s3.secret-access-key")),
        ];
        command.args(settings.map(|setting| format!("-D{setting}")));
        command.arg("-jar").arg(installed.join("nessie.jar")).current_dir(dir);
        let (catalog, address) = (Server::start(&mut command)?, format!("127.0.0.1:{port}"));
        let (prefix, attempts) = ("/iceberg/v1/main", NESSIE_ATTEMPTS);
        Ok(Self { catalog, database, address, prefix, attempts }.ready(command).await)
    }

    /// Waits for the first answer. Starts the catalog again until the database accepts connections.
    async fn ready(mut self, mut command: Command) -> Self {
        let mut client = self.client();
        eventually_async(START_LIMIT, "the catalog in Java answers", async || {
            if !self.catalog.runs() {
                self.catalog = Server::start(&mut command).ok()?;
            }
            client.call("GET", "/namespaces", None).await.ok()
        })
        .await;
        self
    }

    /// Creates a client.
    pub fn client(&self) -> Client {
        let client = Client::with_prefix(self.prefix, vec![self.address.clone()], 0);
        client.with_timeout(ANSWER_TIMEOUT).with_attempts(self.attempts)
    }

    /// Returns the ids of all processes of the catalog and of its database.
    pub fn processes(&self) -> Vec<u32> {
        [self.database.processes(), vec![self.catalog.id()]].concat()
    }
}

/// Returns the folder that `xtask/setup.sh rivals` fills.
fn installed() -> Result<PathBuf> {
    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    let folder = Ended::of(setup.arg("rivals"));
    ensure!(folder.code == Some(0), "cannot install the catalogs in Java: {}", folder.err);
    Ok(folder.out.trim().into())
}

/// Returns a JVM with its default compilers and collector. It knows no other keys than MinIO's.
fn java(installed: &Path, minio: Option<&Minio>) -> Command {
    let mut command = Command::new(installed.join("java"));
    command.arg("-Xmx2g").env_clear().env("AWS_EC2_METADATA_DISABLED", "true");
    command.envs(minio.iter().flat_map(|minio| minio.environment()));
    command
}

fn jdbc(database: &Postgres) -> String {
    format!("jdbc:postgresql://127.0.0.1:{}/postgres", database.port)
}
