//! The requests that change a table or view: requirements and updates.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::value::RawValue;

use super::change::Change;
use super::error::{Result, conflict, ensure, invalid};
use super::json::{Object, find_number, request};
use super::properties::{FORMAT_VERSION, PATHS, format_version, without_default_retries};
use super::requirement::Requirement;
use super::snapshot::NewSnapshot;
use super::table::Table;
use super::view::{View, ViewChange};
use crate::shared::digest::digest;

/// The updates of tables, in the order of the REST specification.
const TABLE_UPDATES: [&str; 23] = [
    "assign-uuid",
    "upgrade-format-version",
    "add-schema",
    "set-current-schema",
    "add-spec",
    "set-default-spec",
    "add-sort-order",
    "set-default-sort-order",
    "add-snapshot",
    "set-snapshot-ref",
    "remove-snapshots",
    "remove-snapshot-ref",
    "set-location",
    "set-properties",
    "remove-properties",
    "set-statistics",
    "remove-statistics",
    "set-partition-statistics",
    "remove-partition-statistics",
    "remove-partition-specs",
    "remove-schemas",
    "add-encryption-key",
    "remove-encryption-key",
];
/// The updates that only views have.
const VIEW_UPDATES: [&str; 2] = ["add-view-version", "set-current-view-version"];
/// The actions of both kinds.
pub const ALL_UPDATES: [&str; TABLE_UPDATES.len() + VIEW_UPDATES.len()] = {
    let mut all = [""; _];
    let (first, last) = all.split_at_mut(TABLE_UPDATES.len());
    first.copy_from_slice(&TABLE_UPDATES);
    last.copy_from_slice(&VIEW_UPDATES);
    all
};
/// The updates of which a client sends one for each snapshot that expires.
const EXPIRY: [&str; 3] = ["remove-snapshots", "remove-statistics", "remove-partition-statistics"];
/// The number of updates in a request, and of those that are not in [`EXPIRY`].
const UPDATES_MAX: usize = 200_000;
const CHANGES_MAX: usize = 10_000;

/// A request to change a table or a view.
#[derive(Debug, Clone)]
pub struct Commit<'a> {
    pub(super) requirements: Vec<Requirement>,
    pub(super) updates: Vec<Update<'a>>,
    /// The digest of the request; in a transaction, of all its commits.
    digest: [u8; 16],
    pub cleanup: Cleanup,
}

/// The files that a client deletes after its expiry has succeeded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cleanup {
    /// The client may delete the files of all snapshots that its request names.
    Named,
    /// The client deletes only the files of snapshots that the table no longer has.
    Removed,
    /// The client deletes no file.
    Nothing,
}

/// The name of a table or view.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Identifier {
    /// The levels of the namespace.
    pub namespace: Vec<String>,
    /// The name in the namespace.
    pub name: String,
}

/// An update with its fields.
#[derive(Debug, Clone)]
pub(super) struct Update<'a> {
    /// One of the names in [`TABLE_UPDATES`] and [`VIEW_UPDATES`].
    pub(super) action: &'static str,
    pub(super) fields: Object<'a>,
    /// The content of `add-snapshot`. An error counts only when a stage needs the snapshot.
    snapshot: Option<Box<Result<NewSnapshot<'a>>>>,
}

impl<'a> Commit<'a> {
    /// Reads a `CommitTableRequest` or `CommitViewRequest`.
    ///
    /// # Errors
    /// Fails if the body is not such a request, or has a requirement or update that the
    /// specification does not have.
    pub fn parse(body: &'a [u8]) -> Result<Self> {
        Self::read(&Object::parse(request(body)?)?, digest(body))
    }

    /// Reads a `CommitTransactionRequest`. Each of its changes has a table of its own.
    ///
    /// # Errors
    /// As [`parse`](Self::parse).
    pub fn parse_transaction(body: &'a [u8]) -> Result<Vec<(Identifier, Self)>> {
        let changes = Object::parse(request(body)?)?.need::<Vec<&RawValue>>("table-changes")?;
        let mut names = BTreeSet::new();
        let digest = digest(body);
        let changes = changes.into_iter().map(|change| {
            let change = Object::parse(change.get())?;
            let table = Identifier::parse(change.need_raw("identifier")?)?;
            ensure(names.insert(table.clone()), || {
                format!("Cannot change table {} twice in a transaction", table.name)
            })?;
            Ok((table, Self::read(&change, digest)?))
        });
        changes.collect()
    }

