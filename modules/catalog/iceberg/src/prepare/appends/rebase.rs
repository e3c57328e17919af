//! Rebases appends that have lost a race, so that their writers need not try again. The stage
//! `rebase` of a commit calls [`Appends::merge`].
//!
//! If `A` and `B` both have the parent `P`, and `A` is committed first, then `B` gets the parent
//! `A` and a new manifest list: its own manifests and all those of `A`. Appends that wait for the
//! same table are chained behind `B`, in the same commit. Each append of that commit is a *member*.
//! One whose parent is no longer the head is *stale*.
//!
//! If anything about an append is in doubt, the rebase leaves that append out. It is then handled
//! as an ordinary commit, and gets a conflict if it is stale.
//!
//! A *branch* here is an Iceberg branch of the table, such as `main`. `Files` notes the files that
//! the host must still read. `Own` has the manifests that an append adds, and `Inherited` a
//! fingerprint of its other ones. The `rows` of a list's entry count the added, existing and
//! deleted rows.

use std::collections::{BTreeMap, BTreeSet};

use quorate_avro::lists::{self, Writer};
use quorate_guest::parts::{self, Reading};

use self::manifests::{Inherited, Own};
use super::files::{FILE_BYTES_MAX, Files};
use super::{Appends, Halt};
use crate::format::metadata::{
    Append, Commit, Rebased, Snapshot, SnapshotFacts, Table, rebased_request,
};
use crate::format::random::Random;
use crate::state::appends::{Appended, Further, Tally, name_of};
use crate::state::history;

mod manifests;

/// The maximum number of appends in one commit. A table remembers its last 64 requests to recognise
/// repetitions, and one commit takes at most half of those places.
const BATCH_MAX: u64 = 32;
/// The maximum number of entries in the manifest lists of all members together.
const ENTRIES_MAX: u64 = 100_000;
/// The room for a list of a waiting append, in bytes: for the file, and for each entry.
const LIST_BYTES: u64 = 1 << 20;
const ENTRY_BYTES: u64 = 256;
/// The maximum number of files that a rebase uses, and their bytes. The host reads at most 256
/// files for a request, and some must remain for the lists of appends that are left out, and for
/// the check for lost rows.
const FILES_MAX: usize = 192;
const READ_BYTES_MAX: u64 = 128 << 20;
/// The size of the new lists from which no further append is added, and the maximum size of the
/// entries of the head without compression, in bytes.
const WRITTEN_BYTES_MAX: usize = 16 << 20;
/// The maximum number of snapshots between the parent of an append and the head.
const STEPS_MAX: usize = 10_000;

/// The commit that stands for some appends.
pub struct Merged {
    /// The request, as a client would send it.
    pub request: String,
    /// The locations and contents of its manifest lists.
    pub lists: Vec<(String, Vec<u8>)>,
    /// The counts that `apply` stores for the table, and the waiting requests that the commit
    /// serves.
    pub appended: Appended,
}

/// An append that may become a part of the commit.
struct Member<'a> {
    append: Append<'a>,
    /// The fingerprint and the idempotency key of a waiting request. `None` for the request that is
    /// being evaluated.
    further: Option<Further>,
    list_bytes_max: u64,
}

/// A member whose own manifest list was read.
struct Listed<'m> {
    member: &'m Member<'m>,
    own: Own,
    /// The list of its parent, if it has one.
    parent: Option<String>,
}

/// The snapshots of a branch from its head backwards, as far as they were needed.
struct Ancestors {
    seen: BTreeSet<Option<i64>>,
    /// The oldest of them. `None` stands for the empty table before the first snapshot.
    oldest: Option<i64>,
}

