//! Puts a generated core module into the test module or the test rule.
//!
//! The first byte of a command or a change chooses a function and its arguments. The reply or the
//! verdict is a hash of the function's results, of all globals and of the memory.

use std::fmt::Write;

use wasm_encoder::Encode;
use wasmparser::types::EntityType;
use wasmparser::{FuncType, Parser, Payload, ValType, Validator, WasmFeatures};

use crate::wasm::testing::rules::{replaced, rule_with};
use crate::wasm::testing::{description, guest_with};

/// The memory of the component. It has the size that the hash covers.
const MEMORY: &str = r#"(import "libc" "memory" (memory 2))"#;
const HASHED_BYTES: u32 = 2 << 16;

/// The imports of the host that generated code may call, with any arguments.
const HOST: [(&str, &str); 5] = [
    ("get", "i32 i32 i32"),
    ("put", "i32 i32 i32 i32"),
    ("emit", "i32 i32 i32 i32 i32 i32"),
    ("line", "i32 i32 i32"),
    ("seed", "i32"),
];

/// The bits of arguments: small numbers, limits, and NaNs with payloads.
const ARGUMENTS: [u64; 7] =
    [0, 1, 4100, u64::MAX, 0x8000_0000_8000_0000, 0x7ff4_0001_7fa0_0001, 0x4009_21fb_4049_0fdb];

/// The component around generated code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Module,
    Rule,
}

