//! The files that must stay although no table names them, as `quorate.warehouse_holds` lists them.

use std::collections::BTreeMap;

use anyhow::{Context, bail};

use crate::Place;
use crate::branches::{self, Lives};

/// The holds of all catalogs of a cluster. The default stands for a catalog that has no such list.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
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
    /// The folder of a warehouse that has `lives`.
    pub branched: Option<Place>,
    pub lives: Lives,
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
    pub(crate) fn lives(&self, warehouse: &Place) -> Option<Lives> {
        let is_own = |owner: &&OwnerHolds| owner.branched.as_ref() == Some(warehouse);
        let lives = self.owners.values().find(is_own).map(|owner| owner.lives.clone());
        (self.is_known && !self.is_taken_over(warehouse)).then(|| lives.unwrap_or_default())
    }

    /// Adds a row of the relation.
    pub(crate) fn add(&mut self, row: [String; 6]) -> anyhow::Result<()> {
        let [id, kind, name, location, detail, time_ms] = row;
        let owner = self.owners.entry(id.parse().context("the id of a hold")?).or_default();
        let time_us = time_ms.parse::<i64>().context("the time of a hold")?.saturating_mul(1000);
        let place = Place::parse(&location).with_context(|| format!("a hold of {name}"));
        match kind.as_str() {
            // A property may have any text. No file is listed at what is no place.
            "FOLDER" => owner.folders.extend(place.ok()),
            "DOCUMENT" => owner.documents.push(place?),
            "RETIRED" => owner.retired.push((place?, time_us)),
            "WRITER" => {
                owner.writers.push(Pending { from_us: time_us, to_us: i64::MAX, ends: true })
            }
            "LAST-WRITER" => {
                owner.writers.push(Pending { from_us: time_us, to_us: i64::MAX, ends: false })
            }
            "PAUSE" => owner.pause = Some((place?, time_us)),
            "TAKE-OVER" => owner.taken_over = Some(place?),
            "FORK" => {
                let (uuid, first) = detail.split_once(' ').unwrap_or((&detail, ""));
                let first = (!first.is_empty()).then(|| Place::parse(first)).transpose()?;
                let (table, uuid) = (name.clone(), uuid.to_ascii_lowercase());
                owner.forks.push(Fork {
                    table,
                    uuid,
                    base: place?,
                    first,
                    registered: Vec::new(),
                    time_us,
                });
                // The earlier owner may have known writers that this cluster does not.
                owner.writers.push(Pending { from_us: i64::MIN, to_us: time_us, ends: false });
            }
            "REGISTERED" => {
                let (fork, document) =
                    (owner.forks.last_mut().context("a fork is missing")?, place?);
                fork.registered.push(document.clone());
                owner.documents.push(document);
            }
            _ if kind.starts_with("BRANCH") => {
                let place = place?;
                owner.branched = Some(branches::warehouse(&place)?);
                owner.lives.add(&kind, place, &detail, time_us)?;
            }
            other => bail!("the catalog has the unknown hold '{other}'; use a newer program"),
        }
        owner.name = name;
        Ok(())
    }
}