impl Appends<'_> {
    /// Returns the append of a request, and those that wait and could follow it.
    fn members<'m>(&'m self, commit: &'m Commit<'_>) -> Option<Vec<Member<'m>>> {
        if !self.may_rebase() {
            return None;
        }
        let is_new = |append: &Append<'_>| !self.has_had(append.facts.id);
        let append = commit.as_append().filter(is_new)?;

        // Each member's list names all manifests of the table, so a large table gets fewer members.
        // `counts.last` has the stored counts of the table's last list.
        let entries = self.counts.last.map_or(0, |last| last.manifests);
        let count = (ENTRIES_MAX / entries.max(1)).clamp(1, BATCH_MAX);
        let list_bytes_max = LIST_BYTES.max(entries.saturating_mul(ENTRY_BYTES));

        let mut members = vec![Member { append, further: None, list_bytes_max: FILE_BYTES_MAX }];
        for waiting in self.company.waiting {
            if members.len() as u64 == count {
                break;
            }
            let Some(append) = waiting.commit.as_append().filter(is_new) else { continue };
            let is_other = |one: &Member<'_>| one.append.facts.id != append.facts.id;
            if append.branch == members[0].append.branch && members.iter().all(is_other) {
                members.push(Member { append, further: Some(waiting.further), list_bytes_max });
            }
        }
        Some(members)
    }

    /// Returns the unread manifest lists of all members, or `None` if the commit is no append that
    /// may be rebased.
    pub(super) fn lists_to_rebase(&self, commit: &Commit<'_>) -> Option<Vec<String>> {
        let mut files = self.files(FILES_MAX, READ_BYTES_MAX);
        for member in self.members(commit)? {
            files.want(&member.append.list, member.list_bytes_max);
        }
        Some(files.wanted())
    }

    /// Rebases the append of a request, and the appends that wait. Returns `None` if the request's
    /// own append cannot be rebased, or needs no rebase. The request then goes on as an ordinary
    /// commit.
    ///
    /// # Errors
    /// Refuses only with status 503, if the store is slow.
    pub fn merge(
        &self,
        commit: &Commit<'_>,
        table: &Table<'_>,
        random: &mut Random,
    ) -> Result<Option<Merged>, Halt> {
        let Some(mut members) = self.members(commit) else { return Ok(None) };

        // An append whose parent is no ancestor of the head, as after a rollback, may depend on
        // rows that are gone.
        let head = members[0].append.head(table);
        let mut ancestors = Ancestors { seen: BTreeSet::from([head]), oldest: head };
        members.retain(|Member { append, .. }| {
            append.fits(table) && self.descends(&mut ancestors, append.facts.parent())
        });
        if !is_needed(members.iter(), table) {
            return Ok(None);
        }

        // Find the snapshots of the head and of the parents. A thin table may lack them, and then
        // stops here.
        let head = match head.map(|id| table.snapshot(id)).transpose()? {
            None => None,
            Some(found) => match found.and_then(|one| one.facts().ok().zip(one.list())) {
                None => return Ok(None),
                found => found,
            },
        };
        let parent = |one: &Member<'_>| one.append.facts.parent().map(|id| table.snapshot(id));
        let parents = members.iter().map(|member| parent(member).transpose());
        let parents = parents.collect::<Result<Vec<_>, _>>()?;

        let mut files = self.files(FILES_MAX, READ_BYTES_MAX);

        // A stale append that is left out gets 409, after which its client deletes the append's
        // files. If the request was sent twice, the second copy must not succeed after that. So the
        // reason for leaving a stale append out must be one that lasts, and a slow store is not.
        // `settle` stops the evaluation if a file may be absent only because the store was slow.
        let is_stale = members[0].append.is_stale(table);
        // `settle` fails if a file may be absent only for that reason.
        let give_up = |files: &Files<'_>| match is_stale {
            true => files.settle().map(|()| None),
            false => Ok(None),
        };
        if head.as_ref().is_some_and(|(_, list)| files.want(list, FILE_BYTES_MAX).is_none()) {
            return give_up(&files);
        }

        let mut candidates = Vec::new();
        for (member, parent) in members.iter().zip(parents) {
            match (list(member, parent, table, &mut files), member.further) {
                (Some(listed), _) => candidates.push(listed),
                (None, None) if !files.awaits(&member.append.list) => return give_up(&files),
                _ => {}
            }
        }

        // The new lists are made from the lists of the members and the head, so those must be read
        // now. The other files only decide who is left out, and can be read during the write.
        let sources = members.iter().map(|member| &member.append.list);
        if sources.chain(head.as_ref().map(|(_, list)| list)).any(|list| files.awaits(list)) {
            files.need_all()?;
        }

        // Keep the members that only add files. Such a member has exactly the manifests of its
        // parent, plus new manifests without sequence numbers or row ids of their own. `put_off`
        // returns false if the files for this check are still unread. The host then reads them
        // during the write, and calls again.
        if self.put_off(files.need_all())? {
            let mut parents = BTreeMap::new();
            candidates.retain(|Listed { member, own, parent }| {
                Inherited::of(parent.as_deref(), &mut parents, &mut files) == Some(own.inherited)
                    && own.are_plain(&member.append.facts, &mut files)
            });
        }

        if !is_needed(candidates.iter().map(|listed| listed.member), table) {
            return Ok(None);
        }
        Ok(self.write(table, head, &candidates, &mut files, random))
    }

    /// Returns whether a snapshot is the head or one of its ancestors. The history in the state
    /// tells that without the metadata.
    fn descends(&self, ancestors: &mut Ancestors, snapshot: Option<i64>) -> bool {
        while !ancestors.seen.contains(&snapshot) {
            let find = |id: i64| history::find(self.scope.store, self.object.history.0, id);
            let Some(oldest) = ancestors.oldest.and_then(find) else { return false };
            let parent = oldest.snapshot.parent_id.filter(|parent| *parent >= 0);
            if ancestors.seen.len() > STEPS_MAX || !ancestors.seen.insert(parent) {
                return false;
            }
            ancestors.oldest = parent;
        }
        true
    }

    /// Writes the lists and the request. `head` is the snapshot of the branch with its list.
    fn write(
        &self,
        table: &Table<'_>,
        head: Option<(SnapshotFacts, String)>,
        members: &[Listed<'_>],
        files: &mut Files<'_>,
        random: &mut Random,
    ) -> Option<Merged> {
        let format = table.format_version;

        // Each new list extends the one before it, so one writer collects the entries, beginning
        // with the head's.
        let mut writer = Writer::new(format, random.bytes());
        let (head, list) = head.unzip();
        let (mut rows, mut manifests) = match list {
            Some(list) => copy(&list, format, &mut writer, files)?,
            None => (Some(0), 0),
        };

        let mut parent = head.as_ref().map(|head| head.id);
        let (mut sequence, mut next_row_id) = (table.last_sequence_number, table.next_row_id);
        let (mut rebased, mut lists, mut appended) = (Vec::new(), Vec::new(), Appended::default());
        let mut written = 0;

        for Listed { member: Member { append, further, .. }, own, .. } in members {
            if written > WRITTEN_BYTES_MAX {
                break;
            }

            // The new files inherit their sequence number and row ids from the list, so the
            // manifests can stay as they are.
            sequence = if format > 1 { sequence.checked_add(1)? } else { 0 };
            let first_row_id = (format > 2).then_some(next_row_id);
            for mut entry in own.entries.iter().cloned() {
                (entry.sequence, entry.min_sequence) = (Some(sequence), Some(sequence));
                entry.first_row_id = first_row_id.map(|_| next_row_id);
                next_row_id = next_row_id.checked_add(entry.rows[0]?)?;
                writer.add(&entry).ok()?;
            }

            let id = append.facts.id;
            let header = list_header(format, (id, parent), sequence, first_row_id);
            let content = writer.list(&header).ok()?;
            // The new list lies beside the client's list. Its URL begins as the client wrote it,
            // for example with `file:/` and not `file:///`.
            let (folder, _) = append.list.rsplit_once('/')?;
            let list = format!("{folder}/snap-{id}-merged-{}.avro", random.uuid());
            written += content.len();
            let url = files.own(&list)?;
            // Marking the new list as held and optional tells the host that the other frontends
            // need no copy of it. They read such a list only together with the list of a client.
            let how = Reading { is_held: true, optional_bytes_max: Some(FILE_BYTES_MAX) };
            parts::read_as(self.scope.store, &url, how);
            lists.push((url, content));

            rows = rows.and_then(|rows| rows.checked_add_signed(own.rows));
            manifests += own.entries.len() as u64;
            assert_eq!(writer.count(), manifests, "a list has all manifests of its parent");
            appended.last = rows.map(|rows| Tally { list: name_of(&list), rows, manifests });
            appended.merged += u64::from(further.is_some() || append.is_stale(table));
            appended.further.extend(*further);
            let Own { rows, files, .. } = *own;
            rebased.push(Rebased { append, list, sequence, first_row_id, rows, files });
            parent = Some(id);
        }

        assert_eq!(appended.further.len() + 1, lists.len(), "each answered request has a list");
        let now_ms = (self.scope.context.time_us / 1000).cast_signed().max(table.last_updated_ms);
        Some(Merged { request: rebased_request(head, &rebased, now_ms), lists, appended })
    }
}

