//! Restores that undo merges. A restore without an answer may take effect at any time. So among
//! faults it concerns a table with one writer, and the whole lake is restored after the faults.

use std::slice;

use tokio::time::sleep;

use super::reading::Lake;
use super::{PAIR, PAUSE};
use crate::maintenance::{ATTEMPTS, insist};
use crate::writer::{Outcome, Writer};

impl Writer {
    /// Merges and restores one new table after the other until `stop` is set.
    pub(super) async fn run_restores(self) {
        while !self.is_stopped() {
            sleep(PAUSE).await;
            let name = format!("u{}", self.context.moment());
            if self.create_table(None, &name).await == Outcome::Done {
                self.merge_and_restore(name).await;
            }
        }
    }

    /// Gives a table one mark in the lake, and a second one by a branch with the table's name.
    /// Then undoes that merge.
    async fn merge_and_restore(&self, name: String) {
        let (first, second) = (self.context.moment(), self.context.moment());
        let (names, side) = (slice::from_ref(&name), Some(name.as_str()));
        let is_merged = self.transact(None, names, Some(first)).await == Outcome::Done
            && self.begin_branch(&name).await
            && self.transact(side, names, Some(second)).await == Outcome::Done
            // Only the moment before the merge needs the first file from now on.
            && self.compact(side, &name).await == Outcome::Done
            && self.merge_fully(&name).await;
        self.execute(&format!("DROP BRANCH IF EXISTS {name} ON CATALOG lake")).await;
        let undo = self.record(|record| record.undos.remove(&name));
        let Some((before, _)) = undo.filter(|_| is_merged) else { return };
        self.maintain(None, &name).await;
        if self.execute(&format!("RESTORE TABLE lake.shop.{name} TO '{before}'")).await {
            self.record(|record| record.restored.push((self.context.moment(), name, first)));
        }
    }

    /// Merges a branch, undoes the merge, and undoes that. All other clients must have ended.
    /// Returns `None` if a step fails.
    pub(super) async fn merge_and_undo(&self, branch: &str) -> Option<()> {
        let before = self.insist_on_lake().await?;
        self.record(|record| record.undos.clear());
        self.merge(branch).await;
        let Some((_, undo)) = self.record(|record| record.undos.remove(branch)) else {
            return Some(());
        };
        let after = self.insist_on_lake().await?;
        insist(self, "CREATE TAG IF NOT EXISTS merged ON CATALOG lake").await.then_some(())?;
        for (restore, due) in [(undo, before), ("RESTORE CATALOG lake TO 'merged'".into(), after)] {
            for name in PAIR {
                self.maintain(None, name).await;
            }
            insist(self, &restore).await.then_some(())?;
            let lake = self.insist_on_lake().await?;
            if lake != due {
                self.context.violate(format!("after {restore}, the lake is {lake:?}, not {due:?}"));
            }
        }
        self.context.count("branches: whole merges undone");
        insist(self, "DROP TAG IF EXISTS merged ON CATALOG lake").await.then_some(())
    }

    async fn insist_on_lake(&self) -> Option<Lake> {
        for _ in 0..ATTEMPTS {
            if let Some(lake) = self.lake().await {
                return Some(lake);
            }
            sleep(PAUSE).await;
        }
        None
    }
}
