//! Tests that the answer of `SHOW CREATE` makes the same object, and nothing else.

use serde_json::{Value, json};

use super::{create_view, lake, metadata, post, rest, script, shop};
use crate::client::Client;

/// The parts of generated names and texts.
const PIECES: [&str; 36] = [
    "a",
    "Order",
    "select",
    "as",
    "like",
    "null",
    "range",
    "list",
    "index",
    "comment",
    "1",
    "0x1f",
    " ",
    "\u{a0}",
    ";",
    "`",
    "'",
    "\"",
    "\\",
    "\\! id",
    "\\.",
    "\\g",
    "#",
    "--",
    "-- ",
    "/*",
    "*/",
    "/*!",
    "/*M!",
    "\n",
    "\ndelimiter ",
    ".",
    "größe",
    "%",
    "\r\n",
    "\0",
];
/// Types, each with a default if it can have one, and a transform that fits.
const TYPES: [(&str, &str, &str); 21] = [
    ("boolean", "true", "identity"),
    ("int", "-7", "truncate[10]"),
    ("long", "9007199254740993", "bucket[16]"),
    ("float", "1.5", "void"),
    ("double", "-2.5e-9", "identity"),
    ("decimal(9, 2)", "\"14.20\"", "bucket[2]"),
    ("date", "\"2017-11-16\"", "month"),
    ("time", "\"22:31:08.123456\"", "identity"),
    ("timestamp", "\"2017-11-16T22:31:08\"", "hour"),
    ("timestamptz", "\"2017-11-16T22:31:08.123456+00:00\"", "day"),
    ("string", "\"it's; \\\\\"", "truncate[3]"),
    ("uuid", "\"f79c3e09-677c-4bbd-a479-3f349cb785e7\"", "bucket[3]"),
    ("fixed[2]", "\"00ff\"", "identity"),
    ("binary", "\"000102\"", "identity"),
    // These need format version 3.
    ("timestamp_ns", "\"2017-11-16T22:31:08.123456789\"", "year"),
    ("timestamptz_ns", "\"2017-11-16T22:31:08.123456789+00:00\"", "day"),
    ("variant", "", ""),
    ("unknown", "", ""),
    ("geometry", "", ""),
    ("geometry(x'; SELECT 1;)", "", ""),
    ("geography(srid:4326, karney)", "", ""),
];
const OLD_TYPES: usize = 14;

/// Makes requests from a seed.
#[derive(Default)]
struct Generator {
    state: u64,
    version: usize,
    last_id: i64,
    /// The fields from which partitions and orders can be derived, each with a transform.
    sources: Vec<(i64, &'static str)>,
    /// The fields that can identify a row.
    keys: Vec<i64>,
}

impl Generator {
    fn new(seed: u64) -> Self {
        Self { state: seed, ..Self::default() }
    }

    fn below(&mut self, end: usize) -> usize {
        self.state = self
            .state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        (self.state >> 33) as usize % end
    }

    fn flag(&mut self) -> bool {
        self.below(2) == 0
    }

    /// Returns a text of the first `pieces` pieces.
    fn text_of(&mut self, pieces: usize) -> String {
        let times = if self.below(20) == 0 { 60 } else { 1 + self.below(4) };
        (0..times).map(|_| PIECES[self.below(pieces)]).collect()
    }

    fn text(&mut self) -> String {
        self.text_of(PIECES.len())
    }

    fn id(&mut self) -> i64 {
        self.last_id += 1;
        self.last_id
    }

    /// `in_row` is `None` inside a list or map, and else says if all fields around are required.
    fn fields(&mut self, depth: usize, in_row: Option<bool>) -> Vec<Value> {
        let field = |g: &mut Self, at: usize| {
            let (id, required) = (g.id(), g.flag());
            // Only the first name of all can be a plain keyword.
            let name = if id == 1 { g.text() } else { format!("{}~{id}~{at}", g.text()) };
            let (kind, default) = g.kind(depth, id, in_row.map(|all| all && required));
            let mut field = json!({"id": id, "name": name, "required": required && kind != "unknown", "type": kind});
            if g.flag() {
                field["doc"] = g.text().into();
            }
            for attribute in ["initial-default", "write-default"] {
                if g.version == 3 && !default.is_empty() && g.flag() {
                    field[attribute] = serde_json::from_str(default).unwrap();
                }
            }
            field
        };
        (0..=self.below(4)).map(|at| field(self, at)).collect()
    }

    fn kind(&mut self, depth: usize, id: i64, in_row: Option<bool>) -> (Value, &'static str) {
        let part = |g: &mut Self| (g.id(), g.kind(depth - 1, 0, None).0);
        let kind = match if depth == 0 { 3 } else { self.below(8) } {
            0 => json!({"type": "struct", "fields": self.fields(depth - 1, in_row)}),
            1 => {
                let (id, kind) = part(self);
                json!({"type": "list", "element-id": id, "element": kind, "element-required": self.flag()})
            }
            2 => {
                let (key, value) = (part(self), part(self));
                json!({"type": "map", "key-id": key.0, "key": key.1, "value-id": value.0,
                    "value": value.1, "value-required": self.flag()})
            }
            _ => {
                let end = if self.version == 3 { TYPES.len() } else { OLD_TYPES };
                let (kind, default, transform) = TYPES[self.below(end)];
                if in_row.is_some() && !transform.is_empty() {
                    self.sources.push((id, transform));
                    let is_key = in_row == Some(true) && !["float", "double"].contains(&kind);
                    self.keys.extend(is_key.then_some(id));
                }
                return (kind.into(), default);
            }
        };
        (kind, "")
    }

