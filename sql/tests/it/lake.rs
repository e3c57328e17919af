//! Tests of the statements about moments and maintenance.

use quorate_sql::{
    CatalogStatement, catalog_statement, catalog_statement_in, host_statement, is_query,
};

/// Asserts that the host leaves `text` to the module, and that it is printed as `printed`.
fn assert_printed(text: &str, printed: &str) {
    assert!(host_statement(text).unwrap().is_none() && !is_query(text), "{text}");
    let statement = catalog_statement_in("lake", text).unwrap();
    assert_eq!(statement.to_string(), printed);
    assert_eq!(catalog_statement(printed).unwrap(), statement);
}

#[test]
fn statements_are_printed_as_they_are_parsed() {
    for text in [
        "CREATE TAG `t` ON CATALOG `lake`",
        "CREATE TAG IF NOT EXISTS `t` ON CATALOG `lake` AS OF '1:4711'",
        "DROP TAG `t` ON CATALOG `lake`",
        "DROP TAG IF EXISTS `t` ON CATALOG `lake`",
        "SHOW TAGS",
        "SHOW TAGS FROM `lake`",
        "ERASE TABLE `lake`.`shop`.`orders` FROM HISTORY",
        "RESTORE TABLE `orders` TO 'month_end'",
        "RESTORE DATABASE `lake`.`shop` TO '2026-12-01T00:00:00Z'",
        "EXPLAIN RESTORE CATALOG `lake` TO '1:4711'",
        "RESUME RESTORE 7",
        "CREATE COMMIT RULE `r` USING 'a@1' ON CATALOG `lake`",
        "CREATE COMMIT RULE IF NOT EXISTS `r` USING 'a@1' ON DATABASE `lake`.`shop` WARN",
        "CREATE COMMIT RULE `r` USING 'a@1' ON TABLE `t` PROPERTIES (\"a\" = \"b\")",
        "ALTER COMMIT RULE `r` USING 'a@2' PROPERTIES (\"a\" = \"\") REFUSE",
        "ALTER COMMIT RULE `r` WARN",
        "DROP COMMIT RULE IF EXISTS `r`",
        "SHOW COMMIT RULES",
        "SHOW COMMIT RULES FROM `lake`",
        "CHECK COMMIT RULE `rule.no-drop` ON CATALOG `lake`",
        "CHECK COMMIT RULE USING 'a@1' ON CATALOG `lake` PROPERTIES (\"a\" = \"b\")",
        "WAIT FOR TASK 7",
        "PAUSE MAINTENANCE",
        "RESUME MAINTENANCE",
        "CLAIM TASK PROPERTIES (\"worker\" = \"a\", \"lease\" = \"60s\")",
        "RENEW TASK 7 LEASE 2",
        "RUN TASK 7 LEASE 2",
        "FINISH TASK 7 LEASE 2 PROPERTIES (\"state\" = \"done\")",
    ] {
        assert_printed(text, text);
    }
}

#[test]
fn commit_rules_have_other_spellings_and_clear_errors() {
    assert_printed("check commit rule rule.naming", "CHECK COMMIT RULE `rule.naming`");
    let tried = "CHECK COMMIT RULE USING 'a@1' ON TABLE `v`";
    assert_printed("CHECK COMMIT RULE r USING 'a@1' ON VIEW v", tried);
    for (text, expected) in [
        ("ALTER COMMIT RULE r", "USING, PROPERTIES, WARN or REFUSE"),
        ("CREATE COMMIT RULE r ON CATALOG lake", "expected USING"),
        ("CREATE COMMIT RULE r USING 'a@1' ON lake", "CATALOG, DATABASE"),
        ("SHOW COMMIT RULE", "expected RULES"),
    ] {
        let error = catalog_statement(text).unwrap_err().to_string();
        assert!(error.contains(expected), "{text}: {error}");
    }
}

