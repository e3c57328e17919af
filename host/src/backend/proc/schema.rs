//! Reads databases and tables from the active module's information_schema.

mod overview;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

pub(super) use overview::Overview;
use quorate_wire::{Constraint, Failure, Operator, RelationName, Rows, Value, errors};

use super::super::relations::Snapshot;
use super::rows;
use crate::query::{Held, Limits, Memory, Relations, size};
use crate::types::Cancel;

const INFORMATION_SCHEMA: &str = "information_schema";
/// Relations that a module must provide for its databases to be shown.
const NEEDED: [&str; 2] = ["schemata", "tables"];
/// Maximum number of databases or tables in an answer. A larger answer is refused.
const ROWS_MAX: usize = 200_000;

const DATABASES: &str = "DbId, DbName, TableNum, Quota, LastConsistencyCheckTime, ReplicaQuota";
const TABLES: &str = "TableId, TableName, IndexNum, PartitionColumnName, PartitionNum, State, Type, \
                      LastConsistencyCheckTime, ReplicaCount, PartitionType, StoragePath";
const INDEXES: &str = "IndexId, IndexName, SchemaVersion, SchemaHash, ShortKeyColumnCount, \
                       StorageType, Keys";
/// StarRocks' index id for a table without separate indexes.
pub(super) const NO_INDEX: i64 = -1;

/// One consistent view of information_schema. Its methods block.
pub(super) struct Schema {
    snapshot: Snapshot,
    deadline: Instant,
    cancel: Cancel,
    /// Counts the memory that this statement uses, and limits it.
    memory: Arc<Memory>,
}

/// A row of a relation, and the upper-case names of its columns.
struct Named<'a> {
    names: &'a [String],
    row: &'a [Value],
}

impl Named<'_> {
    fn get(&self, name: &str) -> &Value {
        let at = self.names.iter().position(|known| known == name);
        at.and_then(|at| self.row.get(at)).unwrap_or(&Value::Null)
    }

    fn text(&self, name: &str) -> String {
        match self.get(name) {
            Value::Text(text) => text.clone(),
            Value::Int(number) => number.to_string(),
            Value::UInt(number) => number.to_string(),
            _ => String::new(),
        }
    }

    fn number(&self, name: &str) -> i64 {
        match self.get(name) {
            Value::Int(number) => *number,
            _ => 0,
        }
    }

    /// Returns a quota of a database. Without one, StarRocks shows the greatest number.
    fn quota(&self, name: &str) -> i64 {
        if *self.get(name) == Value::Null { i64::MAX } else { self.number(name) }
    }
}

/// The values of a stored table that come from `tables_config` and `partitions_meta`.
#[derive(Default)]
struct Stored {
    id: String,
    partition_key: String,
    partitions: i64,
    replicas: i64,
}

impl Schema {
    /// Returns none if there is no active module or it provides no databases.
    ///
    /// # Errors
    /// If the module cannot describe its relations.
    pub fn new(
        snapshot: Snapshot,
        limits: &Limits,
        cancel: Cancel,
    ) -> Result<Option<Self>, Failure> {
        for name in NEEDED {
            if snapshot.find(&RelationName::new(INFORMATION_SCHEMA, name))?.is_none() {
                return Ok(None);
            }
        }
        Ok(Some(Self { snapshot, deadline: limits.deadline, cancel, memory: limits.account() }))
    }

    pub fn lsn(&self) -> u64 {
        self.snapshot.lsn()
    }

    /// Returns the rows of `/dbs`.
    pub fn databases(&self) -> Result<Rows, Failure> {
        let mut counts = BTreeMap::<String, i64>::new();
        self.each("tables", &[], |table| {
            let name = table.text("TABLE_SCHEMA");
            if !counts.contains_key(&name) {
                self.keep(counts.len(), size_of::<(String, i64)>() + name.len())?;
            }
            *counts.entry(name).or_default() += 1;
            Ok(())
        })?;
        let mut found = Vec::new();
        self.each("schemata", &[], |database| {
            let name = database.text("SCHEMA_NAME");
            let count = counts.get(&name).copied().unwrap_or_default();
            let row = vec![
                Value::Null,
                name.into(),
                count.to_string().into(),
                with_unit(database.quota("DATA_QUOTA")).into(),
                Value::Null,
                database.quota("REPLICA_QUOTA").to_string().into(),
            ];
            self.keep(found.len(), bytes(&row))?;
            found.push(row);
            Ok(())
        })?;
        Ok(rows(DATABASES, found))
    }

