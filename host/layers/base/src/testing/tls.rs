//! Certificates for tests of the ports.

use std::fs;
use std::sync::Arc;

use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use tempfile::TempDir;
use tokio_rustls::TlsConnector;

use super::settings;
use crate::config::{Config, ConfigError};
use crate::security::Tls;
use crate::security::issue::{Issued, authority};

/// The address of all frontends in these tests. Their certificates name it.
pub const HOST: &str = "127.0.0.1";

/// Returns the TLS of a frontend without `tls_dir`.
pub fn without_tls() -> Arc<Tls> {
    tls(&[]).unwrap()
}

/// Returns the TLS of a frontend that permits clear text, unless `pairs` says otherwise.
pub fn tls(pairs: &[(&str, &str)]) -> Result<Arc<Tls>, ConfigError> {
    let pairs = [&[("insecure", "true")], pairs].concat();
    Tls::new(&Config::from_settings(&settings(&pairs)).unwrap())
}

/// A CA and the `tls_dir` of a frontend.
pub struct Certificates {
    pub ca: Issued,
    pub dir: TempDir,
}

impl Default for Certificates {
    fn default() -> Self {
        Self::new()
    }
}

impl Certificates {
    /// Makes a CA and a certificate for the address 127.0.0.1.
    pub fn new() -> Self {
        let (ca, dir) = (authority("Test CA", 1).unwrap(), TempDir::new().unwrap());
        let made = Self { ca, dir };
        made.write("ca.crt", &made.ca.certificate);
        made.renew(1);
        made
    }

    /// Makes a folder with a secret and without certificates.
    pub fn of_secret(text: &str) -> Self {
        let made = Self::new();
        for file in ["ca.crt", "node.crt", "node.key"] {
            fs::remove_file(made.dir.path().join(file)).unwrap();
        }
        made.write("cluster.secret", text);
        made
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::write(self.dir.path().join(name), text).unwrap();
    }

    /// Replaces the certificate by one that is valid for a number of days.
    pub fn renew(&self, days: u32) {
        let node = self.ca.issue_for_frontend(&[HOST.to_owned()], days).unwrap();
        self.write("node.crt", &node.certificate);
        self.write("node.key", &node.key);
    }

    /// Returns the TLS of a frontend with this folder. `modes` is the value of the key `tls`.
    pub fn tls(&self, modes: &str) -> Arc<Tls> {
        self.try_tls(modes).unwrap()
    }

    pub fn try_tls(&self, modes: &str) -> Result<Arc<Tls>, ConfigError> {
        tls(&[("tls_dir", self.dir.path().to_str().unwrap()), ("tls", modes)])
    }

    pub fn refusal(&self, modes: &str) -> String {
        self.try_tls(modes).err().unwrap().to_string()
    }

    /// Returns a client that trusts the CA and may have a certificate.
    pub fn client(&self, own: Option<&Issued>) -> TlsConnector {
        let certificate =
            |made: &Issued| CertificateDer::from_pem_slice(made.certificate.as_bytes()).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(certificate(&self.ca)).unwrap();
        let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
        let builder = builder.with_safe_default_protocol_versions().unwrap();
        let builder = builder.with_root_certificates(roots);
        let config = match own {
            None => builder.with_no_client_auth(),
            Some(own) => {
                let key = PrivateKeyDer::from_pem_slice(own.key.as_bytes()).unwrap();
                builder.with_client_auth_cert(vec![certificate(own)], key).unwrap()
            }
        };
        TlsConnector::from(Arc::new(config))
    }
}

/// Returns the name by which a client verifies the certificates of these tests.
pub fn server_name() -> ServerName<'static> {
    ServerName::try_from(HOST).unwrap()
}
