//! `SHOW CREATE` for an Iceberg catalog, database, table or view. `Lake::show` calls this file.
//!
//! The statement for a table or view is made from its metadata file (*document*), so the first
//! evaluation asks the host to read that file. *Gaps* are the parts that the statement cannot
//! express; the user gets them as warnings.
//!
//! A `Lake` is an Iceberg catalog as SQL sees it. `Found` has the record of a table or view, and
//! its *definition*: the state's summary of its columns and properties.

use quorate_guest::{Evaluation, Failure, Reply, errors};
use quorate_sql::{CreateOf, CreateView, ObjectName, ObjectPrivilege, ViewColumn};

use super::{Found, Lake, broken, definition, names};
use crate::format::folders::Spelling;
use crate::format::metadata::properties::COMMENT;
use crate::format::metadata::{Table, View};
use crate::shared::grants::Securable;
use crate::shared::names::is_information_schema;
use crate::shared::refusal;
use crate::shared::sql::show::{self, Gaps};
use crate::state::command::Command;
use crate::state::model::{Kind, Object};
use crate::state::owners::databases;

/// The dialect in which a view is shown, if it has several.
const DIALECT: &str = "starrocks";

impl Lake<'_> {
    /// Answers `SHOW CREATE` for the catalog, or for a database, table or view in it.
    pub(super) fn show_create(&self, of: &CreateOf) -> Result<Evaluation<Command>, Failure> {
        let name = match of {
            CreateOf::Catalog(_) => return self.show_catalog().map(Evaluation::Reply),
            CreateOf::Database(name) | CreateOf::DatabaseIfNotExists(name) => {
                return self.show_database(of, &name.name).map(Evaluation::Reply);
            }
            CreateOf::Table(name) | CreateOf::View(name) => name,
        };
        // A table of `information_schema`.
        if let Some(relation) = self.system_relation(name)? {
            return show::relation(of, relation).map(Evaluation::Reply);
        }

        let found = self.find(name)?;
        let Object { kind, .. } = &found.object;
        match kind {
            Kind::Table if matches!(of, CreateOf::View(_)) => {
                return Err(refusal::wrong_object(&name.name, "VIEW"));
            }
            Kind::Table => {}
            // The query is what an engine gets when it loads the view.
            Kind::View => {
                let on = found.object.securable(self.warehouse.id);
                self.scope.access().check(ObjectPrivilege::Select, on, &name.name)?;
            }
        }

        // `None` until the host has read the file, and an error if it is gone or damaged.
        let Some(content) = self.content(&found.object) else {
            return Ok(Evaluation::Read(vec![self.source(&found.object).location]));
        };
        let reply = match (kind, content) {
            (Kind::Table, Ok(content)) => show_table(&found.object, &content),
            (Kind::Table, Err(why)) => show_columns(&found, &why),
            (Kind::View, Ok(content)) => show_view(of, &found.object, &content),
            (Kind::View, Err(why)) => Err(Failure::of(errors::NOT_FOUND, why)),
        };
        reply.map(Evaluation::Reply)
    }

    fn show_database(&self, of: &CreateOf, name: &str) -> Result<Reply, Failure> {
        let mut gaps = Gaps::default();
        if is_information_schema(name) {
            return show::database(of, name, &[], gaps);
        }

        self.check_seen()?;
        let mut namespace = self.namespace(Some(name))?;
        let on = Securable::database(self.warehouse.id, namespace.id);
        self.scope.access().check_seen(on, name)?;

        if names::levels(name) != namespace.levels {
            gaps.add(
                "A level of the namespace has a dot in its name. The statement splits it there"
                    .to_owned(),
            );
        }
        // Puts the database's location among its properties.
        databases::show_location(self.store(), &self.warehouse, &mut namespace);
        show::database(of, name, &definition::listed(namespace.properties), gaps)
    }
}

fn show_table(object: &Object, document: &[u8]) -> Result<Reply, Failure> {
    let table = Table::parse(document).map_err(broken)?;
    let mut gaps = Gaps::default();
    // The state has the URL in normal form. The statement shows it as the client wrote it.
    let location = Spelling::of(&table.location).write(&object.location);
    let text = definition::statement(&object.name, &location, &table, &mut gaps)?;
    show::table(&object.name, text, gaps)
}

/// Shows a table whose metadata file cannot be read, from the columns that the state has.
fn show_columns(Found { object, definition }: &Found, why: &str) -> Result<Reply, Failure> {
    let mut gaps = Gaps::default();
    gaps.add(format!(
        "{why}. The statement has only names, types and comments of columns, which may be cut"
    ));
    show::table(&object.name, definition::from_summary(&object.name, definition), gaps)
}

fn show_view(of: &CreateOf, object: &Object, document: &[u8]) -> Result<Reply, Failure> {
    let view = View::parse(document).map_err(broken)?;
    let queries = view.current_version().map_err(broken)?.queries;
    let shown = queries.get_key_value(DIALECT).or_else(|| queries.iter().next());
    let (dialect, query) = shown.map_or(("", ""), |(dialect, query)| (&**dialect, &**query));

    let columns = view.schema().map_err(broken)?.fields.into_iter();
    let mut gaps = Gaps::default();
    let statement = CreateView {
        name: ObjectName { catalog: None, database: None, name: object.name.clone() },
        or_replace: false,
        if_not_exists: false,
        columns: columns.map(|own| ViewColumn { name: own.name, comment: own.doc }).collect(),
        comment: view.properties.get(COMMENT).cloned(),
        // `embed` makes sure that the user's query cannot become more than a part of the statement.
        query: gaps.embed("The query", query),
    };

    let note = format!(
        "The query is in the dialect '{dialect}'. The statement lacks other dialects, the types of \
         the columns, the default namespace and properties: only engines create such views"
    );
    let reply = show::view(of, &object.name, statement.to_string(), gaps)?;
    Ok(reply.with_warning(errors::UNSUPPORTED.number, note))
}
