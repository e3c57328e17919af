//! Reads and writes large metadata files (*documents*) without bringing them whole into the module.
//!
//! The host can *hold* a file: it keeps the content, and the module asks for byte ranges. The
//! *outline* of a large file tells the ranges (*runs*) of its old, or *cold*, items. A *thin* table
//! is parsed without those. For the next version, the host *splices* the new text and the runs of
//! the old file together. [`Scope::exchange`] makes that next version, for commits, merges and
//! expiry.
//!
//! `RECENT` has the size and the outline of each table's present document. `parts` has the calls to
//! the host. A stage stops with `CommitStop::Cold` if it needs the whole document.

use std::borrow::Cow;
use std::ops::Range;

use quorate_guest::parts::{self, Part, Reading};
use quorate_guest::{Document, ReadStore};

use super::Scope;
use super::commit::{CommitStop, Passed};
use super::metadata::{Before, Metadata, NextDocument, check_size};
use crate::format::metadata::Commit;
use crate::format::metadata::outline::{
    Draft, Fields, Held, LARGE_BYTES, Outline, Piece, Thin, Wanted,
};
use crate::format::metadata::properties::is_compressed;
use crate::format::random::Random;
use crate::shared::digest::digest;
use crate::state::branches;
use crate::state::command::Target;
use crate::state::history::notes::TABLE_REFS;
use crate::state::keys::RECENT;
use crate::state::model::{Object, Warehouse};

/// A document that the host has read for the request.
pub(super) struct Remote<'r> {
    store: &'r dyn ReadStore,
    location: &'r str,
}

impl Held for Remote<'_> {
    fn size(&self) -> u64 {
        parts::size(self.store, self.location).unwrap_or(0)
    }

    fn slice(&self, range: Range<u64>) -> Vec<u8> {
        parts::slice(self.store, self.location, range)
    }

    fn has(&self, range: Range<u64>, text: &str) -> bool {
        parts::find(self.store, self.location, range, text.as_bytes()).is_some()
    }
}

/// The metadata that a commit changes: whole, or a thin table.
pub(super) struct SourceMetadata<'s, 'm> {
    pub(super) metadata: &'s Metadata<'m>,
    /// The outline of the document, if it has one.
    pub(super) outline: Option<&'s Outline>,
    /// The text from which a thin table was read, and the document.
    pub(super) thin: Option<(&'s Thin, &'s Remote<'s>)>,
}

impl SourceMetadata<'_, '_> {
    /// Stops with `CommitStop::Cold` if the table is thin, and its cold items could change the
    /// result of the commit. See [`Thin::decides`].
    pub(super) fn decides(&self, commit: &Commit<'_>) -> Passed<()> {
        let (Some((thin, held)), Metadata::Table(table)) = (self.thin, self.metadata) else {
            return Ok(());
        };
        if thin.decides(held, table, commit) { Ok(()) } else { Err(CommitStop::Cold) }
    }
}

impl<'a> Scope<'a> {
    /// Returns the location of the document of a table or view, for the host to read it.
    /// A large one will stay with the host.
    pub fn to_read(&self, object: &Object) -> String {
        let size = RECENT.get(self.store, &object.id).and_then(|recent| recent.size);
        if size.is_some_and(|size| size.bytes >= LARGE_BYTES) {
            self.hold(&object.metadata.location);
        }
        object.metadata.location.clone()
    }

    /// Lets a document stay with the host. The module then needs memory for one copy at most.
    pub fn hold(&self, location: &str) {
        parts::read_as(self.store, location, Reading { is_held: true, ..Reading::default() });
    }

    /// Returns all bytes of a document, whether or not it stays with the host.
    pub fn bytes_of(&self, document: &'a Document) -> Option<Cow<'a, [u8]>> {
        let content = document.content.as_deref()?;

        // A held document arrives with empty content.
        if !content.is_empty() {
            return Some(Cow::Borrowed(content));
        }
        let held = Remote { store: self.store, location: &document.location };
        Some(Cow::Owned(held.slice(0..held.size())))
    }

    /// Returns the outline of the document of a table, if that has one and is held by the host.
    pub(super) fn outlined<'o>(&'o self, object: &'o Object) -> Option<(Outline, Remote<'o>)> {
        let location = &object.metadata.location;
        let read = self.documents.iter().find(|document| document.location == *location)?;
        let is_held = read.content.as_ref().is_some_and(|content| content.is_empty());
        if !is_held {
            return None;
        }

        let outline = RECENT.get(self.store, &object.id)?.outline;
        let outline = outline.filter(|outline| outline.digest == object.metadata.digest)?;
        Some((outline, Remote { store: self.store, location }))
    }

