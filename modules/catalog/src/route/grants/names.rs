//! Finds the objects that `GRANT` names, and the names of objects on which something is granted.

use catalog_iceberg as iceberg;
use catalog_iceberg::state::branches::Branched;
use quorate_guest::{Failure, ReadStore};
use quorate_sql::{DatabaseName, GrantTarget, ObjectName, ObjectPrivilege};

use crate::route::choice::choose;
use crate::shared::grants::{ALL, INTERNAL, Names, ObjectType, Securable};
use crate::shared::names::{INFORMATION_SCHEMA, is_information_schema, is_system};
use crate::shared::refusal;
use crate::shared::sql::{Scope, relations};
use crate::starrocks;

/// Returns the objects of a `GRANT` with their names. A set has the name of its place. `within` is
/// the catalog of `ALL DATABASES`, if that is not the session's.
///
/// # Errors
/// Fails if a name does not exist, or belongs to an object of another type.
pub(super) fn objects(
    scope: &Scope<'_>,
    within: Option<&String>,
    target: &GrantTarget,
) -> Result<Vec<(Securable, String)>, Failure> {
    match target {
        GrantTarget::AllCatalogs => Ok(vec![(Securable::catalog(ALL), String::new())]),
        GrantTarget::Catalogs(names) => {
            let find = |name: &String| match Branched::open(scope.context, scope.store, name)? {
                Some(branched) => Ok((branched.branch.securable(), branched.warehouse.name)),
                None => catalog(scope, Some(name)),
            };
            names.iter().map(find).collect()
        }
        GrantTarget::AllDatabases => {
            let (on, name) = catalog(scope, within)?;
            Ok(vec![(Securable::database(on.catalog, ALL), name)])
        }
        GrantTarget::Databases(names) => names.iter().map(|name| database(scope, name)).collect(),
        GrantTarget::AllTables { views, database } => {
            all(scope, within, object_type(*views), database.as_ref())
        }
        GrantTarget::AllMaterialized(database) => {
            all(scope, within, ObjectType::Materialized, database.as_ref())
        }
        GrantTarget::Materialized(names) => {
            names.iter().map(|name| object(scope, ObjectType::Materialized, name)).collect()
        }
        GrantTarget::Tables { views, names } => {
            names.iter().map(|name| object(scope, object_type(*views), name)).collect()
        }
    }
}

/// Returns all objects of a type in a database or, without one, in a catalog.
fn all(
    scope: &Scope<'_>,
    within: Option<&String>,
    object_type: ObjectType,
    of: Option<&DatabaseName>,
) -> Result<Vec<(Securable, String)>, Failure> {
    let (on, name) = match of {
        Some(name) if is_system(&name.name) && !is_information_schema(&name.name) => {
            return Err(refusal::unsupported(&format!(
                "privileges on the tables of {}",
                name.name
            )));
        }
        Some(name) => database(scope, name)?,
        None => catalog(scope, within)?,
    };
    Ok(vec![(Securable::object(on.catalog, on.database, object_type, ALL), name)])
}

/// Removes the tables of information_schema from a `GRANT` of `SELECT` or `ALL`, because every
/// user may read them. Returns true if it names nothing else.
///
/// # Errors
/// Fails if one of them does not exist.
pub(super) fn remove_public(
    scope: &Scope<'_>,
    target: &mut GrantTarget,
    privileges: &[ObjectPrivilege],
) -> Result<bool, Failure> {
    if privileges.iter().any(|privilege| *privilege != ObjectPrivilege::Select) {
        return Ok(false);
    }
    match target {
        GrantTarget::AllTables { database: Some(database), .. } => {
            choose(scope, database.catalog.as_deref())?;
            Ok(is_information_schema(&database.name))
        }
        GrantTarget::Tables { names, .. } => {
            let is_public = |name: &ObjectName| {
                name.database
                    .as_deref()
                    .or(scope.current().database)
                    .is_some_and(is_information_schema)
            };
            for name in names.iter().filter(|name| is_public(name)) {
                relations::existing(INFORMATION_SCHEMA, &name.name)?;
            }
            names.retain(|name| !is_public(name));
            Ok(names.is_empty())
        }
        _ => Ok(false),
    }
}

fn object_type(is_view: bool) -> ObjectType {
    if is_view { ObjectType::View } else { ObjectType::Table }
}

/// Returns the catalog with this name or, without a name, the session's.
fn catalog(scope: &Scope<'_>, name: Option<&String>) -> Result<(Securable, String), Failure> {
    let catalog = choose(scope, name.map(String::as_str))?;
    let (id, name) = catalog.identity();
    match iceberg::state::moments::shown::read_only(scope.store, name) {
        Some(refusal) => Err(refusal.into()),
        None => Ok((Securable::catalog(id), name.to_owned())),
    }
}

fn database(scope: &Scope<'_>, name: &DatabaseName) -> Result<(Securable, String), Failure> {
    let DatabaseName { catalog, name } = name;
    scope.check_writable(name)?;
    Ok((choose(scope, catalog.as_deref())?.find_database(name)?, name.clone()))
}

fn object(
    scope: &Scope<'_>,
    wanted: ObjectType,
    name: &ObjectName,
) -> Result<(Securable, String), Failure> {
    let on = choose(scope, name.catalog.as_deref())?.find_object(name)?;
    match on.object_type == wanted {
        true => Ok((on, name.name.clone())),
        false => Err(refusal::wrong_object(&name.name, wanted.keyword())),
    }
}

/// Returns the present names of an object, or `None` if it was dropped.
pub(super) fn of(store: &dyn ReadStore, on: Securable) -> Option<Names> {
    match on.catalog {
        INTERNAL => starrocks::names_of(store, on),
        _ => iceberg::names_of(store, on),
    }
}

/// Returns the names that lead a `GRANT` to exactly this object of any catalog, if there are any.
pub fn namer(store: &dyn ReadStore, on: Securable) -> Option<Names> {
    match on.catalog {
        INTERNAL => starrocks::names_of(store, on),
        _ => iceberg::state::sql_names::in_grant(store, on),
    }
}
