//! Reads and writes documents for the statements of a frontend.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use quorate_wire::{Failure, errors};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use super::backups::FindBackups;
use super::claims::Peers;
use super::counts::{Counter, DocumentCounts};
use super::fetch::Meters;
use super::folders::{Folder, Folders, OWNER_FRESH, failed};
use super::marker::Marker;
use super::outage::Outage;
use super::{Claim, DOCUMENT_BYTES_MAX, DocumentStore, Location, StoreError, StoreErrorKind};
use crate::types::{ClusterId, Generation};

/// Maximum time for reading or writing the documents of a statement, whatever its own deadline.
const PATIENCE: Duration = Duration::from_secs(30);
/// Maximum number of documents that one statement reads at once. Their sizes are not known before.
const PARALLEL_MAX: usize = 16;
/// Maximum number of documents that one statement writes at once.
const PARALLEL_WRITES_MAX: usize = 64;
/// Maximum size of all documents that one call reads, in bytes.
const READ_BYTES_MAX: usize = 2 * DOCUMENT_BYTES_MAX;
/// Maximum number of documents that wait for their deletion. Further ones stay.
const DISCARDS_MAX: usize = 1000;
/// Expected size of a document in bytes, from which the cache estimates their number.
const USUAL_BYTES: u64 = 8 << 10;

/// Returns the same content, which charges its memory until it is dropped with all its clones.
pub type Charge = Arc<dyn Fn(Bytes) -> Bytes + Send + Sync>;

/// The documents of a cluster, as one frontend reads and writes them. Cheap to clone.
#[derive(Clone)]
pub struct Documents {
    pub(super) inner: Arc<Inner>,
    pub(super) peers: Option<Arc<dyn Peers>>,
    pub(super) backups: Option<FindBackups>,
    charge: Option<Charge>,
    pub(super) meters: Option<Meters>,
}

pub(super) struct Inner {
    pub store: Arc<dyn DocumentStore>,
    pub owner: (ClusterId, Generation),
    /// A random number of this start, and the number of claims since then.
    pub start_number: u64,
    pub claims: AtomicU64,
    pub folders: Folders,
    cache: Cache<(Location, Form), Bytes, Bytewise>,
    /// The documents that are being deleted. Each token is cancelled when the deletion has ended.
    pub discards: Mutex<BTreeMap<Location, CancellationToken>>,
    pub counters: Counters,
    outage: Outage,
}

#[derive(Default)]
pub(super) struct Counters {
    pub answered: Counter,
    pub read: Counter,
    written: Counter,
    discarded: Counter,
    failed: Counter,
}

/// The form in which the cache has a document.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Form {
    Stored,
    Decompressed,
}

/// Weighs documents by their bytes.
#[derive(Clone)]
struct Bytewise;

impl Weighter<(Location, Form), Bytes> for Bytewise {
    fn weight(&self, (location, _): &(Location, Form), content: &Bytes) -> u64 {
        (location.as_str().len() + content.len()) as u64
    }
}

/// The reason why a document was not read.
enum Unread {
    Missing,
    Failed(Failure),
}

impl Documents {
    /// Creates the access for a frontend of this cluster. Keeps up to `cache_bytes` of documents in
    /// memory. `start_number` is a random number of this start.
    pub fn new(
        store: Arc<dyn DocumentStore>,
        owner: (ClusterId, Generation),
        start_number: u64,
        cache_bytes: u64,
    ) -> Self {
        let documents = usize::try_from(cache_bytes / USUAL_BYTES).unwrap_or(usize::MAX);
        let options = quick_cache::OptionsBuilder::new()
            .estimated_items_capacity(documents.max(1))
            .weight_capacity(cache_bytes)
            // Several shards could each hold only smaller documents.
            .shards(1)
            .build()
            .expect("both capacities are set");
        let (hasher, lifecycle) = Default::default();
        let inner = Inner {
            folders: Folders::new(Arc::clone(&store), owner, start_number),
            store,
            owner,
            start_number,
            claims: AtomicU64::new(1),
            cache: Cache::with_options(options, Bytewise, hasher, lifecycle),
            discards: Mutex::default(),
            counters: Counters::default(),
            outage: Outage::default(),
        };
        Self { inner: Arc::new(inner), peers: None, backups: None, charge: None, meters: None }
    }

    /// Tells this cluster from others that were restored to the same generation. `find` returns
    /// the time of the recovery that began it, in microseconds. Until it does, a folder whose
    /// marker names a recovery counts as that of another cluster.
    pub fn with_recovery(self, find: impl Fn() -> Option<u64> + Send + Sync + 'static) -> Self {
        self.inner.folders.find_recovery.get_or_init(|| Box::new(find));
        self
    }

