//! The *company* of a commit: the other commits that share its request's limits or its command.
//!
//! These are the commits to the other tables of a transaction, or the requests that wait at this
//! frontend for the same table's *turn* (its advisory lock). A rebase can put waiting appends into
//! the same command. The caller makes a [`Company`] and passes it to `prepare_commit`.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use quorate_guest::documents::DELETIONS_MAX;

use crate::format::metadata::Commit;
use crate::state::appends::Further;

/// A request of the same user to the same table, which waits for its turn.
pub struct Waiting<'a> {
    /// Its position in the queue of the host.
    pub index: usize,
    /// Its commit.
    pub commit: Commit<'a>,
    /// The digest of its commit and user, and its `Idempotency-Key`. The command records both, so
    /// that the catalog recognises a repetition of the request.
    pub further: Further,
}

/// The commits beside one: those of its transaction, and those that wait.
pub struct Company<'a> {
    /// The number of tables in the request, at least 1.
    pub(crate) tables: usize,
    pub(super) waiting: &'a [Waiting<'a>],
    /// True once the request has asked for a turn. It can have only one.
    pub(super) has_turn: Cell<bool>,
    /// The files whose reads the checks have put off, or `None` if they must not do so. Such a file
    /// is read while the host writes the commit's files: see `tentative.rs`.
    pub(super) unread: RefCell<Option<BTreeSet<String>>>,
    /// The number of old documents of each table that the host may delete.
    pub deletions_max: usize,
}

impl<'a> Company<'a> {
    /// Returns the company in a request for a number of tables.
    pub fn of(tables: usize) -> Self {
        let tables = tables.max(1);
        let deletions_max = DELETIONS_MAX / tables;
        Self {
            tables,
            waiting: &[],
            has_turn: Cell::new(false),
            unread: RefCell::default(),
            deletions_max,
        }
    }

    /// Returns the company of a commit to one table whose command may also serve the `waiting`
    /// requests. If that attempt is refused, the caller tries again without those requests, in the
    /// same call of the module. So each attempt gets half of the deletions that one call may ask
    /// for.
    pub fn with(waiting: &'a [Waiting<'a>]) -> Self {
        Self { waiting, deletions_max: DELETIONS_MAX / 2, ..Self::of(1) }
    }
}
