//! Turns requests that change tables and views into documents to write and a command.
//!
//! HTTP requests and SQL statements share these functions, which are methods of [`Scope`]. The
//! module does no I/O itself. So a function that lacks a file returns [`Prepared::Read`], and the
//! host reads the file and evaluates the request again.
//!
//! Once a function has returned [`Prepared::Write`], `log_action` tries the command on a draft and
//! checks its size. The host then writes the documents, and appends the command to the log.
//!
//! A *warehouse* is the record of a catalog. *Levels* are the parts of a namespace's name, such as
//! `a` and `b` for `a.b`. An *object* is a table or view.

use std::borrow::Cow;

use quorate_guest::{Codec, Context, Document, Evaluation, ReadStore, Reply, Then, Writing};
use quorate_sql::ObjectPrivilege;

use crate::apply;
use crate::format::folders;
use crate::format::metadata::outline::has_digest;
use crate::format::metadata::plain;
use crate::format::names::dotted;
use crate::format::random::Random;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::draft::Draft;
use crate::shared::grants::{ALL, Access, Securable};
use crate::shared::sql;
use crate::state::access_of;
use crate::state::command::{Action, Client, Command, Target};
use crate::state::keys::{self, NAMESPACES, WAREHOUSES};
use crate::state::model::{Kind, Object, Pointer, Warehouse};

pub(crate) mod appends;
mod branches;
mod commit;
mod create;
mod dates;
mod documents;
mod evidence;
mod expiry;
mod finish;
mod foreign;
pub mod holds;
mod load;
mod meaning;
pub(crate) mod merge;
mod metadata;
mod probe;
mod register;
pub(crate) mod restore;
mod rows;
mod source;
mod staging;
mod stray_deletes;
pub mod table_merge;
mod transaction;
pub(crate) mod unchecked;
mod vectors;

pub use documents::obsolete_documents;
pub use expiry::Expiring;
pub use load::SHOWN_BYTES_MAX;
pub(crate) use probe::Probe;

pub use crate::state::Place;
pub use crate::state::given::{TABLE_DEFAULT, TABLE_OVERRIDE, check_given, given, with_given};

/// The maximum size of a metadata document, in bytes. The old and the new one must fit into the
/// memory of a call.
pub const DOCUMENT_BYTES_MAX: usize = 256 << 20;
/// The maximum size of a command, of its answer, of its events and of each value that it stores, in
/// bytes. The host accepts 1 MiB of each.
const COMMAND_BYTES_MAX: usize = 900_000;
/// The maximum size of a command that also records that the expressions of commit rules have
/// accepted it, in bytes. A larger command goes without that record, because a summary near its own
/// size limit would leave out a snapshot to make room for the record.
const JUDGED_ONCE_BYTES_MAX: usize = COMMAND_BYTES_MAX / 2;

/// A request with the state and the documents that it can read.
pub struct Scope<'a> {
    /// The context of the evaluation.
    pub context: &'a Context,
    /// The state.
    pub store: &'a dyn ReadStore,
    /// The documents that were read for the request so far.
    pub documents: &'a [Document],
}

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

/// Documents to write: locations and contents.
type Documents = Vec<(String, Vec<u8>)>;

impl<'a> Scope<'a> {
    /// Returns the scope of a statement.
    pub fn of(&sql::Scope { context, store, documents, .. }: &sql::Scope<'a>) -> Self {
        Self { context, store, documents }
    }

    /// Returns the clock in milliseconds since 1970.
    fn now_ms(&self) -> i64 {
        i64::try_from(self.context.time_us / 1000).unwrap_or(i64::MAX)
    }

