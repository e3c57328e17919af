//! Golden tests for the bytes of every command and of every action of `ALTER TABLE`.
//!
//! The module that is active at an entry applies its commands, so a new version never applies the
//! commands of an older one. But `CHECK MODULE` runs commands from the log with the new version, so
//! that version must be able to read them.

use quorate_guest::testing::assert_golden;
use quorate_sql::{CatalogStatement, catalog_statement};

use super::*;

fn database() -> Ref {
    Ref { id: 5, name: "d".into() }
}

fn target() -> Target {
    Target { database: database(), object: Ref { id: 6, name: "t".into() } }
}

#[test]
fn commands_are_logged_in_these_bytes() {
    let property = Property { key: "a".into(), value: "b".into() };
    let create = Command::CreateDatabase {
        name: "d".into(),
        if_not_exists: true,
        properties: vec![property.clone()],
    };
    assert_golden(&create, b"\x00\x01d\x01\x01\x01a\x01b");
    assert_golden(
        &Command::DropDatabase { database: database(), if_exists: false },
        b"\x01\x05\x01d\x00",
    );
    assert_golden(
        &Command::RenameDatabase { database: database(), to: "e".into() },
        b"\x02\x05\x01d\x01e",
    );
    assert_golden(
        &Command::SetDatabaseProperties { database: database(), properties: vec![property] },
        b"\x03\x05\x01d\x01\x01a\x01b",
    );
    let like = Command::CreateTableLike {
        database: database(),
        name: "u".into(),
        if_not_exists: false,
        source: target(),
    };
    assert_golden(&like, b"\x05\x05\x01d\x01u\x00\x05\x01d\x06\x01t");
    assert_golden(
        &Command::TruncateTable { target: target(), partitions: vec!["p".into()] },
        b"\x07\x05\x01d\x06\x01t\x01\x01p",
    );
    assert_golden(
        &Command::DropTable { target: target(), if_exists: true },
        b"\x08\x05\x01d\x06\x01t\x01",
    );
    assert_golden(
        &Command::AlterView { target: target(), columns: Vec::new(), query: "q".into() },
        b"\x0a\x05\x01d\x06\x01t\x00\x01q",
    );
    assert_golden(
        &Command::DropView { target: target(), if_exists: false },
        b"\x0b\x05\x01d\x06\x01t\x00",
    );
}

#[test]
fn a_new_table_is_logged_in_these_bytes() {
    let statement = "CREATE TABLE IF NOT EXISTS t (a INT NOT NULL, INDEX i (a)) ENGINE = olap PRIMARY \
                     KEY (a) COMMENT 'c' PARTITION BY RANGE(a) (PARTITION p VALUES LESS THAN (1)) \
                     DISTRIBUTED BY RANDOM ORDER BY (a) ROLLUP (r (a)) PROPERTIES ('k' = 'v')";
    let Ok(CatalogStatement::CreateTable(table)) = catalog_statement(statement) else {
        panic!("{statement}")
    };
    let bytes = [
        &b"\x04\x05\x01d\x00\x00\x01t\x00\x01"[..],
        b"\x01\x01a\x03\x00\x00\x00\x01\x00\x00\x00\x00\x00",
        b"\x01\x01i\x01\x01a\x00\x00\x00",
        b"\x01\x04olap\x00\x00",
        b"\x01\x00\x01\x01a\x01\x01c",
        b"\x01\x00\x01\x00\x01a\x01\x00\x01p\x00\x00\x01\x00\x01\x011\x00",
        b"\x01\x01\x00\x01\x01a",
        b"\x01\x01r\x01\x01a\x00\x00\x00",
        b"\x01\x01k\x01v",
    ];
    assert_golden(&Command::CreateTable { database: database(), table }, &bytes.concat());
}

#[test]
fn a_new_view_is_logged_in_these_bytes() {
    let statement = "CREATE OR REPLACE VIEW v (a) COMMENT 'c' AS SELECT 1";
    let Ok(CatalogStatement::CreateView(view)) = catalog_statement(statement) else {
        panic!("{statement}")
    };
    assert_golden(
        &Command::CreateView { database: database(), view },
        b"\x09\x05\x01d\x00\x00\x01v\x01\x00\x01\x01a\x00\x01\x01c\x08SELECT 1",
    );
}

