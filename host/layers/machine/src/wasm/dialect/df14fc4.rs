//! Runs the modules that were built for commit df14fc4.
//!
//! Their interface has the same names and the same version as `wit/`, but other types. Replies,
//! rows, constraints and findings are packed as today, [descriptions](description()) are not. They
//! need level 2, and check no privileges, so only users with `USE MODULE` can use them.
//!
//! The catalog of that commit and today's both call their rows schema 1, and cannot read each
//! other's. So the host adds [`CATALOG_SCHEMAS`] to all schema numbers of an old module named
//! `catalog`, and neither is activated on the rows of the other. Converted data has schema 1 for
//! rows in today's layout, and 2,000,001 for rows of the catalog that were left as they are.
// The derive macros of the engine's traits emit `unsafe impl`.
#![allow(unsafe_code)]

mod description;

use description::own_schema;
pub use description::{CATALOG_SCHEMAS, description};
use quorate_wire::{DecodeError, Description, Failure, errors};
use wasmtime::component::{ComponentType, Lower, WasmList};

use crate::types::Level;
use crate::wasm::dialect::{
    Answer, Dialect, Guest, ImportCall, Imports, NextStep, Prices, RelationPage,
};
use crate::wasm::{ClientSession, Needs, Request, Runtime};

/// Makes a runtime accept the modules of commit df14fc4.
#[must_use]
pub fn adapt(runtime: Runtime) -> Runtime {
    runtime.with_dialect(&Df14fc4)
}

struct Df14fc4;

#[derive(ComponentType, Lower)]
#[component(record)]
struct Info {
    lsn: u64,
    index: u32,
    #[component(name = "time-us")]
    time_us: u64,
    schema: u32,
    caller: String,
}

#[derive(ComponentType, Lower)]
#[component(record)]
struct Session<'a> {
    id: u64,
    user: &'a str,
    database: Option<&'a str>,
}

#[derive(ComponentType, Lower)]
#[component(variant)]
enum OldRequest<'a> {
    #[component(name = "text")]
    Text(&'a str),
    #[component(name = "bytes")]
    Bytes(&'a [u8]),
}

impl Dialect for Df14fc4 {
    fn recognises(&self, exports: &dyn Fn(&str) -> bool) -> bool {
        exports("evaluate") && !["http-failure", "run-job", "relation"].into_iter().any(exports)
    }

    fn needs(&self) -> Needs {
        let interface = "the interface of commit df14fc4".to_owned();
        Needs { level: Level::SECOND, release: "0.2.0".to_owned(), interface }
    }

    /// Returns about the prices of that commit, for which these modules chose their limit of fuel.
    /// They have no jobs, so a single command must delete a whole database.
    fn prices(&self) -> Prices {
        Prices { call: 200, seek: 200, row: 100, write: 100, ..Prices::FIRST }
    }

    fn link(&self, imports: &mut Imports) -> wasmtime::Result<()> {
        imports.replace("quorate:machine/context@0.1.0", "current", current)?;
        imports.replace("quorate:machine/store@0.1.0", "delete-range", delete_range)
    }

    fn check_types(&self, mut guest: Guest<'_>) -> wasmtime::Result<()> {
        guest.check::<(Session<'_>, OldRequest<'_>), NextStep>("evaluate")?;
        guest.check::<(&str, &[u8], Option<&[u8]>), RelationPage>("scan")
    }

    fn description(&self, packed: &[u8]) -> Result<Description, DecodeError> {
        description(packed)
    }

    fn evaluate(
        &self,
        mut guest: Guest<'_>,
        session: &ClientSession,
        request: &Request,
    ) -> wasmtime::Result<Answer<NextStep>> {
        let request = match request {
            Request::Text(text) => OldRequest::Text(text),
            Request::Bytes(bytes) => OldRequest::Bytes(bytes),
            Request::Http(_) => {
                let message = "the active module answers no HTTP requests; use SQL or gRPC";
                return Ok(Err(Failure::of(errors::UNSUPPORTED, message).into()));
            }
        };
        let user = guest.context().caller.name.clone();
        let session =
            Session { id: session.id, user: &user, database: session.database.as_deref() };
        guest.ask("evaluate", (session, request))
    }

    fn scan(
        &self,
        mut guest: Guest<'_>,
        relation: &quorate_wire::RelationName,
        constraints: &[u8],
        cursor: Option<&[u8]>,
    ) -> wasmtime::Result<Answer<RelationPage>> {
        guest.ask("scan", (relation.name.as_str(), constraints, cursor))
    }

    fn migrate(
        &self,
        mut guest: Guest<'_>,
        from_schema: u32,
        cursor: Option<&[u8]>,
    ) -> wasmtime::Result<Answer<Option<Vec<u8>>>> {
        let from_schema = own_schema(guest.module(), from_schema);
        guest.ask("migrate", (from_schema, cursor))
    }
}

fn current(mut call: ImportCall<'_>, (): ()) -> wasmtime::Result<(Info,)> {
    let context = call.current()?;
    let (lsn, index, time_us) = (context.lsn.0, context.index, context.time_us);
    let schema = own_schema(call.module(), context.schema);
    Ok((Info { lsn, index, time_us, schema, caller: context.caller.name },))
}

fn delete_range(
    call: ImportCall<'_>,
    (low, high): (WasmList<u8>, WasmList<u8>),
) -> wasmtime::Result<(u64,)> {
    // The limit on the writes of a command ends the call long before this number of rows.
    Ok((call.delete_range(low, high, u32::MAX)?,))
}