    /// Returns the values that the commit gives to the properties that name folders.
    pub fn paths(&self) -> Vec<String> {
        let sets = self.updates.iter().filter(|update| update.action == "set-properties");
        let all = sets.filter_map(|update| update.properties().ok()).flatten();
        all.filter(|(name, _)| PATHS.contains(&name.as_str())).map(|(_, value)| value).collect()
    }

    /// Returns the last value that the commit gives to a property.
    pub fn value_of(&self, name: &str) -> Option<String> {
        let sets = self.updates.iter().filter(|update| update.action == "set-properties");
        sets.rev().find_map(|update| update.properties().ok()?.remove(name))
    }

    fn read(object: &Object<'a>, digest: [u8; 16]) -> Result<Self> {
        let requirements = object.get::<Vec<&RawValue>>("requirements")?.unwrap_or_default();
        let requirements = requirements.into_iter().map(|item| Requirement::parse(item.get()));
        let updates = object.need::<Vec<&RawValue>>("updates")?;
        ensure(updates.len() <= UPDATES_MAX, || too_many(UPDATES_MAX))?;
        let updates = updates.into_iter().map(|item| Update::parse(item.get()));
        let mut updates = updates.collect::<Result<Vec<_>>>()?;
        let changes = updates.iter().filter(|update| !EXPIRY.contains(&update.action)).count();
        ensure(changes <= CHANGES_MAX, || too_many(CHANGES_MAX))?;
        for update in updates.iter_mut().filter(|update| update.action == "add-snapshot") {
            let json = update.fields.need_raw("snapshot");
            update.snapshot = Some(Box::new(json.and_then(NewSnapshot::parse)));
        }
        let requirements = requirements.collect::<Result<_>>()?;
        Ok(Self { requirements, updates, digest, cleanup: Cleanup::Named })
    }

    /// Returns a number that is equal if the same user sends the same request again.
    pub fn fingerprint(&self, user: u64) -> u64 {
        let digest = digest(&[&self.digest[..], &user.to_be_bytes()].concat());
        digest.first_chunk().map_or(0, |half| u64::from_be_bytes(*half))
    }

    /// Returns whether the request has no updates.
    pub fn is_empty(&self) -> bool {
        self.updates.is_empty()
    }

    /// Returns the fields of all updates of one kind.
    pub(super) fn all(&self, action: &'static str) -> impl Iterator<Item = &Object<'a>> {
        let updates = self.updates.iter().filter(move |update| update.action == action);
        updates.map(|update| &update.fields)
    }

    /// Returns the snapshots that the request adds.
    pub(super) fn snapshots(&self) -> impl Iterator<Item = Result<&NewSnapshot<'a>>> {
        self.updates.iter().filter(|update| update.snapshot.is_some()).map(Update::snapshot)
    }

    /// Returns whether the request creates a table: it has the requirement `assert-create`.
    pub fn creates(&self) -> bool {
        self.requirements.contains(&Requirement::Create)
    }

