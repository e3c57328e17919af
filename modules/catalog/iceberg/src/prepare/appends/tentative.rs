//! Tentative writes: the host writes the new files of a commit while it reads the files that only
//! checks need. That saves one *trip*, a round of calls to a bucket. The REST routes wrap their
//! commits in [`Scope::tentatively`].
//!
//! A check that lacks a file notes the file, and the commit goes on as if the check had passed.
//! Such an evaluation is *tentative*. The host writes its documents, but its command or refusal is
//! discarded, because the checks have not run. The host then calls again with the files that it has
//! read, and all stages run again.
//!
//! `company.unread` collects the files that the checks lack. It is `None` outside of such an
//! evaluation. A large metadata file (*document*) with an *outline* is *spliced*: the host copies
//! its old byte ranges, so the module need not parse them.

use quorate_guest::{Evaluation, Reply, Then, Writing, parts};

use super::{Appends, Company, Halt};
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::{Scope, holds};
use crate::state::answer;
use crate::state::command::Command;
use crate::state::keys::RECENT;

/// The largest documents that are written tentatively, in bytes: one that is parsed whole, and one
/// that is spliced. A tentative commit makes its document twice, once in each call. For a larger
/// document, that takes longer than the trip that it saves.
const WHOLE_BYTES_MAX: u64 = 1 << 20;
const SPLICED_BYTES_MAX: u64 = 16 << 20;

impl Scope<'_> {
    /// Evaluates the commits of a request with `run`, whose checks may put off their reads.
    pub(crate) fn tentatively(
        &self,
        company: &Company<'_>,
        run: impl FnOnce(&Company<'_>) -> Result<Evaluation<Command>, Refusal>,
    ) -> Result<Evaluation<Command>, Refusal> {
        company.unread.replace(Some([].into()));
        let evaluated = run(company);
        let Some(mut unread) = company.unread.take().filter(|all| !all.is_empty()) else {
            return evaluated;
        };

        match evaluated {
            // The host must *survey* a new folder, that is, list it to see that it is empty, before
            // the folder gets a file. So a commit with a new folder is not written tentatively.
            Ok(Evaluation::Write(Writing { then: Then::Command(command), documents, .. }))
                if holds::new_folders(self.store, &command.action).is_empty() =>
            {
                // Ask the host to read the checks' files while it writes the documents.
                for location in &unread {
                    parts::read_meanwhile(self.store, location);
                }
                // The command is dropped, because its checks have not run.
                let why =
                    Refusal::new(Reason::Busy, "The commit is not checked. Nothing was changed");
                let then = Then::Reply(Reply::http(answer::refused(&why)));
                // Without a command, the host need not claim any warehouse or check its owner.
                let (claims, owned) = Default::default();
                return Ok(Evaluation::Write(Writing { claims, owned, documents, then }));
            }
            Ok(Evaluation::Read(further)) => unread.extend(further),
            _ => {}
        }
        Ok(Evaluation::Read(unread.into_iter().collect()))
    }
}

impl Appends<'_> {
    /// Returns whether the checks put off their reads. They never do in a warehouse on a disk,
    /// where a read costs less than a second call of the module.
    pub(super) fn is_tentative(&self) -> bool {
        if self.warehouse.location.starts_with("file:") || self.company.unread.borrow().is_none() {
            return false;
        }

        // `RECENT` has the size and the outline of the table's present document.
        let recent = RECENT.get(self.scope.store, &self.object.id).unwrap_or_default();
        let bytes_max = if recent.outline.is_some() { SPLICED_BYTES_MAX } else { WHOLE_BYTES_MAX };
        recent.size.is_none_or(|size| size.bytes <= bytes_max)
    }

    /// Goes on after a check that lacks files, if they can be read during the write. Returns
    /// whether the check has all its files.
    pub(super) fn put_off(&self, checked: Result<(), Halt>) -> Result<bool, Halt> {
        match checked {
            Err(Halt::Read(locations)) if self.is_tentative() => {
                let mut unread = self.company.unread.borrow_mut();
                unread.as_mut().expect("the evaluation is tentative").extend(locations);
                Ok(false)
            }
            checked => checked.map(|()| true),
        }
    }
}
