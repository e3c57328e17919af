//! Refuses a merge after which no engine could read a table, because the store has lost a manifest
//! list or a manifest of the branch.
//!
//! Benchmarks and scripts commit lists that they never write. Their tables were never readable, so
//! their merges only get a warning.

use super::{Graft, Onto, Stop};
use crate::format::refusal::{Reason, Refusal};
use crate::prepare::appends::{Halt, is_plain};
use crate::prepare::rows::shelf::{Shelf, file_name};
use crate::prepare::{Probe, Scope};
use crate::state::appends::COUNTS;
use crate::state::branches::Branched;

impl Scope<'_> {
    /// Fails if the store lacks one of the `needed` files, which `shelf` has fetched.
    pub(super) fn check_existence<'f>(
        &self,
        graft: &Graft<'_>,
        shelf: &Shelf<'_>,
        needed: impl Iterator<Item = &'f str>,
    ) -> Result<(), Stop> {
        let Some(location) = shelf.find_missing(needed.filter(|it| is_plain(it)))? else {
            return Ok(());
        };
        if !self.has_real_lists(graft, shelf)? {
            return Ok(());
        }
        let message = format!(
            "the table would become unreadable, because the store lacks the branch's file {}. Put \
             the file back from a copy, or repeat the work on a new branch",
            file_name(location)
        );
        Err(Refusal::new(Reason::NoFile, message).into())
    }

    /// Returns whether a list of the table, or of the table that it replaces, has ever been found.
    fn has_real_lists(&self, graft: &Graft<'_>, shelf: &Shelf<'_>) -> Result<bool, Stop> {
        let counts = COUNTS.get(&Branched::new(self.store, graft.branch), &graft.fork.id);
        if shelf.has_any_file() || counts.is_some_and(|counts| counts.last.is_some()) {
            return Ok(true);
        }
        let Onto::New { replaced: Some(source), .. } = graft.onto else { return Ok(false) };
        let probe = Probe { source, snapshot: source.current, was_away: false };
        match probe.next_read(self) {
            Ok(Some(location)) => Err(Halt::Read(vec![location]).into()),
            Ok(None) => Ok(source.current.is_some()),
            Err(why) if why.reason == Reason::NoFile => Ok(false),
            Err(why) => Err(why.into()),
        }
    }
}
