//! The dry run of a merge that takes several steps.

use super::*;

fn findings(client: &mut Client) -> Vec<String> {
    let rows = texts(&client.sql(EXPLAIN)).into_iter().filter(|row| row[9] != "NULL");
    rows.map(|row| format!("{} {}", row[1], row[9])).collect()
}

#[test]
fn each_of_many_tables_is_judged_and_a_late_failure_is_the_first_warning() {
    let mut client = Client::with_table();
    let names: Vec<_> = (0..140).map(|number| format!("t{number}")).collect();
    names.iter().for_each(|name| _ = client.create(name));
    client.sql(CREATE);
    names.iter().for_each(|name| insert(&mut client, DEV, &format!("shop.{name}")));
    let plan = client.sql(EXPLAIN);
    let passed = texts(&plan).into_iter().filter(|row| row[7] == "passed");
    assert_eq!(passed.map(|row| row[1].clone()).collect::<Vec<_>>(), names);
    // A host that joins no parts must not give a clean answer.
    let first = client.harness.text(EXPLAIN).unwrap();
    assert_eq!(first.warnings.last().unwrap().code, errors::PARTIAL_ANSWER.number);
    let next = client.harness.follow_up().unwrap();
    run(&mut client, "ALTER TABLE @.shop.t100 DROP COLUMN name");
    assert!(errors::CONFLICT.is(&client.harness.text(&next).unwrap_err()));

    client.sql("ALTER CATALOG lake SET ('rule.columns' = 'keep')");
    insert(&mut client, "lake", "shop.t139");
    let mut failing = findings(&mut client);
    failing.retain(|text| !text.ends_with("warning"));
    assert_eq!(failing, ["t100 refusal", "t139 conflict"]);
    assert_refused(&mut client, errors::RULE_VIOLATED, "shop.t100");
}

#[test]
fn pages_of_any_size_give_the_rows_of_the_whole() {
    let swap = "ALTER TABLE @.shop.orders RENAME x; ALTER TABLE @.shop.items RENAME orders; ALTER TABLE @.shop.x RENAME items";
    let nested = "CREATE DATABASE @.a; CREATE DATABASE @.`a.b`; CREATE TABLE @.`a.b`.t (c INT)";
    for script in [REBUILD, swap, nested, "DROP DATABASE @.shop FORCE"] {
        for rule in ["no-drop' = 'off", "no-drop' = 'on", "columns' = 'warn:keep"] {
            let mut client = branched();
            insert(&mut client, DEV, "shop.items");
            run(&mut client, &format!("{script}; ALTER CATALOG lake SET ('rule.{rule}')"));
            let whole = texts(&client.sql(EXPLAIN));
            for size in ["1", "2"] {
                client.sql(&SINGLY.replace('1', size));
                assert_eq!(texts(&client.sql(EXPLAIN)), whole, "{script} {rule} {size}");
            }
        }
    }
}

#[test]
fn the_missing_right_to_a_large_merge_has_a_row_of_its_own() {
    let mut client = branched();
    run(&mut client, &format!("{SINGLY}; DROP TABLE @.shop.items; DROP TABLE @.shop.orders"));
    client.run_for_jack(&[
        "GRANT WRITER ON CATALOG lake TO jack",
        "GRANT USAGE ON CATALOG `lake@dev` TO jack",
    ]);
    assert_eq!(findings(&mut client), ["dev refusal"]);
    assert_refused(&mut client, errors::DENIED, "so many objects");
    client.run_for_jack(&["GRANT CREATE BRANCH ON CATALOG lake TO jack"]);
    assert_eq!(findings(&mut client), [""; 0]);
    merge_all(&mut client);
}
