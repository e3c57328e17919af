//! Writes, reads and lists files of any size in buckets, for backups. Each request is repeated a
//! few times.

use std::iter::successors;
use std::mem::take;
use std::ops::Range;

use bytes::Bytes;
use object_store::path::Path;
use object_store::{Error, MultipartUpload, ObjectStoreExt, PutMode, PutOptions};

use super::marker::Marker;
use super::stores::Bucket;
use super::{DocumentStore, Listed, Location, StoreError, StoreErrorKind, Stores};

/// Size in bytes of the parts in which a file is sent or read. Some stores demand that all parts
/// of an upload but the last have the same size.
pub const PART_BYTES: usize = 8 << 20;
/// Maximum number of parts of one file. It is the limit of S3.
const PARTS_MAX: usize = 10_000;
/// Maximum number of times that one request is repeated.
const RETRIES: usize = 4;

/// A file on its way to a bucket. Nobody sees it before [`finish`](Self::finish).
pub struct Upload {
    client: Bucket,
    path: Path,
    waiting: Vec<u8>,
    /// The upload in parts, once the file is larger than one.
    parts: Option<Box<dyn MultipartUpload>>,
    sent: usize,
}

impl Upload {
    /// Adds bytes to the file.
    ///
    /// # Errors
    /// If the store fails, or the file gets too large.
    pub async fn write(&mut self, mut bytes: &[u8]) -> Result<(), StoreError> {
        while !bytes.is_empty() {
            if self.waiting.len() == PART_BYTES {
                self.send().await?;
            }
            let (now, later) = bytes.split_at(bytes.len().min(PART_BYTES - self.waiting.len()));
            self.waiting.extend_from_slice(now);
            bytes = later;
        }
        Ok(())
    }

    async fn send(&mut self) -> Result<(), StoreError> {
        if self.sent == PARTS_MAX {
            let reason = format!("it has more than {} bytes", PARTS_MAX * PART_BYTES);
            return Err(StoreError::new(StoreErrorKind::TooLarge, reason));
        }
        let parts = match self.parts.take() {
            Some(parts) => parts,
            None => self
                .client
                .put_multipart(&self.path)
                .await
                .map_err(|error| self.client.failed(error))?,
        };
        self.sent += 1;
        let part = self.parts.insert(parts).put_part(take(&mut self.waiting).into());
        part.await.map_err(|error| self.client.failed(error))
    }

    /// Gives the file its name.
    ///
    /// # Errors
    /// If the store fails, or has a file with this name.
    pub async fn finish(&mut self) -> Result<(), StoreError> {
        if self.parts.is_none() {
            let options = PutOptions { mode: PutMode::Create, ..PutOptions::default() };
            let created = self.client.put_opts(&self.path, take(&mut self.waiting).into(), options);
            return created.await.map(drop).map_err(|error| self.client.failed(error));
        }
        self.send().await?;
        // The library cannot complete an upload under a condition.
        if length(&self.client, &self.path).await?.is_some() {
            return Err(StoreError::new(StoreErrorKind::Exists, "the file exists"));
        }
        if let Some(parts) = &mut self.parts {
            parts.complete().await.map_err(|error| self.client.failed(error))?;
        }
        self.parts = None;
        Ok(())
    }

    /// Removes the parts that were sent, unless the file is finished.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn abort(&mut self) -> Result<(), StoreError> {
        let Some(mut parts) = self.parts.take() else { return Ok(()) };
        parts.abort().await.map_err(|error| self.client.failed(error))
    }
}

async fn length(client: &Bucket, path: &Path) -> Result<Option<u64>, StoreError> {
    match client.head(path).await {
        Ok(found) => Ok(Some(found.size)),
        Err(Error::NotFound { .. }) => Ok(None),
        Err(error) => Err(client.failed(error)),
    }
}

impl Stores {
    /// Begins a file in a bucket.
    ///
    /// # Errors
    /// If the keys cannot be used.
    pub async fn upload(&self, location: &Location) -> Result<Upload, StoreError> {
        let (client, path) = self.client(location, RETRIES).await?;
        Ok(Upload { client, path, waiting: Vec::new(), parts: None, sent: 0 })
    }

    /// Returns the size of a file in bytes, or `None` if there is none.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn length(&self, location: &Location) -> Result<Option<u64>, StoreError> {
        if location.path().is_empty() {
            return Ok(None);
        }
        let (client, path) = self.client(location, RETRIES).await?;
        length(&client, &path).await
    }

    /// Works as [`part`](Self::part), but repeats the request.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn range(&self, location: &Location, range: Range<u64>) -> Result<Bytes, StoreError> {
        let (client, path) = self.client(location, RETRIES).await?;
        client.get_range(&path, range).await.map_err(|error| client.failed(error))
    }

    /// Returns the files in a folder, without those in its subfolders.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn children(&self, folder: &Location) -> Result<Vec<Listed>, StoreError> {
        let (client, path) = self.client(folder, RETRIES).await?;
        let found =
            client.list_with_delimiter(Some(&path)).await.map_err(|error| client.failed(error))?;
        let files = found.objects.into_iter().filter_map(|object| {
            let url = format!("{}/{}", folder.bucket(), object.location);
            let (bytes, created_us) = (object.size, object.last_modified.timestamp_micros());
            Some(Listed { location: Location::parse(&url).ok()?, bytes, created_us })
        });
        Ok(files.filter(|file| file.location.parent().as_ref() == Some(folder)).collect())
    }

    /// Returns the folder around a place that any cluster has claimed for documents. Follows
    /// symbolic links.
    ///
    /// # Errors
    /// If the store fails.
    pub async fn claimed_around(&self, place: &Location) -> Result<Option<Location>, StoreError> {
        let real = self.resolve(place).await?;
        let starts = if real == *place { vec![real] } else { vec![real, place.clone()] };
        let around = |start: Location| successors(Some(start), Location::parent);
        let top = self.top_of_store(place).await;
        let is_in_store = |folder: &Location| top.as_ref().is_none_or(|top| folder.is_in(top));
        let folders: Vec<_> = starts.into_iter().flat_map(around).filter(is_in_store).collect();
        for folder in folders {
            match self.length(&Marker::location(&folder, 1)).await {
                Ok(Some(_)) => return Ok(Some(folder)),
                Ok(None) => {}
                // Keys are often valid for a part of a bucket only.
                Err(error) if error.kind == StoreErrorKind::Refused => {}
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }
}
