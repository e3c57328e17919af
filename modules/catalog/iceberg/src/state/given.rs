//! The properties that a catalog gives to its new tables.
//!
//! With `table-default.x = 1` in the catalog, a new table gets `x = 1` unless its creator states
//! another value. With `table-override.x = 1` it gets that value in any case. `prepare/create.rs`
//! calls [`given`] and [`with_given`].
//!
//! Other code that sets or copies properties uses the checks here too.

use quorate_sql::is_catalog_property;

use crate::format::folders;
use crate::format::metadata::properties::{METADATA_PATH, PATHS, check_alone};
use crate::format::refusal::Refusal;
use crate::state::maintenance::settings::SWITCH;
use crate::state::model::{Properties, Warehouse};
use crate::state::rules;
pub use crate::state::rules::switches::{TABLE_DEFAULT, TABLE_OVERRIDE};

/// Returns `x` for the catalog property `table-default.x` or `table-override.x`, and `None` for any
/// other property.
pub(crate) fn for_tables(key: &str) -> Option<&str> {
    key.strip_prefix(TABLE_DEFAULT).or_else(|| key.strip_prefix(TABLE_OVERRIDE))
}

/// Returns whether a property switches maintenance on. New tables never get that from the catalog:
/// the catalog's property may be older than maintenance, and the creator may lack the privilege.
pub(crate) fn switches_on(name: &str, value: &str) -> bool {
    // `SWITCH` is the property `maintenance`.
    name == SWITCH && value.eq_ignore_ascii_case("on")
}

/// Checks a property of the catalog in the folder `warehouse`, if it is one for new tables.
///
/// # Errors
/// Fails if no table could have it.
pub fn check_given(warehouse: &str, key: &str, value: &str) -> Result<(), Refusal> {
    let Some(name) = for_tables(key) else { return Ok(()) };
    // Such a property names a folder. Only that of the metadata must be in the warehouse.
    if PATHS.contains(&name) {
        let url = folders::resolve(value)?;
        if name == METADATA_PATH && !folders::is_in(&url, warehouse) {
            return Err(folders::outside(&url, warehouse));
        }
    }

    check_alone(name, value)?;
    rules::check_properties([(&name.to_owned(), &value.to_owned())])
}

/// Returns the default properties of new tables, and the overrides. Leaves out credentials for the
/// storage and invalid values, both of which the catalog 1.0.0 has accepted, and
/// `maintenance = on`.
pub fn given(catalog: &Warehouse) -> [Properties; 2] {
    [TABLE_DEFAULT, TABLE_OVERRIDE].map(|start| {
        let own = |(key, value): (&String, &String)| {
            let name = key.strip_prefix(start)?;
            let is_valid = is_catalog_property(key)
                && !switches_on(name, value)
                && check_given(&catalog.location, key, value).is_ok();
            is_valid.then(|| (name.to_owned(), value.clone()))
        };
        catalog.properties.iter().filter_map(own).collect()
    })
}

/// Returns the properties of a new table: the stated ones, and those that its catalog gives it.
pub fn with_given([defaults, overrides]: [Properties; 2], stated: Properties) -> Properties {
    let mut all = defaults;
    all.extend(stated.into_iter().chain(overrides));
    all
}
