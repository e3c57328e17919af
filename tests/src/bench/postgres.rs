//! PostgreSQL, in which other catalogs keep their state.

use std::os::unix::fs::{PermissionsExt, chown};
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};

use crate::{Ended, Server, free_ports};

/// The user of the database. It also runs PostgreSQL, which refuses to run as root.
pub const USER: &str = "postgres";

/// A running server, which may not accept connections yet.
pub struct Postgres {
    server: Server,
    /// Its port at 127.0.0.1.
    pub port: u16,
}

impl Postgres {
    /// Creates a database in a folder, and starts its server with the default settings.
    ///
    /// # Errors
    /// If PostgreSQL is not installed.
    pub fn start(folder: &Path) -> Result<Self> {
        let [port] = free_ports();
        let versions =
            std::fs::read_dir("/usr/lib/postgresql").context("PostgreSQL is installed")?;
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
                command
                    .args(["--reuid", USER, "--regid", USER, "--clear-groups", "--"])
                    .arg(&program);
            }
            command.arg("-D").arg(folder).current_dir("/");
            command
        };
        let create = ["--auth=trust", "--username=postgres", "--encoding=UTF8", "--locale=C"];
        let created = Ended::of(command("initdb").args(create));
        anyhow::ensure!(created.code == Some(0), "cannot create a database: {}", created.err);
        let mut server = command("postgres");
        server.args(["-p", &port.to_string(), "-h", "127.0.0.1", "-c", "unix_socket_directories="]);
        Ok(Self { server: Server::start(&mut server)?, port })
    }

    /// Returns the ids of all its processes.
    pub fn processes(&self) -> Vec<u32> {
        let server = self.server.id();
        let children = format!("/proc/{server}/task/{server}/children");
        let children = std::fs::read_to_string(children).unwrap_or_default();
        children.split_whitespace().filter_map(|id| id.parse().ok()).chain([server]).collect()
    }
}
