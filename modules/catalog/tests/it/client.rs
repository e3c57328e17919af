//! A test client with its own catalog and store.

use catalog::Catalog;
use quorate_guest::testing::Harness;
use quorate_guest::{Body, Constraint, Failure, Machine, Operator, Reply, Value};

/// A harness that runs SQL statements and returns text.
pub struct Client<M = Catalog> {
    pub harness: Harness<M>,
}

impl Client {
    /// Creates a client of a catalog with an empty database `d`, which is the current one.
    pub fn new() -> Self {
        let mut client = Self { harness: Harness::new() };
        client.run("CREATE DATABASE d");
        client.run("USE d");
        client
    }

    /// Creates a client of an empty catalog.
    pub fn empty() -> Self {
        Self { harness: Harness::new() }
    }
}

impl<M: Machine> Client<M> {
    /// Runs the next statements for a user with these active roles.
    pub fn log_in(&mut self, user: u64, roles: &[u64]) {
        self.harness.caller = self.harness.accounts.caller(user, roles);
    }

    /// Runs a statement that must succeed.
    pub fn run(&mut self, statement: &str) -> Reply {
        let reply = self.harness.text(statement);
        reply.unwrap_or_else(|failure| panic!("{statement}: {failure}"))
    }

    /// Runs a statement that must fail.
    pub fn fail(&mut self, statement: &str) -> Failure {
        match self.harness.text(statement) {
            Err(failure) => failure,
            Ok(reply) => panic!("{statement}: {reply:?}"),
        }
    }

    /// Runs a statement that must fail and returns its error code.
    pub fn code(&mut self, statement: &str) -> u16 {
        self.fail(statement).code
    }

    /// Returns the rows of a statement as text, with `NULL` for NULL.
    pub fn rows(&mut self, statement: &str) -> Vec<Vec<String>> {
        match self.run(statement).body {
            Body::Rows(rows) => texts(&rows.rows),
            other => panic!("{statement}: {other:?}"),
        }
    }

    /// Returns the column names of a statement's answer.
    pub fn columns(&mut self, statement: &str) -> Vec<String> {
        match self.run(statement).body {
            Body::Rows(rows) => rows.columns.into_iter().map(|column| column.name).collect(),
            other => panic!("{statement}: {other:?}"),
        }
    }

    /// Returns one column of a statement's answer.
    pub fn column(&mut self, statement: &str, column: usize) -> Vec<String> {
        self.rows(statement).into_iter().map(|mut row| row.swap_remove(column)).collect()
    }

    /// Returns the text of `SHOW CREATE TABLE`.
    pub fn create_table(&mut self, table: &str) -> String {
        self.rows(&format!("SHOW CREATE TABLE {table}"))[0][1].clone()
    }

    /// Returns the rows of a relation of information_schema that fulfil the equalities.
    pub fn select(&self, relation: &str, equal: &[(usize, &str)]) -> Vec<Vec<String>> {
        let constraints: Vec<_> = equal.iter().map(|(at, value)| equals(*at, value)).collect();
        texts(&self.harness.rows(&format!("information_schema.{relation}"), &constraints).unwrap())
    }

    /// Returns the number of stored rows, without those of `quorate.changes` and their counter.
    pub fn stored(&self) -> usize {
        let changes = self.harness.rows("quorate.changes", &[]).unwrap().len();
        self.harness.store.pairs().count() - changes - 1
    }

    /// Checks that the state has no contradictions.
    pub fn check(&self) {
        assert_eq!(self.harness.check().unwrap(), []);
    }
}

/// Returns the constraint `column = value`.
pub fn equals(column: usize, value: &str) -> Constraint {
    Constraint { column: column as u32, operator: Operator::Eq, value: value.into() }
}

/// Returns the values as text, with `NULL` for NULL.
pub fn texts(rows: &[Vec<Value>]) -> Vec<Vec<String>> {
    let text = |value: &Value| match value {
        Value::Null => "NULL".to_owned(),
        Value::Int(number) => number.to_string(),
        Value::UInt(number) => number.to_string(),
        Value::Double(number) => number.to_string(),
        Value::Text(text) => text.clone(),
        other => panic!("{other:?}"),
    };
    rows.iter().map(|row| row.iter().map(text).collect()).collect()
}
