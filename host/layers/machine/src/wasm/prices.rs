//! The fuel that modules pay at each level, for instructions and for calls of the host.
//!
//! Fuel decides the outcome of a command near its limit, so the prices of a level never change. New
//! prices are a new entry of [`PRICE_LISTS`], with a new level. Levels with the same entry share
//! their loaded modules. Each set of engines takes 65 GiB of address space, so an entry uses the
//! engines and the machine code of the one before it if it can.

use quorate_wire::fuel::{BYTE, CALL, JOB, REQUEST, ROW, SEEK, WRITE};
use wasmparser::Operator;

use crate::types::Level;

/// The prices that modules pay, from one level on.
pub(super) struct PriceList {
    /// The first level with these prices.
    pub since: Level,
    /// The level of the list whose engines run the code.
    pub engines_of: Level,
    pub prices: Prices,
    /// Returns the fuel of an instruction. Lists that share their engines must share this too.
    pub instructions: fn(&Operator<'_>) -> u32,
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
    /// Each request in an outbox.
    pub request: u64,
    /// Each byte that is read or written.
    pub byte: u64,
}

impl Prices {
    pub const FIRST: Self = Self {
        call: CALL,
        seek: SEEK,
        row: ROW,
        write: WRITE,
        job: JOB,
        request: REQUEST,
        byte: BYTE,
    };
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
    // The same again, and a call whose trap hides its work pays all that it was granted.
    PriceList {
        since: Level::TENTH,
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
        instructions: |operator| match operator {
            Operator::LocalGet { .. } | Operator::I32Const { .. } => 255,
            other => first_instructions(other),
        },
    },
];

impl PriceList {
    /// Returns the prices of a level.
    pub fn of(level: Level) -> &'static Self {
        PRICE_LISTS.iter().rev().find(|list| list.since <= level).unwrap_or(&PRICE_LISTS[0])
    }
}

/// Returns one unit, or none for an instruction that generates no code.
fn first_instructions(operator: &Operator<'_>) -> u32 {
    use Operator::{Block, Drop, Else, End, Loop, Nop, Return, Unreachable};
    match operator {
        Nop | Drop | Block { .. } | Loop { .. } | Else | End | Return | Unreachable => 0,
        _ => 1,
    }
}
