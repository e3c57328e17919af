//! New tables and views.

use super::metadata::Metadata;
use super::{Place, Prepared, Scope, in_warehouse};
use crate::iceberg::command::{Action, Target};
use crate::iceberg::metadata::{NewTable, NewView, Table};
use crate::iceberg::model::Kind;
use crate::iceberg::names::check_name;
use crate::iceberg::random::Random;
use crate::iceberg::refusal::Refusal;
use crate::iceberg::{delegation, folders};
use crate::shared::draft::Draft;

/// The beginning of warehouse properties that new tables get unless the request has other values.
/// Clients get them too, and apply them as well.
pub const TABLE_DEFAULT: &str = "table-default.";
/// The beginning of warehouse properties that replace those of the request.
pub const TABLE_OVERRIDE: &str = "table-override.";

/// Documents to write: locations and contents.
type Documents = Vec<(String, Vec<u8>)>;

impl Scope<'_> {
    /// Prepares a new table.
    ///
    /// # Errors
    /// Fails if the request contradicts itself, or if name or location are invalid.
    pub fn create_table(&self, place: &Place, request: NewTable) -> Result<Prepared, Refusal> {
        let (name, mut random) = (request.name.clone(), self.random());
        let table = self.new_table(place, request, &mut random)?;
        let documents = folder_markers(&table.location, &["data"], &mut random);
        self.create(place, Kind::Table, name, &Metadata::Table(table), documents, random)
    }

    /// Returns the first metadata of a table that the client will create with a commit. It may
    /// write data before, so documents are written where it needs folders. Nothing is logged.
    ///
    /// # Errors
    /// As [`create_table`](Self::create_table).
    pub fn stage_table(
        &self,
        place: &Place,
        request: NewTable,
    ) -> Result<(Table<'static>, Documents), Refusal> {
        self.check_creation(Kind::Table, place)?;
        self.check_free(place, &request.name)?;
        let mut random = self.random();
        let table = self.new_table(place, request, &mut random)?;
        // The client writes there before the commit that checks it again. No object has the id 0.
        let (folder, mut draft) = (folders::normal(&table.location)?, Draft::new(self.store));
        delegation::check_folder(&self.access(), place, &folder)?;
        folders::place(&mut draft, &place.warehouse.location, 0, &folder)?;
        let documents = folder_markers(&table.location, &["data", "metadata"], &mut random);
        Ok((table, documents))
    }

    /// Prepares a new view.
    ///
    /// # Errors
    /// As [`create_table`](Self::create_table).
    pub fn create_view(
        &self,
        place: &Place,
        mut request: NewView<'_>,
    ) -> Result<Prepared, Refusal> {
        let (name, mut random) = (request.name.clone(), self.random());
        let wanted = request.location.take();
        let location = self.new_location(place, wanted, &name, &mut random)?;
        let view = request.build(&location, &random.uuid(), self.now_ms())?;
        self.create(place, Kind::View, name, &Metadata::View(view), Vec::new(), random)
    }

    fn create(
        &self,
        place: &Place,
        kind: Kind,
        name: String,
        metadata: &Metadata<'_>,
        mut documents: Documents,
        mut random: Random,
    ) -> Result<Prepared, Refusal> {
        let target = Target::New { kind, namespace: place.namespace.id, name, version: 0 };
        let (swap, document) = metadata.swap(&place.warehouse, target, 0, None, &mut random)?;
        documents.push((swap.metadata.location.clone(), document));
        Ok(Prepared::Write(documents, Action::Commit(Box::new(swap))))
    }

    fn new_table(
        &self,
        place: &Place,
        mut request: NewTable,
        random: &mut Random,
    ) -> Result<Table<'static>, Refusal> {
        let wanted = request.location.take();
        let location = self.new_location(place, wanted, &request.name, random)?;
        for (name, value) in &place.warehouse.properties {
            if let Some(name) = name.strip_prefix(TABLE_DEFAULT) {
                request.properties.entry(name.to_owned()).or_insert_with(|| value.clone());
            } else if let Some(name) = name.strip_prefix(TABLE_OVERRIDE) {
                request.properties.insert(name.to_owned(), value.clone());
            }
        }
        Ok(request.build(&location, &random.uuid(), self.now_ms())?)
    }

    /// Returns the location of a new object. Keeps the client's spelling if it wants a certain one.
    pub(super) fn new_location(
        &self,
        place: &Place,
        wanted: Option<String>,
        name: &str,
        random: &mut Random,
    ) -> Result<String, Refusal> {
        check_name(name)?;
        match wanted {
            Some(location) => in_warehouse(&place.warehouse, &location).map(|_| location),
            None => {
                let Place { warehouse, namespace } = place;
                Ok(folders::new_location(&warehouse.location, &namespace.levels, name, random))
            }
        }
    }
}

/// Returns documents below a table in a file system, so that the folders exist. DuckDB does not
/// create them. Object stores have no folders.
fn folder_markers(location: &str, folders: &[&str], random: &mut Random) -> Documents {
    if !location.starts_with("file:") {
        return Vec::new();
    }
    let Ok(location) = folders::normal(location) else { return Vec::new() };
    let marker =
        |folder: &&str| (format!("{location}/{folder}/.folder-{}", random.id()), Vec::new());
    folders.iter().map(marker).collect()
}
