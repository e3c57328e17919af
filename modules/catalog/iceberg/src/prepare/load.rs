//! Answers the REST load of a table with `snapshots=refs`: the metadata with only the snapshots
//! that a branch or tag refers to.
//!
//! A large metadata file has an *outline*, which tells the byte ranges (*runs*) of its old, or
//! *cold*, items. With an outline, the answer is made without parsing those. Without one, the whole
//! file is parsed.
//!
//! A *thin* table is the metadata parsed without the cold items. `held` reads byte ranges of the
//! file, whose content stays with the host. `keys` are the storage credentials for the answer.

use quorate_guest::{Evaluation, Reply};

use super::Scope;
use super::commit::damaged;
use crate::format::metadata::Table;
use crate::format::metadata::outline::{Draft, Held, List, Outline, Piece, Wanted};
use crate::format::refusal::Refusal;
use crate::state::answer;
use crate::state::command::Command;
use crate::state::delegation::Keys;
use crate::state::model::Object;

/// The size of metadata that the module itself puts into an answer, in bytes.
pub const SHOWN_BYTES_MAX: usize = 24 << 20;

impl Scope<'_> {
    /// Answers with the metadata of a table without the snapshots to which no branch or tag refers.
    ///
    /// # Errors
    /// Fails if the document is gone or damaged.
    pub(crate) fn load_without_history(
        &self,
        object: &Object,
        keys: Option<&Keys>,
    ) -> Result<Evaluation<Command>, Refusal> {
        let location = &object.metadata.location;
        let outlined = self.outlined(object);
        let json = match outlined.and_then(|(outline, held)| without_cold(&outline, &held)) {
            Some(shown) => shown,
            None => {
                let Some(document) = self.metadata(&object.metadata)? else {
                    return Ok(Evaluation::Read(vec![self.to_read(object)]));
                };
                let table = Table::parse(&document).map_err(|why| damaged(object, &why.into()))?;
                Some(table.without_history().to_json()?)
            }
        };

        // If even the short form is too long for the module, the client gets the whole file.
        let Some(json) = json.filter(|json| json.len() <= SHOWN_BYTES_MAX) else {
            return Ok(Evaluation::Reply(Reply::http(answer::loaded(object, keys))));
        };

        let metadata = String::from_utf8(json).unwrap_or_default();
        // `true` asks for the `ETag` of the short form, which differs from that of the whole file.
        let etag = answer::etag(object, true);
        let answer = answer::shown(Some(location), &metadata, Some(etag), keys);
        Ok(Evaluation::Reply(Reply::http(answer)))
    }
}

/// Returns the JSON of the short form without reading the cold snapshots, or `Some(None)` if that
/// JSON is too long. The other cold items are copied unparsed. Returns `None` if the whole document
/// must be read.
fn without_cold(outline: &Outline, held: &dyn Held) -> Option<Option<Vec<u8>>> {
    let thin = outline.thin(held, Wanted::default())?;
    // The thin table must have the snapshots of all branches and tags.
    let table = thin.table().filter(|table| table.has_heads(true))?;

    let runs: Vec<_> =
        thin.runs.iter().filter(|run| run.list != List::Snapshots).copied().collect();
    // This `Draft` is the new JSON as a sequence of new text and runs of the old file.
    let draft = Draft::new(&table, &table.clone().without_history(), &runs).ok()??;
    if draft.bytes() > SHOWN_BYTES_MAX as u64 {
        return Some(None);
    }

    let mut json = Vec::with_capacity(draft.bytes() as usize);
    for piece in draft.pieces() {
        match piece {
            Piece::New(bytes) => json.extend(bytes),
            Piece::Old(run) => {
                let bytes = held.slice(run.range());
                // Another program may have changed the file since the outline was made.
                if !run.has(&bytes) {
                    return None;
                }
                json.extend(bytes);
            }
        }
    }
    Some(Some(json))
}
