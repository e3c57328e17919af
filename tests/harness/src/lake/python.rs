//! Python with PyIceberg and DuckDB.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::addresses;
use crate::{Ca, Cluster, Ended, Frontend};

/// The Python environment of `xtask/setup.sh lake`, and the scripts in `tests/lake`.
pub struct Python {
    folder: PathBuf,
    environment: Vec<(String, String)>,
}

impl Python {
    /// Installs the environment if it is missing.
    ///
    /// # Panics
    /// If it cannot be installed.
    pub fn new() -> Self {
        let mut setup = Command::new(xtask::workspace().join("xtask/setup.sh"));
        let folder = Ended::of(setup.arg("lake")).expect(0, &[]);
        Self { folder: folder.trim().into(), environment: Vec::new() }
    }

    /// Installs the environment if it is missing. The scripts use the frontends of this cluster.
    ///
    /// # Panics
    /// If the environment cannot be installed.
    pub fn of(cluster: &Cluster) -> Self {
        let urls = addresses(cluster).into_iter().map(|address| format!("http://{address}"));
        let urls = urls.collect::<Vec<_>>().join(",");
        Self { environment: vec![("QUORATE_CATALOGS".to_owned(), urls)], ..Self::new() }
    }

    /// Installs the environment if it is missing. The scripts use only this frontend, with TLS and
    /// the login of this user. Neither the name nor the password may contain a colon.
    ///
    /// # Panics
    /// If the environment cannot be installed.
    pub fn secure(frontend: &Frontend, ca: &Ca, (user, password): (&str, &str)) -> Self {
        let url = format!("https://127.0.0.1:{}", frontend.rest_port());
        let environment = [
            // The scripts work with three frontends.
            ("QUORATE_CATALOGS", [url.as_str(); 3].join(",")),
            ("PYICEBERG_CATALOG__LAKE__CREDENTIAL", format!("{user}:{password}")),
            ("REQUESTS_CA_BUNDLE", ca.file()),
        ];
        let environment = environment.map(|(name, value)| (name.to_owned(), value)).to_vec();
        Self { environment, ..Self::new() }
    }

    /// Adds environment variables, such as address and keys of an object store for the tables.
    #[must_use]
    pub fn with(mut self, environment: Vec<(String, String)>) -> Self {
        self.environment.extend(environment);
        self
    }

    /// Returns the folder with the environment.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Returns the command for a program of the environment, such as `python`, in `tests/lake`.
    pub fn program(&self, name: &str) -> Command {
        let mut command = self.prepare(Command::new(self.folder.join("bin").join(name)));
        command.current_dir(xtask::workspace().join("tests/lake"));
        command
    }

    /// Sets the variables with which a command can run programs of the environment.
    pub fn prepare(&self, mut command: Command) -> Command {
        command.env("HOME", self.folder.join("home")).env("PYTHONDONTWRITEBYTECODE", "1");
        // Requests to this machine must not go to a proxy.
        command.env("no_proxy", "*").envs(self.environment.iter().cloned());
        command
    }

    /// Runs a script with these arguments and returns its output.
    ///
    /// # Panics
    /// If the script fails.
    #[track_caller]
    pub fn run(&self, script: &str, arguments: &[&str]) -> String {
        Ended::of(self.program("python").arg(script).args(arguments)).expect(0, &[])
    }
}

impl Default for Python {
    fn default() -> Self {
        Self::new()
    }
}
