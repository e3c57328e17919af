//! Finds the claimed folder of a document, and its owner.
//!
//! Documents are read and written only below a folder with a [marker](super::marker). So a location
//! that a client has made up leads to no other file, and a folder on a disk that is not mounted is
//! an error instead of a folder without documents.

use std::collections::BTreeMap;
use std::iter::successors;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{join, join_all};
use parking_lot::Mutex;
use quorate_wire::{Failure, errors};
use tokio::time::{Instant, timeout_at};

use super::calls::Calls;
use super::marker::{MARKERS_MAX, Marker, describe};
use super::{Claim, DocumentStore, Location, Scheme, StoreError, StoreErrorKind};
use crate::types::{ClusterId, Generation};

/// Time for which the owner of a folder in an object store is not asked for again before a write.
/// After a takeover, the previous owner may write for this time. On a disk, each write checks the
/// markers itself.
pub(super) const OWNER_FRESH: Duration = Duration::from_secs(5);
/// Maximum number of folders that are remembered.
const FOLDERS_MAX: usize = 1000;

/// Looks for the time of the recovery that began this generation.
type FindRecovery = Box<dyn Fn() -> Option<u64> + Send + Sync>;

/// A claimed folder.
pub(super) struct Folder {
    pub location: Location,
    /// The calls for documents in this folder.
    pub calls: Calls,
    seen: tokio::sync::Mutex<Seen>,
    /// True after a claim through this frontend has succeeded.
    is_confirmed: AtomicBool,
    /// The end of the [upkeep](super::upkeep), while that runs.
    pub in_use_until: Mutex<Option<Instant>>,
}

impl Folder {
    pub fn is_confirmed(&self) -> bool {
        self.is_confirmed.load(Ordering::Relaxed)
    }

    pub fn confirm(&self) {
        self.is_confirmed.store(true, Ordering::Relaxed);
    }
}

/// The last marker of a folder, when it was last looked for.
#[derive(Clone)]
pub(super) struct Seen {
    pub number: u32,
    pub content: Bytes,
    /// None if further markers were not looked for yet.
    at: Option<Instant>,
}

/// The claimed folders that this frontend knows.
pub(super) struct Folders {
    store: Arc<dyn DocumentStore>,
    owner: (ClusterId, Generation),
    pub find_recovery: OnceLock<FindRecovery>,
    recovery: OnceLock<u64>,
    known: Mutex<BTreeMap<Location, Arc<Folder>>>,
    /// The calls that look for markers in buckets.
    searches: Calls,
    /// The same on disks. A disk that hangs keeps its calls for good.
    disk_searches: Calls,
    /// A folder on a disk that this frontend did not see when it was last needed.
    unseen: Mutex<Option<Location>>,
    /// The last known markers of the folders on disks that the cluster needs: by folder, the
    /// location and the content.
    markers: Mutex<BTreeMap<Location, (Location, Bytes)>>,
}

impl Folders {
    /// Creates the list. `seed` decides the pauses between attempts.
    pub fn new(store: Arc<dyn DocumentStore>, owner: (ClusterId, Generation), seed: u64) -> Self {
        let (known, unseen, markers, find_recovery, recovery) = Default::default();
        let searches = Calls::seeded(seed);
        let disk_searches = searches.sibling(Scheme::File);
        Self {
            store,
            owner,
            find_recovery,
            recovery,
            known,
            searches,
            disk_searches,
            unseen,
            markers,
        }
    }

    /// Returns the time of the recovery that began this generation, once it is known.
    pub fn recovery(&self) -> Option<u64> {
        if self.owner.1 > Generation(1) && self.recovery.get().is_none() {
            let find = self.find_recovery.get()?;
            let found = find()?;
            self.recovery.get_or_init(|| found);
        }
        self.recovery.get().copied()
    }

    /// Returns the calls for markers of a folder that may be unknown.
    pub fn searches(&self, folder: &Location) -> &Calls {
        match folder.scheme() {
            Scheme::File => &self.disk_searches,
            _ => &self.searches,
        }
    }

