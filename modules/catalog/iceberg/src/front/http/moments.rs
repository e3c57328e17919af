//! Serves REST requests for a point in time (*moment*), such as the catalog `lake@month_end`.
//!
//! `http.rs` asks this file before it runs an operation. If the prefix names a point in time,
//! writes are refused, and the ordinary code answers reads from a store that shows the past
//! (`Shown`). Only the load of a table needs more: its metadata is derived from a newer file, and
//! gets the safeguards (`fence`) that keep an engine from deleting the table's files.
//!
//! A `Call` is one REST request with the state that it reads; its `variables` are the names in the
//! path. *Keys* are vended credentials for the storage.

use quorate_guest::{Evaluation, HttpAnswer};

use super::copies::MetadataCopy;
use super::routes::Operation;
use super::{Call, Evaluated};
use crate::format::folders::Spelling;
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::{SHOWN_BYTES_MAX, Scope};
use crate::state::answer;
use crate::state::delegation::Keys;
use crate::state::model::Object;
use crate::state::moments::shown::{Shown, fence, fence_folder, read_only};

impl Call<'_> {
    /// Answers a request whose prefix names a moment. Returns `None` for any other.
    pub(super) fn at_moment(&self, operation: Operation) -> Result<Option<Evaluated>, Refusal> {
        let Scope { context, store, .. } = self.scope;
        let Some(shown) = Shown::open(context, store, self.warehouse())? else { return Ok(None) };
        if !operation.reads() {
            // `read_only` makes the refusal for a change at a point in time.
            return Ok(read_only(store, self.warehouse()).map(Err));
        }

        let scope = Scope { store: &shown, ..self.scope };
        let variables = self.variables.clone();
        let call = Call { scope, variables, moment: Some(&shown), ..*self };
        Ok(Some(call.run(operation)))
    }

    /// Returns the keys for a table, if the caller gets any. At a point in time, the keys allow
    /// only reading.
    pub(super) fn keys(&self, object: &Object) -> Option<Keys> {
        let access = self.scope.access();
        let keys = Keys::of(&access, object)?;
        match self.moment {
            Some(shown) => keys.for_moment(&access, shown.warehouse.id, object),
            None => Some(keys),
        }
    }

    /// Answers with a table at a point in time. `then` is its record of that time. With
    /// `is_partial`, the table has only the snapshots of its branches and tags.
    pub(super) fn load_at(&self, shown: &Shown<'_>, then: &Object, is_partial: bool) -> Evaluated {
        // `source` is the metadata file from which the table of that time is derived. It equals
        // `then.metadata` only if the table has not changed since.
        let source = shown.source(then);
        let unreadable = |why: Refusal| {
            let message =
                format!("{} cannot be read at this point in time. {}", then.name, why.message);
            Refusal::new(why.reason, message)
        };
        let Some(document) = self.scope.metadata(&source).map_err(unreadable)? else {
            return Ok(Evaluation::Read(vec![source.location]));
        };

        let mut table = shown.table(then, &document)?;
        fence(&mut table);
        // After `fence`, the table's location is `<location>/quorate-moment`, where an engine that
        // removes orphans finds none of the table's files. The copy of the metadata goes there too.
        // Its URL begins as the table's does, such as `file:/x` instead of `file:///x`.
        let folder = Spelling::of(&table.location).write(&fence_folder(&then.location));

        let whole = if is_partial { None } else { Some(table.to_json()?) };
        // An unchanged table can be read at any size, as in the present: if it is too large, the
        // answer leaves out its history.
        let json = match whole {
            Some(json) if json.len() <= SHOWN_BYTES_MAX || source != then.metadata => json,
            _ => table.without_history().to_json()?,
        };
        if json.len() > SHOWN_BYTES_MAX {
            let message = format!(
                "{} has more than {SHOWN_BYTES_MAX} bytes of metadata at this point in time. Let \
                 the engine ask for snapshots=refs",
                then.name
            );
            return Err(Refusal::new(Reason::TooLarge, message));
        }

        let keys = self.wanted_keys(then);
        // Some clients read only the file that the answer names, so the metadata is written to one.
        self.with_copy(MetadataCopy::new(then, &folder, json), |copy| {
            let etag = copy.etag.clone();
            // A client that wants keys never gets 304: its keys may have expired, although the
            // metadata is the same.
            match keys.is_none() && self.knows(&etag) {
                true => HttpAnswer::new(304).with_header("etag", etag),
                false => answer::of_moment(&copy.location, &copy.json, etag, keys.as_ref()),
            }
        })
    }
}