    /// Returns the rows of `/dbs/<database>`, or none if there is no such database.
    pub fn tables(&self, database: &str) -> Result<Option<Rows>, Failure> {
        if !self.has(database)? {
            return Ok(None);
        }
        let mut stored = BTreeMap::<String, Stored>::new();
        self.each("tables_config", &[("TABLE_SCHEMA", database)], |config| {
            let [name, id, partition_key] =
                ["TABLE_NAME", "TABLE_ID", "PARTITION_KEY"].map(|column| config.text(column));
            let text_bytes = name.len() + id.len() + partition_key.len();
            self.keep(stored.len(), size_of::<(String, Stored)>() + text_bytes)?;
            stored.insert(name, Stored { id, partition_key, ..Stored::default() });
            Ok(())
        })?;
        self.each("partitions_meta", &[("DB_NAME", database)], |partition| {
            if partition.number("IS_TEMP") == 0
                && let Some(table) = stored.get_mut(&partition.text("TABLE_NAME"))
            {
                table.partitions += 1;
                table.replicas +=
                    partition.number("BUCKETS").saturating_mul(partition.number("REPLICATION_NUM"));
            }
            Ok(())
        })?;
        let mut found = Vec::new();
        self.each("tables", &[("TABLE_SCHEMA", database)], |table| {
            let name = table.text("TABLE_NAME");
            let stored = stored.get(&name);
            let text = |of: &dyn Fn(&Stored) -> String| Value::from(stored.map(of));
            let row = vec![
                text(&|table| table.id.clone()),
                name.into(),
                text(&|_| "1".to_owned()),
                text(&|table| table.partition_key.clone()),
                text(&|table| table.partitions.to_string()),
                text(&|_| "NORMAL".to_owned()),
                kind(&table, stored).into(),
                Value::Null,
                text(&|table| table.replicas.to_string()),
                match stored {
                    Some(Stored { partition_key, .. }) if partition_key.is_empty() => {
                        "UNPARTITIONED".into()
                    }
                    // No relation contains the kind of partitioning.
                    _ => Value::Null,
                },
                Value::Null,
            ];
            self.keep(found.len(), bytes(&row))?;
            found.push(row);
            Ok(())
        })?;
        Ok(Some(rows(TABLES, found)))
    }

    /// Returns the name of a stored table, found by its name or id, or none if there is no such
    /// table.
    pub fn table(&self, database: &str, table: &str) -> Result<Option<String>, Failure> {
        let (of_database, mut found) = (("TABLE_SCHEMA", database), None);
        for narrow in [&[of_database, ("TABLE_NAME", table)][..], &[of_database]] {
            self.each("tables_config", narrow, |config| {
                let name = config.text("TABLE_NAME");
                if found.is_none() && (name == table || config.text("TABLE_ID") == table) {
                    found = Some(name);
                }
                Ok(())
            })?;
            if found.is_some() {
                break;
            }
        }
        Ok(found)
    }

    /// Returns the row of `/dbs/<database>/<table>/index_schema`: the table itself and its key. The
    /// four columns between them describe storage, which Quorate does not have, so they are empty.
    pub fn indexes(&self, database: &str, table: &str) -> Result<Rows, Failure> {
        let narrow = [("TABLE_SCHEMA", database), ("TABLE_NAME", table)];
        let (mut model, mut keys) = (String::new(), Vec::new());
        self.each("tables_config", &narrow, |config| {
            model = config.text("TABLE_MODEL");
            Ok(())
        })?;
        // StarRocks uses longer names for two models here than in `tables_config`.
        let model = match model.as_str() {
            "PRI_KEYS" => "PRIMARY_KEYS",
            "UNQ_KEYS" => "UNIQUE_KEYS",
            other => other,
        };
        self.each("columns", &narrow, |column| {
            if !column.text("COLUMN_KEY").is_empty() {
                let key = (column.number("ORDINAL_POSITION"), column.text("COLUMN_NAME"));
                self.keep(keys.len(), size_of_val(&key) + key.1.len())?;
                keys.push(key);
            }
            Ok(())
        })?;
        keys.sort_unstable();
        let keys: Vec<_> = keys.into_iter().map(|(_, name)| name).collect();
        let mut row = vec![Value::from(NO_INDEX.to_string()), table.into()];
        row.extend([""; 4].map(Value::from));
        row.push(format!("{model}({})", keys.join(", ")).into());
        Ok(rows(INDEXES, vec![row]))
    }

