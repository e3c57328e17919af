//! Compiles a component, and judges the machine code.
//!
//! Levels 8 and 9 share the plain build of most files. If that build lets the native stack or the
//! time escape the limits, level 9 runs a strict build instead. Level 8 never does: its outcomes
//! are in logs, and frontends of release 0.5.0 compute them too.

use std::sync::Arc;

use wasmtime::component::Component;
use wasmtime::{CodeBuilder, Engine, OptLevel, Trap};

use super::functions::CompiledFunctions;
use super::invalid;
use crate::wasm::call_error::Fault;
use crate::wasm::engine::Target;
use crate::wasm::frames;
use crate::wasm::instrument::{Counters, INTRINSICS_IMPORT, ValidFile};
use crate::wasm::module::LoadError;

/// A way to compile a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Build {
    Plain,
    /// Has the charges of level 9, and no optimisation if that breaks a limit. Holds the findings
    /// that ask for it.
    Strict(Findings),
}

/// The facts about a build that are known only while it is made. Only code with a counter of depth
/// has any.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::wasm) struct Findings {
    /// The counter traps by a cast, because the code can meet a null reference itself.
    counter_casts: bool,
    /// The native stack can end before the counter.
    pub has_large_frames: bool,
    /// The file needs the charges of level 9.
    needs_charges: bool,
    /// The optimiser would move a long computation into a loop.
    sinks_work: bool,
}

impl Findings {
    pub const NONE: Self = Self {
        counter_casts: false,
        has_large_frames: false,
        needs_charges: false,
        sinks_work: false,
    };

    /// Returns the findings that need no compilation.
    pub(super) fn of_file(file: &ValidFile<'_>) -> Self {
        Self {
            counter_casts: file.counter_casts(),
            has_large_frames: false,
            needs_charges: file.measures().any(|function| function.needs_charges),
            sinks_work: file.measures().any(|function| function.sinks_work),
        }
    }

    /// Returns the trap that only the counter of depth causes.
    pub fn counter_trap(self) -> Trap {
        if self.counter_casts { Trap::CastFailure } else { Trap::NullReference }
    }

    /// Returns whether level 9 cannot run the plain build.
    pub fn need_strict_build(self) -> bool {
        self.has_large_frames || self.needs_charges || self.sinks_work
    }

    fn pack(self) -> u8 {
        let Self { counter_casts, has_large_frames, needs_charges, sinks_work } = self;
        let flags = [counter_casts, has_large_frames, needs_charges, sinks_work];
        flags.into_iter().enumerate().map(|(bit, flag)| u8::from(flag) << bit).sum()
    }

    fn unpack(byte: u8) -> Self {
        let [counter_casts, has_large_frames, needs_charges, sinks_work] =
            std::array::from_fn(|bit| (byte >> bit) & 1 == 1);
        Self { counter_casts, has_large_frames, needs_charges, sinks_work }
    }
}

/// A compiled component.
pub(in crate::wasm) struct MachineCode {
    pub component: Component,
    pub findings: Findings,
}

impl MachineCode {
    /// Loads the bytes that [`compile`] returned.
    pub(super) fn unpack(engine: &Engine, packed: &[u8]) -> wasmtime::Result<Self> {
        let (findings, compiled) =
            packed.split_last().ok_or_else(|| wasmtime::Error::msg("the file is empty"))?;
        Ok(Self { component: load(engine, compiled)?, findings: Findings::unpack(*findings) })
    }
}

/// Compiles a component. Returns its code, and the bytes from which that can be loaded again.
pub(super) fn compile(
    target: &Target,
    bytes: &[u8],
    build: Build,
    functions: Option<&Arc<CompiledFunctions>>,
) -> Result<(MachineCode, Vec<u8>), LoadError> {
    let counted = target.prices.map(|prices| -> wasmtime::Result<_> {
        let file = ValidFile::new(bytes)?;
        let source = file.with_counters(Counters {
            instruction_fuel: prices.instructions,
            depth_limit: target.stack.limit,
            is_charged: build != Build::Plain,
        })?;
        Ok((file, source))
    });
    let counted = counted.transpose().map_err(invalid)?;

    let attempt = |may_optimise| -> Result<(MachineCode, Vec<u8>), LoadError> {
        let compiler = compiler(&target.engine, may_optimise, functions)?;
        let packed = match &counted {
            Some((_, source)) => compile_counted(&compiler, source),
            None => compiler.precompile_component(bytes),
        };
        let mut packed = packed.map_err(invalid)?;
        let component = load(&target.engine, &packed).map_err(invalid)?;
        let mut findings = Findings::NONE;
        if let (Some((file, _)), Some(limit)) = (&counted, target.stack.limit) {
            let needed = frames::stack_needed(&component, bytes, &file.weights(), limit);
            if needed.is_none() {
                crate::logging::warn!("cannot read the frames of a module's machine code");
            }
            let has_large_frames = needed.is_none_or(|bytes| bytes > limit.stack_bytes() as u64);
            findings = Findings { has_large_frames, ..Findings::of_file(file) };
        }
        packed.push(findings.pack());
        Ok((MachineCode { component, findings }, packed))
    };

    let Build::Strict(found) = build else { return attempt(true) };
    if !found.has_large_frames && !found.sinks_work {
        let (code, packed) = attempt(true)?;
        if !code.findings.has_large_frames {
            return Ok((code, packed));
        }
    }
    crate::logging::info!(
        "a module is compiled without optimisation, because its optimised code could use more \
         stack or time than its limits allow; it has the same results, and may run more slowly"
    );
    attempt(false)
}

/// Compiles the result of [`ValidFile::with_counters`].
fn compile_counted(compiler: &Engine, counted: &[u8]) -> wasmtime::Result<Vec<u8>> {
    let mut builder = CodeBuilder::new(compiler);
    // SAFETY: only the added code reaches the intrinsics, and it touches only the first eight bytes
    // of the store's data. Counted code runs in stores of `Call` and of `RuleCall`, and both assert
    // that they begin with a `Fuel`.
    #[allow(unsafe_code)]
    unsafe {
        builder.expose_unsafe_intrinsics(INTRINSICS_IMPORT);
    }
    builder.wasm_binary(counted, None)?.compile_component_serialized()
}

/// Returns an engine for one compilation. An engine's compiler keeps the memory that the largest
/// function of a module needed, 50 MB for the catalog.
fn compiler(
    engine: &Engine,
    may_optimise: bool,
    functions: Option<&Arc<CompiledFunctions>>,
) -> Result<Engine, Fault> {
    let mut config = engine.config().clone();
    if !may_optimise {
        // An engine loads code of each level of optimisation.
        config.cranelift_opt_level(OptLevel::None);
    }
    let config = match functions {
        Some(functions) => config.enable_incremental_compilation(functions.clone()),
        None => Ok(&mut config),
    };
    let compiler = config.and_then(|config| Engine::new(config));
    compiler.map_err(|error| Fault(format!("cannot start a compiler: {error:#}")))
}

fn load(engine: &Engine, compiled: &[u8]) -> wasmtime::Result<Component> {
    // SAFETY: `compile` passes the compiler's output, and `unpack` a file whose checksum shows
    // that `write` stored such output. The engine checks its release and settings. An attacker who
    // can replace the file can also replace the state beside it, or the program.
    #[allow(unsafe_code)]
    unsafe {
        Component::deserialize(engine, compiled)
    }
}
