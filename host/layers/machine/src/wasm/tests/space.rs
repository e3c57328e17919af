//! Tests of the interface `space`.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use super::interfaces::{apply, changed};
use crate::types::{Level, Outcome, Rejection, Room};
use crate::wasm::testing::{MapView, read_call};
use crate::wasm::{ClientSession, Given, Module, Request};

const IMPORT: &str = r#"(import "quorate:space/space@0.6.0" (instance $space
    (type $e (enum "removal" "revocation"))
    (export "effect" (type $effect (eq $e)))
    (export "declare" (func (param "effect" $effect)))))
  (core module $Libc"#;

const LOWERED: &str = r#"(core func $declare (canon lower (func $space "declare")))
  (core module $Main
    (import "host" "declare" (func $declare (param i32)))"#;

const LINKED: &str = r#"(with "host" (instance (export "declare" (func $declare))"#;

/// The request `1` and a digit declares the effect with that number, and `2` declares nothing.
const RUN: &str = r#"(local $arg i32) (local $n i32)
    (if (call $is (i32.const 0x31) (local.get $ptr)) (then
      (call $declare (i32.and (i32.load8_u offset=1 (local.get $ptr)) (i32.const 15)))
      (return (call $command))))
    (if (call $is (i32.const 0x32) (local.get $ptr)) (then (return (call $command))))"#;

const COMMAND: &str = "(func $command
      (global.set $failed (i32.const 0))
      (global.set $is-command (i32.const 1))
      (call $raw (i32.const 0) (i32.const 0)))
    (func $recurse";

fn declaring() -> Arc<Module> {
    changed(&[
        ("(core module $Libc", IMPORT),
        ("(core module $Main", LOWERED),
        ("(with \"host\" (instance", LINKED),
        ("(local $arg i32) (local $n i32)", RUN),
        ("(func $recurse", COMMAND),
    ])
    .unwrap()
}

/// Returns the declared effect, or `Err` after a trap.
fn room(module: &Module, text: &str) -> Result<Option<Room>, ()> {
    let call = read_call(Arc::new(MapView::default()));
    let (session, request) = (ClientSession { id: 1, database: None }, Request::Text(text.into()));
    let (result, _, notes) = module.evaluate_round(call, &session, &request, &[], Given::default());
    result.map(|_| notes.room).map_err(drop)
}

#[test]
fn an_effect_belongs_to_the_command_of_one_evaluation() {
    let module = declaring();
    assert_eq!(module.needs().level, Level::NINTH);
    let rooms = ["10", "2", "11", "2"].map(|text| room(&module, text).unwrap().unwrap());
    assert_eq!(rooms, [Room::Removes, Room::Takes, Room::Frees, Room::Takes]);
}

#[test]
fn an_unknown_effect_and_a_declaration_outside_of_evaluate_trap() {
    let module = declaring();
    assert_eq!(room(&module, "12"), Err(()));
    assert_eq!(apply(&module, b"10"), Outcome::Rejected(Rejection::Aborted));
}

#[test]
fn a_module_without_the_import_leaves_the_effect_to_the_host() {
    let silent = RUN.replace("call $declare", "drop");
    let changes = [("(local $arg i32) (local $n i32)", &*silent), ("(func $recurse", COMMAND)];
    assert_eq!(room(&changed(&changes).unwrap(), "10"), Ok(None));
}
