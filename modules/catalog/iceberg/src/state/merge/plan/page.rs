//! Cuts a merge plan into pages for `EXPLAIN MERGE`, which tries each page on a draft.
//!
//! The statement stores nothing, so a page cannot see the results of the pages before it. A page
//! therefore has all steps of its own objects, and also its *ground*: the steps of other pages on
//! which these depend. For example, the ground of a new table is the creation of its database.
//!
//! A *step* is the work for one id in one *pass*, and `step.at` has that pass and id. `Databases`
//! creates databases, `InPlace` changes objects or frees their names, `Arrivals` gives them new
//! names, and `Drops` drops databases. The *lake* is the main catalog, the *fork* the branch, and
//! the *base* the state at which the branch began. A *predecessor* has the wanted name in the lake.

use std::collections::BTreeSet;

use quorate_guest::ReadStore;

use super::{MergePlan, MergeSides, MergeStep, MergeSubject};
use crate::state::branches::{Branch, Branched};
use crate::state::keys;
use crate::state::merge::Review;
use crate::state::restore::plan::parts::{Cursor, RestorePass};

/// Some objects with all their steps.
pub struct MergePlanPage {
    pub plan: MergePlan,
    /// The steps of other pages that create the databases of these objects, and free their names.
    pub ground: Vec<MergeStep>,
}

impl MergePlanPage {
    /// Returns at most `size` objects whose last steps come after a cursor.
    pub fn of(
        store: &dyn ReadStore,
        branch: &Branch,
        review: Option<Review>,
        from: Cursor,
        size: usize,
    ) -> Self {
        let fork = &Branched::new(store, branch);
        let sides = MergeSides { lake: store, base: &fork.past, fork, branch, review };
        let mut plan = sides.part(from, size, MergeStep::is_last);

        // The plan has only the last step of each object so far. `own` collects the earlier steps
        // of the same objects, and `needed` the steps of others.
        let mut own = BTreeSet::new();
        let mut needed = BTreeSet::new();
        for step in &plan.steps {
            let levels = match &step.subject {
                MergeSubject::Database(database) => &database.levels,
                MergeSubject::Object(item) => &item.placed().levels,
            };

            let ancestors = (1..=levels.len()).map(|end| &levels[..end]);
            let ancestors = ancestors
                .filter_map(|ancestor| keys::namespace_id(fork, branch.warehouse, ancestor));
            needed.extend(ancestors.map(|id| (RestorePass::Databases, id)));

            if let Some(item) = step.item()
                && step.at.pass == RestorePass::Arrivals
            {
                // The object must leave its old name first, and its predecessor the new one.
                own.extend(step.at.after.map(|id| (RestorePass::InPlace, id)));
                let holder =
                    item.predecessor.as_ref().map(|at| (RestorePass::InPlace, at.object.id));
                if item.replaces { own.extend(holder) } else { needed.extend(holder) }
            }
        }

        let step = |(pass, id)| sides.step(Cursor { pass, after: Some(id) }, id);
        plan.steps.extend(own.into_iter().filter_map(step));

        // The drops of databases keep their order, from the highest id down.
        plan.steps.sort_by_key(|step| {
            let id = if step.at.pass == RestorePass::Drops { None } else { step.at.after };
            (step.at.pass, id)
        });

        // A step of this page must not run a second time as ground.
        for Cursor { pass, after } in plan.steps.iter().map(|step| step.at) {
            if let Some(id) = after {
                needed.remove(&(pass, id));
            }
        }
        Self { ground: needed.into_iter().filter_map(step).collect(), plan }
    }
}
