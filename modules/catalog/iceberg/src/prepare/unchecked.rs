//! Chooses the metadata file (*document*) that the REST load of a table or view returns.
//!
//! Some properties *steer clients*: a client that loads the table takes them as its own settings.
//! No new file has such a property unless the catalog has the same setting, but a file of an
//! earlier release may. For such a file, [`Scope::served`] returns a copy without them.

use quorate_guest::parts::{self, Reading};

use super::commit::damaged;
use super::metadata::Metadata;
use super::{DOCUMENT_BYTES_MAX, Documents, Scope};
use crate::format::metadata::outline::Wanted;
use crate::format::random::Random;
use crate::format::refusal::Refusal;
use crate::format::{branches, folders};
use crate::shared::digest::digest;
use crate::state::client_settings::{self, CHECKED, Mark};
use crate::state::keys::DEFINITIONS;
use crate::state::model::{Object, Pointer};

/// The document that a client gets.
pub(crate) enum Served {
    /// This document must be read first.
    Read(String),
    /// The document to which the catalog points.
    Stored,
    /// A copy without the properties that steer clients, and its content if the store lacks it. The
    /// copy must exist as a file, because some clients ignore the metadata in the answer and read
    /// the file.
    Copy(Pointer, Documents),
}

impl Scope<'_> {
    /// Chooses the document of a table or view for an answer.
    ///
    /// The name of a copy follows from its content, so all loads share one file. No table refers to
    /// the copy, so the removal of orphan files may delete it. The next load then writes it again.
    pub(crate) fn served(&self, catalog: &str, object: &Object) -> Result<Served, Refusal> {
        // The writer of a branch has credentials for its folders, and could overwrite the metadata
        // file there. Somebody who reviews the branch before a merge must not get such a file. So
        // read the file past the host's cache; `metadata` then checks its digest.
        if branches::is_within(&object.location) && self.metadata(&object.metadata)?.is_none() {
            parts::read_anew(self.store, &object.metadata.location);
            return Ok(Served::Read(self.to_read(object)));
        }

        // Try the cheap proofs that the file is harmless first: the state, then the thin table.
        // `CHECKED` marks the files that were checked when they were committed. A file that is
        // marked `Plain` has no property that steers clients. Another marked file may have such a
        // property because the catalog had the same setting then, but the catalog may have changed
        // since.
        let mark = CHECKED.get(self.store, &object.id);
        if mark == Some(Mark::Plain) {
            return Ok(Served::Stored);
        }
        let catalog = &self.warehouse(catalog)?;
        // The definition is the state's copy of the properties. It may lack some, so it counts only
        // for a marked file.
        let defined = mark.and_then(|_| DEFINITIONS.get(self.store, &object.id));
        if defined.is_some_and(|it| client_settings::found(catalog, &it.properties).is_empty()) {
            return Ok(Served::Stored);
        }
        // A large file with an *outline* can be parsed without its old items, as a thin table.
        let outlined = self.outlined(object);
        let thin = outlined.and_then(|(outline, held)| outline.thin(&held, Wanted::default()));
        let thin = thin.as_ref().and_then(|thin| thin.table());
        if thin.is_some_and(|table| client_settings::found(catalog, &table.properties).is_empty()) {
            return Ok(Served::Stored);
        }

        let Some(json) = self.metadata(&object.metadata)? else {
            return Ok(Served::Read(self.to_read(object)));
        };
        let mut new = Metadata::parse(object.kind, &json).map_err(|why| damaged(object, &why))?;
        if client_settings::remove(catalog, new.properties_mut()).is_empty() {
            return Ok(Served::Stored);
        }

        let stored = &object.metadata.location;
        let content = match &mut new {
            Metadata::View(view) => view.to_json(),
            Metadata::Table(table) => {
                // Add the stored file to the copy's metadata log. Otherwise an engine that has
                // loaded the copy would take the stored file for an orphan, and could delete it.
                table.remember_document(stored);
                table.to_json()?
            }
        };

        // The digest seeds the name, so that each load finds the same copy.
        let (digest, mut seed) = (digest(&content), [0; 32]);
        seed[..digest.len()].copy_from_slice(&digest);
        let (folder, name) = (folders::parent(stored), Random::new(&seed).uuid());
        let location = format!("{folder}/{:05}-{name}.metadata.json", object.version);

        let mut documents = Vec::new();
        let Some(read) = self.documents.iter().find(|read| read.location == location) else {
            // Look whether the store has the copy. The limit makes the read optional, so a missing
            // file is no error. `is_held` leaves the content with the host.
            let optional_bytes_max = Some(DOCUMENT_BYTES_MAX as u64);
            parts::read_as(self.store, &location, Reading { is_held: true, optional_bytes_max });
            parts::read_anew(self.store, &location);
            return Ok(Served::Read(location));
        };
        // The host refuses the write if somebody has put other content under this name.
        if self.bytes_of(read).is_none_or(|found| *found != *content) {
            documents.push((location.clone(), content));
            // Pass a large copy to the host at once, which saves memory.
            self.hand_over(&mut documents);
        }
        Ok(Served::Copy(Pointer { location, digest }, documents))
    }
}
