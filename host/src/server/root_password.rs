//! Sets the password of `root` from a file: the first password of a cluster, and a new one if it
//! was forgotten.
//!
//! Somebody who can start a frontend on its disk can read the whole state and speak for the
//! frontend. So this gives nobody new rights. The password goes through the log like any other, as
//! a command of the frontend itself, so it needs a leader and holds on all frontends.

use std::io;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_sql::NewPassword;
use quorate_wire::{Failure, errors};
use tokio::time::{Instant, sleep};

use crate::access;
use crate::backend::interrupted;
use crate::cluster::Cluster;
use crate::config::{Config, reader};
use crate::security::ROOT_PASSWORD;
use crate::types::{AccountCommand, AccountName, Caller, HostCommand};

/// Maximum length of a password in bytes, as in MySQL.
const BYTES_MAX: usize = 256;
/// Time limit for one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause between two attempts.
const PAUSE: Duration = Duration::from_millis(50);
/// Interval of the messages about failed attempts.
const SAY_INTERVAL: Duration = Duration::from_secs(10);

/// A file with a password for `root`.
#[derive(Debug, Clone)]
pub struct RootPassword {
    file: PathBuf,
    /// True to replace the present password. Otherwise `root` gets this one only if it has none.
    replaces: bool,
}

impl RootPassword {
    /// Names the file with the first password of `root`. It is only read if `root` has none, so it
    /// may be deleted afterwards.
    pub fn first(file: &Path) -> Self {
        Self { file: file.to_owned(), replaces: false }
    }

    /// Names the password that the founding has generated, if this frontend has it. Each frontend
    /// tries to set it, because the founder may end before it has done so.
    pub(super) fn generated(config: &Config) -> Option<Self> {
        let file = config.tls.secrets_dir.join(ROOT_PASSWORD);
        (!config.is_insecure() && file.exists()).then(|| Self::first(&file))
    }

    /// Names the file with a password that replaces the present one.
    ///
    /// # Errors
    /// If the file cannot be read, or its first line is no password.
    pub fn replacement(file: &Path) -> io::Result<Self> {
        read(file)?;
        Ok(Self { file: file.to_owned(), replaces: true })
    }

    /// Returns whether the password replaces an existing one.
    pub(super) fn replaces(&self) -> bool {
        self.replaces
    }

    /// Sets the password, as soon as a leader answers.
    pub(super) async fn set(&self, cluster: &Cluster) {
        let file = self.file.display();
        let mut said = Instant::now();
        loop {
            let was_receiving = cluster.node().is_receiving();
            match self.try_set(cluster).await {
                Ok(false) => return,
                Ok(true) if self.replaces => {
                    tracing::warn!(
                        "replaced the password of root by that in {file}; start this frontend \
                         without --reset-root-password-from from now on"
                    );
                    return;
                }
                Ok(true) => {
                    tracing::info!("root has the password in {file} from now on");
                    return;
                }
                // A founder needs a moment until it leads.
                Err(failure) if said.elapsed() >= SAY_INTERVAL => {
                    report(&failure, was_receiving || cluster.node().is_receiving());
                    said = Instant::now();
                }
                Err(_) => {}
            }
            sleep(PAUSE).await;
        }
    }

    /// Sets the password of `root`. Returns false if `root` has one that must not be replaced.
    async fn try_set(&self, cluster: &Cluster) -> Result<bool, Failure> {
        let deadline = Instant::now() + ATTEMPT_TIMEOUT;
        // This frontend may be behind, and another one may have set the password.
        cluster.catch_up_until(deadline).await?;
        let (is_founded, is_open) = {
            let view = cluster.machine().view();
            (view.cluster().is_some(), view.accounts().is_open())
        };
        if !is_founded {
            return Err(Failure::of(errors::LAGGING, "the cluster is not founded yet"));
        }
        if !self.replaces && !is_open {
            return Ok(false);
        }
        let file = self.file.clone();
        let hash = move || {
            let password = read(&file).map_err(|error| {
                let message = format!("{} cannot be used: {error}", file.display());
                Failure::of(errors::UNREADABLE_FILE, message)
            })?;
            access::verifier(&NewPassword::Clear { method: None, password })
        };
        let hashed = tokio::task::spawn_blocking(hash).await;
        let verifier = hashed.unwrap_or_else(|error| Err(interrupted(&error)))?;
        let name = AccountName { name: "root".to_owned(), host: "%".to_owned() };
        let command = AccountCommand::SetVerifier { if_exists: false, name, verifier };
        cluster.run(&Caller::HOST, HostCommand::Account(command), deadline).await.map(|_| true)
    }
}

/// Reads the password to check it. Returns `None` for a pipe, which can be read only once.
pub(super) fn peek(file: &Path) -> io::Result<Option<String>> {
    if file.metadata()?.file_type().is_fifo() { Ok(None) } else { read(file).map(Some) }
}

/// Logs a failed attempt. Only a file that cannot be used needs an operator. A frontend that is
/// receiving a snapshot may get no answer from a leader, although the cluster has a majority.
fn report(failure: &Failure, is_receiving: bool) {
    if failure.code == errors::UNREADABLE_FILE.number {
        tracing::error!("cannot set the password of root: {failure}");
    } else if is_receiving || failure.code == errors::LAGGING.number {
        tracing::info!("the password of root is checked when this frontend has caught up");
    } else {
        tracing::warn!("cannot check or set the password of root yet: {failure}");
    }
}

/// Reads the password in the first line of a file. Warns if other users can read the file.
fn read(file: &Path) -> io::Result<String> {
    if file.metadata()?.permissions().mode() & 0o004 != 0 {
        tracing::warn!("every user of this machine can read the password in {}", file.display());
    }
    let password = reader::first_line(file)?;
    let reason = if password.len() > BYTES_MAX {
        format!("the first line must be a password of 1 to {BYTES_MAX} bytes")
    } else if password.trim() != password {
        "line 1 begins or ends with a blank, which nobody would type; remove it".to_owned()
    } else {
        return Ok(password);
    };
    Err(io::Error::new(io::ErrorKind::InvalidData, reason))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn the_first_line_of_the_file_must_be_a_password() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |text: &str| {
            std::fs::write(file.path(), text).unwrap();
            read(file.path()).ok()
        };
        let long = "x".repeat(BYTES_MAX);
        for wrong in ["", "\nsecret\n", "a\0b", "secret \n", &format!("{long}x")] {
            assert_eq!(read(wrong), None, "{wrong:?}");
        }
        assert!(RootPassword::replacement(Path::new("/no/such/file")).is_err());
        assert_eq!(read("\u{feff}'a #$\\\r\nsecond line").as_deref(), Some("'a #$\\"));
        assert_eq!(read(&format!("{long}\n")), Some(long));
    }
}
