//! Reads the files in `tls_dir`, and adds the certificate that a frontend issues for itself.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::RootCertStore;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use sha2::{Digest, Sha256};

use super::cluster_secrets::{ClusterSecrets, authority_dir};
use super::join::JoinSecret;
use crate::config::{TlsSettings, encoding};
use crate::types::Address;

/// The CAs whose certificates other frontends may have.
pub const CA: &str = "ca.crt";
/// The key of the first of these CAs. With it, a frontend issues its own certificate.
pub const CA_KEY: &str = "ca.key";
/// The CAs whose certificates clients may have, if they are others than those of frontends.
pub const CLIENT_CA: &str = "client-ca.crt";
/// The certificate of this frontend and its key.
pub const NODE: (&str, &str) = ("node.crt", "node.key");
/// The certificate that clients see, if it is another one, and its key.
pub const SERVER: (&str, &str) = ("server.crt", "server.key");
/// The secret that all frontends share.
pub const SECRET: &str = "cluster.secret";

/// All files that are read.
const NAMES: [&str; 7] = [CA, CLIENT_CA, NODE.0, NODE.1, SERVER.0, SERVER.1, SECRET];
/// Files with private data. Only their owner should be able to read them.
const PRIVATE: [&str; 3] = [NODE.1, SERVER.1, SECRET];
/// Maximum size of a file, in bytes. The CAs of an operating system have about 200 KiB.
const FILE_BYTES_MAX: u64 = 4 << 20;
/// Minimum length of a secret in characters. 32 random hexadecimal digits cannot be guessed.
pub(super) const SECRET_CHARS_MIN: usize = 32;
/// Maximum number of secrets. Two are needed to replace one by another.
const SECRETS_MAX: usize = 8;
/// The validity of a certificate that a frontend issues for itself. It issues one each day.
const ISSUED_DAYS: u32 = 90;

/// A certificate with the certificates of its issuers, and its private key.
pub(super) type Pair = (Vec<CertificateDer<'static>>, PrivateKeyDer<'static>);

/// The contents of the files that exist.
#[derive(Default)]
pub(super) struct Files {
    dir: PathBuf,
    contents: BTreeMap<&'static str, Vec<u8>>,
    /// Set if this frontend has issued its certificate, which is then in no file.
    issuance: Option<Issuance>,
}

/// The source of a certificate that a frontend has issued for itself.
struct Issuance {
    /// The folder of the CA.
    dir: PathBuf,
    /// The day of issue, in days since 1970.
    day: i64,
    secrets: ClusterSecrets,
}

impl Files {
    /// Reads the files in `tls_dir`. If this frontend has the key of a CA instead of a certificate,
    /// issues one for `hosts`. Returns `None` if there are no files.
    ///
    /// # Errors
    /// The first file that cannot be used.
    pub fn load(
        settings: &TlsSettings,
        hosts: &[String],
        day: i64,
    ) -> Result<Option<Self>, String> {
        let found = settings.dir.as_deref().map(Self::read).transpose()?;
        let Some(dir) = authority_dir(settings) else { return Ok(found) };
        let secrets = ClusterSecrets::read(settings)?;
        // The CA in `tls_dir` is the operator's, who may have no other copy of its key.
        let cure = if dir == settings.secrets_dir {
            "Copy both from another frontend of the cluster. A frontend that is alone makes a new \
             CA if you delete both"
        } else {
            "The key must be that of the first CA in the file. Copy both again from the place \
             where you keep your CA"
        };
        let unusable = |reason: String| {
            format!("check {} and {CA_KEY}: {reason}. {cure}", dir.join(CA).display())
        };
        let authority = secrets.authority().ok_or_else(|| unusable(format!("{CA} is missing")))?;

        // `http_hosts` may have a final dot, or a text that is no name at all.
        let hosts = hosts.iter().map(|host| host.trim_end_matches('.').to_owned());
        let hosts: Vec<_> = hosts.filter(|host| Address::is_host(host)).collect();
        let node = authority.issue_for_frontend(&hosts, ISSUED_DAYS);
        let node = node.map_err(|error| unusable(error.to_string()))?;

        let mut files = found.unwrap_or_default();
        files.contents.extend([
            (CA, authority.certificate.into_bytes()),
            (NODE.0, node.certificate.into_bytes()),
            (NODE.1, node.key.into_bytes()),
        ]);
        files.issuance = Some(Issuance { dir: dir.to_owned(), day, secrets });
        Ok(Some(files))
    }

    /// Returns the join secret, if this frontend can give a new one the key of the CA.
    ///
    /// # Errors
    /// If the secret could be guessed.
    pub fn join_secret(&self) -> Result<Option<JoinSecret>, String> {
        self.issuance.as_ref().map_or(Ok(None), |issuance| issuance.secrets.join_secret())
    }

    /// Reads all files of a folder.
    ///
    /// # Errors
    /// The first file that exists and cannot be read, or a folder without any of the files.
    pub fn read(dir: &Path) -> Result<Self, String> {
        let mut contents = BTreeMap::new();
        for name in NAMES {
            match read(&dir.join(name)) {
                Ok(content) => drop(contents.insert(name, content)),
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                Err(error) => {
                    return Err(format!("cannot read {}: {error}", dir.join(name).display()));
                }
            }
        }
        if contents.is_empty() {
            return Err(format!("{} has none of the files {}", dir.display(), NAMES.join(", ")));
        }
        Ok(Self { dir: dir.to_owned(), contents, issuance: None })
    }

