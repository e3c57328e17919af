//! Prepares a new table or view, for the REST routes and for `CREATE TABLE`: chooses its location,
//! and makes its first metadata file and the *swap* that points the catalog at the file.
//!
//! A *staged* table, as for `CREATE TABLE AS`, only gets its location here. The client writes data
//! there, and then creates the table with a commit (`staging.rs`).
//!
//! `Effects` are the facts of the request that `apply` needs, such as who has chosen the location.
//! A *client setting*, such as `s3.endpoint`, is a property that steers the clients which load the
//! table.

use super::evidence::Cause;
use super::metadata::{Before, Metadata, NextDocument};
use super::rows::RowChange;
use super::{Documents, Place, Prepared, Scope, in_warehouse};
use crate::format::folders::{self, Spelling};
use crate::format::metadata::{Effects, NewTable, NewView, Origin, Table};
use crate::format::names::check_name;
use crate::format::random::Random;
use crate::format::refusal::Refusal;
use crate::state::client_settings;
use crate::state::command::{Action, Swap, Target};
use crate::state::given::{given, with_given};
use crate::state::model::Kind;
use crate::state::owners::databases;

/// The greatest size of a staged table's metadata that travels in the command, in bytes. Longer
/// metadata is written to a file. That file lies beside the table's folder and not in it, because
/// Trino demands that the folder of a new table is empty.
pub(super) const LOGGED_BYTES_MAX: usize = 256 << 10;

impl Scope<'_> {
    /// Prepares a new table. A staged one only gets its folders: the client may write data there,
    /// and creates the table with a commit later.
    ///
    /// # Errors
    /// Fails if the request contradicts itself, or if name or location are invalid.
    pub(crate) fn prepare_table(
        &self,
        place: &Place,
        mut request: NewTable,
    ) -> Result<Prepared, Refusal> {
        // On a branch, drop the locations that point into the main catalog.
        self.keep_to_branch(&place.warehouse, &mut request.location, &mut request.properties);
        let name = request.name.clone();
        let is_staged = request.is_staged;
        let mut random = self.random();
        let effects = with_origin(request.location.as_ref());
        let (table, mut documents) = self.new_table(place, request, &mut random)?;

        // The table has no rows yet, but a condition in its `rule.rows` must fit its columns.
        if let Err(halt) = self.check_rows(&RowChange::creating(place, &table, 1)) {
            return halt.into_step();
        }

        let staged = if is_staged { Some(table.to_json()?) } else { None };
        let next =
            created(self, place, name, &Metadata::Table(table), Cause::Document, &mut random)?;
        let Some(json) = staged else { return Ok(next.commit(effects, documents)) };

        // The metadata of a staged table travels in the command, unless it is too long for that.
        // Only the swap is needed, because a staged table gets no metadata file yet.
        let mut swap = Box::new(next.finish(effects).0);
        let mut metadata = None;
        if json.len() <= LOGGED_BYTES_MAX {
            metadata = String::from_utf8(json).ok();
        } else {
            swap.metadata.location = staged_document(&swap);
            documents.push((swap.metadata.location.clone(), json));
        }
        Ok(Prepared::Write(documents, Action::Stage { swap, metadata }))
    }

    /// Prepares a new view.
    ///
    /// # Errors
    /// As [`prepare_table`](Self::prepare_table).
    pub(crate) fn prepare_view(
        &self,
        place: &Place,
        mut request: NewView<'_>,
    ) -> Result<Prepared, Refusal> {
        self.check_creation(Kind::View, place)?;
        self.keep_to_branch(&place.warehouse, &mut request.location, &mut request.properties);
        let name = request.name.clone();
        let mut random = self.random();
        let effects = with_origin(request.location.as_ref());

        let location = self.new_location(place, request.location.take(), &name, &mut random)?;
        let view = Metadata::View(request.build(&location, &random.uuid(), self.now_ms())?);
        client_settings::check(&place.warehouse, None, view.properties())?;

        let next = created(self, place, name, &view, Cause::Document, &mut random)?;
        Ok(next.commit(effects, Vec::new()))
    }

    /// Returns the first metadata of a table, and the folders that it needs on a disk.
    fn new_table(
        &self,
        place: &Place,
        mut request: NewTable,
        random: &mut Random,
    ) -> Result<(Table<'static>, Documents), Refusal> {
        self.check_creation(Kind::Table, place)?;
        self.check_free(place, &request.name)?;
        let location = self.new_location(place, request.location.take(), &request.name, random)?;

        // Add the catalog's `table-default.*` and `table-override.*` properties.
        request.properties = with_given(given(&place.warehouse), request.properties);
        let mut table = request.build(&location, &random.uuid(), self.now_ms())?;
        client_settings::check(&place.warehouse, None, &table.properties)?;
        // Client settings are normally left out when the metadata file is made. A staged table is
        // returned to the client without such a file, so remove them here.
        client_settings::remove(&place.warehouse, &mut table.properties);
        let folders = folders::empty_folders(&table.location);
        Ok((table, folders))
    }

    /// Returns the location of a new object. A location that the client has `wanted` is kept as the
    /// client wrote it. The exception is a path like `a//b`, which becomes `a/b`, because only some
    /// clients take two slashes for one.
    pub(super) fn new_location(
        &self,
        Place { warehouse, namespace }: &Place,
        wanted: Option<String>,
        name: &str,
        random: &mut Random,
    ) -> Result<String, Refusal> {
        check_name(name)?;
        let Some(location) = wanted else {
            let database = databases::folder(self.store, warehouse, namespace);
            // The *spelling* is how clients write the beginning of the URL, such as `file:/x` for
            // `file:///x`.
            let spelling = databases::spelling(self.store, warehouse, namespace);
            return Ok(spelling.write(&folders::new_folder(&database, name, random)));
        };

        let tidy = Spelling::of(&location).write(&in_warehouse(warehouse, &location)?);
        let path = location.split_once("://").map_or(&*location, |(_, path)| path);
        Ok(if path.trim_end_matches('/').contains("//") { tidy } else { location })
    }
}

/// Returns the location of the metadata of a staged table that is too long for its command.
pub(super) fn staged_document(swap: &Swap) -> String {
    format!("{}.staged-{}.json", swap.metadata.spelling().write(&swap.location), swap.uuid)
}

/// Returns the effects that tell whether the client or the catalog has chosen the location.
fn with_origin(wanted: Option<&String>) -> Effects {
    let origin = if wanted.is_some() { Origin::Chosen } else { Origin::Assigned };
    Effects { origin, ..Effects::default() }
}

/// Returns the first document of a table or view.
pub(super) fn created(
    scope: &Scope<'_>,
    place: &Place,
    name: String,
    metadata: &Metadata<'_>,
    cause: Cause<'_>,
    random: &mut Random,
) -> Result<NextDocument, Refusal> {
    let kind = if matches!(metadata, Metadata::Table(_)) { Kind::Table } else { Kind::View };
    let target = Target::New { kind, namespace: place.namespace.id, name, version: 0 };
    let mut next = metadata.swap(&place.warehouse, target, 0, Before::Nothing, random)?;
    scope.add_rule_facts(&place.warehouse, (None, metadata), cause, &mut next.swap);
    Ok(next)
}
