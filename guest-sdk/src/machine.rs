//! The trait that a module implements, and the types of its calls.

use quorate_wire::roles::VISITOR;
use quorate_wire::{
    Api, Codec, Constraint, DecodeError, Description, Failure, Finding, HttpAnswer, HttpRequest,
    Listing, Relation, RelationName, Reply, Value, errors,
};

use crate::store::{ReadStore, WriteStore};

/// A replicated state machine.
///
/// Memory is not kept between calls: all state is in the store. `apply`, `run_job` and `migrate`
/// run on every frontend and must have the same result there, so they may depend only on their
/// arguments.
pub trait Machine {
    /// The command that [`evaluate`](Self::evaluate) proposes and [`apply`](Self::apply) runs.
    /// Commands are logged. So an upgrade that keeps the schema must still decode older commands.
    type Command: Codec;

    /// True if [`scan`](Self::scan) gets the constraint [`Constraint::USED_COLUMNS`]. A service
    /// then returns NULL for unused columns, which would mislead a machine that filters its rows.
    const TAKES_USED_COLUMNS: bool = false;

    /// Returns the module's description. It must be the same on every call.
    fn describe() -> Description;

    /// Returns the services that the module asks of the host for applications: idempotency keys and
    /// live events. It must be the same on every call. With an [`Api`], the module needs release
    /// 0.4.0.
    fn api() -> Option<Api> {
        None
    }

    /// Turns a request into a reply or into a command to be logged. Runs on the client's frontend,
    /// on a state that may be stale. So `apply` must check again what `evaluate` has checked.
    ///
    /// `documents` is empty in the first call. After [`Evaluation::Read`] the host calls again,
    /// with all documents that were asked for so far, in that order.
    ///
    /// `context` has the clock of this frontend, which is never earlier than the last applied
    /// entry, and a new [seed](Context::seed) for each call. So a module can create times, ids and
    /// locations here and pass them on in the command.
    ///
    /// # Errors
    /// Returns the reason if the request is refused. Then nothing is logged.
    fn evaluate(
        session: &Session,
        context: &Context,
        store: &dyn ReadStore,
        request: Request<'_>,
        documents: &[Document],
    ) -> Result<Evaluation<Self::Command>, Failure>;

    /// Works as [`evaluate`](Self::evaluate), and is the function that the host calls. The host
    /// shares a run of a watched query among users only if it has not asked for its context. So a
    /// service replaces this method, and asks only for the functions that need it.
    #[doc(hidden)]
    fn evaluate_lazily(
        session: &Session,
        context: LazyContext<'_>,
        store: &dyn ReadStore,
        request: Request<'_>,
        documents: &[Document],
    ) -> Result<Evaluation<Self::Command>, Failure> {
        Self::evaluate(session, context(), store, request, documents)
    }

    /// Turns a failure into the answer to an HTTP request: a refusal of `evaluate` or `apply`, or
    /// an error of the host, for example that no leader was found. It must depend on `failure`
    /// only.
    ///
    /// The default answers with the message as text and a status that fits the code. A module whose
    /// clients expect another form replaces it.
    fn http_failure(failure: &Failure) -> HttpAnswer {
        crate::http::failure(failure)
    }

    /// Runs a command at its log sequence number, on every frontend.
    ///
    /// # Errors
    /// Returns the reason if the current state does not allow the command. Its writes and events
    /// are dropped. The failure itself is the replicated outcome.
    fn apply(
        context: &Context,
        store: &mut dyn WriteStore,
        command: Self::Command,
    ) -> Result<Reply, Failure>;

    /// Runs a [`Job`](crate::Job) that `apply` or an earlier job has added. Every frontend runs it
    /// at the same log sequence number. The job is removed before the call. Work of several steps
    /// adds the job again, with its progress in the payload.
    ///
    /// # Errors
    /// Returns the reason if the current state does not allow the work. The host drops the writes
    /// and events and runs the job again after a second. The delay doubles with each failure, up to
    /// one hour. A module without jobs can keep this default.
    fn run_job(
        _context: &Context,
        _store: &mut dyn WriteStore,
        key: &[u8],
        _payload: &[u8],
    ) -> Result<(), Failure> {
        Err(unknown_job(key))
    }

    /// Describes a relation that SELECT names and that the description does not list, for example a
    /// table that a client created. Returns `None` if there is no such relation.
    ///
    /// # Errors
    /// The client gets the error instead of "unknown table". A module that lists all relations in
    /// its description can keep this default.
    fn relation(
        _context: &Context,
        _store: &dyn ReadStore,
        _name: &RelationName,
    ) -> Result<Option<Relation>, Failure> {
        Ok(None)
    }