    /// Returns a folder on a disk that this frontend did not see when it was last needed.
    pub fn unseen(&self) -> Option<Location> {
        self.unseen.lock().clone()
    }

    /// Returns the markers of the folders on disks that the cluster needs.
    pub fn markers(&self) -> Vec<(Location, Bytes)> {
        self.markers.lock().values().cloned().collect()
    }

    /// Adds a folder to those that the cluster needs, if it is on a disk. `claimed` is the folder
    /// itself or one that contains it.
    pub fn need(&self, folder: &Location, claimed: &Folder, seen: &Seen) {
        if folder.scheme() != Scheme::File {
            return;
        }
        let marker = (Marker::location(&claimed.location, seen.number), seen.content.clone());
        self.markers.lock().insert(folder.clone(), marker);
    }

    /// Looks for the folders on disks that the cluster needs. They replace those of
    /// [`markers`](Self::markers), and the one that [`unseen`](Self::unseen) returns.
    pub async fn look_for(&self, folders: Vec<Location>, deadline: Instant) {
        let mut missing = None;
        for folder in &folders {
            if let Ok(Some(claimed)) = self.find(folder, deadline).await
                && let Ok(seen) = self.look(&claimed, Duration::ZERO, deadline).await
            {
                self.need(folder, &claimed, &seen);
            } else {
                // Its marker stays: new frontends must see the folder even while this one does not.
                missing.get_or_insert_with(|| folder.clone());
            }
        }
        self.markers.lock().retain(|folder, _| folders.contains(folder));
        *self.unseen.lock() = missing;
    }

    /// Returns the claimed folder that contains a document.
    pub async fn of(&self, document: &Location, deadline: Instant) -> Result<Arc<Folder>, Failure> {
        let parent = document.parent().ok_or_else(|| unclaimed(document))?;
        self.around(parent, deadline).await
    }

    /// Returns the claimed folder that contains a place or is that place.
    pub async fn around(&self, place: Location, deadline: Instant) -> Result<Arc<Folder>, Failure> {
        match self.find(&place, deadline).await? {
            Some(folder) => Ok(folder),
            None => Err(self.lost(place)),
        }
    }

    /// Returns the nearest folder that contains `place` or is `place`, of those that this frontend
    /// knows.
    pub fn known(&self, place: &Location) -> Option<Arc<Folder>> {
        let known = self.known.lock();
        parents(place).find_map(|parent| known.get(&parent).cloned())
    }

    /// Returns the nearest claimed folder that contains `place` or is `place`.
    pub async fn find(
        &self,
        place: &Location,
        deadline: Instant,
    ) -> Result<Option<Arc<Folder>>, Failure> {
        if let Some(known) = self.known(place) {
            return Ok(Some(known));
        }
        let top = timeout_at(deadline, self.store.top_of_store(place)).await;
        let top = top.map_err(|_elapsed| failed(place, &StoreError::late()))?;
        let is_in_store = |parent: &Location| top.as_ref().is_none_or(|top| parent.is_in(top));
        let parents: Vec<_> = parents(place).take_while(is_in_store).collect();
        let read = |parent| self.marker(self.searches(parent), parent, 1, deadline).boxed();
        let markers: Vec<_> = parents.iter().map(read).collect();
        let mut refused = None;
        for (parent, marker) in parents.iter().zip(join_all(markers).await) {
            match marker {
                Ok(Some(content)) => return Ok(Some(self.remember(parent.clone(), content))),
                Ok(None) => {}
                // Keys are often valid for a part of a bucket only.
                Err(error) if error.kind == StoreErrorKind::Refused => {
                    refused.get_or_insert((parent, error));
                }
                Err(error) => return Err(failed(parent, &error)),
            }
        }
        match refused {
            Some((parent, error)) if parent == place => Err(failed(parent, &error)),
            _ => Ok(None),
        }
    }

