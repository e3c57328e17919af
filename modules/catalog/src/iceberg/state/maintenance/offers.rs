//! The engines that workers have offered. Without an offer, a merge would wait in vain.
//!
//! Workers send no heartbeat, so the offer of a dead worker stays until newer offers displace it.
//! An ordered merge then fails only after its time of waiting.

use quorate_guest::{ReadStore, Table, WriteStore, versioned};

use super::model::{TALLIES, Work};
use crate::iceberg::state::model::Warehouse;
use crate::shared::keys::tag;

/// The time and the offer of each worker, by the worker's name.
pub const OFFERS: Table<String, (u64, Offer)> = Table::new(tag::OFFERS);
/// The number of offers that are kept.
const OFFERS_MAX: usize = 128;
/// The cure for a catalog without an engine.
pub const INSTALL: &str = "Install Quorate's wheel with its extra [compaction] (Python 3.11 or \
                           later) and restart, or name Trino, StarRocks or a command in \
                           lake_engines_file.";

/// The catalogs for which a worker has an engine. The default has none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Offer {
    /// True if the engine serves catalogs in general.
    pub is_general: bool,
    /// The catalogs for which the opposite holds, in lower case.
    pub exceptions: Vec<String>,
}
versioned!(struct Offer { 1 = { is_general, exceptions } });

/// Replaces the offer of a worker. Writes nothing if the offer is the same.
pub fn save(store: &mut dyn WriteStore, now_us: u64, worker: &String, offer: Offer) {
    if OFFERS.get(store, worker).unwrap_or_default().1 == offer {
        return;
    }
    OFFERS.put(store, worker, &(now_us, offer));
    let all: Vec<_> = OFFERS.iter(store).map(|(name, (time_us, _))| (time_us, name)).collect();
    if let Some((_, oldest)) = all.iter().min().filter(|_| all.len() > OFFERS_MAX) {
        OFFERS.delete(store, oldest);
    }
}

/// Returns the name of a worker that has offered an engine for a catalog.
pub fn worker(store: &dyn ReadStore, warehouse: &Warehouse) -> Option<String> {
    let catalog = warehouse.name.to_lowercase();
    let serves = |offer: &Offer| offer.is_general != offer.exceptions.contains(&catalog);
    OFFERS.iter(store).find(|(_, (_, offer))| serves(offer)).map(|(name, _)| name)
}

/// Returns whether some worker may take the merges of a catalog. Workers before release 0.3.0 make
/// no offer, so an earlier merge counts too, until a worker takes back its offer.
pub fn has_engine(store: &dyn ReadStore, warehouse: &Warehouse) -> bool {
    let tally = TALLIES.get(store, &(warehouse.id, Work::Merge as u8)).unwrap_or_default();
    let is_withdrawn = || OFFERS.iter(store).any(|(_, (_, offer))| offer == Offer::default());
    worker(store, warehouse).is_some() || tally.running > 0 || tally.done > 0 && !is_withdrawn()
}