impl Kind {
    /// Returns a core module with the imports that generated code can have.
    pub fn imports(self) -> Vec<u8> {
        let import = |(name, types)| format!(r#"(import "host" "{name}" (func (param {types})))"#);
        let host = if self == Self::Module { HOST.map(import).concat() } else { String::new() };
        wat::parse_str(format!("(module {MEMORY} {host})")).unwrap()
    }

    pub fn wrap(self, generated: &[u8]) -> Vec<u8> {
        let export = |(name, _)| format!(r#"(export "{name}" (func ${name}))"#);
        let host = if self == Self::Module { HOST.map(export).concat() } else { String::new() };
        let parts = format!(
            r#"(core instance $generated (instantiate $Generated
                (with "libc" (instance $libc)) (with "host" (instance {host}))))
            (core module $Driver {})
            (core instance $driver (instantiate $Driver
                (with "libc" (instance $libc)) (with "generated" (instance $generated))))
            (core module $Main (import "driver" "drive" (func $drive (param i32) (result i64)))"#,
            driver(generated)
        );
        let hash = "(call $drive (i32.load8_u (local.get $ptr)))";
        let with_driver = r#"(instantiate $Main (with "driver" (instance $driver))"#;

        let file = if self == Self::Module {
            let reply = format!(
                "(i64.store (i32.const 4400) {hash})
                (return (call $bytes (i32.const 4400) (i32.const 8))) ;;"
            );
            let changes = [
                ("(core module $Libc", "(core module $Generated) (core module $Libc"),
                ("\"memory\") 64)", "\"memory\") 2)"),
                ("(core module $Main", &parts),
                ("(instantiate $Main", with_driver),
                (";; t: trap.", &reply),
            ];
            guest_with(&description(), |text| replaced(text, &changes))
        } else {
            let parts = format!(
                r#"(core module $Generated) (core module $Libc (memory (export "memory") 2))
                (core instance $libc (instantiate $Libc)) {parts}"#
            );
            let refusal = format!(
                "(i64.store (i32.const 48) (i64.and {hash} (i64.const 0x7f7f7f7f7f7f7f7f)))
                (i64.store (i32.const 32) (i64.const 0x30_0000_0001))
                (i32.store (i32.const 40) (i32.const 8)) (return (i32.const 32)) ;;"
            );
            rule_with(&[
                (
                    "(memory (export \"memory\") 64)",
                    &format!("{MEMORY} (export \"memory\" (memory 0))"),
                ),
                ("(core module $Main", &parts),
                ("(instantiate $Main", &format!("{with_driver} (with \"libc\" (instance $libc))")),
                (";; t: traps.", &refusal),
            ])
        };
        with_first_module(&file, generated)
    }
}

/// Replaces a component's first core module, which is short enough for a length of one byte.
fn with_first_module(component: &[u8], module: &[u8]) -> Vec<u8> {
    let mut payloads = Parser::new(0).parse_all(component).map(Result::unwrap);
    let range = payloads.find_map(|payload| match payload {
        Payload::ModuleSection { unchecked_range, .. } => Some(unchecked_range),
        _ => None,
    });
    let range = range.unwrap();
    let mut file = component[..range.start as usize - 1].to_vec();
    module.encode(&mut file);
    file.extend(&component[range.end as usize..]);
    file
}

/// Returns the items of a core module whose export `drive` calls a generated function.
fn driver(generated: &[u8]) -> String {
    // With some features beyond the list, the generator's file is invalid. That gets no calls.
    let validate =
        |file: &[u8]| Validator::new_with_features(WasmFeatures::all()).validate_all(file);
    let types = validate(generated).or_else(|_| validate(b"\0asm\x01\0\0\0")).unwrap();
    let (mut imports, mut calls, mut globals) = (String::new(), Vec::new(), String::new());
    for (at, (name, entity)) in types.as_ref().core_exports().unwrap().enumerate() {
        let name: String = name.bytes().map(|byte| format!("\\{byte:02x}")).collect();
        let item = match entity {
            EntityType::Func(id) | EntityType::FuncExact(id) if types[id].is_final => {
                let function = types[id].unwrap_func();
                let (Some(params), Some(results)) =
                    (list(function.params()), list(function.results()))
                else {
                    continue;
                };
                calls.push(call(at, function));
                format!("(func $f{at} (param {params}) (result {results}))")
            }
            EntityType::Global(global) if !global.content_type.is_reference_type() => {
                write!(globals, "(global.get $g{at}) {}", mix(global.content_type)).unwrap();
                let content = global.content_type;
                let content =
                    if global.mutable { format!("(mut {content})") } else { content.to_string() };
                format!("(global $g{at} {content})")
            }
            _ => continue,
        };
        write!(imports, r#"(import "generated" "{name}" {item})"#).unwrap();
    }

    // The last functions are the generated ones, and those before them are the host's.
    let count = calls.len();
    let chosen = calls.iter().rev().enumerate().map(|(at, call)| {
        let turn = format!("(i32.rem_u (local.get $n) (i32.const {count}))");
        format!("(if (i32.eq {turn} (i32.const {at})) (then {call}))")
    });
    let arguments = ARGUMENTS.map(|bits| format!("(i64.const {bits})"));
    let pick = arguments
        .iter()
        .enumerate()
        .map(|(at, bits)| format!("(br_if 0 {bits} (i32.eq (local.get 0) (i32.const {at}))) drop"));
    format!(
        r#"{MEMORY} {imports}
        (func $argument (param i32) (result i64)
            (local.set 0 (i32.rem_u (local.get 0) (i32.const {}))) {} unreachable)
        (func (export "drive") (param $n i32) (result i64) (local $hash i64) (local $v v128) (local $at i32)
            {} {globals} (memory.size) {}
            (loop $more
                (i64.load (local.get $at)) {}
                (br_if $more (i32.ne (i32.const {HASHED_BYTES})
                    (local.tee $at (i32.add (local.get $at) (i32.const 8))))))
            (local.get $hash))"#,
        ARGUMENTS.len(),
        pick.collect::<String>(),
        chosen.collect::<String>(),
        mix(ValType::I32),
        mix(ValType::I64),
    )
}

/// Returns types as text, unless one is a reference that the driver cannot name.
fn list(types: &[ValType]) -> Option<String> {
    let is_known = |it: &ValType| !it.is_reference_type() || *it == ValType::FUNCREF;
    types.iter().all(is_known).then(|| types.iter().map(|it| format!("{it} ")).collect())
}

fn call(index: usize, function: &FuncType) -> String {
    let argument = |(at, kind): (usize, &ValType)| {
        let bits = format!("(call $argument (i32.add (local.get $n) (i32.const {at})))");
        match kind {
            ValType::I32 => format!("(i32.wrap_i64 {bits})"),
            ValType::I64 => bits,
            ValType::F32 => format!("(f32.reinterpret_i32 (i32.wrap_i64 {bits}))"),
            ValType::F64 => format!("(f64.reinterpret_i64 {bits})"),
            ValType::V128 => format!("(i64x2.splat {bits})"),
            ValType::Ref(_) => "(ref.null func)".to_owned(),
        }
    };
    let arguments: String = function.params().iter().enumerate().map(argument).collect();
    let results: String = function.results().iter().rev().map(|kind| mix(*kind)).collect();
    format!("{arguments} (call $f{index}) {results}")
}

/// Returns code that takes a value from the stack, and mixes all its bits into `$hash`.
fn mix(kind: ValType) -> String {
    let word = "(local.get $hash) i64.xor (i64.const 0x100000001b3) i64.mul
        (i64.const 29) i64.rotl (local.set $hash)";
    match kind {
        ValType::I32 => format!("i64.extend_i32_u {word}"),
        ValType::I64 => word.to_owned(),
        ValType::F32 => format!("i32.reinterpret_f32 i64.extend_i32_u {word}"),
        ValType::F64 => format!("i64.reinterpret_f64 {word}"),
        ValType::V128 => format!(
            "(local.tee $v) (i64x2.extract_lane 0) {word} (local.get $v) (i64x2.extract_lane 1) {word}"
        ),
        ValType::Ref(_) => format!("ref.is_null i64.extend_i32_u {word}"),
    }
}
