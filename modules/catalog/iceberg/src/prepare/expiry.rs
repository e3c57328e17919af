//! Removes old snapshots from a table's metadata, apart from those that must be kept.
//!
//! [`Scope::expire`] prepares the catalog's own expiry, for maintenance. It works in *rounds*, each
//! of which is one commit. [`retained_snapshots`] checks the result of a client's expiry.
//!
//! A snapshot is *needed* while a point in time (*moment*) or a backup has it. A *hold* is the
//! reserved Iceberg tag that marks such a snapshot.
//!
//! `Needed::snapshots` has for each needed snapshot the time until which the retention keeps it, or
//! `None` if a tag does. An `Expiry` lists the snapshots, branches and tags to remove.

use std::borrow::Cow;
use std::collections::BTreeSet;

use quorate_guest::documents::DELETIONS_MAX;

use super::appends::{Appends, Company, Halt};
use super::commit::{CommitStop, damaged};
use super::metadata::Metadata;
use super::source::SourceMetadata;
use super::{Place, Scope, appends};
use crate::format::metadata::properties::may_delete_files;
use crate::format::metadata::retained_snapshots::RetainedSnapshots;
use crate::format::metadata::{
    Cleanup, Commit, Effects, Expiry, Need, Needed, Table, snapshots_of,
};
use crate::format::refusal::{Reason, Refusal};
use crate::state::appends::COUNTS;
use crate::state::holds::former::pinned;
use crate::state::holds::ledger::Ledger;
use crate::state::maintenance::model::{Order, Round};
use crate::state::maintenance::settings::Settings;
use crate::state::model::Object;
use crate::state::moments;

/// The number of snapshots that one commit removes. Their ids take 200 KB of its command.
const ROUND_SNAPSHOTS: usize = 20_000;
/// The number of branches and tags that one commit removes.
const ROUND_REFS: usize = 5000;

/// The next step of an expiry.
pub enum Expiring {
    /// These documents must be read first.
    Read(Vec<String>),
    /// A round, and the documents to write for it.
    Planned(Round, Vec<(String, Vec<u8>)>),
}

/// Returns the snapshots that are still in `new` although a commit removes them, if there are any.
/// Fails then for a client that may delete their files.
pub(super) fn retained_snapshots(
    table: &Object,
    commit: &Commit<'_>,
    new: &Table<'_>,
) -> Result<Option<RetainedSnapshots>, Refusal> {
    let retained_snapshots = RetainedSnapshots::of(commit, new);
    let Some(id) = retained_snapshots.ids.first() else { return Ok(None) };

    // `Named` is a client that may delete the files of every snapshot that its request names.
    if commit.cleanup != Cleanup::Named {
        return Ok(Some(retained_snapshots));
    }
    let message = format!(
        "Cannot remove snapshot {id} of {}: a tag, a branch, a backup or history.retention of the \
         catalog needs its files: see quorate.holds. Nothing was changed. Expire only older \
         snapshots, or run ALTER TABLE .. EXECUTE expire_snapshots() in Quorate's SQL. A client \
         that deletes no file of a snapshot that stays can send the header Quorate-Expiry: partial",
        table.name
    );
    Err(Refusal::new(Reason::Argument, message))
}

