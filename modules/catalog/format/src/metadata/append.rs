//! The appends in a request, and the request that puts several of them on the head of a branch.

use std::collections::BTreeMap;

use super::commit::Commit;
use super::error::Error;
use super::json::{Object, Output};
use super::requirement::{Requirement, check_ref};
use super::snapshot::{MAIN, NewSnapshot, Snapshot, SnapshotFacts, SnapshotRef};
use super::table::Table;
use crate::shared::digest::{digest, text};

/// The key in the summary of a rebased snapshot, with the digest of the one that its client sent.
pub(super) const MERGED_FROM: &str = "quorate.merged-from";
/// The fields of a snapshot that can be rebased.
const FIELDS: [&str; 9] = [
    "snapshot-id",
    "parent-snapshot-id",
    "sequence-number",
    "timestamp-ms",
    "manifest-list",
    "summary",
    "schema-id",
    "first-row-id",
    "added-rows",
];
/// The keys of a summary that stay true after a rebase. Any other one may be a writer's record of
/// its progress, and such a writer relies on conflicts to avoid duplicates.
const KEPT: [&str; 14] = [
    "operation",
    "added-data-files",
    "added-records",
    "added-files-size",
    "changed-partition-count",
    "partition-summaries-included",
    "manifests-created",
    "engine-name",
    "engine-version",
    "iceberg-version",
    "app-id",
    "app-name",
    "spark.app.id",
    "spark.app.name",
];
/// The beginnings of further such keys.
const KEPT_BEGINNINGS: [&str; 3] = ["partitions.", "trino_query_id", "trino_user"];
/// The beginnings of counts, which may be in a summary if they are 0.
const COUNTS: [&str; 5] = ["added-", "deleted-", "removed-", "manifests-", "entries-"];
/// The count that is about the parent, and that a rebase leaves out.
const MANIFESTS_KEPT: &str = "manifests-kept";
/// The totals of a summary, each with the count that an append adds to it.
const TOTALS: [(&str, Option<&str>); 6] = [
    ("total-records", Some("added-records")),
    ("total-data-files", Some("added-data-files")),
    ("total-files-size", Some("added-files-size")),
    ("total-delete-files", None),
    ("total-position-deletes", None),
    ("total-equality-deletes", None),
];

/// A request that only adds one `append` snapshot to the head of a branch, and has nothing unknown.
pub struct Append<'c> {
    /// The name of the branch.
    pub branch: String,
    /// The snapshot as the client sent it.
    pub facts: SnapshotFacts,
    /// The location of its manifest list.
    pub list: String,
    json: &'c str,
    reference: SnapshotRef,
    requirements: &'c [Requirement],
}

/// An append with its place on the head of its branch.
pub struct Rebased<'c> {
    /// The append.
    pub append: &'c Append<'c>,
    /// The location of the new manifest list.
    pub list: String,
    /// The new sequence number.
    pub sequence: i64,
    /// The first row id, from format 3 on.
    pub first_row_id: Option<i64>,
    /// The number of new rows.
    pub rows: i64,
    /// The number of new data files.
    pub files: i64,
}

impl SnapshotFacts {
    /// Returns the parent. Some clients write -1 for none.
    pub fn parent(&self) -> Option<i64> {
        self.parent_id.filter(|parent| *parent >= 0)
    }

    /// Returns the number of rows that the summary claims to add.
    pub fn added_records(&self) -> Option<u64> {
        self.count("added-records")
    }

    /// Returns the number of rows that the summary claims for the whole table.
    pub fn total_records(&self) -> Option<u64> {
        self.count("total-records")
    }
}

impl Snapshot<'_> {
    /// Returns the location of the manifest list, unless there is none or it is encrypted.
    pub fn list(&self) -> Option<String> {
        plain_list(&Object::parse(&self.json).ok()?)
    }

    /// Returns whether this is what a rebase has made of the snapshot that a client sent.
    pub(super) fn is_rebased_from(&self, json: &str) -> bool {
        self.facts().is_ok_and(|facts| facts.summary.get(MERGED_FROM) == Some(&mark(json)))
    }
}

fn plain_list(snapshot: &Object<'_>) -> Option<String> {
    snapshot.need("manifest-list").ok().filter(|_| snapshot.raw("key-id").is_none())
}

