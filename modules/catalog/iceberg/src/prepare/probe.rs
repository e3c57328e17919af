//! Finds out whether the files of an earlier state of a table are still there. Engines delete them
//! without telling the catalog, as Spark does for `DROP TABLE .. PURGE`.
//!
//! A restore runs a [`Probe`] before it brings a state back, and a table merge runs one to learn
//! whether a replaced table was readable. The probe takes samples: the metadata file, the manifest
//! list and, for a table that was dropped or replaced, the last manifest. The caller repeats
//! [`Probe::next_read`] until no read is left.

use quorate_avro::{Budget, lists};
use quorate_guest::folders::{is_empty, survey};
use quorate_guest::parts::{self, Reading};

use super::Scope;
use crate::format::folders;
use crate::format::metadata::Table;
use crate::format::refusal::{Reason, Refusal};
use crate::state::model::{Kind, Object};
use crate::state::owners::path_owners::{LocatedFile, PathOwner, PathOwners};

/// The greatest size of a manifest list that the probe parses, and the size limit of its first,
/// optional read of a manifest, in bytes.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// A state of a table or view that is about to become the present one.
pub(crate) struct Probe<'o> {
    /// The record whose document has that state.
    pub source: &'o Object,
    /// The snapshot that becomes current, unless it is so already.
    pub snapshot: Option<i64>,
    /// True if the table was dropped or replaced, so that an engine may have deleted all its files.
    pub was_away: bool,
}

impl Probe<'_> {
    /// Returns the number of reads that the probe takes at most, with that of the document.
    pub fn reads_max(&self) -> usize {
        if self.was_away && self.snapshot.is_some() { 4 } else { 2 }
    }

    /// Returns the next location that the host must read, or `None` if no file is missing.
    ///
    /// # Errors
    /// Fails if the metadata file, the manifest list or the last manifest in it is gone.
    pub fn next_read(&self, scope: &Scope<'_>) -> Result<Option<String>, Refusal> {
        let document = &self.source.metadata.location;
        if !has_read(scope, document)? {
            if self.was_away {
                // The host's cache may still have a file that a purge has deleted.
                parts::read_anew(scope.store, document);
            }
            return Ok(Some(document.clone()));
        }

        // Without a list to look for, an empty directory is the sign of a purge.
        let Some(list) = self.list(scope)? else {
            if !self.was_away || self.source.kind == Kind::View {
                return Ok(None);
            }
            return match is_empty(scope.documents, &self.probe_location()) {
                // A *survey* is the host's listing of a folder, which is asked for like a file.
                None => Ok(Some(survey(scope.store, &self.probe_location()))),
                Some(true) => Err(gone(document)),
                Some(false) => Ok(None),
            };
        };

        if !has_read(scope, &list)? {
            parts::read_anew(scope.store, &list);
            return Ok(Some(list));
        }

        if !self.was_away {
            return Ok(None);
        }
        let manifest = last_manifest(scope, &list).and_then(|path| self.own(scope, &path));
        let Some(manifest) = manifest else { return Ok(None) };

        // The first read of the manifest is *optional*: it leaves nothing in the host's cache, but
        // it gives no content if the store is merely slow. So only a second read, which is not
        // optional, proves that the file is gone.
        let mut reads = scope.documents.iter().filter(|read| read.location == manifest);
        let optional_bytes_max = match (reads.next(), reads.next()) {
            (None, _) => Some(FILE_BYTES_MAX),
            (Some(first), None) if first.content.is_none() => None,
            (_, Some(second)) if second.content.is_none() => return Err(gone(&manifest)),
            _ => return Ok(None),
        };
        // `is_held` leaves the content with the host. A size limit makes the read optional.
        parts::read_as(scope.store, &manifest, Reading { is_held: true, optional_bytes_max });
        Ok(Some(manifest))
    }

    /// Returns the manifest list of the snapshot, if the catalog may read it.
    fn list(&self, scope: &Scope<'_>) -> Result<Option<String>, Refusal> {
        if self.source.kind != Kind::Table {
            return Ok(None);
        }
        let Some(id) = self.snapshot else { return Ok(None) };
        let Some(json) = scope.metadata(&self.source.metadata)? else { return Ok(None) };
        Ok(Table::parse(&json)?.list_of(id).and_then(|list| self.own(scope, &list)))
    }

    /// Returns the folder of the metadata file in normal form.
    fn probe_location(&self) -> String {
        folders::parent(&self.source.metadata.normal()).to_owned()
    }

    /// Returns a location in normal form, if it is in a folder of the table.
    fn own(&self, scope: &Scope<'_>, location: &str) -> Option<String> {
        let mut path_owners = PathOwners::of_table(scope.store, self.source);
        path_owners.add(&self.probe_location());
        let LocatedFile { url, owner } = path_owners.locate(location)?;
        // Only two kinds of folders are reserved for the table: its own folders and, on a branch,
        // the folders that it has in the main catalog.
        match owner {
            PathOwner::Exclusive | PathOwner::Inherited => Some(url),
            PathOwner::Claimed
            | PathOwner::Shared
            | PathOwner::Unowned
            | PathOwner::Unknown
            | PathOwner::Foreign => None,
        }
    }
}

/// Returns whether the host has read a file, and fails if the file is gone. For an unread file,
/// tells the host to keep the content outside of the module's memory.
fn has_read(scope: &Scope<'_>, url: &str) -> Result<bool, Refusal> {
    let Some(read) = scope.documents.iter().find(|read| read.location == url) else {
        scope.hold(url);
        return Ok(false);
    };
    if read.content.is_some() { Ok(true) } else { Err(gone(url)) }
}

/// Returns the location of the last manifest in a list that the host has read.
fn last_manifest(scope: &Scope<'_>, list: &str) -> Option<String> {
    let bytes = parts::size(scope.store, list).filter(|bytes| *bytes <= FILE_BYTES_MAX)?;
    let (file, mut last) = (parts::slice(scope.store, list, 0..bytes), None);
    let read = lists::read(&file, &mut Budget::small(FILE_BYTES_MAX), |entry| {
        last = Some(entry.path.clone());
        Ok(())
    });
    read.ok().and(last)
}

fn gone(url: &str) -> Refusal {
    let message = format!(
        "its files are gone, as after a purge by an engine. Put them back from a copy, or leave it \
         out. The store lacks {url}"
    );
    Refusal::new(Reason::NoFile, message)
}
