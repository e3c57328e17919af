//! Prepares a transaction of the REST API: commits to several tables, all or none.
//!
//! Each commit is prepared as if it came alone (`commit.rs`). The resulting *swaps*, one for each
//! table that gets a new metadata file, then go into one command.
//!
//! The `Company` tells each commit how many tables share the limits of the request.

use super::appends::Company;
use super::{Prepared, Scope};
use crate::format::metadata::{Commit, Identifier, columns};
use crate::format::refusal::{Reason, Refusal};
use crate::state::command::Action;
use crate::state::model::Kind;

/// The maximum number of tables in a transaction. The host reads and writes at most 256 documents
/// for a request.
const TABLES_MAX: usize = 128;

impl Scope<'_> {
    /// Prepares commits to several tables, all or none. Returns `None` if they change nothing.
    ///
    /// # Errors
    /// As [`prepare_commit`](Self::prepare_commit).
    pub(crate) fn prepare_transaction(
        &self,
        warehouse: &str,
        commits: &[(Identifier, Commit<'_>)],
        company: &Company<'_>,
    ) -> Result<Option<Prepared>, Refusal> {
        if commits.len() > TABLES_MAX {
            let message = format!("A transaction can change at most {TABLES_MAX} tables");
            return Err(Refusal::new(Reason::TooLarge, message));
        }

        let mut random = self.random();
        let (mut missing, mut swaps, mut documents) = (Vec::new(), Vec::new(), Vec::new());
        let (mut unchanged, mut refusal) = (Vec::new(), None);
        // `expires` is true if a commit that is not applied yet removes snapshots. After a success,
        // the client deletes the files of those snapshots, so a success must not be reported
        // falsely.
        let (mut is_repeated, mut expires) = (false, false);

        // The loop goes on after a missing file or a refusal. So one round of reads serves all
        // tables, and a later table can still show that the request is a retry.
        for (table, commit) in commits {
            let table = (warehouse, &table.namespace[..], table.name.as_str());
            let prepared = self.commit_with(Kind::Table, table, commit, &mut random, company);
            let is_done = matches!(prepared, Ok(Prepared::Unchanged(_) | Prepared::Repeated(_)));
            expires |= !is_done && commit.removes_snapshots();
            match prepared {
                Ok(Prepared::Read(locations)) => missing.extend(locations),
                // This commit changes nothing, but the answer reveals whether its requirements
                // hold. So the caller must be allowed to load the table. `apply` checks that the
                // table still has this version.
                Ok(Prepared::Unchanged(object)) => match self.check_load(&object) {
                    Ok(()) => unchanged.push((object.id, object.version)),
                    Err(why) => refusal = refusal.or(Some(why)),
                },
                // This very request was applied to the table before. All tables of a transaction
                // change together, so the whole transaction is done.
                Ok(Prepared::Repeated(object)) if self.is_recent(&object, commit) => {
                    return Ok(None);
                }
                Ok(Prepared::Repeated(_)) => is_repeated = true,
                Ok(Prepared::Write(written, Action::Commit(swap))) => {
                    documents.extend(written);
                    swaps.push(*swap);
                }
                // The commit has lost against another commit, and this command counts the conflict
                // and refuses. That happens only in a transaction of one table.
                Ok(counted @ Prepared::Write(..)) => return Ok(Some(counted)),
                Err(why) => refusal = refusal.or(Some(why)),
            }
        }

        // The command carries the new columns of each table, and has a limit on its size.
        let lists = swaps.iter().filter_map(|swap| swap.summary.columns.as_deref());
        if lists.map(columns::bytes).sum::<usize>() > columns::BYTES_MAX {
            let message = "The tables of the transaction have too many columns; split it";
            return Err(Refusal::new(Reason::TooLarge, message));
        }

        if !missing.is_empty() {
            return Ok(Some(Prepared::Read(missing)));
        }

        // Some table has the snapshots of its commit already, so the request looks like a retry and
        // gets a success. That success would be false if another table still has snapshots to add
        // or to remove.
        if is_repeated {
            let adds = swaps.iter().any(|swap| !swap.summary.added.is_empty());
            if adds || expires {
                let message = "Only some tables of the transaction have its snapshots already";
                return Err(Refusal::new(Reason::Argument, message));
            }
            return Ok(None);
        }
        if let Some(refusal) = refusal {
            return Err(refusal);
        }
        if swaps.is_empty() {
            return Ok(None);
        }
        Ok(Some(Prepared::Write(documents, Action::Transaction { swaps, unchanged })))
    }
}
