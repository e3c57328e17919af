//! Loads a component as a module: checks it, compiles it and reads its description.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_wire::{Api, Codec, Description, Limits};
use wasmtime::component::Linker;

use super::artefact;
use super::artefact::limit::Cache;
use super::attempts;
use super::call::{Call, EntryContext, Mode};
use super::call_error::{CallError, Fault};
use super::commit_rule::CommitRule;
use super::dialect::Dialect;
use super::engine::{MEMORY_BYTES_MAX, Target};
use super::fuel::Fuel;
use super::idle::Idle;
use super::imports::space::SPACE;
use super::interfaces::{self, Needs};
use super::limiter::ReadLimiter;
use super::module_log::{ModuleLog, Origin};
use super::native::Native;
use super::overlay::Overlay;
use super::prices::Prices;
use super::program::{CallEnd, Program, RunningInstance, START_FUEL, START_FUEL_USED_MAX};
use super::structure;
use crate::types::{Caller, Level, Lsn, ModuleDigest};

/// The maximum size of a component file, in bytes.
pub const MODULE_BYTES_MAX: usize = 16 << 20;

/// The time limit of `describe` on the read engine, which counts no fuel.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(10);
/// The fuel for the first `describe`, before the limits of the module are known: about a second.
const DESCRIBE_FUEL: u64 = 500_000_000;

/// The maximum length of a module's description, in bytes. The log entry that installs the module
/// contains it.
const DESCRIPTION_BYTES_MAX: usize = 256 << 10;
/// The same for a description with a layout. That names each field once more.
const WITH_LAYOUT_BYTES_MAX: usize = 3 * DESCRIPTION_BYTES_MAX;

/// Lists imports that are refused, with the way out if some are of WASI.
fn with_advice(imports: &[String]) -> String {
    let list = imports.join(", ");
    if !imports.iter().any(|name| name.starts_with("wasi:")) {
        return list;
    }
    format!(
        "{list} (modules cannot use WASI, so a build for wasm32-wasip2 does not run: run `quorate \
         module publish` in the crate's directory, or `cargo build --release --target \
         wasm32-unknown-unknown` and then `quorate module pack`)"
    )
}

/// The reason why a component cannot be loaded as a module.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LoadError {
    /// The file is not a component.
    #[error("not a WebAssembly component: {0}")]
    NotComponent(&'static str),
    /// The file is larger than [`MODULE_BYTES_MAX`].
    #[error("the file has {0} bytes, a module can have at most {MODULE_BYTES_MAX}")]
    TooLarge(usize),
    /// The component is not valid, uses a disabled feature, exceeds a limit, or contains something
    /// that no toolchain for modules writes.
    #[error("invalid component: {0}")]
    Invalid(String),
    /// The component imports something other than the interfaces in `wit/`.
    #[error("forbidden import: {}", with_advice(.0))]
    Forbidden(Vec<String>),
    /// An import or export is missing, or its type differs from the interface.
    #[error("it does not fit the interface of modules: {0}")]
    Interface(String),
    /// The component is a commit rule, and imports something.
    #[error("a rule cannot have imports, and this one imports {}", with_advice(.0))]
    RuleImports(Vec<String>),
    /// An export of a commit rule is missing, or its type differs from the interface.
    #[error("it does not fit the interface of rules: {0}")]
    RuleInterface(String),
    /// The module has an interface or a function of a later release.
    #[error(
        "it needs {release} of Quorate, for {interface}; upgrade the cluster, or build the module \
         with the SDK of this release"
    )]
    TooNew {
        /// The interface, followed by the function if only that is new.
        interface: String,
        /// The release, in words.
        release: String,
    },
    /// The module has an interface that the level of the cluster lacks.
    #[error(
        "it needs level {needed}, and the cluster is at level {in_force}; run `quorate upgrade` \
         first"
    )]
    Level {
        /// The lowest level that has the interfaces of the module.
        needed: Level,
        /// The level of the cluster.
        in_force: Level,
    },
    /// `describe` failed, or its answers differ.
    #[error("describe: {0}")]
    Describe(String),
    /// The description cannot be used.
    #[error("description: {0}")]
    Description(String),
    /// The process ended several times while it compiled the component.
    #[error(
        "this program has ended {times} times while it compiled the module, because it was killed \
         or memory ran out. It compiles the module again after a pause of {} s; check its memory, \
         and delete '{}' to end the pause",
        attempts::pause(*.times).as_secs(),
        .count.display()
    )]
    EndsProcess {
        /// The number of times that the process ended.
        times: u32,
        /// The file that contains this number.
        count: PathBuf,
    },
    /// The compiler failed by a bug of its own.
    #[error("a bug in the compiler keeps this module from being compiled")]
    Defect,
    /// This frontend failed; the component is not the cause.
    #[error(transparent)]
    Fault(#[from] Fault),
}

