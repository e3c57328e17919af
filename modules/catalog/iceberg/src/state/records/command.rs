//! The commands of the Iceberg catalog.
//!
//! A *warehouse* is a catalog, and a *namespace* a database. A *document* is a metadata file, and a
//! *swap* points a table to a new one. A *moment* is a point in time.
//!
//! Names are resolved when a request is evaluated, so commands contain ids. `apply` checks that
//! everything is still as the evaluation saw it, and otherwise refuses with
//! [`errors::CONFLICT`](quorate_guest::errors::CONFLICT). The host then evaluates the request
//! again, which finds the reason or the new state. So a command needs no `IF EXISTS`.
//!
//! Never change or reuse the number that `codec!` gives a variant. The golden tests fix the bytes.
//!
//! The *key* of a request is two digests: of its `Idempotency-Key` and of the request. A *history*
//! is the list of a table's snapshots in the state. The *keys* of the storage are credentials.

use quorate_guest::codec;

use super::footprints::{CommandId, UndoLimit};
use super::maintenance;
use super::restore::Step;
use super::rules::Edit;
use crate::format::appends::Further;
use crate::format::metadata::{Effects, Summary};
use crate::format::refusal::Refusal;
use crate::shared::model::{Ref, Stamp};
use crate::state::model::{Kind, Pointer, Properties};

/// A change, and the client that waits for its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// The change.
    pub action: Action,
    /// The form of the answer.
    pub client: Client,
}
codec!(struct Command { action, client });

/// The client that gets the answer to a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Client {
    /// A statement: the answer has no content.
    Sql,
    /// An HTTP request: the answer is the one of Iceberg's specification.
    Http {
        /// The key under which the answer is recorded, if the request has an `Idempotency-Key`.
        key: Option<(u64, u64)>,
    },
    /// An HTTP request whose client goes on to use the files of a table. With a new table, the
    /// client gets keys of the storage. With [`Action::Drop`], the table is unregistered.
    Engine {
        /// As for `Http`. The recorded answer has no keys.
        key: Option<(u64, u64)>,
    },
}
codec!(enum Client { 0 = Sql, 1 = Http { key }, 2 = Engine { key } });

/// A change of the Iceberg catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Creates a warehouse.
    CreateWarehouse {
        /// The name.
        name: String,
        /// The URL of the folder, without a slash at the end. The host has claimed it.
        location: String,
        /// The properties as written.
        properties: Properties,
    },
    /// Drops a warehouse, which must have no namespaces. Its files stay.
    DropWarehouse {
        /// The warehouse.
        warehouse: Ref,
    },
    /// Creates a namespace. Its parent must exist.
    CreateNamespace {
        /// The id of the warehouse.
        warehouse: u64,
        /// The names of the parents, outermost first, and the new name.
        levels: Vec<String>,
        /// The properties.
        properties: Properties,
    },
    /// Sets and removes properties of a namespace. Names that it does not have are no error.
    SetProperties {
        /// The id of the namespace.
        namespace: u64,
        /// The properties to set.
        set: Properties,
        /// The names of the properties to remove.
        remove: Vec<String>,
    },
    /// Drops a namespace, which must be empty.
    DropNamespace {
        /// The id of the namespace.
        namespace: u64,
    },
    /// Creates, changes or replaces one table or view. The answer is its metadata.
    Commit(Box<Swap>),
    /// Creates or changes several tables: all or none.
    Transaction {
        /// The tables that change.
        swaps: Vec<Swap>,
        /// The ids of the tables that the transaction names but does not change, and the versions
        /// that have met its requirements. The tables must still have these versions.
        unchanged: Vec<(u64, u64)>,
    },
    /// Gives a table or view another name or namespace.
    Rename {
        /// The table or view.
        object: Named,
        /// The id of the new namespace.
        namespace: u64,
        /// The new name.
        name: String,
    },
    /// Drops a table or view. It can be recovered for a day.
    Drop {
        /// The table or view.
        object: Named,
        /// True if the files are to be deleted when it can no longer be recovered.
        purge: bool,
    },
    /// Recovers a dropped table or view.
    Recover {
        /// The id that it had.
        id: u64,
        /// The id of the warehouse.
        warehouse: u64,
        /// The namespace and the name that it had.
        from: (Vec<String>, String),
        /// The id of the namespace and the name that it gets.
        to: (u64, String),
    },
    /// Sets properties of a warehouse.
    AlterWarehouse {
        /// The warehouse.
        warehouse: Ref,
        /// The properties to set.
        set: Properties,
    },
    /// Sets and removes properties of a warehouse.
    AmendWarehouse {
        /// The warehouse.
        warehouse: Ref,
        /// The properties to set.
        set: Properties,
        /// The names of the properties to remove.
        remove: Vec<String>,
    },
    /// Drops a warehouse with everything in it. Its files stay.
    ForceDropWarehouse {
        /// The warehouse.
        warehouse: Ref,
    },
    /// Drops a namespace with everything in it. Its tables and views can be recovered for a day.
    ForceDropNamespace {
        /// The id of the namespace.
        namespace: u64,
    },
    /// Reserves the folders of a table that a client will create with a commit.
    Stage {
        /// The creation. Its document exists only if `metadata` is `None`.
        swap: Box<Swap>,
        /// The first metadata, for the answer, unless it is too long for the log.
        metadata: Option<String>,
    },
    /// Keeps a moment under a name.
    CreateTag {
        /// The id of the warehouse.
        warehouse: u64,
        /// The name.
        name: String,
        /// The moment, or `None` for that of this command.
        at: Option<Stamp>,
    },
    /// Drops a tag.
    DropTag {
        /// The id of the warehouse.
        warehouse: u64,
        /// The name.
        name: String,
    },
    /// Removes tables from all earlier moments, and purges those that are dropped.
    Erase {
        /// The id of the warehouse.
        warehouse: u64,
        /// The levels of the namespace that the statement names.
        levels: Vec<String>,
        /// The name in the statement.
        name: String,
        /// The ids of the tables.
        tables: Vec<u64>,
    },
    /// Runs a step of a restore.
    Restore(Box<Step>),
    /// Runs a whole restore of the objects that have changed from its moment up to an LSN.
    Undo {
        /// The only step.
        step: Box<Step>,
        /// The LSN.
        until: u64,
    },
    /// Runs a whole restore of the objects that one merge or restore has changed.
    UndoCommand {
        /// The only step.
        step: Box<Step>,
        /// That merge or restore.
        command: CommandId,
    },
    /// Changes the tasks of maintenance. It may include the commit of an expiry.
    Maintain(Box<maintenance::Step>),
    /// Creates, changes or drops the binding of a commit rule.
    Bind {
        /// The name, in small letters.
        name: String,
        /// The change.
        edit: Box<Edit>,
    },
    /// Changes nothing. Records the refusal of a request with an `Idempotency-Key`.
    Refuse(Refusal),
    /// Counts a conflict: an append was refused because another commit changed the table first. The
    /// client gets that refusal as its answer.
    CountConflict {
        /// The id of the table.
        table: u64,
        /// The refusal.
        refusal: Refusal,
    },
}
// Never change or reuse a tag. An earlier catalog has used 6.
codec!(enum Action {
    0 = CreateWarehouse { name, location, properties },
    1 = DropWarehouse { warehouse },
    2 = CreateNamespace { warehouse, levels, properties },
    3 = SetProperties { namespace, set, remove },
    4 = DropNamespace { namespace },
    5 = Commit(swap),
    7 = Rename { object, namespace, name },
    8 = Drop { object, purge },
    9 = Recover { id, warehouse, from, to },
    10 = Refuse(refusal),
    11 = AlterWarehouse { warehouse, set },
    13 = ForceDropWarehouse { warehouse },
    14 = ForceDropNamespace { namespace },
    15 = Transaction { swaps, unchanged },
    16 = Stage { swap, metadata },
    17 = AmendWarehouse { warehouse, set, remove },
    18 = CreateTag { warehouse, name, at },
    19 = DropTag { warehouse, name },
    20 = Erase { warehouse, levels, name, tables },
    24 = Restore(step),
    28 = Maintain(step),
    29 = CountConflict { table, refusal },
    32 = Bind { name, edit },
    33 = Undo { step, until },
    34 = UndoCommand { step, command },
});

