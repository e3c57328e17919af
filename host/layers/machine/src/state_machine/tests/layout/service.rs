//! Runs a service of the SDK as a native module, so that a test can have many versions of it.

use std::marker::PhantomData;

use quorate_guest::outbound::{Admission, OutboxEntry};
use quorate_guest::store::Page as StorePage;
use quorate_guest::{Context, Deletion, Job, Machine, ReadStore, Session, WriteStore};
use quorate_wire::{
    Api, Body, Codec, Constraint, Description, Failure, Finding, HttpAnswer, Reply,
};

use crate::wasm::{
    ClientSession, Document, EntryContext, Evaluation, JobChange, Native, NativeStore, Page,
    Request,
};

/// With this fuel, a step on an index takes two rows.
const FUEL: u64 = 100_000;

/// The release whose SDK has built a module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sdk {
    /// 0.4.0 declares no layout.
    Fourth,
    /// 0.5.0 declares no extension.
    Fifth,
    Present,
}

/// A text is a `CALL`, as a request and as a command. Bytes are the constraints of a `SELECT`.
pub struct Service<M> {
    name: &'static str,
    version: String,
    sdk: Sdk,
    machine: PhantomData<fn() -> M>,
}

impl<M: Machine> Service<M> {
    pub fn new(name: &'static str, variant: &str, sdk: Sdk) -> Self {
        let version = format!("1.0.0-{}.{sdk:?}", variant.replace('_', "-"));
        Self { name, version, sdk, machine: PhantomData }
    }

    fn call(store: &mut Store<'_, '_>, text: &str) -> Result<Reply, Failure> {
        let session = Session { id: 1, database: None };
        let context = Context::default();
        match M::evaluate(&session, &context, store, quorate_guest::Request::Text(text), &[])? {
            quorate_guest::Evaluation::Command(command) => M::apply(&context, store, command),
            quorate_guest::Evaluation::Reply(reply) => Ok(reply),
            _ => unreachable!("a service has no documents"),
        }
    }

    fn select(store: &Store<'_, '_>, constraints: &[Constraint]) -> Result<Reply, Failure> {
        let relation = M::describe().relations.remove(0);
        let mut page = M::scan(&Context::default(), store, &relation.name, constraints, None)?;
        let mut rows = page.rows;
        while let Some(cursor) = page.next {
            page = M::scan(&Context::default(), store, &relation.name, constraints, Some(&cursor))?;
            rows.extend(page.rows);
        }
        Ok(Reply::rows(Vec::new(), rows))
    }
}

impl<M: Machine + 'static> Native for Service<M> {
    fn describe(&self) -> Description {
        let mut description = Description { name: self.name.to_owned(), ..M::describe() };
        description.version.clone_from(&self.version);
        description.limits.fuel = FUEL;
        description
    }

    fn api(&self) -> Option<Api> {
        let mut api = M::api()?;
        match (self.sdk, &mut api.layout) {
            (Sdk::Fourth, layout) => *layout = None,
            (Sdk::Fifth, Some(layout)) => layout.extension = None,
            _ => {}
        }
        Some(api)
    }

    fn evaluate(
        &self,
        space: &mut NativeStore<'_>,
        _: &EntryContext,
        _: &ClientSession,
        request: &Request,
        _: &[Document],
    ) -> Result<Evaluation, Failure> {
        let reply = match request {
            Request::Text(text) => Self::call(&mut Store(space), text)?,
            Request::Bytes(bytes) => Self::select(&Store(space), &Vec::unpack(bytes).unwrap())?,
            _ => unreachable!("the tests send no HTTP request"),
        };
        assert!(matches!(reply.body, Body::Rows(_)), "only queries are evaluated");
        Ok(Evaluation::Reply(reply))
    }

    fn http_failure(&self, failure: &Failure) -> HttpAnswer {
        M::http_failure(failure)
    }

    fn apply(
        &self,
        space: &mut NativeStore<'_>,
        _: &EntryContext,
        command: &[u8],
    ) -> Result<Reply, Failure> {
        Self::call(&mut Store(space), str::from_utf8(command).unwrap())
    }

    fn run_job(
        &self,
        space: &mut NativeStore<'_>,
        context: &EntryContext,
        key: &[u8],
        payload: &[u8],
    ) -> Result<(), Failure> {
        let context = Context { time_us: context.time_us, ..Context::default() };
        M::run_job(&context, &mut Store(space), key, payload)
    }

    fn migrate(
        &self,
        space: &mut NativeStore<'_>,
        from_schema: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        M::migrate(&mut Store(space), from_schema, cursor)
    }

    fn check(
        &self,
        space: &mut NativeStore<'_>,
        cursor: Option<&[u8]>,
    ) -> Result<Page<Finding>, Failure> {
        let page = M::check(&Store(space), cursor)?;
        Ok((page.findings, page.next))
    }
}

pub struct Store<'a, 'b>(pub &'a mut NativeStore<'b>);

impl ReadStore for Store<'_, '_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.0.get(key).map(Vec::from)
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> StorePage {
        let scan = self.0.scan(low, high, reverse, max_rows as usize);
        let last = scan.pairs.last().filter(|_| !scan.done);
        let next =
            last.map(|(key, _)| if reverse { key.to_vec() } else { [key, &[0][..]].concat() });
        let pairs = scan.pairs.into_iter().map(|(key, value)| (key.into(), value.into()));
        StorePage { pairs: pairs.collect(), next }
    }
}

impl WriteStore for Store<'_, '_> {
    fn put(&mut self, key: &[u8], value: &[u8]) {
        self.0.put(key, value);
    }

    fn delete(&mut self, key: &[u8]) {
        self.0.delete(key);
    }

    fn delete_some(&mut self, low: &[u8], high: &[u8], rows_max: u32) -> Deletion {
        let (rows, next) = self.0.delete_some(low, high, rows_max);
        Deletion { rows, next: next.map(Vec::from) }
    }

    fn emit(&mut self, topic: &str, key: &[u8], body: &[u8]) {
        self.0.emit(topic, key, body);
    }

    fn native_send(&mut self, entry: &OutboxEntry) -> Admission {
        self.0.send(entry.clone())
    }

    fn put_job(&mut self, job: &Job) {
        let Job { key, due_us, payload } = job.clone();
        self.0.change_job(JobChange::Put { key: key.into(), due_us, payload: payload.into() });
    }

    fn delete_job(&mut self, key: &[u8]) {
        self.0.change_job(JobChange::Delete(key.to_vec().into()));
    }
}
