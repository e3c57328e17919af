//! The fuel that modules pay at each level, for instructions and for calls of the host.
//!
//! Fuel decides the outcome of a command near its limit, so the prices of a level never change. New
//! prices are a new entry of [`PRICE_LISTS`], with a new level. Levels with the same entry share
//! their loaded modules. Each set of engines takes 65 GiB of address space, so an entry uses the
//! engines and the machine code of the one before it if it can.

use quorate_wire::fuel::{BYTE, CALL, JOB, ROW, SEEK, WRITE};
use wasmtime::{OperatorCost, VariableOperatorCost};

use super::depth;
use crate::types::{Feature, Level};

/// The prices that modules pay, from one level on.
pub(super) struct PriceList {
    /// The first level with these prices.
    pub since: Level,
    /// The level of the list whose engines run the code.
    pub engines_of: Level,
    pub prices: Prices,
    instructions: fn() -> OperatorCost,
}

/// The fuel for imports.
///
/// A module's own code uses about two million units in a millisecond. The prices are what the host
/// uses at the same rate while the state is in memory, rounded up. So the fuel of a command bounds
/// its time. Deleted rows that a scan passes have no price, because their number can differ between
/// frontends. The overlay passes few of them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Prices {
    /// Each call of an imported function.
    pub call: u64,
    /// Finding a key, or the first row of a range.
    pub seek: u64,
    /// Each row that a scan reads.
    pub row: u64,
    /// Each row that is written or deleted, and each event. It goes through the overlay, the digest
    /// and the log of the database.
    pub write: u64,
    /// Each change of a job. A job has two rows (see `state_machine::jobs`), and those of an
    /// earlier job with the same key are removed.
    pub job: u64,
    /// Each byte that is read or written.
    pub byte: u64,
}

impl Prices {
    pub const FIRST: Self =
        Self { call: CALL, seek: SEEK, row: ROW, write: WRITE, job: JOB, byte: BYTE };
}

/// All price lists, the oldest first.
const PRICE_LISTS: &[PriceList] = &[
    PriceList {
        since: Level::FIRST,
        engines_of: Level::FIRST,
        prices: Prices::FIRST,
        instructions: first_instructions,
    },
    // The same prices, for code with a counter of the stack's depth.
    PriceList {
        since: Level::EIGHTH,
        engines_of: Level::EIGHTH,
        prices: Prices::FIRST,
        instructions: first_instructions,
    },
    // The same again, and a few files get the charges of `depth::charges`.
    PriceList {
        since: Level::NINTH,
        engines_of: Level::EIGHTH,
        prices: Prices::FIRST,
        instructions: first_instructions,
    },
    // Tests have a level after the newest one, at which modules pay more.
    #[cfg(test)]
    PriceList {
        since: Level(Level::NEWEST.0 + 1),
        engines_of: Level(Level::NEWEST.0 + 1),
        prices: Prices { write: 40_000, ..Prices::FIRST },
        instructions: || OperatorCost { LocalGet: 255, I32Const: 255, ..OperatorCost::new() },
    },
];

impl PriceList {
    /// Returns the prices of a level.
    pub fn of(level: Level) -> &'static Self {
        PRICE_LISTS.iter().rev().find(|list| list.since <= level).unwrap_or(&PRICE_LISTS[0])
    }

    /// Returns the fuel for each instruction.
    pub fn instructions(&self) -> OperatorCost {
        let cost = (self.instructions)();
        if self.since.has(Feature::DepthCounter) { depth::with_free_counter(cost) } else { cost }
    }
}

