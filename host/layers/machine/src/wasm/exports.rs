//! Finds the functions that a module exports, and calls those that may be missing or differ.
//!
//! An optional export is an `Option` in [`Exports`], and its method says what happens without it.

use quorate_wire::{Codec, Failure, HttpAnswer, RelationName, errors};
use wasmtime::component::{Component, ComponentExportIndex};

use super::abi::{self, CheckPage, Evaluated, HostFailure, NextStep, RelationPage};
use super::call::Named;
use super::dialect::{Dialect, Guest};
use super::interfaces::{JUDGING, MACHINE};
use super::program::{Answer, EvaluateArguments, RunningInstance};
use super::round::Given;

type Cursor<'a> = Option<&'a [u8]>;

/// The functions that the module exports, as indexes into the component.
pub(super) struct Exports {
    /// The dialect of the module; `None` if it has the types of `wit/`.
    pub dialect: Option<&'static dyn Dialect>,
    machine: ComponentExportIndex,
    pub describe: ComponentExportIndex,
    evaluate: ComponentExportIndex,
    http_failure: Option<ComponentExportIndex>,
    pub apply: ComponentExportIndex,
    run_job: Option<ComponentExportIndex>,
    relation: Option<ComponentExportIndex>,
    scan: ComponentExportIndex,
    migrate: ComponentExportIndex,
    pub check: ComponentExportIndex,
}

/// Returns a function of an exported interface, whose version need only be compatible.
pub(super) fn find(
    component: &Component,
    interface: &str,
    name: &str,
) -> Option<ComponentExportIndex> {
    component.get_export_index(Some(&component.get_export_index(None, interface)?), name)
}

impl Exports {
    /// Finds the exports. The error names the one that is missing.
    pub fn new(
        component: &Component,
        dialect: Option<&'static dyn Dialect>,
    ) -> wasmtime::Result<Self> {
        let machine = component.get_export_index(None, MACHINE).ok_or_else(|| {
            wasmtime::Error::msg(format!(
                "it does not export {MACHINE}, or {JUDGING} as a rule does"
            ))
        })?;
        let required = |name: &str| {
            find(component, MACHINE, name)
                .ok_or_else(|| wasmtime::Error::msg(format!("{MACHINE} lacks {name}")))
        };
        let unless_dialect = |name: &str| match dialect {
            None => required(name).map(Some),
            Some(_) => Ok(find(component, MACHINE, name)),
        };
        Ok(Self {
            dialect,
            machine,
            describe: required("describe")?,
            evaluate: required("evaluate")?,
            http_failure: unless_dialect("http-failure")?,
            apply: required("apply")?,
            run_job: unless_dialect("run-job")?,
            relation: unless_dialect("relation")?,
            scan: required("scan")?,
            migrate: required("migrate")?,
            check: required("check")?,
        })
    }