#[test]
fn analysed_and_materialized_views_are_logged_in_these_bytes() {
    use quorate_sql::{MaterializedStatement, Refresh};
    let statement = "CREATE MATERIALIZED VIEW v PARTITION BY a DISTRIBUTED BY RANDOM ORDER BY (b) \
                     REFRESH DEFERRED ASYNC START ('s') EVERY (INTERVAL 2 DAY) AS TABLE t";
    let Ok(CatalogStatement::Materialized(parsed)) = catalog_statement(statement) else {
        panic!("{statement}")
    };
    let MaterializedStatement::Create { view, layout } = *parsed else { panic!("{statement}") };
    let (view, analysis) = (Box::new(view), Analysis::default);
    let created = b"\x05\x01d\x00\x00\x01v\x00\x00\x00\x00\x07TABLE t";
    assert_golden(
        &Command::DefineView { database: database(), view: view.clone(), analysis: analysis() },
        &[b"\x28", &created[..], b"\x00\x00\x00"].concat(),
    );
    let clauses =
        b"\x00\x01\x00\x01a\x01\x01\x00\x01\x01b\x01\x01\x01\x01\x01s\x01\x02\x01\x04\x00";
    assert_golden(
        &Command::CreateMaterialized { database: database(), view, layout, analysis: analysis() },
        &[b"\x2a", &created[..], clauses, b"\x00\x00\x00"].concat(),
    );
    let (columns, query) = (Vec::new(), "q".to_owned());
    assert_golden(
        &Command::RedefineView { target: target(), columns, query, analysis: analysis() },
        b"\x29\x05\x01d\x06\x01t\x00\x01q\x00\x00\x00",
    );
    for (action, bytes) in [
        (MaterializedAction::Rename("n".into()), &b"\x00\x01n"[..]),
        (MaterializedAction::SwapWith("n".into()), b"\x01\x01n"),
        (MaterializedAction::SetActive(true), b"\x02\x01"),
        (MaterializedAction::SetRefresh(Refresh::default()), b"\x03\x00\x00\x00\x00"),
        (MaterializedAction::SetProperties(Vec::new()), b"\x04\x00"),
    ] {
        let command = Command::AlterMaterialized { target: target(), action };
        assert_golden(&command, &[b"\x2b\x05\x01d\x06\x01t", bytes].concat());
    }
    assert_golden(
        &Command::DropMaterialized { target: target(), if_exists: true },
        b"\x2c\x05\x01d\x06\x01t\x01",
    );
    assert_golden(
        &Command::DropSynchronous { table: target(), name: "m".into(), if_exists: false },
        b"\x2d\x05\x01d\x06\x01t\x01m\x00",
    );
}