    /// Remembers a folder, given its first marker.
    pub fn remember(&self, location: Location, content: Bytes) -> Arc<Folder> {
        let mut known = self.known.lock();
        if known.len() >= FOLDERS_MAX {
            known.clear();
        }
        let new = || {
            let seen = Seen { number: 1, content, at: None }.into();
            let calls = self.searches.sibling(location.scheme());
            let (is_confirmed, in_use_until) = Default::default();
            Arc::new(Folder { location: location.clone(), calls, seen, is_confirmed, in_use_until })
        };
        Arc::clone(known.entry(location.clone()).or_insert_with(new))
    }

    /// Forgets the folders that contain `place`, so that they are looked for again.
    pub fn forget(&self, place: &Location) {
        self.known.lock().retain(|folder, _| !place.is_in(folder));
    }

    /// Reads a marker.
    pub async fn marker(
        &self,
        calls: &Calls,
        folder: &Location,
        number: u32,
        deadline: Instant,
    ) -> Result<Option<Bytes>, StoreError> {
        let marker = Marker::location(folder, number);
        calls.make(deadline, || self.store.get(&marker)).await
    }

    /// Returns the claim with which this cluster writes to a folder. Its markers were read at most
    /// `fresh` ago.
    pub async fn own_claim(
        &self,
        folder: &Folder,
        fresh: Duration,
        deadline: Instant,
    ) -> Result<Claim, Failure> {
        let Seen { number, content, .. } = self.owned(folder, fresh, deadline).await?;
        let folder = folder.location.clone();
        let [marker, next_marker] = [number, number + 1].map(|at| Marker::location(&folder, at));
        Ok(Claim { folder, marker, content, next_marker })
    }

    /// Checks that the folder belongs to this cluster.
    pub async fn check_owner(&self, folder: &Folder, deadline: Instant) -> Result<(), Failure> {
        let is_disk = folder.location.scheme() == Scheme::File;
        let fresh = if is_disk { Duration::ZERO } else { OWNER_FRESH };
        self.owned(folder, fresh, deadline).await.map(drop)
    }

    /// Returns the last marker of a folder, as [`look`](Self::look) does, if it names this cluster.
    pub async fn owned(
        &self,
        folder: &Folder,
        fresh: Duration,
        deadline: Instant,
    ) -> Result<Seen, Failure> {
        let mut seen = self.look(folder, fresh, deadline).await?;
        if !fresh.is_zero() && !Marker::names(&seen.content, self.owner, self.recovery()) {
            // Another frontend of this cluster may have taken it over since.
            seen = self.look(folder, Duration::ZERO, deadline).await?;
        }
        match Marker::names(&seen.content, self.owner, self.recovery()) {
            true => Ok(seen),
            false => Err(self.foreign(folder, &seen)),
        }
    }

    /// Returns the last marker of a folder, as it was at most `fresh` before this call.
    pub async fn look(
        &self,
        folder: &Folder,
        fresh: Duration,
        deadline: Instant,
    ) -> Result<Seen, Failure> {
        let asked = Instant::now();
        let late = |_| failed(&folder.location, &StoreError::late());
        let mut seen = timeout_at(deadline, folder.seen.lock()).await.map_err(late)?;
        if seen.at.is_some_and(|at| at + fresh > asked) {
            return Ok(seen.clone());
        }
        *seen = self.last_marker(folder, seen.number, deadline).await?;
        Ok(seen.clone())
    }

    /// Works as [`look`](Self::look), but nobody waits for it.
    pub async fn look_ahead(&self, folder: &Folder, deadline: Instant) {
        let number = folder.seen.lock().await.number;
        let Ok(found) = self.last_marker(folder, number, deadline).await else { return };
        let mut seen = folder.seen.lock().await;
        if seen.number <= found.number && seen.at < found.at {
            *seen = found;
        }
    }

