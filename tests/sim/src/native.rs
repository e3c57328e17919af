//! Runs versions of the module `kv` that are compiled into the simulation: the code that ships as
//! WebAssembly, without the engine. Each version also contains the catalog of Iceberg tables.

pub(super) mod beside;
pub(super) mod verdicts;

use std::cell::Cell;
use std::marker::PhantomData;
use std::sync::Arc;

use bytes::Bytes;
use catalog::Catalog;
use catalog_iceberg::state::moments::{TAG_ORDER, UNDO};
use quorate::faults::{Defect, has_defect};
use quorate::wasm::{
    self, CallAccounts, ClientSession, EntryContext, Evaluation, Fault, JobChange, Native,
    NativeStore, Page,
};
use quorate_guest::outbound::{Admission, OutboxEntry};
use quorate_guest::rules::Verdict;
use quorate_guest::store::PAGE_ROWS_MAX;
use quorate_guest::testing::{Accounts, EvaluationStore, Given, History, NativeAccounts};
use quorate_guest::{
    Caller, Codec, Context, DecodeError, Deletion, Document, Job, Machine, ReadStore, Request,
    Session, Then, WriteStore, Writing, store,
};
use quorate_wire::{
    Description, Failure, Finding, HttpAnswer, HttpRequest, RelationName, Reply, pack_rows,
};

use self::verdicts::Way;
use super::installed::InstalledReleases;
use super::queries::Query;
use super::release::Release;

/// Number of rows per migration step. So small that even a few keys need several steps.
const STEP_ROWS: u32 = 1;
/// Text that every value of client 1 contains, and no value of another client.
/// [`Release::Stopping`] does not migrate these values.
const NOT_MIGRATED: &[u8] = b"1-";

/// The first byte of the catalog's keys and commands. As a request, it asks for the list of all
/// Iceberg tables.
pub(super) const CATALOG: &[u8] = &[100];
/// The machine's keys and commands have no prefix. Those of `kv` begin with lower bytes.
const MACHINE: &[u8] = &[];

/// Runs a [`Machine`] and the [`Catalog`] as one of the simulated versions. The machine answers
/// requests in bytes, the catalog answers statements and HTTP requests. Loading the module fails
/// while the host lacks this version.
pub(super) struct NativeModule<M> {
    release: Release,
    installed: Arc<InstalledReleases>,
    machine: PhantomData<fn() -> M>,
}

impl<M> NativeModule<M> {
    pub fn new(release: Release, installed: Arc<InstalledReleases>) -> Self {
        Self { release, installed, machine: PhantomData }
    }
}

/// Adapts the host's view of the store to the interface of the SDK.
struct Store<'a, 'b> {
    inner: &'a mut NativeStore<'b>,
    /// The first bytes of all keys, which the machine does not see.
    prefix: &'static [u8],
    /// Maximum number of rows per scan.
    rows_max: u32,
    /// True if a scan has returned a value that contains [`NOT_MIGRATED`].
    has_refused: Cell<bool>,
    /// The first byte of the keys that scans do not find, because of an injected defect.
    hidden: Option<u8>,
    /// The key that reads do not find, for the same reason.
    hidden_key: Option<Vec<u8>>,
    /// The context of the call, if it may use commit rules.
    entry: Option<&'a EntryContext>,
}

impl<'a, 'b> Store<'a, 'b> {
    fn new(inner: &'a mut NativeStore<'b>, prefix: &'static [u8]) -> Self {
        let (has_refused, hidden, hidden_key, entry) = Default::default();
        Self { inner, prefix, rows_max: PAGE_ROWS_MAX, has_refused, hidden, hidden_key, entry }
    }

    /// Returns the store of the catalog for one request. If that may remove snapshots, a defect
    /// hides rows that tell which of them moments need.
    fn of_catalog(
        inner: &'a mut NativeStore<'b>,
        entry: &'a EntryContext,
        may_expire: bool,
    ) -> Self {
        let tables = [
            (Defect::IgnoredHistory, UNDO.prefix(&0_u64)[0]),
            (Defect::IgnoredTags, TAG_ORDER.prefix(&0_u64)[0]),
        ];
        let hidden = tables.into_iter().find(|(defect, _)| may_expire && has_defect(*defect));
        Self {
            hidden: hidden.map(|(_, first)| first),
            entry: Some(entry),
            ..Self::new(inner, CATALOG)
        }
    }

