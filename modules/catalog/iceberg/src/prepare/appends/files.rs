//! Reads manifest lists and manifests for the rebase and the checks of appends, within limits.
//!
//! The module cannot wait for a read. So [`Files::get`] returns `None` for an unread file, and
//! notes it as *wanted*. [`Files::need_all`] then stops the evaluation, and the host reads all
//! wanted files and evaluates the request again. These reads are optional: a file that is missing,
//! too large or late also gives `None`. Only [`Files::settle`] can refuse a commit.
//!
//! `parts` has the calls to the host. A read with `is_held` leaves the content with the host, from
//! which `parts::slice` takes it. A read with `optional_bytes_max` is optional, up to that size.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use quorate_avro::Budget;
use quorate_guest::parts::{self, Reading};

use super::Halt;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::Scope;
use crate::state::model::Object;
use crate::state::owners::path_owners::{LocatedFile, PathOwner, PathOwners};

/// The maximum size of one file, in bytes. Java's library ends a manifest at 8 MiB.
pub const FILE_BYTES_MAX: u64 = 16 << 20;

/// Some files of one table. The host holds them, and one at a time enters the module.
pub struct Files<'a> {
    scope: &'a Scope<'a>,
    object: &'a Object,
    path_owners: OnceCell<PathOwners<'a>>,
    /// The remaining limits: how many more files may be used, and how many bytes they may have.
    count: usize,
    bytes: u64,
    used: BTreeSet<String>,
    /// The files that the host has not read yet.
    wanted: Vec<String>,
    /// The files that the host has not given. They are missing or too large, or came too late.
    absent: Vec<String>,
    /// The remaining limit for decoding the Avro contents of the files.
    pub budget: Budget,
}

impl<'a> Files<'a> {
    /// Begins with room for a number of files, and for their bytes with and without compression.
    pub fn new(scope: &'a Scope<'a>, object: &'a Object, count: usize, bytes: u64) -> Self {
        Self {
            scope,
            object,
            path_owners: OnceCell::new(),
            count,
            bytes,
            used: BTreeSet::new(),
            wanted: Vec::new(),
            absent: Vec::new(),
            budget: Budget::small(bytes),
        }
    }

    /// Returns a location in normal form, in which `file:/x` and `file:///x` are the same text.
    /// Returns `None` for the table's metadata file, and for a file outside of the table's folders:
    /// a client can name any location, and must learn nothing about the files of other tables.
    pub fn own(&self, location: &str) -> Option<String> {
        let path_owners =
            self.path_owners.get_or_init(|| PathOwners::of_table(self.scope.store, self.object));
        let LocatedFile { url, owner } = path_owners.locate(location)?;
        // Only two kinds of folders are reserved for the table: its own (`Exclusive`), and on a
        // branch the folders that it has in the main catalog (`Inherited`).
        match owner {
            PathOwner::Exclusive | PathOwner::Inherited => {
                (url != self.object.metadata.normal()).then_some(url)
            }
            PathOwner::Claimed
            | PathOwner::Shared
            | PathOwner::Unowned
            | PathOwner::Unknown
            | PathOwner::Foreign => None,
        }
    }

    /// Notes that a file of at most `bytes_max` bytes is needed. Returns its location in normal
    /// form, unless it cannot be used.
    pub fn want(&mut self, location: &str, bytes_max: u64) -> Option<String> {
        let url = self.own(location)?;
        if self.used.contains(&url) {
            return Some(url);
        }

        // The size of an unread file is unknown, so it takes the room of its limit.
        let store = self.scope.store;
        let bytes_max = bytes_max.min(FILE_BYTES_MAX);
        let is_read = self.reads(&url) > 0;
        let Some(bytes) = (if is_read { parts::size(store, &url) } else { Some(bytes_max) }) else {
            // An absent file still counts. Otherwise each round of reading would ask for further
            // files.
            if !self.absent.contains(&url) {
                self.absent.push(url);
                self.count = self.count.saturating_sub(1);
            }
            return None;
        };
        if bytes > bytes_max {
            return None;
        }

        (self.count, self.bytes) = (self.count.checked_sub(1)?, self.bytes.checked_sub(bytes)?);
        if !is_read {
            parts::read_as(store, &url, Reading { is_held: true, optional_bytes_max: Some(bytes) });
            self.wanted.push(url.clone());
        }
        self.used.insert(url.clone());
        Some(url)
    }

    /// Works as [`want`](Self::want), and returns the content if the host has it.
    pub fn get(&mut self, location: &str, bytes_max: u64) -> Option<Vec<u8>> {
        let url = self.want(location, bytes_max).filter(|url| !self.wanted.contains(url))?;
        let bytes = parts::size(self.scope.store, &url).filter(|size| *size <= FILE_BYTES_MAX)?;
        Some(parts::slice(self.scope.store, &url, 0..bytes))
    }

    /// Returns whether a file is wanted, and the host has not read it yet.
    pub fn awaits(&self, location: &str) -> bool {
        !self.wanted.is_empty() && self.own(location).is_some_and(|url| self.wanted.contains(&url))
    }

    /// Returns the files that the host has not read yet.
    pub fn wanted(self) -> Vec<String> {
        self.wanted
    }

    /// Finds out whether the first absent file is really missing, or whether its store was only
    /// slow. A rebase or a check calls this before it gives up on an append.
    ///
    /// The file is requested again, this time not as optional, so that a slow store fails the
    /// request. A request does that for only one file, because only the host's limit bounds the
    /// size of such a read. If another file is in doubt after that, the commit is refused as busy.
    pub fn settle(&self) -> Result<(), Halt> {
        let Some(url) = self.absent.first().filter(|url| self.reads(url) == 1) else {
            return Ok(());
        };
        if self.scope.documents.iter().any(|document| self.reads(&document.location) > 1) {
            let message = format!(
                "The append cannot be checked now, because the store has not given {url} in time. \
                 Nothing was changed. Send the same request again"
            );
            return Err(Halt::Refused(Refusal::new(Reason::Busy, message)));
        }

        parts::read_as(self.scope.store, url, Reading { is_held: true, optional_bytes_max: None });
        Err(Halt::Read(vec![url.clone()]))
    }

    /// Returns how often the host has tried to read a file for this evaluation.
    fn reads(&self, url: &str) -> usize {
        self.scope.documents.iter().filter(|document| document.location == url).count()
    }

    /// Fails if the host has not read all files yet.
    pub fn need_all(&self) -> Result<(), Halt> {
        if self.wanted.is_empty() { Ok(()) } else { Err(Halt::Read(self.wanted.clone())) }
    }
}
