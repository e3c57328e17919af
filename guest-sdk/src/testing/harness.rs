//! A test harness that treats a machine as a single frontend does.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::marker::PhantomData;

use quorate_wire::api::{Api, call_of_command};
use quorate_wire::contract::offers_lake;
use quorate_wire::roles::{ROOT_ROLE, ROOT_USER};
use quorate_wire::{
    Body, BodyPart, Codec, Constraint, Delegation, Description, Failure, Finding, HttpAnswer,
    HttpRequest, Listing, RelationName, Reply, SessionChange, Severity, Value, errors, pack_rows,
    unpack_rows,
};

use super::accounts::MemoryAccounts;
use super::cleanup::Cleanups;
use super::conversions::convert_tables;
use super::documents::MemoryDocuments;
use super::fuel::Fuel;
use super::indexes::{build_indexes, distrust_indexes};
use super::memory::{Event, MemoryStore};
use super::replay::{Entry, Log, Work, assert_same_digest, run};
use super::requests::History;
use super::round::Copied;
use super::watches::WatchedQuery;
use crate::machine::{Caller, Context, Machine, Request, Session, Then, Writing};
use crate::store::Job;

/// The maximum number of pages, steps or jobs in a row. More are considered an endless loop.
pub(super) const PAGES_MAX: usize = 100_000;
/// Noon on 1 January 2026, in microseconds since 1970.
pub(super) const NOON_US: u64 = 1_767_268_800_000_000;

/// A machine with a store, a session and a log position.
///
/// # Panics
/// Panics in these cases:
/// - The machine breaks a rule of the host: see [`MemoryStore`].
/// - A command, job or migration step has another result when it is applied again.
/// - A returned value changes when it is encoded and decoded.
/// - A row does not have one value per column of its relation.
pub struct Harness<M> {
    /// The state.
    pub store: MemoryStore,
    /// The documents that the machine reads and writes.
    pub documents: MemoryDocuments,
    /// The session. Replies can change its database, as on the host.
    pub session: Session,
    /// The user for whom statements run.
    pub caller: Caller,
    /// The users and roles that the machine can ask for. [`MemoryAccounts::caller`] returns values
    /// for [`caller`](Self::caller).
    pub accounts: MemoryAccounts,
    /// The log sequence number of the last entry; 0 before the first.
    pub lsn: u64,
    /// The clock for the next entries. Only the test changes it.
    pub time_us: u64,
    /// The events of all commands so far.
    pub events: Vec<Event>,
    /// The generations of the cluster.
    pub history: History,
    pub(super) follow_up: RefCell<Option<String>>,
    pub(super) space_effect: Cell<Option<crate::space::SpaceEffect>>,
    schema: u32,
    /// The schema of the rows that are not migrated yet, and the cursor of the next step.
    migrating: Option<(u32, Option<Vec<u8>>)>,
    pub(super) log: Log,
    /// The number of calls of `evaluate` so far. Each has another seed.
    pub(super) evaluations: Cell<u64>,
    pub(super) copied: Cell<Copied>,
    pub(super) trips: RefCell<Vec<Vec<String>>>,
    pub(super) cleanups: Cleanups,
    pub(super) fuel: Fuel,
    pub(super) watched: Vec<WatchedQuery>,
    pub(super) api: Api,
    machine: PhantomData<M>,
}

impl<M: Machine> Default for Harness<M> {
    fn default() -> Self {
        Self::new()
    }
}

impl<M: Machine> Harness<M> {
    /// Creates a machine on an empty store, with the user `root`, at noon on 1 January 2026.
    pub fn new() -> Self {
        let description = M::describe();
        let packed = Description::unpack(&description.pack());
        assert_eq!(packed, Ok(description.clone()), "the description must survive packing");
        let mut harness = Self {
            store: MemoryStore::default(),
            documents: MemoryDocuments::default(),
            session: Session { id: 1, database: None },
            caller: root(),
            accounts: MemoryAccounts::default(),
            lsn: 0,
            time_us: NOON_US,
            events: Vec::new(),
            history: History::default(),
            follow_up: RefCell::default(),
            space_effect: Cell::default(),
            schema: description.schema,
            migrating: None,
            log: Log::new(),
            evaluations: Cell::new(0),
            copied: Cell::default(),
            trips: RefCell::default(),
            cleanups: Cleanups::default(),
            fuel: Fuel {
                declared: description.limits.fuel,
                is_beside: M::api().is_some(),
                beside_max: quorate_wire::fuel::BESIDE_MAX,
                used: 0,
            },
            watched: Vec::new(),
            api: M::api().unwrap_or_default(),
            machine: PhantomData,
        };
        harness.follow_schedules();
        harness.log.store = harness.store.clone();
        harness
    }

