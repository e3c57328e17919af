//! Tells who changed what: as events for the change feed, and as rows of `quorate.changes`.
//!
//! The body of an event is a JSON object, so that `quorate subscribe` shows it as text. Its key is
//! the name of the object: `warehouse`, `warehouse.namespace` or `warehouse.namespace.table`.

use quorate_guest::WriteStore;

pub(crate) use self::details::Details;
use super::model::Object;
use crate::format::metadata::json::Output;
use crate::format::metadata::{SnapshotSummary, Summary};
use crate::shared::changes::Change;
use crate::shared::changes::record;
use crate::shared::grants::Securable;
use crate::shared::model::Stamp;

mod details;

/// The number of columns and of properties that an event names, and the length of a name in it, in
/// characters.
const NAMES_MAX: usize = 100;
const NAME_CHARS_MAX: usize = 100;
/// The topic of the events.
const TOPIC: &str = "iceberg";

/// Emits an event about an object with this full name, and adds a row to the last changes.
pub fn tell(
    store: &mut dyn WriteStore,
    (at, user): (Stamp, &str),
    (on, object): (Securable, String),
    event: &Event<'_>,
) {
    tell_details(store, (at, user), (on, object), event, &Details::default());
}

/// Works as [`tell`], with further members.
pub(crate) fn tell_details(
    store: &mut dyn WriteStore,
    (at, user): (Stamp, &str),
    (on, object): (Securable, String),
    event: &Event<'_>,
    details: &Details,
) {
    let details = event.json(user, details);
    store.emit(TOPIC, object.as_bytes(), details.as_bytes());
    let action = event.action.to_owned();
    record(store, &Change { at, user: user.to_owned(), object, on, action, details });
}

/// A change of the Iceberg catalog.
#[derive(Default)]
pub struct Event<'a> {
    /// The change in a few words, for example `create table` or `append`.
    pub action: &'a str,
    /// The table or view after the change.
    pub object: Option<&'a Object>,
    /// The difference between its documents.
    pub summary: Option<&'a Summary>,
    /// The name that the object had before it was renamed.
    pub old_name: Option<&'a str>,
    /// For a restore, two catalog versions: the one to which it goes back, and the one just before
    /// the restore.
    pub restored: Option<[&'a str; 2]>,
    /// For a merge or restore, the statement that takes it back.
    pub undo: Option<&'a str>,
    /// The name of a commit rule, and a text: the rule's warning or, if the event is about the rule
    /// itself, its `USING` clause.
    pub rule: Option<[&'a str; 2]>,
}

impl Event<'_> {
    fn json(&self, user: &str, details: &Details) -> String {
        let mut out = Output::default();
        out.open('{');
        out.field("action").string(self.action);
        out.field("user").string(user);
        if let Some(name) = self.old_name {
            out.field("old-name").string(name);
        }
        if let Some([moment, before]) = self.restored {
            out.field("moment").string(moment);
            out.field("before").string(before);
        }
        if let Some(statement) = self.undo {
            out.field("undo").string(statement);
        }
        if let Some([rule, text]) = self.rule {
            out.field("rule").string(rule);
            out.field("text").string(text);
        }
        if let Some(object) = self.object {
            out.field("uuid").string(&object.uuid);
            out.field("metadata-location").string(&object.metadata.location);
        }
        if let Some(summary) = self.summary {
            write_summary(&mut out, summary, details);
        }
        for (member, names) in &details.names {
            write_names(&mut out, member, names.iter());
        }
        out.close('}');
        out.finish()
    }
}

fn write_summary(out: &mut Output, summary: &Summary, details: &Details) {
    let deleted = |id: i64| details.counts.get(&id).copied().unwrap_or_default();
    let count = |out: &mut Output, name: &str, count: Option<u64>| {
        if let Some(count) = count {
            out.field(name).number(i64::try_from(count).unwrap_or(i64::MAX));
        }
    };
    if let Some(id) = summary.current {
        out.field("current-id").number(id);
    }
    if let Some(snapshot) = summary.added.last() {
        out.field("snapshot-id").number(snapshot.id);
        // Operation and counts are those of the whole commit: an overwrite of PyIceberg has a
        // snapshot that deletes and one that appends. The rows that a compaction beside them has
        // rewritten are neither added nor deleted. One append out of a batch has no operation.
        let operation = match summary.operation.as_str() {
            "" | "create" => snapshot.operation.as_str(),
            of_commit => of_commit,
        };
        out.field("operation").string(operation);
        let is_counted =
            |one: &&SnapshotSummary| one.operation != "replace" || operation == "replace";
        let sum = |number: &dyn Fn(&SnapshotSummary) -> Option<u64>| {
            summary.added.iter().filter(is_counted).filter_map(number).reduce(u64::saturating_add)
        };
        count(out, "added-rows", sum(&|one| one.added_records));
        count(out, "deleted-rows", sum(&|one| deleted(one.id).deleted_rows(one)));
        count(out, "total-rows", deleted(snapshot.id).total_rows(snapshot));
        count(out, "added-files", sum(&|one| one.added_files));
        let equalities = sum(&|one| Some(deleted(one.id).stated.added_equalities));
        count(out, "equality-deletes", equalities.filter(|count| *count > 0));
    }
    if let Some(id) = details.previous {
        out.field("previous-id").number(id);
    }
    count(out, "total-rows", details.rows);
    let counted = summary.added.last().map(|one| one.id).or(details.rows.and(summary.current));
    if counted.is_some_and(|id| !deleted(id).is_exact()) {
        out.field("rows-exact").flag(false);
    }
    if !summary.removed.is_empty() {
        let removed = u64::try_from(summary.removed.len()).ok();
        count(out, "removed-snapshots", removed);
    }
    write_names(out, "dropped-columns", summary.dropped.iter());
    write_names(out, "changed-properties", summary.properties.iter().map(|change| &change.name));
}

/// Writes a list of names, unless it is empty. Cuts a long list and long names.
fn write_names<'n>(out: &mut Output, field: &str, names: impl Iterator<Item = &'n String>) {
    let mut names = names.take(NAMES_MAX).peekable();
    if names.peek().is_some() {
        let cut = |name: &String| name.chars().take(NAME_CHARS_MAX).collect::<String>();
        out.field(field).strings(names.map(cut));
    }
}