    /// Returns one page of a relation that the description, [`relation`](Self::relation) or a
    /// [`Listing`] describes, under the name given there. `constraints` narrow the rows. They may
    /// be ignored, because the host filters again. `cursor` is the `next` of the previous page.
    ///
    /// # Errors
    /// Fails if the relation is unknown. A module without relations can keep this default.
    fn scan(
        _context: &Context,
        _store: &dyn ReadStore,
        relation: &RelationName,
        _constraints: &[Constraint],
        _cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        Err(Failure::of(errors::NO_SUCH_TABLE, format!("relation '{relation}' does not exist")))
    }

    /// Migrates the state from `from_schema` to the module's own schema version, in steps. The
    /// first call gets no cursor, each further call gets the cursor that the previous one returned.
    /// A call that returns no cursor is the last one.
    ///
    /// # Errors
    /// Fails if the state cannot be migrated. The activation is then rejected on all frontends. If
    /// [`serves`](Description::serves) lists `from_schema`, the module is already active, and only
    /// the migration stops. A module that accepts no older schema can keep this default.
    fn migrate(
        _store: &mut dyn WriteStore,
        from_schema: u32,
        _cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        Err(Failure::of(errors::OTHER, format!("cannot migrate from schema {from_schema}")))
    }

    /// Returns one page of contradictions in the state. `cursor` is the `next` of the previous
    /// page.
    ///
    /// # Errors
    /// Fails if the check itself is not possible.
    fn check(_store: &dyn ReadStore, _cursor: Option<&[u8]>) -> Result<CheckPage, Failure> {
        Ok(CheckPage::default())
    }
}

/// The client's session. [`Context::caller`] holds the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Session {
    /// The number of the client's connection on its frontend.
    pub id: u64,
    /// The current catalog and database of the session, if set: the text of a
    /// [`Place`](quorate_wire::Place).
    pub database: Option<String>,
}

/// A request as the client sent it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Request<'a> {
    /// A statement.
    Text(&'a str),
    /// Bytes whose format only client and module know.
    Bytes(&'a [u8]),
    /// An HTTP request. The reply must be one of [`Reply::http`].
    Http(&'a HttpRequest),
}

/// A file in a folder or an object store, outside of the replicated state. Documents never change:
/// a module writes a new one under a new location and replaces the location in its state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Document {
    /// The URL of the document, for example `s3://bucket/lake/orders/metadata/00007-a1.json`.
    pub location: String,
    /// The content; `None` if there is no such document.
    pub content: Option<Vec<u8>>,
}

/// Documents to write, and what follows. At most 256 folders and documents, with 512 MiB together.
#[derive(Debug, Clone, PartialEq)]
pub struct Writing<C> {
    /// Folders that the module begins to use, as URLs. The host marks each with the id of the
    /// cluster, and fails if another cluster has marked it. Documents can only be read and written
    /// in marked folders.
    pub claims: Vec<String>,
    /// Folders that must not belong to another cluster. Unlike with `claims`, a folder that cannot
    /// be reached is no error, so a command that needs no file works while a store is away.
    pub owned: Vec<String>,
    /// The documents: locations and contents. Each location must be new.
    pub documents: Vec<(String, Vec<u8>)>,
    /// The next step, after the host has written all documents.
    pub then: Then<C>,
}

/// The step after documents are written.
#[derive(Debug, Clone, PartialEq)]
pub enum Then<C> {
    /// Answers the client. Nothing is logged.
    Reply(Reply),
    /// Logs a command, which refers to the documents by location. The host deletes the documents if
    /// the command is refused, and keeps them if its outcome is unknown. If the command is refused
    /// with [`errors::CONFLICT`], the host also evaluates the request again on the new state, at
    /// most 32 times.
    Command(C),
}

/// The result of `evaluate`.
#[derive(Debug, Clone, PartialEq)]
pub enum Evaluation<C> {
    /// An answer for the client. Nothing is logged.
    Reply(Reply),
    /// A command. It is logged and passed to `apply` on every frontend.
    Command(C),
    /// An answer with any number of rows, which the host reads with [`Machine::scan`]. Nothing is
    /// logged.
    Listing(Listing),
    /// The locations of documents that the module needs. The host reads them and calls `evaluate`
    /// again. One request can read 256 documents with 512 MiB together, in 8 rounds. With optional
    /// documents, the limit is 10,240. Nothing is logged.
    Read(Vec<String>),
    /// Documents to write, and then a reply or a command.
    Write(Writing<C>),
}

/// The facts about the current log entry, equal on every frontend. In read-only calls they describe
/// the last applied entry, except that `evaluate` gets a time and a seed of its own.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Context {
    /// The log sequence number of the entry.
    pub lsn: u64,
    /// The position of the command in its entry, from 0.
    pub index: u32,
    /// The leader's clock when it created the entry, in microseconds since 1970. It never runs
    /// backwards from one entry to the next. In `evaluate`, the clock of the client's frontend, or
    /// the time of the last applied entry if that is later.
    pub time_us: u64,
    /// The schema version of the stored state.
    pub schema: u32,
    /// The caller. `apply` gets the user whose statement became the command. `evaluate`, `relation`
    /// and `scan` get the user of the session. `run_job` gets the host.
    pub caller: Caller,
    /// The seed; without it, a native module gets one that depends on LSN and index.
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    pub native_seed: Option<[u8; 32]>,
    /// The users and roles that a native module can ask for.
    #[cfg(not(target_family = "wasm"))]
    #[doc(hidden)]
    pub native_accounts: crate::testing::NativeAccounts,
}

