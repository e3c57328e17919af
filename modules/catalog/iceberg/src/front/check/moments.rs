//! The part of the state's check (`check.rs`) for points in time, which the code calls *moments*.
//!
//! A catalog that keeps points in time has a *journal*, which counts its tags. `TAG_ORDER` lists by
//! LSN the points in time that tags and backups keep. An *undo row* has the value that a key had
//! before a change, and `UNDO_ORDER` is the index of these rows. `HELD` has the records of tables
//! and views that only points in time still need.
//!
//! "Tag" has two meanings here: `tag::..` is the first byte of a key, and `Tag` is a named point in
//! time.
//!
//! `audit` reads rows without a panic on damaged data. A `Verdict` is `Ok`, or the description of a
//! contradiction. `id` and `warehouse` are ids of catalogs.

use super::Check;
use crate::format::metadata::{Heads, Refs, Values};
use crate::shared::check::{Verdict, decoded, decoded_key, ensure};
use crate::shared::keys::{Tail, tag};
use crate::state::holds::incarnations::{self, SAVED, Saved};
use crate::state::holds::{BACKUP_MOMENT, BACKUPS, BackupHold};
use crate::state::keys::OBJECTS;
use crate::state::model::{Definition, Entry, Namespace, Object};
use crate::state::moments::{Held, JOURNALS, Journal, TAG_ORDER, TAGS, Tag, UNDO, Undo, undo};

