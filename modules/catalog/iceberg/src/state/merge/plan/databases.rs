//! Plans the merge of one database, for `MergeSides::step`.
//!
//! The database is compared by its name in the *base* (where the branch began), the *lake* (the
//! main catalog now) and the *fork* (the branch now). So a database that the branch has dropped and
//! created again stays in the lake, with its grants and rules.
//!
//! Properties are merged one by one. *Guards*, the properties that say what may be changed or
//! deleted or where files go, are not merged: a branch must not weaken the lake's protection.
//!
//! The *levels* of a database are its name and those of its parents. In a `Database`, `now` is the
//! lake's record, and `wanted` has the properties after the merge, or `None` for a drop.

use std::collections::BTreeSet;

use quorate_guest::ReadStore;

use super::MergeSides;
use crate::format::metadata::properties::is_guard;
use crate::format::names::dotted;
use crate::shared::grants::Securable;
use crate::state::keys::{self, NAMESPACE_NAMES, NAMESPACES, OBJECT_NAMES, WAREHOUSES};
use crate::state::model::{Namespace, Properties, Warehouse};
use crate::state::owners::databases::LOCATION;
use crate::state::restore::plan::Database;
use crate::state::restore::plan::parts::RestorePass;
use crate::state::rules::{self, Switches};

impl MergeSides<'_> {
    /// Returns the change of a database and its conflict, if a pass has work for the database.
    pub(super) fn database(
        &self,
        pass: RestorePass,
        id: u64,
    ) -> Option<(Database, Option<String>)> {
        // A dropped database has a record only in the base.
        let side = if pass == RestorePass::Drops { self.base } else { self.fork };
        let own = keys::live_namespace(side, id)?;
        let (warehouse, levels) = (self.branch.warehouse, own.levels.clone());
        let find = |store: &dyn ReadStore| keys::namespace(store, warehouse, &own.levels);
        let now = find(self.lake);
        let on = Securable::database(warehouse, now.as_ref().map_or(id, |now| now.id));
        let mut database = Database { levels, now, wanted: None, on, warnings: Vec::new() };

        if pass == RestorePass::Drops {
            let now = database.now.as_ref()?;
            if find(self.fork).is_some() {
                return None;
            }

            // The drop must not take along what the lake has changed or added since the base.
            let why = "the branch has dropped it, and main has changed it or added to it. Create \
                       it again on the branch";
            let conflict = (*now != own || !self.is_emptied(now)).then(|| why.to_owned());
            database.warnings.extend(rules::lost::with_database(self.lake, now));
            return Some((database, conflict));
        }

        let base = find(self.base).map(|base| base.properties);
        if base.as_ref() == Some(&own.properties) {
            return None;
        }
        let merged =
            self.merge_properties(&mut database, &base.unwrap_or_default(), &own.properties);
        let conflict = self.check_parent_database(&database.levels).and(merged).err();
        let matters = conflict.is_some() || database.differs() || !database.warnings.is_empty();
        matters.then_some((database, conflict))
    }

    /// Fails if the lake has dropped a database of the base, or one around the database.
    pub(super) fn check_parent_database(&self, levels: &[String]) -> Result<(), String> {
        let has =
            |store, levels| keys::namespace_id(store, self.branch.warehouse, levels).is_some();
        for end in 1..=levels.len() {
            let ancestor = &levels[..end];
            if !has(self.lake, ancestor) && has(self.base, ancestor) {
                let name = dotted(ancestor, None);
                return Err(format!("main has dropped database {name}. Create it there again"));
            }
        }
        Ok(())
    }

    /// Returns the lake's rule properties (*switches*) for a database. If the lake lacks the
    /// database, they are those of its nearest ancestor.
    pub(super) fn switches<'w>(&self, warehouse: &'w Warehouse, levels: &[String]) -> Switches<'w> {
        let mut depths = (1..=levels.len()).rev();
        let nearest =
            depths.find_map(|end| keys::namespace(self.lake, warehouse.id, &levels[..end]));
        Switches::of(self.lake, warehouse, nearest)
    }

    /// Returns whether the branch has dropped or moved all that a database has in the lake.
    fn is_emptied(&self, Namespace { id, warehouse, .. }: &Namespace) -> bool {
        let mut objects = OBJECT_NAMES.scan_prefix(self.lake, id);
        let mut nested = NAMESPACE_NAMES.scan_prefix(self.lake, &(*warehouse, *id));
        // `outline` is the branch's change of an object, which leaves if it is dropped or renamed.
        objects.all(|(_, entry)| self.outline(entry.id).is_some_and(|item| item.leaves()))
            && nested.all(|(_, id)| NAMESPACES.contains(self.base, &id))
    }

    /// Sets `wanted` to the lake's properties with the changes of the branch. Fails if both sides
    /// have given a property different new values.
    fn merge_properties(
        &self,
        Database { levels, now, wanted, warnings, .. }: &mut Database,
        base: &Properties,
        fork: &Properties,
    ) -> Result<(), String> {
        let wanted = wanted.insert(now.clone().map(|now| now.properties).unwrap_or_default());
        for name in BTreeSet::from_iter(base.keys().chain(fork.keys())) {
            let (old, new) = (base.get(name), fork.get(name));

            // A location that belongs to the branch means nothing in the lake.
            let is_branch_location =
                name == LOCATION && !new.is_some_and(|url| self.branch.is_of_lake(url));
            if new == old || new == wanted.get(name) || is_branch_location {
                continue;
            }

            // A new database may bring a rule that is at least as strict as the lake's.
            if is_guard(name) && !(now.is_none() && self.tightens(levels, name, new)) {
                warnings.push(format!("property {name} is not merged. Change it in main"));
            } else if wanted.get(name) != old {
                return Err(format!(
                    "main and the branch have changed property {name}. Give it the same value in \
                     both"
                ));
            } else if let Some(new) = new {
                wanted.insert(name.clone(), new.clone());
            } else {
                wanted.remove(name);
            }
        }
        Ok(())
    }

    /// Returns whether a property of a new database is a rule that allows no more than the lake.
    fn tightens(&self, levels: &[String], name: &str, value: Option<&String>) -> bool {
        if !name.starts_with(rules::PREFIX) {
            return false;
        }
        let Some(warehouse) = WAREHOUSES.get(self.lake, &self.branch.warehouse) else {
            return false;
        };

        let switches = self.switches(&warehouse, levels);
        let none = Properties::new();
        !rules::is_weaker(name, value.map(String::as_str), switches.value(&none, name))
    }
}
