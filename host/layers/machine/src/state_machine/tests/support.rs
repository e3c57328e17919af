//! Support for the tests: a log under construction, states that survive restarts, and test modules.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_wire::{Body, Codec, Description, Reply, Value};
use tempfile::TempDir;

use crate::state_machine::{Active, Applier, Machine, MachineView};
use crate::storage::state::{MemoryState, RocksState, RocksStateOptions, StateError, StateStore};
use crate::storage::{DiskError, StorageErrorKind};
use crate::types::{
    Action, ActivationRequest, Address, Batch, BatchHeader, BatchReply, BreakingApproval, Caller,
    Cancel, ClusterId, Command, Entry, EntryPayload, Frontend, FrontendKind, Generation,
    HostCommand, LeaderId, LogId, Lsn, Membership, MembershipChange, ModuleCommand, ModuleDigest,
    ModuleManifest, NodeId, Outcome, Pairs, Peer, Range, RequestId, Scan, View, ViewError, Writes,
};
use crate::wasm::testing::{compiled_modules, guest_with};
use crate::wasm::{
    ClientSession, Codegen, Evaluation, Fault, ReadError, Request, Runtime, RuntimeOptions,
};

const OPTIONS: RocksStateOptions = RocksStateOptions::with_block_cache(1 << 20);

/// The storage of a state. It survives restarts of the machine.
pub enum Disk {
    Memory(Arc<MemoryState>),
    Rocks(TempDir),
}

impl Disk {
    /// Returns one storage of each kind.
    pub fn kinds() -> [Self; 2] {
        [Self::memory(), Self::Rocks(TempDir::new().unwrap())]
    }

    pub fn memory() -> Self {
        Self::Memory(Arc::new(MemoryState::new()))
    }

    pub fn open(&self) -> Arc<dyn StateStore> {
        match self {
            Self::Memory(state) => Arc::clone(state) as _,
            Self::Rocks(dir) => Arc::new(RocksState::open(dir.path(), OPTIONS).unwrap()),
        }
    }

    /// Opens a checkpoint of this storage.
    pub fn open_checkpoint(&self, place: &Path) -> Arc<dyn StateStore> {
        match self {
            Self::Memory(_) => Arc::new(MemoryState::open_checkpoint(place).unwrap()),
            Self::Rocks(_) => Arc::new(RocksState::open(place, OPTIONS).unwrap()),
        }
    }
}

/// A state machine and its applier.
pub struct Node {
    pub machine: Machine,
    pub applier: Applier,
}

impl Node {
    pub fn open(state: Arc<dyn StateStore>, runtime: &Runtime) -> Self {
        let (machine, applier) = Machine::open(state, runtime.clone()).unwrap();
        Self { machine, applier }
    }

    /// Applies entries as one run.
    pub fn apply(&mut self, entries: &[Entry]) -> Vec<BatchReply> {
        self.applier.apply(entries, &|_| Ok(())).unwrap()
    }

    /// Applies one entry and returns its outcomes.
    pub fn outcomes(&mut self, entry: &Entry) -> Vec<(Lsn, Outcome)> {
        self.apply(std::slice::from_ref(entry))[0].outcomes.to_vec()
    }

    /// Returns the value of a key in the store of the module `m`.
    pub fn value(&self, key: &str) -> Option<Bytes> {
        let stored = [b"\x10\x01m", key.as_bytes()].concat();
        self.machine.shared.published.load_full().view.get(&stored).unwrap()
    }

    /// Returns all stored rows.
    pub fn dump(&self) -> Pairs {
        let view = &self.machine.shared.published.load_full().view;
        let range = Range { low: &[], high: &[0xff], reverse: false };
        let Scan { pairs, done } = view.scan(range, usize::MAX, usize::MAX).unwrap();
        assert!(done);
        pairs
    }
}

/// All ways to run modules.
pub const CODEGENS: [Codegen; 3] = [Codegen::Native, Codegen::Unoptimised, Codegen::Interpreted];

