//! Commands that change materialized views.

use std::collections::BTreeSet;

use quorate_guest::{Codec, Failure, Reply};
use quorate_sql::{
    CreateView, Distribution, DistributionMethod, KeyKind, MaterializedAction, MaterializedLayout,
    ObjectPrivilege, PartitionTerm, Refresh, TimeUnit,
};

use super::{Change, Event, Owner};
use crate::command::Target;
use crate::keys::{self, SYNCHRONOUS};
use crate::model::{self, Analysis, Database, Kind, Materialized, Object, Table, View};
use crate::shared::calendar::parse_datetime;
use crate::shared::grants::ObjectType;
use crate::shared::model::Ref;
use crate::shared::names::fold;
use crate::shared::refusal::{self, noted_if};
use crate::views;

/// The maximum number of synchronous materialized views in a database, and the maximum size of
/// each. To find one by its name reads them all.
const SYNCHRONOUS_MAX: usize = 1000;
const SYNCHRONOUS_BYTES_MAX: usize = 32 * 1024;

impl Change<'_> {
    pub(super) fn create_materialized(
        &mut self,
        database: &Ref,
        statement: CreateView,
        mut layout: MaterializedLayout,
        analysis: Analysis,
    ) -> Result<Reply, Failure> {
        let database = self.database_for(ObjectPrivilege::CreateMaterializedView, database)?;
        let name = &statement.name.name;
        if let Err(failure) = self.check_free(&database, name) {
            return noted_if(statement.if_not_exists, failure);
        }
        self.check_sources(&database, name, &analysis)?;
        if analysis.sources.is_empty() {
            return Err(refusal::invalid("Can not find base table in query statement"));
        }
        check_layout(&layout, &analysis, &statement)?;
        layout.properties = self.checked(Owner::MaterializedView, &layout.properties)?;
        let table = match layout.is_synchronous() {
            true => Some(self.base_table(&database, &layout, &analysis)?),
            false => {
                let random = Distribution { method: DistributionMethod::Random, buckets: None };
                layout.distribution.get_or_insert(random);
                layout.refresh.get_or_insert_default();
                None
            }
        };
        let (id, creator) = (self.origin.id(), self.context.caller.name.clone());
        let materialized = Some(Materialized { layout, is_paused: false, creator });
        let view = View { materialized, ..self.new_view(id, statement, analysis) };
        match table {
            Some(table) => self.put_synchronous(&database, table, &view),
            None => self.put_view(Event::Created, &database, view),
        }
    }

    /// Fails if a table, view or materialized view has this name.
    fn check_free(&self, database: &Database, name: &str) -> Result<(), Failure> {
        let is_taken = keys::entry(self.store, database.id, name).is_some()
            || views::synchronous(self.store, database.id, name).is_some();
        if is_taken { Err(refusal::table_exists(name)) } else { Ok(()) }
    }

    /// Returns the table of a new synchronous view. The caller must be allowed to alter it.
    fn base_table(
        &self,
        database: &Database,
        layout: &MaterializedLayout,
        analysis: &Analysis,
    ) -> Result<Table, Failure> {
        let refused = |why: &str| {
            Err(refusal::invalid(format!(
                "A synchronous materialized view {why}. Add REFRESH ASYNC or REFRESH MANUAL to \
                 create an asynchronous one"
            )))
        };
        let source = analysis.sources.first().filter(|source| {
            source.name.catalog.is_none()
                && source.on.database == database.id
                && source.on.object_type == ObjectType::Table
        });
        let Some(source) = source else { return refused("reads a table of its own database") };
        if !layout.partition.is_empty() || !layout.order_by.is_empty() || !layout.indexes.is_empty()
        {
            return refused("has no partitions, order or indexes of its own");
        }
        let target = Target {
            database: Ref { id: database.id, name: database.name.clone() },
            object: Ref { id: source.on.object, name: source.name.name.clone() },
        };
        match self.table(ObjectPrivilege::Alter, &target)? {
            (_, table) if table.key == KeyKind::Primary => {
                refused("cannot belong to a primary key table")
            }
            (_, table) => Ok(table),
        }
    }

    fn put_synchronous(
        &mut self,
        database: &Database,
        table: Table,
        view: &View,
    ) -> Result<Reply, Failure> {
        if table.rollups.iter().any(|rollup| rollup.name.eq_ignore_ascii_case(&view.name)) {
            return Err(refusal::table_exists(&view.name));
        }
        let others = SYNCHRONOUS.scan_prefix(self.store, &database.id).count();
        if others >= SYNCHRONOUS_MAX || view.pack().len() > SYNCHRONOUS_BYTES_MAX {
            return Err(refusal::invalid(format!(
                "A database has at most {SYNCHRONOUS_MAX} synchronous materialized views of at \
                 most {SYNCHRONOUS_BYTES_MAX} bytes each. Create an asynchronous one"
            )));
        }
        SYNCHRONOUS.put(self.store, &(database.id, table.id, view.name.clone()), view);
        self.check_synchronous(database.id, &table)?;
        self.emit_object(Event::Altered, database, &Object::Table(Box::new(table)));
        Ok(Reply::done())
    }

    pub(super) fn drop_synchronous(
        &mut self,
        table: &Target,
        name: String,
        if_exists: bool,
    ) -> Result<Reply, Failure> {
        let unknown = refusal::unknown_table(&format!("{}.{name}", table.database.name));
        let key = (table.database.id, table.object.id, name);
        match self.find(ObjectPrivilege::Alter, table)? {
            Some((database, table)) if SYNCHRONOUS.get(self.store, &key).is_some() => {
                SYNCHRONOUS.delete(self.store, &key);
                self.emit_object(Event::Altered, &database, &table);
                Ok(Reply::done())
            }
            _ => noted_if(if_exists, unknown),
        }
    }

    /// Checks that a changed table has the columns that its synchronous views use.
    pub(super) fn check_synchronous(&self, database: u64, table: &Table) -> Result<(), Failure> {
        for (view, columns) in views::of_table(self.store, (database, table.id)) {
            if let Some(lost) = columns.iter().find(|name| table.column(name).is_none()) {
                return Err(refusal::invalid(format!(
                    "The materialized view '{view}' uses the column '{lost}': drop the view first"
                )));
            }
        }
        Ok(())
    }

    pub(super) fn alter_materialized(
        &mut self,
        target: &Target,
        action: MaterializedAction,
    ) -> Result<Reply, Failure> {
        let (database, mut view) = self.view(target, Kind::Materialized)?;
        let mut own = view.materialized.take().expect("the view is materialized");
        match action {
            MaterializedAction::Rename(to) => {
                self.check_free(&database, &to)?;
                self.delete_name(database.id, &view.name);
                view.name = to;
            }
            MaterializedAction::SwapWith(name) => self.swap_views(target, &mut view, name)?,
            MaterializedAction::SetActive(active) => {
                if let Some(why) = views::misfit(self.store, &database, &view).filter(|_| active) {
                    let message = format!("Can not activate '{}': {why}", view.name);
                    return Err(refusal::invalid(message));
                }
                own.is_paused = !active;
            }
            MaterializedAction::SetRefresh(refresh) => {
                check_refresh(&refresh)?;
                own.layout.refresh = Some(refresh);
            }
            MaterializedAction::SetProperties(properties) => {
                let properties = self.checked(Owner::MaterializedView, &properties)?;
                model::set_properties(&mut own.layout.properties, &properties);
            }
        }
        if let Some(analysis) = view.analysis.as_ref().filter(|_| view.name != target.object.name) {
            self.check_circle(&database, &view.name, analysis)?;
        }
        self.put_view(Event::Altered, &database, View { materialized: Some(own), ..view })
    }

    /// Exchanges the names of two materialized views, and stores the other one.
    fn swap_views(&mut self, own: &Target, view: &mut View, name: String) -> Result<(), Failure> {
        let entry = keys::entry(self.store, own.database.id, &name);
        let object = Ref { id: entry.map_or(0, |entry| entry.id), name };
        let target = Target { database: own.database.clone(), object };
        let (database, mut other) = self.view(&target, Kind::Materialized)?;
        if other.id == view.id {
            return Err(refusal::table_exists(&other.name));
        }
        std::mem::swap(&mut other.name, &mut view.name);
        if let Some(analysis) = &other.analysis {
            self.check_circle(&database, &other.name, analysis)?;
        }
        self.put_view(Event::Altered, &database, other).map(drop)
    }
}

