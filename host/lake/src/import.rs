//! Decides which tables of another catalog can be taken over. A trial run and the real one follow
//! the same decisions.

pub mod glue;
pub mod hive;
mod lineage;
pub mod list;
pub mod listing;
#[cfg(test)]
mod tests;
mod thrift;

use std::collections::BTreeMap;

use futures_util::future::join_all;

use self::lineage::{Lineage, is_ahead, trace};
use crate::metadata::Metadata;
use crate::reader::{Fault, PARALLEL, Reader};
use crate::{Folder, Inventory, Place, Role, State, Store};

/// A table or view of the old catalog.
#[derive(Debug, Clone)]
pub struct Offer {
    /// The name, for messages.
    pub name: String,
    /// The path of its metadata document, as the old catalog spells it.
    pub document: String,
    /// The document of the object that has this name in the new catalog, if there is one.
    pub namesake: Option<Place>,
}

/// The decision about an offer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    /// This document is to be registered.
    Take(Place),
    /// This document is to be registered, but could not be read here, for this reason. The catalog
    /// may refuse it.
    Try(Place, String),
    /// It was taken over before.
    Known,
    /// It is left out for this reason.
    Skip(String),
}

/// The catalog that takes tables over.
#[derive(Clone, Copy)]
pub struct Target<'a> {
    /// The tables that the cluster has.
    pub inventory: &'a Inventory,
    /// The folder of the catalog.
    pub warehouse: &'a Place,
    /// Maximum size of a document that the catalog accepts, in bytes.
    pub document_bytes_max: usize,
}

/// Returns a decision for each offer. Of two tables whose folders overlap, the first is taken.
pub async fn decide(store: &dyn Store, target: Target<'_>, offers: &[Offer]) -> Vec<Decision> {
    let reader = &Reader::new(store, std::slice::from_ref(target.warehouse)).await;
    let live = target.inventory.tables.iter().filter(|table| table.state == State::Live);
    let mut taken: BTreeMap<_, _> =
        live.map(|table| (table.folder.clone(), table.name.clone())).collect();
    let (mut decisions, mut away) = (Vec::new(), None);
    for some in offers.chunks(PARALLEL) {
        let found = join_all(some.iter().map(|offer| examine(reader, target, offer, &away))).await;
        // Without keys of the store, each further read would wait and fail, too.
        if let Some(Err(Decision::Try(_, reason))) = found.first()
            && found.iter().all(|one| matches!(one, Err(Decision::Try(..))))
        {
            away = Some(reason.clone());
        }
        for (offer, found) in some.iter().zip(found) {
            decisions.push(match found {
                Ok((document, folder)) => admit(&mut taken, &offer.name, document, folder),
                Err(decision) => decision,
            });
        }
    }
    decisions
}

/// Returns the document and the folder of a new table, or the decision if the folders of others do
/// not matter for it. `away` is the reason why the store is not asked.
async fn examine(
    reader: &Reader<'_>,
    Target { inventory, warehouse, document_bytes_max }: Target<'_>,
    offer: &Offer,
    away: &Option<String>,
) -> Result<(Place, Place), Decision> {
    let skip = |error: anyhow::Error| Decision::Skip(format!("{error:#}"));
    let outside = |what: &str, place: &Place| {
        Decision::Skip(format!(
            "its {what} is at {place}, outside of {warehouse}. Create another catalog for that \
             location, and take it over there"
        ))
    };
    let document = Place::parse(&offer.document).map_err(skip)?;
    if !document.is_in(warehouse) {
        return Err(outside("metadata", &document));
    }
    if offer.namesake.as_ref() == Some(&document) {
        return Err(Decision::Known);
    }
    // An unregistered table is not among these, because an import is its way back.
    let dropped = inventory.folders.iter().find(|folder| {
        matches!(folder.state, State::Recoverable | State::Purged)
            && matches!(folder.role, Role::Table | Role::View)
            && document.is_in(&folder.place)
    });
    let read = match away {
        Some(reason) => Err(Fault::Failed(reason.clone())),
        None => reader.metadata(&document).await,
    };
    let metadata = match read {
        Ok(metadata) => metadata,
        Err(Fault::Failed(reason)) if offer.namesake.is_none() && dropped.is_none() => {
            return Err(Decision::Try(document, reason));
        }
        Err(fault) => return Err(Decision::Skip(format!("cannot use {document}: {fault}"))),
    };
    if let Some(namesake) = &offer.namesake {
        return Err(compare(reader, namesake, (&document, &metadata)).await);
    }
    if let Some(dropped) = dropped
        && !is_repair(inventory, dropped, &metadata)
    {
        return Err(Decision::Skip(format!(
            "its location belongs to {}, which was dropped here. If you want it back, use \
             RECOVER TABLE, or run `quorate lake register` with {document}",
            dropped.owner
        )));
    }
    if metadata.bytes > document_bytes_max {
        return Err(Decision::Skip(format!(
            "its metadata has {} bytes, and the limit is {document_bytes_max}. Expire old snapshots \
             through the old catalog, and repeat the command",
            metadata.bytes
        )));
    }
    let folder = metadata.location().map_err(skip)?;
    if folder.below(warehouse).is_none_or(str::is_empty) {
        return Err(outside("location", &folder));
    }
    Ok((document, folder))
}

