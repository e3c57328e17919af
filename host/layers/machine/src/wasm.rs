//! The module runtime: loads WebAssembly components and runs them in a sandbox.
//!
//! A module is a WebAssembly component that decides what log entries mean. Frontends agree only if
//! the module computes the same result on each of them. This layer therefore removes every source
//! of difference:
//!
//! - A module imports the store, the context of the entry, the accounts, events, jobs and a local
//!   trace. It has no clock, randomness, environment, file or socket ([`imports`]).
//! - The settings of the engine are constants that make it deterministic ([`engine`]).
//! - The memory that a module has while it applies a log entry is dropped after the entry
//!   ([`entry`]).
//! - Every replicated call ends in one of three ways ([`call_error`]): an answer of the module, a
//!   rejection that is the same on all frontends, or a fault of this frontend. A fault is never an
//!   outcome.
//!
//! Writes go to an [`Overlay`] above a view of the state; the caller writes them to storage. This
//! layer reads storage only through [`View`](crate::types::View). The keys of a module live under a
//! prefix that the host adds and strips, so a module cannot name keys of the host.
//!
//! Replicated calls ([`EntryRun`]) are bounded by fuel and run on the caller's thread. Read-only
//! calls ([`Module::evaluate`], [`Module::scan`], [`Module::check`]) are bounded by a deadline and
//! by slots. They run on a separate engine, so they cannot starve apply. Both need a thread with a
//! stack of at least 2 MiB. Either kind can run commit rules ([`commit_rule`]) on its thread.

mod abi;
mod accounts;
mod address_space;
mod api;
mod artefact;
mod attempts;
mod call;
mod call_error;
mod commit_rule;
mod compiler;
mod depth;
mod description;
pub mod dialect;
mod engine;
mod entry;
mod evaluation;
mod exports;
mod features;
mod frames;
mod fuel;
mod history;
mod idle;
mod imports;
mod inspection;
mod installed_rules;
mod instrument;
mod interfaces;
mod limiter;
mod module;
mod module_log;
mod native;
mod outbox;
mod overlay;
mod prices;
mod priority;
mod program;
mod read;
mod round;
mod structure;
mod tracer;
mod traps;
mod user_directory;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

pub use abi::{ClientSession, Request, Verdict};
pub use accounts::{AccountLookup, CallAccounts};
pub use artefact::attach_artefacts;
use artefact::limit::{Cache, CacheLimits};
pub use call::EvaluationNotes;
pub use call::{Effects, EntryContext, Event, JobChange};
pub use call_error::{Fault, ReadError};
use compiler::start_compiler;
use dialect::Dialect;
pub use engine::READ_THREAD_STACK_BYTES;
pub use engine::{Codegen, FUEL_MAX, MEMORY_BYTES_MAX, STACK_BYTES};
use engine::{Purpose, Target};
pub use entry::{EntryRun, REPLY_BYTES_MAX};
pub use evaluation::{Document, Evaluation, Then, Writing};
pub use history::History;
pub use imports::{KEY_BYTES_MAX, PAGE_ROWS_MAX, WRITTEN_ROWS_MAX, command_limits};
pub use inspection::{Import, Inspection};
pub use installed_rules::{RuleChange, RuleLookup, RuleUse};
pub use interfaces::Needs;
use limiter::ReadLimiter;
use module::Host;
pub use module::{LoadError, MODULE_BYTES_MAX, Module};
pub use module_log::{ModuleLine, ModuleLog};
pub use native::{Native, NativeStore};
pub(crate) use outbox::{OutboxRows, ReceiverRows};
pub use outbox::{RequestProgress, Stamp, WaitingRequest};
pub use overlay::{Deleted, Gaps, Overlay};
use prices::PriceList;
pub use priority::lower_priority;
pub use program::thread_time;
pub use read::{Page, ReadCall};
pub use round::{Asked, Given, ReadAs};
pub use structure::imports_rules;
pub use tracer::{Data, Datum, SHOWN_BYTES_MAX, TracedCall, TracedImport, Tracer};
pub(crate) use user_directory::UserDirectory;

use crate::types::{Level, Levels, ModuleDigest};

/// The share of the processors that a compilation may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CompilePriority {
    /// All processors: the caller can do nothing else until the module is ready.
    Normal,
    /// Processor time that other threads leave over: see [`Runtime::with_background_compiler`].
    Background,
}

