//! Executes `SHOW PROC`: the parts of StarRocks' tree that apply to Quorate.
//!
//! | path | shows |
//! |---|---|
//! | `/` | the names of the entries below |
//! | `/frontends` | the rows of `SHOW FRONTENDS` |
//! | `/backups` | the scheduled backups, and the failure since the last one |
//! | `/upgrade` | what the program's own module would refuse or change: see [`upgrade`] |
//! | `/current_queries`, `/current_queries/<id>/sql` | the statements that this frontend runs |
//! | `/backends` and others of [`absent`] | an empty list with StarRocks' columns, or error 1235 |
//! | `/catalog` | the rows of `SHOW CATALOGS` |
//! | `/statistic`, `/jobs`, `/transactions`, `/colocation_group` | an [`Overview`] |
//! | `/dbs`, `/dbs/<db>`, `/dbs/<db>/<table>` and below | databases and tables of the module |
//!
//! Databases are listed if the active module provides information_schema. The ids of databases are
//! unknown, so `DbId` is NULL. A path may name a table by its id. Tables have no separate indexes,
//! so each one lists one index with the id -1, which means "no index" in StarRocks.

mod absent;
mod backups;
mod queries;
mod schema;
mod upgrade;

use quorate_sql::quote_ident;
use quorate_wire::{Column, Failure, Rows, Value, errors};

use self::schema::{Overview, Schema};
use super::relations::Snapshot;
use super::{Services, blocking};
use crate::contract::ContractStatement;
use crate::session::{Answer, Request, StatementContext};

/// Entries of the root that exist if the module has databases.
const OF_DATABASES: [&str; 6] =
    ["catalog", "colocation_group", "dbs", "jobs", "statistic", "transactions"];

