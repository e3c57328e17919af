//! Makes the metadata file with which a restore gives one table or view its content at a point in
//! time (a *moment*).
//!
//! A restore does not point back at an old file, which may be gone. [`Scope::rewind`] makes a new
//! version from the newest metadata, with the heads of that time. `batch.rs` calls it for as many
//! objects as one request can handle, and `large.rs` makes the commands of an atomic publish.
//!
//! The *heads* of a table are the snapshots of its branches and tags, and the ids of its schema,
//! partitioning and order. `table_at` gives metadata the heads of the moment, which it reads from
//! `past`. A `Restored` has the new document, if any, and the privileges that the change `needs`.

use std::borrow::Cow;

use super::evidence::Cause;
use super::metadata::{Before, Metadata};
use super::{Scope, no_file};
use crate::format::metadata::{Earlier, Effects, Need, Restored, Table, View};
use crate::format::random::Random;
use crate::format::refusal::Refusal;
use crate::state::command::{Swap, Target};
use crate::state::holds::former::pinned;
use crate::state::model::{Kind, Object, Warehouse};
use crate::state::moments::{Past, table_at};

pub(crate) mod batch;
pub(crate) mod large;

/// The warning for a table that gets the history which it had before a registration.
const REPLACED: &str = "it was registered again since. Its earlier files are gone if an engine has \
                        removed orphan files meanwhile";

/// The swap that points the object at its new document, and the content of that document.
type Written = (Swap, Vec<u8>);

impl<'a> Scope<'a> {
    /// Returns the document that gives a table or view its content at a moment. `now` is its
    /// present record, and `then` its record at the moment. `source` is the record whose document
    /// still has that content: usually the present one, but an earlier one for a view that has
    /// changed or a table that was registered again. The host has read the documents of `now` and
    /// `source`.
    ///
    /// # Errors
    /// Fails if a document is gone or damaged, or lacks something of that time.
    pub fn rewind(
        &self,
        (warehouse, past): (&Warehouse, &Past<'_>),
        [now, then, source]: [&Object; 3],
        random: &mut Random,
    ) -> Result<Restored<Written>, Refusal> {
        if then.metadata == now.metadata {
            let (needs, warnings, parts) = Default::default();
            return Ok(Restored { document: None, needs, warnings, parts });
        }

        let (id, version) = (now.id, now.version);
        let now_ms = self.now_ms();
        let target = Target::Existing { id, version };
        let json = self.content(now)?;
        let other =
            if source.metadata == now.metadata { None } else { Some(self.content(source)?) };
        let other = other.as_deref().unwrap_or(&json);
        let needing = |needs: &[Need]| Effects { needs: needs.to_vec(), ..Effects::default() };

        if now.kind == Kind::View {
            let (old, then) = (View::parse(&json)?, View::parse(other)?);
            return old.restored(&then, now_ms)?.try_map(|new, needs| {
                let (new, old) = (Metadata::View(new), Metadata::View(old.clone()));
                let before = Before::Document(&old);
                let mut next = new.swap(warehouse, target, version + 1, before, random)?;
                self.add_rule_facts(warehouse, (Some(&old), &new), Cause::Restore, &mut next.swap);
                Ok(next.finish(needing(needs)))
            });
        }

        let old = Table::parse(&json)?;

        // The table was registered again since, so its present metadata has another history. The
        // last metadata of the earlier history replaces it as a whole.
        if source.history.0 != now.history.0 {
            let source = Table::parse(other)?;
            let then = table_at(past, then, source.clone())?;
            let mut restored = old.replaced(source, &then, now_ms)?;
            restored.warnings.push(REPLACED.to_owned());
            return restored.try_map(|new, needs| {
                let (schema, target) = (new.schema()?, Target::Replaced { id, version });
                let (new, before) = (Metadata::Table(new), Before::Replaced(&old.properties));
                let mut next = new.swap(warehouse, target, version + 1, before, random)?;
                next.swap.summary.compare_names(&old.schema()?, &schema, true)?;
                let old = Metadata::Table(old.clone());
                self.add_rule_facts(warehouse, (Some(&old), &new), Cause::Restore, &mut next.swap);
                Ok(next.finish(needing(needs)))
            });
        }

        // The usual case: the present metadata still has the snapshots of that time.
        let then = table_at(past, then, old.clone())?;
        old.restored(&then, &now.metadata.location, now_ms)?.try_map(|mut new, needs: &[Need]| {
            // The metadata log keeps the files that backups and moments need. A held snapshot that
            // is a head again no longer counts as expired.
            new.keep_documents(&old, || pinned(self.store, warehouse, now));
            new.revive_heads();

            // The new document removes no snapshot. So if a catalog tag is created before the
            // command is applied, all snapshots of that tag are still there. `Earlier` has the
            // values that this change replaces, for time travel.
            let earlier = Some(Box::new(Earlier::of(&old, &new)));
            let is_repartitioned = old.default_spec_id != new.default_spec_id;

            let (new, old) = (Metadata::Table(new), Metadata::Table(old.clone()));
            let mut next =
                new.swap(warehouse, target, version + 1, Before::Document(&old), random)?;
            self.add_rule_facts(warehouse, (Some(&old), &new), Cause::Restore, &mut next.swap);
            Ok(next.finish(Effects { earlier, is_repartitioned, ..needing(needs) }))
        })
    }

    /// Returns the JSON of an object's metadata file, which the host must have read.
    pub(super) fn content(&self, object: &Object) -> Result<Cow<'a, [u8]>, Refusal> {
        self.metadata(&object.metadata)?.ok_or_else(|| no_file(&object.metadata.location))
    }
}
