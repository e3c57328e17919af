//! The stored records and the commands of maintenance, which expires snapshots, compacts small
//! files and deletes unused files. The golden tests fix the bytes.
//!
//! `state/maintenance.rs` has the behaviour. A *scheduled* task becomes due by a change of the
//! catalog, and an *ordered* one comes from `ALTER TABLE .. EXECUTE`. A *switch* is the property
//! `maintenance`, which turns scheduled tasks on or off. A *moment* is an earlier point in time
//! that the catalog keeps readable. A task is *open* until it has ended.
//!
//! | tag | key | value |
//! |---|---|---|
//! | 46 | `0` | [`Control`] |
//! | 47 | warehouse id, id of a warehouse, namespace, table or view | [`Switch`] |
//! | 48 | [`Slot`] | [`Plan`] |
//! | 49 | number of a task | [`Task`] |
//! | 50 | warehouse id, [`Work`], time, number of a task | index of tag 49 |
//! | 51 | 1 if ordered or else 0, sequence number of the ending | number of an ended task |
//! | 52 | warehouse id, [`Work`] | [`Tally`] |
//! | 58 | warehouse id, number of an open ordered task | index of tag 49 |
//! | 121 | [`Slot`] | the reason why the last scheduled compaction gained nothing |
//!
//! A worker has a *lease* on a task for one attempt. A *clean* is the task that deletes unused
//! files. A `Swap` points a table to a new metadata file.

use quorate_guest::{Index, IndexedTable, Table, codec, versioned};

use super::command::Swap;
use crate::shared::keys::tag;

/// The state of all maintenance, under the key 0.
pub const CONTROL: Table<u8, Control> = Table::new(tag::MAINTENANCE);
/// The switches that need a row besides the property: each `on` that an entitled user has set, and
/// the switch of each purged table. [`Switch`] gives the reasons.
pub const SWITCHES: Table<(u64, u64), Switch> = Table::new(tag::SWITCHES);
/// The plans of scheduled work.
pub const PLANS: Table<Slot, Plan> = Table::new(tag::PLANS);
/// The worker's reason why the last scheduled compaction of a table gained nothing. The row is
/// deleted when a later compaction gains something or gives no reason.
pub(crate) const DECLINED: Table<Slot, String> = Table::new(tag::DECLINED);
/// Open and ended tasks by number.
pub const TASKS: IndexedTable<u64, Task> = IndexedTable::new(tag::TASKS, &[&QUEUE, &ORDERS]);
/// The tasks that workers can claim, by warehouse, kind, and the time from which a worker can claim
/// the task.
pub const QUEUE: Index<u64, Task, (u64, u8, u64)> =
    Index::new(tag::TASK_QUEUE, |_, task| Some((task.warehouse, task.work as u8, task.turn_us()?)));
/// The open tasks that users have ordered, by warehouse. A [`Plan`] names only a scheduled task, so
/// ordered tasks need this index to be found.
pub(crate) const ORDERS: Index<u64, Task, u64> = Index::new(tag::TASK_ORDERS, |_, task| {
    (task.order.is_some() && task.is_open()).then_some(task.warehouse)
});
/// The numbers of the last ended tasks, in the order in which the tasks ended. Ordered tasks have a
/// list of their own, so that scheduled tasks do not push them out.
pub const ENDED: Table<(u8, u64), u64> = Table::new(tag::ENDED_TASKS);
/// The counts of tasks.
pub const TALLIES: Table<(u64, u8), Tally> = Table::new(tag::TALLIES);

/// The due time of a task that waits for a commit.
pub const NEVER: u64 = u64::MAX;

/// The key of a [`Plan`]: the id of a warehouse, the id of a table, and a [`Work`]. For work on the
/// whole catalog, the id of the table is 0.
pub type Slot = (u64, u64, u8);

/// The kind of a task.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Work {
    /// Removes old snapshots from a table.
    #[default]
    Expire = 0,
    /// Deletes the files that nothing needs.
    Clean = 1,
    /// Compacts the small files of a table.
    Merge = 2,
}
codec!(enum Work { 0 = Expire, 1 = Clean, 2 = Merge });

impl Work {
    /// All kinds, in the order of their numbers.
    pub const ALL: [Self; 3] = [Self::Expire, Self::Clean, Self::Merge];