    /// Returns the document of the table that the request creates. It ends a staged creation.
    /// `uuid` and `location` are for a request that names none. The properties of the request come
    /// after `defaults`, and before `overrides`.
    ///
    /// # Errors
    /// Fails if the request does not create a table, or if an update is invalid.
    pub fn create(
        &self,
        location: &str,
        uuid: &str,
        now_ms: i64,
        [mut defaults, overrides]: [BTreeMap<String, String>; 2],
    ) -> Result<Table<'a>> {
        let is_create = |requirement: &Requirement| *requirement == Requirement::Create;
        ensure(self.creates() && self.requirements.iter().all(is_create), || {
            "Invalid create requirements: a table is created with assert-create only".to_owned()
        })?;
        // The first upgrade says which version the new table has, or else the properties do.
        let upgrade = self.all("upgrade-format-version").next();
        let version = upgrade.map(|fields| fields.need("format-version")).transpose()?;
        let mut stated = None;
        for update in self.updates.iter().filter(|update| update.action == "set-properties") {
            stated = stated.or(format_version(&update.properties()?)?);
        }
        let stated = stated.or(format_version(&overrides)?).or(format_version(&defaults)?);
        let version = version.or(stated.map(i32::from));
        defaults.remove(FORMAT_VERSION);
        let mut change = Change::new_table(version, now_ms)?;
        change.set_properties(defaults)?;
        change.apply(&self.updates)?;
        change.set_properties(overrides)?;
        change.finish_new(location, uuid)
    }

    /// Returns the new document of an existing table, or `None` if the request changes nothing.
    /// `location` is the one of the document `base`, which the new one remembers.
    ///
    /// # Errors
    /// Returns [`Conflict`](super::Error::Conflict) if a requirement does not hold, or if a
    /// snapshot was made for an older version of the table.
    pub fn change(
        &self,
        base: &Table<'a>,
        location: &str,
        now_ms: i64,
    ) -> Result<Option<Table<'a>>> {
        self.change_since(base, location, now_ms, i64::MIN)
    }

    /// Works as [`change`](Self::change) for a table whose partitioning last changed at
    /// `partitioned_ms`. Partition specs that may be in use since then stay.
    ///
    /// # Errors
    /// As [`change`](Self::change).
    pub fn change_since(
        &self,
        base: &Table<'a>,
        location: &str,
        now_ms: i64,
        partitioned_ms: i64,
    ) -> Result<Option<Table<'a>>> {
        self.check_requirements(base)?;
        let mut change = Change::of(base.clone(), &self.requirements, now_ms, partitioned_ms);
        change.apply(&self.updates)?;
        change.finish(base.last_updated_ms, location)
    }

    /// Returns whether the request adds a snapshot.
    pub fn adds_snapshots(&self) -> bool {
        self.all("add-snapshot").next().is_some()
    }

    /// Returns whether the request names a snapshot to remove, which the table need not have.
    pub fn removes_snapshots(&self) -> bool {
        self.removed_snapshots().next().is_some()
    }

    /// Returns whether the request removes nothing but snapshots and their statistics.
    pub fn only_expires(&self) -> bool {
        self.updates.iter().all(|update| EXPIRY.contains(&update.action))
    }

    /// Returns the ids of the snapshots that the request removes.
    pub(super) fn removed_snapshots(&self) -> impl Iterator<Item = i64> {
        let all = self.all("remove-snapshots").map(|it| it.need::<Vec<i64>>("snapshot-ids"));
        all.flat_map(Result::unwrap_or_default)
    }

    /// Returns whether a table is as the updates would leave it.
    pub fn is_in_effect(&self, table: &Table<'a>) -> bool {
        let content = |mut table: Table<'a>| {
            table.statistics.sort();
            table.partition_statistics.sort();
            Table { last_updated_ms: 0, metadata_log: Vec::new(), ..table }
        };
        let mut change = Change::of(table.clone(), &self.requirements, 0, i64::MAX);
        let new = change.apply(&self.updates).and_then(|()| change.finish(0, ""));
        new.is_ok_and(|new| new.is_none_or(|new| content(new) == content(table.clone())))
    }

    /// Returns whether the request moves a branch, as a rollback does, that neither is at the
    /// wanted snapshot nor has grown from there.
    pub fn misses_branch(&self, table: &Table<'_>) -> bool {
        let targets = self.targets();
        self.requirements.iter().any(|requirement| {
            let Requirement::RefSnapshot(name, Some(from)) = requirement else { return false };
            let is_branch = table.refs.get(name).is_some_and(|found| found.is_branch);
            targets.get(name).filter(|_| is_branch).is_some_and(|to| {
                table.ancestry(name).find(|id| id == to || id == from) != Some(*to)
            })
        })
    }

    /// Returns the snapshots to which the request sets branches and tags. Of several updates of one
    /// branch, only the last one is visible.
    fn targets(&self) -> BTreeMap<String, i64> {
        let target = |fields: &Object<'a>| {
            Some((fields.need("ref-name").ok()?, fields.need("snapshot-id").ok()?))
        };
        self.all("set-snapshot-ref").filter_map(target).collect()
    }

    /// Checks the requirements for an existing table.
    ///
    /// # Errors
    /// Returns [`Conflict`](super::Error::Conflict) if one does not hold.
    pub fn check_requirements(&self, table: &Table<'_>) -> Result<()> {
        self.requirements.iter().try_for_each(|requirement| requirement.check(table))
    }

    /// Returns whether the request was applied before: the table has all snapshots that it adds,
    /// and branches and tags referred to them. Ids of snapshots are random, and the whole snapshots
    /// are compared.
    pub fn was_applied(&self, table: &Table<'_>) -> bool {
        let mut added =
            self.all("add-snapshot").filter_map(|fields| fields.raw("snapshot")).peekable();
        let is_known = |json: &str| {
            let id = find_number(json, "snapshot-id").ok();
            let known = table.snapshots.iter().rev().find(|known| Some(known.id) == id);
            known.is_some_and(|known| known.json == json || known.is_rebased_from(json))
        };
        added.peek().is_some()
            && added.all(is_known)
            && self.targets().iter().all(|(name, id)| table.has_referred(name, *id))
    }

    /// Returns whether the request creates the table with this UUID.
    pub fn assigns(&self, uuid: &str) -> bool {
        let assign = self.updates.iter().find(|update| update.action == "assign-uuid");
        let assigned = assign.and_then(|update| update.fields.need::<String>("uuid").ok());
        assigned.is_some_and(|assigned| assigned.eq_ignore_ascii_case(uuid))
    }

    /// Returns the new document of an existing view, or `None` if the request changes nothing.
    ///
    /// # Errors
    /// As [`change`](Self::change).
    pub fn change_view(&self, base: &View<'a>, now_ms: i64) -> Result<Option<View<'a>>> {
        self.requirements.iter().try_for_each(|requirement| requirement.check_view(base))?;
        let mut change = ViewChange::of(base.clone(), now_ms);
        change.apply(&self.updates)?;
        change.finish()
    }
}