impl Scope<'_> {
    /// Prepares one round of an expiry. Checks no privilege.
    ///
    /// # Errors
    /// Fails if the document is gone or damaged, or if the current manifest list is gone.
    pub fn expire(
        &self,
        Place { warehouse, namespace }: &Place,
        object: &Object,
        order: &Order,
    ) -> Result<Expiring, Refusal> {
        let around = Settings::of(self.store, warehouse, namespace);
        // In a table that rebases appends, each commit needs the advisory lock (the *turn*).
        if appends::is_merging(&around.table(self.store, object.id)) {
            appends::take_turn(self, object)?;
        }

        let Some(document) = self.metadata(&object.metadata)? else {
            return Ok(Expiring::Read(vec![self.to_read(object)]));
        };
        let old = Table::parse(&document).map_err(|why| damaged(object, &why.into()))?;
        if !may_delete_files(&old.properties) {
            return Ok(Expiring::Planned(Round::default(), Vec::new()));
        }

        // Choose the snapshots by the table's settings, which the order may override.
        let settings = around.with(object.id, Cow::Borrowed(&old.properties));
        let (mut policy, now_ms) = (settings.policy(), self.now_ms());
        // The time for which a replaced metadata file stays in the metadata log: the longer of the
        // ages at which snapshots expire and unused files are deleted.
        let kept_ms = policy.age_ms.max((settings.file_age_us() / 1000).cast_signed());
        policy.keep = order.keep.unwrap_or(policy.keep);
        if let Some(before_us) = order.before_us {
            policy.age_ms = now_ms - (before_us / 1000).cast_signed();
        }

        let table = (warehouse.id, object);
        let needed = moments::needed(self.store, table, &old, self.context.time_us);
        // The ledger tells when each snapshot last stopped being a head, or else was added.
        let used_us = Ledger::of(self.store, object).uses(self.store, object.history.0);
        let used_ms = |id| (used_us(id) / 1000).cast_signed();
        // If the order names a time, snapshots expire by the time of their creation, as in all
        // engines. Otherwise they expire by the time of their last use.
        let mut expiry = match order.before_us {
            Some(_) => old.expiry(&policy, now_ms)?,
            None => old.expiry_by_use(&policy, now_ms, Some(&used_ms))?,
        };
        let mut round = plan(&old, &mut expiry, &needed, self.context.time_us);

        // Apply the expiry like a commit that an engine has sent. `moments::keep` then puts back
        // the snapshots that moments still need.
        let request = expiry.request();
        let commit = Commit::parse(request.as_bytes())?;
        let Some(mut new) = commit.change(&old, &object.metadata.location, now_ms)? else {
            return Ok(Expiring::Planned(round, Vec::new()));
        };
        for (name, _) in old.holds().filter(|(_, id)| !needed.snapshots.contains_key(id)) {
            new.refs.remove(name);
        }

        let earlier = moments::keep(self.store, table, &old, &mut new)?;

        // Write no file if `keep` has put back all that the expiry removed.
        let is_same = new.snapshots.len() == old.snapshots.len()
            && new.holds().eq(old.holds())
            && new.own_refs() == old.own_refs();
        if is_same {
            return Ok(Expiring::Planned(Round { is_partial: false, ..round }, Vec::new()));
        }

        // Without the current list, the earlier snapshots are the table's only way back. A worker
        // looks at all files, but an expiry that a user orders has no worker. Benchmarks commit
        // lists that they never write, so the table must have had a real one.
        if COUNTS.get(self.store, &object.id).is_some_and(|counts| counts.last.is_some())
            && let Some(list) = old.current_snapshot_id.and_then(|id| old.list_of(id))
        {
            match Appends::of(self, (warehouse, object), &Company::of(1)).check_list(&list) {
                Ok(()) => {}
                Err(Halt::Read(wanted)) => return Ok(Expiring::Read(wanted)),
                Err(_) => return Err(unreadable(object, &list)),
            }
        }

        new.forget_documents(now_ms.saturating_sub(kept_ms));
        // Put back the entries of the metadata log that backups and moments still need.
        new.keep_documents(&old, || pinned(self.store, warehouse, object));
        self.delete_obsolete(warehouse, object, &old, &new, DELETIONS_MAX);

        let (metadata, new) = (&Metadata::Table(old.clone()), Metadata::Table(new));
        // Make the next file and its *swap*, the change of the table's pointer. A large file has an
        // *outline* of its old items, which the next file builds on.
        let outline = self.outlined(object).map(|(outline, _)| outline);
        let source = SourceMetadata { metadata, outline: outline.as_ref(), thin: None };
        let effects = Effects { needs: vec![Need::Alter], earlier, ..Effects::default() };
        let next = self.exchange((warehouse, object), &source, &new, &mut self.random());
        let (swap, document) = match next {
            Ok(next) => next.finish(effects),
            Err(CommitStop::Refused(why)) => return Err(why),
            Err(_) => unreachable!("whole metadata can be written"),
        };
        let documents = vec![(swap.metadata.location.clone(), document)];
        round.swap = Some(Box::new(swap));
        Ok(Expiring::Planned(round, documents))
    }
}

