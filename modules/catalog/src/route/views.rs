//! Passes on statements about views. The query of an internal view may read any catalog.

use quorate_guest::{Evaluation, Failure, errors};
use quorate_sql::{CatalogStatement, MaterializedStatement, ObjectName, ObjectPrivilege};

use super::choice::choose;
use super::command::{Command, wrap};
use crate::shared::grants::INTERNAL;
use crate::shared::refusal;
use crate::shared::sql::Scope;
use crate::shared::sql::columns::Described;
use crate::starrocks::{Definer, Internal, Source};

/// Evaluates a statement about a view or materialized view of `catalog`.
///
/// # Errors
/// Fails if the statement is invalid or does not fit the state.
pub fn evaluate(
    scope: &Scope<'_>,
    catalog: Option<&str>,
    statement: CatalogStatement,
) -> Result<Evaluation<Command>, Failure> {
    let chosen = choose(scope, catalog)?;
    let external = |name: &ObjectName| {
        // StarRocks has kinds of catalogs that cannot be created here, such as those of Hive.
        let may_be_elsewhere =
            |name: &str| !name.contains('@') && name != scope.current().catalog_name();
        let catalog = match choose(scope, name.catalog.as_deref()) {
            Err(why)
                if why.code == errors::UNKNOWN_DATABASE.number
                    && name.catalog.as_deref().is_some_and(may_be_elsewhere) =>
            {
                return Ok((Source::elsewhere(), Described::default()));
            }
            chosen => chosen?,
        };
        // It is first, because it hides from the caller whether an unseen table exists.
        let described = catalog.describe(name)?;
        let on = catalog.find_object(name)?;
        scope.access().check(ObjectPrivilege::Select, on, &name.name)?;
        Ok((on, described))
    };
    let internal = Internal { scope };
    let definer = Definer::new(&internal, &external);
    match (chosen.identity().0 == INTERNAL, statement) {
        (true, CatalogStatement::CreateView(view)) => definer.create(view, None).map(wrap),
        (true, CatalogStatement::AlterView(alter)) => definer.alter(alter).map(wrap),
        (true, CatalogStatement::Materialized(statement)) => match *statement {
            MaterializedStatement::Create { view, layout } => {
                definer.create(Box::new(view), Some(layout)).map(wrap)
            }
            other => chosen.write(CatalogStatement::Materialized(Box::new(other))),
        },
        (false, CatalogStatement::Materialized(_)) => Err(not_external()),
        (_, statement) => chosen.write(statement),
    }
}

/// Returns the refusal for a materialized view outside of the internal catalog.
pub fn not_external() -> Failure {
    refusal::unsupported("materialized views in an external catalog")
}
