//! Loads and runs commit rules: components without imports that judge a change for a module.
//!
//! Rules have an engine and a pool of their own. It counts fuel also for read-only calls, so these
//! get the verdict that a command would get. A verdict becomes part of outcomes. Therefore all
//! limits and texts here belong to level 4, and no text comes from the engine.

use quorate_wire::Description;
use wasmtime::component::{
    Component, ComponentExportIndex, InstancePre, Linker, TypedFunc, WasmList,
};
use wasmtime::{Store, Trap};

use super::abi::Verdict;
use super::artefact::limit::Cache;
use super::call::MemoryLimit;
use super::call_error::{CallError, Fault, StackEnd, panic_in};
use super::engine::{RULE_MEMORY_BYTES, Stack, Target};
use super::fuel::Fuel;
use super::interfaces::{self, JUDGING, Needs, PANICS};
use super::module::LoadError;
use super::program::HANDED_BYTES_MAX;
use super::{artefact, description, exports};
use crate::types::ModuleDigest;

/// The fuel of each call, about five milliseconds, and the further fuel for each byte of its input.
const FUEL: u64 = 10_000_000;
const BYTE_FUEL: u64 = 200;
/// The fuel for starting an instance, and the part of it that a rule may use. As for a module, the
/// used part is not charged.
const START_FUEL: u64 = 1 << 27;
const START_FUEL_USED_MAX: u64 = START_FUEL / 64;
/// The fuel that the caller pays for the new instance.
const INSTANCE_PRICE: u64 = 60_000;
/// The maximum length of the text in a verdict, in bytes. The rest is cut off.
const REASON_BYTES_MAX: usize = 2 << 10;

/// The settings of a rule: keys and values.
pub(super) type Settings<'a> = &'a [(String, String)];

type DescribeFunction = TypedFunc<(), ((String, String),)>;
type JudgeFunction<'a> = TypedFunc<(&'a str, Settings<'a>), (Option<String>,)>;
type BufferFunction = TypedFunc<(), (WasmList<u8>,)>;

/// The data of a rule's store.
#[repr(C)]
struct RuleCall {
    fuel: Fuel,
    memory: MemoryLimit,
}

const _: () = assert!(std::mem::offset_of!(RuleCall, fuel) == 0, "counted code writes there");

/// A compiled rule.
pub(super) struct CommitRule {
    pre: InstancePre<RuleCall>,
    pub stack: Stack,
    describe: ComponentExportIndex,
    judge: ComponentExportIndex,
    /// The export `panics.buffer`, if the rule has it.
    buffer: Option<ComponentExportIndex>,
}

impl CommitRule {
    /// Compiles a rule that has no imports, and reads its description.
    pub fn load(
        target: &Target,
        bytes: &[u8],
        artefacts: Option<&Cache<'_>>,
    ) -> Result<(Self, Description, Needs), LoadError> {
        let code = artefact::component(target, ModuleDigest::of(bytes), bytes, artefacts)?;
        let needs = interfaces::check(&code.component)?;
        let rule = Self::new(&code.component, target.stack.with(code.findings)).map_err(misfit)?;
        let (name, version) = rule.stack.enter(|| rule.described())?;
        description::check_name(&name, &version).map_err(LoadError::Description)?;
        Ok((rule, Description::rule(&name, &version), needs))
    }

    fn new(component: &Component, stack: Stack) -> wasmtime::Result<Self> {
        let required = |name: &str| {
            exports::find(component, JUDGING, name)
                .ok_or_else(|| wasmtime::Error::msg(format!("{JUDGING} lacks {name}")))
        };
        let pre = Linker::new(component.engine()).instantiate_pre(component)?;
        component.initialize_copy_on_write_image()?;
        let buffer = exports::find(component, PANICS, "buffer");
        Ok(Self { pre, stack, describe: required("describe")?, judge: required("judge")?, buffer })
    }

    /// Checks the start and the types of the exports. Returns the name and the version.
    fn described(&self) -> Result<(String, String), LoadError> {
        let refused = |error, store: &Store<RuleCall>, as_error: fn(String) -> LoadError| {
            match CallError::from(self.stack.explain(store.data().fuel.explain(error))) {
                CallError::Rejected(_, why) => as_error(why.to_string()),
                CallError::Deadline => as_error("it takes too long".to_owned()),
                CallError::Fault(fault) => LoadError::Fault(fault),
            }
        };
        let mut store = self.store();
        let instance = self.pre.instantiate(&mut store).map_err(|error| {
            refused(error, &store, |why| LoadError::Invalid(format!("it does not start: {why}")))
        })?;
        if START_FUEL - store.data().fuel.left() > START_FUEL_USED_MAX {
            return Err(LoadError::Invalid("it uses too much fuel to start".to_owned()));
        }
        let _: JudgeFunction<'_> =
            instance.get_typed_func(&mut store, self.judge).map_err(misfit)?;
        if let Some(buffer) = self.buffer {
            let _: BufferFunction = instance.get_typed_func(&mut store, buffer).map_err(misfit)?;
        }
        let describe: DescribeFunction =
            instance.get_typed_func(&mut store, self.describe).map_err(misfit)?;
        store.data_mut().fuel = Fuel::new(FUEL);
        let described = describe.call(&mut store, ());
        described.map(|(pair,)| pair).map_err(|error| refused(error, &store, LoadError::Describe))
    }

