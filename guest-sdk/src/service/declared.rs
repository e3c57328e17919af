//! The tables of a service, also the hidden ones: their layout, and the steps that the host asks
//! for when a version becomes active.

use std::cell::RefCell;

use quorate_wire::layout::{
    Fingerprint, IndexLayout, IndexStep, Layout, LayoutExtension, Node, Nodes, QUEUED_JOBS,
    TableLayout,
};
use quorate_wire::migration::{ACCESS_REPORT, CopyStep, FunctionCursor, SchemaWay};
use quorate_wire::{Api, Codec, Failure, errors};

use super::bytes::ByteTable;
use super::conversion::Conversion;
use super::queue::JobHandler;
use super::sources::Sources;
use crate::index::IndexedTable;
use crate::key::Key;
use crate::machine::{Context, undecodable};
use crate::row_access::{EntryTypes, named_parts};
use crate::store::{ReadStore, WriteStore};
use crate::table::Table;

/// The result of a step: the cursor of the next one.
pub(super) type Stepped = Result<Option<Vec<u8>>, Failure>;
/// A function with the attribute `migrate`.
type Migrate = fn(&mut dyn WriteStore, u32, Option<&[u8]>) -> Stepped;
/// A function with the attribute `run_job`.
type RunJob = fn(&Context, &mut dyn WriteStore, &[u8], &[u8]) -> Result<(), Failure>;

/// The declarations about the store in a `mod` with the attribute `service`.
pub struct Declarations {
    pub schema: u32,
    pub tables: fn() -> Vec<Declared>,
    /// The tag of each index in the `mod`, with its function.
    pub indexes: fn() -> Vec<(u8, IndexFunction)>,
    pub conversions: fn() -> Vec<Conversion>,
    /// True if the service has conversions, and the option `serves`.
    pub converts_in_steps: bool,
    pub migrate: Option<Migrate>,
    /// The option `migrates_from`.
    pub hand_schemas: fn() -> Vec<u32>,
    pub queues: fn() -> Vec<JobHandler>,
    pub run_job: Option<RunJob>,
    pub sources: fn() -> Sources,
}

#[derive(Clone, Copy)]
pub enum IndexFunction {
    /// The macro has written the function for these columns.
    Columns(&'static [&'static str]),
    /// The author has written this source.
    Source(&'static str),
}

/// The names that the source gives to a table.
#[derive(Clone, Copy)]
pub struct TableNames {
    pub name: &'static str,
    pub first_name: &'static str,
    /// The names of the key's parts. A hidden table has none.
    pub key: &'static [&'static str],
}

/// A table of any types.
pub struct Declared {
    names: TableNames,
    types: EntryTypes,
    pub(super) table: Box<dyn AnyRows>,
}

impl Declared {
    pub fn described(names: TableNames, types: EntryTypes, table: ByteTable) -> Self {
        Self { names, types, table: Box::new(table) }
    }

    fn layout(&self, of: &Declarations, nodes: &mut Nodes) -> TableLayout {
        let TableNames { name, first_name, key } = self.names;
        let indexes = self.table.index_layouts(of, nodes);
        let (key, row) = self.types.nodes(key, nodes);
        let (name, first_name) = (name.to_owned(), first_name.to_owned());
        TableLayout { name, first_name, tag: self.table.tag(), key, row, indexes }
    }
}

/// Any constant of the `mod`. Only the compiler knows whether its type is that of a table.
pub struct Constant<T>(pub T);

/// The methods of a [`Constant`] that is no table. The compiler prefers the inherent ones.
pub trait NoTable: Sized {
    fn declared(self, _: TableNames) -> Option<Declared> {
        None
    }
}

impl<T> NoTable for Constant<T> {}

impl<K: Key + 'static, V: Codec + 'static> Constant<Table<K, V>> {
    pub fn declared(self, names: TableNames) -> Option<Declared> {
        Constant(self.rows()).declared(names)
    }

    pub fn rows(self) -> IndexedTable<K, V> {
        IndexedTable::new(self.0.tag, &[])
    }
}

impl<K: Key, V: Codec> Constant<IndexedTable<K, V>> {
    pub fn declared(self, names: TableNames) -> Option<Declared> {
        Some(Declared { names, types: EntryTypes::of::<K, V>(), table: Box::new(self.0) })
    }

    pub fn rows(self) -> IndexedTable<K, V> {
        self.0
    }
}

