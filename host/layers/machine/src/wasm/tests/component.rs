//! Tests of components that no toolchain for modules writes: they are refused before they run. The
//! errors that they could raise would otherwise end a command, and never stop a frontend.
#![allow(clippy::unwrap_used)]

use wasmtime::Store;
use wasmtime::component::{Component, Linker};

use crate::types::{Level, Rejection};
use crate::wasm::LoadError;
use crate::wasm::call_error::CallError;
use crate::wasm::engine::{Codegen, Purpose, engine};
use crate::wasm::testing::{description, guest_with, runtime};

/// Returns the reason why the test module is refused with more parts.
fn refusal(more: &str) -> String {
    let before = "(core module $Libc";
    let file = guest_with(&description(), |text| {
        assert!(text.contains(before));
        text.replacen(before, &format!("{more} {before}"), 1)
    });
    match runtime().load(&file) {
        Err(LoadError::Invalid(reason)) => reason,
        Err(other) => panic!("{more}: {other}"),
        Ok(_) => panic!("{more} is accepted"),
    }
}

#[test]
fn what_no_toolchain_for_modules_writes_is_refused() {
    let noop = "(core module $Noop (func (export \"f\"))) (core instance $noop (instantiate $Noop))
        (func $lifted (canon lift (core func $noop \"f\")))";
    let own_export = format!("{noop} (core func (canon lower (func $lifted)))");
    let resource = "(type $resource (resource (rep i32)))";
    let clock = "(import \"wasi:clocks/wall-clock@0.2.0\" (instance (export \"now\" (func))))";
    let with_resource = wat::parse_str(format!("(component {clock} {resource})")).unwrap();
    let error = runtime().load(&with_resource).err().unwrap();
    assert_eq!(error, LoadError::Forbidden(vec!["wasi:clocks/wall-clock@0.2.0".into()]));
    for (more, part) in [
        (own_export.as_str(), "a call of its own exports"),
        (resource, "a resource"),
        ("(component (core module))", "an inner component with code"),
        ("(component (component))", "an inner component with code"),
        ("(core type (func))", "a section of a kind"),
    ] {
        let reason = refusal(more);
        assert!(reason.contains(part), "{more}: {reason}");
    }
}

#[test]
fn what_is_too_large_to_compile_is_refused() {
    let long = format!("(func {})", "nop ".repeat(600_000));
    let variables = format!("(func (local {}))", "i32 ".repeat(10_001));
    let many = "(func)".repeat(100_001);
    for body in [long, variables, many] {
        let reason = refusal(&format!("(core module $Large {body})"));
        assert!(reason.contains("too much memory to compile"), "{reason}");
    }
}

/// A component with mistakes that the check above keeps out.
const MISTAKES: &str = r#"(component
  (type $a (resource (rep i32)))
  (type $b (resource (rep i32)))
  (core func $new-a (canon resource.new $a))
  (core func $drop-a (canon resource.drop $a))
  (core func $rep-b (canon resource.rep $b))
  (core module $Noop (func (export "f")))
  (core instance $noop (instantiate $Noop))
  (func $lifted (canon lift (core func $noop "f")))
  (core func $again (canon lower (func $lifted)))
  (core module $Main
    (import "host" "new-a" (func $new-a (param i32) (result i32)))
    (import "host" "drop-a" (func $drop-a (param i32)))
    (import "host" "rep-b" (func $rep-b (param i32) (result i32)))
    (import "host" "again" (func $again))
    (func (export "wrong-type") (drop (call $rep-b (call $new-a (i32.const 7)))))
    (func (export "unknown-handle") (call $drop-a (i32.const 77)))
    (func (export "own-export") (call $again)))
  (core instance $main (instantiate $Main (with "host" (instance
    (export "new-a" (func $new-a)) (export "drop-a" (func $drop-a))
    (export "rep-b" (func $rep-b)) (export "again" (func $again))))))
  (func (export "wrong-type") (canon lift (core func $main "wrong-type")))
  (func (export "unknown-handle") (canon lift (core func $main "unknown-handle")))
  (func (export "own-export") (canon lift (core func $main "own-export"))))"#;

#[test]
fn mistakes_with_the_component_model_end_the_command_and_are_no_fault_of_the_frontend() {
    let engine = engine(Purpose::Apply, Codegen::Native, Level::FIRST).unwrap();
    let component = Component::new(&engine, wat::parse_str(MISTAKES).unwrap()).unwrap();
    for export in ["wrong-type", "unknown-handle", "own-export"] {
        let mut store = Store::new(&engine, ());
        let instance = Linker::new(&engine).instantiate(&mut store, &component).unwrap();
        let function = instance.get_typed_func::<(), ()>(&mut store, export).unwrap();
        let ended = CallError::from(function.call(&mut store, ()).unwrap_err());
        let is_rejected = matches!(ended, CallError::Rejected(Rejection::Aborted, _));
        assert!(is_rejected, "{export}: {ended:?}");
    }
}
