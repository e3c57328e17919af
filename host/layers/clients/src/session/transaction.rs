//! Follows the transaction that a client believes it has, and refuses what would break its promise.
//!
//! Each statement takes effect at once. The statements of the host and of the module that ships are
//! DDL, which commits by itself in MySQL and StarRocks too. So only an application's data is
//! refused to a transaction, unless a query can read it from the transaction's snapshot.

use std::collections::BTreeSet;

use quorate_sql::{Completion, TokenKind, TransactionMode, tokens};
use quorate_wire::{Codec, DecodeError, Failure, Reader, Reply, Value, Writer, codec, errors};

use crate::contract::is_shipped;
use crate::session::running::{Effect, Running};
use crate::session::{ActiveModule, Session, Statement, StatementContext, TransactionSnapshot};

/// Maximum number of savepoints that a session remembers. A further one counts as older than the
/// last write.
const SAVEPOINTS_MAX: usize = 64;
/// Maximum length of the name of a savepoint that is remembered, in bytes.
const SAVEPOINT_BYTES_MAX: usize = 256;

/// The things that a client relies on when it sends a statement.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct TransactionDemands {
    /// The client expects that it can roll a write back, or that it holds locks.
    pub is_open: bool,
    /// The client expects that nothing is written.
    pub is_read_only: bool,
    /// The client expects that all its reads see one state.
    pub needs_snapshot: bool,
}

impl TransactionDemands {
    /// Checks that a statement may write.
    ///
    /// # Errors
    /// 1792 in a read-only transaction, and 1179 for an application's data in any transaction.
    pub fn check_write(self, is_application_data: bool) -> Result<(), Failure> {
        if self.is_read_only {
            let message = "this statement writes, and the transaction is READ ONLY; nothing was \
                           changed. End it, or run SET SESSION TRANSACTION READ WRITE";
            return Err(Failure::of(errors::READ_ONLY_TRANSACTION, message));
        }
        if self.is_open && is_application_data {
            let message = "a module's command takes effect at once, so it cannot run in a \
                           transaction; nothing was changed. Turn autocommit on, as with SET \
                           autocommit = 1, and leave out BEGIN and LOCK TABLES. Send commands that \
                           belong together as an atomic batch";
            return Err(Failure::of(errors::IN_TRANSACTION, message));
        }
        Ok(())
    }

    /// Checks that a statement may read an application's data from the newest state.
    ///
    /// # Errors
    /// 1179 if the client has asked for a snapshot or for locks.
    pub fn check_read(self) -> Result<(), Failure> {
        if self.needs_snapshot {
            let message = "only the SELECTs of a MySQL connection can share a snapshot of a \
                           module, and nothing can lock one for writing. Leave out LOCK TABLES, \
                           and use autocommit or the isolation level READ COMMITTED";
            return Err(Failure::of(errors::IN_TRANSACTION, message));
        }
        Ok(())
    }
}

/// The transaction that the client has begun.
#[derive(Debug, Default)]
pub(super) struct Transaction {
    /// True from `BEGIN` to `COMMIT` or `ROLLBACK`.
    pub open: bool,
    /// True if a statement has changed something since the last `BEGIN`, `COMMIT` or `ROLLBACK`.
    written: bool,
    /// The savepoints after which nothing was changed.
    clean_savepoints: BTreeSet<String>,
    /// True from `LOCK TABLES` to `UNLOCK TABLES` or `BEGIN`.
    pub has_locks: bool,
    /// True if the client believes that it keeps other writers out, which no snapshot does.
    has_write_locks: bool,
    modes: Modes,
    /// The snapshot, from the first statement that relies on one.
    pub snapshot: Option<TransactionSnapshot>,
}
codec!(struct Transaction {
    open, written, clean_savepoints, has_locks, has_write_locks, modes, snapshot as LeftOut,
});

/// Leaves the snapshot out of a carried session, which never has one.
struct LeftOut(Option<TransactionSnapshot>);

impl Codec for LeftOut {
    fn encode(&self, _: &mut Writer) {}

    fn decode(_: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self(None))
    }
}

/// The modes that replace those of the session for one transaction.
#[derive(Debug, Clone, Copy, Default)]
struct Modes {
    is_read_only: Option<bool>,
    needs_snapshot: Option<bool>,
}
codec!(struct Modes { is_read_only, needs_snapshot });

