//! The keys of the storage that engines get with a table. Iceberg calls it access delegation.
//!
//! An engine gets keys if it asks for them, if the catalog has the property [`PROPERTY`], and if
//! the user may read the table. The catalog only names the folders and the access. The frontend
//! that sends the answer inserts the keys from its own configuration, so they are in no log and no
//! state.

use quorate_guest::{BodyPart, HttpRequest, percent_encode};
use quorate_sql::ObjectPrivilege;

use super::folders;
use super::http::path;
use super::keys::{NAMESPACES, WAREHOUSES};
use super::model::{Kind, Object, Warehouse};
use super::prepare::Place;
use super::refusal::{Reason, Refusal};
use crate::shared::grants::{ALL, Access, Securable};

/// The property of a catalog that lets engines get keys. StarRocks gives it to its own catalogs.
pub const PROPERTY: &str = "iceberg.catalog.vended-credentials-enabled";
/// The header with the ways in which an engine can use the storage, separated by commas.
const HEADER: &str = "x-iceberg-access-delegation";
/// The way that this catalog offers.
const WAY: &str = "vended-credentials";

/// The keys for one table.
pub struct Keys {
    folders: Vec<String>,
    writes: bool,
    renewal: String,
}

/// Returns whether a client asks for keys.
pub fn is_wanted(request: &HttpRequest) -> bool {
    let ways = request.header(HEADER).unwrap_or_default();
    ways.split(',').any(|way| way.trim().eq_ignore_ascii_case(WAY))
}

/// Returns whether engines can get keys for the tables of a warehouse. A folder on a disk has none.
fn gives_keys(warehouse: &Warehouse) -> bool {
    let is_enabled = warehouse.properties.get(PROPERTY);
    is_enabled.is_some_and(|value| value.eq_ignore_ascii_case("true"))
        && !warehouse.location.starts_with("file:")
}

/// Checks that the caller may choose a folder for a table. The users of the table get keys for the
/// whole folder, but others may have files there: dropped tables, and tables with a property such
/// as `write.data.path`.
///
/// # Errors
/// Fails if the warehouse gives keys and the folder is not directly in that of the namespace,
/// unless the caller may read and write all tables of the warehouse.
pub fn check_folder(
    access: &Access<'_>,
    Place { warehouse, namespace }: &Place,
    folder: &str,
) -> Result<(), Refusal> {
    let own = folders::of_namespace(&warehouse.location, &namespace.levels);
    let is_own = folder.rsplit_once('/').is_some_and(|(parent, _)| parent == own);
    let all = Securable::object(warehouse.id, ALL, Kind::Table, ALL);
    let mut needed = [ObjectPrivilege::Select, ObjectPrivilege::Insert].into_iter();
    if is_own || !gives_keys(warehouse) || needed.all(|needed| access.may(needed, all)) {
        return Ok(());
    }
    let message = format!(
        "Access denied; the catalog {} gives engines keys for the folders of tables, so only users \
         with SELECT and INSERT on all of its tables can choose {folder}. Choose no location, or \
         one directly in {own}",
        warehouse.name
    );
    Err(Refusal::new(Reason::Denied, message))
}

impl Keys {
    /// Returns the keys for a table if the request asks for them and the caller gets any.
    pub fn wanted(request: &HttpRequest, access: &Access<'_>, object: &Object) -> Option<Self> {
        is_wanted(request).then(|| Self::of(access, object)).flatten()
    }

    /// Returns the keys for a table. They also open its earlier folders, where it still has files.
    /// Returns `None` for a view, if the catalog gives no keys, or if the caller may not read the
    /// table.
    pub fn of(access: &Access<'_>, object: &Object) -> Option<Self> {
        let namespace = NAMESPACES.get(access.store, &object.namespace)?;
        let warehouse = WAREHOUSES.get(access.store, &namespace.warehouse)?;
        let on = object.securable(warehouse.id);
        let folders = [&object.location].into_iter().chain(&object.left).cloned().collect();
        let place = Place { warehouse, namespace };
        Self::on(access, on, &place, &object.name, folders).filter(|_| object.kind == Kind::Table)
    }

    /// Returns the keys for a table that does not exist yet. The privileges of the caller on all
    /// tables of the namespace count. No other table may have files in `folder`.
    pub fn of_staged(
        access: &Access<'_>,
        place: &Place,
        name: &str,
        folder: String,
    ) -> Option<Self> {
        let on = Securable::object(place.warehouse.id, place.namespace.id, Kind::Table, ALL);
        Self::on(access, on, place, name, vec![folder])
    }

    fn on(
        access: &Access<'_>,
        on: Securable,
        Place { warehouse, namespace }: &Place,
        name: &str,
        folders: Vec<String>,
    ) -> Option<Self> {
        use ObjectPrivilege::{Delete, Insert, Select, Update};
        if !gives_keys(warehouse) || !access.may(Select, on) {
            return None;
        }
        let writes = [Insert, Update, Delete].into_iter().any(|wanted| access.may(wanted, on));
        let renewal = format!(
            "v1/{}/namespaces/{}/tables/{}/credentials",
            percent_encode(warehouse.name.as_bytes()),
            path::encode_levels(&namespace.levels),
            percent_encode(name.as_bytes())
        );
        Some(Self { folders, writes, renewal })
    }

    /// Returns the folder of the table.
    pub fn folder(&self) -> &str {
        self.folders.first().map_or("", String::as_str)
    }

    /// Returns the part of an answer in whose place the client gets the keys.
    pub fn part(&self) -> BodyPart {
        let Self { folders, writes, renewal } = self;
        BodyPart::Keys { folders: folders.clone(), writes: *writes, renewal: renewal.clone() }
    }
}
