//! The parts of records and commands that both catalogs have. Their bytes never change.

use quorate_guest::{Context, codec};
use quorate_sql::ObjectPrivilege;

/// The maximum number of columns of a table, as in StarRocks (`max_column_number_per_table`).
pub const COLUMNS_MAX: usize = 10_000;

/// The time for which dropped objects can be recovered, in microseconds: a day.
pub const RECOVERABLE_US: u64 = 24 * 60 * 60 * 1_000_000;

/// The time of a change: the log entry, and the leader's clock in it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamp {
    /// The log sequence number.
    pub lsn: u64,
    /// The leader's clock in microseconds since 1970.
    pub time_us: u64,
}
codec!(struct Stamp { lsn, time_us });

impl Stamp {
    /// Returns the time of the entry that is being applied.
    pub fn of(context: &Context) -> Self {
        Self { lsn: context.lsn, time_us: context.time_us }
    }
}

/// An object that existed when the statement was evaluated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ref {
    /// The id at that time.
    pub id: u64,
    /// The name at that time.
    pub name: String,
}
codec!(struct Ref { id, name });

/// The kind of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A table.
    Table,
    /// A view.
    View,
}
codec!(enum Kind { 0 = Table, 1 = View });

impl Kind {
    /// Returns the privilege on a namespace with which objects of this kind are created there.
    pub fn creation(self) -> ObjectPrivilege {
        match self {
            Kind::Table => ObjectPrivilege::CreateTable,
            Kind::View => ObjectPrivilege::CreateView,
        }
    }

    /// Returns `table` or `view`, for messages and events.
    pub fn name(self) -> &'static str {
        match self {
            Kind::Table => "table",
            Kind::View => "view",
        }
    }

    /// Returns the `TABLE_TYPE` of `information_schema.tables`.
    pub fn table_type(self) -> &'static str {
        match self {
            Kind::Table => "BASE TABLE",
            Kind::View => "VIEW",
        }
    }
}
