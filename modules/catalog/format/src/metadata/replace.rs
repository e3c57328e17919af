//! Recognises the commit of a compaction.

use super::Commit;
use super::snapshot::{MAIN, SnapshotRef};

impl Commit<'_> {
    /// Returns whether the commit continues `main` with one `replace`, and does nothing else.
    pub fn only_replaces(&self) -> bool {
        let [add, set] = &self.updates[..] else { return false };
        if (add.action, set.action) != ("add-snapshot", "set-snapshot-ref") || self.creates() {
            return false;
        }
        add.snapshot().is_ok_and(|new| {
            new.facts.operation() == "replace"
                && new.facts.parent().is_some()
                && set.fields.need::<String>("ref-name").is_ok_and(|name| name == MAIN)
                && SnapshotRef::parse(&set.fields) == Ok(SnapshotRef::branch(new.facts.id))
        })
    }
}
