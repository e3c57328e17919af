//! Reads the files that tables name, if they are in a warehouse.
//!
//! A commit can put any path into the metadata of a table. The reader has an administrator's keys,
//! which open more than the warehouses, so it refuses all other paths.

use std::borrow::Cow;
use std::fmt;
use std::io::{self, Read};
use std::ops::Deref;

use anyhow::Context;
use bytes::Bytes;
use flate2::read::MultiGzDecoder;
use percent_encoding::percent_decode_str;
use tokio::sync::SemaphorePermit;

use crate::memory::{Held, Room, json};
use crate::metadata::{GZIP, Metadata};
use crate::{Place, Store, place};

/// Number of calls to the store at once.
pub const PARALLEL: usize = 8;
/// Maximum length of the reason for a damage in bytes. Parsers quote the file.
const REASON_BYTES_MAX: usize = 500;

/// The reason why the files that a file names are unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// The store says that the file does not exist.
    Missing,
    /// The file is in no warehouse, and was not read.
    Outside,
    /// The file cannot be used, or is too large.
    Damaged(String),
    /// The file may be fine, but was not read.
    Failed(String),
}

impl Fault {
    pub fn damaged(error: anyhow::Error) -> Self {
        let reason = format!("{error:#}");
        Self::Damaged(reason[..reason.floor_char_boundary(REASON_BYTES_MAX)].to_owned())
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

/// The content of a file. Other reads may wait until it is dropped.
pub struct Content<'a> {
    bytes: Bytes,
    _room: SemaphorePermit<'a>,
}

impl Deref for Content<'_> {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

/// A store, limited to some warehouses and to some memory.
pub struct Reader<'a> {
    pub store: &'a dyn Store,
    pub room: Room,
    /// The warehouses, without symbolic links.
    roots: Vec<Place>,
}

impl<'a> Reader<'a> {
    pub async fn new(store: &'a dyn Store, warehouses: &[Place]) -> Self {
        Self::within(store, warehouses, store.memory_bytes()).await
    }

    /// Creates a reader with another limit on its memory than that of the store.
    pub async fn within(store: &'a dyn Store, warehouses: &[Place], bytes: Option<u64>) -> Self {
        let mut reader = Self { store, room: Room::new(bytes), roots: Vec::new() };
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

    /// Returns the content of the file at a path, as its writer spells it. A caller must drop it
    /// before it waits for another one, and so must take several in the order of their arrival.
    pub async fn content(&self, path: &str) -> Result<Content<'_>, Fault> {
        let mut found = self.read_exactly(path).await;
        if matches!(found, Err(Fault::Missing)) && path.contains('%') {
            let path = percent_decode_str(path).decode_utf8_lossy();
            let decoded = self.read_exactly(&path).await;
            if Place::parse(&path).is_ok() && !matches!(decoded, Err(Fault::Outside)) {
                found = decoded;
            }
        }
        found
    }

    async fn read_exactly(&self, path: &str) -> Result<Content<'_>, Fault> {
        let place = Place::parse(path).map_err(Fault::damaged)?;
        let real = self.real(&place).await.map_err(Fault::failed)?;
        if !self.roots.iter().any(|root| real.is_in(root)) {
            let is_absent = |root: &Place| place.is_in(root) && root.is_in(&real);
            return Err(match self.roots.iter().find(|root| is_absent(root)) {
                Some(root) => Fault::Failed(format!("this machine lacks the warehouse {root}")),
                None => Fault::Outside,
            });
        }
        let size = self.store.size(&place).await.map_err(Fault::failed)?.unwrap_or(0);
        let room = self.room.for_file(size).await?;
        match self.store.read(&place).await.map_err(Fault::failed)? {
            // The store knows no sizes, or the file was replaced.
            Some(bytes) if bytes.len() as u64 > size => {
                drop(room);
                Ok(Content { _room: self.room.for_file(bytes.len() as u64).await?, bytes })
            }
            Some(bytes) => Ok(Content { bytes, _room: room }),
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
        let content = self.content(document.as_str()).await?;
        let (json, _held) = self.unpack(&content)?;
        self.parse(&json)
    }

    /// Returns a document without its compression, and the memory that this takes. Returns no bytes
    /// for a damaged compression.
    pub fn unpack<'c>(&self, content: &'c [u8]) -> Result<(Cow<'c, [u8]>, Held), Fault> {
        if !content.starts_with(GZIP) {
            return Ok((content.into(), Held::default()));
        }
        let max = self.room.file_bytes_max();
        let mut plain = MultiGzDecoder::new(content).take(max as u64 + 1);
        let bytes = io::copy(&mut plain, &mut io::sink()).unwrap_or(0);
        let bytes = usize::try_from(bytes).ok().filter(|bytes| *bytes <= max);
        let bytes = bytes.ok_or_else(|| Fault::Damaged(self.room.lacks(max)))?;
        let held = self.room.for_document(bytes)?;
        let mut json = vec![0; bytes];
        if MultiGzDecoder::new(content).read_exact(&mut json).is_err() || json.starts_with(GZIP) {
            json.clear();
        }
        Ok((json.into(), held))
    }

    /// Parses a document without compression. It counts until it is dropped.
    pub fn parse(&self, json: &[u8]) -> Result<Metadata, Fault> {
        let bytes = json::weigh(json).context("it is no metadata file");
        let held = self.room.for_document(bytes.map_err(Fault::damaged)?)?;
        let mut metadata = Metadata::parse(json).map_err(Fault::damaged)?;
        metadata._held = held;
        // Callers keep these texts for longer.
        let (uuid, max) = (metadata.uuid(), place::BYTES_MAX);
        let is_long = |text: &String| text.len() > max;
        let mut paths = (metadata.snapshots().iter())
            .flat_map(|one| one.manifests.iter().flatten().chain(&one.manifest_list));
        if paths.any(is_long) || uuid.iter().any(is_long) {
            return Err(Fault::Damaged(format!("a path or its UUID has more than {max} bytes")));
        }
        Ok(metadata)
    }
}
