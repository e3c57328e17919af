//! The Iceberg catalog's part in the repair of a wrong clock.
//!
//! After a clock has jumped, jobs would delete things too early, and stored times are wrong. While
//! deletion is paused, [`deletes_by_age`] says which jobs must wait. `MEND TIMES` then corrects the
//! times: [`mend`] those in a row of the state, and [`commit`] those in a metadata file.
//!
//! The first byte of a stored key is its *tag*, which tells the kind of row. `Redating` maps a
//! wrong time to the right one.

use quorate_guest::{Codec, Context, WriteStore};

use super::{Change, branches, holds};
use crate::format::refusal::Refusal;
use crate::shared::check::decoded_key;
use crate::shared::keys::tag;
use crate::shared::model::Stamp;
use crate::shared::times::Redating;
use crate::state::command::{Action, Swap};
use crate::state::holds::{BackupHold, Observed, PinCommand};
use crate::state::keys::{DEFINITIONS, Levels, OUTCOMES};
use crate::state::maintenance::model::TASKS;
use crate::state::model::Dropped;
use crate::state::moments::undo::decoded;
use crate::state::moments::{JOURNALS, Recorder, prune};
use crate::state::removal::{self, RECOVERABLE_US, Removal};
use crate::state::restore::ending::Ending;
use crate::state::times::mended;

/// Returns whether a job deletes something because of its age.
pub fn deletes_by_age(key: &[u8], payload: &[u8]) -> bool {
    // The key of these jobs is a tag of one byte and a number of eight.
    let is_of = |tag: u8| key.len() == 9 && key[0] == tag;
    // The jobs that drop an unused branch, and that forget ended incarnations (*lives*).
    if is_of(tag::LAKE_BRANCHES) || is_of(tag::ENDED_LIVES) {
        return true;
    }
    // These two jobs delete nothing by age. Their payloads are cursors, which could decode by
    // accident as one of the payloads below.
    if is_of(tag::SAVED_LIVES) || is_of(tag::PUBLICATIONS) {
        return false;
    }

    // The other jobs are known by their payloads: the end of a dropped table, of a staged table, of
    // old moments, of a tag for undo, and of a backup's hold.
    use Removal::{Dropped, Moments, Staged};
    matches!(Removal::unpack(payload), Ok(Dropped { .. } | Staged { .. } | Moments { .. }))
        || matches!(Ending::unpack(payload), Ok(Ending::Undo { .. }))
        || matches!(PinCommand::unpack(payload), Ok(PinCommand::ReleaseBackups { .. }))
}

/// Corrects the times in a row of the Iceberg catalog, and plans its job anew. Leaves any other
/// row. Writes no undo row, because the undo rows are corrected too.
pub fn mend(store: &mut dyn WriteStore, (key, value): (&[u8], &[u8]), to: Redating) {
    const DECODE: &str = "stored keys decode";
    let number = || decoded_key::<u64>(&key[1..]).expect(DECODE);

    let new = mended(key, value, to);
    match (key[0], &new) {
        // Tasks and outcomes have an index by time, which only the `put` of their table updates.
        (tag::TASKS, Some(new)) => TASKS.put(store, &number(), &decoded(new)),
        (tag::OUTCOMES, Some(new)) => {
            OUTCOMES.put(store, &decoded_key(&key[1..]).expect(DECODE), &decoded(new));
        }
        (_, Some(new)) => store.put(key, new),
        (_, None) => {}
    }

    // The due times of these jobs follow from times in the row, which the host cannot interpret. So
    // plan each job again from the corrected row.
    let value = new.as_deref().unwrap_or(value);
    match key[0] {
        tag::LAKE_BRANCHES => branches::plan_expiry(store, &decoded(value)),
        tag::BACKUPS => holds::plan_release(store, number(), decoded::<BackupHold>(value).until_us),
        tag::JOURNALS => {
            // A journal says which moments a catalog keeps. Its job removes the others.
            let mut journal = JOURNALS.get(store, &number()).expect("the row was just read");
            if journal.has_job {
                prune::plan(store, (number(), &mut journal), 0);
            }
        }
        tag::DROPPED => {
            let (warehouse, Levels(levels), name, id) = decoded_key(&key[1..]).expect(DECODE);
            // A dropped table has its definition for as long as it can be recovered.
            if DEFINITIONS.contains(store, &id) {
                let due_us = decoded::<Dropped>(value).at.time_us + RECOVERABLE_US;
                removal::begin_at(store, due_us, &Removal::Dropped { warehouse, levels, name, id });
            }
        }
        _ => {}
    }
}

/// Commits a document whose dates were mended. No rule judges that, because no content changes.
pub fn commit(context: &Context, store: &mut dyn WriteStore, swap: Swap) -> Result<(), Refusal> {
    let (store, seen) = (&mut Recorder::new(store, Stamp::of(context)), Observed::default());
    let mut change = Change::new(context, store, &seen);
    // Fail if a publication has locked the table.
    change.pass_gate(&Action::Commit(Box::new(swap.clone())))?;
    change.verdicts.get_mut().is_exempt = true;
    change.commit(swap).map(drop)
}