    /// Lets claims of folders on disks ask the other frontends.
    pub fn with_peers(self, peers: Arc<dyn Peers>) -> Self {
        Self { peers: Some(peers), ..self }
    }

    /// Charges each document that is read from now on, until neither the cache nor an answer needs
    /// it. A large document is read only if one of `meters` has the memory for it.
    pub fn with_charge(self, charge: Charge, meters: Meters) -> Self {
        Self { charge: Some(charge), meters: Some(meters), ..self }
    }

    /// Charges the content of a new document in the same way.
    pub fn charged(&self, content: Bytes) -> Bytes {
        match &self.charge {
            Some(charge) => charge(content),
            None => content,
        }
    }

    /// Returns the documents at these locations in the same order, with `None` where there is none.
    /// A document that this frontend has read or written before may come from memory, even while
    /// its store is away.
    ///
    /// # Errors
    /// If a store does not answer in time, if a location is in no claimed folder, or if the
    /// documents are too large.
    pub async fn read(
        &self,
        locations: &[String],
        deadline: Instant,
    ) -> Result<Vec<Option<Bytes>>, Failure> {
        let deadline = limit(deadline);
        let locations = locations.iter().map(|location| Location::parse(location));
        let locations = locations.collect::<Result<Vec<_>, _>>()?;
        let reads = locations.iter().map(|location| self.read_one(location, deadline).boxed());
        let reads = stream::iter(reads.collect::<Vec<_>>()).buffered(PARALLEL_MAX);
        let add = |(mut all, bytes): (Vec<_>, usize), next: Option<Bytes>| async move {
            let bytes = bytes + next.as_ref().map_or(0, Bytes::len);
            if bytes > READ_BYTES_MAX {
                let message = format!(
                    "the request needs external files of over {READ_BYTES_MAX} bytes; use fewer \
                     objects in one request"
                );
                return Err(Failure::of(errors::TOO_LARGE, message));
            }
            all.push(next);
            Ok((all, bytes))
        };
        let (all, _) = reads.try_fold((Vec::with_capacity(locations.len()), 0), add).await?;
        Ok(all)
    }

    /// Returns a document without its compression. All callers share one copy, which the first of
    /// them makes by `decompress`.
    ///
    /// # Errors
    /// If the location is not valid, or if `decompress` fails.
    pub async fn decompressed(
        &self,
        location: &str,
        decompress: impl Future<Output = Result<Bytes, Failure>>,
    ) -> Result<Bytes, Failure> {
        let key = (Location::parse(location)?, Form::Decompressed);
        let make = async { Ok(self.charged(decompress.await?)) };
        self.inner.cache.get_or_insert_async(&key, make).await
    }

    /// Returns a document if it is in memory.
    pub(super) fn cached(&self, location: &Location) -> Option<Bytes> {
        let content = self.inner.cache.get(&(location.clone(), Form::Stored))?;
        self.inner.counters.answered.add(1);
        Some(content)
    }

    /// Frees the memory of documents that newer versions have replaced. They can still be read.
    pub fn uncache(&self, locations: &[String]) {
        for location in locations.iter().filter_map(|location| Location::parse(location).ok()) {
            self.inner.cache.remove(&(location.clone(), Form::Stored));
            self.inner.cache.remove(&(location, Form::Decompressed));
        }
    }

    /// Keeps a copy of a document that another frontend has written for an applied command, unless
    /// it would take more than half of the cache.
    pub fn keep_copy(&self, location: &Location, content: &[u8]) {
        self.uncache(&[location.to_string()]);
        let cache = &self.inner.cache;
        if content.len() as u64 <= cache.capacity() / 2 {
            let content = self.charged(Bytes::copy_from_slice(content));
            cache.insert((location.clone(), Form::Stored), content);
        }
    }

    async fn read_one(
        &self,
        location: &Location,
        deadline: Instant,
    ) -> Result<Option<Bytes>, Failure> {
        let Inner { cache, counters, discards, .. } = &*self.inner;
        if discards.lock().contains_key(location) {
            return Ok(None);
        }
        // Only one of several concurrent readers asks the store.
        let key = (location.clone(), Form::Stored);
        let read = cache.get_or_insert_async(&key, self.load(location, deadline));
        let read = timeout_at(deadline, read)
            .await
            .unwrap_or_else(|_elapsed| Err(Unread::Failed(failed(location, &StoreError::late()))));
        match read {
            Ok(content) => {
                counters.answered.add(1);
                Ok(Some(content))
            }
            Err(Unread::Missing) => Ok(None),
            Err(Unread::Failed(failure)) => {
                counters.failed.add(1);
                self.inner.outage.note(&failure);
                Err(failure)
            }
        }
    }

