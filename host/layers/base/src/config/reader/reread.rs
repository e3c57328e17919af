//! A file of the operator that can change while the program runs.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::values::Parsed;
use crate::config::secrets::shown_path;

/// Time after which the file is read again.
pub const FRESH: Duration = Duration::from_secs(5);

type Parse<T> = Box<dyn Fn(&str) -> anyhow::Result<Parsed<T>> + Send + Sync>;

/// The last usable content of a file.
pub struct Reread<T> {
    content: ArcSwap<T>,
    file: Option<(File<T>, Mutex<LastRead>)>,
}

struct File<T> {
    path: PathBuf,
    /// The word for the content in the log, such as `engines`.
    called: &'static str,
    parse: Parse<T>,
}

struct LastRead {
    at: Instant,
    warnings: Vec<String>,
    failure: Option<String>,
}

impl<T: Default> Reread<T> {
    /// Reads the file, if there is one.
    ///
    /// # Errors
    /// If the file cannot be read, or `parse` refuses its text.
    pub fn open(
        path: Option<PathBuf>,
        called: &'static str,
        parse: impl Fn(&str) -> anyhow::Result<Parsed<T>> + Send + Sync + 'static,
    ) -> anyhow::Result<Self> {
        let Some(path) = path else { return Ok(Self::fixed(T::default())) };
        let file: File<T> = File { path, called, parse: Box::new(parse) };
        let (content, warnings) = file.read()?;
        let last = Mutex::new(LastRead { at: Instant::now(), warnings, failure: None });
        Ok(Self { content: ArcSwap::from_pointee(content), file: Some((file, last)) })
    }

    /// Returns a content that has no file.
    pub fn fixed(content: T) -> Self {
        Self { content: ArcSwap::from_pointee(content), file: None }
    }

    /// Returns the warnings about the content. [`fresh`](Self::fresh) logs only new ones.
    pub fn warnings(&self) -> Vec<String> {
        self.file.as_ref().map(|(_, last)| last.lock().warnings.clone()).unwrap_or_default()
    }

    /// Returns the content without waiting for the disk.
    pub fn current(&self) -> Arc<T> {
        self.content.load_full()
    }

    /// Returns the content, after reading the file again if that is due. Blocks.
    pub fn fresh(&self) -> Arc<T> {
        let Some((file, last)) = &self.file else { return self.current() };
        let mut last = last.lock();
        if last.at.elapsed() < FRESH {
            return self.current();
        }

        match file.read() {
            Ok((content, warnings)) => {
                for warning in warnings.iter().filter(|one| !last.warnings.contains(one)) {
                    crate::logging::warn!("{warning}");
                }
                self.content.store(Arc::new(content));
                last.warnings = warnings;
                last.failure = None;
            }
            Err(error) => {
                let failure = format!("the {} stay the same: {error:#}", file.called);
                if last.failure.as_ref() != Some(&failure) {
                    crate::logging::warn!("{failure}");
                }
                last.failure = Some(failure);
            }
        }
        last.at = Instant::now();
        self.current()
    }
}

impl<T> File<T> {
    fn read(&self) -> anyhow::Result<Parsed<T>> {
        let named = format!("the {} in {}", self.called, shown_path(&self.path));
        let text = super::read(&self.path).map_err(anyhow::Error::from);
        let parsed = text.and_then(|text| (self.parse)(&text));
        let (content, warnings) = parsed.with_context(|| format!("cannot use {named}"))?;
        Ok((content, warnings.iter().map(|warning| format!("{named}: {warning}")).collect()))
    }
}