#[test]
fn arguments_have_a_position_or_a_name() {
    let both = "expire_snapshots(older_than => '2026-01-01', retain_last => 2)";
    for (call, printed) in [
        ("EXPIRE_SNAPSHOTS()", "expire_snapshots()"),
        ("expire_snapshots('2026-01-01', 2)", both),
        ("expire_snapshots(TIMESTAMP '2026-01-01', retain_last=>2)", both),
        ("expire_snapshots(\"retain_last\" = 2, OLDER_THAN = '2026-01-01')", both),
        ("expire_snapshots(current_timestamp)", "expire_snapshots(older_than => now())"),
        (
            "remove_orphan_files(now() - INTERVAL 2 HOUR, 's3://b/t')",
            "remove_orphan_files(older_than => now() - INTERVAL 7200 SECOND, \
             location => 's3://b/t')",
        ),
        (
            "rewrite_data_files('batch_size' = 9, rewrite_all = TRUE) WHERE a = 1",
            "rewrite_data_files(rewrite_all => true, batch_size => 9) WHERE `a` = 1",
        ),
    ] {
        let execute = |call| format!("ALTER TABLE `t` EXECUTE {call}");
        assert_printed(&execute(call), &execute(printed));
    }
}

#[test]
fn mistakes_say_what_is_expected() {
    for (text, errno, reason) in [
        ("ALTER TABLE t EXECUTE expire_snapshots", 1064, "expected '('"),
        ("ALTER TABLE t EXECUTE expire_snapshots(age => 1)", 1064, "older_than, retain_last"),
        ("ALTER TABLE t EXECUTE expire_snapshots('a', 1, 2)", 1064, "older_than, retain_last"),
        ("ALTER TABLE t EXECUTE expire_snapshots('a', older_than = 'b')", 1064, "given twice"),
        ("ALTER TABLE t EXECUTE expire_snapshots(retain_last = 1, 'a')", 1064, "a name and =>"),
        ("ALTER TABLE t EXECUTE expire_snapshots(retain_last = 0)", 1064, "must be 1 to"),
        ("ALTER TABLE t EXECUTE expire_snapshots(5)", 1064, "now() or a time"),
        ("ALTER TABLE t EXECUTE expire_snapshots() WHERE a = 1", 1064, "the end of"),
        ("ALTER TABLE t EXECUTE fast_forward('a', 'b')", 1235, "there are expire_snapshots"),
        ("RESTORE TABLE t", 1064, "expected TO"),
        ("RESTORE CATALOG lake TO month_end", 1064, "in quotes"),
        ("RESTORE SNAPSHOT s FROM r", 1235, "RESTORE is not supported"),
        ("CREATE TAG t", 1064, "expected ON"),
        ("ERASE TABLE t", 1064, "expected FROM"),
        ("RESUME", 1064, "MAINTENANCE or RESTORE"),
        ("RUN TASK 1", 1064, "expected LEASE"),
    ] {
        let error = catalog_statement(text).unwrap_err();
        assert!(error.errno() == errno && error.reason.contains(reason), "{text}: {error}");
    }
}

#[test]
fn a_table_named_restore_can_be_described() {
    for text in ["EXPLAIN restore", "EXPLAIN restore catalog", "EXPLAIN restore.table"] {
        assert!(matches!(catalog_statement(text), Ok(CatalogStatement::Describe(_))), "{text}");
    }
}

#[test]
fn grants_on_places_and_the_removal_of_properties_are_printed_as_they_are_parsed() {
    for text in [
        "GRANT READER ON CATALOG a, b TO ROLE 'r' WITH GRANT OPTION",
        "REVOKE WRITER ON DATABASE `a`.`d` FROM ROLE 'r'",
        "GRANT SELECT ON ALL TABLES IN ALL DATABASES IN CATALOG a TO ROLE 'r'",
        "GRANT ALL ON ALL MATERIALIZED VIEWS IN DATABASE `d` IN CATALOG a TO ROLE 'r'",
        "GRANT CREATE TABLE ON ALL DATABASES IN CATALOG a TO ROLE 'r'",
        "GRANT USAGE, CREATE BRANCH ON CATALOG a TO ROLE 'r'",
        "ALTER TABLE `d`.`t` UNSET TBLPROPERTIES IF EXISTS ('a.b', 'c')",
    ] {
        assert_printed(text, text);
    }
}
