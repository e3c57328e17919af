//! Statements about the client's session.

use crate::ast::{Limit, ShowFilter};

/// Changes or shows the session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SessionStatement {
    /// `SET ..` with one or more assignments, which are applied in order.
    Set(Vec<Assignment>),
    /// `SET [scope] TRANSACTION ..`.
    SetTransaction {
        /// The scope; `None` means only the next transaction.
        scope: Option<Scope>,
        /// The transaction's properties, at least one.
        modes: Vec<TransactionMode>,
    },
    /// `BEGIN` or `START TRANSACTION ..`.
    Begin(Vec<TransactionMode>),
    /// `COMMIT`.
    Commit(Completion),
    /// `ROLLBACK`.
    Rollback(Completion),
    /// `SAVEPOINT name` or `RELEASE SAVEPOINT name`.
    Savepoint,
    /// `ROLLBACK TO [SAVEPOINT] name`.
    RollbackToSavepoint,
    /// `SHOW [scope] VARIABLES`.
    ShowVariables {
        /// The scope of the variables.
        scope: Scope,
        /// The condition on the rows.
        filter: Option<ShowFilter>,
    },
    /// `SHOW [scope] STATUS`.
    ShowStatus {
        /// The scope of the counters.
        scope: Scope,
        /// The condition on the rows.
        filter: Option<ShowFilter>,
    },
    /// `SHOW WARNINGS`.
    ShowWarnings(Option<Limit>),
    /// `SHOW ERRORS`.
    ShowErrors(Option<Limit>),
    /// `SHOW COUNT(*) WARNINGS`.
    CountWarnings,
    /// `SHOW COUNT(*) ERRORS`.
    CountErrors,
    /// `SHOW [FULL] PROCESSLIST`.
    ShowProcesslist {
        /// True if statements are shown in full length.
        full: bool,
    },
    /// `SHOW [STORAGE] ENGINES`.
    ShowEngines,
    /// `SHOW COLLATION`.
    ShowCollation(Option<ShowFilter>),
    /// `SHOW CHARACTER SET`.
    ShowCharacterSet(Option<ShowFilter>),
    /// `SHOW PLUGINS`.
    ShowPlugins,
    /// `SHOW PRIVILEGES`.
    ShowPrivileges,
    /// `LOCK TABLES ..` or `UNLOCK TABLES`.
    LockTables,
    /// `KILL [CONNECTION | QUERY] id`.
    Kill {
        /// The connection, or only its running statement.
        target: KillTarget,
        /// The id of the connection.
        id: u64,
    },
}

/// The scope of a variable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Scope {
    /// `GLOBAL`: new sessions on all frontends. The value survives restarts.
    Global,
    /// `SESSION`, `LOCAL`, or no keyword: the client's connection.
    Session,
    /// `PERSIST`: the same as `GLOBAL` here. In MySQL, only this scope survives a restart.
    Persist,
    /// `PERSIST_ONLY`: in MySQL, the server from its next start on. The host refuses it.
    PersistOnly,
}

/// One assignment of `SET`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Assignment {
    /// `[scope] name = value`, `@@[scope.]name = value`.
    Variable {
        /// The scope of the variable.
        scope: Scope,
        /// The variable's name in the case written, including dots.
        name: String,
        /// The new value.
        value: SetValue,
    },
    /// `@name = value`.
    User {
        /// The variable's name, without `@`.
        name: String,
        /// The new value.
        value: SetValue,
    },
    /// `NAMES charset [COLLATE collation]`; `DEFAULT` is `None`.
    Names {
        /// The character set.
        charset: Option<String>,
        /// The collation.
        collation: Option<String>,
    },
    /// `CHARACTER SET charset`; `DEFAULT` is `None`.
    CharacterSet(Option<String>),
}

/// The right side of an assignment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SetValue {
    /// `DEFAULT`.
    Default,
    /// `NULL`.
    Null,
    /// A number as written, with its sign.
    Number(String),
    /// A string with resolved escapes.
    String(String),
    /// A word without quotes, such as `ON`, `TRUE` or `utf8mb4`.
    Word(String),
    /// `@@[scope.]name`.
    Variable {
        /// The scope of the variable.
        scope: Scope,
        /// The variable's name in the case written.
        name: String,
    },
    /// `@name`.
    User(String),
    /// Any other expression, as written.
    Expression(String),
}

/// A property of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TransactionMode {
    /// `ISOLATION LEVEL READ UNCOMMITTED`.
    ReadUncommitted,
    /// `ISOLATION LEVEL READ COMMITTED`.
    ReadCommitted,
    /// `ISOLATION LEVEL REPEATABLE READ`.
    RepeatableRead,
    /// `ISOLATION LEVEL SERIALIZABLE`.
    Serializable,
    /// `READ WRITE`.
    ReadWrite,
    /// `READ ONLY`.
    ReadOnly,
    /// `WITH CONSISTENT SNAPSHOT`.
    ConsistentSnapshot,
}

/// The effects of `COMMIT` or `ROLLBACK` beyond the end of the transaction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Completion {
    /// `AND CHAIN`: another transaction begins.
    pub chain: bool,
    /// `RELEASE`: the connection is closed.
    pub release: bool,
}

/// The target of `KILL`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum KillTarget {
    /// The connection.
    Connection,
    /// Only the running statement.
    Query,
}
