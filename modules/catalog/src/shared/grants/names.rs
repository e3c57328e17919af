//! Finds the objects that `GRANT` names, and the names of objects on which something is granted.

use quorate_guest::{Failure, ReadStore};
use quorate_sql::{DatabaseName, GrantTarget, ObjectName};

use super::{ALL, INTERNAL, ObjectType, Securable};
use crate::evaluate::Scope;
use crate::iceberg;
use crate::iceberg::names::dotted;
use crate::shared::refusal;
use crate::starrocks::keys::{self, DATABASES, OBJECTS};
use crate::starrocks::query::{CATALOG, is_system};

/// Returns the objects of a `GRANT` with their names. A set has the name of its place.
///
/// # Errors
/// Fails if a name does not exist, or belongs to an object of another type.
pub(super) fn objects(
    scope: &Scope<'_>,
    target: &GrantTarget,
) -> Result<Vec<(Securable, String)>, Failure> {
    match target {
        GrantTarget::AllCatalogs => Ok(vec![(Securable::catalog(ALL), String::new())]),
        GrantTarget::Catalogs(names) => {
            names.iter().map(|name| catalog(scope, Some(name))).collect()
        }
        GrantTarget::AllDatabases => {
            let (on, name) = catalog(scope, None)?;
            Ok(vec![(Securable::database(on.catalog, ALL), name)])
        }
        GrantTarget::Databases(names) => names.iter().map(|name| database(scope, name)).collect(),
        GrantTarget::AllTables { views, database: of } => {
            let (on, name) = match of {
                Some(name) => database(scope, name)?,
                None => catalog(scope, None)?,
            };
            let all = Securable::object(on.catalog, on.database, object_type(*views), ALL);
            Ok(vec![(all, name)])
        }
        GrantTarget::Tables { views, names } => {
            names.iter().map(|name| object(scope, object_type(*views), name)).collect()
        }
    }
}

fn object_type(is_view: bool) -> ObjectType {
    if is_view { ObjectType::View } else { ObjectType::Table }
}

/// Returns the catalog with this name or, without a name, the session's.
fn catalog(scope: &Scope<'_>, name: Option<&String>) -> Result<(Securable, String), Failure> {
    Ok(match scope.lake(name.map(String::as_str))? {
        Some(lake) => (Securable::catalog(lake.warehouse.id), lake.warehouse.name),
        None => (Securable::catalog(INTERNAL), CATALOG.to_owned()),
    })
}

fn database(scope: &Scope<'_>, name: &DatabaseName) -> Result<(Securable, String), Failure> {
    let DatabaseName { catalog, name } = name;
    if is_system(name) {
        return Err(refusal::read_only(&scope.context.caller.name, name));
    }
    let on = match scope.lake(catalog.as_deref())? {
        Some(lake) => Securable::database(lake.warehouse.id, lake.namespace(Some(name))?.id),
        None => {
            let found = keys::database(scope.store, name);
            let found = found.ok_or_else(|| refusal::unknown_database(name))?;
            Securable::database(INTERNAL, found.id)
        }
    };
    Ok((on, name.clone()))
}

fn object(
    scope: &Scope<'_>,
    wanted: ObjectType,
    name: &ObjectName,
) -> Result<(Securable, String), Failure> {
    let on = match scope.lake(name.catalog.as_deref())? {
        Some(lake) => {
            let object = lake.object(name)?;
            Securable::object(lake.warehouse.id, object.namespace, object.kind, object.id)
        }
        None => {
            let place = scope.database_of(name)?;
            let database = keys::database(scope.store, &place);
            let database = database.ok_or_else(|| refusal::unknown_database(&place))?;
            let entry = keys::entry(scope.store, database.id, &name.name);
            let entry =
                entry.ok_or_else(|| refusal::no_table(&format!("{place}.{}", name.name)))?;
            Securable::object(INTERNAL, database.id, entry.kind, entry.id)
        }
    };
    match on.object_type == wanted {
        true => Ok((on, name.name.clone())),
        false => Err(refusal::wrong_object(&name.name, wanted.keyword())),
    }
}

/// The names of an object. `None` stands for all, and for a level that the object does not have.
pub(super) struct Names {
    pub catalog: Option<String>,
    pub database: Option<String>,
    pub object: Option<String>,
}

/// Returns the present names of an object, or `None` if it was dropped.
pub(super) fn of(store: &dyn ReadStore, on: Securable) -> Option<Names> {
    let Securable { catalog, database, object, .. } = on;
    let name = |id: u64, find: &dyn Fn() -> Option<String>| match id {
        ALL => Some(None),
        _ => find().map(Some),
    };
    if catalog == INTERNAL {
        let database_name = || DATABASES.get(store, &database).map(|found| found.name);
        let object_name =
            || OBJECTS.get(store, &(database, object)).map(|found| found.name().to_owned());
        return Some(Names {
            catalog: Some(CATALOG.to_owned()),
            database: name(database, &database_name)?,
            object: name(object, &object_name)?,
        });
    }
    let catalog_name = || iceberg::keys::WAREHOUSES.get(store, &catalog).map(|found| found.name);
    let database_name = || {
        let found = iceberg::keys::live_namespace(store, database)?;
        Some(dotted(&found.levels, None))
    };
    let object_name = || {
        let found = iceberg::keys::OBJECTS.get(store, &object)?;
        (found.namespace == database).then_some(found.name)
    };
    Some(Names {
        catalog: name(catalog, &catalog_name)?,
        database: name(database, &database_name)?,
        object: name(object, &object_name)?,
    })
}
