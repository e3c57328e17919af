//! Writers: clients that create, change, rename, drop and recover Iceberg tables, over HTTP and
//! through changing frontends. While a writer does not know the outcome of a change, it repeats the
//! request with the same `Idempotency-Key`. Sometimes it gives up.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quorate::documents::{DocumentStore, Location};
use quorate::types::Lsn;
use quorate::wasm::Request;
use quorate_wire::{
    Body, BodyPart, Codec, Failure, Header, HttpRequest, Reply, Value as Cell, unpack_rows,
};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::clients::{PATIENCE, QUERY_TIMEOUT_S, ReachableFrontends};
use super::context::Context;
use super::crowd::{Crowd, Role};
use super::frontend::{Connection, Running};
use super::history::History;
use super::maintenance::LONGEST_WRITE_MS;
use super::native::CATALOG;
use super::oracle::Oracle;
use super::tables::{Listed, Listing};
use super::world::World;

/// Number of tables, which all writers share.
pub(super) const TABLES: u64 = 4;
/// Pause between two commits of a writer, in milliseconds.
const THINK_MS: RangeInclusive<u64> = 10..=500;
/// Pause before a request is repeated, in milliseconds.
const REPEAT_MS: RangeInclusive<u64> = 10..=1_000;
/// Number of attempts after which a writer gives up.
const ATTEMPTS: RangeInclusive<u64> = 1..=8;
/// The operations of snapshots in seeds where they have files. Most of them free files.
const OPERATIONS: [&str; 5] = ["append", "append", "overwrite", "overwrite", "delete"];
/// Number of columns of `quorate.warehouse_tables`.
const LISTED_COLUMNS: usize = 6;

/// The statement that creates the warehouse.
pub(super) const CREATE: &str = "CREATE EXTERNAL CATALOG IF NOT EXISTS lake PROPERTIES \
                      ('type' = 'iceberg', 'iceberg.catalog.warehouse' = 's3://bucket/lake')";
const NAMESPACES: &str = "/v1/lake/namespaces";
const ALL_TABLES: &str = "/v1/lake/namespaces/shop/tables";
const RENAME: &str = "/v1/lake/tables/rename";
const TRANSACTION: &str = "/v1/lake/transactions/commit";
/// The content of manifest lists in the other seeds: an Avro file without records.
pub(super) const MANIFEST_LIST: &[u8] = b"Obj\x01\x02\x16avro.schema\
    \x50{\"type\":\"record\",\"name\":\"m\",\"fields\":[]}\x00a mark of 16 byt";

/// A commit that appends a snapshot. No two commits of a run have the same snapshot id.
#[derive(Debug)]
pub(super) struct Commit {
    pub snapshot: i64,
    pub outcome: Outcome,
}

/// The outcome of a change, as far as its writer knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The change was made.
    Done,
    /// The change was not made and will not be.
    Refused,
    /// The change may have been made.
    Unknown,
}

/// A client of the Iceberg catalog. In seeds with maintenance, the curator, the engine and the
/// workers are such clients, too.
#[derive(Clone)]
pub(super) struct Writer {
    pub context: Arc<Context>,
    pub reachable: ReachableFrontends,
    pub history: Arc<Mutex<History>>,
    /// Set when the writer must end.
    pub stop: Arc<AtomicBool>,
    pub oracle: Arc<Mutex<Oracle>>,
    /// True if the catalog has maintenance and history.
    pub has_maintenance: bool,
    /// True if the tables are those of `branches.rs`.
    pub has_branches: bool,
    /// The crowd of the seed, whether or not this client belongs to it.
    pub crowd: Option<Crowd>,
    pub role: Role,
}

impl Writer {
    /// Changes random tables until `stop` is set.
    pub async fn run(self) {
        let dice = &self.context.dice;
        while !self.is_stopped() {
            sleep(Duration::from_millis(dice.within(&THINK_MS))).await;
            let number = dice.below(TABLES);
            let other = name((number + dice.within(&(1..=TABLES - 1))) % TABLES);
            let one = name(number);
            let operation = if self.has_files() { *dice.pick(&OPERATIONS) } else { "append" };
            match dice.below(20) {
                0..=8 => _ = self.commit(&[one], operation).await,
                9..=12 => _ = self.commit(&[one, other], operation).await,
                13 => self.rename(&one, &other).await,
                14..=15 => self.drop_table(&one).await,
                16..=17 => self.recover(&one).await,
                _ => self.look().await,
            }
        }
    }

