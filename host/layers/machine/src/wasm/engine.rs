//! All settings of the WebAssembly engine, and the reason for each.
//!
//! The word *outcome* marks the settings that can change the outcome of a command. They must be the
//! same on all frontends, so they are constants: none is read from a configuration or detected on
//! the machine. If a marked value changes, or a new wasmtime release computes differently, a replay
//! of old log entries gives other outcomes. Such a change needs a new level: see `rules`.
//!
//! There are two engines. Each has its own pool of instances, so that queries cannot take the
//! instances that apply needs. A module is compiled for both: the code for apply counts fuel, and
//! the code for reads checks a deadline. A third engine runs commit rules, for both kinds of call.

use wasmtime::{
    Config, Enabled, Engine, InstanceAllocationStrategy, OptLevel, PoolingAllocationConfig,
    ProfilingStrategy, RegallocAlgorithm, Strategy, Trap, WasmBacktraceDetails, WasmFeatures,
};

use super::artefact::Findings;
use super::call_error::StackEnd;
use super::depth::DepthLimit;
use super::features;
use super::prices::PriceList;
use crate::config::ModuleEngine;
use crate::types::{Feature, Level};

/// The maximum linear memory that a module can be granted. *Outcome*: the layout of the pool
/// depends on it.
pub const MEMORY_BYTES_MAX: u64 = 256 << 20;

/// The maximum linear memory of a read-only call. It holds documents, and decides no outcome.
pub(super) const READ_MEMORY_BYTES_MAX: u64 = 1 << 30;

/// The maximum fuel per command that a module can be granted: about ten seconds.
pub const FUEL_MAX: u64 = 20_000_000_000;

/// The stack for the code of a module, in native bytes. A module that needs more traps. *Outcome*
/// below level 8; from there on, a counter in the code ends a recursion. The calling thread must
/// have at least twice this stack; threads of std and tokio have that by default.
pub const STACK_BYTES: usize = 1 << 20;

/// The linear memory of a commit rule. *Outcome*.
pub(super) const RULE_MEMORY_BYTES: u64 = 32 << 20;
/// The native stack of a commit rule. *Outcome*. It lies on top of the stack of the module that
/// asks the rule, so it must fit into what the thread has beyond [`STACK_BYTES`].
const RULE_STACK_BYTES: usize = STACK_BYTES / 4;

/// The maximum number of instances on the apply engine. One instance applies; the others check,
/// migrate on trial and replay. A call beyond this limit ends as a fault and is tried again.
const APPLY_INSTANCES: u32 = 16;
/// Pool slots of the read engine for idle instances.
const IDLE_INSTANCES: u32 = super::idle::ALL_IDLE_MAX as u32;

/// The maximum number of core modules in one component. Components built by wit-component have
/// three or four.
const CORE_INSTANCES: u32 = 8;
/// The maximum number of linear memories in one component. Adapter modules have none.
const MEMORIES: u32 = 1;
/// The maximum number of tables in one component: that of the module and that of its shim.
const TABLES: u32 = 4;
/// The maximum number of elements of a table. *Outcome*: growing a table beyond it fails.
pub(super) const TABLE_ELEMENTS: usize = 20_000;
/// The maximum size of an instance without memory and tables. *Outcome*: a larger module is
/// refused.
const INSTANCE_BYTES: usize = 1 << 20;

/// Bytes of a slot's memory that are zeroed by the program, not by the kernel, when the slot is
/// freed. Page faults on first access are most of the cost of a small call. 1 MiB measured best.
const RESIDENT_BYTES: usize = 1 << 20;

/// The address space per slot. With 4 GiB no 32-bit address can leave it, so no bounds checks are
/// needed.
const RESERVED_BYTES: u64 = 4 << 30;

/// The address space after each slot that wasmtime keeps free by default.
const GUARD_BYTES: u64 = 32 << 20;

/// The compilation target: the baseline of each architecture. Naming a target turns off the
/// detection of processor features, so an artefact compiled here runs on every frontend of the same
/// architecture and operating system.
const TARGET: &str = if cfg!(all(target_arch = "x86_64", target_os = "linux")) {
    "x86_64-unknown-linux-gnu"
} else if cfg!(all(target_arch = "aarch64", target_os = "linux")) {
    "aarch64-unknown-linux-gnu"
} else if cfg!(all(target_arch = "x86_64", target_os = "macos")) {
    "x86_64-apple-darwin"
} else {
    "aarch64-apple-darwin"
};

/// The target for wasmtime's interpreter, which is the same for all 64-bit architectures.
const INTERPRETER: &str = "pulley64";

/// The variable that lets the engines name their functions for `perf`, in `/tmp/perf-PID.map`.
const PERF_MAP: &str = "QUORATE_PERF_MAP";

/// The purpose of an engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Replicated calls, which are bounded by fuel.
    Apply,
    /// Read-only calls, which are bounded by a deadline. The number is how many run at once.
    Read(u32),
    /// Commit rules, which are bounded by fuel. The number is that of [`Purpose::Read`].
    Rule(u32),
}

