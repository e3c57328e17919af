//! Parses and evaluates the statements that begin and end pins (*holds*), which keep snapshots and
//! files from maintenance. Each becomes a `PinCommand`, which `apply::holds` runs.
//!
//! - `HOLD BACKUP`, `RELEASE BACKUP` and `RELEASE BACKUPS BEFORE` keep and free the files of a
//!   backup. The host sends them.
//! - `HOLD WAREHOUSE` comes from the host before this cluster takes a warehouse over. It keeps the
//!   files of commits that this cluster may lack, until a user runs `RELEASE WAREHOUSE`.
//! - `EXECUTE own_folders()` and `share_folders()` declare whether other programs may have files in
//!   the folders of a table. For a catalog, they only decide whether locations with random names
//!   from earlier releases count as their tables' own.
//!
//! A *warehouse* is the location of a catalog's files. A *worker* is a caller with all privileges
//! on the objects, or with `OPERATE`. A *draft* collects writes without storing them.

use quorate_guest::contract::HostStatement;
use quorate_guest::requests::continue_with;
use quorate_guest::{Evaluation, Failure, Reply, Tokens, errors};
use quorate_sql::ObjectName;

use crate::apply::holds::{apply, check_backups};
use crate::format::folders;
use crate::front::maintenance::statements::check_worker;
use crate::front::sql::Lake;
use crate::shared::draft::Draft;
use crate::shared::refusal::invalid;
use crate::shared::sql::Scope;
use crate::state::holds::sharing::Sharing;
use crate::state::holds::{BACKUPS, PinCommand};
use crate::state::keys::WAREHOUSES;
use crate::state::maintenance::settings::time_us;

/// The maximum number of backups that one command releases.
const RELEASED_MAX: usize = 16;

/// Returns the syntax of each statement, for the module's description of itself to the host.
pub fn forms() -> [String; 5] {
    [
        HostStatement::HOLD_BACKUP.with(".."),
        HostStatement::RELEASE_BACKUP.with("number"),
        HostStatement::RELEASE_BACKUPS_BEFORE.with("number"),
        HostStatement::HOLD_WAREHOUSE.with("url"),
        "RELEASE WAREHOUSE url".to_owned(),
    ]
}

/// Evaluates a statement about holds. Returns `None` for any other.
///
/// # Errors
/// Fails if the statement is invalid, or if the caller lacks a privilege.
pub fn evaluate(scope: &Scope<'_>, text: &str) -> Result<Option<Evaluation<PinCommand>>, Failure> {
    let tokens = &mut Tokens::new(text);
    let pin_command = if tokens.accept("HOLD") {
        hold(scope, tokens)?
    } else if tokens.accept("RELEASE") {
        Some(release(scope, tokens)?)
    } else if let Some(procedure) = Procedure::parse(tokens) {
        Some(procedure.pin_command(scope)?)
    } else {
        return Ok(None);
    };
    tokens.end()?;
    let Some(pin_command) = pin_command else { return Ok(Some(Evaluation::Reply(Reply::done()))) };

    // The command first runs on a draft. That run finds refusals, and shows whether the command
    // changes anything: one that does not is kept out of the log. The LSN is raised by one, because
    // the real command will get a later LSN than the state has now.
    let mut context = scope.context.clone();
    context.lsn += 1;
    let mut draft = Draft::new(scope.store);
    let reply = apply(&context, &mut draft, pin_command.clone())?;
    Ok(Some(if draft.is_unchanged() {
        Evaluation::Reply(reply)
    } else {
        Evaluation::Command(pin_command)
    }))
}

