//! The Iceberg catalog rustberg, with its state in PostgreSQL.

use std::fmt::Write;
use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::lake::http::Client;
use crate::lake::{BUCKET, Minio};
use crate::{Ended, Server, eventually_async, free_ports};

const START_LIMIT: Duration = Duration::from_secs(30);
/// The user that runs PostgreSQL, which refuses to run as root.
const USER: &str = "postgres";

/// Both running servers.
pub struct Rustberg {
    catalog: Server,
    database: Server,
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
        let [sql, http] = free_ports();
        let database = postgres(&dir.join("postgres"), sql)?;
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
        let database = self.database.id();
        let children = format!("/proc/{database}/task/{database}/children");
        let children = std::fs::read_to_string(children).unwrap_or_default();
        let children = children.split_whitespace().filter_map(|id| id.parse().ok());
        children.chain([self.catalog.id(), database]).collect()
    }
}

/// Returns the path of rustberg, which `xtask/setup.sh rustberg` installs.
fn program() -> Result<PathBuf> {
    let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
    let folder = Ended::of(setup.arg("rustberg"));
    anyhow::ensure!(folder.code == Some(0), "cannot install rustberg: {}", folder.err);
    Ok(Path::new(folder.out.trim()).join("bin/rustberg"))
}

/// Creates a database and starts its server.
fn postgres(folder: &Path, port: u16) -> Result<Server> {
    let versions = std::fs::read_dir("/usr/lib/postgresql").context("PostgreSQL is installed")?;
    let newest = versions.flatten().map(|version| version.path()).max();
    let bin = newest.context("PostgreSQL has a version")?.join("bin");
    std::fs::create_dir_all(folder)?;
    let is_root = rustix::process::getuid().is_root();
    if is_root {
        let id = Ended::of(Command::new("id").args(["-u", USER])).expect(0, &[]);
        chown(folder, Some(id.trim().parse()?), None)?;
        // Its user must reach the folder.
        for above in folder.ancestors().skip(1).take(2) {
            std::fs::set_permissions(above, PermissionsExt::from_mode(0o755))?;
        }
    }
    let command = |name: &str| {
        let program = bin.join(name);
        let mut command = Command::new(if is_root { Path::new("setpriv") } else { &program });
        if is_root {
            command.args(["--reuid", USER, "--regid", USER, "--clear-groups", "--"]).arg(&program);
        }
        command.arg("-D").arg(folder).current_dir("/");
        command
    };
    let create = ["--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C"];
    let created = Ended::of(command("initdb").args(create));
    anyhow::ensure!(created.code == Some(0), "cannot create a database: {}", created.err);
    let mut server = command("postgres");
    server.args(["-p", &port.to_string(), "-h", "127.0.0.1", "-c", "unix_socket_directories="]);
    Ok(Server::start(&mut server)?)
}
