//! A subscriber that reads the change feed from one frontend after the other. No entry may be
//! missing or come twice, and all frontends must return the same changes.

use std::collections::BTreeMap;

use quorate::state_machine::{ChangeCursor, ChangesError, EntryChanges, MachineView};
use quorate::types::Lsn;

use super::context::Context;
use super::world::World;

/// Interval between two reads, in milliseconds.
const LOOK_MS: u64 = 20;
/// Maximum number of rows and of bytes per read.
const ROWS_MAX: usize = 100;
const BYTES_MAX: usize = 64 << 10;

/// The position and the checks of the subscriber.
pub(super) struct Subscriber {
    cursor: ChangeCursor,
    /// By LSN, the changes that the first read returned.
    known: BTreeMap<Lsn, Vec<EntryChanges>>,
}

impl Default for Subscriber {
    fn default() -> Self {
        Self { cursor: ChangeCursor::at(Lsn(0)), known: BTreeMap::new() }
    }
}

/// Reads the next page of changes, every [`LOOK_MS`]. Each time, another frontend answers.
pub(super) fn read_on(world: &mut World) {
    let now = world.context.now_ms();
    if !now.is_multiple_of(LOOK_MS) {
        return;
    }
    let turn =
        usize::try_from(now / LOOK_MS).expect("the number of looks fits") % world.hosts.len();
    if world.hosts[turn].diverged {
        return;
    }
    let Some(running) = world.running(turn) else { return };
    let view = running.cluster.machine().view();
    let subscriber = &mut world.subscriber;
    let mut cursor = subscriber.cursor;
    if let Err(what) = subscriber.page(&view, &mut cursor, &world.context) {
        world.context.violate(format!("change feed of host {turn}: {what}"));
    }
    subscriber.cursor = cursor;
}

impl Subscriber {
    /// Reads and checks a page. Returns whether the position has moved.
    fn page(
        &mut self,
        view: &MachineView,
        cursor: &mut ChangeCursor,
        context: &Context,
    ) -> Result<bool, String> {
        let begin = *cursor;
        let read = match view.changes(cursor, ROWS_MAX, BYTES_MAX) {
            Ok(read) => read,
            // The frontend does not keep these changes any more. A real subscriber reads the state
            // again and continues from there.
            Err(ChangesError::Gone { wanted, first }) if wanted < first => {
                context.count("change feeds restarted");
                *cursor = ChangeCursor::at(first);
                return Ok(true);
            }
            Err(error) => return Err(format!("from {begin:?}: {error}")),
        };
        context.count("pages of changes read");
        let mut parts: Vec<EntryChanges> = Vec::new();
        let mut due = begin.lsn;
        for part in read {
            let before: usize = parts.iter().map(|part| part.changes.len()).sum();
            let follows = part.lsn == due
                && (parts.is_empty() || usize::try_from(part.ordinal) == Ok(before));
            if !follows {
                return Err(format!(
                    "it returned LSN {}, ordinal {}, but LSN {due} comes next",
                    part.lsn, part.ordinal
                ));
            }
            let (lsn, ends) = (part.lsn, !part.more);
            parts.push(part);
            if ends {
                let whole = parts[0].ordinal == 0;
                let same = self.known.get(&lsn).is_none_or(|known| *known == parts);
                if whole && !same {
                    return Err(format!(
                        "the changes of LSN {lsn} are {parts:?}, but other hosts have {:?}",
                        self.known.get(&lsn)
                    ));
                }
                if whole {
                    self.known.insert(lsn, std::mem::take(&mut parts));
                }
                parts.clear();
                due = Lsn(lsn.0 + 1);
            }
        }
        Ok(due > begin.lsn || !parts.is_empty())
    }
}

impl World {
    /// Checks at the end of the run that the change feed of each member is complete: it must have
    /// the changes of every entry from the oldest one that this member still keeps.
    pub(super) fn check_feeds(&mut self) {
        for at in self.members() {
            let Some(running) = self.running(at) else { continue };
            let view = running.cluster.machine().view();
            if let Err(what) = self.subscriber.read_all(&view, &self.context) {
                self.context.violate(format!("change feed of host {at} at the end: {what}"));
            }
        }
    }
}

impl Subscriber {
    fn read_all(&mut self, view: &MachineView, context: &Context) -> Result<(), String> {
        let first = view.first_changes().map_err(|error| error.to_string())?;
        if first > view.lsn() {
            return Err(format!("no changes are kept up to LSN {}", view.lsn()));
        }
        let mut cursor = ChangeCursor::at(first);
        while cursor.lsn <= view.lsn() {
            if !self.page(view, &mut cursor, context)? {
                return Err(format!("no changes from {cursor:?} up to LSN {}", view.lsn()));
            }
        }
        Ok(())
    }
}