fn too_many(limit: usize) -> String {
    format!("Cannot apply more than {limit} updates at once. Split the change into several commits")
}

impl Identifier {
    /// Reads a `TableIdentifier`.
    ///
    /// # Errors
    /// Fails if the text is none.
    pub fn parse(text: &str) -> Result<Self> {
        let object = Object::parse(text)?;
        // No name has the character that separates levels in a path.
        let levels: Vec<String> = object.need("namespace")?;
        let levels = levels.iter().flat_map(|level| level.split('\u{1f}'));
        Ok(Self { namespace: levels.map(str::to_owned).collect(), name: object.need("name")? })
    }
}

impl<'a> Update<'a> {
    fn parse(text: &'a str) -> Result<Self> {
        let fields = Object::parse(text)?;
        let action = fields.need::<String>("action")?.to_ascii_lowercase();
        let mut known = TABLE_UPDATES.iter().chain(&VIEW_UPDATES);
        match known.find(|known| **known == action) {
            Some(action) => Ok(Self { action, fields, snapshot: None }),
            None => invalid(format!("Unknown update: {action}")),
        }
    }

    /// Returns the snapshot of an `add-snapshot`.
    pub(super) fn snapshot(&self) -> Result<&NewSnapshot<'a>> {
        let parsed = self.snapshot.as_deref().expect("the update adds a snapshot");
        parsed.as_ref().map_err(Clone::clone)
    }

    /// Returns the properties to set. Old clients call the field `updated`.
    pub(super) fn properties(&self) -> Result<BTreeMap<String, String>> {
        let old =
            if self.fields.raw("updates").is_none() { self.fields.get("updated")? } else { None };
        old.map_or_else(|| self.fields.need("updates"), Ok).map(without_default_retries)
    }

    /// Returns the names of the properties to remove. Old clients call the field `removed`.
    pub(super) fn removals(&self) -> Result<Vec<String>> {
        let old =
            if self.fields.raw("removals").is_none() { self.fields.get("removed")? } else { None };
        old.map_or_else(|| self.fields.need("removals"), Ok)
    }

    /// Returns the error for an update that the object does not have. `object` is "table" or
    /// "view".
    pub(super) fn misplaced(&self, object: &str) -> Result<()> {
        invalid(format!("Cannot apply update {} to a {object}", self.action))
    }
}

/// Returns the error for a change that was made for an older version of the table. The client may
/// repeat it with new numbers.
pub(super) fn outdated<T>(reason: impl std::fmt::Display) -> Result<T> {
    conflict(format!("Validation failed, please retry: {reason}"))
}
