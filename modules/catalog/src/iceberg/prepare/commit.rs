//! Commits: changes of existing tables and views, and the end of staged creations.

use quorate_guest::{Evaluation, Reply};

use super::metadata::Metadata;
use super::{Found, Place, Prepared, Scope};
use crate::iceberg::command::{Action, Command, Swap, Target};
use crate::iceberg::delegation::Keys;
use crate::iceberg::metadata::{Commit, Identifier, Table};
use crate::iceberg::model::{Kind, Object};
use crate::iceberg::random::Random;
use crate::iceberg::refusal::{Reason, Refusal};
use crate::iceberg::{answer, keys};

/// The maximum number of tables in a transaction. The host reads and writes at most 256 documents
/// for a request.
const TABLES_MAX: usize = 128;

/// The result of one commit.
enum Step {
    /// The document must be read first.
    Read(String),
    /// The pointer changes to this document.
    Swap(Box<Swap>, Vec<u8>),
    /// The commit changes nothing.
    Unchanged(Box<Object>),
    /// The commit was applied before. A client without an `Idempotency-Key`, or a proxy, sends it
    /// again if the answer was lost. After a 409 the client would delete files that the table
    /// needs.
    Repeated(Box<Object>),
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
        (warehouse, levels, name): (&str, &[String], &str),
        commit: &Commit<'_>,
    ) -> Result<Prepared, Refusal> {
        let step = self.step(kind, (warehouse, levels, name), commit, &mut self.random())?;
        Ok(match step {
            Step::Read(location) => Prepared::Read(vec![location]),
            Step::Unchanged(object) | Step::Repeated(object) => Prepared::Unchanged(object),
            Step::Swap(swap, document) => {
                let documents = vec![(swap.metadata.location.clone(), document)];
                Prepared::Write(documents, Action::Commit(swap))
            }
        })
    }

    /// Prepares commits to several tables, all or none. Returns `None` if they change nothing.
    ///
    /// # Errors
    /// As [`commit`](Self::commit).
    pub fn transaction(
        &self,
        warehouse: &str,
        commits: &[(Identifier, Commit<'_>)],
    ) -> Result<Option<Prepared>, Refusal> {
        if commits.len() > TABLES_MAX {
            let message = format!("A transaction can change at most {TABLES_MAX} tables");
            return Err(Refusal::new(Reason::TooLarge, message));
        }
        let mut random = self.random();
        let (mut missing, mut swaps, mut documents) = (Vec::new(), Vec::new(), Vec::new());
        let (mut unchanged, mut refusal) = (Vec::new(), None);
        for (table, commit) in commits {
            let table = (warehouse, &table.namespace[..], table.name.as_str());
            match self.step(Kind::Table, table, commit, &mut random) {
                Ok(Step::Read(location)) => missing.push(location),
                Ok(Step::Unchanged(object)) => unchanged.push((object.id, object.version)),
                // All tables of a transaction change together, so the others were changed too.
                Ok(Step::Repeated(_)) => return Ok(None),
                Ok(Step::Swap(swap, document)) => {
                    documents.push((swap.metadata.location.clone(), document));
                    swaps.push(*swap);
                }
                Err(why) => refusal = refusal.or(Some(why)),
            }
        }
        Ok(match (missing.is_empty(), refusal) {
            (false, _) => Some(Prepared::Read(missing)),
            (true, Some(refusal)) => return Err(refusal),
            (true, None) if swaps.is_empty() => None,
            (true, None) => {
                Some(Prepared::Write(documents, Action::Transaction { swaps, unchanged }))
            }
        })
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
        let location = &object.metadata.location;
        let document = match self.metadata(&object.metadata)? {
            Found::Content(document) => document,
            Found::Missing => return Ok(Evaluation::Read(vec![location.clone()])),
        };
        let table = Table::parse(document).map_err(|why| damaged(object, &why.into()))?;
        let metadata = String::from_utf8(table.without_history().to_json()?).unwrap_or_default();
        let etag = answer::etag(object, true);
        let answer = answer::shown(Some(location), &metadata, Some(etag), keys);
        Ok(Evaluation::Reply(Reply::http(answer)))
    }

    fn step(
        &self,
        kind: Kind,
        (warehouse, levels, name): (&str, &[String], &str),
        commit: &Commit<'_>,
        random: &mut Random,
    ) -> Result<Step, Refusal> {
        if kind == Kind::Table && commit.creates() {
            return self.end_staging(&self.place(warehouse, levels)?, name, commit, random);
        }
        let object = self.object(kind, warehouse, levels, name)?;
        let document = match self.metadata(&object.metadata)? {
            Found::Content(document) => document,
            Found::Missing => return Ok(Step::Read(object.metadata.location)),
        };
        let old = Metadata::parse(kind, document).map_err(|why| damaged(&object, &why))?;
        let now_ms = self.now_ms();
        let new = match &old {
            Metadata::Table(table) => {
                let changed = commit.change(table, &object.metadata.location, now_ms);
                if changed.is_err() && commit.was_applied(table) {
                    return Ok(Step::Repeated(Box::new(object)));
                }
                changed?.map(Metadata::Table)
            }
            Metadata::View(view) => commit.change_view(view, now_ms)?.map(Metadata::View),
        };
        let Some(new) = new else { return Ok(Step::Unchanged(Box::new(object))) };
        let (id, version) = (object.id, object.version);
        let target = Target::Existing { id, version };
        let warehouse = self.warehouse(warehouse)?;
        let (swap, document) = new.swap(&warehouse, target, version + 1, Some(&old), random)?;
        Ok(Step::Swap(Box::new(swap), document))
    }

    /// Creates a table from the updates of a commit.
    fn end_staging(
        &self,
        place: &Place,
        name: &str,
        commit: &Commit<'_>,
        random: &mut Random,
    ) -> Result<Step, Refusal> {
        self.check_creation(Kind::Table, place)?;
        let existing = keys::object(self.store, place.namespace.id, name);
        if let Some(object) = existing.filter(|object| commit.assigns(&object.uuid)) {
            return Ok(Step::Repeated(Box::new(object)));
        }
        self.check_free(place, name)?;
        let location = self.new_location(place, None, name, random)?;
        let table = commit.create(&location, &random.uuid(), self.now_ms())?;
        let (kind, namespace) = (Kind::Table, place.namespace.id);
        let target = Target::New { kind, namespace, name: name.to_owned(), version: 0 };
        let (swap, document) =
            Metadata::Table(table).swap(&place.warehouse, target, 0, None, random)?;
        Ok(Step::Swap(Box::new(swap), document))
    }

    /// Fails if a table or view has this name.
    pub(super) fn check_free(&self, place: &Place, name: &str) -> Result<(), Refusal> {
        match keys::entry(self.store, place.namespace.id, name) {
            None => Ok(()),
            Some(entry) => Err(Refusal::taken(Kind::Table, entry.kind, &place.full_name(name))),
        }
    }
}

/// Returns the refusal for a stored document that cannot be read.
fn damaged(object: &Object, why: &Refusal) -> Refusal {
    let message =
        format!("The metadata file is damaged: {}: {}", object.metadata.location, why.message);
    Refusal::new(Reason::Damaged, message)
}
