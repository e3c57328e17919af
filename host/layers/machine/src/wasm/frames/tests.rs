#![allow(clippy::unwrap_used)]

use wasmtime::component::Linker;
use wasmtime::{Store, Trap};

use super::*;
use crate::types::Level;
use crate::wasm::engine::{Codegen, Purpose, STACK_BYTES, engine};

/// Returns a component whose function `down` keeps some values across a call of itself.
fn recursion(kept: usize) -> Vec<u8> {
    let load = (0..kept).map(|at| format!("(v128.load (i32.const {}))", at * 16));
    let load: String = load.collect();
    let store = "(local.set 1) (v128.store (i32.load (i32.const 0)) (local.get 1))".repeat(kept);
    wat::parse_str(format!(
        r#"(component
            (core module $M (memory 2)
                (func $down (export "down") (param i32) (local v128)
                    (if (i32.eqz (local.get 0)) (then return))
                    {load} (call $down (i32.sub (local.get 0) (i32.const 1))) {store}))
            (core instance $m (instantiate $M))
            (func (export "down") (param "depth" u32) (canon lift (core func $m "down"))))"#
    ))
    .unwrap()
}

#[test]
fn the_size_of_a_frame_foretells_the_depth_at_which_the_native_stack_ends() {
    for codegen in [Codegen::Native, Codegen::Unoptimised, Codegen::Interpreted] {
        // This level has no counter.
        let engine = engine(Purpose::Apply, codegen, Level::SEVENTH).unwrap();
        // Each size of frame has other first instructions.
        for kept in [0, 20, 4200] {
            let component = Component::new(&engine, recursion(kept)).unwrap();
            let frame = sizes(&component).next().flatten().unwrap() as usize;
            let trap_at = |depth: usize| {
                let mut store = Store::new(&engine, ());
                let instance = Linker::new(&engine).instantiate(&mut store, &component).unwrap();
                let down = instance.get_typed_func::<(u32,), ()>(&mut store, "down").unwrap();
                let error = down.call(&mut store, (depth as u32,)).err();
                error.map(|error| *error.downcast_ref::<Trap>().unwrap())
            };
            let context = format!("{codegen:?}: {kept} values in {frame} bytes");
            assert_eq!(trap_at((STACK_BYTES - (16 << 10)) / frame - 1), None, "{context}");
            assert_eq!(trap_at(STACK_BYTES / frame + 1), Some(Trap::StackOverflow), "{context}");
        }
    }
}

/// The test above does this for real code on ARM.
#[test]
fn each_form_of_a_size_is_read_from_code_for_arm() {
    // stp x29, x30, [sp, #-16]!; mov x29, sp; ldur x16, [x2, #8]; ldur x16, [x16, #24]
    let start = [0xa9bf_7bfd_u32, 0x9100_03fd, 0xf840_8050, 0xf841_8210];
    // cmp sp, x16; b.lo
    let [compare, branch] = [0xeb30_63ff, 0x5400_0203];
    let add_x17 = 0x8b31_6210;
    for (rest, bytes) in [
        (&[0x9100_c210][..], Some(48)),
        (&[0x9140_0a10], Some(8192)),
        (&[0xd282_1011, add_x17], Some(4224)),
        (&[compare, branch, 0x5283_3011, 0x72a0_0031, add_x17], Some(0x11980)),
        (&[compare, branch, 0xb278_23f1, add_x17], Some(0x1ff00)),
        (&[compare, branch], None),
    ] {
        let code: Vec<_> = start.iter().chain(rest).flat_map(|word| word.to_le_bytes()).collect();
        assert_eq!(arm_frame(&code), bytes, "{rest:x?}");
    }
}

#[test]
fn a_module_with_a_second_index_counts_as_the_worst_one() {
    let instances = |parts: &str| {
        let text = format!("(component (core module $A) (core module $B) {parts})");
        instantiated(&wat::parse_str(text).unwrap()).unwrap()
    };
    let twice = "(core instance (instantiate $B))".repeat(2);
    assert_eq!(instances(&twice), [Some(1), Some(1)]);
    let exported = "(export $C \"c\" (core module $B)) (core instance (instantiate $C))";
    assert_eq!(instances(exported), [None]);
}

#[test]
fn only_a_function_without_a_check_of_the_stack_has_no_frame() {
    // push rbp; mov rbp, rsp
    let x86 = |rest: &[u8]| x86_frame(&[&[0x55, 0x48, 0x89, 0xe5], rest].concat());
    // pop rbp; ret
    assert_eq!(x86(&[0x5d, 0xc3]), Some(0));
    // mov r10, [rsi + 8]; add r10, 16; cmp r10, rsp
    assert_eq!(x86(&[0x4c, 0x8b, 0x56, 8, 0x49, 0x83, 0xc2, 16, 0x4c, 0x3b, 0xd4]), None);

    let arm = |word: u32| arm_frame(&word.to_le_bytes());
    // ret
    assert_eq!(arm(0xd65f_03c0), Some(0));
    // add x16, x16, x17, with an unknown x17
    assert_eq!(arm(0x8b31_6210), None);
}
