//! A module that is compiled for one engine, and its running instances.

use std::time::{Duration, Instant};

use rustix::time::{ClockId, clock_gettime};
use wasmtime::component::{
    ComponentExportIndex, ComponentNamedList, Instance, InstancePre, Lift, Lower, TypedFunc,
};
use wasmtime::{Store, UpdateDeadline};

use super::abi::{ClientSession, Document, Evaluated, Refusal, Request};
use super::artefact::MachineCode;
use super::call::Call;
use super::call_error::ImportError;
use super::dialect::{Dialect, Imports};
use super::engine::{MEMORY_BYTES_MAX, Stack};
use super::exports::{self, Exports};
use super::fuel::Fuel;
use super::imports::WRITTEN_ROWS_MAX;
use super::interfaces::MACHINE;
use super::module::Host;
use super::module_log::ModuleLog;
use super::prices::Prices;
use crate::types::{Cancel, Feature};

/// The fuel for starting an instance: about a second. It is the same for all modules, and no
/// command pays for it. A module that uses a noticeable part of it is refused when it is loaded.
pub(super) const START_FUEL: u64 = 1 << 31;
/// The maximum part of [`START_FUEL`] that a module may use.
pub(super) const START_FUEL_USED_MAX: u64 = START_FUEL / 64;

/// The maximum bytes that a guest may pass to one import. No call can reach it, because its error
/// has no type of its own: the imports check their own limits before they copy anything.
pub(super) const HANDED_BYTES_MAX: usize = 8 * MEMORY_BYTES_MAX as usize;

/// The result of an export: a value, or the module's refusal.
pub(crate) type Answer<T> = Result<T, Refusal>;

