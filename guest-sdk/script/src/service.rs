//! The machine of a script: its description, as the core of the SDK's services wants it.

mod calls;
pub mod keys;
mod loading;
pub mod migrations;
mod outboxes;
mod results;
mod schedules;
pub mod scope;
pub mod tables;
pub mod values;

use std::cell::Cell;

use calls::{ScriptCall, ScriptQueue};
use migrations::ScriptConversion;
use outboxes::ScriptOutbox;
use quorate_guest::access::Access;
use quorate_guest::service::{
    Declarations, Dispatcher, Invocation, Sources, declare_removal, field, http_failure,
};
use quorate_guest::{
    Api, CheckPage, Constraint, Context, Description, Document, Evaluation, Failure, HttpAnswer,
    LazyContext, Limits, Machine, ReadStore, RelationName, RelationPage, Reply, Request, Session,
    WriteStore,
};
use tables::ScriptTable;

pub use self::loading::declare;
use crate::declared::{DeclaredHook, DeclaredSchedule, DeclaredService};
use crate::engine::{Atom, Value};
use crate::types::Described;

/// The service of the script. It is made while the script loads, and never changes.
pub struct Program {
    pub declared: &'static DeclaredService,
    /// For each type, the names of its fields.
    atoms: Vec<Vec<Atom>>,
    /// The same names in JSON, each with its colon.
    json_names: Vec<Vec<String>>,
    /// The name of the member that names a variant.
    variant_atom: Atom,
    functions: Vec<Value>,
    /// The object that functions get as their context.
    context: Value,
    failure_class: Value,
    /// The function `BigInt`.
    bigint: Value,
    calls: Vec<ScriptCall>,
    /// The names of the commands that free space.
    removals: Vec<&'static str>,
    pub tables: Vec<&'static ScriptTable>,
    pub queues: Vec<ScriptQueue>,
    pub outboxes: Vec<ScriptOutbox>,
    conversions: Vec<ScriptConversion>,
}

thread_local! {
    static PROGRAM: Cell<Option<&'static Program>> = const { Cell::new(None) };
}

pub fn program() -> &'static Program {
    PROGRAM.get().expect("the build of a project loads a service into this runtime")
}

impl DeclaredService {
    pub fn type_at(&'static self, position: u32) -> Described {
        Described { all: &self.types, position }
    }

    fn limits(&self) -> Limits {
        let Limits { fuel, memory_bytes } = Limits::default();
        Limits {
            fuel: self.fuel.unwrap_or(fuel),
            memory_bytes: self.memory_bytes.unwrap_or(memory_bytes),
        }
    }
}

fn dispatcher() -> Dispatcher<ScriptCall> {
    Dispatcher {
        doc: &program().declared.doc,
        calls: &program().calls,
        topics: |types| {
            let declared = program().declared;
            let topics = declared.topics.iter();
            topics
                .map(|it| field(&it.name, &it.doc, declared.type_at(it.event).shape(types)))
                .collect()
        },
        relations: || program().tables.iter().filter_map(|table| table.relation()).collect(),
    }
}

fn declarations() -> Declarations {
    let declared = program().declared;
    Declarations {
        schema: declared.schema,
        tables: || program().tables.iter().filter_map(|table| table.declaration()).collect(),
        indexes: || program().tables.iter().flat_map(|table| table.index_functions()).collect(),
        conversions: || program().conversions.iter().map(ScriptConversion::conversion).collect(),
        converts_in_steps: !declared.serves.is_empty() && !declared.conversions.is_empty(),
        migrate: declared.migration.as_ref().map(|_| migrations::migrate as _),
        hand_schemas: migrations::hand_schemas,
        queues: || {
            let jobs = program().queues.iter().map(ScriptQueue::handler);
            let answers = program().outboxes.iter().map(ScriptOutbox::handler);
            let webhooks = program().declared.hooks.iter().map(DeclaredHook::handler);
            let schedules = program().declared.schedules.iter().map(DeclaredSchedule::handler);
            jobs.chain(answers).chain(webhooks).chain(schedules).collect()
        },
        run_job: None,
        // A script reaches the store only through its declared tables.
        sources: Sources::default,
    }
}

/// Each method that may run the script first says that a new call begins.
pub struct ScriptMachine;

impl Machine for ScriptMachine {
    type Command = Invocation;
    const TAKES_USED_COLUMNS: bool = true;

    fn describe() -> Description {
        let declared = program().declared;
        let mut description = Description::new(&declared.name, &declared.version, declared.schema);
        description.migrates_from = migrations::hand_schemas();
        declarations().add_converted_schemas(&mut description.migrates_from);
        description.serves.clone_from(&declared.serves);
        description.guarded = declared.guarded;
        description.limits = declared.limits();
        dispatcher().describe(description)
    }

    fn api() -> Option<Api> {
        let tables = program().declared.tables.iter();
        let visible = tables.filter_map(|table| Some((table.name.as_str(), table.visible_source?)));
        let mut api = declarations().complete(dispatcher().api(), &Vec::from_iter(visible));

        for call in &program().declared.calls {
            let access = match &call.role {
                Some(role) => Access::Role(role.clone()),
                None if call.is_public => Access::Public,
                None => continue,
            };
            api.access.insert(call.name.clone(), access);
        }
        api.claims.clone_from(&program().declared.claims);
        Some(api)
    }

    fn evaluate(
        session: &Session,
        context: &Context,
        store: &dyn ReadStore,
        request: Request<'_>,
        documents: &[Document],
    ) -> Result<Evaluation<Invocation>, Failure> {
        Self::evaluate_lazily(session, &|| context, store, request, documents)
    }

    fn evaluate_lazily(
        _: &Session,
        context: LazyContext<'_>,
        store: &dyn ReadStore,
        request: Request<'_>,
        _: &[Document],
    ) -> Result<Evaluation<Invocation>, Failure> {
        scope::begin_call();
        let evaluation = dispatcher().evaluate(request, |call, arguments, form| {
            call.query(context, &declarations().store(store), arguments, form)
        })?;
        declare_removal(store, &evaluation, &program().removals);
        Ok(evaluation)
    }

    fn http_failure(failure: &Failure) -> HttpAnswer {
        http_failure(failure)
    }

    fn apply(
        context: &Context,
        store: &mut dyn WriteStore,
        command: Invocation,
    ) -> Result<Reply, Failure> {
        scope::begin_call();
        dispatcher().apply(context, &mut declarations().store(store), command)
    }

    fn scan(
        context: &Context,
        store: &dyn ReadStore,
        name: &RelationName,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        scope::begin_call();
        dispatcher().scan(context, &declarations().store(store), name, constraints, cursor)
    }

    fn check(store: &dyn ReadStore, cursor: Option<&[u8]>) -> Result<CheckPage, Failure> {
        scope::begin_call();
        dispatcher().check(&declarations().store(store), cursor, migrations::check)
    }

    fn migrate(
        store: &mut dyn WriteStore,
        from_schema: u32,
        cursor: Option<&[u8]>,
    ) -> Result<Option<Vec<u8>>, Failure> {
        scope::begin_call();
        declarations().migrate(store, from_schema, cursor)
    }

    fn run_job(
        context: &Context,
        store: &mut dyn WriteStore,
        key: &[u8],
        payload: &[u8],
    ) -> Result<(), Failure> {
        scope::begin_call();
        declarations().run_job(context, store, key, payload)
    }
}