/// The stack of the calls on one engine.
#[derive(Debug, Clone, Copy)]
pub(super) struct Stack {
    /// The limit of the counter, if the code has one.
    pub limit: Option<DepthLimit>,
    native_bytes: usize,
    /// True from level 9 on: only the counter may end a recursion, and the code may be a strict
    /// build.
    pub is_strict: bool,
    /// The facts about the code that runs on this stack.
    pub findings: Findings,
}

impl Stack {
    pub const fn of(purpose: Purpose, level: Level) -> Self {
        let native_bytes = match purpose {
            Purpose::Apply | Purpose::Read(_) => STACK_BYTES,
            Purpose::Rule(_) => RULE_STACK_BYTES,
        };
        if !level.has(Feature::DepthCounter) || matches!(purpose, Purpose::Read(_)) {
            return Self { limit: None, native_bytes, is_strict: false, findings: Findings::NONE };
        }
        let limit = DepthLimit::of_earlier_stack(native_bytes);
        Self {
            limit: Some(limit),
            native_bytes: limit.stack_bytes(),
            is_strict: level.has(Feature::StrictBuild),
            findings: Findings::NONE,
        }
    }

    /// Returns the stack of certain code.
    pub fn with(self, findings: Findings) -> Self {
        Self { findings, ..self }
    }

    /// Runs code of the engine like [`enter`](Self::enter), and explains its error.
    pub fn run<T>(self, call: impl FnOnce() -> wasmtime::Result<T>) -> wasmtime::Result<T> {
        self.enter(call).map_err(|error| self.explain(error))
    }

    /// Marks a trap that means the end of this stack. The trap alone does not show that.
    pub fn explain(self, error: wasmtime::Error) -> wasmtime::Error {
        match error.downcast_ref::<Trap>().copied() {
            Some(Trap::StackOverflow) if self.is_strict => error.context(StackEnd::Native),
            Some(trap) if self.limit.is_some() && trap == self.findings.counter_trap() => {
                error.context(StackEnd::Counter)
            }
            _ => error,
        }
    }

    /// Runs code of the engine. Code with a counter gets a stack of its own if that of the thread
    /// is too small, which costs some microseconds.
    pub fn enter<T>(self, call: impl FnOnce() -> T) -> T {
        let needed = self.native_bytes + STACK_BYTES;
        if self.limit.is_some() { stacker::maybe_grow(needed, needed, call) } else { call() }
    }
}

// A thread that applies the log runs replicated calls without changing to another stack.
const _: () = assert!(
    Stack::of(Purpose::Apply, Level::NEWEST).native_bytes + 16 * STACK_BYTES
        <= crate::types::APPLY_THREAD_STACK_BYTES
);
/// The stack of a thread that runs read-only calls, which can ask rules.
pub const READ_THREAD_STACK_BYTES: usize =
    Stack::of(Purpose::Rule(0), Level::NEWEST).native_bytes + 4 * STACK_BYTES;

/// The way in which a module is translated. Voters all use [`Codegen::Native`]. The others serve to
/// prove that outcomes do not depend on the compiler: the same log must give the same digests on an
/// observer or in `quorate verify`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Codegen {
    /// Optimised machine code.
    #[default]
    Native,
    /// Machine code without optimisation.
    Unoptimised,
    /// Bytecode for wasmtime's interpreter, emitted by another back end of the compiler.
    Interpreted,
}

impl From<ModuleEngine> for Codegen {
    fn from(engine: ModuleEngine) -> Self {
        match engine {
            ModuleEngine::Native => Self::Native,
            ModuleEngine::Unoptimised => Self::Unoptimised,
            ModuleEngine::Interpreter => Self::Interpreted,
        }
    }
}

/// An engine, and the stack and prices for which its code is compiled.
pub(super) struct Target {
    pub engine: Engine,
    pub stack: Stack,
    /// The prices by which the code counts its fuel. `None` if a deadline bounds it instead.
    pub prices: Option<&'static PriceList>,
}

impl Target {
    pub fn new(purpose: Purpose, codegen: Codegen, level: Level) -> wasmtime::Result<Self> {
        Ok(Self::on(engine(purpose, codegen, level)?, purpose, level))
    }

    /// Returns this engine with the stack of a later level that shares it.
    pub fn shared_with(&self, purpose: Purpose, level: Level) -> Self {
        Self::on(self.engine.clone(), purpose, level)
    }

    fn on(engine: Engine, purpose: Purpose, level: Level) -> Self {
        let prices = match purpose {
            Purpose::Apply | Purpose::Rule(_) => Some(PriceList::of(level)),
            Purpose::Read(_) => None,
        };
        Self { engine, stack: Stack::of(purpose, level), prices }
    }
}

