//! Tests of the versions of interfaces, and of those that came after the first release.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use crate::types::{Level, Outcome, Rejection};
use crate::wasm::testing::{MapView, PREFIX, context, description, guest_with, read_call, runtime};
use crate::wasm::{
    ClientSession, EntryRun, Evaluation, LoadError, Module, Overlay, ReadError, Request, Then,
};

const CLEANUP: &str = "quorate:documents/cleanup@0.2.0";
const REQUESTS: &str = "quorate:session/requests@0.2.1";
const EXPORT: &str = "(export \"quorate:machine/machine@0.1.0\"";
const LIBC: &str = "(core module $Libc";

/// Loads the test module after pieces of its text were replaced.
pub(super) fn changed(changes: &[(&str, &str)]) -> Result<Arc<Module>, LoadError> {
    let replace = |text: String, (from, to): &(&str, &str)| {
        assert!(text.contains(from), "{from}");
        text.replacen(from, to, 1)
    };
    runtime().load(&guest_with(&description(), |text| changes.iter().fold(text, replace)))
}

/// Loads the test module with an export of another interface.
fn exporting(name: &str) -> Result<Arc<Module>, LoadError> {
    changed(&[(EXPORT, &format!("(instance $more) (export \"{name}\" (instance $more)) {EXPORT}"))])
}

fn importing(name: &str) -> Result<Arc<Module>, LoadError> {
    let import = format!("(import \"{name}\" (instance (export \"watch\" (func)))) {LIBC}");
    changed(&[(LIBC, &import)])
}

fn needs(module: &Module) -> (u32, &str, &str) {
    let needs = module.needs();
    (needs.level.0, &needs.release, &needs.interface)
}

#[test]
fn a_compatible_version_runs_but_not_at_the_level_of_a_release_that_refuses_it() {
    assert_eq!(needs(&changed(&[]).unwrap()), (1, "0.1.0", "quorate:machine/machine@0.1.0"));
    let versions = [("store@0.1.0", "store@0.1.7"), ("machine@0.1.0", "machine@0.1.7")];
    let module = changed(&versions).unwrap();
    assert_eq!(needs(&module), (2, "0.2.0", "quorate:machine/store@0.1.7"));
    assert!(matches!(apply(&module, b"pkv"), Outcome::Applied(_)));
    assert!(module.check_level(Level::FIRST).is_err());
    module.check_level(Level::SECOND).unwrap();
}

#[test]
fn a_module_of_a_later_release_is_refused_with_that_release() {
    let newer_machine = [
        ("machine@0.1.0", "machine@0.1.1"),
        (
            "(export \"describe\" (func $describe))",
            "(export \"describe\" (func $describe)) (export \"idle\" (func $describe))",
        ),
    ];
    for (loaded, words) in [
        (
            importing("quorate:feeds/watch@0.8.0"),
            "release 0.8.0 of Quorate, for quorate:feeds/watch@0.8.0",
        ),
        (importing("quorate:machine/store@1.0.0"), "release 1.0.0 of"),
        (importing("quorate:documents/cleanup@0.7.4"), "release 0.7.4 of"),
        (
            importing("quorate:machine/store@0.1.1"),
            "a release after 0.7.0 of Quorate, for quorate:machine/store@0.1.1#watch",
        ),
        (exporting("quorate:hooks/idle@0.10.0"), "release 0.10.0 of"),
        (changed(&newer_machine), "quorate:machine/machine@0.1.1#idle"),
    ] {
        let error = loaded.err().expect(words);
        assert!(matches!(error, LoadError::TooNew { .. }), "{error}");
        assert!(error.to_string().contains(words), "{error}");
    }
    for never in ["quorate:feeds/watch@0.1.0", "quorate:feeds/watch", "other:feeds/watch@0.8.0"] {
        assert_eq!(importing(never).err(), Some(LoadError::Forbidden(vec![never.to_owned()])));
    }
}

#[test]
fn an_optional_export_needs_its_level_and_a_foreign_one_is_ignored() {
    let optional = "quorate:test/idle@0.2.0";
    assert_eq!(needs(&exporting(optional).unwrap()), (2, "0.2.0", optional));
    assert_eq!(exporting("other:tools/debug@9.0.0").unwrap().needs().level, Level::FIRST);
}