/// Checks that the clauses of a materialized view name its columns.
fn check_layout(
    layout: &MaterializedLayout,
    analysis: &Analysis,
    statement: &CreateView,
) -> Result<(), Failure> {
    let hashed = match layout.distribution.as_ref().map(|distribution| &distribution.method) {
        Some(DistributionMethod::Hash(names)) => &names[..],
        _ => &[],
    };
    // With a list of names, `PARTITION BY` may still use those of the query.
    let partition = layout.partition.iter().filter(|_| statement.columns.is_empty());
    let keys = hashed.iter().chain(&layout.order_by).map(String::as_str);
    let keys = keys.chain(partition.flat_map(PartitionTerm::columns)).map(|name| (name, true));
    let indexed = layout.indexes.iter().flat_map(|index| &index.columns);
    for (name, is_key) in keys.chain(indexed.map(|name| (name.as_str(), false))) {
        match analysis.columns.iter().find(|(column, _)| column.eq_ignore_ascii_case(name)) {
            None if !analysis.open => {
                return Err(refusal::unknown_column(name, &statement.name.name));
            }
            Some((_, Some(of)))
                if is_key && !of.may_be_key() && of.numeric_precision().is_none() =>
            {
                return Err(refusal::invalid(format!(
                    "Column[{name}] of type {} cannot partition, distribute or sort rows",
                    of.data_type()
                )));
            }
            _ => {}
        }
    }
    let mut names = BTreeSet::new();
    if let Some(twice) = layout.indexes.iter().find(|index| !names.insert(fold(&index.name))) {
        return Err(refusal::duplicate_index(&twice.name));
    }
    layout.refresh.as_ref().map_or(Ok(()), check_refresh)
}

fn check_refresh(refresh: &Refresh) -> Result<(), Failure> {
    if let Some(start) = refresh.start.as_ref().filter(|start| parse_datetime(start).is_none()) {
        let message = format!("START needs a time such as '2024-01-31 10:00:00', not '{start}'");
        return Err(refusal::invalid(message));
    }
    let units = [TimeUnit::Day, TimeUnit::Hour, TimeUnit::Minute, TimeUnit::Second].map(Some);
    match refresh.every.is_none_or(|every| every.amount > 0 && units.contains(&every.unit)) {
        true => Ok(()),
        false => {
            Err(refusal::invalid("EVERY needs a positive number of DAY, HOUR, MINUTE or SECOND"))
        }
    }
}
