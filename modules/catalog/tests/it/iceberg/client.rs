//! A client of Iceberg's REST protocol, with its own catalog.

use catalog::Catalog;
use catalog_format::metadata::plain;
use catalog_iceberg::front::http::failure;
use catalog_iceberg::state::command::{Action, Client as Sender, Command};
use quorate_guest::testing::Harness;
use quorate_guest::{
    BodyPart, Evaluation, Header, HttpAnswer, HttpRequest, Machine, Request, Writing,
};
use serde_json::{Value, json};

/// A command as the module logs it.
pub type Logged = <Catalog as Machine>::Command;

/// The folder of the warehouse.
pub const LAKE: &str = "s3://bucket/lake";
/// The path of the namespaces.
pub const NAMESPACES: &str = "/v1/lake/namespaces";
/// The number of the user `jack`.
pub const JACK: u64 = 100;
/// The path of the tables in the namespace `shop`.
pub const TABLES: &str = "/v1/lake/namespaces/shop/tables";
/// The path of the table that most tests use.
pub const ORDERS: &str = "/v1/lake/namespaces/shop/tables/orders";
/// The path that registers a table in `shop`.
pub const REGISTER: &str = "/v1/lake/namespaces/shop/register";
pub const DAY_US: u64 = 86_400_000_000;
/// The path for a commit to several tables.
pub const TRANSACTION: &str = "/v1/lake/transactions/commit";

/// A client with the warehouse `lake`.
pub struct Client {
    pub harness: Harness<Catalog>,
}

/// An answer with its body as JSON; null if it has none.
#[derive(Debug, Clone, PartialEq)]
pub struct Answer {
    pub status: u16,
    pub body: Value,
    pub headers: Vec<Header>,
}

impl Answer {
    /// Returns type and message of an error.
    pub fn error(&self) -> (u16, &str, &str) {
        let error = &self.body["error"];
        assert_eq!(error["code"], self.status, "{self:?}");
        let text = |field: &str| error[field].as_str().unwrap_or_else(|| panic!("{self:?}"));
        (self.status, text("type"), text("message"))
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|header| header.name == name).map(|header| &*header.value)
    }

    pub fn text(&self, pointer: &str) -> &str {
        self.body.pointer(pointer).and_then(Value::as_str).unwrap_or_else(|| panic!("{self:?}"))
    }
}

/// Creates a request. A body of null is none.
pub fn request(method: &str, path: &str, body: &Value, headers: &[(&str, &str)]) -> HttpRequest {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let header =
        |(name, value): &(&str, &str)| Header { name: (*name).into(), value: (*value).into() };
    HttpRequest {
        method: method.into(),
        path: path.into(),
        query: query.into(),
        headers: headers.iter().map(header).collect(),
        body: if body.is_null() { Vec::new() } else { body.to_string().into_bytes() },
    }
}

impl Client {
    /// Creates a client without a warehouse.
    pub fn empty() -> Self {
        let mut harness = Harness::new();
        harness.accounts.add_user(JACK, "jack");
        Self { harness }
    }

    /// Creates a client with the warehouse `lake` in [`LAKE`].
    pub fn new() -> Self {
        let mut client = Self::empty();
        client.create_warehouse("lake", LAKE, &[]);
        client
    }

    /// Creates a client with the namespace `shop` and the table `shop.orders`.
    pub fn with_table() -> Self {
        let mut client = Self::new();
        client.done("POST", "/v1/lake/namespaces", &json!({ "namespace": ["shop"] }));
        client.create("orders");
        client
    }

    pub fn create_warehouse(&mut self, name: &str, location: &str, properties: &[(&str, &str)]) {
        let property = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        let action = Action::CreateWarehouse {
            name: name.into(),
            location: location.into(),
            properties: properties.iter().map(property).collect(),
        };
        self.harness.documents.claim(location);
        self.harness.apply(&logged(action)).unwrap();
    }

    /// Creates a table with the columns `id` and `name` in the namespace `shop`.
    pub fn create(&mut self, name: &str) -> Answer {
        self.done("POST", "/v1/lake/namespaces/shop/tables", &new_table(name))
    }

    pub fn send(&mut self, request: &HttpRequest) -> Answer {
        let answer = self.harness.http(request);
        self.read(answer)
    }

