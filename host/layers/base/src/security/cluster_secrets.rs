//! The secrets that a founding generates, and that each frontend gets when it joins.
//!
//! They are files in the data directory, beside the log and the state. So no backup, snapshot or
//! change feed has them, and every frontend can admit others after the founder is gone.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use super::files::{CA, CA_KEY, NODE, SERVER};
use super::issue::{self, IssueError, Issued};
use super::join::JoinSecret;
use crate::config::{TlsSettings, encoding};

/// The file with the generated password of `root`.
pub const ROOT_PASSWORD: &str = "root.password";
/// The file with the [`JoinSecret`].
pub const JOIN_SECRET: &str = "join.secret";

/// All files, in the order of writing. A CA counts once it has its key.
const NAMES: [&str; 4] = [ROOT_PASSWORD, JOIN_SECRET, CA, CA_KEY];
/// The rights of the folder.
const FOLDER_MODE: u32 = 0o700;
/// The validity of a generated CA. Each client has a copy, so the cluster cannot renew it.
const AUTHORITY_DAYS: u32 = 36_500;

/// The contents of the files, by their names.
#[derive(Clone, Default)]
pub struct ClusterSecrets(pub BTreeMap<String, String>);

impl std::fmt::Debug for ClusterSecrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl ClusterSecrets {
    /// Reads the files that exist. Blocks.
    ///
    /// # Errors
    /// The first file that cannot be read.
    pub fn read(settings: &TlsSettings) -> Result<Self, String> {
        let mut paths = [ROOT_PASSWORD, JOIN_SECRET]
            .map(|name| (name, settings.secrets_dir.join(name)))
            .to_vec();
        if let Some(dir) = authority_dir(settings) {
            paths.extend([CA, CA_KEY].map(|name| (name, dir.join(name))));
        }

        let mut contents = BTreeMap::new();
        for (name, path) in paths.into_iter().filter(|(_, path)| path.exists()) {
            let unread = |error| format!("cannot read {}: {error}", path.display());
            contents.insert(name.to_owned(), encoding::read(&path).map_err(unread)?);
        }
        Ok(Self(contents))
    }

    /// Replaces the files in the data directory by these, durably on return. Only their owner can
    /// read them. Leaves out the CA if `tls_dir` has one. Blocks.
    ///
    /// # Errors
    /// If the folder cannot be written.
    pub fn write(&self, settings: &TlsSettings) -> io::Result<()> {
        let dir = &settings.secrets_dir;
        DirBuilder::new().recursive(true).mode(FOLDER_MODE).create(dir)?;

        for name in NAMES {
            if [CA, CA_KEY].contains(&name) && is_in_tls_dir(settings, CA) {
                continue;
            }
            let path = dir.join(name);
            if let Some(content) = self.0.get(name) {
                let mut file = NamedTempFile::new_in(dir)?;
                file.write_all(content.as_bytes())?;
                file.as_file().sync_all()?;
                file.persist(path)?;
            } else if path.exists() {
                fs::remove_file(path)?;
            }
        }
        File::open(dir)?.sync_all()
    }

    /// Adds a new CA.
    ///
    /// # Errors
    /// If the system has no random numbers.
    pub fn generate_authority(&mut self) -> Result<(), IssueError> {
        // A client may trust the CAs of several clusters, and tells them apart by their names.
        let name = format!("Quorate CA {:08x}", rand::random::<u32>());
        let Issued { certificate, key } = issue::authority(&name, AUTHORITY_DAYS)?;
        self.0.extend([(CA.to_owned(), certificate), (CA_KEY.to_owned(), key)]);
        Ok(())
    }

    /// Returns the CA with which this frontend issues its own certificate.
    pub(super) fn authority(&self) -> Option<Issued> {
        Some(Issued { certificate: self.0.get(CA)?.clone(), key: self.0.get(CA_KEY)?.clone() })
    }

    /// Returns the join secret. A cluster that got its CA from an operator has no file for it, and
    /// derives it from the key that all its frontends have.
    ///
    /// # Errors
    /// If the file has no secret, or one that could be guessed.
    pub fn join_secret(&self) -> Result<Option<JoinSecret>, String> {
        match self.0.get(JOIN_SECRET) {
            Some(text) => JoinSecret::parse(text).map(Some),
            None => Ok(self.0.get(CA_KEY).map(|key| JoinSecret::derive(key))),
        }
    }
}

/// Returns the folder with the CA and its key, unless the operator supplies the certificate of this
/// frontend.
pub(super) fn authority_dir(settings: &TlsSettings) -> Option<&Path> {
    if is_in_tls_dir(settings, NODE.0) || is_in_tls_dir(settings, NODE.1) {
        return None;
    }
    let dir = match &settings.dir {
        Some(dir) if is_in_tls_dir(settings, CA) => dir,
        _ => &settings.secrets_dir,
    };
    dir.join(CA_KEY).exists().then_some(dir.as_path())
}

/// Returns the file with the CA of the certificate that clients see, if the frontend issues that
/// certificate itself.
pub fn issuing_ca_file(settings: &TlsSettings) -> Option<PathBuf> {
    if is_in_tls_dir(settings, SERVER.0) {
        return None;
    }
    authority_dir(settings).map(|dir| dir.join(CA))
}

fn is_in_tls_dir(settings: &TlsSettings, name: &str) -> bool {
    settings.dir.as_ref().is_some_and(|dir| dir.join(name).exists())
}
