//! Applies the commands of the Iceberg catalog to the replicated state.
//!
//! A request runs in two stages. The *evaluation* (`prepare`) reads the state, writes metadata
//! files (*documents*) and builds a command. Every frontend then applies that command from the log,
//! through [`logged`]. This file runs the checks that all commands share and dispatches the action.
//! Each submodule adds the methods for one kind of action to `Change`.
//!
//! The state may have changed between the stages, so `apply` checks everything again: that each
//! table still points to the document that the new one replaces, that names are free, and that
//! locations (*folders*) do not overlap. The evaluation *rehearses* the command on a *draft*, a
//! store that only collects writes, and tells the client each refusal. So a refusal here is the
//! result of a race, and [`logged`] makes the host evaluate the request again. One check is not
//! repeated: a commit rule that is written as an expression does not run again if it has accepted
//! the same commit, for the same names, in the rehearsal.
//!
//! In this module, a *warehouse* is a catalog, a *namespace* is a database, and an *object* is a
//! table or view. Methods named `hear*` run commit rules; methods named `tell*` record an event in
//! `quorate.changes`.

use std::cell::{Cell, RefCell};

use quorate_guest::{Context, Failure, HttpAnswer, Reply, WriteStore, errors};

use crate::format::metadata::accepted::Accepted;
use crate::format::metadata::checked::Checked;
use crate::format::names::dotted;
use crate::format::refusal::{Reason, Refusal};
use crate::shared::cached::Cached;
use crate::shared::draft::Draft;
use crate::shared::grants::{Access, Securable};
use crate::shared::model::Stamp;
use crate::state::access_of;
use crate::state::answer;
use crate::state::appends::count_conflict;
use crate::state::changes::{self, Details, Event};
use crate::state::command::{Action, Client, Command, Named};
use crate::state::delegation::{Keys, Ways};
use crate::state::holds::Observed;
use crate::state::keys::{self, NAMESPACES, OBJECTS, OUTCOMES, WAREHOUSES};
use crate::state::lifecycle::Upkeep;
use crate::state::model::{DroppedPlace, Kind, Namespace, Object, Place, Warehouse};
use crate::state::moments::Recorder;
use crate::state::outcome::{self, Outcome};
use crate::state::restore::covers::UndoLimit;
use crate::state::rules::refusals::Refused;

mod authors;
pub mod branches;
mod commit;
mod creators;
mod folder_sharing;
mod folders;
mod harmful;
pub mod holds;
pub mod incarnations;
mod maintenance;
pub mod merge;
mod moments;
mod names;
mod objects;
mod privileges;
mod protection;
pub mod publication;
mod ref_privileges;
mod replacements;
pub mod restore;
mod returns;
mod rules;
pub mod times;
mod warnings;
mod weakening;
pub mod webhooks;

/// Runs a command at its position in the log.
///
/// # Errors
/// Fails if [`run`] refuses the command. A refusal by a commit rule or for a missing privilege is
/// final. The evaluation has ruled out all other reasons, so any other refusal is reported as a
/// conflict with a later change.
pub fn logged(
    context: &Context,
    store: &mut dyn WriteStore,
    command: Command,
) -> Result<Reply, Failure> {
    observed(context, store, command, &Observed::default())
}

/// Returns the failure of a logged command. Unless a right is missing, it is a conflict: the state
/// has changed since the evaluation.
pub fn conflict(refusal: Refusal) -> Failure {
    match refusal.reason {
        Reason::Forbidden | Reason::Denied => refusal.into(),
        _ => Failure::of(errors::CONFLICT, refusal.message),
    }
}

/// Works as [`logged`]. `seen` has facts that only the evaluation could find out, such as the
/// folders that were empty.
fn observed(
    context: &Context,
    store: &mut dyn WriteStore,
    command: Command,
    seen: &Observed,
) -> Result<Reply, Failure> {
    let binding = match &command.action {
        Action::Bind { name, .. } => Some(name.clone()),
        _ => None,
    };
    let ends_restore = match &command.action {
        Action::Restore(step) | Action::Undo { step, .. } | Action::UndoCommand { step, .. } => {
            step.last.is_some()
        }
        _ => false,
    };
    // A *swap* points one table or view at a new document.
    let is_commit = command.action.only_swap().is_some();

    let run =
        |store: &mut dyn WriteStore| run_with(context, store, command, seen).map_err(conflict);

    // A command that binds a commit rule to an object must tell the host to keep that rule
    // installed. A draft cannot do that, so it happens here and not in `run_with`. Commits and
    // restores read the same rows many times, and each read from the host costs fuel, so they get a
    // cache.
    match binding {
        Some(name) => rules::retaining(store, &name, run),
        None if ends_restore => run(&mut Cached::new(store)),
        None if is_commit => run(&mut Cached::small(store)),
        None => run(store),
    }
}

