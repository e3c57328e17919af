//! Snapshots and the references to them, sections "Snapshots" and "Snapshot References" of the
//! table specification.

use std::collections::BTreeMap;

use super::error::{Result, ensure, invalid};
use super::json::{Json, Object, Output, find_number};

/// The branch whose snapshot is the current one.
pub(super) const MAIN: &str = "main";
/// The id that some clients write for "no snapshot", as documents before format 3 do.
pub(super) const NO_SNAPSHOT: i64 = -1;
/// The highest sequence number or row id. It leaves room for any number of later commits.
pub(super) const NUMBER_MAX: i64 = 1 << 62;
/// The kinds of snapshots.
const OPERATIONS: [&str; 4] = ["append", "overwrite", "delete", "replace"];

/// A snapshot in a document. Only its id is read, because a table can have thousands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot<'a> {
    /// The id.
    pub id: i64,
    /// The whole snapshot as JSON.
    pub json: Json<'a>,
}

impl<'a> Snapshot<'a> {
    /// Reads the id of a snapshot. The text must be valid JSON.
    pub(super) fn parse(json: &'a str) -> Result<Self> {
        Ok(Self { id: find_number(json, "snapshot-id")?, json: Json::Borrowed(json) })
    }

    /// Reads the facts about the snapshot.
    ///
    /// # Errors
    /// Fails if a field is missing or has another type than in the specification.
    pub fn facts(&self) -> Result<SnapshotFacts> {
        SnapshotFacts::parse(&self.json)
    }

    /// Returns the snapshot with another summary. `write` adds new values of the fields in `names`.
    pub(super) fn restated(
        &self,
        mut summary: BTreeMap<String, String>,
        names: &[&str],
        write: impl FnOnce(&mut Output),
    ) -> Result<Snapshot<'static>> {
        // Format 1 allows a snapshot without a summary, but no summary without an operation.
        summary.entry("operation".to_owned()).or_insert_with(|| "overwrite".to_owned());
        let mut out = Output::default();
        out.open('{');
        for (name, json) in Object::parse(&self.json)?.others(&[names, &["summary"]].concat()) {
            out.field(&name).raw(&json);
        }
        write(&mut out);
        out.field("summary").map(&summary);
        out.close('}');
        Ok(Snapshot { id: self.id, json: out.finish().into() })
    }
}

/// The facts about a snapshot that the catalog uses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotFacts {
    /// The id.
    pub id: i64,
    /// The snapshot on which this one is based.
    pub parent_id: Option<i64>,
    /// The position in the order of changes; 0 in format version 1.
    pub sequence_number: i64,
    /// The client's clock, in milliseconds since 1970.
    pub timestamp_ms: i64,
    /// The current schema when the snapshot was made.
    pub schema_id: Option<i32>,
    /// The first number that was given to a row, from format version 3 on.
    pub first_row_id: Option<i64>,
    /// The number of row numbers that the snapshot uses.
    pub added_rows: Option<i64>,
    /// The summary: `operation` and counts, such as `added-records`.
    pub summary: BTreeMap<String, String>,
}

impl SnapshotFacts {
    /// Reads a snapshot.
    pub(super) fn parse(json: &str) -> Result<Self> {
        Self::read(&Object::parse(json)?)
    }

    /// Reads a snapshot that comes into the catalog, and checks the fields that only clients use.
    pub(super) fn checked(object: &Object<'_>) -> Result<Self> {
        let facts = Self::read(object)?;
        facts.check(object)?;
        Ok(facts)
    }

    fn check(&self, object: &Object<'_>) -> Result<()> {
        object.get::<String>("manifest-list")?;
        object.get::<Vec<String>>("manifests")?;
        object.get::<String>("key-id")?;
        ensure(OPERATIONS.contains(&self.operation()), || {
            format!("Invalid operation of snapshot {}: use {}", self.id, OPERATIONS.join(", "))
        })
    }