    fn entry(&self) -> &'a EntryContext {
        self.entry.expect("only requests, commands and jobs of the catalog use rules")
    }

    /// Returns a key or a command with the prefix.
    fn full(&self, bytes: &[u8]) -> Vec<u8> {
        [self.prefix, bytes].concat()
    }
}

impl ReadStore for Store<'_, '_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        let is_hidden = self.hidden_key.as_deref() == Some(key);
        self.inner.get(&self.full(key)).filter(|_| !is_hidden).map(Vec::from)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> store::Page {
        if self.hidden.is_some_and(|first| low.starts_with(&[first])) {
            return store::Page { pairs: Vec::new(), next: None };
        }
        let (low, high) = (self.full(low), self.full(high));
        let scan = self.inner.scan(&low, &high, reverse, max_rows.min(self.rows_max) as usize);
        let is_refused =
            |value: &[u8]| value.windows(NOT_MIGRATED.len()).any(|part| part == NOT_MIGRATED);
        let has_refused = scan.pairs.iter().any(|(_, value)| is_refused(value));
        self.has_refused.set(self.has_refused.get() || has_refused);
        let own = |key: Bytes| key[self.prefix.len()..].to_vec();
        let pairs: Vec<_> =
            scan.pairs.into_iter().map(|(key, value)| (own(key), Vec::from(value))).collect();
        let next = pairs
            .last()
            .filter(|_| !scan.done)
            .map(|(key, _)| if reverse { key.clone() } else { [&key[..], &[0]].concat() });
        store::Page { pairs, next }
    }

    fn native_clock(&self) -> (Option<u64>, Option<quorate_guest::clock::Reset>) {
        (self.inner.paused_at(), None)
    }

    fn native_judge(&self, rule: &str, change: &str, settings: &[(String, String)]) -> Verdict {
        match self.inner.judge(self.entry(), rule, change, settings) {
            wasm::Verdict::Accepted => Verdict::Accepted,
            wasm::Verdict::Refused(reason) => Verdict::Refused(reason),
            wasm::Verdict::Failed(reason) => Verdict::Failed(reason),
        }
    }
}

impl WriteStore for Store<'_, '_> {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        let key = self.full(key);
        self.inner.put(&key, value);
    }

    fn delete(&mut self, key: &[u8]) {
        let key = self.full(key);
        self.inner.delete(&key);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        let (low, high) = (self.full(low), self.full(high));
        let (rows, next) = self.inner.delete_some(&low, &high, rows_max);
        Deletion { rows, next: next.map(|next| next[self.prefix.len()..].to_vec()) }
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        self.inner.emit(topic, key, body);
    }

    fn put_job(&mut self, job: &Job) {
        let Job { key, due_us, payload } = job.clone();
        self.inner.change_job(JobChange::Put { key: key.into(), due_us, payload: payload.into() });
    }

    fn delete_job(&mut self, key: &[u8]) {
        self.inner.change_job(JobChange::Delete(Bytes::copy_from_slice(key)));
    }

    fn native_send(&mut self, entry: &OutboxEntry) -> Admission {
        self.inner.send(entry.clone())
    }

    fn native_retain(&mut self, rule: &str) -> Result<(), String> {
        let entry = self.entry();
        self.inner.retain(entry, rule)
    }

    fn native_release(&mut self, rule: &str) {
        let entry = self.entry();
        self.inner.release(entry, rule);
    }
}

/// Passes the questions of a machine about users and roles to the host.
struct HostAccounts(CallAccounts);

impl Accounts for HostAccounts {
    fn find_user(&self, name: &str, host: &str) -> Option<u64> {
        self.0.find_user(name, host)
    }

    fn find_role(&self, name: &str) -> Option<u64> {
        self.0.find_role(name)
    }

    fn name_of(&self, id: u64) -> Option<String> {
        self.0.name_of(id)
    }

    fn may(&self, caller: &Caller, privilege: &str) -> bool {
        self.0.may(&host_caller(caller), privilege)
    }

    fn inactive_roles(&self, caller: &Caller) -> Vec<String> {
        self.0.inactive_roles(&host_caller(caller))
    }
}