/// Reads the rest of `HOLD ..`. Returns `None` for a location that is no catalog's warehouse. That
/// is no error, because the host sends the statement for any location that it takes over.
fn hold(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> Result<Option<PinCommand>, Failure> {
    if tokens.accept("WAREHOUSE") {
        let warehouse = warehouse_at(scope, &tokens.string()?)?;
        return Ok(
            warehouse.map(|warehouse| PinCommand::HoldWarehouse { warehouse, is_held: true })
        );
    }

    tokens.expect("BACKUP")?;
    let wrong =
        || invalid("Invalid time after FOR. Use a whole number with s, m, h, d or w: '30d'");
    let for_us = if tokens.accept("FOR") {
        Some(time_us(&tokens.string()?).ok_or_else(wrong)?)
    } else {
        None
    };
    Ok(Some(PinCommand::HoldBackup { for_us }))
}

/// Reads the rest of `RELEASE ..`.
fn release(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> Result<PinCommand, Failure> {
    let missing = |message: String| Failure::of(errors::NOT_FOUND, message);
    if tokens.accept("WAREHOUSE") {
        let unknown = "No catalog has this location. quorate.warehouses lists the locations";
        let warehouse = warehouse_at(scope, &tokens.string()?)?;
        let warehouse = warehouse.ok_or_else(|| missing(unknown.to_owned()))?;
        return Ok(PinCommand::HoldWarehouse { warehouse, is_held: false });
    }

    if tokens.accept("BACKUP") {
        // A backup is known by its last LSN.
        let lsn = tokens.number()?;
        check_backups(&scope.access())?;
        return match BACKUPS.contains(scope.store, &lsn) {
            true => Ok(PinCommand::ReleaseBackups { lsns: vec![lsn] }),
            false => Err(missing(format!("No backup is held at LSN {lsn}. See quorate.holds"))),
        };
    }

    // `RELEASE BACKUPS BEFORE` skips a backup whose pin has an end time, as after
    // `HOLD BACKUP FOR '30d'`.
    tokens.expect("BACKUPS BEFORE")?;
    let end: u64 = tokens.number()?;
    let older = BACKUPS.iter(scope.store).take_while(|(lsn, _)| *lsn < end);
    let mut older = older.filter(|(_, backup)| backup.until_us.is_none()).map(|(lsn, _)| lsn);
    let lsns = older.by_ref().take(RELEASED_MAX).collect();

    // The host repeats the statement for the remaining backups.
    if older.next().is_some() {
        continue_with(scope.store, &HostStatement::RELEASE_BACKUPS_BEFORE.with(&end.to_string()));
    }
    Ok(PinCommand::ReleaseBackups { lsns })
}

/// Returns the id of the catalog whose warehouse is at `url`. Fails if the caller lacks the
/// privileges of a worker.
fn warehouse_at(scope: &Scope<'_>, url: &str) -> Result<Option<u64>, Failure> {
    check_worker(&scope.access())?;
    let url = folders::resolve(url)?;
    Ok(WAREHOUSES
        .iter(scope.store)
        .find(|(_, warehouse)| warehouse.location == url)
        .map(|(id, _)| id))
}

/// `ALTER {TABLE | CATALOG} name EXECUTE {own_folders | share_folders}()`.
struct Procedure {
    is_catalog: bool,
    /// The parts of the name.
    parts: Vec<String>,
    sharing: Sharing,
}

impl Procedure {
    /// Returns `None` for any other statement, which another parser then gets.
    fn parse(tokens: &mut Tokens<'_>) -> Option<Self> {
        let is_catalog = tokens.accept("ALTER CATALOG");
        if !is_catalog && !tokens.accept("ALTER TABLE") {
            return None;
        }

        let mut parts = vec![tokens.name().ok()?];
        while !is_catalog && parts.len() < 3 && tokens.accept(".") {
            parts.push(tokens.name().ok()?);
        }

        let sharing = if tokens.accept("EXECUTE own_folders ( )") {
            // With `Own`, a cleanup may also delete orphan files. With `Shared`, a cleanup deletes
            // only the files of snapshots whose removal the catalog has recorded.
            Sharing::Own
        } else if tokens.accept("EXECUTE share_folders ( )") {
            Sharing::Shared
        } else {
            return None;
        };
        Some(Self { is_catalog, parts, sharing })
    }

    fn pin_command(self, scope: &Scope<'_>) -> Result<PinCommand, Failure> {
        let Self { is_catalog, mut parts, sharing } = self;
        let name = parts.pop().expect("a name has a part");
        if is_catalog {
            let warehouse = Lake::open(scope, &name)?.warehouse.id;
            return Ok(PinCommand::TrustNames { warehouse, trusts: sharing == Sharing::Own });
        }

        let name = ObjectName { name, database: parts.pop(), catalog: parts.pop() };
        let catalog = scope.catalog_name(name.catalog.as_deref());
        Ok(PinCommand::Share {
            object: Lake::open(scope, catalog)?.find(&name)?.object.id,
            sharing,
        })
    }
}
