//! Gives the library `quorate_lake` the stores of this machine.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, anyhow, ensure};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use parking_lot::Mutex;
use quorate::documents::{
    Calls, DocumentStore, ListedPart, Location, Scheme, StoreError, StoreErrorKind, Stores,
};
use quorate_lake::{Entry, FILE_BYTES_MAX, Listed, Place, Store};
use tokio::time::timeout;

use super::outages::{Gate, TIMEOUT, is_unanswered};

/// Maximum number of stores that a worker remembers.
const STORES_MAX: usize = 1024;
/// Size in bytes of the parts in which a file is read that is too large for a frontend.
const PART_BYTES: usize = 8 << 20;
/// The name of the file that tells the time of a store. Clean-ups skip it, as they do markers.
const CLOCK: &str = ".quorate-clock";

type Gates = BTreeMap<String, Arc<Gate>>;

/// The files that the keys of this machine open. Repeats calls that were not answered.
#[derive(Clone)]
pub struct Files {
    store: Arc<dyn DocumentStore>,
    /// The same store if it is a real one, which can have large files and odd keys.
    real: Option<Stores>,
    /// The gate of all places that have none in `gates`.
    common: Arc<Gate>,
    /// In a worker, the gate of each bucket, and of each folder that lies in a store of its own.
    gates: Option<Arc<Mutex<Gates>>>,
}

impl Files {
    /// Returns the files of a simulated store. The pauses between attempts are always the same.
    pub fn new(store: Arc<dyn DocumentStore>) -> Self {
        Self { store, real: None, common: Gate::new("", Calls::seeded(0)), gates: None }
    }

    pub fn real(stores: Stores) -> Self {
        let common = Gate::new("", Calls::default());
        Self { real: Some(stores.clone()), common, ..Self::new(Arc::new(stores)) }
    }

    /// Returns real files whose calls to an object store fail at once while it is out.
    pub fn of_worker(stores: Stores) -> Self {
        Self { gates: Some(Arc::default()), ..Self::real(stores) }
    }

    /// Returns the gate of a place's store. Disks have none, because a path does not tell its disk.
    async fn gate(&self, at: &Location) -> Option<Arc<Gate>> {
        let gates = self.gates.as_ref().filter(|_| at.scheme() != Scheme::File)?;
        let top = timeout(TIMEOUT, self.store.top_of_store(at)).await.ok()?;
        let store = top.as_ref().map_or(at.bucket(), Location::as_str);
        let mut gates = gates.lock();
        if gates.len() >= STORES_MAX {
            gates.clear();
        }
        let new = || Gate::new(store, Calls::default());
        Some(Arc::clone(gates.entry(store.to_owned()).or_insert_with(new)))
    }

    /// Fails if the store of a place is known to be out.
    pub async fn check_store(&self, at: &Location) -> Result<(), StoreError> {
        self.gate(at).await.map_or(Ok(()), |gate| gate.check())
    }

    /// Finds out whether the store is out, after a failure in one of its folders.
    pub async fn suspect_store(&self, folder: &Location) {
        let Some(gate) = self.gate(folder).await else { return };
        // The answer that there is no such file is enough.
        let Ok(file) = Location::parse(&format!("{folder}/{CLOCK}")) else { return };
        let store = Arc::clone(&self.store);
        let probe = move || store.get(&file).map(|found| found.map(drop)).boxed();
        gate.suspect(folder.as_str(), probe).await;
    }

    async fn call<T: Send + 'static>(
        &self,
        file: &Location,
        call: impl Fn() -> BoxFuture<'static, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        let gate = self.gate(file).await.unwrap_or_else(|| Arc::clone(&self.common));
        let answer = gate.call(call).await;
        let is_suspect = answer.as_ref().is_err_and(is_unanswered);
        if is_suspect && let Some(folder) = file.parent() {
            self.suspect_store(&folder).await;
        }
        answer
    }

    /// Returns the location of a place, unless it leads into the folders of the frontend in which
    /// this code runs, or contains them.
    async fn outside_frontend(&self, place: &Place) -> anyhow::Result<Location> {
        let at = location(place)?;
        if let Some(stores) = self.real.as_ref().filter(|_| place.is_on_disk()) {
            stores.check_folder(&at).await.with_context(|| format!("cannot use {at}"))?;
        }
        Ok(at)
    }

    /// Returns the time that the store gives to a new file in a folder, in microseconds since 1970.
    pub async fn time_us(&self, folder: &Place) -> anyhow::Result<i64> {
        let stores = self.real.as_ref().context("the store has no clock")?;
        let probe = location(&Place::parse(&format!("{folder}/{CLOCK}"))?)?;
        let folder = self.outside_frontend(folder).await?;
        // A worker that was killed may have left one.
        self.call(&probe, || stores.delete(&probe)).await?;
        match self.call(&probe, || stores.create(&probe, Bytes::from_static(b"-"))).await {
            Err(error) if error.kind != StoreErrorKind::Exists => return Err(error.into()),
            _ => {}
        }
        let listed = timeout(TIMEOUT, stores.children(&folder)).await;
        self.call(&probe, || stores.delete(&probe)).await?;
        let found = listed??.into_iter().find(|file| file.location == probe);
        Ok(found.with_context(|| format!("the store does not list {probe}"))?.created_us)
    }

    /// Creates a file. Fails if another file has its name.
    pub(crate) async fn create(&self, file: &Place, content: Bytes) -> anyhow::Result<()> {
        let file = self.outside_frontend(file).await?;
        match self.call(&file, || self.store.create(&file, content.clone())).await {
            // The answer to an earlier attempt may have been lost.
            Err(error) if error.kind == StoreErrorKind::Exists => {
                ensure!(self.content(&file).await? == Some(content), "{file} exists already");
                Ok(())
            }
            created => created.with_context(|| format!("cannot create {file}")),
        }
    }

    async fn content(&self, file: &Location) -> anyhow::Result<Option<Bytes>> {
        let is_final = |error: &StoreError| {
            use StoreErrorKind::{Throttled, Unavailable, Unknown};
            !matches!(error.kind, Unavailable | Throttled | Unknown)
        };
        let (error, stores) = match (self.call(file, || self.store.get(file)).await, &self.real) {
            (Err(error), Some(stores)) if is_final(&error) => (error, stores),
            (found, _) => return Ok(found?),
        };
        let size = self.call(file, || stores.size(file)).await.ok();
        let size = size.filter(|size| *size > PART_BYTES as u64).ok_or(error)?;
        ensure!(size <= FILE_BYTES_MAX as u64, "it has more than {FILE_BYTES_MAX} bytes");
        let mut content = Vec::with_capacity(usize::try_from(size)?);
        for begin in (0..size).step_by(PART_BYTES) {
            let end = size.min(begin + PART_BYTES as u64);
            content.extend_from_slice(&self.call(file, || stores.part(file, begin..end)).await?);
        }
        ensure!(content.len() as u64 == size, "it has changed while it was read");
        Ok(Some(content.into()))
    }
}