    fn table(&mut self) -> Value {
        self.version = 1 + self.below(3);
        let fields = self.fields(2, Some(true));
        let (mut partition, mut order) = (Vec::new(), Vec::new());
        for (id, transform) in self.sources.clone() {
            if self.flag() {
                let name = format!("{}~p{id}", self.text());
                partition.push(json!({"source-id": id, "name": name, "transform": transform}));
            }
            if self.flag() {
                let direction = ["asc", "desc"][self.below(2)];
                let nulls = ["nulls-first", "nulls-last"][self.below(2)];
                let transform = ["identity", transform][self.below(2)];
                order.push(json!({"source-id": id, "transform": transform, "direction": direction, "null-order": nulls}));
            }
        }
        let mut properties = json!({"format-version": self.version.to_string()});
        for _ in 0..self.below(4) {
            properties[self.text()] = self.text().into();
        }
        json!({"name": "t", "properties": properties, "partition-spec": {"fields": partition},
            "schema": {"type": "struct", "fields": fields, "identifier-field-ids": self.keys},
            "write-order": {"order-id": 1, "fields": order}})
    }
}

fn empty_shop() -> Client {
    let mut client = lake();
    client.run("CREATE DATABASE lake.shop");
    client.run("USE lake.shop");
    client
}

/// Returns the shown statement and the warnings, in one text.
fn shown(client: &mut Client, object: &str) -> (String, String) {
    let statement = format!("SHOW CREATE {object}");
    let warnings = client.run(&statement).warnings.into_iter().map(|warning| warning.message);
    let warnings = warnings.collect::<Vec<_>>().join("\n");
    (client.rows(&statement)[0][1].clone(), warnings)
}

/// Executes the shown statement of the table `t` in another cluster, and returns its client.
fn copied(client: &mut Client) -> Client {
    let (text, warnings) = shown(client, "TABLE t");
    assert_eq!(warnings, "", "{text}");
    let mut copy = empty_shop();
    copy.run(&script::only(&text));
    copy
}

#[test]
fn executing_the_shown_statement_makes_the_same_table() {
    for seed in 0..300 {
        let mut client = empty_shop();
        post(&mut client, "tables", &Generator::new(seed).table());
        let (old, new) = (metadata(&mut client, "t"), metadata(&mut copied(&mut client), "t"));
        for part in [
            "format-version",
            "location",
            "schemas",
            "partition-specs",
            "sort-orders",
            "properties",
        ] {
            assert_eq!(new[part], old[part], "seed {seed}: {}", client.create_table("t"));
        }
    }
}

#[test]
fn executing_the_shown_statement_makes_the_same_database_or_table_of_starrocks() {
    let (name, string) = (quorate_sql::quote_ident, quorate_sql::quote_string);
    for seed in 0..200 {
        let mut generator = Generator::new(seed);
        let [a, b, c] = ["", "~b", "~c"].map(|end| {
            name(&(generator.text_of(PIECES.len() - 2).chars().take(60).collect::<String>() + end))
        });
        let [key, value] = [(); 2].map(|()| string(&generator.text()));
        let table = format!(
            "CREATE TABLE t ({a} DATE COMMENT {value}, {b} STRUCT<{a} INT>, {c} INT AS 1 -- x;y\n + 1) \
             COMMENT {value} PARTITION BY date_trunc('day', {a}) DISTRIBUTED BY HASH ({a})"
        );
        let database = format!("CREATE DATABASE lake.e PROPERTIES ({key} = {value})");
        for (object, statement, current) in
            [("TABLE t", table, "default_catalog.d"), ("DATABASE e", database, "lake.shop")]
        {
            let [mut client, mut copy] = [(); 2].map(|()| empty_shop());
            for client in [&mut client, &mut copy] {
                client.run("CREATE DATABASE default_catalog.d");
                client.run(&format!("USE {current}"));
            }
            client.run(&statement);
            let (text, _) = shown(&mut client, object);
            copy.run(&script::only(&text));
            let words = |text: &str| -> Vec<String> {
                let tokens = quorate_sql::tokens(text).unwrap();
                tokens.iter().map(|token| token.text.to_owned()).collect()
            };
            assert_eq!(words(&shown(&mut copy, object).0), words(&text), "seed {seed}");
        }
    }
}

#[test]
fn the_query_of_a_view_never_becomes_further_statements() {
    let mut client = empty_shop();
    client.run("CREATE DATABASE default_catalog.d");
    let mut generator = Generator::new(1);
    for number in 0..600 {
        let [one, other] = [(); 2].map(|()| generator.text_of(PIECES.len() - 1));
        let query = format!("SELECT 1 {one}; DROP TABLE t {other}");
        create_view(&mut client, &format!("v{number}"), &query);
        script::only(&shown(&mut client, &format!("VIEW v{number}")).0);
        if client
            .harness
            .text(&format!("CREATE OR REPLACE VIEW default_catalog.d.v AS {query}"))
            .is_ok()
        {
            script::only(&shown(&mut client, "VIEW default_catalog.d.v").0);
        }
    }
    create_view(&mut client, "two", "SELECT 1; SELECT 2");
    let (text, warnings) = shown(&mut client, "VIEW two");
    assert!(text.contains("AS 'SELECT 1; SELECT 2'\n/* incomplete"), "{text}");
    assert!(warnings.contains("as a string") && warnings.contains("'spark'"), "{warnings}");
}

#[test]
fn only_who_may_load_a_view_sees_its_query() {
    let mut client = empty_shop();
    create_view(&mut client, "v", "SELECT 1");
    client.harness.accounts.add_user(100, "jack");
    client.run("GRANT DROP ON VIEW v TO USER jack");
    client.log_in(100, &[]);
    assert_eq!(client.code("SHOW CREATE VIEW v"), 5203);
    assert_eq!(client.code("SHOW CREATE TABLE v"), 5203);
}

#[test]
fn the_name_mapping_of_a_copy_has_the_numbers_of_the_copy() {
    let mut client = empty_shop();
    client.run(
        r#"CREATE TABLE t (a INT, b INT, s STRUCT<x INT>) PROPERTIES ('schema.name-mapping.default' =
        '[{"field-id":1,"names":["a"]},{"field-id":2,"names":["b"]},
        {"field-id":3,"names":["s"],"fields":[{"field-id":4,"names":["x"]}]}]')"#,
    );
    client.run("ALTER TABLE t DROP COLUMN a, RENAME COLUMN b TO c");
    assert_eq!(
        metadata(&mut copied(&mut client), "t")["properties"]["schema.name-mapping.default"],
        r#"[{"field-id":1,"names":["b","c"]},{"field-id":2,"names":["s"],"fields":[{"field-id":3,"names":["x"]}]}]"#
    );
}

