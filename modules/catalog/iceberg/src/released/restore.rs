//! The released interface of `RESTORE`, which gives a table, a database or a catalog the content
//! that it had at a point in time (*moment*).
//!
//! Other crates use this file; the catalog itself does not. The types that [`model`] defines are
//! *frozen* in their released form. The catalog works with a *twin* of each, which may grow, and
//! the functions here convert between both (`twin.rs`). All other items are re-exported.

use std::collections::BTreeMap;

use self::model::Rewound;
use crate::state::restore::plan::Plan;
pub use crate::state::restore::{CHANGED_MAX, answer, plan, too_large};

/// The tags that restores create, and the jobs that remove them and the drafts.
pub mod ending {
    pub use crate::apply::restore::run_job;
    pub use crate::state::restore::ending::*;
}

/// The rows and commands of restores.
pub mod model {
    use quorate_guest::{Table, versioned};

    use super::super::command::Swap;
    use crate::shared::keys::tag;
    pub use crate::state::restore::model::*;

    /// The documents that restores have written, by number and object id.
    pub const DRAFTS: Table<(u64, u64), Stored> = Table::new(tag::RESTORE_DRAFTS);

    /// The document with which a table or view gets the content of the moment.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct Rewound {
        /// The id of the object.
        pub id: u64,
        /// The version from which the document was made.
        pub version: u64,
        /// The exchange of the pointer, or `None` if that version has the content.
        pub swap: Option<Swap>,
        /// The differences from the moment that remain.
        pub warnings: Vec<String>,
    }
    versioned!(struct Rewound { 1 = { id, version, swap, warnings } });

    /// A document that waits for the last step.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct Stored {
        /// The time of the step that has written it, in microseconds since 1970.
        pub time_us: u64,
        /// The document.
        pub rewound: Rewound,
    }
    versioned!(struct Stored { 1 = { time_us, rewound } });

    /// One step of a restore.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct Step {
        /// The number of the restore.
        pub number: u64,
        /// The restore, in its first step.
        pub first: Option<Restore>,
        /// The documents that this step has written.
        pub rewound: Vec<Rewound>,
        /// The end of the restore, in its last step.
        pub last: Option<End>,
    }
    versioned!(struct Step { 1 = { number, first, rewound, last } });
}

/// The steps of a restore that fits into one command.
pub mod steps {
    use quorate_guest::{Evaluation, Failure};
    use quorate_sql::RestoreStatement;

    use super::super::command::Command;
    use super::super::twin::{evaluation, twin};
    use super::model::Rewound;
    use crate::front::restore::steps as product;
    pub use crate::front::restore::steps::*;
    use crate::prepare;
    use crate::shared::sql::Scope;
    use crate::state::model::Warehouse;
    use crate::state::restore::plan::Item;

    /// Evaluates `RESTORE`, `EXPLAIN RESTORE` or `RESUME RESTORE`.
    ///
    /// # Errors
    /// Fails if a name or the moment is unknown, or if a part of the restore is impossible.
    pub fn evaluate(
        scope: &Scope<'_>,
        statement: RestoreStatement,
    ) -> Result<Evaluation<Command>, Failure> {
        Ok(evaluation(product::evaluate(scope, statement)?)?)
    }

    /// Returns the draft for an object, unless it is outdated.
    pub fn draft(
        scope: &prepare::Scope<'_>,
        warehouse: &Warehouse,
        number: u64,
        item: &Item,
    ) -> Option<Rewound> {
        twin(&product::draft(scope, warehouse, number, item)?).ok()
    }
}

impl Plan {
    /// Returns the differences from the moment that remain, each with the name of its object.
    pub fn warnings(&self, drafts: &BTreeMap<u64, Rewound>) -> Vec<String> {
        let own = |Rewound { id, version, warnings, .. }: &Rewound| {
            crate::state::restore::model::Rewound {
                id: *id,
                version: *version,
                swap: None,
                warnings: warnings.clone(),
            }
        };
        self.all_warnings(&drafts.iter().map(|(id, draft)| (*id, own(draft))).collect())
    }
}