/// The export `apply`: from a command to its reply.
type ApplyFunction = TypedFunc<(&'static [u8],), (Answer<Vec<u8>>,)>;

/// The arguments of the export `evaluate`.
pub(super) type EvaluateArguments<'a> = (&'a ClientSession, &'a Request, &'a [Document<'a>]);

/// The export `evaluate`: from a request to the module's decision.
type EvaluateFunction = TypedFunc<EvaluateArguments<'static>, (Answer<Evaluated>,)>;

/// A module compiled for one engine, with resolved imports.
pub(super) struct Program {
    pre: InstancePre<Call>,
    prices: Prices,
    /// True if a call pays its whole grant when its trap hides the work that it has done.
    pub charges_hidden_work: bool,
    written_rows_max: usize,
    pub stack: Stack,
    pub log: ModuleLog,
    pub exports: Exports,
}

/// A running instance.
pub(super) struct RunningInstance {
    pub store: Store<Call>,
    instance: Instance,
    stack: Stack,
    /// The function `apply`, after its first call.
    apply: Option<ApplyFunction>,
    /// The function `evaluate`, after its first call.
    evaluate: Option<EvaluateFunction>,
    /// The number of calls that reused this instance.
    pub calls: u32,
}

/// The end of a read-only call.
#[derive(Debug, Clone)]
pub(super) struct CallEnd {
    /// The time at which the call ends at the latest.
    pub deadline: Instant,
    /// Ends the call earlier.
    pub cancel: Cancel,
    /// The [`thread_time`] at which the call ends, if its processor time is limited.
    pub thread_time: Option<Duration>,
}

impl CallEnd {
    /// Returns the end of a call that has only a deadline.
    pub fn at(deadline: Instant) -> Self {
        Self { deadline, cancel: Cancel::default(), thread_time: None }
    }

    /// Must be called on the thread of the call.
    pub fn is_reached(&self) -> bool {
        self.cancel.is_cancelled()
            || Instant::now() >= self.deadline
            || self.thread_time.is_some_and(|end| thread_time() >= end)
    }
}

/// Returns the processor time that this thread has used.
pub fn thread_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

/// Makes calls end at `end`. They check it each time the engine's epoch advances.
fn end_at(store: &mut Store<Call>, end: CallEnd) {
    store.set_epoch_deadline(1);
    store.epoch_deadline_callback(move |_| {
        if end.is_reached() {
            Err(ImportError::Deadline.into())
        } else {
            Ok(UpdateDeadline::Continue(1))
        }
    });
}

impl Program {
    /// Resolves the imports and finds the exports. The error names the missing or mistyped item.
    pub fn new(
        host: &Host,
        MachineCode { component, findings }: &MachineCode,
        dialect: Option<&'static dyn Dialect>,
    ) -> wasmtime::Result<Self> {
        let is_exported = |name: &str| exports::find(component, MACHINE, name).is_some();
        let dialect = dialect.filter(|dialect| dialect.recognises(&is_exported));
        let (pre, prices) = match dialect {
            None => (host.linker.instantiate_pre(component)?, host.prices),
            Some(dialect) => {
                let mut imports = Imports(host.linker.clone());
                dialect.link(&mut imports)?;
                (imports.0.instantiate_pre(component)?, dialect.prices())
            }
        };
        let exports = Exports::new(component, dialect)?;
        // Prepares the image of the initial memory now, not in the first call.
        component.initialize_copy_on_write_image()?;
        let stack = host.target.stack.with(*findings);
        let has = |feature| host.target.prices.is_some_and(|prices| prices.since.has(feature));
        let charges_hidden_work = has(Feature::PaidTraps);
        let written_rows_max =
            if has(Feature::BoundedEntries) { WRITTEN_ROWS_MAX } else { usize::MAX };
        let log = host.log.clone();
        Ok(Self { pre, prices, charges_hidden_work, written_rows_max, stack, log, exports })
    }

    /// Creates an instance. `end` must be present on the read engine, and `None` on the apply
    /// engine, which counts fuel instead.
    pub fn start(&self, call: Call, end: Option<CallEnd>) -> wasmtime::Result<RunningInstance> {
        let call = Call {
            prices: self.prices,
            pays_whole_lines: self.stack.is_strict,
            written_rows_max: self.written_rows_max,
            log: Some(self.log.clone()),
            ..call
        };
        let mut store = Store::new(self.pre.engine(), call);
        store.limiter(|call| &mut call.memory);
        store.set_hostcall_fuel(HANDED_BYTES_MAX);
        match end {
            None => store.data_mut().fuel = Fuel::new(START_FUEL),
            Some(end) => end_at(&mut store, end),
        }
        let instance = self.stack.run(|| self.pre.instantiate(&mut store));
        let instance = instance.map_err(|error| store.data().fuel.explain(error))?;
        Ok(RunningInstance {
            store,
            instance,
            stack: self.stack,
            apply: None,
            evaluate: None,
            calls: 0,
        })
    }
}

impl RunningInstance {
    /// Prepares an instance of the read engine for another call.
    pub fn renew(&mut self, end: CallEnd) {
        self.calls += 1;
        self.store.set_hostcall_fuel(HANDED_BYTES_MAX);
        end_at(&mut self.store, end);
    }

    /// Calls `apply`. The many commands of an entry look the function up only once.
    pub fn apply(
        &mut self,
        export: &ComponentExportIndex,
        command: &[u8],
    ) -> wasmtime::Result<Answer<Vec<u8>>> {
        let function = match self.apply {
            Some(function) => function,
            None => *self.apply.insert(self.instance.get_typed_func(&mut self.store, export)?),
        };
        self.run(function, (command,)).map(|(answer,)| answer)
    }

    /// Calls `evaluate`. Looks the function up only once, because the lookup compares all its
    /// types.
    pub fn evaluate(
        &mut self,
        export: &ComponentExportIndex,
        arguments: EvaluateArguments<'_>,
    ) -> wasmtime::Result<Answer<Evaluated>> {
        let function = match self.evaluate {
            Some(function) => function,
            None => *self.evaluate.insert(self.instance.get_typed_func(&mut self.store, export)?),
        };
        function.call(&mut self.store, arguments).map(|(answer,)| answer)
    }

    /// Calls an export that returns a value or a refusal.
    pub fn ask<P, T>(
        &mut self,
        export: &ComponentExportIndex,
        params: P,
    ) -> wasmtime::Result<Answer<T>>
    where
        P: ComponentNamedList + Lower,
        T: Lift,
    {
        self.call::<P, (Answer<T>,)>(export, params).map(|(answer,)| answer)
    }

    /// Calls an export. Its type was checked when the module was loaded.
    pub fn call<P, R>(&mut self, export: &ComponentExportIndex, params: P) -> wasmtime::Result<R>
    where
        P: ComponentNamedList + Lower,
        R: ComponentNamedList + Lift,
    {
        let function = self.instance.get_typed_func::<P, R>(&mut self.store, export)?;
        self.run(function, params)
    }

    fn run<P, R>(&mut self, function: TypedFunc<P, R>, params: P) -> wasmtime::Result<R>
    where
        P: ComponentNamedList + Lower,
        R: ComponentNamedList + Lift,
    {
        let result = self.stack.run(|| function.call(&mut self.store, params));
        result.map_err(|error| self.store.data().fuel.explain(error))
    }

    /// Returns a function of an exported interface.
    pub fn find(
        &mut self,
        interface: &ComponentExportIndex,
        name: &str,
    ) -> wasmtime::Result<ComponentExportIndex> {
        let found = self.instance.get_export_index(&mut self.store, Some(interface), name);
        found.ok_or_else(|| wasmtime::Error::msg(format!("{MACHINE} lacks {name}")))
    }

    /// Checks the type of an export.
    pub fn check<P, R>(&mut self, export: &ComponentExportIndex, name: &str) -> wasmtime::Result<()>
    where
        P: ComponentNamedList + Lower,
        R: ComponentNamedList + Lift,
    {
        let typed = self.instance.get_typed_func::<P, R>(&mut self.store, export);
        typed.map(drop).map_err(|error| error.context(format!("{MACHINE}#{name}")))
    }
}
