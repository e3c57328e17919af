//! Checks that a start makes before it opens anything, so that a start that cannot succeed leaves
//! no files behind.

use std::path::Path;

use super::StartError;
use crate::config::{Config, Port, TlsMode};
use crate::security::Tls;
use crate::storage::{DataDirectory, PidFile};

/// A data directory of a start that can still fail. Dropping it removes what the start has created,
/// unless [`keep`](Self::keep) was called.
pub(super) struct Entered(Option<DataDirectory>);

impl Entered {
    pub fn new(directory: DataDirectory) -> Self {
        Self(Some(directory))
    }

    pub fn directory(&self) -> &DataDirectory {
        self.0.as_ref().expect("the directory is present until `keep` takes it")
    }

    pub fn keep(mut self) -> DataDirectory {
        self.0.take().expect("the directory is present until `keep` takes it")
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        // Without its file `format`, a directory with data that was set aside would look foreign.
        if let Some(directory) = self.0.take().filter(|directory| !directory.has_former()) {
            directory.abandon();
        }
    }
}

/// Returns the process id of the frontend that uses a data directory, if there is one.
///
/// # Errors
/// If the lock file of the directory cannot be read.
pub fn user(meta_dir: &Path) -> Result<Option<u32>, StartError> {
    Ok(DataDirectory::user(meta_dir)?)
}

/// Checks that no frontend uses the data directory. The start would find this too when it opens the
/// directory, but binds the ports before. If another frontend uses both, the error would only name
/// a port.
///
/// # Errors
/// If a frontend uses the data directory.
pub(super) fn refuse_second(config: &Config) -> Result<(), StartError> {
    match user(&config.meta_dir)? {
        None => Ok(()),
        Some(process) => Err(StartError::Running { path: config.meta_dir.clone(), process }),
    }
}

/// Writes the file with this process's id, if `pid_dir` is set.
pub(super) fn pid_file(config: &Config) -> Result<Option<PidFile>, StartError> {
    if config.pid_dir.as_os_str().is_empty() {
        return Ok(None);
    }
    Ok(Some(PidFile::write(&config.pid_dir)?))
}

/// Warns about access from the network.
pub(super) fn warn_of_exposure(config: &Config, tls: &Tls) {
    let is_open = config.is_insecure() && tls.mode(Port::EditLog) != TlsMode::Require;
    if is_open && !config.bind_address.is_loopback() {
        tracing::warn!(
            "edit_log_port {} is bound to {} and recognises other frontends by their addresses \
             only: allow nobody else to reach it, or set tls_dir (docs/operate/secure.md)",
            config.edit_log_port,
            config.bind_address
        );
    }
}
