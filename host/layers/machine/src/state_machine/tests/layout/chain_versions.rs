//! Versions of a service whose types are chosen at run time. They run the SDK's own tables,
//! conversions and migrations, on types that ask the running version for their encoding.

use std::cell::RefCell;
use std::collections::BTreeMap;

use quorate_guest::layout::{Fingerprint, Kind, Node, NodeId, Nodes, Part};
use quorate_guest::service::{
    Constant, Conversion, Declarations, IndexFunction, JobHandler, Sources, StoredFields,
    TableNames,
};
use quorate_guest::{
    Api, Codec, DecodeError, Description, Failure, Finding, HttpAnswer, Index, IndexedTable,
    JobQueue, Key, Reader, Reply, Table, Value, WriteStore, Writer,
};

use super::bank::NAME;
use super::service::Store;
use crate::wasm::{
    ClientSession, Document, EntryContext, Evaluation, Native, NativeStore, Page, Request,
};

/// The places of values: two tables, and a queue. The first table has an index on the field `a`.
pub const PLACES: usize = 3;
const QUEUE: usize = 2;
/// The number of steps in one version.
pub const STEPS_MAX: usize = 4;
/// The slots of types: one for each place, the type that the migration writes, and the type that
/// each step reads.
const WRITTEN: usize = PLACES;
const FIRST_READ: usize = WRITTEN + 1;

