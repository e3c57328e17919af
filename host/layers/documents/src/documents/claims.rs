//! Claims folders for a cluster, and takes them over from another one.

use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use quorate_wire::{Failure, errors};
use tokio::time::Instant;

use super::folders::{Folder, OWNER_FRESH, failed, unclaimed};
use super::marker::{MARKERS_MAX, Marker};
use super::{Documents, Location, Scheme, StoreErrorKind, limit};

/// Time limit for looking for all folders on disks.
const LOOK_TIMEOUT: Duration = Duration::from_secs(10);

/// Time limit for finding out whether a folder belongs to another cluster.
const FOREIGN_TIMEOUT: Duration = Duration::from_secs(2);

/// Time limit for deleting the probe of a test, also after the deadline of that test.
const TIDY_TIMEOUT: Duration = Duration::from_secs(5);

/// The lowest number of a probe: a document that is written like a marker and deleted again. No
/// marker has such a number.
const PROBES: u32 = 1 << 31;

/// The other frontends of the cluster, which must see the same folders on disks.
pub trait Peers: Send + Sync + 'static {
    /// Asks all other registered frontends to read a marker. Returns those that do not answer or
    /// read something else, each with the reason.
    fn strangers(
        &self,
        folder: &str,
        number: u32,
        content: Bytes,
        deadline: Instant,
    ) -> BoxFuture<'_, Vec<String>>;
}

impl Documents {
    /// Marks a folder as one of this cluster, so that documents below it can be read and written.
    /// Succeeds if this cluster has already marked it or a folder above it.
    ///
    /// # Errors
    /// If another cluster or generation has marked it, if it cannot be written, or if it is on a
    /// disk and a frontend does not see it under the same path. Also if it overlaps the folders of
    /// a frontend, if it contains the backups, or if its store overwrites documents.
    pub async fn claim(&self, folder: &str, deadline: Instant) -> Result<(), Failure> {
        let (folder, deadline) = (parse(folder)?, limit(deadline));
        self.check_folder(&folder, deadline).await?;
        self.refuse_backups(folder.as_str()).await?;
        if let Some(known) = self.inner.folders.known(&folder).filter(|known| known.is_confirmed())
        {
            match self.inner.folders.check_owner(&known, deadline).await {
                // The marker may be gone.
                Err(failure) if errors::STORAGE_UNREACHABLE.is(&failure) => {}
                checked => return checked,
            }
        }
        self.inner.folders.forget(&folder);
        let found = self.inner.folders.find(&folder, deadline).await?;
        let is_new = found.is_none();
        let found = match found {
            Some(found) => {
                self.check_claimed(&found, deadline).await?;
                found
            }
            None => {
                check_new(folder.as_str())?;
                self.probe(&folder, deadline).await?;
                let content = self.mark(&folder, 1, deadline).await?;
                let found = self.inner.folders.remember(folder, content);
                let seen = self.inner.folders.owned(&found, Duration::ZERO, deadline).await?;
                self.inner.folders.need(&found.location, &found, &seen);
                found
            }
        };
        if self.store_overwrites(&found, deadline).await? {
            if is_new {
                self.remove_first_marker(&found.location).await;
            }
            return Err(overwrites(&found.location));
        }
        found.confirm();
        Ok(())
    }

    /// Deletes the marker that a refused claim has written. No other frontend can rely on this
    /// marker, because the store fails the same check there.
    async fn remove_first_marker(&self, folder: &Location) {
        self.inner.folders.forget(folder);
        let (marker, calls) = (Marker::location(folder, 1), self.inner.folders.searches(folder));
        let delete = || self.inner.store.delete(&marker);
        if let Err(error) = calls.make(Instant::now() + TIDY_TIMEOUT, delete).await {
            crate::logging::warn!(%marker, "a file that nobody needs stays: {error}");
        }
    }

    async fn check_folder(&self, folder: &Location, deadline: Instant) -> Result<(), Failure> {
        let calls = self.inner.folders.searches(folder);
        let checked = calls.make(deadline, || self.inner.store.check_folder(folder)).await;
        checked.map_err(|error| failed(folder, &error))
    }

    /// Returns whether an object store ignores the header that asks it to keep a document that
    /// exists. Writes the last marker again with the same content, which harms nothing.
    async fn store_overwrites(&self, folder: &Folder, deadline: Instant) -> Result<bool, Failure> {
        if folder.location.scheme() == Scheme::File {
            return Ok(false);
        }
        let claim = self.inner.folders.own_claim(folder, OWNER_FRESH, deadline).await?;
        let again = || self.inner.store.create(&claim.marker, claim.content.clone());
        let Err(error) = folder.calls.make(deadline, again).await else {
            return Ok(true);
        };
        match error.kind {
            // The keys may open only a part of the marked folder.
            StoreErrorKind::Exists | StoreErrorKind::Refused => Ok(false),
            _ => Err(failed(&claim.marker, &error)),
        }
    }