/// The target of a path.
#[derive(Debug, PartialEq, Eq)]
enum Place<'a> {
    Root,
    Frontends,
    Backups,
    Upgrade,
    /// A list that is always empty.
    Empty(&'static str),
    /// The running statements of this frontend, or of all.
    Queries {
        global: bool,
    },
    /// A running statement: its text, or else the entries below it.
    Query {
        id: &'a str,
        text: bool,
    },
    Catalogs,
    Overview(Overview),
    Databases,
    Database(&'a str),
    Table(&'a str, &'a str),
    Partitions {
        database: &'a str,
        table: &'a str,
        temporary: bool,
    },
    Indexes(&'a str, &'a str),
    IndexSchema(&'a str, &'a str),
}

impl Services {
    pub(super) async fn show_proc(
        &self,
        context: StatementContext,
        path: &str,
    ) -> Result<Answer, Failure> {
        let place = find(path)?;
        match place {
            Place::Frontends => return self.show_frontends(context).await,
            Place::Upgrade => return self.upgrade_effects(&context).await,
            Place::Backups => {
                self.barrier.wait(&context).await?;
                return Ok(self.here(backups::rows(&self.cluster).await));
            }
            Place::Empty(columns) => return Ok(self.here(rows(columns, Vec::new()))),
            Place::Queries { global } => return Ok(self.here(self.queries(&context, global)?)),
            Place::Query { id, text } => {
                return self
                    .query(id, text)
                    .map(|rows| self.here(rows))
                    .ok_or_else(|| cannot_find(path));
            }
            _ => self.barrier.wait(&context).await?,
        }
        let snapshot = Snapshot::take(&self.health, &self.evaluator, &context, "").await?;
        let (limits, cancel) = (self.limits(&context), context.cancel.clone());
        let new = move || Schema::new(snapshot, &limits, cancel);
        let schema = blocking(&self.cluster, new).await?;
        let unknown = || cannot_find(path);
        // The database and the table that the path names.
        let (database, table) = match place {
            Place::Root => return Ok(self.here(root(schema.is_some()))),
            Place::Catalogs => {
                schema.ok_or_else(unknown)?;
                let show = Request::of_text(ContractStatement::ListCatalogs.to_string());
                return self.run_module(context, &show).await;
            }
            Place::Overview(overview) => {
                let schema = schema.ok_or_else(unknown)?;
                let lsn = schema.lsn();
                let rows = blocking(&self.cluster, move || schema.overview(&overview)).await?;
                return Ok(Answer { lsn, ..self.here(rows.ok_or_else(unknown)?) });
            }
            Place::Databases => (None, None),
            Place::Database(database) => (Some(database.to_owned()), None),
            Place::Table(database, table)
            | Place::Partitions { database, table, .. }
            | Place::Indexes(database, table)
            | Place::IndexSchema(database, table) => {
                (Some(database.to_owned()), Some(table.to_owned()))
            }
            Place::Frontends
            | Place::Backups
            | Place::Upgrade
            | Place::Empty(_)
            | Place::Queries { .. }
            | Place::Query { .. } => return Err(unknown()),
        };
        let schema = schema.ok_or_else(unknown)?;
        let lsn = schema.lsn();
        let lists_indexes = matches!(place, Place::Indexes(..));
        let found = blocking(&self.cluster, move || match (database, table) {
            (None, _) => schema.databases().map(|found| Some(Found::List(found))),
            (Some(database), None) => Ok(schema.tables(&database)?.map(Found::List)),
            (Some(database), Some(table)) => match schema.table(&database, &table)? {
                Some(name) if lists_indexes => {
                    schema.indexes(&database, &name).map(|found| Some(Found::List(found)))
                }
                found => Ok(found.map(|table| {
                    let name = format!("{}.{}", quote_ident(&database), quote_ident(&table));
                    Found::Table(name)
                })),
            },
        });
        match (found.await?.ok_or_else(unknown)?, place) {
            (Found::List(rows), _) => Ok(Answer { lsn, ..self.here(rows) }),
            (Found::Table(name), Place::Partitions { temporary, .. }) => {
                let kind = if temporary { "TEMPORARY PARTITIONS" } else { "PARTITIONS" };
                let show = Request::of_text(format!("SHOW {kind} FROM {name}"));
                self.run_module(context, &show).await
            }
            (Found::Table(name), Place::IndexSchema(..)) => {
                let describe = Request::of_text(format!("DESC {name}"));
                self.run_module(context, &describe).await
            }
            (Found::Table(_), _) => {
                let nodes = ["partitions", "temp_partitions", "index_schema"];
                let nodes = rows("Nodes", nodes.map(|node| vec![node.into()]).to_vec());
                Ok(Answer { lsn, ..self.here(nodes) })
            }
        }
    }
}

/// The result of looking up a database or a table.
enum Found {
    List(Rows),
    /// The quoted name of the table with its database.
    Table(String),
}

/// Returns whether a path runs a module that is not active.
pub(super) fn runs_module(path: &str) -> bool {
    find(path) == Ok(Place::Upgrade)
}

/// Parses a path. Does not check whether the database or the table exists.
fn find(path: &str) -> Result<Place<'_>, Failure> {
    let trimmed = path.trim();
    if trimmed.is_empty() {
        return Err(failed("Path is null".to_owned()));
    }
    if !trimmed.starts_with('/') {
        return Err(failed(format!("Path({path}) does not start with '/'")));
    }
    let names: Vec<_> = trimmed.split('/').filter(|name| !name.is_empty()).collect();
    let file = |place, upto: usize| {
        if names.len() == upto {
            return Ok(place);
        }
        Err(failed(format!("/{} is not a directory", names[..upto].join("/"))))
    };
    match *names {
        [] => Ok(Place::Root),
        ["frontends", ..] => file(Place::Frontends, 1),
        ["upgrade", ..] => file(Place::Upgrade, 1),
        ["backups", ..] => file(Place::Backups, 1),
        [name @ ("current_queries" | "global_current_queries")] => {
            Ok(Place::Queries { global: name != "current_queries" })
        }
        ["current_queries", id] => Ok(Place::Query { id, text: false }),
        ["current_queries", id, "sql", ..] => file(Place::Query { id, text: true }, 3),
        ["catalog"] => Ok(Place::Catalogs),
        ["colocation_group"] => Ok(Place::Overview(Overview::ColocationGroups)),
        ["jobs" | "transactions"] => Ok(Place::Overview(Overview::Names)),
        ["statistic"] => Ok(Place::Overview(Overview::Statistic)),
        ["statistic", name, ..] => file(Place::Overview(Overview::Tablets(name.to_owned())), 2),
        ["transactions", name] => Ok(Place::Overview(Overview::States(name.to_owned()))),
        ["transactions", name, "running" | "finished", ..] => {
            file(Place::Overview(Overview::Transactions(name.to_owned())), 3)
        }
        ["dbs"] => Ok(Place::Databases),
        ["dbs", database] => Ok(Place::Database(database)),
        ["dbs", database, table] => Ok(Place::Table(database, table)),
        ["dbs", database, table, kind @ ("partitions" | "temp_partitions"), ..] => {
            let temporary = kind == "temp_partitions";
            file(Place::Partitions { database, table, temporary }, 4)
        }
        ["dbs", database, table, "index_schema"] => Ok(Place::Indexes(database, table)),
        ["dbs", database, table, "index_schema", id, ..] => match id.parse::<i64>() {
            Ok(schema::NO_INDEX) => file(Place::IndexSchema(database, table), 5),
            Ok(id) => Err(failed(format!("Index {id} does not exist"))),
            Err(_) => Err(failed(format!("Invalid index id format: {id}"))),
        },
        [name, ..] => {
            absent::check(&names)?;
            let (_, columns) = absent::EMPTY
                .iter()
                .find(|(known, _)| *known == name)
                .ok_or_else(|| cannot_find(path))?;
            file(Place::Empty(columns), 1)
        }
    }
}

