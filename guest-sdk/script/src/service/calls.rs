//! The commands, queries and jobs of a script.

use quorate_guest::service::{
    Answered, AnyCall, EntryTypes, Form, JobHandler, JobQueue, Json, KeyBytes, Members, Mismatch,
    StoredFields, Types, ValueBytes,
};
use quorate_guest::{
    Context, DecodeError, LazyContext, ReadStore, Reader, WriteStore, Writer, api,
};

use super::keys::{EntryType, KeyType};
use super::program;
use super::scope::{self, Scope, Store};
use crate::declared::{DeclaredCall, DeclaredQueue, DeclaredService};
use crate::engine::Value;
use crate::types::{Described, written};

pub struct ScriptCall {
    declared: &'static DeclaredCall,
    arguments: Described,
    result: Described,
    /// The words for the function in an error.
    kind: String,
}

impl ScriptCall {
    pub fn new(service: &'static DeclaredService, declared: &'static DeclaredCall) -> Self {
        let role = if declared.is_command { "command" } else { "query" };
        Self {
            declared,
            arguments: service.type_at(declared.arguments),
            result: service.type_at(declared.result),
            kind: format!("the {role} '{}'", declared.name),
        }
    }

    pub fn query(
        &self,
        context: LazyContext<'_>,
        store: &dyn ReadStore,
        arguments: &mut Members,
        form: Form,
    ) -> Answered {
        let encoded = written(|out| self.encode(arguments, out))?;
        let fields =
            StoredFields::read(&mut Reader::new(&encoded)).expect("they were just written");
        let (answer, has_read_clock) =
            scope::reads_clock(|| self.run(&|| context(), Store::Read(store), &fields, form));

        // The host sees only that the context was fetched, which also has the caller.
        if !has_read_clock {
            quorate_guest::glue::valid_until(u64::MAX);
        }
        answer
    }

    fn run<'s>(
        &'s self,
        context: LazyContext<'s>,
        store: Store<'s>,
        arguments: &StoredFields<'_>,
        form: Form,
    ) -> Answered {
        Scope { kind: &self.kind, context: Some(context), has_seed: true, store }.run(|| {
            let arguments = self.arguments.with_fields(Value::object()?, arguments)?;
            let result =
                scope::call(self.declared.function, &[arguments, program().context.clone()])?;
            self.result.reply(&result, form)
        })
    }
}

impl AnyCall for ScriptCall {
    fn name(&self) -> &str {
        &self.declared.name
    }

    fn is_command(&self) -> bool {
        self.declared.is_command
    }

    fn argument_names(&self) -> Vec<&str> {
        self.arguments.field_names()
    }

    fn describe(&self, types: &mut Types) -> api::Call {
        api::Call {
            name: self.declared.name.clone(),
            doc: self.declared.doc.clone(),
            is_command: self.declared.is_command,
            arguments: self.arguments.field_shapes(types),
            result: self.result.shape(types),
        }
    }

    fn json_of_literal(&self, position: usize, literal: Json) -> Json {
        self.arguments.at(self.arguments.fields()[position].of).json_of_literal(literal)
    }

    fn encode(&self, arguments: &mut Members, out: &mut Writer) -> Result<(), Mismatch> {
        self.arguments.encode_members(arguments, out)
    }

    fn apply(
        &self,
        context: &Context,
        store: &mut dyn WriteStore,
        arguments: &StoredFields<'_>,
        form: Form,
    ) -> Result<Answered, DecodeError> {
        Ok(self.run(&|| context, Store::Write(store), arguments, form))
    }
}

pub struct ScriptQueue {
    declared: &'static DeclaredQueue,
    pub types: EntryType,
}

impl ScriptQueue {
    pub fn new(service: &'static DeclaredService, declared: &'static DeclaredQueue) -> Self {
        let (key, value) =
            (KeyType::new(service, &declared.key), service.type_at(declared.payload));
        Self { declared, types: EntryType { key, value } }
    }

    pub fn jobs(&self) -> JobQueue<KeyBytes, ValueBytes> {
        let queue = JobQueue::new(&self.declared.name);
        if self.declared.ignores_leaps { queue.ignoring_leaps() } else { queue }
    }

    pub fn handler(&'static self) -> JobHandler {
        let types = EntryTypes::Described(&self.types);
        JobHandler::described(self.jobs(), types, |context, store, key, payload| {
            let store = Store::Write(store);
            Scope { kind: "a job", context: Some(&|| context), has_seed: true, store }.run(|| {
                let key = self.types.key.to_script(&key.0)?;
                let payload = self.types.value.to_script(&payload.0)?;
                scope::call(self.declared.function, &[key, payload, program().context.clone()])
                    .map(drop)
            })
        })
    }
}
