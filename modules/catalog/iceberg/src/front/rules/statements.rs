//! Evaluates `CREATE`, `ALTER`, `DROP` and `CHECK COMMIT RULE`, and `SHOW COMMIT RULES`.
//!
//! The router parses the statement, and calls [`evaluate`]. `CREATE`, `ALTER` and `DROP` become a
//! command that changes a *binding*, which attaches a rule to a *place*: a catalog, database or
//! table. `CHECK` and `SHOW` become a *listing*: the evaluation returns no rows, but only a name
//! for the list, which is the text of the statement. The host then passes that statement to
//! [`scan`] for each page.
//!
//! A rule is an installed module, or an *expression* (`expression::RULE`) whose text is a setting.
//! With `warns`, a binding only warns. A *trial* is the dry run of `CHECK COMMIT RULE`. `warehouse`
//! is the id of a catalog.

use quorate_guest::{Evaluation, Failure, Listing, RelationName, RelationPage, errors};
use quorate_sql::{DatabaseName, ObjectName, Property, RuleStatement, RuleTarget, RuleUse};

use super::relation;
use super::trial::{self, Trial};
use crate::front::sql::names;
use crate::prepare;
use crate::shared::grants::{Access, Securable};
use crate::shared::names::CATALOG;
use crate::shared::refusal::{self, noted_if};
use crate::shared::sql::Scope;
use crate::shared::sql::list::SHOW;
use crate::state::branches;
use crate::state::command::{Action, Client, Command};
use crate::state::keys;
use crate::state::model::Properties;
use crate::state::rules::bindings::{BINDINGS, Edit};
use crate::state::rules::{PREFIX, expression};

/// The maximum lengths of the name of a binding, and of a rule with its version, in bytes.
const NAME_BYTES_MAX: usize = 64;
const RULE_BYTES_MAX: usize = 200;

/// Turns a statement into a command or a list.
///
/// # Errors
/// Fails if it names something that does not exist, or if `apply` would refuse the command.
pub fn evaluate(
    scope: &Scope<'_>,
    statement: RuleStatement,
) -> Result<Evaluation<Command>, Failure> {
    let access = scope.access();
    let (name, edit) = match statement {
        RuleStatement::Create { name, if_not_exists, using, warns } => {
            let RuleUse { rule, on, properties } = using;
            let name = key(&name)?;
            let (warehouse, place) = find(&access, &qualified(scope, on)?)?;
            if let Some(old) = BINDINGS.get(scope.store, &name) {
                let is_here = (old.warehouse, old.place) == (warehouse, place);
                let rest = if is_here { "" } else { " for another object. Choose another name" };
                let message = format!("Commit rule '{name}' already exists{rest}");
                let failure = Failure::of(errors::ALREADY_EXISTS, message);
                // With `IF NOT EXISTS`, and if the existing binding is on the same place, the
                // statement succeeds with `failure` as a warning.
                return noted_if(if_not_exists && is_here, failure).map(Evaluation::Reply);
            }
            check_rule(&rule)?;
            (name, Edit::Create { rule, warehouse, place, settings: settings(properties), warns })
        }
        RuleStatement::Alter { name, rule, properties, warns } => {
            if let Some(rule) = &rule {
                check_rule(rule)?;
            }
            let name = key(&name)?;
            let mut settings = settings(properties);
            // An expression and an installed rule have no settings in common. So a change from one
            // kind to the other removes all old settings that the statement does not set again.
            if let (Some(new), Some(old)) = (&rule, BINDINGS.get(scope.store, &name))
                && (new == expression::RULE) != (old.rule == expression::RULE)
            {
                // An empty value removes a setting.
                for setting in old.settings.into_keys() {
                    settings.entry(setting).or_default();
                }
            }
            (name, Edit::Alter { rule, settings, warns })
        }
        RuleStatement::Drop { name, if_exists } => {
            let name = key(&name)?;
            if !BINDINGS.contains(scope.store, &name) {
                return noted_if(if_exists, unknown(&name)).map(Evaluation::Reply);
            }
            (name, Edit::Drop)
        }
        RuleStatement::Show { ref catalog } => {
            // An unknown or hidden catalog must give an error instead of an empty list.
            if let Some(name) = catalog {
                find(&access, &RuleTarget::Catalog(name.clone()))?;
            }
            // A listing is read like a system table. `SHOW` is the database of all lists that are
            // named by their statements.
            let relation = RelationName::new(SHOW, &statement.to_string());
            return Ok(Evaluation::Listing(Listing::new(relation, relation::columns().0)));
        }
        RuleStatement::Check { name, on } => {
            // The host later reads the pages by the text of this statement alone. So the names in
            // it are completed now, with the session's catalog and database.
            let on = on.map(|on| qualified(scope, on)).transpose()?;
            return list_trial(&access, &RuleStatement::Check { name, on });
        }
        // `CHECK COMMIT RULE` with `USING`, for a rule that is not attached yet.
        RuleStatement::Try(using) => {
            if using.rule == expression::RULE {
                expression::check(&settings(using.properties.clone())).map_err(refusal::invalid)?;
            }
            let on = qualified(scope, using.on)?;
            return list_trial(&access, &RuleStatement::Try(RuleUse { on, ..using }));
        }
    };

    let action = Action::Bind { name, edit: Box::new(edit) };
    // Tries the command on a draft, and returns it. No file is written.
    Ok(prepare::Scope::of(scope).log_action(Client::Sql, action, Vec::new())?)
}

