//! Finds the files that tables refer to.

use std::collections::BTreeSet;

use anyhow::ensure;
use futures_util::{StreamExt, stream};

use crate::Place;
use crate::manifests::{self, Manifest};
use crate::metadata::Metadata;
use crate::paths::Digests;
use crate::reader::{Fault, PARALLEL, Reader};

/// Number of manifests that are collected before they are read.
const MANIFESTS: usize = 1000;
/// Memory for a path that waits, besides its characters, in bytes.
const PATH_BYTES: usize = 96;
/// Number of manifests that cannot be read after which the rest of a tree is left out.
const UNREAD_MAX: usize = 100_000;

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

/// The state of the walk through one tree.
#[derive(Default)]
struct Walk {
    /// The manifests that will be read, and their memory in bytes.
    waiting: BTreeSet<Manifest>,
    bytes: usize,
    /// The manifests that could not be read, and their number.
    failed: Digests,
    failures: usize,
}

impl Walk {
    fn is_full(&self, reader: &Reader<'_>) -> bool {
        self.waiting.len() >= MANIFESTS || self.bytes >= reader.room.share / 4
    }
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
        let own: Vec<_> = metadata.extras().collect();
        own.iter().for_each(|file| report(Found::Extra(file)));
        self.links(reader, &own, report).await;
        self.links(reader, &[document.as_str()], report).await;
        self.snapshots(reader, metadata, report).await;
    }

    /// Works as [`follow`](Self::follow), but only for the files of snapshots. Reports each file,
    /// and the target of its link, before those that it names.
    pub async fn snapshots(&mut self, reader: &Reader<'_>, of: &Metadata, report: Report<'_>) {
        let (mut walk, mut lists) = (Walk::default(), Vec::new());
        for snapshot in of.snapshots() {
            for path in snapshot.manifests.as_deref().unwrap_or_default() {
                self.add(&mut walk, Manifest::at(path), report);
                if walk.is_full(reader) {
                    self.manifests(reader, &mut walk, report).await;
                }
            }
            let Some(list) = &snapshot.manifest_list else { continue };
            report(Found::File(list));
            if !self.whole.contains(list) {
                lists.push((list.as_str(), snapshot.has_files()));
            }
        }
        let mut read = Vec::new();
        for some in lists.chunks(PARALLEL) {
            if walk.failures >= UNREAD_MAX {
                let reason = format!("{UNREAD_MAX} manifests before it cannot be read");
                return report(Found::Unread(some[0].0, Fault::Damaged(reason)));
            }
            let paths: Vec<_> = some.iter().map(|(path, _)| *path).collect();
            self.links(reader, &paths, report).await;
            let reads =
                (0..some.len()).map(|at| async move { (at, reader.content(some[at].0).await) });
            let mut reads = stream::iter(reads).buffer_unordered(PARALLEL);
            while let Some((at, content)) = reads.next().await {
                let (path, has_files) = some[at];
                match content.and_then(|it| self.list(reader, (&it, has_files), &mut walk, report))
                {
                    Ok(()) => read.push(path),
                    Err(fault) => report(Found::Unread(path, fault)),
                }
            }
            if walk.is_full(reader) {
                self.manifests(reader, &mut walk, report).await;
            }
        }
        self.manifests(reader, &mut walk, report).await;
        // A list that counts as whole is never read again, and neither are its manifests.
        if walk.failures == 0 {
            read.iter().for_each(|list| self.whole.insert_within(list, reader.room.share / 2));
        }
    }

    /// Takes in the manifests of a list.
    fn list(
        &self,
        reader: &Reader<'_>,
        (content, has_files): (&[u8], bool),
        walk: &mut Walk,
        report: Report<'_>,
    ) -> Result<(), Fault> {
        let (share, mut is_empty) = (reader.room.share, true);
        let visit = |manifest| {
            ensure!(walk.bytes <= share, reader.room.lacks(share));
            self.add(walk, manifest, report);
            is_empty = false;
            Ok(())
        };
        manifests::visit_list(content, share, visit).map_err(Fault::damaged)?;
        if has_files && is_empty {
            return Err(Fault::Damaged("it is empty, but its snapshot has files".to_owned()));
        }
        Ok(())
    }

    /// Reports a manifest and lets it wait, unless it is known.
    fn add(&self, walk: &mut Walk, manifest: Manifest, report: Report<'_>) {
        if walk.waiting.contains(&manifest) || walk.failed.contains(&manifest.path) {
            return;
        }
        report(Found::File(&manifest.path));
        if !self.whole.contains(&manifest.path) {
            walk.bytes += manifest.path.capacity() + PATH_BYTES;
            walk.waiting.insert(manifest);
        }
    }

    /// Reports the files of the manifests that wait.
    async fn manifests(&mut self, reader: &Reader<'_>, walk: &mut Walk, report: Report<'_>) {
        walk.bytes = 0;
        let reads = std::mem::take(&mut walk.waiting).into_iter().map(|one: Manifest| async move {
            let content = reader.content(&one.path).await;
            (one, content)
        });
        let mut reads = stream::iter(reads).buffer_unordered(PARALLEL);
        while let Some((manifest, content)) = reads.next().await {
            let is_whole = match content {
                Ok(content) => self.files(reader, (&manifest, &content), report).await,
                Err(fault) => Err(fault),
            };
            let is_whole = is_whole.unwrap_or_else(|fault| {
                report(Found::Unread(&manifest.path, fault));
                false
            });
            walk.failures += usize::from(!is_whole);
            let known = if is_whole { &mut self.whole } else { &mut walk.failed };
            known.insert_within(&manifest.path, reader.room.share / 2);
        }
    }

    /// Reports the files of a manifest. Decodes it several times if their paths do not fit into
    /// memory at once. Returns false if the target of a link is unknown.
    async fn files(
        &self,
        reader: &Reader<'_>,
        (manifest, content): (&Manifest, &[u8]),
        report: Report<'_>,
    ) -> Result<bool, Fault> {
        let mut is_whole = self.links(reader, &[&manifest.path], report).await;
        let (share, mut done) = (reader.room.share, 0);
        loop {
            let (mut files, mut bytes, mut all) = (Vec::new(), 0, 0);
            let visit = |file: String| {
                if all >= done && bytes <= share {
                    bytes += file.capacity() + PATH_BYTES;
                    files.push(file);
                }
                all += 1;
            };
            manifest.visit(content, share, visit).map_err(Fault::damaged)?;
            let files: Vec<_> = files.iter().map(String::as_str).collect();
            files.iter().for_each(|file| report(Found::File(file)));
            is_whole &= self.links(reader, &files, report).await;
            done += files.len();
            if done == all {
                return Ok(is_whole);
            }
            // The lease is renewed on the same thread.
            tokio::task::yield_now().await;
        }
    }

    /// Reports the targets of the links among files. Returns false if one is unknown.
    async fn links(&self, reader: &Reader<'_>, paths: &[&str], report: Report<'_>) -> bool {
        if !self.follows_links {
            return true;
        }
        let on_disk = |at: usize| Place::parse(paths[at]).ok().filter(Place::is_on_disk);
        let calls = (0..paths.len()).filter_map(on_disk).map(|place: Place| async move {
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