    /// Evaluates a statement and applies the resulting command, if any.
    ///
    /// # Errors
    /// Returns the refusal of `evaluate` or `apply`.
    pub fn text(&mut self, statement: &str) -> Result<Reply, Failure> {
        self.request(Request::Text(statement))
    }

    /// Evaluates a request in bytes and applies the resulting command, if any.
    ///
    /// # Errors
    /// Returns the refusal of `evaluate` or `apply`.
    pub fn bytes(&mut self, request: &[u8]) -> Result<Reply, Failure> {
        self.request(Request::Bytes(request))
    }

    /// Evaluates an HTTP request and applies the resulting command, if any. Returns a refusal as
    /// the answer that [`Machine::http_failure`] makes of it.
    ///
    /// # Panics
    /// Also panics if the reply is no HTTP answer.
    pub fn http(&mut self, request: &HttpRequest) -> HttpAnswer {
        let unpacked = HttpRequest::unpack(&request.pack());
        assert_eq!(unpacked.as_ref(), Ok(request), "the request must survive packing");
        Self::http_answer(self.request(Request::Http(request)))
    }

    /// Returns the body of an answer with its documents, as the client gets it. In place of keys it
    /// has the field `key` with their access, for example `"key":"write s3://bucket/lake/orders"`.
    ///
    /// # Panics
    /// Panics if a document does not exist.
    pub fn body(&self, answer: &HttpAnswer) -> Vec<u8> {
        let part = |part: &BodyPart| match part {
            BodyPart::Bytes(bytes) => bytes.clone(),
            BodyPart::Document(location) => {
                let content = self.documents.get(location);
                content.unwrap_or_else(|| panic!("there is no document '{location}'")).to_vec()
            }
            BodyPart::Keys { .. } => format!("\"key\":\"{}\"", access(part)).into_bytes(),
        };
        answer.body.iter().flat_map(part).collect()
    }

    pub(super) fn request(&mut self, request: Request<'_>) -> Result<Reply, Failure> {
        self.copied.take();
        let reply = self.run(request, None, &[]).0?;
        for change in &reply.session {
            let SessionChange::Database(name) = change;
            self.session.database = Some(name.clone());
        }
        Ok(reply)
    }

    /// Reads all rows of a listing, as the host does.
    pub(super) fn list(&self, listing: Listing) -> Result<Reply, Failure> {
        let unpacked = Listing::unpack(&listing.pack());
        assert_eq!(unpacked.as_ref(), Ok(&listing), "the listing must survive packing");
        assert!(!listing.columns.is_empty(), "a listing must have columns");
        let rows = self.pages(&listing.relation, listing.columns.len(), &[])?;
        Ok(packed(Reply::from(Body::Rows(listing.answer(rows)))))
    }

    /// Writes documents and applies the command that follows, or returns the reply that follows. To
    /// test a race, evaluate two requests first and pass both results to this function afterwards.
    /// After the command, deletes the [documents](crate::documents) that its evaluation has named.
    ///
    /// # Errors
    /// Returns the refusal of the machine. The documents are then deleted; claimed folders stay
    /// claimed.
    pub fn write(&mut self, writing: &Writing<M::Command>) -> Result<Reply, Failure> {
        self.documents.write(&writing.claims, &writing.documents);
        let result = match &writing.then {
            Then::Reply(reply) => Ok(packed(reply.clone())),
            Then::Command(command) => self.apply(command),
        };
        if result.is_err() {
            writing.documents.iter().for_each(|(location, _)| self.documents.remove(location));
        } else if let Then::Command(command) = &writing.then {
            self.cleanups.run(command, &mut self.documents);
        }
        result
    }

