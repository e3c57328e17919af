//! The fuel that a call has left, which the host and the module's code share.
//!
//! The code that [`instrument`](super::instrument) adds to a module reads and writes this counter
//! directly. The engine's own fuel is off, because its releases count differently.

use wasmtime::{Trap, WasmBacktrace};

use super::call_error::ImportError;

/// The counter. It must be the first field of the data of each store that runs counted code.
///
/// The code checks it only now and then, so it can fall below zero.
#[derive(Debug, Default)]
#[repr(transparent)]
pub(super) struct Fuel(i64);

impl Fuel {
    /// The value that the code stores before it traps for lack of fuel. No sum of costs reaches it.
    pub const EXHAUSTED: i64 = i64::MIN;

    pub fn new(units: u64) -> Self {
        Self(units.try_into().unwrap_or(i64::MAX))
    }

    pub fn left(&self) -> u64 {
        self.0.try_into().unwrap_or(0)
    }

    /// Pays for work of the host.
    ///
    /// # Errors
    /// Fails if too little is left, and takes all of that.
    pub fn pay(&mut self, units: u64) -> Result<(), Trap> {
        let left = self.left().checked_sub(units);
        *self = Self::new(left.unwrap_or(0));
        left.map(drop).ok_or(Trap::OutOfFuel)
    }

    /// Returns the true cause of a call's error. Code without fuel ends by `unreachable`, as a
    /// panic does.
    pub fn explain(&self, error: wasmtime::Error) -> wasmtime::Error {
        if self.0 != Self::EXHAUSTED {
            return error;
        }
        let out_of_fuel = wasmtime::Error::from(Trap::OutOfFuel);
        match error.downcast::<WasmBacktrace>() {
            Ok(backtrace) => out_of_fuel.context(backtrace),
            Err(_) => out_of_fuel,
        }
    }
}

/// Returns whether the counter can lack work that was done before an error. A function stores its
/// count when it calls an import or reaches `unreachable`, but not before it divides by zero or
/// leaves its memory.
///
/// All other errors count alike, because a new engine can turn one of them into a trap.
pub(super) fn hides_work(error: &wasmtime::Error) -> bool {
    let is_unreachable = error.downcast_ref() == Some(&Trap::UnreachableCodeReached);
    !is_unreachable && !error.is::<ImportError>()
}
