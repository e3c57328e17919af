//! A backup has the branch as it was before the merge.

use super::*;
use crate::iceberg::branches::column;

impl Lake {
    /// Merges `dev`, and then replaces all rows. Returns the snapshots that the merge has added.
    fn merge_and_overwrite(&mut self) -> Vec<i64> {
        let before = self.main().ancestors();
        self.merge(WITH_APPENDS);
        let mut merged = self.ancestors();
        merged.retain(|id| !before.contains(id));
        self.swap_files("overwrite", 8);
        let tag = column(&mut self.client, "SHOW TAGS FROM lake", 0).remove(0);
        self.client.run_as_root(&[DROP, &format!("DROP TAG {tag} ON CATALOG lake")]);
        merged
    }

    /// Writes, and expires the replaced snapshot and those `ids` that have no tag, as an engine
    /// does. Returns the number of the `ids` that stay.
    fn count_survivors(&mut self, ids: &[i64]) -> usize {
        self.client.pass(0);
        let (replaced, _) = (self.ancestors()[0], self.swap_files("overwrite", 9));
        let refs = self.metadata()["refs"].take();
        let is_head = |id| refs.as_object().unwrap().values().any(|it| it["snapshot-id"] == id);
        let free = ids.iter().copied().filter(|id| !is_head(*id));
        self.expire(&free.chain([replaced]).collect::<Vec<_>>());
        assert_eq!(self.ancestors().len(), 1, "other snapshots expire");
        self.snapshots().iter().filter(|one| ids.iter().any(|id| one["snapshot-id"] == *id)).count()
    }
}

#[test]
fn merged_snapshots_stay_while_a_backup_has_their_branch() {
    for (route, count) in [("follow", 2), ("replay", 1), ("create", 2)] {
        for end in ["RELEASE BACKUPS BEFORE 1000", "ERASE TABLE lake.shop.orders FROM HISTORY"] {
            let mut lake = Lake::branched(2);
            if route == "replay" {
                lake.insert(5);
            } else if route == "create" {
                lake.client.done("DELETE", &on_dev(ORDERS), &Value::Null);
                lake.client.done("POST", &on_dev(TABLES), &new_table("orders"));
            }
            lake.dev().insert(2);
            lake.run("HOLD BACKUP");
            lake.insert(3);
            let merged = lake.merge_and_overwrite();
            assert_eq!(lake.count_survivors(&merged), count, "{route}");
            lake.run(end);
            assert_eq!(lake.count_survivors(&merged), 0, "{route}, {end}");
            lake.client.check();
        }
    }
}

#[test]
fn a_backup_keeps_no_snapshot_of_a_later_branch_with_the_same_name() {
    let mut lake = Lake::branched(2);
    lake.client.run_as_root(&["HOLD BACKUP", DROP, CREATE]);
    lake.dev().insert(2);
    let merged = lake.merge_and_overwrite();
    assert_eq!((merged.len(), lake.count_survivors(&merged)), (1, 0));
}