impl Check<'_> {
    /// Checks a row about moments. `stored` is its whole key, whose first byte is `tag`.
    pub(super) fn row_of_moments(&self, tag: u8, stored: &[u8], value: &[u8]) -> Verdict {
        let key = &stored[1..];
        match tag {
            tag::JOURNALS => {
                let (id, journal): (u64, Journal) = (decoded_key(key)?, decoded(value)?);
                // The names of the points in time that only backups need begin with `@`. `A` is the
                // next character, so the range has exactly these names.
                let is_saved = |lsn| {
                    let [low, high] =
                        ["@", "A"].map(|name| TAG_ORDER.stored_key(&(id, lsn, name.to_owned())));
                    self.audit.has_row(&low, &high)
                };
                // `last_tag` is the highest LSN that a tag or a backup keeps.
                let has_moments = journal.tags > 0 || journal.last_tag.is_some_and(is_saved);
                ensure(has_moments == journal.last_tag.is_some(), || {
                    format!("the history of catalog {id} has a wrong number of tags")
                })?;

                // A journal that keeps nothing may exist only while a job removes its rows.
                ensure(journal.is_on() || journal.has_job, || {
                    format!("no job removes the history of catalog {id}")
                })
            }
            tag::TAGS => {
                let ((id, name), tag): ((u64, String), Tag) = (decoded_key(key)?, decoded(value)?);
                let indexed = TAG_ORDER.stored_key(&(id, tag.at.lsn, name.clone()));
                let is_known = self.audit.read(&indexed)? == Some(tag.at.time_us)
                    && self.keeps_up_to(id, tag.at.lsn)?;
                ensure(is_known, || format!("the history lacks tag '{name}'"))
            }
            tag::TAG_ORDER => {
                let (id, lsn, name): (u64, u64, String) = decoded_key(key)?;

                // An entry belongs to a backup, to a branch that a backup has saved, or to a tag.
                if name == BACKUP_MOMENT {
                    let backup: Option<BackupHold> = self.audit.read(&BACKUPS.stored_key(&lsn))?;
                    let is_known = backup.is_some() && self.keeps_up_to(id, lsn)?;
                    return ensure(is_known, || format!("no backup pins the point in time {lsn}"));
                } else if let Some(number) = incarnations::of_moment(&name) {
                    // The name has the number of an *incarnation*: a branch between two merges.
                    // `SAVED` has the ended ones that a backup still needs, each with the LSN at
                    // which it began (`moment`).
                    let saved: Option<Saved> = self.audit.read(&SAVED.stored_key(&(id, number)))?;
                    let is_known = saved.is_some_and(|saved| saved.moment == lsn)
                        && self.keeps_up_to(id, lsn)?;
                    return ensure(is_known, || {
                        format!("no saved branch pins the point in time {lsn}")
                    });
                }

                let tag: Option<Tag> = self.audit.read(&TAGS.stored_key(&(id, name.clone())))?;
                let matches = tag.is_some_and(|tag| tag.at.lsn == lsn);
                ensure(matches, || format!("the index has '{name}', but there is no such tag"))
            }
            // The tags that restores have created, by user.
            tag::RESTORE_TAGS => {
                let (id, user, name): (u64, String, String) = decoded_key(key)?;
                let tag: Option<Tag> = self.audit.read(&TAGS.stored_key(&(id, name.clone())))?;
                decoded::<bool>(value)?;
                let matches = tag.is_some_and(|tag| tag.user == user);
                ensure(matches, || format!("tag '{name}' counts for '{user}', who has no such tag"))
            }
            tag::UNDO => {
                // The key of an undo row is the changed key, followed by the LSN of the change.
                let (changed, _) = undo::split(stored).ok_or("an undo row without an LSN")?;
                let Some(value) = decoded::<Undo>(value)?.value else { return Ok(()) };
                earlier_value(changed, &value)
            }
            tag::UNDO_ORDER => {
                let (id, lsn, Tail(changed)): (u64, u64, Tail) = decoded_key(key)?;
                self.journal(id)?;
                let row: Option<Undo> =
                    self.audit.read(&UNDO.stored_key(&undo::key(&changed, lsn)))?;
                ensure(row.map(|row| row.time_us) == Some(decoded(value)?), || {
                    format!("the index has a change at LSN {lsn}, but there is no such undo row")
                })
            }
            tag::HELD => {
                let (key, held): ((u64, u64), Held) = (decoded_key(key)?, decoded(value)?);
                self.journal(held.warehouse)?;
                let live: Option<Object> = self.audit.read(&OBJECTS.stored_key(&key.0))?;
                // Records of one *line* can all be read from that line's newest metadata file. A
                // table begins a new line when it gets another history, and a view with each
                // version. So the line of the live record needs no row here.
                let fits = key == (held.object.id, Held::line(&held.object))
                    && live.is_none_or(|live| Held::line(&live) != key.1);
                ensure(fits, || format!("'{}' is held under a wrong key", held.object.name))
            }
            // `tag::ERASED`: the LSN before which no point in time has a table.
            _ => {
                decoded::<u64>(value).and(self.journal(decoded_key::<(u64, u64)>(key)?.0)).map(drop)
            }
        }
    }

    /// Returns whether a catalog's journal says that a tag or backup keeps `lsn` or a later LSN.
    fn keeps_up_to(&self, warehouse: u64, lsn: u64) -> Result<bool, String> {
        Ok(self.journal(warehouse)?.last_tag.is_some_and(|last| last >= lsn))
    }

    /// Returns the journal of a catalog. Fails if there is none.
    fn journal(&self, warehouse: u64) -> Result<Journal, String> {
        let journal = self.audit.read(&JOURNALS.stored_key(&warehouse))?;
        journal.ok_or_else(|| {
            format!("a row of points in time of catalog {warehouse}, which has none")
        })
    }
}

/// Checks that the value in an undo row decodes as the type that the `changed` key has.
fn earlier_value(changed: &[u8], value: &[u8]) -> Verdict {
    match changed {
        [tag::NAMESPACES, ..] => decoded::<Namespace>(value).map(drop),
        [tag::NAMESPACE_NAMES, ..] => decoded::<u64>(value).map(drop),
        [tag::LAKE_OBJECTS, ..] => decoded::<Object>(value).map(drop),
        [tag::LAKE_OBJECT_NAMES, ..] => decoded::<Entry>(value).map(drop),
        [tag::DEFINITIONS, ..] => decoded::<Definition>(value).map(drop),
        // The last byte of the key tells the part of the metadata (`state/moments/tables.rs`).
        [tag::DOCUMENT_PARTS, .., 0] => decoded::<Heads>(value).map(drop),
        [tag::DOCUMENT_PARTS, .., 1] => decoded::<Refs>(value).map(drop),
        [tag::DOCUMENT_PARTS, .., 2] => decoded::<Values>(value).map(drop),
        _ => Err("an undo row of a key that has none".to_owned()),
    }
}
