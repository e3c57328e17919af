//! The table merge for a table or view that a branch has created: makes its first metadata file in
//! the main catalog (the *lake*).
//!
//! The object gets its default location in the lake, but its data files stay where the branch has
//! written them. Its *guards*, the properties that say what may be changed or deleted, become those
//! that the lake would have given it.

use super::{MergeInterruption, MergedTable, TableMerge};
use crate::format::folders::empty_folders;
use crate::format::metadata::properties::{GC, PATHS, is_guard};
use crate::format::metadata::table_merge::kept_guards;
use crate::format::metadata::{Effects, Origin};
use crate::format::random::Random;
use crate::format::rows::Findings;
use crate::prepare::commit::damaged;
use crate::prepare::create::created;
use crate::prepare::evidence::Cause;
use crate::prepare::finish::Results;
use crate::prepare::metadata::Metadata;
use crate::prepare::rows::RowChange;
use crate::prepare::{Place, Scope, given};
use crate::state::keys;
use crate::state::model::{Kind, Object, Properties};
use crate::state::rules::{PREFIX, Switches, is_weaker};

/// The property of a table that Spark has made from the files of another table.
const BORROWS_FILES: &str = "snapshot";

impl Scope<'_> {
    /// Prepares the creation of the fork's table or view in `place`.
    pub(super) fn transplant(
        &self,
        table_merge: &TableMerge<'_>,
        (place, replaced): (&Place, Option<&Object>),
        random: &mut Random,
    ) -> Result<MergedTable, MergeInterruption> {
        let fork = table_merge.fork;
        self.need_documents(&[fork])?;
        let json = self.content(fork)?;
        let mut new = Metadata::parse(fork.kind, &json).map_err(|why| damaged(fork, &why))?;

        let mut merged_table = MergedTable::default();
        let mut findings = Findings::default();
        merged_table.warnings.extend(self.set_guards(
            fork.kind,
            (place, replaced),
            new.properties_mut(),
        ));

        let location = self.new_location(place, None, &fork.name, random)?;
        match &mut new {
            Metadata::View(view) => view.location = location,
            Metadata::Table(table) => {
                // The table's first metadata for the lake, still with the branch's location and
                // properties.
                *table = table.transplanted(table_merge.donor(), self.now_ms())?;

                // The checks come before the new location is set, because the manifests are in the
                // location on the branch.
                let change = RowChange::creating(place, table, 1);
                merged_table.warnings.extend(self.check_files(table_merge, &change)?);
                findings = self.check_rows(&change)?;
                table.location = location;
                // The directories that the table needs on a disk.
                merged_table.documents = empty_folders(&table.location);
            }
        }

        // `Cause::Restore` also stands for a merge: it decides which facts commit rules get.
        let next = created(self, place, fork.name.clone(), &new, Cause::Restore, random)?;
        let effects = Effects { origin: Origin::Assigned, ..Effects::default() };
        let deletes = self.counted_deletes(table_merge, &next);
        let results = Results { effects, findings, deletes, ..Results::default() };
        Ok(merged_table.with(results.complete(next)))
    }

    /// Exchanges the guards of the branch for those that the object would have in the lake. Returns
    /// the warning for stated values that are lost.
    fn set_guards(
        &self,
        kind: Kind,
        (Place { warehouse, namespace }, replaced): (&Place, Option<&Object>),
        properties: &mut Properties,
    ) -> Option<String> {
        // Every table on a branch has `gc.enabled = false`. It stays only if the files are another
        // table's.
        if properties.get(BORROWS_FILES).is_none_or(|value| value != "true") {
            properties.remove(GC);
        }
        let stated = properties.clone();

        // Remove the properties `write.*.path` (`PATHS`), which a table may have if its branch is
        // from release 0.3.0.
        properties.retain(|name, _| !PATHS.contains(&&**name));
        // The catalog's `table-default.*` and `table-override.*` properties.
        let [mut defaults, overrides] =
            if kind == Kind::Table { given(warehouse) } else { Default::default() };

        // A table on a branch must not bring an exception from the lake's rules.
        let switches = Switches::of(self.store, warehouse, Some(namespace.clone()));
        properties.retain(|name, value| {
            !name.starts_with(PREFIX)
                || !is_weaker(name, Some(value), switches.value(&defaults, name))
        });
        defaults.retain(|name, _| !properties.contains_key(name));

        // Replacing a table must not remove its protection.
        let mut inherited =
            replaced.map(|old| keys::definition(self.store, old).properties).unwrap_or_default();
        // Paths, location and encryption describe the files of the replaced table, so the new table
        // does not inherit them.
        inherited.retain(|name, _| {
            !(PATHS.contains(&&**name) || name == "location" || name.starts_with("encryption."))
        });

        let guards = defaults.into_iter().chain(overrides).chain(inherited);
        properties.extend(
            guards.filter(|(name, _)| is_guard(name) && !(name == GC && stated.contains_key(GC))),
        );
        kept_guards(
            stated.keys().filter(|name| properties.get(*name) != stated.get(*name)).map(|it| &**it),
        )
    }
}