    /// Applies a command at the next log sequence number. To test a race, evaluate two requests
    /// first and apply both commands afterwards.
    ///
    /// # Errors
    /// Returns the refusal of the machine. The writes and events of the command are dropped.
    pub fn apply(&mut self, command: &M::Command) -> Result<Reply, Failure> {
        let command = command.pack();
        self.check_call(&self.caller, &call_of_command(&command).unwrap_or_default())?;
        self.work(Work::Command(command))
    }

    /// Runs all due jobs, including those that they add, each at its own log sequence number.
    /// Returns how many ran.
    ///
    /// # Errors
    /// Returns the refusal of the first job that fails. That job stays in the store.
    pub fn run_jobs(&mut self) -> Result<u64, Failure> {
        let mut parked = std::collections::BTreeSet::new();
        for count in 0..PAGES_MAX as u64 {
            let is_due = |job: &&Job| job.due_us <= self.time_us && !self.waits_after_leap(job);
            let due = self.store.jobs().filter(is_due);
            let next = due.filter(|job| !parked.contains(&job.key)).min_by_key(|job| job.due_us);
            let Some(key) = next.map(|job| job.key.clone()) else { return Ok(count) };
            match self.work(Work::Job(key.clone())) {
                Err(failure) if crate::errors::DELETION_PAUSED.is(&failure) => parked.insert(key),
                ended => ended.map(|_| false)?,
            };
        }
        panic!("jobs are still due after {PAGES_MAX} of them");
    }

    /// Returns whether the host would keep a job until the pause ends.
    fn waits_after_leap(&self, job: &Job) -> bool {
        self.store.is_due_by_leap(job)
            && !offers_lake(&M::describe())
            && !self.api.ignores_leaps(&job.key)
    }

    /// Logs and applies a command or job.
    pub(super) fn work(&mut self, work: Work) -> Result<Reply, Failure> {
        self.refresh_watched();
        self.lsn += 1;
        let (context, command_bytes) = match &work {
            Work::Command(command) => (self.context(), command.len()),
            Work::Job(_) => (Context { caller: Caller::HOST, ..self.context() }, 0),
            Work::Given(job) => {
                let bytes = quorate_wire::fuel::job_bytes(&job.key, &job.payload);
                (Context { caller: Caller::HOST, ..self.context() }, bytes)
            }
        };
        // Keeps what the test has written directly to the store.
        self.store.savepoint();
        let outcome;
        (outcome, self.fuel.used) =
            twice(&mut self.store, |store| run::<M>(&context, store, &work));
        // A replay counts no fuel, so it must not run this work.
        let work = if self.fuel.check(command_bytes).is_ok() { vec![work] } else { Vec::new() };
        let outcome = self.fuel.check(command_bytes).and(outcome);
        if outcome.is_err() {
            self.store.roll_back();
        }
        self.events.extend(self.store.savepoint());
        let Context { time_us, caller, .. } = context;
        let accounts = self.accounts_of_module();
        self.log.entries.push(Entry { time_us, caller, accounts, work });
        self.refresh_watched();
        outcome
    }

    /// Returns all rows of the relation `schema.name` or `catalog.schema.name`, page by page.
    ///
    /// # Errors
    /// Returns the refusal of the machine.
    pub fn rows(
        &self,
        relation: &str,
        constraints: &[Constraint],
    ) -> Result<Vec<Vec<Value>>, Failure> {
        if self.caller.is_visitor() {
            return Err(Failure::of(errors::ACCESS_DENIED, "a visitor reads no table; log in"));
        }

        let wanted = relation_name(relation);
        let described = M::describe().relations.into_iter().find(|one| one.name == wanted);
        let described = match described {
            Some(described) => Some(described),
            None => M::relation(&self.context(), &self.reading(), &wanted)?,
        };
        let width = described.as_ref().map_or(0, |described| described.columns.len());
        self.pages(&described.map_or(wanted, |described| described.name), width, constraints)
    }

    /// Returns the rows of all pages of a relation with `width` columns.
    fn pages(
        &self,
        relation: &RelationName,
        width: usize,
        constraints: &[Constraint],
    ) -> Result<Vec<Vec<Value>>, Failure> {
        let mut rows = Vec::new();
        follow(|cursor| {
            let page = M::scan(&self.context(), &self.reading(), relation, constraints, cursor)?;
            assert!(
                page.rows.iter().all(|row| row.len() == width),
                "rows must have {width} values"
            );
            assert_eq!(unpack_rows(&pack_rows(&page.rows), width).as_ref(), Ok(&page.rows));
            rows.extend(page.rows);
            Ok(page.next)
        })?;
        Ok(rows)
    }