    /// Returns the privileges of the caller.
    pub fn access(&self) -> Access<'a> {
        access_of(self.context, self.store)
    }

    fn random(&self) -> Random {
        Random::new(&self.context.seed())
    }

    /// Returns a warehouse.
    ///
    /// # Errors
    /// Fails if there is none with this name.
    pub fn warehouse(&self, name: &str) -> Result<Warehouse, Refusal> {
        keys::warehouse(self.store, name).ok_or_else(|| Refusal::no_warehouse(name))
    }

    /// Returns a namespace with its warehouse.
    ///
    /// # Errors
    /// Fails if one of them does not exist.
    pub fn place(&self, warehouse: &str, levels: &[String]) -> Result<Place, Refusal> {
        let warehouse = self.warehouse(warehouse)?;
        let namespace = keys::namespace(self.store, warehouse.id, levels);
        let namespace = namespace.ok_or_else(|| Refusal::no_namespace(levels))?;
        Ok(Place { warehouse, namespace })
    }

    /// Returns a table or view. Reads no document.
    ///
    /// # Errors
    /// Fails if warehouse, namespace or object do not exist, if the object is of the other kind, or
    /// if the caller has no privilege on it.
    pub fn object(
        &self,
        kind: Kind,
        warehouse: &str,
        levels: &[String],
        name: &str,
    ) -> Result<Object, Refusal> {
        let id = keys::warehouse_id(self.store, warehouse);
        let id = id.ok_or_else(|| Refusal::no_warehouse(warehouse))?;
        // Clients expect that a table in a missing namespace is a missing table.
        let namespace = keys::namespace_id(self.store, id, levels);
        let object = namespace.and_then(|namespace| keys::object(self.store, namespace, name));
        let object = object.filter(|object| object.kind == kind);
        let Some(object) = object else {
            if self.is_stranger(id) {
                self.access().check_seen(Securable::object(id, ALL, kind, ALL), name)?;
            }
            return Err(Refusal::no_object(kind, levels, name));
        };
        self.access().check_seen(object.securable(id), name)?;
        Ok(object)
    }

    /// Returns whether the caller has no privilege anywhere in a warehouse. Such a caller must not
    /// learn which names exist, and so gets the same refusal for an existing name as for a missing
    /// one.
    pub fn is_stranger(&self, warehouse: u64) -> bool {
        !self.access().sees(Securable::catalog(warehouse))
    }

    /// Returns a namespace with its warehouse, if the caller has the privilege `needed` on the
    /// namespace. If `needed` is `None`, any privilege on the namespace or on an object in it
    /// suffices.
    ///
    /// # Errors
    /// Fails if one of them does not exist, or if the caller lacks the privilege.
    pub fn place_for(
        &self,
        needed: Option<ObjectPrivilege>,
        warehouse: &str,
        levels: &[String],
    ) -> Result<Place, Refusal> {
        let warehouse = self.warehouse(warehouse)?;
        let namespace = keys::namespace(self.store, warehouse.id, levels);
        if namespace.is_some() || self.is_stranger(warehouse.id) {
            let on =
                Securable::database(warehouse.id, namespace.as_ref().map_or(ALL, |one| one.id));
            match needed {
                Some(needed) => self.access().check(needed, on, &dotted(levels, None))?,
                None => self.access().check_seen(on, &dotted(levels, None))?,
            }
        }
        Ok(Place { warehouse, namespace: namespace.ok_or_else(|| Refusal::no_namespace(levels))? })
    }

    /// Checks that the caller may load a table or view.
    pub(super) fn check_load(&self, object: &Object) -> Result<(), Refusal> {
        let warehouse =
            NAMESPACES.get(self.store, &object.namespace).map_or(ALL, |one| one.warehouse);
        let on = object.securable(warehouse);
        Ok(self.access().check(ObjectPrivilege::Select, on, &object.name)?)
    }

    /// Checks that the caller may create an object in a namespace, before any work is done for it.
    fn check_creation(&self, kind: Kind, place: &Place) -> Result<(), Refusal> {
        let on = Securable::database(place.warehouse.id, place.namespace.id);
        Ok(self.access().check(kind.creation(), on, &dotted(&place.namespace.levels, None))?)
    }

    /// Returns the metadata document of an object as JSON, if the host has read it already.
    ///
    /// # Errors
    /// Fails if the document is gone, or is not the one that the catalog has written.
    pub(super) fn metadata(
        &self,
        Pointer { location, digest: wanted }: &Pointer,
    ) -> Result<Option<Cow<'a, [u8]>>, Refusal> {
        let read = self.documents.iter().find(|document| document.location == *location);
        let Some(document) = read else { return Ok(None) };
        let Some(content) = self.bytes_of(document) else { return Err(no_file(location)) };
        if !has_digest(&content, wanted) {
            let message = format!("The metadata file was changed by another program: {location}");
            return Err(Refusal::new(Reason::Damaged, message));
        }
        if let Cow::Owned(json) = plain(&content, DOCUMENT_BYTES_MAX)? {
            return Ok(Some(Cow::Owned(json)));
        }
        Ok(Some(content))
    }

    /// Returns a prepared request as an evaluation. Answers with `unchanged` if nothing changes.
    ///
    /// # Errors
    /// As [`log_action`](Self::log_action).
    pub(crate) fn take_step(
        &self,
        client: Client,
        prepared: Prepared,
        unchanged: impl FnOnce(&Object) -> Reply,
    ) -> Result<Evaluation<Command>, Refusal> {
        match prepared {
            Prepared::Read(locations) => Ok(Evaluation::Read(locations)),
            // The HTTP answer contains the object's metadata. So the caller needs the privilege to
            // load the object, or else a commit that changes nothing could replace a load.
            Prepared::Unchanged(object) if client != Client::Sql => {
                self.check_load(&object)?;
                Ok(Evaluation::Reply(unchanged(&object)))
            }
            Prepared::Unchanged(object) | Prepared::Repeated(object) => {
                Ok(Evaluation::Reply(unchanged(&object)))
            }
            Prepared::Write(documents, action) => self.log_action(client, action, documents),
        }
    }

    /// Returns the evaluation that writes documents and logs a change. The command runs on a draft
    /// first, so that the client learns why it is refused.
    ///
    /// # Errors
    /// Fails if `apply` would refuse the command.
    pub(crate) fn log_action(
        &self,
        client: Client,
        action: Action,
        mut documents: Vec<(String, Vec<u8>)>,
    ) -> Result<Evaluation<Command>, Refusal> {
        // The host marks each folder in `claims` with the id of this cluster, and fails if another
        // cluster has marked the folder.
        let claims = match &action {
            Action::CreateWarehouse { location, .. } => vec![location.clone()],
            _ => Vec::new(),
        };
        // The host checks that no other cluster has the folders in `owned`. A change with documents
        // needs no such entry, because the host checks the folder when it writes them.
        let owned = match documents.is_empty() {
            true => self.folder_of(&action).into_iter().collect(),
            false => Vec::new(),
        };
        let mut command = Command { action, client };
        let mut command_bytes = command.pack().len();
        // `fit` shrinks a command that is too large, by leaving out facts that only rules need.
        if command_bytes >= COMMAND_BYTES_MAX {
            evidence::fit(&mut command.action);
            command_bytes = command.pack().len();
        }
        // If a commit rule refuses the command on the draft, `announce` reports that refusal.
        let mut draft = Draft::new(self.store);
        let apply::Rehearsal { reply, refused, accepted } =
            apply::rehearse(self.context, &mut draft, command.clone());
        let reply = reply.inspect_err(|_| refused.iter().for_each(|it| it.announce(self.store)))?;
        // In the log, a tag of one byte precedes the command.
        let bytes = (1 + command_bytes).max(reply.pack().len()).max(draft.largest());
        if bytes > COMMAND_BYTES_MAX {
            let message = format!(
                "the change takes {bytes} bytes in the catalog, at most {COMMAND_BYTES_MAX} are \
                 possible; split it into several"
            );
            return Err(Refusal::new(Reason::TooLarge, message));
        }
        // The command records that the rules' expressions have accepted it. `apply` then need not
        // evaluate them again, unless the rules have changed in between.
        if let (Some(swap), Some(accepted)) = (command.action.only_swap_mut(), accepted)
            && command_bytes <= JUDGED_ONCE_BYTES_MAX
        {
            swap.summary.carry(&accepted);
        }
        // Pass large documents to the host now, which saves copying them into the result.
        self.hand_over(&mut documents);
        Ok(Evaluation::Write(Writing { claims, owned, documents, then: Then::Command(command) }))
    }

    /// Returns the folder of the warehouse that a change concerns. A cluster may change a catalog
    /// only while it owns that folder. A cluster that was restored from a backup has the same
    /// catalogs as the original cluster, which may still be working in their folders.
    fn folder_of(&self, action: &Action) -> Option<String> {
        let in_namespace = |id: &u64| Some(NAMESPACES.get(self.store, id)?.warehouse);
        let warehouse = match action {
            Action::CreateNamespace { warehouse, .. } | Action::Recover { warehouse, .. } => {
                Some(*warehouse)
            }
            Action::SetProperties { namespace, .. }
            | Action::DropNamespace { namespace }
            | Action::ForceDropNamespace { namespace } => in_namespace(namespace),
            Action::Rename { object, .. } | Action::Drop { object, .. } => {
                in_namespace(&object.namespace)
            }
            Action::Stage { swap, .. } => match &swap.target {
                Target::New { namespace, .. } => in_namespace(namespace),
                _ => None,
            },
            _ => None,
        };
        Some(WAREHOUSES.get(self.store, &warehouse?)?.location)
    }
}

/// Returns the refusal for a file that does not exist. Clients compare the text.
fn no_file(location: &str) -> Refusal {
    let message = format!("Failed to open input stream for file: {location}");
    Refusal::new(Reason::NoFile, message)
}

/// Returns a location in normal form, in which `file:/x` and `file:///x` are the same text. Fails
/// if the location is outside of the warehouse.
fn in_warehouse(warehouse: &Warehouse, location: &str) -> Result<String, Refusal> {
    let normal = folders::resolve(location)?;
    match folders::is_in(&normal, &warehouse.location) {
        true => Ok(normal),
        false => Err(folders::outside(&normal, &warehouse.location)),
    }
}