/// Creates an engine with all settings.
pub(super) fn engine(purpose: Purpose, codegen: Codegen, level: Level) -> wasmtime::Result<Engine> {
    let mut config = Config::new();

    // All frontends get the same machine code.
    let (target, optimisation) = match codegen {
        Codegen::Native => (TARGET, OptLevel::Speed),
        Codegen::Unoptimised => (TARGET, OptLevel::None),
        Codegen::Interpreted => (INTERPRETER, OptLevel::Speed),
    };
    config.target(target)?;
    config.strategy(Strategy::Cranelift);
    config.cranelift_opt_level(optimisation);
    config.cranelift_regalloc_algorithm(RegallocAlgorithm::Backtracking);
    config.parallel_compilation(true);

    // Outcome: the WebAssembly specification leaves only the bits of a NaN to the processor.
    config.cranelift_nan_canonicalization(true);

    // Outcome: only the listed features, whatever the defaults of this wasmtime are.
    config.wasm_features(WasmFeatures::all(), false);
    config.wasm_features(features::of_engines(), true);
    config.shared_memory(false);

    // Outcome: the end of the stack.
    let is_for_rules = matches!(purpose, Purpose::Rule(_));
    let Stack { native_bytes, .. } = Stack::of(purpose, level);
    // No call is asynchronous, but the engine compares both sizes.
    config.max_wasm_stack(native_bytes).async_stack_size(native_bytes);
    // Outcome: the code counts its own fuel, because each release of the engine counts differently.
    config.consume_fuel(false);
    match purpose {
        Purpose::Apply | Purpose::Rule(_) => {
            // Time must not decide an outcome.
            config.epoch_interruption(false);
            // The optimiser would move work out of a loop's branch that never runs, and so is never
            // paid.
            // SAFETY: the flag only turns an optimisation off.
            #[allow(unsafe_code)]
            unsafe {
                config.cranelift_flag_set("enable_licm", "false");
            }
        }
        // Reads are bounded by time. Counting fuel would only slow them down.
        Purpose::Read(_) => _ = config.epoch_interruption(true),
    }

    // Outcome: memory slots are reserved ahead, so growing a memory never fails because the machine
    // lacks address space. Only the limiter refuses growth, by constants. If the machine runs out
    // of memory, the process dies.
    config.allocation_strategy(InstanceAllocationStrategy::Pooling(match purpose {
        Purpose::Apply => pool(APPLY_INSTANCES, MEMORY_BYTES_MAX),
        // Idle instances need slots too.
        Purpose::Read(limiter) => pool(limiter + IDLE_INSTANCES, READ_MEMORY_BYTES_MAX),
        // Each running call of a module can ask one rule at a time.
        Purpose::Rule(limiter) => pool(limiter + APPLY_INSTANCES, RULE_MEMORY_BYTES),
    }));
    // Rules run briefly, so they check their bounds instead of taking so much address space.
    config.memory_reservation(if is_for_rules { RULE_MEMORY_BYTES } else { RESERVED_BYTES });
    config.memory_may_move(false);
    // A new instance maps its initial memory instead of copying it.
    config.memory_init_cow(true);
    config.table_lazy_init(true);

    // Support for concurrent components costs time in each call and could make the order of events
    // differ.
    config.concurrency_support(false);

    // Backtraces name the trapped function, for the local log only. Details are not needed.
    config.wasm_backtrace_details(WasmBacktraceDetails::Disable);
    // The map changes neither the machine code nor an outcome.
    if std::env::var_os(PERF_MAP).is_some_and(|value| value == "yes") {
        config.profiler(ProfilingStrategy::PerfMap);
    }
    Engine::new(&config)
}

/// Returns the address space in bytes that the memories of all engines reserve. Each list of prices
/// with engines of its own has one for apply and one for rules, and all share the one for reads.
pub(super) fn address_space(read_slots: u32, price_lists: u64) -> u64 {
    let modules = price_lists * u64::from(APPLY_INSTANCES) + u64::from(read_slots + IDLE_INSTANCES);
    let rules = price_lists * u64::from(APPLY_INSTANCES + read_slots);
    modules * (RESERVED_BYTES + GUARD_BYTES) + rules * (RULE_MEMORY_BYTES + GUARD_BYTES)
}

fn pool(instances: u32, memory_bytes: u64) -> PoolingAllocationConfig {
    let mut pool = PoolingAllocationConfig::new();
    pool.total_component_instances(instances);
    pool.total_core_instances(instances * CORE_INSTANCES);
    pool.total_memories(instances * MEMORIES);
    pool.total_tables(instances * TABLES);
    pool.max_core_instances_per_component(CORE_INSTANCES);
    pool.max_memories_per_component(MEMORIES);
    pool.max_tables_per_component(TABLES);
    pool.max_core_instance_size(INSTANCE_BYTES);
    pool.max_component_instance_size(INSTANCE_BYTES);
    pool.max_memory_size(memory_bytes as usize);
    pool.table_elements(TABLE_ELEMENTS);
    pool.linear_memory_keep_resident(RESIDENT_BYTES);
    pool.table_keep_resident(TABLE_ELEMENTS * size_of::<usize>());
    // Off, as by default: this kernel interface can leave old contents in a reused slot.
    pool.pagemap_scan(Enabled::No);
    pool
}