/// A loaded module or commit rule. It can run on any number of threads at once.
pub struct Module {
    digest: ModuleDigest,
    description: Description,
    api: Option<Arc<Api>>,
    packed: Bytes,
    needs: Needs,
    pub(super) name: Arc<str>,
    pub(super) code: Code,
}

/// The code of a module: a component or native code.
pub(super) enum Code {
    Component(Box<Compiled>),
    Native(Arc<dyn Native>),
    Rule(Box<CommitRule>),
}

/// A component, compiled for the apply engine and for the read engine.
pub(super) struct Compiled {
    pub apply: Program,
    pub read: Program,
    pub limiter: Arc<ReadLimiter>,
    /// True if the component imports the interface `space`.
    pub declares_room: bool,
    /// For a service in TypeScript, the tables that have a function `visible`.
    visible_script_tables: Option<BTreeSet<String>>,
    /// Idle instances on the read engine.
    pub idle: Idle,
}

/// An engine and the imports that it offers to components.
pub(super) struct Host {
    pub target: Target,
    pub linker: Linker<Call>,
    pub prices: Prices,
    pub log: ModuleLog,
}

impl Host {
    pub fn new(target: Target, prices: Prices, log: ModuleLog) -> wasmtime::Result<Self> {
        let linker = interfaces::linker(&target.engine)?;
        Ok(Self { target, linker, prices, log })
    }
}

impl Module {
    /// Returns the SHA-256 of the component file.
    pub fn digest(&self) -> ModuleDigest {
        self.digest
    }

    /// Returns the module's description.
    pub fn description(&self) -> &Description {
        &self.description
    }

    /// Returns the interface that the module offers to applications, if it has one.
    pub fn api(&self) -> Option<&Arc<Api>> {
        self.api.as_ref()
    }

    /// Returns whether this is a service in TypeScript.
    pub fn is_script(&self) -> bool {
        self.visible_script_tables().is_some()
    }

    fn visible_script_tables(&self) -> Option<&BTreeSet<String>> {
        let Code::Component(compiled) = &self.code else { return None };
        compiled.visible_script_tables.as_ref()
    }

    /// Returns whether a relation is a table of a service that does not say who may read its rows.
    pub fn is_unfiltered_table(&self, name: &str) -> bool {
        let Some(api) = &self.api else { return false };
        let is_filtered_by_script = self.description.guarded
            && self.visible_script_tables().is_some_and(|tables| tables.contains(name));
        api.tables.iter().any(|table| table.name == name)
            && !api.visible_tables.contains_key(name)
            && !is_filtered_by_script
    }

    /// Returns the description as the log has it.
    pub fn packed_description(&self) -> &Bytes {
        &self.packed
    }

    /// Returns the level and the release that the module needs.
    pub fn needs(&self) -> &Needs {
        &self.needs
    }

    /// Checks that a cluster at level `in_force` may use the module. Below the module's level, a
    /// frontend may go back to a release that cannot run it.
    ///
    /// # Errors
    /// Names the level that the module needs.
    pub fn check_level(&self, in_force: Level) -> Result<(), LoadError> {
        if self.needs.level > in_force {
            return Err(LoadError::Level { needed: self.needs.level, in_force });
        }
        Ok(())
    }

    /// Checks that the counter of depth ends each recursion before this frontend's stack does. The
    /// module must be loaded for level 9 or later. Only an installation may refuse for this.
    pub(crate) fn check_frames(&self) -> Result<(), LoadError> {
        let stack = match &self.code {
            Code::Component(compiled) => compiled.apply.stack,
            Code::Rule(rule) => rule.stack,
            Code::Native(_) => return Ok(()),
        };
        if stack.findings.has_large_frames {
            return Err(LoadError::Invalid(
                "a deep recursion could need more stack than a frontend has; link its code into \
                 one core module, and split functions that keep very many values across a call"
                    .to_owned(),
            ));
        }
        Ok(())
    }

