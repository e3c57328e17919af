//! Parses and evaluates `CREATE BRANCH`, `ALTER BRANCH`, `DROP BRANCH` and `SHOW BRANCHES`.
//!
//! The router calls [`evaluate`] for a statement with these keywords, such as
//! `CREATE BRANCH dev ON CATALOG lake`. A change becomes a `BranchCommand`, which `apply::branches`
//! runs. `lake` is the main catalog, from which the branch is made.
//!
//! A *draft* is a view of the state that collects writes without storing them.

use quorate_guest::{Evaluation, Failure, Tokens, errors};

use super::condition::WantedBranch;
use super::relation;
use crate::apply::branches::apply;
use crate::front::sql::Lake;
use crate::shared::draft::Draft;
use crate::shared::duration;
use crate::shared::grants::Securable;
use crate::shared::names::CATALOG;
use crate::shared::refusal::{invalid, noted_if};
use crate::shared::sql::Scope;
use crate::state::branches::command::BranchCommand;
use crate::state::model::Warehouse;
use crate::state::{branches, moments};

/// The forms, for the description of the module.
pub const FORMS: [&str; 4] =
    ["CREATE BRANCH ..", "CREATE OR REPLACE BRANCH ..", "ALTER BRANCH ..", "DROP BRANCH .."];
/// The only property of a branch, and its default, with which the branch stays.
const EXPIRE_AFTER: &str = "expire-after";
pub(super) const NEVER: &str = "never";

type BranchEvaluation = Result<Evaluation<BranchCommand>, Failure>;

/// Evaluates a statement about branches. Returns `None` for any other.
pub fn evaluate(scope: &Scope<'_>, text: &str) -> Option<BranchEvaluation> {
    let tokens = &mut Tokens::new(text);
    if tokens.accept("CREATE BRANCH") {
        Some(create(scope, tokens, false))
    } else if tokens.accept("CREATE OR REPLACE BRANCH") {
        Some(create(scope, tokens, true))
    } else if tokens.accept("ALTER BRANCH") {
        Some(alter(scope, tokens))
    } else if tokens.accept("DROP BRANCH") {
        Some(drop(scope, tokens))
    } else if tokens.accept("SHOW BRANCHES") {
        Some(show(scope, tokens))
    } else {
        None
    }
}

/// Evaluates the rest of `CREATE BRANCH`, or with `replaces` of `CREATE OR REPLACE BRANCH`.
fn create(scope: &Scope<'_>, tokens: &mut Tokens<'_>, replaces: bool) -> BranchEvaluation {
    let may_exist = !replaces && tokens.accept("IF NOT EXISTS");
    let (name, lake) = names(scope, tokens)?;
    let as_of = if tokens.accept("AS OF") { Some(tokens.string()?) } else { None };
    let expiry_us = if tokens.accept("PROPERTIES") { expiry(tokens)? } else { None };
    let returns_version = !may_exist && tokens.accept("RETURNING VERSION");
    tokens.end()?;

    if may_exist && branches::find(scope.store, lake.id, &name).is_some() {
        let note = Failure::of(errors::ALREADY_EXISTS, format!("Branch '{name}' already exists"));
        // The statement succeeds, with `note` as a warning.
        return noted_if(true, note).map(Evaluation::Reply);
    }

    // The point in time of the main catalog at which the branch begins.
    let at = moments::as_of(scope.context, scope.store, &lake, as_of)?;
    let warehouse = lake.id;
    let command = match replaces {
        true => BranchCommand::Replace { warehouse, name, at, expiry_us },
        false => BranchCommand::Create { warehouse, name, at, expiry_us },
    };
    propose(
        scope,
        if returns_version { BranchCommand::Returning(Box::new(command)) } else { command },
    )
}

fn alter(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> BranchEvaluation {
    let (name, lake) = names(scope, tokens)?;
    tokens.expect("SET")?;
    let expiry_us = expiry(tokens)?;
    tokens.end()?;

    let branch = branches::find(scope.store, lake.id, &name);
    let id = branch.ok_or_else(|| branches::unknown(&lake.name, &name))?.id;
    propose(scope, BranchCommand::Alter { id, expiry_us })
}

fn drop(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> BranchEvaluation {
    let may_lack = tokens.accept("IF EXISTS");
    let (name, lake) = names(scope, tokens)?;
    // The name may carry the branch's id (`dev~17`), and `IF VERSION` may follow. `namesake`
    // ignores these conditions, and `check` compares them with the branch's version (`state`).
    let wanted = WantedBranch::parse(name, tokens)?;
    tokens.end()?;

    if may_lack && let Err(unknown) = wanted.namesake(scope.store, &lake) {
        return noted_if(true, unknown.into()).map(Evaluation::Reply);
    }

    let branch = wanted.existing(scope.store, &lake)?;
    wanted.check(branch.state())?;
    let command = match wanted.version {
        Some(version) => BranchCommand::DropAt(version),
        None => BranchCommand::Drop { id: branch.id },
    };
    propose(scope, command)
}

fn show(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> BranchEvaluation {
    let named =
        if tokens.accept("FROM") || tokens.accept("IN") { Some(tokens.name()?) } else { None };
    tokens.end()?;

    // A session on a branch or at a point in time, such as `lake@dev`, lists the branches of
    // `lake`.
    let name = named.as_deref().unwrap_or_else(|| scope.current().catalog_name());
    let lake = lake(scope, name.rsplit_once('@').map_or(name, |(catalog, _)| catalog))?;
    relation::show(scope.store, lake.id).map(Evaluation::Reply)
}

/// Reads `name ON CATALOG catalog`.
fn names(scope: &Scope<'_>, tokens: &mut Tokens<'_>) -> Result<(String, Warehouse), Failure> {
    let name = tokens.text()?;
    tokens.expect("ON CATALOG")?;
    Ok((name, lake(scope, &tokens.name()?)?))
}

/// Returns a catalog that can have branches, and that the caller sees.
pub fn lake(scope: &Scope<'_>, name: &str) -> Result<Warehouse, Failure> {
    // `CATALOG` is the internal catalog, which is no Iceberg catalog.
    if name.eq_ignore_ascii_case(CATALOG) {
        let message = format!("{CATALOG} has no branches: name an Iceberg catalog");
        return Err(Failure::of(errors::UNSUPPORTED, message));
    }
    let warehouse = Lake::open(scope, name)?.warehouse;
    scope.access().check_seen(Securable::catalog(warehouse.id), name)?;
    Ok(warehouse)
}

/// Reads `('expire-after' = '..')`, and returns that duration in microseconds. Returns `None` for a
/// branch that never expires.
fn expiry(tokens: &mut Tokens<'_>) -> Result<Option<u64>, Failure> {
    tokens.expect("(")?;
    if tokens.string()? != EXPIRE_AFTER {
        return Err(invalid(format!("Unknown property: a branch has only '{EXPIRE_AFTER}'")));
    }
    tokens.expect("=")?;
    let value = tokens.string()?;
    tokens.expect(")")?;

    if value.eq_ignore_ascii_case(NEVER) {
        return Ok(None);
    }
    let expiry_us = duration::parse(EXPIRE_AFTER, &value);
    let expiry_us = expiry_us.map_err(|why| invalid(format!("{why}, or {NEVER}")))?;
    Ok((expiry_us > 0).then_some(expiry_us))
}

/// Runs a command on a draft, so that the client learns why the command is refused.
fn propose(scope: &Scope<'_>, command: BranchCommand) -> BranchEvaluation {
    apply(scope.context, &mut Draft::new(scope.store), command.clone())?;
    Ok(Evaluation::Command(command))
}