/// Returns a runtime that uses the compiled modules of earlier tests.
pub fn runtime_of(codegen: Codegen) -> Runtime {
    let runtime = Runtime::with_codegen(RuntimeOptions { read_slots: 2 }, codegen).unwrap();
    runtime.with_artefact_directory(&compiled_modules())
}

pub fn runtime() -> Runtime {
    Runtime::new(RuntimeOptions { read_slots: 2 }).unwrap()
}

/// A log that is built entry by entry.
#[derive(Default)]
pub struct Log {
    pub entries: Vec<Entry>,
    pub time_us: u64,
}

impl Log {
    pub fn push(&mut self, payload: EntryPayload) -> &Entry {
        let leader_id = LeaderId { term: 1, node_id: NodeId(1) };
        let log_id = LogId { leader_id, index: self.entries.len() as u64 };
        self.entries.push(Entry { log_id, payload });
        self.entries.last().unwrap()
    }

    pub fn commands(&mut self, commands: &[Command]) -> &Entry {
        let packed: Vec<_> = commands.iter().map(|command| command.pack().into()).collect();
        self.packed(&packed)
    }

    pub fn packed(&mut self, commands: &[Bytes]) -> &Entry {
        let entropy = [self.entries.len() as u8; 16];
        self.time_us += 1000;
        let header = BatchHeader { time_us: self.time_us, entropy };
        self.push(EntryPayload::Normal(Batch::pack(header, commands.iter())))
    }

    /// Returns the LSN of the newest entry.
    pub fn lsn(&self) -> Lsn {
        Lsn(self.entries.len() as u64 - 1)
    }
}

/// A client that numbers its requests.
pub struct Client {
    pub id: u64,
    pub sequence: u64,
    pub floor: u64,
}

impl Client {
    pub fn new(id: u64) -> Self {
        Self { id, sequence: 0, floor: 0 }
    }

    pub fn command(&mut self, action: Action) -> Command {
        self.sequence += 1;
        let request = RequestId { client: self.id, sequence: self.sequence };
        Command { request, floor: self.floor, caller: Caller::root(), action }
    }

    pub fn host(&mut self, command: HostCommand) -> Command {
        self.command(Action::Host(command))
    }

    pub fn module(&mut self, module: ModuleDigest, payload: impl Into<Bytes>) -> Command {
        self.command(Action::Module { digest: module, payload: payload.into() })
    }
}

/// A module file and its manifest.
#[derive(Clone)]
pub struct Guest {
    pub bytes: Bytes,
    pub manifest: ModuleManifest,
}

impl Guest {
    /// Returns the module `m@1.0.0` with schema 1.
    pub fn first() -> Self {
        Self::written("m", "1.0.0", 1, &[])
    }

    /// Returns the test module, which is written by hand. Its commands are letters, and the schema
    /// that it migrates from determines how its migration ends.
    pub fn written(name: &str, version: &str, schema: u32, migrates_from: &[u32]) -> Self {
        Self::of(&describe(name, version, schema, migrates_from))
    }

    /// Returns the test module. It also serves rows of the schemas that it migrates from.
    pub fn serving(name: &str, version: &str, schema: u32, migrates_from: &[u32]) -> Self {
        let serves = migrates_from.to_vec();
        Self::of(&Description { serves, ..describe(name, version, schema, migrates_from) })
    }

    /// Returns the test module with a fuel limit for each command.
    pub fn granted(name: &str, version: &str, fuel: u64) -> Self {
        let mut description = describe(name, version, 1, &[]);
        description.limits.fuel = fuel;
        Self::of(&description)
    }

    fn of(description: &Description) -> Self {
        Self::described(guest_with(description, |text| text).into(), description.pack())
    }

    /// Returns a module of this repository, `name-version.wasm`, built from source.
    pub fn built(runtime: &Runtime, file: &str) -> Self {
        let (name, version) = file.strip_suffix(".wasm").unwrap().split_once('-').unwrap();
        let (module, dir) = (xtask::Module::find(name, version).unwrap(), TempDir::new().unwrap());
        let path = xtask::build_module(&module, dir.path()).unwrap();
        let bytes = std::fs::read(path).unwrap();
        let description = runtime.load(&bytes).unwrap().packed_description().clone();
        Self::described(bytes.into(), description)
    }

