//! Tests of many writers, with an engine that writes real manifest lists.

use quorate_avro::Budget;
use quorate_avro::lists::{self, Entry, Writer};
use quorate_guest::HttpRequest;
use serde_json::{Value, json};

use super::client::{Client, ORDERS, TABLES, TRANSACTION, new_table, reference, request, set};

mod batches;
mod check;
mod conflicts;
mod foreign;
mod missing;
mod parents;
mod purged;
mod replace;
mod rows;
mod rules;
mod slow;
mod table_merges;
mod traps;
mod trips;

/// The table `orders` with its client.
struct Lake {
    client: Client,
    format: u8,
    /// The path of the table, in the lake or on a branch.
    path: String,
    folder: String,
    /// The number of appends that were prepared.
    count: i64,
}

/// An append whose files are not written yet.
#[derive(Clone)]
struct Draft {
    id: i64,
    parent: Option<i64>,
    branch: &'static str,
    snapshot: Value,
    /// The entries of its list, the new one first.
    entries: Vec<Entry>,
    /// Status, snapshot, sequence number, rows and first row id of its only file.
    file: [Option<i64>; 5],
}

fn long(value: i64) -> Vec<u8> {
    let (mut rest, mut out) = (((value << 1) ^ (value >> 63)).cast_unsigned(), Vec::new());
    while rest > 0x7f {
        out.push(rest.to_le_bytes()[0] | 0x80);
        rest >>= 7;
    }
    out.push(rest.to_le_bytes()[0]);
    out
}

fn text(bytes: &[u8]) -> Vec<u8> {
    [long(bytes.len().try_into().unwrap()), bytes.to_vec()].concat()
}

/// Returns an Avro file whose fields have these ids and meaningless names. A text stands for the
/// field 500, which comes last.
fn avro(ids: &[i64], records: &[(Vec<Option<i64>>, &str)]) -> Vec<u8> {
    let field =
        |id: &i64| json!({ "name": format!("f{id}"), "field-id": id, "type": ["long", "null"] });
    let mut fields: Vec<_> = ids.iter().map(field).collect();
    fields.push(json!({ "name": "last", "field-id": 500, "type": "string" }));
    let schema = json!({ "type": "record", "name": "r", "fields": fields }).to_string();
    let header = [long(1), text(b"avro.schema"), text(schema.as_bytes()), long(0), vec![9; 16]];
    let mut file = [b"Obj\x01".to_vec(), header.concat()].concat();
    for (numbers, path) in records {
        let number = |one: &Option<i64>| one.map_or(long(1), |one| [long(0), long(one)].concat());
        let record = [numbers.iter().flat_map(number).collect(), text(path.as_bytes())].concat();
        file.extend([long(1), text(&record), vec![9; 16]].concat());
    }
    file
}

impl Lake {
    fn new(format: u8, is_merging: bool) -> Self {
        let mut client = Client::new();
        client.done("POST", "/v1/lake/namespaces", &json!({ "namespace": ["shop"] }));
        let mut table = new_table("orders");
        table["properties"] = json!({ "format-version": format.to_string() });
        let folder = client.done("POST", TABLES, &table).text("/metadata/location").to_owned();
        if is_merging {
            client.done("POST", ORDERS, &set(json!({ "commit.merge-appends": "true" })));
        }
        Self { client, format, path: ORDERS.to_owned(), folder, count: 0 }
    }

    /// Returns a table with merging and two snapshots, and an append that has missed the second.
    fn with_stale(format: u8) -> (Self, Draft) {
        let mut lake = Self::new(format, true);
        lake.append(1);
        let stale = lake.draft(4);
        lake.append(2);
        (lake, stale)
    }

    fn metadata(&mut self) -> Value {
        self.client.get(&self.path).body["metadata"].take()
    }

    fn snapshots(&mut self) -> Vec<Value> {
        self.metadata()["snapshots"].as_array().cloned().unwrap_or_default()
    }

    fn entries(&self, snapshot: &Value) -> Vec<Entry> {
        let file = self.client.harness.documents.get(snapshot["manifest-list"].as_str().unwrap());
        let mut found = Vec::new();
        let visit = |entry: &Entry| {
            found.push(entry.clone());
            Ok(())
        };
        lists::read(file.unwrap(), &mut Budget::small(1 << 30), visit).unwrap();
        found
    }

    /// Returns the rows in the list of each snapshot.
    fn rows(&mut self) -> Vec<u64> {
        let rows = |lake: &Self, one| lake.entries(one).iter().filter_map(Entry::live_rows).sum();
        self.snapshots().iter().map(|one| rows(self, one)).collect()
    }

    fn draft(&mut self, rows: i64) -> Draft {
        self.draft_on("main", rows)
    }

