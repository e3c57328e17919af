//! Plans a merge: lists what a branch has changed, and finds the conflicts. Reads no metadata file.
//!
//! The plan compares three states: the *lake* (the main catalog now), the *fork* (the branch now)
//! and the *base* (the main catalog when the branch began). [`objects`] are matched by their ids,
//! and [`databases`] by their names. The evaluation makes its edits from the plan. `apply` makes
//! the plan of a small merge again, and compares the digests.
//!
//! The changed ids are visited in *passes* ([`RestorePass`]), in the order in which the changes
//! must run. After a *survey*, which changes nothing, databases are created, objects change in
//! place or leave their names, objects arrive at their new names, and databases are dropped. A
//! *step* is the work for one id in one pass. A large merge gets its plan in *parts*, each of which
//! begins at a [`Cursor`].
//!
//! A table is *erased* if `ERASE TABLE` has removed it from all earlier states. A `Review` is the
//! condition of `IF VERSION`. A `Placed` is a record with the *levels* (the nested names) of its
//! database. A *predecessor* has the name now that another object, its *successor*, will take.

use quorate_guest::{Codec, Context, ReadStore};
use quorate_sql::ObjectPrivilege;

pub use self::objects::{ChangedObject, is_only_maintained};
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::digest::digest;
use crate::shared::grants::Access;
use crate::state::access_of;
use crate::state::branches::{self, Branch, Branched, reverted};
use crate::state::merge::Review;
use crate::state::restore::plan::parts::{Cursor, RestorePass};
use crate::state::restore::plan::{Database, Placed};

mod databases;
mod objects;
pub mod page;
pub mod review;

/// The number of ids that one part looks at.
const VISITED_MAX: usize = 2048;

/// The changes of a merge, or a part of them.
pub struct MergePlan {
    pub steps: Vec<MergeStep>,
    /// The beginning of the next part.
    pub next: Cursor,
    /// True if a change has no step, because its table is erased.
    has_lost_change: bool,
}

/// The work for one database, table or view in one pass.
pub struct MergeStep {
    /// The cursor after the step.
    pub at: Cursor,
    pub subject: MergeSubject,
    /// The reason why the subject cannot be merged.
    pub conflict: Option<String>,
}

/// The thing that a step changes.
pub enum MergeSubject {
    Database(Box<Database>),
    Object(Box<ChangedObject>),
}

/// The three states that a merge compares.
struct MergeSides<'a> {
    lake: &'a dyn ReadStore,
    base: &'a dyn ReadStore,
    fork: &'a Branched<'a>,
    branch: &'a Branch,
    /// Adds the conflicts of [`review`].
    review: Option<Review>,
}

impl MergePlan {
    /// Returns all changes, unless they are too many for one call.
    pub fn whole(store: &dyn ReadStore, branch: &Branch, review: Option<Review>) -> Option<Self> {
        // Skip the first pass, `Survey`, in which a large merge only counts and checks its objects.
        let plan = Self::part(store, branch, review, Cursor::default().next_pass(), usize::MAX);
        (plan.next.pass == RestorePass::End).then_some(plan)
    }

    /// Returns at most `size` steps after `from`. A part that begins in the survey ends with it.
    pub fn part(
        store: &dyn ReadStore,
        branch: &Branch,
        review: Option<Review>,
        from: Cursor,
        size: usize,
    ) -> Self {
        let fork = &Branched::new(store, branch);
        let sides = MergeSides { lake: store, base: &fork.past, fork, branch, review };
        sides.part(from, size, |_| true)
    }

    /// Keeps the first `size` steps, which must be at least one.
    pub fn shorten(&mut self, size: usize) {
        if size < self.steps.len() {
            self.steps.truncate(size);
            self.next = self.steps[size - 1].at;
        }
    }

