//! Tests of the functions by which modules ask for users, roles and privileges.
#![allow(clippy::unwrap_used)]

use std::sync::Arc;

use bytes::Bytes;
use quorate_wire::Limits;
use wasmtime::Store;
use wasmtime::component::{Component, ComponentNamedList, Lift, Lower};

use crate::types::{Caller, Level, Rejection};
use crate::wasm::call::{Call, Mode};
use crate::wasm::call_error::CallError;
use crate::wasm::engine::{Codegen, Purpose, engine};
use crate::wasm::overlay::Overlay;
use crate::wasm::{AccountLookup, CallAccounts, EntryContext};

/// A component that passes on each function of the interface.
const PROXY: &str = r#"(component
  (import "quorate:machine/accounts@0.1.0" (instance $accounts
    (export "find-user" (func (param "name" string) (param "host" string) (result (option u64))))
    (export "find-role" (func (param "name" string) (result (option u64))))
    (export "name-of" (func (param "id" u64) (result (option string))))
    (export "may" (func (param "privilege" string) (result bool)))
    (export "inactive-roles" (func (result (list string))))))
  (core module $Libc
    (memory (export "memory") 1)
    (global $heap (mut i32) (i32.const 1024))
    (func (export "realloc") (param i32 i32 i32) (param $size i32) (result i32)
      (local $at i32)
      (local.set $at (global.get $heap))
      (global.set $heap (i32.add (local.get $at) (local.get $size)))
      (local.get $at)))
  (core instance $libc (instantiate $Libc))
  (alias core export $libc "memory" (core memory $memory))
  (alias core export $libc "realloc" (core func $realloc))
  (core func $find-user (canon lower (func $accounts "find-user") (memory $memory)))
  (core func $find-role (canon lower (func $accounts "find-role") (memory $memory)))
  (core func $name-of (canon lower (func $accounts "name-of") (memory $memory) (realloc $realloc)))
  (core func $may (canon lower (func $accounts "may") (memory $memory)))
  (core func $inactive-roles
    (canon lower (func $accounts "inactive-roles") (memory $memory) (realloc $realloc)))
  (core module $Main
    (import "host" "find-user" (func $find-user (param i32 i32 i32 i32 i32)))
    (import "host" "find-role" (func $find-role (param i32 i32 i32)))
    (import "host" "name-of" (func $name-of (param i64 i32)))
    (import "host" "may" (func $may (param i32 i32) (result i32)))
    (import "host" "inactive-roles" (func $inactive-roles (param i32)))
    (func (export "find-user") (param i32 i32 i32 i32) (result i32)
      (call $find-user (local.get 0) (local.get 1) (local.get 2) (local.get 3) (i32.const 16))
      (i32.const 16))
    (func (export "find-role") (param i32 i32) (result i32)
      (call $find-role (local.get 0) (local.get 1) (i32.const 16))
      (i32.const 16))
    (func (export "name-of") (param i64) (result i32)
      (call $name-of (local.get 0) (i32.const 16))
      (i32.const 16))
    (func (export "may") (param i32 i32) (result i32)
      (call $may (local.get 0) (local.get 1)))
    (func (export "inactive-roles") (result i32)
      (call $inactive-roles (i32.const 16))
      (i32.const 16)))
  (core instance $main (instantiate $Main (with "host" (instance
    (export "find-user" (func $find-user)) (export "find-role" (func $find-role))
    (export "name-of" (func $name-of)) (export "may" (func $may))
    (export "inactive-roles" (func $inactive-roles))))))
  (func (export "find-user") (param "name" string) (param "host" string) (result (option u64))
    (canon lift (core func $main "find-user") (memory $memory) (realloc $realloc)))
  (func (export "find-role") (param "name" string) (result (option u64))
    (canon lift (core func $main "find-role") (memory $memory) (realloc $realloc)))
  (func (export "name-of") (param "id" u64) (result (option string))
    (canon lift (core func $main "name-of") (memory $memory) (realloc $realloc)))
  (func (export "may") (param "privilege" string) (result bool)
    (canon lift (core func $main "may") (memory $memory) (realloc $realloc)))
  (func (export "inactive-roles") (result (list string))
    (canon lift (core func $main "inactive-roles") (memory $memory) (realloc $realloc))))"#;