    fn has(&self, database: &str) -> Result<bool, Failure> {
        let mut has = false;
        self.each("schemata", &[("SCHEMA_NAME", database)], |_| {
            has = true;
            Ok(())
        })?;
        Ok(has)
    }

    /// Works as [`each_of`](Self::each_of), for a relation of information_schema.
    fn each(
        &self,
        name: &str,
        narrow: &[(&str, &str)],
        visit: impl FnMut(Named<'_>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        self.each_of(&RelationName::new(INFORMATION_SCHEMA, name), narrow, visit)
    }

    /// Passes the rows of a relation to `visit`, page by page. `narrow` restricts them to one value
    /// of each of these columns. There are no rows if the module does not provide the relation.
    fn each_of(
        &self,
        name: &RelationName,
        narrow: &[(&str, &str)],
        mut visit: impl FnMut(Named<'_>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let Some(relation) = self.snapshot.find(name)? else { return Ok(()) };
        let columns = &relation.columns;
        let names: Vec<_> = columns.iter().map(|column| column.name.to_ascii_uppercase()).collect();
        let constraint = |(column, value): &(&str, &str)| {
            let at = names.iter().position(|name| name == column)?;
            let column = u32::try_from(at).ok().filter(|_| columns[at].constrainable)?;
            Some(Constraint { column, operator: Operator::Eq, value: (*value).into() })
        };
        let constraints: Vec<_> = narrow.iter().filter_map(constraint).collect();
        let (mut held, mut cursor) = (Held::none(&self.memory), None);
        loop {
            self.cancel.check(self.deadline)?;
            let page = self.snapshot.scan(&relation, &constraints, cursor.as_deref())?;
            held.resize(page.rows.iter().map(|row| bytes(row)).sum())?;
            for row in &page.rows {
                let named = Named { names: &names, row };
                // The relation compares names without regard to case.
                if narrow.iter().all(|(column, value)| *named.get(column) == Value::from(*value)) {
                    visit(named)?;
                }
            }
            cursor = page.next;
            if cursor.is_none() {
                return Ok(());
            }
        }
    }

    /// Charges the memory of one more row for the answer, which has `rows` rows so far. Refuses an
    /// answer with too many rows.
    fn keep(&self, rows: usize, bytes: usize) -> Result<(), Failure> {
        if rows >= ROWS_MAX {
            let message =
                format!("there are more than {ROWS_MAX} rows; read information_schema instead");
            return Err(Failure::of(errors::TOO_MANY_ROWS, message));
        }
        self.memory.take(bytes)
    }
}

/// Returns a number of bytes as StarRocks prints it, such as `1.500 GB`.
fn with_unit(bytes: i64) -> String {
    let units = [(40, "TB"), (30, "GB"), (20, "MB"), (10, "KB")];
    let (shift, unit) = units.into_iter().find(|(shift, _)| bytes > 1 << shift).unwrap_or((0, "B"));
    format!("{:.3} {unit}", bytes as f64 / f64::from(shift).exp2())
}

/// Returns the approximate memory of a row.
fn bytes(row: &[Value]) -> usize {
    size_of::<Vec<Value>>() + row.iter().map(size).sum::<usize>()
}

/// Returns StarRocks' type of a table.
fn kind(table: &Named<'_>, stored: Option<&Stored>) -> &'static str {
    match (stored, table.text("TABLE_TYPE").as_str()) {
        (Some(_), _) => "OLAP",
        (None, "VIEW") => "VIEW",
        (None, _) => "SCHEMA",
    }
}