impl Store for Files {
    fn read<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<Bytes>>> {
        async move { self.content(&self.outside_frontend(file).await?).await }.boxed()
    }

    fn size<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<Option<u64>>> {
        let size = async move {
            let Some(stores) = &self.real else { return Ok(None) };
            let file = self.outside_frontend(file).await?;
            if file.scheme() == Scheme::File {
                // The read tells of errors. Opening a named pipe would wait for a writer.
                return Ok(tokio::fs::metadata(file.path()).await.ok().map(|found| found.len()));
            }
            let length = || {
                let (stores, file) = (stores.clone(), file.clone());
                async move { stores.length(&file).await }.boxed()
            };
            Ok(self.call(&file, length).await?)
        };
        size.boxed()
    }

    fn list<'a>(&'a self, folder: &'a Place) -> BoxStream<'a, anyhow::Result<Entry>> {
        let parts = match (location(folder), &self.real) {
            (Ok(folder), Some(stores)) => stores.list_parts(&folder),
            (Ok(folder), None) => self.store.list(&folder).map_ok(ListedPart::File).boxed(),
            (Err(error), _) => return stream::iter([Err(error)]).boxed(),
        };
        let entry = |part: Result<ListedPart, StoreError>| {
            Ok(match part? {
                ListedPart::File(file) => {
                    let (bytes, created_us) = (file.bytes, file.created_us);
                    Entry::File(Listed { place: place(&file.location)?, bytes, created_us })
                }
                ListedPart::Gap(folder, error) => Entry::Unlisted(place(&folder)?, error.reason),
            })
        };
        parts.map(entry).boxed()
    }

    fn delete<'a>(&'a self, file: &'a Place) -> BoxFuture<'a, anyhow::Result<()>> {
        let delete = async move {
            let file = self.outside_frontend(file).await?;
            let deleted = self.call(&file, || self.store.delete(&file)).await;
            deleted.with_context(|| format!("cannot delete {file}"))
        };
        delete.boxed()
    }

    fn resolve<'a>(&'a self, at: &'a Place) -> BoxFuture<'a, anyhow::Result<Place>> {
        let resolve = async move {
            let real = self.store.resolve(&location(at)?).await;
            place(&real.with_context(|| format!("cannot access {at}"))?)
        };
        resolve.boxed()
    }
}

pub fn location(place: &Place) -> anyhow::Result<Location> {
    let url = format!("{place}/");
    // The root of a disk needs its slash.
    let url = if place.parent().is_none() { &url } else { place.as_str() };
    Location::parse(url).map_err(|failure| anyhow!(failure.message))
}

pub fn place(location: &Location) -> anyhow::Result<Place> {
    Place::parse(location.as_str())
}

#[cfg(test)]
mod tests {
    use futures_util::future::pending;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_outage_fails_the_reads_of_its_bucket_alone() -> anyhow::Result<()> {
        let files = Files { gates: Some(Arc::default()), ..Files::new(Arc::new(Frozen)) };
        let dead = Place::parse("s3://a/t/file")?;
        assert!(files.read(&dead).await.is_err());
        let began = tokio::time::Instant::now();
        // A cleanup must not take the file for a missing one.
        assert!(files.read(&dead).await.is_err());
        assert!(files.check_store(&location(&dead)?).await.is_err());
        assert_eq!(files.read(&Place::parse("s3://b/t/file")?).await?, None);
        assert!(began.elapsed().is_zero());
        Ok(())
    }

    type Answer<T> = BoxFuture<'static, Result<T, StoreError>>;

    /// Answers only reads in the bucket `b`, which is empty.
    struct Frozen;

    impl DocumentStore for Frozen {
        fn get(&self, at: &Location) -> Answer<Option<Bytes>> {
            if at.bucket() == "s3://b" {
                std::future::ready(Ok(None)).boxed()
            } else {
                pending().boxed()
            }
        }

        fn create(&self, _: &Location, _: Bytes) -> Answer<()> {
            pending().boxed()
        }

        fn delete(&self, _: &Location) -> Answer<()> {
            pending().boxed()
        }

        fn list(
            &self,
            _: &Location,
        ) -> BoxStream<'static, Result<quorate::documents::Listed, StoreError>> {
            stream::pending().boxed()
        }
    }
}
