//! Runs the modules `lease` and `shop` and a commit rule, which are compiled into the simulation.
//! Every host has all their versions.

use std::marker::PhantomData;
use std::sync::Arc;

use bytes::Bytes;
use lease::Leases;
use quorate::types::ModuleDigest;
use quorate::wasm::{
    self, ClientSession, EntryContext, Evaluation, Native, NativeStore, Page, Runtime, Verdict,
};
use quorate_guest::{Machine, Request};
use quorate_rule::{Change, Operation};
use quorate_wire::{Api, Description, Failure, Finding, HttpAnswer, Reply, errors};

use super::{MACHINE, STEP_ROWS, Store, apply, context, evaluate};

/// Versions of `lease`: two with schema 1, and one that migrates to schema 2 in steps.
pub const LEASE: &str = "lease@0.1.0";
pub const LEASE_TWIN: &str = "lease@0.1.1";
pub const LEASE_SECOND: &str = "lease@0.2.0";
/// Versions of `shop`, which have the same code.
pub const SHOPS: [&str; 2] = ["shop@1.0.0", "shop@1.0.1"];

/// The rule that refuses to create or drop any table but that of the setting [`EXCEPT`].
pub const FIXED: &str = "guard@1.0.0";
pub const EXCEPT: &str = "except";
/// The rule that refuses new snapshots.
pub const FROZEN: &str = "guard@2.0.0";
/// The rule that passes its trial, and gives no verdict on any real change.
pub const FAILING: &str = "guard@3.0.0";
/// All rules.
pub const RULES: [&str; 3] = [FIXED, FROZEN, FAILING];

/// Returns the text that stands for the file of a version.
pub fn file(name: &str) -> Bytes {
    format!("{name}, compiled into the simulation").into()
}

/// Returns the digest of that text.
pub fn digest(name: &str) -> ModuleDigest {
    ModuleDigest::of(&file(name))
}

/// Returns a runtime with all these versions.
pub fn runtime() -> Runtime {
    let runtime = Runtime::without_engine()
        .with_native(&file(LEASE), Arc::new(Alone::<Leases<1>>(LEASE, PhantomData)))
        .with_native(&file(LEASE_TWIN), Arc::new(Alone::<Leases<1>>(LEASE_TWIN, PhantomData)))
        .with_native(&file(LEASE_SECOND), Arc::new(Alone::<Leases<2>>(LEASE_SECOND, PhantomData)));
    let runtime = SHOPS.into_iter().fold(runtime, |runtime, name| {
        runtime.with_native(&file(name), Arc::new(Alone::<shop::shop::Module>(name, PhantomData)))
    });
    let with = |runtime: Runtime, name: &'static str| {
        runtime.with_native(&file(name), Arc::new(Rule(name)))
    };
    RULES.into_iter().fold(runtime, with)
}

fn name_and_version(full: &str) -> (&str, &str) {
    full.split_once('@').expect("each name has a version")
}

/// A machine without the catalog, under this name and version.
struct Alone<M>(&'static str, PhantomData<fn() -> M>);

impl<M: Machine + 'static> Native for Alone<M> {
    fn describe(&self) -> Description {
        Description { version: name_and_version(self.0).1.to_owned(), ..M::describe() }
    }

    fn api(&self) -> Option<Api> {
        M::api()
    }

    fn evaluate(
        &self,
        store: &mut NativeStore<'_>,
        entry: &EntryContext,
        session: &ClientSession,
        request: &wasm::Request,
        documents: &[wasm::Document],
    ) -> Result<Evaluation, Failure> {
        let wasm::Request::Text(text) = request else {
            return Err(Failure::of(errors::OTHER, "simulated clients send only statements"));
        };
        evaluate::<M>(&Store::new(store, MACHINE), entry, session, Request::Text(text), documents)
    }

    fn http_failure(&self, failure: &Failure) -> HttpAnswer {
        M::http_failure(failure)
    }

    fn apply(
        &self,
        store: &mut NativeStore<'_>,
        entry: &EntryContext,
        command: &[u8],
    ) -> Result<Reply, Failure> {
        apply::<M>(Store::new(store, MACHINE), entry, command)
    }

    fn run_job(
        &self,
        store: &mut NativeStore<'_>,
        entry: &EntryContext,
        key: &[u8],
        payload: &[u8],
    ) -> Result<(), Failure> {
        M::run_job(&context(entry), &mut Store::new(store, MACHINE), key, payload)
    }

    fn migrate(
        &self,
        store: &mut NativeStore<'_>,
        from_schema: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        let mut store = Store { rows_max: STEP_ROWS, ..Store::new(store, MACHINE) };
        M::migrate(&mut store, from_schema, cursor)
    }

    fn check(
        &self,
        store: &mut NativeStore<'_>,
        cursor: Option<&[u8]>,
    ) -> Result<Page<Finding>, Failure> {
        let page = M::check(&Store::new(store, MACHINE), cursor)?;
        Ok((page.findings, page.next))
    }
}

/// One of [`RULES`].
struct Rule(&'static str);

impl Native for Rule {
    fn describe(&self) -> Description {
        let (name, version) = name_and_version(self.0);
        Description::rule(name, version)
    }

    fn judge(&self, change: &str, settings: &[(String, String)]) -> Verdict {
        let change = Change::parse(change).expect("rules can read what the catalog writes");
        let is_refused = match self.0 {
            FIXED => {
                matches!(change.operation, Operation::Create | Operation::Drop)
                    && !settings.iter().any(|(key, value)| key == EXCEPT && *value == change.name)
            }
            FROZEN => change.operation == Operation::Commit && !change.snapshots.is_empty(),
            // Only the users of a trial have no roles.
            _ if change.roles.is_empty() => false,
            _ => return Verdict::Failed("the rule trapped".to_owned()),
        };
        if is_refused { Verdict::Refused("not now".to_owned()) } else { Verdict::Accepted }
    }

    fn evaluate(
        &self,
        _: &mut NativeStore<'_>,
        _: &EntryContext,
        _: &ClientSession,
        _: &wasm::Request,
        _: &[wasm::Document],
    ) -> Result<Evaluation, Failure> {
        unreachable!("a rule is never active")
    }

    fn http_failure(&self, _: &Failure) -> HttpAnswer {
        unreachable!("a rule is never active")
    }

    fn apply(&self, _: &mut NativeStore<'_>, _: &EntryContext, _: &[u8]) -> Result<Reply, Failure> {
        unreachable!("a rule is never active")
    }

    fn migrate(
        &self,
        _: &mut NativeStore<'_>,
        _: u32,
        _: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        unreachable!("a rule is never active")
    }

    fn check(&self, _: &mut NativeStore<'_>, _: Option<&[u8]>) -> Result<Page<Finding>, Failure> {
        unreachable!("a rule is never active")
    }
}
