#![allow(clippy::unwrap_used)]
use super::*;
use crate::import::listing::Entry;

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
        ("db,t,@\ndb,u\u{200b},@", "line 2: a cell begins or ends with U+200B"),
        ("db,t,@\ndb,ord\0ers,@", "line 2: a name or path has a NUL"),
        ("db.t,@\ndb.orders.,@", "line 2: a name ends with a full stop"),
        ("db,t,@\ndb.,orders,@", "line 2: a name ends with a full stop"),
        ("[{\"name\": \"db.t\", \"location\": \"@\"}]", "JSON"),
    ] {
        let error = format!("{:#}", listed(text, "").unwrap_err());
        assert!(error.contains(wanted), "{text}: {error}");
    }
}

/// Returns the entries of a list in which `&` stands for the document of another table.
fn names(text: &str) -> String {
    let found = listed(&text.replace('&', "s3://b/other/1.metadata.json"), "");
    let show = |((namespace, name), entry): ((String, String), Entry)| match entry {
        Entry::Table(_) => format!("{namespace}/{name}"),
        Entry::View(_) => format!("view {namespace}/{name}"),
        _ => format!("unusable {namespace}/{name}"),
    };
    match found {
        Ok(listing) => Vec::from_iter(listing.entries.into_iter().map(show)).join(" "),
        Err(error) => format!("error: {error:#}"),
    }
}

#[test]
fn titles_notes_and_quotes_change_no_name() {
    let wrong = [
        "#name,namespace,metadata_location\norders,shop,@",
        "# ours\n# name namespace metadata_location\n# of May\norders shop @",
        "#,name,namespace,location\n1,orders,shop,@",
        "# keyspace,table,metadata_file\nshop,orders,@",
        "# the name and location of each table\nshop,orders,@",
        "Each table and its location\nshop,orders,@",
        "`shop`.`orders` @",
        "\"shop\".\"orders\" @",
        "[shop].[orders],@",
        "\"\"\"shop\"\".\"\"orders\"\"\",@",
        "| db | name | location |\n|-|-|-|\n| `shop` | `orders` | `@` |",
        "shop,orders,@\nTotal,2,",
        "shop;orders;@\nChecked by;Ann;\nSum;;2",
        "table_schema,table_name,metadata_location\nshop,orders,@",
        "catalog_name table_namespace table_name metadata_location\n- -\nc shop orders @\n(1 row)",
        "shop orders @\n1 row in set (0.00 sec)\nTime: 0.5 ms",
        "Tables, production, May;;\ndb;name;location\nshop;orders;@",
        "Tables, production, May;;\nshop;orders;@",
        "Tables in s3://data/lake,,\ndb,name,location\nshop,orders,@",
        "Tables in s3://data/lake,,\nshop,orders,@",
        "Owner,Ann,May\ndb,name,location\nshop,orders,@",
        "\"Our\ntables\",,\ndb,name,\"metadata\nlocation\"\nshop,orders,@",
        "db,name,location,note\nshop,orders,@,\"one,\n\n# two, or, three\"",
        "note,db,name,location\n\"one\ntwo\",shop,orders,@",
        "db,name,location,note\nshop,orders,@,'til Monday",
        "db,name,note,location,more\nshop,orders,'til Monday,@,Ann's",
        "INSERT INTO iceberg_tables VALUES ('c','shop','orders','@',NULL);",
        "INSERT INTO t (table_name, table_namespace, metadata_location) VALUES ('orders','shop','@');",
    ];
    let wrong = wrong.map(|text| (text, names(text))).into_iter();
    assert_eq!(Vec::from_iter(wrong.filter(|(_, found)| found != "shop/orders")), []);
}

#[test]
fn each_row_of_a_dump_and_each_view_is_read() {
    let rows = "('c','shop','a','@',NULL,'TABLE'),\n('c','hr','b','&','%','VIEW'),\n('c','hr','n',NULL,NULL,NULL);";
    let dump = format!(
        "-- Host: a, b, c\nCREATE TABLE `iceberg_tables` (\n`a` text,\n);\n\
         INSERT INTO `properties` VALUES\n('c','shop','location','s3://b');\n\
         INSERT INTO `iceberg_tables` VALUES\n{rows}\nUNLOCK TABLES;"
    );
    for text in [dump, format!("INSERT INTO iceberg_tables VALUES {}", rows.replace('\n', ""))] {
        assert_eq!(names(&text), "view hr/b unusable hr/n shop/a", "{text}");
    }
    for kind in ["table_type\nhr,b,@,VIEW", "type,table_type\nhr,b,@,EXTERNAL,ICEBERG-VIEW"] {
        assert_eq!(names(&format!("db,name,location,{kind}")), "view hr/b");
    }
}

#[test]
fn a_name_that_can_hardly_be_meant_is_refused() {
    let wrong = [
        ("shop.orders = @", "'='"),
        ("shop.orders -> @", "'->'"),
        ("shop.orders: @", "'orders:'"),
        ("- shop.orders @", "'-'"),
        ("• shop.orders @", "'•'"),
        ("- shop.orders,@", "'- shop'"),
        ("// shop,orders,@", "'// shop'"),
        ("'shop,orders,@", "''shop'"),
        ("db|name|location\nshop|**orders**|@", "'**orders**'"),
        ("shop.`a.b` @", "a dot"),
        ("1,shop.orders,@", "add a header"),
        ("0,orders,@", "add a header"),
        ("shop,orders,VIEW,@", "add a header"),
        ("shop,orders,2024-05-01,@", "add a header"),
        ("shop,orders,%,@", "add a header"),
        ("1,shop,a,@\n2,shop,b,&", "add a header"),
        ("db,name,location\nshop,shop.orders,@", "repeats its namespace"),
        ("shop.a @ hr.b &", "a further table"),
        ("db,name,location,db,name,location\nshop,a,@,hr,b,&", "a further table"),
        ("# name,keyspace,json\norders,shop,@", "line 1 is an unknown header"),
        ("owner,name,location\nann,orders,@", "the header has no column namespace"),
        ("db,t,@,\"note\ndb,u,&,5\"", "line 1 has an open quote"),
        ("c,db,t,@\nc;db;u;&", "line 2"),
    ];
    let wrong = wrong.map(|(text, wanted)| (text, wanted, names(text))).into_iter();
    let wrong = wrong.filter(|(_, wanted, it)| !it.starts_with("error") || !it.contains(wanted));
    assert_eq!(Vec::from_iter(wrong), []);
}
