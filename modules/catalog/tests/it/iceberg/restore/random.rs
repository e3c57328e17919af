//! Restores after random changes.

use proptest::prelude::*;
use serde_json::json;

use super::{DAY_US, new_query, path};
use crate::iceberg::client::{Client, NAMESPACES, reference, update};
use crate::iceberg::views::view;

const DATABASES: [&str; 3] = ["shop", "shop.eu", "attic"];

/// Tries a change. Many of them are refused, because their object does not exist.
pub(super) fn try_change(
    client: &mut Client,
    number: usize,
    (kind, one, other): (u8, usize, usize),
) {
    let place = |at: usize| (DATABASES[at / 2 % 3], ["orders", "t"][at % 2]);
    let ((database, own), to) = (place(one), place(other));
    let (name, table) = (format!("{database}.{own}"), format!("lake.`{database}`.{own}"));
    let url = path("lake", "tables", &name);
    let loaded = client.get(&url);
    let statement = match kind {
        0 => format!("CREATE DATABASE lake.`{database}`"),
        1 | 2 => format!("CREATE TABLE {table} (id BIGINT NOT NULL, name STRING)"),
        3 => format!("DROP TABLE {table} FORCE"),
        4 => format!("RECOVER TABLE {table}"),
        5 if other == 0 => format!("DROP DATABASE lake.`{database}` FORCE"),
        5 => format!("ALTER DATABASE lake.`{database}` SET ('note' = '{number}')"),
        6 => format!("ALTER TABLE {table} ADD COLUMN c{number} INT"),
        7 => format!("ALTER TABLE {table} DROP COLUMN id"),
        8 => format!("ALTER TABLE {table} SET ('p{other}' = '{number}')"),
        9 | 10 => {
            client.rename(&name, &format!("{}.{}", to.0, to.1));
            return;
        }
        11 => {
            client.ask("POST", &format!("{NAMESPACES}/shop/views"), &view("v"));
            let query = new_query(&format!("SELECT {other}"));
            client.ask("POST", &path("lake", "views", "shop.v"), &query);
            return;
        }
        12 => {
            client.pass(DAY_US / 2);
            return;
        }
        _ if loaded.status != 200 => return,
        13 => {
            let head = &loaded.body["metadata"]["current-snapshot-id"];
            let branch = reference("branch", &format!("b{other}"), head);
            client.ask("POST", &url, &update(branch));
            return;
        }
        14 => {
            let expiry = json!({ "action": "remove-snapshots", "snapshot-ids": [other * 10] });
            client.ask("POST", &url, &update(expiry));
            return;
        }
        _ => return client.write_rows(&name),
    };
    _ = client.harness.text(&statement);
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 48,
        rng_seed: proptest::test_runner::RngSeed::Fixed(35),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn a_restore_equals_its_moment_and_its_undoing_the_state_before(
        has_retention: bool,
        rounds in prop::collection::vec(
            (prop::collection::vec((0..19u8, 0..6usize, 0..6usize), 0..25), 0..6usize),
            1..6,
        ),
    ) {
        let mut client = Client::with_table();
        client.sql("CREATE DATABASE lake.attic");
        if has_retention {
            client.sql("ALTER CATALOG lake SET ('history.retention' = '100d')");
        }
        let (mut moments, mut number) = (Vec::new(), 0);
        for (round, (changes, chosen)) in rounds.into_iter().enumerate() {
            let mut moment = format!("1:{}", client.harness.lsn);
            if !has_retention {
                moment = format!("m{round}");
                client.sql(&format!("CREATE TAG {moment} ON CATALOG lake"));
            }
            moments.push((moment, client.content("lake")));
            for change in changes {
                number += 1;
                try_change(&mut client, number, change);
            }
            let (moment, then) = &moments[chosen % moments.len()];
            let before = client.content("lake");
            let restored = client.sql(&format!("RESTORE CATALOG lake TO '{moment}'"));
            prop_assert_eq!(&client.content("lake"), then);
            prop_assert_eq!(&client.content(&format!("lake@{moment}")), then);
            if chosen < 4 {
                client.undo(&restored);
                prop_assert_eq!(client.content("lake"), before);
            }
        }
        client.check();
    }
}