/// The keys that an index has for some rows.
pub(super) struct IndexPage {
    pub keys: Vec<Vec<u8>>,
    /// The stored key of the next row.
    pub next: Option<Vec<u8>>,
}

pub(super) trait AnyRows {
    fn tag(&self) -> u8;

    fn index_layouts(&self, of: &Declarations, nodes: &mut Nodes) -> Vec<IndexLayout>;

    fn has_index(&self, tag: u8) -> bool;

    fn index_page(&self, store: &dyn ReadStore, step: &IndexStep) -> IndexPage;
}

impl<K: Key, V: Codec> AnyRows for IndexedTable<K, V> {
    fn tag(&self) -> u8 {
        self.table.tag
    }

    fn index_layouts(&self, of: &Declarations, nodes: &mut Nodes) -> Vec<IndexLayout> {
        let functions = (of.indexes)();
        let indexes = self.indexes.iter().filter_map(|index| {
            let tag = index.index_tag()?;
            let parts = index.indexed_parts(nodes);
            let (columns, source) = match functions.iter().find(|(own, _)| *own == tag) {
                Some((_, IndexFunction::Columns(columns))) => (*columns, None),
                Some((_, IndexFunction::Source(source))) => (&[][..], Some((*source).to_owned())),
                None => (&[][..], Some(String::new())),
            };
            Some(IndexLayout { tag, columns: named_parts(parts, columns, nodes), source })
        });
        indexes.collect()
    }

    fn has_index(&self, tag: u8) -> bool {
        self.indexes.iter().any(|index| index.index_tag() == Some(tag))
    }

    fn index_page(&self, store: &dyn ReadStore, step: &IndexStep) -> IndexPage {
        let page = self.page(store, step.from.as_deref(), step.rows_max);
        let index = self.indexes.iter().find(|index| index.index_tag() == Some(step.tag));
        let keys = page.entries.iter().filter_map(|(key, row)| index?.stored(key, row));
        IndexPage { keys: keys.collect(), next: page.next }
    }
}

impl Declarations {
    /// Adds the declarations to the interface of the calls. `visible_tables` has the name of each
    /// table with a function `visible`, and the hash of that function's source.
    pub fn complete(&self, mut api: Api, visible_tables: &[(&str, u64)]) -> Api {
        api.layout = Some(self.layout());

        let helpers = (self.sources)().visibility_helpers;
        for (table, source) in visible_tables {
            let used = helpers.iter().find(|(name, _)| name == table).map_or(0, |(_, hash)| *hash);
            api.visible_tables.insert((*table).to_owned(), Fingerprint(source ^ used));
        }

        for queue in (self.queues)() {
            queue.declare(&mut api);
        }
        api
    }

    pub fn layout(&self) -> Layout {
        let mut nodes = Nodes::default();
        let mut tables: Vec<TableLayout> = Vec::new();
        for declared in (self.tables)() {
            let layout = declared.layout(self, &mut nodes);
            match tables.iter_mut().find(|other| other.tag == layout.tag) {
                None => tables.push(layout),
                // Only the functions know which of two constants reads which rows.
                Some(other) => {
                    other.row =
                        nodes.add(Node::Unknown(format!("{} or {}", other.name, layout.name)));
                    other.key = other.row;
                }
            }
        }
        let conversions = (self.conversions)().iter().map(|it| it.layout(&mut nodes)).collect();
        let queues = (self.queues)().iter().filter_map(|it| it.layout(&mut nodes)).collect();
        let sources = (self.sources)();
        sources.identify(&mut nodes.all);

        let extension = LayoutExtension {
            queues,
            hand_schemas: self.migrate.map(|_| (self.hand_schemas)()).unwrap_or_default(),
            other_rows: sources.other_rows(),
            job_decoder: sources.job_decoder.map(Fingerprint),
        };
        let mut layout = Layout {
            nodes: nodes.all,
            tables,
            conversions,
            migrates_by_hand: self.migrate.is_some(),
            runs_jobs: self.run_job.is_some(),
            extension: None,
        };

        // A service that needs nothing of this release also runs on a cluster of 0.5.0.
        let is_extended = extension != LayoutExtension::default()
            || layout.migrates_by_hand
            || layout.runs_jobs
            || !layout.conversions.is_empty()
            || layout.nodes.iter().any(Node::needs_extension);
        layout.extension = is_extended.then_some(extension);
        layout
    }

