//! The part of the state's check (`check.rs`) for branches.
//!
//! Each branch needs its catalog, and a catalog tag that keeps the point in time at which the
//! branch began. The rows that a branch has changed are its *layer*. A row of a layer has the
//! layer's number and an ordinary key. Its value is the ordinary value, or `None` if the branch has
//! deleted that row.
//!
//! `tag::..` is the first byte of a key, which tells the kind of the row. `audit` reads rows
//! without a panic on damaged data, and checks indexes against their tables. A `Verdict` is `Ok`,
//! or the description of a contradiction.

use quorate_guest::{Codec, Table};

use super::Check;
use crate::shared::check::{Verdict, decoded, decoded_key, ensure};
use crate::shared::keys::OnBranch;
use crate::shared::keys::{Tail, tag};
use crate::state::branches::layer::LAYERS;
use crate::state::branches::{BY_ID, Branch};
use crate::state::keys::{NAMESPACES, OBJECTS, WAREHOUSES, name_key, namespace_key};
use crate::state::model::{Commit, Definition, Entry, Namespace, Object, Warehouse};
use crate::state::moments::{TAGS, Tag};

/// The branches without their index, for look-ups that do not panic on damaged data.
const BRANCHES: Table<(u64, String), Branch> = Table::new(tag::LAKE_BRANCHES);

impl Check<'_> {
    /// Checks a row about branches. `stored` is its key, which begins with `tag`.
    pub(super) fn row_of_branches(&self, tag: u8, stored: &[u8], value: &[u8]) -> Verdict {
        match tag {
            tag::LAKE_BRANCHES => self.branch(&decoded_key(&stored[1..])?, &decoded(value)?),
            tag::BRANCH_IDS => self.audit.index_key(&BY_ID, &BRANCHES, stored),
            // The remaining rows are those of layers.
            _ => {
                // `Tail` is the rest of a key, unchanged: here the ordinary key with its tag.
                let (number, Tail(key)) = decoded_key(&stored[1..])?;
                self.audit.id(number)?;
                // Only some kinds of rows can be changed on a branch.
                let is_possible = OnBranch::of(&key).is_layered();
                ensure(is_possible, || format!("layer {number} has a row that none can have"))?;

                let value: Option<Vec<u8>> = decoded(value)?;
                let Some(value) = value else { return Ok(()) };
                self.row_of_layer(number, &key, &value)
            }
        }
    }

    fn branch(&self, key: &(u64, String), branch: &Branch) -> Verdict {
        let Branch { name, warehouse, .. } = branch;
        ensure(*key == branch.key(), || format!("branch {name} has the key of another"))?;
        // The number of the branch's layer comes from the counter of ids.
        self.audit.id(branch.number)?;

        let lake: Option<Warehouse> = self.audit.read(&WAREHOUSES.stored_key(warehouse))?;
        let has_location = lake.is_some_and(|lake| lake.location == branch.warehouse_location);
        ensure(has_location, || format!("branch {name} lacks its warehouse"))?;

        // The catalog tag has the branch's name, and so the same key. `at` is the point in time.
        let tag: Option<Tag> = self.audit.read(&TAGS.stored_key(key))?;
        let is_held = tag.is_some_and(|tag| tag.at == branch.at);
        ensure(is_held, || format!("no tag pins the point in time of branch {name}"))?;

        self.audit.indexed(&BY_ID, key, branch)
    }

    /// Checks a row that a branch has written. The row may refer to a record that the layer lacks,
    /// because a job removes the layer of a merged or dropped branch in several steps.
    fn row_of_layer(&self, number: u64, key: &[u8], value: &[u8]) -> Verdict {
        let (tag, key) = (key[0], &key[1..]);
        let fits = match tag {
            tag::NAMESPACES => decoded::<Namespace>(value)?.id == decoded_key::<u64>(key)?,
            tag::LAKE_OBJECTS => decoded::<Object>(value)?.id == decoded_key::<u64>(key)?,
            tag::NAMESPACE_NAMES => {
                let (name, record) = (decoded_key(key)?, NAMESPACES.stored_key(&decoded(value)?));
                self.agrees(number, record, |namespace: Namespace| {
                    namespace_key(&namespace) == name
                })?
            }
            tag::LAKE_OBJECT_NAMES => {
                let (name, Entry { id, kind }) = (decoded_key(key)?, decoded(value)?);
                self.agrees(number, OBJECTS.stored_key(&id), |object: Object| {
                    object.kind == kind && name_key(object.namespace, &object.name) == name
                })?
            }
            tag::DEFINITIONS => return decoded::<Definition>(value).map(drop),
            tag::HISTORY => return decoded::<Commit>(value).map(drop),
            _ => true,
        };
        ensure(fits, || format!("a key in layer {number} does not fit its record"))
    }

    /// Returns whether the record under `key` agrees with a name in layer `number`. A record that
    /// the layer has deleted does not. A record that the layer lacks is not checked.
    fn agrees<V: Codec>(
        &self,
        number: u64,
        key: Vec<u8>,
        fits: impl FnOnce(V) -> bool,
    ) -> Result<bool, String> {
        match self.audit.read::<Option<Vec<u8>>>(&LAYERS.stored_key(&(number, Tail(key))))? {
            Some(Some(record)) => decoded(&record).map(fits),
            Some(None) => Ok(false),
            None => Ok(true),
        }
    }
}
