//! Finds updates that would destroy the work of another client. Clients send them without a
//! requirement that protects it, so the commit itself must show that it was made for an older
//! version of the table. The answer is a conflict, after which the client loads the table again.

use std::collections::BTreeSet;

use super::{Change, Result};
use crate::metadata::commit::outdated;
use crate::metadata::json::{Object, find_number};
use crate::metadata::snapshot::{MAIN, SnapshotFacts};

/// The property with the age at which expiry removes branches and tags without one of their own.
const REF_AGE: &str = "history.expire.max-ref-age-ms";
/// The time for which an engine may write with the partition spec that it has loaded: 3 days.
const WRITING_MS: i64 = 3 * 86_400_000;

impl Change<'_> {
    /// Fails if a branch gets new snapshots that do not continue its head. A requirement that names
    /// the head does not prove that the client has built on it: PyIceberg takes the parent when a
    /// write begins, and the requirement when it ends.
    pub(super) fn check_parent(&self, name: &str, id: i64) -> Result<()> {
        let branch = self.table.refs.get(name).filter(|found| found.is_branch);
        let Some(head) = branch.map(|branch| branch.snapshot_id) else { return Ok(()) };
        if !self.new_snapshots.contains_key(&id) {
            return Ok(());
        }
        match self.parents.base(id, Some(head)) {
            Some(base) if base == head => Ok(()),
            base if self.asserted.contains(name) && self.may_jump(head, id, base) => Ok(()),
            Some(base) => {
                outdated(format!("snapshot {id} continues {base}, but branch {name} is at {head}"))
            }
            None => {
                outdated(format!("snapshot {id} has no parent, but branch {name} is at {head}"))
            }
        }
    }

    /// Returns whether a client means to replace `head` by a new snapshot that has another `base`.
    fn may_jump(&self, head: i64, id: i64, base: Option<i64>) -> bool {
        // A transaction has written it, and now rolls back to it or gives it to another branch.
        if self.placed.contains(&id) {
            return true;
        }
        let mut line = self.table.lineage(Some(id));
        match base {
            // A fast-forward over staged snapshots.
            Some(_) => line.any(|ancestor| ancestor == head),
            // A new history. One that begins with an append was made for the empty table.
            None => {
                let first = line.filter(|id| self.new_snapshots.contains_key(id)).last();
                let first = first.and_then(|id| self.table.snapshot(id).ok()??.facts().ok());
                first.is_some_and(|first| first.operation() != "append")
            }
        }
    }

    /// Returns whether partition specs can go. Only manifests name them, and a writer asserts none.
    /// So no writer and no snapshot may be left from before the last change of the partitioning.
    /// The commit passes in any case: Java's library removes specs along with expired snapshots,
    /// and would repeat a refused commit in vain.
    pub(super) fn may_remove_specs(&self) -> Result<bool> {
        for snapshot in &self.table.snapshots {
            if find_number(&snapshot.json, "timestamp-ms")? <= self.partitioned_ms {
                return Ok(false);
            }
        }
        Ok(self.table.last_updated_ms.saturating_sub(self.partitioned_ms) >= WRITING_MS)
    }

    /// Fails if the schema of a new snapshot was removed.
    pub(super) fn check_schema(&self, snapshot: &SnapshotFacts) -> Result<()> {
        let Some(id) = snapshot.schema_id.filter(|id| *id >= 0) else { return Ok(()) };
        let ids = || self.table.schemas.iter().map(|schema| schema.id);
        match ids().all(|known| known != id) && ids().any(|known| known > id) {
            true => outdated(format!("schema {id} of snapshot {} was removed", snapshot.id)),
            false => Ok(()),
        }
    }

    /// Fails if the commit removes something that the table still needs after all updates.
    pub(super) fn check_removals(&self) -> Result<()> {
        let table = &self.table;
        if !self.removed.is_empty() {
            let left: BTreeSet<_> = table.snapshots.iter().map(|snapshot| snapshot.id).collect();
            for (name, found) in &table.refs {
                let (kind, id) = (found.kind(), found.snapshot_id);
                if self.removed.contains(&id) && !left.contains(&id) {
                    return outdated(format!(
                        "Cannot remove snapshot {id}: {kind} {name} refers to it"
                    ));
                }
            }
            self.check_expired_refs()?;
        }
        let schemas = self.schemas.leaving();
        if schemas.is_empty() && self.removed_keys.is_empty() {
            return Ok(());
        }
        let is_leaving = |key: &String| {
            self.removed_keys.contains(key) && table.encryption_keys.iter().all(|(id, _)| id != key)
        };
        for snapshot in &table.snapshots {
            let (id, fields) = (snapshot.id, Object::parse(&snapshot.json)?);
            if let Some(schema) = fields.get::<i32>("schema-id")?.filter(|id| schemas.contains(id))
            {
                return outdated(format!("Cannot remove schema {schema}: snapshot {id} has it"));
            }
            if let Some(key) = fields.get("key-id")?.filter(is_leaving) {
                return outdated(format!("Cannot remove key {key}: snapshot {id} needs it"));
            }
        }
        Ok(())
    }

    /// Fails if an expiry removes a branch or tag that is not old enough, because it has moved.
    fn check_expired_refs(&self) -> Result<()> {
        let table = &self.table;
        let default = table.properties.get(REF_AGE).and_then(|age| age.parse::<i64>().ok());
        for (name, removed) in &self.removed_refs {
            let Some(age_max) = removed.max_ref_age_ms.or(default) else { continue };
            let head = table.snapshots.iter().find(|one| one.id == removed.snapshot_id);
            let Some(head) = head.filter(|_| name != MAIN && !table.refs.contains_key(name)) else {
                continue;
            };
            let age =
                table.last_updated_ms.saturating_sub(find_number(&head.json, "timestamp-ms")?);
            if age < age_max {
                return outdated(format!(
                    "{} {name} is too young to expire. To drop it, use a commit of its own",
                    removed.kind()
                ));
            }
        }
        Ok(())
    }
}