    fn read(object: &Object<'_>) -> Result<Self> {
        Ok(Self {
            id: object.need("snapshot-id")?,
            parent_id: object.get::<i64>("parent-snapshot-id")?.filter(|id| *id != NO_SNAPSHOT),
            sequence_number: object.get("sequence-number")?.unwrap_or(0),
            timestamp_ms: object.need("timestamp-ms")?,
            schema_id: object.get("schema-id")?,
            first_row_id: object.get("first-row-id")?,
            added_rows: object.get("added-rows")?,
            summary: object.get("summary")?.unwrap_or_default(),
        })
    }

    /// Returns a count of the summary, for example `added-records`.
    pub fn count(&self, name: &str) -> Option<u64> {
        self.summary.get(name)?.parse().ok()
    }

    /// Returns whether the summary counts new delete files, or new deletes by position.
    pub fn adds_deletes(&self) -> bool {
        ["added-delete-files", "added-position-deletes"].iter().any(|it| self.count(it) > Some(0))
    }

    /// Returns whether the summary says that Iceberg's Java library has written the snapshot.
    pub fn is_of_java(&self) -> bool {
        self.summary.contains_key("iceberg-version")
    }

    /// Returns the kind of change: `append`, `overwrite`, `delete` or `replace`.
    pub fn operation(&self) -> &str {
        self.summary.get("operation").map_or("overwrite", String::as_str)
    }
}

/// A snapshot that a client adds. It is parsed once, for all stages of the commit.
#[derive(Debug, Clone)]
pub(super) struct NewSnapshot<'a> {
    pub(super) json: &'a str,
    pub(super) fields: Object<'a>,
    pub(super) facts: SnapshotFacts,
    /// The result of checking the fields that only clients use.
    pub(super) checked: Result<()>,
}

impl<'a> NewSnapshot<'a> {
    pub(super) fn parse(json: &'a str) -> Result<Self> {
        let fields = Object::parse(json)?;
        let facts = SnapshotFacts::read(&fields)?;
        Ok(Self { json, checked: facts.check(&fields), fields, facts })
    }

    /// Checks the snapshot for a table. It must name its manifests.
    pub(super) fn check(&self, format_version: u8) -> Result<()> {
        let (has, facts) = (|name| self.fields.raw(name).is_some(), &self.facts);
        ensure(has("manifest-list") || has("manifests") && format_version == 1, || {
            "Cannot parse missing field: manifest-list".to_owned()
        })?;
        self.checked.clone()?;
        ensure(facts.id >= 0, || format!("Invalid snapshot id: {}", facts.id))?;
        ensure((0..=NUMBER_MAX).contains(&facts.sequence_number), || {
            format!("Invalid sequence number: {}", facts.sequence_number)
        })
    }
}

/// The parents of the snapshots that a commit adds.
#[derive(Debug, Default)]
pub(super) struct Parents(BTreeMap<i64, Option<i64>>);

impl Parents {
    /// Notes a new snapshot. Some clients write -1 for no parent.
    pub(super) fn add(&mut self, snapshot: &SnapshotFacts) {
        self.0.insert(snapshot.id, snapshot.parent_id.filter(|parent| *parent >= 0));
    }

    /// Returns whether a new snapshot has a parent.
    pub(super) fn has_parent(&self, snapshot: i64) -> bool {
        matches!(self.0.get(&snapshot), Some(Some(_)))
    }

    /// Follows the parents from a snapshot up to `head`, or else to the first one that is not new.
    pub(super) fn base(&self, snapshot: i64, head: Option<i64>) -> Option<i64> {
        let mut at = snapshot;
        // New snapshots can name each other in a circle.
        for _ in 0..self.0.len() {
            match self.0.get(&at).filter(|_| Some(at) != head) {
                Some(parent) => at = (*parent)?,
                None => break,
            }
        }
        Some(at)
    }
}

/// A branch or a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SnapshotRef {
    /// The snapshot to which it refers.
    pub snapshot_id: i64,
    /// True for a branch, which commits move, and false for a tag.
    pub is_branch: bool,
    /// The number of snapshots that expiry leaves in the branch.
    pub(super) min_snapshots_to_keep: Option<i32>,
    /// The age in milliseconds up to which expiry leaves snapshots in the branch.
    pub(super) max_snapshot_age_ms: Option<i64>,
    /// The age in milliseconds up to which expiry leaves the reference.
    pub(super) max_ref_age_ms: Option<i64>,
    /// All other fields of the reference.
    others: Vec<(String, String)>,
}

