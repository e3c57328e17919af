//! A rule that cannot work as its author means it says so in the answer.

use crate::iceberg::client::Client;

const WRITER: &str = "GRANT WRITER ON DATABASE lake.shop TO USER jack";

/// Runs a script as `root`, and checks that only its last statement warns, if `part` has words.
#[track_caller]
fn assert_told(script: &str, part: &str) {
    let mut client = Client::with_table();
    let told = script.split("; ").map(|statement| {
        let reply =
            client.harness.text(statement).unwrap_or_else(|why| panic!("{statement}: {why}"));
        Vec::from_iter(reply.warnings.into_iter().map(|one| one.message)).join("\n")
    });
    let mut told = Vec::from_iter(told);
    let last = told.pop().unwrap();
    assert_eq!(told.concat(), "", "{script}");
    assert!(last.contains(part) && last.is_empty() == part.is_empty(), "{script}: {last}");
}

#[test]
fn a_check_of_rows_that_fits_no_table_warns() {
    let nested = "CREATE DATABASE lake.`shop.eu`; CREATE TABLE lake.`shop.eu`.t (s STRUCT<a INT>)";
    for (condition, part) in [
        ("id > 0 AND name IS NOT NULL AND s.a > 0", ""),
        ("id > 0 AND di > 0", "no table has the column di"),
        ("s.b > 0", "no table has the column s.b"),
        ("warn:name > 0", "of type string cannot be compared"),
        ("off", ""),
    ] {
        for start in [
            "ALTER DATABASE lake.shop SET ('rule.rows'",
            "ALTER CATALOG lake SET ('rule.rows'",
            "ALTER CATALOG lake SET ('table-default.rule.rows'",
        ] {
            assert_told(&format!("{nested}; {start} = '{condition}')"), part);
        }
    }
    let new = "CREATE DATABASE lake.marts PROPERTIES ('rule.rows' = 'id > 0')";
    assert_told(new, "no table has the column id");
}

#[test]
fn a_misspelt_name_of_a_rule_warns() {
    for name in ["rules.columns", "Rule.Columns", "rule_columns", "rul.colums", " rule.columns"] {
        for start in
            ["ALTER TABLE lake.shop.orders", "ALTER DATABASE lake.shop", "ALTER CATALOG lake"]
        {
            assert_told(&format!("{start} SET ('{name}' = 'keep')"), "did you mean rule.columns?");
        }
    }
    assert_told("ALTER CATALOG lake SET ('table-default.rules.no_drop' = 'on')", "rule.no-drop?");
    assert_told("ALTER DATABASE lake.shop SET ('append-only' = 'on')", "rule.append-only?");
    assert_told("ALTER DATABASE lake.shop SET ('ruler' = 'a', 'rows' = '7', 'role' = 'b')", "");
}

#[test]
fn a_rule_that_writers_can_end_warns_when_the_rule_or_the_writer_comes() {
    let set = "ALTER TABLE lake.shop.orders SET ('rule.append-only' = 'on')";
    let bind = "CREATE COMMIT RULE few ON TABLE lake.shop.orders CHECK (lost_rows < 9)";
    for rule in [set, bind] {
        assert_told(&format!("{WRITER}; {rule}"), "can end");
        assert_told(&format!("{rule}; {WRITER}"), "can end");
        assert_told(&format!("{rule}; GRANT ALTER ON TABLE lake.shop.orders TO jack"), "can end");
        assert_told(&format!("GRANT READER ON DATABASE lake.shop TO USER jack; {rule}"), "");
        let above = rule.replace("TABLE lake.shop.orders", "DATABASE lake.shop");
        assert_told(&format!("{WRITER}; {above}"), "");
        assert_told(&format!("GRANT ALTER ON DATABASE lake.shop TO jack; {above}"), "can end");
    }
    let above = "ALTER DATABASE lake.shop SET ('rule.append-only' = 'on')";
    assert_told(&format!("{above}; {WRITER}; {set}"), "");
    assert_told(&format!("{above}; {set}; {WRITER}"), "");
}

#[test]
fn a_rule_that_lacks_a_further_step_warns() {
    let bind = "CREATE COMMIT RULE low ON DATABASE lake.shop \
                CHECK (new_rows == null || new_rows.records < 9)";
    assert_told(bind, "rule.row-statistics");
    assert_told(&format!("ALTER CATALOG lake SET ('rule.row-statistics' = 'on'); {bind}"), "");
    let off = "ALTER TABLE lake.shop.orders SET ('rule.columns' = 'off')";
    let keep = "ALTER CATALOG lake SET ('rule.columns' = 'keep')";
    assert_told(&format!("{off}; {keep}"), "shop.orders has a weaker value");
    let off = off.replace("TABLE lake.shop.orders", "DATABASE lake.shop");
    assert_told(&format!("{off}; {keep}"), "shop has a weaker value");
    for place in ["TABLE `lake@dev`.shop.orders", "DATABASE `lake@dev`.shop"] {
        let set = format!("ALTER {place} SET ('rule.columns' = 'keep')");
        assert_told(&format!("CREATE BRANCH dev ON CATALOG lake; {set}"), "no effect on a branch");
    }
}
