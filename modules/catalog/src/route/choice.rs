//! Chooses the catalog for a name in a statement.

use catalog_iceberg::{Lake, LakeAt, LakeOn};
use quorate_guest::{Evaluation, Failure};
use quorate_sql::{CatalogStatement, ObjectName, Show};

use super::command::{Command, wrap};
use crate::shared::grants::Securable;
use crate::shared::names::CATALOG;
use crate::shared::sql::columns::Described;
use crate::shared::sql::{Catalog, Scope};
use crate::starrocks::Internal;

/// A catalog of either kind.
pub type Chosen<'a> = Box<dyn Catalog<Command = Command> + 'a>;

/// Returns the catalog with this name or, without a name, the session's.
///
/// # Errors
/// Fails if there is no such catalog.
pub fn choose<'a>(scope: &'a Scope<'a>, name: Option<&str>) -> Result<Chosen<'a>, Failure> {
    let name = scope.catalog_name(name);
    if let Some(branch) = LakeOn::open(scope, name)? {
        return Ok(Box::new(Wrapping(branch)));
    }
    if let Some(moment) = LakeAt::open(scope, name)? {
        return Ok(Box::new(Wrapping(moment)));
    }
    Ok(match name.eq_ignore_ascii_case(CATALOG) {
        true => Box::new(Wrapping(Internal { scope })),
        false => Box::new(Wrapping(Lake::open(scope, name)?)),
    })
}

/// A catalog whose commands become those of the module.
struct Wrapping<C>(C);

impl<C: Catalog<Command: Into<Command>>> Catalog for Wrapping<C> {
    type Command = Command;

    fn identity(&self) -> (u64, &str) {
        self.0.identity()
    }

    fn write(&self, statement: CatalogStatement) -> Result<Evaluation<Command>, Failure> {
        self.0.write(statement).map(wrap)
    }

    fn show(&self, show: Show) -> Result<Evaluation<Command>, Failure> {
        self.0.show(show).map(wrap)
    }

    fn describe(&self, name: &ObjectName) -> Result<Described, Failure> {
        self.0.describe(name)
    }

    fn use_database(&self, name: &str) -> Result<String, Failure> {
        self.0.use_database(name)
    }

    fn find_database(&self, name: &str) -> Result<Securable, Failure> {
        self.0.find_database(name)
    }

    fn find_object(&self, name: &ObjectName) -> Result<Securable, Failure> {
        self.0.find_object(name)
    }
}