    /// Creates a module from native code.
    pub(super) fn native(digest: ModuleDigest, native: Arc<dyn Native>) -> Self {
        let description = native.describe();
        let api = native.api();
        let packed =
            api.as_ref().map_or_else(|| description.pack(), |it| it.pack_with(&description));
        let needs = api.as_ref().map_or_else(Needs::first, Needs::of_api);
        let (name, code) = (full_name(&description), Code::Native(native));
        Self {
            digest,
            description,
            api: api.map(Arc::new),
            packed: packed.into(),
            needs,
            name,
            code,
        }
    }

    /// Returns the compiled component.
    ///
    /// # Errors
    /// Fails if the module is native, because native modules support only some calls.
    pub(super) fn compiled(&self) -> Result<&Compiled, Fault> {
        match &self.code {
            Code::Component(compiled) => Ok(compiled),
            Code::Native(_) => Err(Fault("native modules do not support this call".to_owned())),
            Code::Rule(_) => Err(Fault(format!("'{}' is a rule, not a module", self.name))),
        }
    }

    /// Remembers why a call of this module was ended, for its author.
    pub(super) fn log_trap(&self, origin: Origin, text: &str) {
        if let Code::Component(compiled) = &self.code {
            compiled.apply.log.add(&self.name, origin, ModuleLog::TRAP, text);
        }
    }

    /// Remembers the error that a command of this module has returned, for its author.
    pub(super) fn log_refusal(&self, origin: Origin, text: &str) {
        if let Code::Component(compiled) = &self.code {
            compiled.apply.log.add(&self.name, origin, ModuleLog::REFUSED, text);
        }
    }

    /// Checks and compiles a commit rule.
    pub(super) fn load_rule(
        target: &Target,
        bytes: &[u8],
        artefacts: Option<&Cache<'_>>,
    ) -> Result<Self, LoadError> {
        check_preamble(bytes)?;
        let imports: Vec<_> = structure::names(bytes).0.into_iter().map(str::to_owned).collect();
        if !imports.is_empty() {
            return Err(LoadError::RuleImports(imports));
        }
        structure::check(bytes)?;
        let (rule, description, needs) = CommitRule::load(target, bytes, artefacts)?;
        let (packed, name) = (description.pack().into(), full_name(&description));
        let (digest, code) = (ModuleDigest::of(bytes), Code::Rule(Box::new(rule)));
        Ok(Self { digest, description, api: None, packed, needs, name, code })
    }

    /// Checks and compiles a component. Each step below can refuse it.
    pub(super) fn load(
        apply: &Host,
        read: &Host,
        limiter: &Arc<ReadLimiter>,
        bytes: &[u8],
        artefacts: Option<&Cache<'_>>,
        dialect: Option<&'static dyn Dialect>,
    ) -> Result<Self, LoadError> {
        check_preamble(bytes)?;
        structure::check(bytes)?;
        let digest = ModuleDigest::of(bytes);
        let compile = |host: &Host| -> Result<(Program, Needs), LoadError> {
            let code = artefact::component(&host.target, digest, bytes, artefacts)?;
            let needs = interfaces::check(&code.component)?;
            let program = Program::new(host, &code, dialect)
                .map_err(|error| LoadError::Interface(format!("{error:#}")))?;
            let of_dialect = program.exports.dialect.map(|dialect| dialect.needs());
            Ok((program, of_dialect.filter(|it| it.level >= needs.level).unwrap_or(needs)))
        };

        let (apply, mut needs) = compile(apply)?;
        let widest = Limits { fuel: DESCRIBE_FUEL, memory_bytes: MEMORY_BYTES_MAX };
        let mut live = start(&apply, &widest, None)?;
        if START_FUEL - live.store.data().fuel.left() > START_FUEL_USED_MAX {
            return Err(LoadError::Invalid("it uses too much fuel to start".to_owned()));
        }
        let typed = apply.exports.check_types(&mut live);
        typed.map_err(|error| LoadError::Interface(format!("{error:#}")))?;
        let packed = describe(&apply, live, &widest, Lsn(1))?;
        let api = Some(&packed).filter(|packed| packed.len() <= WITH_LAYOUT_BYTES_MAX);
        let api = api.and_then(|packed| Api::of_description(packed)).map(Arc::new);
        let has_layout = api.as_ref().is_some_and(|api| api.layout.is_some());
        if packed.len() > DESCRIPTION_BYTES_MAX && !has_layout {
            let message = format!("{} bytes are more than {DESCRIPTION_BYTES_MAX}", packed.len());
            return Err(LoadError::Description(message));
        }
        let description = Description::unpack(&packed)
            .map_err(|error| LoadError::Description(error.to_string()))?;
        super::description::check(&description).map_err(LoadError::Description)?;
        let imports = structure::names(bytes).0;
        if let Some(api) = &api {
            super::api::check(api, &imports).map_err(LoadError::Description)?;
            needs = std::cmp::max_by_key(Needs::of_api(api), needs, |needs| needs.level);
        }

        // Calls `describe` again with another context, under the limits that the module asked for,
        // and on the read engine.
        let limits = description.limits;
        let again = describe(&apply, start(&apply, &limits, None)?, &limits, Lsn(2))?;
        let (read, _) = compile(read)?;
        let end = CallEnd::at(Instant::now() + DESCRIBE_TIMEOUT);
        let _slot = limiter
            .take(&end, true)
            .ok_or_else(|| Fault("no instance became free for 'describe'".to_owned()))?;
        let there = describe(&read, start(&read, &limits, Some(end))?, &limits, Lsn(3))?;
        if packed != again || packed != there {
            return Err(LoadError::Describe(
                "it returned different descriptions in several calls".to_owned(),
            ));
        }

        let name = full_name(&description);
        let (idle, limiter) = (Idle::new(&limiter.idle, &name), Arc::clone(limiter));
        let declares_room = imports.iter().any(|name| name.starts_with(SPACE));
        let visible_script_tables =
            if api.is_some() { super::api::visible_script_tables(bytes) } else { None };
        let compiled =
            Compiled { apply, read, limiter, declares_room, visible_script_tables, idle };
        let code = Code::Component(Box::new(compiled));
        Ok(Self { digest, description, api, packed: packed.into(), needs, name, code })
    }
}

