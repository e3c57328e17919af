//! The Iceberg catalog rustberg, with its state in PostgreSQL.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Result;

use super::postgres::{Postgres, USER};
use crate::lake::http::Client;
use crate::lake::{BUCKET, Minio};
use crate::{Ended, Server, eventually_async, free_ports};

const START_LIMIT: Duration = Duration::from_secs(30);

/// Both running servers.
pub struct Rustberg {
    catalog: Server,
    database: Postgres,
    address: String,
}

impl Rustberg {
    /// Starts PostgreSQL with its default settings, and rustberg without its limit of requests. Its
    /// warehouse is on MinIO, or else in a folder.
    ///
    /// # Errors
    /// If a program is not installed.
    ///
    /// # Panics
    /// If rustberg does not answer within 30 seconds.
    pub async fn start(dir: &Path, minio: Option<&Minio>) -> Result<Self> {
        let database = Postgres::start(&dir.join("postgres"))?;
        let ([http], sql) = (free_ports(), database.port);
        let config = dir.join("rustberg.toml");
        let mut settings = "[rate_limit]\nenabled = false\n[audit]\nsink = \"none\"\n\
                            fail_closed = false\n[storage.properties]\n"
            .to_owned();
        for (name, value) in minio.iter().flat_map(|minio| minio.properties()) {
            writeln!(settings, "{name:?} = {value:?}")?;
        }
        std::fs::write(&config, settings)?;
        let folder = dir.join("warehouse");
        std::fs::create_dir_all(&folder)?;
        let warehouse = match minio {
            Some(_) => format!("s3://{BUCKET}/rustberg"),
            None => format!("file://{}", folder.display()),
        };
        let mut command = Command::new(program()?);
        command.arg("--config").arg(config).args(["--dev", "--no-auth", "--insecure-http"]);
        command.args(["--host", "127.0.0.1", "--port", &http.to_string(), "--log-level", "error"]);
        command.args(["--catalog-url", &format!("postgres://{USER}@127.0.0.1:{sql}/postgres")]);
        command
            .arg("--warehouse")
            .arg(warehouse)
            .envs(minio.iter().flat_map(|minio| minio.environment()));
        // Started again until the database accepts connections.
        let mut started = Self {
            catalog: Server::start(&mut command)?,
            database,
            address: format!("127.0.0.1:{http}"),
        };
        let mut client = started.client();
        eventually_async(START_LIMIT, "rustberg answers", async || {
            if !started.catalog.runs() {
                started.catalog = Server::start(&mut command).ok()?;
            }
            client.call("GET", "/namespaces", None).await.ok()
        })
        .await;
        Ok(started)
    }

    /// Creates a client.
    pub fn client(&self) -> Client {
        Client::with_prefix("/v1", vec![self.address.clone()], 0)
    }

    /// Returns the ids of all processes of both servers.
    pub fn processes(&self) -> Vec<u32> {
        [self.database.processes(), vec![self.catalog.id()]].concat()
    }
}

/// Returns the path of rustberg, which `xtask/setup.sh rustberg` installs.
fn program() -> Result<PathBuf> {
    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    let folder = Ended::of(setup.arg("rustberg"));
    anyhow::ensure!(folder.code == Some(0), "cannot install rustberg: {}", folder.err);
    Ok(Path::new(folder.out.trim()).join("bin/rustberg"))
}