pub(super) fn mark(json: &str) -> String {
    text(&digest(json.as_bytes()))
}

pub(super) fn is_kept(key: &str) -> bool {
    KEPT.contains(&key) || KEPT_BEGINNINGS.iter().any(|start| key.starts_with(start))
}

/// Returns whether a key of a summary counts the files or rows of one snapshot.
pub(super) fn is_count(key: &str) -> bool {
    ["changed-partition-count", "partition-summaries-included"].contains(&key)
        || COUNTS.iter().chain(&["total-", "partitions."]).any(|start| key.starts_with(start))
}

/// Continues the totals of the parent in the summary of an append. A total that the parent lacks is
/// left out.
pub(super) fn add_totals(
    summary: &mut BTreeMap<String, String>,
    before: Option<&BTreeMap<String, String>>,
) {
    let count = |all: &BTreeMap<String, String>, key: &str| all.get(key)?.parse::<u64>().ok();
    for (total, added) in TOTALS {
        let old = before.map_or(Some(0), |before| count(before, total));
        let added = added.map_or(Some(0), |added| count(summary, added));
        if let Some(sum) = old.zip(added).and_then(|(old, added)| old.checked_add(added)) {
            summary.insert(total.to_owned(), sum.to_string());
        }
    }
}

fn is_known((key, value): (&String, &String)) -> bool {
    is_kept(key)
        || key == MANIFESTS_KEPT
        || TOTALS.iter().any(|(total, _)| total == key)
        || value == "0" && COUNTS.iter().any(|start| key.starts_with(start))
}

impl Commit<'_> {
    /// Returns the valid snapshots that the request adds, each with its [list](Snapshot::list).
    pub fn valid_snapshots(&self) -> Vec<(&SnapshotFacts, Option<String>)> {
        let valid = self.snapshots().flatten().filter(|one| one.checked.is_ok());
        valid.map(|one| (&one.facts, plain_list(&one.fields))).collect()
    }

    /// Returns the files that the new snapshots name, each with the id and time of its snapshot:
    /// manifest lists, also encrypted ones, and the manifests that format 1 may have instead.
    pub fn named_files(&self) -> Vec<(i64, i64, String)> {
        let mut named = Vec::new();
        for NewSnapshot { fields, facts, .. } in self.snapshots().flatten() {
            let manifests: Vec<String> = fields.get("manifests").ok().flatten().unwrap_or_default();
            let files = manifests.into_iter().chain(fields.need("manifest-list").ok());
            named.extend(files.map(|file| (facts.id, facts.timestamp_ms, file)));
        }
        named
    }

    /// Returns the request as an append that could be rebased.
    pub fn as_append(&self) -> Option<Append<'_>> {
        let [add, set] = &self.updates[..] else { return None };
        if (add.action, set.action) != ("add-snapshot", "set-snapshot-ref") {
            return None;
        }
        let NewSnapshot { json, fields: snapshot, facts, checked } = add.snapshot().ok()?;
        let list = plain_list(snapshot).filter(|_| checked.is_ok())?;
        let branch: String = set.fields.need("ref-name").ok()?;
        let reference = SnapshotRef::parse(&set.fields).ok()?;
        let requirements = &self.requirements[..];
        let is_plain = facts.operation() == "append"
            && facts.id >= 0
            && facts.summary.iter().all(is_known)
            && snapshot.others(&FIELDS).iter().all(|(_, value)| value == "null")
            && reference.is_branch
            && reference.snapshot_id == facts.id
            && requirements.contains(&Requirement::RefSnapshot(branch.clone(), facts.parent()));
        is_plain.then(|| Append {
            branch,
            facts: facts.clone(),
            list,
            json,
            reference,
            requirements,
        })
    }

    /// Returns the conflict of a request that expects another snapshot than `current` in `main`.
    /// Returns `None` if an earlier requirement may give another error.
    pub fn lost_to(&self, uuid: &str, current: Option<i64>) -> Option<Error> {
        for requirement in &self.requirements {
            match requirement {
                Requirement::RefSnapshot(name, expected) if name == MAIN => {
                    let found = current.map(SnapshotRef::branch);
                    return check_ref(found.as_ref(), name, *expected).err();
                }
                Requirement::TableUuid(own) if !own.eq_ignore_ascii_case(uuid) => return None,
                Requirement::Create | Requirement::ViewUuid(_) => return None,
                _ => {}
            }
        }
        None
    }
}