    /// Checks that every frontend sees a folder on a disk under the same path, before the folder
    /// gets a marker. A marker could not be removed again after a failure, because another frontend
    /// may have found it meanwhile and use the folder.
    async fn probe(&self, folder: &Location, deadline: Instant) -> Result<(), Failure> {
        if self.peers.is_none() || folder.scheme() != Scheme::File {
            return Ok(());
        }
        let number = self.probe_number();
        let content = self.mark(folder, number, deadline).await?;
        let checked = self.check_peers(folder, (number, content), deadline).await;
        let (probe, calls) =
            (Marker::location(folder, number), self.inner.folders.searches(folder));
        let deleted = calls.make(deadline, || self.inner.store.delete(&probe)).await;
        if let Err(error) = deleted {
            crate::logging::warn!(%probe, "a file that nobody needs stays: {error}");
        }
        checked
    }

    fn probe_number(&self) -> u32 {
        let claim = self.inner.claims.fetch_add(1, Ordering::Relaxed);
        PROBES | self.inner.start_number.wrapping_add(claim) as u32
    }

    /// Makes the checks of a claim without claiming the folder: writes, reads and deletes a probe.
    pub async fn test_folder(&self, folder: &str, deadline: Instant) -> Result<(), Failure> {
        check_new(folder)?;
        let (folder, deadline) = (parse(folder)?, limit(deadline));
        self.check_folder(&folder, deadline).await?;
        self.refuse_backups(folder.as_str()).await?;
        let (store, folders) = (&self.inner.store, &self.inner.folders);
        if let Some(found) = folders.find(&folder, deadline).await? {
            folders.check_owner(&found, deadline).await?;
        }
        let number = self.probe_number();
        let (probe, calls) = (Marker::location(&folder, number), folders.searches(&folder));
        let checked = async {
            let content = self.mark(&folder, number, deadline).await?;
            if self.marker(folder.as_str(), number, deadline).await?.as_ref() != Some(&content) {
                let message = format!("the store does not return {probe} as it was written");
                return Err(Failure::of(errors::STORAGE_UNREACHABLE, message));
            }
            match calls.make(deadline, || store.create(&probe, content.clone())).await {
                Ok(()) => return Err(overwrites(&folder)),
                Err(error) if error.kind == StoreErrorKind::Exists => {}
                Err(error) => return Err(failed(&probe, &error)),
            }
            self.check_peers(&folder, (number, content), deadline).await
        };
        let checked = checked.await;
        let deleted = calls.make(Instant::now() + TIDY_TIMEOUT, || store.delete(&probe)).await;
        checked.and(deleted.map_err(|error| {
            let message = format!("{probe} was written, but cannot be deleted: {error}");
            Failure::of(errors::STORAGE_UNREACHABLE, message)
        }))
    }

    /// Makes this cluster the owner of a folder that another cluster or generation has marked, or
    /// nobody. The previous owner can still write to it for five seconds.
    ///
    /// # Errors
    /// As [`claim`](Self::claim), and if another cluster takes the folder over at the same time.
    pub async fn take_over(&self, folder: &str, deadline: Instant) -> Result<(), Failure> {
        let (folder, deadline) = (parse(folder)?, limit(deadline));
        self.inner.folders.forget(&folder);
        let Some(found) = self.inner.folders.find(&folder, deadline).await? else {
            return self.claim(folder.as_str(), deadline).await;
        };
        if found.location != folder {
            let message = format!("{folder} is a part of {}: take that over", found.location);
            return Err(Failure::of(errors::INVALID_ARGUMENT, message));
        }
        let seen = self.inner.folders.look(&found, Duration::ZERO, deadline).await?;
        if !Marker::names(&seen.content, self.inner.owner, self.inner.folders.recovery()) {
            let number = seen.number + 1;
            if number > MARKERS_MAX {
                let message = format!("{folder} was taken over too often");
                return Err(Failure::of(errors::OTHER_OWNER, message));
            }
            self.mark(&folder, number, deadline).await?;
            let previous = Marker::owner(&seen.content);
            crate::logging::warn!(%folder, previous, "took over a location with external files");
        }
        self.check_claimed(&found, deadline).await
    }

    /// Checks that a folder belongs to this cluster, and that every frontend sees it if it is on a
    /// disk.
    async fn check_claimed(&self, folder: &Folder, deadline: Instant) -> Result<(), Failure> {
        let seen = self.inner.folders.owned(folder, Duration::ZERO, deadline).await?;
        let marker = (seen.number, seen.content.clone());
        self.check_peers(&folder.location, marker, deadline).await?;
        self.inner.folders.need(&folder.location, folder, &seen);
        Ok(())
    }

    /// Checks that a folder belongs to this cluster and generation, or lies in one that does.
    ///
    /// # Errors
    /// If another one has marked it, if nobody has, or if the markers cannot be read.
    pub async fn check_owner(&self, folder: &Location, deadline: Instant) -> Result<(), Failure> {
        let (folders, deadline) = (&self.inner.folders, limit(deadline));
        folders.forget(folder);
        match folders.find(folder, deadline).await? {
            Some(found) => folders.check_owner(&found, deadline).await,
            None => Err(unclaimed(folder)),
        }
    }