    pub fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    /// Returns whether snapshots have manifests and data files.
    fn has_files(&self) -> bool {
        self.has_maintenance || self.crowd.is_some()
    }

    /// Returns whether a request that began at this time takes longer than the catalog allows for.
    pub fn is_overdue(&self, began_ms: u64) -> bool {
        self.has_maintenance && self.context.now_ms() > began_ms + LONGEST_WRITE_MS
    }

    /// Returns the name of a random table.
    pub fn any_name(&self) -> String {
        name(self.context.dice.below(TABLES))
    }

    /// Adds a snapshot to each of these tables: to all or to none. Creates a table instead if it is
    /// missing, except for a merge.
    pub async fn commit(&self, names: &[String], operation: &str) -> Outcome {
        let (mut changes, mut snapshots) = (Vec::new(), Vec::new());
        for name in names {
            let table = match self.send("GET", &path(name), None, "").await {
                Some((200, table)) => table,
                Some((404, _)) if operation != "replace" => {
                    self.create(name).await;
                    return Outcome::Refused;
                }
                _ => return Outcome::Refused,
            };
            let snapshot = i64::try_from(self.context.moment() + 1).expect("the number is small");
            let mut change = append(&table["metadata"], snapshot, self.context.wall_ms());
            // Engines write these files themselves, before the commit.
            if self.has_files() {
                self.write_files(&mut change, &table["metadata"], operation).await;
            } else {
                let list = Location::parse(&manifest_list(snapshot)).expect("the URL is valid");
                drop(self.context.documents.create(&list, Bytes::from_static(MANIFEST_LIST)));
            }
            change["identifier"] = json!({ "namespace": ["shop"], "name": name });
            changes.push(change);
            snapshots.push(snapshot);
        }
        let outcome = match &changes[..] {
            [change] => self.change("POST", &path(&names[0]), change).await,
            _ => {
                let body = json!({ "table-changes": changes });
                let outcome = self.change("POST", TRANSACTION, &body).await;
                self.count(outcome, "transactions with two tables acknowledged");
                outcome
            }
        };
        // The log must lack a commit that breaks a rule, whatever its writer was told.
        let is_wrong = changes.iter().any(|change| self.breach(change).is_some());
        let outcome = if is_wrong { Outcome::Refused } else { outcome };
        for snapshot in snapshots {
            self.history.lock().commits.push(Commit { snapshot, outcome });
            if outcome == Outcome::Refused {
                self.oracle.lock().model.tables.moments.written.decide(snapshot);
            }
        }
        outcome
    }

    async fn rename(&self, from: &str, to: &str) {
        let table = |name| json!({ "namespace": ["shop"], "name": name });
        let body = json!({ "source": table(from), "destination": table(to) });
        let outcome = self.change("POST", RENAME, &body).await;
        self.count(outcome, "tables renamed");
    }

    /// Drops a table, half of the time together with its files.
    async fn drop_table(&self, name: &str) {
        let purge = self.context.dice.chance(500_000);
        let path = format!("{}?purgeRequested={purge}", path(name));
        let outcome = self.change("DELETE", &path, &Value::Null).await;
        self.count(outcome, "tables dropped");
    }

    /// Recovers the table that was dropped last under this name. Fails if there is none, or if the
    /// name is taken.
    async fn recover(&self, name: &str) {
        let Some(connection) = self.connect().await else { return };
        let recover = Request::Text(format!("RECOVER TABLE lake.shop.{name}"));
        if let Ok(Some((Ok(_), _))) = timeout(PATIENCE, connection.ask(recover)).await {
            self.context.count("tables recovered");
        }
    }

    /// Reads the list of all tables from a random frontend.
    async fn look(&self) {
        let Some(connection) = self.connect().await else { return };
        if let Some(seen) = list(&connection).await {
            self.history.lock().listings.push(seen);
        }
    }

    fn count(&self, outcome: Outcome, event: &'static str) {
        if outcome == Outcome::Done {
            self.context.count(event);
        }
    }

    /// Creates a table, and its warehouse and namespace if they are missing.
    async fn create(&self, name: &str) {
        if let Some(connection) = self.connect().await {
            let create = connection.ask(Request::Text(CREATE.to_owned()));
            // The answer does not matter: another writer may have created the warehouse.
            let _ = timeout(PATIENCE, create).await;
        }
        if !self.set_checks().await {
            return;
        }
        self.change("POST", NAMESPACES, &json!({ "namespace": ["shop"] })).await;
        let column = json!({ "id": 1, "name": "id", "type": "long", "required": true });
        let schema = json!({ "type": "struct", "fields": [column] });
        let mut table = json!({ "name": name, "schema": schema });
        if let Some(crowd) = self.crowd {
            table["properties"] = crowd.properties();
        }
        self.change("POST", ALL_TABLES, &table).await;
    }

