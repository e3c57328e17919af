//! The tasks that expire snapshots, compact small files and delete garbage.
//!
//! This file keeps the released paths and types of maintenance for other crates; the catalog itself
//! does not call it. The types that are defined here, such as `model::Step`, are *frozen* in their
//! released form. The catalog works with a *twin* of each, which may grow, and the functions here
//! convert between both (`twin.rs`). All other items are re-exported.

pub use crate::front::maintenance::*;
pub use crate::state::maintenance::*;

/// The rows and commands of maintenance.
pub mod model {
    use quorate_guest::{codec, versioned};

    use super::super::command::Swap;
    pub use crate::state::maintenance::model::*;

    /// A command of maintenance.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub enum Step {
        /// Pauses all maintenance, or resumes it.
        Pause(bool),
        /// Gives a worker the task that has waited longest.
        Claim(Claim),
        /// Extends a lease.
        Renew(Lease),
        /// Ends an attempt.
        Finish(Lease, Report),
        /// Commits a part of an expiry, or all.
        Expire(Lease, Round),
        /// Adds an ordered task.
        Order {
            /// Its number, which must be free. The statement that follows names it.
            number: u64,
            /// The id of the table.
            table: u64,
            /// The kind.
            work: Work,
            /// The wishes.
            order: Order,
            /// The first round of an expiry.
            round: Option<Round>,
        },
    }
    codec!(enum Step {
        0 = Pause(is_paused),
        1 = Claim(claim),
        2 = Renew(lease),
        3 = Finish(lease, report),
        4 = Expire(lease, round),
        5 = Order { number, table, work, order, round },
    });

    /// One commit of an expiry.
    #[derive(Debug, Clone, Default, PartialEq, Eq)]
    pub struct Round {
        /// The commit; `None` if nothing expires.
        pub swap: Option<Box<Swap>>,
        /// True if more can expire at once.
        pub is_partial: bool,
        /// The time at which more can expire.
        pub next_us: Option<u64>,
        /// The number of snapshots that stay only because moments need them.
        pub held: u64,
    }
    versioned!(struct Round { 1 = { swap, is_partial, next_us, held } });
}

/// Decides when a task is due.
pub mod due {
    use quorate_guest::WriteStore;

    use super::super::metadata::Summary;
    use crate::state::Place;
    use crate::state::maintenance::due as product;
    pub use crate::state::maintenance::due::*;
    use crate::state::model::{Object, Properties};

    /// Takes in a commit. `properties` are those that the table or view has then.
    pub fn committed(
        store: &mut dyn WriteStore,
        place: &Place,
        table: (&Object, &Properties),
        summary: &Summary,
    ) {
        product::committed(store, place, table, &summary.own());
    }
}

/// The attempts of workers at tasks.
pub mod leases {
    use quorate_guest::WriteStore;

    use super::model::{Round, Task};
    use crate::state::command::Swap;
    pub use crate::state::maintenance::leases::*;
    use crate::state::maintenance::{leases as product, model};

    /// Takes in a round of an expiry, whose commit was applied. `task` is from before that commit,
    /// which must not make the same expiry due again.
    pub fn expired(store: &mut dyn WriteStore, now_us: u64, task: (u64, Task), round: &Round) {
        let swap = round.swap.as_deref().cloned().map(|swap| {
            let super::super::command::Swap { target, metadata, uuid, location, summary } = swap;
            Box::new(Swap { target, metadata, uuid, location, summary: summary.own() })
        });
        let Round { is_partial, next_us, held, .. } = *round;
        product::expired(store, now_us, task, &model::Round { swap, is_partial, next_us, held });
    }
}

/// The properties that steer maintenance.
pub mod settings {
    use super::super::metadata::Summary;
    use super::super::twin::twin;
    use crate::format::refusal::Refusal;
    use crate::shared::grants::Access;
    use crate::state::maintenance::settings as product;
    pub use crate::state::maintenance::settings::*;
    use crate::state::model::{Object, Warehouse};

    /// Checks the properties that a commit sets. A registered document may have any.
    ///
    /// # Errors
    /// As [`check_database`].
    pub fn check_commit(
        access: &Access<'_>,
        warehouse: &Warehouse,
        object: &Object,
        summary: &Summary,
    ) -> Result<(), Refusal> {
        product::check_commit(access, warehouse, object, &twin(summary)?)
    }

    /// Returns whether a document comes from elsewhere. It switches nothing on.
    pub fn is_registered(summary: &Summary) -> bool {
        product::is_registered(&summary.own())
    }
}

/// The statements of workers.
pub mod statements {
    use quorate_guest::{Evaluation, Failure};
    use quorate_sql::TaskStatement;

    use super::super::command::Command;
    use super::super::twin::evaluation;
    use crate::front::maintenance::statements as product;
    pub use crate::front::maintenance::statements::*;
    use crate::shared::sql::Scope;

    /// Evaluates a statement that names no table.
    ///
    /// # Errors
    /// Fails if the caller lacks a privilege, if a property is invalid, or if a lease is lost.
    pub fn evaluate(
        scope: &Scope<'_>,
        statement: TaskStatement,
    ) -> Result<Evaluation<Command>, Failure> {
        Ok(evaluation(product::evaluate(scope, statement)?)?)
    }
}
