//! `SHOW CHANGED OBJECTS`.

use super::*;

fn pairs(client: &mut Client, to: &str) -> Vec<String> {
    let reply = client.sql(&format!("SHOW CHANGED OBJECTS FROM `lake@m` TO `{to}`"));
    assert_eq!(reply.warnings, []);
    let line = |row: &Vec<String>| row[..10].join(" ").replace("NULL", "-").replace('"', "");
    texts(&reply).iter().map(line).collect()
}

fn tagged() -> Client {
    let mut client = branched();
    client.sql("CREATE TAG m ON CATALOG lake");
    client
}

#[test]
fn a_branch_and_the_merged_lake_have_the_same_pairs() {
    let onto = "DROP TABLE @.shop.orders; ALTER TABLE @.shop.items RENAME orders";
    for (script, wanted) in [
        ("CREATE TABLE @.shop.t (a INT); DROP TABLE @.shop.t", &[][..]),
        (REBUILD, &["table replaced [shop] orders [shop] orders - 0 0 0"]),
        (
            "ALTER TABLE @.shop.items SET ('a' = 'b')",
            &["table changed [shop] items [shop] items - 0 0 0"],
        ),
        (
            "ALTER TABLE @.shop.items RENAME p",
            &["table renamed [shop] p [shop] items shop.items 0 0 0"],
        ),
        (
            onto,
            &[
                "table dropped - - [shop] orders - 0 0 0",
                "table replaced [shop] orders [shop] orders shop.items 0 0 0",
            ],
        ),
        ("ALTER DATABASE @.shop SET ('a' = 'b')", &["database changed [shop] - [shop] - - 0 0 0"]),
        ("CREATE DATABASE @.`shop.eu`", &["database created [shop,eu] - - - - 0 0 0"]),
    ] {
        let mut client = tagged();
        run(&mut client, script);
        assert_eq!(pairs(&mut client, DEV), wanted);
        assert_eq!(explained(&mut client).len(), wanted.len(), "{script}");
        client.sql(MERGE);
        assert_eq!(pairs(&mut client, "lake"), wanted);
    }
}

#[test]
fn what_the_caller_cannot_see_is_counted_and_not_named() {
    let mut client = tagged();
    insert(&mut client, DEV, "shop.items");
    run(&mut client, &format!("{REBUILD}; CREATE DATABASE @.secret"));
    client.log_in(crate::iceberg::client::JACK);
    assert!(client.sql_refused("SHOW CHANGED OBJECTS FROM lake TO lake").contains("Access denied"));
    client.run_for_jack(&["GRANT SELECT ON TABLE lake.shop.orders TO jack"]);
    let nameless = "- - - - - - - 0 0 1";
    assert_eq!(
        pairs(&mut client, DEV),
        [nameless, "table replaced - - [shop] orders - 0 0 1", nameless]
    );
}

#[test]
fn a_long_list_is_whole() {
    let mut client = tagged();
    (0..600).for_each(|number| run(&mut client, &format!("CREATE DATABASE @.d{number}")));
    assert_eq!(pairs(&mut client, DEV).len(), 600);
}
