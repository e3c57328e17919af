//! The privileges that the updates of a commit to a table need. Each update is judged by itself.
//!
//! | update | privilege |
//! |---|---|
//! | a snapshot that appends, or has the same rows in other files | `INSERT` |
//! | a snapshot that deletes | `DELETE` |
//! | a snapshot that overwrites | `UPDATE`; or `DELETE`, unless its counts show changed rows |
//! | snapshots that remove rows and others that append, together | also `UPDATE` alone |
//! | a branch advances to new snapshots | none besides those of the snapshots |
//! | a branch moves anywhere else | `UPDATE` |
//! | `main` is removed | `UPDATE` and `ALTER` |
//! | the first statistics of a snapshot | `INSERT`, `UPDATE` or `ALTER` |
//! | an update that repeats what the table has | none |
//! | any other | `ALTER` |
//!
//! The privileges follow from what a snapshot says about itself, and not from its manifests.

use std::collections::{BTreeMap, BTreeSet};

use quorate_guest::codec;
use quorate_sql::ObjectPrivilege;

use super::commit::{Commit, Update};
use super::error::Result;
use super::heads::Heads;
use super::json::find_number;
use super::snapshot::{MAIN, Parents, SnapshotFacts, SnapshotRef};
use super::table::{Table, without_slash};
use crate::shared::grants::{Access, Denied, Securable};
use crate::shared::model::Kind;

/// The most by which a snapshot advances the sequence number or the row ids without `ALTER`. A
/// writer could otherwise use up all numbers of the table.
const STEP_MAX: i64 = 1 << 40;

/// A privilege that a commit needs, or several of which it needs one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "the names list the privileges")]
pub enum Need {
    Insert,
    Delete,
    Update,
    UpdateOrInsert,
    UpdateOrDelete,
    InsertUpdateOrAlter,
    Alter,
}
codec!(enum Need {
    0 = Insert,
    1 = Delete,
    2 = Update,
    3 = UpdateOrInsert,
    4 = UpdateOrDelete,
    5 = InsertUpdateOrAlter,
    6 = Alter,
});

impl Need {
    /// Returns the needs for replacing a table or view by a registered document.
    pub fn of_replacement(kind: Kind) -> &'static [Self] {
        if kind == Kind::Table { &[Self::Alter, Self::Update] } else { &[Self::Alter] }
    }

    /// Checks that the caller meets all needs on the table or view with this name.
    ///
    /// # Errors
    /// Fails with a privilege that the caller lacks.
    pub fn check<'n>(
        needs: impl IntoIterator<Item = &'n Self>,
        access: &Access<'_>,
        on: Securable,
        name: &str,
    ) -> Result<(), Denied> {
        let mut needs = needs.into_iter().map(|need| need.any_of());
        let unmet = needs.find(|any_of| !any_of.iter().any(|one| access.may(*one, on)));
        unmet.map_or(Ok(()), |any_of| access.check(any_of[0], on, name))
    }

    /// Returns the privileges of which one suffices. A refusal names the first.
    fn any_of(self) -> &'static [ObjectPrivilege] {
        use ObjectPrivilege::{Alter, Delete, Insert, Update};
        match self {
            Self::Insert => &[Insert],
            Self::Delete => &[Delete],
            Self::Update => &[Update],
            Self::UpdateOrInsert => &[Update, Insert],
            Self::UpdateOrDelete => &[Update, Delete],
            Self::InsertUpdateOrAlter => &[Insert, Update, Alter],
            Self::Alter => &[Alter],
        }
    }
}

