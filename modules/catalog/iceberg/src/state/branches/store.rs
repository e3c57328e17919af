//! The state as a branch has it: a catalog of its own, with the ids of the main catalog (the
//! *lake*).
//!
//! A request for `lake@dev` runs the ordinary code on the store [`Branched`]. A read first asks the
//! *layer*, which has the rows that the branch has changed. Otherwise the row is *inherited*: it
//! comes from the lake at the *moment* (point in time) at which the branch began, and is adapted so
//! that no engine writes or deletes in the lake's folders. [`OnBranch`] says for each kind of row
//! where it comes from.
//!
//! `self.past.present` is the lake today. The first byte of a key is its *tag*, which names the
//! kind of row. A *document* is a metadata file.

use quorate_guest::{Codec, Context, Page, ReadStore};

use super::Branch;
use super::layer::{self, LAYERS};
use super::rights::Caller;
use crate::format::branches::fence;
use crate::format::metadata::properties::{GC, METADATA_PATH, PATHS};
use crate::format::refusal::Refusal;
use crate::shared::grants::Securable;
use crate::shared::host_of;
use crate::shared::keys::OnBranch;
use crate::shared::keys::tag;
use crate::shared::names::fold;
use crate::state::access_of;
use crate::state::given::{TABLE_OVERRIDE, for_tables};
use crate::state::history::notes::SnapshotNote;
use crate::state::keys::{HISTORY, OBJECTS, WAREHOUSE_NAMES};
use crate::state::model::{Commit, Definition, Object, Recent, Warehouse};
use crate::state::moments::undo::{decoded, id_in};
use crate::state::moments::{Past, newest};
use crate::state::overlay::Overlay;
use crate::state::owners::{Holder, Owner};

/// The store of a branch.
pub struct Branched<'a> {
    /// The lake at the moment of the branch.
    pub past: Past<'a>,
    pub branch: Branch,
    /// The catalog, with the name of the branch and the folder for its new tables.
    pub warehouse: Warehouse,
    pub(super) caller: Option<Caller<'a>>,
}

impl<'a> Branched<'a> {
    /// Returns the store of a branch. Privileges need [`for_caller`](Self::for_caller).
    pub fn new(store: &'a dyn ReadStore, branch: &Branch) -> Self {
        let mut warehouse = branch.lake(store);
        warehouse.name = format!("{}@{}", warehouse.name, branch.name);
        warehouse.location = branch.new_folder();

        // New tables must not write into the lake's paths, and engines must delete no files.
        let properties = &mut warehouse.properties;
        // `PATHS` are properties such as `write.data.path`, and `GC` is `gc.enabled`.
        properties.retain(|key, _| for_tables(key).is_none_or(|name| !PATHS.contains(&name)));
        properties.insert(format!("{TABLE_OVERRIDE}{GC}"), "false".to_owned());

        let past = Past::new(store, branch.warehouse, branch.at.lsn);
        Self { past, branch: branch.clone(), warehouse, caller: None }
    }

    /// Returns the branch that a client names, or `None` if the name is not that of a branch. Fails
    /// if the caller has no privilege in the catalog.
    pub fn open(
        context: &'a Context,
        store: &'a dyn ReadStore,
        name: &str,
    ) -> Result<Option<Self>, Refusal> {
        let Some(branch) = super::named(store, name) else { return Ok(None) };
        let on = Securable::catalog(branch.warehouse);
        access_of(context, store).check_seen(on, &branch.lake(store).name)?;
        Ok(Some(Self::new(store, &branch).for_caller(context)))
    }

    /// Returns the record that a table or view had in the lake at the moment of the branch.
    pub fn origin(&self, id: u64) -> Option<Object> {
        OBJECTS.get(&self.past, &id)
    }

    /// Returns the value of a key, if the branch has written or deleted the key.
    pub(super) fn own(&self, key: &[u8]) -> Option<Option<Vec<u8>>> {
        layer::read(self.past.present, self.branch.number, key)
    }

    /// Returns a row of the lake as the branch has the row, or `None` if the branch lacks it.
    /// [`Past`] gives the rows about snapshots and owners as they are today, so what the lake has
    /// added to a table's history since the branch began is filtered out here.
    fn inherited(&self, key: &[u8], value: Vec<u8>) -> Option<Vec<u8>> {
        let is_early = |commit: Commit| commit.at.lsn <= self.past.lsn;
        match key[0] {
            tag::LAKE_OBJECTS => Some(self.unwritten(decoded(&value), &decoded(&value)).pack()),
            tag::DEFINITIONS => {
                let mut definition: Definition = decoded(&value);
                // Only a view has dialects.
                if definition.dialects.is_empty() {
                    // This removes the paths and switches off the deletion of files by engines.
                    fence(&mut definition.properties);
                } else {
                    definition.properties.remove(METADATA_PATH);
                }
                Some(definition.pack())
            }
            // The lake's later snapshots do not exist on the branch.
            tag::HISTORY => is_early(decoded(&value)).then_some(value),
            tag::SNAPSHOTS => {
                let commit = HISTORY.get(self.past.present, &(id_in(key), decoded(&value)))?;
                is_early(commit).then_some(value)
            }
            tag::SNAPSHOT_NOTES => {
                let mut note: SnapshotNote = decoded(&value);
                note.times.retain(|(lsn, _)| *lsn <= self.past.lsn);
                Some(note.pack())
            }
            // A database has another folder on the branch.
            tag::OWNERS => (decoded::<Owner>(&value).holder != Holder::Database).then_some(value),
            _ => Some(value),
        }
    }

