//! The released interface of `prepare`, which turns a write into new metadata files (*documents*)
//! and a command.
//!
//! Other crates use this file; the catalog itself does not. Its functions call the catalog's own
//! `prepare`, and convert between the catalog's types and the *frozen* ones, which keep their
//! released form (`twin.rs`). All other items are re-exported.

use quorate_guest::{Evaluation, Reply};

use super::command::{Action, Client, Command};
use super::twin::{evaluation, twin};
use crate::format::metadata::{Commit, Identifier, NewTable, NewView};
use crate::format::refusal::Refusal;
use crate::prepare as product;
use crate::prepare::appends::Company;
pub use crate::prepare::*;
use crate::state::delegation::Keys;
use crate::state::model::{Kind, Object};

/// The next step of a request.
pub enum Prepared {
    /// Read these documents and call the same function again.
    Read(Vec<String>),
    /// Write these documents, and log the change that refers to them.
    Write(Vec<(String, Vec<u8>)>, Action),
    /// Nothing changes. The object is as the request wants it.
    Unchanged(Box<Object>),
    /// The request was applied before. The object may have changed since.
    Repeated(Box<Object>),
}

impl Prepared {
    fn frozen(own: product::Prepared) -> Result<Self, Refusal> {
        Ok(match own {
            product::Prepared::Read(locations) => Self::Read(locations),
            product::Prepared::Write(documents, action) => Self::Write(documents, twin(&action)?),
            product::Prepared::Unchanged(object) => Self::Unchanged(object),
            product::Prepared::Repeated(object) => Self::Repeated(object),
        })
    }

    fn own(self) -> Result<product::Prepared, Refusal> {
        Ok(match self {
            Self::Read(locations) => product::Prepared::Read(locations),
            Self::Write(documents, action) => product::Prepared::Write(documents, twin(&action)?),
            Self::Unchanged(object) => product::Prepared::Unchanged(object),
            Self::Repeated(object) => product::Prepared::Repeated(object),
        })
    }
}

impl<'a> Scope<'a> {
    /// Returns a prepared request as an evaluation. Answers with `unchanged` if nothing changes.
    ///
    /// # Errors
    /// As [`log`](Self::log).
    pub fn proceed(
        &self,
        client: Client,
        prepared: Prepared,
        unchanged: impl FnOnce(&Object) -> Reply,
    ) -> Result<Evaluation<Command>, Refusal> {
        evaluation(self.take_step(client, prepared.own()?, unchanged)?)
    }

    /// Returns the evaluation that writes documents and logs a change. The command runs on a draft
    /// first, so that the client learns why it is refused.
    ///
    /// # Errors
    /// Fails if `apply` would refuse the command.
    pub fn log(
        &self,
        client: Client,
        action: Action,
        documents: Vec<(String, Vec<u8>)>,
    ) -> Result<Evaluation<Command>, Refusal> {
        evaluation(self.log_action(client, twin(&action)?, documents)?)
    }
}

impl Scope<'_> {
    /// Prepares a commit to a table or view. A table that the commit creates need not exist.
    ///
    /// # Errors
    /// Fails if the object does not exist, if a requirement does not hold, or if an update is
    /// impossible.
    pub fn commit(
        &self,
        kind: Kind,
        name: (&str, &[String], &str),
        commit: &Commit<'_>,
        company: &Company<'_>,
    ) -> Result<Prepared, Refusal> {
        Prepared::frozen(self.prepare_commit(kind, name, commit, company)?)
    }

    /// Prepares a new table. A staged one only gets its folders: the client may write data there,
    /// and creates the table with a commit later.
    ///
    /// # Errors
    /// Fails if the request contradicts itself, or if name or location are invalid.
    pub fn create_table(&self, place: &Place, request: NewTable) -> Result<Prepared, Refusal> {
        Prepared::frozen(self.prepare_table(place, request)?)
    }

    /// Prepares a new view.
    ///
    /// # Errors
    /// As [`create_table`](Self::create_table).
    pub fn create_view(&self, place: &Place, request: NewView<'_>) -> Result<Prepared, Refusal> {
        Prepared::frozen(self.prepare_view(place, request)?)
    }

    /// Prepares the registration of a document under a name. With `overwrite`, an object of the
    /// same kind that has this name gets the document.
    ///
    /// A document that is compressed, that lacks something, or that is not in the folder of its
    /// table is copied there. So deleting the files of another table does no harm to this one.
    ///
    /// # Errors
    /// Fails if the document does not exist or is invalid, or if it or its table are not in the
    /// warehouse.
    pub fn register(
        &self,
        kind: Kind,
        place: &Place,
        name: String,
        location: &str,
        overwrite: bool,
    ) -> Result<Prepared, Refusal> {
        Prepared::frozen(self.register_as(kind, place, name, location, (overwrite, false))?)
    }

    /// Prepares commits to several tables, all or none. Returns `None` if they change nothing.
    ///
    /// # Errors
    /// As [`commit`](Self::commit).
    pub fn transaction(
        &self,
        warehouse: &str,
        commits: &[(Identifier, Commit<'_>)],
        company: &Company<'_>,
    ) -> Result<Option<Prepared>, Refusal> {
        self.prepare_transaction(warehouse, commits, company)?.map(Prepared::frozen).transpose()
    }

    /// Answers with the metadata of a table without the snapshots to which no branch or tag refers.
    ///
    /// # Errors
    /// Fails if the document is gone or damaged.
    pub fn without_history(
        &self,
        object: &Object,
        keys: Option<&Keys>,
    ) -> Result<Evaluation<Command>, Refusal> {
        evaluation(self.load_without_history(object, keys)?)
    }
}