    /// Returns a module with any bytes and description. The bytes need not be a component.
    pub fn described(bytes: Bytes, description: impl Into<Bytes>) -> Self {
        let (digest, size_bytes) = (ModuleDigest::of(&bytes), bytes.len() as u64);
        let manifest = ModuleManifest { digest, size_bytes, description: description.into() };
        Self { bytes, manifest }
    }

    pub fn digest(&self) -> ModuleDigest {
        self.manifest.digest
    }

    /// Returns the commands that upload and install the module.
    pub fn install(&self) -> Vec<HostCommand> {
        let digest = self.digest();
        let chunks = self.bytes.chunks(128 << 10).zip(0..).map(|(chunk, index)| {
            let bytes = Bytes::copy_from_slice(chunk);
            HostCommand::PutModuleChunk { digest, index, bytes }
        });
        chunks.chain([self.install_uploaded(None)]).collect()
    }

    /// Returns the command that installs the module after its upload.
    pub fn install_uploaded(&self, signature: Option<String>) -> HostCommand {
        HostCommand::InstallModule { manifest: self.manifest.clone(), signature }
    }

    pub fn acknowledge(&self, node: u64) -> HostCommand {
        let digest = self.digest();
        HostCommand::AcknowledgeModule { node: NodeId(node), digest, refusal: None }
    }

    pub fn activate(&self, expected: Option<&Self>) -> HostCommand {
        let expected = expected.map(Self::digest);
        let approval = BreakingApproval::Waived;
        let order =
            ActivationRequest { approval, ..ActivationRequest::new(self.digest(), expected) };
        HostCommand::ModuleCommand(ModuleCommand::Activate(order))
    }
}

pub fn describe(name: &str, version: &str, schema: u32, migrates_from: &[u32]) -> Description {
    let migrates_from = migrates_from.to_vec();
    Description { migrates_from, ..Description::new(name, version, schema) }
}

/// Returns the frontend `h<n>:9010`.
pub fn frontend(number: u64) -> Frontend {
    Frontend::new(FrontendKind::Follower, format!("h{number}"), 9010)
}

pub fn found() -> HostCommand {
    let (cluster, generation) = (ClusterId(77), Generation(1));
    HostCommand::Found { cluster, generation, frontend: frontend(1) }
}

/// Returns the command that registers the frontend `h<n>:9010`.
pub fn add_frontend(number: u64) -> HostCommand {
    HostCommand::Alter(MembershipChange::Add(vec![frontend(number)]))
}

/// Returns the command that drops the frontend `h<n>:9010`.
pub fn drop_frontend(number: u64) -> HostCommand {
    HostCommand::Alter(MembershipChange::Drop {
        kind: FrontendKind::Follower,
        addresses: vec![Address::of(&frontend(number))],
        seen: Lsn(0),
        force: true,
    })
}

/// Returns the command that changes one setting.
pub fn set(key: &str, value: &str) -> HostCommand {
    HostCommand::Set(vec![(key.to_owned(), value.to_owned())])
}

pub fn voters(nodes: &[u64]) -> EntryPayload {
    membership(&[nodes])
}

/// Returns a membership: one set of voters, or two for a joint membership.
pub fn membership(configs: &[&[u64]]) -> EntryPayload {
    let sets = configs.iter().map(|set| set.iter().map(|node| NodeId(*node)).collect());
    let peer = |node: &u64| (NodeId(*node), Peer { address: format!("h{node}:9010") });
    let peers: BTreeMap<_, _> = configs.iter().flat_map(|set| set.iter().map(peer)).collect();
    EntryPayload::Membership(Membership::new(sets.collect(), peers).unwrap())
}

/// Returns the log of a cluster with one frontend in which `guest` is active.
pub fn started(guest: &Guest, client: &mut Client) -> Log {
    let mut log = Log::default();
    log.push(voters(&[1]));
    log.push(EntryPayload::Blank);
    log.commands(&[client.host(found())]);
    for command in guest.install() {
        log.commands(&[client.host(command)]);
    }
    let ready = [guest.acknowledge(1), guest.activate(None)];
    log.commands(&ready.map(|command| client.host(command)));
    log
}

