//! The tables, rows and view of the sample. Only the dates differ between two runs.

use serde_json::{Value, json};

use super::columns::Cell::{Number, Text};
use super::columns::{Column, Kind, Row};
use super::{DATABASE, MARK};

const HOUR_MS: i64 = 3_600_000;
pub const DAY_MS: i64 = 24 * HOUR_MS;
/// The times of a day between which orders arrive.
const OPENING_MS: i64 = 7 * HOUR_MS;
pub const CLOSING_MS: i64 = 22 * HOUR_MS;
/// Number of days with orders.
pub const DAYS: i64 = 28;
const ORDERS_PER_DAY: i64 = 150;
const CUSTOMERS_PER_REGION: i64 = 40;
/// The column by which tables are partitioned, if they have it.
pub const REGION: &str = "region";
/// The id of the partition field.
pub const PARTITION_ID: i64 = 1000;
const REGIONS: [&str; 3] = ["americas", "asia", "europe"];
const FIRST_NAMES: [&str; 11] =
    ["Ada", "Bo", "Chloé", "Dev", "Emil", "Femi", "Gita", "Hana", "Ivo", "Jun", "Kim"];
const LAST_NAMES: [&str; 12] =
    ["Ali", "Berg", "Cruz", "Diaz", "Endo", "Fox", "Gill", "Holm", "Ito", "Jha", "Kaya", "Lee"];
/// Names, and prices in cents.
const PRODUCTS: [(&str, i64); 8] = [
    ("Espresso beans", 1450),
    ("Green tea", 690),
    ("Paper filters", 325),
    ("Mug", 1200),
    ("Teapot", 2990),
    ("Kettle", 4500),
    ("Scales", 2475),
    ("Grinder", 8900),
];

pub struct Table {
    pub name: &'static str,
    pub columns: &'static [Column],
    properties: &'static [(&'static str, &'static str)],
    /// Number of appends, one for each day.
    pub loads: i64,
    /// Returns the rows of a load, given its number and the beginning of its day in milliseconds.
    pub rows: fn(i64, i64) -> Vec<Row>,
}

pub const TABLES: [Table; 3] = [
    Table {
        name: "products",
        columns: &[("product_id", Kind::Long), ("name", Kind::Text), ("price", Kind::Money)],
        properties: &[("comment", "The goods of the shop")],
        loads: 1,
        rows: |_, _| (1..).zip(PRODUCTS).map(product).collect(),
    },
    Table {
        name: "customers",
        columns: &[("customer_id", Kind::Long), ("name", Kind::Text), (REGION, Kind::Text)],
        properties: &[
            ("comment", "Invented people. A commit rule keeps the columns"),
            ("rule.columns", "keep"),
        ],
        loads: 1,
        rows: |_, _| (0..3 * CUSTOMERS_PER_REGION).map(customer).collect(),
    },
    Table {
        name: "orders",
        columns: &[
            ("order_id", Kind::Long),
            ("customer_id", Kind::Long),
            ("product_id", Kind::Long),
            ("quantity", Kind::Long),
            ("amount", Kind::Money),
            ("status", Kind::Text),
            (REGION, Kind::Text),
            ("ordered_at", Kind::Timestamp),
        ],
        properties: &[
            ("comment", "Four weeks of orders. Each daily load has left small files"),
            // The history stays for a year, and the first compaction is left to the user.
            ("history.expire.max-snapshot-age-ms", "31536000000"),
            ("maintenance.min-small-files", "500"),
        ],
        loads: DAYS,
        rows: |day, day_ms| (0..ORDERS_PER_DAY).map(|at| order(day, day_ms, at)).collect(),
    },
];

impl Table {
    /// Returns the position of the column by which the table is partitioned.
    pub fn partition(&self) -> Option<usize> {
        self.columns.iter().position(|(name, _)| *name == REGION)
    }

    pub fn schema(&self) -> Value {
        schema(self.columns.iter().map(|(name, kind)| (*name, kind.in_iceberg())))
    }

    pub fn partition_fields(&self) -> Value {
        let field = |at: usize| {
            json!({
                "source-id": at + 1, "field-id": PARTITION_ID,
                "name": REGION, "transform": "identity",
            })
        };
        self.partition().map(field).into_iter().collect()
    }

    /// Returns the request that creates the table.
    pub fn definition(&self) -> Value {
        let common = [("format-version", "2"), (MARK, "true")];
        json!({
            "name": self.name,
            "schema": self.schema(),
            "partition-spec": {"spec-id": 0, "fields": self.partition_fields()},
            "properties": self.properties.iter().copied().chain(common).collect::<Value>(),
        })
    }
}

/// Returns the request that creates the view. The query names no catalog, because each engine has a
/// name of its own for it.
pub fn view(now_ms: i64) -> Value {
    let sql = "SELECT region, count(*) AS orders, CAST(sum(amount) AS DECIMAL(18, 2)) AS revenue\n\
               FROM shop.orders\nWHERE status = 'delivered'\nGROUP BY region";
    let query = |dialect| json!({"type": "sql", "dialect": dialect, "sql": sql});
    let queries = ["spark", "trino", "duckdb"].map(query);
    json!({
        "name": "revenue_by_region",
        "schema": schema([(REGION, "string"), ("orders", "long"), ("revenue", "decimal(18, 2)")]),
        "view-version": {
            "version-id": 1, "timestamp-ms": now_ms, "schema-id": 0, "summary": {},
            "default-namespace": [DATABASE], "representations": queries,
        },
        "properties": {"comment": "The revenue from delivered orders"},
    })
}

fn schema<'a>(columns: impl IntoIterator<Item = (&'a str, &'a str)>) -> Value {
    let field = |(id, (name, of))| json!({"id": id, "name": name, "type": of, "required": false});
    let fields: Value = (1..).zip(columns).map(field).collect();
    json!({"type": "struct", "schema-id": 0, "fields": fields})
}

fn product((id, (name, price)): (i64, (&str, i64))) -> Row {
    vec![Number(id), Text(name.to_owned()), Number(price)]
}

fn customer(index: i64) -> Row {
    let name = format!("{} {}", pick(&FIRST_NAMES, index), pick(&LAST_NAMES, index));
    vec![Number(index + 1), Text(name), Text(pick(&REGIONS, index).to_owned())]
}

fn order(day: i64, day_ms: i64, at: i64) -> Row {
    let index = day * ORDERS_PER_DAY + at;
    // The remainders of cubes by a prime look random.
    let dice = (index + 1000).pow(3) % 999_983;
    let customer = dice / 100 % CUSTOMERS_PER_REGION * 3 + index % 3;
    let (product, quantity) = (dice % PRODUCTS.len() as i64, dice % 3 + 1);
    let status = match index % 10 {
        3 => "returned",
        7 => "cancelled",
        _ => "delivered",
    };
    let gap_s = (CLOSING_MS - OPENING_MS) / ORDERS_PER_DAY / 1000;
    let time_ms = day_ms + OPENING_MS + (at * gap_s + dice % gap_s) * 1000;
    vec![
        Number(index + 1),
        Number(customer + 1),
        Number(product + 1),
        Number(quantity),
        Number(quantity * pick(&PRODUCTS, product).1),
        Text(status.to_owned()),
        Text(pick(&REGIONS, customer).to_owned()),
        Number(time_ms * 1000),
    ]
}

fn pick<T: Copy>(choices: &[T], index: i64) -> T {
    choices[index as usize % choices.len()]
}