    /// Adds the schemas that the conversions read to a list of the description.
    pub fn add_converted_schemas(&self, migrates_from: &mut Vec<u32>) {
        for conversion in (self.conversions)() {
            if !migrates_from.contains(&conversion.from_schema) {
                migrates_from.push(conversion.from_schema);
            }
        }
    }

    /// Takes one step: on an index, on the copy, of a conversion, or of the author's migration.
    pub fn migrate(&self, store: &mut dyn WriteStore, from: u32, cursor: Option<&[u8]>) -> Stepped {
        if from == self.schema {
            if let Some(Ok(step)) = cursor.map(CopyStep::unpack) {
                let conversions = self.conversions_from(step.from_schema);
                let conversion = conversions.iter().find(|it| it.tag == step.tag);
                let conversion = conversion.ok_or_else(|| cannot_migrate(step.from_schema))?;
                return conversion.copy(store, &step).map(|()| None);
            }
            if let Some(Ok(step)) = cursor.map(IndexStep::unpack) {
                return self.build_index(store, &step);
            }
        }

        let conversions = self.conversions_from(from);
        if conversions.is_empty() {
            let migrate = self.migrate.ok_or_else(|| cannot_migrate(from))?;
            return self.migrate_by_hand(migrate, store, from, cursor);
        }
        let cursor = cursor.map(FunctionCursor::unpack).transpose();
        let (function, at) = cursor.map_err(undecodable)?.unwrap_or_default();
        let next = match (conversions.get(function as usize), self.migrate) {
            (Some(conversion), _) => conversion.step(store, at.as_deref())?,
            (None, Some(migrate)) => self.migrate_by_hand(migrate, store, from, at.as_deref())?,
            (None, None) => None,
        };
        let is_last = function as usize >= conversions.len();
        Ok(match next {
            Some(at) => Some((function, Some(at)).pack()),
            None => (!is_last).then(|| (function + 1, None::<Vec<u8>>).pack()),
        })
    }

    /// Returns the conversions that rows of a schema need, as the host expects them.
    fn conversions_from(&self, from: u32) -> Vec<Conversion> {
        let mut conversions = (self.conversions)();
        let all: Vec<_> = conversions.iter().map(|it| (it.tag, it.from_schema)).collect();
        let way = SchemaWay { from, to: self.schema };
        conversions.retain(|it| way.runs((it.tag, it.from_schema), &all, self.migrate.is_none()));
        conversions
    }

    /// Calls the author's migration, and reports its accesses if the host asks for them.
    fn migrate_by_hand(
        &self,
        migrate: Migrate,
        store: &mut dyn WriteStore,
        from: u32,
        cursor: Option<&[u8]>,
    ) -> Stepped {
        let is_reported = store.get(ACCESS_REPORT).is_some();
        let mut watched = self.store(&mut *store);
        watched.log = is_reported.then(RefCell::default);
        let next = migrate(&mut watched, from, cursor)?;
        if let Some(log) = watched.log {
            log.into_inner().report(store, &(self.sources)());
        }
        Ok(next)
    }

    /// Passes a job to the function of its queue, or else to the one for jobs without a queue.
    pub fn run_job(
        &self,
        context: &Context,
        store: &mut dyn WriteStore,
        key: &[u8],
        payload: &[u8],
    ) -> Result<(), Failure> {
        let store = &mut self.store(store);
        let ran = if key.starts_with(QUEUED_JOBS) {
            (self.queues)().iter().find_map(|queue| queue.run(context, store, key, payload))
        } else {
            self.run_job.map(|run_job| run_job(context, store, key, payload))
        };
        ran.unwrap_or_else(|| Err(crate::machine::unknown_job(key)))
    }

    fn build_index(&self, store: &mut dyn WriteStore, step: &IndexStep) -> Stepped {
        let tables = (self.tables)();
        let Some(declared) = tables.iter().find(|it| it.table.has_index(step.tag)) else {
            return Err(Failure::of(errors::OTHER, format!("no table has index {}", step.tag)));
        };
        let IndexPage { keys, next } = declared.table.index_page(store, step);
        keys.iter().for_each(|key| store.put(key, &[]));
        Ok(next)
    }
}

fn cannot_migrate(from: u32) -> Failure {
    let message = format!(
        "cannot migrate from schema {from}; add a function with #[convert] or #[migrate], or keep \
         the schema: a new field or index needs no new one"
    );
    Failure::of(errors::OTHER, message)
}
