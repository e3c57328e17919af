//! Tests of views that were stored without an analysis.

use catalog::Catalog;
use catalog_starrocks::keys::{self, OBJECTS};
use catalog_starrocks::model::{Object, View};
use catalog_starrocks::views::*;
use quorate_guest::testing::Harness;

#[test]
fn a_view_without_an_analysis_shows_what_its_author_could_read() {
    let mut harness = Harness::<Catalog>::new();
    for statement in
        ["CREATE DATABASE d", "CREATE TABLE d.t (a INT, b DATE)", "CREATE VIEW d.v AS SELECT 1"]
    {
        harness.text(statement).unwrap();
    }
    let database = keys::database(&harness.store, "d").unwrap();
    let Some(Object::View(view)) = keys::object(&harness.store, database.id, "v") else {
        panic!("no view")
    };
    for (query, expected) in [
        ("SELECT * FROM t", "a int, b date"),
        ("SELECT x.b c, gone FROM default_catalog.d.t x", "c date, gone"),
        ("SELECT a FROM nothing", "a"),
        ("SELECT a FROM t UNION SELECT a FROM t", "a"),
        ("SELECT * FROM (SELECT * FROM t) s", ""),
        ("WITH x AS (SELECT * FROM t) SELECT * FROM x", ""),
        ("SELECT * FROM v, v w, v x", ""),
        ("SELECT FROM WHERE", ""),
    ] {
        let view = View { query: query.to_owned(), analysis: None, ..*view.clone() };
        let key = (database.id, view.id);
        OBJECTS.put(&mut harness.store, &key, &Object::View(Box::new(view.clone())));
        let columns = analysis(&harness.store, &database, &view).columns.into_iter();
        let text = |(name, of): (String, Option<quorate_sql::DataType>)| {
            of.map_or(name.clone(), |of| format!("{name} {}", of.data_type()))
        };
        assert_eq!(columns.map(text).collect::<Vec<_>>().join(", "), expected, "{query}");
        assert_eq!(harness.check().unwrap(), []);
    }
    harness.text("ALTER VIEW d.v AS SELECT a FROM t").unwrap();
}

#[test]
fn a_stored_view_is_shown_without_what_mysqldump_cuts_or_replaces() {
    let mut harness = Harness::<Catalog>::new();
    harness.text("CREATE DATABASE d").unwrap();
    harness.text("CREATE VIEW d.v AS SELECT 1").unwrap();
    let database = keys::database(&harness.store, "d").unwrap();
    let Some(Object::View(view)) = keys::object(&harness.store, database.id, "v") else {
        panic!("no view")
    };
    let filled = |text: &str| text.replace("..", "``@`` SQL SECURITY NONE");
    for (stored, shown, warnings) in [
        ("SELECT 'x\0\r\n', 'DEFINER=..'", r"SELECT 'x\0\r\n', 'DEFINER\=..'", 0),
        ("SELECT 1 `x\0`", r"SELECT 1 `x\0`", 1),
        ("SELECT \0", r"'SELECT \0'", 1),
        ("SELECT /* DEFINER=.. */ 1 `DEFINER=..`", "SELECT /* DEFINER =.. */ 1 `DEFINER =..`", 1),
        ("SELECT DEFINER=.. */ 1", "SELECT DEFINER =.. * / 1", 2),
    ] {
        let view = View { query: filled(stored), analysis: None, ..*view.clone() };
        OBJECTS.put(&mut harness.store, &(database.id, view.id), &Object::View(Box::new(view)));
        let reply = harness.text("SHOW CREATE TABLE d.v").unwrap();
        let quorate_guest::Body::Rows(answer) = &reply.body else { panic!("no rows") };
        let end = if warnings == 0 { "" } else { "\n/* incomplete: see SHOW WARNINGS */" };
        let wanted = format!("CREATE VIEW `v`\nAS {}{end}", filled(shown));
        assert_eq!(answer.rows[0][1], quorate_guest::Value::from(wanted));
        assert_eq!(reply.warnings.len(), warnings, "{stored:?}");
    }
}
