//! The paths that sum up databases: `/statistic`, `/jobs`, `/transactions`, `/colocation_group`.

use std::collections::BTreeMap;

use quorate_wire::{Failure, Rows, Value};

use super::{Schema, bytes, rows};
use crate::contract::ModuleTable;

const STATISTIC: &str = "DbId, DbName, TableNum, PartitionNum, IndexNum, TabletNum, ReplicaNum, \
                         UnhealthyTabletNum, InconsistentTabletNum, CloningTabletNum, \
                         ErrorStateTabletNum";
const TABLETS: &str = "UnhealthyTablets, InconsistentTablets, CloningTablets, ErrorStateTablets";
const TRANSACTIONS: &str = "TransactionId, Label, Coordinator, TransactionStatus, \
                            LoadJobSourceType, PrepareTime, CommitTime, PublishTime, FinishTime, \
                            Reason, ErrorReplicasCount, ListenerId, TimeoutMs, ErrMsg";
const GROUPS: &str = "GroupId, GroupName, TableIds, BucketsNum, ReplicationNum, DistCols, IsStable";

/// The numbers of tables, partitions, indexes, tablets and replicas that definitions ask for.
type Counts = [i64; 5];

/// A list about all databases, or about the one with a name.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::backend::proc) enum Overview {
    /// The names of the databases.
    Names,
    /// The [`Counts`] of each database, and their sums.
    Statistic,
    /// The rows of the module's relation `quorate.colocation_groups`.
    ColocationGroups,
    /// The damaged tablets of a database: none.
    Tablets(String),
    /// The numbers of a database's running and finished loads: 0.
    States(String),
    /// The loads of a database in one state: none.
    Transactions(String),
}

impl Schema {
    /// Returns the rows of a list, or none if its database does not exist.
    pub fn overview(&self, overview: &Overview) -> Result<Option<Rows>, Failure> {
        let of = |database, rows| Ok(self.has(database)?.then_some(rows));
        match overview {
            Overview::Names => {
                let names = self.names()?.into_keys().map(|name| vec![Value::Null, name.into()]);
                Ok(Some(rows("DbId, DbName", names.collect())))
            }
            Overview::Statistic => self.statistic().map(Some),
            Overview::ColocationGroups => self.groups().map(Some),
            Overview::Tablets(database) => of(database, rows(TABLETS, vec![vec!["[]".into(); 4]])),
            Overview::States(database) => {
                let states = ["running", "finished"].map(|state| vec![state.into(), "0".into()]);
                of(database, rows("State, Number", states.to_vec()))
            }
            Overview::Transactions(database) => of(database, rows(TRANSACTIONS, Vec::new())),
        }
    }

    /// Returns the databases, each with counts of 0.
    fn names(&self) -> Result<BTreeMap<String, Counts>, Failure> {
        let mut databases = BTreeMap::new();
        self.each("schemata", &[], |database| {
            let name = database.text("SCHEMA_NAME");
            self.keep(databases.len(), size_of::<(String, Counts)>() + name.len())?;
            databases.insert(name, Counts::default());
            Ok(())
        })?;
        Ok(databases)
    }

    fn statistic(&self) -> Result<Rows, Failure> {
        let (mut databases, mut total) = (self.names()?, Counts::default());
        let mut add = |database: String, more: Counts| {
            let Some(own) = databases.get_mut(&database) else { return };
            for (count, more) in own.iter_mut().zip(more).chain(total.iter_mut().zip(more)) {
                *count = count.saturating_add(more);
            }
        };
        self.each("tables_config", &[], |table| {
            add(table.text("TABLE_SCHEMA"), [1, 0, 0, 0, 0]);
            Ok(())
        })?;
        self.each("partitions_meta", &[], |partition| {
            let tablets = partition.number("BUCKETS");
            let replicas = tablets.saturating_mul(partition.number("REPLICATION_NUM"));
            add(partition.text("DB_NAME"), [0, 1, 1, tablets, replicas]);
            Ok(())
        })?;
        let last = ("Total".into(), databases.len().to_string(), total);
        let all = databases.into_iter().map(|(name, counts)| (Value::Null, name, counts));
        let mut found = Vec::new();
        for (id, name, counts) in all.chain([last]) {
            let counts = counts.into_iter().chain([0; 4]).map(|count| count.to_string().into());
            let row: Vec<Value> = [id, name.into()].into_iter().chain(counts).collect();
            self.keep(found.len(), bytes(&row))?;
            found.push(row);
        }
        Ok(rows(STATISTIC, found))
    }

    fn groups(&self) -> Result<Rows, Failure> {
        let mut found = Vec::new();
        self.each_of(&ModuleTable::ColocationGroups.name(), &[], |group| {
            let value = |column: &str| group.text(&column.to_ascii_uppercase()).into();
            let row: Vec<Value> = GROUPS.split(", ").map(value).collect();
            self.keep(found.len(), bytes(&row))?;
            found.push(row);
            Ok(())
        })?;
        Ok(rows(GROUPS, found))
    }
}