    /// Returns the name in statements and relations.
    pub fn name(self) -> &'static str {
        ["expire", "clean", "merge"][self as usize]
    }
}

/// The state of all maintenance.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Control {
    /// True after `PAUSE MAINTENANCE`.
    pub is_paused: bool,
    /// The highest number of a task.
    pub last_task: u64,
    /// The counts of ended scheduled tasks (`.0`) and ordered tasks (`.1`). Each count is the next
    /// sequence number in its list in [`ENDED`].
    pub ended: (u64, u64),
}
versioned!(struct Control { 1 = { is_paused, last_task, ended } });

/// The switch of a catalog, database, table or view. The row has two uses.
///
/// The property `maintenance` = `on` counts only if this row confirms it. Earlier releases let any
/// user store that property, which had no effect then.
///
/// A table that was dropped with `purge` loses its properties before a clean decides whether to
/// delete its files. So the drop saves the table's switch in this row.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Switch {
    /// The value that is set on the object itself. An object that is not dropped has a row only for
    /// `on`, because `off` counts without a row. For a purged table, `off` is stored too.
    pub own: Option<bool>,
    /// The value that a purged table inherited from the databases around it when it was dropped.
    /// The value is stored because these databases may be dropped too.
    pub around: Option<bool>,
}
versioned!(struct Switch { 1 = { own, around } });

/// The totals of a table's files, from which the catalog estimates the need for a compaction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Load {
    /// The number of data files.
    pub files: u64,
    /// The size of all files.
    pub bytes: u64,
    /// The number of delete files.
    pub deletes: u64,
}
codec!(struct Load { files, bytes, deletes });

/// The facts that one scheduled task leaves for the next of its kind.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Plan {
    /// The number of the open task.
    pub task: Option<u64>,
    /// The time at which the last task ended with success, or 0 if no task has.
    pub done_us: u64,
    /// True if the last expiry had to keep old snapshots because moments need them. When such
    /// moments are given up, a job finds the table by this flag and schedules another expiry.
    pub is_held: bool,
    /// The totals that the last compaction has left. Only the files beyond these totals count
    /// towards the next compaction.
    pub merged: Load,
    /// The number of compactions in a row that gained nothing. Each of them doubles, up to a limit,
    /// the number of small files that the next compaction waits for.
    pub futile: u32,
    /// The table's totals when the running compaction began (`.0`), and how many snapshots the
    /// table had ever got by then (`.1`). Writers may add files during the compaction, so its gain
    /// is computed from the `replace` snapshots that were added after that count.
    pub began: (Load, u64),
}
versioned!(struct Plan { 1 = { task, done_us, is_held, merged, futile, began } });

/// The state of a task.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum State {
    /// No worker has it.
    #[default]
    Waiting,
    /// A worker has a lease, which may have ended.
    Running,
    /// It has ended with success.
    Done,
    /// It has ended without success.
    Failed,
}
codec!(enum State { 0 = Waiting, 1 = Running, 2 = Done, 3 = Failed });

/// The user and the arguments of `ALTER TABLE .. EXECUTE`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Order {
    /// The number of the user.
    pub user: u64,
    /// `older_than`.
    pub before_us: Option<u64>,
    /// `retain_last`.
    pub keep: Option<u32>,
    /// The arguments of a compaction as a JSON object.
    pub arguments: Option<String>,
}
versioned!(struct Order { 1 = { user, before_us, keep, arguments } });

/// The table of a task. The names are stored so that the task can still show them after the table
/// is dropped.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Subject {
    /// The id of the table.
    pub id: u64,
    /// The id of its namespace.
    pub namespace: u64,
    /// The levels of its namespace.
    pub levels: Vec<String>,
    /// Its name.
    pub name: String,
}
codec!(struct Subject { id, namespace, levels, name });