    /// Looks for those of `folders` that are on disks. [`problem`](Self::problem) then names one
    /// that this frontend does not see, if there is one.
    pub async fn look_for(&self, folders: &[String]) {
        let folders = folders.iter().filter_map(|folder| Location::parse(folder).ok());
        let folders = folders.filter(|folder| folder.scheme() == Scheme::File);
        self.inner.folders.look_for(folders.collect(), limit(Instant::now() + LOOK_TIMEOUT)).await;
    }

    /// Returns location and content of the markers of all folders on disks that the cluster needs,
    /// as this frontend has last read them. Every frontend must see them. Folders that the cluster
    /// has needed for less than ten seconds may be missing.
    pub fn markers(&self) -> Vec<(Location, Bytes)> {
        self.inner.folders.markers()
    }

    /// Checks that a folder does not belong to another cluster or generation. A folder that cannot
    /// be reached counts as free, after at most two seconds.
    ///
    /// # Errors
    /// If another one has marked it.
    pub async fn refuse_foreign(&self, folder: &str, deadline: Instant) -> Result<(), Failure> {
        let folder = Location::parse(folder)?;
        let deadline = deadline.min(Instant::now() + FOREIGN_TIMEOUT);
        let folders = &self.inner.folders;
        let checked = async {
            match folders.find(&folder, deadline).await? {
                Some(found) => folders.check_owner(&found, deadline).await,
                None => Ok(()),
            }
        };
        checked.await.or_else(|failure| match errors::OTHER_OWNER.is(&failure) {
            true => Err(failure),
            false => Ok(()),
        })
    }

    /// Reads a marker of a folder for another frontend.
    ///
    /// # Errors
    /// If the folder cannot be read, or if the marker is a probe and this frontend must not use the
    /// folder.
    pub async fn marker(
        &self,
        folder: &str,
        number: u32,
        deadline: Instant,
    ) -> Result<Option<Bytes>, Failure> {
        let folder = Location::parse(folder)?;
        if number >= PROBES {
            self.check_folder(&folder, limit(deadline)).await?;
        }
        let folders = &self.inner.folders;
        let calls = folders.searches(&folder);
        let read = folders.marker(calls, &folder, number, limit(deadline)).await;
        read.map_err(|error| failed(&folder, &error))
    }

    /// Writes a marker with the name of this cluster, if there is none with this number. Returns
    /// the marker that is there then.
    async fn mark(
        &self,
        folder: &Location,
        number: u32,
        deadline: Instant,
    ) -> Result<Bytes, Failure> {
        let ((cluster, generation), start) = (self.inner.owner, self.inner.start_number);
        let claim = self.inner.claims.fetch_add(1, Ordering::Relaxed);
        let claim = format!("{start:016x}-{claim}");
        let recovery = self.inner.folders.recovery();
        let content =
            Marker { cluster: cluster.0, generation: generation.0, recovery, claim }.pack();
        let location = Marker::location(folder, number);
        let (store, calls) = (&*self.inner.store, self.inner.folders.searches(folder));
        match calls.create(store, None, &location, &content, deadline).await {
            Ok(_) => Ok(content),
            Err(error) if error.kind == StoreErrorKind::Exists => {
                let found = self.marker(folder.as_str(), number, deadline).await?;
                found.ok_or_else(|| failed(&location, &error))
            }
            Err(error) => Err(failed(&location, &error)),
        }
    }

    /// Checks that every frontend reads this marker of a folder, if the folder is on a disk.
    async fn check_peers(
        &self,
        folder: &Location,
        (number, content): (u32, Bytes),
        deadline: Instant,
    ) -> Result<(), Failure> {
        let Some(peers) = self.peers.as_ref().filter(|_| folder.scheme() == Scheme::File) else {
            return Ok(());
        };
        let strangers = peers.strangers(folder.as_str(), number, content, deadline).await;
        if strangers.is_empty() {
            return Ok(());
        }
        let message = format!(
            "every frontend must see {folder} under the same path, but these do not: {}. Mount the \
             same directory there, or use an object store",
            strangers.join("; ")
        );
        Err(Failure::of(errors::STORAGE_UNREACHABLE, message))
    }
}

fn overwrites(folder: &Location) -> Failure {
    let message = format!(
        "the store of {folder} ignores If-None-Match and overwrites files, so two clusters could \
         both own the location. Use a store, or a release of it, with conditional writes"
    );
    Failure::of(errors::INVALID_ARGUMENT, message)
}

/// Checks the spelling of a folder that the cluster begins to use.
fn check_new(folder: &str) -> Result<(), Failure> {
    let checked = quorate_wire::store_url::check_plain_bucket(folder);
    checked.map_err(|message| Failure::of(errors::INVALID_ARGUMENT, message))
}

fn parse(folder: &str) -> Result<Location, Failure> {
    let folder = Location::parse(folder)?;
    if folder.scheme() == Scheme::File && folder.path().is_empty() {
        let message = "a whole file system cannot hold external files: name a directory";
        return Err(Failure::of(errors::INVALID_ARGUMENT, message));
    }
    Ok(folder)
}