/// Runs one command.
///
/// # Errors
/// Returns the reason if the current state does not allow the command.
pub fn run(
    context: &Context,
    store: &mut dyn WriteStore,
    command: Command,
) -> Result<Reply, Refusal> {
    run_with(context, store, command, &Observed::default())
}

/// The result of a command on a draft.
pub struct Rehearsal {
    pub reply: Result<Reply, Refusal>,
    /// The commit rule that has refused the command.
    pub refused: Option<Refused>,
    /// The record that the rule expressions have accepted the last change of the command.
    pub accepted: Option<Accepted>,
}

/// Works as [`run`], for a draft that nothing reads afterwards.
pub fn rehearse(context: &Context, draft: &mut Draft<'_>, command: Command) -> Rehearsal {
    let seen = creators::presumed(&command.action);
    rehearse_with(context, draft, command, &seen)
}

/// Works as [`rehearse`], with the facts that the evaluation has found.
pub(crate) fn rehearse_with(
    context: &Context,
    draft: &mut Draft<'_>,
    command: Command,
    seen: &Observed,
) -> Rehearsal {
    // The last steps of a commit, its *upkeep*, update the rows for expired snapshots and for
    // maintenance, and refuse nothing. So the rehearsal of a single commit skips them. A command
    // with several changes needs them, because a later change could read those rows.
    let is_single_commit = command.action.only_swap().is_some();
    let upkeep = if is_single_commit { Upkeep::Skipped } else { Upkeep::Done };
    let store = &mut Recorder::new(draft, Stamp::of(context));
    let mut change = Change { upkeep, ..Change::new(context, store, seen) };
    change.verdicts.get_mut().is_rehearsal = true;

    let reply = run_in(&mut change, command);
    Rehearsal { reply, refused: change.verdicts.take().refused, accepted: change.accepted.get() }
}

/// Runs a command through a `Recorder`, which keeps the earlier values of rows for time travel.
fn run_with(
    context: &Context,
    store: &mut dyn WriteStore,
    command: Command,
    seen: &Observed,
) -> Result<Reply, Refusal> {
    let store = &mut Recorder::new(store, Stamp::of(context));
    run_in(&mut Change::new(context, store, seen), command)
}

/// Runs the checks that all commands share, then the action, and builds the reply.
fn run_in(change: &mut Change<'_>, Command { action, client }: Command) -> Result<Reply, Refusal> {
    let context = change.context;
    let key = match client {
        Client::Sql => None,
        Client::Http { key } | Client::Engine { key } => key,
    };

    // A client may repeat a request with the same `Idempotency-Key`. If another attempt was applied
    // since the evaluation, this one must not take effect a second time. `OUTCOMES` has the stored
    // answers by key. `further` gives the *companions*: other requests whose appends this commit
    // carries.
    let keys: Vec<_> =
        action.further().iter().filter_map(|companion| companion.key).chain(key).collect();
    if keys.iter().any(|key| OUTCOMES.contains(change.store, key)) {
        return Err(Refusal::new(Reason::Conflict, "the request was answered meanwhile"));
    }

    // An *engine* is an HTTP client that goes on to use the table's files, and may get credentials.
    let is_engine = matches!(client, Client::Engine { .. });
    change.check_privileges(&action)?;
    // Refuse a direct change of a database that `rule.merge-only` protects. Then refuse a change
    // that the lock of a running publication covers; that check is the *gate*.
    change.check_unprotected(&action)?;
    change.pass_gate(&action)?;

    // Restores and maintenance build their own replies, and store no answer for a repetition.
    if let Action::Restore(step) = action {
        return change.restore(*step, None).map(|reply| change.warned(reply, true));
    }
    if let Action::Undo { step, until } = action {
        let limit = Some(UndoLimit::Until(until));
        return change.restore(*step, limit).map(|reply| change.warned(reply, true));
    }
    if let Action::UndoCommand { step, command } = action {
        let limit = Some(UndoLimit::Command(command));
        return change.restore(*step, limit).map(|reply| change.warned(reply, true));
    }
    if let Action::Maintain(step) = action {
        change.verdicts.get_mut().is_exempt = true;
        return change.maintain(*step).map(|reply| change.warned(reply, true));
    }

    let mut warnings = if client == Client::Sql { warnings::of(&action) } else { Vec::new() };
    let Done { answer, object, with_keys } = change.run(action, is_engine)?;
    warnings.append(&mut change.notes);

    // A repeated request gets this answer again. The stored answer has no storage credentials.
    for key in keys {
        let (time_us, caller) = (context.time_us, context.caller.id);
        let outcome = Outcome { time_us, caller, answer: answer.clone(), object };
        outcome::record(change.store, key, &outcome);
    }

    let reply = match client {
        Client::Sql => warnings.into_iter().fold(Reply::done(), |reply, text| {
            reply.with_warning(errors::UNSUPPORTED.number, text)
        }),
        Client::Http { .. } => Reply::http(answer),
        Client::Engine { .. } => Reply::http(with_keys.unwrap_or(answer)),
    };
    Ok(change.warned(reply, client == Client::Sql))
}

