//! Proves for a rebase that an append only adds files, and that its manifests fit any place in the
//! history.
//!
//! The manifest list of an append has two kinds of manifests. The [`Inherited`] ones must be
//! exactly those of its parent. Its [`Own`] ones must be *plain*: they have only new data files,
//! which take their sequence numbers and row ids from the list. A rebase can then give them other
//! numbers by writing a new list.
//!
//! An `Entry` describes one manifest of a list. Its `files` and `rows` each count the added,
//! existing and deleted ones. `Files` reads the table's files, and gives `None` for one that it
//! lacks.

use std::collections::BTreeMap;

use quorate_avro::lists::{self, Entry, Writer};
use quorate_avro::{Datum, read_within};

use crate::format::metadata::{Append, SnapshotFacts, Table};
use crate::prepare::appends::files::{FILE_BYTES_MAX, Files};
use crate::state::appends::name_of;

/// The maximum number of new manifests in one append, and the size of their entries in bytes.
const MANIFESTS_MAX: usize = 64;
const ENTRIES_BYTES_MAX: usize = 256 << 10;
/// The ids of fields in a manifest: status, snapshot, rows and content; then the two sequence
/// numbers and the first row id, which a new file must inherit from the list.
const FIELDS: [i64; 7] = [0, 1, 103, 134, 3, 4, 142];
/// The status of a new file.
const ADDED: Datum = Datum::Int(1);

/// A fingerprint of the manifests that a list has from earlier snapshots, in any order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Inherited {
    count: u64,
    /// The sum of the digests of their locations.
    sum: u64,
}

impl Inherited {
    /// Reads the list of a parent, which several appends may share. `None` is an empty table.
    pub fn of(
        list: Option<&str>,
        cache: &mut BTreeMap<String, Option<Self>>,
        files: &mut Files<'_>,
    ) -> Option<Self> {
        let Some(list) = list else { return Some(Self::default()) };
        *cache.entry(list.to_owned()).or_insert_with(|| {
            let file = files.get(list, FILE_BYTES_MAX)?;
            let mut all = Self::default();
            let read = lists::read(&file, &mut files.budget, |entry| {
                all.add(entry);
                Ok(())
            });
            read.ok().map(|()| all)
        })
    }

    /// Adds a manifest to the fingerprint, unless all its files are deleted. A writer may leave
    /// such a manifest out of its list, which must not count as a difference from the parent.
    fn add(&mut self, entry: &Entry) {
        let [added, existing, _] = entry.files;
        if added != Some(0) || existing != Some(0) {
            self.count += 1;
            self.sum = self.sum.wrapping_add(name_of(&entry.path));
        }
    }
}

/// The manifest list of a client.
pub struct Own {
    /// The new manifests, without the numbers that depend on the place in the history.
    pub entries: Vec<Entry>,
    /// The rows and data files in them.
    pub rows: i64,
    pub files: i64,
    pub inherited: Inherited,
}

impl Own {
    /// Reads a list. Returns `None` unless its new manifests only have new data files of the
    /// present partition spec, with as many rows as the summary says.
    pub fn read(
        file: &[u8],
        append: &Append<'_>,
        table: &Table<'_>,
        files: &mut Files<'_>,
    ) -> Option<Self> {
        let (mut entries, mut inherited, mut is_plain) = (Vec::new(), Inherited::default(), true);

        // A trial copy shows now whether each entry can be written, and measures the entries.
        // Nobody reads the copy, so zeros serve as its Avro sync marker.
        let mut trial = Writer::new(table.format_version, [0; 16]);
        let read = lists::read(file, &mut files.budget, |entry| {
            if entry.snapshot != Some(append.facts.id) {
                inherited.add(entry);
                return Ok(());
            }

            // The counts are those of added, existing and deleted files or rows. Only the first may
            // be above zero.
            is_plain &= entry.is_data()
                && entry.spec == Some(table.default_spec_id.into())
                && [entry.files, entry.rows].iter().all(|counts| counts[1..] == [Some(0); 2])
                && entries.iter().all(|other: &Entry| other.path != entry.path)
                && entries.len() < MANIFESTS_MAX
                && trial.plain_bytes() <= ENTRIES_BYTES_MAX;
            if is_plain {
                let (sequence, min_sequence, first_row_id) = (None, None, None);
                let entry = Entry { sequence, min_sequence, first_row_id, ..entry.clone() };
                trial.add(&entry)?;
                entries.push(entry);
            }
            Ok(())
        });

        let sum = |count: fn(&Entry) -> Option<i64>| {
            let add = |sum: i64, entry| sum.checked_add(count(entry).filter(|one| *one >= 0)?);
            entries.iter().try_fold(0, add)
        };
        let (rows, files) = (sum(|entry| entry.rows[0])?, sum(|entry| entry.files[0])?);
        let is_claimed = append.facts.added_records().is_none_or(|n| n == rows.cast_unsigned());
        (read.is_ok() && is_plain && is_claimed).then_some(Self { entries, rows, files, inherited })
    }

    /// Asks for the new manifests. Returns `None` if one cannot be read.
    pub fn want(&self, files: &mut Files<'_>) -> Option<()> {
        self.entries.iter().try_for_each(|one| files.want(&one.path, room(one)?).map(drop))
    }

    /// Returns whether the new manifests have what the list says, and no numbers of their own.
    pub fn are_plain(&self, snapshot: &SnapshotFacts, files: &mut Files<'_>) -> bool {
        self.entries.iter().all(|entry| {
            let [added_files, _, _] = entry.files;
            let [added_rows, _, _] = entry.rows;
            let counted = count(entry, snapshot.id, files);
            counted.is_some() && counted == added_files.zip(added_rows)
        })
    }
}

/// Returns the most bytes to read of a manifest. That is twice the length in the list, and at least
/// 64 KiB, because some writers note a length that is too low.
fn room(entry: &Entry) -> Option<u64> {
    Some(u64::try_from(entry.bytes?).ok()?.saturating_mul(2).max(64 << 10))
}

/// Counts the files and rows of a manifest, if all its files are new and inherit their numbers.
fn count(entry: &Entry, snapshot: i64, files: &mut Files<'_>) -> Option<(i64, i64)> {
    let file = files.get(&entry.path, room(entry)?)?;
    let mut counts = Some((0_i64, 0_i64));
    let read = read_within(&file, &mut files.budget, FIELDS, |fields| {
        let [status, added_by, rows, content, numbers @ ..] = fields;
        // Content 0 is a data file.
        let is_plain = status == Some(ADDED)
            && added_by.is_none_or(|id| id == Datum::Int(snapshot))
            && content.is_none_or(|content| content == Datum::Int(0))
            && numbers.iter().all(Option::is_none);
        counts = match (counts, rows) {
            (Some((files, sum)), Some(Datum::Int(rows @ 0..))) if is_plain => {
                sum.checked_add(rows).map(|sum| (files + 1, sum))
            }
            _ => None,
        };
        Ok(())
    });
    read.ok().and(counts)
}