    /// Checks that all exports have the types of the interface.
    pub fn check_types(&self, live: &mut RunningInstance) -> wasmtime::Result<()> {
        type Name = abi::RelationName<'static>;
        type Packed = (Answer<Option<Vec<u8>>>,);
        let Self { describe, evaluate, apply, scan, migrate, check, .. } = self;
        live.check::<(), (Vec<u8>,)>(describe, "describe")?;
        if let Some(dialect) = self.dialect {
            dialect.check_types(self.guest(live))?;
        } else {
            live.check::<EvaluateArguments<'_>, (Answer<Evaluated>,)>(evaluate, "evaluate")?;
            live.check::<(Name, &[u8], Cursor<'_>), (Answer<RelationPage>,)>(scan, "scan")?;
        }
        if let Some(export) = &self.http_failure {
            live.check::<(HostFailure<'_>,), (Vec<u8>,)>(export, "http-failure")?;
        }
        live.check::<(&[u8],), (Answer<Vec<u8>>,)>(apply, "apply")?;
        if let Some(export) = &self.run_job {
            live.check::<(&[u8], &[u8]), (Answer<()>,)>(export, "run-job")?;
        }
        if let Some(export) = &self.relation {
            live.check::<(Name,), Packed>(export, "relation")?;
        }
        live.check::<(u32, Cursor<'_>), Packed>(migrate, "migrate")?;
        live.check::<(Cursor<'_>,), (Answer<CheckPage>,)>(check, "check")
    }

    fn guest<'a>(&'a self, live: &'a mut RunningInstance) -> Guest<'a> {
        Guest { live, machine: &self.machine }
    }

    /// Calls `evaluate`. Returns its result, and what else it has named.
    pub fn evaluate(
        &self,
        live: &mut RunningInstance,
        arguments: EvaluateArguments<'_>,
        given: Given,
    ) -> wasmtime::Result<(Answer<Evaluated>, Named)> {
        let Some(dialect) = self.dialect else {
            live.store.data_mut().named = Some(Named { given: given.sorted(), ..Named::default() });
            let answer = live.evaluate(&self.evaluate, arguments)?;
            return Ok((answer, live.store.data_mut().named.take().unwrap_or_default()));
        };
        let (session, request, _) = arguments;
        let answer = dialect.evaluate(self.guest(live), session, request)?.map(|step| match step {
            NextStep::Reply(packed) => Evaluated::Reply(packed),
            NextStep::Command(command) => Evaluated::Command(command),
        });
        // A dialect has imports of its own, which note nothing.
        Ok((answer, Named { has_read_state: true.into(), ..Named::default() }))
    }

    /// Calls `http-failure`. A module without it serves no HTTP, and the client gets the message.
    pub fn http_failure(
        &self,
        live: &mut RunningInstance,
        failure: HostFailure<'_>,
    ) -> wasmtime::Result<Vec<u8>> {
        if let Some(export) = &self.http_failure {
            return live.call(export, (failure,)).map(|(packed,)| packed);
        }
        let status = match failure.code {
            code if code == errors::ACCESS_DENIED.number => 401,
            code if code == errors::DENIED.number => 403,
            _ => 501,
        };
        Ok(HttpAnswer::new(status).with_body("text/plain; charset=utf-8", failure.message).pack())
    }

    /// Calls `run-job`. A module without it refuses, so the job waits for another version.
    pub fn run_job(
        &self,
        live: &mut RunningInstance,
        key: &[u8],
        payload: &[u8],
    ) -> wasmtime::Result<Answer<()>> {
        match &self.run_job {
            Some(export) => live.ask(export, (key, payload)),
            None => Ok(Err(Failure::of(errors::OTHER, "the module runs no jobs").into())),
        }
    }

    /// Calls `relation`. A module without it has only the relations of its description.
    pub fn relation(
        &self,
        live: &mut RunningInstance,
        name: &RelationName,
    ) -> wasmtime::Result<Answer<Option<Vec<u8>>>> {
        let Some(export) = &self.relation else { return Ok(Ok(None)) };
        live.ask(export, (abi::RelationName::from(name),))
    }

    /// Calls `scan`.
    pub fn scan(
        &self,
        live: &mut RunningInstance,
        name: &RelationName,
        constraints: &[u8],
        cursor: Cursor<'_>,
    ) -> wasmtime::Result<Answer<RelationPage>> {
        match self.dialect {
            None => live.ask(&self.scan, (abi::RelationName::from(name), constraints, cursor)),
            Some(dialect) => dialect.scan(self.guest(live), name, constraints, cursor),
        }
    }

    /// Calls `migrate`.
    pub fn migrate(
        &self,
        live: &mut RunningInstance,
        from_schema: u32,
        cursor: Cursor<'_>,
    ) -> wasmtime::Result<Answer<Option<Vec<u8>>>> {
        match self.dialect {
            None => live.ask(&self.migrate, (from_schema, cursor)),
            Some(dialect) => dialect.migrate(self.guest(live), from_schema, cursor),
        }
    }
}