/// The command that is being applied, with its store and the results of its checks so far.
struct Change<'a> {
    store: &'a mut dyn WriteStore,
    /// The LSN and the time of the log entry.
    stamp: Stamp,
    context: &'a Context,
    /// The facts that only the evaluation could find out.
    seen: &'a Observed,
    verdicts: RefCell<rules::RuleVerdicts>,
    /// The record that the rule expressions have accepted the last change.
    accepted: Cell<Option<Accepted>>,
    upkeep: Upkeep,
    /// Warnings for the reply to an SQL statement, besides those of commit rules.
    notes: Vec<String>,
}

/// The answer to an HTTP request, and the table or view in it.
struct Done {
    answer: HttpAnswer,
    object: Option<u64>,
    /// The same answer with vended credentials, if the client asks for them and may have them.
    with_keys: Option<HttpAnswer>,
}

impl From<HttpAnswer> for Done {
    fn from(answer: HttpAnswer) -> Self {
        Self { answer, object: None, with_keys: None }
    }
}

impl<'a> Change<'a> {
    fn new(context: &'a Context, store: &'a mut dyn WriteStore, seen: &'a Observed) -> Self {
        Self {
            store,
            stamp: Stamp::of(context),
            context,
            seen,
            verdicts: RefCell::default(),
            accepted: Cell::default(),
            upkeep: Upkeep::Done,
            notes: Vec::new(),
        }
    }

    /// Dispatches an action that has passed the checks of privileges and locks.
    fn run(&mut self, action: Action, is_engine: bool) -> Result<Done, Refusal> {
        // The ways in which the client wants to reach the storage: credentials (*keys*), or
        // signatures.
        let asked = self.seen.asked.unwrap_or(Ways::KEYS);
        match action {
            Action::CreateWarehouse { name, location, properties } => {
                self.create_warehouse(name, location, properties)?;
            }
            Action::DropWarehouse { warehouse } => self.drop_warehouse(&warehouse, false)?,
            Action::ForceDropWarehouse { warehouse } => self.drop_warehouse(&warehouse, true)?,
            Action::AlterWarehouse { warehouse, set } => {
                self.alter_warehouse(&warehouse, set, &[])?;
            }
            Action::AmendWarehouse { warehouse, set, remove } => {
                self.alter_warehouse(&warehouse, set, &remove)?;
            }
            Action::CreateNamespace { warehouse, levels, properties } => {
                let namespace = self.create_namespace(warehouse, levels, properties)?;
                self.grant_database(&namespace)?;
                return Ok(answer::namespace(&namespace).into());
            }
            Action::SetProperties { namespace, set, remove } => {
                return self.set_properties(namespace, set, &remove).map(Done::from);
            }
            Action::DropNamespace { namespace } => self.drop_namespace(namespace, false)?,
            Action::ForceDropNamespace { namespace } => self.drop_namespace(namespace, true)?,
            Action::Commit(swap) => {
                // The names of the properties that the evaluation has taken out of the document.
                let left_out = swap.summary.carried().map_or(Vec::new(), |it: Checked| it.left_out);
                let object = self.commit_for_caller(*swap)?;
                let keys = if is_engine {
                    Keys::of(&self.access(), &object).and_then(|keys| keys.by(asked))
                } else {
                    None
                };
                let with_keys = keys.map(|keys| answer::loaded(&object, Some(&keys)));
                let answer = answer::naming(answer::loaded(&object, None), &left_out);
                return Ok(Done { answer, object: Some(object.id), with_keys });
            }
            Action::Stage { swap, metadata } => {
                // Only reserve the folders of a table that a later commit creates.
                let keys = self.stage(&swap)?;
                let keys = if is_engine { keys.and_then(|keys| keys.by(asked)) } else { None };
                let keys = keys.map(|keys| keys.spelled(swap.metadata.spelling()));
                let answer = |keys: Option<&Keys>| match &metadata {
                    Some(metadata) => answer::shown(None, metadata, None, keys),
                    None => answer::staged(&swap.metadata.location, keys),
                };
                let with_keys = keys.map(|keys| answer(Some(&keys)));
                return Ok(Done { answer: answer(None), object: None, with_keys });
            }
            Action::Transaction { swaps, unchanged } => {
                // The transaction has requirements on these tables, although it does not change
                // them.
                for (id, version) in unchanged {
                    self.at_version(id, version)?;
                }
                for swap in swaps {
                    self.commit_for_caller(swap)?;
                }
            }
            Action::Rename { object, namespace, name } => self.rename(&object, namespace, name)?,
            Action::Drop { object, purge: false } if is_engine => {
                return Ok(answer::loaded(&self.unregister(&object)?, None).into());
            }
            Action::Drop { object, purge } => self.drop(&object, purge)?,
            Action::Recover { id, warehouse, from, to } => self.recover(id, warehouse, from, to)?,
            Action::CreateTag { warehouse, name, at } => self.create_tag(warehouse, name, at)?,
            Action::DropTag { warehouse, name } => self.drop_tag(warehouse, name)?,
            Action::Erase { warehouse, levels, name, tables } => {
                self.erase(warehouse, (&levels, &name), &tables)?;
            }
            Action::Restore(_) | Action::Undo { .. } | Action::UndoCommand { .. } => {
                unreachable!("`run_in` runs restores, and no edit is one")
            }
            Action::Maintain(step) => drop(self.maintain(*step)?),
            Action::Bind { name, edit } => self.bind(name, *edit)?,
            // The commit has lost a race. It is logged only so that the table's conflicts are
            // counted.
            Action::CountConflict { table, refusal } => {
                count_conflict(self.store, table, self.stamp.time_us);
                return Ok(answer::refused(&refusal).into());
            }
            Action::Refuse(refusal) => return Ok(answer::refused(&refusal).into()),
        }
        Ok(HttpAnswer::new(204).into())
    }

