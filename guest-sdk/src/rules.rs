//! Commit rules: small components that users install, and that a module asks about its changes. A
//! module that calls one of these functions needs release 0.2.2 and level 4; other modules do not
//! import them.
//!
//! A rule is named as `name@version`. In each function, `store` is the store that the host has
//! passed to the call. In tests, `Harness::install_rule` installs a closure as a rule. A store that
//! wraps another one must then pass on `native_judge`, `native_retain` and `native_release`.

#[cfg(target_family = "wasm")]
use crate::glue::bindings::quorate::rules::rules as host;
use crate::store::{ReadStore, WriteStore};

/// The maximum length of the text in a [`Verdict`], in bytes. The host cuts a longer one.
pub const REASON_BYTES_MAX: usize = 2 << 10;

/// The answer of a rule about a change. It is the same on every frontend.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The rule has no objection.
    Accepted,
    /// The rule refuses the change, for this reason.
    Refused(String),
    /// The rule gave no verdict, for this reason: it trapped, used up its fuel or memory, or is not
    /// installed.
    Failed(String),
}

/// Runs a rule in a new instance. `change` is a JSON object. The caller pays for the fuel that the
/// rule uses.
pub fn judge(
    store: &dyn ReadStore,
    rule: &str,
    change: &str,
    settings: &[(String, String)],
) -> Verdict {
    #[cfg(target_family = "wasm")]
    {
        // A method of the store would make every module import the function.
        let _ = store;
        match host::judge(rule, change, settings) {
            host::Verdict::Accepted => Verdict::Accepted,
            host::Verdict::Refused(reason) => Verdict::Refused(reason),
            host::Verdict::Failed(reason) => Verdict::Failed(reason),
        }
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_judge(rule, change, settings)
}

/// Keeps a rule installed until this module calls [`release`]. Calls are not counted: one release
/// ends any number of them. If the command fails, the call has no effect. Traps in `migrate`.
///
/// # Errors
/// Returns the reason why the rule cannot be used: it is not installed, is no rule, or a frontend
/// has not acknowledged it.
pub fn retain(store: &mut dyn WriteStore, rule: &str) -> Result<(), String> {
    #[cfg(target_family = "wasm")]
    {
        let _ = store;
        host::retain(rule)
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_retain(rule)
}

/// Allows to uninstall a rule, whether it is retained or not. If the command fails, the call has no
/// effect. Traps in `migrate`.
pub fn release(store: &mut dyn WriteStore, rule: &str) {
    #[cfg(target_family = "wasm")]
    {
        let _ = store;
        host::release(rule);
    }
    #[cfg(not(target_family = "wasm"))]
    store.native_release(rule);
}