/// Returns the context of a call. The first use asks the host for it.
#[doc(hidden)]
pub type LazyContext<'c> = &'c dyn Fn() -> &'c Context;

/// The user for whom a call runs. The default is [`NOBODY`](Self::NOBODY).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    /// The number of the user. A number is never reused. 0 is the host itself.
    pub id: u64,
    /// The name of the user; empty for the host itself.
    pub name: String,
    /// The numbers of the active roles, in ascending order.
    pub roles: Vec<u64>,
}

impl Caller {
    /// The host itself, for which jobs run. It may do everything.
    pub const HOST: Self = Self { id: 0, name: String::new(), roles: Vec::new() };

    /// A caller without any right. No user has its number.
    pub const NOBODY: Self = Self { id: u64::MAX, name: String::new(), roles: Vec::new() };

    /// A caller who has not logged in, and reaches only public calls. No user has its number.
    pub const VISITOR: Self = Self { id: VISITOR, name: String::new(), roles: Vec::new() };

    /// Returns whether the caller has not logged in. All visitors have the same number, so a row
    /// that belongs to that number belongs to all of them.
    pub fn is_visitor(&self) -> bool {
        self.id == VISITOR
    }
}

impl Default for Caller {
    fn default() -> Self {
        Self::NOBODY
    }
}

impl Context {
    /// Returns 32 bytes that clients cannot predict. In `apply` and `run_job` they are equal on
    /// every frontend. In `evaluate` they are new random bytes for each call. In other functions
    /// they are zeros. Use them for every random choice.
    pub fn seed(&self) -> [u8; 32] {
        #[cfg(target_family = "wasm")]
        return crate::glue::seed();
        #[cfg(not(target_family = "wasm"))]
        self.native_seed.unwrap_or_else(|| crate::testing::seed(self.lsn, self.index))
    }

    /// Says that the result of a query may change at this time, in microseconds since 1970. The
    /// host then runs a watched query again. Without it, a watched query that may read
    /// [`time_us`](Self::time_us) runs again each second. `u64::MAX` says that the result does not
    /// depend on the time.
    ///
    /// The earliest of several times counts, also if the query then fails. In a query that nobody
    /// watches, and in any other function, the call has no effect. A module that has this call
    /// needs release 0.6.0 and level 9; other modules do not import it.
    ///
    /// ```
    /// fn is_open(context: &quorate_guest::Context, end_us: u64) -> bool {
    ///     let is_open = context.time_us < end_us;
    ///     if is_open {
    ///         context.valid_until(end_us);
    ///     }
    ///     is_open
    /// }
    /// ```
    pub fn valid_until(&self, time_us: u64) {
        #[cfg(target_family = "wasm")]
        crate::glue::valid_until(time_us);
        #[cfg(not(target_family = "wasm"))]
        if let Some(host) = &self.native_accounts.0 {
            host.native_valid_until(time_us);
        }
    }
}

/// One page of a relation.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct RelationPage {
    /// The rows. Each has a value for each column of the relation.
    pub rows: Vec<Vec<Value>>,
    /// The cursor of the next page; `None` after the last page.
    pub next: Option<Vec<u8>>,
}

/// One page of findings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CheckPage {
    /// The contradictions that were found.
    pub findings: Vec<Finding>,
    /// The cursor of the next page; `None` after the last page.
    pub next: Option<Vec<u8>>,
}

/// Returns the failure for arguments that cannot be decoded.
pub(crate) fn undecodable(error: DecodeError) -> Failure {
    Failure::of(errors::OTHER, error.to_string())
}

/// Returns the failure for a job that no function of the module runs.
pub(crate) fn unknown_job(key: &[u8]) -> Failure {
    let key = key.escape_ascii();
    Failure::of(errors::OTHER, format!("the module does not know the job '{key}'"))
}
