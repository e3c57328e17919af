//! Connects the generated bindings with the traits of this crate. Compiled only for wasm.

use std::cell::OnceCell;
use std::marker::PhantomData;
use std::panic::{Location, PanicHookInfo};
use std::sync::Once;

use quorate_wire::{self as wire, Codec};

use crate::machine::{
    Caller, Context, Document, Evaluation, Machine, Request, Session, Then, Writing,
};
use crate::store::{Deletion, Job, Page, ReadStore, WriteStore};

#[doc(hidden)]
#[allow(unsafe_code, missing_docs, clippy::all)]
#[rustfmt::skip]
pub mod bindings;
mod build_mark;

use bindings::exports::quorate::machine::machine as exported;
use bindings::quorate::machine::{context, events, jobs, store, trace as host_trace, types};

pub use bindings::quorate::claims::claims;
pub use bindings::quorate::machine::{accounts, trace::Level};

/// The host's store, accessed through the imports.
pub struct HostStore;

impl ReadStore for HostStore {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        store::get(key)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        let packed = store::get_many(&wire::pack_keys(keys));
        let values = wire::unpack_values(&packed).expect("the host sends valid packed data");
        values.into_iter().map(|value| value.map(<[u8]>::to_vec)).collect()
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let page = store::scan(low, high, reverse, max_rows);
        let pairs = wire::unpack_pairs(&page.pairs).expect("the host sends valid packed data");
        let pairs = pairs.into_iter().map(|(key, value)| (key.to_vec(), value.to_vec())).collect();
        Page { pairs, next: page.next }
    }
}

impl WriteStore for HostStore {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        store::put(key, value);
    }

    fn delete(&mut self, key: &[u8]) {
        store::delete(key);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        let store::Deletion { rows, next } = store::delete_range(low, high, rows_max);
        Deletion { rows, next }
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        events::emit(topic, key, body);
    }

    fn put_job(&mut self, job: &Job) {
        jobs::put(&job.key, job.due_us, &job.payload);
    }

    fn delete_job(&mut self, key: &[u8]) {
        jobs::delete(key);
    }
}

/// Returns the seed of the current command.
pub fn seed() -> [u8; 32] {
    context::seed().try_into().expect("a seed has 32 bytes")
}

/// Says when the result of a watched query may change.
pub fn valid_until(time_us: u64) {
    bindings::quorate::watch::watch::valid_until(time_us);
}

/// Writes a line to the frontend's log.
pub fn trace(level: Level, text: &str) {
    host_trace::line(level, text);
}

/// Implements the component's exports for a [`Machine`].
pub struct Exported<M>(PhantomData<M>);

impl<M: Machine> exported::Guest for Exported<M> {
    fn describe() -> Vec<u8> {
        prepare();
        let mut description = M::describe();
        description.version = build_mark::marked(description.version);
        M::api().map_or_else(|| description.pack(), |api| api.pack_with(&description))
    }

    fn evaluate(
        session: exported::Session,
        request: exported::Request,
        documents: Vec<exported::Document>,
    ) -> Result<exported::Evaluation, types::Failure> {
        prepare();
        let exported::Session { id, database } = session;
        let session = Session { id, database };
        let documents: Vec<_> = documents.into_iter().map(Document::from).collect();
        let http;
        let request = match request {
            exported::Request::Text(ref text) => Request::Text(text),
            exported::Request::Bytes(ref bytes) => Request::Bytes(bytes),
            exported::Request::Http(packed) => {
                http = wire::HttpRequest::unpack(&packed).map_err(undecodable)?;
                // A request may have many megabytes. The module needs only the decoded ones.
                drop(packed);
                Request::Http(&http)
            }
        };
        let fetched = OnceCell::new();
        let context = || fetched.get_or_init(current);
        let evaluation = M::evaluate_lazily(&session, &context, &HostStore, request, &documents)?;
        Ok(match evaluation {
            Evaluation::Reply(reply) => exported::Evaluation::Reply(reply.pack()),
            Evaluation::Command(command) => exported::Evaluation::Command(command.pack()),
            Evaluation::Listing(listing) => exported::Evaluation::Listing(listing.pack()),
            Evaluation::Read(locations) => exported::Evaluation::Read(locations),
            Evaluation::Write(writing) => exported::Evaluation::Write(writing.into()),
        })
    }

    fn http_failure(failure: types::Failure) -> Vec<u8> {
        prepare();
        let types::Failure { code, sqlstate, message } = failure;
        M::http_failure(&wire::Failure { code, sqlstate, message }).pack()
    }

    fn apply(command: Vec<u8>) -> Result<Vec<u8>, types::Failure> {
        prepare();
        let command = M::Command::unpack(&command).map_err(undecodable)?;
        Ok(M::apply(&current(), &mut HostStore, command)?.pack())
    }

