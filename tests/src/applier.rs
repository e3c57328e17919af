//! Applies commands to a service as a frontend does, but with a time and a seed that the caller
//! chooses. So two runs can differ in one thing only, such as the language or the batching.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate::storage::StateStore;
use quorate::storage::state::MemoryState;
use quorate::types::{Caller, Cancel, Lsn, Outcome, Writes};
use quorate::wasm::{
    ClientSession, Codegen, Effects, EntryContext, EntryRun, Evaluation, EvaluationNotes, Given,
    Module, Overlay, ReadCall, ReadError, Request, Runtime, RuntimeOptions, Tracer,
};
use quorate_wire::{Codec, HttpRequest};
use serde_json::Value;

/// The prefix of the module's keys in the state.
const PREFIX: &str = "m/";
const SESSION: ClientSession = ClientSession { id: 1, database: None };
/// Time limit of a call that only reads.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// The time of the first command, which is no whole millisecond, and the time between two commands.
const FIRST_US: u64 = 1_900_000_000_000_123;
const INTERVAL_US: u64 = 1_500;

/// A module with its rows.
pub struct Applier {
    /// The module.
    pub module: Arc<Module>,
    state: MemoryState,
    /// The last write of each key, which is all that the digest of a state depends on.
    pub writes: Writes,
    applied: u64,
}

/// The result of one command.
#[derive(Debug)]
pub struct Applied {
    /// The reply, or the reason why there is none.
    pub outcome: Outcome,
    /// The events and the changes of jobs.
    pub effects: Effects,
    /// The used fuel.
    pub fuel: u64,
}

/// Returns the request for a call over HTTP.
pub fn request(call: &str, arguments: &Value) -> Request {
    let (method, path, body) = ("POST".into(), format!("/{call}"), arguments.to_string().into());
    Request::Http(HttpRequest { method, path, body, ..HttpRequest::default() }.pack())
}

impl Applier {
    /// Compiles a component.
    ///
    /// # Panics
    /// If the file is no module.
    pub fn new(component: &str, codegen: Codegen) -> Self {
        let runtime = Runtime::with_codegen(RuntimeOptions { read_slots: 1 }, codegen);
        let runtime = runtime.expect("the engine starts");
        let runtime = runtime.with_artefact_directory(&crate::compiled_modules());
        let module = runtime.load(&std::fs::read(component).expect("the module is built"));
        Self::of(module.expect("the module loads"))
    }

    /// Returns an applier without rows for a module that is compiled already.
    pub fn of(module: Arc<Module>) -> Self {
        Self { module, state: MemoryState::new(), writes: Writes::new(), applied: 0 }
    }

    /// Returns the context of the next command, which depends only on the number of commands so
    /// far.
    fn context(&self) -> EntryContext {
        let mut seed = [7; 32];
        seed[..8].copy_from_slice(&self.applied.to_le_bytes());
        EntryContext {
            lsn: Lsn(self.applied),
            time_us: FIRST_US + self.applied * INTERVAL_US,
            schema: self.module.description().schema,
            caller: Caller::root(),
            seed,
            ..EntryContext::default()
        }
    }

    /// Turns a request into a reply or a command.
    ///
    /// # Errors
    /// If the module refuses or aborts.
    pub fn evaluate(&self, request: &Request) -> Result<Evaluation, ReadError> {
        self.module.evaluate(self.read_call(), &SESSION, request, &[])
    }

    /// Returns what a module says of a request beside its result, such as that it frees space.
    pub fn notes(&self, request: &Request) -> EvaluationNotes {
        self.module.evaluate_round(self.read_call(), &SESSION, request, &[], Given::default()).2
    }

    /// Sets or removes keys of the module, as the host does.
    ///
    /// # Panics
    /// If the state refuses a write.
    pub fn write(&mut self, keys: impl IntoIterator<Item = (Vec<u8>, Option<Vec<u8>>)>) {
        let stored = |(key, value): (Vec<u8>, Option<Vec<u8>>)| {
            ([PREFIX.as_bytes(), &key].concat().into(), value.map(Bytes::from))
        };
        self.commit(keys.into_iter().map(stored).collect());
    }

    /// Returns the keys that the module has written, without its prefix.
    pub fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.writes.keys().map(|key| &key[PREFIX.len()..])
    }

    fn commit(&mut self, writes: Writes) {
        self.writes.extend(writes.clone());
        self.state.commit(writes).expect("memory takes each write");
    }

    fn read_call(&self) -> ReadCall {
        ReadCall {
            view: self.state.view(),
            prefix: PREFIX.into(),
            context: self.context(),
            deadline: Instant::now() + READ_TIMEOUT,
            cancel: Cancel::default(),
            processor_time: None,
        }
    }

    /// Returns the command for a call.
    ///
    /// # Panics
    /// If the call is no valid command.
    pub fn command(&self, call: &str, arguments: &Value) -> Bytes {
        match self.evaluate(&request(call, arguments)) {
            Ok(Evaluation::Command(command)) => command,
            other => panic!("{call} {arguments}: {other:?}"),
        }
    }

    /// Runs the commands of one log entry, which share an instance.
    ///
    /// # Panics
    /// If the engine fails.
    pub fn apply(&mut self, commands: &[Bytes]) -> Vec<Applied> {
        let (tracer, limits) = (Tracer::of_calls(), self.module.description().limits);
        let run = EntryRun::new(&self.module, limits, PREFIX.into());
        let mut run = run.traced_by(Some(tracer.clone()));
        let mut overlay = Overlay::new(self.state.view());
        let mut all = Vec::new();
        for command in commands {
            let ended = run.apply(&mut overlay, self.context(), command);
            let (outcome, effects) = ended.expect("the engine works");
            let fuel = tracer.take().iter().map(|call| call.used).sum();
            all.push(Applied { outcome, effects, fuel });
            self.applied += 1;
        }

        self.commit(overlay.into_writes());
        all
    }
}