/// Returns a command that sets a one-letter key.
pub fn put(key: char, value: &str) -> Bytes {
    format!("p{key}{value}").into()
}

/// Returns the number of items that a command of the host changed.
pub fn affected(outcome: &Outcome) -> u64 {
    let Outcome::Applied(reply) = outcome else { panic!("not applied: {outcome:?}") };
    match Reply::unpack(reply).unwrap().body {
        Body::Done { affected } => affected,
        other => panic!("not the reply of a host command: {other:?}"),
    }
}

/// Returns the reason why a command was refused.
pub fn refusal(outcome: &Outcome) -> &str {
    let Outcome::Refused(failure) = outcome else { panic!("not refused: {outcome:?}") };
    &failure.message
}

/// A state whose storage fails while a switch is on.
pub struct Failing {
    pub state: Arc<dyn StateStore>,
    pub reads: Arc<AtomicBool>,
    pub commits: Arc<AtomicBool>,
}

impl Failing {
    pub fn over(state: Arc<dyn StateStore>) -> Self {
        Self { state, reads: Arc::default(), commits: Arc::default() }
    }
}

impl StateStore for Failing {
    fn view(&self) -> Arc<dyn View> {
        Arc::new(FailingView { view: self.state.view(), reads: Arc::clone(&self.reads) })
    }

    fn commit(&self, writes: Writes) -> Result<(), StateError> {
        if self.commits.load(Ordering::Relaxed) {
            return Err(DiskError::new(StorageErrorKind::Disk, "memory", "switched off").into());
        }
        self.state.commit(writes)
    }

    fn flush(&self) -> Result<(), StateError> {
        self.state.flush()
    }

    fn checkpoint(&self, dir: &Path) -> Result<(), StateError> {
        self.state.checkpoint(dir)
    }
}

struct FailingView {
    view: Arc<dyn View>,
    reads: Arc<AtomicBool>,
}

impl FailingView {
    fn check(&self) -> Result<(), ViewError> {
        let failing = self.reads.load(Ordering::Relaxed);
        if failing { Err(ViewError("switched off".into())) } else { Ok(()) }
    }
}

impl View for FailingView {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, ViewError> {
        self.check().and_then(|()| self.view.get(key))
    }

    fn scan(&self, range: Range<'_>, rows_max: usize, bytes_max: usize) -> Result<Scan, ViewError> {
        self.check().and_then(|()| self.view.scan(range, rows_max, bytes_max))
    }
}

/// Fails as a log that cannot be made durable.
pub fn not_durable(_: &LogId) -> Result<(), Fault> {
    Err(Fault("the log is not durable".into()))
}

/// Evaluates a statement on a view, as for a client.
pub fn evaluate(view: &MachineView, text: &str) -> Result<Evaluation, ReadError> {
    let Active { module, schema, .. } = view.active().unwrap();
    let deadline = Instant::now() + Duration::from_secs(60);
    let call = view.read_call(Caller::root(), deadline, &Cancel::default()).unwrap();
    assert_eq!((call.context.lsn, call.context.schema), (view.lsn(), *schema));
    let session = ClientSession { id: 1, database: None };
    module.evaluate(call, &session, &Request::Text(text.into()), &[])
}

/// Returns the body of the answer to a statement that reads.
pub fn answer(view: &MachineView, text: &str) -> Body {
    match evaluate(view, text) {
        Ok(Evaluation::Reply(reply)) => reply.body,
        other => panic!("{text}: {other:?}"),
    }
}

/// Returns the first value in the first row of an answer.
pub fn first_value(view: &MachineView, text: &str) -> Option<String> {
    let Body::Rows(rows) = answer(view, text) else { panic!("{text} returns no rows") };
    match rows.rows.into_iter().next()?.into_iter().next()? {
        Value::Null => None,
        Value::Text(text) => Some(text),
        Value::Bytes(bytes) => Some(String::from_utf8(bytes).unwrap()),
        other => panic!("{other:?}"),
    }
}
