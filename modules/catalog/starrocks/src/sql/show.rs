//! `SHOW CREATE ..`: converts records back to a syntax tree and prints it.

use quorate_guest::{Failure, Reply};
use quorate_sql::{
    ColumnDef, CreateOf, CreateTable, CreateView, DatabaseName, DefaultValue,
    MaterializedStatement, ObjectName, Partition as Item, PartitionBy, PartitionItem,
    PartitionValues, TableKey,
};

use super::{Found, Internal, database};
use crate::keys;
use crate::model::{Column, Extent, Object, Partition, Table, View};
use crate::schedule;
use crate::shared::grants::{INTERNAL, Securable};
use crate::shared::names::{CATALOG, is_information_schema};
use crate::shared::refusal;
use crate::shared::sql::show::{self, Gaps};

impl Internal<'_> {
    /// Answers `SHOW CREATE` for a database, table or view.
    pub(super) fn show_create(&self, of: &CreateOf) -> Result<Reply, Failure> {
        let name = match of {
            CreateOf::Catalog(_) => {
                let message = format!("{CATALOG} is internal and exists in each cluster");
                return Err(refusal::invalid(message));
            }
            CreateOf::Database(name) | CreateOf::DatabaseIfNotExists(name) => {
                return self.show_database(of, name);
            }
            CreateOf::Table(name) | CreateOf::View(name) => name,
        };
        let mut gaps = Gaps::default();
        match self.find(name)? {
            Found::Relation(relation) => show::relation(of, relation),
            Found::Object(_, Object::View(view)) => {
                // `mysqldump` restores a materialized view after its tables only in this form.
                show::view(of, &view.name, view_statement(&view, &mut gaps), gaps)
            }
            Found::Object(database, Object::Table(mut table))
                if matches!(of, CreateOf::Table(_)) =>
            {
                schedule::mark_idle(self.scope.store, database.id, &mut table);
                let place = (database.id, table.id, 0);
                let partitions = keys::partitions_from(self.scope.store, place, &[]);
                let partitions = partitions.map(|(_, partition)| partition);
                let text = statement(&table, partitions, &mut gaps).to_string();
                show::table(&table.name, text, gaps)
            }
            Found::Object(..) => Err(refusal::wrong_object(&name.name, "VIEW")),
        }
    }

    fn show_database(&self, of: &CreateOf, name: &DatabaseName) -> Result<Reply, Failure> {
        let name = self.database_name(Some(name))?;
        if is_information_schema(&name) {
            return show::database(of, &name, &[], Gaps::default());
        }
        let database = database(self.scope.store, &name)?;
        self.scope.access().check_seen(Securable::database(INTERNAL, database.id), &name)?;
        show::database(of, &name, &database.properties, Gaps::default())
    }
}

fn named(name: &str) -> ObjectName {
    ObjectName { catalog: None, database: None, name: name.to_owned() }
}

/// Returns the statement that creates a view or materialized view.
pub(super) fn view_statement(view: &View, gaps: &mut Gaps) -> String {
    let create = CreateView {
        name: named(&view.name),
        or_replace: false,
        if_not_exists: false,
        columns: view.columns.clone(),
        comment: Some(view.comment.clone()).filter(|comment| !comment.is_empty()),
        query: gaps.embed("The query", &view.query),
    };
    let Some(materialized) = &view.materialized else { return create.to_string() };
    let layout = Box::new(materialized.layout.clone());
    MaterializedStatement::Create { view: create, layout }.to_string()
}

/// Returns the statement that creates the table.
fn statement(
    table: &Table,
    partitions: impl Iterator<Item = Partition>,
    gaps: &mut Gaps,
) -> CreateTable {
    CreateTable {
        name: named(&table.name),
        external: false,
        if_not_exists: false,
        columns: table.columns.iter().map(|column| definition(column, gaps)).collect(),
        indexes: table.indexes.clone(),
        engine: Some("OLAP".to_owned()),
        charset: None,
        collation: None,
        key: Some(TableKey {
            kind: table.key,
            columns: table.key_columns().map(|column| column.name.clone()).collect(),
        }),
        comment: Some(table.comment.clone()).filter(|comment| !comment.is_empty()),
        partition: partition_by(table, partitions),
        distribution: Some(table.distribution.clone()),
        order_by: table.order_by.clone(),
        rollups: table.rollups.clone(),
        properties: table.properties.clone(),
    }
}

fn definition(column: &Column, gaps: &mut Gaps) -> ColumnDef {
    let mut embed = |text: &str| gaps.embed(&format!("The expression of '{}'", column.name), text);
    let default = match &column.default {
        Some(DefaultValue::Expression(text)) => Some(DefaultValue::Expression(embed(text))),
        other => other.clone(),
    };
    ColumnDef {
        name: column.name.clone(),
        data_type: column.data_type.clone(),
        charset: None,
        key: false,
        aggregate: column.aggregate,
        nullable: Some(column.nullable),
        auto_increment: column.auto_increment,
        default,
        generated: column.generated.as_deref().map(embed),
        comment: Some(column.comment.clone()),
    }
}

fn partition_by(table: &Table, partitions: impl Iterator<Item = Partition>) -> Option<PartitionBy> {
    let partitioning = table.partitioning.as_ref()?;
    let (method, keys) = (partitioning.method, partitioning.keys.clone());
    Some(PartitionBy { method, keys, partitions: partitions.filter_map(item).collect() })
}

fn item(partition: Partition) -> Option<PartitionItem> {
    let values = match partition.extent {
        Extent::All => return None,
        Extent::Range { lower, upper } => PartitionValues::Range { lower, upper },
        Extent::In(rows) => PartitionValues::In(rows),
    };
    Some(PartitionItem::One(Item {
        name: partition.name,
        if_not_exists: false,
        values,
        properties: partition.properties,
    }))
}
