//! Tells the host whether it may send a file of a table to the caller. The console shows rows so.

use quorate_guest::{HttpAnswer, percent_encode};
use quorate_sql::ObjectPrivilege;

use super::path::parameter;
use super::{Call, Evaluated, reply};
use crate::iceberg::format::folders;
use crate::iceberg::state::keys::WAREHOUSES;
use crate::iceberg::state::model::Kind;
use crate::iceberg::state::readable;
use crate::shared::grants::Access;

impl Call<'_> {
    /// Answers with two encoded URLs in headers: the file that was checked, and the folder below
    /// which the host must follow no symbolic link.
    pub(super) fn file_access(&self) -> Evaluated {
        let (scope, id) = (&self.scope, self.warehouse_id()?);
        let table = scope.object(Kind::Table, self.warehouse(), &self.levels(), self.name())?;
        scope.access().check(ObjectPrivilege::Select, table.securable(id), &table.name)?;
        let file = folders::resolve(&parameter(self.request, "location")?.unwrap_or_default())?;
        let present = self.moment.map_or(scope.store, |shown| shown.past.present);
        let warehouse = WAREHOUSES.get(present, &id).expect("a name leads to a warehouse");
        readable::check(&Access::new(scope.context, present), &warehouse, &table, &file)?;
        let answer = HttpAnswer::new(204)
            .with_header("quorate-file", percent_encode(file.as_bytes()))
            .with_header("quorate-folder", percent_encode(warehouse.location.as_bytes()));
        Ok(reply(answer))
    }
}
