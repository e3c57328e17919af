//! Tests of maintenance, with a worker that only sends statements.

use quorate_guest::{Body, Value};
use serde_json::json;

use super::client::{Client, LAKE, ORDERS, TABLES, cell_texts};

mod ages;
mod branches;
mod compactions;
mod execute;
mod expiry;
mod holds;
mod leaps;
mod leases;
mod parts;
mod safety;
mod switches;

const SECOND: u64 = 1_000_000;
const HOUR: u64 = 3600 * SECOND;
const DAY: u64 = 24 * HOUR;
const ON: &str = "ALTER CATALOG lake SET ('maintenance' = 'on')";

/// Returns a client with the table `lake.shop.orders`, and with maintenance on.
fn maintained() -> Client {
    let mut client = Client::with_table();
    client.sql(ON);
    client
}

/// The helpers of these tests.
trait Maintained {
    /// Runs a statement and the due jobs. Returns its first row, if any.
    fn sql(&mut self, statement: &str) -> Vec<String>;
    /// Returns some columns of the rows of a relation in `quorate`, each row as one text.
    fn shown(&self, relation: &str, columns: &[usize]) -> Vec<String>;
    /// Returns `TASK n LEASE k` for a due task of this kind.
    fn claim(&mut self, kind: &str) -> Option<String>;
    /// Ends an attempt. `more` are further properties, each after a comma.
    fn finish(&mut self, lease: &str, state: &str, more: &str);
    /// Does all tasks that are due, without an effect on files. Returns their kinds.
    fn work(&mut self) -> Vec<&'static str>;
    /// Commits a snapshot to `orders`, with these fields in its summary.
    fn commit(&mut self, summary: serde_json::Value);
    /// Returns the ids of the snapshots of `orders`.
    fn snapshots(&mut self) -> Vec<i64>;
}

impl Maintained for Client {
    fn sql(&mut self, statement: &str) -> Vec<String> {
        let reply = self.harness.text(statement).unwrap_or_else(|why| panic!("{statement}: {why}"));
        self.harness.run_jobs().unwrap();
        match reply.body {
            Body::Rows(rows) => rows.rows.first().map(|row| cell_texts(row)).unwrap_or_default(),
            _ => Vec::new(),
        }
    }

    fn shown(&self, relation: &str, columns: &[usize]) -> Vec<String> {
        let rows = self.harness.rows(&format!("quorate.{relation}"), &[]).unwrap();
        let cells =
            |row: &Vec<Value>| columns.iter().map(|at| row[*at].clone()).collect::<Vec<_>>();
        rows.iter().map(|row| cell_texts(&cells(row)).join(" ")).collect()
    }

    fn claim(&mut self, kind: &str) -> Option<String> {
        let row = self.sql(&format!("CLAIM TASK PROPERTIES ('worker' = 'w', 'kinds' = '{kind}')"));
        Some(format!("TASK {} LEASE {}", row.first()?, row[1]))
    }

    fn finish(&mut self, lease: &str, state: &str, more: &str) {
        self.sql(&format!("FINISH {lease} PROPERTIES ('state' = '{state}'{more})"));
    }

    fn work(&mut self) -> Vec<&'static str> {
        let mut done = Vec::new();
        for kind in ["expire", "merge", "clean"] {
            while let Some(lease) = self.claim(kind) {
                match kind {
                    "expire" => drop(self.sql(&format!("RUN {lease}"))),
                    _ => self.finish(&lease, "done", ""),
                }
                done.push(kind);
                assert!(done.len() < 1000, "{kind} does not end");
            }
        }
        done
    }

    fn commit(&mut self, mut summary: serde_json::Value) {
        let table = self.get(ORDERS).body["metadata"].take();
        let id = table["last-sequence-number"].as_i64().unwrap() + 1;
        summary.as_object_mut().unwrap().entry("operation").or_insert("append".into());
        let snapshot = json!({ "snapshot-id": id, "parent-snapshot-id": (id > 1).then_some(id - 1),
            "sequence-number": id, "timestamp-ms": self.harness.time_us / 1000,
            "manifest-list": format!("{LAKE}/{id}.avro"), "summary": summary });
        let updates = json!([{ "action": "add-snapshot", "snapshot": snapshot },
            { "action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": id }]);
        self.done("POST", &format!("{TABLES}/orders"), &json!({ "updates": updates }));
    }

    fn snapshots(&mut self) -> Vec<i64> {
        let all = self.get(ORDERS).body["metadata"]["snapshots"].take();
        all.as_array().unwrap().iter().map(|one| one["snapshot-id"].as_i64().unwrap()).collect()
    }
}

/// Returns the summary of an append after which a table has this many small files.
fn files(count: u64) -> serde_json::Value {
    json!({ "total-data-files": count.to_string(), "total-files-size": (count * 10).to_string(),
        "total-delete-files": "0" })
}

/// Checks that no task will ever be due, and that a worker that asks writes nothing.
fn assert_idle(client: &mut Client) {
    client.pass(1000 * DAY);
    let lsn = client.harness.lsn;
    assert_eq!(client.work(), [""; 0]);
    assert_eq!((client.harness.lsn, client.harness.store.jobs().count()), (lsn, 0));
    client.check();
}
