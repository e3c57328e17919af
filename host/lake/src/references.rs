//! Finds the files that tables refer to.

use std::collections::BTreeSet;

use futures_util::{StreamExt, stream};

use crate::Place;
use crate::manifests::{self, Manifest};
use crate::metadata::Metadata;
use crate::paths::Digests;
use crate::reader::{Fault, PARALLEL, Reader};

/// Number of manifests that are collected before they are read.
const MANIFESTS: usize = 1000;

/// A file in the tree of a table.
pub enum Found<'a> {
    /// The table needs this file, which may not exist.
    File(&'a str),
    /// The table refers to this file, but can be read without it: statistics, and earlier metadata
    /// documents. Also the target of a symbolic link.
    Extra(&'a str),
    /// The files that this file names are unknown.
    Unread(&'a str, Fault),
}

type Report<'a> = &'a mut (dyn FnMut(Found<'_>) + Send);

/// Walks through the trees of tables. Reads each manifest once, however many snapshots share it.
pub struct References {
    /// Lists and manifests below which all files were reported.
    whole: Digests,
    follows_links: bool,
}

impl References {
    /// With `follows_links`, also reports the targets of files that are symbolic links.
    pub fn new(follows_links: bool) -> Self {
        Self { whole: Digests::default(), follows_links }
    }

    /// Reports the files to which a metadata document refers, and the document itself. Leaves out
    /// files that an earlier call has reported. Tries again to read what that could not read.
    pub async fn follow(
        &mut self,
        reader: &Reader<'_>,
        (document, metadata): (&Place, &Metadata),
        report: Report<'_>,
    ) {
        report(Found::File(document.as_str()));
        let mut own: Vec<_> = metadata.extras().map(str::to_owned).collect();
        own.iter().for_each(|file| report(Found::Extra(file)));
        own.push(document.to_string());
        let (mut lists, mut manifests) = (Vec::new(), BTreeSet::new());
        for snapshot in metadata.snapshots() {
            let named = snapshot.manifests.iter().flatten().cloned();
            manifests.extend(named.map(|path| Manifest { path, bytes: None, entries: None }));
            let Some(list) = &snapshot.manifest_list else { continue };
            report(Found::File(list));
            if !self.whole.contains(list) {
                own.push(list.clone());
                lists.push((list.clone(), snapshot.has_files()));
            }
        }
        self.links(reader, own, report).await;

        let reads = lists.into_iter().map(|(path, has_files): (String, bool)| async move {
            let named = list(reader, &path, has_files).await;
            (path, named)
        });
        let mut reads = stream::iter(reads).buffer_unordered(PARALLEL).chunks(PARALLEL);
        let (mut read, mut failed) = (Vec::new(), BTreeSet::new());
        while let Some(some) = reads.next().await {
            for (path, named) in some {
                match named {
                    Ok(named) => {
                        manifests.extend(named);
                        read.push(path);
                    }
                    Err(fault) => report(Found::Unread(&path, fault)),
                }
            }
            if manifests.len() >= MANIFESTS {
                self.manifests(reader, std::mem::take(&mut manifests), &mut failed, report).await;
            }
        }
        self.manifests(reader, manifests, &mut failed, report).await;
        // A list that counts as whole is never read again, and neither are its manifests.
        if failed.is_empty() {
            read.iter().for_each(|list| self.whole.insert(list));
        }
    }

    /// Reports manifests and their files. Adds those that cannot be read to `failed`.
    async fn manifests(
        &mut self,
        reader: &Reader<'_>,
        manifests: BTreeSet<Manifest>,
        failed: &mut BTreeSet<String>,
        report: Report<'_>,
    ) {
        let mut new = Vec::new();
        for manifest in manifests {
            report(Found::File(&manifest.path));
            if !self.whole.contains(&manifest.path) && !failed.contains(&manifest.path) {
                new.push(manifest);
            }
        }
        let reads = new.into_iter().map(|manifest: Manifest| async move {
            let content = reader.read(&manifest.path).await;
            (manifest, content)
        });
        let mut reads = stream::iter(reads).buffer_unordered(PARALLEL);
        while let Some((manifest, content)) = reads.next().await {
            let files =
                content.and_then(|content| manifest.files(&content).map_err(Fault::damaged));
            let is_whole = match files {
                Ok(mut files) => {
                    files.iter().for_each(|file| report(Found::File(file)));
                    files.push(manifest.path.clone());
                    self.links(reader, files, report).await
                }
                Err(fault) => {
                    report(Found::Unread(&manifest.path, fault));
                    false
                }
            };
            if is_whole {
                self.whole.insert(&manifest.path);
            } else {
                failed.insert(manifest.path);
            }
        }
    }

    /// Reports the targets of the links among files. Returns false if one is unknown.
    async fn links(&self, reader: &Reader<'_>, paths: Vec<String>, report: Report<'_>) -> bool {
        if !self.follows_links {
            return true;
        }
        let places = paths.iter().filter_map(|path| Place::parse(path).ok());
        let places: Vec<_> = places.filter(Place::is_on_disk).collect();
        let calls = places.into_iter().map(|place: Place| async move {
            let real = reader.real(&place).await;
            (place, real)
        });
        let (mut calls, mut is_whole) = (stream::iter(calls).buffer_unordered(PARALLEL), true);
        while let Some((place, real)) = calls.next().await {
            match real {
                Ok(real) if real == place => {}
                Ok(real) => report(Found::Extra(real.as_str())),
                Err(error) => {
                    report(Found::Unread(place.as_str(), Fault::failed(error)));
                    is_whole = false;
                }
            }
        }
        is_whole
    }
}

/// Returns the manifests of a snapshot.
async fn list(reader: &Reader<'_>, path: &str, has_files: bool) -> Result<Vec<Manifest>, Fault> {
    let named = manifests::list(&reader.read(path).await?).map_err(Fault::damaged)?;
    if has_files && named.is_empty() {
        return Err(Fault::Damaged("it is empty, but its snapshot has files".to_owned()));
    }
    Ok(named)
}
