//! `ALTER TABLE orders EXECUTE rollback_to_snapshot(4711)`, which makes an earlier snapshot the
//! current one. With `IF SNAPSHOT 4712`, it fails if another snapshot is current by then.
//!
//! The router calls [`evaluate`], and `branches.rs` serves the statement on a branch. The statement
//! becomes the commit that an engine would send, so the same privileges, commit rules and advisory
//! locks apply.

use quorate_guest::{Evaluation, Failure, Reply, Tokens, errors};
use quorate_sql::{ObjectName, ObjectPrivilege};
use serde_json::json;

use super::{Lake, broken};
use crate::format::metadata::{Commit, Table};
use crate::prepare;
use crate::prepare::appends::{Appends, Company, Halt};
use crate::shared::names::CATALOG;
use crate::shared::refusal;
use crate::shared::sql::Scope;
use crate::state::command::{Client, Command};
use crate::state::model::Kind;

/// The id that stands for no snapshot, as in Iceberg's metadata.
const NO_SNAPSHOT: i64 = -1;

/// The snapshots that a rollback names.
#[derive(Clone, Copy)]
pub(super) struct Rollback {
    id: i64,
    /// The snapshot that must be the current one.
    expected: Option<i64>,
}

/// Evaluates a rollback. Returns `None` for any other statement.
///
/// # Errors
/// Fails if the table lacks the snapshot, if the caller lacks `UPDATE`, or if a rule objects.
pub fn evaluate(scope: &Scope<'_>, text: &str) -> Result<Option<Evaluation<Command>>, Failure> {
    let Some((name, rollback)) = parse(text)? else { return Ok(None) };
    let catalog = scope.catalog_name(name.catalog.as_deref());
    // `CATALOG` is the internal catalog, which is no Iceberg catalog.
    if catalog.eq_ignore_ascii_case(CATALOG) {
        let message = format!("EXECUTE is for Iceberg tables, and {CATALOG} has none");
        return Err(Failure::of(errors::UNSUPPORTED, message));
    }
    Lake::open(scope, catalog)?.roll_back(&name, rollback).map(Some)
}

/// Returns the table and the snapshots of a rollback, or `None` for any other statement.
pub(super) fn parse(text: &str) -> Result<Option<(ObjectName, Rollback)>, Failure> {
    let tokens = &mut Tokens::new(text);
    let Some(name) = table_name(tokens) else { return Ok(None) };
    tokens.expect("(")?;
    // The name of the argument is optional.
    let _is_named = tokens.accept("snapshot_id =>") || tokens.accept("snapshot_id =");
    let id = tokens.number()?;
    tokens.expect(")")?;
    let expected = if tokens.accept("IF SNAPSHOT") { Some(tokens.number()?) } else { None };
    tokens.end()?;
    Ok(Some((name, Rollback { id, expected })))
}

/// Reads the statement up to the name of the procedure.
fn table_name(tokens: &mut Tokens<'_>) -> Option<ObjectName> {
    if !tokens.accept("ALTER TABLE") {
        return None;
    }
    let mut parts = vec![tokens.name().ok()?];
    while parts.len() < 3 && tokens.accept(".") {
        parts.push(tokens.name().ok()?);
    }
    if !tokens.accept("EXECUTE rollback_to_snapshot") {
        return None;
    }
    Some(ObjectName { name: parts.pop()?, database: parts.pop(), catalog: parts.pop() })
}

impl Lake<'_> {
    /// Evaluates the rollback of a table to the snapshot `id`. Asks the host for the metadata file
    /// and the snapshot's manifest list first.
    pub(super) fn roll_back(
        &self,
        name: &ObjectName,
        Rollback { id, expected }: Rollback,
    ) -> Result<Evaluation<Command>, Failure> {
        self.check_seen()?;
        let object = self.object(name)?;
        let prepare = prepare::Scope::of(self.scope);
        if object.kind != Kind::Table {
            return Err(refusal::wrong_object(&self.full_name(name), "BASE TABLE"));
        }
        let on = object.securable(self.warehouse.id);
        self.scope.access().check(ObjectPrivilege::Update, on, &object.name)?;

        // The commit below asserts this snapshot, so the condition holds until it is applied.
        if expected.is_some_and(|expected| expected != object.current.unwrap_or(NO_SNAPSHOT)) {
            let table = &object.name;
            let message =
                format!("{table} has another current snapshot by now. See `{table}$snapshots`");
            return Err(Failure::of(errors::CONFLICT, message));
        }
        if object.current == Some(id) {
            return Ok(Evaluation::Reply(Reply::done()));
        }

        let impossible = |why: &str| {
            let table = &object.name;
            let message = format!(
                "Cannot roll {table} back to snapshot {id}: {why}. Choose another one from \
                 `{table}$snapshots`"
            );
            Failure::of(errors::NOT_FOUND, message)
        };

        // Only the metadata file tells whether the snapshot exists. The history in the state lacks
        // very old snapshots, and loses expired ones only later.
        // `list` is the URL of the snapshot's manifest list. `None` here asks the host to read the
        // metadata file, and to evaluate the statement again.
        let list = match prepare.shown_metadata(&self.warehouse, &object)? {
            None => return Ok(Evaluation::Read(vec![prepare.to_read(&object)])),
            Some(json) => {
                let table = Table::parse(&json).map_err(broken)?;
                if table.snapshots.iter().all(|snapshot| snapshot.id != id) {
                    return Err(impossible("the snapshot has expired, or never existed"));
                }
                table.list_of(id)
            }
        };

        // The snapshot's files may be gone although the metadata file lists it. For example, a
        // table can be registered from an old metadata file, after an expiry has deleted those
        // files. So check that the manifest list exists. `Company::of(1)` stands for a commit of
        // one table, which no waiting append joins.
        let company = &Company::of(1);
        if let Some(list) = list {
            // The checker of appends can read manifest lists. It fails if this one is missing from
            // the table's locations.
            match Appends::of(&prepare, (&self.warehouse, &object), company).check_list(&list) {
                Ok(()) => {}
                Err(Halt::Read(wanted)) => return Ok(Evaluation::Read(wanted)),
                Err(_) => {
                    return Err(impossible(&format!("its manifest list {list} no longer exists")));
                }
            }
        }

        let body = json!({
            "requirements": [
                { "type": "assert-ref-snapshot-id", "ref": "main", "snapshot-id": object.current },
            ],
            "updates": [{
                "action": "set-snapshot-ref", "ref-name": "main", "type": "branch",
                "snapshot-id": id,
            }],
        });
        let body = body.to_string();
        let namespace = self.namespace(name.database.as_deref())?;
        let commit = Commit::parse(body.as_bytes()).map_err(broken)?;
        let target = (self.warehouse.name.as_str(), &namespace.levels[..], object.name.as_str());
        let prepared = prepare.prepare_commit(Kind::Table, target, &commit, company)?;
        // Asks for a read, or tries the command and returns it with its files.
        Ok(prepare.take_step(Client::Sql, prepared, |_| Reply::done())?)
    }
}