impl Action {
    /// Returns the action for the step of a restore, or of an undo.
    pub(crate) fn restoring(step: Step, limit: Option<UndoLimit>) -> Self {
        let step = Box::new(step);
        match limit {
            Some(UndoLimit::Until(until)) => Self::Undo { step, until },
            Some(UndoLimit::Command(command)) => Self::UndoCommand { step, command },
            None => Self::Restore(step),
        }
    }

    /// Returns the swap of a commit, or of a transaction that changes one table. DuckDB sends each
    /// commit as such a transaction.
    pub fn only_swap(&self) -> Option<&Swap> {
        match self {
            Self::Commit(swap) => Some(swap),
            Self::Transaction { swaps, .. } if swaps.len() == 1 => swaps.first(),
            _ => None,
        }
    }

    /// Works as [`only_swap`](Self::only_swap).
    pub fn only_swap_mut(&mut self) -> Option<&mut Swap> {
        match self {
            Self::Commit(swap) => Some(swap),
            Self::Transaction { swaps, .. } if swaps.len() == 1 => swaps.first_mut(),
            _ => None,
        }
    }

    /// Returns the other requests whose appends were combined into this commit.
    pub fn further(&self) -> &[Further] {
        self.only_swap().map_or(&[], Swap::further)
    }
}

/// A table or view with the name that it had when the request was evaluated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Named {
    /// The id of the object.
    pub id: u64,
    /// The id of its namespace.
    pub namespace: u64,
    /// Its name.
    pub name: String,
}
codec!(struct Named { id, namespace, name });

/// The exchange of the pointer to a metadata document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Swap {
    /// The table or view.
    pub target: Target,
    /// The new document. It exists.
    pub metadata: Pointer,
    /// The UUID in the new document.
    pub uuid: String,
    /// The URL of the folder with the files, without a slash at the end.
    pub location: String,
    /// The difference between the old and the new document.
    pub summary: Summary,
}
codec!(struct Swap { target, metadata, uuid, location, summary });

impl Swap {
    fn further(&self) -> &[Further] {
        self.summary.effects.as_ref().map_or(&[], Effects::further)
    }
}

/// The table or view whose pointer changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// A new one, whose name must be free.
    New {
        /// The kind.
        kind: Kind,
        /// The id of the namespace.
        namespace: u64,
        /// The name.
        name: String,
        /// The first version number.
        version: u64,
    },
    /// An existing one, which must still have this version.
    Existing {
        /// The id.
        id: u64,
        /// The version that the new document replaces.
        version: u64,
    },
    /// An existing one, which must still have this version. Its document is replaced by one of
    /// another history, and the summary describes the new document alone.
    Replaced {
        /// The id.
        id: u64,
        /// The version that the new document replaces.
        version: u64,
    },
}
codec!(enum Target {
    0 = New { kind, namespace, name, version },
    1 = Existing { id, version },
    2 = Replaced { id, version },
});

/// The ways to use the storage that a client asks for, or that a catalog offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ways {
    pub keys: bool,
    pub signatures: bool,
}
codec!(struct Ways { keys, signatures });

#[cfg(test)]
mod tests;
