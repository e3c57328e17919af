//! The metadata of a table without its history, for clients that ask for `snapshots=refs`.

use quorate_guest::{Evaluation, Reply};

use super::commit::damaged;
use super::{Found, Scope};
use crate::iceberg::answer;
use crate::iceberg::command::Command;
use crate::iceberg::delegation::Keys;
use crate::iceberg::metadata::Table;
use crate::iceberg::model::Object;
use crate::iceberg::refusal::Refusal;

/// The size of metadata that the module itself puts into an answer, in bytes.
pub const SHOWN_BYTES_MAX: usize = 24 << 20;

impl Scope<'_> {
    /// Answers with the metadata of a table without the snapshots to which no branch or tag refers.
    ///
    /// # Errors
    /// Fails if the document is gone or damaged.
    pub fn without_history(
        &self,
        object: &Object,
        keys: Option<&Keys>,
    ) -> Result<Evaluation<Command>, Refusal> {
        let location = &object.metadata.location;
        let document = match self.metadata(&object.metadata)? {
            Found::Content(document) => document,
            Found::Missing => return Ok(Evaluation::Read(vec![location.clone()])),
        };
        let table = Table::parse(&document).map_err(|why| damaged(object, &why.into()))?;
        let metadata = String::from_utf8(table.without_history().to_json()?).unwrap_or_default();
        if metadata.len() > SHOWN_BYTES_MAX {
            return Ok(Evaluation::Reply(Reply::http(answer::loaded(object, keys))));
        }
        let etag = answer::etag(object, true);
        let answer = answer::shown(Some(location), &metadata, Some(etag), keys);
        Ok(Evaluation::Reply(Reply::http(answer)))
    }
}
