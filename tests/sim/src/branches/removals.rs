//! Clients that rename and purge tables and delete files, in the lake and on branches. Readers
//! notice if a needed file has gone.

use std::ops::RangeInclusive;

use serde_json::{Value, json};

use super::record::Removal;
use super::{PAIR, Side, prefix, renamed_table_of, table_of, tables};
use crate::writer::{Outcome, Writer};

/// Pause between two jobs, in milliseconds.
const THINK_MS: RangeInclusive<u64> = 50..=500;

impl Writer {
    /// Runs random jobs on random sides until `stop` is set.
    pub(super) async fn run_removals(self) {
        let dice = &self.context.dice;
        while !self.is_stopped() {
            self.rest(dice.within(&THINK_MS)).await;
            let open = self.record(|record| record.open.clone());
            let side = open.get(dice.index(open.len() + 1)).map(String::as_str);
            if dice.chance(300_000) {
                self.remove_table(side).await;
            } else {
                self.maintain(side, PAIR[dice.index(PAIR.len())]).await;
            }
        }
    }

    /// Removes orphans and expires snapshots, as an engine that ignores `gc.enabled`.
    pub(super) async fn maintain(&self, side: Side<'_>, name: &str) {
        let began_ms = self.context.wall_ms();
        let Some((table, _)) = self.load(side, name).await else { return };
        self.remove_orphans(&table, began_ms);
        self.expire(&format!("{}/{name}", tables(side)), &table).await;
        side.iter().for_each(|_| self.context.count("branches: maintained by an engine"));
    }

    /// Renames or purges the table of a mark.
    async fn remove_table(&self, side: Side<'_>) {
        let Some(number) = self.record(|record| record.removable(side)) else { return };
        let (branch, is_rename) = (side.map(str::to_owned), self.context.dice.chance(500_000));
        let began = self.context.moment();
        let removal = Removal { branch, is_rename, began, acknowledged: None, published: None };
        self.record(|record| record.removals.insert(number, removal));
        let outcome = if is_rename {
            let [from, to] = [table_of(number), renamed_table_of(number)]
                .map(|name| json!({ "namespace": ["shop"], "name": name }));
            let body = json!({ "source": from, "destination": to });
            self.change("POST", &format!("{}/tables/rename", prefix(side)), &body).await
        } else {
            self.purge(side, &table_of(number)).await
        };
        if outcome == Outcome::Done {
            self.record(|record| record.acknowledge_removal(number, self.context.moment()));
        } else if outcome == Outcome::Refused && self.is_open(side) {
            self.record(|record| record.removals.remove(&number));
        }
    }

    /// Purges a table. On a branch, the engine also deletes the files unless the table forbids
    /// that. In the lake, no catalog could keep the files for branches from such an engine.
    pub(super) async fn purge(&self, side: Side<'_>, name: &str) -> Outcome {
        let Some((table, _)) = self.load(side, name).await else { return Outcome::Refused };
        let path = format!("{}/{name}?purgeRequested=true", tables(side));
        let outcome = self.change("DELETE", &path, &Value::Null).await;
        if side.is_some() && table["metadata"]["properties"]["gc.enabled"] != "false" {
            for file in self.files_of(&table).unwrap_or_default() {
                self.delete_file("an engine that purges on a branch", &file);
            }
        }
        outcome
    }
}