impl SnapshotRef {
    /// Creates a branch without rules for expiry.
    pub(super) fn branch(snapshot_id: i64) -> Self {
        Self {
            snapshot_id,
            is_branch: true,
            min_snapshots_to_keep: None,
            max_snapshot_age_ms: None,
            max_ref_age_ms: None,
            others: Vec::new(),
        }
    }

    /// Reads a reference in a document, or an update that sets one.
    pub(super) fn parse(object: &Object<'_>) -> Result<Self> {
        const KNOWN: [&str; 7] = [
            "snapshot-id",
            "type",
            "min-snapshots-to-keep",
            "max-snapshot-age-ms",
            "max-ref-age-ms",
            "action",
            "ref-name",
        ];
        let kind = object.need::<String>("type")?;
        let is_branch = match kind.to_ascii_lowercase().as_str() {
            "branch" => true,
            "tag" => false,
            _ => return invalid(format!("Invalid snapshot ref type: {kind}")),
        };
        let others = object.others(&KNOWN).into_iter();
        Ok(Self {
            snapshot_id: object.need("snapshot-id")?,
            is_branch,
            min_snapshots_to_keep: object.get("min-snapshots-to-keep")?,
            max_snapshot_age_ms: object.get("max-snapshot-age-ms")?,
            max_ref_age_ms: object.get("max-ref-age-ms")?,
            others: others.map(|(name, json)| (name, json.into_owned())).collect(),
        })
    }

    /// Returns the reference as it replaces `old`. A branch that moves keeps its rules for expiry
    /// unless the update has any: PyIceberg sends none with an append.
    pub(super) fn after(self, old: Option<&Self>) -> Self {
        let snapshot_id = self.snapshot_id;
        match old.filter(|old| old.is_branch && old.snapshot_id != snapshot_id) {
            Some(old) if self == Self::branch(snapshot_id) => Self { snapshot_id, ..old.clone() },
            _ => self,
        }
    }

    /// Returns whether two references differ in nothing but their snapshots.
    pub(super) fn has_settings_of(&self, other: &Self) -> bool {
        *self == Self { snapshot_id: self.snapshot_id, ..other.clone() }
    }

    /// Checks the rules for expiry.
    pub(super) fn check(&self) -> Result<()> {
        let Self { is_branch, min_snapshots_to_keep: keep, max_snapshot_age_ms: age, .. } = self;
        ensure(*is_branch || keep.is_none(), || {
            "Tags do not support setting minSnapshotsToKeep".to_owned()
        })?;
        ensure(*is_branch || age.is_none(), || {
            "Tags do not support setting maxSnapshotAgeMs".to_owned()
        })?;
        ensure(keep.is_none_or(|count| count > 0), || {
            "Min snapshots to keep must be greater than 0".to_owned()
        })?;
        ensure(age.is_none_or(|age| age > 0), || {
            "Max snapshot age must be greater than 0 ms".to_owned()
        })?;
        ensure(self.max_ref_age_ms.is_none_or(|age| age > 0), || {
            "Max reference age must be greater than 0".to_owned()
        })
    }

    pub(super) fn write(&self, out: &mut Output) {
        out.open('{');
        out.field("snapshot-id").number(self.snapshot_id);
        out.field("type").string(self.kind());
        if let Some(count) = self.min_snapshots_to_keep {
            out.field("min-snapshots-to-keep").number(count);
        }
        if let Some(age) = self.max_snapshot_age_ms {
            out.field("max-snapshot-age-ms").number(age);
        }
        if let Some(age) = self.max_ref_age_ms {
            out.field("max-ref-age-ms").number(age);
        }
        for (name, json) in &self.others {
            out.field(name).raw(json);
        }
        out.close('}');
    }

    /// Returns `branch` or `tag`.
    pub(super) fn kind(&self) -> &'static str {
        if self.is_branch { "branch" } else { "tag" }
    }
}
