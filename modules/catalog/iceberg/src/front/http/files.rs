//! Tells the host whether it may send a file of a table to the caller.
//!
//! The console shows the rows of a table by reading its files through the frontend. Before each
//! file, the host sends `GET ../tables/{table}/file-access?location=..`, which is no part of
//! Iceberg's specification. The caller needs `SELECT`, and the file must lie in a location of the
//! table (`state/readable.rs`).
//!
//! A file can have deleted rows, dropped columns, and rows that a query engine would mask. So a
//! caller gets only the files that vended credentials or signatures would open. Administrators are
//! exempt, because they can create a catalog around any file.
//!
//! A `Call` is one REST request with the state that it reads. Its `branch` or `moment` is set if
//! the prefix names a branch or a point in time. A *warehouse* is the record of a catalog.

use quorate_guest::{HttpAnswer, percent_encode};
use quorate_sql::ObjectPrivilege;

use super::path::parameter;
use super::{Call, Evaluated, reply};
use crate::format::folders;
use crate::format::refusal::{Reason, Refusal};
use crate::state::access_of;
use crate::state::delegation::{PROPERTY, gives_keys, vends_directory};
use crate::state::keys::WAREHOUSES;
use crate::state::model::Kind;
use crate::state::readable;

impl Call<'_> {
    /// Answers with two encoded URLs in headers: the file that was checked, and the folder below
    /// which the host must follow no symbolic link.
    pub(super) fn file_access(&self) -> Evaluated {
        let scope = &self.scope;
        let id = self.warehouse_id()?;
        let table = scope.object(Kind::Table, self.warehouse(), &self.levels(), self.name())?;
        scope.access().check(ObjectPrivilege::Select, table.securable(id), &table.name)?;
        // `resolve` gives the URL the one form in which locations are compared: for example,
        // `file:/x` becomes `file:///x`.
        let file = folders::resolve(&parameter(self.request, "location")?.unwrap_or_default())?;

        // The file is checked against today's record of the main catalog, also for a request at a
        // point in time or on a branch. `past.present` is the state of today.
        let present = self.moment.map_or(scope.store, |shown| shown.past.present);
        let present = self.branch.map_or(present, |branched| branched.past.present);
        let warehouse = WAREHOUSES.get(present, &id).expect("a name leads to a warehouse");
        let main_access = access_of(scope.context, present);

        // The *origin* is the table's record in the main catalog when the branch began.
        match self.branch.map(|branched| (&branched.warehouse, branched.origin(table.id))) {
            // The request is not on a branch.
            None => readable::check(&main_access, &warehouse, &table, &file)?,
            // The table was created on the branch.
            Some((own, None)) => readable::check(&scope.access(), own, &table, &file)?,
            // The file was written on the branch. On a branch, the parent folder of the table's
            // location has only files of this table.
            Some(_) if folders::is_in(&file, folders::parent(&table.location)) => {
                // Only kinds of files that have rows, or lead to rows, may be read.
                readable::check_ending(&file)?;
            }
            // The table has inherited the file from the main catalog.
            Some((_, Some(origin))) => readable::check(&main_access, &warehouse, &origin, &file)?,
        }

        let is_delegated = self.keys(&table).is_some_and(|keys| keys.opens(&file));
        if !(is_delegated || vends_directory(&warehouse) || main_access.is_full()) {
            let message = if gives_keys(&warehouse) {
                format!("Cannot read {file}: your credentials for the table do not cover the file")
            } else {
                format!(
                    "The catalog {} gives its users no access to files. Use a query engine, or ask \
                     an administrator to set the catalog's property '{PROPERTY}' to true",
                    warehouse.name
                )
            };
            return Err(Refusal::new(Reason::Denied, message));
        }

        let answer = HttpAnswer::new(204)
            .with_header("quorate-file", percent_encode(file.as_bytes()))
            .with_header("quorate-folder", percent_encode(warehouse.location.as_bytes()));
        Ok(reply(answer))
    }
}
