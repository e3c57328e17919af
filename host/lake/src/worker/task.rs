//! Tasks and their results, as the statements of workers have them.

use std::time::Duration;

use anyhow::Context;
use quorate_sql::quote_string;
use quorate_wire::{Rows, Value};

use crate::clean::Amount;
use crate::statements::cell;

/// Maximum length of the message of a task in bytes.
const MESSAGE_BYTES_MAX: usize = 1000;

/// The kind of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Removes old snapshots of a table.
    Expire,
    /// Deletes the files that no table needs.
    Clean,
    /// Compacts the small files of a table.
    Merge,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Self; 3] = [Self::Expire, Self::Clean, Self::Merge];

    /// Returns the name in statements.
    pub fn name(self) -> &'static str {
        match self {
            Self::Expire => "expire",
            Self::Clean => "clean",
            Self::Merge => "merge",
        }
    }
}

/// A claimed task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Task {
    /// The number.
    pub id: u64,
    /// The number of the lease.
    pub lease: u64,
    /// The kind.
    pub kind: Kind,
    /// The name of the catalog.
    pub catalog: String,
    /// The URL of the catalog's folder.
    pub warehouse: String,
    /// The levels of the table's namespace.
    pub namespace: Vec<String>,
    /// The name of the table; `None` for the whole catalog.
    pub table: Option<String>,
    /// The arguments, by name.
    pub arguments: serde_json::Map<String, serde_json::Value>,
}

impl Task {
    pub(super) fn parse(rows: &Rows, row: &[Value], kind: Kind) -> anyhow::Result<Self> {
        let get = |name| cell(rows, row, name).with_context(|| format!("a task has no {name}"));
        let mut arguments: serde_json::Map<_, _> =
            serde_json::from_str(get("Arguments").as_deref().unwrap_or("{}"))?;
        if let Some(time_ms) = get("TimeMs").ok().filter(|_| kind == Kind::Clean) {
            arguments.insert("now_ms".to_owned(), time_ms.parse::<i64>()?.into());
        }
        Ok(Self {
            id: get("Task")?.parse()?,
            lease: get("Lease")?.parse()?,
            kind,
            catalog: get("Catalog")?,
            warehouse: get("Warehouse")?,
            namespace: serde_json::from_str(get("Namespace").as_deref().unwrap_or("[]"))?,
            table: get("Table").ok(),
            arguments,
        })
    }
}

/// The way in which a task has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    /// The work is done.
    Done,
    /// It has failed.
    Failed,
    /// It has lost against a writer, or was interrupted. That is no failure.
    Yielded,
    /// The cluster does not own the warehouse.
    Skipped,
}

impl Ending {
    /// Returns the name in statements.
    pub fn name(self) -> &'static str {
        match self {
            Self::Done => "done",
            Self::Failed => "failed",
            Self::Yielded => "yielded",
            Self::Skipped => "skipped",
        }
    }
}

/// The result of a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    /// The way in which it has ended.
    pub ending: Ending,
    /// The reason, or a remark. It is written to the log, so it must contain no secret.
    pub message: String,
    /// The files that were deleted.
    pub amount: Amount,
    /// The time after which the garbage that is left is old enough.
    pub again_after: Option<Duration>,
}

impl Outcome {
    /// Returns a result without numbers.
    pub fn of(ending: Ending, message: impl Into<String>) -> Self {
        Self { ending, message: message.into(), amount: Amount::default(), again_after: None }
    }

    /// Returns the statement that ends a task with a lease.
    pub(super) fn statement(&self, (task, lease): (u64, u64)) -> String {
        let Self { ending, message, amount: Amount { files, bytes }, again_after } = self;
        let message = &message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)];
        let again = again_after.map(|after| format!(", 'again_after' = '{}ms'", after.as_millis()));
        format!(
            "FINISH TASK {task} LEASE {lease} PROPERTIES ('state' = '{}', 'message' = {}, \
             'files' = '{files}', 'bytes' = '{bytes}'{})",
            ending.name(),
            quote_string(&message.replace(char::is_control, " ")),
            again.unwrap_or_default(),
        )
    }
}

/// The numbers of the tasks of one kind in one catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Count {
    /// The name of the catalog.
    pub catalog: String,
    /// The kind of the tasks.
    pub kind: Kind,
    /// Tasks that wait for a worker.
    pub due: u64,
    /// Tasks with a lease, which may have ended.
    pub running: u64,
    /// Tasks that have failed three times in a row, or more.
    pub failing: u64,
    /// All tasks that were done.
    pub done: u64,
    /// All failures.
    pub failed: u64,
    /// The files of all tasks.
    pub amount: Amount,
}

impl Count {
    /// Returns `None` for a kind that this program does not know.
    pub(super) fn parse(rows: &Rows, row: &[Value], now_us: i64) -> Option<Self> {
        // `Due` goes by the time of the log, which stands still in an idle cluster.
        let next_ms = cell(rows, row, "NextMs").and_then(|text| text.parse::<i64>().ok());
        let has_come = next_ms.is_some_and(|next_ms| next_ms <= now_us / 1000);
        let number = |name| cell(rows, row, name).and_then(|text| text.parse().ok()).unwrap_or(0);
        let kind = cell(rows, row, "Kind")?;
        Some(Self {
            catalog: cell(rows, row, "Catalog")?,
            kind: Kind::ALL.into_iter().find(|known| known.name().eq_ignore_ascii_case(&kind))?,
            due: u64::from(has_come).max(number("Due")),
            running: number("Running"),
            failing: number("Failing"),
            done: number("Done"),
            failed: number("Failed"),
            amount: Amount { files: number("Files"), bytes: number("Bytes") },
        })
    }

    pub(super) fn has_work(&self) -> bool {
        self.due > 0 || self.running > 0
    }
}
