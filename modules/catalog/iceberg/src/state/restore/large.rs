//! The stored progress and the commands of a *large* restore: one that does not fit into one
//! command, and so runs as an atomic publish (`state::publication`). A large merge uses them too.
//!
//! Each command is a [`LargeStep`], which `apply::restore::large` applies. Between the commands,
//! the publication keeps a [`Large`], whose cursor says where the plan goes on.
//!
//! A *publication* is one atomic publish. It first *tries* its changes in batches, apart from the
//! state, then publishes them, and then *settles* each batch by running it on the state. A
//! *position* is the *generation* (epoch) of the cluster and an LSN. A *moment* is a point in time.

use quorate_guest::{Codec, Context, ReadStore, codec, versioned};

use super::footprints::CommandId;
use super::model::{Reach, Restore};
use super::plan::parts::Cursor;
use super::unknown;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::grants::Securable;
use crate::state::model::Warehouse;
use crate::state::publication::{PUBLICATIONS, Publication, PublicationEdit};
use crate::state::records::merge::{Merge, noun};
use crate::state::rules::refusals::Refused;

/// The property of a catalog that limits the objects which one command of a restore changes.
const STEP_SIZE: &str = "restore.step-size";

/// The [`work`](Publication::work) of a large restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Large {
    pub restore: Restore,
    /// The restored catalog or database as the object of privileges.
    pub on: Securable,
    /// The beginning of the next part of the plan.
    pub cursor: Cursor,
    pub tally: RestoreTally,
    /// The position before the restore and the tag that keeps it, once something has changed.
    pub before: Option<(String, Option<String>)>,
}
versioned!(struct Large { 1 = { restore, on, cursor, tally, before } });

/// The findings of some steps.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RestoreTally {
    /// The number of tables and views that may differ, and of those that are prepared.
    pub found: u64,
    pub prepared: u64,
    /// The number of tables, views and databases that change.
    pub changed: u64,
    /// The first warnings, and the number of the others.
    pub warnings: Vec<String>,
    pub left_out: u64,
}
codec!(struct RestoreTally { found, prepared, changed, warnings, left_out });

/// A command of a large restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LargeStep {
    /// The number of the restore.
    pub number: u64,
    pub stage: Stage,
}
codec!(struct LargeStep { number, stage });

/// The work of a command. Never change or reuse the number that `codec!` gives a variant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stage {
    /// Locks the restored database or catalog. `None` continues the restore with this number, which
    /// has begun as a small one.
    Begin(Option<Restore>),
    /// Tries the changes for a part of the plan.
    Prepare { from: Cursor, to: Cursor, edits: Vec<PublicationEdit>, tally: RestoreTally },
    /// Makes all changes visible. The generation of the cluster is needed for the position that the
    /// answer shows, such as `1:4711`.
    Publish { generation: u64 },
    /// Settles a batch.
    Settle,
    /// Gives the restore up, because of a refused step or else on request.
    Cancel(Option<Refusal>),
    /// Locks a database or catalog for a merge.
    BeginMerge { merge: Merge, levels: Vec<String> },
    /// Begins the work of an earlier publication again, whose lock has given way to a writer.
    BeginAgain { after: u64 },
    /// Gives the restore up because a commit rule has refused a step, and keeps that refusal.
    Refuse { why: Refusal, refused: Refused },
    /// Works as `Begin`, for the objects that have changed from the moment up to an LSN.
    BeginUndo { restore: Restore, until: u64 },
    /// Works as `Begin`, for the objects that one merge or restore has changed.
    BeginUndoCommand { restore: Restore, command: CommandId },
}
codec!(enum Stage {
    0 = Begin(restore),
    1 = Prepare { from, to, edits, tally },
    2 = Publish { generation },
    3 = Settle,
    4 = Cancel(refusal),
    5 = BeginMerge { merge, levels },
    6 = BeginAgain { after },
    7 = Refuse { why, refused },
    8 = BeginUndo { restore, until },
    9 = BeginUndoCommand { restore, command },
});

impl Large {
    /// Returns the record in a publication.
    pub fn of(publication: &Publication) -> Self {
        Self::unpack(&publication.work).expect("stored values decode")
    }
}

impl RestoreTally {
    /// Adds the findings of a step.
    pub fn add(&mut self, other: Self) {
        self.found += other.found;
        self.prepared += other.prepared;
        self.changed += other.changed;
        self.warnings.extend(other.warnings);
        self.left_out += other.left_out + super::answer::cut(&mut self.warnings);
    }
}

impl Reach {
    /// Returns the levels of the database, or of that of the table.
    pub(crate) fn levels(&self) -> &[String] {
        let (Self::Table { levels, .. } | Self::Below(levels)) = self;
        levels
    }
}

/// Returns the catalog's `restore.step-size`. A value that is no positive number is ignored: it is
/// taken for a property that the user has set for another purpose.
pub fn step_size(warehouse: &Warehouse) -> Option<usize> {
    let size: u32 = warehouse.properties.get(STEP_SIZE)?.parse().ok()?;
    (size > 0).then_some(size as usize)
}

/// Returns a publication that the caller can resume.
///
/// # Errors
/// Fails if it is another user's, or if the caller lacks a role with which it has begun.
pub fn own(context: &Context, store: &dyn ReadStore, number: u64) -> Result<Publication, Refusal> {
    let found = PUBLICATIONS.get(store, &number).filter(|it| it.caller().id == context.caller.id);
    let publication = found.ok_or_else(|| unknown(number))?;

    // The batches run with the roles with which the work began, so the caller must still have them.
    if publication.caller().roles.iter().all(|role| context.caller.roles.contains(role)) {
        return Ok(publication);
    }

    let noun = noun(store, number);
    let message = format!(
        "Access denied; {noun} {number} has begun with a role that is not active. Activate it \
         with SET ROLE, or run CANCEL {} {number}",
        noun.to_uppercase()
    );
    Err(Refusal::new(Reason::Denied, message))
}
