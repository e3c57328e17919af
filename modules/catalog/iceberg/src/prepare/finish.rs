//! The last stage of a change, which a commit and a table merge share.
//!
//! `apply` can read no files. So all that the earlier stages have found in files, the [`Results`],
//! is attached here to the *swap*: the part of the command that points a table or view at its new
//! metadata file.

use std::collections::BTreeMap;

use super::evidence::Cause;
use super::metadata::{Metadata, NextDocument};
use super::{Documents, Prepared, Scope};
use crate::format::metadata::{Effects, Table};
use crate::format::rows::Findings;
use crate::state::command::{Action, Swap};
use crate::state::model::Warehouse;

/// The results of the earlier stages, which `apply` needs.
#[derive(Default)]
pub(super) struct Results {
    /// The facts on which `apply` decides, such as the privileges that the change needs.
    pub effects: Effects,
    /// The verdicts of the commit rules' checks of rows.
    pub findings: Findings,
    /// By snapshot, the entries of its live delete files, if its manifest list was read.
    pub deletes: BTreeMap<i64, u64>,
    /// The other files that the catalog writes, such as manifest lists.
    pub documents: Documents,
}

/// A complete swap, and the files that must exist before it is logged.
pub(super) struct Finished {
    pub swap: Swap,
    pub documents: Documents,
}

impl From<Finished> for Prepared {
    fn from(Finished { swap, documents }: Finished) -> Self {
        Self::Write(documents, Action::Commit(Box::new(swap)))
    }
}

impl Scope<'_> {
    /// Completes the change of an existing table or view from `old` to `new`.
    pub(super) fn finish(
        &self,
        warehouse: &Warehouse,
        [old, new]: [&Metadata<'_>; 2],
        cause: Cause<'_>,
        mut next: NextDocument,
        mut results: Results,
    ) -> Finished {
        // Commit rules run in `apply` too, so the swap gets what they need to know of both
        // documents.
        self.add_rule_facts(warehouse, (Some(old), new), cause, &mut next.swap);
        if let (Metadata::Table(old), Metadata::Table(new)) = (old, new) {
            results.effects.is_repartitioned = is_repartitioned(old, new);
        }
        results.complete(next)
    }
}

impl Results {
    /// Adds the results to a document that has its facts for rules.
    pub fn complete(self, mut next: NextDocument) -> Finished {
        let Self { effects, findings, deletes, mut documents } = self;
        findings.attach(&mut next.swap.summary);
        let (mut swap, content) = next.finish(effects);
        swap.summary.attach_listed(&deletes);
        documents.push((swap.metadata.location.clone(), content));
        Finished { swap, documents }
    }
}

/// Returns whether writers may use another partition spec from now on.
fn is_repartitioned(old: &Table<'_>, new: &Table<'_>) -> bool {
    let last = |table: &Table<'_>| table.partition_specs.iter().map(|spec| spec.id).max();
    old.default_spec_id != new.default_spec_id || last(old) < last(new)
}