/// Options that may differ between frontends.
#[derive(Debug, Clone, Copy)]
pub struct RuntimeOptions {
    /// The number of read-only calls that run at once, at least 1. Further calls wait.
    pub read_slots: u32,
}

/// The WebAssembly engines. Cheap to clone. Loaded modules stay usable after it is dropped.
#[derive(Clone)]
pub struct Runtime {
    /// The engines, by the first level of their prices. Empty if only native modules run.
    engines: BTreeMap<Level, Arc<Engines>>,
    levels: Levels,
    artefacts: Option<Arc<Path>>,
    cache_limits: Arc<CacheLimits>,
    /// The threads that compile modules with [`CompilePriority::Background`]. If `None`, the thread
    /// that loads a module compiles it.
    compiler: Option<Arc<rayon::ThreadPool>>,
    natives: BTreeMap<ModuleDigest, Arc<dyn Native>>,
    dialect: Option<&'static dyn Dialect>,
    log: ModuleLog,
}

struct Engines {
    apply: Host,
    /// The engine of commit rules.
    rule: Target,
    /// Read-only calls decide no outcome, so all levels share their engine.
    read: Arc<Host>,
    limiter: Arc<ReadLimiter>,
}

impl Engines {
    /// Creates the engines for each level from which on other prices are in force.
    fn of_levels(
        options: RuntimeOptions,
        codegen: Codegen,
        levels: Levels,
        log: &ModuleLog,
    ) -> Result<BTreeMap<Level, Arc<Self>>, Fault> {
        let slots = options.read_slots.max(1);
        let failed = |error| Fault(format!("cannot create the module engine: {error:#}"));
        let host = |target, level| Host::new(target, PriceList::of(level).prices, log.clone());
        let read = Target::new(Purpose::Read(slots), codegen, levels.oldest);
        let read = Arc::new(read.and_then(|it| host(it, levels.oldest)).map_err(failed)?);
        let limiter = ReadLimiter::new(slots, read.target.engine.clone())
            .map_err(|error| Fault(format!("cannot start the deadline thread: {error}")))?;
        let limiter = Arc::new(limiter);
        let mut all = BTreeMap::<Level, Arc<Self>>::new();
        for level in levels.each().map(Runtime::rules_since).collect::<BTreeSet<_>>() {
            let earlier = all.get(&PriceList::of(level).engines_of);
            let target = |purpose, earlier: Option<&Target>| match earlier {
                Some(earlier) => Ok(earlier.shared_with(purpose, level)),
                None => Target::new(purpose, codegen, level),
            };
            let apply = target(Purpose::Apply, earlier.map(|it| &it.apply.target));
            let apply = apply.and_then(|it| host(it, level)).map_err(failed)?;
            let rule = target(Purpose::Rule(slots), earlier.map(|it| &it.rule))
                .map_err(|error| Fault(format!("cannot create the engine of rules: {error:#}")))?;
            let engines =
                Self { apply, rule, read: Arc::clone(&read), limiter: Arc::clone(&limiter) };
            all.insert(level, Arc::new(engines));
        }
        Ok(all)
    }
}

impl Runtime {
    /// Creates the engines and reserves their instance pools.
    ///
    /// # Errors
    /// Fails if the system grants no address space or thread for them.
    pub fn new(options: RuntimeOptions) -> Result<Self, Fault> {
        Self::with_codegen(options, Codegen::Native)
    }

