//! Turns requests into calls of a service's functions, and their results into answers.

use quorate_wire::api::{self, Field, Shape, failure_json};
use quorate_wire::{
    Api, Codec, Constraint, DecodeError, Description, Failure, HttpAnswer, HttpRequest, Reader,
    RelationName, Reply, StatementKind, Writer, codec, errors, versioned,
};

use super::data::{Data, Types, field};
use super::json::{Json, Members, Mismatch, parse, shown};
use super::relation::AnyRelation;
use super::{StoredFields, statement};
use crate::machine::{CheckPage, Context, Evaluation, RelationPage, Request, undecodable};
use crate::space::{self, SpaceEffect};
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

type Answered = Result<Reply, Failure>;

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

/// The form in which the client wants its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    Json,
    Rows,
}
codec!(enum Form { 0 = Json, 1 = Rows });

/// The logged command of a service. The name of the call is its tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Invocation {
    call: String,
    form: Form,
    arguments: Vec<u8>,
}
// A machine that is written by hand has low tags, so no replay takes its commands for these. The
// host reads the name of the call, in `api::call_of_command`.
versioned!(struct Invocation { 200 = { call, form, arguments } });

/// Declares a command as a removal if it makes one of these calls. The macro names this function
/// only if there is such a call, so other services do not need its import.
pub fn declare_removal(store: &dyn ReadStore, evaluation: &Evaluation<Invocation>, calls: &[&str]) {
    if let Evaluation::Command(command) = evaluation
        && calls.contains(&command.call.as_str())
    {
        space::declare(store, SpaceEffect::Removal);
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

/// Returns the answer to an HTTP request that has failed.
pub fn http_failure(failure: &Failure) -> HttpAnswer {
    let status = match crate::http::status(failure) {
        _ if errors::CHANGES_GONE.is(failure) => 410,
        status => status,
    };
    let answer = HttpAnswer::json(status, failure_json(failure));
    if status == 503 { answer.with_header("retry-after", "1") } else { answer }
}

impl Service {
    /// Adds the statements and relations.
    pub fn describe(&self, mut description: Description) -> Description {
        let statement =
            |call: &api::Call| StatementKind { syntax: call.syntax(), writes: call.is_command };
        description.statements = self.api().calls.iter().map(statement).collect();
        let database = description.name.replace('-', "_");
        description.relations =
            (self.relations)().iter().map(|it| it.describe(&database)).collect();
        description
    }

    pub fn api(&self) -> Api {
        let (mut api, mut types) = (Api::default().with_idempotency_keys(), Types::default());
        api.doc = self.doc.to_owned();
        for call in self.calls {
            let argument = |it: &Argument| field(it.name, "", (it.shape)(&mut types));
            api.calls.push(api::Call {
                name: call.name.to_owned(),
                doc: call.doc.to_owned(),
                is_command: matches!(call.run, Run::Command { .. }),
                arguments: call.arguments.iter().map(argument).collect(),
                result: (call.result)(&mut types),
            });
        }
        api.topics = (self.topics)(&mut types);
        api.tables = (self.relations)().iter().map(|it| it.layout(&mut types)).collect();
        api.types = types.named;
        api
    }

    pub fn evaluate(
        &self,
        context: &Context,
        store: &dyn ReadStore,
        request: Request<'_>,
    ) -> Result<Evaluation<Invocation>, Failure> {
        let (call, mut members, form) = match request {
            Request::Text(text) => {
                let (call, members) = statement::parse(self, text)?;
                (call, members, Form::Rows)
            }
            Request::Http(request) => {
                let name = request.path.strip_prefix('/').unwrap_or_default();
                let call = self.find(name, |own, other| own == other)?;
                if request.method != "POST" {
                    return Ok(Evaluation::Reply(Reply::http(wrong_method(call))));
                }
                (call, body(request)?, Form::Json)
            }
            Request::Bytes(_) => {
                let message = "this module takes the statement CALL, or JSON over HTTP";
                return Err(Failure::of(errors::UNSUPPORTED, message));
            }
        };
        members.allow_only(&call.arguments.iter().map(|it| it.name).collect::<Vec<_>>())?;
        match call.run {
            Run::Query(run) => run(context, store, &mut members, form).map(Evaluation::Reply),
            Run::Command { encode, .. } => {
                let mut out = Writer::new();
                encode(&mut members, &mut out)?;
                let (call, arguments) = (call.name.to_owned(), out.finish());
                Ok(Evaluation::Command(Invocation { call, form, arguments }))
            }
        }
    }

    pub fn apply(
        &self,
        context: &Context,
        store: &mut dyn WriteStore,
        Invocation { call, form, arguments }: Invocation,
    ) -> Answered {
        let Run::Command { apply, .. } = self.find(&call, |own, other| own == other)?.run else {
            return Err(Failure::of(errors::NOT_FOUND, format!("'{call}' is no command")));
        };
        let fields = StoredFields::read(&mut Reader::new(&arguments));
        fields.and_then(|fields| apply(context, store, &fields, form)).map_err(undecodable)?
    }

    pub fn scan(
        &self,
        context: &Context,
        store: &dyn ReadStore,
        name: &RelationName,
        constraints: &[Constraint],
        cursor: Option<&[u8]>,
    ) -> Result<RelationPage, Failure> {
        let found = (self.relations)().into_iter().find(|it| it.name() == name.name);
        found.map(|relation| relation.page(context, store, constraints, cursor)).ok_or_else(|| {
            Failure::of(errors::NO_SUCH_TABLE, format!("relation '{name}' does not exist"))
        })
    }

    /// Compares the tables with their indexes, and then calls the service's own check. A cursor has
    /// the number of the table, and the position in it.
    pub fn check(
        &self,
        store: &dyn ReadStore,
        cursor: Option<&[u8]>,
        own: impl FnOnce(&dyn ReadStore, Option<&[u8]>) -> Result<CheckPage, Failure>,
    ) -> Result<CheckPage, Failure> {
        let cursor = cursor.map(<(u32, Option<Vec<u8>>)>::unpack).transpose();
        let (part, at) = cursor.map_err(undecodable)?.unwrap_or_default();
        let relation = (self.relations)().into_iter().nth(part as usize);
        let page = match &relation {
            Some(relation) => relation.check(store, at.as_deref()),
            None => own(store, at.as_deref())?,
        };
        let next = match page.next {
            Some(at) => Some((part, Some(at))),
            None => relation.map(|_| (part + 1, None)),
        };
        Ok(CheckPage { findings: page.findings, next: next.map(|next| next.pack()) })
    }

    pub(super) fn find(&self, name: &str, same: fn(&str, &str) -> bool) -> Result<&Call, Failure> {
        self.calls.iter().find(|call| same(call.name, name)).ok_or_else(|| {
            let names: Vec<_> = self.calls.iter().map(|call| call.name).collect();
            let (name, names) = (shown(name), names.join(", "));
            Failure::of(errors::NOT_FOUND, format!("there is no call '{name}'; there are: {names}"))
        })
    }
}

fn wrong_method(call: &Call) -> HttpAnswer {
    let message = format!("call '{}' with POST, and with its arguments as JSON", call.name);
    let failure = Failure::of(errors::INVALID_REQUEST, message);
    HttpAnswer::json(405, failure_json(&failure)).with_header("allow", "POST")
}

/// Returns the arguments in the body of a request. An empty body has none.
fn body(request: &HttpRequest) -> Result<Members, Failure> {
    if !request.query.is_empty() {
        let message = "send the arguments as JSON in the body, and leave out the query of the URL";
        return Err(Failure::of(errors::INVALID_ARGUMENT, message));
    }
    // Editors on Windows begin a file with a byte order mark.
    let text = request.body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&request.body);
    if text.is_empty() {
        return Ok(Members::default());
    }
    let json = parse(text)
        .map_err(|problem| Failure::of(errors::INVALID_ARGUMENT, format!("the body {problem}")))?;
    Ok(Members::of(json)?)
}
