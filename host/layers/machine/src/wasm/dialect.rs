//! Runs modules whose types differ from `wit/`.

pub mod df14fc4;

use quorate_wire::{DecodeError, Description, RelationName};
use wasmtime::AsContextMut;
use wasmtime::component::{
    ComponentExportIndex, ComponentNamedList, Lift, Linker, Lower, WasmList,
};

use super::abi::{ClientSession, Request};
pub(crate) use super::abi::{NextStep, RelationPage};
use super::call::{Call, EntryContext};
use super::imports::{self, Cx};
use super::interfaces::{self, Needs};
pub(crate) use super::prices::Prices;
pub(crate) use super::program::Answer;
use super::program::RunningInstance;

/// Another form of the interface of modules. `describe`, `apply` and `check` have the types of
/// `wit/`; `http-failure`, `run-job` and `relation` may be missing.
pub(crate) trait Dialect: Sync {
    /// Returns whether a component has this form. `exports` tells whether it exports a function.
    fn recognises(&self, exports: &dyn Fn(&str) -> bool) -> bool;

    /// Returns the level and the release that such modules need.
    fn needs(&self) -> Needs;

    /// Returns the fuel for imports.
    fn prices(&self) -> Prices;

    /// Replaces the imports whose types differ.
    fn link(&self, imports: &mut Imports) -> wasmtime::Result<()>;

    /// Checks the types of `evaluate` and `scan`.
    fn check_types(&self, guest: Guest<'_>) -> wasmtime::Result<()>;

    /// Reads the result of `describe`.
    fn description(&self, packed: &[u8]) -> Result<Description, DecodeError>;

    /// Calls `evaluate`.
    fn evaluate(
        &self,
        guest: Guest<'_>,
        session: &ClientSession,
        request: &Request,
    ) -> wasmtime::Result<Answer<NextStep>>;

    /// Calls `scan`.
    fn scan(
        &self,
        guest: Guest<'_>,
        relation: &RelationName,
        constraints: &[u8],
        cursor: Option<&[u8]>,
    ) -> wasmtime::Result<Answer<RelationPage>>;

    /// Calls `migrate`.
    fn migrate(
        &self,
        guest: Guest<'_>,
        from_schema: u32,
        cursor: Option<&[u8]>,
    ) -> wasmtime::Result<Answer<Option<Vec<u8>>>>;
}

/// The imports of a module of a dialect. At first they are those of `wit/`.
pub(crate) struct Imports(pub(super) Linker<Call>);

impl Imports {
    /// Replaces one function of an interface, and keeps its other functions as `wit/` has them.
    pub fn replace<P, R>(
        &mut self,
        interface: &str,
        name: &str,
        function: fn(ImportCall<'_>, P) -> wasmtime::Result<R>,
    ) -> wasmtime::Result<()>
    where
        P: ComponentNamedList + Lift + 'static,
        R: ComponentNamedList + Lower + 'static,
    {
        let mut to = self.0.allow_shadowing(true).instance(interface)?;
        if let Some(link) = interfaces::find(interface).and_then(|known| known.link) {
            link(&mut to)?;
        }
        to.func_wrap(name, move |cx: Cx<'_>, params: P| function(ImportCall(cx), params))
    }
}

/// A call of a replaced import. Its methods have the checks and the fuel of the imports of `wit/`.
pub(crate) struct ImportCall<'a>(Cx<'a>);

impl ImportCall<'_> {
    /// Returns `name@version` of the module.
    pub fn module(&self) -> &str {
        &self.0.data().module
    }

    /// Runs `context.current`.
    pub fn current(&mut self) -> wasmtime::Result<EntryContext> {
        imports::current(self.0.as_context_mut(), ())?;
        Ok(self.0.data().context.clone())
    }

    /// Runs `store.delete-range`, and returns the number of removed keys.
    pub fn delete_range(
        self,
        low: WasmList<u8>,
        high: WasmList<u8>,
        max_rows: u32,
    ) -> wasmtime::Result<u64> {
        imports::delete_range(self.0, (low, high, max_rows)).map(|(deletion,)| deletion.rows)
    }
}

/// A running instance of a module of a dialect.
pub(crate) struct Guest<'a> {
    pub(super) live: &'a mut RunningInstance,
    pub(super) machine: &'a ComponentExportIndex,
}

impl Guest<'_> {
    /// Returns `name@version` of the module.
    pub fn module(&self) -> &str {
        &self.live.store.data().module
    }

    /// Returns the context of the call.
    pub fn context(&self) -> &EntryContext {
        &self.live.store.data().context
    }

    /// Checks that an export takes `P` and returns `T` or a refusal.
    pub fn check<P, T>(&mut self, name: &str) -> wasmtime::Result<()>
    where
        P: ComponentNamedList + Lower,
        T: Lift,
    {
        let export = self.live.find(self.machine, name)?;
        self.live.check::<P, (Answer<T>,)>(&export, name)
    }

    /// Calls an export that returns a value or a refusal.
    pub fn ask<P, T>(&mut self, name: &str, params: P) -> wasmtime::Result<Answer<T>>
    where
        P: ComponentNamedList + Lower,
        T: Lift,
    {
        let export = self.live.find(self.machine, name)?;
        self.live.ask(&export, params)
    }
}
