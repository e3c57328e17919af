//! Reads the files that tables name, if they are in a warehouse.
//!
//! A commit can put any path into the metadata of a table. The reader has an administrator's keys,
//! which open more than the warehouses, so it refuses all other paths.

use std::fmt;

use bytes::Bytes;
use percent_encoding::percent_decode_str;

use crate::metadata::Metadata;
use crate::{Place, Store};

/// Number of calls to the store at once, and so of files in memory.
pub const PARALLEL: usize = 8;

/// The reason why the files that a file names are unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// The store says that the file does not exist.
    Missing,
    /// The file is in no warehouse, and was not read.
    Outside,
    /// The file was read, but cannot be used.
    Damaged(String),
    /// The file may be fine, but was not read.
    Failed(String),
}

impl Fault {
    pub fn damaged(error: anyhow::Error) -> Self {
        Self::Damaged(format!("{error:#}"))
    }

    pub fn failed(error: anyhow::Error) -> Self {
        Self::Failed(format!("{error:#}"))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Missing => "it does not exist",
            Self::Outside => "it is outside of the warehouses, and was not read",
            Self::Damaged(reason) | Self::Failed(reason) => reason,
        })
    }
}

/// A store, limited to some warehouses.
pub struct Reader<'a> {
    pub store: &'a dyn Store,
    /// The warehouses, without symbolic links.
    roots: Vec<Place>,
}

impl<'a> Reader<'a> {
    pub async fn new(store: &'a dyn Store, warehouses: &[Place]) -> Self {
        let mut reader = Self { store, roots: Vec::new() };
        for warehouse in warehouses {
            let root = reader.real_folder(warehouse).await;
            // Reads in such a warehouse fail for the same reason.
            reader.roots.push(root.unwrap_or_else(|_| warehouse.clone()));
        }
        reader
    }

    /// Returns the place to which symbolic links lead, as far as it exists.
    pub async fn real(&self, place: &Place) -> anyhow::Result<Place> {
        if place.is_on_disk() { self.store.resolve(place).await } else { Ok(place.clone()) }
    }

    /// Returns the folder to which symbolic links lead, or the folder itself if it does not exist.
    pub async fn real_folder(&self, folder: &Place) -> anyhow::Result<Place> {
        if !folder.is_on_disk() {
            return Ok(folder.clone());
        }
        let real = self.real(folder).await?;
        let parent = folder.parent().map_or_else(|| Place::parse("/"), Ok)?;
        Ok(if self.real(&parent).await? == real { folder.clone() } else { real })
    }

    /// Returns the content of the file at a path, as its writer spells it.
    pub async fn read(&self, path: &str) -> Result<Bytes, Fault> {
        let mut found = self.read_exactly(path).await;
        if found == Err(Fault::Missing) && path.contains('%') {
            let decoded = self.read_exactly(&percent_decode_str(path).decode_utf8_lossy()).await;
            if matches!(decoded, Ok(_) | Err(Fault::Failed(_))) {
                found = decoded;
            }
        }
        found
    }

    async fn read_exactly(&self, path: &str) -> Result<Bytes, Fault> {
        let place = Place::parse(path).map_err(Fault::damaged)?;
        let real = self.real(&place).await.map_err(Fault::failed)?;
        if !self.roots.iter().any(|root| real.is_in(root)) {
            let is_absent = |root: &Place| place.is_in(root) && root.is_in(&real);
            return Err(match self.roots.iter().find(|root| is_absent(root)) {
                Some(root) => Fault::Failed(format!("this machine lacks the warehouse {root}")),
                None => Fault::Outside,
            });
        }
        match self.store.read(&place).await.map_err(Fault::failed)? {
            Some(content) => Ok(content),
            // A bucket may have the key exactly as it is written.
            None if !place.is_on_disk()
                && (path.matches("//").count() > 1 || path.contains("/./")) =>
            {
                Err(Fault::Damaged("a key with an empty segment or '.' cannot be read".to_owned()))
            }
            None => Err(Fault::Missing),
        }
    }

    pub async fn metadata(&self, document: &Place) -> Result<Metadata, Fault> {
        Metadata::parse(&self.read(document.as_str()).await?).map_err(Fault::damaged)
    }
}