    /// Returns a digest of all files, by which a change is recognised. An issued certificate counts
    /// by its day, so it is renewed like a changed file, also after the clock was set back.
    pub fn digest(&self) -> [u8; 32] {
        let mut hash = Sha256::new();
        let mut add = |name: &str, content: &[u8]| {
            hash.update(name);
            hash.update((content.len() as u64).to_le_bytes());
            hash.update(content);
        };
        for (name, content) in &self.contents {
            if self.issuance.is_none() || ![NODE.0, NODE.1].contains(name) {
                add(name, content);
            }
        }
        if let Some(Issuance { day, secrets, .. }) = &self.issuance {
            add("day", &day.to_le_bytes());
            for (name, content) in &secrets.0 {
                add(name, content.as_bytes());
            }
        }
        hash.finalize().into()
    }

    /// Returns the private files that other users of this machine can read.
    pub fn exposed(&self) -> Vec<String> {
        let is_exposed = |path: &PathBuf| {
            path.metadata().is_ok_and(|found| found.permissions().mode() & 0o004 != 0)
        };
        let private = PRIVATE.iter().map(|name| self.dir.join(name)).filter(is_exposed);
        private.map(|path| path.display().to_string()).collect()
    }

    /// Returns a certificate and its key, if both files exist.
    ///
    /// # Errors
    /// If only one of them exists, or a file does not contain what it should.
    pub fn pair(&self, (certificate, key): (&str, &str)) -> Result<Option<Pair>, String> {
        let chain = self.certificates(certificate)?;
        match (chain, self.contents.get(key)) {
            (None, None) => Ok(None),
            (Some(_), None) => Err(format!("{} is missing", self.dir.join(key).display())),
            (None, Some(_)) => Err(format!("{} is missing", self.dir.join(certificate).display())),
            (Some(chain), Some(pem)) => {
                // The error could contain a part of the key.
                let found =
                    PrivateKeyDer::from_pem_slice(encoding::decode_lossy(pem).as_bytes())
                        .map_err(|_| self.wrong(key, "it contains no private key in PEM format"))?;
                Ok(Some((chain, found)))
            }
        }
    }

    /// Returns the CAs in a file, if it exists.
    ///
    /// # Errors
    /// If the file contains no certificate, or one that cannot be a CA.
    pub fn authorities(&self, name: &str) -> Result<Option<Arc<RootCertStore>>, String> {
        let Some(certificates) = self.certificates(name)? else { return Ok(None) };
        let mut store = RootCertStore::empty();
        for certificate in certificates {
            store.add(certificate).map_err(|error| self.wrong(name, error))?;
        }
        Ok(Some(Arc::new(store)))
    }

    /// Returns the certificates in a file, or none if it is missing or cannot be used.
    pub fn listed(&self, name: &str) -> Vec<CertificateDer<'static>> {
        self.certificates(name).ok().flatten().unwrap_or_default()
    }

    fn certificates(&self, name: &str) -> Result<Option<Vec<CertificateDer<'static>>>, String> {
        let Some(pem) = self.contents.get(name) else { return Ok(None) };
        let pem = encoding::decode_lossy(pem);
        let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
        // The error could contain a line of a key in the same file.
        let found = found.map_err(|_| self.wrong(name, "it is not in PEM format"))?;
        if found.is_empty() {
            return Err(self.wrong(name, "it contains no certificate in PEM format"));
        }
        Ok(Some(found))
    }

    /// Returns the secrets, one from each line. Skips empty lines and those that begin with `#`.
    ///
    /// # Errors
    /// If the file exists and has no secret, too many, or one that could be guessed.
    pub fn secrets(&self) -> Result<Vec<String>, String> {
        let Some(content) = self.contents.get(SECRET) else { return Ok(Vec::new()) };
        let is_secret = |line: &&str| !line.is_empty() && !line.starts_with('#');
        let text = encoding::decode(content).map_err(|error| self.wrong(SECRET, error))?;
        let secrets: Vec<_> = text.lines().map(str::trim).filter(is_secret).collect();
        if secrets.iter().any(|secret| secret.contains(char::REPLACEMENT_CHARACTER)) {
            let reason = "a secret has U+FFFD in the place of a lost character; write it again";
            return Err(self.wrong(SECRET, reason));
        }
        if secrets.is_empty() || secrets.len() > SECRETS_MAX {
            let reason = format!("it must have 1 to {SECRETS_MAX} secrets, one on each line");
            return Err(self.wrong(SECRET, reason));
        }
        if secrets.iter().any(|secret| secret.chars().count() < SECRET_CHARS_MIN) {
            let reason = format!(
                "a secret must have at least {SECRET_CHARS_MIN} characters; `quorate cert \
                 create-secret` makes one"
            );
            return Err(self.wrong(SECRET, reason));
        }
        Ok(secrets.into_iter().map(str::to_owned).collect())
    }

    /// Describes a file that cannot be used.
    pub fn wrong(&self, name: &str, reason: impl std::fmt::Display) -> String {
        format!("{} cannot be used: {reason}", self.path(name))
    }

    /// Returns the path of a file, for messages.
    pub fn path(&self, name: &str) -> String {
        match &self.issuance {
            Some(Issuance { dir, .. }) if name == CA => dir.join(CA).display().to_string(),
            Some(Issuance { dir, .. }) if [NODE.0, NODE.1].contains(&name) => {
                format!("the certificate from {}", dir.join(CA_KEY).display())
            }
            _ => self.dir.join(name).display().to_string(),
        }
    }
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    let read = File::open(path)?.take(FILE_BYTES_MAX + 1).read_to_end(&mut content)?;
    if read as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other(format!("it has more than {FILE_BYTES_MAX} bytes")));
    }
    Ok(content)
}
