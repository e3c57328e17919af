//! The SDK for commit rules of Quorate in Rust.
//!
//! A rule is one function. It gets a [`Change`] of a table or view and the [`Settings`] of its
//! binding, and returns the reason if it refuses the change. Every frontend runs it and must reach
//! the same verdict, so a rule has no clock, files or random numbers. Use `BTreeMap` instead of
//! `HashMap`, which needs random numbers. A panic refuses the change, and the user sees its text.
//!
//! In a crate of type `cdylib`, whose name and version become those of the rule:
//!
//! ```
//! use quorate_rule::{Change, Settings};
//!
//! fn judge(change: &Change, settings: &Settings) -> Result<(), String> {
//!     let property = settings.get("property").unwrap_or("owner");
//!     match &change.after {
//!         Some(after) if after.property(property).is_none() => {
//!             Err(format!("set the property '{property}'"))
//!         }
//!         _ => Ok(()),
//!     }
//! }
//!
//! quorate_rule::export!(judge);
//!
//! // In the rule's tests:
//! let settings = Settings::default();
//! assert!(judge(&Change::example(), &settings).is_err());
//! assert_eq!(judge(&Change::example().with_property("owner", "ann"), &settings), Ok(()));
//! ```

mod change;
#[cfg(target_family = "wasm")]
#[doc(hidden)]
pub mod glue;
mod json;
mod refs;
mod rows;
mod settings;
mod structure;

pub use change::{Change, Column, Definition, Kind, Operation, Renamed, Snapshot};
pub use refs::{Ref, RefAction, Size, Totals};
pub use rows::{ColumnStatistics, NewRows};
pub use settings::{SETTINGS_CALL, SETTINGS_TAG, Settings};
pub use structure::{Field, PartitionField, SortField};

/// The function of a rule.
pub type Judge = fn(&Change, &Settings) -> Result<(), String>;

/// The function that returns the reason if a rule cannot work with its settings. `CREATE` and
/// `ALTER COMMIT RULE` then fail.
pub type CheckSettings = fn(&Settings) -> Result<(), String>;

/// Exports a function of the type [`Judge`] as a rule, with the name and the version in
/// `Cargo.toml`. Use it once, at the top level of the crate. On native targets it only checks the
/// type of the function. A second argument is of the type [`CheckSettings`].
#[cfg(not(target_family = "wasm"))]
#[macro_export]
macro_rules! export {
    ($judge:expr) => {
        const _: $crate::Judge = $judge;
    };
    ($judge:expr, $check:expr) => {
        const _: ($crate::Judge, $crate::CheckSettings) = ($judge, $check);
    };
}
