//! A file of the operator that can change while a worker runs.

use std::path::{Path, PathBuf};
use std::time::Duration;

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use tokio::time::Instant;

/// Time after which the file is read again.
const FRESH: Duration = Duration::from_secs(5);

type Parse<T> = fn(&Path) -> anyhow::Result<T>;

/// The last usable content of a file.
pub struct Reread<T> {
    path: Option<PathBuf>,
    /// The word for the content in the log, such as `engines`.
    called: &'static str,
    parse: Parse<T>,
    read: Mutex<Read<T>>,
}

struct Read<T> {
    content: T,
    at: Instant,
    has_failed: bool,
}

impl<T: Default> Reread<T> {
    /// Reads the file, if there is one.
    pub fn open(
        path: Option<PathBuf>,
        called: &'static str,
        parse: Parse<T>,
    ) -> anyhow::Result<Self> {
        let content = path.as_deref().map(parse).transpose()?.unwrap_or_default();
        let read = Mutex::new(Read { content, at: Instant::now(), has_failed: false });
        Ok(Self { path, called, parse, read })
    }

    pub fn fresh(&self) -> MappedMutexGuard<'_, T> {
        let (mut known, called) = (self.read.lock(), self.called);
        if let Some(path) = self.path.as_deref().filter(|_| known.at.elapsed() >= FRESH) {
            let again = (self.parse)(path);
            let had_failed = std::mem::replace(&mut known.has_failed, again.is_err());
            match again {
                Ok(content) => known.content = content,
                Err(error) if !had_failed => {
                    tracing::warn!("the {called} stay the same: {error:#}")
                }
                Err(_) => {}
            }
            known.at = Instant::now();
        }
        MutexGuard::map(known, |known| &mut known.content)
    }
}