    /// Reads an answer, with its documents. The host decompresses them.
    pub fn read(&self, mut answer: HttpAnswer) -> Answer {
        for part in &mut answer.body {
            if let BodyPart::Document(location) = part {
                let content = self.harness.documents.get(location).unwrap();
                *part = BodyPart::Bytes(plain(content, 1 << 30).unwrap().into_owned());
            }
        }
        let body = match self.harness.body(&answer) {
            body if body.is_empty() => Value::Null,
            body => serde_json::from_slice(&body).unwrap(),
        };
        Answer { status: answer.status, body, headers: answer.headers }
    }

    /// Sends a request as a client that deletes no files.
    pub fn ask(&mut self, method: &str, path: &str, body: &Value) -> Answer {
        self.send(&request(method, path, body, &[("quorate-expiry", "partial")]))
    }

    pub fn get(&mut self, path: &str) -> Answer {
        self.ask("GET", path, &Value::Null)
    }

    /// Sends a request that must succeed.
    pub fn done(&mut self, method: &str, path: &str, body: &Value) -> Answer {
        let answer = self.ask(method, path, body);
        assert!(answer.status < 300, "{method} {path}: {answer:?}");
        answer
    }

    /// Sends a request that must fail, and checks that it changes nothing. Returns status, type and
    /// message.
    pub fn refused(&mut self, method: &str, path: &str, body: &Value) -> (u16, String, String) {
        let before = (self.harness.store.clone(), self.harness.documents.clone());
        let answer = self.ask(method, path, body);
        assert!(answer.status >= 400, "{method} {path}: {answer:?}");
        assert!(before == (self.harness.store.clone(), self.harness.documents.clone()));
        let (status, kind, message) = answer.error();
        (status, kind.to_owned(), message.to_owned())
    }

    /// Evaluates a request that writes, without writing. `write` continues it.
    pub fn evaluate(&self, request: &HttpRequest) -> Writing<Logged> {
        match self.harness.evaluate(Request::Http(request)).unwrap() {
            Evaluation::Write(writing) => writing,
            other => panic!("{request:?}: {other:?}"),
        }
    }

    /// Writes what [`evaluate`](Self::evaluate) has returned, once.
    pub fn write(&mut self, writing: &Writing<Logged>) -> Answer {
        let answer = match self.harness.write(writing) {
            Ok(quorate_guest::Reply { body: quorate_guest::Body::Http(answer), .. }) => answer,
            Ok(other) => panic!("{other:?}"),
            Err(why) => failure(&why),
        };
        self.read(answer)
    }

    /// Commits a snapshot on the branch `main` of a table in `shop`.
    pub fn append(&mut self, table: &str, parent: Option<i64>, id: i64) -> Answer {
        let path = format!("/v1/lake/namespaces/shop/tables/{table}");
        self.ask("POST", &path, &append(parent, id))
    }

    /// Continues as another user.
    pub fn log_in(&mut self, user: u64) {
        self.harness.caller = self.harness.accounts.caller(user, &[]);
    }

    /// Continues as `root`, and runs statements that must succeed.
    pub fn run_as_root(&mut self, statements: &[&str]) {
        self.harness.caller = self.harness.accounts.caller(1, &[1]);
        for statement in statements {
            self.harness.text(statement).unwrap_or_else(|why| panic!("{statement}: {why}"));
        }
    }

    /// Runs statements as `root`. Then `jack` continues.
    pub fn run_for_jack(&mut self, statements: &[&str]) {
        self.run_as_root(statements);
        self.log_in(JACK);
    }

    /// Runs a statement that must fail and change nothing. Returns the message.
    pub fn sql_refused(&mut self, statement: &str) -> String {
        let before = (self.harness.store.clone(), self.harness.documents.clone());
        let message = self.harness.text(statement).expect_err(statement).message;
        assert!(before == (self.harness.store.clone(), self.harness.documents.clone()));
        message
    }

    /// Lets time pass, and runs the jobs.
    pub fn pass(&mut self, time_us: u64) {
        self.harness.time_us += time_us;
        self.harness.run_jobs().unwrap();
    }

    /// Returns the URL of the newest metadata file of `orders`.
    pub fn pointer(&mut self) -> String {
        self.get(ORDERS).text("/metadata-location").to_owned()
    }