#[test]
fn a_module_that_lacks_one_of_the_first_exports_is_refused() {
    let error =
        changed(&[("(export \"run-job\" (func $run-job)", "(export \"job\" (func $run-job)")]);
    assert!(error.err().unwrap().to_string().contains("lacks run-job"));
}

/// Returns the test module with a new first letter: `X` passes the whole request to an import, `Y`
/// does so without end. The rest runs as usual.
fn naming(interface: &str, function: &str, parameter: &str) -> Arc<Module> {
    let import = format!(
        "(import \"{interface}\" (instance $naming
           (export \"{function}\" (func (param \"{parameter}\" string))))) {LIBC}"
    );
    let lower = format!(
        "(core func $name (canon lower (func $naming \"{function}\") (memory $memory)))
        (core module $Main (import \"host\" \"name\" (func $name (param i32 i32)))"
    );
    let run = "(local $arg i32) (local $n i32)
        (if (call $is (i32.const 0x59) (local.get $ptr)) (then
          (loop $more (call $name (local.get $ptr) (local.get $len)) (br $more))))
        (if (call $is (i32.const 0x58) (local.get $ptr)) (then
          (call $name (local.get $ptr) (local.get $len))
          (local.set $ptr (i32.add (local.get $ptr) (i32.const 1)))
          (local.set $len (i32.sub (local.get $len) (i32.const 1)))))";
    changed(&[
        (LIBC, &import),
        ("(core module $Main", &lower),
        ("(local $arg i32) (local $n i32)", run),
        ("(with \"host\" (instance", "(with \"host\" (instance (export \"name\" (func $name))"),
    ])
    .unwrap()
}

pub(super) fn apply(module: &Arc<Module>, command: &[u8]) -> Outcome {
    let mut run = EntryRun::new(module, description().limits, PREFIX.into());
    let mut overlay = Overlay::new(Arc::new(MapView::of([], 1)));
    run.apply(&mut overlay, context(), command).unwrap().0
}

#[test]
fn documents_to_delete_belong_to_the_command_of_one_evaluation() {
    let module = naming(CLEANUP, "delete-after-command", "location");
    assert_eq!(needs(&module), (2, "0.2.0", CLEANUP));
    let evaluate = |text: &str| {
        let (call, session) =
            (read_call(Arc::new(MapView::of([], 1))), ClientSession { id: 1, database: None });
        module.evaluate(call, &session, &Request::Text(text.to_owned()), &[])
    };
    let Ok(Evaluation::Write(writing)) = evaluate("XCn") else { panic!("no writing") };
    assert_eq!(
        (writing.deletions, writing.then),
        (vec!["XCn".to_owned()], Then::Command("n".into()))
    );
    assert!(matches!(evaluate("Xc"), Ok(Evaluation::Reply(_))));
    assert!(matches!(evaluate("Xf"), Err(ReadError::Failure(_))));
    // The same instance has forgotten the names of the calls above.
    assert_eq!(evaluate("Cn"), Ok(Evaluation::Command("n".into())));
    for (text, words) in [("Y".to_owned(), "number of documents"), ("X".repeat(4097), "location")] {
        assert!(evaluate(&text).unwrap_err().to_string().contains(words), "{words}");
    }
    assert_eq!(apply(&module, b"Xn"), Outcome::Rejected(Rejection::Aborted));
}

#[test]
fn a_follow_up_belongs_to_one_evaluation_and_needs_the_third_level() {
    let module = naming(REQUESTS, "continue-with", "statement");
    assert_eq!(needs(&module), (3, "0.2.1", REQUESTS));
    assert!(module.check_level(Level::SECOND).is_err());
    let evaluate = |text: &str| {
        let (call, session) =
            (read_call(Arc::new(MapView::of([], 1))), ClientSession { id: 1, database: None });
        let request = Request::Text(text.to_owned());
        let (result, asked, _) =
            module.evaluate_round(call, &session, &request, &[], <_>::default());
        result.map(|evaluation| (evaluation, asked.follow_up))
    };
    assert_eq!(evaluate("XCn"), Ok((Evaluation::Command("n".into()), Some("XCn".to_owned()))));
    assert!(matches!(evaluate("Xf"), Err(ReadError::Failure(_))));
    assert_eq!(evaluate("Cn"), Ok((Evaluation::Command("n".into()), None)));
    assert!(evaluate(&"X".repeat(4097)).unwrap_err().to_string().contains("follow-up"));
    assert_eq!(apply(&module, b"Xn"), Outcome::Rejected(Rejection::Aborted));
}
