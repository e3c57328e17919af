//! Runs one file on each engine, for the tests of the sandbox.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use crate::types::{Level, Outcome};
use crate::wasm::module::Code;
use crate::wasm::testing::{PREFIX, context};
use crate::wasm::{
    Codegen, CompilePriority, EntryRun, Fault, Module, Overlay, Runtime, RuntimeOptions, Verdict,
};

pub(super) const CODEGENS: [Codegen; 3] =
    [Codegen::Native, Codegen::Unoptimised, Codegen::Interpreted];

pub(super) fn runtime_of(codegen: Codegen) -> Runtime {
    Runtime::with_codegen(RuntimeOptions { read_slots: 1 }, codegen).unwrap()
}

/// Loads a file as one that is installed already.
pub(super) fn installed(codegen: Codegen, level: Level, file: &[u8]) -> Arc<Module> {
    runtime_of(codegen).load_in(level, file, CompilePriority::Normal).unwrap()
}

pub(super) fn entry(module: &Arc<Module>) -> EntryRun {
    EntryRun::new(module, module.description().limits, PREFIX.into())
}

pub(super) fn apply(run: &mut EntryRun, command: &str) -> Result<Outcome, Fault> {
    run.apply(&mut Overlay::default(), context(), command.as_bytes()).map(|(outcome, _)| outcome)
}

pub(super) fn judge(rule: &Module, change: &str, fuel: u64) -> Result<(Verdict, u64), Fault> {
    let Code::Rule(rule) = &rule.code else { panic!("it is no rule") };
    rule.judge(change, &[], fuel)
}
