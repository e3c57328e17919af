//! Tells the host whether it may send a file of a table to the caller. The console shows rows so.

use quorate_guest::{HttpAnswer, percent_encode};
use quorate_sql::ObjectPrivilege;

use super::path::parameter;
use super::{Call, Evaluated, reply};
use crate::format::folders;
use crate::state::access_of;
use crate::state::keys::WAREHOUSES;
use crate::state::model::Kind;
use crate::state::readable;

impl Call<'_> {
    /// Answers with two encoded URLs in headers: the file that was checked, and the folder below
    /// which the host must follow no symbolic link.
    pub(super) fn file_access(&self) -> Evaluated {
        let (scope, id) = (&self.scope, self.warehouse_id()?);
        let table = scope.object(Kind::Table, self.warehouse(), &self.levels(), self.name())?;
        scope.access().check(ObjectPrivilege::Select, table.securable(id), &table.name)?;
        let file = folders::resolve(&parameter(self.request, "location")?.unwrap_or_default())?;
        let present = self.moment.map_or(scope.store, |shown| shown.past.present);
        let present = self.branch.map_or(present, |branched| branched.past.present);
        let warehouse = WAREHOUSES.get(present, &id).expect("a name leads to a warehouse");
        let lake = access_of(scope.context, present);
        match self.branch.map(|branched| (&branched.warehouse, branched.origin(table.id))) {
            None => readable::check(&lake, &warehouse, &table, &file)?,
            Some((own, None)) => readable::check(&scope.access(), own, &table, &file)?,
            // The folder around a fork has only files of this table.
            Some(_) if folders::is_in(&file, folders::parent(&table.location)) => {
                readable::check_ending(&file)?;
            }
            Some((_, Some(origin))) => readable::check(&lake, &warehouse, &origin, &file)?,
        }
        let answer = HttpAnswer::new(204)
            .with_header("quorate-file", percent_encode(file.as_bytes()))
            .with_header("quorate-folder", percent_encode(warehouse.location.as_bytes()));
        Ok(reply(answer))
    }
}
