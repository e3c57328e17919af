//! Tells which places an engine may use for a table.

use std::collections::BTreeSet;

use percent_encoding::percent_decode_str;
use quorate_wire::Rows;

use crate::reader::Reader;
use crate::statements::cell;
use crate::{Place, branches};

/// A row of `quorate.warehouse_folders`.
pub struct Row {
    pub catalog: String,
    /// The name of the owner, with its catalog.
    pub name: String,
    pub url: String,
    pub is_live_table: bool,
    pub is_location: bool,
    is_database: bool,
    /// True if the folder had files that the user who chose it may have no right to read.
    is_foreign: bool,
}

impl Row {
    pub fn all(mut found: Rows) -> Vec<Self> {
        let mut rows = std::mem::take(&mut found.rows);
        rows.retain(|row| cell(&found, row, "Role").as_deref() != Some(branches::ROLE));
        let rows = rows.into_iter().map(|row| {
            let columns = ["Catalog", "Name", "Type", "State", "Role", "Location", "Sharing"];
            Self::new(columns.map(|column| cell(&found, &row, column).unwrap_or_default()))
        });
        rows.collect()
    }

    pub fn new([catalog, name, kind, state, role, url, sharing]: [String; 7]) -> Self {
        Self {
            catalog,
            name,
            url,
            is_live_table: kind == "TABLE" && state == "LIVE",
            is_location: role == "LOCATION",
            is_database: kind == "DATABASE",
            is_foreign: !["", "OWN", "SHARED"].contains(&&*sharing),
        }
    }
}

/// Returns the folders that the one live table with a name has for itself: they lie in its
/// warehouse, contain no database, and overlap with no folder of another table or view. Dropped
/// tables with the same name do not count, because the catalog has decided who may follow them.
pub fn own(rows: &[Row], name: &str, warehouse: &Place) -> Vec<Place> {
    let place = |row: &Row| Place::parse(&row.url).ok();
    let databases: Vec<_> = rows.iter().filter(|row| row.is_database).filter_map(place).collect();
    // A path around a whole database is no table's own, and so in nobody's way.
    let wide: BTreeSet<_> =
        databases.iter().chain([warehouse]).flat_map(Place::ancestors).collect();
    let is_narrow = |folder: &Place| !wide.contains(folder.as_str());
    let others = rows.iter().filter(|row| row.name != name).filter_map(place);
    let others: Vec<_> = others.filter(is_narrow).collect();
    let is_alone = |folder: &Place| {
        is_narrow(folder) && !others.iter().any(|other| other.is_in(folder) || folder.is_in(other))
    };
    let is_own = |folder: &Place| {
        let decoded = Place::parse(&percent_decode_str(folder.as_str()).decode_utf8_lossy());
        folder.is_in(warehouse) && is_alone(folder) && decoded.ok().is_none_or(|it| is_alone(&it))
    };
    let rows = rows.iter().filter(|row| row.name == name && row.is_live_table && !row.is_foreign);
    rows.filter_map(place).filter(is_own).collect()
}

/// The folders that an engine may use, each as it is written and without symbolic links.
pub struct Bounds(Vec<[Place; 2]>);

impl Bounds {
    /// Takes the own folders of a table, and those that an administrator has opened. Only links
    /// that lead to the warehouse or to an open folder are an administrator's.
    pub async fn new(
        reader: &Reader<'_>,
        (warehouse, own): (&Place, Vec<Place>),
        open: Vec<Place>,
    ) -> anyhow::Result<Self> {
        let (mut folders, root) = (Vec::new(), reader.real_folder(warehouse).await?);
        for folder in own {
            let real = folder.moved(warehouse, &root).expect("own folders lie in the warehouse");
            folders.push([folder, real]);
        }
        for folder in open {
            let real = reader.real_folder(&folder).await?;
            folders.push([folder, real]);
        }
        Ok(Self(folders))
    }

    /// Returns whether a path is within the bounds, however an engine reads its characters.
    pub fn has(&self, path: &str) -> bool {
        let Ok(place) = Place::parse(path) else { return false };
        let decoded = percent_decode_str(path).decode_utf8_lossy();
        // In a bucket, an engine may take `t//x` for another file than `t/x`, which is checked.
        let both = path.split_once(':').zip(place.as_str().split_once(':'));
        (place.is_on_disk() || both.is_some_and(|(written, read)| written.1 == read.1))
            && decoded.split(['/', '\\']).all(|segment| segment != "..")
            && self.0.iter().flatten().any(|folder| place.is_in(folder))
    }

    /// Returns whether a symbolic link leads from a path, which may not exist, out of the bounds.
    pub async fn is_left_by_link(&self, reader: &Reader<'_>, path: &str) -> anyhow::Result<bool> {
        let mut place = Place::parse(path)?;
        let real = reader.real(&place).await?;
        // Finds the part of the path that exists. It may end before the folder begins.
        while let Some(parent) = place.parent()
            && reader.real(&parent).await? == real
        {
            place = parent;
        }
        let is_before =
            |[folder, target]: &[Place; 2]| folder.moved(&place, &real).as_ref() == Some(target);
        Ok(!self.has(real.as_str()) && !self.0.iter().any(is_before))
    }
}
