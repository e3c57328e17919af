//! Tests of views that were stored without an analysis.

use quorate_guest::testing::Harness;

use super::*;
use crate::Catalog;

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
