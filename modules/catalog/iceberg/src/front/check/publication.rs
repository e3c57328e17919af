//! The part of the state's check (`check.rs`) for atomic publishes, which the code calls
//! *publications*.
//!
//! A large restore or merge prepares its changes in *batches*, and makes them visible at one LSN
//! (`docs/internals/moments.md`). Meanwhile it holds a *lock*. A batch is first *tried*, which
//! writes its rows into a *layer* above the state, and later *settled*, which writes them into the
//! state itself. So exactly the batches from `settled` up to `tried` are stored.
//!
//! `tag` is the first byte of a key. A `Verdict` is `Ok`, or the description of a contradiction.

use super::Check;
use crate::shared::check::{Verdict, decoded, decoded_key, ensure};
use crate::shared::keys::{Tail, tag};
use crate::state::keys::OBJECTS;
use crate::state::merge::Merge;
use crate::state::moments::{TAGS, Tag};
use crate::state::publication::layer::{LAYERS, is_layered};
use crate::state::publication::lease::PublicationLease;
use crate::state::publication::{
    BATCHES, LOCKS, Lock, PUBLICATIONS, Publication, PublicationBatch,
};
use crate::state::restore::large::Large;

impl Check<'_> {
    /// Checks a row about publications. `key` lacks the tag.
    pub(super) fn row_of_publications(&self, tag: u8, key: &[u8], value: &[u8]) -> Verdict {
        match tag {
            tag::LOCKS => decoded::<Vec<Lock>>(value)?.iter().try_for_each(|lock| self.lock(lock)),
            tag::PUBLICATIONS => {
                decoded_key::<u64>(key)?;
                // `work` has the encoded progress of the restore or merge.
                decoded::<Large>(&decoded::<Publication>(value)?.work).map(drop)
            }
            // The branch of a large merge, and below, the lease of a lock. Both have the number of
            // their publication as the key.
            tag::MERGES => {
                decoded::<Merge>(value).and(self.publication(decoded_key(key)?)).map(drop)
            }
            tag::LOCK_LEASES => decoded::<PublicationLease>(value)
                .and(self.publication(decoded_key(key)?))
                .map(drop),
            tag::BATCHES => {
                let (number, index): (u64, u64) = decoded_key(key)?;
                decoded::<PublicationBatch>(value)?;
                let Publication { settled, tried, .. } = self.publication(number)?;
                let is_open = (settled..tried).contains(&index);
                ensure(is_open, || format!("publication {number} does not know batch {index}"))
            }
            // The remaining rows are those of layers.
            _ => {
                // `row` is an ordinary key. Only some kinds of rows go into a layer, and the value
                // `None` stands for a deletion.
                let (number, Tail(row)): (u64, Tail) = decoded_key(key)?;
                decoded::<Option<Vec<u8>>>(value).and(self.publication(number))?;
                ensure(is_layered(&row), || format!("layer {number} has a row that none can have"))
            }
        }
    }

    /// Returns whether a published layer has the record of an object. Between two batches, the
    /// state itself may lack the name of such an object.
    pub(super) fn is_being_settled(&self, id: u64) -> Result<bool, String> {
        // All locks are in one row, under the key 0. `visible` is set once readers see the layer.
        let locks: Vec<Lock> = self.audit.read(&LOCKS.stored_key(&0))?.unwrap_or_default();
        for lock in locks.iter().filter(|lock| lock.visible.is_some()) {
            let key = LAYERS.stored_key(&(lock.number, Tail(OBJECTS.stored_key(&id))));
            if self.audit.read::<Option<Vec<u8>>>(&key)?.flatten().is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Checks that the publication of a lock has its catalog tag and its next batch.
    fn lock(&self, &Lock { number, warehouse, .. }: &Lock) -> Verdict {
        let Publication { tag, settled, tried, .. } = self.publication(number)?;
        // This catalog tag keeps the point in time that the changes need, and ends with the lock.
        let tag: Option<Tag> = self.audit.read(&TAGS.stored_key(&(warehouse, tag)))?;
        let next: Option<PublicationBatch> =
            self.audit.read(&BATCHES.stored_key(&(number, settled)))?;
        let is_whole = tag.is_some() && next.is_some() == (settled < tried);
        ensure(is_whole, || format!("publication {number} lacks its tag or its next batch"))
    }

    fn publication(&self, number: u64) -> Result<Publication, String> {
        let found = self.audit.read(&PUBLICATIONS.stored_key(&number))?;
        found.ok_or_else(|| format!("a row of publication {number}, which does not exist"))
    }
}