    fn run_job(key: Vec<u8>, payload: Vec<u8>) -> Result<(), types::Failure> {
        prepare();
        Ok(M::run_job(&current(), &mut HostStore, &key, &payload)?)
    }

    fn relation(name: exported::RelationName) -> Result<Option<Vec<u8>>, types::Failure> {
        prepare();
        let relation = M::relation(&current(), &HostStore, &name.into())?;
        Ok(relation.map(|relation| relation.pack()))
    }

    fn scan(
        relation: exported::RelationName,
        constraints: Vec<u8>,
        cursor: Option<Vec<u8>>,
    ) -> Result<exported::RelationPage, types::Failure> {
        prepare();
        let mut constraints: Vec<wire::Constraint> =
            Codec::unpack(&constraints).map_err(undecodable)?;
        constraints
            .retain(|it| M::TAKES_USED_COLUMNS || it.column != wire::Constraint::USED_COLUMNS);
        let (context, relation) = (current(), relation.into());
        let page = M::scan(&context, &HostStore, &relation, &constraints, cursor.as_deref())?;
        Ok(exported::RelationPage { rows: wire::pack_rows(&page.rows), next: page.next })
    }

    fn migrate(
        from_schema: u32,
        cursor: Option<Vec<u8>>,
    ) -> Result<Option<Vec<u8>>, types::Failure> {
        prepare();
        Ok(M::migrate(&mut HostStore, from_schema, cursor.as_deref())?)
    }

    fn check(cursor: Option<Vec<u8>>) -> Result<exported::CheckPage, types::Failure> {
        prepare();
        let page = M::check(&HostStore, cursor.as_deref())?;
        Ok(exported::CheckPage { findings: page.findings.pack(), next: page.next })
    }
}

fn current() -> Context {
    let context::Info { lsn, index, time_us, schema, caller } = context::current();
    let context::Caller { id, name, roles } = caller;
    Context { lsn, index, time_us, schema, caller: Caller { id, name, roles } }
}

impl From<exported::RelationName> for wire::RelationName {
    fn from(name: exported::RelationName) -> Self {
        let exported::RelationName { catalog, schema, name } = name;
        Self { catalog, schema, name }
    }
}

impl From<exported::Document> for Document {
    fn from(document: exported::Document) -> Self {
        let exported::Document { location, content } = document;
        Self { location, content }
    }
}

impl<C: Codec> From<Writing<C>> for exported::Writing {
    fn from(writing: Writing<C>) -> Self {
        let Writing { claims, owned, documents, then } = writing;
        let then = match then {
            Then::Reply(reply) => exported::NextStep::Reply(reply.pack()),
            Then::Command(command) => exported::NextStep::Command(command.pack()),
        };
        Self { claims, owned, documents, then }
    }
}

impl From<wire::Failure> for types::Failure {
    fn from(failure: wire::Failure) -> Self {
        let wire::Failure { code, sqlstate, message } = failure;
        Self { code, sqlstate, message }
    }
}

fn undecodable(error: wire::DecodeError) -> types::Failure {
    crate::machine::undecodable(error).into()
}

/// Prepares an instance, before any code of the author runs.
fn prepare() {
    static PREPARED: Once = Once::new();
    PREPARED.call_once(|| {
        std::panic::set_hook(Box::new(report_panic));
        // Takes the only bytes that `wasi/stubs.wat` gives, so that no crate takes them for random.
        #[cfg(all(target_os = "wasi", target_env = "p1"))]
        std::hint::black_box(std::hash::RandomState::new());
    });
}

/// Traces place and message of a panic, because the resulting trap has neither. The host knows the
/// line by its beginning, `panicked at`, and tells it to the user.
fn report_panic(panic: &PanicHookInfo<'_>) {
    let mut text = panic.to_string();
    // The functions of the clock are inlined, so only their file tells of them.
    let file = panic.location().map_or("", Location::file);
    if file.ends_with("/sys/time/unsupported.rs") || file.ends_with("/unsupported/time.rs") {
        text += " (SystemTime::now and Instant::now need a clock: use Context::time_us)";
    }
    trace(Level::Error, &text);
}

/// Exports a [`Machine`] as the component's `machine` interface. Use it once, at the top level of
/// the module's crate.
#[macro_export]
macro_rules! export {
    ($machine:ty) => {
        #[allow(unsafe_code)] // generated
        mod quorate_export {
            use super::*;
            type Exported = $crate::glue::Exported<$machine>;
            $crate::glue::bindings::export!(Exported with_types_in $crate::glue::bindings);
        }
    };
}
