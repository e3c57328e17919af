//! A commit rule for Quorate: each table and view names its owner in a property.

use quorate_rule::{Change, Settings};

/// Returns the reason if the change is refused. `settings` are the PROPERTIES of the binding.
fn judge(change: &Change, settings: &Settings) -> Result<(), String> {
    let property = settings.get("property").unwrap_or("owner");
    match &change.after {
        Some(after) if after.property(property).is_none() => {
            Err(format!("'{}' needs the property '{property}'", after.name))
        }
        _ => Ok(()),
    }
}

quorate_rule::export!(judge);

#[test]
fn a_table_needs_an_owner() {
    let (change, settings) = (Change::example(), Settings::default());
    assert_eq!(judge(&change, &settings), Err("'orders' needs the property 'owner'".into()));
    assert_eq!(judge(&change.with_property("owner", "ann"), &settings), Ok(()));
}
