//! Names the commands that still run while a disk is nearly full. A module that calls [`declare`]
//! needs release 0.6.0 and level 9; other modules do not import it.
//!
//! A service writes `#[command(frees_space)]` instead.

use crate::store::ReadStore;

/// The reason why a command may run on a disk that is nearly full.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum SpaceEffect {
    /// The command deletes rows, or adds a job that does. A deletion takes space until the state is
    /// compacted, so the host slows removals down as the disk fills.
    Removal,
    /// The command takes a right, a lock or a task away, and writes little. It is never slowed.
    Revocation,
}

/// Declares the effect of the command that this call of [`evaluate`](crate::Machine::evaluate)
/// returns. `store` is the store of that call. Traps in all other functions.
///
/// On a disk that is nearly full, a command without an effect fails with error 1021. If a module
/// never calls this function, the host goes by the request: see `wit/deps/space`.
pub fn declare(store: &dyn ReadStore, effect: SpaceEffect) {
    #[cfg(target_family = "wasm")]
    {
        use crate::glue::bindings::quorate::space::space as host;

        // A method of the store would make every module import the function.
        let _ = store;
        host::declare(match effect {
            SpaceEffect::Removal => host::Effect::Removal,
            SpaceEffect::Revocation => host::Effect::Revocation,
        });
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_declare_space(effect);
}