#[test]
fn what_sql_cannot_say_is_left_out_with_a_warning() {
    let mut client = empty_shop();
    let field =
        |id: i32, name: &str| json!({"id": id, "name": name, "required": false, "type": "int"});
    let mut odd = field(3, "odd");
    odd["x; y"] = 1.into();
    let partition = json!({"source-id": 1, "name": "p", "transform": "z; DROP TABLE t; --"});
    let table = json!({"name": "t", "partition-spec": {"fields": [partition]}, "properties": {"file_format": "orc"},
        "schema": {"type": "struct", "fields": [field(1, "a"), field(2, "A"), odd]}});
    post(&mut client, "tables", &table);
    let (text, warnings) = shown(&mut client, "TABLE t");
    assert!(
        text.ends_with("/* incomplete: see SHOW WARNINGS */;") && !text.contains("DROP"),
        "{text}"
    );
    for part in ["'x; y' of 'odd'", "z; DROP", "'file_format'", "Duplicate column name 'A'"] {
        assert!(warnings.contains(part), "{part} in {warnings}");
    }
    assert_eq!(rest(&mut client, "POST", "/v1/lake/namespaces", r#"{"namespace":["a.b"]}"#).0, 200);
    assert!(shown(&mut client, "DATABASE `a.b`").1.contains("dot"));
}

#[test]
fn long_comments_are_whole_or_marked_and_wide_tables_are_whole() {
    let mut client = shop();
    let long = "x".repeat(300);
    client.run(&format!(
        "ALTER TABLE lake.shop.orders MODIFY COLUMN id COMMENT '{long}', COMMENT '{long}'"
    ));
    let (full, cut) = ("SHOW FULL COLUMNS FROM lake.shop.orders", format!("{}...", &long[..256]));
    assert_eq!((client.run(full).warnings.len(), &client.rows(full)[0][8]), (0, &long));
    assert_eq!(client.rows("SHOW TABLE STATUS FROM lake.shop")[0].last(), Some(&cut));
    assert_eq!(client.create_table("lake.shop.orders").matches(&long).count(), 2);

    let columns: Vec<_> =
        (0..2500).map(|at| format!("c{at} INT COMMENT '{}'", &long[..140])).collect();
    client.run(&format!("CREATE TABLE lake.shop.wide ({})", columns.join(", ")));
    let full = "SHOW FULL COLUMNS FROM lake.shop.wide";
    assert!(client.column(full, 8).iter().all(|comment| *comment == long[..140]));
    assert_eq!(client.create_table("lake.shop.wide").matches(&long[..140]).count(), 2500);
    let wide = [crate::client::equals(2, "wide")];
    let rows = crate::client::texts(
        &client.harness.rows("lake.information_schema.columns", &wide).unwrap(),
    );
    let found: Vec<_> = rows.iter().map(|row| format!("{} {}", row[3], row[4])).collect();
    assert_eq!(found, (0..2500).map(|at| format!("c{at} {}", at + 1)).collect::<Vec<_>>());
}