impl Commit<'_> {
    /// Returns the needs of the new snapshots, which do not depend on the table.
    ///
    /// # Errors
    /// Fails if a snapshot is invalid.
    pub fn needs_of_snapshots(&self) -> Result<BTreeSet<Need>> {
        let snapshots = self.snapshots().map(|one| Ok(&one?.facts)).collect::<Result<Vec<_>>>()?;
        Ok(of_snapshots(snapshots))
    }

    /// Returns the needs of all updates.
    ///
    /// # Errors
    /// Fails if an update is invalid.
    pub fn needs(&self, table: &Table<'_>) -> Result<BTreeSet<Need>> {
        let mut judge = UpdatesSoFar {
            table,
            refs: table.refs.clone(),
            parents: Parents::default(),
            needs: self.needs_of_snapshots()?,
        };
        self.updates.iter().try_for_each(|update| judge.update(update))?;
        Ok(judge.needs)
    }
}

impl Table<'_> {
    /// Returns the needs of a commit that adds some snapshots, and whose result is `new`. `main` is
    /// a snapshot with the present rows, from which the commit may advance.
    pub(super) fn needs_to_become(
        &self,
        new: &Self,
        main: Option<i64>,
        added: &[SnapshotFacts],
    ) -> Vec<Need> {
        let (refs, needs) = (self.refs.clone(), of_snapshots(added.iter().collect()));
        let mut judge = UpdatesSoFar { table: self, refs, parents: Parents::default(), needs };
        if let Some((head, id)) = judge.refs.get_mut(MAIN).zip(main) {
            head.snapshot_id = id;
        }
        let layout = |of: &Self| {
            let Heads { schema, spec, order, fields, .. } = of.heads();
            (of.format_version, schema, spec, order, fields, of.encryption_keys.len())
        };
        let mut alters = layout(self) != layout(new)
            || self.properties != new.properties
            || self.refs.keys().any(|name| !new.refs.contains_key(name));
        added.iter().for_each(|one| alters |= judge.add(one));
        new.refs.iter().for_each(|(name, one)| alters |= judge.set_ref(name.clone(), one.clone()));
        for (old, new) in [
            (&self.statistics, &new.statistics),
            (&self.partition_statistics, &new.partition_statistics),
        ] {
            alters |= !new.starts_with(old);
            judge.needs.extend((old != new).then_some(Need::InsertUpdateOrAlter));
        }
        judge.needs.extend(main.filter(|_| !new.refs.contains_key(MAIN)).map(|_| Need::Update));
        judge.needs.extend((alters || judge.needs.is_empty()).then_some(Need::Alter));
        judge.needs.into_iter().collect()
    }
}

fn of_snapshots(snapshots: Vec<&SnapshotFacts>) -> BTreeSet<Need> {
    let has = |kinds: &[&str]| snapshots.iter().any(|one| kinds.contains(&one.operation()));
    // PyIceberg commits an overwrite or an upsert as two snapshots.
    let rewrites = has(&["append"]) && has(&["delete", "overwrite"]);
    let need = |snapshot: &SnapshotFacts| match snapshot.operation() {
        "append" if rewrites => Need::UpdateOrInsert,
        "append" | "replace" => Need::Insert,
        "delete" if rewrites => Need::UpdateOrDelete,
        "delete" => Need::Delete,
        "overwrite" if !changes_rows(snapshot) => Need::UpdateOrDelete,
        _ => Need::Update,
    };
    snapshots.into_iter().map(need).collect()
}

/// Returns whether the counts of a snapshot show that it puts new rows in the place of all that it
/// removes. A `DELETE` that rewrites files keeps fewer rows than they had.
fn changes_rows(snapshot: &SnapshotFacts) -> bool {
    let removed = ["deleted-records", "added-position-deletes", "added-equality-deletes"];
    let removed = removed.iter().filter_map(|name| snapshot.count(name)).max();
    let added = snapshot.count("added-records").unwrap_or(0);
    added > 0 && removed.is_some_and(|removed| added >= removed)
}

/// The updates of a commit so far.
struct UpdatesSoFar<'t> {
    table: &'t Table<'t>,
    /// The branches and tags after these updates.
    refs: BTreeMap<String, SnapshotRef>,
    parents: Parents,
    needs: BTreeSet<Need>,
}

