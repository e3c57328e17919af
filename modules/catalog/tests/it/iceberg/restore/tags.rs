//! The tags of restores count for their users.

use catalog_iceberg::state::moments::JOURNALS;

use super::{Client, DAY_US, JACK, TABLE, tagged, texts};

const CHANGE: &str = "ALTER TABLE lake.shop.orders SET ('x' = '1')";

fn tags(client: &mut Client) -> Vec<String> {
    texts(&client.sql("SHOW TAGS FROM lake")).into_iter().map(|row| row[0].clone()).collect()
}

#[test]
fn a_writer_uses_up_only_its_own_tags_and_loses_none() {
    let mut client = tagged();
    client.run_as_root(&["GRANT ALTER ON TABLE lake.shop.orders TO jack"]);
    let (id, mut journal) = JOURNALS.iter(&client.harness.store).next().unwrap();
    journal.tags = 9_999;
    JOURNALS.put(&mut client.harness.store, &id, &journal);
    client.log_in(JACK);
    client.sql(CHANGE);
    let mut last = String::new();
    for _ in 0..200 {
        last = texts(&client.sql(TABLE))[0][2].clone();
        client.sql(CHANGE);
    }
    assert!(client.sql_refused(TABLE).contains("You have 200 tags"));

    client.run_as_root(&["CREATE TAG fits ON CATALOG lake"]);
    assert!(client.sql_refused("CREATE TAG more ON CATALOG lake").contains("10000 tags"));
    let restored = client.sql(TABLE);
    client.undo(&restored);
    assert_eq!(tags(&mut client).len(), 204);
    client.sql(&format!("DROP TAG {last} ON CATALOG lake"));
    client.log_in(JACK);
    assert_eq!(texts(&client.sql(TABLE))[0][0], "1");
    client.check();
}

#[test]
fn a_tag_with_the_name_that_a_restore_wants_neither_stops_it_nor_ends_with_it() {
    let mut client = tagged();
    let taken = format!("before_restore_{}", client.harness.lsn + 2);
    client.sql(&format!("CREATE TAG {taken} ON CATALOG lake"));
    client.sql(CHANGE);
    let restored = client.sql(TABLE);
    assert_eq!(texts(&restored)[0][2], format!("{taken}-2"));
    client.undo(&restored);
    assert_eq!(client.table("shop.orders")["properties"]["x"], "1");
    client.pass(8 * DAY_US);
    let mut left = tags(&mut client);
    left.sort();
    assert_eq!(left, [taken.as_str(), "m"]);
    client.check();
}