/// A task.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Task {
    /// The id of the warehouse.
    pub warehouse: u64,
    /// The table; `None` for the whole catalog.
    pub table: Option<Subject>,
    /// The kind.
    pub work: Work,
    /// The order of a user; `None` if the task is scheduled.
    pub order: Option<Order>,
    /// The state.
    pub state: State,
    /// The time from which it has something to do, or [`NEVER`].
    pub due_us: u64,
    /// The end of the pause after an attempt without success. No commit shortens it.
    pub rest_us: u64,
    /// The time at which the next task is due, if a change of the catalog has asked for more work
    /// while this task was running.
    pub again_us: Option<u64>,
    /// The number of attempts so far. The count also identifies the lease of the last attempt.
    pub lease: u64,
    /// The length of that lease, and its end.
    pub lease_us: (u64, u64),
    /// The name of the last worker.
    pub worker: String,
    /// The number of failures in a row.
    pub failures: u64,
    /// The beginning of the last attempt.
    pub started_us: Option<u64>,
    /// The end of the last attempt.
    pub ended_us: Option<u64>,
    /// The number of deleted or compacted files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// The number of expired snapshots.
    pub snapshots: u64,
    /// The error of the last attempt, or a remark.
    pub message: String,
}
versioned!(struct Task { 1 = {
    warehouse, table, work, order, state, due_us, rest_us, again_us, lease, lease_us, worker,
    failures, started_us, ended_us, files, bytes, snapshots, message,
} });

impl Task {
    /// Returns whether the task has not ended.
    pub fn is_open(&self) -> bool {
        matches!(self.state, State::Waiting | State::Running)
    }

    /// Returns the key of its plan.
    pub fn slot(&self) -> Slot {
        (self.warehouse, self.table.as_ref().map_or(0, |table| table.id), self.work as u8)
    }

    /// Returns the time from which a worker can get the task. An ordered task that has had no
    /// attempt gets 0, and so comes first. A running task can be taken over when its lease ends. No
    /// worker gets an ordered expiry, because the user's own statement runs it.
    pub fn turn_us(&self) -> Option<u64> {
        let is_ordered = self.order.is_some();
        match self.state {
            State::Done | State::Failed => None,
            _ if is_ordered && self.work == Work::Expire => None,
            State::Running => Some(self.lease_us.1),
            State::Waiting if is_ordered && self.lease == 0 => Some(0),
            State::Waiting => Some(self.due_us),
        }
    }
}

/// The counts of one kind of tasks in a catalog.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    /// The number of running tasks.
    pub running: u64,
    /// The number of the catalog's running clean task. A catalog runs one clean at a time.
    pub cleaning: Option<u64>,
    /// The number of open tasks that keep failing.
    pub failing: u64,
    /// The number of tasks that were done.
    pub done: u64,
    /// The number of failed attempts.
    pub failed: u64,
    /// The number of deleted or compacted files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
}
versioned!(struct Tally { 1 = { running, cleaning, failing, done, failed, files, bytes } });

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
    /// Commits one round of an expiry. A large expiry takes several rounds.
    Expire(Lease, Round),
    /// Adds an ordered task.
    Order {
        /// The number of the new task, which must be free. `ALTER TABLE .. EXECUTE` chooses the
        /// number before this command runs, because it must already tell the host to continue with
        /// `WAIT FOR TASK <number>`.
        number: u64,
        /// The id of the table.
        table: u64,
        /// The kind.
        work: Work,
        /// The user and the arguments.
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

/// The request of a worker for a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// Its name.
    pub worker: String,
    /// The kinds that it can do.
    pub kinds: Vec<Work>,
    /// The length of the lease.
    pub lease_us: u64,
    /// The ids of the warehouses whose tasks it does not want.
    pub skip: Vec<u64>,
}
versioned!(struct Claim { 1 = { worker, kinds, lease_us, skip } });

/// An attempt at a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lease {
    /// The number of the task.
    pub task: u64,
    /// The number of the attempt.
    pub lease: u64,
}
codec!(struct Lease { task, lease });

/// The way in which an attempt ends.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Ending {
    /// The work is done.
    #[default]
    Done,
    /// It has failed.
    Failed,
    /// The attempt has given way to a concurrent writer of the table, or its worker was told to
    /// stop.
    Yielded,
    /// The cluster does not own the warehouse.
    Skipped,
}
codec!(enum Ending { 0 = Done, 1 = Failed, 2 = Yielded, 3 = Skipped });

/// The result of an attempt.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Report {
    /// The way in which it ends.
    pub ending: Ending,
    /// The error, or a remark.
    pub message: String,
    /// The number of deleted or compacted files.
    pub files: u64,
    /// Their size.
    pub bytes: u64,
    /// The time after which more can be done.
    pub again_after_us: Option<u64>,
}
versioned!(struct Report { 1 = { ending, message, files, bytes, again_after_us } });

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

#[cfg(test)]
mod tests;
