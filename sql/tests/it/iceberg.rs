//! Tests of the grammar that only tables of external catalogs have.

use quorate_sql::{CatalogStatement, catalog_statement, catalog_statement_in};

#[test]
fn the_catalog_of_a_table_decides_on_the_grammar() {
    for (current, table, is_iceberg) in [
        ("default_catalog", "t", false),
        ("default_catalog", "lake.d.t", true),
        ("lake", "d.t", true),
        ("lake", "Default_Catalog.d.t", false),
    ] {
        for text in [
            format!("CREATE TABLE {table} (a TIME)"),
            format!("CREATE TABLE {table} (a INT) ORDER BY (a DESC)"),
            format!("CREATE TABLE {table} ({} INT)", "a".repeat(65)),
            format!("ALTER TABLE {table} ADD COLUMN a ARRAY<INT NOT NULL>"),
        ] {
            assert_eq!(catalog_statement_in(current, &text).is_ok(), is_iceberg, "{text}");
            assert!(catalog_statement(&text).is_err(), "{text}");
        }
    }
}

#[test]
fn a_printed_table_parses_to_the_same_statement() {
    let text = "CREATE TABLE t (a FIXED(4) NOT NULL DEFAULT '00000000' INITIAL NULL, \
                'b\\r\\n' GEOGRAPHY('srid:4326, karney'), m MAP<UUID, ARRAY<TIMESTAMPTZ NOT NULL>>, \
                s STRUCT<`select` STRING NOT NULL DEFAULT 'x' COMMENT 'it''s', t TIME> NOT NULL) \
                PRIMARY KEY (a, s.select) PARTITION BY (bucket(a, 4) AS `by`, s.t) \
                ORDER BY (truncate(s.select, 2) DESC, a NULLS LAST)";
    let statement = catalog_statement_in("lake", text).unwrap();
    assert!(matches!(statement, CatalogStatement::CreateIcebergTable(_)));
    let printed = statement.to_string();
    let end = "\nPRIMARY KEY(`a`, `s.select`)\nPARTITION BY (bucket(a, 4) AS `by`, `s.t`)\n\
               ORDER BY (truncate(`s.select`, 2) DESC NULLS LAST, a ASC NULLS LAST)";
    assert!(printed.ends_with(end) && !printed.contains('\r'), "{printed}");
    assert_eq!(catalog_statement_in("lake", &printed).unwrap(), statement);
}