/// Returns one page of the list that [`evaluate`] has named by this statement.
///
/// # Errors
/// Fails if the rule or its place is gone, or if the rule fails too often.
pub fn scan(
    access: &Access<'_>,
    statement: &RuleStatement,
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    match statement {
        RuleStatement::Show { catalog } => Ok(relation::scan(access, catalog.as_deref(), cursor)),
        _ => Trial::of(access, statement)?.page(cursor),
    }
}

/// Names the list of a `CHECK COMMIT RULE`. Fails at once if its rule or place is unknown.
fn list_trial(
    access: &Access<'_>,
    statement: &RuleStatement,
) -> Result<Evaluation<Command>, Failure> {
    Trial::of(access, statement)?;
    let relation = RelationName::new(SHOW, &statement.to_string());
    Ok(Evaluation::Listing(Listing::new(relation, trial::columns().0)))
}

/// Checks the name of a binding, and returns it in lower case, as the state has it.
pub(super) fn key(name: &str) -> Result<String, Failure> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.chars().all(is_plain) {
        return Ok(name.to_ascii_lowercase());
    }
    // `PREFIX` begins the properties that turn built-in rules on, such as `rule.naming`.
    Err(refusal::invalid(match name.starts_with(PREFIX) {
        true => format!("'{name}' is the name of a property: set it with ALTER CATALOG .. SET"),
        false => format!(
            "Incorrect name '{name}' of a commit rule: it has up to {NAME_BYTES_MAX} letters, \
             digits, _ and -"
        ),
    }))
}

/// Checks that a rule is named as `name@version`, unless it is an expression.
pub(super) fn check_rule(rule: &str) -> Result<(), Failure> {
    let has_version = rule.split_once('@').is_some_and(|(name, version)| {
        !name.is_empty() && !version.is_empty() && rule.len() <= RULE_BYTES_MAX
    });
    match rule == expression::RULE || has_version && rule.chars().all(|c| c.is_ascii_graphic()) {
        true => Ok(()),
        false => Err(refusal::invalid(
            "Name the rule with its version, as in USING 'needs-owner@1.0.0'. SHOW MODULES lists \
             the installed rules",
        )),
    }
}

pub(super) fn settings(properties: Vec<Property>) -> Properties {
    properties.into_iter().map(|property| (property.key, property.value)).collect()
}

/// Returns the refusal for a binding that does not exist.
pub(super) fn unknown(name: &str) -> Failure {
    let message = format!("Unknown commit rule '{name}'. See SHOW COMMIT RULES");
    Failure::of(errors::UNKNOWN_DATABASE, message)
}

/// Completes the name of a place from the session.
pub(crate) fn qualified(scope: &Scope<'_>, target: RuleTarget) -> Result<RuleTarget, Failure> {
    let meant = |written: Option<String>| scope.catalog_name(written.as_deref()).to_owned();
    Ok(match target {
        RuleTarget::Catalog(name) => RuleTarget::Catalog(meant(Some(name))),
        RuleTarget::Database(DatabaseName { catalog, name }) => {
            RuleTarget::Database(DatabaseName { catalog: Some(meant(catalog)), name })
        }
        RuleTarget::Table(ObjectName { catalog, database, name }) => {
            let database = Some(scope.database_name(database.as_deref())?);
            RuleTarget::Table(ObjectName { catalog: Some(meant(catalog)), database, name })
        }
    })
}

/// Returns the id of the catalog and that of the place, for a complete name. Fails if the place is
/// unknown, if the caller does not see it, or if it is not in a main Iceberg catalog.
pub(crate) fn find(access: &Access<'_>, target: &RuleTarget) -> Result<(u64, u64), Failure> {
    let (catalog, database, table) = match target {
        RuleTarget::Catalog(name) => (Some(name), None, None),
        RuleTarget::Database(name) => (name.catalog.as_ref(), Some(&name.name), None),
        RuleTarget::Table(table) => {
            (table.catalog.as_ref(), table.database.as_ref(), Some(&table.name))
        }
    };
    // `CATALOG` is the internal catalog, which is no Iceberg catalog.
    let Some(catalog) = catalog.filter(|name| !name.eq_ignore_ascii_case(CATALOG)) else {
        let message = format!("{CATALOG} has no commit rules: name an Iceberg catalog");
        return Err(Failure::of(errors::UNSUPPORTED, message));
    };
    let store = access.store;
    if branches::named(store, catalog).is_some() {
        return Err(branches::only_in_lake(catalog).into());
    }

    let warehouse = keys::warehouse_id(store, catalog);
    let warehouse = warehouse.ok_or_else(|| refusal::unknown_catalog(catalog))?;
    access.check_seen(Securable::catalog(warehouse), catalog)?;

    let Some(database) = database else { return Ok((warehouse, warehouse)) };
    let namespace = names::namespace(store, warehouse, database)
        .ok_or_else(|| refusal::unknown_database(&format!("{catalog}.{database}")))?;
    let Some(table) = table else {
        access.check_seen(Securable::database(warehouse, namespace.id), database)?;
        return Ok((warehouse, namespace.id));
    };

    let object = keys::object(store, namespace.id, table)
        .ok_or_else(|| refusal::no_table(&format!("{catalog}.{database}.{table}")))?;
    access.check_seen(object.securable(warehouse), table)?;
    Ok((warehouse, object.id))
}