    /// Returns all findings, page by page.
    ///
    /// # Errors
    /// Returns the refusal of the machine.
    pub fn check(&self) -> Result<Vec<Finding>, Failure> {
        let mut findings = Vec::new();
        follow(|cursor| {
            let page = M::check(&self.store, cursor)?;
            findings.extend(page.findings);
            Ok(page.next)
        })?;
        Ok(findings)
    }

    /// Activates another version of the module on a copy of the state. Migrates the state if the
    /// schema differs, builds the indexes of a service, and checks it. `self` does not change.
    ///
    /// # Errors
    /// Fails if the new version does not migrate from this schema, if `migrate` or `check` fails,
    /// or if `check` finds an error.
    pub fn activate<N: Machine>(&self) -> Result<Harness<N>, Failure> {
        let mut next = self.succeeded_by::<N>();
        let from = self.schema;
        if next.schema != from {
            if !N::describe().migrates_from.contains(&from) {
                return Err(refusal(format!("the module does not migrate from schema {from}")));
            }
            distrust_indexes::<N>(&mut next.store);
            let mut again = next.store.clone();
            let migrated = follow(|cursor| N::migrate(&mut next.store, from, cursor));
            let repeated = follow(|cursor| N::migrate(&mut again, from, cursor));
            let same = migrated == repeated && next.store.pairs().eq(again.pairs());
            assert!(same, "migrated twice, the state had two results");
            migrated?;
            assert!(
                next.store.savepoint().is_empty(),
                "a migration emitted an event: the host would trap"
            );
        }
        build_indexes::<N>(&mut next.store)?;
        next.log = Log { store: next.store.clone(), lsn: next.lsn, entries: Vec::new() };
        match next.check()?.into_iter().find(|finding| finding.severity == Severity::Error) {
            Some(finding) => Err(refusal(format!("check found: {}", finding.note))),
            None => Ok(next.with_watches_of(self)),
        }
    }

    /// Activates another version that can read and write rows of this version's schema, on a copy
    /// of the state. Only conversions run; [`migrate_step`](Harness::migrate_step) does the rest.
    ///
    /// # Errors
    /// Fails if the new version does not serve this schema.
    pub fn serve<N: Machine>(&self) -> Result<Harness<N>, Failure> {
        if !N::describe().serves.contains(&self.schema) {
            return Err(refusal(format!("the module does not serve schema {}", self.schema)));
        }
        let mut next = self.succeeded_by::<N>();
        next.migrating = Some((self.schema, convert_tables::<N>(&mut next.store, self.schema)?));
        build_indexes::<N>(&mut next.store)?;
        next.log = Log { store: next.store.clone(), lsn: next.lsn, entries: Vec::new() };
        Ok(next.with_watches_of(self))
    }

    /// Runs the next step of the migration that [`serve`](Harness::serve) began. Returns whether
    /// more steps are left.
    ///
    /// # Errors
    /// Returns the refusal of the machine. The writes of the step are dropped.
    pub fn migrate_step(&mut self) -> Result<bool, Failure> {
        let Some((from, cursor)) = self.migrating.take() else { return Ok(false) };
        let next = match twice(&mut self.store, |store| M::migrate(store, from, cursor.as_deref()))
        {
            Ok(next) => next,
            Err(failure) => {
                self.store.roll_back();
                self.migrating = Some((from, cursor));
                return Err(failure);
            }
        };
        assert!(
            self.store.savepoint().is_empty(),
            "a migration emitted an event: the host would trap"
        );
        self.migrating = next.map(|cursor| (from, Some(cursor)));
        self.refresh_watched();
        Ok(self.migrating.is_some())
    }