#[test]
fn actions_are_logged_in_these_bytes() {
    let column = b"\x01c\x03\x00\x00\x00\x00\x00\x00\x00\x00";
    let with_column = |tag: u8, tail: &[u8]| [&[tag], &column[..], tail].concat();
    for (action, bytes) in [
        ("ADD COLUMN c INT FIRST", with_column(0, b"\x01\x00")),
        ("ADD COLUMN (c INT)", [&b"\x01\x01"[..], column].concat()),
        ("DROP COLUMN c", b"\x02\x01c".to_vec()),
        ("MODIFY COLUMN c INT AFTER b", with_column(3, b"\x01\x01\x01b")),
        ("MODIFY COLUMN c COMMENT 'x'", b"\x04\x01c\x01x".to_vec()),
        (
            "MODIFY COLUMN c ADD FIELD a.[*].b INT FIRST",
            b"\x20\x01c\x02\x01\x01a\x00\x01b\x03\x01\x00".to_vec(),
        ),
        ("MODIFY COLUMN c DROP FIELD b", b"\x21\x01c\x00\x01b".to_vec()),
        ("RENAME ROLLUP r s", b"\x22\x01r\x01s".to_vec()),
        ("RENAME COLUMN c TO b", b"\x05\x01c\x01b".to_vec()),
        ("ORDER BY (c)", b"\x06\x01\x01c".to_vec()),
        ("RENAME u", b"\x07\x01u".to_vec()),
        ("SWAP WITH u", b"\x08\x01u".to_vec()),
        ("SET ('a' = 'b')", b"\x09\x01\x01a\x01b".to_vec()),
        ("COMMENT = 'x'", b"\x0a\x01x".to_vec()),
        ("DISTRIBUTED BY RANDOM BUCKETS 2", b"\x0b\x01\x01\x02".to_vec()),
        (
            "ADD TEMPORARY PARTITION p VALUES [(1), (MAXVALUE)) DISTRIBUTED BY RANDOM ('a' = 'b')",
            b"\x0c\x01\x00\x01p\x00\x01\x01\x00\x01\x011\x01\x01\x00\x01\x01\x00\x01\x01a\x01b"
                .to_vec(),
        ),
        (
            "ADD PARTITIONS START ('1') END ('3') EVERY (1)",
            b"\x0c\x00\x01\x00\x011\x00\x013\x01\x00\x00\x00".to_vec(),
        ),
        ("DROP PARTITION IF EXISTS p FORCE", b"\x0d\x00\x01\x01p\x01".to_vec()),
        ("RENAME PARTITION p q", b"\x0e\x01p\x01q".to_vec()),
        (
            "REPLACE PARTITION p WITH TEMPORARY PARTITION q PROPERTIES ('a' = 'b')",
            b"\x18\x00\x01\x01p\x01\x01q\x01\x01a\x01b".to_vec(),
        ),
        ("MODIFY PARTITION (*) SET ('a' = 'b')", b"\x18\x01\x00\x01\x01a\x01b".to_vec()),
        ("PARTITIONS (p) DISTRIBUTED BY RANDOM", b"\x18\x02\x01\x01p\x01\x00".to_vec()),
        ("DROP PARTITIONS (p) FORCE", b"\x18\x03\x00\x00\x00\x01\x01p\x01".to_vec()),
        (
            "DROP TEMPORARY PARTITIONS START ('1') END ('3') EVERY (1)",
            b"\x18\x03\x01\x00\x01\x00\x011\x00\x013\x01\x00\x00".to_vec(),
        ),
        (
            "DROP PARTITIONS WHERE c < now() - INTERVAL 2 DAY AND NOT (c IS NULL OR c IN (1))",
            [
                &b"\x18\x03\x00\x00\x02\x04\x02\x00\x00\x01c\x02\x02\x00\x01\x01\x02\x01\x04"[..],
                b"\x06\x05\x02\x03\x00\x01c\x00\x02\x00\x01c\x00\x01\x01\x011\x00",
            ]
            .concat(),
        ),
        ("DROP ALL TEMPORARY PARTITIONS", b"\x18\x04".to_vec()),
        (
            "PARTITION BY date_trunc(c) BETWEEN 'a' AND 'b'",
            b"\x18\x05\x03\x0adate_trunc\x01\x00\x01c\x01\x01a\x01b".to_vec(),
        ),
        ("ADD INDEX i (c)", b"\x0f\x01i\x01\x01c\x00\x00\x00".to_vec()),
        ("DROP INDEX i", b"\x10\x01i".to_vec()),
        ("ADD ROLLUP r (c)", b"\x11\x01r\x01\x01c\x00\x00\x00".to_vec()),
        ("DROP ROLLUP r", b"\x12\x01r".to_vec()),
        (
            "ADD PARTITION p VALUES IN ('x', NULL)",
            b"\x0c\x00\x00\x01p\x00\x02\x02\x01\x00\x01x\x01\x03\x00\x00\x00".to_vec(),
        ),
    ] {
        let statement = format!("ALTER TABLE t {action}");
        let Ok(CatalogStatement::AlterTable(alter)) = catalog_statement(&statement) else {
            panic!("{statement}")
        };
        let command = Command::AlterTable { target: target(), actions: alter.actions };
        assert_golden(&command, &[&b"\x06\x05\x01d\x06\x01t\x01"[..], &bytes].concat());
    }
}