impl Append<'_> {
    /// Returns the snapshot at the head of the branch.
    pub fn head(&self, table: &Table<'_>) -> Option<i64> {
        table.refs.get(&self.branch).map(|found| found.snapshot_id)
    }

    /// Returns whether another commit came first.
    pub fn is_stale(&self, table: &Table<'_>) -> bool {
        let SnapshotFacts { sequence_number, first_row_id, .. } = self.facts;
        self.head(table) != self.facts.parent()
            || table.format_version > 1 && sequence_number <= table.last_sequence_number
            || first_row_id.is_some_and(|first| first < table.next_row_id)
    }

    /// Returns whether the table has the format, the schema and the settings of the branch that
    /// the client knows, and meets all requirements but that for the head.
    pub fn fits(&self, table: &Table<'_>) -> bool {
        let (facts, format) = (&self.facts, table.format_version);
        let head = Requirement::RefSnapshot(self.branch.clone(), facts.parent());
        let old = table.refs.get(&self.branch);
        let has_same_settings = match old {
            Some(old) => self.reference.clone().after(Some(old)).has_settings_of(old),
            None => self.branch == MAIN && self.reference == SnapshotRef::branch(facts.id),
        };
        has_same_settings
            && self.requirements.iter().all(|one| *one == head || one.check(table).is_ok())
            && facts.schema_id == Some(table.current_schema_id)
            && facts.sequence_number.signum() == i64::from(format > 1)
            && facts.first_row_id.is_some() == (format > 2)
            && !table.properties.contains_key("encryption.key-id")
    }
}

impl Rebased<'_> {
    /// Returns the summary. `before` is that of the parent, if there is one.
    fn summary(&self, before: Option<&BTreeMap<String, String>>) -> BTreeMap<String, String> {
        let mut summary = self.append.facts.summary.clone();
        summary.retain(|key, _| is_kept(key));
        summary.insert("added-records".to_owned(), self.rows.to_string());
        summary.insert("added-data-files".to_owned(), self.files.to_string());
        summary.insert(MERGED_FROM.to_owned(), mark(self.append.json));
        add_totals(&mut summary, before);
        summary
    }
}

/// Returns the request that adds appends to their branch, one after the other. `head` is its
/// present snapshot. The snapshots get different times up to `now_ms`, as far as there is room.
pub fn rebased_request(head: Option<SnapshotFacts>, all: &[Rebased<'_>], now_ms: i64) -> String {
    let earliest_ms = head.as_ref().map_or(i64::MIN, |head| head.timestamp_ms.saturating_add(1));
    let (mut parent, mut before) = head.map(|head| (head.id, head.summary)).unzip();
    let mut out = Output::default();
    out.open('{');
    out.field("updates").open('[');
    for (one, later) in all.iter().zip((0..all.len() as u64).rev()) {
        let (facts, summary) = (&one.append.facts, one.summary(before.as_ref()));
        let time_ms = now_ms.saturating_sub_unsigned(later).max(earliest_ms).min(now_ms);
        out.open('{');
        out.field("action").string("add-snapshot");
        out.field("snapshot").open('{');
        for (name, number) in [
            ("snapshot-id", Some(facts.id)),
            ("parent-snapshot-id", parent),
            ("sequence-number", Some(one.sequence).filter(|number| *number > 0)),
            ("timestamp-ms", Some(time_ms)),
            ("schema-id", facts.schema_id.map(i64::from)),
            ("first-row-id", one.first_row_id),
            ("added-rows", one.first_row_id.map(|_| one.rows)),
        ] {
            number.into_iter().for_each(|number| out.field(name).number(number));
        }
        out.field("manifest-list").string(&one.list);
        out.field("summary").map(&summary);
        out.close('}');
        out.close('}');
        (parent, before) = (Some(facts.id), Some(summary));
    }
    if let Some(Rebased { append, .. }) = all.last() {
        out.open('{');
        out.field("action").string("set-snapshot-ref");
        out.field("ref-name").string(&append.branch);
        out.field("type").string("branch");
        out.field("snapshot-id").number(append.facts.id);
        out.close('}');
    }
    out.close(']');
    out.close('}');
    out.finish()
}