    /// Returns the record of a table or view whose document is still that of the lake.
    fn unwritten(&self, object: Object, origin: &Object) -> Object {
        // `left` lists earlier locations. The lake's location becomes one, as the files are there.
        let left = origin.left.iter().chain([&origin.location]).cloned().collect();
        let metadata = newest(self.past.present, origin).metadata;
        Object { metadata, location: self.branch.fork_folder(origin), left, ..object }
    }

    /// Returns a row of the layer after the later changes of the lake: an erasure, a `REVOKE`, or a
    /// new document of a table that the branch has only renamed.
    fn refreshed(&self, key: &[u8], value: Vec<u8>) -> Option<Vec<u8>> {
        match key[0] {
            // `ERASE TABLE` has removed the table from all earlier moments.
            _ if !self.past.is_shown(key, &value) => None,
            tag::LAKE_OBJECTS if !self.branch.has_written(&decoded(&value)) => {
                Some(self.unwritten(decoded(&value), &self.origin(id_in(key))?).pack())
            }
            tag::GRANTS_OF => self.is_in_force(key).then_some(value),
            _ => Some(value),
        }
    }

    /// Returns a `RECENT` row with the fingerprints of a table's last commits in the previous
    /// incarnation of the branch. A client may repeat such a commit after the merge. The repetition
    /// must be recognised: after a conflict, the client would delete the commit's files, which the
    /// lake now uses.
    fn merged_requests(&self, key: &[u8]) -> Option<Vec<u8>> {
        let requests = layer::requests(self.past.present, self.branch.previous?, id_in(key))?;
        Some(Recent { requests, ..Recent::default() }.pack())
    }

    /// Returns whether a key in the index of catalog names is one of the names of this branch.
    fn is_own_name(&self, key: &[u8]) -> bool {
        let own = &self.warehouse.name;
        // The name as a REST prefix, as the catalog of a SQL session, and as it is. A pinned name
        // also has the id of the branch.
        let forms = |own: String| [super::prefix(&own), own.replace('.', ","), own];
        let mut names = [own.clone(), self.branch.pinned(own)].into_iter().flat_map(forms);
        names.any(|name| WAREHOUSE_NAMES.stored_key(&(fold(&name), name)) == key)
    }
}

impl ReadStore for Branched<'_> {
    fn get(&self, key: &[u8]) -> Option<Vec<u8>> {
        if let Some(grant) = self.grant(key) {
            return Some(grant.pack());
        }

        match (*key.first()?, OnBranch::of(key)) {
            (tag::CURRENT_BRANCH, _) => Some(self.branch.pack()),
            (tag::WAREHOUSE_NAMES, _) => self.is_own_name(key).then(|| self.warehouse.id.pack()),
            (tag::WAREHOUSES, _) if id_in(key) == self.warehouse.id => Some(self.warehouse.pack()),
            (tag::RECENT, _) => self.own(key).unwrap_or_else(|| self.merged_requests(key)),
            (_, OnBranch::Inherited) => match self.own(key) {
                Some(value) => self.refreshed(key, value?),
                None => self.inherited(key, self.past.get(key)?),
            },
            // `Own` rows are only in the layer. `Lake` and `Common` rows are those of today.
            (_, OnBranch::Own) => self.own(key)?,
            (_, OnBranch::Lake | OnBranch::Common) => self.past.present.get(key),
            (_, OnBranch::Absent) => None,
        }
    }

    fn get_many(&self, keys: &[Vec<u8>]) -> Vec<Option<Vec<u8>>> {
        keys.iter().map(|key| self.get(key)).collect()
    }

    fn scan(&self, low: &[u8], high: &[u8], reverse: bool, max_rows: u32) -> Page {
        let (source, lake) = (OnBranch::of(low), self.past.present);
        let stored = &|low: &[u8], high: &[u8], reverse, rows| lake.scan(low, high, reverse, rows);
        let below = &|low: &[u8], high: &[u8], reverse, rows| match source {
            OnBranch::Own => Page::default(),
            _ => mapped(self.past.scan(low, high, reverse, rows), |k, v| self.inherited(k, v)),
        };

        match source {
            OnBranch::Absent => Page::default(),
            OnBranch::Lake | OnBranch::Common => stored(low, high, reverse, max_rows),
            OnBranch::Inherited | OnBranch::Own => {
                let numbers = &[self.branch.number];
                let overlay = Overlay { layers: LAYERS, numbers, stored, below };
                mapped(overlay.scan(low, high, reverse, max_rows), |k, v| self.refreshed(k, v))
            }
        }
    }

    host_of!(past.present);
}

/// Changes the values of a page, and leaves out the rows for which `map` returns `None`.
fn mapped(page: Page, map: impl Fn(&[u8], Vec<u8>) -> Option<Vec<u8>>) -> Page {
    let pairs = page.pairs.into_iter();
    let pairs = pairs.filter_map(|(key, value)| map(&key, value).map(|value| (key, value)));
    Page { pairs: pairs.collect(), next: page.next }
}