fn root(has_databases: bool) -> Rows {
    let mut names: Vec<_> = absent::EMPTY.iter().map(|(name, _)| *name).collect();
    names.extend(["backups", "current_queries", "frontends", "global_current_queries"]);
    if has_databases {
        names.extend(OF_DATABASES);
    }
    names.sort_unstable();
    rows("name", names.into_iter().map(|name| vec![name.into()]).collect())
}

fn rows(columns: &str, rows: Vec<Vec<Value>>) -> Rows {
    Rows { columns: columns.split(", ").map(Column::text).collect(), rows }
}

fn cannot_find(path: &str) -> Failure {
    failed(format!("Cannot find path: {path}"))
}

/// Returns an error with the code that StarRocks uses for statements that it cannot analyse.
fn failed(message: String) -> Failure {
    Failure::of(errors::INVALID_REQUEST, message)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    #[test]
    fn a_path_that_leads_nowhere_fails_with_starrocks_text() {
        for (path, text) in [
            ("", "Path is null"),
            ("  ", "Path is null"),
            ("frontends", "Path(frontends) does not start with '/'"),
            ("/nothing", "Cannot find path: /nothing"),
            ("/nothing/more", "Cannot find path: /nothing/more"),
            ("/frontends/1", "/frontends is not a directory"),
            ("/backends/1/2", "/backends is not a directory"),
            ("/dbs/d/t/more", "Cannot find path: /dbs/d/t/more"),
            ("/dbs/d/t/index_schema/7", "Index 7 does not exist"),
            ("/dbs/d/t/index_schema/t", "Invalid index id format: t"),
            ("/dbs/d/t/index_schema/-1/k", "/dbs/d/t/index_schema/-1 is not a directory"),
            ("/dbs/d/t/partitions/1", "/dbs/d/t/partitions is not a directory"),
        ] {
            let failure = find(path).unwrap_err();
            assert_eq!((failure.code, failure.message.as_str()), (1064, text));
        }
    }

    #[test]
    fn slashes_and_blanks_around_a_path_do_not_matter() {
        assert_eq!(find("/").unwrap(), Place::Root);
        assert_eq!(find(" //frontends/ ").unwrap(), Place::Frontends);
        assert_eq!(find("/dbs/").unwrap(), Place::Databases);
        assert_eq!(find("/dbs//d").unwrap(), Place::Database("d"));
        let partitions = Place::Partitions { database: "d", table: "t", temporary: true };
        assert_eq!(find("/dbs/d/t/temp_partitions/").unwrap(), partitions);
    }

    #[test]
    fn the_root_lists_what_can_be_followed_and_nothing_else() {
        for has_databases in [false, true] {
            let root = root(has_databases);
            for row in &root.rows {
                let Value::Text(name) = &row[0] else { panic!("{row:?}") };
                assert!(find(&format!("/{name}")).is_ok(), "{name}");
            }
            let dbs = root.rows.iter().any(|row| row[0] == Value::from("dbs"));
            assert_eq!(dbs, has_databases);
        }
    }
}