/// Returns whether the owner of a folder was dropped as [`compare`] advises: since the import, only
/// the old catalog has committed to it.
fn is_repair(inventory: &Inventory, dropped: &Folder, old: &Metadata) -> bool {
    // Points in time may add further versions of the dropped table.
    let mut versions = inventory.tables.iter().filter(|table| table.folder == dropped.place);
    versions.all(|table| is_ahead(old, &table.document))
}

/// Decides about a table whose name is taken by the object with the document `own`.
async fn compare(
    reader: &Reader<'_>,
    own: &Place,
    (document, old): (&Place, &Metadata),
) -> Decision {
    let new = match reader.metadata(own).await {
        Ok(new) => new,
        Err(fault) => {
            return Decision::Skip(format!("its name is taken; cannot use {own}: {fault}"));
        }
    };
    // The catalog gives a UUID to a table without one.
    let is_same = match old.uuid() {
        Some(uuid) => new.uuid() == Some(uuid),
        None => old.location().ok() == new.location().ok(),
    };
    if !is_same {
        return Decision::Skip("this catalog has another object with this name".to_owned());
    }
    let changed = "the old catalog has changed it since it was taken over";
    Decision::Skip(match trace(reader, (document, old), (own.clone(), new)).await {
        Ok(Lineage::Contained) => return Decision::Known,
        Ok(Lineage::Ahead) => {
            format!("{changed}. Drop it here without PURGE, and repeat the command")
        }
        Ok(Lineage::Forked) => format!(
            "{changed}, and this catalog may have commits of its own. Do not drop it: switch its \
             maintenance off, and copy the missing rows from {document} with an engine"
        ),
        Err(fault) => format!("cannot compare it with the table here: {fault}"),
    })
}

/// Proposes warehouses for the tables with these documents: one in each bucket, or several where
/// one would contain a warehouse that exists.
pub fn folders_around(documents: impl IntoIterator<Item = Place>, taken: &[Place]) -> Vec<Place> {
    let is_free = |folder: &Place| !taken.iter().any(|warehouse| warehouse.is_in(folder));
    // For each widest free folder, the nearest one around its tables so far.
    let mut found = BTreeMap::<Place, Place>::new();
    for document in documents {
        // A document usually lies at TABLE/metadata/NAME.
        let around = std::iter::successors(Some(document), Place::parent).skip(3);
        let around: Vec<_> = around.take_while(is_free).collect();
        let Some(widest) = around.last() else { continue };
        let covers = |one: &&Place| found.get(widest).is_none_or(|known| known.is_in(one));
        found.insert(widest.clone(), around.iter().find(covers).unwrap_or(widest).clone());
    }
    found.into_values().collect()
}

/// Gives a folder to a table, unless it overlaps with one that is taken.
fn admit(
    taken: &mut BTreeMap<Place, String>,
    name: &str,
    document: Place,
    folder: Place,
) -> Decision {
    let around = folder.ancestors().find_map(|outer| taken.get(outer));
    let from = taken.range::<Place, _>(&folder..);
    let mut near = from.take_while(|(other, _)| other.as_str().starts_with(folder.as_str()));
    let inside = near.find(|(other, _)| other.is_in(&folder)).map(|(_, name)| name);
    if let Some(other) = around.or(inside) {
        return Decision::Skip(format!(
            "its location {folder} overlaps with the location of table {other}. Unless that is the \
             same table under another name, copy its rows into a new table"
        ));
    }
    taken.insert(folder, name.to_owned());
    Decision::Take(document)
}