    /// Prepares an append to the table as it is now.
    fn draft_on(&mut self, branch: &'static str, rows: i64) -> Draft {
        self.count += 1;
        let (id, table) = (7_000_000_000_000_000_000 + self.count, self.metadata());
        let parent = table["refs"][branch]["snapshot-id"].as_i64();
        let mut all = table["snapshots"].as_array().into_iter().flatten();
        let head = all.find(|one| one["snapshot-id"].as_i64() == parent);
        let sequence = table["last-sequence-number"].as_i64().filter(|_| self.format > 1);
        let sequence = sequence.map(|last| last + 1);
        let first_row_id = table["next-row-id"].as_i64().filter(|_| self.format > 2);
        let mut entries = vec![Entry {
            path: format!("{}/metadata/{id}-m0.avro", self.folder),
            bytes: Some(500),
            spec: table["default-spec-id"].as_i64(),
            sequence,
            min_sequence: sequence,
            snapshot: Some(id),
            files: [1, 0, 0].map(Some),
            rows: [rows, 0, 0].map(Some),
            first_row_id,
            ..Entry::default()
        }];
        entries.extend(head.map(|head| self.entries(head)).unwrap_or_default());
        let total: u64 = entries.iter().filter_map(Entry::live_rows).sum();
        let snapshot = json!({
            "snapshot-id": id,
            "parent-snapshot-id": parent,
            "sequence-number": sequence.unwrap_or(0),
            "timestamp-ms": table["last-updated-ms"],
            "manifest-list": format!("{}/metadata/snap-{id}.avro", self.folder),
            "summary": {
                "operation": "append",
                "added-records": rows.to_string(),
                "deleted-records": "0",
                "total-records": total.to_string(),
            },
            "schema-id": table["current-schema-id"],
            "first-row-id": first_row_id,
            "added-rows": first_row_id.map(|_| rows),
        });
        let file = [Some(1), None, None, Some(rows), None];
        Draft { id, parent, branch, snapshot, entries, file }
    }

    /// Writes the files of an append, and returns its commit.
    fn write(&mut self, draft: &Draft) -> Value {
        let mut writer = Writer::new(self.format, [3; 16]);
        draft.entries.iter().for_each(|entry| writer.add(entry).unwrap());
        let documents = &mut self.client.harness.documents;
        documents.put(draft.list(), writer.list(&[]).unwrap());
        if let Some(own) = draft.entries.iter().find(|entry| entry.snapshot == Some(draft.id)) {
            documents.put(&own.path, avro(&[0, 1, 3, 103, 142], &[(draft.file.to_vec(), "")]));
        }
        draft.commit()
    }

    fn request(&mut self, draft: &Draft) -> HttpRequest {
        let commit = self.write(draft);
        request("POST", &self.path, &commit, &[])
    }

    fn send(&mut self, draft: &Draft) -> u16 {
        let request = self.request(draft);
        self.client.send(&request).status
    }

    fn append(&mut self, rows: i64) {
        let draft = self.draft(rows);
        assert_eq!(self.send(&draft), 200);
    }

    /// Sends an append that must fail and change nothing.
    fn refused(&mut self, draft: &Draft) -> (u16, String, String) {
        let commit = self.write(draft);
        self.client.refused("POST", &self.path, &commit)
    }

    fn together(&mut self, requests: &[HttpRequest]) -> Vec<u16> {
        self.client.harness.http_together(requests).iter().map(|answer| answer.status).collect()
    }

    /// Returns the advice, and the counts of conflicts, merged and unchecked appends.
    fn health(&self) -> (String, [i64; 3]) {
        use quorate_guest::Value::{Int, Text};
        match &self.client.harness.rows("quorate.table_health", &[]).unwrap()[0][9..13] {
            [Text(advice), Int(a), Int(b), Int(c)] => (advice.clone(), [*a, *b, *c]),
            [_, Int(a), Int(b), Int(c)] => (String::new(), [*a, *b, *c]),
            other => panic!("{other:?}"),
        }
    }

    /// Returns the number of metadata files.
    fn versions(&self) -> usize {
        let all = self.client.harness.documents.iter();
        all.filter(|(location, _)| location.ends_with(".metadata.json")).count()
    }
}

impl Draft {
    fn list(&self) -> &str {
        self.snapshot["manifest-list"].as_str().unwrap()
    }

    fn commit(&self) -> Value {
        let Self { id, parent, branch, snapshot, .. } = self;
        json!({
            "requirements": [
                { "type": "assert-ref-snapshot-id", "ref": branch, "snapshot-id": parent },
            ],
            "updates": [
                { "action": "add-snapshot", "snapshot": snapshot },
                reference("branch", branch, id),
            ],
        })
    }
}

/// Returns a transaction with commits to tables in `shop`.
fn transaction(commits: &[(&str, Value)]) -> HttpRequest {
    let change = |(name, commit): &(&str, Value)| {
        let mut change = commit.clone();
        change["identifier"] = json!({ "namespace": ["shop"], "name": name });
        change
    };
    let body = json!({ "table-changes": commits.iter().map(change).collect::<Vec<_>>() });
    request("POST", TRANSACTION, &body, &[])
}
