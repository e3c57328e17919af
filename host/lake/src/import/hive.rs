//! Lists the tables of a Hive Metastore of release 2.3 or later.
//!
//! The ids of fields are those in `hive_metastore.thrift` of apache/hive.

#[cfg(test)]
mod tests;

use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};

use super::listing::{Entry, Listing, Properties};
use super::thrift::{Connection, Value};

/// Time limit for a call.
const TIMEOUT: Duration = Duration::from_secs(60);
const DEFAULT_PORT: u16 = 9083;
/// Number of tables in one call. Each table comes with all its columns.
const BATCH: usize = 50;
/// The capability without which Hive 3 refuses a call that names a transactional table.
const INSERT_ONLY_TABLES: i32 = 2;

/// Reads these databases, or all if none is named. `uris` is a value of `hive.metastore.uris`.
/// `catalog` is empty for the default one. Blocks.
///
/// # Errors
/// If no server can be reached, or if the server does not list a database.
pub fn read(uris: &str, catalog: &str, databases: &[String]) -> anyhow::Result<Listing> {
    let read = connect(uris).and_then(|server| Metastore { server, catalog }.read(databases));
    read.context("cannot read the Hive Metastore")
}

/// Connects to the first server that can be reached.
fn connect(uris: &str) -> anyhow::Result<Connection> {
    let mut failures = Vec::new();
    for uri in uris.split(',').map(str::trim).filter(|uri| !uri.is_empty()) {
        let mut address = uri.trim_start_matches("thrift://").trim_end_matches('/').to_owned();
        let is_plain = !address.is_empty() && !address.contains(['@', '/']);
        ensure!(is_plain, "write its address as thrift://HOST:PORT");
        if !address.contains(':') || address.ends_with(']') {
            address = format!("{address}:{DEFAULT_PORT}");
        }
        match Connection::open(&address, TIMEOUT) {
            Ok(server) => return Ok(server),
            Err(error) => failures.push(format!("{address}: {error}")),
        }
    }
    bail!("cannot connect to {}; compare with hive.metastore.uris", failures.join(", or to "))
}

struct Metastore<'a> {
    server: Connection,
    catalog: &'a str,
}

impl Metastore<'_> {
    fn read(mut self, wanted: &[String]) -> anyhow::Result<Listing> {
        let databases = match wanted {
            [] => names(&self.ask("get_databases", "*")?)?,
            // Hive stores names in lower case.
            _ => wanted.iter().map(|name| name.to_lowercase()).collect(),
        };
        let is_found = !databases.is_empty() || self.catalog.is_empty();
        ensure!(is_found, "it has no catalog '{}'; leave --warehouse out", self.catalog);
        let mut listing = Listing::default();
        for database in &databases {
            self.add_database(database, &mut listing)
                .with_context(|| format!("database {database} (--database chooses others)"))?;
        }
        Ok(listing)
    }

    /// Calls a method whose only argument is the name of a database, or a pattern.
    fn ask(&mut self, method: &str, database: &str) -> anyhow::Result<Value> {
        let name = match self.catalog {
            "" => database.to_owned(),
            catalog => format!("@{catalog}#{database}"),
        };
        let answer = self.server.call(method, vec![(1, Value::Text(name))])?;
        answer.map_err(|reason| anyhow!("it is missing, or {method} is refused: {reason}"))
    }

    fn add_database(&mut self, database: &str, listing: &mut Listing) -> anyhow::Result<()> {
        let found = self.ask("get_database", database)?;
        let (description, parameters) = (found.field(2), found.field(4));
        listing.add_database(database, description.text(), properties(parameters))?;
        for batch in names(&self.ask("get_all_tables", database)?)?.chunks(BATCH) {
            let together = self.tables(database, batch)?;
            for name in batch {
                // One table that is broken or forbidden fails its whole batch.
                let entry = match &together {
                    Ok(tables) => entry(tables, name)?,
                    Err(_) => match self.tables(database, std::slice::from_ref(name))? {
                        Ok(tables) => entry(&tables, name)?,
                        Err(why) => Entry::Unusable(format!("the metastore refuses it: {why}")),
                    },
                };
                listing.add((database, name), entry)?;
            }
        }
        Ok(())
    }

    /// Gets tables by a method that all releases have. Hive 4.0.1 has dropped `get_table`.
    fn tables(
        &mut self,
        database: &str,
        names: &[String],
    ) -> anyhow::Result<Result<Value, String>> {
        let capabilities = Value::List(vec![Value::Int(INSERT_ONLY_TABLES)]);
        let request = Value::Struct(vec![
            (1, database.into()),
            (2, Value::List(names.iter().cloned().map(Value::Text).collect())),
            (3, Value::Struct(vec![(1, capabilities)])),
            (4, if self.catalog.is_empty() { Value::Absent } else { self.catalog.into() }),
        ]);
        self.server.call("get_table_objects_by_name_req", vec![(1, request)])
    }
}

/// Finds a table in a `GetTablesResult`.
fn entry(result: &Value, name: &str) -> anyhow::Result<Entry> {
    let mut tables = result.field(1).items()?.iter();
    let Some(table) = tables.find(|table| table.field(1).text() == Some(name)) else {
        let reason = "the metastore hides it, or has just dropped it; repeat the command";
        return Ok(Entry::Unusable(reason.to_owned()));
    };
    let (parameters, kind) = (table.field(9), table.field(12));
    Ok(Entry::of_metastore(kind.text(), &properties(parameters)))
}

fn names(list: &Value) -> anyhow::Result<Vec<String>> {
    let name = |item: &Value| item.text().map(str::to_owned).context("a name is no text");
    list.items()?.iter().map(name).collect()
}

fn properties(map: &Value) -> Properties {
    let Value::Map(pairs) = map else { return Properties::new() };
    pairs
        .iter()
        .filter_map(|(key, value)| Some((key.text()?.into(), value.text()?.into())))
        .collect()
}