    /// Creates a harness for another version on a copy of the state.
    fn succeeded_by<N: Machine>(&self) -> Harness<N> {
        let mut next = Harness::<N>::new();
        next.store = self.store.clone();
        next.documents = self.documents.clone();
        next.evaluations = self.evaluations.clone();
        next.session = self.session.clone();
        next.caller = self.caller.clone();
        next.accounts = self.accounts.clone();
        next.events = self.events.clone();
        next.history = self.history.clone();
        next.lsn = self.lsn + 1;
        next.time_us = self.time_us;
        next.fuel.is_beside |= self.fuel.is_beside;
        next.fuel.beside_max = self.fuel.beside_max;
        next.follow_schedules();
        next
    }

    /// Returns the log of all commands and jobs since this harness was created or activated.
    pub fn log(&self) -> &Log {
        &self.log
    }

    /// Replays the log under different conditions and checks that the results are equal: see
    /// [`assert_same_digest`]. Returns the digest. Writes that the test made directly to the store
    /// are not in the log.
    ///
    /// # Panics
    /// Panics if the results differ.
    pub fn assert_replays(&self) -> u64
    where
        M: 'static,
    {
        assert_same_digest::<M>(&self.log)
    }

    pub(super) fn context(&self) -> Context {
        let (lsn, time_us, schema) = (self.lsn, self.time_us, self.schema);
        let (caller, native_accounts) = (self.caller.clone(), self.accounts_of_module().native());
        Context { lsn, time_us, schema, caller, native_accounts, ..Context::default() }
    }
}

/// Returns the user with all privileges.
pub(super) fn root() -> Caller {
    Caller { id: ROOT_USER, name: "root".to_owned(), roles: vec![ROOT_ROLE] }
}

fn relation_name(text: &str) -> RelationName {
    match text.split('.').collect::<Vec<_>>()[..] {
        [schema, name] => RelationName::new(schema, name),
        [catalog, schema, name] => {
            RelationName { catalog: Some(catalog.to_owned()), ..RelationName::new(schema, name) }
        }
        _ => panic!("'{text}' is not of the form schema.name or catalog.schema.name"),
    }
}

/// Makes a call twice on the same state. Checks that both calls have the same outcome and effects.
fn twice<T: PartialEq + Debug>(store: &mut MemoryStore, call: impl Fn(&mut MemoryStore) -> T) -> T {
    let first = call(store);
    let effects = store.effects();
    store.roll_back();
    let second = call(store);
    assert_eq!(first, second, "made twice, the call gave two outcomes");
    assert!(effects == store.effects(), "made twice, the call wrote different data");
    second
}

fn refusal(message: String) -> Failure {
    Failure::of(errors::OTHER, message)
}

/// Encodes and decodes a reply, and checks that it does not change.
pub(super) fn packed(reply: Reply) -> Reply {
    if let Body::Rows(rows) = &reply.body {
        let width = rows.columns.len();
        assert!(rows.rows.iter().all(|row| row.len() == width), "rows must have {width} values");
    }
    let unpacked = Reply::unpack(&reply.pack());
    assert_eq!(unpacked.as_ref(), Ok(&reply), "the reply must survive packing");
    reply
}

/// Calls `step` without a cursor, then with each returned cursor, until it returns none.
pub(super) fn follow(
    mut step: impl FnMut(Option<&[u8]>) -> Result<Option<Vec<u8>>, Failure>,
) -> Result<(), Failure> {
    let mut cursor = None;
    for _ in 0..PAGES_MAX {
        cursor = step(cursor.as_deref())?;
        if cursor.is_none() {
            return Ok(());
        }
    }
    panic!("the cursor does not end after {PAGES_MAX} pages");
}

/// Describes keys as `read a`, `write a` or `write a, read b`, and a signature as `sign a`.
fn access(part: &BodyPart) -> String {
    match Delegation::of(part) {
        Some(Delegation::Keys(mut scope) | Delegation::KeysWithDefaults(mut scope, _)) => {
            scope.folders.retain(|folder| !scope.written.contains(folder));
            let groups = [("write", scope.written), ("read", scope.folders)].into_iter();
            let groups = groups.filter(|(_, folders)| !folders.is_empty());
            let texts = groups.map(|(verb, folders)| format!("{verb} {}", folders.join(" ")));
            texts.collect::<Vec<_>>().join(", ")
        }
        Some(signature) => format!("sign {}", signature.folders().join(" ")),
        None => String::new(),
    }
}