impl Transaction {
    /// Sets the modes of this transaction, or of the next one if none has begun.
    pub fn set_modes(&mut self, modes: &[TransactionMode]) {
        use TransactionMode as Mode;
        for mode in modes {
            match mode {
                Mode::ReadOnly => self.modes.is_read_only = Some(true),
                Mode::ReadWrite => self.modes.is_read_only = Some(false),
                Mode::ReadUncommitted | Mode::ReadCommitted => {
                    self.modes.needs_snapshot = Some(false);
                }
                Mode::RepeatableRead | Mode::Serializable | Mode::ConsistentSnapshot => {
                    self.modes.needs_snapshot = Some(true);
                }
            }
        }
    }

    /// Notes the savepoint of a statement `SAVEPOINT` or `RELEASE SAVEPOINT`.
    pub fn note_savepoint(&mut self, sql: &str) {
        let name = savepoint_name(sql);
        if begins_with(sql, "RELEASE") {
            self.clean_savepoints.remove(&name);
        } else if self.clean_savepoints.len() < SAVEPOINTS_MAX && name.len() <= SAVEPOINT_BYTES_MAX
        {
            self.clean_savepoints.insert(name);
        }
    }
}

/// Returns the name with which a statement about a savepoint ends, in lower case.
fn savepoint_name(sql: &str) -> String {
    let all = tokens(sql).unwrap_or_default();
    let name = all.iter().rfind(|token| token.kind != TokenKind::Symbol);
    name.map(|name| name.value().to_lowercase()).unwrap_or_default()
}

fn begins_with(sql: &str, word: &str) -> bool {
    tokens(sql).is_ok_and(|all| all.first().is_some_and(|first| first.is_word(word)))
}

fn has_application_data(module: &ActiveModule) -> bool {
    !is_shipped(&module.description, module.api.is_some())
}

impl Session {
    /// Returns whether the next statement is part of a longer transaction.
    fn is_within_transaction(&self) -> bool {
        self.transaction.open || !self.autocommit()
    }

    /// Returns what the client relies on in its next statement.
    pub(super) fn demands(&self) -> TransactionDemands {
        let Transaction { has_locks, modes, .. } = self.transaction;
        let isolation = self.values.text("transaction_isolation");
        let needs_snapshot =
            modes.needs_snapshot.unwrap_or(matches!(isolation, "REPEATABLE-READ" | "SERIALIZABLE"));
        let is_read_only = self.values.get("transaction_read_only") == Some(&Value::Int(1));
        TransactionDemands {
            is_open: has_locks || self.is_within_transaction(),
            is_read_only: modes.is_read_only.unwrap_or(is_read_only),
            needs_snapshot: has_locks || needs_snapshot && self.is_within_transaction(),
        }
    }

    /// Returns the snapshot for a statement that demands one, if the session can keep one.
    pub(super) fn snapshot_for(
        &mut self,
        demands: TransactionDemands,
    ) -> Option<TransactionSnapshot> {
        let ends_with_statement = self.has_one_statement || self.is_carried;
        if !demands.needs_snapshot || ends_with_statement || self.transaction.has_write_locks {
            return None;
        }
        Some(self.transaction.snapshot.get_or_insert_default().clone())
    }

    /// Drops the snapshot if `SET` has ended its transaction, as by turning autocommit on.
    pub(super) fn drop_needless_snapshot(&mut self) {
        if !self.demands().needs_snapshot {
            self.transaction.snapshot = None;
        }
    }

    /// Takes the snapshot now. Otherwise the first query would.
    async fn take_snapshot(&mut self, running: &Running) -> Result<(), Failure> {
        let snapshot = self.snapshot_for(self.demands());
        let context = StatementContext { snapshot, ..self.context(running) };
        let backend = self.sessions.backend();
        let taken = backend.execute(context, Statement::TakeSnapshot);
        running.wait(Effect::None, taken).await.map(drop)
    }

    /// Notes a statement that the backend has executed.
    pub(super) fn note_statement(&mut self, has_written: bool) {
        if has_written {
            self.transaction.written = true;
            self.transaction.clean_savepoints.clear();
        }
        if !self.is_within_transaction() {
            self.transaction.modes = Modes::default();
        }
    }