/// The user `'jack'@'%'` with the number 100, the role `reader` with 101, and the privilege `NODE`
/// for callers with this role.
struct Known;

impl AccountLookup for Known {
    fn find_user(&self, name: &str, host: &str) -> Option<u64> {
        ((name, host) == ("jack", "%")).then_some(100)
    }

    fn find_role(&self, name: &str) -> Option<u64> {
        (name == "reader").then_some(101)
    }

    fn name_of(&self, id: u64) -> Option<String> {
        (id == 101).then(|| "reader".to_owned())
    }

    fn may(&self, caller: &Caller, privilege: &str) -> bool {
        caller.roles.contains(&101) && privilege == "NODE"
    }

    fn inactive_roles(&self, caller: &Caller) -> Vec<String> {
        if caller.id == 100 { vec!["writer".to_owned()] } else { Vec::new() }
    }
}

/// Calls a function of the proxy for a user with one role.
fn ask<P, R>(mode: Mode, function: &str, params: P) -> wasmtime::Result<R>
where
    P: ComponentNamedList + Lower,
    R: ComponentNamedList + Lift,
{
    let engine = engine(Purpose::Apply, Codegen::Native, Level::FIRST).unwrap();
    let component = Component::new(&engine, wat::parse_str(PROXY).unwrap()).unwrap();
    let call = Call::new("proxy".into(), Bytes::new(), &Limits::default(), true);
    let mut store = Store::new(&engine, call);
    store.data_mut().fuel = crate::wasm::fuel::Fuel::new(1_000_000);
    let instance = crate::wasm::interfaces::linker(&engine)
        .unwrap()
        .instantiate(&mut store, &component)
        .unwrap();
    let caller = Caller { id: 100, name: "jack".into(), roles: vec![101], ..Caller::NOBODY };
    let accounts = CallAccounts::new(&Arc::new(Known));
    let context = EntryContext { caller, accounts, ..EntryContext::default() };
    store.data_mut().begin(mode, Overlay::default(), context);
    let function = instance.get_typed_func::<P, R>(&mut store, function).unwrap();
    function.call(&mut store, params)
}

#[test]
fn a_description_must_not_depend_on_accounts() {
    let ended = ask::<_, (bool,)>(Mode::Describe, "may", ("NODE",)).unwrap_err();
    let ended = CallError::from(ended);
    assert!(matches!(ended, CallError::Rejected(Rejection::Aborted, _)), "{ended:?}");
}

#[test]
fn a_module_learns_numbers_names_and_privileges() {
    for mode in [Mode::Read, Mode::Apply, Mode::Job, Mode::Migrate] {
        let user =
            |host: &str| ask::<_, (Option<u64>,)>(mode, "find-user", ("jack", host)).unwrap();
        assert_eq!((user("%"), user("localhost")), ((Some(100),), (None,)));
        let role = |name: &str| ask::<_, (Option<u64>,)>(mode, "find-role", (name,)).unwrap();
        assert_eq!((role("reader"), role("jack")), ((Some(101),), (None,)));
        let name = |id: u64| ask::<_, (Option<String>,)>(mode, "name-of", (id,)).unwrap();
        assert_eq!((name(101), name(7)), ((Some("reader".to_owned()),), (None,)));
        let may = |privilege: &str| ask::<_, (bool,)>(mode, "may", (privilege,)).unwrap();
        assert_eq!((may("NODE"), may("GRANT")), ((true,), (false,)));
        let inactive = ask::<_, (Vec<String>,)>(mode, "inactive-roles", ()).unwrap();
        assert_eq!(inactive.0, ["writer"]);
    }
}