    /// Sends a change until its outcome is known, or until the writer gives up or must end.
    pub async fn change(&self, method: &str, path: &str, body: &Value) -> Outcome {
        let dice = &self.context.dice;
        let digits = format!("{:016x}{:016x}", dice.next(), dice.next());
        let parts = [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]];
        let (key, text) = (parts.join("-"), body.to_string());
        let key = (self.role != Role::Keyless).then_some(key.as_str());
        let (mut outcome, began_ms) = (Outcome::Refused, self.context.now_ms());
        let mut has_succeeded = false;
        for _ in 0..dice.within(&ATTEMPTS) {
            match self.send(method, path, key, &text).await {
                Some((200 | 204, _)) if self.loses_answer(body) => {
                    (outcome, has_succeeded) = (Outcome::Unknown, true);
                }
                Some((200 | 204, _)) => {
                    if has_succeeded {
                        self.count_repetition();
                    }
                    return Outcome::Done;
                }
                // Without a key, a refusal says nothing about earlier attempts.
                Some((404 | 409, _)) if key.is_none() => return outcome,
                // The metadata file in the answer to an earlier attempt may be garbage by now.
                Some((404, _)) if self.is_overdue(began_ms) => return Outcome::Unknown,
                Some((404 | 409, _)) => return Outcome::Refused,
                // An earlier attempt may still pass, once the rule is gone.
                Some((403, answer)) if self.is_refusal_of_rule(&answer) => return outcome,
                Some((403, _)) if self.breach(body).is_some() => {
                    self.breach(body).into_iter().for_each(|event| self.context.count(event));
                    return outcome;
                }
                // This attempt has changed nothing, but an earlier one may still do so.
                Some((503, _)) => {}
                Some((500, answer)) if answer["error"]["type"] == "CommitStateUnknownException" => {
                    outcome = Outcome::Unknown;
                }
                None => outcome = Outcome::Unknown,
                Some(other) => {
                    self.context.violate(format!("{method} {path} was answered with {other:?}"));
                }
            }
            self.context.count("attempts to change tables that failed");
            if self.is_stopped() || self.is_overdue(began_ms) {
                break;
            }
            sleep(Duration::from_millis(dice.within(&REPEAT_MS))).await;
        }
        outcome
    }

    /// Sends a request through a random frontend. Works as [`send`].
    pub async fn send(
        &self,
        method: &str,
        path: &str,
        key: Option<&str>,
        body: &str,
    ) -> Option<(u16, Value)> {
        send(&self.connect().await?, method, path, key, body).await
    }

    /// Sends a request through a random frontend, with `is_latest` as a linearizable one. Returns
    /// `None` if no answer came.
    pub async fn ask(&self, request: Request, is_latest: bool) -> Option<Result<Reply, Failure>> {
        let connection = self.connect().await?;
        if is_latest {
            let level = Request::Text("SET read_consistency = 'linearizable'".to_owned());
            timeout(PATIENCE, connection.ask(level)).await.ok()??.0.ok()?;
        }
        Some(timeout(PATIENCE, connection.ask(request)).await.ok()??.0)
    }

    async fn connect(&self) -> Option<Connection> {
        let dice = &self.context.dice;
        let open: Vec<Running> = self.reachable.lock().iter().flatten().cloned().collect();
        if open.is_empty() {
            return None;
        }
        let connection = dice.pick(&open).connect()?;
        let limit = format!("SET query_timeout = {}", dice.within(&QUERY_TIMEOUT_S));
        timeout(PATIENCE, connection.ask(Request::Text(limit))).await.ok()?;
        Some(connection)
    }
}