    /// Creates engines with another code generator than frontends use, to compare results. Only
    /// the running time may differ, and below level 8 the depth at which a recursion is stopped.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    pub fn with_codegen(options: RuntimeOptions, codegen: Codegen) -> Result<Self, Fault> {
        Self::of_levels(options, codegen, Levels::KNOWN)
    }

    /// Creates engines for the given levels, which may include levels that no release has.
    ///
    /// # Errors
    /// As [`new`](Self::new).
    #[cfg(test)]
    pub fn with_levels(levels: Levels) -> Result<Self, Fault> {
        Self::of_levels(RuntimeOptions { read_slots: 1 }, Codegen::Native, levels)
    }

    fn of_levels(options: RuntimeOptions, codegen: Codegen, levels: Levels) -> Result<Self, Fault> {
        let log = ModuleLog::default();
        let engines = Engines::of_levels(options, codegen, levels, &log);
        let engines = engines.map_err(|fault| options.explain(fault))?;
        Ok(dialect::df14fc4::adapt(Self { engines, levels, log, ..Self::without_engine() }))
    }

    /// Creates a runtime without an engine, which runs only native modules.
    pub fn without_engine() -> Self {
        Self {
            engines: BTreeMap::new(),
            levels: Levels::KNOWN,
            artefacts: None,
            cache_limits: Arc::default(),
            compiler: None,
            natives: BTreeMap::new(),
            dialect: None,
            log: ModuleLog::default(),
        }
    }

    /// Makes this runtime accept the modules of a dialect, too.
    fn with_dialect(mut self, dialect: &'static dyn Dialect) -> Self {
        self.dialect = Some(dialect);
        self
    }

    /// Makes this runtime accept native modules in `levels`, as another release of the program
    /// would. Adds no engine for these levels.
    #[must_use]
    pub fn in_levels(mut self, levels: Levels) -> Self {
        self.levels = levels;
        self
    }

    /// Registers a native module. In the log, `file` takes the place of its component file, and the
    /// digest of `file` identifies the module.
    #[must_use]
    pub fn with_native(mut self, file: &[u8], module: Arc<dyn Native>) -> Self {
        self.natives.insert(ModuleDigest::of(file), module);
        self
    }

    /// Keeps compiled modules in `directory`, which must exist, and loads them from there next
    /// time. An unusable directory costs time but is no error.
    pub fn with_artefact_directory(mut self, directory: &Path) -> Self {
        self.artefacts = Some(Arc::from(directory));
        self
    }

    /// Removes incomplete files, which an earlier process had not finished writing, from the
    /// directory of compiled modules. Must be called before anything is compiled.
    pub fn forget_partial(&self) {
        self.tidy(artefact::forget_partial);
    }

    /// Adds one to the count of each module that the previous process was compiling when it ended.
    /// After a few such ends the module is refused. Must be called before anything is compiled.
    pub fn count_ended_compilations(&self) {
        let Some(directory) = &self.artefacts else { return };
        if let Err(error) = attempts::count_ended(directory) {
            crate::logging::warn!(
                "cannot find out in {} whether the process ended while it compiled a module: \
                 {error}",
                directory.display()
            );
        }
    }

    /// Removes compiled modules that are not in `installed`, or that belong to engines which this
    /// runtime does not have.
    pub fn sweep(&self, installed: &BTreeSet<ModuleDigest>) {
        let engines = self.engines.values();
        let targets = engines.flat_map(|all| [&all.apply.target, &all.read.target, &all.rule]);
        self.tidy(|directory| artefact::sweep(directory, targets, installed));
    }

    /// Names the modules that may be needed at once. From now on, the artefacts of other modules
    /// have a limit in bytes.
    pub(crate) fn keep_compiled(&self, needed: BTreeSet<ModuleDigest>) {
        self.cache_limits.needed.store(Some(Arc::new(needed)));
        self.trim();
    }

    /// Makes the artefacts leave this much of their disk free, now and from now on.
    pub(crate) fn leave_free(&self, bytes: u64) {
        self.cache_limits.free_bytes_min.store(bytes, Ordering::Relaxed);
        if let Some(cache) = self.cache() {
            cache.make_room(0);
        }
    }

    /// Returns the size of the artefacts that give way on a low disk.
    pub(crate) fn removable_bytes(&self) -> u64 {
        self.cache().map_or(0, |cache| cache.removable_bytes())
    }

    /// Obeys the limits of another runtime that has the same directory.
    pub(crate) fn with_limits_of(self, other: &Self) -> Self {
        Self { cache_limits: Arc::clone(&other.cache_limits), ..self }
    }

    fn cache(&self) -> Option<Cache<'_>> {
        let directory = self.artefacts.as_deref()?;
        let rules = self.engines.values().map(|all| artefact::settings(&all.rule));
        Some(Cache { directory, limits: &self.cache_limits, rule_settings: rules.collect() })
    }

    fn trim(&self) {
        if let Some(cache) = self.cache() {
            self.tidy(|_| cache.trim());
        }
    }

    fn tidy(&self, remove: impl FnOnce(&Path) -> std::io::Result<usize>) {
        let Some(directory) = &self.artefacts else { return };
        match remove(directory) {
            Ok(0) => {}
            Ok(count) => crate::logging::info!("removed {count} unused compiled module files"),
            Err(error) => crate::logging::warn!(
                "cannot remove old compiled modules in {}: {error}",
                directory.display()
            ),
        }
    }

    /// Starts threads of low priority, on which modules with [`CompilePriority::Background`] are
    /// compiled. The thread that applies the log then does not wait for a compilation but reports
    /// that the module is not ready yet.
    ///
    /// # Errors
    /// Fails if the system grants no threads.
    pub fn with_background_compiler(mut self) -> Result<Self, Fault> {
        self.compiler = Some(Arc::new(start_compiler()?));
        Ok(self)
    }

    /// Returns whether modules with [`CompilePriority::Background`] are compiled on separate
    /// threads.
    pub fn compiles_aside(&self) -> bool {
        self.compiler.is_some()
    }

    /// Checks a component as an installation does, and compiles it for the newest level. This takes
    /// seconds for a large one, on all cores, so the thread that applies the log must not call it.
    ///
    /// # Errors
    /// Returns the reason if the component cannot run here, or a fault if this frontend could not
    /// find out.
    pub fn load(&self, bytes: &[u8]) -> Result<Arc<Module>, LoadError> {
        self.check_features(bytes)?;
        let module = self.load_in(self.levels.newest, bytes, CompilePriority::Normal)?;
        module.check_frames()?;
        Ok(module)
    }

    /// Returns the latest traces and traps of the modules that this runtime has loaded.
    pub fn module_log(&self) -> &ModuleLog {
        &self.log
    }

    /// Returns the levels that this runtime can run.
    pub fn levels(&self) -> Levels {
        self.levels
    }

    /// Returns the first level at which modules run by the same rules as at `level`. A module that
    /// was loaded for one of these levels serves all of them.
    pub fn rules_since(level: Level) -> Level {
        PriceList::of(level).since
    }

    /// Checks that this program knows a level.
    ///
    /// # Errors
    /// Returns a fault that says what to do.
    pub fn check_level(&self, level: Level) -> Result<(), Fault> {
        if self.levels.contain(level) {
            return Ok(());
        }
        Err(Fault(format!(
            "the cluster version is {level}, and this program knows versions {}; start a newer \
             release",
            self.levels
        )))
    }

    /// Loads a module for a certain level. It lacks the checks of [`load`](Self::load) that an
    /// earlier release did not make, because an installed file must load for good.
    ///
    /// # Errors
    /// As [`load`](Self::load). Returns a fault if this program does not know the level.
    pub fn load_in(
        &self,
        level: Level,
        bytes: &[u8],
        pace: CompilePriority,
    ) -> Result<Arc<Module>, LoadError> {
        self.check_level(level)?;
        let digest = ModuleDigest::of(bytes);
        if let Some(native) = self.natives.get(&digest) {
            native.available().map_err(LoadError::Fault)?;
            return Ok(Arc::new(Module::native(digest, Arc::clone(native))));
        }
        let Some(engines) = self.engines.get(&Self::rules_since(level)) else {
            return Err(LoadError::Fault(Fault("this runtime has no engine".to_owned())));
        };
        let Engines { apply, read, rule, limiter } = &**engines;
        let cache = self.cache();
        let artefacts = cache.as_ref();
        let is_rule = structure::is_rule(bytes);
        // A thread of the compiler must not wait for the lock: it may be the one that has it.
        let targets: &[_] = if is_rule { &[rule] } else { &[&apply.target, &read.target] };
        let _lock = artefacts.and_then(|cache| artefact::lock(targets, digest, cache.directory));
        let load = || {
            if is_rule {
                return Module::load_rule(rule, bytes, artefacts).map(Arc::new);
            }
            Module::load(apply, read, limiter, bytes, artefacts, self.dialect).map(Arc::new)
        };
        let loaded = match &self.compiler {
            Some(compiler) if pace == CompilePriority::Background => compiler.install(load),
            _ => load(),
        };
        self.trim();
        loaded
    }
}

#[cfg(test)]
pub(crate) mod testing;
#[cfg(test)]
mod tests;