    fn access(&self) -> Access<'_> {
        access_of(self.context, self.store)
    }

    fn warehouse(&self, id: u64) -> Result<Warehouse, Refusal> {
        let missing = || Refusal::new(Reason::NoWarehouse, "Warehouse does not exist");
        WAREHOUSES.get(self.store, &id).ok_or_else(missing)
    }

    /// Returns a namespace with its warehouse.
    fn place(&self, namespace: u64) -> Result<Place, Refusal> {
        let missing = || Refusal::new(Reason::NoNamespace, "Namespace does not exist");
        let namespace = NAMESPACES.get(self.store, &namespace);
        // The row of a namespace can outlast the drop of its catalog or parent, until a job removes
        // it.
        let namespace = namespace.filter(|found| keys::is_attached(self.store, found));
        let namespace = namespace.ok_or_else(missing)?;
        Ok(Place { warehouse: self.warehouse(namespace.warehouse)?, namespace })
    }

    /// Returns a table or view that still has the name under which the request has found it.
    fn named(&self, wanted: &Named) -> Result<Object, Refusal> {
        let object = OBJECTS.get(self.store, &wanted.id);
        let object =
            object.filter(|found| found.namespace == wanted.namespace && found.name == wanted.name);
        object.ok_or_else(|| {
            let message = format!("{} was renamed or dropped", wanted.name);
            Refusal::new(Reason::Conflict, message)
        })
    }

    /// Fails if a table or view has this name.
    fn check_free(
        &self,
        namespace: &Namespace,
        name: &str,
        refusal: impl FnOnce(Kind, String) -> Refusal,
    ) -> Result<(), Refusal> {
        match keys::entry(self.store, namespace.id, name) {
            None => Ok(()),
            Some(entry) => Err(refusal(entry.kind, dotted(&namespace.levels, Some(name)))),
        }
    }

    /// Returns the record of who drops something from which namespace, and when. Empty `levels`
    /// mean the warehouse itself.
    fn dropped(&self, warehouse: Warehouse, levels: Vec<String>) -> DroppedPlace {
        let Warehouse { id, name: catalog, .. } = warehouse;
        let user = self.context.caller.name.clone();
        DroppedPlace { warehouse: id, catalog, levels, user, at: self.stamp }
    }

    fn tell_of_catalog(&mut self, warehouse: &Warehouse, action: &str) {
        let event = Event { action, ..Event::default() };
        self.tell(Securable::catalog(warehouse.id), warehouse, &[], None, &event);
    }

    /// Records an event in `quorate.changes`. `name` is the table or view in the namespace.
    fn tell(
        &mut self,
        on: Securable,
        warehouse: &Warehouse,
        levels: &[String],
        name: Option<&str>,
        event: &Event<'_>,
    ) {
        self.tell_details(on, warehouse, &dotted(levels, name), event, &Details::default());
    }

    /// Works as `tell`, with details. `rest` is the dotted name without that of the warehouse.
    fn tell_details(
        &mut self,
        on: Securable,
        warehouse: &Warehouse,
        rest: &str,
        event: &Event<'_>,
        details: &Details,
    ) {
        let object = match rest.is_empty() {
            true => warehouse.name.clone(),
            false => format!("{}.{rest}", warehouse.name),
        };
        let who = (self.stamp, self.context.caller.name.as_str());
        changes::tell_details(self.store, who, (on, object), event, details);
    }
}
