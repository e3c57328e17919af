//! The commands and queries of a service in Rust, as the attribute `service` lists them.

use quorate_wire::api::{self, Field, Shape};
use quorate_wire::{
    Api, Constraint, DecodeError, Description, Failure, HttpAnswer, RelationName, Reply, Writer,
};

use super::StoredFields;
use super::calls::{Answered, AnyCall, Dispatcher, Form, Invocation};
use super::data::{Data, Types, field};
use super::json::{Json, Members, Mismatch};
use super::relation::AnyRelation;
use crate::machine::{CheckPage, Context, Evaluation, LazyContext, RelationPage, Request};
use crate::store::{ReadStore, WriteStore};

/// The declarations of a `mod` with the attribute `service`.
pub struct Service {
    pub doc: &'static str,
    /// The calls, ordered by name.
    pub calls: &'static [Call],
    pub topics: fn(&mut Types) -> Vec<Field>,
    pub relations: fn() -> Vec<Box<dyn AnyRelation>>,
}

/// A function with the attribute `command` or `query`.
pub struct Call {
    pub name: &'static str,
    pub doc: &'static str,
    pub arguments: &'static [Argument],
    pub result: fn(&mut Types) -> Shape,
    pub run: Run,
}

pub struct Argument {
    pub name: &'static str,
    pub shape: fn(&mut Types) -> Shape,
    pub json_of_literal: fn(Json) -> Json,
}

pub enum Run {
    Query(fn(&Context, &dyn ReadStore, &mut Members, Form) -> Answered),
    Command {
        /// Checks the arguments, and encodes them for the log.
        encode: fn(&mut Members, &mut Writer) -> Result<(), Mismatch>,
        /// Decodes the arguments, and calls the function.
        apply: fn(
            &Context,
            &mut dyn WriteStore,
            &StoredFields<'_>,
            Form,
        ) -> Result<Answered, DecodeError>,
    },
}

/// The name and the function of a query that has no parameter `&Context`.
pub type ContextFreeQuery = (&'static str, fn(&dyn ReadStore, &mut Members, Form) -> Answered);

/// The methods that the code of the attribute `service` calls.
impl Service {
    const fn dispatcher(&self) -> Dispatcher<Call> {
        let Self { doc, calls, topics, relations } = *self;
        Dispatcher { doc, calls, topics, relations }
    }

    pub fn describe(&self, description: Description) -> Description {
        self.dispatcher().describe(description)
    }

    pub fn api(&self) -> Api {
        self.dispatcher().api()
    }

    pub fn apply(
        &self,
        context: &Context,
        store: &mut dyn WriteStore,
        command: Invocation,
    ) -> Answered {
        self.dispatcher().apply(context, store, command)
    }

    pub fn scan(
        &self,
        context: &Context,
        store: &dyn ReadStore,
        name: &RelationName,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        self.dispatcher().scan(context, store, name, constraints, cursor)
    }

    pub fn check(
        &self,
        store: &dyn ReadStore,
        cursor: Option<&[u8]>,
        own: impl FnOnce(&dyn ReadStore, Option<&[u8]>) -> Result<CheckPage, Failure>,
    ) -> Result<CheckPage, Failure> {
        self.dispatcher().check(store, cursor, own)
    }

    /// Evaluates a request. Asks for the context only to run a query that is not in `context_free`.
    pub fn evaluate_lazily(
        &self,
        context: LazyContext<'_>,
        context_free: &[ContextFreeQuery],
        store: &dyn ReadStore,
        request: Request<'_>,
    ) -> Result<Evaluation<Invocation>, Failure> {
        self.dispatcher().evaluate(request, |call, arguments, form| {
            if let Some((_, run)) = context_free.iter().find(|(name, _)| *name == call.name) {
                return run(store, arguments, form);
            }
            let Run::Query(run) = call.run else { unreachable!("only a query is asked") };
            run(context(), store, arguments, form)
        })
    }
}

impl AnyCall for Call {
    fn name(&self) -> &str {
        self.name
    }

    fn is_command(&self) -> bool {
        matches!(self.run, Run::Command { .. })
    }

    fn argument_names(&self) -> Vec<&str> {
        self.arguments.iter().map(|argument| argument.name).collect()
    }

    fn describe(&self, types: &mut Types) -> api::Call {
        let argument = |it: &Argument| field(it.name, "", (it.shape)(types));
        api::Call {
            name: self.name.to_owned(),
            doc: self.doc.to_owned(),
            is_command: self.is_command(),
            arguments: self.arguments.iter().map(argument).collect(),
            result: (self.result)(types),
        }
    }

    fn json_of_literal(&self, position: usize, literal: Json) -> Json {
        (self.arguments[position].json_of_literal)(literal)
    }

    fn encode(&self, arguments: &mut Members, out: &mut Writer) -> Result<(), Mismatch> {
        let Run::Command { encode, .. } = self.run else { unreachable!("a query is not logged") };
        encode(arguments, out)
    }

    fn apply(
        &self,
        context: &Context,
        store: &mut dyn WriteStore,
        arguments: &StoredFields<'_>,
        form: Form,
    ) -> Result<Answered, DecodeError> {
        let Run::Command { apply, .. } = self.run else { unreachable!("a query is not applied") };
        apply(context, store, arguments, form)
    }
}

/// The return type of a command or query.
#[diagnostic::on_unimplemented(
    message = "a command or query cannot return `{Self}`",
    note = "return a type that implements `Data`, or `Result<T, Failure>` with such a type"
)]
pub trait Returned {
    fn shape(types: &mut Types) -> Shape;

    fn reply(self, form: Form) -> Answered;
}

impl<T: Data> Returned for T {
    fn shape(types: &mut Types) -> Shape {
        T::shape(types)
    }

    fn reply(self, form: Form) -> Answered {
        Ok(match form {
            Form::Json => Reply::http(HttpAnswer::json(200, self.to_json())),
            Form::Rows => self.rows(),
        })
    }
}

impl<T: Data> Returned for Result<T, Failure> {
    fn shape(types: &mut Types) -> Shape {
        T::shape(types)
    }

    fn reply(self, form: Form) -> Answered {
        self?.reply(form)
    }
}