/// Sends an HTTP request with an optional `Idempotency-Key`. Returns the status and the JSON of the
/// answer, or `None` if no answer came.
async fn send(
    connection: &Connection,
    method: &str,
    path: &str,
    key: Option<&str>,
    body: &str,
) -> Option<(u16, Value)> {
    let header = |name: &str, value: &str| Header { name: name.into(), value: value.into() };
    // Like Java's library, these engines load a table again before they delete files.
    let mut headers = vec![header("quorate-expiry", "partial")];
    headers.extend(key.map(|key| header("idempotency-key", key)));
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let request = HttpRequest {
        method: method.to_owned(),
        path: path.to_owned(),
        query: query.to_owned(),
        headers,
        body: body.as_bytes().to_vec(),
    };
    let request = Request::Http(request.pack());
    let (result, _) = timeout(PATIENCE, connection.ask(request)).await.ok()??;
    let Ok(Reply { body: Body::Http(answer), .. }) = result else { return None };
    let parts = answer.body.iter().filter_map(|part| match part {
        BodyPart::Bytes(bytes) => Some(&bytes[..]),
        BodyPart::Document(_) | BodyPart::Keys { .. } => None,
    });
    let content = parts.collect::<Vec<_>>().concat();
    Some((answer.status, serde_json::from_slice(&content).unwrap_or_default()))
}

/// Returns the tables that a frontend lists, and the LSN of its state. Returns `None` if no answer
/// came.
pub(super) async fn list(connection: &Connection) -> Option<(Lsn, Listing)> {
    let request = Request::Bytes(CATALOG.to_vec());
    let (result, lsn) = timeout(PATIENCE, connection.ask(request)).await.ok()??;
    let Ok(Reply { body: Body::Bytes(packed), .. }) = result else { return None };
    Some((Lsn(lsn), listed(&packed).into_iter().collect()))
}

/// Parses the answer to the request for all tables. While a large merge prepares a rename, the
/// table's metadata file has two rows.
pub(super) fn listed(packed: &[u8]) -> Vec<(String, Listed)> {
    let row = |row: Vec<Cell>| {
        let text = |at: usize| match &row[at] {
            Cell::Text(text) => text.clone(),
            other => panic!("the catalog lists {other:?} instead of a text"),
        };
        (text(5), Listed { name: text(1), state: text(3), folder: text(4) })
    };
    let rows = unpack_rows(packed, LISTED_COLUMNS).expect("the catalog sends rows");
    rows.into_iter().map(row).collect()
}

pub(super) fn name(number: u64) -> String {
    format!("t{number}")
}

pub(super) fn path(name: &str) -> String {
    format!("{ALL_TABLES}/{name}")
}

/// Returns the URL of the manifest list of a snapshot.
pub(super) fn manifest_list(snapshot: i64) -> String {
    format!("s3://bucket/lake/manifests/{snapshot}.avro")
}

/// Returns the request that appends a snapshot to a table with this metadata.
pub(super) fn append(metadata: &Value, snapshot: i64, now_ms: u64) -> Value {
    let parent = &metadata["refs"]["main"]["snapshot-id"];
    let number = metadata["last-sequence-number"].as_i64().unwrap_or_default() + 1;
    json!({
        "requirements": [
            { "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": parent },
        ],
        "updates": [
            {
                "action": "add-snapshot",
                "snapshot": {
                    "snapshot-id": snapshot,
                    "parent-snapshot-id": parent,
                    "sequence-number": number,
                    "timestamp-ms": now_ms,
                    "manifest-list": manifest_list(snapshot),
                    "summary": { "operation": "append" },
                    "schema-id": 0,
                },
            },
            {
                "action": "set-snapshot-ref",
                "ref-name": "main",
                "type": "branch",
                "snapshot-id": snapshot,
            },
        ],
    })
}

/// Loads all tables through one frontend.
async fn load_all(running: Running) -> Vec<Value> {
    let mut tables = Vec::new();
    let Some(connection) = running.connect() else { return tables };
    for number in 0..TABLES {
        let path = path(&name(number));
        if let Some((200, table)) = send(&connection, "GET", &path, None, "").await {
            tables.push(table);
        }
    }
    tables
}

impl World {
    /// Returns a client of the Iceberg catalog.
    pub(super) fn writer(&self) -> Writer {
        Writer {
            context: Arc::clone(&self.context),
            reachable: Arc::clone(&self.reachable),
            history: Arc::clone(&self.history),
            stop: Arc::clone(&self.stop_clients),
            oracle: Arc::clone(&self.oracle),
            has_maintenance: self.plan.has_maintenance,
            has_branches: self.plan.has_branches,
            crowd: self.plan.crowd,
            role: Role::Single,
        }
    }

    /// Checks that every member serves all tables as the log describes them.
    pub(super) fn check_tables(&mut self) {
        for at in self.members() {
            let Some(tables) = self.run_on(at, load_all) else {
                return self.context.violate(format!("host {at} ended after healing"));
            };
            if let Err(what) = self.oracle.lock().model.tables.check_served(&tables) {
                self.context.violate(format!("host {at} {what}"));
            }
        }
    }
}