fn full_name(description: &Description) -> Arc<str> {
    format!("{}@{}", description.name, description.version).into()
}

/// Accepts only a WebAssembly component, which the first eight bytes of the file show. Refuses a
/// core module: its first four bytes are the same, the next four differ.
pub(super) fn check_preamble(bytes: &[u8]) -> Result<(), LoadError> {
    if bytes.len() > MODULE_BYTES_MAX {
        return Err(LoadError::TooLarge(bytes.len()));
    }
    match bytes.first_chunk::<8>() {
        Some(b"\0asm\x0d\0\x01\0") => Ok(()),
        Some(b"\0asm\x01\0\0\0") => Err(LoadError::NotComponent(
            "this is a core module; `quorate module pack` makes a component of it",
        )),
        Some([0, b'a', b's', b'm', ..]) => {
            Err(LoadError::NotComponent("its format version is not supported"))
        }
        _ => Err(LoadError::NotComponent("it does not begin with the bytes of a WebAssembly file")),
    }
}

fn start(
    program: &Program,
    limits: &Limits,
    end: Option<CallEnd>,
) -> Result<RunningInstance, LoadError> {
    let call = Call::new("describe".into(), Bytes::new(), limits, end.is_none());
    program.start(call, end).map_err(|error| match CallError::from(error) {
        CallError::Rejected(_, why) => LoadError::Invalid(format!("it does not start: {why}")),
        CallError::Deadline => LoadError::Invalid("it does not start in time".to_owned()),
        // An instance that is larger than a slot of the pool also causes a fault, because wasmtime
        // has no separate error type for it.
        CallError::Fault(fault) => LoadError::Fault(fault),
    })
}

fn describe(
    program: &Program,
    mut live: RunningInstance,
    limits: &Limits,
    lsn: Lsn,
) -> Result<Vec<u8>, LoadError> {
    if live.store.data().metered {
        live.store.data_mut().fuel = Fuel::new(limits.fuel);
    }
    // The context differs in each call, so that a description which depends on it differs too.
    let (caller, seed) = (Caller::HOST, [lsn.0 as u8; 32]);
    let context = EntryContext { lsn, time_us: lsn.0, caller, seed, ..EntryContext::default() };
    live.store.data_mut().begin(Mode::Describe, Overlay::default(), context);
    let described = live.call::<(), (Vec<u8>,)>(&program.exports.describe, ());
    let (packed,) = described.map_err(|error| match CallError::from(error) {
        CallError::Rejected(_, why) => LoadError::Describe(why.to_string()),
        CallError::Deadline => LoadError::Describe("it takes too long".to_owned()),
        CallError::Fault(fault) => LoadError::Fault(fault),
    })?;
    // The caller refuses a description that is too long.
    let dialect = program.exports.dialect.filter(|_| packed.len() <= DESCRIPTION_BYTES_MAX);
    let Some(dialect) = dialect else { return Ok(packed) };
    let converted = dialect.description(&packed).map(|description| description.pack());
    converted.map_err(|error| LoadError::Description(error.to_string()))
}