fn host_caller(caller: &Caller) -> quorate::types::Caller {
    let Caller { id, name, roles } = caller.clone();
    quorate::types::Caller { id, name, roles, ..quorate::types::Caller::NOBODY }
}

fn context(entry: &EntryContext) -> Context {
    let quorate::types::Caller { id, name, roles, .. } = entry.caller.clone();
    Context {
        lsn: entry.lsn.0,
        index: entry.index,
        time_us: entry.time_us,
        schema: entry.schema,
        caller: Caller { id, name, roles },
        native_seed: Some(entry.seed),
        native_accounts: NativeAccounts(Some(Arc::new(HostAccounts(entry.accounts.clone())))),
    }
}

fn history(entry: &EntryContext) -> History {
    entry.history.as_ref().map_or_else(History::default, |history| History {
        generation: history.generation(),
        ends: history.ends().unwrap_or_default(),
    })
}

fn malformed(error: DecodeError) -> Failure {
    Failure::new(1105, "HY000", error.to_string())
}

fn document(document: &wasm::Document) -> Document {
    let wasm::Document { location, content } = document;
    Document { location: location.clone(), content: content.as_deref().map(<[u8]>::to_vec) }
}

fn writing<C>(
    writing: Writing<C>,
    deletions: Vec<String>,
    pack: impl Fn(C) -> Bytes,
) -> wasm::Writing {
    let Writing { claims, owned, documents, then } = writing;
    wasm::Writing {
        claims,
        owned,
        deletions,
        documents: documents.into_iter().map(|(at, content)| (at, content.into())).collect(),
        then: match then {
            Then::Reply(reply) => wasm::Then::Reply(reply),
            Then::Command(command) => wasm::Then::Command(pack(command)),
        },
    }
}

/// Returns the wishes of a call as the host takes them.
fn asked(store: &EvaluationStore<'_>) -> wasm::Asked {
    let asked = store.asked();
    let readings = asked.readings.into_iter().map(|(location, how)| {
        (
            location,
            wasm::ReadAs { is_held: how.is_held, optional_bytes_max: how.optional_bytes_max },
        )
    });
    wasm::Asked {
        follow_up: store.follow_up(),
        readings: readings.collect(),
        turn: asked.turn.map(Bytes::from),
        served: asked.served,
        ..wasm::Asked::default()
    }
}

/// Lets a machine evaluate a request.
fn evaluate<M: Machine>(
    store: &Store<'_, '_>,
    entry: &EntryContext,
    session: &ClientSession,
    request: Request<'_>,
    documents: &[wasm::Document],
) -> Result<Evaluation, Failure> {
    let session = Session { id: session.id, database: session.database.clone() };
    let documents: Vec<_> = documents.iter().map(document).collect();
    let pack = |command: M::Command| Bytes::from(store.full(&command.pack()));
    let wasm::Given { documents: held, turn, waiting } = store.inner.given();
    let held: Vec<_> = held.iter().map(document).collect();
    let unpack = |request: &wasm::Request| match request {
        wasm::Request::Http(packed) => HttpRequest::unpack(packed).map_err(malformed),
        other => panic!("{other:?} is offered as a companion"),
    };
    let waiting = waiting.iter().map(|request| unpack(request)).collect::<Result<Vec<_>, _>>()?;
    let given = Given { documents: &held, turn: turn.as_deref(), waiting: &waiting };
    let naming = EvaluationStore::new(store).with_history(history(entry)).with(given);
    let evaluation = M::evaluate(&session, &context(entry), &naming, request, &documents);
    store.inner.ask(asked(&naming));
    let evaluation = evaluation?;
    let (evaluation, deletions) = naming.finish(evaluation);
    Ok(match evaluation {
        quorate_guest::Evaluation::Reply(reply) => Evaluation::Reply(reply),
        quorate_guest::Evaluation::Listing(listing) => Evaluation::Listing(listing),
        quorate_guest::Evaluation::Command(command) => Evaluation::Command(pack(command)),
        quorate_guest::Evaluation::Read(locations) => Evaluation::Read(locations),
        quorate_guest::Evaluation::Write(documents) => {
            Evaluation::Write(writing(documents, deletions, pack))
        }
    })
}

