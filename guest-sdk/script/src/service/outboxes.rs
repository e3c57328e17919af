//! The outboxes and hooks of a script. `guest-sdk/typescript/src/outbox.ts` gives their requests,
//! answers and webhooks the form that an author sees.

use quorate_guest::outbox::{Answer, Outbox, Request};
use quorate_guest::service::{EntryTypes, JobHandler, KeyBytes, ValueBytes};
use quorate_guest::{Header, errors};

use super::keys::{EntryType, KeyType};
use super::program;
use super::scope::{self, Scope, ScopeStore, Store};
use super::values::{Converted, Unfit, with_text};
use crate::declared::{DeclaredHook, DeclaredOutbox, DeclaredService};
use crate::engine::{Caught, Value};

pub struct ScriptOutbox {
    declared: &'static DeclaredOutbox,
    types: EntryType,
}

impl ScriptOutbox {
    pub fn new(service: &'static DeclaredService, declared: &'static DeclaredOutbox) -> Self {
        let (key, value) =
            (KeyType::new(service, &declared.key), service.type_at(declared.payload));
        Self { declared, types: EntryType { key, value } }
    }

    fn outbox(&self) -> Outbox<KeyBytes, ValueBytes> {
        let DeclaredOutbox { name, receiver, repeat_hours, .. } = self.declared;
        Outbox::new(name, receiver).repeat_for_hours(*repeat_hours)
    }

    /// Stores a request. If it is refused, returns the name and the message of the failure.
    pub fn send(&self, key: &Value, payload: &Value, request: &Value) -> Converted<Value> {
        scope::require_command_or_job("an outbox");
        let key = self.types.key.of_script(key)?;
        let payload = ValueBytes(self.types.value.of_script(payload, "the payload")?);
        let (store, request) = (&mut { ScopeStore::UNTYPED }, request_of_script(request)?);

        let Err(failure) = self.outbox().send(store, &key, &payload, request) else {
            return Ok(Value::UNDEFINED);
        };
        let known = errors::TABLE.iter().find(|entry| entry.code.is(&failure));
        let name = known.expect("an outbox fails with an error of the table").name;
        Ok(Value::of_pair(Value::of_text(name)?, Value::of_text(&failure.message)?)?)
    }

    pub fn handler(&'static self) -> JobHandler {
        let handler =
            JobHandler::of_answers(self.outbox(), |context, store, key, payload, answer| {
                let (kind, store) = ("the handler of an outbox", Store::Write(store));
                Scope { kind, context: Some(&|| context), has_seed: true, store }.run(|| {
                    let key = self.types.key.to_script(&key.0)?;
                    let payload = self.types.value.to_script(&payload.0)?;
                    let arguments =
                        [key, answer_to_script(&answer)?, payload, program().context.clone()];
                    scope::call(self.declared.function, &arguments).map(drop)
                })
            });
        handler.with_types(EntryTypes::Described(&self.types))
    }
}

impl DeclaredHook {
    pub fn handler(&'static self) -> JobHandler {
        let headers = Vec::from_iter(self.headers.iter().map(String::as_str));
        JobHandler::of_webhooks(&self.receiver, &headers, |context, store, webhook| {
            let store = Store::Write(store);
            Scope { kind: "a hook", context: Some(&|| context), has_seed: true, store }.run(|| {
                let message = message_to_script(&webhook.headers, &webhook.body)?;
                scope::call(self.function, &[message, program().context.clone()]).map(drop)
            })
        })
    }
}

fn request_of_script(request: &Value) -> Converted<Request> {
    let text = |value: &Value, place: &str| {
        with_text(value, str::to_owned).map_err(|unfit| unfit.within(place))
    };
    let method = text(&request.property("method")?, "the method")?;
    let mut built = Request::new(&method, text(&request.property("path")?, "the path")?);
    for (name, value) in request.property("headers")?.entries()? {
        let name = name.shown()?;
        built = built.header(&name, text(&value, &format!("the header '{name}'"))?);
    }

    let body = request.property("body")?;
    let wrong = || Unfit::expected("a string or a Uint8Array", &body).within("the body");
    Ok(built.body(body.bytes().ok_or_else(wrong)?))
}

/// Returns an object for a status, or else the name of the answer.
fn answer_to_script(answer: &Answer) -> Caught<Value> {
    match answer {
        Answer::NotSent => Value::of_text("NotSent"),
        Answer::Unknown => Value::of_text("Unknown"),
        Answer::Status(status, response) => {
            let object = message_to_script(&response.headers, &response.body)?;
            object.insert("status", Value::of_number((*status).into()))?;
            object.insert("isTruncated", Value::of_bool(response.is_truncated))?;
            Ok(object)
        }
    }
}

fn message_to_script(headers: &[Header], body: &[u8]) -> Caught<Value> {
    // The first header of a name is inserted last, so it is the one that stays, as in Rust.
    let by_name = Value::dictionary()?;
    for Header { name, value } in headers.iter().rev() {
        by_name.insert(name, Value::of_text(value)?)?;
    }

    let object = Value::object()?;
    object.insert("headers", by_name)?;
    object.insert("body", Value::of_bytes(body)?)?;
    Ok(object)
}
