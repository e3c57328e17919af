//! The files that must stay although no table names them, as `quorate.warehouse_holds` lists them.

use std::collections::BTreeMap;

use anyhow::Context;
use quorate_holds::{Columns, Hold};

use crate::Place;
use crate::branches::{self, Incarnations};

/// The holds of all catalogs of a cluster. The default has none, and knows of no branches.
#[derive(Debug, Clone, Default)]
pub struct HoldList {
    pub(crate) is_known: bool,
    /// The holds by the id of their table, view or warehouse.
    pub(crate) owners: BTreeMap<u64, OwnerHolds>,
}

/// The holds of one table, view or warehouse. Times are in microseconds since 1970.
#[derive(Debug, Clone, Default)]
pub(crate) struct OwnerHolds {
    pub name: String,
    /// The folders in which its dead files may go.
    pub folders: Vec<Place>,
    /// The documents that stay with all their files.
    pub documents: Vec<Place>,
    /// The documents with snapshots that the catalog saw go, and the last use of those.
    pub retired: Vec<(Place, i64)>,
    pub writers: Vec<Pending>,
    /// Its location, and the time before which a streaming writer there counts as ended.
    pub pause: Option<(Place, i64)>,
    pub forks: Vec<Fork>,
    /// The folder of a warehouse that was taken over, until somebody has decided.
    pub taken_over: Option<Place>,
    /// The folder of a warehouse that has `incarnations`.
    pub branched: Option<Place>,
    pub incarnations: Incarnations,
}

/// The files that a streaming writer may still commit.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pending {
    /// The times of the oldest and of the youngest one.
    pub from_us: i64,
    pub to_us: i64,
    /// True if time alone ends the hold.
    pub ends: bool,
}

/// The last document of a table that a cluster and the earlier owner of its warehouse share.
#[derive(Debug, Clone)]
pub(crate) struct Fork {
    pub table: String,
    pub uuid: String,
    pub base: Place,
    /// The document with which this cluster has continued it.
    pub first: Option<Place>,
    /// The documents that clients have registered since.
    pub registered: Vec<Place>,
    /// The time of the take-over.
    pub time_us: i64,
}

impl HoldList {
    /// Returns whether the catalog may lack commits of an earlier owner of a warehouse.
    pub fn is_taken_over(&self, warehouse: &Place) -> bool {
        self.owners.values().any(|owner| owner.taken_over.as_ref() == Some(warehouse))
    }

    /// Returns the branches of a warehouse, unless there may be others.
    pub(crate) fn incarnations(&self, warehouse: &Place) -> Option<Incarnations> {
        let is_own = |owner: &&OwnerHolds| owner.branched.as_ref() == Some(warehouse);
        let incarnations =
            self.owners.values().find(is_own).map(|owner| owner.incarnations.clone());
        (self.is_known && !self.is_taken_over(warehouse)).then(|| incarnations.unwrap_or_default())
    }

    /// Adds a hold of the table, view or warehouse with this id and name.
    pub(crate) fn add(&mut self, id: u64, name: String, hold: Hold) -> anyhow::Result<()> {
        let owner = self.owners.entry(id).or_default();
        owner.name = name;
        owner.add(hold).with_context(|| format!("a pin of {}", owner.name))
    }
}

impl OwnerHolds {
    fn add(&mut self, hold: Hold) -> anyhow::Result<()> {
        let (place, us) = (|url: String| Place::parse(&url), |ms: i64| ms.saturating_mul(1000));
        match hold {
            // A property may have any text. No file is listed at what is no place.
            Hold::Folder { url } => self.folders.extend(place(url).ok()),
            Hold::Document { url } => self.documents.push(place(url)?),
            Hold::Retired { document, used_ms } => {
                self.retired.push((place(document)?, us(used_ms)))
            }
            Hold::Writer { pending_ms, is_last, .. } => {
                self.writers.push(Pending {
                    from_us: us(pending_ms),
                    to_us: i64::MAX,
                    ends: !is_last,
                });
            }
            Hold::Pause { location, since_ms } => {
                self.pause = Some((place(location)?, us(since_ms)))
            }
            Hold::TakeOver { warehouse, .. } => self.taken_over = Some(place(warehouse)?),
            Hold::TakeOverBase { base, uuid, first, time_ms } => {
                let (table, uuid, time_us) =
                    (self.name.clone(), uuid.to_ascii_lowercase(), us(time_ms));
                let (base, first) = (place(base)?, first.map(place).transpose()?);
                self.forks.push(Fork { table, uuid, base, first, registered: Vec::new(), time_us });
                // The earlier owner may have known writers that this cluster does not.
                self.writers.push(Pending { from_us: i64::MIN, to_us: time_us, ends: false });
            }
            Hold::Registered { document } => {
                let (fork, document) =
                    (self.forks.last_mut().context("a fork is missing")?, place(document)?);
                fork.registered.push(document.clone());
                self.documents.push(document);
            }
            Hold::Incarnation { root, name, earlier_ms } => {
                self.incarnations_in(&root)?.keep(&name, us(earlier_ms))?
            }
            Hold::EndedIncarnation { root, name, time_ms } => {
                self.incarnations_in(&root)?.end(name, us(time_ms))?
            }
            Hold::Erasure { folder, number, is_dropped, .. } => {
                self.incarnations_in(&folder)?.erase(place(folder)?, number, is_dropped);
            }
            Hold::LaterIncarnations { root, number, earlier_ms } => {
                self.incarnations_in(&root)?.cut_at(number, us(earlier_ms));
            }
        }
        Ok(())
    }

    /// Notes the warehouse of a folder of branches, and returns its incarnations.
    fn incarnations_in(&mut self, folder: &str) -> anyhow::Result<&mut Incarnations> {
        self.branched = Some(branches::warehouse(&Place::parse(folder)?)?);
        Ok(&mut self.incarnations)
    }
}

/// Returns the hold in the texts of its columns.
pub(crate) fn decode(
    kind: String,
    location: String,
    detail: String,
    time_ms: &str,
) -> anyhow::Result<Hold> {
    let time_ms = time_ms.parse().context("the time of a pin")?;
    Hold::decode(Columns { kind, location, detail, time_ms })
}
