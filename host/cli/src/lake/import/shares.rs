//! Divides the tables among catalogs, each of which has one folder.

use std::collections::BTreeSet;

use quorate_lake::import::folders_around;
use quorate_lake::{Place, rows};
use quorate_sql::quote_string;

use super::old::{Content, lineage};
use crate::lake::catalog::Catalog;
use crate::lake::rest::Loaded;
use crate::table;

fn document(loaded: &Result<Loaded, String>) -> Option<Place> {
    Place::parse(&loaded.as_ref().ok()?.document).ok()
}

/// Returns the position of the nearest warehouse around a document.
fn home(warehouses: &[Place], document: &Place) -> Option<usize> {
    document.ancestors().find_map(|folder| warehouses.iter().position(|it| it.as_str() == folder))
}

/// Returns the share of each warehouse. The first also gets the tables that fit nowhere, and the
/// empty namespaces.
pub fn divide(content: &Content, warehouses: &[Place]) -> Vec<Content> {
    let mut shares: Vec<_> = warehouses.iter().map(|_| Content::default()).collect();
    let mut namespaces = BTreeSet::new();
    for (object, loaded) in &content.objects {
        let at = document(loaded).and_then(|place| home(warehouses, &place)).unwrap_or(0);
        shares[at].objects.insert(object.clone(), loaded.clone());
        namespaces.extend(lineage(&object.namespace).map(|namespace| (at, namespace)));
    }
    for namespace in content.namespaces.keys() {
        if (0..shares.len()).all(|at| !namespaces.contains(&(at, namespace.as_slice()))) {
            namespaces.extend(lineage(namespace).map(|namespace| (0, namespace)));
        }
    }
    for (at, namespace) in namespaces {
        let properties = content.namespaces.get(namespace).cloned().unwrap_or_default();
        shares[at].namespaces.insert(namespace.to_vec(), properties);
    }
    shares
}

/// Prints the statements and options for the tables outside of the chosen warehouses.
pub async fn advise(content: &Content, chosen: &[Place], first: &Catalog) -> anyhow::Result<()> {
    let documents = content.objects.values().filter_map(document);
    let mut outside: Vec<_> = documents.filter(|place| home(chosen, place).is_none()).collect();
    if outside.is_empty() {
        return Ok(());
    }
    let (inventory, names) = rows::read(&first.statements()).await?;
    let all = &inventory.warehouses;
    for at in outside.iter().filter_map(|place| home(all, place)).collect::<BTreeSet<_>>() {
        table::print_error(&format!("for the tables in {}, add --also {}", all[at], names[at]));
    }
    outside.retain(|place| home(all, place).is_none());
    let free =
        (2_usize..).map(|number| format!("lake{number}")).filter(|name| !names.contains(name));
    for (folder, name) in folders_around(outside, all).iter().zip(free) {
        table::print_error(&format!(
            "for the tables in {folder}, add --also {name} after: CREATE EXTERNAL CATALOG {name} \
             PROPERTIES ('type' = 'iceberg', 'iceberg.catalog.warehouse' = {})",
            quote_string(folder.as_str())
        ));
    }
    Ok(())
}