    /// Returns the levels of the innermost database around all changes, if there are changes.
    pub fn reach(&self) -> Option<Vec<String>> {
        let paths = self.steps.iter().flat_map(|step| match &step.subject {
            MergeSubject::Database(database) => vec![&database.levels[..]],
            MergeSubject::Object(item) => {
                item.lake.iter().chain([item.placed()]).map(|at| &at.levels[..]).collect()
            }
        });
        let common = paths.reduce(|common, path| {
            let shared = common.iter().zip(path).take_while(|(left, right)| left == right).count();
            &common[..shared]
        });
        common.map(<[String]>::to_vec)
    }

    /// Returns a digest that changes with each change of the compared objects in the lake.
    pub fn digest(&self) -> [u8; 16] {
        let version = |at: &Option<Placed>| at.as_ref().map(|at| (at.object.id, at.object.version));
        let facts = self.steps.iter().map(|MergeStep { at, subject, conflict }| {
            let state = match subject {
                MergeSubject::Database(database) => database.now.pack(),
                MergeSubject::Object(item) => {
                    (version(&item.lake), version(&item.predecessor)).pack()
                }
            };
            [at.pack(), conflict.is_some().pack(), state].concat()
        });
        digest(&facts.collect::<Vec<_>>().concat())
    }

    /// Removes the steps that the caller may not see. Returns whether there were any.
    ///
    /// For a table that is new on the branch, seeing it is not enough: the caller needs `SELECT`,
    /// because the merge may make the caller the table's owner.
    pub fn hide(&mut self, context: &Context, store: &dyn ReadStore, branch: &Branch) -> bool {
        let fork = Branched::new(store, branch).for_caller(context);
        let (in_lake, on_branch) = (access_of(context, store), access_of(context, &fork));
        let on = |at: &Placed| at.object.securable(branch.warehouse);

        let count = self.steps.len();
        self.steps.retain(|step| match &step.subject {
            MergeSubject::Database(database) => {
                in_lake.sees(database.on) || database.now.is_none() && on_branch.sees(database.on)
            }
            MergeSubject::Object(item) => match item.lake.as_ref().or(item.base.as_ref()) {
                Some(known) => in_lake.sees(on(known)),
                None => {
                    let reads = |at| in_lake.may(ObjectPrivilege::Select, on(at));
                    on_branch.may(ObjectPrivilege::Select, on(item.placed()))
                        || item.predecessor.iter().chain(&item.fork).any(reads)
                }
            },
        });
        self.steps.len() < count
    }

    /// Checks that the caller sees all changes, and that none has a conflict. Afterwards the plan
    /// has only what the caller sees.
    ///
    /// # Errors
    /// Fails with the first conflict.
    pub fn check(&mut self, access: &Access<'_>, branch: &Branch) -> Result<(), Refusal> {
        if self.hide(access.context, access.store, branch) {
            let message = "Access denied; the branch has changed objects on which you have no \
                           privilege, or has new ones that you cannot read. Ask an administrator";
            return Err(Refusal::new(Reason::Denied, message));
        }

        reverted::check(access.store, branch)?;
        for step in &self.steps {
            if let Some(why) = &step.conflict {
                return Err(step.refusal(Reason::Conflict, why));
            }
        }
        if self.has_lost_change {
            let message = "Cannot merge: ERASE TABLE has removed a changed table from the branch, so \
                           main would get only a part of the work. Repeat the work on a new branch";
            return Err(Refusal::new(Reason::Conflict, message));
        }
        Ok(())
    }
}

impl MergeStep {
    /// Returns the table or view.
    pub fn item(&self) -> Option<&ChangedObject> {
        match &self.subject {
            MergeSubject::Database(_) => None,
            MergeSubject::Object(item) => Some(item),
        }
    }

    /// Returns the table or view, if this step commits its document.
    pub fn merge_step(&self) -> Option<&ChangedObject> {
        let pass = |item: &ChangedObject| {
            if item.base.is_some() { RestorePass::InPlace } else { RestorePass::Arrivals }
        };
        // `is_written` says that the branch has a metadata file of its own for the object.
        self.item().filter(|item| item.is_written && self.at.pass == pass(item))
    }