impl UpdatesSoFar<'_> {
    fn update(&mut self, update: &Update<'_>) -> Result<()> {
        let (table, fields) = (self.table, &update.fields);
        let differs = |name: &str, now: i32| fields.need::<i32>(name).map(|wanted| wanted != now);
        let alters = match update.action {
            "add-snapshot" => self.add(&update.snapshot()?.facts),
            "set-snapshot-ref" => {
                self.set_ref(fields.need("ref-name")?, SnapshotRef::parse(fields)?)
            }
            "remove-snapshot-ref" => {
                let name: String = fields.need("ref-name")?;
                if self.refs.remove(&name).is_some() && name == MAIN {
                    self.needs.insert(Need::Update);
                }
                true
            }
            "set-statistics" => self.replaces(&table.statistics, fields.need_raw("statistics")?)?,
            "set-partition-statistics" => {
                let file = fields.need_raw("partition-statistics")?;
                self.replaces(&table.partition_statistics, file)?
            }
            "assign-uuid" => {
                let uuid: String = fields.need("uuid")?;
                !table.uuid.as_ref().is_some_and(|own| own.eq_ignore_ascii_case(&uuid))
            }
            "upgrade-format-version" => differs("format-version", table.format_version.into())?,
            "set-current-schema" => differs("schema-id", table.current_schema_id)?,
            "set-default-spec" => differs("spec-id", table.default_spec_id)?,
            "set-default-sort-order" => differs("sort-order-id", table.default_sort_order_id)?,
            "set-location" => without_slash(&fields.need::<String>("location")?) != table.location,
            "set-properties" => {
                let properties = update.properties()?;
                properties.iter().any(|(name, value)| table.properties.get(name) != Some(value))
            }
            "remove-properties" => {
                update.removals()?.iter().any(|name| table.properties.contains_key(name))
            }
            _ => true,
        };
        if alters {
            self.needs.insert(Need::Alter);
        }
        Ok(())
    }

    /// Notes a new snapshot. Returns whether it needs `ALTER`.
    fn add(&mut self, snapshot: &SnapshotFacts) -> bool {
        self.parents.add(snapshot);
        let rows = snapshot.first_row_id.zip(snapshot.added_rows);
        let rows = rows.map_or(0, |(first, added)| first.saturating_add(added));
        snapshot.sequence_number.saturating_sub(self.table.last_sequence_number) > STEP_MAX
            || rows.saturating_sub(self.table.next_row_id) > STEP_MAX
    }

    /// Notes the new place of a branch or tag. Returns whether it needs `ALTER`.
    fn set_ref(&mut self, name: String, new: SnapshotRef) -> bool {
        let old = self.refs.get(&name);
        let new = new.after(old);
        let head = old.map(|old| old.snapshot_id);
        let base = self.parents.base(new.snapshot_id, head);
        let (jumps, alters) = match old {
            Some(old) if old.is_branch => (base != head, !new.has_settings_of(old)),
            Some(old) => (false, *old != new),
            None if name == MAIN => {
                let is_old = |id: i64| self.table.snapshots.iter().any(|known| known.id == id);
                (base.is_some_and(is_old), new != SnapshotRef::branch(new.snapshot_id))
            }
            None => (false, true),
        };
        if jumps {
            self.needs.insert(Need::Update);
        }
        self.refs.insert(name, new);
        alters
    }

    /// Notes a file with statistics. Returns whether its snapshot has one already. Trino sends the
    /// first one after each `INSERT`.
    fn replaces<T>(&mut self, files: &[(i64, T)], file: &str) -> Result<bool> {
        let snapshot = find_number(file, "snapshot-id")?;
        let replaces = files.iter().any(|(id, _)| *id == snapshot);
        if !replaces {
            self.needs.insert(Need::InsertUpdateOrAlter);
        }
        Ok(replaces)
    }
}
