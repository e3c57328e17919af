//! Certificates for frontends and clients, made as an operator makes them.

use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_cli::tls;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::client::Resumption;

use crate::{Ended, Frontend, run_program};

/// The host of all frontends that [`Ca::secure`] prepares.
const HOST: &str = "127.0.0.1";
/// The file with the certificate of the CA.
const FILE: &str = "ca.crt";

/// The folder with a CA and the certificates that it has issued.
pub struct Ca(PathBuf);

impl Ca {
    /// Makes a CA in the folder `certs` of `dir`.
    ///
    /// # Panics
    /// If there is one already.
    pub fn new(dir: &Path) -> Self {
        let made = Self(dir.join("certs"));
        made.run("create-ca", &[]);
        made
    }

    /// Runs a command of `quorate cert` with the folder of this CA.
    ///
    /// # Panics
    /// If the command fails.
    pub fn run(&self, verb: &str, arguments: &[&str]) {
        let folder = self.0.to_str().expect("the path is text");
        run_program([&["cert", verb, "--dir", folder][..], arguments].concat()).expect(0, &[]);
    }

    /// Returns the `tls_dir` of a frontend at this host. The first call makes it.
    ///
    /// # Panics
    /// If it cannot be made.
    pub fn node(&self, host: &str) -> PathBuf {
        let folder = self.0.join(host);
        if !folder.exists() {
            self.run("create-node", &[host]);
        }
        folder
    }

    /// Gives a frontend a certificate and this mode of TLS (`off`, `prefer` or `require`) for its
    /// next starts. Its MySQL clients use TLS from now on.
    ///
    /// # Panics
    /// If the certificate cannot be made.
    pub fn secure(&self, frontend: &mut Frontend, mode: &str) {
        frontend.configure("tls_dir", self.node(HOST).display());
        frontend.configure("tls", mode);
        frontend.client_arguments = self.for_mariadb();
    }

    /// Returns the path of the CA's certificate.
    pub fn file(&self) -> String {
        self.0.join(FILE).display().to_string()
    }

    /// Returns the arguments with which the `mariadb` client uses TLS.
    pub fn for_mariadb(&self) -> Vec<String> {
        vec![format!("--ssl-ca={}", self.file()), "--ssl-verify-server-cert".to_owned()]
    }

    /// Returns the TLS settings of clients in Rust. Each of their connections begins with a whole
    /// handshake, as that of a new program.
    ///
    /// # Panics
    /// If the certificate of the CA cannot be read.
    pub fn for_clients(&self) -> ClientConfig {
        let config = tls::config(Some(&self.0.join(FILE)), None);
        let mut config = config.expect("the CA has a certificate");
        config.resumption = Resumption::disabled();
        config
    }

    /// Gets a URL with `curl`.
    ///
    /// # Panics
    /// If `curl` is not installed.
    pub fn get(&self, url: &str) -> Ended {
        let mut curl = Command::new("curl");
        Ended::of(curl.args(["-sS", "--max-time", "10", "--cacert", &self.file(), url]))
    }
}
