//! Rows of `quorate.changes` for the internal catalog.

use quorate_sql::AlterAction;
use serde_json::json;

use super::{Change, Event, Subject};
use crate::command::Command;
use crate::shared::changes;
use crate::shared::grants::Securable;
use crate::shared::names::CATALOG;

/// The maximum number of actions, properties or partitions that a row names.
const ITEMS_MAX: usize = 20;
/// The maximum length of each of them, in characters. The rest is left out.
const ITEM_CHARS_MAX: usize = 200;

impl Change<'_> {
    /// Adds a row for a change. `name` is `database` or `database.object`.
    pub(super) fn record(&mut self, event: Event, subject: Subject, on: Securable, name: &str) {
        let verb = match event {
            Event::Created => "create",
            Event::Altered => "alter",
            Event::Dropped => "drop",
            Event::Recovered => "recover",
        };
        let noun = match subject {
            Subject::Database => "database",
            Subject::Table => "table",
            Subject::View => "view",
            Subject::Materialized => "materialized view",
        };
        let change = changes::Change {
            at: self.origin.stamp,
            user: self.context.caller.name.clone(),
            object: format!("{CATALOG}.{name}"),
            on,
            action: format!("{verb} {noun}"),
            details: self.details.clone(),
        };
        changes::record(self.store, &change);
    }
}

/// Returns the details of a command as a JSON object.
pub(super) fn details(command: &Command) -> String {
    let details = match command {
        Command::AlterTable { actions, .. } | Command::AlterTableRecycling { actions, .. } => {
            json!({ "actions": cut(actions.iter().map(AlterAction::to_string)) })
        }
        Command::AlterMaterialized { action, .. } => {
            json!({ "actions": cut(std::iter::once(action.to_string())) })
        }
        Command::CreateMaterialized { view, layout, .. } if layout.is_synchronous() => {
            json!({ "added-materialized-view": view.name.name })
        }
        Command::DropSynchronous { name, .. } => json!({ "dropped-materialized-view": name }),
        Command::RecoverPartition { name, .. } => json!({ "recovered-partition": name }),
        Command::TruncateTable { partitions, .. } => {
            json!({ "truncated-partitions": cut(partitions.iter().cloned()) })
        }
        Command::SetDatabaseProperties { properties, .. } => {
            json!({ "changed-properties": cut(properties.iter().map(|p| p.key.clone())) })
        }
        Command::RenameDatabase { database, .. } => {
            json!({ "old-name": format!("{CATALOG}.{}", database.name) })
        }
        _ => json!({}),
    };
    details.to_string()
}

pub(super) fn cut(items: impl Iterator<Item = String>) -> Vec<String> {
    items.take(ITEMS_MAX).map(|item| item.chars().take(ITEM_CHARS_MAX).collect()).collect()
}
