//! A file of the operator that can change while a worker runs.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use quorate::config::reader;
use quorate::config::secrets::shown_path;
use tokio::time::Instant;

use super::values::{self, Environment, Parsed};

/// Time after which the file is read again.
const FRESH: Duration = Duration::from_secs(5);

type Parse<T> = fn(&str, Environment) -> anyhow::Result<Parsed<T>>;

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
    warnings: Vec<String>,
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
        let parsed = path.as_deref().map(|path| read(path, called, parse));
        let (content, warnings) = parsed.transpose()?.unwrap_or_default();
        let read = Mutex::new(Read { content, warnings, at: Instant::now(), has_failed: false });
        Ok(Self { path, called, parse, read })
    }

    /// Returns the warnings about the content. [`fresh`](Self::fresh) logs only new ones.
    pub fn warnings(&self) -> Vec<String> {
        self.read.lock().warnings.clone()
    }

    pub fn fresh(&self) -> MappedMutexGuard<'_, T> {
        let (mut known, called) = (self.read.lock(), self.called);
        if let Some(path) = self.path.as_deref().filter(|_| known.at.elapsed() >= FRESH) {
            let again = read(path, called, self.parse);
            let had_failed = std::mem::replace(&mut known.has_failed, again.is_err());
            match again {
                Ok((content, warnings)) => {
                    let new = warnings.iter().filter(|one| !known.warnings.contains(one));
                    new.for_each(|warning| tracing::warn!("{warning}"));
                    (known.content, known.warnings) = (content, warnings);
                }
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

fn read<T>(path: &Path, called: &str, parse: Parse<T>) -> anyhow::Result<Parsed<T>> {
    let named = format!("the {called} in {}", shown_path(path));
    let text = reader::read(path).map_err(anyhow::Error::from);
    let parsed = text.and_then(|text| parse(&text, values::of_process));
    let (content, warnings) = parsed.with_context(|| format!("cannot use {named}"))?;
    Ok((content, warnings.iter().map(|warning| format!("{named}: {warning}")).collect()))
}