    /// Returns a store with the fuel for starting an instance.
    fn store(&self) -> Store<RuleCall> {
        let memory = MemoryLimit::new(RULE_MEMORY_BYTES);
        let call = RuleCall { fuel: Fuel::new(START_FUEL), memory };
        let mut store = Store::new(self.pre.engine(), call);
        store.limiter(|call| &mut call.memory);
        store.set_hostcall_fuel(HANDED_BYTES_MAX);
        store
    }

    /// Runs the rule in a new instance. Returns its verdict, and the fuel that the caller must pay.
    /// The rule gets at most the caller's `fuel_left`. If it needs more, the caller cannot pay.
    ///
    /// # Errors
    /// Fails if this frontend could not run the rule.
    pub fn judge(
        &self,
        change: &str,
        settings: Settings<'_>,
        fuel_left: u64,
    ) -> Result<(Verdict, u64), Fault> {
        let pairs = settings.iter().map(|(key, value)| key.len() + value.len());
        let granted = FUEL + BYTE_FUEL * (change.len() + pairs.sum::<usize>()) as u64;
        let granted = granted.min(fuel_left);
        let (mut store, mut buffer) = (self.store(), None);
        let answer = self.stack.run(|| {
            let instance = self.pre.instantiate(&mut store)?;
            store.data_mut().fuel = Fuel::new(granted);
            if let Some(export) = self.buffer {
                let function: BufferFunction = instance.get_typed_func(&mut store, export)?;
                buffer = Some(function.call(&mut store, ())?.0);
            }
            let function: JudgeFunction<'_> = instance.get_typed_func(&mut store, self.judge)?;
            function.call(&mut store, (change, settings))
        });
        let used = granted.saturating_sub(store.data().fuel.left());
        let error = match answer {
            Ok((None,)) => return Ok((Verdict::Accepted, INSTANCE_PRICE + used)),
            Ok((Some(reason),)) => {
                let used = used + reason.len() as u64;
                return Ok((Verdict::Refused(cut(reason)), INSTANCE_PRICE + used));
            }
            Err(error) => store.data().fuel.explain(error),
        };
        let trap = match error.downcast_ref::<Trap>().copied() {
            _ if error.is::<StackEnd>() => Some(Trap::StackOverflow),
            // The verdicts of level 8 take each null reference for the counter of depth.
            Some(Trap::NullReference) if self.stack.limit.is_some() && !self.stack.is_strict => {
                Some(Trap::StackOverflow)
            }
            other => other,
        };
        match CallError::from(error) {
            CallError::Rejected(_, why) => crate::logging::debug!("a rule was ended: {why}"),
            CallError::Deadline => return Err(Fault("a deadline ended a rule".to_owned())),
            CallError::Fault(fault) => return Err(fault),
        }
        let traced = buffer.as_ref().map_or(&[][..], |buffer| buffer.as_le_slice(&store));
        let reason = failure(trap, traced, store.data().memory.has_refused);
        // The counter has the exact fuel only at this trap.
        let used = if trap == Some(Trap::UnreachableCodeReached) { used } else { granted };
        Ok((Verdict::Failed(cut(reason)), INSTANCE_PRICE + used))
    }
}

/// Returns why a rule gave no verdict. `traced` is the content of its buffer for panics.
fn failure(trap: Option<Trap>, traced: &[u8], lacks_memory: bool) -> String {
    // An endless recursion meets one of these three first, and which one depends on the engine.
    if matches!(trap, Some(Trap::OutOfFuel | Trap::StackOverflow | Trap::MemoryOutOfBounds)) {
        return "the rule used up its fuel or its stack, or left its memory".to_owned();
    }
    if lacks_memory {
        return format!("the rule used up its {} MiB of memory", RULE_MEMORY_BYTES >> 20);
    }
    let traced = &traced[..traced.len().min(REASON_BYTES_MAX)];
    let text = traced.split(|byte| *byte == 0).next().unwrap_or_default();
    let text = text.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    match panic_in(text) {
        Some(panic) => format!("the rule {panic}"),
        None if text.is_empty() => "the rule trapped".to_owned(),
        None => format!("the rule trapped: {text}"),
    }
}

/// Shortens the text of a verdict to its limit.
pub(super) fn cut(mut reason: String) -> String {
    reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
    reason
}

fn misfit(error: wasmtime::Error) -> LoadError {
    LoadError::RuleInterface(format!("{error:#}"))
}
