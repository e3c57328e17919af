#![allow(clippy::unwrap_used)]
use super::*;

const DOCUMENT: &str = "s3://b/1.metadata.json";

/// Reads a list in which `@` stands for the current document, and `%` for the previous one.
fn listed(text: &str, catalog: &str) -> anyhow::Result<Listing> {
    read(text.replace('@', DOCUMENT).replace('%', "s3://b/0.metadata.json").lines(), catalog)
}

#[test]
fn lists_of_people_and_of_sql_clients_give_the_same_table() {
    for text in [
        "shop.eu,orders,@",
        "# ours\n\n  shop.eu.orders    @  \nshop.eu.orders @",
        "Our tables;;\nMetadata Location;Table;Database\n;;\n\"@\"; \"orders\" ;shop.eu",
        "c|shop.eu|orders|@|%|TABLE",
        "c\tshop.eu\torders\t@\t\\N\tNULL",
        "'c','shop.eu','orders','@',NULL",
        "previous_metadata_location,metadata_location,table_name,table_namespace\n%,@,orders,shop.eu",
        " db | name | location\n----+---+---\n shop.eu | orders | @\n(1 row)",
        "+--+\n| db | name | location |\n+--+\n| shop.eu | orders | @ |\n+--+\n1 row in set",
        "┌─┐\n│ name │ location │\n│ shop.eu.orders │ @ │\n└─┘",
    ] {
        let wanted = (("shop.eu".into(), "orders".into()), Entry::Table(DOCUMENT.into()));
        assert_eq!(listed(text, "").unwrap().entries, [wanted].into(), "{text}");
    }
}

#[test]
fn one_catalog_of_an_export_is_read_with_its_views() {
    let text = "Title\na,db,t,%,,\nb,db,\"t,\"\"1\"\"\",@,%,VIEW\nb,db,u,NULL,,";
    let Listing { entries, ignored_lines, .. } = listed(text, "b").unwrap();
    let found: Vec<_> = entries.iter().map(|((_, name), entry)| (&**name, entry.clone())).collect();
    assert_eq!(
        found,
        [("t,\"1\"", Entry::View(DOCUMENT.into())), ("u", Entry::without_document())]
    );
    assert_eq!(ignored_lines, [1]);
    let aligned = listed("c  db  v  @      VIEW", "").unwrap().entries.into_values().next();
    assert_eq!(aligned, Some(Entry::View(DOCUMENT.into())));
    for catalog in ["", "c"] {
        assert!(listed(text, catalog).unwrap_err().to_string().ends_with("--warehouse: a, b"));
    }
}

#[test]
fn a_line_that_may_mean_a_table_is_never_guessed_or_passed_over() {
    for (text, wanted) in [
        ("", "no tables"),
        ("Tabelle;Datenbank;Datei\nt;db;@", "unknown header"),
        ("db,\u{1b}[32mt,@", "control character"),
        ("orders,@", "line 1: a namespace"),
        ("db,t,s3://b/t\ndb,u,@", "line 1 has no table"),
        ("db,t,@\ndb,u,s3://b/u", "line 2: column 3 has 's3://b/u'"),
        ("db,t,@\ndb;u;@", "line 2: a namespace"),
        ("db,t,@\ndb,t,%", "line 2: an earlier line"),
        ("db,t,@\ndb,\"u,@", "line 2 has an open quote"),
        ("c,db,t,@,%\nc,u,@,%", "line 2: a column is missing"),
        ("db,k\u{fffd}se,@", "UTF-8"),
        ("[{\"name\": \"db.t\", \"location\": \"@\"}]", "JSON"),
    ] {
        let error = format!("{:#}", listed(text, "").unwrap_err());
        assert!(error.contains(wanted), "{text}: {error}");
    }
}