    async fn load(&self, location: &Location, deadline: Instant) -> Result<Bytes, Unread> {
        let Inner { folders, counters, .. } = &*self.inner;
        let folder = folders.of(location, deadline).await.map_err(Unread::Failed)?;
        let found = self.fetch(&folder, location, DOCUMENT_BYTES_MAX, deadline).await;
        let Some(content) = found.map_err(Unread::Failed)? else {
            // If the whole folder is gone, the document is not missing but out of reach.
            let seen = folders.look(&folder, Duration::ZERO, deadline).await;
            return Err(seen.map_or_else(Unread::Failed, |_| Unread::Missing));
        };
        counters.read.add(1);
        self.inner.outage.end();
        Ok(content)
    }

    /// Writes new documents. All are durable when this returns. Counts as done for a document that
    /// exists with the same content, because the answer to its first write may have been lost.
    /// Returns the locations of those that this call has surely written.
    ///
    /// A location that ends with a slash and has no content stands for an empty folder. Only disks
    /// have folders. They are never deleted, because another request may need the same folder.
    ///
    /// # Errors
    /// If one cannot be written, if another document has its location, or if the folder belongs to
    /// another cluster. Then deletes those that this call has surely written. One whose write has
    /// no known outcome may stay, and so may all if the future is dropped.
    pub async fn write(
        &self,
        documents: Vec<(String, Bytes)>,
        deadline: Instant,
    ) -> Result<Vec<String>, Failure> {
        let deadline = limit(deadline);
        let parse = |(location, content): (String, Bytes)| {
            let location = Location::parse(&location)?;
            if content.len() > DOCUMENT_BYTES_MAX {
                let error = StoreError::too_large(content.len() as u64, DOCUMENT_BYTES_MAX);
                return Err(failed(&location, &error));
            }
            Ok((location, content))
        };
        let (empty, documents): (Vec<_>, Vec<_>) = documents
            .into_iter()
            .partition(|(location, content)| location.ends_with('/') && content.is_empty());
        let documents = documents.into_iter().map(parse).collect::<Result<Vec<_>, _>>()?;
        for (folder, _) in empty {
            let made = self.make_folder(Location::parse(&folder)?, deadline).await;
            made.inspect_err(|_| self.inner.counters.failed.add(1))?;
        }
        let writes = documents
            .iter()
            .map(|(location, content)| self.write_one(location, content, deadline).boxed());
        let writes = stream::iter(writes.collect::<Vec<_>>()).buffered(PARALLEL_WRITES_MAX);
        let written: Vec<_> = writes.collect().await;
        let (mut own, mut failure) = (Vec::new(), None);
        for ((location, _), written) in documents.iter().zip(written) {
            match written {
                Ok(is_own) => own.extend(is_own.then(|| location.to_string())),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        if let Some(failure) = failure {
            self.inner.counters.failed.add(1);
            self.inner.outage.note(&failure);
            self.discard(own);
            return Err(failure);
        }
        if !documents.is_empty() {
            self.inner.outage.end();
        }
        self.inner.counters.written.add(documents.len());
        for (location, content) in documents {
            self.inner.cache.insert((location, Form::Stored), content);
        }
        Ok(own)
    }

    /// Returns true if this call has surely written the document.
    async fn write_one(
        &self,
        location: &Location,
        content: &Bytes,
        deadline: Instant,
    ) -> Result<bool, Failure> {
        let Inner { store, folders, .. } = &*self.inner;
        self.wait_discarded(location, deadline).await;
        let folder = folders.of(location, deadline).await?;
        let create = |claim: Claim| {
            let calls = &folder.calls;
            async move { calls.create(&**store, Some(&claim), location, content, deadline).await }
        };
        self.as_owner(&folder, deadline, create).await?.map_err(|error| failed(location, &error))
    }

    async fn make_folder(&self, place: Location, deadline: Instant) -> Result<(), Failure> {
        let Inner { store, folders, .. } = &*self.inner;
        let folder = folders.around(place.clone(), deadline).await?;
        let create = |claim: Claim| {
            let (calls, place) = (&folder.calls, &place);
            async move { calls.make(deadline, || store.create_folder_in(&claim, place)).await }
        };
        self.as_owner(&folder, deadline, create).await?.map_err(|error| failed(&place, &error))
    }

    /// Writes with the claim of this cluster, and once more if the markers have changed meanwhile.
    async fn as_owner<T, F: Future<Output = Result<T, StoreError>>>(
        &self,
        folder: &Folder,
        deadline: Instant,
        write: impl Fn(Claim) -> F,
    ) -> Result<Result<T, StoreError>, Failure> {
        let claim = |fresh| self.inner.folders.own_claim(folder, fresh, deadline);
        let written = write(claim(OWNER_FRESH).await?).await;
        if written.as_ref().is_err_and(|error| error.kind == StoreErrorKind::ClaimChanged) {
            return Ok(write(claim(Duration::ZERO).await?).await);
        }
        Ok(written)
    }

    /// Waits until a document is deleted, if it was discarded. Its location can then be used again.
    pub(super) async fn wait_discarded(&self, location: &Location, deadline: Instant) {
        let discarded = self.inner.discards.lock().get(location).cloned();
        if let Some(discarded) = discarded {
            let _ = timeout_at(deadline, discarded.cancelled()).await;
        }
    }

    /// Deletes documents that [`write`](Self::write) has surely written, after their command was
    /// surely refused. Works in the background, and leaves them if the store does not answer. On
    /// this frontend, they no longer exist when this returns.
    pub fn discard(&self, locations: Vec<String>) {
        self.delete_later(locations, false);
    }

    /// Deletes documents that a module no longer needs, as [`discard`](Self::discard) does. Leaves
    /// markers, backups, and all that is not in a folder of this cluster.
    pub fn delete_needless(&self, locations: Vec<String>) {
        self.delete_later(locations, true);
    }

    fn delete_later(&self, locations: Vec<String>, checks_owner: bool) {
        let deadline = Instant::now() + PATIENCE;
        for text in locations {
            let parsed = Location::parse(&text).ok();
            let stays = |at: &Location| Marker::is_at(at) || at.path().ends_with(".qbk");
            let Some(location) = parsed.filter(|at| !(checks_owner && stays(at))) else {
                self.inner.counters.failed.add(1);
                crate::logging::warn!("{text:?} is not deleted, because it names no external file");
                continue;
            };
            let ended = CancellationToken::new();
            {
                let mut discards = self.inner.discards.lock();
                if discards.len() >= DISCARDS_MAX {
                    self.inner.counters.failed.add(1);
                    crate::logging::warn!(
                        %location,
                        "too many external files are being deleted; this one stays"
                    );
                    continue;
                }
                discards.insert(location.clone(), ended.clone());
            }
            for form in [Form::Stored, Form::Decompressed] {
                self.inner.cache.remove(&(location.clone(), form));
            }
            let inner = Arc::clone(&self.inner);
            tokio::spawn(async move {
                let delete = || inner.store.delete(&location);
                let folder = async {
                    let folder = inner.folders.of(&location, deadline).await?;
                    if checks_owner {
                        inner.folders.owned(&folder, OWNER_FRESH, deadline).await?;
                    }
                    Ok::<_, Failure>(folder)
                };
                let deleted = match folder.await {
                    Ok(folder) => folder.calls.make(deadline, delete).await,
                    Err(failure) => Err(StoreError::new(StoreErrorKind::Refused, failure.message)),
                };
                match deleted {
                    Ok(()) => inner.counters.discarded.add(1),
                    Err(error) => {
                        inner.counters.failed.add(1);
                        crate::logging::warn!(
                            %location,
                            "an external file that nobody needs stays: {error}"
                        );
                    }
                }
                inner.discards.lock().remove(&location);
                ended.cancel();
            });
        }
    }

    /// Returns the problem of this frontend with folders on disks, if it has one.
    pub fn problem(&self) -> Option<String> {
        let unseen = self.inner.folders.unseen()?;
        Some(format!("it does not see the folder of the documents in {unseen}: mount it there"))
    }

    /// Returns the error of the last access to a store, if that has failed lately, or else the
    /// mistake in the file with keys.
    pub fn outage(&self) -> Option<String> {
        self.inner.outage.reason().or_else(|| self.inner.store.slip_in_keys())
    }

    /// Returns the counters of this frontend.
    pub fn counts(&self) -> DocumentCounts {
        let Inner { cache, counters, .. } = &*self.inner;
        let read = counters.read.get();
        DocumentCounts {
            cached: counters.answered.get().saturating_sub(read),
            read,
            written: counters.written.get(),
            discarded: counters.discarded.get(),
            failed: counters.failed.get(),
            cached_bytes: cache.weight(),
        }
    }
}

/// Returns the deadline for a call that has `deadline` itself.
pub(super) fn limit(deadline: Instant) -> Instant {
    deadline.min(Instant::now() + PATIENCE)
}
