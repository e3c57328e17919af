//! The content of the command for `CREATE`, `ALTER` and `DROP COMMIT RULE`.
//!
//! These statements change a *binding*, which attaches a rule to a catalog, database or table.
//! `state/rules/bindings.rs` has the stored record.
//!
//! `place` is the id of that catalog, database or table. With `warns`, the rule does not refuse.

use quorate_guest::codec;

use crate::state::model::Properties;

/// The change of a binding.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are those of a binding")]
pub enum Edit {
    /// Creates it.
    Create { rule: String, warehouse: u64, place: u64, settings: Properties, warns: bool },
    /// Changes what is given. An empty value removes a setting.
    Alter { rule: Option<String>, settings: Properties, warns: Option<bool> },
    /// Drops it.
    Drop,
}
codec!(enum Edit {
    0 = Create { rule, warehouse, place, settings, warns },
    1 = Alter { rule, settings, warns },
    2 = Drop,
});