/// The fields of a row that are not zero.
pub type Values = BTreeMap<String, i64>;
pub type Rows = BTreeMap<u32, Values>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Encoding {
    pub is_signed: bool,
    pub is_by_hand: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Type {
    pub key_bytes: usize,
    pub fields: BTreeMap<String, Encoding>,
}

/// The work that leads from one schema to the next.
#[derive(Debug, Clone)]
pub struct Step {
    pub from: u32,
    pub table: usize,
    pub is_by_hand: bool,
    pub reads: Type,
    /// A migration by hand may write another type than that of its table.
    pub writes: Option<Type>,
    /// The number that the function adds to the field `a`.
    pub adds: i64,
}

#[derive(Debug, Clone)]
pub struct Version {
    pub number: usize,
    pub schema: u32,
    pub types: [Type; PLACES],
    pub steps: Vec<Step>,
    pub serves: bool,
}

thread_local! {
    static RUNNING: RefCell<Option<Version>> = const { RefCell::new(None) };
}

fn running() -> Version {
    RUNNING.with_borrow(|version| version.clone().unwrap())
}

fn type_in(slot: usize) -> Type {
    let version = running();
    match slot {
        ..WRITTEN => version.types[slot].clone(),
        WRITTEN => {
            let step = version.steps.iter().find(|step| step.is_by_hand).unwrap();
            step.writes.clone().unwrap_or_else(|| version.types[step.table].clone())
        }
        _ => version.steps[slot - FIRST_READ].reads.clone(),
    }
}

struct Id<const SLOT: usize>(u32);

impl<const SLOT: usize> Key for Id<SLOT> {
    fn encode_key(&self, out: &mut Vec<u8>) {
        out.extend(&u64::from(self.0).to_be_bytes()[8 - type_in(SLOT).key_bytes..]);
    }

    /// A native module must not panic, so this takes a key of any length.
    fn decode_key(input: &mut &[u8]) -> Result<Self, DecodeError> {
        Ok(Self(u32::from_be_bytes(*std::mem::take(input).last_chunk().unwrap())))
    }

    fn stored_parts(nodes: &mut Nodes) -> Vec<NodeId> {
        vec![nodes.add(Node::Key(format!("u{}", 8 * type_in(SLOT).key_bytes)))]
    }
}

struct Row<const SLOT: usize>(Values);

impl<const SLOT: usize> Codec for Row<SLOT> {
    fn encode(&self, out: &mut Writer) {
        let Type { fields, .. } = type_in(SLOT);
        let packed = fields.iter().map(|(name, encoding)| {
            let value = self.0.get(name).copied().unwrap_or(0);
            (
                &name[..],
                if encoding.is_signed { value.pack() } else { value.cast_unsigned().pack() },
            )
        });
        StoredFields::write(&Vec::from_iter(packed), out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (stored, mut values) = (StoredFields::read(input)?, Values::new());
        for (name, encoding) in type_in(SLOT).fields {
            let value = match encoding.is_signed {
                true => stored.get::<i64>(&name)?,
                false => stored.get::<u64>(&name)?.cast_signed(),
            };
            values.extend((value != 0).then_some((name, value)));
        }
        Ok(Self(values))
    }

    fn stored_as(nodes: &mut Nodes) -> NodeId {
        let mut parts = Vec::new();
        for (name, Encoding { is_signed, is_by_hand }) in type_in(SLOT).fields {
            let node = match (is_by_hand, is_signed) {
                (true, _) => {
                    Node::ByHand { name: "Money".into(), source: Fingerprint(is_signed.into()) }
                }
                (false, true) => Node::Signed { bits: 64 },
                (false, false) => Node::Unsigned { bits: 64 },
            };
            parts.push(Part::new(&name, &name, nodes.add(node)));
        }
        nodes.add(Node::Compound { kind: Kind::Fields, parts })
    }
}

const BY_A: Index<Id<0>, Row<0>, i64> = Index::new(3, |_, row| row.0.get("a").copied());
const FIRST: IndexedTable<Id<0>, Row<0>> = IndexedTable::new(1, &[&BY_A]);
const SECOND: IndexedTable<Id<1>, Row<1>> = IndexedTable::new(2, &[]);
const JOBS: JobQueue<Id<QUEUE>, Row<QUEUE>> = JobQueue::new("jobs");

pub fn added(mut values: Values, adds: i64) -> Values {
    *values.entry("a".into()).or_default() += adds;
    values.retain(|_, value| *value != 0);
    values
}

/// Calls a function with the slot in which the step at a position has the type that it reads.
macro_rules! with_read_slot {
    ($position:expr, $function:ident($($argument:expr),*)) => {
        match $position {
            0 => $function::<FIRST_READ>($($argument),*),
            1 => $function::<{ FIRST_READ + 1 }>($($argument),*),
            2 => $function::<{ FIRST_READ + 2 }>($($argument),*),
            _ => $function::<{ FIRST_READ + 3 }>($($argument),*),
        }
    };
}

fn conversion<const READ: usize>(step: &Step) -> Conversion {
    fn of<const READ: usize, const TABLE: usize>(
        table: IndexedTable<Id<TABLE>, Row<TABLE>>,
        Step { from, adds, .. }: Step,
    ) -> Conversion {
        let convert = move |id: Id<READ>, row: Row<READ>| (Id(id.0), Row(added(row.0, adds)));
        Conversion::of_entries(table, from, convert)
    }
    if step.table == 0 {
        of::<READ, 0>(FIRST, step.clone())
    } else {
        of::<READ, 1>(SECOND, step.clone())
    }
}

fn rewrite<const READ: usize>(store: &mut dyn WriteStore, step: &Step) {
    let tag = step.table as u8 + 1;
    let (old, new) = (Table::<Id<READ>, Row<READ>>::new(tag), Table::new(tag));
    let rows: Vec<_> = old.iter(store).collect();
    old.clear(store);
    for (id, row) in rows {
        new.put(store, &Id::<WRITTEN>(id.0), &Row::<WRITTEN>(added(row.0, step.adds)));
    }
}

fn migrate(
    store: &mut dyn WriteStore,
    from: u32,
    _: Option<&[u8]>,
) -> Result<Option<Vec<u8>>, Failure> {
    for (position, step) in running().steps.iter().enumerate() {
        if step.is_by_hand && step.from == from {
            with_read_slot!(position, rewrite(store, step));
        }
    }
    Ok(None)
}

impl Version {
    /// Makes this the running version, and returns what the macro would declare for it.
    fn run(&self) -> Declarations {
        RUNNING.set(Some(self.clone()));
        Declarations {
            schema: self.schema,
            tables: || {
                let names = |name| TableNames { name, first_name: name, key: &[] };
                let first = Constant(FIRST).declared(names("first"));
                first.into_iter().chain(Constant(SECOND).declared(names("second"))).collect()
            },
            indexes: || vec![(3, IndexFunction::Source("|_,row|index_of(row)"))],
            conversions: || {
                let steps = running().steps.into_iter().enumerate().filter(|it| !it.1.is_by_hand);
                steps.map(|(position, step)| with_read_slot!(position, conversion(&step))).collect()
            },
            converts_in_steps: self.serves,
            migrate: self.steps.iter().any(|step| step.is_by_hand).then_some(migrate),
            hand_schemas: || {
                running().steps.iter().filter(|it| it.is_by_hand).map(|it| it.from).collect()
            },
            queues: || vec![JobHandler::new(JOBS, |_, _, _, _| Ok(()))],
            run_job: None,
            sources: Sources::default,
        }
    }

    /// Returns a payload as this version reads it.
    pub fn payload(&self, bytes: &[u8]) -> Values {
        self.run();
        Row::<QUEUE>::unpack(bytes).unwrap().0
    }
}

/// A command is a place, an id and the values. The answer to a request has both tables.
impl Native for Version {
    fn describe(&self) -> Description {
        let mut description = Description::new(NAME, &format!("1.0.{}", self.number), self.schema);
        description.migrates_from = self.steps.iter().map(|step| step.from).collect();
        if self.serves {
            description.serves.clone_from(&description.migrates_from);
        }
        description
    }

    fn api(&self) -> Option<Api> {
        let mut api = Api::default();
        api.layout = Some(self.run().layout());
        Some(api)
    }

    fn evaluate(
        &self,
        space: &mut NativeStore<'_>,
        _: &EntryContext,
        _: &ClientSession,
        _: &Request,
        _: &[Document],
    ) -> Result<Evaluation, Failure> {
        let (declarations, plain) = (self.run(), Store(space));
        let store = &declarations.store(&plain);
        let first: Rows = FIRST.iter(store).map(|(id, row)| (id.0, row.0)).collect();
        let second: Rows = SECOND.iter(store).map(|(id, row)| (id.0, row.0)).collect();
        let indexed: Vec<u32> = BY_A.all(store).map(|id| id.0).collect();
        let answer = Value::Bytes((first, second, indexed).pack());
        Ok(Evaluation::Reply(Reply::rows(Vec::new(), vec![vec![answer]])))
    }

    fn http_failure(&self, _: &Failure) -> HttpAnswer {
        unreachable!("the test sends no HTTP request")
    }

    fn apply(
        &self,
        space: &mut NativeStore<'_>,
        _: &EntryContext,
        command: &[u8],
    ) -> Result<Reply, Failure> {
        let (declarations, mut plain) = (self.run(), Store(space));
        let store = &mut declarations.store(&mut plain);
        match <(u8, u32, Option<Values>)>::unpack(command).unwrap() {
            (0, id, Some(values)) => FIRST.put(store, &Id(id), &Row(values)),
            (0, id, None) => drop(FIRST.delete(store, &Id(id))),
            (1, id, Some(values)) => SECOND.put(store, &Id(id), &Row(values)),
            (1, id, None) => drop(SECOND.delete(store, &Id(id))),
            (_, id, Some(values)) => JOBS.put(store, &Id(id), u64::MAX, &Row(values)),
            (_, id, None) => JOBS.delete(store, &Id(id)),
        }
        Ok(Reply::done())
    }

    fn migrate(
        &self,
        space: &mut NativeStore<'_>,
        from: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        self.run().migrate(&mut Store(space), from, cursor)
    }

    fn check(&self, _: &mut NativeStore<'_>, _: Option<&[u8]>) -> Result<Page<Finding>, Failure> {
        Ok(Page::default())
    }
}
