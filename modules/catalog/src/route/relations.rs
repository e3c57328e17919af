//! Passes the relations that the host reads to their catalogs.
//!
//! The name of a relation has a catalog only if that is an external one, or if the relation is a
//! table or view of a client. The relations in the database `quorate` and the recycle bin span all
//! catalogs, so their names have none.

use catalog_iceberg as iceberg;
use catalog_iceberg::front::branches::relation as branches;
use catalog_iceberg::front::holds::relations as holds;
use catalog_iceberg::front::inventory;
use catalog_iceberg::front::moments as history;
use catalog_iceberg::front::restore::{explain, relation as restores};
use catalog_iceberg::front::sql::table_names;
use catalog_iceberg::front::webhooks::relation as webhooks;
use catalog_iceberg::front::{maintenance, rules};
use quorate_guest::{Constraint, Failure, Relation, RelationName, RelationPage};
use quorate_sql::{CatalogStatement, Show, catalog_statement};

use super::{grants, hints, recycled};
use crate::shared::changes::{self, DATABASE};
use crate::shared::grants::Access;
use crate::shared::names::CATALOG;
use crate::shared::sql::list::SHOW;
use crate::shared::sql::relations;
use crate::starrocks::{self, colocation};

/// Returns the relations that do not depend on the state.
pub fn fixed() -> Vec<Relation> {
    let system = relations::all().map(|relation| relation.describe());
    let own = [changes::describe(), history::describe(), grants::relation::describe()];
    let own = own.into_iter().chain([colocation::relation::describe(), table_names::describe()]);
    let lake = maintenance::relations::describe().chain(inventory::describe());
    let lake =
        lake.chain([rules::relation::describe(), restores::describe()]).chain(holds::describe());
    let mut all: Vec<_> = system.chain(own).chain(lake).collect();
    all.push(branches::describe());
    all.push(webhooks::describe());
    all.push(rules::refused::describe());
    all.sort_by(|one, other| one.name.cmp(&other.name));
    all
}

/// Describes a relation that [`fixed`] does not list. Returns `None` if there is none.
///
/// # Errors
/// Fails if the caller lacks a privilege, and for Iceberg tables, whose rows engines read.
pub fn find(access: &Access<'_>, name: &RelationName) -> Result<Option<Relation>, Failure> {
    match name.catalog {
        Some(_) => iceberg::relation(access, name),
        None => match starrocks::relation(access, name)? {
            None => hints::unknown_relation(access, name).map_or(Ok(None), Err),
            found => Ok(found),
        },
    }
}

/// Returns one page of a relation.
///
/// # Errors
/// Fails if the relation is unknown, if the caller lacks a privilege, or if the cursor is invalid.
pub fn scan(
    access: &Access<'_>,
    name: &RelationName,
    constraints: &[Constraint],
    cursor: Option<&[u8]>,
) -> Result<RelationPage, Failure> {
    match name.catalog.as_deref() {
        Some(CATALOG) => return starrocks::scan(access, name, constraints, cursor),
        Some(_) => return iceberg::scan(access, name, constraints, cursor),
        None => {}
    }
    if let Some(wanted) = name.name.strip_prefix(explain::LIST).filter(|_| name.schema == SHOW) {
        return explain::scan(access, wanted, cursor);
    }
    match (name.schema == SHOW).then(|| catalog_statement(&name.name)) {
        Some(Ok(CatalogStatement::Show(Show::RecycleBin(filter)))) => {
            return Ok(recycled::scan(access, filter.as_ref(), cursor));
        }
        Some(Ok(CatalogStatement::Rule(statement))) => {
            return rules::statements::scan(access, &statement, cursor);
        }
        _ => {}
    }
    match (name.schema.as_str(), name.name.as_str()) {
        (SHOW, iceberg::front::upgrade::NAME) => Ok(iceberg::front::upgrade::scan(access, cursor)),
        (DATABASE, changes::NAME) => Ok(super::changes::scan(access, constraints, cursor)),
        (DATABASE, grants::relation::NAME) => grants::relation::scan(access, constraints, cursor),
        (DATABASE, colocation::relation::NAME) => Ok(colocation::relation::scan(access, cursor)),
        (DATABASE, rules::relation::NAME) => rules::relation::filtered(access, constraints, cursor),
        (DATABASE, rules::refused::NAME) => Ok(rules::refused::scan(access, cursor)),
        (DATABASE, branches::NAME) => branches::scan(access, constraints, cursor),
        (DATABASE, restores::NAME) => Ok(restores::scan(access, cursor)),
        (DATABASE, history::NAME) => history::filtered(access, constraints, cursor),
        (DATABASE, table_names::NAME) => table_names::scan(access, constraints, cursor),
        (DATABASE, webhooks::NAME) => Ok(webhooks::scan(access, cursor)),
        (DATABASE, holds::FOR_PEOPLE) => holds::filtered(access, constraints, cursor),
        (DATABASE, holds::FOR_CLEAN) => holds::named(access, constraints, cursor),
        (DATABASE, name) => maintenance::filtered::scan(access, name, constraints, cursor)
            .unwrap_or_else(|| inventory::filtered::scan(access, name, constraints, cursor)),
        _ => starrocks::scan(access, name, constraints, cursor),
    }
}