    /// Returns whether this is the last step for its database, table or view. A dropped object that
    /// a new one replaces has no last step: its drop counts as a step of the successor.
    pub fn is_last(&self) -> bool {
        self.item().is_none_or(|item| {
            item.successor.is_none() && (self.at.pass != RestorePass::InPlace || !item.arrives)
        })
    }

    /// Returns the name with the levels of the namespace.
    pub fn name(&self) -> String {
        match &self.subject {
            MergeSubject::Database(database) => dotted(&database.levels, None),
            MergeSubject::Object(item) => item.placed().name(),
        }
    }

    /// Returns the words before the reason in a refusal.
    pub fn heading(&self) -> String {
        let kind = self.item().map_or("database", |item| item.placed().object.kind.name());
        format!("Cannot merge {kind} {}", self.name())
    }

    /// Returns the refusal of the whole merge because of this step.
    pub fn refusal(&self, reason: Reason, why: &str) -> Refusal {
        Refusal::new(reason, format!("{}: {why}", self.heading()))
    }
}

impl MergeSides<'_> {
    /// Returns at most `size` steps after `from` for which `keeps` is true.
    fn part(&self, from: Cursor, size: usize, keeps: fn(&MergeStep) -> bool) -> MergePlan {
        let mut plan = MergePlan { steps: Vec::new(), next: from, has_lost_change: false };
        let mut visits = 0..VISITED_MAX;
        while plan.next.pass != RestorePass::End {
            for id in self.ids(plan.next) {
                // An id without a step costs fuel too, so the visits have a limit of their own.
                if plan.steps.len() == size || visits.next().is_none() {
                    return plan;
                }
                plan.next.after = Some(id);
                plan.has_lost_change |= self.has_lost_change(id);
                plan.steps.extend(self.step(plan.next, id).filter(keeps));
            }
            plan.next = plan.next.next_pass();
            if from.pass == RestorePass::Survey {
                break;
            }
        }
        plan
    }

    /// Returns whether a change of the branch is gone, because `ERASE TABLE` has removed its table
    /// from the base. The rest of the branch would be half of a job.
    ///
    /// A table that the lake no longer has cannot lack the change. But a reviewer may have seen
    /// that change, and an erasure gives the branch no new version.
    fn has_lost_change(&self, id: u64) -> bool {
        self.fork.past.is_erased(id)
            && (self.review.is_some()
                || Placed::live(self.lake, self.branch.warehouse, id).is_some())
    }

    /// Returns the ids that a pass still has to visit.
    fn ids(&self, Cursor { pass, after }: Cursor) -> Box<dyn Iterator<Item = u64> + '_> {
        let from = after.map_or(0, |id| id.saturating_add(1));
        match pass {
            RestorePass::Databases => {
                Box::new(branches::changed_namespaces(self.lake, self.branch, from))
            }
            RestorePass::Drops => {
                // A nested database has a higher id than its parent, and must be dropped first.
                let all = branches::changed_namespaces(self.lake, self.branch, 0);
                let left: Vec<_> = all.take_while(|id| after.is_none_or(|end| *id < end)).collect();
                Box::new(left.into_iter().rev())
            }
            _ => Box::new(branches::changed_objects(self.lake, self.branch, from)),
        }
    }

    fn step(&self, at: Cursor, id: u64) -> Option<MergeStep> {
        let (subject, conflict) = if matches!(at.pass, RestorePass::Databases | RestorePass::Drops)
        {
            let (database, conflict) = self.database(at.pass, id)?;
            (MergeSubject::Database(Box::new(database)), conflict)
        } else {
            let (item, conflict) = self.object(at.pass, id)?;
            (MergeSubject::Object(Box::new(item)), conflict)
        };
        Some(MergeStep { at, subject, conflict })
    }
}