    pub fn register(&mut self, name: &str, file: &str) -> Answer {
        self.done("POST", REGISTER, &json!({ "name": name, "metadata-location": file }))
    }

    /// Registers a metadata file in the place of `orders`.
    pub fn overwrite(&mut self, file: &str) {
        let body = json!({ "name": "orders", "metadata-location": file, "overwrite": true });
        self.done("POST", REGISTER, &body);
    }

    /// Returns the rows of `quorate.warehouse_folders` without the catalog, each as one text.
    pub fn folders(&self) -> Vec<String> {
        let rows = self.harness.rows("quorate.warehouse_folders", &[]).unwrap();
        rows.iter().map(|row| cell_texts(&row[1..6]).join(" ")).collect()
    }

    /// Checks that the state has no contradictions, and that its log gives the same state again.
    pub fn check(&self) {
        assert_eq!(self.harness.check().unwrap(), []);
        self.harness.assert_replays();
    }
}

pub fn cell_texts(row: &[quorate_guest::Value]) -> Vec<String> {
    let text = |cell: &quorate_guest::Value| match cell {
        quorate_guest::Value::Text(text) => text.clone(),
        quorate_guest::Value::Int(number) => number.to_string(),
        quorate_guest::Value::Null => "NULL".to_owned(),
        other => panic!("{other:?}"),
    };
    row.iter().map(text).collect()
}

/// Returns the command for a change that a statement makes.
pub fn logged(action: Action) -> Logged {
    logged_command(&Command { action, client: Sender::Sql })
}

/// Returns a command of the Iceberg catalog as the module logs it.
pub fn logged_command(command: &Command) -> Logged {
    command.clone().into()
}

/// Returns the command of the Iceberg catalog that a logged command runs.
pub fn lake_command(logged: Logged) -> Command {
    logged.into_iceberg().unwrap()
}

/// Returns a request for a table with two columns.
pub fn new_table(name: &str) -> Value {
    json!({
        "name": name,
        "schema": {
            "type": "struct",
            "fields": [
                { "id": 1, "name": "id", "type": "long", "required": true },
                { "id": 2, "name": "name", "type": "string", "required": false },
            ],
        },
    })
}

/// Returns a request for a table in a certain folder.
pub fn placed(name: &str, location: &str) -> Value {
    let mut table = new_table(name);
    table["location"] = location.into();
    table
}

/// Returns the request for a new namespace and name.
pub fn renaming(from: [&str; 2], to: [&str; 2]) -> Value {
    let named = |[namespace, name]: [&str; 2]| json!({ "namespace": [namespace], "name": name });
    json!({ "source": named(from), "destination": named(to) })
}

/// Returns the update that sets a branch or tag.
pub fn reference(kind: &str, name: &str, id: impl serde_core::Serialize) -> Value {
    json!({ "action": "set-snapshot-ref", "ref-name": name, "type": kind, "snapshot-id": id })
}

/// Returns the updates that add a schema and make it the current one.
pub fn to_schema(schema: &Value) -> [Value; 2] {
    let add = json!({ "action": "add-schema", "schema": schema });
    [add, json!({ "action": "set-current-schema", "schema-id": -1 })]
}

/// Returns the commit of one update.
pub fn update(update: Value) -> Value {
    json!({ "updates": [update] })
}

/// Returns the commit that sets properties.
pub fn set(properties: Value) -> Value {
    update(json!({ "action": "set-properties", "updates": properties }))
}

/// Returns the commit of a snapshot that adds 10 rows.
pub fn append(parent: Option<i64>, id: i64) -> Value {
    json!({
        "requirements": [
            { "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": parent },
        ],
        "updates": [
            {
                "action": "add-snapshot",
                "snapshot": {
                    "snapshot-id": id,
                    "parent-snapshot-id": parent,
                    "sequence-number": id % 1000,
                    "timestamp-ms": 1_767_268_800_000_i64 + id % 1000,
                    "manifest-list": format!("{LAKE}/manifests/{id}.avro"),
                    "summary": {
                        "operation": "append",
                        "added-records": "10",
                        "total-records": (id % 1000 * 10).to_string(),
                    },
                    "schema-id": 0,
                },
            },
            { "action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": id },
        ],
    })
}

/// A snapshot id that no float can hold, and the number of the snapshot.
pub fn snapshot(number: i64) -> i64 {
    9_007_199_254_740_993_000 + number
}