/// Lets a machine apply a command, which is given without the prefix.
fn apply<M: Machine>(
    mut store: Store<'_, '_>,
    entry: &EntryContext,
    command: &[u8],
) -> Result<Reply, Failure> {
    let command = M::Command::unpack(command).map_err(malformed)?;
    M::apply(&context(entry), &mut store, command)
}

impl<M: Machine + 'static> Native for NativeModule<M> {
    fn describe(&self) -> Description {
        let mut description = M::describe();
        self.release.version().clone_into(&mut description.version);
        if self.release == Release::AtOnce {
            // Rows of schemas that a module does not serve are migrated within the activation.
            description.serves.clear();
        }
        description
    }

    fn available(&self) -> Result<(), Fault> {
        self.installed.load(self.release)
    }

    fn evaluate(
        &self,
        store: &mut NativeStore<'_>,
        entry: &EntryContext,
        session: &ClientSession,
        request: &wasm::Request,
        documents: &[wasm::Document],
    ) -> Result<Evaluation, Failure> {
        match request {
            wasm::Request::Bytes(bytes) if bytes == CATALOG => {
                let store = Store::new(store, CATALOG);
                // One page has room for all tables of a simulation.
                let name = RelationName::new("quorate", "warehouse_tables");
                let page = Catalog::scan(&context(entry), &store, &name, &[], None)?;
                Ok(Evaluation::Reply(Reply::bytes(pack_rows(&page.rows))))
            }
            wasm::Request::Bytes(bytes) => {
                if let Some(query) = Query::of_request(bytes) {
                    let rows = query.run(&context(entry), &Store::new(store, CATALOG))?;
                    return Ok(Evaluation::Reply(Reply::bytes(pack_rows(&rows))));
                }
                let (store, request) = (Store::new(store, MACHINE), Request::Bytes(bytes));
                evaluate::<M>(&store, entry, session, request, documents)
            }
            wasm::Request::Text(text) => {
                let store = Store::of_catalog(store, entry, text.starts_with("RUN TASK"));
                evaluate::<Catalog>(&store, entry, session, Request::Text(text), documents)
            }
            wasm::Request::Http(packed) => {
                let http = HttpRequest::unpack(packed).map_err(malformed)?;
                let store = Store::of_catalog(store, entry, http.method == "POST");
                evaluate::<Catalog>(&store, entry, session, Request::Http(&http), documents)
            }
        }
    }

    fn http_failure(&self, failure: &Failure) -> HttpAnswer {
        Catalog::http_failure(failure)
    }

    fn apply(
        &self,
        store: &mut NativeStore<'_>,
        entry: &EntryContext,
        command: &[u8],
    ) -> Result<Reply, Failure> {
        let Some(command) = command.strip_prefix(CATALOG) else {
            return apply::<M>(Store::new(store, MACHINE), entry, command);
        };
        let mut store = Store::of_catalog(store, entry, false);
        match (self.installed.way(), verdicts::spoiled(command)) {
            (Way::JudgesAgain, Some(other)) => return apply::<Catalog>(store, entry, &other),
            (Way::OverlooksRule, Some(_)) => store.hidden_key = Some(verdicts::overlooked_key()),
            _ => {}
        }
        apply::<Catalog>(store, entry, command)
    }

    /// Runs a job of the catalog. `kv` has none, because no simulated client sends `EXPIRE`.
    fn run_job(
        &self,
        store: &mut NativeStore<'_>,
        entry: &EntryContext,
        key: &[u8],
        payload: &[u8],
    ) -> Result<(), Failure> {
        Catalog::run_job(&context(entry), &mut Store::of_catalog(store, entry, false), key, payload)
    }

    fn migrate(
        &self,
        store: &mut NativeStore<'_>,
        from_schema: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        let mut store = Store { rows_max: STEP_ROWS, ..Store::new(store, MACHINE) };
        let next = M::migrate(&mut store, from_schema, cursor)?;
        if self.release == Release::Stopping && store.has_refused.get() {
            return Err(Failure::new(1105, "HY000", "a row that this version does not migrate"));
        }
        Ok(next)
    }

    fn check(
        &self,
        store: &mut NativeStore<'_>,
        cursor: Option<&[u8]>,
    ) -> Result<Page<Finding>, Failure> {
        let page = M::check(&Store::new(store, MACHINE), cursor)?;
        Ok((page.findings, page.next))
    }
}
