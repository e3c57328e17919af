//! The statements `READ TASK` and `NOTE TASK`, by which a worker uses the indexes of the catalog.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use quorate_sql::quote_string;

use crate::rows::{self, COLUMNS, Permit};
use crate::statements::{Reading, Statements, cell, is_transient};
use crate::{HoldList, Inventory, Place};

/// The number of owners or folders in one statement.
pub const ITEMS_MAX: usize = 64;

/// The error which tells that a part of the lake is not enough for a task.
#[derive(Debug)]
pub struct NeedsAll;

impl fmt::Display for NeedsAll {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the task needs all tables")
    }
}

impl std::error::Error for NeedsAll {}

/// A row of an answer.
#[derive(Clone)]
pub struct Row {
    pub id: u64,
    pub part: String,
    pub catalog: String,
    pub name: String,
    pub kind: String,
    pub state: String,
    pub location: String,
    pub detail: String,
    pub sharing: String,
}

impl Row {
    pub fn is_folder(&self) -> bool {
        ["FOLDER", "CLEANED"].contains(&&*self.part)
    }
}

/// The rows of some ids. Those of one id are from one position of the log.
pub type Owners = BTreeMap<u64, Vec<Row>>;

/// The content of some rows.
pub struct View {
    pub inventory: Inventory,
    pub permits: BTreeMap<Place, Permit>,
    pub holds: HoldList,
}

impl View {
    pub fn of(rows: impl IntoIterator<Item = Row>) -> anyhow::Result<Self> {
        let (mut holds, mut others) = (HoldList { is_known: true, ..HoldList::default() }, vec![]);
        for Row { id, part, name, kind, state, location, mut detail, sharing, .. } in rows {
            match part.as_str() {
                "HOLD" => {
                    holds.add(id, name, crate::holds::decode(kind, location, detail, &state)?)?
                }
                "WAREHOUSE" | "TABLE" | "FOLDER" | "CLEANED" => {
                    // A time after the role marks a folder that is not the table's own.
                    detail += if ["", "OWN"].contains(&&*sharing) { "" } else { " 0" };
                    others.push([part, name, kind, state, location, detail]);
                }
                "OWNER" | "ID" | "STRAY" | "SEARCHED" | "TRUSTED" | "VISIT" => {}
                other => bail!("the catalog has the unknown row '{other}'; use a newer program"),
            }
        }
        let (inventory, permits) = rows::with_permits(others)?;
        Ok(Self { inventory, permits, holds })
    }
}

/// The facts about a task and its warehouse.
pub struct Plan {
    /// The rows of all warehouses, and the holds of this one.
    pub rows: Vec<Row>,
    /// The table of the task.
    pub table: Option<u64>,
    /// The time until a scheduled clean visits all tables; zero if this one does.
    pub visit_after: Option<Duration>,
    /// The folders with documents of unknown tables that may name files anywhere.
    pub strays: Vec<String>,
    /// The last search for strays has seen all documents from before this time. `None` if no
    /// search counts.
    pub covered_us: Option<i64>,
    /// True if files may go without a new search.
    pub trusts_search: bool,
}

impl Plan {
    pub fn visits_all(&self) -> bool {
        self.visit_after == Some(Duration::ZERO)
    }
}

/// The catalog, as one attempt at a task sees it.
#[derive(Clone, Copy)]
pub struct Index<'a> {
    pub client: &'a dyn Statements,
    /// The numbers of the task and of its lease.
    pub numbers: (u64, u64),
}

impl Index<'_> {
    async fn read(self, what: &str) -> anyhow::Result<Vec<Row>> {
        let (task, lease) = self.numbers;
        let sql = format!("READ TASK {task} LEASE {lease} {what}");
        let (found, mut rows) = (self.client.run(&sql, Reading::Latest).await?, Vec::new());
        for row in &found.rows {
            let text = |column| cell(&found, row, column).unwrap_or_default();
            let [part, name, kind, state, location, detail] = COLUMNS.map(text);
            let [id, catalog, sharing] = ["Id", "Catalog", "Sharing"].map(text);
            let id = id.parse().context("the id of a row")?;
            rows.push(Row { id, part, catalog, name, kind, state, location, detail, sharing });
        }
        ensure!(rows.pop().is_some_and(|last| last.part == "END"), NeedsAll);
        Ok(rows)
    }

    pub async fn note(self, what: &str) -> anyhow::Result<()> {
        let (task, lease) = self.numbers;
        let sql = format!("NOTE TASK {task} LEASE {lease} {what}");
        self.client.run(&sql, Reading::Latest).await.map(drop)
    }

    pub async fn note_list(self, what: &str, items: &[String]) -> anyhow::Result<()> {
        for some in items.chunks(ITEMS_MAX) {
            self.note(&format!("{what} {}", some.join(", "))).await?;
        }
        Ok(())
    }

    /// Fails with [`NeedsAll`] if the catalog refuses.
    pub async fn plan(self) -> anyhow::Result<Plan> {
        let rows = match self.read("PLAN").await {
            Err(error) if !is_transient(&error) => bail!(NeedsAll),
            rows => rows?,
        };
        let all = |part: &'static str| rows.iter().filter(move |row| row.part == part);
        let visit_ms = all("VISIT").next().map(|row| row.detail.parse()).transpose()?;
        let table = all("ID").next().map(|row| row.id);
        let strays = all("STRAY").map(|row| row.detail.clone()).collect();
        let covered_us = all("SEARCHED").next().map(|row| row.detail.parse()).transpose()?;
        let visit_after = visit_ms.map(Duration::from_millis);
        let trusts_search = all("TRUSTED").next().is_some();
        Ok(Plan { rows, table, visit_after, strays, covered_us, trusts_search })
    }

    pub async fn ids(self, what: &str) -> anyhow::Result<BTreeSet<u64>> {
        Ok(self.read(what).await?.iter().map(|row| row.id).collect())
    }

    /// Returns the next ids of a list and moves `from` behind them, or returns `None` at its end.
    pub async fn page(self, list: &str, from: &mut u64) -> anyhow::Result<Option<BTreeSet<u64>>> {
        let ids = self.ids(&format!("{list} FROM {from}")).await?;
        let Some(last) = ids.last() else { return Ok(None) };
        ensure!(*last >= *from, "the catalog repeats a page of the list {list}");
        *from = last + 1;
        Ok(Some(ids))
    }

    /// Returns the owners of all folders that overlap with these.
    pub async fn near(self, folders: &[Place]) -> anyhow::Result<BTreeSet<u64>> {
        let mut ids = BTreeSet::new();
        for some in folders.chunks(ITEMS_MAX) {
            let urls: Vec<_> = some.iter().map(|folder| quote_string(folder.as_str())).collect();
            ids.extend(self.ids(&format!("NEAR {}", urls.join(", "))).await?);
        }
        Ok(ids)
    }

    /// Returns the rows of each id. The first one has the version.
    pub async fn owners(self, mut ids: BTreeSet<u64>) -> anyhow::Result<Owners> {
        let mut owners = Owners::new();
        while !ids.is_empty() {
            let some: Vec<_> = ids.iter().take(ITEMS_MAX).map(u64::to_string).collect();
            let left = ids.len();
            for row in self.read(&format!("OWNERS {}", some.join(", "))).await? {
                ids.remove(&row.id);
                owners.entry(row.id).or_default().push(row);
            }
            ensure!(ids.len() < left, "the catalog does not describe the id {}", some[0]);
        }
        Ok(owners)
    }
}
