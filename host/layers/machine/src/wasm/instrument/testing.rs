//! Runs the functions of one core module with the counters of a level, for tests.
#![allow(clippy::unwrap_used)]

use wasmtime::component::{Component, ComponentNamedList, Lift, Linker, Lower};
use wasmtime::{Store, Trap};

use crate::types::{Level, ModuleDigest};
use crate::wasm::artefact;
use crate::wasm::engine::{Codegen, Purpose, Stack, Target};
use crate::wasm::fuel::Fuel;

pub(in crate::wasm) const CODEGENS: [Codegen; 3] =
    [Codegen::Native, Codegen::Unoptimised, Codegen::Interpreted];

/// A component with counters, on one engine.
pub(in crate::wasm) struct CountedProgram {
    component: Component,
    stack: Stack,
}

impl CountedProgram {
    /// Compiles the text of a core module. The component exports each function of `names`, with the
    /// `signature` in text.
    pub fn new(
        module: &str,
        names: &[&str],
        signature: &str,
        (purpose, codegen, level): (Purpose, Codegen, Level),
    ) -> Self {
        let export = |name| {
            format!(r#"(func (export "{name}") {signature} (canon lift (core func 0 "{name}")))"#)
        };
        let module = module.replacen("(module", "(core module", 1);
        let exports: String = names.iter().map(export).collect();
        let text = format!("(component {module} (core instance (instantiate 0)) {exports})");
        Self::of_component(
            &wat::parse_str(text).unwrap(),
            &Target::new(purpose, codegen, level).unwrap(),
        )
    }

    pub fn of_component(file: &[u8], target: &Target) -> Self {
        let code = artefact::component(target, ModuleDigest::of(file), file, None).unwrap();
        Self { component: code.component, stack: target.stack }
    }

    /// Calls a function in one new instance, once with each of the arguments. Returns the last
    /// result or the first trap, and the fuel that is gone.
    pub fn run<P, R>(&self, name: &str, calls: &[P], fuel: u64) -> (Result<R, Trap>, u64)
    where
        P: ComponentNamedList + Lower + Copy,
        R: ComponentNamedList + Lift,
    {
        let engine = self.component.engine();
        let mut store = Store::new(engine, Fuel::new(fuel));
        let instance = Linker::new(engine).instantiate(&mut store, &self.component).unwrap();
        let function = instance.get_typed_func::<P, R>(&mut store, name).unwrap();

        let results = calls.iter().map(|arguments| {
            let result = self.stack.enter(|| function.call(&mut store, *arguments));
            result.map_err(|error| *store.data().explain(error).downcast_ref::<Trap>().unwrap())
        });
        let results: Result<Vec<R>, Trap> = results.collect();
        (results.map(|mut all| all.pop().unwrap()), fuel - store.data().left())
    }
}