fn unreadable(table: &Object, list: &str) -> Refusal {
    let message = format!(
        "No snapshot of {} expires, because the current one needs {list}, which does not exist. \
         Restore that file, or roll the table back. `quorate lake check` names the last snapshot \
         that can be read",
        table.name
    );
    Refusal::new(Reason::Damaged, message)
}

/// Cuts an expiry to one round, and finds out when the next one has something to do.
fn plan(table: &Table<'_>, expiry: &mut Expiry, needed: &Needed, now_us: u64) -> Round {
    // Find the earliest time at which a further snapshot can go.
    let holds = || table.holds().map(|(_, id)| id);
    let waiting = expiry.snapshots.iter().copied().chain(holds());
    // A snapshot that is current, or the head of a user's branch or tag, does not become free as
    // time passes, so it sets no time for the next round. Only a commit frees it, and that commit
    // makes an expiry due.
    let mut present = BTreeSet::new();
    if expiry.refs.is_empty() {
        present.extend(snapshots_of(&table.own_refs()).chain(table.current_snapshot_id));
    }
    let until = |id| {
        let end_us = *needed.snapshots.get(&id)?;
        Some(if present.contains(&id) { None } else { end_us })
    };
    let held: Vec<_> = waiting.filter_map(until).collect();
    let is_free = |id: &i64| !needed.snapshots.contains_key(id);
    let by_policy = expiry.next_ms.and_then(|ms| u64::try_from(ms).ok()?.checked_mul(1000));
    // A snapshot in a branch can only expire once its hold is gone. So if the table has a hold that
    // is no longer needed, another round is due at once.
    let by_holds = holds().any(|id| is_free(&id)).then_some(now_us);
    let next_us = held.iter().flatten().copied().chain(by_policy).chain(by_holds).min();

    // Cut the work to what one command can hold.
    let mut free = expiry.snapshots.iter().enumerate().filter(|(_, id)| is_free(id));
    let end = free.nth(ROUND_SNAPSHOTS).map(|(at, _)| at);
    let is_partial = end.is_some() || expiry.refs.len() > ROUND_REFS;
    expiry.snapshots.truncate(end.unwrap_or(usize::MAX));
    if expiry.refs.len() > ROUND_REFS {
        expiry.refs.truncate(ROUND_REFS);
        expiry.snapshots.clear();
    }
    if expiry.snapshots.is_empty() {
        let ended = table.holds().filter(|(_, id)| is_free(id)).take(ROUND_REFS);
        expiry.refs.extend(ended.map(|(name, _)| name.to_owned()));
    }
    Round { swap: None, is_partial, next_us, held: held.len() as u64 }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    /// Snapshot 1 has a hold.
    const HELD: &str = r#"{"format-version": 1, "location": "s3://b/t", "last-updated-ms": 9,
        "last-column-id": 1, "partition-spec": [], "schema": {"type": "struct", "fields": [
            {"id": 1, "name": "id", "required": true, "type": "long"}]},
        "current-snapshot-id": CURRENT, "snapshots": [
            {"snapshot-id": 1, "timestamp-ms": 1, "manifest-list": "s3://b/t/1"},
            {"snapshot-id": 2, "timestamp-ms": 2, "manifest-list": "s3://b/t/2"}],
        "refs": {"main": {"snapshot-id": CURRENT, "type": "branch"},
            "quorate-moment-1": {"snapshot-id": 1, "type": "tag"}}}"#;

    #[test]
    fn no_expiry_waits_for_a_held_snapshot_that_is_current_again() {
        let needed = Needed { snapshots: [(1, Some(70))].into(), ..Needed::default() };
        for (current, next_us) in [("2", Some(70)), ("1", None)] {
            let document = HELD.replace("CURRENT", current);
            let table = Table::parse(document.as_bytes()).unwrap();
            assert_eq!(plan(&table, &mut Expiry::default(), &needed, 10).next_us, next_us);
        }
    }
}
