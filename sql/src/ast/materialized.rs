//! Materialized views.

use crate::ast::{CreateView, Distribution, Every, IndexDef, ObjectName, PartitionTerm, Property};

/// A statement about one materialized view.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MaterializedStatement {
    /// `CREATE MATERIALIZED VIEW`.
    Create {
        /// The parts that a view has too. `or_replace` is false.
        view: CreateView,
        /// The other clauses.
        layout: Box<MaterializedLayout>,
    },
    /// `ALTER MATERIALIZED VIEW`.
    Alter {
        /// The materialized view.
        name: ObjectName,
        /// The change.
        action: MaterializedAction,
    },
    /// `DROP MATERIALIZED VIEW [IF EXISTS] name`.
    Drop {
        /// The materialized view.
        name: ObjectName,
        /// `IF EXISTS`: a missing view is no error.
        if_exists: bool,
    },
    /// `SHOW CREATE MATERIALIZED VIEW name`.
    ShowCreate(ObjectName),
}

impl MaterializedStatement {
    /// Returns the name of the materialized view.
    pub fn name(&self) -> &ObjectName {
        match self {
            Self::Create { view: CreateView { name, .. }, .. }
            | Self::Alter { name, .. }
            | Self::Drop { name, .. }
            | Self::ShowCreate(name) => name,
        }
    }
}

/// The clauses that say how the rows of a materialized view are stored and refreshed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MaterializedLayout {
    /// The indexes, which follow the names of the columns.
    pub indexes: Vec<IndexDef>,
    /// `PARTITION BY`; empty if there are no partitions.
    pub partition: Vec<PartitionTerm>,
    /// `DISTRIBUTED BY`.
    pub distribution: Option<Distribution>,
    /// `ORDER BY`.
    pub order_by: Vec<String>,
    /// `REFRESH`.
    pub refresh: Option<Refresh>,
    /// `PROPERTIES`.
    pub properties: Vec<Property>,
}

impl MaterializedLayout {
    /// Returns whether the view is synchronous: a part of its table, which each load updates.
    pub fn is_synchronous(&self) -> bool {
        self.refresh.is_none() && self.distribution.is_none()
    }
}

/// `REFRESH [IMMEDIATE | DEFERRED] MANUAL | ASYNC [[START (..)] EVERY (..)]`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Refresh {
    /// `DEFERRED`: no refresh follows the creation.
    pub deferred: bool,
    /// True for `ASYNC`, false for `MANUAL`.
    pub automatic: bool,
    /// `START`: the time of the first refresh. It is only set together with `every`.
    pub start: Option<String>,
    /// `EVERY`: the time between refreshes. Without it, changes of the tables cause them.
    pub every: Option<Every>,
}

/// The change in `ALTER MATERIALIZED VIEW`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MaterializedAction {
    /// `RENAME name`.
    Rename(String),
    /// `SWAP WITH name`.
    SwapWith(String),
    /// `ACTIVE` (true) or `INACTIVE`.
    SetActive(bool),
    /// `REFRESH ..`.
    SetRefresh(Refresh),
    /// `SET (..)`.
    SetProperties(Vec<Property>),
}