/// Returns the properties of the manifest list of a snapshot.
pub fn list_header(
    format: u8,
    (id, parent): (i64, Option<i64>),
    sequence: i64,
    first_row_id: Option<i64>,
) -> Vec<(&'static str, String)> {
    let mut header = vec![
        ("snapshot-id", id.to_string()),
        ("parent-snapshot-id", parent.map_or("null".to_owned(), |id| id.to_string())),
        ("format-version", format.to_string()),
    ];
    if format > 1 {
        header.push(("sequence-number", sequence.to_string()));
    }
    if let Some(first) = first_row_id {
        header.push(("first-row-id", first.to_string()));
    }
    header
}

/// Returns whether a rebase is worth making. The request that is being evaluated must be the first
/// member, and must either be stale or have other members to take along.
fn is_needed<'m>(mut members: impl Iterator<Item = &'m Member<'m>>, table: &Table<'_>) -> bool {
    let own = members.next().filter(|first| first.further.is_none());
    own.is_some_and(|own| members.next().is_some() || own.append.is_stale(table))
}

/// Reads the list of a member, and asks for the other files that it needs. `parent` is `None` if
/// the member has no parent, and `Some(None)` if the table lacks that snapshot.
fn list<'m>(
    member: &'m Member<'m>,
    parent: Option<Option<&Snapshot<'_>>>,
    table: &Table<'_>,
    files: &mut Files<'_>,
) -> Option<Listed<'m>> {
    let Member { append, list_bytes_max, .. } = member;
    let own = Own::read(&files.get(&append.list, *list_bytes_max)?, append, table, files)?;
    let parent = match parent {
        None => None,
        Some(parent) => Some(files.want(&parent?.list()?, *list_bytes_max)?),
    };
    own.want(files)?;
    Some(Listed { member, own, parent })
}

/// Copies the entries of the head's list. Returns the number of its rows, if it tells them, and of
/// its entries.
fn copy(
    list: &str,
    format: u8,
    writer: &mut Writer,
    files: &mut Files<'_>,
) -> Option<(Option<u64>, u64)> {
    let file = files.get(list, FILE_BYTES_MAX)?;
    let (mut rows, mut manifests, mut is_whole) = (Some(0_u64), 0, true);
    let read = lists::read(&file, &mut files.budget, |entry| {
        manifests += 1;
        if entry.is_data() {
            rows = rows.and_then(|rows| rows.checked_add(entry.live_rows()?));
            // After an upgrade to format 3, older manifests have no row ids until an engine's first
            // append assigns them. The rebase does not assign them, and gives up.
            is_whole &= format < 3 || entry.first_row_id.is_some();
        }
        is_whole &= writer.plain_bytes() <= WRITTEN_BYTES_MAX;
        if is_whole { writer.add(entry) } else { Ok(()) }
    });
    (read.is_ok() && is_whole && writer.end_block().is_ok()).then_some((rows, manifests))
}