    /// Refuses the beginning of a transaction that the next statement would know nothing of.
    pub(super) fn check_lasting(&self) -> Result<(), Failure> {
        if !self.has_one_statement {
            return Ok(());
        }
        let modules = self.sessions.backend().active_modules(self.identity.caller());
        let chosen = modules.iter().find(|active| match self.module() {
            Some(name) => active.description.name == name,
            None => !active.is_beside,
        });
        if chosen.is_some_and(has_application_data) {
            let message = "each statement of this client takes effect at once, in a session of its \
                           own, so there are no transactions or locks. Send commands that belong \
                           together as an atomic batch";
            return Err(Failure::of(errors::IN_TRANSACTION, message));
        }
        Ok(())
    }

    pub(super) async fn begin_transaction(
        &mut self,
        modes: &[TransactionMode],
        running: &Running,
    ) -> Result<Reply, Failure> {
        self.check_lasting()?;
        // `SET TRANSACTION` has chosen these, unless they belong to a transaction that ends here.
        let chosen = if self.transaction.open { Modes::default() } else { self.transaction.modes };
        self.transaction = Transaction { open: true, modes: chosen, ..Transaction::default() };
        self.transaction.set_modes(modes);
        if modes.contains(&TransactionMode::ConsistentSnapshot) {
            self.take_snapshot(running).await?;
        }
        Ok(Reply::done())
    }

    /// Ends the transaction. Begins the next one after `AND CHAIN`.
    pub(super) fn end_transaction(&mut self, completion: Completion) {
        self.released |= completion.release;
        let Transaction { has_locks, has_write_locks, modes, snapshot, .. } =
            std::mem::take(&mut self.transaction);
        self.transaction = Transaction {
            open: completion.chain,
            has_locks,
            has_write_locks,
            modes: if completion.chain { modes } else { Modes::default() },
            // Locks outlast `COMMIT`.
            snapshot: if has_locks { snapshot } else { None },
            ..Transaction::default()
        };
    }

    /// Executes `LOCK TABLES` or `UNLOCK TABLES`. As in StarRocks, nothing is locked. A snapshot
    /// stands in for the locks of a reader.
    pub(super) async fn lock_tables(
        &mut self,
        sql: &str,
        running: &Running,
    ) -> Result<Reply, Failure> {
        let has_locks = begins_with(sql, "LOCK");
        if has_locks {
            self.check_lasting()?;
        }

        // `mysqldump --single-transaction` unlocks without a lock, and goes on with its snapshot.
        if has_locks || self.transaction.has_locks {
            self.transaction.snapshot = None;
        }
        self.transaction.has_locks = has_locks;
        self.transaction.has_write_locks =
            tokens(sql).is_ok_and(|all| all.iter().any(|token| token.is_word("WRITE")));
        if has_locks {
            self.take_snapshot(running).await?;
        }
        Ok(Reply::done())
    }

    pub(super) fn roll_back(&mut self, completion: Completion) -> Result<Reply, Failure> {
        let mut leaves_ddl = self.transaction.written && self.is_within_transaction();
        self.end_transaction(completion);

        // Such a session cannot know what the client's earlier statements have written.
        if self.has_one_statement {
            let modules = self.sessions.backend().active_modules(self.identity.caller());
            if modules.iter().any(has_application_data) {
                return Err(not_rolled_back());
            }
            leaves_ddl = true;
        }

        // Pools send `ROLLBACK` whenever they get a connection back, so it must pass after DDL.
        if leaves_ddl {
            let Failure { code, message, .. } = not_rolled_back();
            return Ok(Reply::done().with_warning(code, message));
        }
        Ok(Reply::done())
    }

    /// Executes `ROLLBACK TO SAVEPOINT`. After DDL it fails in MySQL too.
    pub(super) fn roll_back_to_savepoint(&self, sql: &str) -> Result<Reply, Failure> {
        let Transaction { written, clean_savepoints, .. } = &self.transaction;
        if self.has_one_statement || *written && !clean_savepoints.contains(&savepoint_name(sql)) {
            return Err(not_rolled_back());
        }
        Ok(Reply::done())
    }
}

fn not_rolled_back() -> Failure {
    let message = "each statement takes effect at once; earlier changes could not be rolled back. \
                   Undo them with statements";
    Failure::of(errors::NOT_ROLLED_BACK, message)
}
