//! Runs SQL on a branch, which statements name as the catalog `lake@dev`.
//!
//! The ordinary code of `Lake` does the work, with the store of the branch. Changes and reads come
//! by two routes, because a change on a branch needs another type of command. The router offers
//! each statement to [`evaluate`] first, which takes the changes. `SHOW`, `DESC` and `USE` come
//! later, through [`LakeOn`].
//!
//! A `Lake` is an Iceberg catalog as SQL sees it, and `Branched` is the store of a branch.

use quorate_guest::{Evaluation, Failure};
use quorate_sql::{CatalogStatement, ObjectName, Show, catalog_statement_in};

use super::{Lake, rollback};
use crate::front::branches::confined;
use crate::shared::grants::Securable;
use crate::shared::sql::columns::Described;
use crate::shared::sql::{Catalog, Scope};
use crate::state::branches::command::BranchCommand;
use crate::state::branches::{Branched, only_in_lake};
use crate::state::command::Command;

/// Evaluates a statement that changes a database, table or view on a branch. Returns `None` for any
/// other statement. `blanked` is `text` without its comments. Both are needed, because the query of
/// a view keeps its comments.
pub fn evaluate(
    scope: &Scope<'_>,
    text: &str,
    blanked: &str,
) -> Result<Option<Evaluation<BranchCommand>>, Failure> {
    let current = scope.current().catalog_name();
    // This function is called for every statement. The name of a branch has an `@`, so this test
    // spares most statements a second parse.
    if !text.contains('@') && !current.contains('@') {
        return Ok(None);
    }

    if let Some((table, wanted)) = rollback::parse(blanked)? {
        return change(scope, table.catalog.as_deref(), |lake| lake.roll_back(&table, wanted));
    }

    // The ordinary route reports a syntax error.
    let Ok(statement) = catalog_statement_in(current, text) else { return Ok(None) };
    let catalog = match &statement {
        CatalogStatement::CreateDatabase(create) => &create.name.catalog,
        CatalogStatement::AlterDatabase(alter) => &alter.name.catalog,
        CatalogStatement::DropDatabase(drop) => &drop.name.catalog,
        CatalogStatement::CreateIcebergTable(create) => &create.table.name.catalog,
        CatalogStatement::CreateTableLike(like) => &like.name.catalog,
        CatalogStatement::AlterTable(alter) => &alter.name.catalog,
        CatalogStatement::UnsetProperties(unset) => &unset.table.catalog,
        CatalogStatement::TruncateTable(truncate) => &truncate.name.catalog,
        CatalogStatement::DropTable(drop) => &drop.name.catalog,
        CatalogStatement::RecoverTable(name) => &name.catalog,
        CatalogStatement::CreateView(create) => &create.name.catalog,
        CatalogStatement::AlterView(alter) => &alter.name.catalog,
        CatalogStatement::DropView(drop) => &drop.name.catalog,
        _ => return Ok(None),
    };
    change(scope, catalog.clone().as_deref(), |lake| lake.command(statement))
}

/// Runs `change` on the branch that `catalog`, or else the session, names. Returns `None` if that
/// is no branch.
fn change(
    scope: &Scope<'_>,
    catalog: Option<&str>,
    change: impl FnOnce(&Lake<'_>) -> Result<Evaluation<Command>, Failure>,
) -> Result<Option<Evaluation<BranchCommand>>, Failure> {
    let name = scope.catalog_name(catalog);
    let Some(lake) = LakeOn::open(scope, name)? else { return Ok(None) };
    // Fails unless the caller may write on the branch. `confined` then wraps the command so that it
    // changes only the branch.
    lake.branched.check_open()?;
    Ok(Some(confined(&lake.branched, lake.with(change)?, None)?))
}

/// An Iceberg catalog on a branch, for reads. It refuses all changes, because [`evaluate`] has
/// already taken those that a branch allows.
pub struct LakeOn<'a> {
    scope: &'a Scope<'a>,
    branched: Branched<'a>,
}

impl<'a> LakeOn<'a> {
    /// Returns the branch with this name, or `None` if the name is not that of a branch.
    pub fn open(scope: &'a Scope<'a>, name: &str) -> Result<Option<Self>, Failure> {
        let branched = Branched::open(scope.context, scope.store, name)?;
        Ok(branched.map(|branched| Self { scope, branched }))
    }

    /// Runs `work` with a `Lake` that reads the store of the branch.
    fn with<T>(&self, work: impl FnOnce(&Lake<'_>) -> T) -> T {
        let scope = Scope { store: &self.branched, ..*self.scope };
        work(&Lake { scope: &scope, warehouse: self.branched.warehouse.clone(), moment: None })
    }

    /// Fails with the message that only the main catalog offers this.
    fn refuse<T>(&self) -> Result<T, Failure> {
        Err(only_in_lake(&self.branched.warehouse.name).into())
    }
}

impl Catalog for LakeOn<'_> {
    type Command = Command;

    fn identity(&self) -> (u64, &str) {
        (self.branched.warehouse.id, &self.branched.warehouse.name)
    }

    fn write(&self, _statement: CatalogStatement) -> Result<Evaluation<Command>, Failure> {
        self.refuse()
    }

    fn show(&self, show: Show) -> Result<Evaluation<Command>, Failure> {
        self.with(|lake| lake.show(show))
    }

    fn describe(&self, name: &ObjectName) -> Result<Described, Failure> {
        self.with(|lake| lake.describe(name))
    }

    fn use_database(&self, name: &str) -> Result<String, Failure> {
        self.with(|lake| lake.use_database(name))
    }

    fn find_database(&self, _name: &str) -> Result<Securable, Failure> {
        self.refuse()
    }

    fn find_object(&self, _name: &ObjectName) -> Result<Securable, Failure> {
        self.refuse()
    }
}
