//! Maintenance in main does not outdate a review.

use super::*;
use crate::iceberg::client::cell_texts;

#[test]
fn a_compaction_and_an_expiry_in_main_fail_no_condition() {
    for is_renamed in [false, true] {
        let mut lake = Lake::branched(2);
        let base = lake.ancestors()[0];
        lake.dev().insert(2);
        if is_renamed {
            lake.run("ALTER TABLE `lake@dev`.shop.orders RENAME sales");
        }
        let branches = lake.client.harness.rows("quorate.branches", &[]).unwrap();
        let version = cell_texts(&branches[0]).pop().unwrap();
        lake.main().swap_files("replace", -1);
        lake.expire(&[base]);

        lake.client.harness.text(&format!("{MERGE} IF VERSION '{version}+rows'")).unwrap();
        let name = if is_renamed { "sales" } else { "orders" };
        assert_eq!(lake.at(format!("{TABLES}/{name}")).ids(), [-1, 2]);
    }
}