    /// Reads the markers of a folder from a known one on.
    async fn last_marker(
        &self,
        folder: &Folder,
        mut number: u32,
        deadline: Instant,
    ) -> Result<Seen, Failure> {
        let began = Instant::now();
        let is_disk = folder.location.scheme() == Scheme::File;
        let read = |number| self.marker(&folder.calls, &folder.location, number, deadline);
        let (last, mut next) = join(read(number), read(number + 1)).await;
        let last = last.map_err(|error| failed(&folder.location, &error))?;
        let Some(mut content) = last else {
            self.known.lock().remove(&folder.location);
            return Err(self.lost(folder.location.clone()));
        };
        loop {
            match next {
                Ok(Some(newer)) if number < MARKERS_MAX => (number, content) = (number + 1, newer),
                Ok(Some(_)) => {
                    let message =
                        format!("{} has more than {MARKERS_MAX} markers", folder.location);
                    return Err(Failure::of(errors::OTHER_OWNER, message));
                }
                Ok(None) => break,
                // S3 also refuses if the document does not exist and the bucket may not be listed.
                Err(error) if error.kind == StoreErrorKind::Refused && !is_disk => break,
                Err(error) => return Err(failed(&folder.location, &error)),
            }
            next = read(number + 1).await;
        }
        if is_disk {
            let mut unseen = self.unseen.lock();
            unseen.take_if(|unseen| unseen.is_in(&folder.location));
        }
        Ok(Seen { number, content, at: Some(began) })
    }

    fn foreign(&self, folder: &Folder, seen: &Seen) -> Failure {
        let (folder, owner) = (&folder.location, Marker::owner(&seen.content));
        let this = describe(self.owner, self.recovery());
        let message = format!(
            "{folder} belongs to {owner}; this is {this}. Nothing was written. If the other \
             cluster no longer uses the location, run ALTER SYSTEM TAKE OVER WAREHOUSE '{folder}'"
        );
        Failure::of(errors::OTHER_OWNER, message)
    }

    /// Returns the error for a place that is in no claimed folder.
    fn lost(&self, place: Location) -> Failure {
        if place.scheme() != Scheme::File {
            return unclaimed(&place);
        }
        let message = format!(
            "this frontend does not see the directory with {place}, or nobody has claimed it: no \
             directory above has a file .quorate.json. Mount the directory here under the same path"
        );
        *self.unseen.lock() = Some(place);
        Failure::of(errors::STORAGE_UNREACHABLE, message)
    }
}

/// Returns a place and all folders that contain it, from the inside out.
fn parents(place: &Location) -> impl Iterator<Item = Location> {
    successors(Some(place.clone()), Location::parent)
}

pub(super) fn unclaimed(place: &Location) -> Failure {
    let message = format!("{place} is in no location that this cluster uses for external files");
    Failure::of(errors::STORAGE_UNREACHABLE, message)
}

/// Returns the error for a call that has failed after all attempts.
pub(super) fn failed(location: &Location, error: &StoreError) -> Failure {
    let shown = quorate_wire::store_url::without_login(location.as_str());
    let (code, advice) = match error.kind {
        StoreErrorKind::Exists => {
            return Failure::of(errors::CONFLICT, format!("cannot write {shown}: {error}"));
        }
        StoreErrorKind::OutsideFolder | StoreErrorKind::Unsuitable => {
            (errors::INVALID_ARGUMENT, "")
        }
        StoreErrorKind::TooLarge => (errors::TOO_LARGE, crate::contract::SHRINK_FILE),
        StoreErrorKind::Throttled => {
            (errors::STORAGE_UNREACHABLE, " (try again later, with fewer requests at once)")
        }
        _ if location.scheme() == Scheme::File => (errors::STORAGE_UNREACHABLE, ""),
        _ => (
            errors::STORAGE_UNREACHABLE,
            " (check the endpoint and the keys of the store: AWS_.., GOOGLE_.. or AZURE_.. in the \
             environment or in storage_keys_file, where a further store needs a section \
             [store URL]. Properties of a catalog are for engines only)",
        ),
    };
    Failure::of(code, format!("cannot access {shown}{advice}: {error}"))
}