    /// Returns a table without its cold items, as a change of its columns needs it. `names` are
    /// those that columns get. Returns `None` if the whole document must be read.
    pub fn thin_for_columns(&self, object: &Object, names: &[&str]) -> Option<Thin> {
        let (outline, held) = self.outlined(object)?;
        // The old schemas are needed only if a column may have had one of these names before.
        let schemas = names.iter().any(|name| outline.fields.may_be_former(name));
        outline.thin(&held, Wanted { schemas, ..Wanted::default() })
    }

    /// Returns the next document of `object`, with the content `new`. If the source is thin, the
    /// host splices the document. If the change then touches cold items, this stops with
    /// `CommitStop::Cold`.
    pub(super) fn exchange<'m>(
        &self,
        (warehouse, object): (&Warehouse, &Object),
        source: &SourceMetadata<'_, 'm>,
        new: &Metadata<'m>,
        random: &mut Random,
    ) -> Passed<NextDocument> {
        // Leave out the properties that steer clients, such as `s3.endpoint`, and tell `apply` so.
        if let Some((new, proof)) = new.without_client_settings(warehouse) {
            return Ok(self.exchange((warehouse, object), source, &new, random)?.carrying(&proof));
        }

        let mut next = self.next_document((warehouse, object), source, new, random)?;

        // The summary normally lists the table's Iceberg branches and tags only if they change. It
        // must list them in any case if the state has none stored for this table, or if this is the
        // table's first commit on a branch of the catalog (`forks`).
        let forks = branches::of(self.store, warehouse).is_some_and(|it| !it.has_written(object));
        if let (Metadata::Table(old), Metadata::Table(new)) = (source.metadata, new)
            && (forks || !TABLE_REFS.contains(self.store, &object.history.0))
        {
            next.swap.summary.attach(Some(old), new, true);
        }
        Ok(next)
    }

    /// Makes the content of the next document, or asks the host to splice it.
    fn next_document<'m>(
        &self,
        (warehouse, object): (&Warehouse, &Object),
        source: &SourceMetadata<'_, 'm>,
        new: &Metadata<'m>,
        random: &mut Random,
    ) -> Passed<NextDocument> {
        let Object { id, version, .. } = *object;
        let (target, before) =
            (Target::Existing { id, version }, Before::Document(source.metadata));

        // A view or a compressed file has no outline, and is written whole.
        let (old, table) = match (source.metadata, new) {
            (Metadata::Table(old), Metadata::Table(new)) if !is_compressed(&new.properties) => {
                (old, new)
            }
            _ if source.thin.is_some() => return Err(CommitStop::Cold),
            _ => return Ok(new.swap(warehouse, target, version + 1, before, random)?),
        };

        let mut next = new.announce(warehouse, target, version + 1, before, random)?;
        assert_eq!(table.is_thin(), source.thin.is_some(), "a thin table gets its cold items back");
        let runs = source.thin.map_or(&[][..], |(thin, _)| &thin.runs);
        // This `Draft` is the new file as a sequence of new text and runs of the old file.
        let draft = Draft::new(old, table, runs)?.ok_or(CommitStop::Cold)?;
        let bytes = usize::try_from(draft.bytes()).unwrap_or(usize::MAX);
        check_size(bytes)?;
        next.size = new.measure(bytes);

        // A spliced file gets its digest from its outline, because the module never has all its
        // bytes.
        let pointer = &mut next.swap.metadata;
        // An outline needs a *closed* snapshot log: one that names only snapshots of the table.
        if draft.bytes() >= LARGE_BYTES && table.has_closed_log() {
            let fields = Fields::after(source.outline.map(|outline| &outline.fields), old, table);
            let outline = draft.outline(table, &pointer.location, fields);
            pointer.digest = outline.digest;
            next.outline = Some(outline);
        } else if runs.is_empty() {
            pointer.digest = digest(&draft.text);
        } else {
            return Err(CommitStop::Cold);
        }

        if runs.is_empty() {
            return Ok(NextDocument { content: draft.text, ..next });
        }
        let part = |piece| match piece {
            Piece::New(bytes) => Part::Bytes(bytes.to_vec()),
            Piece::Old(run) => {
                Part::Copy { location: object.metadata.location.clone(), range: run.range() }
            }
        };
        let pieces = draft.pieces().into_iter().map(part).collect();
        parts::splice(self.store, &pointer.location, pieces);
        Ok(next)
    }

    /// Passes large documents to the host at once, which saves their copy in the result.
    pub(crate) fn hand_over(&self, documents: &mut [(String, Vec<u8>)]) {
        for (location, content) in documents {
            if content.len() as u64 >= LARGE_BYTES {
                parts::splice(self.store, location, vec![Part::Bytes(std::mem::take(content))]);
            }
        }
    }
}
