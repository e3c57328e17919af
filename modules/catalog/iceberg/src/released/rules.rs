//! The released interface of commit rules: conditions that each change of a table or view must
//! fulfil.
//!
//! Other crates use this file; the catalog itself does not. A *case* is the change that a rule
//! judges. [`Case`] and [`FullCase`] are *frozen* in their released form. The functions here
//! convert them to the catalog's own types, which may grow, and call the catalog's rules.

use quorate_guest::{Context, ReadStore};

use super::metadata::Summary;
use super::twin::twin;
use crate::format::metadata::Summary as OwnSummary;
use crate::format::refusal::Refusal;
pub use crate::front::rules::*;
use crate::state::model::{Definition, Namespace, Object, Warehouse};
use crate::state::rules as product;
pub use crate::state::rules::*;

/// A change after which the table or view exists.
pub struct Case<'a> {
    /// The warehouse.
    pub warehouse: &'a Warehouse,
    /// The namespace in which the object is after the change, with the rules of its parents.
    pub namespace: &'a Namespace,
    /// The object, with the name that it has after the change.
    pub object: &'a Object,
    /// The definition before the change; `None` if the object is new, or is checked as it is.
    pub before: Option<&'a Definition>,
    /// The definition after the change.
    pub after: &'a Definition,
    /// The change of the metadata document; `None` if that stays.
    pub summary: Option<&'a Summary>,
}

/// Any change that is judged. It has at least one side.
pub struct FullCase<'a> {
    /// The state.
    pub store: &'a dyn ReadStore,
    /// The kind of the change.
    pub operation: Operation,
    /// The warehouse.
    pub warehouse: &'a Warehouse,
    /// The table or view, with the snapshots that it has before the change.
    pub object: &'a Object,
    /// The table or view before the change; `None` if it is new, recovered or checked.
    pub before: Option<Side<'a>>,
    /// The same after the change; `None` if it is dropped or erased.
    pub after: Option<Side<'a>>,
    /// The change of the metadata document; `None` if that stays.
    pub summary: Option<&'a Summary>,
    /// True if the new document has another history.
    pub is_replaced: bool,
}

impl<'a> FullCase<'a> {
    /// Returns a case in which the document stays, and which has only the side that the operation
    /// leaves or takes.
    pub fn of(
        store: &'a dyn ReadStore,
        operation: Operation,
        (warehouse, object): (&'a Warehouse, &'a Object),
        side: Side<'a>,
    ) -> Self {
        let ends = matches!(operation, Operation::Drop | Operation::Erase);
        let (before, after) = (ends.then_some(side), (!ends).then_some(side));
        let (summary, is_replaced) = (None, false);
        Self { store, operation, warehouse, object, before, after, summary, is_replaced }
    }

    /// Returns the side whose name the change has.
    pub fn named(&self) -> Side<'a> {
        self.after.or(self.before).expect("a case has a side")
    }

    fn own(&self, summary: Option<&'a OwnSummary>) -> product::FullCase<'a> {
        let Self { store, operation, warehouse, object, before, after, is_replaced, .. } = *self;
        product::FullCase {
            store,
            operation,
            warehouse,
            object,
            before,
            after,
            summary,
            is_replaced,
        }
    }
}

/// Checks a change against the rules that judge a [`Case`]. [`Judge`] asks all rules.
///
/// # Errors
/// Fails if it breaks one that does not only warn. The message names rule and reason.
pub fn check(case: &Case<'_>) -> Result<(), Refusal> {
    let Case { warehouse, namespace, object, before, after, summary } = *case;
    let summary: Option<OwnSummary> = summary.map(twin).transpose()?;
    product::check(&product::Case {
        warehouse,
        namespace,
        object,
        before,
        after,
        summary: summary.as_ref(),
    })
}

impl Judge {
    /// Returns the objections to a change, up to the first that refuses it. `switches` are those of
    /// the place that the object has after it, and `left` those of the place that it leaves.
    pub fn objections(
        &mut self,
        context: &Context,
        case: &FullCase<'_>,
        switches: (&Switches<'_>, Option<&Switches<'_>>),
    ) -> Vec<Objection> {
        self.objections_to(context, &case.own(case.summary.map(Summary::own).as_ref()), switches)
    }
}

impl Objection {
    /// Returns the text of the error or warning.
    pub fn message(&self, case: &FullCase<'_>) -> String {
        self.message_on(&case.own(case.summary.map(Summary::own).as_ref()))
    }
}

/// The statements about commit rules.
pub mod statements {
    use quorate_guest::{Evaluation, Failure};
    use quorate_sql::RuleStatement;

    use super::super::command::Command;
    use super::super::twin::evaluation;
    use crate::front::rules::statements as product;
    pub use crate::front::rules::statements::*;
    use crate::shared::sql::Scope;

    /// Turns a statement into a command or a list.
    ///
    /// # Errors
    /// Fails if it names something that does not exist, or if `apply` would refuse the command.
    pub fn evaluate(
        scope: &Scope<'_>,
        statement: RuleStatement,
    ) -> Result<Evaluation<Command>, Failure> {
        Ok(evaluation(product::evaluate(scope, statement)?)?)
    }
}