/// Returns wasmtime's default costs, where an instruction costs one unit, or none if it generates
/// no code. Instructions that move many bytes cost more.
fn first_instructions() -> OperatorCost {
    let variable = VariableOperatorCost {
        memory_copy_per_byte: 1,
        memory_fill_per_byte: 1,
        memory_init_per_byte: 1,
        memory_grow_per_page: 255,
        table_copy_per_element: 1,
        table_fill_per_element: 1,
        table_init_per_element: 1,
        table_grow_per_element: 1,
        ..VariableOperatorCost::new()
    };
    OperatorCost { variable, ..OperatorCost::new() }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use wasmtime::{Instance, Module, Store, Trap};

    use super::*;
    use crate::wasm::engine::{Codegen, Purpose, engine};

    /// One function for each way in which wasmtime counts fuel.
    const KINDS: &str = r#"(module
        (type $none (func))
        (memory 1) (table 4 funcref) (global $g (mut i32) (i32.const 0))
        (data $bytes "0123456789") (elem $functions func $leaf $leaf) (elem (i32.const 0) $leaf)
        (func $leaf)
        (func (export "branches") (local $n i32)
            (loop $again
                (block $odd (block $even
                        (br_table $even $odd (i32.and (local.get $n) (i32.const 1))))
                    (if (local.get $n) (then nop) (else (global.set $g (i32.const 1)))))
                (br_if $again (i32.lt_u (local.tee $n (i32.add (local.get $n) (i32.const 1)))
                    (i32.const 10)))))
        (func (export "calls") (call $leaf) (call_indirect (type $none) (i32.const 0)) return)
        (func (export "numbers")
            (i64.store (i32.const 0) (i64.div_u (i64.load (i32.const 8)) (i64.const 3)))
            (f64.store (i32.const 0) (f64.sqrt (f64.convert_i32_s (i32.const 2))))
            (v128.store (i32.const 0) (i8x16.popcnt (v128.load (i32.const 16)))))
        (func (export "memory")
            (memory.fill (i32.const 0) (i32.const 1) (i32.const 1000))
            (memory.copy (i32.const 2000) (i32.const 0) (i32.const 300))
            (memory.init $bytes (i32.const 0) (i32.const 0) (i32.const 10))
            (drop (memory.grow (i32.const 2))))
        (func (export "tables")
            (drop (table.grow (ref.null func) (i32.const 20)))
            (table.fill (i32.const 4) (ref.func $leaf) (i32.const 9))
            (table.copy (i32.const 14) (i32.const 4) (i32.const 5))
            (table.init $functions (i32.const 1) (i32.const 0) (i32.const 2))))"#;

    #[test]
    fn wasmtime_counts_the_fuel_of_each_kind_of_instruction_as_in_release_0_1_0() {
        const FUEL: u64 = 1 << 30;
        for level in [Level::FIRST, Level::SECOND, Level::THIRD] {
            let engine = engine(Purpose::Apply, Codegen::Native, level).unwrap();
            let module = Module::new(&engine, wat::parse_str(KINDS).unwrap()).unwrap();
            let mut store = Store::new(&engine, ());
            store.set_fuel(FUEL).unwrap();
            let instance = Instance::new(&mut store, &module, &[]).unwrap();
            let used = ["branches", "calls", "numbers", "memory", "tables"].map(|name| {
                store.set_fuel(FUEL).unwrap();
                let function = instance.get_typed_func::<(), ()>(&mut store, name).unwrap();
                function.call(&mut store, ()).unwrap();
                FUEL - store.get_fuel().unwrap()
            });
            assert_eq!(
                used,
                [123, 6, 17, 1835, 52],
                "see \"A new wasmtime\" in docs/internals/formats.md"
            );
        }
    }

    #[test]
    fn an_instruction_for_many_bytes_pays_before_it_runs_and_also_if_it_fails() {
        const FAILING: &str = r#"(module (memory 1 1)
            (func (export "grow") (drop (memory.grow (i32.const 1000))))
            (func (export "fill") (memory.fill (i32.const 0) (i32.const 1) (i32.const 99999))))"#;
        let engine = engine(Purpose::Apply, Codegen::Native, Level::FIRST).unwrap();
        let module = Module::new(&engine, wat::parse_str(FAILING).unwrap()).unwrap();

        for name in ["grow", "fill"] {
            let mut store = Store::new(&engine, ());
            store.set_fuel(10_000).unwrap();
            let instance = Instance::new(&mut store, &module, &[]).unwrap();
            let function = instance.get_typed_func::<(), ()>(&mut store, name).unwrap();
            let trap = function.call(&mut store, ()).err().and_then(|it| it.downcast().ok());
            assert_eq!(trap, Some(Trap::OutOfFuel), "{name}: see \"A new wasmtime\"");
        }
    }
}
