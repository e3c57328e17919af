//! Lets the keys of a branch put DuckDB's delete files into the folders of the main catalog.
//!
//! DuckDB writes a delete file beside its data file, under a random name. On a branch, that data
//! file may lie in a folder of the main catalog. A policy of S3 can allow such writes by the form
//! of the name, but cannot tell a new file from an existing one. The branch could thus overwrite
//! any file with such a name, so no file that the main catalog needs may have one. Two steps ensure
//! that:
//!
//! - A commit gives such files [copies](super::deletes) with other names.
//! - A table can still have such files: from before the catalog vended keys, from an import, or
//!   from a commit that was too large to copy. So the keys get the right only after a look at the
//!   delete files of all snapshots in main. In doubt, they do not get it.
//!
//! *Keys* are the storage credentials that the catalog vends to engines. An *upload* is a delete
//! file that a branch puts into a folder of the main catalog. A file is *covered* if its name has
//! DuckDB's form. When an engine loads a table on a branch, `upload_patterns` tells which names its
//! keys may write.

use std::collections::{BTreeMap, BTreeSet};

use crate::format::metadata::Table;
use crate::prepare::Scope;
use crate::prepare::appends::Halt;
use crate::prepare::rows::RowChange;
use crate::prepare::rows::manifest_reader::ManifestReader;
use crate::state::delegation::Ways;
use crate::state::keys::{OBJECTS, OWNERS, WAREHOUSES, live_namespace};
use crate::state::model::Warehouse;
use crate::state::owners::{self, Part};

/// The endings of DuckDB's names, with `?` for any character. The end of the UUID tells them from
/// Spark's names, such as `..-00001-deletes.parquet`.
const ENDINGS: [&str; 2] =
    ["-????-????????????-deletes.parquet", "-????-????????????-deletes.puffin"];
/// The number of manifest lists, and that of delete manifests, that one load looks at.
const INSPECTED_MAX: usize = 2000;

/// Returns whether the branches of a catalog may get keys for uploads.
pub(super) fn are_offered(warehouse: &Warehouse) -> bool {
    Ways::offered(warehouse).keys && warehouse.location.starts_with("s3:")
}

/// Returns whether keys for uploads can overwrite a file with this path.
pub(super) fn covers(path: &str) -> bool {
    ENDINGS.iter().any(|ending| {
        let mut rest = path.chars().rev();
        ending.chars().rev().all(|wanted| rest.next().is_some_and(|c| wanted == '?' || c == wanted))
    })
}

/// Returns the name for the copy of a file, which no keys for uploads can overwrite.
pub(super) fn uncovered(name: &str) -> String {
    let renamed = match name.rsplit_once('.') {
        Some((stem, extension)) if covers(name) => format!("{stem}-copy.{extension}"),
        _ => name.to_owned(),
    };
    assert!(!covers(&renamed), "a copy has no name of DuckDB's");
    renamed
}

impl Scope<'_> {
    /// Returns the patterns of the files that a branch may put into `folders`, which it inherits
    /// from the table with this id. The store of this scope is that of the main catalog.
    ///
    /// # Errors
    /// The documents that the host must read first.
    pub(crate) fn upload_patterns(
        &self,
        id: u64,
        folders: &[String],
    ) -> Result<Vec<String>, Vec<String>> {
        let folders = Vec::from_iter(folders.iter().filter(|url| self.owns_alone(id, url)));
        if folders.is_empty() {
            return Ok(Vec::new());
        }
        match self.lacks_covered_files(id) {
            Ok(true) => {}
            Err(Halt::Read(documents)) => return Err(documents),
            Ok(false) | Err(Halt::Cold | Halt::Refused(_)) => return Ok(Vec::new()),
        }
        let patterns = folders.iter().flat_map(|url| ENDINGS.map(|end| format!("{url}/*{end}")));
        Ok(patterns.collect())
    }

    /// Returns whether a folder has only the files of this table, as far as the catalog knows.
    fn owns_alone(&self, id: u64, url: &str) -> bool {
        // No other table may have an overlapping location, or a `write.*.path` in the folder.
        let is_own = OWNERS
            .get(self.store, &id)
            .is_some_and(|owner| owner.folders.iter().any(|one| one.url == url));
        let locations = owners::overlapping(self.store, Part::Locations, url, "");
        let paths = owners::within(self.store, Part::Paths, url);
        is_own && locations.iter().chain(&paths).all(|other| *other == id)
    }

    /// Returns true if a live table surely has no delete file that uploads could overwrite.
    fn lacks_covered_files(&self, id: u64) -> Result<bool, Halt> {
        let Some(object) = OBJECTS.get(self.store, &id) else { return Ok(false) };
        let namespace = live_namespace(self.store, object.namespace);
        let warehouse = namespace.and_then(|it| WAREHOUSES.get(self.store, &it.warehouse));
        let Some(warehouse) = warehouse.filter(are_offered) else { return Ok(false) };
        let Some(json) = self.metadata(&object.metadata).map_err(Halt::Refused)? else {
            return Err(Halt::Read(vec![object.metadata.location]));
        };
        let Ok(table) = Table::parse(&json) else { return Ok(false) };
        let Some(lists) = lists_with_all_deletes(&table) else { return Ok(false) };

        // Nothing changes. The reader only needs this to learn the table's folders and limits.
        let change = RowChange {
            warehouse: &warehouse,
            namespace: object.namespace,
            object: Some(&object),
            old: None,
            new: &table,
            lists: &[],
            tables: 1,
        };
        let mut reader = ManifestReader::new(self, &change);
        reader.fetch(lists.iter().map(|list| (list, None)))?;
        let mut manifests = BTreeMap::new();
        for list in &lists {
            let new = reader.list(list, |one| !one.is_data() && !manifests.contains_key(&one.path));
            let Ok(new) = new else { return Ok(false) };
            manifests.extend(new.into_iter().map(|one| (one.path.clone(), one)));
            if manifests.len() > INSPECTED_MAX {
                return Ok(false);
            }
        }

        reader.fetch(manifests.values().map(|one| (&one.path, one.bytes)))?;
        for manifest in manifests.values() {
            let mut is_covered = false;
            let read =
                reader.files(manifest, &BTreeSet::new(), |it| is_covered |= covers(&it.path));
            if read.is_err() || is_covered {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// Returns manifest lists that together name the delete files of all snapshots, or `None` if there
/// are too many, or if one is encrypted.
fn lists_with_all_deletes(table: &Table<'_>) -> Option<Vec<String>> {
    let ids = BTreeSet::from_iter(table.snapshots.iter().map(|one| one.id));
    let mut lists = Vec::new();
    for snapshot in &table.snapshots {
        // An append has the same delete files as its parent, so its list can be skipped. But only
        // the writer's summary says that a snapshot is an append, and the summary may be wrong. So
        // the list of the current snapshot is read in any case.
        let facts = snapshot.facts().ok()?;
        let repeats_parent =
            facts.operation() == "append" && facts.parent().is_some_and(|id| ids.contains(&id));
        if !repeats_parent || table.current_snapshot_id == Some(snapshot.id) {
            lists.push(snapshot.list()?);
        }
    }
    (lists.len() <= INSPECTED_MAX).then_some(lists)
}
