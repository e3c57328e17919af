//! The fuel that modules pay at each level, for instructions and for calls of the host.
//!
//! Fuel decides the outcome of a command near its limit, so the prices of a level never change. New
//! prices are a new entry of [`RULES`], with a new level. Levels with the same rules share their
//! engines and compiled modules.

use wasmtime::{OperatorCost, VariableOperatorCost};

use crate::types::Level;

/// The rules by which modules run, from one level on.
pub(super) struct Rules {
    /// The first level with these rules.
    pub since: Level,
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
pub(super) struct Prices {
    /// Each call of an imported function.
    pub call: u64,
    /// Finding a key, or the first row of a range.
    pub seek: u64,
    /// Each row that a scan reads.
    pub row: u64,
    /// Each row that is written or deleted, and each event. It goes through the overlay, the digest
    /// and the log of the database.
    pub write: u64,
    /// Each change of a job. A job has two rows (see `state_machine::jobs`), and those of an earlier
    /// job with the same key are removed.
    pub job: u64,
    /// Each byte that is read or written.
    pub byte: u64,
}

impl Prices {
    pub const FIRST: Self =
        Self { call: 400, seek: 6_000, row: 600, write: 4_000, job: 22_000, byte: 1 };
}

/// All rules, the oldest first.
const RULES: &[Rules] = &[
    Rules { since: Level::FIRST, prices: Prices::FIRST, instructions: first_instructions },
    // Tests have a level after the newest one, at which modules pay more.
    #[cfg(test)]
    Rules {
        since: Level(Level::NEWEST.0 + 1),
        prices: Prices { write: 40_000, ..Prices::FIRST },
        instructions: || OperatorCost { LocalGet: 255, I32Const: 255, ..OperatorCost::new() },
    },
];

impl Rules {
    /// Returns the rules of a level.
    pub fn of(level: Level) -> &'static Self {
        RULES.iter().rev().find(|rules| rules.since <= level).unwrap_or(&RULES[0])
    }

    /// Returns the fuel for each instruction.
    pub fn instructions(&self) -> OperatorCost {
        (self.instructions)()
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
