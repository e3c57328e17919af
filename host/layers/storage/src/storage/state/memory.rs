//! The state in memory, for simulations and tests. A test can make it crash.
//!
//! Crash model: flushed commits survive. Of the commits since the last flush, any number of the
//! latest are lost.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate_wire::Codec;

use super::shared_map::SharedMap;
use super::{StateError, StateStore, is_void, portion};
use crate::storage::record::{Damage, seal, unseal};
use crate::storage::{DiskError, StorageErrorKind, sync_directory};
use crate::types::{Range, Scan, View, ViewError, Writes};

/// Name of the only file of a checkpoint.
const FILE: &str = "pairs";

/// The content of the file.
type Pairs = BTreeMap<Bytes, Bytes>;

/// A state without a disk. Deterministic.
#[derive(Debug, Default)]
pub struct MemoryState {
    versions: Mutex<Versions>,
}

#[derive(Debug, Default)]
struct Versions {
    /// The state as of the last commit.
    seen: SharedMap,
    /// The state as of the last flush.
    flushed: SharedMap,
    /// The commits since the last flush.
    unflushed: Vec<Writes>,
}

impl Versions {
    fn flushed(map: SharedMap) -> Self {
        Self { seen: map.clone(), flushed: map, unflushed: Vec::new() }
    }
}

impl MemoryState {
    /// Creates an empty state.
    pub fn new() -> Self {
        Self::default()
    }

    /// Opens a checkpoint that [`checkpoint`](StateStore::checkpoint) has written.
    ///
    /// # Errors
    /// When the checkpoint cannot be read or is damaged.
    pub fn open_checkpoint(dir: &Path) -> Result<Self, StateError> {
        let record = fs::read(dir.join(FILE)).map_err(|e| DiskError::from_io(dir, &e))?;
        Self::of(&record.into(), dir)
    }

    /// Creates a state with the content of an [`image`](Self::image).
    ///
    /// # Errors
    /// When the image is damaged.
    pub fn open_image(image: &Bytes) -> Result<Self, StateError> {
        Self::of(image, Path::new("memory"))
    }

    fn of(image: &Bytes, path: &Path) -> Result<Self, StateError> {
        let pairs = unseal(FILE.as_bytes(), image)
            .and_then(|payload| Pairs::unpack_shared(&payload).map_err(Damage::from))
            .map_err(|damage| DiskError::new(StorageErrorKind::Damage, path, damage.to_string()))?;
        Ok(Self { versions: Mutex::new(Versions::flushed(pairs.into_iter().collect())) })
    }

    /// Returns the current state, encoded as in the file of a checkpoint.
    pub fn image(&self) -> Bytes {
        let seen = self.versions.lock().seen.clone();
        let pairs: Pairs = seen.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
        seal(FILE.as_bytes(), &pairs.pack()).into()
    }

    /// Replaces the content by that of another state, durably. Existing views do not change.
    pub fn replace(&self, other: &Self) {
        let map = other.versions.lock().seen.clone();
        *self.versions.lock() = Versions::flushed(map);
    }

    /// Simulates a crash. Of the commits since the last flush, the first `kept` survive.
    pub fn crash(&self, kept: usize) {
        let mut versions = self.versions.lock();
        let unflushed = std::mem::take(&mut versions.unflushed);
        for writes in unflushed.into_iter().take(kept) {
            change(&mut versions.flushed, writes);
        }
        versions.seen = versions.flushed.clone();
    }

    /// Returns how many commits a crash may lose.
    pub fn unflushed(&self) -> usize {
        self.versions.lock().unflushed.len()
    }
}

fn change(map: &mut SharedMap, writes: Writes) {
    for (key, value) in writes {
        match value {
            Some(value) => map.insert(key, value),
            None => map.remove(&key),
        }
    }
}

impl StateStore for MemoryState {
    fn view(&self) -> Arc<dyn View> {
        Arc::new(MemoryView(self.versions.lock().seen.clone()))
    }

    fn commit(&self, writes: Writes) -> Result<(), StateError> {
        let mut versions = self.versions.lock();
        change(&mut versions.seen, writes.clone());
        versions.unflushed.push(writes);
        Ok(())
    }

    fn flush(&self) -> Result<(), StateError> {
        let mut versions = self.versions.lock();
        versions.flushed = versions.seen.clone();
        versions.unflushed.clear();
        Ok(())
    }

    fn checkpoint(&self, dir: &Path) -> Result<(), StateError> {
        let file = dir.join(FILE);
        fs::create_dir(dir)
            .and_then(|()| fs::write(&file, self.image()))
            .and_then(|()| fs::File::open(&file)?.sync_all())
            .and_then(|()| sync_directory(dir))
            .map_err(|e| DiskError::from_io(dir, &e).into())
    }
}

struct MemoryView(SharedMap);

impl View for MemoryView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        Ok(self.0.get(key).cloned())
    }

    fn scan(&self, range: Range<'_>, rows_max: usize, bytes_max: usize) -> Result<Scan, ViewError> {
        if is_void(&range) {
            return Ok(Scan { pairs: Vec::new(), done: true });
        }
        let pairs = self.0.range(range.low, range.high);
        let own = |(key, value): (&Bytes, &Bytes)| Ok((key.clone(), value.clone()));
        if range.reverse {
            portion(pairs.rev().map(own), rows_max, bytes_max)
        } else {
            portion(pairs.map(own), rows_max, bytes_max)
        }
    }
}
