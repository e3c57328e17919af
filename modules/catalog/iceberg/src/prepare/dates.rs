//! The commits with which `MEND TIMES` replaces documents that are dated in the future.
//!
//! After a clock has been far ahead, a table's metadata file (*document*) has times in the future.
//! The module's `route/times.rs` calls [`Scope::redate`] for such a table, which writes the same
//! content with corrected times as the table's next version.

use quorate_guest::{Evaluation, Then, Writing};

use super::Scope;
use super::commit::{CommitStop, damaged};
use super::metadata::Metadata;
use super::source::SourceMetadata;
use crate::format::metadata::{Effects, Need, Table};
use crate::format::refusal::Refusal;
use crate::state::command::Swap;
use crate::state::holds::former::pinned;
use crate::state::model::{Object, Warehouse};
use crate::state::moments;

impl Scope<'_> {
    /// Prepares the commit that mends the dates of a table, unless they are right. The host must
    /// have read its document. Checks no privilege, and deletes no earlier document.
    ///
    /// # Errors
    /// Fails if the document is gone or damaged.
    pub fn redate(
        &self,
        warehouse: &Warehouse,
        object: &Object,
    ) -> Result<Option<Evaluation<Swap>>, Refusal> {
        let document = self.metadata(&object.metadata)?.expect("the host has read the document");
        let old = Table::parse(&document).map_err(|why| damaged(object, &why.into()))?;
        let Some(mended) = old.redated(self.now_ms())? else { return Ok(None) };
        // `new` is the successor of `mended` with the same content.
        let mut new = mended.repeated(&object.metadata.location, self.now_ms())?;

        // As in any commit, what points in time and pins need must stay.
        let earlier = moments::keep(self.store, (warehouse.id, object), &mended, &mut new)?;
        new.keep_documents(&mended, || pinned(self.store, warehouse, object));

        let (metadata, new) = (&Metadata::Table(old), Metadata::Table(new));
        // A large file has an *outline* of its old items, which the next file builds on. The table
        // is parsed whole here, so it is not `thin`.
        let outline = self.outlined(object).map(|(outline, _)| outline);
        let source = SourceMetadata { metadata, outline: outline.as_ref(), thin: None };
        let effects = Effects { needs: vec![Need::Alter], earlier, ..Effects::default() };
        // The *swap* is the part of the command that points the table at the new document.
        let (swap, document) =
            match self.exchange((warehouse, object), &source, &new, &mut self.random()) {
                Ok(next) => next.finish(effects),
                Err(CommitStop::Refused(why)) => return Err(why),
                Err(_) => unreachable!("whole metadata can be written"),
            };

        let mut documents = vec![(swap.metadata.location.clone(), document)];
        // Pass a large document to the host at once, which saves a copy.
        self.hand_over(&mut documents);
        // The host checks the owner of the warehouse when it writes the document.
        let (claims, owned) = (Vec::new(), Vec::new());
        Ok(Some(Evaluation::Write(Writing { claims, owned, documents, then: Then::Command(swap) })))
    }
}
